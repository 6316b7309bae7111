//go:build integration

package garageresources

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const clusterGrant = allTenants + ", to: [{kind: GarageCluster}], "

func (f *fixture) forge(kind, name, format string, args ...any) {
	f.Helper()
	patch := mergePatch(`{"status":{` + fmt.Sprintf(format, args...) + `}}`)
	f.Must(f.Client.Status().Patch(f.Context(), f.Object(kind, name), patch))
}

func TestForgedStatusGrantsNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const denied = v1beta1.ReasonReferenceNotPermitted
	f := startHandle(t, 2)
	alice := f.tenant(1)
	eve := f.tenant(2)
	f.apply(grantKind, "tenants", clusterGrant)
	alice.ready(bucketKind, "photos", "")
	alice.ready(keyKind, "app", "bucketPermissions: [{globalAlias: photos, read: true, write: true}]")
	victim := alice.s3("app", "photos")
	legacy, err := realgarage.NewBucket(t.Context(), f.server, "legacy")
	f.Must(err)
	eve.ready(bucketKind, "mine", "deletionPolicy: Delete, keyPermissions: [{keyRef: {name: listed}, read: true}]")
	own := eve.bucket("mine").BucketID
	keys := map[string]string{
		"ref": "bucketPermissions: [{bucketRef: {name: mine}, read: true}]", "all": "allBuckets: {read: true}", "listed": "",
	}
	for name, spec := range keys {
		eve.ready(keyKind, name, "%s", spec)
	}

	// Without its grant, the GarageBucket is not reconciled, so the forgery stays.
	f.apply(grantKind, "tenants", "from: [{kind: GarageKey, namespaceSelector: {}}], to: [{kind: GarageCluster}]")
	eve.await(bucketKind, "mine", denied)

	eve.forge(bucketKind, "mine", `"bucketId":%q`, alice.bucket("photos").BucketID)
	eve.apply(keyKind, "alias", "bucketPermissions: [{globalAlias: photos, read: true}]")
	eve.await(keyKind, "alias", denied)
	for name := range keys {
		f.Expect(eve.await(keyKind, name, v1beta1.ReasonBucketNotReady)).To(gomega.ContainSubstring("does not hold"))
	}
	f.Expect(f.observed("photos").Keys).To(gomega.ConsistOf(gomega.HaveField("ID", victim.AccessKey)))

	f.apply(grantKind, "tenants", clusterGrant)
	f.Eventually(func() string { return eve.bucket("mine").BucketID }).Should(gomega.Equal(own))

	eve.forge(bucketKind, "mine", `"bucketId":%q`, f.observed("legacy").ID)
	eve.await(bucketKind, "mine", denied)

	f.apply(grantKind, "legacy", "from: [{kind: GarageKey, namespace: %s}], to: [{kind: GarageBucket, name: %q}]",
		alice.Namespace, f.observed("legacy").ID)
	alice.ready(keyKind, "granted", "bucketPermissions: [{globalAlias: legacy, read: true}]") // despite Eve's claim
	alice.deleteAndWait(keyKind, "granted")

	eve.Delete(bucketKind, "mine")
	f.Eventually(func() v1beta1.ResourcePhase { return eve.bucket("mine").Phase }).
		Should(gomega.Equal(v1beta1.PhaseDeleting))
	f.Expect(f.observed("legacy")).To(gomega.And(
		gomega.HaveField("Markers", gomega.BeEmpty()), gomega.HaveField("Keys", gomega.HaveLen(1))))

	for i, target := range []struct{ id, reason, afterEdit string }{
		{id: victim.AccessKey, reason: v1beta1.ReasonDisplaced, afterEdit: v1beta1.ReasonDisplaced},
		{id: legacy.AccessKey, reason: denied, afterEdit: v1beta1.ReasonKeyConflict},
	} {
		name := fmt.Sprint("thief", i)
		eve.ready(keyKind, name, "")
		secret := eve.secret(name)

		for _, replaced := range []string{`null`, `"2020-01-01T00:00:00Z"`} {
			eve.forge(keyKind, name, `"previousKey":{"accessKeyId":%q,"replacedAt":%s}`, target.id, replaced)
			f.Eventually(func() *v1beta1.PreviousKey { return eve.key(name).PreviousKey }).Should(gomega.BeNil())
		}
		f.Expect(f.garageKey(secret["access-key-id"]).Buckets).To(gomega.BeEmpty())

		eve.forge(keyKind, name, `"accessKeyId":%q`, target.id)
		eve.await(keyKind, name, target.reason)

		eve.apply(keyKind, name, `name: %q, expiresAt: "2020-01-01T00:00:00Z"`, f.garageKey(target.id).Name)
		eve.await(keyKind, name, target.afterEdit)
		f.Expect(eve.secret(name)).To(gomega.Equal(secret))
	}
	f.Must(errors.Join(victim.write(), s3Client{legacy, f}.write()))
}

func TestCopiedKeyNameRevealsNoSecret(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 2)
	stop := f.startOperator(nil, nil)
	f.startServer()
	alice, eve := f.startTenants()
	alice.ready(keyKind, "app", readWrite)
	victim := f.garageKey(alice.key("app").AccessKeyID)
	eve.ready(keyKind, "thief", "")
	secret := eve.secret("thief")

	stop()
	f.apply(grantKind, "leftover", "from: [{kind: GarageKey, namespace: %s}], to: [{kind: GarageKey, name: %s}]",
		eve.Namespace, victim.ID)
	eve.apply(keyKind, "thief", "name: %q", victim.Name)
	eve.forge(keyKind, "thief", `"accessKeyId":%q`, victim.ID)
	f.startOperator(nil, nil)

	eve.await(keyKind, "thief", v1beta1.ReasonDisplaced)
	f.Expect(eve.secret("thief")).To(gomega.Equal(secret))
	eve.deleteAndWait(keyKind, "thief")
	f.Must(alice.s3("app", "photos").write())
}

func TestWithdrawnClusterGrantEndsAccessAndKeepsData(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const spec = readWrite + "permissions: {createBucket: true}, "
	f := startHandle(t, 2)
	alice, _ := f.startTenants()
	alice.ready(keyKind, "app", spec)
	old := alice.s3("app", "photos")
	alice.ready(keyKind, "app", spec+"rotation: {revision: next}")
	app := alice.s3("app", "photos")
	created := alice.s3("app", "created")
	f.Must(errors.Join(old.write(), created.put("", ""), created.write()))
	alice.ready(bucketKind, "site", "website: {enabled: true}")

	// An owner key can do the same through S3.
	website := adminapi.BucketUpdate{Website: &adminapi.Website{Enabled: true, IndexDocument: "object"}}
	f.Expect(f.admin.UpdateBucket(t.Context(), f.observed("photos").ID, website)).Error().To(gomega.Succeed())
	served := func() []bool { return []bool{f.observed("site").Website.Enabled, f.observed("photos").Website.Enabled} }

	f.Delete(grantKind, "tenants")
	alice.await(keyKind, "app", v1beta1.ReasonReferenceNotPermitted)
	f.Eventually(func() []error { return []error{old.list(), app.list(), created.list()} }).
		Should(gomega.HaveEach(beForbidden()))
	f.Eventually(func() []adminapi.BucketKey { return f.observed("photos").Keys }).Should(gomega.BeEmpty())
	f.Eventually(served).Should(gomega.HaveExactElements(false, false))

	f.apply(grantKind, "tenants", clusterGrant)
	f.Eventually(served).Should(gomega.HaveExactElements(true, false))
	alice.await(keyKind, "app", v1beta1.ReasonSynced)
	f.Expect(app.List(t.Context(), f.server)).To(gomega.HaveLen(1))
	f.Expect(created.List(t.Context(), f.server)).To(gomega.HaveLen(1))
}

func TestDeletingAKeyPublishesNoWebsite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := startHandle(t, 0)
	f.ready(keyKind, "app", "permissions: {createBucket: true}")
	created := f.s3("app", "created")
	f.Must(created.put("", ""))
	id := f.garageKey(created.AccessKey).Buckets[0].ID

	website := adminapi.BucketUpdate{Website: &adminapi.Website{Enabled: true, IndexDocument: "object"}}
	f.Expect(f.admin.UpdateBucket(t.Context(), id, website)).To(gomega.HaveField("Website.Enabled", true))

	f.deleteAndWait(keyKind, "app")
	f.Expect(f.admin.GetBucket(t.Context(), id)).To(gomega.And(
		gomega.HaveField("GlobalAliases", gomega.HaveLen(1)), gomega.HaveField("Website.Enabled", false)))
}

func TestOwnerTakesALeftoverWebsiteOffline(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 2)
	alice, _ := f.startTenants()
	alice.ready(bucketKind, "photos", "")
	alice.ready(keyKind, "app", readWrite)
	f.Must(alice.s3("app", "photos").write())
	f.publishByHand("photos")
	alice.deleteAndWait(bucketKind, "photos")

	f.Delete(grantKind, "tenants")
	alice.await(keyKind, "app", v1beta1.ReasonReferenceNotPermitted)

	left := f.observed("photos")
	f.Expect(left.Website.Enabled).To(gomega.BeTrue())

	// The tenant cannot prevent it by claiming the bucket again.
	alice.apply(bucketKind, "photos", "website: {enabled: true}")
	alice.await(bucketKind, "photos", v1beta1.ReasonReferenceNotPermitted)
	alice.forge(bucketKind, "photos", `"bucketId":%q`, left.ID)

	f.ready(bucketKind, "photos", "bucketId: %q, website: {enabled: false}", left.ID)
	f.Expect(f.observed("photos").Website.Enabled).To(gomega.BeFalse())
	f.ready(keyKind, "reader", readOnly)
	f.Expect(f.s3("reader", "photos").List(t.Context(), f.server)).To(gomega.HaveLen(1))
}

func TestGrantLimitsATenant(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const exceeded = v1beta1.ReasonGrantLimitExceeded
	f := startHandle(t, 2)
	alice, eve := f.startTenants()
	alice.ready(keyKind, "app", readWrite+"permissions: {createBucket: true}")
	app := alice.s3("app", "photos")
	quota := func() *int64 { return f.observed("photos").Quotas.MaxSize }

	f.apply(grantKind, "limits", clusterGrant+"limits: {maxBuckets: 2, maxKeys: 1, bucketQuotas: {maxSize: 5}}")
	alice.await(keyKind, "app", exceeded)
	f.Eventually(func() bool { return alice.key("app").ManagedCreateBucket }).Should(gomega.BeFalse())
	f.Eventually(quota).Should(gomega.Equal(new(int64(5))))

	alice.apply(bucketKind, "photos", "quotas: {maxSize: 1Gi}")
	alice.await(bucketKind, "photos", exceeded)
	f.Expect([]error{app.put("large", "123456"), alice.s3("app", "own").put("", "")}).To(gomega.HaveEach(beForbidden()))

	alice.ready(bucketKind, "photos", "")

	alice.ready(keyKind, "app", readWrite+"rotation: {revision: next}")
	alice.apply(keyKind, "second", "")
	alice.await(keyKind, "second", exceeded)

	alice.ready(bucketKind, "retained", "")
	alice.deleteAndWait(bucketKind, "retained")
	alice.apply(bucketKind, "third", "")
	alice.await(bucketKind, "third", exceeded)

	alice.ready(bucketKind, "retained", "")
	for i := range 4 {
		eve.apply(bucketKind, fmt.Sprint("racing", i), "")
	}

	f.Eventually(func() (reasons []string) {
		for i := range 4 {
			reasons = append(reasons, eve.Condition(bucketKind, fmt.Sprint("racing", i), v1beta1.ConditionReady).Reason)
		}
		return reasons
	}).Should(gomega.ConsistOf(exceeded, exceeded, v1beta1.ReasonSynced, v1beta1.ReasonSynced))

	f.Delete(grantKind, "limits")
	alice.await(bucketKind, "third", v1beta1.ReasonSynced)
	alice.await(keyKind, "second", v1beta1.ReasonSynced)
	f.Eventually(quota).Should(gomega.BeNil())
}

func TestTenantCannotHideFromItsGrant(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 2)
	stop := f.startOperator(nil, nil)
	f.startServer()
	alice, _ := f.startTenants()
	alice.ready(bucketKind, "photos", "deletionPolicy: Delete")
	alice.ready(keyKind, "app", readWrite+"permissions: {createBucket: true}")
	alice.ready(keyKind, "renamed", "bucketPermissions: [{globalAlias: photos, read: true}]")
	app := alice.s3("app", "photos")
	renamed := alice.s3("renamed", "photos")
	f.Must(app.write())

	// A deletion that never ends.
	alice.Delete(bucketKind, "photos")
	alice.await(bucketKind, "photos", v1beta1.ReasonBucketNotEmpty)

	f.apply(grantKind, "tenants", clusterGrant+"limits: {bucketQuotas: {maxObjects: 1}}")
	f.Eventually(func() *int64 { return f.observed("photos").Quotas.MaxObjects }).Should(gomega.Equal(new(int64(1))))

	alice.ready(bucketKind, "music", "keyPermissions: [{keyRef: {name: renamed}, read: true}]")
	f.Eventually(alice.s3("renamed", "music").list).Should(gomega.Succeed())

	alice.Patch(alice.Object(bucketKind, "music"), `{"metadata":{"finalizers":["example.com/own"]}}`)
	alice.Delete(bucketKind, "music")
	f.Eventually(alice.s3("renamed", "music").list).Should(beForbidden())

	// Keys without markers. The first has a grant, as after a takeover, and a spec that is refused.
	alice.ready(keyKind, "renamed", readOnly)
	alice.await(keyKind, "app", v1beta1.ReasonGrantLimitExceeded)

	f.apply(grantKind, "takeover", allTenants+", to: [{kind: GarageKey, name: %s}]", app.AccessKey)
	stop()
	for _, id := range []string{app.AccessKey, renamed.AccessKey} {
		f.Expect(f.admin.UpdateKey(t.Context(), id, adminapi.KeyUpdate{Name: "plain"})).Error().To(gomega.Succeed())
	}

	f.startOperator(nil, nil)
	f.Eventually(func() string { return f.garageKey(app.AccessKey).Name }).ShouldNot(gomega.Equal("plain"))

	f.Delete(grantKind, "takeover")
	f.Delete(grantKind, "tenants")
	f.Eventually(app.list).Should(beForbidden())
	f.Eventually(alice.unrevoked).Should(gomega.ConsistOf(renamed.AccessKey))

	f.apply(grantKind, "remedy", allTenants+", to: [{kind: GarageKey, name: %s}]", renamed.AccessKey)
	f.Eventually(renamed.list).Should(beForbidden())
}

func TestInterruptedSuspensionOfATenantsKeyNeedsNoGrant(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	var denials atomic.Int32
	f := newFixture(t, 2)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if endpointOf(request) == "DenyBucketKey" && denials.Add(1) == 1 {
			return nil, errors.New("lost")
		}
		return http.DefaultTransport.RoundTrip(request)
	}))

	f.startServer()
	alice, _ := f.startTenants()
	id := "GK" + managed.RandomHex(12)
	alice.ready(keyKind, "app", readOnly+inlineKey, id, managed.RandomHex(32))

	alice.deleteAndWait(keyKind, "app")
	f.Expect(f.observed("photos").Keys).To(gomega.BeEmpty())

	// A suspended key cannot be claimed as a previous key.
	alice.ready(keyKind, "heir", "")
	alice.forge(keyKind, "heir", `"previousKey":{"accessKeyId":%q}`, id)
	f.Eventually(func() *v1beta1.PreviousKey { return alice.key("heir").PreviousKey }).Should(gomega.BeNil())
}

// The leftovers are added to Garage's list, because importing a thousand keys takes minutes.
func TestLeftoverKeysCountAgainstTheDefaultLimit(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 2)
	suspended := policy.Suspension{Namespace: f.tenant(1).Namespace}.Name()
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(request)
		if err != nil || endpointOf(request) != "ListKeys" {
			return response, err
		}
		var keys []any
		err = errors.Join(json.NewDecoder(response.Body).Decode(&keys), response.Body.Close())
		for i := range policy.DefaultMaxKeys - 1 {
			keys = append(keys, map[string]string{"id": fmt.Sprint("leftover", i), "name": suspended})
		}
		body, unencoded := json.Marshal(keys)
		response.Body = io.NopCloser(bytes.NewReader(body))
		return response, errors.Join(err, unencoded)
	}))

	f.startServer()
	alice, eve := f.startTenants()
	id := "GK" + managed.RandomHex(12)
	secret := managed.RandomHex(32)
	alice.ready(keyKind, "app", inlineKey, id, secret)
	alice.deleteAndWait(keyKind, "app")

	alice.apply(keyKind, "more", "")
	alice.await(keyKind, "more", v1beta1.ReasonGrantLimitExceeded)

	alice.ready(keyKind, "app", inlineKey, id, secret)
	eve.ready(keyKind, "app", "")
	f.apply(grantKind, "limits", clusterGrant+"limits: {maxKeys: 2000}")
	alice.await(keyKind, "more", v1beta1.ReasonSynced)
}
