package workload

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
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
	// RolesDeferred is true if new nodes get their roles only with a new replication factor.
	RolesDeferred bool
	// Recovering is true while a lost node is being replaced. The layout may be unable to settle without a new node.
	Recovering bool
	// Adoptable is the set of missing nodes for which an undrained PVC exists.
	Adoptable map[string]bool
	// KeepRunning is the set of deleted nodes that must run until they are drained.
	KeepRunning map[string]bool
	// Rendered contains the desired objects of the nodes that may be started, by name.
	Rendered map[string]render.Node
}

// Plan lists, by GarageNode name, what to create or change.
type Plan struct {
	// Add lists the GarageNodes to create now.
	Add []string
	// Later lists the missing GarageNodes that must wait for the layout to settle.
	Later []string
	// Create lists the nodes that need a workload.
	Create []string
	// Configured lists the nodes whose Pod template uses the rendered ConfigMap, which must therefore exist.
	Configured []string
	// Surplus lists the operator-created nodes that spec.storage.replicas no longer includes.
	Surplus []string
	// Eject lists the operator-created nodes to hand over to the user under the Manual layout policy.
	Eject []string
	// HasClientService is set by Run when it has applied the Service for clients.
	HasClientService bool
}

// Decide returns which GarageNodes and workloads are missing, and which of them may be created now.
func Decide(in Input) Plan {
	var plan Plan
	plan.Add, plan.Later = in.missingNodes()
	for _, node := range in.Nodes {
		switch {
		case node.GarageNode.InPool(): // package nodepool manages it
			continue
		case !controlled(node) || node.Gateway(): // spec.storage.replicas does not cover it
		case in.Manual:
			plan.Eject = append(plan.Eject, node.Name())
		case in.surplus(node):
			plan.Surplus = append(plan.Surplus, node.Name())
		}

		if in.needsWorkload(node) {
			plan.Create = append(plan.Create, node.Name())
		}
		if in.configured(node) {
			plan.Configured = append(plan.Configured, node.Name())
		}
	}
	return plan
}

// missingNodes divides the wanted nodes that do not exist into those to create now and those that must wait.
func (in Input) missingNodes() (now, later []string) {
	var absent []string
	for _, name := range in.Wanted {
		if _, exists := in.Nodes.Get(name); !exists {
			absent = append(absent, name)
		}
	}

	beforeFirstLayout := in.InLayout == nil
	switch {
	case beforeFirstLayout || in.Recovering:
		return absent, nil
	case slices.ContainsFunc(absent, in.adoptable): // the layout may be waiting for these nodes
		now = lists.Filter(absent, in.adoptable)
		return now, slices.DeleteFunc(absent, in.adoptable)
	case in.Settled && (in.RolesDeferred || in.haveRoles()):
		return absent, nil
	}
	return nil, absent
}

func (in Input) adoptable(name string) bool { return in.Adoptable[name] }

// controlled reports whether a GarageCluster owns the node. Labels cannot show this, because an ejected node keeps
// them.
func controlled(node observe.Node) bool {
	owner := metav1.GetControllerOf(node.GarageNode)
	return owner != nil && owner.Kind == v1beta2.KindGarageCluster
}

func (in Input) surplus(node observe.Node) bool {
	ordinal, auto := render.Ordinal(node.GarageNode)
	return auto && ordinal >= len(in.Wanted)
}

// needsWorkload is false while a Pod outlives its workload, because that Pod still runs the node.
func (in Input) needsWorkload(node observe.Node) bool {
	_, rendered := in.Rendered[node.Name()]
	return rendered && node.Workload == nil && node.Pod == nil && in.shouldRun(node)
}

// configured reports whether the node's Pod template uses the rendered ConfigMap.
func (in Input) configured(node observe.Node) bool {
	rendered, isRendered := in.Rendered[node.Name()]
	if !isRendered || !in.shouldRun(node) || node.Workload == nil {
		return false
	}
	return node.Workload.Template().Annotations[v1beta2.AnnotationConfigHash] == rendered.ConfigHash
}

// shouldRun is also true for a deleted node that still has to be drained, except during foreground deletion, when
// Kubernetes would delete a new workload again.
func (in Input) shouldRun(node observe.Node) bool {
	if node.GarageNode.DeletionTimestamp == nil {
		return true
	}
	return in.KeepRunning[node.Name()] && !slices.Contains(node.GarageNode.Finalizers, metav1.FinalizerDeleteDependents)
}

// haveRoles reports whether every wanted node that exists has a role.
func (in Input) haveRoles() bool {
	return !slices.ContainsFunc(in.Nodes, func(node observe.Node) bool {
		return slices.Contains(in.Wanted, node.Name()) && !in.InLayout[node.Name()]
	})
}
