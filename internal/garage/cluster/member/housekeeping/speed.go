package housekeeping

import (
	"maps"
	"strconv"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

const (
	resyncWorkerCount = "resync-worker-count"
	scrubTranquility  = "scrub-tranquility"
)

var (
	// workerDefaults are Garage's values of the variables in spec.workers.
	workerDefaults = map[string]string{resyncWorkerCount: "1", adminapi.ResyncTranquility: "2", scrubTranquility: "4"}
	// fullSpeed is Garage's fastest setting. By default, one worker fetches one block at a time and then pauses, which
	// leaves the network and the disks mostly idle.
	fullSpeed = map[string]string{resyncWorkerCount: "8", adminapi.ResyncTranquility: "0"}
)

// smallBacklog is the longest resync queue that Garage's defaults clear within seconds. A catch-up with no more blocks,
// as after most restarts, changes no setting.
const smallBacklog = 100

// desiredOn returns the values in the spec and, while the node moves blocks, fullSpeed for the other variables. An
// external node keeps its own values at all other times.
func desiredOn(snap observe.Snapshot, node observe.Node) map[string]string {
	desired := map[string]string{}
	isMoving := movesBlocks(snap, node)
	if isMoving {
		maps.Copy(desired, fullSpeed)
	}
	if isMoving || !node.External() {
		maps.Copy(desired, specVariables(snap.Cluster))
	}
	return desired
}

// movesBlocks reports whether the node may have to fetch or hand over blocks, other than those of ordinary writes.
func movesBlocks(snap observe.Snapshot, node observe.Node) bool {
	drain := snap.Cluster.Status.StorageDrain
	isDraining := snap.DrainingNode() != "" && drain.CompletedAt == nil
	switch {
	case node.Gateway():
		return false
	case node.Name() == snap.DrainingNode():
		// The source is empty before the destinations' checks. It is reset then, because its volumes can outlast the
		// GarageNode that has the record.
		return isDraining && len(drain.Checks) == 0
	case isDraining || snap.RecoveringNode() != "" || snap.Cluster.Status.FactorMigration.Running():
		return true
	}

	// A layout change or an outage has left the node behind. It keeps its speed until it has caught up.
	replication := node.GarageNode.Status.Replication
	isBehind := replication.HasState() && replication.State != v1beta1.ReplicationVerified
	return isBehind && (replication.Backlog > smallBacklog || isAccelerated(snap.Cluster, node))
}

// isAccelerated reports whether the operator has set a variable of fullSpeed that the spec does not have.
func isAccelerated(cluster *v1beta2.GarageCluster, node observe.Node) bool {
	inSpec := specVariables(cluster)
	for variable := range recordedResets(node) {
		if fullSpeed[variable] != "" && inSpec[variable] == "" {
			return true
		}
	}
	return false
}

// specVariables returns the values set in spec.workers, keyed by Garage's variable names.
func specVariables(cluster *v1beta2.GarageCluster) map[string]string {
	spec := cluster.Spec.Workers
	values := map[string]string{}
	if spec.ResyncWorkerCount != 0 {
		values[resyncWorkerCount] = strconv.Itoa(int(spec.ResyncWorkerCount))
	}
	if spec.ResyncTranquility != nil {
		values[adminapi.ResyncTranquility] = strconv.Itoa(int(*spec.ResyncTranquility))
	}
	if spec.ScrubTranquility != nil {
		values[scrubTranquility] = strconv.Itoa(int(*spec.ScrubTranquility))
	}
	return values
}
