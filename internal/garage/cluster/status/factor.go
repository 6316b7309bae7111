package status

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// fillFactor records the replication factor once the cluster has a layout. Only a migration changes it afterwards.
func (r Report) fillFactor(next *v1beta2.GarageClusterStatus) {
	if !next.HasLayout() || r.Cluster.Spec.ConnectTo != nil {
		return
	}
	next.ReplicationFactor = render.Factor(r.Cluster)
	if r.Factor != nil {
		next.ReplicationFactor = r.Factor.Factor
		next.FactorMigration = r.Factor.Record
	}
}

// withMigration returns the Ready condition of a cluster whose replication factor may be changing.
func (r Report) withMigration(ready metav1.Condition, next v1beta2.GarageClusterStatus) metav1.Condition {
	record := next.FactorMigration
	isOtherwiseReady := ready.Status == metav1.ConditionTrue || r.lacksOnlyDeferredRoles(ready, next)
	pending := replicationfactor.Pending(r.Cluster) && isOtherwiseReady
	isChanging := pending || record.Running()
	if r.failure() != "" || !isChanging {
		return ready
	}

	message := "The nodes do not use spec.replication.factor yet."
	if record.Running() || record.Phase == v1beta2.FactorValidating {
		message = replicationfactor.Summary(record)
	}
	if r.suspended() {
		message = joinSentences(message, suspendedMessage)
	}
	return condition(v1beta2.ConditionReady, metav1.ConditionFalse, v1beta2.ReasonFactorMigration, message)
}

// lacksOnlyDeferredRoles reports whether all nodes are ready, except for the new ones that wait for the migration.
func (r Report) lacksOnlyDeferredRoles(ready metav1.Condition, next v1beta2.GarageClusterStatus) bool {
	if ready.Reason != v1beta2.ReasonNotAllReplicasReady || r.Layout == nil {
		return false
	}
	return int(*next.ReadyReplicas)+len(r.Layout.Deferred) >= int(*next.Replicas)
}
