//go:build integration

package natsauth

import (
	"fmt"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestAccountsThatAreDeletedTogetherShareStatusWrites(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const accounts = 16
	l := runningLab(t, 1, 1)
	name := func(i int) string { return fmt.Sprint("account-", i) }
	for i := range accounts {
		l.Create(accountKind, name(i), l.operatorRef())
	}
	var accountKeys []string
	for i := range accounts {
		l.awaitDistributed(name(i))
		accountKeys = append(accountKeys, l.account(name(i)).PublicKey)
	}

	l.stop()
	for i := range accounts {
		l.Delete(accountKind, name(i))
	}
	l.requests.Take()
	l.start()
	for i := range accounts {
		l.AwaitGone(accountKind, name(i))
		l.Expect(storedJWT(l.servers[0], accountKeys[i])).To(gomega.BeEmpty())
		l.Expect(l.operator().DeletedAccounts).To(gomega.ContainElement(gomega.HaveField("PublicKey", accountKeys[i])))
	}

	writes := l.requests.Take()[env.Request{Verb: "update", Resource: "natsoperators"}]
	l.Expect(writes).To(gomega.BeNumerically("<", accounts))
	l.Expect(l.unrevokedKeys()).To(gomega.BeEmpty())
	l.connect(0, l.credentials("shop"))
}

// A crash between the write of the Secret and that of the status leaves such a key.
func TestDeletionRevokesAKeyThatOnlyTheSecretHas(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	recorded := l.credentials("shop")
	conn := l.connect(0, recorded)

	l.stop()
	key := l.newKey(nkeys.PrefixByteUser)
	signer, _ := keys.Parse(env.Get(l, "orders-account-signing-1", &corev1.Secret{}).Data["seed"], nkeys.PrefixByteAccount)
	issued := jwt.NewUserClaims(key.Public)
	issued.IssuerAccount = l.account("orders").PublicKey
	unrecorded := l.credentialsFile(l.encode(issued, signer), key)
	secret := env.Get(l, "shop-creds", &corev1.Secret{})
	secret.Data["user.creds"] = unrecorded
	l.Must(l.Client.Update(t.Context(), secret))
	l.connect(0, unrecorded)
	l.Delete(userKind, "shop")

	l.start()
	l.AwaitGone(userKind, "shop")
	l.Must(l.checkRejected(unrecorded))
	l.awaitLockedOut(conn, recorded)
	l.Expect(l.Exists("Secret", "shop-creds")).To(gomega.BeFalse())
}
