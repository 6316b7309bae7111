package monitor

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// A sample whose Pod is refused the volumes needs the sidecar, and Velero cannot restore a Pod that has one. A restart
// alone is not worth that, so the sample is postponed until it matters. The database stays in doubt, which prevents
// block repairs, and the status keeps the outages to check. The catch-up and the metadata snapshots continue.

// Postponed returns the names of the nodes whose sample is postponed. Nothing suggests that those have lost rows.
func (m *Memory) Postponed() []string { return m.names((*member).isPostponed) }

func (n *member) isPostponed() bool { return n.sample.pending && n.sample.postponed }

// mayPostpone reports whether the member's row count shows no loss, and nothing waits for its database to be trusted.
func (m *Memory) mayPostpone(snap observe.Snapshot, n *member, now time.Time) bool {
	lacksCount := !n.counted && n.silent == "" // a silent member is judged once it responds
	looksIntact := !lacksCount && n.Database == v1beta1.DatabaseUnconfirmed && n.UnknownBlock == ""
	needsRepair := m.count(func(other *member) bool { return other.BlockErrors > 0 || other.needsVerification() }) > 0
	isAwaited := n.mustSample || needsRepair || n.isAlone(snap, now) || isOperationWaiting(snap)
	return looksIntact && !isAwaited
}

// requireSamples keeps the samples of the databases that are now in doubt from being postponed.
func (m *Memory) requireSamples() {
	for _, n := range m.members {
		n.mustSample = n.inDoubt()
	}
}

// isOperationWaiting reports whether a drain, recovery or migration is requested. Those need confirmed databases.
// Automatic recovery is a standing request.
func isOperationWaiting(snap observe.Snapshot) bool {
	cluster := snap.Cluster
	leaves := cluster.IsRetiring() || slices.ContainsFunc(snap.Nodes, func(node observe.Node) bool {
		isRequested := node.DrainRequested() || node.CycleRequested() || observe.IsSurplus(cluster, node.GarageNode)
		return isRequested && node.GarageNode.Status.DrainProof.NodeID == ""
	})
	migrates := cluster.Status.FactorMigration.Running() || render.Factor(cluster) != render.DesiredFactor(cluster)
	isRestoring := snap.PendingLostNode() != "" || slices.ContainsFunc(snap.Nodes, observe.Node.Recovering)
	return leaves || migrates || isRestoring || cluster.Spec.AutomaticRecovery.Enabled
}
