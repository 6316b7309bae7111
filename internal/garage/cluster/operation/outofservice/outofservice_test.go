package outofservice

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// requestedMember returns a cluster that requests the stop of its pool member, which has the node ID "a".
func requestedMember() (*v1beta2.GarageCluster, *v1beta1.GarageNode) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{
		Name: "g", UID: "uid", Annotations: map[string]string{v1beta2.AnnotationOutOfService: "ssd/worker"},
	}}
	owner := metav1.NewControllerRef(cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster))
	return cluster, &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{
			Name: render.MemberName("g", "ssd", "worker"), OwnerReferences: []metav1.OwnerReference{*owner},
		},
		Spec: v1beta1.GarageNodeSpec{
			Backing: v1beta1.BackingNodeLocalPool, NodeLocalPoolName: "ssd", KubernetesNodeName: "worker",
		},
		Status: v1beta1.GarageNodeStatus{NodeID: "a"},
	}
}

func TestMemberIsDownOnlyIfNothingShowsItRunning(t *testing.T) {
	ready := &corev1.Pod{Status: corev1.PodStatus{
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
	}}
	gated := &corev1.Pod{Spec: corev1.PodSpec{SchedulingGates: []corev1.PodSchedulingGate{{}}}}
	terminating := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{}}}

	for name, tc := range map[string]struct {
		pod                              *corev1.Pod
		responds, peerResponds, peerSees bool
		want                             State
	}{
		"no Pod":                 {pod: nil, want: Stopped},
		"a gated Pod":            {pod: gated, want: Stopped},
		"a terminating Pod":      {pod: terminating, want: Stopping},
		"only it responds":       {pod: &corev1.Pod{}, responds: true, want: Running},
		"only a peer sees it":    {pod: &corev1.Pod{}, peerResponds: true, peerSees: true, want: Running},
		"no member is reachable": {pod: ready, want: Running},
		"ready, but not seen":    {pod: ready, peerResponds: true, want: Down},
		"every member crashes":   {pod: &corev1.Pod{}, want: Down},
	} {
		cluster, member := requestedMember()
		node := observe.Node{GarageNode: member, Pod: tc.pod}
		peer := observe.Node{GarageNode: &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{Name: "peer"}, Status: v1beta1.GarageNodeStatus{NodeID: "b"},
		}}
		snap := observe.Snapshot{Cluster: cluster, Nodes: observe.Nodes{node, peer}, Processes: observe.Processes{}}
		if tc.responds {
			snap.Processes[member.Name] = fact.Known(observe.Process{ID: "a"})
		}
		if tc.peerResponds {
			snap.Processes["peer"] = fact.Known(observe.Process{
				ID:     "b",
				Layout: adminapi.Layout{Version: 1},
				Status: adminapi.ClusterStatus{Nodes: []adminapi.NodeStatus{{ID: "a", Up: tc.peerSees}}},
			})
		}

		if got := stateOf(snap, node); got != tc.want {
			t.Errorf("%s: state = %d, want %d", name, got, tc.want)
		}
	}
}

func TestPreview(t *testing.T) {
	terminating := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{}}}
	for name, tc := range map[string]struct {
		request    string
		factor     int32
		pod        *corev1.Pod
		wasStopped bool
		want       []preview.Action
	}{
		"no request":     {factor: 3, pod: &corev1.Pod{}},
		"withdrawn":      {factor: 3, wasStopped: true, want: []preview.Action{preview.Update}},
		"no such member": {request: "ssd/other", factor: 3, want: []preview.Action{preview.Blocked}},
		"two replicas":   {request: "ssd/worker", factor: 2, want: []preview.Action{preview.Blocked}},
		"down":           {request: "ssd/worker", factor: 3, pod: &corev1.Pod{}, want: []preview.Action{preview.Stop}},
		"stopping":       {request: "ssd/worker", factor: 3, pod: terminating, want: []preview.Action{preview.Caution}},
		"stopped":        {request: "ssd/worker", factor: 3, wasStopped: true, want: []preview.Action{preview.Caution}},
	} {
		cluster, member := requestedMember()
		cluster.Annotations[v1beta2.AnnotationOutOfService] = tc.request
		cluster.Spec.Replication.Factor = tc.factor
		if tc.wasStopped {
			member.Status.Conditions = []metav1.Condition{{Type: v1beta1.ConditionOutOfService, Status: metav1.ConditionTrue}}
		}

		steps := Preview(observe.Snapshot{Cluster: cluster, Nodes: observe.Nodes{{GarageNode: member, Pod: tc.pod}}})

		got := lists.Map(steps, func(step preview.Step) preview.Action { return step.Action })
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: actions = %v, want %v", name, got, tc.want)
		}
	}
}
