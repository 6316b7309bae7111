package commands

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// Run advances at most one operation. It returns the new status.lastOperation, or nil to keep the current one.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, build layout.Builder,
	journal step.Journal[*v1beta2.LastOperation],
) (*v1beta2.LastOperation, outcome.Outcome) {
	in := buildInput(ctx, snap, build)
	plan := Decide(in, env.Clock.Now())
	if plan.Step == None {
		return nil, outcome.Continue()
	}

	last := plan.Last
	if err := journal.Record(ctx, last); err != nil {
		return nil, step.Abort(err) // the operation has not started, so the final status must not record it
	}
	if plan.Step == Record {
		return last, outcome.Retry(step.WhenActed, "an operation was recorded")
	}

	if plan.Step == Execute {
		// A command has no gate to check again, so it needs no transaction.Run. This check only keeps a stale
		// cache from repeating a command that has finished.
		if err := apply.CheckUnchanged(ctx, env.Live, snap.Cluster); err != nil {
			return last, step.Fail(snap.Cluster, err)
		}

		clientFor := func(name string) (API, error) { return env.Admin.ByName(ctx, snap.Nodes, name) }
		failure := ""
		if err := Act(ctx, clientFor, plan.Request, in.Reachable()); err != nil {
			if ctx.Err() != nil { // interrupted, not failed: the next reconcile continues as after a crash
				return last, step.Abort(err)
			}
			failure = err.Error()
		}

		last = Ended(last, failure)
		if err := journal.Record(ctx, last); err != nil {
			return last, step.Abort(err)
		}
	}

	if err := consent.Spend(ctx, env.Client, snap.Cluster, plan.Request.Annotations...); err != nil {
		return last, step.Abort(err)
	}

	emitResult(env.Events, snap.Cluster, last)
	last = last.DeepCopy()
	last.Consumed = new(true)
	return last, outcome.Retry(step.WhenActed, "an operation finished")
}

// Preview returns what the requested operations would discard, and which of them would be refused.
func Preview(ctx context.Context, snap observe.Snapshot, layoutInput layout.Input) (steps preview.Steps) {
	in := buildInput(ctx, snap, func(context.Context, observe.Snapshot) layout.Input { return layoutInput })
	for _, kind := range kinds {
		value, given := in.Annotations[kind.annotation]
		if !given {
			continue
		}

		request := kind.read(value, in.Annotations)
		why := request.Invalid
		if why == "" {
			why = in.rejection(request)
		}
		if why == "" && request.Layout != nil {
			why = in.Layout(*request.Layout).Refused
		}

		// The operator may reach a node that the user's machine cannot.
		needsAllNodes := request.Invalid == "" && request.Layout == nil
		isUncertain := needsAllNodes && len(in.Reachable()) < len(in.Members)
		switch {
		case why != "" && isUncertain:
			steps.Note(preview.Unknown, kind.annotation+": "+why)
		case why != "":
			steps.Note(preview.Blocked, kind.annotation+": "+why)
		case request.Layout != nil:
			requested := layoutInput
			requested.Request = request.Layout
			lost, cause := layout.Discards(requested)
			steps.Discard(cause, lost)
		}
	}

	return steps
}

func emitResult(recorder events.Recorder, cluster *v1beta2.GarageCluster, last *v1beta2.LastOperation) {
	note := fmt.Sprintf("%s: %s", last.Type, *last.Value)
	if *last.Succeeded {
		recorder.Action(cluster, nil, "OperationSucceeded", "RunOperation", note)
		return
	}
	recorder.Warning(cluster, nil, "OperationFailed", "Reconcile", note+": "+last.Error)
}

func buildInput(ctx context.Context, snap observe.Snapshot, build layout.Builder) Input {
	in := Input{
		Annotations:  snap.Cluster.Annotations,
		Last:         snap.Cluster.Status.LastOperation,
		Inconsistent: consistencyProblem(snap),
		Layout: func(request layout.Request) layout.Verdict {
			layoutInput := build(ctx, snap)
			layoutInput.Request = &request
			return layout.Evaluate(layoutInput)
		},
	}
	for _, node := range snap.WithoutLost().Nodes {
		if node.DrainRequested() || node.Name() == snap.DrainingNode() {
			in.Draining = append(in.Draining, node.Name())
		}
		if !node.Unobserved() {
			in.Members = append(in.Members, Member{Name: node.Name(), Unavailable: snap.Processes.Verified(node).Why()})
		}
	}
	return in
}

// consistencyProblem explains why a read may miss a row that another node has, or returns "".
func consistencyProblem(snap observe.Snapshot) string {
	if mode := render.Consistency(snap.Cluster); mode != v1beta2.ConsistencyConsistent {
		return fmt.Sprintf("spec.replication.consistencyMode is %s; set it to %s first",
			mode, v1beta2.ConsistencyConsistent)
	}
	if name := snap.PendingLostNode(); name != "" {
		return "the replicas of lost node " + name + " are not restored yet"
	}

	for _, node := range snap.Nodes {
		if node.Pod != nil && !snap.HasDesiredConfig(node) {
			return node.Name() + " still runs with an earlier configuration"
		}
	}
	return ""
}
