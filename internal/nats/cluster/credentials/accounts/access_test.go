package accounts

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

const (
	byPassword    = `{name: u, passwordSecretRef: {name: s, key: u}}`
	byCertificate = `{name: c, certificate: CN=c}`
	onlySystem    = `accounts: [{name: $SYS, users: [{name: admin, nkeySecretRef: {name: s, key: n}}]}]`
)

func TestCheckAccess(t *testing.T) {
	const (
		one, both = `users: [` + byPassword + `]`, `users: [` + byPassword + `, ` + byCertificate + `]`
		certified = `users: [{name: u, certificate: CN=u}]`
		device    = `users: [{name: u, passwordSecretRef: {name: s, key: u}, connectionTypes: [MQTT]}]`
		callout   = both + `, authCallout: {user: u}`
	)
	for name, c := range map[string]struct {
		before, after string
		maps, willMap bool
		want          string
	}{
		"first user":               {"", one, false, false, ""},
		"first user cannot log in": {"", one, false, true, "every client"},
		"first user is a leaf node": {
			"", strings.Replace(device, "MQTT", "LEAFNODE", 1), false, false, "every client",
		},
		"NKey to password": {`users: [{name: u, nkeySecretRef: {name: s, key: n}}]`, one, true, true, "user u"},
		"successor lacks its Secret": {
			one, strings.Replace(both, "certificate: CN=c", "nkeySecretRef: {name: s}", 1), false, true, "user u",
		},
		"first token":                    {"", `tokenSecretRef: {name: s, key: u}`, false, false, ""},
		"only a system user":             {"", onlySystem, false, false, "every client"},
		"last user removed":              {one, onlySystem, false, false, ""},
		"passwords stop working":         {one, one, false, true, "user u"},
		"certificate before the restart": {one, certified, false, true, "user u"},
		"certificate after the restart":  {one, certified, true, true, ""},
		"password before the restart":    {certified, one, true, false, "user u"},
		"a certificate takes over":       {one, both, false, true, ""},
		"reverted":                       {both, one, true, false, ""},
		"a password takes over":          {both, both, true, false, ""},
		"NKeys keep working":             {onlySystem, onlySystem, false, true, ""},
		"restricted on purpose":          {one, device, false, true, ""},
		"last usable user removed":       {both, one, true, true, ""},
		"callout service":                {callout, callout, false, true, "user u"},
	} {
		_, snap := running(t, "", "")
		snap.Known()[0].ConfigMap = new(corev1.ConfigMap)
		if c.maps {
			snap.Known()[0].ConfigMap.Data = map[string]string{render.ConfigKey: `{"mapUsers_STANDARD": "STANDARD"}`}
		}
		applied := specOf(t, c.before).StaticAuth
		f := file{spec: specOf(t, c.after), logins: logins{byUser: map[string]string{"u": "password"}}}
		f.spec.TLS = &v1beta1.ListenerTLS{ClientAuth: v1beta1.ClientAuth{MapUsers: &c.willMap}}
		f.spec.Leafnodes = &v1beta1.AdvertisedListener{} // it accepts passwords, but no applications
		for range 2 {                                    // what applies while the edit is blocked must not unblock it
			record, _ := json.Marshal(applied)
			expect(t, name, checkAccess(snap, f, record, c.before != "").Cause, c.want)
			useSecretsOf(f.spec.StaticAuth, applied)
		}
	}
}

func TestBlockedEditStillRemovesUsers(t *testing.T) {
	inA := func(users string) string { return `accounts: [{name: A, users: [` + users + `]}]` }
	for wanted, want := range map[string]string{
		inA(byPassword + "," + byCertificate):           `"s" "CN=c"`,
		inA(byPassword):                                 `"s" ""`,
		inA(byCertificate):                              `"" "CN=c"`,
		inA(`{name: c, certificate: CN=d}`):             `"" "CN=d"`,
		inA(byPassword + `, {name: c, certificate: u}`): `"s" ""`,
		`accounts: [{name: B}]`:                         `"s" "CN=c"`,
	} {
		applied := specOf(t, inA(byPassword+","+byCertificate)).StaticAuth
		useSecretsOf(specOf(t, wanted).StaticAuth, applied)
		users := applied.Accounts[0].Users
		expect(t, wanted, fmt.Sprintf("%q %q", users[0].PasswordSecretRef.Name, users[1].Certificate), want)
	}
}

func TestValidateCertificateUsers(t *testing.T) {
	spec := specOf(t, `users: [`+byPassword+`, {name: c, certificate: u}]`)
	expect(t, "no listener", file{spec: spec}.checkCertificateUsers(nil).Cause, "cannot log in")
	expect(t, "same login", fmt.Sprint(validate(spec)), "both log in as u")
}
