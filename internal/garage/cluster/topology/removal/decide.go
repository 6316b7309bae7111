package removal

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Kind is a type of removal action. Most are irreversible.
type Kind string

const (
	// Mark records in a node's status that its GarageCluster was deleted.
	Mark Kind = "Mark"
	// DeleteNode deletes a GarageNode that the deleted GarageCluster owns.
	DeleteNode Kind = "DeleteNode"
	// Stop stops a node's workload.
	Stop Kind = "Stop"
	// DeletePVC deletes a PVC.
	DropClaim Kind = "DeletePVC"
	// FinalizePVC removes the operator's finalizers from a PVC, including the rollout finalizer.
	FreeClaim Kind = "FinalizePVC"
	// FinalizeNode removes the finalizer from a GarageNode, which completes its deletion.
	FreeNode Kind = "FinalizeNode"
	// FinalizeCluster removes the finalizer from the GarageCluster, which completes its deletion.
	FreeCluster Kind = "FinalizeCluster"
)

// An Action is one removal action and its target.
type Action struct {
	Kind Kind
	// Node and PVC name the target. Both are empty if the target is the GarageCluster.
	Node, Claim string
}

// A Guard is a finalizer to add.
type Guard struct {
	// Node and PVC name the target. PVC is empty for a GarageNode, and both are empty for the GarageCluster.
	Node, Claim string
	// ClusterUID and Engine are the annotation values to set on a PVC.
	Store, Engine string
}

// Plan lists the finalizers to add, the next action, and what blocks deletion.
type Plan struct {
	// Guards are the finalizers to add now.
	Guards []Guard
	// Action is nil if there is nothing to do.
	Action *Action
	// Blocked explains, by node name, why a deleted node cannot be finalized.
	Held map[string]string
	// Waits describes the Pods that still have to terminate.
	Waits []string
}

// Decide returns the missing finalizers and at most one removal action.
func Decide(w Input) Plan {
	plan := Plan{Held: map[string]string{}}
	if w.Cluster != nil && !w.Cluster.Deleting && !w.Cluster.Guarded {
		plan.Guards = append(plan.Guards, Guard{})
	}
	for _, node := range w.Nodes {
		if node.Deleting || w.goes(node) {
			w.letGo(node, &plan)
		} else {
			plan.Guards = append(plan.Guards, w.guards(node)...)
		}
	}
	if plan.Action == nil && len(plan.Waits) == 0 && w.ended() {
		plan.Action = &Action{Kind: FreeCluster}
	}
	return plan
}

func (w Input) letGo(node Node, plan *Plan) {
	if why := w.holds(node); why != "" {
		plan.Held[node.Name] = why
		if w.stays(node) {
			plan.Guards = append(plan.Guards, w.guards(node)...) // it keeps running and may have new PVCs
		}
		return
	}
	switch kind, claim := w.nextAction(node); {
	case kind == wait:
		plan.Waits = append(plan.Waits, "the Pod of "+node.Name+" is terminating")
	case kind != "" && plan.Action == nil:
		plan.Action = &Action{Kind: kind, Node: node.Name, Claim: claim}
	}
}

// KeepRunning returns the set of deleted nodes that must run until they are drained or have reported their ID.
func (w Input) Stay() map[string]bool {
	found := map[string]bool{}
	for _, node := range w.Nodes {
		found[node.Name] = node.Deleting && w.stays(node)
	}
	return found
}

// mustRun reports whether the node's own data blocks its deletion. A node that is blocked only by unresponsive members
// may already have been stopped.
func (w Input) stays(node Node) bool {
	role, unknown := w.role(node)
	return w.holds(node) != "" && !node.Proved() && (role || node.EverInLayout || len(unknown) == 0)
}

func (w Input) goes(node Node) bool { return w.Cluster == nil || w.Cluster.Deleting || node.Left }

func (w Input) guards(node Node) []Guard {
	var guards []Guard
	if !node.Guarded {
		guards = append(guards, Guard{Node: node.Name})
	}
	for _, claim := range node.Claims {
		store := claim.Store // a pre-existing PVC joins this cluster only when its node gets a role
		if store == "" && (!claim.Older || node.EverInLayout) || w.gaveRole(node) {
			store = w.Cluster.UID
		}
		if !claim.Deleting && (!claim.Guarded || claim.Store != store || claim.Engine != w.Cluster.Engine) {
			guards = append(guards, Guard{Node: node.Name, Claim: claim.Name, Store: store, Engine: w.Cluster.Engine})
		}
	}
	return guards
}

// gaveRole reports whether the node's own layout shows that this GarageCluster assigned its role.
func (w Input) gaveRole(node Node) bool {
	says, known := node.Says.Get()
	return known && slices.ContainsFunc(says.Roles, func(role adminapi.NodeRole) bool {
		return role.ID == node.ID && slices.Contains(role.Tags, v1beta2.TagClusterUID+w.Cluster.UID)
	})
}

// wait is the pseudo-action for a node whose Pod is terminating.
const wait Kind = "wait"

// nextAction returns the next action for a node that may be removed, or "".
func (w Input) nextAction(node Node) (kind Kind, claim string) {
	switch {
	case w.goes(node) && !node.Marked:
		return Mark, ""
	case node.Deleting:
		if !node.Guarded {
			return "", ""
		}
	case w.Cluster == nil || node.Left:
		return "", "" // the user or the garbage collector deletes it
	case node.Ours:
		return DeleteNode, ""
	}
	if kind, claim := w.stop(node); kind != "" || !node.Deleting {
		return kind, claim
	}
	return FreeNode, ""
}

func (w Input) stop(node Node) (kind Kind, claim string) {
	switch {
	case node.HasWorkload:
		return Stop, ""
	case node.HasPod:
		return wait, ""
	}
	for _, claim := range node.Claims {
		switch {
		case !claim.Guarded:
		case node.DropClaims && claim.Recorded && !claim.Deleting && !w.spares(node, claim):
			return DropClaim, claim.Name
		default:
			return FreeClaim, claim.Name
		}
	}
	return "", ""
}

// mustRetain reports whether a PVC is retained regardless of the retention policy. The policy does not cover nodes of a
// previous GarageCluster. A PVC that predates the node, or names another cluster, may contain that cluster's data until
// this one gives the node a role.
func (w Input) spares(node Node, claim Claim) bool {
	gaveRole := node.EverInLayout && !slices.ContainsFunc(node.Claims, func(claim Claim) bool { return !w.ours(claim) })
	return node.Left || w.another(claim) && node.Proof == "" && !gaveRole
}

func (w Input) ours(claim Claim) bool { return w.Cluster != nil && claim.Store == w.Cluster.UID }

func (w Input) another(claim Claim) bool { return claim.Older || claim.Store != "" && !w.ours(claim) }

// empty reports whether the action's PVC contains no needed data: its node was drained, or started empty and never had
// a role.
func (w Input) empty(action Action) bool {
	return slices.ContainsFunc(w.Nodes, func(node Node) bool {
		return node.Name == action.Node && (node.Proved() || !node.EverInLayout && slices.ContainsFunc(node.Claims, func(claim Claim) bool {
			return claim.Name == action.Claim && !w.another(claim)
		}))
	})
}

func (w Input) ended() bool {
	return w.Cluster != nil && w.Cluster.Deleting && w.Cluster.Guarded && !slices.ContainsFunc(w.Nodes, func(node Node) bool {
		return node.Ours || !node.Left && (node.HasWorkload || node.HasPod)
	})
}

// blocker explains why a deleted node cannot be finalized, or returns "" if that loses no data.
func (w Input) holds(node Node) string {
	if w.goes(node) || !node.Guarded {
		return ""
	}
	role, unknown := w.role(node)
	order := fmt.Sprintf("kubectl annotate garagenode %s -n %s %s=true", node.Name, node.Namespace, v1beta2.AnnotationDrain)
	switch {
	case role:
		return "the node has a layout role and may store the only replica of some data. It keeps running until you drain it: " + order
	case len(unknown) > 0:
		return "cannot determine whether the node has a layout role: " + msgfmt.Reasons(unknown)
	case node.ID == "" && w.mayBe(node):
		return "the node uses an existing disk and has not reported its ID, so it may own a layout role that matches no GarageNode. Deletion continues when it reports its ID or that role is removed"
	case node.Proved(), node.lost() && node.GivenUp:
		return ""
	case node.EverInLayout && node.lost():
		return "the node had a layout role, is unreachable, and was not drained. If it is permanently lost, accept the loss of any data stored only there: " +
			fmt.Sprintf("kubectl annotate garagenode %s -n %s %s=true", node.Name, node.Namespace, v1beta2.AnnotationAllowMissingData)
	case node.EverInLayout:
		return "the node had a layout role, and its data is not verified on the other nodes. It keeps running until you drain it: " + order
	}
	return ""
}

// role reports whether any member shows a role for the node, and lists the members that did not respond. An
// unresponsive member without a role is ignored, because it may be lost permanently.
func (w Input) role(node Node) (shown bool, unknown []string) {
	var layouts []adminapi.Layout
	for _, other := range w.Nodes {
		if says, known := other.Says.Get(); known {
			layouts = append(layouts, says)
		}
	}
	for _, other := range w.Nodes {
		if other.External {
			continue
		}
		says, known := other.Says.Get()
		switch {
		case known:
			shown = shown || node.ID != "" && adminapi.HasRole(says.Roles, node.ID)
		case other.EverInLayout && other.Name != node.Name && layout.MayHave(layouts, other.ID):
			unknown = append(unknown, other.Name+": "+other.Says.Why())
		}
	}
	return shown, unknown
}

// mayOwnRole reports whether a node without an ID started from an existing disk while the layout has a role that
// matches no known node.
func (w Input) mayBe(node Node) bool {
	if !node.Brought && !slices.ContainsFunc(node.Claims, func(claim Claim) bool { return claim.Older }) {
		return false
	}
	known := map[adminapi.NodeID]bool{}
	for _, other := range w.Nodes {
		known[other.ID] = true
	}
	return slices.ContainsFunc(w.Nodes, func(other Node) bool {
		says, _ := other.Says.Get()
		return slices.ContainsFunc(says.Roles, func(role adminapi.NodeRole) bool { return !known[role.ID] })
	})
}

// Waiting describes what the deletion of the GarageCluster is waiting for.
func (p Plan) Waiting() string {
	if len(p.Waits) == 0 {
		return "its GarageNodes are being deleted"
	}
	return msgfmt.Clauses(p.Waits)
}
