package accounts

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/nats-io/nkeys"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// onlyVarz is a server whose JetStream report is too large.
type onlyVarz struct{}

func (onlyVarz) Varz(context.Context, string) (varz monitorapi.Varz, _ error) {
	varz.Name = "q-0"
	varz.ID = "ID"
	varz.Metadata = map[string]string{settled.AccountsRevisionKey: "r"}
	return varz, nil
}

func (onlyVarz) Jsz(context.Context, string, int, int) (monitorapi.Jsz, error) {
	return monitorapi.Jsz{}, monitorapi.ErrTooLarge
}

// running returns a dry run for a standalone server that has loaded the accounts, with the password old for the user u.
// The Secret s now has the given password, and the key new.
func running(t *testing.T, accounts, password string) (step.Env, observe.Snapshot) {
	t.Helper()
	cluster := &v1beta1.NatsCluster{Spec: specOf(t, "accounts: ["+accounts+"]")}
	cluster.Name = "q"
	cluster.UID = "uid"
	cluster.Status.NeverReady = new(false)
	pair, _ := nkeys.CreateUser()
	seed, _ := pair.Seed()
	key, _ := pair.PublicKey()

	f := file{
		spec: cluster.Spec, logins: logins{byUser: map[string]string{"u": "old"}},
		system: render.SystemUsers{Controller: key, Balancer: key},
	}
	applied, _ := json.Marshal(cluster.Spec.StaticAuth)
	live := fake.NewClientBuilder()

	for name, data := range map[string]map[string][]byte{
		"s":             {"u": []byte(password), "new": []byte("new")},
		"q-system-user": {render.KeySeed: seed}, "q-balancer-user": {render.KeySeed: seed},
		"q-accounts": {
			render.AccountsKey: f.encode("r"), keyRevision: []byte("r"), keyJetStream: f.jetStream(), keyApplied: applied,
		},
	} {
		owner := metav1.NewControllerRef(cluster, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster))
		live.WithObjects(&corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: name, OwnerReferences: []metav1.OwnerReference{*owner}}, Data: data,
		})
	}

	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1beta1.AnnotationSystemUser: key}},
		Spec: corev1.PodSpec{Volumes: []corev1.Volume{{
			Name: "accounts", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "q-accounts"}},
		}}},
		Status: corev1.PodStatus{
			PodIP: "127.0.0.1", Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{
				{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
			},
		},
	}

	env := step.Env{
		Live: live.Build(), Applier: &apply.Applier{}, DryRun: true, Clock: clock.RealClock{},
		NATS: &observe.Observer{Cluster: cluster, Monitor: onlyVarz{}},
	}

	return env, observe.Snapshot{
		Cluster: cluster, Servers: fact.Known(observe.Servers{{Name: "q-0", StatefulSet: &appsv1.StatefulSet{}, Pod: pod}}),
		Settled: settled.Verdict{Servers: map[string]settled.ServerFacts{"q-0": {
			AccountsRevision: "r", File: settled.Store{Limit: 1024}, Streams: []settled.StoredStream{{Account: "A", Name: "S"}},
		}}},
	}
}

// run reviews and applies the spec, as the controller does if nothing else blocks it.
func run(t *testing.T, env step.Env, snap observe.Snapshot) (Result, outcome.Outcome) {
	t.Helper()
	edit, out := Review(t.Context(), env, snap)
	if out.Stops() {
		edit = Edit{}
	}
	result, err := Apply(t.Context(), env, snap, edit)
	if err != nil {
		t.Fatal(err)
	}
	return result, out
}

func TestRun(t *testing.T) {
	limited := func(limit int) string { return fmt.Sprintf(`{name: A, jetstream: {maxFileStore: %d}}, `, limit) }
	user := func(key string) string {
		return `{name: B, users: [{name: u, passwordSecretRef: {name: s, key: ` + key + `}}]}`
	}
	same := limited(512) + user("u")
	invalid := `, {name: $SYS, jetstream: {}}`
	noReport := func(s *observe.Snapshot) { s.Settled.Servers = nil }

	planned := func(s *observe.Snapshot) {
		s.Cluster.Spec.JetStream.Limits.MaxFileStore = new(resource.MustParse("4Ki"))
	}
	configured := func(limit int) func(*observe.Snapshot) {
		return func(s *observe.Snapshot) {
			planned(s)
			process := s.Settled.Servers["q-0"]
			process.File.Limit = 4096
			s.Settled.Servers["q-0"] = process
			s.Known()[0].ConfigMap = &corev1.ConfigMap{Data: map[string]string{
				render.ConfigKey: fmt.Sprintf(`{"jetstream": {"max_file_store": %d}}`, limit),
			}}
		}
	}

	for name, c := range map[string]struct {
		accounts, password string
		change             func(*observe.Snapshot)
		reloads            bool
		reason             string
	}{
		"unchanged":                     {accounts: same, password: "old", reloads: false},
		"new password":                  {accounts: same, password: "new", reloads: true},
		"no JetStream report":           {accounts: same, password: "old", change: noReport, reloads: false},
		"no JetStream report, password": {accounts: same, password: "new", change: noReport, reloads: true},
		"JetStream retained": {
			accounts: `{name: A}, ` + user("u"),
			password: "old",
			reloads:  false,
			reason:   v1beta1.ReasonAccountInUse,
		},
		"account retained": {
			accounts: user("u"),
			password: "old",
			reloads:  true,
			reason:   v1beta1.ReasonAccountInUse,
		},
		"retained, new password": {
			accounts: user("u"),
			password: "new",
			reloads:  true,
			reason:   v1beta1.ReasonAccountInUse,
		},
		"retained, deleted password": {accounts: user("u"), reloads: true, reason: v1beta1.ReasonAccountInUse},
		"retained, other key": {
			accounts: user("new"),
			password: "old",
			reloads:  true,
			reason:   v1beta1.ReasonAccountInUse,
		},
		"invalid": {
			accounts: same + invalid,
			password: "old",
			reloads:  false,
			reason:   v1beta1.ReasonInvalidSpec,
		},
		"invalid, new password": {
			accounts: same + invalid,
			password: "new",
			reloads:  true,
			reason:   v1beta1.ReasonInvalidSpec,
		},
		"limit that the server has": {accounts: limited(1024) + user("u"), password: "old", reloads: true},
		"limit that the server will have": {
			accounts: limited(2048) + user("u"),
			password: "old",
			change:   planned,
			reloads:  false,
		},
		"limit that a restart would lose": {
			accounts: limited(2048) + user("u"),
			password: "old",
			change:   configured(1024),
			reloads:  false,
		},
		"limit that the server has gained": {
			accounts: limited(2048) + user("u"),
			password: "old",
			change:   configured(4096),
			reloads:  true,
		},
	} {
		env, snap := running(t, same, c.password)
		snap.Cluster.Spec = specOf(t, "accounts: ["+c.accounts+"]")
		if c.change != nil {
			c.change(&snap)
		}

		result, out := run(t, env, snap)
		w := step.First(append(out.Waits, result.Retention)...)
		if w.Gate.Reason != c.reason || len(result.Pending) > 0 != c.reloads {
			t.Errorf("%s: got %q (%s) and reloads %v, want %q and %t",
				name, w.Gate.Reason, w.Cause, result.Pending, c.reason, c.reloads)
		}
	}
}

func TestRenamedAccountKeepsItsClientsWithItsStreams(t *testing.T) {
	const fields = `, jetstream: {}, users: [{name: u, passwordSecretRef: {name: s, key: u}}]}`
	for name, c := range map[string]struct {
		change func(*observe.Snapshot)
		want   string
	}{
		"streams":   {change: func(*observe.Snapshot) {}, want: "unreachable: A/S"},
		"no report": {change: func(s *observe.Snapshot) { s.Settled.Servers = nil }, want: "does not respond"},
		"no streams": {
			change: func(s *observe.Snapshot) { s.Settled.Servers["q-0"] = settled.ServerFacts{AccountsRevision: "r"} },
			want:   "",
		},
	} {
		env, snap := running(t, `{name: A`+fields, "old")
		snap.Cluster.Spec = specOf(t, `accounts: [{name: typo`+fields+`]`)
		c.change(&snap)

		result, out := run(t, env, snap)

		expect(t, name, step.First(out.Waits...).Cause, c.want)
		if got, want := result.Revision != "r", c.want == ""; got != want {
			t.Errorf("%s: the file changes = %t, want %t", name, got, want)
		}
	}
}

func TestReplacedAccountIsNoRename(t *testing.T) {
	env, snap := running(t, `{name: A, jetstream: {}, users: [`+byPassword+`]}`, "old")
	snap.Cluster.Spec = specOf(t,
		`accounts: [{name: B, jetstream: {}, users: [{name: u, passwordSecretRef: {name: s, key: new}}]}]`)

	result, out := run(t, env, snap)

	if out.Stops() {
		t.Errorf("the edit is blocked: %s", step.First(out.Waits...).Cause)
	}
	expect(t, "retention", result.Retention.Cause, "Account A stays with JetStream")
}

func TestAccountsOnRetainedPVCs(t *testing.T) {
	for name, c := range map[string]struct{ auth, history, want string }{
		"kept": {auth: `accounts: [{name: A, jetstream: {}}]`, history: `{"accounts": ["A"]}`, want: ""},
		"omitted": {
			auth:    `accounts: [{name: B, jetstream: {}}]`,
			history: `{"accounts": ["A", "B"]}`,
			want:    "streams of account A,",
		},
		"no JetStream": {auth: `accounts: [{name: A}]`, history: `{"accounts": ["A"]}`, want: "streams of account A,"},
		"first account": {
			auth:    `accounts: [{name: A, jetstream: {}}]`,
			history: `{"accounts": ["$G"]}`,
			want:    "spec.staticAuth.users",
		},
		"no record": {auth: `users: [{name: u}]`, history: `{}`, want: ""},
		"removed server": {
			auth:    `users: [{name: u}]`,
			history: `{"accounts": ["A"], "removal": {"phase": "Deleting"}}`,
			want:    "",
		},
	} {
		pvc := &corev1.PersistentVolumeClaim{}
		pvc.Annotations = map[string]string{v1beta1.AnnotationHistory: c.history}
		snap := observe.Snapshot{
			Cluster: &v1beta1.NatsCluster{Spec: specOf(t, c.auth)},
			Servers: fact.Known(observe.Servers{{Name: "q-0", PVC: pvc}}),
		}
		got := ""
		if blocker := CheckStranded(snap, render.JetStreamAccounts(snap.Cluster.Spec)); blocker.Blocks() {
			got = wait.Describe(blocker)
		}

		expect(t, name, got, c.want)
	}
}

// RunWithNewPassword lets the external test publish the result of a password change that no server has loaded.
func RunWithNewPassword(t *testing.T) (observe.Snapshot, Result) {
	t.Helper()
	env, snap := running(t, `{name: A, jetstream: {}, users: [{name: u, passwordSecretRef: {name: s, key: u}}]}`, "new")
	result, _ := run(t, env, snap)
	return snap, result
}
