//go:build integration

package speed

import (
	"fmt"
	"slices"
	"sync"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	operatorRef     = "operatorRef: {name: demo}"
	usersPerAccount = 10
)

// A bareAuth is the bare client. It signs JWTs, and pushes accounts of its own to the controller's three servers.
type bareAuth struct {
	*lab
	system *nats.Conn
	// signer is a signing key of the NatsOperator.
	signer nkeys.KeyPair
	// accounts has the nkeys.KeyPair for each name.
	accounts sync.Map
}

func (l *lab) withAuth() *bareAuth {
	servers := l.newNATS(3, func(dir string) map[string]any {
		return map[string]any{"resolver": map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true}}
	})
	l.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
	l.Create("NatsSystemAccount", "sys", operatorRef)
	l.Create("NatsOperatorTrust", "demo", operatorRef)
	l.Create("NatsUser", "auth", "accountRef: {kind: NatsSystemAccount, name: sys}, preset: auth-controller")
	l.Create("NatsUser", "bare", "accountRef: {kind: NatsSystemAccount, name: sys}")
	l.Create("NatsConnection", "auth", "credentials: {secretKeyRef: {name: auth-creds}}",
		fmt.Sprintf("servers: [%q, %q, %q]", servers[0].Client, servers[1].Client, servers[2].Client))
	l.startController("nats-auth-controller", "--system-connection="+l.Key("auth").String())
	l.awaitReady("NatsOperatorTrust", "demo")

	trust := env.Get(l, "demo", &natsv1beta1.NatsOperatorTrust{}).Status
	system := must.Return(jwt.DecodeAccountClaims(trust.SystemAccountJWT))(l).Subject
	for _, server := range servers {
		server.Config["operator"] = trust.OperatorJWT
		server.Config["system_account"] = system
		server.Config["resolver_preload"] = map[string]string{system: trust.SystemAccountJWT}
		l.Must(server.Write(server.Config))
		l.startNATS(server)
	}
	l.Await("NatsSystemAccount", "sys", authv1beta1.ConditionReady, authv1beta1.ReasonDistributed)
	l.awaitReady("NatsUser", "bare")

	credentials := env.Get(l, "bare-creds", &corev1.Secret{}).Data["user.creds"]
	signing := env.Get(l, "demo", &authv1beta1.NatsOperator{}).Status.SeedSecrets.Signing[0]
	return &bareAuth{
		lab:    l,
		system: l.connect(servers[0], nats.UserCredentialBytes(credentials)),
		signer: must.Return(nkeys.FromSeed(env.Get(l, signing, &corev1.Secret{}).Data["seed"]))(l),
	}
}

func (a *bareAuth) accountKey(name string) nkeys.KeyPair {
	key, _ := a.accounts.LoadOrStore(name, must.Get(nkeys.CreateAccount()))
	return key.(nkeys.KeyPair)
}

// push signs a new JWT for the account, and sends it to the servers.
func (a *bareAuth) push(account string) error {
	claims := jwt.NewAccountClaims(must.Get(a.accountKey(account).PublicKey()))
	claims.Name = nats.NewInbox() // makes the JWT differ from the previous one
	token, err := claims.Encode(a.signer)
	if err != nil {
		return err
	}
	_, err = a.system.RequestWithContext(a.Context(), "$SYS.REQ.CLAIMS.UPDATE", []byte(token))
	return err
}

func (a *bareAuth) signUser(account string) error {
	_, err := jwt.NewUserClaims(must.Get(must.Get(nkeys.CreateUser()).PublicKey())).Encode(a.accountKey(account))
	return err
}

func (a *bareAuth) newAccount(i int) change {
	name := nameOf("account", i)
	limits := vary(i, "", "limits: {connections: 100}")
	return changeOf(func() error { return a.push(name) }, a.Build("NatsAccount", name, operatorRef, limits))
}

func (a *bareAuth) newUser(i int) change {
	account := nameOf("account", i/usersPerAccount)
	permissions := vary(i, "", fmt.Sprintf(`permissions: {publish: {allow: ["orders.%d.>"]}}`, i))
	return changeOf(func() error { return a.signUser(account) },
		a.Build("NatsUser", nameOf("user", i), "accountRef: {kind: NatsAccount, name: "+account+"}", permissions))
}

// natsAccounts lets the bare client push a JWT where the controller deletes an account. Both are one request.
func natsAccounts(l *lab, size int) {
	accounts := times(size, l.withAuth().newAccount)
	l.step("create", creation, accounts...)
	l.step("edit", edit(`{"limits":{"connections":5}}`), accounts[0])
	l.step("delete", deletion, accounts...)
}

// natsUsers has ten users for each account. The bare client revokes all users of an account with one push.
func natsUsers(l *lab, size int) {
	a := l.withAuth()
	accounts := times((size+usersPerAccount-1)/usersPerAccount, a.newAccount)
	l.setUp(accounts...)
	users := times(size, a.newUser)

	l.step("create", creation, users...)
	l.step("edit", edit(`{"permissions":{"publish":{"allow":["edited"]}}}`), users[0])
	a.rotateSigningKey(accounts[0], users[:min(size, usersPerAccount)])
	l.step("delete", deletion, times(size, func(i int) change {
		if i%usersPerAccount == 0 {
			return changeOf(accounts[i/usersPerAccount].server, users[i].objects...)
		}
		return changeOf(nil, users[i].objects...)
	})...)
}

// rotateSigningKey retires the signing key of the first account, and waits until its users have new JWTs.
func (a *bareAuth) rotateSigningKey(account change, users []change) {
	first := env.Get(a, "account-0", &authv1beta1.NatsAccount{}).Status.SeedSecrets.Signing[0]
	a.CreateSecret("second", map[string]string{"seed": string(must.Get(must.Get(nkeys.CreateAccount()).Seed()))})
	rotation := edit(`{"keys":{"signing":[{"name":"first","secretKeyRef":{"name":%q,"key":"seed"},"retiring":true},
		{"name":"second","secretKeyRef":{"name":"second","key":"seed"}}]}}`, first)
	secrets := a.secrets()

	a.compare("rotate", func() {
		a.perform(rotation, []change{account})
		a.Eventually(a.Condition).WithArguments("NatsAccount", "account-0", authv1beta1.ConditionRetiringKeysInUse).
			Should(gomega.HaveField("Status", metav1.ConditionFalse))
	}, func() func() {
		updateAccount := a.prepareBare(rotation, []change{account}, secrets)
		updateUsers := a.prepareBare(edit(`{}`), users, a.secrets())
		return func() {
			updateAccount()
			updateUsers()
		}
	})
}

func accountsWithUsers(l *lab, size int) {
	a := l.withAuth()
	l.step("create", creation, slices.Concat(times(size, a.newAccount), times(size*usersPerAccount, a.newUser))...)
}
