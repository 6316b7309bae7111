package workload

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

func TestCorrectionDeletesOnlyOutdatedPVCsThatNeverBound(t *testing.T) {
	type pvc = corev1.PersistentVolumeClaim
	unmount := func(_ *observe.Node, p *pvc) { p.Name, p.Status.Phase = "data-0-n-0", corev1.ClaimBound }
	for name, c := range map[string]struct {
		change func(*observe.Node, *pvc)
		stale  bool
		want   string
	}{
		"wrong class":     {change: func(*observe.Node, *pvc) {}, want: "deleted"},
		"binds meanwhile": {change: func(*observe.Node, *pvc) {}, stale: true},
		"right class":     {change: func(_ *observe.Node, p *pvc) { p.Spec.StorageClassName = nil }},
		"bound":           {change: func(_ *observe.Node, p *pvc) { p.Status.Phase = corev1.ClaimBound }},
		"binding":         {change: func(_ *observe.Node, p *pvc) { p.Spec.VolumeName = "pv" }},
		"restoring": {
			change: func(_ *observe.Node, p *pvc) { p.Spec.DataSourceRef = &corev1.TypedObjectReference{} },
		},
		"Pod exists":         {change: func(n *observe.Node, _ *pvc) { n.Pod = &corev1.Pod{} }},
		"node has started":   {change: func(n *observe.Node, _ *pvc) { n.GarageNode.Status.NodeID = "id" }},
		"node had a role":    {change: func(n *observe.Node, _ *pvc) { n.GarageNode.Status.EverInLayout = new(true) }},
		"bound and unwanted": {change: unmount, want: "released"},
		"of another cluster": {change: func(n *observe.Node, p *pvc) {
			unmount(n, p)
			p.Annotations = map[string]string{v1beta2.AnnotationClusterUID: "other"}
		}},
	} {
		node := observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "n"}}}
		claim := &pvc{ObjectMeta: metav1.ObjectMeta{Name: "data-n-0", Finalizers: []string{v1beta2.FinalizerClaim}}}
		claim.Spec.StorageClassName, claim.Status.Phase = new("locl"), corev1.ClaimPending
		c.change(&node, claim)
		api := fake.NewClientBuilder().WithObjects(claim).Build()
		node.PVCs = []pvc{*claim}
		if c.stale {
			node.PVCs[0].ResourceVersion = "1"
		}
		desired := &appsv1.StatefulSet{}
		desired.Spec.VolumeClaimTemplates = []pvc{{ObjectMeta: metav1.ObjectMeta{Name: "data"}}}
		correctVolumes(t.Context(), step.Env{
			Client: api, Applier: &apply.Applier{Client: api}, Events: events.Recorder{Events: &clientevents.FakeRecorder{}},
		}, observe.Snapshot{
			Cluster: &v1beta2.GarageCluster{}, Nodes: observe.Nodes{node},
			Rendered: map[string]render.Node{"n": {StatefulSet: desired}},
		})
		got, after := "", &pvc{}
		if err := api.Get(t.Context(), client.ObjectKeyFromObject(claim), after); apierrors.IsNotFound(err) {
			got = "deleted"
		} else if len(after.Finalizers) == 0 {
			got = "released"
		}
		if got != c.want {
			t.Errorf("%s: the PVC is %q, want %q", name, got, c.want)
		}
	}
}
