package controller

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// setWorkers tells nodes the settings of their background workers that they do not have.
func (p *pass) setWorkers(ctx context.Context) outcome.Outcome {
	w := tuning.World{Wanted: p.wantedOfWorkers(), Drained: p.draining()}
	if len(w.Wanted) == 0 {
		return outcome.Continue()
	}
	w.Members = p.workersOf(ctx, w.Wanted)
	plan := tuning.Decide(w)
	if len(plan.Unknown) > 0 {
		p.report.Warning = plan.Unknown[0]
	}
	of := func(name string) (tuning.API, error) {
		node, _ := p.nodes.Get(name) // it has said something
		return p.api(ctx, node)
	}
	done, err := tuning.Act(ctx, of, plan)
	if err != nil {
		p.report.Warning = err.Error() // what cannot be set is no reason to do nothing else
	}
	p.tellOfWorkers(done)
	return outcome.Continue()
}

// tellOfWorkers sends one event for each node, with all that was set on it.
func (p *pass) tellOfWorkers(done []tuning.Setting) {
	for _, node := range p.nodes {
		var set []string
		for _, one := range done {
			if one.Node == node.Name() {
				set = append(set, fmt.Sprintf("%s is %s instead of %s", one.Variable, one.Value, one.Was))
			}
		}
		if len(set) > 0 {
			p.Events.Action(node.GarageNode, nil, "WorkersSet", "Set", strings.Join(set, ", "))
		}
	}
}

// workersOf are the nodes whose processes are who is recorded, all asked at the same time.
func (p *pass) workersOf(ctx context.Context, wanted map[string]string) []tuning.Member {
	var wait sync.WaitGroup
	all := make([]tuning.Member, len(p.nodes))
	for i, node := range p.nodes {
		process, known := p.report.Processes.Own(node).Get()
		if !known || node.Suspended() != "" {
			continue
		}
		wait.Go(func() {
			if api, err := p.api(ctx, node); err == nil { // it has just answered
				all[i] = tuning.Member{Name: node.Name(), Has: tuning.Read(ctx, api, process.ID, wanted)}
			}
		})
	}
	wait.Wait()
	return slices.DeleteFunc(all, func(member tuning.Member) bool { return member.Has == nil })
}

// wantedOfWorkers are the values that the spec sets, by Garage's name of the variable.
func (p *pass) wantedOfWorkers() map[string]string {
	spec, wanted := p.cluster.Spec.Workers, map[string]string{}
	if spec.ResyncWorkerCount != 0 {
		wanted["resync-worker-count"] = strconv.Itoa(int(spec.ResyncWorkerCount))
	}
	for variable, value := range map[string]*int32{adminapi.ResyncTranquility: spec.ResyncTranquility, "scrub-tranquility": spec.ScrubTranquility} {
		if value != nil {
			wanted[variable] = strconv.Itoa(int(*value))
		}
	}
	return wanted
}
