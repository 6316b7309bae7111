package accounts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func specOf(t *testing.T, auth string) v1beta1.NatsClusterSpec {
	t.Helper()
	var spec v1beta1.NatsClusterSpec
	text := "{replicas: 1, jetstream: {limits: {maxFileStore: 1Ki}}, staticAuth: {" + auth + "}}"
	if err := yaml.UnmarshalStrict([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	return spec
}

func expect(t *testing.T, name, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func TestValidate(t *testing.T) {
	const (
		a       = `{name: A, exports: [{type: Stream, subject: "x.*", importers: [B]}]`
		fromA   = `{account: A, type: Stream, subject: x.1}`
		service = `{name: %s, exports: [{type: Service, subject: s}], imports: [{account: %s, type: Service, subject: s}]}`
	)
	importing := func(imports string) string { return a + `}, {name: B, imports: [` + imports + `]}` }

	for accounts, want := range map[string]string{
		importing(fromA): "",
		importing(`{account: A, type: Stream, subject: "x.*", localSubject: "a.*.b"}`): "",
		importing(`{account: A, type: Stream, subject: "x.*", localSubject: a}`):       "wildcards",
		importing(`{account: A, type: Stream, subject: "x.*", localSubject: "*.$2"}`):  "wildcards",
		importing(`{account: A, type: Stream, subject: "x.>"}`):                        "no such Stream export",
		importing(`{account: A, type: Service, subject: x.1}`):                         "no such Service export",
		importing(fromA + "," + fromA):                                                 "twice",
		a + `}, {name: B}, {name: C, imports: [` + fromA + `]}`:                        "no such",
		a + `}`: "undefined account B",
		fmt.Sprintf(service+","+service, "A", "B", "B", "A"):                                 "cycle",
		`{name: A, exports: [{type: Stream, subject: "*.a"}, {type: Stream, subject: a.>}]}`: "overlapping",
		`{name: A, users: [{name: u}]}, {name: B, users: [{name: u}]}`:                       "two accounts",
		`{name: A, users: [{name: u, anonymous: true}, {name: v, anonymous: true}]}`:         "both anonymous",
		`{name: A, users: [{name: u, permissions: {jetstream: {inboxPrefix: "*"}}}]}`:        "user u: permissions.jetstream",
		`{name: $SYS, jetstream: {}}`:                                                        "system account",
		`{name: A, jetstream: {maxFileStore: -1}}`:                                           "storage limit",
	} {
		got := ""
		if err := validate(specOf(t, "accounts: ["+accounts+"]")); err != nil {
			got = err.Error()
		}
		expect(t, accounts, got, want)
	}
}

func TestLogins(t *testing.T) {
	pair, _ := nkeys.CreateUser()
	seed, _ := pair.Seed()
	key, _ := pair.PublicKey()
	got := loginsOf(specOf(t, `users: [
		{name: a, nkeySecretRef: {name: s, key: seed}}, {name: b, nkeySecretRef: {name: s, key: key}},
		{name: c, nkeySecretRef: {name: s, key: word}}, {name: d, passwordSecretRef: {name: s, key: word}},
		{name: e, passwordSecretRef: {name: s, key: blank}}]`).StaticAuth, map[string]map[string][]byte{
		"s": {"seed": seed, "key": []byte(key), "word": []byte("hunter2\n"), "blank": []byte("\n")},
	})

	expect(t, "logins", fmt.Sprint(got.byUser), "map[a:"+key+" b: c: d:hunter2 e:]")
	expect(t, "problems", strings.Join(got.problems, "; "), "Key key of Secret s, for user b, is the NKey of another "+
		"user; Key word of Secret s, for user c, is not a user's public NKey or seed; Key blank of Secret s, for user e")
}

func TestCheckEdit(t *testing.T) {
	const (
		same  = `{name: A, jetstream: {}}, {name: B, jetstream: {}}`
		onlyA = `{name: A, jetstream: {}}`
	)
	silent := func(s *observe.Snapshot) { s.Settled.Servers = nil }
	stuck := func(s *observe.Snapshot) {
		silent(s)
		s.Known()[0].Pod = nil
		s.Known()[0].Cause = "refused"
	}

	for name, c := range map[string]struct {
		accounts string
		change   func(*observe.Snapshot)
		want     string
	}{
		"unchanged":             {accounts: same, want: ""},
		"empty account removed": {accounts: onlyA, want: ""},
		"renamed":               {accounts: `{name: C, jetstream: {}}`, want: "unreachable: A/S"},
		"JetStream removed":     {accounts: `{name: A}`, want: "unreachable: A/S"},
		"limit that fits":       {accounts: `{name: A, jetstream: {maxFileStore: 512, maxMemoryStore: 0}}`, want: ""},
		"limit too low":         {accounts: `{name: A, jetstream: {maxFileStore: 511}}`, want: "512 is reserved for A/S"},
		"too few consumers":     {accounts: `{name: A, jetstream: {maxConsumers: 1}}`, want: "A/S has or allows 2"},
		"more than the server":  {accounts: onlyA + `, {name: B, jetstream: {maxFileStore: 513}}`, want: "would not start"},
		"silent, no loss":       {accounts: same + `, {name: C}`, change: silent, want: ""},
		"silent, removed":       {accounts: onlyA, change: silent, want: "does not respond"},
		"silent, lower limit": {
			accounts: onlyA + `, {name: B, jetstream: {maxConsumers: 9}}`,
			change:   silent,
			want:     "does not respond",
		},
		"stuck, empty account": {accounts: onlyA, change: stuck, want: ""},
		"stuck, last seen":     {accounts: `{name: B, jetstream: {}}`, change: stuck, want: "unreachable: A/S"},
	} {
		cluster := &v1beta1.NatsCluster{Spec: specOf(t, "accounts: ["+c.accounts+"]")}
		cluster.Name = "q"
		cluster.Status.NeverReady = new(false)
		cluster.Status.Servers = []v1beta1.ServerStatus{{Name: "q-0", UnreplicatedStreams: []string{"A/S"}}}

		pod := &corev1.Pod{Status: corev1.PodStatus{
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{
				{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
			},
		}}

		snap := observe.Snapshot{
			Cluster: cluster, Servers: fact.Known(observe.Servers{{Name: "q-0", StatefulSet: &appsv1.StatefulSet{}, Pod: pod}}),
			Settled: settled.Verdict{Servers: map[string]settled.ServerFacts{
				"q-0": {Streams: []settled.StoredStream{{Account: "A", Name: "S", Reserved: 512, Consumers: 2}}},
			}},
		}

		if c.change != nil {
			c.change(&snap)
		}
		got := ""
		if blocker := checkEdit(snap, snap.Cluster.Spec, []byte(`{"A": {}, "B": {}}`), true); blocker.Blocks() {
			got = wait.Describe(blocker)
		}

		expect(t, name, got, c.want)
	}
}

func TestLeavesOfChangedUsers(t *testing.T) {
	spec := specOf(t, `users: [{name: g}], accounts: [
		{name: A, users: [{name: leaf, connectionTypes: [LEAFNODE_WS]}, {name: app, connectionTypes: [STANDARD]}]}]`)
	spec.Leafnodes = &v1beta1.AdvertisedListener{}

	with := func(user, password string) file {
		passwords := map[string]string{"g": "1", "leaf": "1", "app": "1"}
		passwords[user] = password
		return file{spec: spec, logins: logins{byUser: passwords}, system: render.SystemUsers{Controller: "U"}}
	}
	servers := observe.Servers{{Name: "q-0", Pod: &corev1.Pod{}}, {Name: "q-1"}}
	first := leaves{}.next(with("g", "1"), servers)

	for _, c := range []struct{ user, password, want string }{
		{user: "g", password: "1", want: "map[]"},
		{user: "app", password: "2", want: "map[]"},
		{user: "g", password: "2", want: "map[q-0:[$G]]"},
		{user: "leaf", password: "2", want: "map[q-0:[A]]"},
		{user: "leaf", want: "map[q-0:[A]]"},
	} {
		f := with(c.user, c.password)
		expect(t, c.user+c.password, fmt.Sprint(first.next(f, servers).next(f, servers).Stale), c.want)
	}
}

func TestAccountOutlastsItsLeafRemote(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{{
		Name: "accounts", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "q-accounts"}},
	}}}}
	config := &corev1.ConfigMap{Data: map[string]string{
		render.ConfigKey: `{"leafnodes": {"remotes": [{"account": "gone"}, {"account": "A"}, {}]}}`,
	}}
	all := file{
		spec:           specOf(t, `accounts: [{name: A, jetstream: {}}]`),
		remoteAccounts: remoteAccounts(observe.Servers{{Pod: pod, ConfigMap: config}}),
	}.accounts()

	expect(t, "accounts", fmt.Sprint(len(all), all["gone"]), "3 map[users:[]]")
	expect(t, "kept account", fmt.Sprint(all["A"]), "jetstream")
}
