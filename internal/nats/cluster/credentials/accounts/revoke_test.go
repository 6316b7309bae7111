package accounts

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

func storeRevisions(t *testing.T, env step.Env, record revisions) {
	t.Helper()
	g := gomega.NewWithT(t)
	live := env.Live.(client.Client)
	secret := &corev1.Secret{}
	g.Expect(live.Get(t.Context(), client.ObjectKey{Name: "q-accounts"}, secret)).To(gomega.Succeed())
	secret.Data[keyRevisions], _ = json.Marshal(record)
	g.Expect(live.Update(t.Context(), secret)).To(gomega.Succeed())
}

func grantOf(spec v1beta1.NatsClusterSpec, password string) grant {
	return file{spec: spec, logins: logins{byUser: map[string]string{"u": password}}}.grant()
}

func TestLoginsFollowTheirSecretsAfterStaticAuthIsRemoved(t *testing.T) {
	for password, wantsReload := range map[string]bool{"old": false, "new": true, "": true} {
		env, snap := running(t, `{name: A, jetstream: {}, users: [`+byPassword+`]}`, password)
		storeRevisions(t, env, revisions{"r": grantOf(snap.Cluster.Spec, "old")})
		snap.Cluster.Spec.StaticAuth = nil
		snap.Cluster.Spec.ExtraConfig.SecretKeyRef.Name = "accounts"

		result, _ := run(t, env, snap)

		if got := len(result.Pending) > 0; got != wantsReload {
			t.Errorf("password %q: reloads = %t, want %t", password, got, wantsReload)
		}
	}
}

func TestEndedLoginsDoNotReturnWithoutStaticAuth(t *testing.T) {
	applied := specOf(t, `accounts: [{name: A, users: [`+byPassword+`]}], users: [`+byCertificate+`]`).StaticAuth

	left := revisions{"r": {}}.remainder("r", applied)

	g := gomega.NewWithT(t)
	g.Expect(left.Users).To(gomega.BeEmpty())
	g.Expect(left.Accounts).To(gomega.ConsistOf(gomega.HaveField("Users", gomega.BeEmpty())))
}

func TestRenameAdmitsNoNewPasswordToTheOldAccount(t *testing.T) {
	const fields = `, jetstream: {}, users: [` + byPassword + `]}`
	for name, c := range map[string]struct{ running, written, secret, want string }{
		"same password":            {running: "old", written: "old", secret: "old", want: ""},
		"changed with the rename":  {running: "old", written: "old", secret: "new", want: "refuse user u"},
		"changed before a reload":  {running: "old", written: "new", secret: "new", want: "refuse user u"},
		"refused, and then loaded": {running: "", written: "", secret: "new", want: "refuse user u"},
	} {
		env, snap := running(t, `{name: A`+fields, c.secret)
		process := snap.Settled.Servers["q-0"]
		process.AccountsRevision = "earlier"
		snap.Settled.Servers["q-0"] = process
		storeRevisions(t, env,
			revisions{"earlier": grantOf(snap.Cluster.Spec, c.running), "r": grantOf(snap.Cluster.Spec, c.written)})
		snap.Cluster.Spec = specOf(t, `accounts: [{name: B`+fields+`]`)

		result, out := run(t, env, snap)

		expect(t, name, step.First(out.Waits...).Cause, "unreachable: A/S")
		expect(t, name, result.Problem.Cause, c.want)
	}
}

func TestOnlyAnEditThatEndsNoAccessExtendsARevision(t *testing.T) {
	user := func(fields string) string { return `{name: u, passwordSecretRef: {name: s, key: u}, ` + fields + `}` }
	allowed := func(subjects string) string { return user(`permissions: {publish: {allow: [` + subjects + `]}}`) }
	const exporter = `{name: X, exports: [{type: Stream, subject: x}]}`
	account := func(users string) string {
		return `accounts: [` + exporter + `, {name: A, imports: [{account: X, type: Stream, subject: x}], users: [` +
			users + `]}]`
	}
	old := account(allowed("b, a"))

	for name, c := range map[string]struct {
		auth, password string
		want           bool
	}{
		"reverted":           {auth: old, password: "old", want: true},
		"user added":         {auth: account(allowed("b, a") + ", " + byCertificate), password: "old", want: true},
		"subject added":      {auth: account(allowed("b, a, c")), password: "old", want: true},
		"permissions lifted": {auth: account(byPassword), password: "old", want: true},
		"subject removed":    {auth: account(allowed("a")), password: "old"},
		"new password":       {auth: old, password: "new"},
		"deleted password":   {auth: old},
		"user removed":       {auth: account(""), password: "old"},
		"import removed": {
			auth: `accounts: [` + exporter + `, {name: A, users: [` + allowed("b, a") + `]}]`, password: "old",
		},
	} {
		f := file{spec: specOf(t, c.auth), logins: logins{byUser: map[string]string{"u": c.password}}}
		record := revisions{"old": grantOf(specOf(t, old), "old"), "new": f.grant()}

		if got := len(record.extendedBy(f, "new")) > 0; got != c.want {
			t.Errorf("%s: extended = %t, want %t", name, got, c.want)
		}
	}
}

func TestRestartForAMissingSecretWaitsAMinute(t *testing.T) {
	spec := specOf(t, `users: [`+byPassword+`]`)
	missing := file{spec: spec, logins: loginsOf(spec.StaticAuth, nil)}
	edited := missing
	edited.spec = specOf(t, `users: [`+byPassword+`, `+byCertificate+`]`)
	reloadable := missing
	reloadable.system.Controller = "key"

	for name, c := range map[string]struct {
		next    file
		elapsed time.Duration
		want    bool
	}{
		"briefly missing":    {next: missing, elapsed: 58 * time.Second, want: true},
		"still missing":      {next: missing, elapsed: time.Minute},
		"with another edit":  {next: edited},
		"with a system user": {next: reloadable},
		"another password":   {next: file{spec: spec, logins: logins{byUser: map[string]string{"u": "new"}}}},
	} {
		clock := clocktesting.NewFakePassiveClock(time.Unix(1e9, 0))
		record := revisions{"r": grantOf(spec, "old")}
		record.awaitsSecret("r", c.next, clock.Now())
		clock.SetTime(clock.Now().Add(c.elapsed))

		if got := record.awaitsSecret("r", c.next, clock.Now()); got != c.want {
			t.Errorf("%s: waits = %t, want %t", name, got, c.want)
		}
	}
}
