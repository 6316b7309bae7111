package controller

import (
	"cmp"
	"context"
	"fmt"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// growClaims has the claims of one node ask for what the spec says.
func (p *pass) growClaims(ctx context.Context) outcome.Outcome {
	p.classes, p.refused = p.readClasses(ctx, expansion.Classes(p.growing(p.nodes))), map[string]string{}
	w := p.growthWorld(p.nodes)
	plan := expansion.Decide(w)
	actor := expansion.Actor{Client: p.Client, Live: p.Live}
	for _, one := range plan.Grow {
		node, _ := p.nodes.Get(one.Node) // it was decided on
		claim, err := actor.Act(ctx, w, one, p.cluster.Namespace)
		if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
			p.refused[one.Claim.Name] = err.Error() // such as a quota: no reason to do nothing else
			continue
		}
		if err != nil {
			return p.failed(err)
		}
		p.busy = true
		p.Events.Action(node.GarageNode, claim, "ClaimGrows", "Grow", fmt.Sprintf("%s asks for %s instead of %s", one.Claim.Name, &one.Claim.Size, &one.From))
	}
	if len(p.refused) > 0 {
		plan = expansion.Decide(w)
	}
	p.report.Growth = plan
	return p.weigh()
}

// weigh has Garage weigh the disks of nodes that do not become as large as they should with what there is of them: it would fill the one that has
// not grown, and then no write would end while the others have room.
func (p *pass) weigh() outcome.Outcome {
	for name := range p.report.Growth.Share {
		node, _ := p.nodes.Get(name) // it was decided on
		if _, is := p.objects.Rendered[name]; !is || len(node.GarageNode.Spec.Storage.DataPaths) == 0 {
			continue
		}
		rendered, err := p.plan.Node(fitted(node))
		if err != nil {
			return p.failed(err)
		}
		p.objects.Rendered[name] = rendered
	}
	return outcome.Continue()
}

// fitted is the GarageNode with none of several disks weighed with more than there is of it.
func fitted(node observe.Node) *v1beta1.GarageNode {
	fitted := node.GarageNode.DeepCopy()
	for i := range fitted.Spec.Storage.DataPaths {
		disk := &fitted.Spec.Storage.DataPaths[i]
		if disk.Size == nil {
			continue
		}
		has := render.Has(node.Claims, node.Name(), i)
		if weight := cmp.Or(disk.Capacity, disk.Size); has != nil && has.Cmp(*weight) < 0 {
			disk.Capacity = has
		}
	}
	return fitted
}

func (p *pass) growthWorld(nodes observe.Nodes) expansion.World {
	return expansion.World{Nodes: p.growing(nodes), Classes: p.classes, Refused: p.refused}
}

// growing are the nodes as the growth of claims sees them.
func (p *pass) growing(nodes observe.Nodes) []expansion.Node {
	var all []expansion.Node
	for _, node := range nodes {
		claims, err := render.Claims(node.GarageNode)
		one := expansion.Node{Name: node.Name(), Claims: claims, Live: node.Claims}
		switch {
		case err != nil:
			one.Leave = err.Error()
		case node.GarageNode.DeletionTimestamp != nil:
			one.Leave = "its node is being deleted"
		case p.draining() != "":
			one.Leave = p.draining() + " is being taken away"
		case node.Suspended() != "":
			one.Leave = node.Suspended()
		}
		all = append(all, one)
	}
	return all
}

// readClasses asks which StorageClasses let claims grow.
func (p *pass) readClasses(ctx context.Context, names map[string]bool) map[string]fact.Fact[bool] {
	found := map[string]fact.Fact[bool]{}
	for name := range names {
		var class storagev1.StorageClass
		if err := p.Live.Get(ctx, client.ObjectKey{Name: name}, &class); err != nil {
			found[name] = fact.Unknown[bool](err.Error())
			continue
		}
		found[name] = fact.Known(ptr.Deref(class.AllowVolumeExpansion, false))
	}
	return found
}

// makeRoom keeps roles as small as the disks are. A node without one gets it for what there is, where that does not become more.
func (p *pass) makeRoom(w *layout.World, nodes observe.Nodes) {
	plan := expansion.Decide(p.growthWorld(nodes))
	w.Patient = len(plan.Growing) > 0
	for i := range w.Nodes {
		if _, fits := p.fits(w.Nodes[i].Name, nodes); !fits {
			w.Nodes[i].Cramped = plan.Cramped[w.Nodes[i].Name]
		}
	}
}

// fits is how much of the room that a node without a role is to have its disks will ever have as things are; false where that does not matter.
func (p *pass) fits(name string, nodes observe.Nodes) (share float64, is bool) {
	node, exists := nodes.Get(name)
	share, is = p.report.Growth.Share[name]
	return share, is && exists && !ptr.Deref(node.GarageNode.Status.InLayout, false)
}
