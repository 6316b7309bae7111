//go:build integration

package garageresources

import (
	"errors"
	"fmt"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

func TestTenantIsolation(t *testing.T) {
	t.Parallel()
	const denied = v1beta1.ReasonReferenceNotPermitted
	f := startHandle(t, 2)
	alice := f.tenant(1)
	eve := f.tenant(2)
	alice.apply(bucketKind, "photos", "")

	alice.apply(keyKind, "app", readWrite)
	alice.await(bucketKind, "photos", denied)
	alice.await(keyKind, "app", denied)
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.BeEmpty())

	f.apply(grantKind, "tenants", allTenants+toEverything)
	alice.await(keyKind, "app", v1beta1.ReasonSynced)
	f.Await(grantKind, "tenants", v1beta1.ConditionInUse, v1beta1.ReasonReferenced)

	victim := alice.s3("app", "photos")
	id := alice.bucket("photos").BucketID
	legacy, err := realgarage.NewBucket(t.Context(), f.server, "legacy")
	f.Must(err)
	legacyID := f.observed("legacy").ID

	// Eve's own handle gives her a GarageBucket with Alice's bucket ID in its status, as a fake server could.
	eve.CreateSecret("token", f.secret("token"))
	eve.apply(clusterKind, "own", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", f.server.Admin)

	eve.apply(bucketKind, "forged", `clusterRef: {name: own}, bucketId: %q, globalAlias: photos,
		keyPermissions: [{keyRef: {name: all}, read: true}]`, id)
	eve.await(bucketKind, "forged", v1beta1.ReasonBucketConflict)

	f.Must(f.Client.Status().Patch(t.Context(), eve.Object(bucketKind, "forged"), mergePatch(
		`{"status":{"bucketId":"`+id+`","globalAlias":"photos","createdAt":"2020-01-01T00:00:00Z"}}`)))

	reading := func(target string) string { return "bucketPermissions: [{read: true, " + target + "}]" }
	for name, attack := range map[string]struct{ kind, spec, reason string }{
		"by-ref": {
			kind:   keyKind,
			spec:   reading("bucketRef: {name: photos, namespace: " + alice.Namespace + "}"),
			reason: denied,
		},
		"by-alias":   {kind: keyKind, spec: reading("globalAlias: photos"), reason: denied},
		"by-id":      {kind: keyKind, spec: reading("bucketId: '" + id + "'"), reason: denied},
		"by-forgery": {kind: keyKind, spec: reading("bucketRef: {name: forged}"), reason: v1beta1.ReasonBucketNotReady},
		"unmanaged":  {kind: keyKind, spec: reading("globalAlias: legacy"), reason: denied},
		"unwatched":  {kind: keyKind, spec: reading("bucketRef: {name: photos, namespace: default}"), reason: denied},
		"leaked-key": {
			kind:   keyKind,
			spec:   fmt.Sprintf(inlineKey, victim.AccessKey, victim.SecretKey),
			reason: v1beta1.ReasonKeyConflict,
		},
		"legacy-key": {kind: keyKind, spec: fmt.Sprintf(inlineKey, legacy.AccessKey, legacy.SecretKey), reason: denied},
		"secret": {
			kind:   keyKind,
			spec:   "importKey: {secretRef: {name: app, namespace: " + alice.Namespace + "}}",
			reason: v1beta1.ReasonInvalidSpec,
		},
		"same-name": {
			kind:   bucketKind,
			spec:   "deletionPolicy: Delete, globalAlias: photos",
			reason: v1beta1.ReasonBucketConflict,
		},
		"adopt":        {kind: bucketKind, spec: "deletionPolicy: Delete, bucketId: '" + id + "'", reason: denied},
		"adopt-legacy": {kind: bucketKind, spec: "deletionPolicy: Delete, bucketId: '" + legacyID + "'", reason: denied},
	} {
		eve.apply(attack.kind, name, "%s", attack.spec)
		eve.await(attack.kind, name, attack.reason)
		f.Expect(eve.Exists("Secret", name)).To(gomega.BeFalse(), name)
		eve.deleteAndWait(attack.kind, name)
	}

	eve.ready(bucketKind, "bait", "keyPermissions: [{keyRef: {name: app, namespace: %s}, read: true}]", alice.Namespace)
	eve.Await(bucketKind, "bait", v1beta1.ConditionPermissionsConfigured, denied)

	eve.ready(keyKind, "all", "allBuckets: {read: true}")
	f.Eventually(eve.s3("all", "bait").list).Should(gomega.Succeed())

	alice.ready(keyKind, "app", readWrite+"name: reconciled")
	f.Expect([]error{
		eve.s3("all", "photos").list(), eve.s3("all", "legacy").list(), alice.s3("app", "bait").list(),
	}).To(gomega.HaveEach(beForbidden()))

	f.Must(errors.Join(victim.write(), s3Client{legacy, f}.write()))
	alice.await(bucketKind, "photos", v1beta1.ReasonSynced)

	// Grants open these paths.
	f.apply(grantKind, "legacy", "from: [{kind: GarageBucket, namespace: %s}], to: [{kind: GarageBucket, name: %q}]",
		eve.Namespace, legacyID)
	eve.ready(bucketKind, "legacy", "bucketId: %q", legacyID)
	alice.apply(grantKind, "share", `from: [{kind: GarageKey, namespace: %[1]s}, {kind: GarageBucket, namespace: %[1]s}],
		to: [{kind: GarageBucket, name: photos}, {kind: GarageKey}]`, eve.Namespace)
	eve.ready(keyKind, "guest", "%s", reading("globalAlias: photos"))

	f.Must(eve.s3("guest", "photos").list())
	f.Eventually(alice.s3("app", "bait").list).Should(gomega.Succeed())

	// Deleting a grant revokes the access that it gave.
	alice.Delete(grantKind, "share")
	f.Eventually(eve.s3("guest", "photos").list).Should(beForbidden())
	f.Must(victim.write())
}
