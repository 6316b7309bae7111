package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout/catchup"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// catchUp has the others send the node of a step what it missed, once nothing else is missing.
func (p *pass) catchUp(ctx context.Context) outcome.Outcome {
	if p.report.Rollout == nil || !p.report.Rollout.Lags {
		return outcome.Continue()
	}
	w, lives := p.stayed(ctx), lives(p.report.Processes)
	plan := catchup.Decide(w, p.Clock.Now())
	if !plan.Tell {
		p.Caught.Keep(p.cluster.UID, lives, plan.Round)
		if plan.Round.Why == "" {
			return outcome.Retry(whenActed, "a member has caught up")
		}
		return outcome.Continue()
	}
	of := func(name string, about adminapi.NodeID) (catchup.API, error) {
		node, _ := p.nodes.Get(name)
		api, err := p.api(ctx, node)
		if err != nil {
			return nil, err
		}
		return adminapi.Through(api, about), nil
	}
	if err := catchup.Act(ctx, of, w); err != nil {
		// The first question to a neighbour that was restarted may well fail, and they are asked again. The status says why at the next look.
		p.Caught.Keep(p.cluster.UID, lives, catchup.Round{Why: err.Error()})
		return outcome.Retry(whenBusy, "not every member could be told yet")
	}
	p.Caught.Keep(p.cluster.UID, lives, catchup.Round{Told: p.Clock.Now(), Why: "the others have just been told to send what it missed"})
	return outcome.Retry(whenBusy, "members were told to send what one has missed")
}

// stayed are the members that stayed while the node of the step was away, and what they were told.
func (p *pass) stayed(ctx context.Context) catchup.World {
	back, _ := p.nodes.Get(p.report.Rollout.Next)
	w := catchup.World{
		Back:  catchup.Member{Name: back.Name(), ID: observe.Recorded(back.GarageNode)},
		Round: p.Caught.Look(p.cluster.UID, lives(p.report.Processes), true), // it would not lag otherwise
	}
	stay := p.members(p.nodes, p.report.Processes)
	for _, one := range stay {
		if one.External || one.Name == w.Back.Name || !health.Counts(stay, one) {
			continue
		}
		member := catchup.Member{Name: one.Name, ID: one.ID}
		if w.Told() {
			node, _ := p.nodes.Get(one.Name) // it is of these
			member.Workers = p.listWorkers(ctx, node)
		}
		w.Members = append(w.Members, member)
	}
	return w
}

func (p *pass) listWorkers(ctx context.Context, node observe.Node) fact.Fact[[]adminapi.Worker] {
	api, err := p.api(ctx, node)
	if err != nil {
		return fact.Unknown[[]adminapi.Worker](err.Error())
	}
	workers, err := api.ListWorkers(ctx)
	return workersOf(observe.Recorded(node.GarageNode), workers, err)
}

// workersOf are the workers of that node's process, if it is who has answered.
func workersOf(id adminapi.NodeID, workers adminapi.Answer[[]adminapi.Worker], err error) fact.Fact[[]adminapi.Worker] {
	switch {
	case err != nil:
		return fact.Unknown[[]adminapi.Worker](err.Error())
	case workers.Node != id:
		return fact.Unknown[[]adminapi.Worker]("its process is not who is recorded")
	}
	return fact.Known(workers.Value)
}
