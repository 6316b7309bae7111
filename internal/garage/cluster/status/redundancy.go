package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// colocation returns the ReplicasColocated condition if it applies.
func (r Report) colocation() []metav1.Condition {
	warning := health.Replicas(observe.Snapshot{Cluster: r.Cluster, Nodes: r.nodes(), Processes: r.Processes}).Warning()
	if warning == "" {
		return nil
	}
	return []metav1.Condition{
		condition(v1beta2.ConditionReplicasColocated, metav1.ConditionTrue, v1beta2.ReasonSharedNode, warning),
	}
}

// whyNoMajority explains why no member can change buckets and keys, or returns "". Garage's own health ignores that
// quorum, and the gateways that count towards it.
func (r Report) whyNoMajority() (problem string) {
	snap := observe.Snapshot{Cluster: r.Cluster, Nodes: r.nodes()}
	members := r.members()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		roles := health.RolesSeenBy(snap, members[name])
		down := roles.Down()
		if len(down) == 0 || roles.Replicas-len(down) >= roles.Quorum {
			return ""
		}
		problem = cmp.Or(problem, fmt.Sprintf("Buckets and keys cannot change, because that needs %d of the layout's %d "+
			"nodes, including gateways. Bring back or remove %s.", roles.Quorum, roles.Replicas, msgfmt.Names(down)))
	}
	return problem
}

// fillReplication sets status.replication and returns the FullyReplicated condition, if the cluster stores data.
func (r Report) fillReplication(next *v1beta2.GarageClusterStatus) []metav1.Condition {
	previous := previousConditions(r.Cluster.Status.Conditions, v1beta2.ConditionFullyReplicated)
	switch {
	case r.Cluster.IsEdge():
		return nil
	case r.Replication != nil:
		next.Replication = r.Replication.Cluster
		next.Verification = r.Replication.Verification
		return []metav1.Condition{r.Replication.Condition}
	case r.Complete && previous != nil:
		return []metav1.Condition{monitor.Unobserved("the reconcile stopped before it queried the nodes")}
	}
	return previous
}
