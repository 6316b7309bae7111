//go:build integration

package garageresources

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// lose removes an object without running its finalizer, as a disaster does, and returns what a backup would have.
func (f *fixture) lose(kind, name string) *unstructured.Unstructured {
	f.Helper()
	object := env.Get(f, name, f.Object(kind, name))
	f.Delete(kind, name)
	if len(object.GetFinalizers()) > 0 {
		f.Patch(f.Object(kind, name), `{"metadata":{"finalizers":null}}`)
	}
	return object
}

// restore creates an object from a backup, with a new UID and without owner references or a status.
func (f *fixture) restore(saved *unstructured.Unstructured) {
	f.Helper()
	object := saved.DeepCopy()
	for _, field := range []string{"uid", "resourceVersion", "ownerReferences", "managedFields"} {
		unstructured.RemoveNestedField(object.Object, "metadata", field)
	}
	f.Must(f.Client.Create(f.Context(), object))
}

func (f *fixture) garageKey(id string) adminapi.Key {
	f.Helper()
	key, err := f.admin.GetKey(f.Context(), id)
	f.Must(err)
	return key
}

func (f *fixture) editMarker(id string, edit func(*marker.Key)) {
	f.Helper()
	label, marked := marker.SplitKey(f.garageKey(id).Name)
	edit(&marked)
	f.Expect(f.admin.UpdateKey(f.Context(), id, adminapi.KeyUpdate{Name: marked.Name(label)})).Error().To(gomega.Succeed())
}

// markBucket adds a newer marker, as an operator in another Kubernetes cluster does.
func (f *fixture) markBucket(alias string, identity owner.Identity, holder string) {
	f.Helper()
	bucket := f.observed(alias)
	marked := marker.NewBucket(identity, holder, alias, nil)
	marked.Serial = marker.OfBucket(bucket).Serial + 1
	f.Expect(f.admin.AddBucketAlias(f.Context(), adminapi.Alias{
		BucketID: bucket.ID, KeyID: bucket.Markers[0].KeyID, Local: marked.String(),
	})).Error().To(gomega.Succeed())
}

func (f *fixture) identity(id owner.ID, kind, name string) owner.Identity {
	return id.Of(kind, f.Object(kind, name))
}

func TestTenantTakesBackItsBucket(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	const rule = "lifecycle: {rules: [{id: all, expirationDays: %d}]}"
	f := startHandle(t, 2)
	alice, eve := f.startTenants()
	alice.ready(keyKind, "app", readWrite)
	app := alice.s3("app", "photos")
	id := alice.bucket("photos").BucketID
	f.Must(app.write())

	alice.deleteAndWait(bucketKind, "photos")
	eve.apply(bucketKind, "photos", "")
	eve.await(bucketKind, "photos", v1beta1.ReasonBucketConflict)

	eve.deleteAndWait(bucketKind, "photos")
	alice.ready(bucketKind, "photos", "website: {enabled: true}")
	alice.await(keyKind, "app", v1beta1.ReasonSynced)
	alice.awaitEvent(managed.EventReclaimed, id)
	f.Eventually(app.Get).WithArguments(t.Context(), f.server, "object").Should(gomega.BeEquivalentTo("content"))
	f.Expect(alice.bucket("photos").Keys).NotTo(gomega.ContainElement(gomega.HaveField("KeyID", adminapi.MarkerKeyID(0))))
	f.Expect(f.garageKey(adminapi.MarkerKeyID(0)).Expiration).To(gomega.BeTemporally("<", time.Now()))

	// The manifest changed while the GarageBucket did not exist. Only the rule that expires objects is not applied.
	f.Eventually(func() int64 { return f.observed("photos").Objects }).Should(gomega.BeEquivalentTo(1))

	alice.deleteAndWait(bucketKind, "photos")
	alice.apply(bucketKind, "photos", "bucketId: %q, globalAlias: pictures, quotas: {maxObjects: 9}, "+rule, id, 1)
	f.Expect(alice.await(bucketKind, "photos", v1beta1.ReasonAdoptionBlocked)).
		To(gomega.ContainSubstring("spec.lifecycle"))
	f.Expect(f.observed("pictures")).To(gomega.And(
		gomega.HaveField("GlobalAliases", gomega.HaveLen(1)), gomega.HaveField("Website.Enabled", false),
		gomega.HaveField("Lifecycle", gomega.BeEmpty()), gomega.HaveField("Quotas.MaxObjects", gomega.Not(gomega.BeNil())),
		gomega.HaveField("Markers", gomega.HaveLen(1))))
	f.Eventually(alice.s3("app", "pictures").list).Should(gomega.Succeed())

	alice.ready(bucketKind, "photos", "globalAlias: pictures, "+rule, 2)
	alice.awaitEvent(events.ReasonDiscarding, "up to 1 object")

	// An administrator deletes the marker key, and with it every marker.
	f.Must(f.admin.DeleteKey(t.Context(), adminapi.MarkerKeyID(0)))
	alice.requestDriftCheck(bucketKind, "photos")
	f.Eventually(func() []adminapi.Alias { return f.observed("pictures").Markers }).Should(gomega.HaveLen(1))
	alice.deleteAndWait(bucketKind, "photos")
	alice.ready(bucketKind, "photos", "")
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.ConsistOf(id))
}

func TestKeyRecordsSurviveTheStatus(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		expiry   = `expiresAt: "2099-01-01T00:00:00Z", `
		rotation = "rotation: {revision: a}, "
	)
	var denials atomic.Int32
	f := newFixture(t, 0)

	transport := roundTripper(func(request *http.Request) (*http.Response, error) {
		if endpointOf(request) == "DenyBucketKey" {
			denials.Add(1)
		}
		return http.DefaultTransport.RoundTrip(request)
	})

	stop := f.startOperator(nil, transport)
	f.startServer()
	f.ready(bucketKind, "photos", "localAliases: [{keyRef: app, alias: mine}]")
	f.ready(bucketKind, "videos", "keyPermissions: [{keyRef: {name: app}, read: true}]")
	f.ready(keyKind, "app", readWrite+expiry+"permissions: {createBucket: true}")
	first := f.s3("app", "photos")
	staleKey := env.Get(f, "app", f.Object(keyKind, "app"))
	f.ready(keyKind, "app", readWrite+expiry+rotation+"permissions: {createBucket: true}")
	second := f.s3("app", "photos")
	before := f.key("app")
	secret := f.secret("app")
	f.Expect(f.admin.AllowBucketKey(t.Context(), adminapi.PermissionChange{
		BucketID: f.bucket("videos").BucketID, KeyID: second.AccessKey, Permissions: adminapi.Permissions{Write: true},
	})).Error().To(gomega.Succeed())
	importedID := "GK" + managed.RandomHex(12)
	importedSecret := managed.RandomHex(32)
	f.ready(keyKind, "imported", inlineKey+readWrite, importedID, importedSecret)

	// The key comes back before its buckets, and its clients are not interrupted.
	stop()
	saved := []*unstructured.Unstructured{f.lose(bucketKind, "photos"), f.lose(bucketKind, "videos")}
	f.restore(f.lose(keyKind, "app"))
	f.lose(keyKind, "imported")
	f.Delete("Secret", "app")

	stop = f.startOperator(nil, transport)
	f.await(keyKind, "app", v1beta1.ReasonBucketNotReady)

	for _, bucket := range saved {
		f.restore(bucket)
	}
	f.await(keyKind, "app", v1beta1.ReasonSynced)
	f.Expect(denials.Load()).To(gomega.BeZero())
	f.Expect(f.secret("app")).To(gomega.Equal(secret))
	f.Expect(f.key("app").PreviousKey).To(gomega.Equal(before.PreviousKey))
	f.Expect(f.key("app").ManagedGrants).To(gomega.Equal(before.ManagedGrants))

	// Access is removed from the manifests during an outage, and the backup has the status from before the rotation.
	stop()
	f.lose(keyKind, "app")
	f.Patch(f.Object(bucketKind, "photos"), `{"spec":{"localAliases":null}}`)
	f.apply(keyKind, "app", readOnly+rotation)
	restored := env.Get(f, "app", f.Object(keyKind, "app"))
	restored.Object["status"] = staleKey.Object["status"]
	f.Must(f.Client.Status().Update(t.Context(), restored))
	f.apply(keyKind, "imported", inlineKey+readOnly, importedID, importedSecret)

	f.startOperator(nil, transport)
	f.await(keyKind, "imported", v1beta1.ReasonSynced)
	f.Eventually(f.s3("app", "mine").list).Should(failWith("NoSuchBucket"))
	f.Expect([]error{first.write(), second.write(), f.s3("imported", "photos").write(), f.s3("app", "new").put("", "")}).
		To(gomega.HaveEach(beForbidden()))

	f.Must(errors.Join(first.list(), second.list(), f.s3("app", "videos").write()))
	f.Expect(f.garageKey(second.AccessKey).Expiration.Year()).To(gomega.Equal(2099))

	f.ready(keyKind, "app", readOnly+"rotation: {revision: a, overlap: 0s}")
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.ConsistOf(
		gomega.HaveField("ID", second.AccessKey), gomega.HaveField("ID", importedID)))

	// A deletion revokes a key that the status does not name.
	f.Must(f.Client.Status().Patch(t.Context(), f.Object(keyKind, "app"), mergePatch(`{"status":null}`)))
	f.deleteAndWait(keyKind, "app")
	f.Expect(second.list()).To(beForbidden())
}

func TestRestoredSecretKeepsItsCredentials(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")

	for _, deletion := range []string{"Retain", "Delete"} {
		f.ready(keyKind, "app", readWrite+"deletionPolicy: %s", deletion)
		before := f.secret("app")
		saved := env.Get(f, "app", f.Object("Secret", "app"))
		if deletion == "Delete" { // the key stays because its cluster is deleted first
			f.deleteAndWait(bucketKind, "photos")
			f.deleteAndWait(clusterKind, "garage")
		}
		f.deleteAndWait(keyKind, "app")
		f.Delete("Secret", "app") // as the garbage collector does
		f.restore(saved)
		f.apply(keyKind, "app", readWrite)
		f.applyHandle()

		f.ready(bucketKind, "photos", "")
		f.await(keyKind, "app", v1beta1.ReasonSynced)
		f.Expect(f.secret("app")).To(gomega.Equal(before), deletion)

		f.Must(f.s3("app", "photos").write())
		f.Expect(metav1.IsControlledBy(env.Get(f, "app", &corev1.Secret{}), env.Get(f, "app", &v1beta1.GarageKey{}))).
			To(gomega.BeTrue())
		f.Expect(f.admin.ListKeys(t.Context())).To(gomega.HaveLen(1))
	}

	f.deleteAndWait(keyKind, "app")
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.BeEmpty())
}

func TestForgeryTakesNothing(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := startHandle(t, 2)
	alice, eve := f.startTenants()
	alice.ready(keyKind, "app", readWrite+"deletionPolicy: Retain")
	victim := alice.secret("app")
	name := f.garageKey(alice.key("app").AccessKeyID).Name
	alice.deleteAndWait(keyKind, "app")

	// Eve's Secret has Alice's credentials, and her key's name ends like a marker of Alice's.
	eve.CreateSecret("app", victim)
	eve.annotate("Secret", "app", owner.AnnotationAdopt, "GarageKey/app")
	eve.apply(keyKind, "app", "")
	eve.await(keyKind, "app", v1beta1.ReasonKeyConflict)

	eve.deleteAndWait(keyKind, "app")
	f.Expect(f.garageKey(victim["access-key-id"]).Name).To(gomega.Equal(name))

	forged := marker.Key{Identity: alice.identity("", keyKind, "next"), Holder: "00000000"}.Name("next")
	eve.ready(keyKind, "bait", "name: %q", forged)
	alice.ready(keyKind, "next", "")
	f.Expect(alice.key("next").AccessKeyID).NotTo(gomega.Equal(eve.key("bait").AccessKeyID))

	for n := range 2 {
		eve.apply(keyKind, fmt.Sprint("marker", n), inlineKey, adminapi.MarkerKeyID(n), managed.RandomHex(32))
		eve.await(keyKind, fmt.Sprint("marker", n), v1beta1.ReasonInvalidSpec)
	}

	// Another installation left a bucket and a key under the same names.
	id := alice.bucket("photos").BucketID
	alice.deleteAndWait(bucketKind, "photos")
	f.markBucket("photos", alice.identity("other", bucketKind, "photos"), "00000000")
	f.editMarker(victim["access-key-id"], func(m *marker.Key) { m.Identity.ID = "other" })
	alice.Delete("Secret", "app")

	alice.apply(bucketKind, "photos", "")
	alice.await(bucketKind, "photos", v1beta1.ReasonBucketConflict)

	alice.ready(keyKind, "app", "")
	f.Expect(alice.key("app").AccessKeyID).NotTo(gomega.Equal(victim["access-key-id"]))

	f.apply(bucketKind, "photos", "bucketId: %q", id)
	f.Expect(f.await(bucketKind, "photos", v1beta1.ReasonBucketConflict)).To(gomega.HaveSuffix("reclaim=00000000"))

	f.annotate(bucketKind, "photos", owner.AnnotationReclaim, "00000000")
	f.await(bucketKind, "photos", v1beta1.ReasonSynced)
}

// The test writes the markers of a copy in another Kubernetes cluster.
func TestDisplacedCopyDeletesNothing(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := startHandle(t, 0)
	kinds := map[string]string{bucketKind: "photos", keyKind: "app"}
	f.ready(bucketKind, "photos", "deletionPolicy: Delete")
	f.ready(keyKind, "app", readWrite)
	app := f.s3("app", "photos")
	displace := func() {
		f.markBucket("photos", f.identity("", bucketKind, "photos"), "00000000")
		f.editMarker(app.AccessKey, func(m *marker.Key) { m.Holder = "00000000" })
	}

	displace()
	f.apply(keyKind, "app", readOnly)
	f.apply(bucketKind, "photos", "deletionPolicy: Delete, quotas: {maxObjects: 0}")
	for kind, name := range kinds {
		f.Expect(f.await(kind, name, v1beta1.ReasonDisplaced)).To(gomega.HaveSuffix("reclaim=00000000"))
	}

	f.Must(errors.Join(app.write(), app.Delete(t.Context(), f.server, "object")))
	for kind, name := range kinds {
		f.annotate(kind, name, owner.AnnotationReclaim, "00000000")
		f.await(kind, name, v1beta1.ReasonSynced)
		f.Expect(env.Get(f, name, f.Object(kind, name)).GetAnnotations()).NotTo(gomega.HaveKey(owner.AnnotationReclaim))
	}

	f.Expect(app.write()).To(beForbidden())

	// The deletions come before any drift check.
	displace()
	f.deleteAndWait(keyKind, "app")
	f.deleteAndWait(bucketKind, "photos")
	f.Must(app.list())
	f.Expect(f.unrevoked()).To(gomega.BeEmpty())
}

func TestObjectsWithoutMarkersAreMarkedInPlace(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	secret := f.secret("app")
	bucket := f.observed("photos")
	stop()
	f.Expect(f.admin.RemoveBucketAlias(t.Context(), bucket.Markers[0])).Error().To(gomega.Succeed())
	f.Expect(f.admin.UpdateKey(t.Context(), secret["access-key-id"], adminapi.KeyUpdate{Name: "app"})).
		Error().To(gomega.Succeed())
	f.Patch(f.Object("Secret", "app"), `{"metadata":{"annotations":{"`+owner.Annotation+`":null}}}`)
	for kind, name := range map[string]string{bucketKind: "photos", keyKind: "app"} {
		f.Must(f.Client.Status().Patch(t.Context(), f.Object(kind, name), mergePatch(`{"status":{"ownerUid":null}}`)))
	}

	f.startOperator(nil, nil)
	f.Eventually(func() string { return marker.OfBucket(f.observed("photos")).Identity }).
		Should(gomega.Equal(f.identity("", bucketKind, "photos").Digest()))
	f.Eventually(func() owner.Identity { return marker.OfKey(f.garageKey(secret["access-key-id"])).Identity }).
		Should(gomega.Equal(f.identity("", keyKind, "app")))
	f.Expect(env.Get(f, "app", &corev1.Secret{}).Annotations).To(gomega.HaveKey(owner.Annotation))
	f.Expect(f.secret("app")).To(gomega.Equal(secret))
}

func TestBucketsDoNotDependOnTheList(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(request)
		if err == nil && endpointOf(request) == "ListBuckets" {
			_ = response.Body.Close()
			response.Body = io.NopCloser(strings.NewReader(strings.Repeat(" ", 11<<20)))
		}
		return response, err
	}))

	f.startServer()
	f.ready(bucketKind, "photos", "")
	id := f.bucket("photos").BucketID
	f.deleteAndWait(bucketKind, "photos")

	f.ready(bucketKind, "photos", "deletionPolicy: Delete")
	f.Expect(f.bucket("photos").BucketID).To(gomega.Equal(id))

	f.deleteAndWait(bucketKind, "photos")
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.BeEmpty())
}

// Both deletions expired their key and got no further. The imported key comes back under another name.
func TestKeysReturnAfterInterruptedDeletion(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	id := "GK" + managed.RandomHex(12)
	secret := managed.RandomHex(32)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	f.ready(keyKind, "imported", inlineKey+readWrite, id, secret)
	revoked := f.s3("app", "photos")
	stop()
	for name, key := range map[string]string{"app": revoked.AccessKey, "imported": id} {
		f.lose(keyKind, name)
		f.Expect(f.admin.UpdateKey(t.Context(), key, adminapi.KeyUpdate{Expiration: policy.LongAgo})).
			Error().To(gomega.Succeed())
	}

	f.startOperator(nil, nil)
	f.ready(keyKind, "app", readWrite)
	f.ready(keyKind, "renamed", inlineKey+readOnly, id, secret)
	f.Must(errors.Join(f.s3("app", "photos").write(), f.s3("renamed", "photos").list()))
	f.Expect([]error{revoked.list(), f.s3("renamed", "photos").write()}).To(gomega.HaveEach(beForbidden()))
}

func TestKeyWaitsForQueuedBuckets(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	var isSlow atomic.Bool
	proceed := make(chan struct{})

	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if isSlow.Load() && endpointOf(request) == "AddBucketAlias" {
			select {
			case <-proceed:
			case <-request.Context().Done():
			}
		}
		return http.DefaultTransport.RoundTrip(request)
	}))

	f.startServer()
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite+"deletionPolicy: Retain")
	app := f.s3("app", "photos")
	f.deleteAndWait(keyKind, "app")
	f.deleteAndWait(bucketKind, "photos")

	isSlow.Store(true)
	f.apply(bucketKind, "photos", "")
	f.apply(keyKind, "app", readWrite)
	f.await(keyKind, "app", v1beta1.ReasonBucketNotReady)

	f.clock.offset.Add(int64(time.Minute))
	f.apply(keyKind, "app", readWrite+"name: later")
	f.Eventually(func() string { return f.garageKey(app.AccessKey).Name }).Should(gomega.HavePrefix("later"))

	f.Must(app.write())
	close(proceed)
	f.await(keyKind, "app", v1beta1.ReasonSynced)
}

// A write without a quorum is visible on one node. Another reports the earlier holder, as if a copy had taken over.
func TestUnconfirmedTakeBackIsRepeated(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	for kind, endpoint := range map[string]string{keyKind: "UpdateKey", bucketKind: "AddBucketAlias"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 0)
			var hasNoQuorum atomic.Bool
			var writes atomic.Int32

			f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
				response, err := http.DefaultTransport.RoundTrip(request)
				if err == nil && hasNoQuorum.Load() && endpointOf(request) == endpoint {
					writes.Add(1)
					return nil, errors.Join(io.ErrUnexpectedEOF, response.Body.Close())
				}
				return response, err
			}))

			f.startServer()
			f.ready(kind, "app", "deletionPolicy: Retain")
			f.deleteAndWait(kind, "app")
			holder := func() string {
				value, _, _ := unstructured.NestedString(env.Get(f, "app", f.Object(kind, "app")).Object, "status", "ownerUid")
				return value
			}

			hasNoQuorum.Store(true)
			f.apply(kind, "app", "deletionPolicy: Retain")
			f.Eventually(func() bool { return writes.Load() > 1 || holder() != "" }).Should(gomega.BeTrue())
			f.Expect(holder()).To(gomega.BeEmpty())
			hasNoQuorum.Store(false)
			f.ready(kind, "app", "")
			f.awaitEvent(managed.EventReclaimed, "Reclaimed")
		})
	}
}

func TestLeftoversDoNotDisplace(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()

	oldKey, err := f.admin.ImportKey(t.Context(), "GK"+managed.RandomHex(12), managed.RandomHex(32), "old")
	f.Must(err)
	f.Eventually(time.Since).WithArguments(oldKey.Created).Should(gomega.BeNumerically(">", time.Second))

	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", "")
	stop()

	bucketID := f.bucket("photos").BucketID
	keyID := f.key("app").AccessKeyID
	marked := marker.NewBucket(f.identity("", bucketKind, "photos"), "00000000", "old", nil)
	marked.Serial = 1
	f.Expect(f.admin.CreateBucket(t.Context(), "old", adminapi.Alias{
		KeyID: adminapi.MarkerKeyID(0), Local: marked.String(),
	})).Error().To(gomega.Succeed())
	f.Expect(f.admin.UpdateKey(t.Context(), oldKey.ID, adminapi.KeyUpdate{
		Name: marker.Key{Identity: f.identity("", keyKind, "app"), Holder: "00000000"}.Name("app"),
	})).Error().To(gomega.Succeed())
	f.Must(errors.Join(f.admin.DeleteBucket(t.Context(), bucketID), f.admin.DeleteKey(t.Context(), keyID)))
	f.apply(bucketKind, "photos", "globalAlias: photos")
	f.apply(keyKind, "app", "name: app")

	f.startOperator(nil, nil)
	for kind, name := range map[string]string{bucketKind: "photos", keyKind: "app"} {
		f.Eventually(func() string { return f.Condition(kind, name, v1beta1.ConditionReady).Reason }).
			ShouldNot(gomega.BeEmpty())
		f.Expect(f.Condition(kind, name, v1beta1.ConditionReady).Reason).NotTo(gomega.Equal(v1beta1.ReasonDisplaced))
		f.await(kind, name, v1beta1.ReasonSynced)
	}
}

func TestRecreatedHandleRemembersLostNodes(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	stop()
	cluster := env.Get(f, "garage", &v1beta2.GarageCluster{})
	lost := []v1beta2.LostNode{{NodeID: managed.RandomHex(32), GarageNodeName: "dead", Step: v1beta2.RecoveryCompleted}}
	cluster.Status.LostNodes = lost
	f.Must(f.Client.Status().Update(t.Context(), cluster))
	f.apply(clusterKind, "garage", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", f.server.Admin)

	f.startOperator(nil, nil)
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)

	for range 2 {
		f.deleteAndWait(clusterKind, "garage")
		f.applyHandle()
		f.Expect(env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.LostNodes).To(gomega.Equal(lost))
	}
	f.Expect(env.Get(f, "garage-lost-nodes", &corev1.ConfigMap{}).OwnerReferences).To(gomega.BeEmpty())
}
