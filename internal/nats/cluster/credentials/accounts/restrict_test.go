package accounts

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestRestriction(t *testing.T) {
	const (
		guest   = `{name: u, anonymous: true}`
		token   = `tokenSecretRef: {name: s, key: u}`
		service = `, authCallout: {user: u}`
	)
	global := func(users string) string { return `users: [` + users + `]` }
	with := func(fields string) string {
		return global(`{name: u, passwordSecretRef: {name: s, key: u}, ` + fields + `}`)
	}
	inA := func(users string) string { return `accounts: [{name: A, users: [` + users + `]}]` }
	renamed := func(subject, local string) string {
		return `{account: A, type: Stream, subject: "` + subject + `", localSubject: "` + local + `"}`
	}
	shared := func(exported, imported string) string {
		return `accounts: [{name: A, exports: [` + exported + `]}, {name: B, imports: [` + imported + `]}]`
	}
	export := func(subject string) string { return `{type: Stream, subject: "` + subject + `"}` }
	from := func(subject string) string { return `{account: A, type: Stream, subject: "` + subject + `"}` }
	everything := shared(export("x.>"), from("x.>"))
	trading := func(name string) string {
		return `accounts: [{name: ` + name + `, users: [` + byPassword + `], exports: [` + export("x") + `],
  imports: [{account: B, type: Stream, subject: z}]},
  {name: B, exports: [{type: Stream, subject: z, importers: [` + name + `]}],
  imports: [{account: ` + name + `, type: Stream, subject: x}]}]`
	}

	for name, c := range map[string]struct{ applied, blocked, want string }{
		"unchanged":    {applied: everything, blocked: everything, want: everything},
		"user added":   {applied: inA(""), blocked: inA(byPassword), want: inA("")},
		"user removed": {applied: inA(byPassword + "," + byCertificate), blocked: inA(byPassword), want: inA(byPassword)},
		"user moved": {
			applied: global(byPassword + "," + byCertificate),
			blocked: global(byCertificate) + ", " + inA(byPassword),
			want:    global(byPassword + "," + byCertificate),
		},
		"user moved, with another password": {
			applied: global(byPassword), blocked: inA(`{name: u, passwordSecretRef: {name: other, key: u}}`), want: "",
		},
		"account renamed, and a user added": {
			applied: inA(byPassword),
			blocked: `accounts: [{name: B, users: [` + byPassword + "," + byCertificate + `]}]`,
			want:    inA(byPassword),
		},
		"invalid permissions": {
			applied: with(`permissions: {publish: {allow: [a, b]}}`),
			blocked: with(`permissions: {publish: {allow: [a], deny: [c]}, jetstream: {inboxPrefix: $JS}}`),
			want:    with(`permissions: {publish: {allow: [a, b], deny: [c]}, subscribe: {}}`),
		},
		"user moved to an existing account": {
			applied: global(byPassword) + ", " + inA(""), blocked: inA(byPassword), want: global(byPassword) + ", " + inA(""),
		},
		"one user of a removed account moved": {
			applied: global(byPassword + "," + byCertificate), blocked: inA(byPassword), want: global(byPassword),
		},
		"user leaves the system account": {applied: onlySystem, blocked: inA(byPassword), want: `accounts: [{name: $SYS}]`},
		"first account":                  {applied: global(byPassword), blocked: inA(byPassword), want: global(byPassword)},
		"account renamed":                {applied: trading("A"), blocked: trading("typo"), want: trading("A")},
		"account removed": {
			applied: `accounts: [{name: A, jetstream: {}, users: [` + byPassword + `]}]`,
			blocked: `accounts: [{name: B}]`,
			want:    `accounts: [{name: A, jetstream: {}, maxConnections: -1}]`,
		},
		"account replaced, with another password": {
			applied: inA(byPassword),
			blocked: `accounts: [{name: B, users: [{name: u, passwordSecretRef: {name: other, key: u}}]}]`,
			want:    `accounts: [{name: A, maxConnections: -1}]`,
		},
		"account replaced, with another NKey": {
			applied: inA(`{name: u, nkeySecretRef: {name: s, key: a}}`),
			blocked: `accounts: [{name: B, users: [{name: u, nkeySecretRef: {name: s, key: b}}]}]`,
			want:    `accounts: [{name: A, maxConnections: -1}]`,
		},
		"account replaced, with another certificate": {
			applied: inA(byCertificate),
			blocked: `accounts: [{name: B, users: [{name: c, certificate: CN=other}]}]`,
			want:    `accounts: [{name: A, maxConnections: -1}]`,
		},
		"system account removed": {applied: onlySystem, blocked: inA(""), want: `accounts: [{name: $SYS}]`},
		"anonymous user removed": {applied: global(guest), blocked: global(byCertificate), want: ""},
		"anonymous gets password": {
			applied: global(guest),
			blocked: global(byPassword),
			want:    with(`connectionTypes: [STANDARD, WEBSOCKET, MQTT, MQTT_WS]`),
		},
		"user becomes anonymous": {
			applied: global(byPassword),
			blocked: global(guest),
			want:    with(`connectionTypes: [MQTT, MQTT_WS, STANDARD, WEBSOCKET]`),
		},
		"NKey to password": {
			applied: global(`{name: u, nkeySecretRef: {name: s, key: n}}`),
			blocked: global(byPassword),
			want:    global(byPassword),
		},
		"login that no listener accepts": {
			applied: global(byPassword), blocked: global(`{name: u, certificate: CN=u}`), want: global(byPassword),
		},
		"login of another user": {
			applied: global(byPassword + "," + byCertificate),
			blocked: global(byPassword + `, {name: c, certificate: u}`),
			want:    global(byPassword),
		},
		"token replaced by users": {applied: token, blocked: global(byPassword), want: ""},
		"users replaced by token": {applied: global(byPassword), blocked: token, want: ""},
		"fewer connection types": {
			applied: with(`connectionTypes: [STANDARD, MQTT]`),
			blocked: with(`connectionTypes: [MQTT, WEBSOCKET]`),
			want:    with(`connectionTypes: [MQTT]`),
		},
		"other connection type": {
			applied: with(`connectionTypes: [STANDARD]`), blocked: with(`connectionTypes: [MQTT]`), want: "",
		},
		"permissions changed": {
			applied: with(`permissions: {publish: {allow: [a.>, b]}, subscribe: {deny: [c]}}`),
			blocked: with(`permissions: {publish: {allow: [a.x, new]}, subscribe: {deny: [d]}}`),
			want:    with(`permissions: {publish: {allow: [a.x]}, subscribe: {deny: [c, d]}}`),
		},
		"no subject in common": {
			applied: with(`permissions: {publish: {allow: [a]}}`),
			blocked: with(`permissions: {publish: {allow: [b]}}`),
			want:    with(`permissions: {publish: {deny: [">"]}, subscribe: {}}`),
		},
		"only responses": {
			applied: global(byPassword),
			blocked: with(`permissions: {allowResponses: true}`),
			want:    with(`permissions: {allowResponses: true, publish: {deny: [">"]}, subscribe: {}}`),
		},
		"import removed":  {applied: everything, blocked: shared(export("x.>"), ""), want: shared(export("x.>"), "")},
		"export removed":  {applied: everything, blocked: shared("", from("x.>")), want: shared(export("x.>"), "")},
		"import mistyped": {applied: everything, blocked: shared(export("x.>"), from("z.>")), want: everything},
		"importer mistyped": {
			applied: everything,
			blocked: shared(`{type: Stream, subject: "x.>", importers: [Bb]}`, from("x.>")),
			want:    everything,
		},
		"import mistyped, export removed": {
			applied: everything, blocked: shared("", from("z.>")), want: shared(export("x.>"), ""),
		},
		"import widened": {applied: everything, blocked: shared(export(">"), from(">")), want: everything},
		"import narrowed": {
			applied: everything, blocked: shared(export("x.1"), from("x.1")), want: shared(export("x.>"), from("x.1")),
		},
		"only the export narrowed": {
			applied: everything, blocked: shared(export("x.1"), from("x.>")), want: shared(export("x.>"), from("x.1")),
		},
		"only the export narrowed, under a local name": {
			applied: shared(export("x.>"), renamed("x.>", "y.>")),
			blocked: shared(export("x.1.>"), renamed("x.>", "y.>")),
			want:    shared(export("x.>"), renamed("x.1.>", "y.1.>")),
		},
		"export split into overlapping parts": {
			applied: everything,
			blocked: shared(export("x.eu.1")+","+export("x.eu.>")+","+export("x.*.new"), from("x.>")),
			want:    shared(export("x.>"), from("x.eu.>")),
		},
		"import moved in part": {
			applied: everything, blocked: shared(export(">"), from("*.1")), want: shared(export("x.>"), from("x.1")),
		},
		"narrowed import is invalid": {
			applied: everything,
			blocked: shared(export("x.>"), `{account: A, type: Stream, subject: "x.*", localSubject: "z"}`),
			want:    shared(export("x.>"), ""),
		},
		"callout removed": {applied: inA(byPassword) + service, blocked: inA(byPassword), want: inA(byPassword)},
		"callout service moved": {
			applied: global(byPassword) + service, blocked: inA(byPassword) + service, want: global(byPassword) + service,
		},
	} {
		r := restriction{spec: specOf(t, c.blocked), mapped: [][]v1beta1.ConnectionType{nil}}

		got := r.apply(specOf(t, c.applied).StaticAuth)

		if diff := cmp.Diff(specOf(t, c.want).StaticAuth, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}

func TestRetain(t *testing.T) {
	for name, c := range map[string]struct {
		silent bool
		want   []string
	}{
		"every server reports": {want: []string{"A"}},
		"a server is silent":   {silent: true, want: []string{"A", "EMPTY"}},
	} {
		_, snap := running(t, `{name: B, jetstream: {}}`, "")
		if c.silent {
			snap.Settled.Servers = nil
		}

		retained, reason := retain(snap, []byte(`{"A": {"maxStreams": 2}, "B": {}, "EMPTY": {}}`))

		if got := slices.Sorted(maps.Keys(retained)); !slices.Equal(got, c.want) {
			t.Errorf("%s: retained = %v, want %v", name, got, c.want)
		}
		if got := retained["A"].MaxStreams; got != 2 {
			t.Errorf("%s: maxStreams = %d, want 2", name, got)
		}
		if got := reason.Gate.NeedsUser(); got == c.silent {
			t.Errorf("%s: needs the user = %t, want %t", name, got, !c.silent)
		}
	}
}

func TestRunningServerKeepsItsAnonymousUser(t *testing.T) {
	for name, c := range map[string]struct {
		running, users, want string
		// definitions is how often the file for the running server defines the user old.
		definitions int
	}{
		"added":           {running: "", users: `{name: new, anonymous: true}`, want: "", definitions: 0},
		"renamed":         {running: "old", users: `{name: new, anonymous: true}`, want: "old", definitions: 1},
		"removed":         {running: "old", users: byPassword, want: "old", definitions: 1},
		"gets a password": {running: "old", users: `{name: old, passwordSecretRef: {name: s}}`, want: "old", definitions: 1},
	} {
		f := file{
			spec: specOf(t, `users: [`+c.users+`]`), firstAnonymous: &c.running,
			logins: logins{byUser: map[string]string{"old": "secret"}},
		}

		files := f.variants("r", observe.Servers{{Pod: &corev1.Pod{}}})

		running := string(files[render.AccountsKey])
		if got := noAuthUser(running); got != c.want {
			t.Errorf("%s: no_auth_user = %q, want %q", name, got, c.want)
		}
		if got := strings.Count(running, `"user": "old"`); got != c.definitions {
			t.Errorf("%s: definitions = %d, want %d", name, got, c.definitions)
		}
		if strings.Contains(running, "secret") { // a server would log anonymous clients in with it
			t.Errorf("%s: the anonymous user has a password", name)
		}
		restarted := string(files[render.AccountsKeyFor(f.wantedCallout())])
		if got, want := noAuthUser(restarted), anonymousUser(f.spec.StaticAuth); got != want {
			t.Errorf("%s: no_auth_user after the restart = %q, want %q", name, got, want)
		}
	}
}

func noAuthUser(text string) string {
	_, rest, _ := strings.Cut(text, `"no_auth_user": "`)
	name, _, _ := strings.Cut(rest, `"`)
	return name
}
