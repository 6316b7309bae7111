package controller

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operations"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// followOrders does what people ask for by annotation, one order at a time.
func (p *pass) followOrders(ctx context.Context) outcome.Outcome {
	w := p.ordersWorld(ctx)
	plan := operations.Decide(w, p.Clock.Now())
	if plan.Step == operations.Rest {
		return outcome.Continue()
	}
	p.report.Operation = plan.Last
	if err := p.writeStatus(ctx); err != nil { // before anything is done
		return outcome.Failed(err)
	}
	if plan.Step == operations.Record {
		return outcome.Retry(whenActed, "an order was taken up, or given up")
	}
	if plan.Step == operations.CarryOut {
		if !p.unchanged(ctx) { // what was begun before may have ended since
			return outcome.Retry(whenActed, "the GarageCluster was changed meanwhile")
		}
		of := func(name string) (operations.API, error) {
			node, _ := p.nodes.Get(name) // it has said something
			return p.api(ctx, node)
		}
		why := ""
		if err := operations.Tell(ctx, of, plan.Order, w.Answering()); err != nil {
			why = err.Error()
		}
		p.report.Operation = operations.Ended(plan.Last, why)
		if err := p.writeStatus(ctx); err != nil {
			return outcome.Failed(err)
		}
	}
	if err := operations.TakeAway(ctx, p.Client, p.cluster, plan.Order); err != nil {
		return outcome.Failed(err)
	}
	p.tellOfOrder(p.report.Operation)
	p.report.Operation = p.report.Operation.DeepCopy()
	p.report.Operation.Consumed = new(true)
	return outcome.Retry(whenActed, "an order was followed")
}

func (p *pass) tellOfOrder(last *v1beta2.LastOperation) {
	note := fmt.Sprintf("%s: %s", last.Type, *last.Value)
	if *last.Succeeded {
		p.Events.Action(p.cluster, nil, "OrderCarriedOut", "Order", note)
		return
	}
	p.Events.Report(p.cluster, []events.Event{{Type: corev1.EventTypeWarning, Reason: "OrderFailed", Note: note + ": " + last.Error}})
}

func (p *pass) ordersWorld(ctx context.Context) operations.World {
	w := operations.World{Annotations: p.cluster.Annotations, Last: p.cluster.Status.LastOperation, Inconsistent: p.inconsistent()}
	for _, node := range p.nodes {
		if node.Marked() || node.Name() == p.draining() {
			w.Draining = append(w.Draining, node.Name())
		}
		if node.External() {
			continue
		}
		w.Members = append(w.Members, operations.Member{Name: node.Name(), Silent: p.report.Processes.Own(node).Why()})
	}
	w.Layout = func(order layout.Order) layout.Verdict {
		world := p.layoutWorld(ctx, p.nodes, p.report.Processes, p.report.Identity, p.cluster.Status.LayoutChange)
		world.Order = &order
		return layout.Judge(world)
	}
	return w
}

// inconsistent says that some node runs, or may run, in another consistency mode than the one in which it asks the others.
func (p *pass) inconsistent() string {
	if mode := render.Consistency(p.cluster); mode != v1beta2.ConsistencyConsistent {
		return fmt.Sprintf("spec.replication.consistencyMode is %s; set it to %s before", mode, v1beta2.ConsistencyConsistent)
	}
	for _, node := range p.nodes {
		if node.Pod != nil && !p.isCurrent(node) {
			return node.Name() + " still runs with an earlier configuration"
		}
	}
	return ""
}

// heed takes along what a person has ordered of the layout, and what it has to know for that.
func (p *pass) heed(w *layout.World, nodes observe.Nodes, processes observe.Processes) {
	w.Order = operations.OfLayout(p.cluster.Annotations, p.cluster.Status.LastOperation)
	for i := range w.Nodes {
		if node, exists := nodes.Get(w.Nodes[i].Name); exists {
			w.Nodes[i].Returns = operations.Returns(node, processes.Of(node.Name()))
		}
	}
}
