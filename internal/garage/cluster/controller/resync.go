package controller

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/resync"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// unmoved says why blocks may still be on their way between nodes; empty when none is. Before a second version of the layout there was nowhere
// to go.
func (p *pass) unmoved(ctx context.Context, nodes observe.Nodes, processes observe.Processes, at layout.Plan) string {
	switch {
	case at.Version < 2, p.oneStays(nodes, at.Version):
		return ""
	case !at.Taken:
		return fmt.Sprintf("version %d of the layout is still being taken over", at.Version)
	}
	rest := p.Moved.Look(p.cluster.UID, at.Version)
	all := p.members(nodes, processes)
	holders := slices.DeleteFunc(slices.Clone(all), func(one health.Member) bool {
		node, _ := nodes.Get(one.Name) // it is of these
		hadRole := status.RoleVersion(p.cluster, node) > 0 || ptr.Deref(node.GarageNode.Status.InLayout, false)
		return !hadRole || !health.Counts(all, one)
	})
	if len(holders) < 2 {
		return "" // there was nobody to give anything to
	}
	asked := slices.DeleteFunc(holders, func(one health.Member) bool { return rest.Done(one.Name) })
	members := make([]resync.Member, len(asked))
	var wait sync.WaitGroup
	for i, one := range asked {
		wait.Go(func() {
			node, _ := nodes.Get(one.Name) // it is of these
			members[i] = p.resyncing(ctx, node, nodes, processes, rest)
		})
	}
	wait.Wait()
	return resync.Why(members, rest, p.Clock.Now())
}

// recent are how many versions of the layout count as one change: nodes that come up one after the other join in several. Garage looks for a
// block on the nodes of as many.
const recent = 5

// oneStays says that one of the nodes which had a partition has it still: fewer have joined of late than there are copies. The first layout moved
// nothing. Whoever has the rows of a block lacks it, and gets it from those that had it before, whatever the next version says.
func (p *pass) oneStays(nodes observe.Nodes, version uint64) bool {
	factor, joined := int(render.Factor(p.cluster)), 0
	for _, node := range nodes {
		if since := status.RoleVersion(p.cluster, node); since > 1 && uint64(since)+recent > version {
			joined++
		}
	}
	return factor > 1 && joined < factor
}

// resyncing asks a node what it has to move.
func (p *pass) resyncing(ctx context.Context, node observe.Node, nodes observe.Nodes, processes observe.Processes, rest resync.Rest) resync.Member {
	one := resync.Member{Name: node.Name()}
	var (
		api *adminapi.Client
		err error
	)
	if node.External() {
		api, _, err = p.through(ctx, nodes, processes, observe.Recorded(node.GarageNode))
	} else {
		process, known := processes.Own(node).Get()
		if !known {
			one.Says = fact.Unknown[resync.Says](processes.Own(node).Why())
			return one
		}
		one.Life, one.RPCTimeout = life(process), p.plan.RPCTimeout()
		api, err = p.api(ctx, node)
	}
	if err != nil {
		one.Says = fact.Unknown[resync.Says](err.Error())
		return one
	}
	one.Says = askResync(ctx, api, observe.Recorded(node.GarageNode), rest.Due(one, p.Clock.Now()))
	return one
}

// askResync asks again some moments later for as long as a worker is at work that is to be seen idle.
func askResync(ctx context.Context, api *adminapi.Client, id adminapi.NodeID, patient bool) fact.Fact[resync.Says] {
	answer, err := calmWorkers(ctx, api.ListWorkers, func(found []adminapi.Worker) bool {
		return patient && slices.ContainsFunc(adminapi.ResyncWorkers(found), func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle })
	})
	found := workersOf(id, answer, err)
	workers, known := found.Get()
	if !known {
		return fact.Unknown[resync.Says](found.Why())
	}
	says := resync.Says{Workers: workers}
	failed := slices.ContainsFunc(adminapi.ResyncWorkers(workers), func(w adminapi.Worker) bool {
		errors, counted := w.PersistentErrors.Get()
		return !counted || errors > 0
	})
	if !failed {
		return fact.Known(says)
	}
	blocks, err := api.ListBlockErrors(ctx)
	if err != nil {
		return fact.Unknown[resync.Says](err.Error())
	}
	for _, block := range blocks.Value {
		if block.References == 0 { // a block that is needed here is not here
			says.Kept++
		}
	}
	return fact.Known(says)
}
