package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// compareLayout compares the layout with what the spec asks for.
func (p *pass) compareLayout(ctx context.Context) outcome.Outcome {
	plan := layout.Decide(p.layoutWorld(ctx, p.nodes, p.report.Processes, p.report.Identity, p.cluster.Status.LayoutChange))
	p.report.Layout = &plan
	return outcome.Continue()
}

// changeLayout writes the journal, then at most one version of the layout.
func (p *pass) changeLayout(ctx context.Context) outcome.Outcome {
	plan := p.report.Layout
	if plan.Action == nil {
		return outcome.Continue()
	}
	if err := p.report.Failure.Journal(ctx, p.writeStatus); err != nil {
		return outcome.Failed(err)
	}
	journal := p.cluster.Status.LayoutChange
	var nodes observe.Nodes // those that the action is taken on: a Pod may be at another address by then
	actor := layout.Actor{
		Reread: func(ctx context.Context) layout.World {
			var world layout.World
			world, nodes = p.rereadLayout(ctx, journal)
			return world
		},
		Of: func(id adminapi.NodeID) (layout.API, error) { return p.memberAPI(ctx, nodes, id) },
	}
	p.busy = true
	out, err := actor.Act(ctx, *plan.Action)
	var refused *layout.RefusedError
	switch {
	case errors.As(err, &refused):
		plan.Journal.Refused, plan.Refused = refused.Message, refused.Message
		return outcome.Continue()
	case err != nil:
		return p.failed(err)
	case out.Stops():
		p.report.Failure.Untried()
		return out
	}
	p.Events.Action(p.cluster, nil, "LayoutChanged", string(plan.Action.Kind), fmt.Sprintf("version %d: %s", plan.Action.Version, plan.Action.For))
	return outcome.Retry(whenActed, "the layout was written")
}

func (p *pass) layoutWorld(
	ctx context.Context, nodes observe.Nodes, processes observe.Processes, who identity.Plan, journal v1beta2.LayoutChange,
) layout.World {
	atLeast, _ := render.ZoneRedundancy(p.cluster)
	w := layout.World{
		Redundancy: adminapi.ZoneRedundancy{AtLeast: uint64(atLeast)},
		Factor:     int(render.Factor(p.cluster)),
		Mixed:      mixed(nodes, processes),
		Journal:    layout.JournalFromStatus(journal),
		Drained:    p.draining(),
	}
	if rolling := p.rolling(); rolling != nil {
		w.Replaced = rolling.GarageNodeName
	}
	for _, node := range nodes {
		w.Nodes = append(w.Nodes, p.layoutNode(node, processes.Own(node), who.Held[node.Name()]))
	}
	p.makeRoom(&w, nodes)
	p.heed(&w, nodes, processes)
	for _, name := range p.report.Wanted { // a GarageNode that is still to come has to be in the first layout
		if _, exists := nodes.Get(name); !exists {
			w.Nodes = append(w.Nodes, layout.Node{Name: name, View: fact.Unknown[layout.View]("GarageNode " + name + " does not exist yet")})
		}
	}
	w.Unmoved = p.unmoved(ctx, nodes, processes, layout.Decide(w)) // also while nothing is wanted: who is done is known by then
	return w
}

// layoutNode is a node as the layout's concern sees it.
func (p *pass) layoutNode(node observe.Node, said fact.Fact[observe.Process], held string) layout.Node {
	deleted, surplus := node.GarageNode.DeletionTimestamp != nil, len(p.surplus(observe.Nodes{node})) > 0
	again := slices.Contains(p.report.Wanted, node.Name()) && status.NeverInLayout(node.GarageNode.Status) // it is made anew at once
	one := layout.Node{
		Name: node.Name(), ID: observe.Recorded(node.GarageNode), Held: held, External: node.External(), Goes: node.Marked() || deleted && !again || surplus,
		Since: uint64(max(status.RoleVersion(p.cluster, node), 0)),
	}
	role, err := p.role(node)
	one.Role = role
	switch {
	case held != "":
	case err != nil:
		one.Held = err.Error()
	case deleted:
		one.Held = "it is being deleted"
	case node.Suspended() != "":
		one.Held = node.Suspended()
	case node.Name() == p.draining():
		one.Held = "it is being taken away"
	case surplus:
		one.Held = "it is not asked for any more"
	}
	one.View = fact.Unknown[layout.View](said.Why())
	if process, known := said.Get(); known {
		one.View = fact.Known(layout.View{Layout: process.Layout, History: process.History, Status: process.Status})
	}
	return one
}

// role is the one that the node is to have.
func (p *pass) role(node observe.Node) (adminapi.Role, error) {
	role, err := p.plan.Role(node.GarageNode)
	if share, fits := p.fits(node.Name(), observe.Nodes{node}); fits {
		role.Capacity = int64(float64(role.Capacity) * share)
	}
	return adminapi.Role{Zone: role.Zone, Tags: role.Tags, Capacity: adminapi.Bytes(uint64(role.Capacity))}, err
}

// mixed says that processes run different minor versions, or that it is not known which.
func mixed(nodes observe.Nodes, processes observe.Processes) string {
	first, minor := "", ""
	for _, node := range nodes {
		process, known := processes.Of(node.Name()).Get()
		if !known {
			continue // whoever says nothing blocks by that
		}
		its, known := process.Info.Series()
		if !known {
			return node.Name() + ": " + process.Info.Version.Why()
		}
		if first == "" {
			first, minor = node.Name(), its
		}
		if its != minor {
			return fmt.Sprintf("%s runs %s and %s %s", first, minor, node.Name(), its)
		}
	}
	return ""
}

// rereadLayout makes the World that the layout is written on: objects from the API server, and new answers.
func (p *pass) rereadLayout(ctx context.Context, journal v1beta2.LayoutChange) (layout.World, observe.Nodes) {
	unknown := func(why string) (layout.World, observe.Nodes) {
		return layout.World{Nodes: []layout.Node{{Name: p.cluster.Name, View: fact.Unknown[layout.View](why)}}}, nil
	}
	read := observe.Read(ctx, p.Live, p.cluster)
	nodes, known := read.Get()
	if !known {
		return unknown(read.Why())
	}
	processes := observe.Observe(ctx, p.asker, nodes)
	world := p.layoutWorld(ctx, nodes, processes, p.decideIdentity(nodes, processes), journal)
	if !p.unchanged(ctx) { // last, after everything else was read
		return unknown("the GarageCluster was changed meanwhile")
	}
	return world, nodes
}

// memberAPI is the Admin API of the node that is told.
func (p *pass) memberAPI(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (*adminapi.Client, error) {
	for _, node := range nodes {
		if observe.Recorded(node.GarageNode) == id && node.Pod != nil && !node.External() {
			return p.api(ctx, node)
		}
	}
	return nil, fmt.Errorf("node %s has no Pod", id)
}
