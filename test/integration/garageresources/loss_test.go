//go:build integration

package garageresources

import (
	"cmp"
	"errors"
	"fmt"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestRotationKeepsBuckets(t *testing.T) {
	t.Parallel()
	const creator = "permissions: {createBucket: true}, "
	f := startHandle(t, 0)
	ctx := t.Context()
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", creator+readWrite)
	early := f.s3("app", "early")
	late := f.s3("app", "late")
	f.Must(errors.Join(early.put("", ""), early.write()))
	manual, err := f.admin.CreateBucket(ctx, "manual")
	f.Must(err)
	f.Expect(f.admin.AllowBucketKey(ctx, adminapi.PermissionChange{
		BucketID: manual.ID, KeyID: early.AccessKey, Permissions: adminapi.Permissions{Read: true},
	})).Error().To(gomega.Succeed())

	f.ready(keyKind, "app", creator+"rotation: {revision: a}")
	f.Expect(f.s3("app", "early").Get(ctx, f.server, "object")).To(gomega.BeEquivalentTo("content"))
	f.Must(f.s3("app", "manual").list())
	f.Expect(f.s3("app", "photos").list()).To(beForbidden(), "what leaves the spec is not inherited")

	f.Must(errors.Join(late.put("", ""), late.write()))
	f.ready(keyKind, "app", creator+"rotation: {revision: a, overlap: 0s}")
	f.Expect(late.list()).To(beForbidden())
	f.Expect(f.s3("app", "late").Get(ctx, f.server, "object")).To(gomega.BeEquivalentTo("content"))

	// Deleting the key would leave its buckets without a name.
	last, err := f.admin.GetKey(ctx, f.key("app").AccessKeyID)
	f.Must(err)
	f.Expect(last.Buckets).To(gomega.HaveLen(3))

	ids := map[string]string{}
	for _, bucket := range last.Buckets {
		ids[cmp.Or(bucket.LocalAliases...)] = bucket.ID
	}
	f.Expect(f.admin.CreateBucket(ctx, "late-"+ids["late"][:16])).Error().To(gomega.Succeed())

	f.deleteAndWait(keyKind, "app")
	f.Expect(f.observed("early-" + ids["early"][:16]).ID).To(gomega.Equal(ids["early"]))
	f.Expect(f.admin.GetBucket(ctx, ids["late"])).To(gomega.HaveField("GlobalAliases", gomega.HaveLen(1)))
	f.awaitEvent("BucketRenamed", "is now named")
}

func TestImportedKeySurvivesRecreation(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const imported = "importKey: {secretRef: {name: from-vault}}, "
	f := startHandle(t, 2)
	ctx := t.Context()
	alice, eve := f.startTenants()
	key := s3Client{
		realgarage.Bucket{Name: "photos", AccessKey: "GK" + managed.RandomHex(12), SecretKey: managed.RandomHex(32)}, f,
	}
	for _, tenant := range []*fixture{alice, eve} {
		tenant.CreateSecret("from-vault", map[string]string{
			"access-key-id": key.AccessKey, "secret-access-key": key.SecretKey,
		})
	}
	const shared = imported + "bucketPermissions: [{globalAlias: photos, read: true}]"
	eve.ready(keyKind, "app", shared)
	eve.deleteAndWait(keyKind, "app")

	eve.Delete("Secret", "app") // as the garbage collector does
	f.Expect(key.list()).To(beForbidden())

	alice.apply(keyKind, "thief", imported)
	alice.await(keyKind, "thief", v1beta1.ReasonReferenceNotPermitted)
	alice.deleteAndWait(keyKind, "thief")

	eve.ready(keyKind, "app", shared)
	f.Expect(eve.secret("app")).To(gomega.HaveKeyWithValue("secret-access-key", key.SecretKey))
	f.Must(key.list())

	eve.deleteAndWait(keyKind, "app")
	alice.Delete(grantKind, "share")
	eve.ready(keyKind, "again", imported)
	f.Expect(key.list()).To(beForbidden(), "the grant was withdrawn while the GarageKey did not exist")
	f.Expect(f.admin.GetKey(ctx, key.AccessKey)).To(gomega.HaveField("Expiration", gomega.BeZero()))

	// A grant for a bucket's ID outlasts its adoption in the cluster's namespace.
	legacy, err := f.admin.CreateBucket(ctx, "legacy")
	f.Must(err)
	f.apply(grantKind, "legacy", "from: [{kind: GarageKey, namespace: %s}], to: [{kind: GarageBucket, name: %q}]",
		eve.Namespace, legacy.ID)
	f.ready(bucketKind, "legacy", "bucketId: %q", legacy.ID)
	eve.ready(keyKind, "again", imported+"bucketPermissions: [{globalAlias: legacy, read: true}]")

	f.deleteAndWait(clusterKind, "garage")
	eve.deleteAndWait(keyKind, "again")
	eve.awaitEvent("KeyNotRevoked", "--expires-in")
}

func TestAdoptionDiscardsNothing(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	f := startHandle(t, 0)
	ctx := t.Context()
	existing, err := realgarage.NewBucket(ctx, f.server, "photos")
	f.Must(err)

	f.Must(s3Client{existing, f}.write())
	f.Eventually(func() int64 { return f.observed("photos").Objects }).Should(gomega.BeEquivalentTo(1))

	rule := adminapi.LifecycleRule{ID: "yearly", Status: "Enabled"}
	rule.Expiration.Days = 365
	before, err := f.admin.UpdateBucket(ctx, f.observed("photos").ID, adminapi.BucketUpdate{
		Quotas: &adminapi.Quotas{MaxObjects: new(int64(5))}, Lifecycle: &[]adminapi.LifecycleRule{rule},
	})
	f.Must(err)

	spec := func(objects, days int) string {
		return fmt.Sprintf("bucketId: %q, quotas: {maxObjects: %d}, lifecycle: {rules: [{id: yearly, expirationDays: %d}]}",
			before.ID, objects, days)
	}
	f.apply(bucketKind, "photos", "%s", spec(9, 1))

	f.Expect(f.await(bucketKind, "photos", v1beta1.ReasonAdoptionBlocked)).To(gomega.And(
		gomega.ContainSubstring("objects that spec.lifecycle expires"), gomega.ContainSubstring("quotas.maxObjects=5"),
		gomega.ContainSubstring("lifecycle rule yearly")))
	f.Expect(f.observed("photos")).To(gomega.Equal(before))

	f.ready(bucketKind, "photos", "%s", spec(5, 365))
	f.ready(bucketKind, "photos", "%s", spec(9, 1))
	f.awaitEvent(events.ReasonDiscarding, "Discarding up to 1 object of bucket photos, because")
}
