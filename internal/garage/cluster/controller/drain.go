package controller

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// drain writes the journal, then takes at most one step towards the end of one node, or back.
func (p *pass) drain(ctx context.Context) outcome.Outcome {
	p.report.ScaleDown = p.tooFew()
	journal := drain.JournalFromStatus(p.cluster.Status.StorageDrain)
	plan := drain.Decide(p.drainWorld(ctx, p.nodes, p.report.Processes, p.report.Identity, *p.report.Layout, journal), p.Clock.Now())
	p.report.Drain = &status.Drain{Plan: plan, Source: p.sourceOf(plan)}
	actor := p.drainActor()
	if err := actor.Sweep(ctx, p.nodes, plan.Journal); err != nil {
		return p.failed(err)
	}
	if begun := journal == nil && plan.Journal != nil; begun || plan.Action != nil || withdrawn(journal, plan.Journal) {
		if err := p.report.Failure.Journal(ctx, p.writeStatus); err != nil {
			return outcome.Failed(err)
		}
		if plan.Action == nil {
			return outcome.Retry(whenBusy, "a drain has begun, or what was seen of it is not so any more")
		}
		return p.takeStep(ctx, actor, *plan.Action)
	}
	return p.dismiss(ctx, actor, plan)
}

// withdrawn says that a proof is one no more: then nothing else is done in this pass that might rest on it.
func withdrawn(was, is *drain.Journal) bool {
	return was != nil && is != nil && !was.CompletedAt.IsZero() && is.CompletedAt.IsZero()
}

// takeStep takes the action, and writes down what came of it where that is to be known afterwards.
func (p *pass) takeStep(ctx context.Context, actor *drain.Actor, action drain.Action) outcome.Outcome {
	p.busy = true
	was := p.cluster.Status.StorageDrain
	again, out, err := actor.Act(ctx, action)
	if err != nil {
		return p.failed(err)
	}
	if out.Stops() {
		p.report.Failure.Untried()
		return out
	}
	if action.Kind == drain.Abandon {
		return p.abandon(ctx, was)
	}
	refused := again.Journal.Refused != "" && again.Journal.Refused != p.cluster.Status.StorageDrain.Refused
	if action.Kind == drain.Complete || refused {
		p.report.Drain.Plan = again
		if err := p.writeStatus(ctx); err != nil {
			return outcome.Failed(err)
		}
	}
	if refused {
		return outcome.Retry(whenUnsettled, again.Journal.Refused)
	}
	source, _ := p.nodes.Get(was.GarageNodeName) // it may be gone
	p.Events.Action(p.cluster, source.GarageNode, "StorageDrain", string(action.Kind), p.toldOfDrain(was.GarageNodeName, action, again))
	if action.Kind == drain.Launch {
		return outcome.Retry(whenBusy/4, "a repair was launched, which shows a moment later")
	}
	return outcome.Retry(whenActed, "a step of the drain was taken")
}

// abandon writes down that there is no drain any more, and tells why: something may be lost.
func (p *pass) abandon(ctx context.Context, was v1beta2.StorageDrain) outcome.Outcome {
	p.report.Drain = &status.Drain{}
	if err := p.writeStatus(ctx); err != nil {
		return outcome.Failed(err)
	}
	note := fmt.Sprintf("%s is gone, and nothing shows that what it held is on the other nodes: its drain has ended. If the layout still has a role for it, "+
		"take that away in one of the Pods (/garage layout remove %.16s, then /garage layout apply)", was.GarageNodeName, was.GarageNodeID)
	p.Events.Report(p.cluster, []events.Event{{Type: corev1.EventTypeWarning, Reason: "DrainAbandoned", Note: note}})
	return outcome.Retry(whenActed, "a drain has ended without a proof")
}

// nameOf is what people call the node; what Garage does where no GarageNode is it.
func (p *pass) nameOf(id adminapi.NodeID) string {
	for _, node := range p.nodes {
		if observe.Recorded(node.GarageNode) == id {
			return node.Name()
		}
	}
	return fmt.Sprintf("node %.16s", id)
}

func (p *pass) toldOfDrain(source string, action drain.Action, plan drain.Plan) string {
	switch action.Kind {
	case drain.Remove:
		return fmt.Sprintf("%s has no role from version %d of the layout on", source, action.Version)
	case drain.Launch:
		return fmt.Sprintf("step %s for %s: %s repairs", plan.Step, source, p.nameOf(action.Node))
	case drain.Pace:
		if action.Tranquility > 0 {
			return fmt.Sprintf("%s has its resync-tranquility of %d again", p.nameOf(action.Node), action.Tranquility)
		}
		return fmt.Sprintf("step %s for %s: %s checks blocks without rests for as long as this lasts", plan.Step, source, p.nameOf(action.Node))
	case drain.List:
		return fmt.Sprintf("step %s: a Pod looks at the disks of %s", plan.Step, source)
	case drain.Complete:
		note := "everything on " + source + " is on the other nodes"
		if files := plan.Figures.Corrupted; len(files) > 0 {
			note += "; on its disks are files that Garage has put aside as corrupted: " + msgfmt.Names(files)
		}
		return note
	case drain.Withdraw:
		return "the removal of " + source + " was staged, and is dropped"
	case drain.GiveBack:
		return fmt.Sprintf("%s has its role again from version %d of the layout on", source, action.Version)
	case drain.Abandon: // which has a warning of its own
	}
	return ""
}

// dismiss deletes a node that the controller has made, that is not asked for any more, and that nothing is lost with.
func (p *pass) dismiss(ctx context.Context, actor *drain.Actor, plan drain.Plan) outcome.Outcome {
	p.busy = p.busy || p.unrecorded(plan)
	for _, node := range p.surplus(p.nodes) {
		if p.report.ScaleDown != "" || node.GarageNode.DeletionTimestamp != nil || node.Suspended() != "" {
			continue
		}
		if !p.mayGo(plan, node) {
			continue
		}
		done, err := actor.Dismiss(ctx, node.Name(), func(plan drain.Plan, node observe.Node) bool {
			return p.mayGo(plan, node) && len(p.surplus(observe.Nodes{node})) > 0 && node.Suspended() == ""
		})
		if err != nil {
			return outcome.Failed(err)
		}
		if done {
			p.Events.Action(node.GarageNode, nil, "NodeDismissed", "Delete", "spec.storage.replicas does not ask for it any more, and nothing is lost with it")
			return outcome.Retry(whenActed, "a node is going")
		}
	}
	return outcome.Continue()
}

// unrecorded says that a node which is to go is proved, and that this comes on record in this pass: only the next one lets it go.
func (p *pass) unrecorded(plan drain.Plan) bool {
	if !plan.Proved {
		return false
	}
	node, exists := p.nodes.Get(plan.Journal.Name)
	return exists && (node.GarageNode.DeletionTimestamp != nil || isSurplus(p.cluster, node.GarageNode)) && drain.ProvedNodeID(p.cluster, node.GarageNode.Status) == ""
}

// mayGo says that the node is proved to hold nothing that is needed, on record and now, or never had a role.
func (p *pass) mayGo(plan drain.Plan, node observe.Node) bool {
	said := node.GarageNode.Status
	if status.NeverInLayout(said) {
		return said.InLayout != nil || observe.Recorded(node.GarageNode) == "" // who has not said who it is was given none
	}
	proof := drain.ProvedNodeID(p.cluster, said)
	return plan.Proved && plan.Journal.Name == node.Name() && proof != "" && proof == observe.Recorded(node.GarageNode)
}

// surplus are the nodes that the controller has made and that are not asked for any more, highest number first.
func (p *pass) surplus(nodes observe.Nodes) observe.Nodes {
	var found observe.Nodes
	for _, node := range nodes {
		if isSurplus(p.cluster, node.GarageNode) {
			found = append(found, node)
		}
	}
	slices.SortFunc(found, func(a, b observe.Node) int {
		one, _ := render.Ordinal(a.GarageNode)
		other, _ := render.Ordinal(b.GarageNode)
		return other - one
	})
	return found
}

// tooFew says why the nodes that are not asked for any more stay; empty when they may go.
func (p *pass) tooFew() string {
	surplus, left := p.surplus(p.nodes), 0
	for _, node := range p.nodes {
		stays := !slices.ContainsFunc(surplus, func(gone observe.Node) bool { return gone.Name() == node.Name() })
		if stays && !status.NeverInLayout(node.GarageNode.Status) {
			left++
		}
	}
	in := slices.ContainsFunc(surplus, func(node observe.Node) bool { return !status.NeverInLayout(node.GarageNode.Status) })
	if factor := int(render.Factor(p.cluster)); in && left < factor {
		return fmt.Sprintf("%d nodes would be left, fewer than the replication factor of %d: put spec.storage.replicas back, or make nodes first", left, factor)
	}
	return ""
}

// sourceOf is the node that a plan is about.
func (p *pass) sourceOf(plan drain.Plan) string {
	switch orders := p.drainOrders(p.nodes, drain.JournalFromStatus(p.cluster.Status.StorageDrain)); {
	case plan.Journal != nil:
		return plan.Journal.Name
	case plan.Step == drain.PhaseCancelling:
		return p.lost(p.nodes, *p.report.Layout).Name // it is about that one
	case plan.Step == drain.PhasePreflight && len(orders) > 0:
		return orders[0].Name
	}
	return ""
}

// drainOrders are the nodes that are to be taken away, the next one first: that of the drain which is under way as long as somebody wants
// it, and no other; or else those that a person has marked, and then those that are not asked for any more, the last one first.
func (p *pass) drainOrders(nodes observe.Nodes, journal *drain.Journal) []drain.Order {
	var (
		wanted observe.Nodes
		orders []drain.Order
	)
	for _, node := range nodes {
		if node.Marked() {
			wanted = append(wanted, node)
		}
	}
	if p.report.ScaleDown == "" {
		wanted = append(wanted, p.surplus(nodes)...)
	}
	for _, node := range wanted {
		id := observe.Recorded(node.GarageNode)
		if id == "" || status.NeverInLayout(node.GarageNode.Status) || journal != nil && journal.ID != id {
			continue
		}
		role, _ := p.role(node) // without one a drain does not begin
		orders = append(orders, drain.Order{Name: node.Name(), ID: id, Role: role})
	}
	return orders
}

// lost is the first node that is to get back a role which no drain has taken.
func (p *pass) lost(nodes observe.Nodes, at layout.Plan) *drain.Order {
	for _, name := range at.Lost {
		node, _ := nodes.Get(name) // it is of these
		role, err := p.role(node)  // without one it is not wanted
		if id := observe.Recorded(node.GarageNode); err == nil && id != "" {
			return &drain.Order{Name: name, ID: id, Role: role}
		}
	}
	return nil
}

// draining is the node that is being taken away; empty for none.
func (p *pass) draining() string { return p.cluster.Status.StorageDrain.GarageNodeName }

func (p *pass) drainActor() *drain.Actor {
	return &drain.Actor{
		Applier: p.applier(), Now: p.Clock.Now, Reread: p.rereadDrain,
		Of: func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (drain.API, error) {
			if i := slices.IndexFunc(nodes, func(node observe.Node) bool { return observe.Recorded(node.GarageNode) == id }); i >= 0 && nodes[i].External() {
				api, _, err := p.through(ctx, nodes, p.report.Processes, id)
				return api, err
			}
			return p.memberAPI(ctx, nodes, id)
		},
		Looker: func(node observe.Node, token string) (*corev1.Pod, error) {
			return render.Listing(p.cluster.Name, node.GarageNode, node.Pod, p.LookerImage, token)
		},
	}
}

// rereadDrain makes the World that a step is taken on: objects from the API server, and new answers.
func (p *pass) rereadDrain(ctx context.Context) (drain.World, observe.Nodes) {
	nodes, known := observe.Read(ctx, p.Live, p.cluster).Get()
	if !known {
		return drain.World{}, nil // in which there is nothing to do
	}
	processes := observe.Observe(ctx, p.asker, nodes)
	who := p.decideIdentity(nodes, processes)
	at := layout.Decide(p.layoutWorld(ctx, nodes, processes, who, p.cluster.Status.LayoutChange))
	world := p.drainWorld(ctx, nodes, processes, who, at, drain.JournalFromStatus(p.cluster.Status.StorageDrain))
	if !p.unchanged(ctx) {
		return drain.World{}, nil
	}
	return world, nodes
}
