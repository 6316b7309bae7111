//go:build integration

package natscluster

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// closed is a MonitorAPI that always fails. With system credentials the controller must not depend on it.
type closed struct{}

var errClosed = errors.New("the monitoring port is closed")

func (closed) Varz(context.Context, string) (monitorapi.Varz, error) {
	return monitorapi.Varz{}, errClosed
}
func (closed) Jsz(context.Context, string, int, int) (monitorapi.Jsz, error) {
	return monitorapi.Jsz{}, errClosed
}

// trusting adds a trustRef to "main" and system credentials to the cluster.
func trusting(cluster *v1beta1.NatsCluster) *v1beta1.NatsCluster {
	cluster.Spec.Auth = &v1beta1.Auth{
		TrustRef: natsv1beta1.ObjectReference{Name: "main"},
		SystemCredentials: &natsv1beta1.Credentials{SecretKeyRef: natsv1beta1.CredentialsSecretKey{
			Name: "system", Key: "user.creds",
		}},
	}
	return cluster
}

func trust(operator *testjwt.Operator) *natsv1beta1.NatsOperatorTrust {
	return &natsv1beta1.NatsOperatorTrust{
		ObjectMeta: metav1.ObjectMeta{Name: "main"}, Spec: natsv1beta1.NatsOperatorTrustSpec{
			OperatorJWT: operator.JWT, SystemAccountJWT: operator.System.JWT,
		},
	}
}

func credentials(operator *testjwt.Operator) *corev1.Secret {
	secret := secretNamed("system")
	secret.Data = map[string][]byte{"user.creds": operator.System.User("controller", testjwt.ClusterController())}
	return secret
}

// startTrusting starts three servers in operator mode that the controller can query only over $SYS.
func startTrusting(t *testing.T) (*lab, *testjwt.Operator) {
	t.Helper()
	l := newLab(t)
	l.startKubelet()
	l.stopControllers = l.startController(controllerOptions{monitor: closed{}})
	operator := testjwt.NewOperator("main")
	l.Add(trust(operator), credentials(operator), trusting(withJetStream("demo", 3)))

	l.untilSteady("demo")
	l.untilMeshed("demo-0", "demo-1", "demo-2")
	return l, operator
}

// config returns the parsed configuration in a server's ConfigMap.
func (l *lab) config(server string) map[string]any {
	l.Helper()
	var out map[string]any
	text := env.Get(l, server+"-config", &corev1.ConfigMap{}).Data["nats.conf"]
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		l.Fatal(err)
	}
	return out
}

// edit changes an object, as a user would.
func (l *lab) edit(object client.Object, how func(client.Object)) {
	l.Helper()
	l.editAs("kubectl-edit", object, how)
}

// editAs is like edit, with the given field manager.
func (l *lab) editAs(tool string, object client.Object, how func(client.Object)) {
	l.Helper()
	before := object.DeepCopyObject().(client.Object)
	how(object)
	if err := l.Client.Patch(l.Context(), object, client.MergeFrom(before), client.FieldOwner(tool)); err != nil {
		l.Fatal(err)
	}
}

// varz reads /varz from a server's monitoring port.
func (l *lab) varz(server string) monitorapi.Varz {
	l.Helper()
	varz, err := monitorapi.Client{}.Varz(l.Context(), "http://"+l.kubelet.Addr(server+"-0")+":8222")
	if err != nil {
		l.Fatal(err)
	}
	return varz
}

// Reloadable changes reach the servers without a restart.
func TestReloads(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startTrusting(t)
	processes := l.processes()
	for _, change := range []struct {
		what string
		how  func(*v1beta1.NatsClusterSpec)
	}{
		{what: "tags", how: func(s *v1beta1.NatsClusterSpec) { s.ServerTags = map[string]string{"disk": "fast"} }},
		{what: "no tags", how: func(s *v1beta1.NatsClusterSpec) { s.ServerTags = nil }},
		{
			what: "a larger store",
			how: func(s *v1beta1.NatsClusterSpec) {
				s.JetStream.Limits.MaxFileStore = new(resource.MustParse("30Gi"))
			},
		},
	} {
		l.change("demo", change.how)
		cluster := l.untilSteady("demo")
		if got := l.processes(); !cmp.Equal(processes, got) {
			t.Fatalf("%s: %v before, %v after; want the same processes", change.what, processes, got)
		}
		if cluster.Status.Config.AppliedBy != v1beta1.ApplyReload || cluster.Status.Rollout != nil {
			t.Errorf("%s: %+v, rollout %+v", change.what, cluster.Status.Config, cluster.Status.Rollout)
		}
		for _, server := range []string{"demo-0", "demo-1", "demo-2"} {
			if got := l.varz(server).Metadata["config_revision"]; got != cluster.Status.Config.Revision {
				t.Errorf("%s: %s runs %s, want %s", change.what, server, got, cluster.Status.Config.Revision)
			}
		}
	}

	if steps := l.steps("demo"); len(steps) != 0 {
		t.Errorf("steps %v", steps)
	}

	// A restart-only change still restarts servers that have reloaded before.
	from := l.mark()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.JetStream.Limits.MaxFileStore = new(resource.MustParse("20Gi"))
	})
	cluster := l.untilSteady("demo")

	l.oneAtATime(from)
	l.expectAllRestarted(processes)

	got := cluster.Status.Config
	if got.AppliedBy != v1beta1.ApplyRestart {
		t.Errorf("got.AppliedBy = %q, want %q", got.AppliedBy, v1beta1.ApplyRestart)
	}
	if got.RestartReason != "jetstream.max_file_store is restart-only" {
		t.Errorf("got.RestartReason = %q, want %q", got.RestartReason, "jetstream.max_file_store is restart-only")
	}
}

// TestScaleUpByReload adds a server, and the others learn the route to it without a restart.
func TestScaleUpByReload(t *testing.T) {
	t.Parallel()
	l, _ := startTrusting(t)
	before := l.processes()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Replicas = 4 })
	l.untilSteady("demo")

	after := l.processes()
	for server, process := range before {
		if after[server] != process {
			t.Errorf("%s was restarted", server)
		}
	}
	if len(after) != 4 {
		t.Errorf("processes %v", after)
	}
}

// A formerly standalone server has no routes to the new servers and must be queried directly.
func TestScaleUpFromOne(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.startKubelet()
	l.stopControllers = l.startController(controllerOptions{monitor: closed{}})
	operator := testjwt.NewOperator("main")
	l.Add(trust(operator), credentials(operator), trusting(plain("relay", 1)))

	l.untilSteady("relay")
	from := l.mark()
	l.change("relay", func(s *v1beta1.NatsClusterSpec) { s.Replicas = 3 })
	l.untilSteady("relay")
	if diff := cmp.Diff([]string{"relay-0"}, l.stops(from)); diff != "" {
		t.Error(diff)
	}
	l.untilMeshed("relay-0", "relay-1", "relay-2")
}

// A new system account JWT restarts nothing. A new operator JWT restarts every server.
func TestTrustChanges(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, operator := startTrusting(t)
	before := l.processes()
	account := operator.Account("orders", testjwt.WithJetStream())
	system, err := nats.Connect(l.clientURL("demo-0"), nats.UserCredentialBytes(operator.System.User("test")))
	if err != nil {
		t.Fatal(err)
	}
	defer system.Close()
	if err := testjwt.Push(t.Context(), system, 3, account); err != nil {
		t.Fatal(err)
	}

	// A new JWT of the system account.
	operator.System = operator.Resign(operator.System, nil)
	l.edit(env.Get(l, "main", &natsv1beta1.NatsOperatorTrust{}), func(o client.Object) {
		o.(*natsv1beta1.NatsOperatorTrust).Spec.SystemAccountJWT = operator.System.JWT
	})

	l.Eventually(func() any {
		return l.config("demo-2")["resolver_preload"].(map[string]any)[operator.System.Key]
	}).Should(gomega.Equal(operator.System.JWT))
	l.untilSteady("demo")
	if got := l.processes(); !cmp.Equal(before, got) {
		t.Fatalf("a new JWT of the system account restarted servers: %v before, %v after", before, got)
	}

	// Another signing key of the operator.
	from := l.mark()
	operator.Sign("main", testjwt.NewOperator("signer").Key)

	l.edit(env.Get(l, "main", &natsv1beta1.NatsOperatorTrust{}), func(o client.Object) {
		o.(*natsv1beta1.NatsOperatorTrust).Spec.OperatorJWT = operator.JWT
	})
	l.Eventually(func() any { return l.config("demo-0")["operator"] }).Should(gomega.Equal(operator.JWT))

	cluster := l.untilSteady("demo")
	l.oneAtATime(from)
	l.expectAllRestarted(before)
	if got := cluster.Status.Config.RestartReason; got != "operator is restart-only" {
		t.Errorf("restartReason %q", got)
	}

	// The accounts that were pushed are still known.
	user, err := nats.Connect(l.clientURL("demo-0", "demo-1", "demo-2"), nats.UserCredentialBytes(account.User("test")))
	if err != nil {
		t.Fatal("a user of an account that was pushed before the restarts:", err)
	}

	user.Close()
	if _, err := nats.Connect(l.clientURL("demo-0")); err == nil ||
		!strings.Contains(strings.ToLower(err.Error()), "authorization") {
		t.Errorf("connecting without credentials: %v", err)
	}
}

// Without a PVC a restarted server loses the pushed accounts and must sync them before the next restart. No client
// connects meanwhile, because that would also fetch the account.
func TestAccountsOutliveRestarts(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.startKubelet()
	l.startController(controllerOptions{monitor: closed{}})
	operator := testjwt.NewOperator("main")
	cluster := trusting(withJetStream("demo", 3))
	cluster.Spec.JetStream = nil

	l.Add(trust(operator), credentials(operator), cluster)
	l.untilSteady("demo")
	l.untilMeshed("demo-0", "demo-1", "demo-2")

	account := operator.Account("orders", nil)
	system, err := nats.Connect(l.clientURL("demo-0"), nats.UserCredentialBytes(operator.System.User("test")))
	if err != nil {
		t.Fatal(err)
	}
	defer system.Close()
	if err := testjwt.Push(t.Context(), system, 3, account); err != nil {
		t.Fatal(err)
	}
	before := l.processes()
	from := l.mark()

	l.change("demo", moreMemory)
	l.untilSteady("demo")
	l.expectAllRestarted(before)

	var started time.Time
	for _, event := range l.since(from) {
		switch ran := event.Time.Sub(started); {
		case event.Kind == kubelet.Started:
			started = event.Time
		case event.Kind == kubelet.Stopping && !started.IsZero() && ran < 20*time.Second:
			t.Errorf("%s was stopped %s after the start of the one before", event.Server, ran)
		}
	}

	user, err := nats.Connect(l.clientURL("demo-0", "demo-1", "demo-2"), nats.UserCredentialBytes(account.User("test")))
	if err != nil {
		t.Fatal("a user of an account that was pushed before the restarts:", err)
	}
	user.Close()
}

// Nothing is written until the trust is valid and a grant permits the reference.
func TestInvalidTrustBlocks(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	elsewhere := l.Env.Namespace(t)
	l.startController(controllerOptions{also: elsewhere, monitor: closed{}})
	operator := testjwt.NewOperator("main")
	other := testjwt.NewOperator("other")

	cluster := trusting(withJetStream("demo", 3))
	cluster.Spec.Auth.TrustRef.Namespace = elsewhere
	l.Add(credentials(operator), cluster)

	blocked := func(why, cause string) {
		t.Helper()
		l.until("demo", why, blockedBy(why, cause))

		var configs corev1.ConfigMapList
		if err := l.Client.List(t.Context(), &configs, client.InNamespace(l.Namespace),
			client.MatchingLabels{v1beta1.LabelCluster: "demo"}); err != nil {
			t.Fatal(err)
		}
		if len(configs.Items) != 0 {
			t.Errorf("%s: %d ConfigMaps were written", why, len(configs.Items))
		}
	}

	put := func(object client.Object) {
		t.Helper()
		object.SetNamespace(elsewhere)
		if err := l.Client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}

	blocked(v1beta1.ReasonReferenceNotPermitted, "NatsReferenceGrant")
	grant := &natsv1beta1.NatsReferenceGrant{
		ObjectMeta: metav1.ObjectMeta{Name: "apps"}, Spec: natsv1beta1.NatsReferenceGrantSpec{
			From: []natsv1beta1.ReferenceGrantFrom{
				{Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: l.Namespace},
			},
			To: []natsv1beta1.ReferenceGrantTo{
				{Group: natsv1beta1.GroupVersion.Group, Kind: natsv1beta1.KindNatsOperatorTrust, Name: "main"},
			},
		},
	}

	put(grant.DeepCopy())
	blocked(v1beta1.ReasonReferenceNotFound, "/main does not exist")
	mixed := trust(operator)
	mixed.Spec.SystemAccountJWT = other.System.JWT
	put(mixed)
	blocked(v1beta1.ReasonInvalidReference, "its systemAccountJWT is not signed")
	reference := mixed
	l.edit(reference, func(o client.Object) {
		o.(*natsv1beta1.NatsOperatorTrust).Spec = natsv1beta1.NatsOperatorTrustSpec{
			OperatorRef: natsv1beta1.ObjectReference{Name: "main"},
		}
	})
	blocked(v1beta1.ReasonReferenceNotReady, "waits for NatsOperator main")

	l.edit(reference, func(o client.Object) {
		o.(*natsv1beta1.NatsOperatorTrust).Spec = trust(operator).Spec
	})
	l.untilSteady("demo")

	// A revoked grant or a different system account leaves the running servers unchanged.
	before := l.processes()
	l.edit(reference, func(o client.Object) { o.(*natsv1beta1.NatsOperatorTrust).Spec = trust(other).Spec })
	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))

	grant.Namespace = elsewhere
	l.delete(grant)
	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonReferenceNotPermitted))

	l.change("demo", moreMemory)
	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonReferenceNotPermitted))
	if got := l.processes(); !cmp.Equal(before, got) {
		t.Errorf("servers were restarted: %v before, %v after", before, got)
	}
	if got := l.config("demo-0")["system_account"]; got != operator.System.Key {
		t.Errorf("system account %v, want the first", got)
	}
}

// Without its credentials Secret the controller cannot observe the servers, which blocks the rollout.
func TestMissingCredentialsBlockRollout(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, operator := startTrusting(t)
	before := l.processes()
	l.delete(env.Get(l, "system", &corev1.Secret{}))
	l.change("demo", moreMemory)
	l.until("demo", "unknown", func(c *v1beta1.NatsCluster) bool {
		return condition(c, v1beta1.ConditionSettled).Status == metav1.ConditionUnknown && c.Status.Rollout != nil &&
			c.Status.Rollout.Gate != nil
	})
	if message := condition(l.cluster("demo"), v1beta1.ConditionSettled).Message; !strings.Contains(message,
		"Secret system does not exist") {
		t.Errorf("message %q", message)
	}
	if got := l.processes(); !cmp.Equal(before, got) {
		t.Fatalf("servers were restarted: %v before, %v after", before, got)
	}

	from := l.mark()
	l.Add(credentials(operator))
	l.untilSteady("demo")

	l.oneAtATime(from)
	l.expectAllRestarted(before)
}

// Retained PVCs record their system account. Servers with a different one would delete every stream and must not start.
func TestRecreateWithOtherSystemAccountIsBlocked(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.startKubelet()
	l.startController(controllerOptions{monitor: closed{}})
	operator := testjwt.NewOperator("main")
	l.Add(trust(operator), credentials(operator), trusting(withJetStream("demo", 3)))

	l.untilSteady("demo")
	l.delete(l.cluster("demo"))
	var claim corev1.PersistentVolumeClaim // a StatefulSet reuses it by name, even without labels
	l.Expect(l.Client.Get(t.Context(), l.Key("data-demo-0-0"), &claim)).
		To(gomega.Succeed())
	claim.Labels = nil
	l.Expect(l.Client.Update(t.Context(), &claim)).To(gomega.Succeed())

	other := trust(testjwt.NewOperator("other"))
	again := trusting(withJetStream("demo", 3))
	other.Name = "other"
	again.Spec.Auth.TrustRef.Name = "other"
	l.Add(other, again)
	blocked := l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))

	want := "Retained PVC data-demo-0-0 was written under system account " + operator.System.Key
	if message := condition(blocked, v1beta1.ConditionProgressing).Message; !strings.HasPrefix(message, want) {
		t.Errorf("%q, want %q", message, want)
	}

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Auth.TrustRef.Name = "main" })
	l.untilSteady("demo")
}

// Only the health check shows a write error or a stalled catch-up, so without it the servers' state is unknown.
func TestRolloutWaitsForTheHealthCheck(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, operator := startTrusting(t)
	permissions := testjwt.ClusterController()
	permissions.Pub.Allow.Remove("$SYS.REQ.SERVER.PING.HEALTHZ")
	l.replaceSecret("system", map[string][]byte{"user.creds": operator.System.User("controller", permissions)})
	l.untilGate("Health", "HealthChecked")
	l.Expect(condition(l.cluster("demo"), v1beta1.ConditionSettled).Status).To(gomega.Equal(metav1.ConditionFalse))

	from := l.mark()
	l.change("demo", moreMemory)
	l.untilGate("RollingRestart", "HealthChecked")
	l.Expect(l.cluster("demo").Status.Waits).To(gomega.ContainElement(gomega.HaveField("Remedies",
		gomega.ContainElement(gomega.HaveField("Description", gomega.ContainSubstring("PING.HEALTHZ"))))))
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.replaceSecret("system", credentials(operator).Data)
	l.untilSteady("demo")
	l.Expect(l.stops(from)).To(gomega.HaveLen(3))
}

func TestMistypedSystemCredentialsAreNamedInTheStatus(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l, _ := startTrusting(t)
	useSecret := func(name string) {
		l.edit(env.Get(l, "demo", &v1beta1.NatsCluster{}), func(object client.Object) {
			object.(*v1beta1.NatsCluster).Spec.Auth.SystemCredentials.SecretKeyRef.Name = name
		})
	}

	useSecret("sytsem")
	l.untilWait("SystemCredentialsPresent", "Secret sytsem")
	useSecret("system")

	l.untilSteady("demo")
}
