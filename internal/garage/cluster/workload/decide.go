package workload

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// Plan is what to create.
type Plan struct {
	// Add are the GarageNodes to make now.
	Add []string
	// Later are those that wait for their turn.
	Later []string
	// Create are the nodes that lack a StatefulSet.
	Create []string
	// Configured are the nodes that run with what is rendered: their configuration has to be there whenever a Pod starts.
	Configured []string
	// Surplus are the nodes that the controller has made and that are not asked for any more.
	Surplus []string
	// Eject are the nodes that the controller has made and that are to be a user's.
	Eject []string
}

// Decide says what is missing, and what of it may be created now.
func Decide(w World) Plan {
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

// missing are the GarageNodes that are wanted and do not exist: those to be made now, and those that come later.
func (w World) missing() (now, later []string) {
	for _, name := range w.Wanted {
		if _, exists := w.Nodes.Get(name); !exists {
			later = append(later, name)
		}
	}
	switch {
	case w.InLayout == nil:
		return later, nil
	case slices.ContainsFunc(later, w.kept): // the layout may wait for just them
		now = slices.DeleteFunc(slices.Clone(later), func(name string) bool { return !w.kept(name) })
		return now, slices.DeleteFunc(later, w.kept)
	case w.Settled && w.haveRoles():
		return later, nil
	}
	return nil, later
}

func (w World) kept(name string) bool { return w.Kept[name] }

// controlled says that the node is a GarageCluster's. One that was ejected keeps its labels, since its Pod has them, too.
func controlled(node observe.Node) bool {
	owner := metav1.GetControllerOf(node.GarageNode)
	return owner != nil && owner.Kind == v1beta2.KindGarageCluster
}

// surplus says that the controller has made the node and that it is not asked for any more.
func (w World) surplus(node observe.Node) bool {
	_, auto := render.Ordinal(node.GarageNode)
	return auto && !slices.Contains(w.Wanted, node.Name())
}

// lacks says that nothing runs the node, or is about to. A Pod that has lost its StatefulSet still runs it.
func (w World) lacks(node observe.Node) bool {
	_, rendered := w.Rendered[node.Name()]
	return rendered && node.StatefulSet == nil && node.Pod == nil && w.runs(node)
}

// configured says that the node's next Pod gets the configuration that is rendered.
func (w World) configured(node observe.Node) bool {
	rendered, is := w.Rendered[node.Name()]
	return is && w.runs(node) && node.StatefulSet != nil && node.StatefulSet.Spec.Template.Annotations[v1beta2.AnnotationConfigHash] == rendered.ConfigHash
}

// runs says that the node is to run. One that is deleted and stays can be drained only while it does. As long as Kubernetes deletes in the
// foreground what the node owns, it would delete what is made for it, too.
func (w World) runs(node observe.Node) bool {
	if node.GarageNode.DeletionTimestamp == nil {
		return true
	}
	return w.Stay[node.Name()] && !slices.Contains(node.GarageNode.Finalizers, metav1.FinalizerDeleteDependents)
}

// haveRoles says that every node that exists and is asked for has its role.
func (w World) haveRoles() bool {
	return !slices.ContainsFunc(w.Nodes, func(node observe.Node) bool {
		return slices.Contains(w.Wanted, node.Name()) && !w.InLayout[node.Name()]
	})
}
