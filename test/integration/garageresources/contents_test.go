//go:build integration

package garageresources

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// useS3Endpoint gives the management handle the server's S3 port.
func (f *fixture) useS3Endpoint() {
	f.Patch(f.Object(clusterKind, "garage"), fmt.Sprintf(`{"spec":{"connectTo":{"s3Endpoint":%q}}}`, f.server.S3))
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)
}

// sdk returns a client of the AWS SDK with the same credentials.
func (c s3Client) sdk(region string) *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: &c.f.server.S3, Region: region, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(c.AccessKey, c.SecretKey, ""),
	})
}

// fill writes more objects than one page lists, some with keys that need escaping, and starts an upload.
func (c s3Client) fill(region string) {
	api := c.sdk(region)
	keys := []string{"a b+c%2F", "/a//b/../c/", "..", "ü<&\x01?#"}
	for i := range 110 {
		keys = append(keys, fmt.Sprint("object /+", i))
	}
	for _, key := range keys {
		_, err := api.PutObject(c.f.Context(), &s3.PutObjectInput{Bucket: &c.Name, Key: &key})
		c.f.Must(err)
	}
	_, err := api.CreateMultipartUpload(c.f.Context(), &s3.CreateMultipartUploadInput{Bucket: &c.Name, Key: new("part")})
	c.f.Must(err)
}

func TestBucketsWithObjectsLeaveADeletedNamespace(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := startHandle(t, 1)
	f.useS3Endpoint()
	f.apply(grantKind, "tenants", clusterGrant)
	tenant := f.tenant(1)

	specs := map[string]string{
		"throwaway": "deletionPolicy: Delete, deleteContents: true",
		"patched":   "deletionPolicy: Delete",
		"rescued":   "deletionPolicy: Delete",
		"retained":  "deleteContents: true",
		"displaced": "deletionPolicy: Delete, deleteContents: true",
	}

	for name, spec := range specs {
		tenant.ready(bucketKind, name, "%s", spec)
	}
	tenant.ready(keyKind, "app", "allBuckets: {read: true, write: true}")
	for name := range specs {
		f.Must(tenant.s3("app", name).write())
	}
	tenant.s3("app", "throwaway").fill(tenant.secret("app")["region"])
	f.markBucket("displaced", tenant.identity("", bucketKind, "displaced"), "00000000")

	// The test's API server has no namespace controller.
	f.Must(f.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: tenant.Namespace}}))
	tenant.deleteAndWait(keyKind, "app")
	for name := range specs {
		tenant.Delete(bucketKind, name)
	}

	const consent = `{"spec":{"deleteContents":true}}`
	for name, patch := range map[string]string{"patched": consent, "rescued": `{"spec":{"deletionPolicy":"Retain"}}`} {
		message := tenant.await(bucketKind, name, v1beta1.ReasonBucketNotEmpty)
		f.Expect(message).To(gomega.ContainSubstring(consent))
		f.Expect(message).NotTo(gomega.ContainSubstring("apply the manifest"))
		tenant.Patch(tenant.Object(bucketKind, name), patch)
	}

	for name := range specs {
		tenant.AwaitGone(bucketKind, name)
	}

	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.BeEmpty())
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.HaveLen(3))
	for _, name := range []string{"rescued", "retained", "displaced"} {
		f.ready(keyKind, "reader", "bucketPermissions: [{globalAlias: %s, read: true}]", name)
		f.Expect(f.s3("reader", name).Get(t.Context(), f.server, "object")).To(gomega.BeEquivalentTo("content"))
	}
}

func TestFailedCancellationDeletesNoObject(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(request *http.Request) (*http.Response, error) {
			if request.Method == http.MethodPost && endpointOf(request) == "garagebuckets" {
				return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody, Request: request}, nil
			}
			return next.RoundTrip(request)
		})
	}, nil)

	f.startServer()
	f.useS3Endpoint()
	f.ready(bucketKind, "photos", "deletionPolicy: Delete")
	f.ready(keyKind, "app", readWrite)
	f.Must(f.s3("app", "photos").write())

	f.Delete(bucketKind, "photos")
	f.await(bucketKind, "photos", v1beta1.ReasonBucketNotEmpty)

	f.annotate(bucketKind, "photos", corev1.LastAppliedConfigAnnotation, "{}")
	f.Patch(f.Object(bucketKind, "photos"), `{"spec":{"deleteContents":true}}`)
	f.Expect(f.await(bucketKind, "photos", v1beta1.ReasonBucketNotEmpty)).To(gomega.ContainSubstring("is cancelled"))
	f.Expect(f.s3("app", "photos").List(t.Context(), f.server)).To(gomega.HaveLen(1))

	f.Patch(f.Object(bucketKind, "photos"), `{"metadata":{"annotations":{"`+v1beta1.AnnotationDeletionPending+`":""}}}`)
	f.AwaitGone(bucketKind, "photos")
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.BeEmpty())
}

// newThrowaway adopts a bucket with an unmanaged quota, an unmanaged key, and the objects "object" and "rest".
func (f *fixture) newThrowaway(name string) s3Client {
	created, err := realgarage.NewBucket(f.Context(), f.server, name)
	f.Must(err)
	app := s3Client{created, f}
	f.Must(errors.Join(app.write(), app.put("rest", "content")))

	id := f.observed(name).ID
	update := adminapi.BucketUpdate{Quotas: &adminapi.Quotas{MaxObjects: new(int64(throwawayQuota))}}
	f.Expect(f.admin.UpdateBucket(f.Context(), id, update)).NotTo(gomega.BeZero())
	f.ready(bucketKind, name, "bucketId: %q, deletionPolicy: Delete, deleteContents: true", id)
	return app
}

const throwawayQuota = 9

// spareRest is a transport on which the object "rest" seems to be deleted, but stays.
func spareRest(request *http.Request) (*http.Response, error) {
	if request.Method == http.MethodDelete && endpointOf(request) == "rest" {
		return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
	}
	return http.DefaultTransport.RoundTrip(request)
}

// deleteHalfway needs an operator with the transport spareRest.
func (f *fixture) deleteHalfway(app s3Client) {
	f.Delete(bucketKind, app.Name)
	f.Eventually(app.List).WithArguments(f.Context(), f.server).Should(gomega.ConsistOf("rest"))
	f.Expect(app.write()).To(beForbidden())
}

// expectStopped checks that a bucket is usable after deleteHalfway, and returns the token that accepts its loss.
func (f *fixture) expectStopped(app s3Client) string {
	observed := f.observed(app.Name)
	f.Expect(observed.Quotas.MaxObjects).To(gomega.HaveValue(gomega.BeEquivalentTo(throwawayQuota)))
	f.Expect(app.Get(f.Context(), f.server, "rest")).To(gomega.BeEquivalentTo("content"))
	f.Must(app.write())

	journal := emptying.JournalOf(observed)
	f.Expect(journal.Phase).To(gomega.Equal(emptying.Stopped))
	f.Expect(f.admin.GetKey(f.Context(), journal.KeyID)).
		To(gomega.HaveField("Expiration", gomega.BeTemporally("==", policy.LongAgo)))
	return journal.KeyID
}

func TestStoppedDeletionReportsItsLoss(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	var isDown atomic.Bool
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if isDown.Load() && endpointOf(request) == "UpdateBucket" {
			return nil, errors.New("refused")
		}
		return spareRest(request)
	}))

	f.startServer()
	f.useS3Endpoint()
	app := f.newThrowaway("scratch")

	f.deleteHalfway(app)
	f.cancelDeletion(bucketKind, "scratch")
	message := f.await(bucketKind, "scratch", v1beta1.ReasonPartlyDeleted)
	token := f.expectStopped(app)
	f.Expect(message).To(gomega.ContainSubstring(v1beta1.AnnotationDismissLostObjects + "=" + token))

	f.annotate(bucketKind, "scratch", v1beta1.AnnotationDismissLostObjects, token)
	f.await(bucketKind, "scratch", v1beta1.ReasonSynced)
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.HaveLen(1))

	f.deleteHalfway(app)
	f.Patch(f.Object(bucketKind, "scratch"), `{"spec":{"deleteContents":false}}`)
	f.Expect(f.await(bucketKind, "scratch", v1beta1.ReasonBucketNotEmpty)).To(gomega.ContainSubstring("may lack objects"))
	f.Expect(f.expectStopped(app)).NotTo(gomega.Equal(token))

	f.Patch(f.Object(bucketKind, "scratch"), `{"spec":{"deleteContents":true}}`)
	f.deleteHalfway(app)
	isDown.Store(true)
	f.Patch(f.Object(bucketKind, "scratch"), `{"spec":{"deletionPolicy":"Retain","deleteContents":false}}`)
	f.Expect(f.await(bucketKind, "scratch", v1beta1.ReasonReconcileFailed)).To(gomega.ContainSubstring("refuse uploads"))

	isDown.Store(false)
	f.AwaitGone(bucketKind, "scratch")
	f.expectStopped(app)

	f.apply(bucketKind, "scratch", "")
	f.await(bucketKind, "scratch", v1beta1.ReasonPartlyDeleted)
}

func TestWithdrawnGrantStopsTheDeletionOfObjects(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 1)
	f.startOperator(nil, roundTripper(spareRest))
	f.startServer()
	f.useS3Endpoint()
	f.apply(grantKind, "tenants", clusterGrant)
	tenant := f.tenant(1)
	tenant.ready(bucketKind, "scratch", "deletionPolicy: Delete, deleteContents: true, quotas: {maxObjects: %d}",
		throwawayQuota)
	f.ready(keyKind, "app", "allBuckets: {read: true, write: true}")
	app := f.s3("app", "scratch")
	f.Must(errors.Join(app.write(), app.put("rest", "content")))

	tenant.deleteHalfway(app)
	f.Delete(grantKind, "tenants")
	tenant.await(bucketKind, "scratch", v1beta1.ReasonReferenceNotPermitted)
	f.expectStopped(app)
}

func TestDeletedHandleWaitsForTheDeletionOfObjects(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.useS3Endpoint()
	f.newThrowaway("scratch")
	f.Eventually(f.secret).WithArguments(connect.TokenCopy("garage")).ShouldNot(gomega.BeEmpty())

	f.DeleteNamespace()
	f.Delete(clusterKind, "garage")
	f.Delete("Secret", "token")
	f.clock.offset.Store(int64(time.Hour))
	f.deleteAndWait(bucketKind, "scratch")
	f.AwaitGone(clusterKind, "garage")
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.BeEmpty())
}
