//go:build linux && e2e

package large_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	buckets     = 3000
	objects     = 200_000
	objectBytes = 1 << 10
	// largeBucket is the bucket of the sample, and gets all objects.
	largeBucket = "data"
	adminPort   = "3903"
)

type garageFixture struct {
	*fixture
	api *s3.Client
}

func measureGarage(b *testing.B) {
	f := garageFixture{fixture: start(b, framework.Garage().WithDefaultImage(newToolbox(b)), subject{
		cluster: &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: garageenv.Name}},
		label:   v1beta2.LabelCluster, container: "garage", metricsPort: adminPort, series: "cluster_healthy",
	})}
	f.applySample("garage-quickstart.yaml")
	must.Succeed(f, f.kubectl("wait garagecluster/garage garagekey/app --for=condition=Ready --timeout=10m"))

	key := f.secret("app")
	f.api = s3.New(s3.Options{
		Region: string(key["region"]), UsePathStyle: true, HTTPClient: f.web,
		BaseEndpoint: new("http://" + f.serviceAddress("3900")),
		Credentials: credentials.NewStaticCredentialsProvider(
			string(key["access-key-id"]), string(key["secret-access-key"]), ""),
	})

	finish := f.watch()
	f.stage("buckets", f.createBuckets)
	f.stage("fill", f.putObjects)
	env := garageenv.Env{Env: f.env}
	garage := must.Return(env.Get(f.ctx, namespace))(f)
	load := must.Return(env.StartLedger(f.ctx, garage, "--rate=1", "--writers=2"))(f)

	f.stage("steady", f.compareSteadyState)
	f.stage("verify", func() error { return f.holdfast("verify", garageenv.Name, "--yes") })
	f.stage("backup", func() error {
		return f.backUp("all", `garage: [{clusterRef: {name: garage}, buckets: {exclude: [ledger]}}]`)
	})
	f.stage("delete", f.deleteObjects)
	f.stage("restore", f.restoreObjects)
	f.stage("rollout", f.rollOut)

	finish()
	f.expectLoadIntact(load)
}

func (f garageFixture) secret(name string) map[string][]byte {
	f.Helper()
	var secret corev1.Secret
	must.Succeed(f, f.env.Client.Get(f.ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret))
	return secret.Data
}

func (f garageFixture) createBuckets() error {
	token := string(f.secret("garage-admin-token")["admin-token"])
	url := "http://" + net.JoinHostPort(f.readyServers()[0].Status.PodIP, adminPort) + "/v2/CreateBucket"
	return forEach(f.ctx, scaled(buckets), func(i int) error {
		body := strings.NewReader(fmt.Sprintf(`{"globalAlias": "bucket-%d"}`, i))
		request, err := http.NewRequestWithContext(f.ctx, http.MethodPost, url, body)
		if err != nil {
			return err
		}

		request.Header.Set("Authorization", "Bearer "+token)
		_, err = f.send(request)
		return err
	})
}

func objectKey(i int) *string { return new(fmt.Sprint("object-", i)) }

func (f garageFixture) putObjects() error {
	return forEach(f.ctx, scaled(objects), func(i int) error {
		content := make([]byte, objectBytes)
		rand.Read(content)
		put := &s3.PutObjectInput{Bucket: new(largeBucket), Key: objectKey(i), Body: bytes.NewReader(content)}
		_, err := f.api.PutObject(f.ctx, put)
		return err
	})
}

func (f garageFixture) deleteObjects() error {
	const batchSize = 500
	var all []types.ObjectIdentifier
	for i := range scaled(objects) {
		all = append(all, types.ObjectIdentifier{Key: objectKey(i)})
	}

	batches := slices.Collect(slices.Chunk(all, batchSize))
	return forEach(f.ctx, len(batches), func(i int) error {
		request := &s3.DeleteObjectsInput{Bucket: new(largeBucket), Delete: &types.Delete{Objects: batches[i]}}
		result, err := f.api.DeleteObjects(f.ctx, request)
		if err == nil && len(result.Errors) > 0 {
			err = fmt.Errorf("%d objects were not deleted", len(result.Errors))
		}
		return err
	})
}

func (f garageFixture) restoreObjects() error {
	if err := f.holdfast("restore", "all"); err != nil {
		return err
	}

	restored := 0
	pages := s3.NewListObjectsV2Paginator(f.api, &s3.ListObjectsV2Input{Bucket: new(largeBucket)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(f.ctx)
		if err != nil {
			return err
		}
		restored += len(page.Contents)
	}
	if restored != scaled(objects) {
		return fmt.Errorf("restored objects = %d, want %d", restored, scaled(objects))
	}
	return nil
}
