package accounts

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

const (
	byPassword    = `{name: u, passwordSecretRef: {name: s, key: u}}`
	byCertificate = `{name: c, certificate: CN=c}`
	onlySystem    = `accounts: [{name: $SYS, users: [{name: admin, nkeySecretRef: {name: s, key: n}}]}]`
)

func TestCheckAccess(t *testing.T) {
	const one, both = `users: [` + byPassword + `]`, `users: [` + byPassword + `, ` + byCertificate + `]`
	for name, c := range map[string]struct {
		before, after string
		mapUsers      bool
		want          string
	}{
		"first user":               {"", one, false, ""},
		"first token":              {"", `tokenSecretRef: {name: s, key: u}`, false, ""},
		"only a system user":       {"", onlySystem, false, "every client"},
		"last user removed":        {one, onlySystem, false, ""},
		"passwords stop working":   {one, one, true, "user u"},
		"a certificate takes over": {one, both, true, ""},
		"NKeys keep working":       {onlySystem, onlySystem, true, ""},
		"no listener for the user": {one, `users: [{name: u, connectionTypes: [MQTT]}]`, false, "user u"},
		"last usable user removed": {both, `users: [` + byCertificate + `]`, false, ""},
	} {
		_, snap := running(t, "", "")
		var record []byte
		if c.before != "" {
			record, _ = json.Marshal(accessOf(specOf(t, c.before)))
		}
		f := file{spec: specOf(t, c.after)}
		f.spec.TLS = &v1beta1.ListenerTLS{ClientAuth: v1beta1.ClientAuth{MapUsers: &c.mapUsers}}
		expect(t, name, checkAccess(snap, f, record, c.before != "").Cause, c.want)
	}
}

func TestBlockedEditStillRemovesUsers(t *testing.T) {
	inA := func(users string) string { return `accounts: [{name: A, users: [` + users + `]}]` }
	for wanted, want := range map[string]string{
		inA(byPassword + "," + byCertificate): `"s" "CN=c"`,
		inA(byPassword):                       `"s" ""`,
		inA(byCertificate):                    `"" "CN=c"`,
		inA(`{name: c, certificate: CN=d}`):   `"" ""`,
		`accounts: [{name: B}]`:               `"s" "CN=c"`,
	} {
		applied := specOf(t, inA(byPassword+","+byCertificate)).StaticAuth
		useSecretsOf(specOf(t, wanted).StaticAuth, applied)
		users := applied.Accounts[0].Users
		expect(t, wanted, fmt.Sprintf("%q %q", users[0].PasswordSecretRef.Name, users[1].Certificate), want)
	}
}

func TestValidateCertificateUsers(t *testing.T) {
	spec := specOf(t, `users: [`+byPassword+`, {name: c, certificate: u}]`)
	expect(t, "no listener", fmt.Sprint(validate(spec)), "mapUsers")
	spec.TLS = &v1beta1.ListenerTLS{ClientAuth: v1beta1.ClientAuth{MapUsers: new(true)}}
	expect(t, "same login", fmt.Sprint(validate(spec)), "both log in as u")
}
