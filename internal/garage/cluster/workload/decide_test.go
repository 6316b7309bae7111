package workload

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
)

func name(i int) string { return fmt.Sprintf("g-storage-%d", i) }

func running(exist, wanted int) *Input {
	w := &Input{InLayout: map[string]bool{}, Settled: true, Rendered: map[string]render.Node{}}
	for i := range wanted {
		w.Wanted = append(w.Wanted, name(i))
	}
	for i := range exist {
		w.Nodes = append(w.Nodes, observe.Node{
			GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{
				Name: name(i), Labels: map[string]string{v1beta2.LabelAutoNodeSlot: fmt.Sprint(i)},
				OwnerReferences: []metav1.OwnerReference{{Kind: v1beta2.KindGarageCluster, Name: "g", UID: "u", Controller: new(true)}},
			}, Spec: v1beta1.GarageNodeSpec{ClusterRef: v1beta1.ClusterReference{Name: "g"}}},
			Workload: statefulset.Workload{Set: &appsv1.StatefulSet{}},
		})
		w.InLayout[name(i)] = true
		w.Rendered[name(i)] = render.Node{ConfigHash: "now"}
	}
	return w
}

func deleted(finalizers []string) *Input {
	w := running(3, 3)
	w.Stay = map[string]bool{name(1): true}
	w.Nodes[1].Workload, w.Nodes[1].GarageNode.DeletionTimestamp, w.Nodes[1].GarageNode.Finalizers = nil, &metav1.Time{}, finalizers
	return w
}

func TestDecide(t *testing.T) {
	for label, c := range map[string]struct {
		given func() *Input
		want  Plan
	}{
		"bootstrap creates all nodes": {
			given: func() *Input { w := running(0, 3); w.InLayout, w.Settled = nil, false; return w },
			want:  Plan{Add: []string{name(0), name(1), name(2)}},
		},
		"bootstrap resumes": {
			given: func() *Input { w := running(1, 3); w.InLayout, w.Settled = nil, false; return w },
			want:  Plan{Add: []string{name(1), name(2)}},
		},
		"Manual policy ejects nodes": {
			given: func() *Input { w := running(2, 0); w.Manual = true; return w },
			want:  Plan{Eject: []string{name(0), name(1)}},
		},
		"already ejected": {
			given: func() *Input {
				w := running(2, 0)
				w.Manual, w.Nodes[0].GarageNode.OwnerReferences = true, nil
				w.Nodes[1].GarageNode.OwnerReferences[0].Kind = "Other"
				return w
			},
		},
		"steady state": {
			given: func() *Input { return running(3, 3) },
		},
		"current ConfigMap is kept": {
			given: func() *Input {
				w := running(2, 2)
				w.Nodes[1].Workload.Template().Annotations = map[string]string{v1beta2.AnnotationConfigHash: "now"}
				return w
			},
			want: Plan{Configured: []string{name(1)}},
		},
		"unrendered node has no ConfigMap": {
			given: func() *Input { w := running(2, 2); delete(w.Rendered, name(1)); return w },
		},
		"scale-up creates nodes together": {
			given: func() *Input { return running(3, 5) },
			want:  Plan{Add: []string{name(3), name(4)}},
		},
		"waits for layout sync": {
			given: func() *Input { w := running(3, 5); w.Settled = false; return w },
			want:  Plan{Later: []string{name(3), name(4)}},
		},
		"retained PVC skips the wait": {
			given: func() *Input {
				w := running(3, 6)
				w.Settled, w.Kept = false, map[string]bool{name(4): true}
				return w
			},
			want: Plan{Add: []string{name(4)}, Later: []string{name(3), name(5)}},
		},
		"waits for earlier roles": {
			given: func() *Input { w := running(4, 5); w.InLayout[name(3)] = false; return w },
			want:  Plan{Later: []string{name(4)}},
		},
		"ignores user-created nodes": {
			given: func() *Input {
				w := running(3, 4)
				w.Nodes = append(w.Nodes, observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "mine"}}})
				return w
			},
			want: Plan{Add: []string{name(3)}},
		},
		"recreates a missing node": {
			given: func() *Input { w := running(3, 3); w.Nodes = slices.Delete(w.Nodes, 1, 2); return w },
			want:  Plan{Add: []string{name(1)}},
		},
		"reports surplus nodes": {
			given: func() *Input { return running(4, 3) },
			want:  Plan{Surplus: []string{name(3)}},
		},
		"user-created node is not surplus": {
			given: func() *Input { w := running(4, 3); w.Nodes[3].GarageNode.Labels = nil; return w },
		},
		"creates a missing workload": {
			given: func() *Input { w := running(3, 3); w.Nodes[1].Workload = nil; return w },
			want:  Plan{Create: []string{name(1)}},
		},
		"orphaned Pod still runs": {
			given: func() *Input {
				w := running(3, 3)
				w.Nodes[1].Workload, w.Nodes[1].Pod = nil, &corev1.Pod{}
				return w
			},
		},
		"deleted node": {
			given: func() *Input {
				w := running(3, 3)
				w.Nodes[1].Workload, w.Nodes[1].GarageNode.DeletionTimestamp = nil, &metav1.Time{}
				return w
			},
		},
		"deleted node must keep running": {
			given: func() *Input { return deleted(nil) },
			want:  Plan{Create: []string{name(1)}},
		},
		"foreground deletion in progress": {
			given: func() *Input { return deleted([]string{metav1.FinalizerDeleteDependents}) },
		},
		"old Pod is terminating": {
			given: func() *Input { w := deleted(nil); w.Nodes[1].Pod = &corev1.Pod{}; return w },
		},
		"external node": {
			given: func() *Input { w := running(3, 3); w.Nodes[1].Workload = nil; delete(w.Rendered, name(1)); return w },
		},
	} {
		t.Run(label, func(t *testing.T) {
			if diff := cmp.Diff(c.want, Decide(*c.given()), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
