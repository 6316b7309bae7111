package workload

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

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
}

// Decide returns which GarageNodes and workloads are missing, and which of them may be created now.
func Decide(w Input) Plan {
	var plan Plan
	plan.Add, plan.Later = w.missing()
	for _, node := range w.Nodes {
		switch {
		case !controlled(node):
		case w.Manual:
			plan.Eject = append(plan.Eject, node.Name())
		case w.surplus(node):
			plan.Surplus = append(plan.Surplus, node.Name())
		}
		if w.lacks(node) {
			plan.Create = append(plan.Create, node.Name())
		}
		if w.configured(node) {
			plan.Configured = append(plan.Configured, node.Name())
		}
	}
	return plan
}

func (w Input) missing() (now, later []string) {
	for _, name := range w.Wanted {
		if _, exists := w.Nodes.Get(name); !exists {
			later = append(later, name)
		}
	}
	switch {
	case w.InLayout == nil:
		return later, nil
	case slices.ContainsFunc(later, w.kept): // the layout may be waiting for these nodes
		now = slices.DeleteFunc(slices.Clone(later), func(name string) bool { return !w.kept(name) })
		return now, slices.DeleteFunc(later, w.kept)
	case w.Settled && w.haveRoles():
		return later, nil
	}
	return nil, later
}

func (w Input) kept(name string) bool { return w.Kept[name] }

// controlled reports whether a GarageCluster owns the node. Labels cannot show this, because an ejected node keeps
// them.
func controlled(node observe.Node) bool {
	owner := metav1.GetControllerOf(node.GarageNode)
	return owner != nil && owner.Kind == v1beta2.KindGarageCluster
}

func (w Input) surplus(node observe.Node) bool {
	_, auto := render.Ordinal(node.GarageNode)
	return auto && !slices.Contains(w.Wanted, node.Name())
}

// needsWorkload is false while a Pod outlives its workload, because that Pod still runs the node.
func (w Input) lacks(node observe.Node) bool {
	_, rendered := w.Rendered[node.Name()]
	return rendered && node.Workload == nil && node.Pod == nil && w.runs(node)
}

func (w Input) configured(node observe.Node) bool {
	rendered, is := w.Rendered[node.Name()]
	return is && w.runs(node) && node.Workload != nil && node.Workload.Template().Annotations[v1beta2.AnnotationConfigHash] == rendered.ConfigHash
}

// shouldRun is also true for a deleted node that still has to be drained, except during foreground deletion, when
// Kubernetes would delete a new workload again.
func (w Input) runs(node observe.Node) bool {
	if node.GarageNode.DeletionTimestamp == nil {
		return true
	}
	return w.Stay[node.Name()] && !slices.Contains(node.GarageNode.Finalizers, metav1.FinalizerDeleteDependents)
}

func (w Input) haveRoles() bool {
	return !slices.ContainsFunc(w.Nodes, func(node observe.Node) bool {
		return slices.Contains(w.Wanted, node.Name()) && !w.InLayout[node.Name()]
	})
}
