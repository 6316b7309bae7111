// Package natschart has a chart in the shape of the NATS Helm chart, and values that install either of the two.
package natschart

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// SystemCredentials names the Secret of the Resolver variant that has a system user in the key user.creds.
const SystemCredentials = "system-creds"

// A Variant is one way to install three servers with JetStream.
type Variant struct {
	// Flags are arguments for helm install.
	Flags []string
	// Secrets must exist before the installation.
	Secrets []*corev1.Secret
	// Client logs in as a user that can use JetStream without restriction.
	Client []nats.Option
	// Files and UserInfo are the same login for another process: user.creds or ca.crt, and the start of a URL's host.
	Files    map[string][]byte
	UserInfo string
	// Logins has every login by name, including some that the servers refuse.
	Logins map[string][]nats.Option

	// pushed are the accounts that are not in the configuration.
	pushed []testjwt.Account
}

var common = `
reloader: {enabled: false}
natsBox: {enabled: false}
container: {image: {tag: ` + realnats.Version() + `}}
config:
  cluster: {enabled: true, replicas: 3}
  jetstream: {enabled: true, fileStore: {pvc: {size: 1Gi}}}
`

// Open has no authentication.
func Open(tb testing.TB) Variant {
	tb.Helper()
	return Variant{Flags: flags(tb, "{}"), Logins: map[string][]nats.Option{"anonymous": nil}}
}

const passwords = `
tlsCA: {enabled: true, secretName: server-tls}
container:
  env:
    APP_PASSWORD: {valueFrom: {secretKeyRef: {name: passwords, key: app}}}
config:
  nats: {tls: {enabled: true, secretName: server-tls}}
  cluster: {tls: {enabled: true, secretName: server-tls}}
  merge:
    max_payload: << 2MB >>
    system_account: SYS
    no_auth_user: guest
    accounts:
      SYS:
        users: [{user: admin, password: admin-secret}]
      APP:
        jetstream: enabled
        default_permissions: {publish: {deny: [">"]}, subscribe: ["events.>"]}
        exports: [{stream: "events.>", accounts: [PUBLIC]}]
        users:
          - {user: app, password: << $APP_PASSWORD >>, permissions: {}}
          - {user: reader, password: reader-secret}
          - {nkey: %s, permissions: {pub: "events.*", sub: {deny: private}}}
      PUBLIC:
        imports: [{stream: {account: APP, subject: "events.>"}, prefix: app}]
        users: [{user: guest, password: guest-secret, permissions: {publish: public}}]
`

// Passwords has accounts with passwords and an NKey, and TLS for clients and routes. name is that of the StatefulSet.
func Passwords(tb testing.TB, namespace, name string) Variant {
	tb.Helper()
	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(24 * time.Hour)
	authority, err := testca.New("chart", from, to)
	must.Succeed(tb, err)

	host := name + "." + namespace + ".svc"
	headless := "*." + name + "-headless"
	certificate, err := authority.Issue(from, to, host, name, "localhost", headless, headless+"."+namespace+".svc")
	must.Succeed(tb, err)

	pair, err := nkeys.CreateUser()
	must.Succeed(tb, err)
	key, err := pair.PublicKey()
	must.Succeed(tb, err)

	secure := nats.Secure(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authority.Pool(), ServerName: host})
	logins := map[string][]nats.Option{
		"anonymous":      {secure},
		"nkey":           {secure, nats.Nkey(key, pair.Sign)},
		"wrong password": {secure, nats.UserInfo("app", "guess")},
		"no password":    {secure, nats.UserInfo("reader", "")},
	}
	for _, user := range []string{"admin", "app", "reader", "guest"} {
		logins[user] = []nats.Option{secure, nats.UserInfo(user, user+"-secret")}
	}

	return Variant{
		Flags: flags(tb, fmt.Sprintf(passwords, key)),
		Secrets: []*corev1.Secret{
			secret(namespace, "server-tls", certificate),
			secret(namespace, "passwords", map[string][]byte{"app": []byte("app-secret")}),
		},
		Client:   logins["app"],
		Files:    map[string][]byte{"ca.crt": certificate["ca.crt"]},
		UserInfo: "app:app-secret@",
		Logins:   logins,
	}
}

const resolver = `
config:
  resolver: {enabled: true, merge: {type: full, interval: 2m, timeout: 1.9s}}
  merge:
    operator: %[1]s
    system_account: %[2]s
    resolver_preload: {%[2]s: %[3]s}
`

// Resolver has a NATS operator and a full resolver. Its accounts exist only after Push.
func Resolver(tb testing.TB, namespace string) Variant {
	tb.Helper()
	operator := testjwt.NewOperator("chart")
	app := operator.Account("APP", testjwt.WithJetStream())
	idle := operator.Account("IDLE", nil)

	var reader jwt.Permissions
	reader.Pub.Deny.Add(">")
	login := func(account testjwt.Account, permissions ...jwt.Permissions) []nats.Option {
		return []nats.Option{nats.UserCredentialBytes(account.User("user", permissions...))}
	}

	logins := map[string][]nats.Option{
		"anonymous":       nil,
		"admin":           login(operator.System),
		"app":             login(app),
		"reader":          login(app, reader),
		"idle":            login(idle),
		"unknown account": login(operator.Account("UNKNOWN", nil)),
	}
	credentials := map[string][]byte{"user.creds": operator.System.User("controller")}

	return Variant{
		Flags:   flags(tb, fmt.Sprintf(resolver, operator.JWT, operator.System.Key, operator.System.JWT)),
		Secrets: []*corev1.Secret{secret(namespace, SystemCredentials, credentials)},
		Client:  logins["app"],
		Files:   map[string][]byte{"user.creds": app.User("user")},
		Logins:  logins,
		pushed:  []testjwt.Account{app, idle},
	}
}

// Push sends the variant's accounts, if any, to the given number of running servers. options are added to the login.
func (v Variant) Push(ctx context.Context, url string, servers int, options ...nats.Option) error {
	if len(v.pushed) == 0 {
		return nil
	}

	system, err := nats.Connect(url, append(options, v.Logins["admin"]...)...)
	if err != nil {
		return err
	}
	defer system.Close()
	return testjwt.Push(ctx, system, servers, v.pushed...)
}

func flags(tb testing.TB, values string) (arguments []string) {
	tb.Helper()
	for _, text := range []string{common, values} {
		file := filepath.Join(tb.TempDir(), "values.yaml")
		must.Succeed(tb, os.WriteFile(file, []byte(text), 0o600))
		arguments = append(arguments, "--values", file)
	}
	return arguments
}

func secret(namespace, name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Data: data}
}
