package replicationfactor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateConfirmed waits for the user to accept the downtime of changing the replication factor.
	GateConfirmed = wait.Gate{Name: "FactorConfirmed"}
	// GateSupported waits for the user to resolve a setting with which the replication factor cannot change.
	GateSupported = wait.Gate{Name: "FactorSupported"}
	// GateRoles waits for every node to have a role, or for a new one to be ready for its role with the new factor.
	GateRoles = wait.Gate{Name: "RolesAssigned", Patience: 30 * time.Minute}
	// GateForeign waits for the removal of nodes that would keep the old replication factor.
	GateForeign = wait.Gate{Name: "NoForeignNodes"}
	// GateSpace waits for enough free space for the additional replicas.
	GateSpace = wait.Gate{Name: "EnoughSpace"}
	// GateAdmitted waits for the API server to admit the Pods that purge the layout.
	GateAdmitted = wait.Gate{Name: "TaskPodsAdmitted", Patience: time.Minute}
	// GateStatistics waits for a build of Garage whose statistics the operator can read.
	GateStatistics = wait.Gate{Name: "StatisticsReported"}
	// GateSnapshots waits for every storage node to write a metadata snapshot.
	GateSnapshots = wait.Gate{Name: "MetadataSnapshots", Patience: time.Hour}
	// GateStopped waits for all Garage Pods to stop.
	GateStopped = wait.Gate{Name: "NodesStopped", Patience: wait.Startup}
	// GateTasks waits for a Pod to check or purge the layout on each metadata volume.
	GateTasks = wait.Gate{Name: "MetadataTasksDone", Patience: 30 * time.Minute}
	// GateIndexed waits for the nodes to index the last writes before they stopped.
	GateIndexed = wait.Gate{Name: "MetadataIndexed", Patience: wait.Measured}
)

const forceSuffix = ",force"

// specChecks need no running node, and are repeated until the purge begins.
var specChecks = []func(Input) wait.Wait{
	Input.checkConfirmed, Input.checkSupported, Input.checkOnlyReplica, Input.checkKeepsTables,
	Input.checkEnoughNodes, Input.checkWritable,
}

// liveChecks need the running nodes, and must pass before those stop.
var liveChecks = []func(Input) wait.Wait{
	Input.checkHealthy, Input.checkIdle, Input.checkNoForeignNodes, Input.checkZones, Input.checkMinHealthy,
	Input.checkFreeSpace, Input.checkPVCs, Input.checkTasksAdmitted,
	func(in Input) wait.Wait { return in.orUnknown(in.Unsynced) },
}

// closedGates returns what keeps a requested migration from starting.
func (in Input) closedGates() []wait.Wait {
	return wait.Check(in, slices.Concat(specChecks, liveChecks)...)
}

// restoreFactor returns the remedy of withdrawing the request. New nodes that stay would then join with the old factor.
func (in Input) restoreFactor() wait.Remedy {
	if len(in.Layout.Deferred) > 0 || len(in.missingNodes()) > 0 {
		return wait.EditSpec("Remove the new nodes, and then restore spec.replication.factor")
	}
	return wait.EditSpec("Restore spec.replication.factor")
}

func (in Input) inspect(closed wait.Wait) wait.Wait {
	return layout.NewAdvisor(in.Snapshot).Inspect(closed)
}

// orUnknown returns the fact's value, and blocks if it is unknown.
func (in Input) orUnknown(f fact.Fact[wait.Wait]) wait.Wait {
	if closed, known := f.Get(); known {
		return closed
	}
	return in.inspect(layout.GateAnswers.Closed(cmp.Or(f.Why(), "the state is unknown")))
}

func (in Input) checkHealthy() wait.Wait {
	return health.Wait(layout.NewAdvisor(in.Snapshot), problem(in.Unhealthy), in.Layout.Syncing)
}

func (in Input) checkTasksAdmitted() wait.Wait {
	return GateAdmitted.If(in.Rejected != "", in.Rejected).
		With(wait.Do("Allow the Pod in the admission policy"), in.restoreFactor())
}

// confirmation is the consent to the desired factor. With forceSuffix, it also overrides some checks.
func (in Input) confirmation(suffix string) consent.Consent {
	to := render.DesiredFactor(in.Cluster)
	lost, _ := Discards(in.Cluster, render.Factor(in.Cluster), to)
	return consent.Consent{
		On:    in.Cluster,
		Key:   v1beta2.AnnotationPurgeClusterLayout,
		Token: fmt.Sprintf("factor=%d%s", to, suffix),
		Loss:  lost,
	}
}

// abortConsent is the consent to abandon the running migration.
func (in Input) abortConsent() consent.Consent {
	return consent.Consent{
		On:    in.Cluster,
		Key:   v1beta2.AnnotationPurgeClusterLayoutAbort,
		Token: in.Cluster.Status.FactorMigration.PurgeID,
	}
}

func (in Input) forced() bool { return in.confirmation(forceSuffix).Given() }

func (in Input) forceRemedy() wait.Remedy {
	return in.confirmation(forceSuffix).Remedy("Or migrate regardless")
}

func (in Input) checkConfirmed() wait.Wait {
	if abort := in.abortConsent(); consent.Value(in.Cluster, abort.Key) != "" {
		return GateConfirmed.Closed("the annotation "+abort.Key+" is set").
			With(in.restoreFactor(), abort.Withdraw("Or remove the annotation"))
	}
	return GateConfirmed.If(!in.confirmation("").Given() && !in.forced(),
		"the migration stops all nodes, and is not confirmed").
		With(in.restoreFactor(), in.confirmation("").Remedy("Or accept the downtime"))
}

// checkOnlyReplica blocks a migration to factor 1 if a node could acknowledge a block that it has failed to write. The
// other nodes would then delete their intact files.
func (in Input) checkOnlyReplica() wait.Wait {
	names := in.Nodes.NamesWhere(func(node observe.Node) bool {
		process, _ := in.Processes.Of(node.Name()).Get()
		return process.Info.HidesFailedWrites()
	})
	return GateSupported.If(render.DesiredFactor(in.Cluster) == 1 && len(names) > 0,
		"Garage before 2.3 can lose the only replica of a block on a full disk").
		On(names...).With(in.restoreFactor(), wait.EditSpec("Or first upgrade to Garage 2.3 or later"))
}

// checkKeepsTables blocks a migration on Garage 2.0. A node that has no layout for 20 seconds hands its buckets and
// keys to no other node, and then deletes them.
func (in Input) checkKeepsTables() wait.Wait {
	names := in.Nodes.NamesWhere(func(node observe.Node) bool {
		process, _ := in.Processes.Of(node.Name()).Get()
		return process.Health.IsFrom20
	})
	return GateSupported.If(len(names) > 0, "Garage 2.0 can delete all buckets and keys while it has no layout").
		On(names...).With(in.restoreFactor(), wait.EditSpec("Or first upgrade to Garage 2.1 or later"))
}

func (in Input) checkSupported() wait.Wait {
	switch {
	case len(in.Pools.Specs) > 0:
		return GateSupported.Closed("clusters with node-local pools cannot be migrated").With(in.restoreFactor())
	case len(in.Sites) > 0:
		return GateSupported.Closed("federated clusters cannot be migrated").With(in.restoreFactor())
	case in.Image == "":
		return GateSupported.Closed("the task Pods have no image").With(wait.Do("Set --operator-image on the operator"))
	case in.Cluster.Spec.Replication.ConsistencyMode == v1beta2.ConsistencyDangerous && !in.forced():
		return GateSupported.Closed("consistencyMode dangerous acknowledges writes on one node").With(
			wait.EditSpec("Change spec.replication.consistencyMode"),
			in.forceRemedy().Discarding(loss.Unknown("cluster", in.Cluster.Name, "unreplicated write")))
	}

	return firstOf(in.Nodes, in.checkRestartable)
}

func (in Input) checkRestartable(node observe.Node) wait.Wait {
	set := in.Rendered[node.Name()].StatefulSet
	switch {
	case set == nil:
		return GateSupported.Closed(node.Name()+" is not run by a StatefulSet").
			With(in.restoreFactor(), wait.Do("Or drain the node first"))
	case !node.Gateway() && render.EphemeralVolume(set.Spec.Template.Spec) != "":
		return GateSupported.Closed(node.Name() + " would lose the data on its EmptyDir").With(in.restoreFactor())
	case node.IsSuspended():
		return layout.NewAdvisor(in.Snapshot).CheckSuspended(node.Name(), node.WhySuspended())
	case in.IsBeingRemoved(node):
		return layout.GateTurn.Closed(node.Name() + " is being removed")
	}

	return wait.Wait{}
}

// checkIdle blocks while another operation runs, or a node has yet to start, catch up or restart with the current spec.
func (in Input) checkIdle() wait.Wait {
	state := arbiter.InProgress(in.Snapshot)
	state.Layout.Pending = in.Layout.Wanted
	state.Layout.Foreign = len(in.Layout.Foreign) > 0
	if why := state.WhyCannotStart(arbiter.Migration); why != "" {
		return layout.GateTurn.Closed(why)
	}
	if closed := in.checkAllCanJoin(); closed.Blocks() {
		return closed
	}

	closed := forEach(health.GateFit, in.Nodes, observe.Node.WhyUnfitForBlockRepair)
	if closed.Blocks() {
		return closed
	}

	gate := rollout.GatePods
	if len(wait.Of(in.Cluster.Status.Waits, rollout.Operation)) > 0 { // the rollout reports unready Pods itself
		gate = layout.GateTurn
	}

	return forEach(gate, in.Nodes, func(node observe.Node) string {
		if !node.Ready() || in.isOutdated(node, node.Pod.Annotations) {
			return "must be ready with the current spec"
		}
		return ""
	})
}

func (in Input) checkPVCs() wait.Wait {
	return firstOf(in.Nodes, func(node observe.Node) wait.Wait { return in.PVCProblems[node.Name()] }).
		With(in.restoreFactor())
}

func (in Input) checkHaveRoles(nodes observe.Nodes) wait.Wait {
	var remedy wait.Remedy
	roles := in.Newest().Layout.Roles
	closed := forEach(GateRoles, nodes, func(node observe.Node) string {
		switch {
		case adminapi.HasRole(roles, observe.RecordedID(node.GarageNode)):
			return ""
		case node.DrainRequested():
			remedy = consent.Consent{On: node.GarageNode, Key: v1beta2.AnnotationDrain}.Withdraw("Remove the annotation")
			return "gets no role while it has the annotation " + v1beta2.AnnotationDrain
		}
		return "has no role"
	})
	return in.inspect(closed.With(remedy))
}

// checkNoForeignNodes reports the nodes that would keep the old factor. Garage exits when it meets a peer with a higher
// one.
func (in Input) checkNoForeignNodes() wait.Wait {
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
		return GateForeign.Closed("this GarageCluster cannot stop "+msgfmt.Names(slices.Sorted(maps.Keys(found)))).
			With(in.restoreFactor(), wait.Do("Or remove the edge gateways and other nodes that it does not manage"))
	case len(in.Layout.Tombstones) > 0 && !in.forced():
		return GateForeign.Closed("the layout has the roles in status.pendingGatewayTombstones").
			With(wait.EditSpec("Set spec.layoutManagement.autoApply to remove them"), in.forceRemedy())
	}
	return wait.Wait{}
}
