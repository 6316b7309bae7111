//go:build integration

package natsauth

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestReplacedKeysAreRevoked(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	first := l.newKey(nkeys.PrefixByteUser)
	second := l.newKey(nkeys.PrefixByteUser)
	signed := func(key keys.Key) []byte {
		l.awaitReady(userKind, "batch", v1beta1.ReasonSigned)
		return l.credentialsFile(l.user("batch").JWT, key)
	}
	l.Create(userKind, "batch", l.accountRef("orders"), "publicKey: "+first.Public)
	old := signed(first)
	conn := l.connect(0, old)

	l.Expect(l.Exists("Secret", "batch-creds")).To(gomega.BeFalse())

	l.Create(userKind, "a-duplicate", l.accountRef("orders"), "publicKey: "+first.Public)
	l.awaitReady(userKind, "a-duplicate", v1beta1.ReasonPublicKeyInUse)
	l.removeAndWait(userKind, "a-duplicate")
	l.Expect(l.account("orders").Revocations).To(gomega.BeEmpty())

	l.edit(userKind, "batch", "publicKey: "+second.Public)
	l.connect(0, signed(second))
	l.edit(userKind, "batch", "publicKey: "+first.Public)
	l.awaitLockedOut(conn, old)
	l.connect(0, signed(first))
	l.Eventually(l.user).WithArguments("batch").Should(gomega.HaveField("ReplacedKeys", gomega.BeEmpty()))

	old = l.credentials("shop")
	conn = l.connect(0, old)
	l.Delete("Secret", "shop-creds")
	l.resync(userKind, "shop")
	l.awaitLockedOut(conn, old)
	l.connect(0, l.credentials("shop"))
}

func TestNarrowingPermissionsRevokesEarlierJWTs(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	key := l.newKey(nkeys.PrefixByteUser)
	l.Create(userKind, "batch", l.accountRef("orders"), "publicKey: "+key.Public, "permissions: {publish: {allow: [a]}}")

	for user, read := range map[string]func(string) []byte{
		"shop": l.credentials,
		"batch": func(name string) []byte {
			l.awaitReady(userKind, name, v1beta1.ReasonSigned)
			return l.credentialsFile(l.user(name).JWT, key)
		},
	} {
		original := read(user)
		conn := l.connect(0, original)
		l.edit(userKind, user, "permissions: null")
		widened := read(user)
		l.Expect(l.user(user).ReplacedKeys).To(gomega.BeEmpty())
		l.connect(0, original)

		l.edit(userKind, user, "permissions: {publish: {deny: [a]}}")
		l.awaitLockedOut(conn, original)
		l.awaitLockedOut(conn, widened)
		l.expectPublishDenied(l.connect(0, read(user)), "a")
	}
}

func TestRevocationsSurviveLossOfStatus(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	revoked := [][]byte{l.credentials("shop"), l.addUser("admin", "sys"), l.credentials("orders-admin")}
	l.removeAndWait(userKind, "shop")
	l.removeAndWait(userKind, "admin")
	l.stop()
	for kind, name := range map[string]string{
		operatorKind: "demo", systemKind: "sys", accountKind: "orders", userKind: "orders-admin",
	} {
		l.editStatus(kind, name, "null")
	}
	l.Delete(userKind, "orders-admin")

	l.start()
	l.AwaitGone(userKind, "orders-admin")
	l.awaitDistributed("orders")
	l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)
	l.Expect(l.account("orders").Revocations).To(gomega.HaveLen(2))

	for _, credentials := range revoked {
		l.Must(l.checkRejected(credentials))
	}
}

func TestRecreatedAccountKeepsItsRevocations(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	deleted := l.credentials("shop")
	kept := l.credentials("orders-admin")
	key := l.account("orders").PublicKey
	l.removeAndWait(userKind, "shop")

	l.removeAndWait(accountKind, "orders")
	l.Eventually(storedJWT).WithArguments(l.servers[0], key).Should(gomega.BeEmpty())

	l.addAccount("orders")
	l.connect(0, kept)
	l.Must(l.checkRejected(deleted))
}

func TestDeletionWaitsForAnAbsentServer(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 3)
	credentials := l.credentials("shop")
	conn := l.connect(1, credentials)
	l.Must(l.servers[2].Kill())

	l.Delete(userKind, "shop")
	l.awaitLockedOut(conn, credentials)
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonServersBehind)
	l.AwaitGate(accountKind, "orders", "AccountDistributed", "15m0s")
	l.awaitReady(userKind, "shop", v1beta1.ReasonDistributing)
	l.Expect(l.account("orders").Distribution.Behind).To(gomega.ContainElement("demo/demo-2"))
	l.Expect(l.Exists("Secret", "shop-creds")).To(gomega.BeTrue())

	l.editStatus(accountKind, "orders", "{jwt: null, revocations: null}")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonRecoveringRevocations)
	l.Create(accountKind, "new", l.operatorRef())
	l.Await(accountKind, "new", v1beta1.ConditionRevocationsUnrecovered, v1beta1.ReasonUnreachable)

	l.Must(l.servers[2].Start())
	l.AwaitGone(userKind, "shop")
	l.connect(2, l.credentials("orders-admin"))
	l.Must(l.checkRejected(credentials))
	l.awaitDistributed("new")
}

func TestReturningServerReceivesRevocationsAndDeletes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t, 1, 3)
	l.options.ServerGrace = time.Second
	l.start()
	l.bootstrap()
	l.addAccount("retired")
	key := l.account("retired").PublicKey
	member := l.addUser("member", "retired")
	shop := l.credentials("shop")
	memberConn := l.connect(0, member)
	shopConn := l.connect(0, shop)
	l.Must(l.servers[2].Kill())
	l.removeAndWait(accountKind, "retired")

	l.removeAndWait(userKind, "shop")
	l.awaitLockedOut(memberConn, member)
	l.Expect(storedJWT(l.servers[2], key)).NotTo(gomega.BeEmpty())

	l.Must(l.servers[2].Start())
	l.Eventually(storedJWT).WithArguments(l.servers[2], key).Should(gomega.BeEmpty())
	l.awaitLockedOut(shopConn, shop)
	l.awaitLockedOut(memberConn, member)
}

func TestRevocationSurvivesACrashAtEachWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("team", team, userKind, accountKind)
	team.Create(userKind, "guest", l.accountRef("orders"))
	l.addUser("admin", "sys")
	team.credentials("guest")
	l.credentials("shop")
	l.credentials("orders-admin")
	l.stop()

	for user, account := range map[string]string{"shop": "an account", "admin": "the system account"} {
		credentials := l.credentials(user)
		conn := l.connect(0, credentials)
		l.Delete(userKind, user)

		l.crashUntil("deleting a user of "+account, 8, func() bool {
			gone := !l.Exists(userKind, user)
			if gone || !l.Exists("Secret", user+"-creds") {
				l.Must(l.checkRejected(credentials))
			}
			return gone
		})

		l.awaitLockedOut(conn, credentials)
		l.Expect(l.Exists("Secret", user+"-creds")).To(gomega.BeFalse())
	}

	credentials := team.credentials("guest")
	revoked := len(l.account("orders").Revocations)
	l.Delete(grantKind, "team")
	l.crashUntil("withdrawing a grant", 6, func() bool {
		isRecorded := len(l.account("orders").Revocations) > revoked // the push does not wait for that write
		return isRecorded && !team.Exists("Secret", "guest-creds") && l.checkRejected(credentials) == nil
	})

	credentials = l.credentials("orders-admin")
	l.edit(userKind, "orders-admin", "permissions: {publish: {deny: [a]}}")
	l.crashUntil("narrowing permissions", 4, func() bool {
		user := env.Get(l, "orders-admin", &v1beta1.NatsUser{})
		reissued := user.Status.ObservedGeneration == user.Generation && len(user.Status.ReplacedKeys) == 0
		return reissued && l.checkRejected(credentials) == nil
	})

	credentials = l.credentials("orders-admin")
	l.connect(0, credentials)
	l.Delete(accountKind, "orders")
	l.crashUntil("deleting an account", 4, func() bool {
		return !l.Exists(accountKind, "orders") && l.checkRejected(credentials) == nil
	})
}

// crashUntil restarts the controller before and after each distinct API write, until done returns true. A push lies
// between two status writes, so this includes crashes before and after it.
func (l *lab) crashUntil(change string, minimum int, done func() bool) {
	l.Helper()
	reason := regexp.MustCompile(`"reason":"(\w+)"`)
	injector := crashinject.New(crashinject.Options{
		Change: change,
		Ends: func(call crashinject.Call, _ string) []crashinject.Ending {
			if !call.Effect() || call.Object == crashinject.Events {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
		Anytime: func(verb, _ string) bool { return verb != http.MethodPut },
		Part: func(_ string, body []byte) (string, bool) {
			return strings.Join(reason.FindAllString(string(body), -1), " "), true
		},
	})

	crashes := injector.RunAll(func(victim *crashinject.Victim) func() {
		l.start(victim.Through)
		return l.stop
	}, func(dead <-chan struct{}) {
		l.Eventually(func() bool {
			finished := done()
			select {
			case <-dead:
				return true
			default:
				return finished
			}
		}).Should(gomega.BeTrue(), change)
	})

	l.Expect(crashes).To(gomega.BeNumerically(">=", minimum), change)
}

// Servers close revoked connections themselves, so this test calls Kick for a user that is still valid.
func TestKickAndCacheResolver(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t, 1, 2)
	l.servers[1].Config["resolver"] = map[string]any{"type": "cache", "dir": resolverDir(l.servers[1])}
	l.start()
	l.bootstrap()
	credentials := l.credentials("shop")
	kicked := l.connect(1, credentials)
	other := l.connect(1, l.credentials("orders-admin"))
	system := l.connect(0, l.credentials("auth-controller"), nats.CustomInboxPrefix("_INBOX.auth-controller"))
	roster := resolver.NewRoster(resolver.Options{
		Connect:  func(context.Context) (*nats.Conn, []string, error) { return system, nil, nil },
		OnChange: func() {},
		Period:   time.Hour,
	})
	go func() { _ = roster.Start(t.Context()) }()

	servers, err := roster.Servers(t.Context())
	l.Must(err)
	l.Eventually(servers.Kick).WithArguments(t.Context(), l.account("orders").PublicKey, l.user("shop").PublicKey).
		Should(gomega.BeZero())
	l.Eventually(kicked.IsClosed).Should(gomega.BeTrue())

	l.Must(other.Flush())

	l.addAccount("later")
	l.removeAndWait(userKind, "shop")
	l.Must(l.checkRejected(credentials))
}
