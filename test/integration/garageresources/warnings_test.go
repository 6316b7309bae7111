//go:build integration

package garageresources

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestBucketWarnsBeforeItsQuota(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const condition = v1beta1.ConditionQuotaAvailable
	f := newFixture(t, 0)
	f.driftPeriod = time.Second
	f.startOperator(nil, nil)
	f.startServer()
	f.ready(bucketKind, "photos", "quotas: {maxSize: 1Mi}")

	f.ready(keyKind, "app", readWrite)
	f.Await(bucketKind, "photos", condition, v1beta1.ReasonWithinQuota)

	app := f.s3("app", "photos")

	f.Must(app.put("most", strings.Repeat("x", 960<<10)))
	f.awaitEvent(v1beta1.ReasonQuotaNearlyReached, "raise spec.quotas.maxSize")
	f.Expect(f.bucket("photos").QuotaUsage.Percent).To(gomega.HaveValue(gomega.BeEquivalentTo(93)))
	f.Expect(f.usageMetrics()).To(gomega.Equal(
		map[string]float64{"size_bytes": 960 << 10, "quota_bytes": 1 << 20, "objects": 1}))

	f.ready(bucketKind, "photos", "quotas: {maxSize: 1130Ki}")
	f.Expect(f.bucket("photos").QuotaUsage.Percent).To(gomega.HaveValue(gomega.BeEquivalentTo(84)))
	f.Await(bucketKind, "photos", condition, v1beta1.ReasonQuotaNearlyReached)
	f.ready(bucketKind, "photos", "quotas: {maxSize: 1Mi}")

	f.Must(app.put("rest", strings.Repeat("x", 64<<10)))
	f.Await(bucketKind, "photos", condition, v1beta1.ReasonQuotaReached)
	f.Expect(app.write()).To(beForbidden())

	f.ready(bucketKind, "photos", "quotas: {maxSize: 2Mi, maxObjects: 2}")
	f.Expect(f.Await(bucketKind, "photos", condition, v1beta1.ReasonQuotaReached)).
		To(gomega.ContainSubstring("raise spec.quotas.maxObjects"))
	f.Expect(f.usageMetrics()).To(gomega.HaveKeyWithValue("quota_objects", 2.0))

	f.ready(bucketKind, "photos", "quotas: {maxSize: 2Mi, maxObjects: 9}")
	f.Await(bucketKind, "photos", condition, v1beta1.ReasonWithinQuota)

	f.Must(app.write())
	f.ready(bucketKind, "photos", "")
	f.Expect(f.bucket("photos").Conditions).NotTo(gomega.ContainElement(gomega.HaveField("Type", condition)))
	f.Expect(f.bucket("photos").QuotaUsage.Percent).To(gomega.BeNil())
}

// usageMetrics returns the gauges of the namespace's only bucket, without their common prefix.
func (f *fixture) usageMetrics() map[string]float64 {
	registry := prometheus.NewPedanticRegistry()
	values := map[string]float64{}
	f.Must(registry.Register(bucket.UsageMetrics(client.NewNamespacedClient(f.Client, f.Namespace))))
	families, err := registry.Gather()
	f.Must(err)
	for _, family := range families {
		values[strings.TrimPrefix(family.GetName(), "garage_operator_bucket_")] = family.GetMetric()[0].GetGauge().GetValue()
	}
	return values
}

func TestKeyReportsThatAllBucketsMatchesNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const condition = v1beta1.ConditionPermissionsConfigured
	f := startHandle(t, 1)
	reader := f.tenant(1)
	f.apply(grantKind, "tenants", allTenants+toEverything)

	f.ready(keyKind, "all", "allBuckets: {read: true}")
	f.Await(keyKind, "all", condition, v1beta1.ReasonNoBucketMatched)

	f.ready(bucketKind, "photos", "")
	f.Await(keyKind, "all", condition, v1beta1.ReasonBucketsMatched)

	reader.ready(keyKind, "all", "allBuckets: {read: true}")
	reader.awaitEvent(v1beta1.ReasonNoBucketMatched, "only the GarageBuckets in namespace "+reader.Namespace)
	f.Expect(reader.s3("all", "photos").list()).To(beForbidden())
	reader.ready(bucketKind, "own", "")
	reader.Await(keyKind, "all", condition, v1beta1.ReasonBucketsMatched)
	f.Must(reader.s3("all", "own").list())

	reader.ready(keyKind, "all", "bucketPermissions: [{bucketRef: {name: photos, namespace: %s}, read: true}]",
		f.Namespace)
	f.Must(reader.s3("all", "photos").list())
	f.Expect(reader.key("all").Conditions).NotTo(gomega.ContainElement(gomega.HaveField("Type", condition)))
}

func TestSecretHasTheClientEndpoint(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const condition = v1beta1.ConditionEndpointVerified
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	service := f.secret("app")["endpoint"]
	pod := env.Get(f, "garage-storage-0-0", &corev1.Pod{})
	backend, err := url.Parse(f.server.S3)
	f.Must(err)
	ingress := httptest.NewServer(httputil.NewSingleHostReverseProxy(backend))
	t.Cleanup(ingress.Close)

	f.apply(clusterKind, "garage", clusterSpec+", s3Api: {clientEndpoint: %q}", 1, 1, "http://127.0.0.1:1")
	f.Expect(f.Await(keyKind, "app", condition, v1beta1.ReasonEndpointUnverified)).
		To(gomega.ContainSubstring("spec.s3Api.clientEndpoint"))

	f.apply(clusterKind, "garage", clusterSpec+", s3Api: {clientEndpoint: %q}", 1, 1, ingress.URL+"/")
	f.Await(keyKind, "app", condition, v1beta1.ReasonEndpointAnswers)
	f.Expect(f.secret("app")).To(gomega.HaveKeyWithValue("endpoint", ingress.URL))

	f.Must(f.s3("app", "photos").Put(t.Context(), &realgarage.Server{S3: ingress.URL}, "object", []byte("content")))
	f.Expect(connect.Find(t.Context(), f.Client, f.Key("garage"))).To(gomega.HaveField("S3", service), "for backups")

	f.apply(clusterKind, "inside", "connectTo: {clusterRef: {name: garage}, s3Endpoint: %q}", f.server.S3)
	f.ready(keyKind, "inside", "clusterRef: {name: inside}")
	f.Expect(f.secret("inside")).To(gomega.HaveKeyWithValue("endpoint", f.server.S3))
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)
	f.Expect(env.Get(f, pod.Name, &corev1.Pod{}).UID).To(gomega.Equal(pod.UID))
}

func TestSecretsGetTheirLabelsBack(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := startHandle(t, 0)
	f.ready(keyKind, "app", "secretTemplate: {labels: {team: a}}")
	f.apply(v1beta1.KindGarageAdminToken, "admin", "")

	for _, name := range []string{"app", "admin", connect.TokenCopy("garage")} {
		f.Eventually(f.secret).WithArguments(name).ShouldNot(gomega.BeEmpty())
		labels := func() map[string]string { return env.Get(f, name, &corev1.Secret{}).Labels }
		before := labels()
		f.Expect(before).NotTo(gomega.BeEmpty())
		f.Patch(f.Object("Secret", name), `{"metadata":{"labels":null}}`)
		f.Eventually(labels).Should(gomega.Equal(before), name)
	}
}

func TestUnfinishedUploadsCountTowardsTheQuotaWarning(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	const condition = v1beta1.ConditionQuotaAvailable
	f := newFixture(t, 0)
	f.driftPeriod = time.Second
	f.startOperator(nil, nil)
	f.startServer()
	f.ready(bucketKind, "photos", "quotas: {maxSize: 1Mi}")
	f.ready(keyKind, "app", readWrite)
	app := f.s3("app", "photos")
	api := app.sdk(f.secret("app")["region"])

	upload, err := api.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: &app.Name, Key: new("a")})
	f.Must(err)
	_, err = api.UploadPart(t.Context(), &s3.UploadPartInput{
		Bucket: &app.Name, Key: upload.Key, UploadId: upload.UploadId, PartNumber: new(int32(1)),
		Body: strings.NewReader(strings.Repeat("x", 4<<20)),
	})
	f.Must(err)

	f.Expect(f.Await(bucketKind, "photos", condition, v1beta1.ReasonQuotaNearlyReached)).
		To(gomega.MatchRegexp(`uploads use 4\S* MiB.*abortIncompleteMultipartUploadDays`))
	f.Expect(f.bucket("photos").QuotaUsage.Percent).To(gomega.HaveValue(gomega.BeEquivalentTo(100)))
	f.Expect(app.write()).To(gomega.Succeed())

	f.ready(bucketKind, "photos",
		"quotas: {maxSize: 1Mi}, lifecycle: {rules: [{id: parts, abortIncompleteMultipartUploadDays: 1}]}")
	f.Expect(f.Await(bucketKind, "photos", condition, v1beta1.ReasonQuotaNearlyReached)).
		To(gomega.And(gomega.ContainSubstring("rule parts aborts them"), gomega.Not(gomega.ContainSubstring("Delete"))))

	_, err = api.AbortMultipartUpload(t.Context(),
		&s3.AbortMultipartUploadInput{Bucket: &app.Name, Key: upload.Key, UploadId: upload.UploadId})
	f.Must(err)
	f.Await(bucketKind, "photos", condition, v1beta1.ReasonWithinQuota)
}
