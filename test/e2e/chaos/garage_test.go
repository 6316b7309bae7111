//go:build linux && e2e

package chaos

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/crypto/blake2b"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/s3load"
)

const (
	replicationFactor = 3
	// Each of the load's writers creates firstKeys objects before the run begins.
	writers   = 4
	firstKeys = 100
)

func garageSystem() system {
	const database = "metadata/db.lmdb/data.mdb"
	lasting := lastingBlocks()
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
		isLasting:    func(file string) bool { return filepath.Ext(file) == ".mdb" || lasting.Has(hashOf(file)) },
		lacksCopy:    func(r *run, f flip) bool { return copiesOf(r)[hashOf(f.name)] < replicationFactor },

		verifiesOnlyPresence: true,

		startLoad: func(r *run) *ledger.Client {
			f := garageenv.Wrap(r.Test)
			load := f.StartLoad(f.Until(time.Minute, "ready", garageenv.Ready), "--rate=0.5", "--bound=20m", "--habits",
				fmt.Sprint("--writers=", writers), fmt.Sprint("--first=", firstKeys))
			r.Must(framework.Until(r.Context(), 5*time.Minute, "the first objects", func(context.Context) (bool, string) {
				lacking := withTooFewCopies(r, lasting)
				return len(lacking) == 0, fmt.Sprint(len(lacking), " blocks lack a copy")
			}))
			return load
		},
		verifyLoad: func(r *run) ledger.Report {
			f := garageenv.Wrap(r.Test)
			f.UntilWritesProgress(r.load)

			// A download needs only one copy, and can repair the others, so this comes first.
			lacking := withTooFewCopies(r, lasting)
			r.history.Printf("%d of the first %d blocks lack a copy on the disks", len(lacking), lasting.Len())
			if len(lacking) > 0 {
				r.Errorf("the cluster counts as fully replicated, but these blocks lack a copy: %v", lacking)
			}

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

// lastingBlocks returns the hashes of blocks that the load writes before any fault, and never deletes.
func lastingBlocks() sets.Set[string] {
	hashes := sets.New[string]()
	for _, block := range s3load.LastingBlocks("ledger", writers, firstKeys) {
		sum := blake2b.Sum512(block)
		hashes.Insert(hex.EncodeToString(sum[:blake2b.Size256]))
	}
	return hashes
}

// hashOf returns the hash in the name of a block file. That of a file that Garage has set aside keeps a suffix.
func hashOf(file string) string { return strings.TrimSuffix(filepath.Base(file), ".zst") }

// copiesOf returns the number of members that have each block on their disks, by hash.
func copiesOf(r *run) map[string]int {
	pods, err := r.servers(r.Context())
	r.Must(err)

	copies := map[string]int{}
	for _, pod := range pods {
		var pvc corev1.PersistentVolumeClaim
		key := client.ObjectKey{Namespace: r.Namespace, Name: "data-" + pod.Name}
		r.Must(client.IgnoreNotFound(r.Client.Get(r.Context(), key, &pvc)))
		if pvc.Spec.VolumeName == "" || r.isOnLostNode(pod) {
			continue
		}

		dir, err := r.Cluster.VolumeDir(nodeOf(&pvc), pvc.Spec.VolumeName)
		r.Must(err)
		files, err := filepath.Glob(filepath.Join(dir, "??/??/*"))
		r.Must(err)
		for hash := range sets.New(lists.Map(files, hashOf)...) {
			copies[hash]++
		}
	}
	return copies
}

func withTooFewCopies(r *run, hashes sets.Set[string]) []string {
	copies := copiesOf(r)
	return lists.Filter(sets.List(hashes), func(hash string) bool { return copies[hash] < replicationFactor })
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
