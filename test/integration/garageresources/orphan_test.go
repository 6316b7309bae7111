//go:build integration

package garageresources

import (
	"errors"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// afterGrace advances the operator's clock by a grace period at each poll, until the function succeeds.
func (f *fixture) afterGrace(check func(gomega.Gomega)) {
	f.Helper()
	f.Eventually(func(g gomega.Gomega) {
		f.clock.offset.Add(int64(policy.OrphanGrace))
		check(g)
	}).WithPolling(time.Second).Should(gomega.Succeed())
}

func TestDeletionIsCarriedOutWhenTheClusterReturns(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	f.ready(bucketKind, "photos", "")
	clients := map[string]s3Client{}
	for _, name := range []string{"gone", "late", "back", "lost"} {
		f.ready(keyKind, name, "bucketPermissions: [{globalAlias: photos, read: true}]")
		clients[name] = f.s3(name, "photos")
	}
	stop()
	f.lose(keyKind, "lost")
	f.startOperator(nil, nil)
	f.deleteAndWait(clusterKind, "garage")

	for _, name := range []string{"gone", "late", "back"} {
		f.deleteAndWait(keyKind, name)
	}
	f.Expect(f.unrevoked()).To(gomega.HaveLen(3))

	f.apply(keyKind, "back", readOnly)
	f.applyHandle()
	f.Eventually(clients["gone"].list).Should(beForbidden())
	f.Eventually(clients["late"].list).Should(beForbidden())
	f.Must(clients["back"].list())
	f.ready(keyKind, "late", readOnly)
	f.Must(clients["late"].list())

	f.afterGrace(func(g gomega.Gomega) { g.Expect(f.unrevoked()).To(gomega.BeEmpty()) })
	f.Expect(f.admin.GetKey(t.Context(), clients["gone"].AccessKey)).Error().To(gomega.MatchError(adminapi.ErrNoSuchKey))
	// Another Kubernetes cluster could have issued a key that has no record.
	f.awaitEvent("KeyOrphaned", "--expires-in 0s "+clients["lost"].AccessKey)
	f.Must(errors.Join(clients["lost"].list(), clients["late"].list(), clients["back"].list()))
}

// A cluster of the same name that lacks the key proves nothing about the original volumes, which can still return.
func TestRecordOutlastsAClusterWithoutTheKey(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readOnly)
	app := f.s3("app", "photos")
	f.deleteAndWait(clusterKind, "garage")
	f.deleteAndWait(keyKind, "app")
	program, err := realgarage.Default()
	f.Must(err)
	f.apply(clusterKind, "garage", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}",
		realgarage.StartSingle(t, program, nil).Admin)
	f.ready(keyKind, "new", "")

	// The operator lists the keys within one poll of 15 seconds.
	f.Consistently(f.unrevoked, 20*time.Second).Should(gomega.ConsistOf(app.AccessKey))

	f.Must(app.list())

	f.deleteAndWait(keyKind, "new")
	f.deleteAndWait(clusterKind, "garage")
	f.applyHandle()
	f.afterGrace(func(g gomega.Gomega) { g.Expect(f.unrevoked()).To(gomega.BeEmpty()) })
	f.Expect(app.list()).To(beForbidden())
}

func TestKeyWithoutResourceIsDisabled(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startCluster(1)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readOnly+`expiresAt: "2099-01-01T00:00:00Z"`)
	f.ready(keyKind, "kept", readOnly)
	app := f.s3("app", "photos")
	kept := f.s3("kept", "photos")
	stop()
	f.lose(keyKind, "app")
	f.apply(keyKind, "kept", readOnly+"deletionPolicy: Retain")
	f.Delete(keyKind, "kept")

	f.startOperator(nil, nil)
	f.AwaitGone(keyKind, "kept")

	f.afterGrace(func(g gomega.Gomega) { g.Expect(app.list()).To(beForbidden()) })
	f.Must(kept.list())
	f.apply(keyKind, "app", readOnly)
	f.await(keyKind, "app", v1beta1.ReasonSynced)
	f.Must(app.list())
	f.Expect(f.garageKey(app.AccessKey).Expiration.Year()).To(gomega.Equal(2099))
}

// The Secret survives, so the other cluster gets a key with the same ID.
func TestMovedKeyIsRevokedInItsFormerCluster(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readOnly)
	app := f.s3("app", "photos")
	program, err := realgarage.Default()
	f.Must(err)
	f.apply(clusterKind, "other", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}",
		realgarage.StartSingle(t, program, nil).Admin)
	f.deleteAndWait(clusterKind, "garage")
	f.deleteAndWait(keyKind, "app")

	f.ready(keyKind, "app", "clusterRef: {name: other}")
	f.Expect(f.key("app").AccessKeyID).To(gomega.Equal(app.AccessKey))

	f.applyHandle()
	f.afterGrace(func(g gomega.Gomega) { g.Expect(f.unrevoked()).To(gomega.BeEmpty()) })
	f.Expect(app.list()).To(beForbidden())
}
