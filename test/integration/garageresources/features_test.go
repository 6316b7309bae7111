//go:build integration

package garageresources

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestFeaturesThroughHandle(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()
	f := startHandle(t, 0)
	expectFeatures(f, f.server.S3)
}

func TestFeaturesOnManagedCluster(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.apply(bucketKind, "early", "")
	f.await(bucketKind, "early", v1beta1.ReasonClusterNotReady)

	f.startCluster(1)
	f.await(bucketKind, "early", v1beta1.ReasonSynced)
	expectFeatures(f, "http://garage."+f.Namespace+".svc:3900")
}

func expectFeatures(f *fixture, endpoint string) {
	f.apply(keyKind, "app", readWrite)
	f.await(keyKind, "app", v1beta1.ReasonBucketNotReady)
	f.Expect(f.Exists("Secret", "app")).To(gomega.BeFalse())
	f.ready(bucketKind, "photos", "")
	f.await(keyKind, "app", v1beta1.ReasonSynced)
	f.Expect(f.secret("app")).To(gomega.HaveKeyWithValue("endpoint", endpoint))
	f.Eventually(func() []v1beta1.BucketKey { return f.bucket("photos").Keys }).Should(gomega.HaveLen(1))

	expectQuotas(f)
	expectWebsite(f)
	expectLifecycle(f)
	expectRotationAndRevocation(f)
}

func expectQuotas(f *fixture) {
	app := f.s3("app", "photos")
	large := strings.Repeat("x", 2048)
	f.ready(bucketKind, "photos", "quotas: {maxObjects: 0}")
	f.Expect(app.write()).To(failWith("Object quota"))

	f.ready(bucketKind, "photos", "quotas: {maxSize: 1Ki}")
	f.Must(app.write())
	f.Expect(app.put("large", large)).To(failWith("size quota"))

	f.ready(bucketKind, "photos", "")
	f.Must(app.put("large", large))
}

func expectWebsite(f *fixture) {
	app := f.s3("app", "photos")
	f.Must(errors.Join(app.put("index.html", "welcome"), app.put("404.html", "sorry")))
	f.ready(bucketKind, "photos", "website: {enabled: true, errorDocument: 404.html}")

	host := strings.TrimPrefix(f.bucket("photos").WebsiteURL, "http://")
	get := func(page string) *http.Response {
		request, err := http.NewRequestWithContext(f.Context(), http.MethodGet, "http://"+f.web+page, nil)
		f.Must(err)
		request.Host = host
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		f.Must(err)
		return response
	}

	expect := func(page string, matcher gomega.OmegaMatcher) {
		response := get(page)
		defer response.Body.Close()
		f.Expect(response).To(matcher)
	}

	expect("/", gomega.HaveHTTPBody("welcome"))
	expect("/missing", gomega.HaveHTTPBody("sorry"))

	f.ready(bucketKind, "photos", "")
	expect("/", gomega.HaveHTTPStatus(http.StatusNotFound))
}

func expectLifecycle(f *fixture) {
	f.ready(bucketKind, "photos", `lifecycle: {rules: [
		{id: logs, expirationDays: 7, filter: {prefix: logs/, objectSizeGreaterThan: 0, objectSizeLessThan: 9}},
		{id: old, status: Disabled, expirationDate: "2099-01-01T00:00:00Z", filter: {prefix: old/}},
		{id: uploads, abortIncompleteMultipartUploadDays: 2, filter: {prefix: ""}}]}`)
	f.Expect(json.Marshal(f.observed("photos").Lifecycle)).To(gomega.MatchJSON(`[
		{"ID": "logs", "Status": "Enabled", "Expiration": {"Days": 7},
			"Filter": {"And": {"Prefix": "logs/", "ObjectSizeGreaterThan": 0, "ObjectSizeLessThan": 9}}},
		{"ID": "old", "Status": "Disabled", "Expiration": {"Date": "2099-01-01T00:00:00Z"}, "Filter": {"Prefix": "old/"}},
		{"ID": "uploads", "Status": "Enabled", "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}}]`))

	f.ready(bucketKind, "photos", "")
	f.Expect(f.observed("photos").Lifecycle).To(gomega.BeEmpty())
}

func expectRotationAndRevocation(f *fixture) {
	first := f.s3("app", "photos")
	f.ready(keyKind, "app", readWrite+"rotation: {revision: a}")
	second := f.s3("app", "photos")
	f.Expect(second.SecretKey).NotTo(gomega.Equal(first.SecretKey))

	f.Must(errors.Join(first.write(), second.write()))
	end := f.key("app").PreviousKey.ReplacedAt.Add(time.Hour)
	f.Expect(f.admin.GetKey(f.Context(), first.AccessKey)).
		To(gomega.HaveField("Expiration", gomega.BeTemporally("==", end)))

	// A revocation reaches both keys, and another rotation waits for the overlap.
	f.apply(keyKind, "app", readOnly+"rotation: {revision: b}")
	f.await(keyKind, "app", v1beta1.ReasonRotationPending)
	f.AwaitGate(keyKind, "app", "OverlapEnded", "unlimited")
	f.Expect([]error{first.write(), second.write()}).To(gomega.HaveEach(beForbidden()))
	f.Must(errors.Join(first.list(), second.list()))

	f.ready(keyKind, "app", readOnly+"rotation: {revision: b, overlap: 0s}")
	third := f.s3("app", "photos")
	f.Expect([]error{first.list(), second.list()}).To(gomega.HaveEach(beForbidden()))
	f.Must(third.list())

	f.deleteAndWait(keyKind, "app")
	f.Expect(third.list()).To(beForbidden())
	f.Expect(f.admin.ListKeys(f.Context())).To(gomega.BeEmpty())
}

func TestBucketAdoptionAndDeletion(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	ctx := t.Context()
	existing, err := realgarage.NewBucket(ctx, f.server, "photos")
	f.Must(err)
	id := f.observed("photos").ID
	manual := s3Client{existing, f}
	f.Must(manual.write())
	_, err = f.admin.UpdateBucket(ctx, id, adminapi.BucketUpdate{Quotas: &adminapi.Quotas{MaxObjects: new(int64(5))}})
	f.Must(err)

	f.apply(bucketKind, "photos", "")
	f.Expect(f.await(bucketKind, "photos", v1beta1.ReasonBucketConflict)).To(gomega.ContainSubstring(id))
	f.apply(bucketKind, "10.0.0.1", "")
	f.await(bucketKind, "10.0.0.1", v1beta1.ReasonInvalidSpec)
	f.Expect(f.admin.ListBucketIDs(ctx)).To(gomega.ConsistOf(id))

	// Adoption keeps the settings and permissions that the spec does not mention.
	f.ready(bucketKind, "photos", "bucketId: %q", id)
	f.Expect(f.observed("photos").Quotas.MaxObjects).To(gomega.HaveValue(gomega.BeEquivalentTo(5)))
	f.apply(bucketKind, "twin", "bucketId: %q, globalAlias: photos, deletionPolicy: Delete", id)
	f.await(bucketKind, "twin", v1beta1.ReasonBucketConflict)
	f.deleteAndWait(bucketKind, "photos")
	f.await(bucketKind, "twin", v1beta1.ReasonSynced)

	f.Delete(bucketKind, "twin")
	f.await(bucketKind, "twin", v1beta1.ReasonBucketNotEmpty)
	f.AwaitGate(bucketKind, "twin", "BucketEmpty", "0s")
	f.cancelDeletion(bucketKind, "twin")
	f.await(bucketKind, "twin", v1beta1.ReasonSynced)

	f.Delete(bucketKind, "twin")
	f.Eventually(f.await).WithArguments(bucketKind, "twin", v1beta1.ReasonBucketNotEmpty).
		Should(gomega.ContainSubstring("The bucket is not empty. "))
	f.Expect(manual.Get(ctx, f.server, "object")).To(gomega.BeEquivalentTo("content"))
	f.Must(manual.Delete(ctx, f.server, "object"))
	f.AwaitGone(bucketKind, "twin")
	f.Expect(f.admin.ListBucketIDs(ctx)).To(gomega.BeEmpty())

	f.apply(bucketKind, "photos", "bucketId: %q", id)
	f.await(bucketKind, "photos", v1beta1.ReasonBucketMissing)

	// Neither policy deletes a bucket together with its cluster, and an empty bucket is retained by default.
	f.ready(bucketKind, "kept", "")
	f.ready(bucketKind, "orphan", "deletionPolicy: Delete")
	f.deleteAndWait(bucketKind, "kept")
	f.ready(keyKind, "late", "")
	keyID := f.key("late").AccessKeyID

	f.deleteAndWait(clusterKind, "garage")
	f.await(bucketKind, "orphan", v1beta1.ReasonClusterNotReady)

	f.deleteAndWait(bucketKind, "orphan")
	f.Expect(f.admin.ListBucketIDs(ctx)).To(gomega.HaveLen(2))

	f.deleteAndWait(keyKind, "late")
	f.Eventually(func() ([]corev1.Event, error) {
		var list corev1.EventList
		err := f.Client.List(ctx, &list, client.InNamespace(f.Namespace),
			client.MatchingFields{"reason": "KeyNotRevoked"})
		return list.Items, err
	}).Should(gomega.ContainElement(gomega.HaveField("Message", gomega.ContainSubstring(keyID))))

	f.Expect(f.unrevoked()).To(gomega.ConsistOf(keyID))
}

func TestCancelledDeletionKeepsABucketThatBecameEmpty(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	ctx := t.Context()
	stop := f.startOperator(nil, nil)
	f.startServer()
	existing, err := realgarage.NewBucket(ctx, f.server, "photos")
	f.Must(err)
	id := f.observed("photos").ID
	manual := s3Client{existing, f}
	f.Must(manual.write())
	f.ready(bucketKind, "photos", "bucketId: %q, deletionPolicy: Delete", id)

	f.Delete(bucketKind, "photos")
	f.await(bucketKind, "photos", v1beta1.ReasonBucketNotEmpty)

	stop()
	f.annotate(bucketKind, "photos", corev1.LastAppliedConfigAnnotation, "{}")
	f.Must(manual.Delete(ctx, f.server, "object"))
	f.startOperator(nil, nil)
	f.await(bucketKind, "photos", v1beta1.ReasonSynced)
	f.Expect(f.admin.ListBucketIDs(ctx)).To(gomega.ConsistOf(id))
}

func TestUploadWorksOnceKeyAndBucketAreReady(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(keyKind, "wide", "allBuckets: {read: true, write: true}")
	f.SetDefaultEventuallyPollingInterval(10 * time.Millisecond)

	for i := range 3 {
		name := fmt.Sprint("app-", i)
		f.apply(keyKind, name, "")
		f.apply(bucketKind, name, "keyPermissions: [{keyRef: {name: %s}, read: true, write: true}]", name)
		f.await(keyKind, name, v1beta1.ReasonSynced)
		f.await(bucketKind, name, v1beta1.ReasonSynced)

		f.Expect(f.s3(name, name).write()).To(gomega.Succeed())
		f.Expect(f.s3("wide", name).write()).To(gomega.Succeed())
	}
}

func TestAliasesPermissionsAndDrift(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := startHandle(t, 0)
	ctx := t.Context()
	f.ready(bucketKind, "photos", `keyPermissions: [{keyRef: {name: app}, read: true, write: true}],
		localAliases: [{keyRef: app, alias: mine}]`)
	f.Await(bucketKind, "photos", v1beta1.ConditionPermissionsConfigured, v1beta1.ReasonKeyNotReady)

	f.ready(keyKind, "app", readOnly)
	f.Await(bucketKind, "photos", v1beta1.ConditionPermissionsConfigured, v1beta1.ReasonSynced)

	f.Must(f.s3("app", "mine").write())
	id := f.bucket("photos").BucketID
	manual := adminapi.PermissionChange{BucketID: id, KeyID: f.key("app").AccessKeyID}
	manual.Permissions.Owner = true
	f.Expect(f.admin.AllowBucketKey(ctx, manual)).Error().To(gomega.Succeed())

	// The key's own read permission and the manual owner permission stay.
	f.ready(bucketKind, "photos", "globalAlias: pictures, quotas: {maxObjects: 9}")
	app := f.s3("app", "pictures")
	f.Eventually(f.s3("app", "mine").list).Should(failWith("NoSuchBucket"))
	f.Expect(f.observed("pictures").GlobalAliases).To(gomega.ConsistOf("pictures"))
	f.Expect(f.observed("pictures").Keys[0].Permissions).To(gomega.Equal(adminapi.Permissions{Read: true, Owner: true}))

	manual.Permissions.Read = true
	f.Expect(f.admin.DenyBucketKey(ctx, manual)).Error().To(gomega.Succeed())
	f.Expect(f.admin.UpdateBucket(ctx, id, adminapi.BucketUpdate{Quotas: &adminapi.Quotas{}})).Error().To(gomega.Succeed())
	f.requestDriftCheck(keyKind, "app")
	f.requestDriftCheck(bucketKind, "photos")
	f.Eventually(app.list).Should(gomega.Succeed())
	f.Eventually(func() *int64 { return f.observed("pictures").Quotas.MaxObjects }).ShouldNot(gomega.BeNil())

	f.Must(f.admin.DeleteKey(ctx, app.AccessKey))
	f.requestDriftCheck(keyKind, "app")
	f.Eventually(func() error { return f.s3("app", "pictures").list() }).Should(gomega.Succeed())

	f.Expect(f.admin.CreateBucket(ctx, "unmanaged")).Error().To(gomega.Succeed())
	f.ready(keyKind, "backup", "allBuckets: {read: true}")
	f.Must(f.s3("backup", "unmanaged").list())
	f.ready(bucketKind, "later", "")
	f.Eventually(f.s3("backup", "later").list).Should(gomega.Succeed())

	f.Must(f.admin.DeleteBucket(ctx, f.bucket("later").BucketID))
	f.requestDriftCheck(bucketKind, "later")
	f.Eventually(f.s3("backup", "later").list).Should(gomega.Succeed(), "a read-only bucket is created again")

	f.ready(keyKind, "backup", "bucketPermissions: [{globalAlias: unmanaged, read: true}, {bucketId: %q, read: true}]", id)
	f.Must(errors.Join(f.s3("backup", "unmanaged").list(), f.s3("backup", "pictures").list()))
	f.Expect(f.s3("backup", "later").list()).To(beForbidden())
}

func TestKeySecretAndSettings(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite+"name: Photo app, permissions: {createBucket: true}")
	app := f.s3("app", "photos")

	original := f.secret("app")
	f.Expect(f.observed("photos").Keys[0].Name).To(gomega.HavePrefix("Photo app [holdfast "))

	f.Must(f.s3("app", "created").put("", ""))
	f.Delete("Secret", "app")
	f.Eventually(f.secret).WithArguments("app").Should(gomega.Equal(original))

	f.apply(keyKind, "app", readWrite+`expiresAt: "2020-01-01T00:00:00Z"`)
	f.await(keyKind, "app", v1beta1.ReasonKeyExpired)
	f.Expect(app.list()).To(beForbidden())

	f.ready(keyKind, "app", readWrite+
		"secretTemplate: {type: example.com/s3, includeRegion: false, includeEndpoint: false}")
	f.Must(app.list())
	f.Expect(f.s3("app", "refused").put("", "")).To(beForbidden())
	f.Expect(f.secret("app")).To(gomega.HaveLen(2))
	f.Expect(env.Get(f, "app", &corev1.Secret{}).Type).To(gomega.BeEquivalentTo("example.com/s3"))

	f.ready(keyKind, "app", readWrite+`secretTemplate: {name: s3, labels: {a: b}, annotations: {c: d}, accessKeyIdKey: ID,
		secretAccessKeyKey: KEY, endpointKey: URL, hostKey: HOST, schemeKey: SCHEME, regionKey: REGION,
		includeBucketName: true, bucketNameKey: BUCKET, additionalData: {STYLE: path},
		includeCredentialsFile: true, credentialsFileKey: FILE, credentialsFileProfile: velero}`)
	f.Expect(f.secret("s3")).To(gomega.Equal(map[string]string{
		"ID": app.AccessKey, "KEY": app.SecretKey, "URL": f.server.S3, "HOST": strings.TrimPrefix(f.server.S3, "http://"),
		"SCHEME": "http", "REGION": "garage", "BUCKET": "photos", "STYLE": "path",
		"FILE": "[velero]\naws_access_key_id = " + app.AccessKey + "\naws_secret_access_key = " + app.SecretKey + "\n",
	}))

	secret := env.Get(f, "s3", &corev1.Secret{})
	f.Expect(secret.Labels["a"] + secret.Annotations["c"]).To(gomega.Equal("bd"))
	f.Expect(f.Exists("Secret", "app")).To(gomega.BeFalse())

	f.apply(keyKind, "app", "secretTemplate: {regionKey: host}")
	f.await(keyKind, "app", v1beta1.ReasonInvalidSpec)
	f.Expect(app.list()).To(beForbidden(), "an invalid template does not delay a revocation")
	f.apply(keyKind, "token", "")
	f.Expect(f.await(keyKind, "token", v1beta1.ReasonReconcileFailed)).To(gomega.ContainSubstring("Secret token"))
	f.Expect(f.secret("token")).To(gomega.HaveLen(1))
}

// An application requests CreateBucket at every start, with a key that a script has created.
func TestAdoptionChangesOnlyTheNameOfAKey(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	bucket, err := realgarage.NewBucket(t.Context(), f.server, "photos")
	f.Must(err)
	app := s3Client{bucket, f}
	createBucket := func() error { return app.put("", "") }
	beItsOwn := gomega.Or(gomega.Succeed(), failWith("BucketAlreadyOwnedByYou")) // Garage 2.2 reports success
	f.Expect(createBucket()).To(beItsOwn)

	f.ready(bucketKind, "photos", "bucketId: %s", f.observed("photos").ID)
	f.ready(keyKind, "app", inlineKey, bucket.AccessKey, bucket.SecretKey)
	f.Expect(createBucket()).To(beItsOwn)
	f.Must(app.write())
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.ContainElement(gomega.And(
		gomega.HaveField("ID", bucket.AccessKey), gomega.HaveField("Name", gomega.ContainSubstring(" [holdfast ")))))
}

func TestKeyImport(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	old := s3Client{
		realgarage.Bucket{Name: "photos", AccessKey: "GK" + managed.RandomHex(12), SecretKey: managed.RandomHex(32)}, f,
	}
	f.ready(bucketKind, "photos", "")

	f.apply(keyKind, "app", readWrite+`deletionPolicy: Retain,
		importKey: {secretRef: {name: old}, accessKeyIdKey: id, secretAccessKeyKey: key}`)
	f.Expect(f.await(keyKind, "app", v1beta1.ReasonSecretNotReady)).To(gomega.HavePrefix("Secret old does not exist."))

	f.CreateSecret("old", map[string]string{"id": old.AccessKey, "key": old.SecretKey})
	f.await(keyKind, "app", v1beta1.ReasonSynced)

	f.deleteAndWait(keyKind, "app")

	f.apply(keyKind, "old", "importKey: {secretRef: {name: old}}")
	f.Expect(f.await(keyKind, "old", v1beta1.ReasonInvalidSpec)).To(gomega.ContainSubstring("secretTemplate.name"))

	f.apply(keyKind, "wrong", inlineKey, old.AccessKey, managed.RandomHex(32))
	f.await(keyKind, "wrong", v1beta1.ReasonKeyConflict)
	f.deleteAndWait(keyKind, "wrong")
	f.Must(old.write())

	f.ready(keyKind, "adopted", inlineKey, old.AccessKey, old.SecretKey)
	f.Must(f.s3("adopted", "photos").write())
	f.deleteAndWait(keyKind, "adopted")
	f.Expect(old.write()).To(beForbidden())
	f.Must(f.admin.DeleteKey(t.Context(), old.AccessKey))
	f.apply(keyKind, "again", inlineKey, old.AccessKey, old.SecretKey)
	f.Expect(f.await(keyKind, "again", v1beta1.ReasonKeyConflict)).To(gomega.ContainSubstring("was deleted"))
}

func TestFailedImportNamesItsCauseAndCanBeCorrected(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	id := "GK" + managed.RandomHex(12)
	f.CreateSecret("old", map[string]string{"id": id, "short": "minio", "key": managed.RandomHex(32)})
	const spec = "importKey: {secretRef: {name: old}, accessKeyIdKey: %s, secretAccessKeyKey: key}"

	for key, cause := range map[string]string{
		"user":  "Secret old has no key user. It has: id, key",
		"short": "shorter than the 8 characters",
		"key":   "are equal",
	} {
		f.apply(keyKind, "app", spec, key)
		f.Expect(f.Await(keyKind, "app", "Stalled", v1beta1.ReasonSecretNotReady)).To(gomega.ContainSubstring(cause))
	}

	f.ready(keyKind, "app", spec, "id")
	f.Expect(f.key("app").AccessKeyID).To(gomega.Equal(id))

	// Without importKey, the operator generates the credentials.
	f.apply(keyKind, "other", spec, "short")
	f.await(keyKind, "other", v1beta1.ReasonSecretNotReady)
	f.ready(keyKind, "other", "")
}

func TestBucketThatALocalAliasWouldHideIsAConflict(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	const creator = "permissions: {createBucket: true}, "
	f.ready(keyKind, "app", creator)
	uploads := f.s3("app", "uploads")
	f.Must(uploads.put("", ""))
	f.Must(uploads.write())

	all, err := f.admin.ListBuckets(t.Context())
	f.Must(err)
	f.Expect(all).To(gomega.HaveLen(1))

	const spec = "quotas: {maxObjects: 1}, keyPermissions: [{keyRef: {name: app}, read: true, write: true}], "
	f.apply(bucketKind, "uploads", spec)
	f.Expect(f.await(bucketKind, "uploads", v1beta1.ReasonBucketConflict)).
		To(gomega.ContainSubstring("spec.bucketId to " + all[0].ID))
	f.Expect(f.admin.ListBuckets(t.Context())).To(gomega.HaveLen(1))

	f.ready(bucketKind, "uploads", spec+"bucketId: %q", all[0].ID)
	f.Eventually(uploads.put).WithArguments("second", "content").Should(beForbidden())
	f.await(keyKind, "app", v1beta1.ReasonSynced)

	// A bucket can also get the hidden name later. The key reports that once it has access.
	f.Must(f.s3("app", "later").put("", ""))
	f.ready(bucketKind, "later", "globalAlias: other")
	f.ready(bucketKind, "later", "globalAlias: later")
	f.apply(keyKind, "app", creator+"bucketPermissions: [{bucketRef: {name: later}, read: true}]")
	f.Expect(f.await(keyKind, "app", v1beta1.ReasonBucketConflict)).To(gomega.ContainSubstring("of its own named later"))
}

func TestEditAfterAnUnrecordedImportIsNotIgnored(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	first := "GK" + managed.RandomHex(12)
	secret := managed.RandomHex(32)
	f.ready(keyKind, "app", inlineKey, first, secret)
	stop()

	f.Must(f.Client.Status().Patch(t.Context(), f.Object(keyKind, "app"),
		client.RawPatch(types.MergePatchType, []byte(`{"status": null}`))))
	f.apply(keyKind, "app", inlineKey, "GK"+managed.RandomHex(12), secret)
	f.startOperator(nil, nil)
	f.Expect(f.await(keyKind, "app", v1beta1.ReasonKeyConflict)).To(gomega.ContainSubstring(first))

	f.ready(keyKind, "app", inlineKey, first, secret)
}
