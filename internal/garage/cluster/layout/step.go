package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

// Constraints are the results of other steps that restrict a layout change. The maps are keyed by GarageNode name.
type Constraints struct {
	// Blockers is the arbiter's verdict.
	Blockers arbiter.Blockers
	// Unverified explains why a node failed the identity check.
	Unverified map[string]string
	// Expanding is true while PVCs are being expanded.
	Expanding bool
	// Undersized explains why a node's PVCs are smaller than the spec requests.
	Undersized map[string]string
	// Shares is the available fraction of the requested capacity, for nodes whose PVCs cannot expand.
	Shares map[string]float64
	// Request is the layout operation that the user requested by annotation, if any.
	Request *Request
	// MayReturn explains why a node that is down could come back.
	MayReturn map[string]string
}

// BuildInput returns the input of Decide, except for the state of block movement.
func BuildInput(snap observe.Snapshot, c Constraints) Input {
	atLeast, maximum := render.ZoneRedundancy(snap.Cluster)
	in := Input{
		Redundancy: adminapi.ZoneRedundancy{AtLeast: uint64(atLeast)},
		Factor:     int(render.Factor(snap.Cluster)),
		MinHealthy: int(ptr.Deref(snap.Cluster.Spec.LayoutManagement.MinNodesHealthy, 0)),
		Mixed:      snap.VersionMismatch(),
		Journal:    JournalFromStatus(snap.Cluster.Status.LayoutChange),
		Draining:   c.Blockers.Draining,
		Restarting: c.Blockers.Restarting,
		Expanding:  c.Expanding,
		Request:    c.Request,
		Fenced:     fencedNodes(snap),

		Advisor:          NewAdvisor(snap),
		OpenEnded:        len(snap.Pools.Specs) > 0 || !slices.ContainsFunc(snap.Nodes, isAutoStorage),
		ReadOnly:         snap.Cluster.Spec.LayoutManagement.IsReadOnly(),
		OwnerTags:        ownerTags(snap),
		RemoveTombstones: ptr.Deref(snap.Cluster.Spec.LayoutManagement.AutoApply, false),
	}

	view, isHandle := snap.Processes.Of(observe.EndpointName).Get()
	if isHandle && atLeast == 0 && !maximum {
		in.Redundancy = view.Layout.Redundancy // an existing cluster keeps its setting
	}

	for _, node := range snap.Nodes {
		in.Nodes = append(in.Nodes, buildNode(snap, node, c))
	}

	if len(in.Fenced) > 0 {
		in.Nodes = append(in.Nodes, undeclaredMembers(snap)...)
	}

	// The first layout must wait for nodes that are not created yet.
	for _, name := range slices.Concat(snap.DesiredNodes(), snap.Pools.Expected) {
		if _, exists := snap.Nodes.Get(name); !exists {
			missing := fact.Unknown[View]("GarageNode " + name + " does not exist yet")
			in.Nodes = append(in.Nodes, Node{Name: name, View: missing})
		}
	}

	in.addSites(snap)
	return in
}

// hadRole reports whether a layout version gave, or was about to give, the node a role.
func (n Node) hadRole() bool { return n.Since != observe.NoRoleVersion }

func isAutoStorage(node observe.Node) bool {
	_, auto := render.Ordinal(node.GarageNode)
	return auto && !node.Gateway()
}

// undeclaredMembers returns the connected members of a management handle that have no GarageNode, with their current
// roles. One of them writes the layout if the only declared node is lost.
func undeclaredMembers(snap observe.Snapshot) []Node {
	var nodes []Node
	endpoint, _ := snap.Processes.Of(observe.EndpointName).Get()
	seen := fact.Known(View{Layout: endpoint.Layout, History: endpoint.History, Status: endpoint.Status})
	for _, role := range endpoint.Layout.Roles {
		if _, declared := snap.Nodes.WithID(role.ID); !declared && endpoint.SeesUp(role.ID) {
			nodes = append(nodes, Node{Name: fmt.Sprintf("node %.16s", role.ID), ID: role.ID, Role: role.Role, View: seen})
		}
	}
	return nodes
}

func buildNode(snap observe.Snapshot, node observe.Node, c Constraints) Node {
	name := node.Name()
	response := snap.Processes.Verified(node)
	role, err := DesiredRole(snap, node, c.Shares)
	built := Node{
		Name:      name,
		ID:        observe.RecordedID(node.GarageNode),
		External:  node.Unobserved(),
		Role:      role,
		Blocked:   cmp.Or(c.Unverified[name], roleBlocker(snap, node, err)),
		Leaving:   isBeingRemoved(snap, node),
		Since:     uint64(max(observe.RoleVersion(snap.Cluster, node), 0)),
		MayReturn: c.MayReturn[name],
		Gateway:   node.Gateway(),
		Unmanaged: node.External(),
		Serves:    node.Serves(),
		Stopping:  node.Pod != nil && (node.Workload == nil || node.Pod.DeletionTimestamp != nil),
		View:      fact.Unknown[View](response.Why()),
	}

	built.Predecessor = node.Pod != nil && node.Pod.Annotations[v1beta2.AnnotationPredecessor] == "true"
	if !node.Gateway() && !observe.HadRole(snap.Cluster, node) && snap.DefersRoles() {
		built.Deferred = !adminapi.HasRole(snap.Newest().Layout.Roles, built.ID)
	}
	if !joinsUndersized(node, c.Shares) {
		built.Undersized = c.Undersized[name]
	}

	storage := node.GarageNode.Spec.Storage
	if !c.Expanding && storage != nil && len(storage.DataPaths) > 1 {
		wanted, _ := role.Capacity.Storage()
		built.Provided = uint64(float64(wanted) * c.Shares[name])
	}
	if process, known := response.Get(); known {
		built.View = fact.Known(View{Layout: process.Layout, History: process.History, Status: process.Status})
	}
	return built
}

// isBeingRemoved returns Node.Leaving. A deleted node that never had a role and will be recreated is not leaving.
func isBeingRemoved(snap observe.Snapshot, node observe.Node) bool {
	if node.DrainRequested() || snap.Cluster.IsRetiring() || observe.IsSurplus(snap.Cluster, node.GarageNode) {
		return true
	}
	if !isDeleted(snap, node) {
		return false
	}
	recreated := slices.Contains(snap.DesiredNodes(), node.Name()) && observe.NeverInLayout(node.GarageNode.Status)
	return !recreated
}

// isDeleted reports whether the node's deletion keeps it from getting a role. A migration of the replication factor
// needs all its storage nodes in the first layout, and a deletion cannot be undone, so such a node is drained later.
func isDeleted(snap observe.Snapshot, node observe.Node) bool {
	if node.GarageNode.DeletionTimestamp == nil {
		return false
	}
	isMember := !node.Gateway() && !observe.NeverInLayout(node.GarageNode.Status)
	return !isMember || !snap.Cluster.Status.FactorMigration.Running() || snap.Newest().Layout.Version >= FirstVersion
}

// roleBlocker explains why the node's role must not be assigned or changed now, or returns "".
func roleBlocker(snap observe.Snapshot, node observe.Node, roleErr error) string {
	switch {
	case roleErr != nil:
		return roleErr.Error()
	case isDeleted(snap, node):
		return "the GarageNode is being deleted"
	case node.IsSuspended():
		return node.WhySuspended()
	case node.Gateway() && snap.Cluster.IsRetiring():
		return "the site is retiring"
	case node.Name() == snap.DrainingNode():
		return "the node is draining"
	case observe.IsSurplus(snap.Cluster, node.GarageNode):
		return "spec.storage no longer includes the node"
	case node.Pod != nil && !snap.HasDesiredConfig(node) && snap.Bootstrapping(): // the factor or engine may differ
		return "its Pod must restart with the current configuration"
	}

	return ""
}

// DesiredRole returns the role that the spec requests for the node. If the node has no role yet and its PVCs cannot
// reach the requested size, the capacity is multiplied by its entry in shares.
func DesiredRole(snap observe.Snapshot, node observe.Node, shares map[string]float64) (adminapi.Role, error) {
	role, err := snap.Plan.Role(node.GarageNode)
	role.Zone = cmp.Or(snap.Zones[node.Name()], role.Zone)
	isAddress := func(tag string) bool { return strings.HasPrefix(tag, v1beta2.TagRPCAddress) }
	address := snap.Addresses[node.Name()]
	if address != "" && !slices.ContainsFunc(role.Tags, isAddress) {
		role.Tags = append(role.Tags, v1beta2.TagRPCAddress+address)
	}
	if node.Gateway() {
		return adminapi.Role{Zone: role.Zone, Tags: role.Tags, Capacity: adminapi.Gateway()}, err
	}

	if joinsUndersized(node, shares) {
		role.Capacity = int64(float64(role.Capacity) * shares[node.Name()])
	}
	return adminapi.Role{Zone: role.Zone, Tags: role.Tags, Capacity: adminapi.Bytes(uint64(role.Capacity))}, err
}

func joinsUndersized(node observe.Node, shares map[string]float64) bool {
	_, limited := shares[node.Name()]
	return limited && !ptr.Deref(node.GarageNode.Status.InLayout, false)
}

// A Builder derives the Input from a snapshot.
type Builder func(context.Context, observe.Snapshot) Input

// Run journals the plan and applies at most one layout version. The returned plan includes a rejection by Garage.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, plan Plan, build Builder, journal step.Journal[Plan],
) (Plan, outcome.Outcome) {
	if plan.Action == nil {
		return plan, outcome.Continue()
	}

	err := act(ctx, env, snap, plan, build, journal)
	rejection, isRejected := errors.AsType[*RefusedError](err)
	switch {
	case isRejected && !errors.Is(err, transaction.ErrStale):
		plan.Journal.Refused = rejection.Message
		plan.Refused = rejection.Message
		return plan, outcome.Outcome{Acted: true}
	case err != nil:
		return plan, step.Fail(snap.Cluster, err)
	case plan.Action.Kind == Stop:
		env.Events.Action(snap.Cluster, nil, "GatewayStopped", string(Stop),
			"Stopped "+plan.Action.Gateway+", so that its clients reconnect before it loses its role")
		return plan, outcome.Retry(step.WhenActed, "a gateway is stopping")
	}

	env.Events.Action(snap.Cluster, nil, "LayoutChanged", string(plan.Action.Kind),
		fmt.Sprintf("Layout version %d: %s", plan.Action.Version, plan.Action.For))
	return plan, outcome.Retry(step.WhenActed, "the layout was changed")
}

// act takes the plan's action. It excludes the other layout writers meanwhile.
func act(
	ctx context.Context, env step.Env, snap observe.Snapshot, plan Plan, build Builder, journal step.Journal[Plan],
) error {
	unlock := env.LockLayout(snap)
	defer unlock()

	actor := Actor{
		Journal: func(ctx context.Context) error { return journal.Intend(ctx, plan) },
		Reread: step.Reread(env, snap, func(ctx context.Context, live observe.Snapshot) (Input, error) {
			return build(ctx, live), nil
		}),
		Of: func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (API, error) {
			live := snap
			live.Nodes = nodes
			return writerFor(ctx, env.Admin, live, id)
		},
		Stop:      func(ctx context.Context, gateway observe.Node) error { return gateway.Workload.Stop(ctx, env.Applier) },
		Witnesses: Witnesses(snap),
		Discard: func(in Input) {
			lost, consent := Discards(in)
			env.Events.Discard(snap.Cluster, nil, consent, lost)
		},
	}
	return actor.Act(ctx, *plan.Action)
}
