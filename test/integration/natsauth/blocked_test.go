//go:build integration

package natsauth

import (
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const invalidMappings = `mappings: [{source: a, destinations: [{subject: "b.>"}]}]`

func TestInvalidAccountStillLosesRemovedAccess(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	role := func(subjects string) string {
		return `roles: [{name: app, permissions: {publish: {allow: [` + subjects + `]}}}]`
	}
	l.addAccount("shop", role("open, secret"), `exports: [{name: events, type: Stream, subject: events}]`)
	key := l.account("shop").PublicKey
	app := l.addUser("app", "shop", "role: app")
	service := l.connect(0, l.addUser("service", "shop"))
	for _, subject := range []string{"open", "secret", "added"} {
		l.serve(service, subject)
	}
	conn := l.connect(0, app)
	l.awaitReply(conn, "secret", "served")

	l.edit(accountKind, "shop", role("open, added")+", exports: null, "+invalidMappings)

	l.awaitReady(accountKind, "shop", v1beta1.ReasonInvalidJWT)
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	conn = l.connect(0, app, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	l.awaitReply(conn, "open", "served")
	l.expectPublishDenied(conn, "secret")
	l.expectPublishDenied(conn, "added")
	l.Expect(claims.DecodeAccount(storedJWT(l.servers[0], key), key).Exports).To(gomega.BeEmpty())

	l.edit(accountKind, "shop", "mappings: null")
	l.awaitDistributed("shop")
	l.awaitReply(l.connect(0, app), "added", "served")
}

func TestSigningKeyIsRemovedWithoutTheIdentitySeed(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.addSeed("old", nkeys.PrefixByteAccount)
	next := l.addSeed("next", nkeys.PrefixByteAccount)
	l.addAccount("shop", signingKeys("old"))
	leaked := l.addUser("app", "shop")
	conn := l.connect(0, leaked)
	l.edit(accountKind, "shop", signingKeys("old", "next"))
	l.Eventually(l.account).WithArguments("shop").Should(gomega.HaveField("SigningKeys", gomega.HaveLen(2)))

	l.Must(l.Client.Delete(t.Context(), env.Get(l, l.account("shop").SeedSecrets.Identity, &corev1.Secret{})))
	l.edit(accountKind, "shop", signingKeys("next"))

	l.awaitLockedOut(conn, leaked)
	l.awaitReady(accountKind, "shop", v1beta1.ReasonSeedLost)
	l.Expect(l.account("shop").SigningKeys).To(gomega.ConsistOf(next.Public))
}

func TestDeletionDoesNotWaitForADeletedCluster(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.addAccount("data", withJetStream)
	l.addStream(l.connect(0, l.addUser("owner", "data")), jetstream.FileStorage)
	keys := []string{l.user("owner").PublicKey, l.account("data").PublicKey}

	// A volume outlasts the cluster, and could accept the keys again.
	volume := &corev1.PersistentVolumeClaim{}
	volume.Name = "data-demo-0-0"
	volume.Labels = map[string]string{"cluster.nats.mikluko.io/cluster": "demo"}
	volume.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	volume.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	l.Add(volume)

	// Without its Secret, the connection fails before it looks the name up.
	l.Must(l.servers[0].Kill())
	l.edit("NatsConnection", "auth-controller", `servers: ["nats://demo.`+l.Namespace+`.svc:4222"], `+
		`credentials: {secretKeyRef: {name: absent}}`)

	l.Delete(userKind, "owner")
	l.awaitReady(userKind, "owner", v1beta1.ReasonDistributing)

	l.Delete("NatsCluster", "demo")
	l.AwaitGone(userKind, "owner")
	l.removeAndWait(accountKind, "data")
	l.Expect(l.operator().DeletedAccounts).To(gomega.ConsistOf(gomega.HaveField("State", v1beta1.DeletedAccountDisabled)))
	l.Expect(l.unrevokedKeys()).To(gomega.ConsistOf(keys))
}
