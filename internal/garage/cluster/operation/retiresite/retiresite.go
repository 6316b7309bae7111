// Package retiresite decides when a federated site has no data left, so that its GarageCluster can be deleted.
//
// While status.siteRetirement exists, the site gets no new roles. Package layout removes its gateways. Package drain
// removes all pending nodes in one layout version, and then verifies them one at a time. This package records each
// completed drain. No node stops before the GarageCluster is deleted, so a retirement can be cancelled until then.
//
// # Guarantees
//
// A retirement is complete only if every storage node that ever had a role has a completed drain, and the layout has no
// role of this site. A drained node stays empty while it has no role. Its record is discarded if it has a role again,
// or may have had one in a layout version that the operator did not observe.
//
// # Crash safety
//
// The only action is a status write with a resourceVersion precondition, which ends the reconcile. One write both
// records a drain and clears its journal. A cancellation clears the record before any role is restored.
package retiresite

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names a site's retirement in status.waits.
const Operation = "Retirement"

var (
	// gateAllowed waits for the spec and the other sites to allow the retirement of this site.
	gateAllowed = wait.Gate{Name: "RetirementAllowed", Patience: wait.Brief, Reason: v1beta2.ReasonRetirementBlocked}
	// gateLayout waits for a node of the retiring site to report the current layout.
	gateLayout = wait.Gate{
		Name: "RetirementLayoutKnown", Patience: wait.Startup, Reason: v1beta2.ReasonRetirementBlocked,
	}
	// gateDrains waits for the drains of the nodes of a retiring site.
	gateDrains = wait.Gate{Name: "SiteDrained", Patience: wait.Delegated, Reason: v1beta2.ReasonSiteRetiring}
	// gateRoles waits for the last roles of a drained site to leave the layout.
	gateRoles = wait.Gate{Name: "SiteRolesRemoved", Patience: 30 * time.Minute, Reason: v1beta2.ReasonSiteRetiring}
)

// Input is the observed state that Decide works from.
type Input struct {
	// Requested reports whether the GarageCluster has the drain annotation.
	Requested bool
	// Refusal explains why the spec or another site does not allow a retirement to start, if that is so.
	Refusal string
	// Record is the persisted retirement, or nil.
	Record *v1beta2.SiteRetirement
	// Drain is the persisted drain journal.
	Drain v1beta2.StorageDrain
	// Others are the operations in progress.
	Others arbiter.State
	// Layout is the newest layout that a local node reports. Its version is 0 if none does.
	Layout adminapi.Layout
	// Factor is the replication factor.
	Factor int
	// OwnerTag marks the roles that this site assigned.
	OwnerTag string
	Nodes    []Node
}

// Node is one GarageNode of the site.
type Node struct {
	Name string
	// ID is empty if none is recorded.
	ID adminapi.NodeID
	// HadRole reports whether the node was ever given a role, or was about to be.
	HadRole bool
	Gateway bool
}

// Plan is the next state of the retirement.
type Plan struct {
	// Record must be persisted before any other step runs. It is nil if no retirement has started.
	Record *v1beta2.SiteRetirement
	// CloseDrain means that Record includes the drain's result, so the same write clears the drain journal.
	CloseDrain bool
	// Waiting explains why a requested retirement has not started or is not complete.
	Waiting wait.Wait
}

// Decide starts, advances, completes or cancels a retirement.
func Decide(in Input, now time.Time) Plan {
	stamp := new(metav1.NewTime(now.Truncate(time.Second)))
	switch {
	case !in.Requested:
		return Plan{}
	case in.layoutUnknown():
		return Plan{Record: in.Record, Waiting: gateLayout.Closed("no local node reports the current layout").With(
			wait.Do("Bring a node back"), Destroy("If the site never joined, set spec.deletionPolicy to Destroy"))}
	case in.Record == nil:
		if why := in.checkCanStart(); why.Blocks() {
			return Plan{Waiting: why}
		}
		in.Record = &v1beta2.SiteRetirement{StartedAt: stamp}
	}

	plan := in.recordDrains()
	plan.Waiting = in.checkComplete(plan)
	if plan.Waiting.Blocks() {
		plan.Record.CompletedAt = nil
	} else if plan.Record.CompletedAt == nil {
		plan.Record.CompletedAt = stamp
	}
	return plan
}

// Destroy returns the remedy of letting a site be deleted without a retirement.
func Destroy(text string) wait.Remedy {
	return wait.EditSpec(text).Discarding(loss.Whole("data", "that only this site has"))
}

func (in Input) version() int64 { return int64(in.Layout.Version) }

func (in Input) layoutUnknown() bool {
	olderThanRecord := in.Record != nil && in.version() < in.Record.LayoutVersion
	return in.version() == 0 || olderThanRecord
}

func (in Input) isLocal(role adminapi.NodeRole) bool {
	return slices.Contains(role.Tags, in.OwnerTag) ||
		slices.ContainsFunc(in.Nodes, func(node Node) bool { return node.ID == role.ID })
}

func (in Input) checkCanStart() wait.Wait {
	survivors := 0
	for _, role := range in.Layout.Roles {
		if role.Stores() && !in.isLocal(role) {
			survivors++
		}
	}

	busy := in.Others.WhyCannotStart(arbiter.Retirement)
	switch {
	case in.Refusal != "":
		return gateAllowed.Closed(in.Refusal).With(wait.EditSpec("Resolve this, or remove the drain annotation"))
	case busy != "":
		return gateDrains.Closed(busy)
	case survivors < in.Factor:
		return gateAllowed.Closedf("the other sites have %d storage nodes, fewer than the replication factor of %d",
			survivors, in.Factor).With(wait.Do("Add nodes at the other sites"))
	}
	return wait.Wait{}
}

// recordDrains sorts the storage nodes into drained and pending ones.
func (in Input) recordDrains() Plan {
	plan := Plan{Record: &v1beta2.SiteRetirement{
		StartedAt:     in.Record.StartedAt,
		CompletedAt:   in.Record.CompletedAt,
		LayoutVersion: in.version(),
	}}
	for _, node := range in.Nodes {
		hasRole := adminapi.HasRole(in.Layout.Roles, node.ID)
		neverHadRole := !node.HadRole && !hasRole
		switch {
		case node.Gateway || neverHadRole: // has no data to drain
		case !hasRole && (in.justDrained(node) || in.drainedEarlier(node)):
			plan.Record.DrainedNodeIDs = append(plan.Record.DrainedNodeIDs, string(node.ID))
			plan.CloseDrain = plan.CloseDrain || in.justDrained(node)
		default:
			plan.Record.PendingNodes = append(plan.Record.PendingNodes, node.Name)
		}
	}

	return plan
}

// justDrained reports whether the drain journal shows the node as drained in the current layout version.
func (in Input) justDrained(node Node) bool {
	return in.Drain.CompletedAt != nil && in.Drain.GarageNodeID == string(node.ID) &&
		in.Drain.SeenLayoutVersion == in.version()
}

// drainedEarlier reports whether the node is recorded as drained, and no layout version went unobserved since.
func (in Input) drainedEarlier(node Node) bool {
	return slices.Contains(in.Record.DrainedNodeIDs, string(node.ID)) && in.version() <= in.Record.LayoutVersion+1
}

// checkComplete explains why the retirement is not complete.
func (in Input) checkComplete(plan Plan) wait.Wait {
	if pending := plan.Record.PendingNodes; len(pending) > 0 {
		return gateDrains.Closed("not drained yet: " + msgfmt.Names(pending)).On(pending...)
	}

	if i := slices.IndexFunc(in.Layout.Roles, in.isLocal); i >= 0 {
		return gateRoles.Closedf("node %.16s of this site still has a role", in.Layout.Roles[i].ID).With(
			wait.Do("If it has no GarageNode, recreate that"), wait.Do("Otherwise remove the role with Garage's CLI").
				Discarding(observe.ReplicasOf(string(in.Layout.Roles[i].ID))...))
	}

	source := in.Drain.GarageNodeName
	return gateDrains.If(source != "" && !plan.CloseDrain, "the drain of "+source+" has not ended")
}

// Run persists any change to the retirement and then ends the reconcile, so that other steps see only persisted state.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, journal step.Journal[Plan]) (Plan, outcome.Outcome) {
	in := buildInput(snap)
	plan := Decide(in, env.Clock.Now())
	if equality.Semantic.DeepEqual(plan.Record, in.Record) && !plan.CloseDrain {
		return plan, outcome.Continue()
	}
	if err := journal.Record(ctx, plan); err != nil {
		return plan, step.Abort(err)
	}

	note := "Cancelled the retirement of the site"
	if record := plan.Record; record != nil {
		note = fmt.Sprintf("Retiring the site: %d nodes are drained and %d are pending in layout version %d",
			len(record.DrainedNodeIDs), len(record.PendingNodes), record.LayoutVersion)
	}

	env.Events.Action(snap.Cluster, nil, "SiteRetirement", "Record", note)
	return plan, outcome.Retry(step.WhenActed, "the retirement advanced")
}

func buildInput(snap observe.Snapshot) Input {
	cluster := snap.Cluster
	in := Input{Requested: cluster.RetirementRequested(), Record: cluster.Status.SiteRetirement}
	if !in.Requested {
		return in
	}

	in.Refusal = refusal(snap)
	in.Drain = cluster.Status.StorageDrain
	in.Layout = snap.Newest().Layout
	in.Others = arbiter.InProgress(snap)
	in.Factor = int(render.Factor(cluster))
	in.OwnerTag = v1beta2.TagClusterUID + string(cluster.UID)

	for _, node := range snap.Nodes {
		in.Nodes = append(in.Nodes, Node{
			Name:    node.Name(),
			ID:      observe.RecordedID(node.GarageNode),
			Gateway: node.Gateway(),
			HadRole: observe.HadRole(cluster, node),
		})
	}

	for _, name := range snap.DesiredNodes() {
		if _, exists := snap.Nodes.Get(name); !exists && usesRetainedPVCs(snap, name) {
			in.Nodes = append(in.Nodes, Node{Name: name, HadRole: true})
		}
	}
	return in
}

// usesRetainedPVCs reports whether a node that does not exist yet will adopt the PVCs of an undrained node.
func usesRetainedPVCs(snap observe.Snapshot, name string) bool {
	ordinal, _, _ := render.Slot(snap.Cluster.Name, name)
	return snap.Slots[ordinal] != ""
}

// refusal returns Input.Refusal.
func refusal(snap observe.Snapshot) string {
	for _, node := range snap.Nodes {
		if why := node.WhySuspended(); why != "" {
			return why
		}
	}

	spec := snap.Cluster.Spec
	switch {
	case spec.DeletionPolicy != v1beta2.DeletionPolicyDrain || !snap.Cluster.IsFederated():
		return "it requires spec.deletionPolicy Drain and another site in spec.remoteClusters"
	case spec.LayoutManagement.IsReadOnly():
		return layout.ReadOnlyReason
	}
	return layout.SiteProblem(snap)
}
