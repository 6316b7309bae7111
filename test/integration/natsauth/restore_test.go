//go:build integration

package natsauth

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A backup has the objects of one namespace, without UIDs, status and owner references.
type backup []*unstructured.Unstructured

func (l *lab) backup() (saved backup) {
	l.Helper()
	for _, kind := range []string{
		"Secret", grantKind, operatorKind, systemKind, "NatsOperatorTrust", "NatsConnection", accountKind, userKind,
	} {
		list := &unstructured.UnstructuredList{Object: l.Object(kind, "").Object}
		l.Must(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace)))

		for _, object := range list.Items {
			kept := l.Object(kind, object.GetName())
			kept.SetAnnotations(object.GetAnnotations())
			for _, field := range []string{"spec", "data", "immutable"} {
				if value, found := object.Object[field]; found {
					kept.Object[field] = value
				}
			}
			saved = append(saved, kept)
		}
	}
	return saved
}

// filter returns the objects whose KIND/NAME matches a pattern, or does not.
func (b backup) filter(pattern string, wanted bool) backup {
	return slices.DeleteFunc(slices.Clone(b), func(object *unstructured.Unstructured) bool {
		return regexp.MustCompile(pattern).MatchString(object.GetKind()+"/"+object.GetName()) != wanted
	})
}

func (b backup) only(pattern string) backup    { return b.filter(pattern, true) }
func (b backup) without(pattern string) backup { return b.filter(pattern, false) }

// lose deletes objects without running their finalizers.
func (l *lab) lose(objects backup) {
	l.Helper()
	for _, object := range objects {
		target := l.Object(object.GetKind(), object.GetName())
		l.Must(l.Client.Patch(l.Context(), target, l.mergePatch("metadata: {finalizers: null}")))
		l.Must(l.Client.Delete(l.Context(), target))
	}
}

func (l *lab) restore(objects backup) {
	l.Helper()
	for _, object := range objects {
		restored := object.DeepCopy()
		restored.SetNamespace(l.Namespace)
		l.Must(l.Client.Create(l.Context(), restored))
	}
}

// rebuild replaces the content of the namespace while the controller is stopped.
func (l *lab) rebuild(objects backup) {
	l.Helper()
	l.stop()
	l.lose(l.backup())
	l.restore(objects)
	l.start()
}

// replaceServer starts the only server with an empty resolver.
func (l *lab) replaceServer() {
	l.Helper()
	l.awaitReady(operatorKind, "demo", v1beta1.ReasonSigned)
	l.Must(os.RemoveAll(resolverDir(l.servers[0])))
	l.restart(l.servers[0])
}

func (l *lab) stored(name string, object client.Object) record.Record {
	l.Helper()
	found, err := record.NewStore(keys.NewStore(l.Client, nil), nil).Load(l.Context(), env.Get(l, name, object))
	l.Must(err)
	return found.Record
}

// awaitRecorded waits until an account's record has the keys of the given users.
//
//nolint:unparam // callers name the object, which keeps the tests readable
func (l *lab) awaitRecorded(account string, users ...string) {
	l.Helper()
	for _, user := range users {
		l.awaitReady(userKind, user, v1beta1.ReasonSigned)
		l.Eventually(l.stored).WithArguments(account, &v1beta1.NatsAccount{}).
			Should(gomega.HaveField("Keys", gomega.HaveKey(l.user(user).PublicKey)))
	}
}

func (l *lab) awaitAccountRecorded(key string, entry gomega.OmegaMatcher) {
	l.Helper()
	l.Eventually(l.stored).WithArguments("demo", &v1beta1.NatsOperator{}).
		Should(gomega.HaveField("Keys", gomega.HaveKeyWithValue(key, entry)))
}

func (l *lab) annotate(kind, name, key, value string) {
	l.Helper()
	patch := l.mergePatch("metadata: {annotations: {" + key + ": '" + value + "'}}")
	l.Must(l.Client.Patch(l.Context(), l.Object(kind, name), patch))
}

// follow sets the annotation at the end of a condition's message on an object.
func (l *lab) follow(conditions []metav1.Condition, conditionType, kind, name string) {
	l.Helper()
	words := strings.Fields(meta.FindStatusCondition(conditions, conditionType).Message)
	key, value, _ := strings.Cut(words[len(words)-1], "=")
	l.annotate(kind, name, key, value)
}

//nolint:unparam // callers name the object, which keeps the tests readable
func (l *lab) expectNoCondition(account, conditionType string) {
	l.Helper()
	l.Eventually(func() *metav1.Condition {
		return meta.FindStatusCondition(l.account(account).Conditions, conditionType)
	}).Should(gomega.BeNil())
}

func graceLab(t *testing.T, namespaces int, grace time.Duration) *lab {
	t.Helper()
	l := newLab(t, namespaces, 1)
	l.options.OrphanGrace = grace
	l.start()
	l.bootstrap()
	return l
}

func TestRestoreKeepsCredentialsAndRevokesTheRest(t *testing.T) {
	t.Parallel()
	l := graceLab(t, 1, 5*time.Second)
	external := l.newKey(nkeys.PrefixByteUser)
	changed := l.newKey(nkeys.PrefixByteUser)
	l.Create(userKind, "external", l.accountRef("orders"), "publicKey: "+external.Public)
	l.Create(userKind, "changed", l.accountRef("orders"), "publicKey: "+changed.Public)
	creds := map[string][]byte{"shop": l.credentials("shop")}
	for _, user := range []string{"no-secret", "narrowed", "gone", "revoked"} {
		creds[user] = l.addUser(user, "orders")
	}

	l.awaitRecorded("orders", "external", "changed", "no-secret", "narrowed", "gone", "revoked")
	creds["external"] = l.credentialsFile(l.user("external").JWT, external)
	creds["changed"] = l.credentialsFile(l.user("changed").JWT, changed)
	conn := l.connect(0, creds["shop"])
	key := l.user("no-secret").PublicKey
	saved := l.backup()
	l.removeAndWait(userKind, "revoked") // only the servers know this after the restore

	l.rebuild(saved.without("no-secret-creds|narrowed|changed|gone"))
	returning := &v1beta1.NatsUser{}
	l.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(
		l.Build(userKind, "narrowed", l.accountRef("orders"), narrowed).Object, returning))

	steps, err := discard.Preview(t.Context(), l.Client, returning)
	l.Must(err)
	l.Expect(steps.Loss()).To(gomega.HaveLen(1), "plan must predict the revocation")

	l.Create(userKind, "narrowed", l.accountRef("orders"), narrowed)
	l.Create(userKind, "changed", l.accountRef("orders"), "publicKey: "+changed.Public, narrowed)
	l.awaitDistributed("orders")
	for _, user := range []string{"narrowed", "changed", "revoked", "gone"} {
		l.Eventually(l.checkRejected).WithArguments(creds[user]).Should(gomega.Succeed(), user)
	}
	l.awaitEvent("NatsUsers no longer exist")
	l.Expect(l.credentials("shop")).To(gomega.Equal(creds["shop"]))
	l.Expect(env.Get(l, "shop-creds", &corev1.Secret{}).OwnerReferences).To(gomega.HaveLen(1))

	l.Must(conn.Flush())
	l.Expect(l.user("no-secret").PublicKey).To(gomega.Equal(key))
	l.Eventually(l.credentials).WithArguments("revoked").ShouldNot(gomega.Equal(creds["revoked"]))

	for _, valid := range [][]byte{
		creds["external"], creds["no-secret"], l.credentials("no-secret"), l.credentials("revoked"),
		l.credentials("narrowed"), l.credentialsFile(l.user("changed").JWT, changed),
	} {
		l.connect(0, valid)
	}

	// The server's JWT could be from the same backup.
	l.Await(accountKind, "orders", v1beta1.ConditionHistoryLost, v1beta1.ReasonRecordsRestored)
	l.AwaitGate(accountKind, "orders", "AuthHistoryComplete", "15m0s")
	l.Await(operatorKind, "demo", v1beta1.ConditionHistoryLost, v1beta1.ReasonRecordsRestored)
	l.expectNoCondition("orders", v1beta1.ConditionOrphanedKeys)

	t.Log("A user that is deleted without its status and owner reference is revoked.")
	l.stop()
	l.editStatus(userKind, "shop", "null")
	l.Must(l.Client.Patch(t.Context(), l.Object("Secret", "shop-creds"),
		l.mergePatch("metadata: {ownerReferences: null}")))
	l.Delete(userKind, "shop")

	l.start()
	l.AwaitGone(userKind, "shop")

	l.Must(l.checkRejected(creds["shop"]))
	l.Expect(l.Exists("Secret", "shop-creds")).To(gomega.BeFalse())
}

func TestRevocationsSurviveARebuildWithoutServers(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	first := l.backup().only("-identity$|-signing-1$")
	l.addSeed("own-identity", nkeys.PrefixByteAccount)
	l.addSeed("own-signing", nkeys.PrefixByteAccount)
	l.addAccount("supplied", "keys: {identity: {secretKeyRef: {name: own-identity, key: seed}}, "+
		"signing: [{name: a, secretKeyRef: {name: own-signing, key: seed}}]}")
	l.addAccount("immutable")
	l.Must(l.Client.Patch(t.Context(), l.Object("Secret", "immutable-account-identity"),
		l.mergePatch("immutable: true")))
	var revoked [][]byte
	for _, account := range []string{"sys", "orders", "supplied", "immutable"} {
		revoked = append(revoked, l.addUser("of-"+account, account))
		l.removeAndWait(userKind, "of-"+account)
	}
	late := l.addUser("late", "orders")
	saved := l.backup().without("-creds$")

	l.Must(l.servers[0].Kill())
	l.rebuild(saved.without("(orders-account|sys-systemaccount)-records")) // their seed Secrets have copies
	l.replaceServer()
	for _, account := range []string{"orders", "supplied", "immutable"} {
		l.awaitDistributed(account)
		l.connect(0, l.addUser("of-"+account, account))
	}

	for _, credentials := range revoked {
		l.Must(l.checkRejected(credentials))
	}
	l.Await(accountKind, "orders", v1beta1.ConditionHistoryLost, v1beta1.ReasonRecordsRestored)

	l.follow(l.account("orders").Conditions, v1beta1.ConditionHistoryLost, accountKind, "orders")
	l.expectNoCondition("orders", v1beta1.ConditionHistoryLost)

	t.Log("Seeds that are older than a user still give it its key back, so that it can be revoked.")
	for _, seed := range first {
		unstructured.RemoveNestedField(seed.Object, "data", "records.json.gz")
	}

	l.rebuild(append(first, saved.without("^Secret/|supplied|immutable")...))
	l.Await(accountKind, "orders", v1beta1.ConditionHistoryLost, v1beta1.ReasonRecordsMissing)

	l.credentials("late")
	l.connect(0, late)
	l.removeAndWait(userKind, "late")
	l.Must(errors.Join(l.checkRejected(late), l.checkRejected(revoked[1])))
}

func TestPruneAndApplyLeavesNoOldCredentials(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for name, order := range map[string]func(backup){"in order": func(backup) {}, "in reverse": slices.Reverse[backup]} {
		t.Run(name, func(t *testing.T) {
			if name != "in order" {
				tier.FullOnly(t)
			}
			t.Parallel()
			l := runningLab(t, 1, 1)
			old := l.credentials("orders-admin")
			system := l.credentials("cluster-controller")
			l.addStream(l.connect(0, old), jetstream.MemoryStorage)
			manifest := l.backup().without("^Secret/")
			order(manifest)

			for _, object := range manifest {
				l.Delete(object.GetKind(), object.GetName())
			}
			for _, object := range manifest {
				l.AwaitGone(object.GetKind(), object.GetName())
			}

			l.restore(manifest)
			l.awaitDistributed("orders")
			l.awaitStream(l.connect(0, l.credentials("orders-admin")))
			l.Eventually(l.checkRejected).WithArguments(old).Should(gomega.Succeed())
			l.Eventually(l.checkRejected).WithArguments(system).Should(gomega.Succeed())
			l.Eventually(l.unrevokedKeys).Should(gomega.BeEmpty())
			l.expectNoCondition("orders", v1beta1.ConditionHistoryLost)
		})
	}
}

func TestRecordsOfUnrevokedKeysEndWithTheRecovery(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.addAccount("removed")
	l.awaitRecorded("orders", "shop", "orders-admin")
	l.awaitAccountRecorded(l.account("removed").PublicKey, gomega.HaveField("Removal", gomega.BeNil()))

	revoked := l.credentials("shop")
	saved := l.backup()
	lost := l.account("removed").PublicKey
	l.abandon(operatorKind, "demo")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonReferenceNotFound)

	l.removeAndWait(userKind, "shop")
	l.removeAndWait(accountKind, "orders")
	l.removeAndWait(accountKind, "removed")
	l.Consistently(l.unrevokedKeys, 4*time.Second).Should(gomega.HaveLen(3))

	l.restore(saved.only("^NatsOperator/|^NatsAccount/orders"))
	l.Eventually(l.unrevokedKeys).Should(gomega.ConsistOf(lost), "an account stays valid during its grace period")
	l.Must(l.checkRejected(revoked))
	l.stop()
	l.options.OrphanGrace = time.Second
	l.start()
	l.Eventually(l.unrevokedKeys).Should(gomega.BeEmpty())
}

func TestAccountWithAStreamOutlastsTheSystemUser(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	conn := l.connect(0, l.credentials("orders-admin"))
	old := l.credentials("auth-controller")
	l.addStream(conn, jetstream.MemoryStorage)
	saved := l.backup().only("^Nats.*/auth-controller")
	l.abandon(userKind, "auth-controller")

	l.Delete("NatsConnection", "auth-controller")
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)

	l.removeAndWait(accountKind, "orders")
	l.awaitStream(conn)

	l.restore(saved)
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue())

	l.addAccount("orders", withJetStream)
	l.awaitStream(l.connect(0, l.credentials("orders-admin")))
	l.Must(l.checkRejected(old))
}

func TestAccountsWithoutObjectsLoseAccess(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := graceLab(t, 3, 8*time.Second)
	team := l.tenant(1)
	thief := l.tenant(2)
	l.grant("team", team, accountKind, operatorKind)
	l.grant("thief", thief, accountKind, operatorKind)
	team.addAccount("data", withJetStream)
	l.addAccount("deleted")
	data := team.account("data").PublicKey
	deleted := l.account("deleted").PublicKey
	member := team.addUser("u", "data")
	conn := l.connect(0, member)
	l.addStream(conn, jetstream.MemoryStorage)

	l.removeAndWait(accountKind, "deleted")
	l.awaitAccountRecorded(deleted, gomega.HaveField("Removal", gomega.Not(gomega.BeNil())))
	l.awaitAccountRecorded(data, gomega.HaveField("Removal", gomega.BeNil()))

	t.Log("The tenant's namespace vanishes while the controller is down.")
	saved := l.backup()
	tenants := team.backup()
	l.stop()
	team.lose(tenants)
	l.rebuild(saved)
	thief.addSeed("signer", nkeys.PrefixByteAccount)

	thief.Create(accountKind, "thief", l.operatorRef(), "publicKey: "+data, signingKeys("signer"))
	thief.awaitReady(accountKind, "thief", v1beta1.ReasonPublicKeyInUse)
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	l.Eventually(l.operator).Should(gomega.HaveField("DeletedAccounts", gomega.ConsistOf(
		gomega.And(gomega.HaveField("PublicKey", deleted), gomega.HaveField("State", gomega.BeEmpty())),
		gomega.And(gomega.HaveField("PublicKey", data), gomega.HaveField("State", v1beta1.DeletedAccountDisabled)))))

	t.Log("The account does not get a new identity while its streams exist, and returns with its seeds.")
	team.restore(tenants.only("^NatsAccount/"))
	team.awaitReady(accountKind, "data", v1beta1.ReasonSeedLost)
	team.restore(tenants.without("^NatsAccount/"))
	team.resync(accountKind, "data")
	l.awaitStream(l.connect(0, member))
}

func TestLostSeedsAreNotReplaced(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.awaitRecorded("orders", "shop")

	shop := l.credentials("shop")
	key := l.account("orders").PublicKey
	saved := l.backup()
	expectLost := func(kind, name, secret string) {
		l.Helper()
		l.awaitReady(kind, name, v1beta1.ReasonSeedLost)
		l.Expect(l.Exists("Secret", secret)).To(gomega.BeFalse())
	}
	l.Delete("Secret", "demo-operator-signing-1")

	l.resync(operatorKind, "demo")
	expectLost(operatorKind, "demo", "demo-operator-signing-1")

	l.rebuild(saved.without("demo-operator-"))
	expectLost(operatorKind, "demo", "demo-operator-identity")

	l.rebuild(saved.without("-identity|-signing-1|-records"))
	expectLost(systemKind, "sys", "sys-systemaccount-identity")
	expectLost(operatorKind, "demo", "demo-operator-identity")

	l.rebuild(saved.without("sys-systemaccount-|-controller-creds"))
	expectLost(systemKind, "sys", "sys-systemaccount-identity")

	l.rebuild(saved.without("orders-account-signing-1"))
	expectLost(accountKind, "orders", "orders-account-signing-1")

	l.rebuild(saved.without("orders-account-"))
	expectLost(accountKind, "orders", "orders-account-identity")
	l.connect(0, shop)
	l.follow(l.account("orders").Conditions, v1beta1.ConditionReady, accountKind, "orders")
	l.awaitDistributed("orders")
	l.Expect(l.account("orders").PublicKey).NotTo(gomega.Equal(key))
	l.Expect(l.credentials("shop")).NotTo(gomega.Equal(shop))
}

func TestForgedSecretTakesNoKey(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("users", team, userKind, accountKind)
	l.awaitRecorded("orders", "shop")

	shop := l.credentials("shop")
	key := l.user("shop").PublicKey
	victim := l.backup().only("/shop")
	l.stop()
	l.lose(victim)

	l.start()
	l.Await(accountKind, "orders", v1beta1.ConditionOrphanedKeys, v1beta1.ReasonAwaitingOwners)
	l.AwaitGate(accountKind, "orders", "OwnersRestored", "15m0s")

	team.restore(victim.only("^Secret/"))
	team.Create(userKind, "shop", l.accountRef("orders"))
	team.awaitReady(userKind, "shop", v1beta1.ReasonSecretConflict)

	team.annotate("Secret", "shop-creds", owner.Annotation, "default/NatsUser/"+team.Namespace+"/shop")
	team.resync(userKind, "shop")
	team.Create(userKind, "claimant", l.accountRef("orders"), "publicKey: "+key)
	for _, user := range []string{"shop", "claimant"} {
		team.awaitReady(userKind, user, v1beta1.ReasonPublicKeyInUse)
		team.removeAndWait(userKind, user)
	}

	l.restore(victim)
	l.Expect(l.credentials("shop")).To(gomega.Equal(shop))
	l.Expect(l.account("orders").Revocations).To(gomega.BeEmpty())

	t.Log("A user that is restored before its grant, with its finalizer, keeps its credentials.")
	team.Create(userKind, "guest", l.accountRef("orders"))
	guest := team.credentials("guest")
	grant := l.backup().only(grantKind)
	tenant := team.backup().only("/guest")
	tenant.only("^NatsUser")[0].SetFinalizers([]string{v1beta1.FinalizerRevoke})
	l.stop()
	team.lose(tenant)
	l.lose(grant)
	team.restore(tenant)

	l.start()
	team.awaitReady(userKind, "guest", v1beta1.ReasonReferenceNotPermitted)

	l.restore(grant)
	l.Expect(team.credentials("guest")).To(gomega.Equal(guest))

	l.connect(0, guest)
}

// second returns another installation for the same servers, and starts its controller on the objects.
func (l *lab) second(id owner.ID, objects backup) *lab {
	l.Helper()
	other := newLab(l.TB, 1, 0)
	other.servers = l.servers
	other.options.OwnerID = id

	for _, object := range objects {
		object, annotations := object.DeepCopy(), object.GetAnnotations()
		// Both installations share an API server here, so they cannot share the name of the namespace.
		if marker, marked := annotations[owner.Annotation]; marked {
			annotations[owner.Annotation] = strings.Replace(marker, l.Namespace, other.Namespace, 1)
			object.SetAnnotations(annotations)
		}
		other.restore(backup{object})
	}

	other.start()
	return other
}

func TestCopyDisplacesTheOriginal(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	shop := l.credentials("shop")
	key := l.account("orders").PublicKey
	clone := l.second(owner.DefaultID, l.backup())
	clone.awaitDistributed("orders")

	l.resync(accountKind, "orders")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonDisplaced)

	l.removeAndWait(userKind, "orders-admin")
	l.Expect(storedJWT(l.servers[0], key)).To(gomega.Equal(clone.account("orders").JWT))

	l.follow(l.account("orders").Conditions, v1beta1.ConditionReady, accountKind, "orders")
	l.awaitDistributed("orders")

	clone.resync(accountKind, "orders")
	clone.awaitReady(accountKind, "orders", v1beta1.ReasonDisplaced)

	clone.removeAndWait(userKind, "shop")
	clone.removeAndWait(accountKind, "orders")
	l.Expect(clone.operator().DeletedAccounts).To(gomega.BeEmpty())
	l.Expect(storedJWT(l.servers[0], key)).To(gomega.Equal(l.account("orders").JWT))

	l.connect(0, shop)
}

func TestDisplacedOperatorLeavesAccountsToTheCopy(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	for _, name := range []string{"data", "extra"} {
		l.Create(accountKind, name, "operatorRef: {name: demo}") // without a namespace, so that it can be copied
		l.awaitDistributed(name)
	}
	data := l.account("data").PublicKey
	extra := l.account("extra")
	saved := l.backup()
	l.removeAndWait(accountKind, "data")
	l.stop()

	clone := l.second(owner.DefaultID, saved.without("/extra"))
	clone.Await(systemKind, "sys", v1beta1.ConditionDistributed, v1beta1.ReasonAllServersCurrent)
	clone.awaitDistributed("data")

	clone.editStatus(operatorKind, "demo", "{deletedAccounts: [{publicKey: "+extra.PublicKey+", state: Disabled}]}")
	l.Eventually(func() string { return storedJWT(l.servers[0], extra.PublicKey) }).ShouldNot(gomega.Equal(extra.JWT))

	clone.stop()

	l.Delete(systemKind, "sys")
	l.start()
	l.awaitReady(accountKind, "extra", v1beta1.ReasonDisplaced)
	l.Expect(l.account("extra").JWT).To(gomega.Equal(extra.JWT))
	l.awaitEvent("Not removing accounts. A copy")
	l.Expect(storedJWT(l.servers[0], data)).To(gomega.Equal(clone.account("data").JWT))
}

func TestAnotherOwnerIDTakesNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.credentials("shop")
	before := l.account("orders")
	other := l.second("staging", l.backup())
	other.awaitReady(operatorKind, "demo", v1beta1.ReasonSecretConflict)

	for name, prefix := range map[string]string{
		"NatsOperator/demo": "demo-operator", "NatsSystemAccount/sys": "sys-systemaccount",
		"NatsAccount/orders": "orders-account",
	} {
		other.annotate("Secret", prefix+"-identity", owner.AnnotationAdopt, name)
		other.annotate("Secret", prefix+"-signing-1", owner.AnnotationAdopt, name)
		kind, name, _ := strings.Cut(name, "/")
		other.resync(kind, name)
	}

	other.awaitReady(accountKind, "orders", v1beta1.ReasonDisplaced)
	other.removeAndWait(accountKind, "orders")
	l.Expect(storedJWT(l.servers[0], before.PublicKey)).To(gomega.Equal(before.JWT))
}

func TestSecretsThatLostTheirMarkerGainItAgain(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	shop := l.credentials("shop")
	l.stop()
	l.lose(l.backup().only("-records$"))
	strip := l.mergePatch("{metadata: {annotations: {" + owner.Annotation + ": null, " + v1beta1.AnnotationGeneratedBy +
		": null}}, data: {records.json.gz: null}}")
	for _, secret := range l.backup().only("^Secret/") {
		l.Must(l.Client.Patch(t.Context(), secret, strip))
	}
	unmarked := l.backup().only("/shop")

	l.start()
	l.awaitRecorded("orders", "shop")
	for _, name := range []string{"shop-creds", "orders-account-identity", "demo-operator-signing-1"} {
		l.Eventually(func() map[string]string { return env.Get(l, name, &corev1.Secret{}).Annotations }).
			Should(gomega.HaveKey(owner.Annotation))
	}
	l.expectNoCondition("orders", v1beta1.ConditionHistoryLost)

	t.Log("A restored Secret without a marker is adopted with the printed command.")
	l.rebuild(append(l.backup().without("/shop"), unmarked...))
	l.awaitReady(userKind, "shop", v1beta1.ReasonSecretConflict)
	l.follow(l.user("shop").Conditions, v1beta1.ConditionReady, "Secret", "shop-creds")
	l.resync(userKind, "shop")
	l.Expect(l.credentials("shop")).To(gomega.Equal(shop))
}
