package workload

import (
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// Input is the state that Decide evaluates.
type Input struct {
	// Wanted names the GarageNodes that spec.storage.replicas requires, lowest ordinal first.
	Wanted []string
	// Manual is true if the user creates the GarageNodes.
	Manual bool
	// Nodes are the existing nodes.
	Nodes observe.Nodes
	// InLayout is the set of nodes with a role in the applied layout. It is nil only before the first layout.
	InLayout map[string]bool
	// Settled is true if no layout change is pending and no member is syncing one.
	Settled bool
	// Recovering is true while a lost node is being replaced. The layout may be unable to settle without a new node.
	Recovering bool
	// Adoptable is the set of missing nodes for which an undrained PVC exists.
	Adoptable map[string]bool
	// KeepRunning is the set of deleted nodes that must run until they are drained.
	KeepRunning map[string]bool
	// Rendered contains the desired objects of the nodes that may be started, by name.
	Rendered map[string]render.Node
}
