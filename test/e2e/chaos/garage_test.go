//go:build linux && e2e

package chaos

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

func garageSystem() system {
	const database = "metadata/db.lmdb/data.mdb"
	operator := framework.Garage()
	if *shortDelay {
		operator = framework.GarageFastClock()
	}

	return system{
		operator: operator.WithStandby(), container: "garage",
		memberLabel: v1beta2.LabelNode, servingLabel: v1beta2.LabelS3Member,
		kinds: []client.ObjectList{
			&v1beta2.GarageClusterList{}, &v1beta1.GarageBucketList{}, &v1beta1.GarageKeyList{},
		},
		cluster: func(namespace string) client.Object {
			return &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: garageenv.Name}}
		},
		backupSource: "garage: [{clusterRef: {name: garage}}]",
		pruned:       []string{"garagecluster/garage", "garagebucket/ledger", "garagekey/guest"},
		conditions:   []string{v1beta2.ConditionFullyReplicated},
		fragile:      []string{"data/??/??/*", database},
		hasDrains:    true,
		needsChoice:  database,
		lacksCopy:    lacksBlock,

		verifiesOnlyPresence: true,

		startLoad: func(r *run) *ledger.Client {
			f := garageenv.Wrap(r.Test)
			return f.StartLoad(f.Until(time.Minute, "ready", garageenv.Ready), "--rate=0.5", "--bound=20m", "--habits")
		},
		verifyLoad: func(r *run) ledger.Report {
			f := garageenv.Wrap(r.Test)
			f.UntilWritesProgress(r.load)

			report := f.ExpectLoadIntact(r.load)
			f.ExpectReadThrough(report, uint64(r.spec.Replicas))
			if !*faults && report.Whole.Count("objects expired") == 0 {
				r.Errorf("no object has expired, although the rollout changed the date: %+v", report.Whole.Counts)
			}
			return report
		},
		replace: func(node string) []string {
			return []string{"annotate", "garagenode/" + node, v1beta2.AnnotationCycle + "=true"}
		},
		scan: func() []string {
			return []string{"annotate", "--overwrite", "garagecluster/garage", v1beta2.AnnotationScrubCommand + "=start"}
		},
		identify: func(secret map[string][]byte) string { return string(secret["access-key-id"]) },
		accepts:  garageAccepts,
	}
}

// lacksBlock reports whether some members store the block of a damaged file, but fewer than three. If none does, its
// object was deleted.
func lacksBlock(r *run, f flip) bool {
	const replicationFactor = 3
	pods, err := r.servers(r.Context())
	r.Must(err)

	copies := 0
	for _, pod := range pods {
		var pvc corev1.PersistentVolumeClaim
		key := client.ObjectKey{Namespace: r.Namespace, Name: "data-" + pod.Name}
		r.Must(client.IgnoreNotFound(r.Client.Get(r.Context(), key, &pvc)))
		if pvc.Spec.VolumeName == "" || r.isOnLostNode(pod) {
			continue
		}

		dir, err := r.Cluster.VolumeDir(nodeOf(&pvc), pvc.Spec.VolumeName)
		r.Must(err)
		if _, err := os.Stat(filepath.Join(dir, f.name)); err == nil {
			copies++
		}
	}
	return copies > 0 && copies < replicationFactor
}

func garageAccepts(ctx context.Context, r *run, ip string, secret map[string][]byte) (bool, error) {
	_, err := s3.New(s3.Options{
		BaseEndpoint: new("http://" + net.JoinHostPort(ip, "3900")), Region: "garage", Retryer: aws.NopRetryer{},
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: r.Cluster.Dial, DisableKeepAlives: true}},
		Credentials: awscredentials.NewStaticCredentialsProvider(
			string(secret["access-key-id"]), string(secret["secret-access-key"]), ""),
	}).ListBuckets(ctx, &s3.ListBucketsInput{})

	response, answered := errors.AsType[*awshttp.ResponseError](err)
	if answered && response.HTTPStatusCode() == http.StatusForbidden {
		return false, nil
	}
	return err == nil, err
}
