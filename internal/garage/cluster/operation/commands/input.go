package commands

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Input is the observed state that Decide works from.
type Input struct {
	// Annotations are the annotations of the GarageCluster.
	Annotations map[string]string
	// Last is status.lastOperation, or nil.
	Last *v1beta2.LastOperation
	// Members are the managed (not external) nodes.
	Members []Member
	// Draining names the nodes being drained.
	Draining []string
	// Inconsistent explains why a node could mistake a row that it lacks for a deleted one. It is empty if reads use a
	// quorum.
	Inconsistent string
	// Layout evaluates a layout request.
	Layout func(layout.Request) layout.Verdict
}

// Member is a node on which operations run.
type Member struct {
	Name string
	// Unavailable explains why the node cannot run operations. It is empty if the node responds with its recorded ID.
	Unavailable string
}

// API is the part of the Garage Admin API that operations use.
type API interface {
	ConnectClusterNodes(ctx context.Context, nodes ...string) ([]adminapi.Connection, error)
	CreateMetadataSnapshot(ctx context.Context) (adminapi.NodeID, error)
	LaunchRepairOperation(ctx context.Context, repair adminapi.Repair) (adminapi.NodeID, error)
	ListWorkers(ctx context.Context) (adminapi.Answer[[]adminapi.Worker], error)
}

// WhyMayReturn returns why a node could come back with its recorded ID, or "" if it cannot.
func WhyMayReturn(node observe.Node, report fact.Fact[observe.Process]) string {
	process, answers := report.Get()
	switch {
	case node.External():
		return "it is an external node"
	case answers && process.ID != observe.RecordedID(node.GarageNode):
		return "" // its metadata volume was replaced
	case node.Pod != nil:
		return "its Pod still exists"
	case node.GarageNode.InPool():
		return "its host directories may still exist"
	case len(node.PVCs) > 0:
		return "its PVCs still exist"
	case node.GarageNode.Spec.Storage != nil && node.GarageNode.Spec.Storage.Metadata.ExistingClaim != "":
		return "its PVC is managed by the user"
	}

	return ""
}
