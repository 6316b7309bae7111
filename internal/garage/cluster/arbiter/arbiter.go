// Package arbiter decides the precedence of the topology operations. controller/order.go has the order in which a
// reconcile advances them.
//
// A running migration of the replication factor excludes everything except the layout changes that it needs, because
// the layout and the tables do not show where the data is. Otherwise a recovery comes first, and nothing blocks it. A
// retirement and a node replacement only request drains and layout changes. A migration starts last, when all others
// are idle.
//
// Of a layout change, a rollout and a drain, the one that has written its journal finishes first. Otherwise they run in
// that order. A layout change that cannot proceed for a long time yields to a rollout.
//
// The stop of a pool member waits for the operations that have begun. Its request keeps a rollout or a drain from
// starting.
//
// Each verdict becomes one gate of its operation. The rollout skips that gate for a node that is already down,
// because a new Pod may be what the other operation is waiting for.
package arbiter

import (
	"cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

// An Operation is a kind of topology change.
type Operation int

// The operations that WhyCannotStart knows. Decide covers the others.
const (
	Recovery Operation = iota
	Retirement
	Replacement
	Migration
	OutOfService
)

// InProgress returns the state that the persisted journals show. The caller adds what is only pending.
func InProgress(snap observe.Snapshot) State {
	return State{
		Draining:     snap.DrainingNode(),
		Restarting:   snap.Cluster.Status.StorageRollout.GarageNodeName,
		Recovering:   snap.RecoveringNode(),
		Retiring:     snap.Cluster.IsRetiring(),
		OutOfService: snap.OutOfServiceNode(),
	}
}

// WhyCannotStart explains why the operation must wait for another one, or returns "".
func (s State) WhyCannotStart(operation Operation) string {
	busy := cmp.Or(s.Draining, s.Recovering, s.Restarting)
	switch {
	case operation == Retirement && s.Draining != "":
		return "the drain of " + s.Draining + " must end first"
	case operation == Replacement && s.ReplacingNode != "":
		return s.ReplacingNode + " is replaced first"
	case operation == Replacement && s.Retiring:
		return "the site is retiring, so a replacement would get no role"
	case (operation == Migration || operation == OutOfService) && busy != "":
		return "the drain, recovery or restart of " + busy + " must finish first"
	case operation == Migration && (s.Layout.Pending || s.Layout.Foreign):
		return "a layout change must finish first"
	}
	return ""
}

// State describes the operations that are in progress or pending. The verdict for an operation does not depend on
// its own demand or on lower-priority demand, so the caller can fill in State as it plans each operation.
type State struct {
	// Draining and Restarting name the nodes in the persisted drain and rollout journals, if any.
	Draining, Restarting string
	Layout               LayoutDemand
	Rollout              RolloutDemand
	// Expanding is true while PVCs are being expanded, which leads to a layout change.
	Expanding bool
	// Recovering names a node whose lost replicas are not restored yet. No rollout or drain starts until they are.
	Recovering string
	// Joining names a Kubernetes Node whose pool Pod could start at any moment, which also leads to a layout change.
	Joining string
	// ReplacingNode names the node that is being replaced with a new GarageNode.
	ReplacingNode string
	// Retiring is true once the retirement of the site has started.
	Retiring bool
	// OutOfService names the pool member that the user wants to be stopped.
	OutOfService string
}

// LayoutDemand summarizes the layout plan.
type LayoutDemand struct {
	// Pending means that the layout differs from the spec.
	Pending bool
	// Foreign means that Garage has staged changes that the operator did not make.
	Foreign bool
	// Rejected means that Garage rejected the pending change, or that this site may not apply it now.
	Rejected bool
	// AwaitsBlocks means that the pending change is waiting for blocks to move, which can take hours.
	AwaitsBlocks bool
	// MixedVersions means that nodes run different Garage versions, which only a rollout can fix.
	MixedVersions bool
	// BlocksMoving explains why blocks may still be moving after the last change. It is empty if none are.
	BlocksMoving string
}

// yieldsToRollout reports whether the pending change cannot proceed for a long time.
func (d LayoutDemand) yieldsToRollout() bool { return d.Rejected || d.AwaitsBlocks || d.MixedVersions }

// RolloutDemand summarizes the restarts that are due.
type RolloutDemand struct {
	// Pending means that at least one Pod is outdated, and could return from a restart.
	Pending bool
	// OutOfTurn names the node whose Pod the rollout is ready to replace whatever its verdict is, if any.
	OutOfTurn string
	// Disconnecting means that the drain's source must restart before it loses its role. It is the one case in which a
	// drain yields to a rollout, so both verdicts need it.
	Disconnecting bool
}

// A Verdict states what blocks each operation. A zero field means that no other operation blocks it.
type Verdict struct {
	Layout Blockers
	// Rollout and Drain are explanations for a condition message.
	Rollout, Drain string
}

// Blockers names the nodes whose drain or restart blocks a layout change.
type Blockers struct{ Draining, Restarting string }

const (
	layoutFirst = "a pending layout change must be applied first"
	mustReturn  = " must return to service first"
)

// Decide returns the verdicts for a layout change, a rollout and a drain.
func Decide(s State) Verdict {
	verdict := Verdict{
		Layout:  Blockers{Draining: s.Draining, Restarting: s.Restarting},
		Rollout: s.whyRolloutWaits(),
		Drain:   s.whyDrainWaits(),
	}

	// A recovery keeps a restart or a drain from starting, but not from finishing.
	recovery := "the recovery of " + s.Recovering + " must finish first"
	if s.Recovering != "" && s.Restarting == "" {
		verdict.Rollout = recovery
	}
	if s.Recovering != "" && s.Draining == "" {
		verdict.Drain = recovery
	}
	return verdict
}

func (s State) whyRolloutWaits() string {
	switch {
	case s.Layout.Foreign && s.Draining == "": // a drain stages its own change
		return "the layout has staged changes that the operator did not make"
	case s.Restarting != "" || s.Rollout.Disconnecting: // the other operations wait for this restart
		return ""
	case s.Draining != "":
		return s.Draining + " is draining"
	case s.OutOfService != "":
		return s.OutOfService + mustReturn
	case s.Layout.Pending && !s.Layout.yieldsToRollout():
		return layoutFirst
	}
	return ""
}

func (s State) whyDrainWaits() string {
	restarting := cmp.Or(s.Restarting, s.Rollout.OutOfTurn)
	switch {
	case s.Rollout.Disconnecting:
		return s.Draining + " restarts first, so that S3 clients reconnect to other nodes"
	case restarting != "":
		return "the Pod of " + restarting + " is being replaced"
	case s.Draining != "":
		return ""
	case s.OutOfService != "":
		return s.OutOfService + mustReturn
	case s.Rollout.Pending:
		return "a pending rollout must finish first"
	case s.Layout.Pending:
		return layoutFirst
	case s.Joining != "":
		return "Node " + s.Joining + " must join its pool first, or be unselected"
	case s.Expanding:
		return "PVC expansion must finish first"
	}
	return s.Layout.BlocksMoving
}
