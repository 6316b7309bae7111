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
		"first user":               {before: "", after: one, maps: false, willMap: false, want: ""},
		"first user cannot log in": {before: "", after: one, maps: false, willMap: true, want: "every client"},
		"first user is a leaf node": {
			before:  "",
			after:   strings.Replace(device, "MQTT", "LEAFNODE", 1),
			maps:    false,
			willMap: false,
			want:    "every client",
		},
		"NKey to password": {
			before:  `users: [{name: u, nkeySecretRef: {name: s, key: n}}]`,
			after:   one,
			maps:    true,
			willMap: true,
			want:    "user u",
		},
		"successor lacks its Secret": {
			before:  one,
			after:   strings.Replace(both, "certificate: CN=c", "nkeySecretRef: {name: s}", 1),
			maps:    false,
			willMap: true,
			want:    "user u",
		},
		"first token": {
			before:  "",
			after:   `tokenSecretRef: {name: s, key: u}`,
			maps:    false,
			willMap: false,
			want:    "",
		},
		"only a system user": {
			before:  "",
			after:   onlySystem,
			maps:    false,
			willMap: false,
			want:    "every client",
		},
		"last user removed":              {before: one, after: onlySystem, maps: false, willMap: false, want: ""},
		"passwords stop working":         {before: one, after: one, maps: false, willMap: true, want: "user u"},
		"certificate before the restart": {before: one, after: certified, maps: false, willMap: true, want: "user u"},
		"certificate after the restart":  {before: one, after: certified, maps: true, willMap: true, want: ""},
		"password before the restart":    {before: certified, after: one, maps: true, willMap: false, want: "user u"},
		"a certificate takes over":       {before: one, after: both, maps: false, willMap: true, want: ""},
		"reverted":                       {before: both, after: one, maps: true, willMap: false, want: ""},
		"a password takes over":          {before: both, after: both, maps: true, willMap: false, want: ""},
		"NKeys keep working":             {before: onlySystem, after: onlySystem, maps: false, willMap: true, want: ""},
		"restricted on purpose":          {before: one, after: device, maps: false, willMap: true, want: ""},
		"last usable user removed":       {before: both, after: one, maps: true, willMap: true, want: ""},
		"callout service":                {before: callout, after: callout, maps: false, willMap: true, want: "user u"},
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
		record, _ := json.Marshal(applied)
		expect(t, name, checkAccess(snap, f, record, c.before != "").Cause, c.want)
	}
}

func TestValidateCertificateUsers(t *testing.T) {
	spec := specOf(t, `users: [`+byPassword+`, {name: c, certificate: u}]`)
	expect(t, "no listener", file{spec: spec}.checkCertificateUsers(nil).Cause, "cannot log in")
	expect(t, "same login", fmt.Sprint(validate(spec)), "both log in as u")
}
