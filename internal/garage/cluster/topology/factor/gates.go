package factor

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	forceSuffix = ",force"
	orForce     = ", or append " + forceSuffix + " to the annotation"
)

// specChecks need no running node, and are repeated until the purge begins.
var specChecks = []gates.Check[Input]{
	gate("FactorConfirmed", Input.unconfirmed),
	gate("FactorSupported", Input.unsupported),
	gate("EnoughNodes", Input.tooFewNodes),
}

var liveChecks = []gates.Check[Input]{
	gate("ClusterHealthy", func(in Input) string { return problem(in.Unhealthy) }),
	gate("NoOtherOperation", Input.busy),
	gate("NoForeignNodes", Input.foreignNodes),
	gate("EnoughSpace", Input.tooLittleSpace),
	gate("PVCsRetained", Input.volumesAtRisk),
	gate("TaskPodsAdmitted", func(in Input) string { return in.Rejected }),
	gate("BlocksInPlace", func(in Input) string { return problem(in.Unsynced) }),
}

// instruction matches the gate messages that tell the user what to change.
var instruction = regexp.MustCompile(`restore spec\.|, so (?:add|change|expand|lower|remove) |remove the |` +
	`set --operator-image| is suspended| cannot stop: | while it has the annotation |` +
	`would reject the task Pod|` + noStatistics)

// NeedsUser reports whether the migration cannot start until the user changes something.
func NeedsUser(m v1beta2.FactorMigration) bool {
	return m.Phase == v1beta2.FactorValidating && instruction.MatchString(m.Message)
}

func gate(name string, check func(Input) string) gates.Check[Input] {
	return gates.Check[Input]{Name: name, Blocks: func(in Input) (string, bool) {
		why := check(in)
		return why, why != ""
	}}
}

func (in Input) forced() bool {
	return strings.HasSuffix(in.Cluster.Annotations[v1beta2.AnnotationPurgeClusterLayout], forceSuffix)
}

func (in Input) unconfirmed() string {
	want := fmt.Sprintf("factor=%d", render.DesiredFactor(in.Cluster))
	switch annotations := in.Cluster.Annotations; {
	case cmp.Or(annotations[v1beta2.AnnotationPurgeClusterLayoutAbort], "false") != "false":
		return "restore spec.replication.factor, or remove the annotation " + v1beta2.AnnotationPurgeClusterLayoutAbort
	case strings.TrimSuffix(annotations[v1beta2.AnnotationPurgeClusterLayout], forceSuffix) != want:
		return fmt.Sprintf("restore spec.replication.factor, or accept the downtime with "+
			"kubectl annotate garagecluster %s -n %s --overwrite %s=%s", in.Cluster.Name, in.Cluster.Namespace,
			v1beta2.AnnotationPurgeClusterLayout, want)
	}
	return ""
}

func (in Input) unsupported() string {
	switch {
	case len(in.Pools.Specs) > 0:
		return "clusters with node-local pools cannot be migrated, so restore spec.replication.factor"
	case len(in.Sites) > 0:
		return "federated clusters cannot be migrated, so restore spec.replication.factor"
	case in.Image == "":
		return "set --operator-image on the operator"
	case in.Cluster.Spec.Replication.ConsistencyMode == v1beta2.ConsistencyDangerous && !in.forced():
		return "consistencyMode dangerous acknowledges writes on one node, so change it" + orForce
	}
	return forEach(in.Nodes, in.cannotRestart)
}

func (in Input) cannotRestart(node observe.Node) string {
	switch set := in.Rendered[node.Name()].StatefulSet; {
	case set == nil:
		return "is not run by a StatefulSet, so remove it first"
	case !node.Gateway() && render.Ephemeral(set.Spec.Template.Spec) != "":
		return "would lose the data on its EmptyDir, so restore spec.replication.factor"
	case node.Suspended() != "":
		return "is suspended"
	case node.GarageNode.DeletionTimestamp != nil, node.DrainRequested(), node.CycleRequested(),
		observe.IsSurplus(in.Cluster, node.GarageNode):
		return "is being removed"
	}
	return ""
}

// tooFewNodes anticipates Garage's own checks, which would reject the new layout only after the old one is gone.
func (in Input) tooFewNodes() string {
	nodes, zones := storageNodes(in.Snapshot), map[string]bool{}
	for _, node := range nodes {
		zones[node.GarageNode.Status.Zone] = true
	}
	if factor := int(render.DesiredFactor(in.Cluster)); len(nodes) < factor {
		return fmt.Sprintf("the layout has %d of the %d storage nodes that the factor needs, so add nodes",
			len(nodes), factor)
	}
	if len(zones) < int(in.Cluster.Spec.Replication.ZoneRedundancyMinZones) {
		return fmt.Sprintf("the storage nodes are in %d zones, so lower zoneRedundancyMinZones or add nodes", len(zones))
	}
	return ""
}

func (in Input) busy() string {
	state := arbiter.InProgress(in.Snapshot)
	state.Layout.Pending, state.Layout.Foreign = in.Layout.Wanted, len(in.Layout.Foreign) > 0
	if why := state.BlocksStart(arbiter.Migration); why != "" {
		return why
	}
	for _, name := range in.DesiredNodes() {
		if _, exists := in.Nodes.Get(name); !exists {
			return name + " must join first"
		}
	}
	return cmp.Or(in.withoutRole(in.Nodes), forEach(in.Nodes, func(node observe.Node) string {
		if !node.Ready() || in.isOutdated(node, node.Pod.Annotations) {
			return "must be ready with the current spec"
		}
		return ""
	}))
}

func (in Input) volumesAtRisk() string {
	return forEach(in.Nodes, func(node observe.Node) string {
		if problem := in.PVCProblems[node.Name()]; problem != "" {
			return "cannot stop: " + problem
		}
		return ""
	})
}

func (in Input) withoutRole(nodes observe.Nodes) string {
	roles := in.Newest().Layout.Roles
	return forEach(nodes, func(node observe.Node) string {
		switch {
		case adminapi.HasRole(roles, observe.Recorded(node.GarageNode)):
			return ""
		case node.DrainRequested():
			return "gets no role while it has the annotation " + v1beta2.AnnotationDrain
		}
		return "has no role"
	})
}

// foreignNodes reports the nodes that would keep the old factor. Garage exits when it meets a peer with a higher one.
func (in Input) foreignNodes() string {
	found := map[string]bool{}
	note := func(id adminapi.NodeID, counts bool) {
		if _, managed := in.Nodes.WithID(id); counts && !managed {
			found[fmt.Sprintf("%.16s", id)] = true
		}
	}
	for _, response := range in.Processes {
		process, _ := response.Get() // another gate blocks on an unknown response
		for _, role := range process.Layout.Roles {
			note(role.ID, !slices.Contains(in.Layout.Tombstones, string(role.ID)))
		}
		for _, peer := range process.Status.Nodes {
			note(peer.ID, peer.Up)
		}
	}
	switch {
	case len(found) > 0:
		return "remove the edge gateways and other nodes that this GarageCluster cannot stop: " +
			msgfmt.Names(slices.Sorted(maps.Keys(found)))
	case len(in.Layout.Tombstones) > 0 && !in.forced():
		return "remove the roles in status.pendingGatewayTombstones" + orForce
	}
	return ""
}

// tooLittleSpace scales each data volume's usage by the ratio of the factors. It skips a file system that is much
// larger than the node's capacity, because other workloads probably share it.
func (in Input) tooLittleSpace() string {
	growth := float64(render.DesiredFactor(in.Cluster))/float64(render.Factor(in.Cluster)) - 1
	capacities := map[adminapi.NodeID]uint64{}
	for _, role := range in.Newest().Layout.Roles {
		capacities[role.ID], _ = role.Capacity.Storage()
	}
	return forEach(storageNodes(in.Snapshot), func(node observe.Node) string {
		process, _ := in.Processes.Verified(node).Get()
		data, _ := process.Disks()
		space, _ := data.Get()
		fits := growth*float64(space.Total-space.Available) <= float64(space.Available)
		if in.forced() || process.FullDisk() == "" && (fits || space.Total > 2*capacities[process.ID]) {
			return ""
		}
		return "has too little free space, so expand its volumes" + orForce
	})
}
