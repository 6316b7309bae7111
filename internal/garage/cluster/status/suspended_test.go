package status

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

// A suspended GarageCluster says how its nodes are, and that they are left so on an order: none of it is a failure. What it is not compared
// with stays as it was said, of the generation that it was said of.
func TestSuspendedCluster(t *testing.T) {
	const all = "; spec.maintenance.suspended is true: nothing is changed until it is not"
	for name, c := range map[string]struct {
		change func(*Report)
		want   string
	}{
		"all is well":      {func(*Report) {}, "True ClusterReady: 3 nodes are connected and have their roles" + all},
		"a node is silent": {func(r *Report) { silence(*r, 0); delete(r.Identity.Current, "g-storage-0") }, "False NotAllReplicasReady: 2 of 3 nodes are ready" + all + "; not ready: g-storage-0; kubectl describe garagenode g-storage-0 -n ns says why"},
		"a member does not see all": {func(r *Report) {
			says(*r, 1, func(p *observe.Process) { p.Health.StorageNodesUp = 2 })
		}, "False LayoutNotReady: a member does not see every node of the layout" + all},
	} {
		t.Run(name, func(t *testing.T) {
			r := resting()
			before, _ := r.all()
			r.Cluster.Status = before
			r.Cluster.Generation++
			r.Cluster.Spec.Maintenance.Suspended = new(true)
			r.Layout, r.Rollout = nil, nil // the pass does not come to them
			c.change(&r)
			cluster, nodes := r.all()
			for kind, want := range map[string]string{
				v1beta2.ConditionReady:     c.want,
				v1beta2.ConditionSuspended: "True MaintenanceSuspended: spec.maintenance.suspended is true: nothing is changed until it is not",
			} {
				if got := told(cluster.Conditions, kind); got != want {
					t.Errorf("%s is\n%s, want\n%s", kind, got, want)
				}
			}
			for _, kind := range []string{v1beta2.ConditionStorageTopologyReady, v1beta2.ConditionStorageRolloutReady, v1beta2.ConditionStorageDrainReady, v1beta2.ConditionStorageScaleDownBlocked} {
				if was, is := meta.FindStatusCondition(before.Conditions, kind), meta.FindStatusCondition(cluster.Conditions, kind); *was != *is {
					t.Errorf("%s is %+v, and was %+v", kind, is, was)
				}
			}
			const want = "True ClusterMaintenanceSuspended: spec.maintenance.suspended of GarageCluster g is true: nothing is changed until it is not"
			if got := told(nodes["g-storage-1"].Conditions, v1beta1.ConditionSuspended); got != want {
				t.Errorf("a node says %s, want %s", got, want)
			}
		})
	}
}

// A suspended node says so itself, and the GarageCluster where it says that all is as it is to be. When it is over nothing is left of it.
func TestSuspendedNode(t *testing.T) {
	r := resting()
	(*r.Nodes)[1].GarageNode.Spec.Maintenance.Suspended = new(true)
	cluster, nodes := r.all()
	for _, c := range []struct {
		of         []metav1.Condition
		kind, want string
	}{
		{cluster.Conditions, v1beta2.ConditionSuspended, "none"},
		{cluster.Conditions, v1beta2.ConditionReady, "True ClusterReady: 3 nodes are connected and have their roles"},
		{cluster.Conditions, v1beta2.ConditionStorageTopologyReady, "True Converged: version 2 of the layout has every node; as it is stays what has spec.maintenance.suspended: g-storage-1"},
		{nodes["g-storage-0"].Conditions, v1beta1.ConditionSuspended, "none"},
		{nodes["g-storage-1"].Conditions, v1beta1.ConditionSuspended, "True MaintenanceSuspended: spec.maintenance.suspended is true: its Pod, its disks and its role stay as they are until it is not"},
	} {
		if got := told(c.of, c.kind); got != c.want {
			t.Errorf("%s is\n%s, want\n%s", c.kind, got, c.want)
		}
	}
	if want := "version 2 of the layout is what the spec asks for; as it is stays what has spec.maintenance.suspended: g-storage-1"; cluster.LayoutDiagnosis != want {
		t.Errorf("the diagnosis is %q, want %q", cluster.LayoutDiagnosis, want)
	}
	(*r.Nodes)[1].GarageNode.Status, (*r.Nodes)[1].GarageNode.Spec.Maintenance.Suspended = nodes["g-storage-1"], nil
	if _, nodes = r.all(); told(nodes["g-storage-1"].Conditions, v1beta1.ConditionSuspended) != "none" {
		t.Error("it is suspended for ever")
	}
}
