//go:build integration

package garageresources

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestBucketScopeOpensAndClosesTheCluster(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const denied = v1beta1.ReasonReferenceNotPermitted
	f := startHandle(t, 2)
	admin := f.tenant(1)
	other := f.tenant(2)
	grant := func(tenant *fixture, scope string) {
		f.apply(
			grantKind,
			tenant.Namespace,
			`from: [{kind: GarageBucket, namespace: %s}, {kind: GarageKey, namespace: %[1]s}],
			to: [{kind: GarageCluster, name: garage, bucketScope: %s}]`,
			tenant.Namespace,
			scope,
		)
	}

	grant(admin, "Referenced")
	grant(other, "Referenced")
	other.ready(bucketKind, "photos", "")
	must.Return(realgarage.NewBucket(t.Context(), f.server, "legacy"))(t)
	must.Return(realgarage.NewBucket(t.Context(), f.server, "adoptable"))(t)

	admin.ready(keyKind, "all", "allBuckets: {read: true}")
	admin.apply(keyKind, "named", "bucketPermissions: [{globalAlias: photos, read: true}]")
	admin.apply(bucketKind, "adoptable", "bucketId: %q", f.observed("adoptable").ID)
	admin.ready(bucketKind, "own", "")
	other.apply(keyKind, "named", "bucketPermissions: [{globalAlias: legacy, read: true}]")
	admin.await(keyKind, "named", denied)
	admin.await(bucketKind, "adoptable", denied)
	f.Expect(admin.s3("all", "photos").list()).To(beForbidden())

	grant(admin, "Cluster")
	admin.await(keyKind, "named", v1beta1.ReasonSynced)
	opened := []s3Client{
		admin.s3("all", "photos"), admin.s3("all", "legacy"), admin.s3("all", "adoptable"), admin.s3("named", "photos"),
	}
	for _, client := range opened {
		f.Eventually(client.list).Should(gomega.Succeed())
	}

	other.await(keyKind, "named", denied)

	// An adoption cannot be revoked, so it takes a grant that names the bucket.
	id := f.observed("adoptable").ID
	admin.apply(bucketKind, "adoptable", "bucketId: %q, quotas: {maxObjects: 5}", id)
	f.Expect(admin.await(bucketKind, "adoptable", denied)).To(gomega.ContainSubstring("name: " + id))

	grant(admin, "Referenced")
	for _, client := range opened {
		f.Eventually(client.list).Should(beForbidden())
	}
	f.Expect(admin.s3("all", "own").list()).To(gomega.Succeed())
}

// Before 0.9.1, garage-operator let every tenant reach all buckets.
func TestTakenOverKeyKeepsOnlyWhatItsGrantsAllow(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 1)
	stop := f.startOperator(nil, nil)
	f.startServer()
	tenant := f.tenant(1)
	f.apply(grantKind, "tenant", `from: [{kind: GarageBucket, namespace: %s}, {kind: GarageKey, namespace: %[1]s}],
		to: [{kind: GarageCluster, name: garage, bucketScope: Cluster}]`, tenant.Namespace)
	f.ready(bucketKind, "foreign", "")
	tenant.ready(bucketKind, "own", "")
	tenant.ready(keyKind, "all", "allBuckets: {read: true}")
	tenant.ready(keyKind, "named", "bucketPermissions: [{globalAlias: foreign, read: true}]")
	foreign := []s3Client{tenant.s3("all", "foreign"), tenant.s3("named", "foreign")}
	for _, client := range foreign {
		f.Eventually(client.list).Should(gomega.Succeed())
	}

	stop()
	tenant.apply(keyKind, "all", "bucketPermissions: [{bucketRef: {name: own}, read: true}]")
	for _, name := range []string{"all", "named"} {
		id := tenant.secret(name)["access-key-id"]
		f.Expect(f.admin.UpdateKey(t.Context(), id, adminapi.KeyUpdate{Name: name})).Error().To(gomega.Succeed())
		f.Must(f.Client.Status().Patch(t.Context(), tenant.Object(keyKind, name),
			mergePatch(`{"status": {"ownerUid": null, "managedGrants": null, "sharedBucketIds": null}}`)))
		f.apply(grantKind, name, "from: [{kind: GarageKey, namespace: %s}], to: [{kind: GarageKey, name: %s}]",
			tenant.Namespace, id)
	}
	f.apply(grantKind, "tenant", `from: [{kind: GarageBucket, namespace: %s}, {kind: GarageKey, namespace: %[1]s}],
		to: [{kind: GarageCluster, name: garage}]`, tenant.Namespace)
	f.startOperator(nil, nil)

	for _, client := range foreign {
		f.Eventually(client.list).Should(beForbidden())
	}
	f.Expect(tenant.s3("all", "own").list()).To(gomega.Succeed())
}

func TestWebsiteURLInTheSecretFollowsTheBucket(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	secret := func() map[string]string { return f.secret("app") }
	f.ready(bucketKind, "photos", "")

	f.ready(keyKind, "app", readWrite+"secretTemplate: {includeWebsiteUrl: true}")
	f.Expect(secret()).NotTo(gomega.HaveKey("website-url"))

	f.Patch(f.Object(clusterKind, "garage"), `{"spec": {"webApi": {"rootDomain": ".web.example", "scheme": "https"}}}`)
	f.ready(bucketKind, "photos", "website: {enabled: true}")
	f.Eventually(secret).Should(gomega.HaveKeyWithValue("website-url", "https://photos.web.example"))

	f.ready(keyKind, "app", readWrite+"secretTemplate: {includeWebsiteUrl: true, websiteUrlKey: SITE}")
	f.Expect(secret()).To(gomega.HaveKeyWithValue("SITE", "https://photos.web.example"))

	f.deleteAndWait(bucketKind, "photos")
	f.await(keyKind, "app", v1beta1.ReasonBucketNotReady)
	f.Expect(secret()).To(gomega.HaveKey("SITE"))

	f.ready(bucketKind, "photos", "website: {enabled: false}")
	f.Eventually(secret).ShouldNot(gomega.HaveKey("SITE"))
}
