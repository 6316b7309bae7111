package controller

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// Nobody waits for a new node that its machine cannot run. Where no other node runs the same, the fault may be in what all are to run, and it
// stops with this one.
func TestNewNodeThatDoesNotStart(t *testing.T) {
	runs := func(image, config string, ready bool) *corev1.Pod {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1beta2.AnnotationConfigHash: config}}}
		pod.Spec.NodeName = "machine"
		pod.Spec.Containers = []corev1.Container{{Name: render.ContainerGarage, Image: image}}
		if ready {
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		} else {
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}}}
		}
		return pod
	}
	node := func(name, id string, pod *corev1.Pod) observe.Node {
		return observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: v1beta1.GarageNodeStatus{NodeID: id}}, Pod: pod}
	}
	stuck := runs("new", "c", false)
	starts, unplaced := stuck.DeepCopy(), stuck.DeepCopy()
	starts.Status, unplaced.Spec.NodeName = corev1.PodStatus{}, ""
	p := &pass{}
	p.objects.Rendered = map[string]render.Node{"n": {ConfigHash: "c"}, "other": {ConfigHash: "c"}, "own": {ConfigHash: "d"}}
	for name, c := range map[string]struct {
		node             observe.Node
		other            observe.Node
		aside, blameless bool
	}{
		"another runs the same":             {node("n", "", stuck), node("other", "b", runs("new", "c", true)), true, true},
		"or has a configuration of its own": {node("n", "", stuck), node("own", "b", runs("new", "d", true)), true, true},
		"another image":                     {node("n", "", stuck), node("other", "b", runs("old", "c", true)), false, false},
		"the configuration before":          {node("n", "", stuck), node("other", "b", runs("new", "b", true)), false, false},
		"the other does not run, either":    {node("n", "", stuck), node("other", "b", runs("new", "c", false)), false, false},
		"it is to get another one":          {node("n", "", runs("new", "bad", false)), node("other", "b", runs("old", "c", true)), true, false},
		"it still starts":                   {node("n", "", starts), node("other", "b", runs("new", "c", true)), false, false},
		"it was somebody":                   {node("n", "a", stuck), node("other", "b", runs("new", "c", true)), false, false},
		"no machine has taken it":           {node("n", "", unplaced), node("other", "b", runs("new", "c", true)), true, false},
	} {
		nodes := observe.Nodes{c.node, c.other}
		if aside, blameless := p.aside(c.node, nodes), p.blameless(c.node, nodes); aside != c.aside || blameless != c.blameless {
			t.Errorf("%s: aside %t, blameless %t", name, aside, blameless)
		}
	}
}

// Garage gives a disk as many blocks as it is said to hold: one that has not grown counts with what it has.
func TestFitted(t *testing.T) {
	claim := func(path int, has string) corev1.PersistentVolumeClaim {
		claim := corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("data-%d-n-0", path)}}
		if has != "" {
			claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}
			claim.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(has)}
		}
		return claim
	}
	disk := func(size, capacity string) v1beta1.NodeDataPath {
		out := v1beta1.NodeDataPath{}
		if size != "" {
			out.Size = new(resource.MustParse(size))
		}
		if capacity != "" {
			out.Capacity = new(resource.MustParse(capacity))
		}
		return out
	}
	node := observe.Node{
		GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "n"}, Spec: v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{DataPaths: []v1beta1.NodeDataPath{
			disk("10Gi", ""), disk("10Gi", "8Gi"), disk("10Gi", "1Gi"), disk("10Gi", ""), disk("10Gi", ""), disk("", "5Gi"),
		}}}},
		Claims: []corev1.PersistentVolumeClaim{claim(0, "2Gi"), claim(1, "2Gi"), claim(2, "2Gi"), claim(3, "11Gi"), claim(4, ""), claim(5, "1Gi")},
	}
	var got []string
	for _, path := range fitted(node).Spec.Storage.DataPaths {
		got = append(got, path.Capacity.String())
	}
	if want := []string{"2Gi", "2Gi", "1Gi", "<nil>", "<nil>", "5Gi"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if node.GarageNode.Spec.Storage.DataPaths[0].Capacity != nil {
		t.Error("the GarageNode itself was changed")
	}
}
