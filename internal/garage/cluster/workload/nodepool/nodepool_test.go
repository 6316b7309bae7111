package nodepool

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestHeartbeatsCauseNoReconcile(t *testing.T) {
	for name, c := range map[string]struct {
		next metav1.ObjectMeta
		want bool
	}{
		"heartbeat":          {next: metav1.ObjectMeta{ResourceVersion: "2"}, want: false},
		"foreign annotation": {next: metav1.ObjectMeta{Annotations: map[string]string{"a": "b"}}, want: false},
		"claim": {
			next: metav1.ObjectMeta{Annotations: map[string]string{v1beta2.NodeKeyPrefix + "x": "b"}},
			want: true,
		},
		"label": {next: metav1.ObjectMeta{Labels: map[string]string{"a": "b"}}, want: true},
	} {
		update := event.UpdateEvent{ObjectOld: &corev1.Node{}, ObjectNew: &corev1.Node{ObjectMeta: c.next}}
		if got := NodeChanged.Update(update); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// The check Pod cannot start in a directory that was emptied completely.
func TestIdentityCheckAdviceNamesTheMarker(t *testing.T) {
	for _, phase := range []corev1.PodPhase{corev1.PodPending, corev1.PodFailed} {
		got := wait.Describe(checkResult(&corev1.Pod{Status: corev1.PodStatus{Phase: phase}}, "/mnt"))
		if !strings.Contains(got, v1beta2.VolumeMarker) {
			t.Errorf("%s: got %q", phase, got)
		}
	}
}

func TestRestartRequestsOutdatePods(t *testing.T) {
	restarted := map[string]string{"restartedAt": "now"}
	reloaded := []corev1.EnvVar{{Name: "HASH", Value: "2"}}
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{}}}}
	pod.Labels = map[string]string{"pod-template-generation": "1"}

	for name, c := range map[string]struct {
		generation  string
		annotations map[string]string
		env         []corev1.EnvVar
		want        bool
	}{
		"rollout restart":     {generation: "2", annotations: restarted, want: true},
		"Reloader":            {generation: "2", env: reloaded, want: true},
		"reverted change":     {generation: "3", want: false},
		"edited by a webhook": {generation: "1", annotations: restarted, env: reloaded, want: false},
	} {
		set := &appsv1.DaemonSet{}
		set.Annotations = map[string]string{appsv1.DeprecatedTemplateGeneration: c.generation}
		set.Spec.Template.Annotations = c.annotations
		set.Spec.Template.Spec.Containers = []corev1.Container{{Env: c.env}}
		if got := (workload{set: set}).Outdated(pod); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestHeadroomCountsStagedAdditionsButNotRemovals(t *testing.T) {
	cluster := &v1beta2.GarageCluster{}
	storage := adminapi.Role{Capacity: adminapi.Bytes(1024)}
	cluster.Spec.Storage.Replicas = new(int32(1))
	s := newState(cluster)
	s.slot(slotKey{"a", "activated"}).Active = true

	member := observe.Node{GarageNode: &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{NodeID: "member"}}}
	got := s.countRoles(observe.Snapshot{Cluster: cluster, Nodes: observe.Nodes{member}}, adminapi.Layout{
		Roles: []adminapi.NodeRole{
			{ID: "member", Role: storage}, {ID: "remote", Role: storage},
			{ID: "gateway", Role: adminapi.Role{Capacity: adminapi.Gateway()}},
		},
		Staged: []adminapi.RoleChange{adminapi.Assign("staged", storage), adminapi.Remove("remote")},
	})

	if got != 5 {
		t.Errorf("got %d roles, want member, remote, staged, activated and the missing PVC node", got)
	}
}

func TestPoolsAreReadyOrNameWhatTheLayoutWaitsFor(t *testing.T) {
	blocks := []wait.Wait{layout.GateBlocks.Closed("blocks may still move")}
	for name, c := range map[string]struct {
		plan layout.Plan
		want string
	}{
		"recreated cluster": {plan: layout.Plan{Wanted: true, OnlyOwnerTags: true, Gates: blocks}},
		"other change": {
			plan: layout.Plan{Wanted: true, Gates: blocks},
			want: "The layout has not settled: blocks may still move",
		},
		"recreated cluster with a node down": {
			plan: layout.Plan{Wanted: true, OnlyOwnerTags: true, Gates: []wait.Wait{layout.GateAnswers.Closed("a is down")}},
			want: "The layout has not settled: a is down",
		},
	} {
		state := &State{cluster: &v1beta2.GarageCluster{}}
		view := observe.Process{Layout: adminapi.Layout{Version: 1}}
		view.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{"a": {Sync: 1}}

		summary := state.summarizeLayout(observe.Snapshot{Cluster: state.cluster}, view, c.plan)

		if got := wait.Describe(membership.Decide(membership.Input{Layout: summary}).Waits...); got != c.want {
			t.Errorf("%s: waits = %q, want %q", name, got, c.want)
		}
		if summary.Unsettled == "" {
			t.Errorf("%s: a member may leave, although a layout change is pending", name)
		}
	}
}
