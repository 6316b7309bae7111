package status

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	backup "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	nats "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/support/golden"
)

// The states of a member in these tests.
const (
	up       = "up"
	down     = "down"
	starting = "starting" // for the first time
	crashing = "crashing"
)

var testKey = func() string {
	pair, _ := nkeys.FromRawSeed(nkeys.PrefixByteAccount, make([]byte, 32))
	key, _ := pair.PublicKey()
	return key
}()

var (
	patient = wait.Gate{Name: "Patient", Patience: wait.Startup}
	refused = wait.Gate{Name: "Refused"}
)

// during returns the published waits of an operation.
func during(operation, step string, waits ...wait.Wait) common.Waits {
	o := wait.Operation{Name: operation, Step: step}
	if step != "" {
		o.Done = 1
		o.Total = 3
	}
	return wait.Publish(nil, nil, time.Now(), o.Running(waits...), nil)
}

func named(name string, labels map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "demo", Name: name, Labels: labels, CreationTimestamp: metav1.Now()}
}

func podIn(state, name string, ordinal int, labels map[string]string) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: named(name+"-0", labels)}
	pod.Spec.RestartPolicy = corev1.RestartPolicyAlways
	pod.Spec.NodeName = fmt.Sprint("worker-", ordinal+1)

	switch state {
	case up:
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	case crashing:
		waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "server", State: waiting}}
	}
	return pod
}

func conditionOf(kind string, status metav1.ConditionStatus, reasonAndMessage string) metav1.Condition {
	reason, message, _ := strings.Cut(reasonAndMessage, " ")
	return metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message}
}

// natsIn returns an unsettled NatsCluster. more has further fields of its status.
func natsIn(t *testing.T, settled string, waits common.Waits, more string, states ...string) []client.Object {
	t.Helper()
	cluster := &nats.NatsCluster{ObjectMeta: named("demo", nil)}
	account := &natsauth.NatsAccount{}
	if err := yaml.UnmarshalStrict([]byte("{jetstream: {metaLeader: demo-1}, "+more+"}"), &cluster.Status); err != nil {
		t.Fatal(err)
	}
	cluster.Status.Conditions = []metav1.Condition{
		conditionOf(nats.ConditionSettled, metav1.ConditionFalse, "Any "+settled),
	}
	cluster.Status.Waits = waits
	account.ObjectMeta = named("shop", nil)
	account.Status.PublicKey = testKey

	objects := []client.Object{cluster, account}
	for i, state := range states {
		server := nats.ServerStatus{Name: fmt.Sprint("demo-", i), Ready: new(state == up)}
		server.Joining = new(state == starting)
		server.Unsettled = new(strings.Contains(settled, server.Name))
		if state != starting {
			server.Version = "2.15.3"
		}
		if state != up {
			server.Message = "Pod " + server.Name + "-0 is not Ready"
		}
		cluster.Status.Servers = append(cluster.Status.Servers, server)
		objects = append(objects,
			podIn(state, server.Name, i, map[string]string{nats.LabelCluster: "demo", nats.LabelServer: server.Name}))
	}
	return objects
}

// garageIn returns a GarageCluster with its nodes.
func garageIn(waits common.Waits, states ...string) []client.Object {
	cluster := &v1beta2.GarageCluster{ObjectMeta: named("garage", nil)}
	cluster.Status.Waits = waits
	cluster.Status.Health = &v1beta2.ClusterHealth{
		Available: new(true), Healthy: new(!slices.Contains(states, down)),
		Partitions: new(int32(256)), PartitionsQuorum: new(int32(256)),
	}

	objects := []client.Object{cluster}
	for i, state := range states {
		node := &v1beta1.GarageNode{ObjectMeta: named(fmt.Sprint("garage-", i), nil)}
		node.Spec.ClusterRef.Name = "garage"
		node.Status.Joining = new(state == starting || state == crashing)
		ready := conditionOf(v1beta1.ConditionReady, metav1.ConditionFalse, "NodeDisconnected The node is not responding.")
		if state == up {
			ready.Status = metav1.ConditionTrue
		}
		node.Status.Conditions = []metav1.Condition{ready}
		objects = append(objects, node,
			podIn(state, node.Name, i, map[string]string{v1beta2.LabelCluster: "garage", v1beta2.LabelNode: node.Name}))
	}
	return objects
}

// cephIn returns a CephCluster with one OSD, which is being replaced if there are waits.
func cephIn(state string, waits common.Waits) []client.Object {
	cluster := &unstructured.Unstructured{
		Object: map[string]any{"status": map[string]any{"ceph": map[string]any{"health": "HEALTH_WARN"}}},
	}
	cluster.SetGroupVersionKind(rookapi.ClusterKind)
	cluster.SetNamespace("demo")
	cluster.SetName("ceph")
	labels := map[string]string{"app": "rook-ceph-osd", rookapi.LabelOSD: "1"}
	osd := &appsv1.Deployment{ObjectMeta: named(rookapi.DeploymentName(1), labels)}
	encoded, _ := json.Marshal(waits)
	if len(waits) > 0 {
		osd.Annotations = map[string]string{rookapi.AnnotationReplace: "any", rookapi.AnnotationWaits: string(encoded)}
	}
	return []client.Object{cluster, osd, podIn(state, osd.Name, 0, labels)}
}

func sessionWith(t *testing.T, objects []client.Object) *kube.Session {
	t.Helper()
	scheme := runtime.NewScheme() // not kube.Scheme, because the fake client adds Rook's kinds
	if err := errors.Join(corev1.AddToScheme(scheme), appsv1.AddToScheme(scheme), v1beta1.AddToScheme(scheme),
		v1beta2.AddToScheme(scheme), nats.AddToScheme(scheme), natsauth.AddToScheme(scheme),
		natsjetstream.AddToScheme(scheme), natsv1beta1.AddToScheme(scheme), backup.AddToScheme(scheme),
		policyv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}

	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build()
	return &kube.Session{Client: api, Namespace: "demo"}
}

func TestStatusOfEachState(t *testing.T) {
	const (
		offline = "2 Raft groups have a member offline on demo-0"
		rollout = "rollout: {current: demo-0, updated: [demo-2], pending: [demo-1]}"
		spare   = "spareServer: demo-3, removals: [{name: demo-0, phase: "
	)
	force := wait.Do("To restart anyway, run", "kubectl", "annotate", "natscluster", "demo", "force=$G,"+testKey).
		Discarding(loss.Whole("stream", testKey+"/ORDERS"))
	stopped := patient.Closed("Pod demo-0-0 is not Ready").On("demo-0").With(force)

	restart := during("RollingRestart", "demo-0", stopped)
	replacement := during("Replacement", "")
	var out bytes.Buffer
	for _, tc := range []struct {
		name, kind string
		objects    []client.Object
	}{
		{name: "a server restarts", kind: "nats", objects: natsIn(t, offline, restart, rollout, down, up, up)},
		{
			name:    "a Pod crashes before the operator notices",
			kind:    "nats",
			objects: natsIn(t, offline, restart, rollout, crashing, up, up),
		},
		{
			name: "a restart would lose data",
			kind: "nats",
			objects: natsIn(t, offline, during("RollingRestart", "demo-1", patient.Closed(offline),
				refused.Closed("demo-1 has the only replica of "+testKey+"/ORDERS").With(force, wait.Do("Add replicas"))),
				rollout, up, up, up),
		},
		{
			name: "a spare starts",
			kind: "nats",
			objects: natsIn(t, "demo-3 does not answer", replacement,
				spare+"Requested}]", up, up, up, starting),
		},
		{
			name: "a spare with data fails",
			kind: "nats",
			objects: natsIn(t, "demo-3 does not answer", replacement,
				spare+"Evacuating}]", up, up, up, down),
		},
		{
			name: "a replaced server rejoins",
			kind: "nats",
			objects: natsIn(t, "JetStream is not up on demo-0", replacement,
				spare+"Rejoining}]", down, up, up, up),
		},
		{
			name: "a server fails while another joins",
			kind: "nats",
			objects: natsIn(t, "demo-0, demo-3 do not answer",
				during("Scaling", ""), "", down, up, up, starting),
		},
		{
			name: "a replica lags without an operation",
			kind: "nats",
			objects: natsIn(t, "demo-0 is behind",
				during(wait.Health, "", patient.Closed("demo-0 is behind")), "", up, up, up),
		},
		{name: "nodes share a problem", kind: "garage", objects: garageIn(nil, down, up, down)},
		{
			name:    "a refusal has no remedy",
			kind:    "garage",
			objects: garageIn(during("Drain", "garage-0", refused.Closed("no room")), up),
		},
		{name: "a node joins", kind: "garage", objects: garageIn(during("Scaling", ""), up, starting)},
		{name: "a new node crashes", kind: "garage", objects: garageIn(during("Scaling", ""), up, crashing)},
		{name: "Ceph warns", kind: "ceph", objects: cephIn(up, nil)},
		{
			name:    "a failed OSD drains",
			kind:    "ceph",
			objects: cephIn(crashing, during("Replacement", "osd.1", patient.Closed("PGs remain"))),
		},
	} {
		report, err := Read(t.Context(), sessionWith(t, tc.objects), tc.kind+"/")
		if err != nil {
			t.Fatalf("%s: err = %v, want nil", tc.name, err)
		}
		fmt.Fprintf(&out, "\n# %s\n", tc.name)
		report.Print(view.New(&out))
	}

	out.WriteString("\n# streams share a problem\n")
	shared := Resources{Kind: "NatsStream", Total: 3, Problems: []Problem{
		{Name: "a/x", Message: "No route."}, {Name: "a/z", Message: "No route."},
		{Name: "a/y", Message: "Full.", Waits: during("", "", refused.Closed("Full.").With(wait.Do("Make room")))},
	}}
	(&Report{Resources: []Resources{shared}}).Print(view.New(&out))

	golden.Expect(t, "states.txt", out.Bytes())
}
