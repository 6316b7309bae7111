package removal

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// An Actor advances a scale-down or replacement.
type Actor struct {
	step.Env
	// These are those of Input, except for Changes, which is the result of the reload step.
	Outdated     []string
	Withdrawn    []string
	RestartDue   bool
	NoSystemUser string
	Changes      reload.Plan
	// Reread takes a snapshot from the API server.
	Reread observe.Rereader
	// Journal writes the plan to the cluster's status.
	Journal func(context.Context, *Plan) error
}

// Run consumes the user's requests and performs at most one action. The caller journals the plan, which is nil if there
// is nothing to do.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot) (*Plan, outcome.Outcome) {
	now := metav1.NewTime(a.Clock.Now())
	requested, err := a.consumeRequests(ctx, a.input(snap), now)
	if err != nil {
		return requested, outcome.Failed(err)
	}

	// After a stop, requests and the later steps still proceed, and a spare still leaves.
	stopped := recreate.WaitOf(a.countReplacements(snap))
	if stopped.Blocks() {
		a.Outdated = nil
	}

	plan, out := a.advance(ctx, snap, requested, now)
	if out.Stops() {
		return plan, out
	}
	return plan, out.With(stopped)
}

// countReplacements fails if a server would be replaced a third time for one spec, without a request by the user.
func (a Actor) countReplacements(snap observe.Snapshot) error {
	cluster := snap.Cluster
	for _, name := range a.Outdated {
		set := snap.Known().Get(name).StatefulSet
		if set == nil || observe.FindRemoval(cluster.Status.Removals, name) != nil || name == render.SpareName(cluster) {
			continue
		}

		err := a.Recreations.Count(recreate.Deletion{
			Object: "server " + name,
			UID:    set.UID,
			Why:    "its volume differs from spec.jetstream.volumeClaimTemplate",
			Retry:  ReplaceRemedy(cluster, name, "To try once more, request the replacement"),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// advance performs at most one action. It returns requested if no server needs removal.
func (a Actor) advance(
	ctx context.Context, snap observe.Snapshot, requested *Plan, now metav1.Time,
) (*Plan, outcome.Outcome) {
	cluster := snap.Cluster
	hasCandidates := len(cluster.Status.Removals) > 0 || len(snap.Surplus()) > 0 || len(a.Outdated) > 0
	hasLeftovers := cluster.Status.SpareServer != "" || len(cluster.Status.RemovalScans.Servers) > 0
	if !hasCandidates && !hasLeftovers {
		return requested, outcome.Continue()
	}

	in := a.observe(ctx, snap)
	in.RestartDue = a.RestartDue
	plan := Decide(in, now)
	if a.DryRun {
		return &plan, outcome.Continue()
	}
	if plan.Cordon {
		if err := a.cordon(ctx, snap, in.Servers.Get(plan.Server)); err != nil {
			return &plan, step.Fail(cluster, err)
		}
	}

	if plan.Action == "" {
		return &plan, outcome.Continue()
	}

	err := a.confirmAndAct(ctx, &plan, now)
	return &plan, step.Fail(cluster, err)
}

// consumeRequests journals the replace-server and accept-server-loss annotations and then removes them.
func (a Actor) consumeRequests(ctx context.Context, in Input, now metav1.Time) (*Plan, error) {
	requests := ReadRequests(in, now)
	status := in.Cluster.Status
	plan := &Plan{
		Journal: requests.Journal,
		Server:  requests.Server,
		Spare:   status.SpareServer,
		Scans:   status.RemovalScans,
	}
	if requests.Wait.Blocks() {
		plan.Wait = requests.Wait
		return plan, nil
	}
	if len(requests.Consumed) == 0 {
		return nil, nil
	}
	if err := a.Journal(ctx, plan); err != nil {
		return plan, err
	}
	if a.DryRun {
		return plan, nil
	}

	if err := consent.Spend(ctx, a.Client, in.Cluster, requests.Consumed...); err != nil {
		return plan, err
	}

	for reason, note := range requests.Ignored {
		a.Events.Warning(in.Cluster, nil, reason, "Replace", note)
	}
	return plan, nil
}

// NewInput returns the Input without Outdated, Withdrawn, RestartDue and what WithPlacement adds.
func NewInput(snap observe.Snapshot, noSystemUser string) Input {
	return Input{
		Cluster:      snap.Cluster,
		Servers:      slices.Clone(snap.Known()),
		Surplus:      snap.Surplus(),
		Settled:      snap.Settled,
		Stranded:     snap.Stranded,
		NoSystemUser: noSystemUser,
	}
}

// WithPlacement returns the Input with the current placement of all groups, and with NotConnected.
func (in Input) WithPlacement(ctx context.Context, nats *observe.Observer) Input {
	observed, _ := nats.Groups(ctx, in.Servers) // after an error there is no meta leader, and the verdict has the cause
	in.Placement = observed.Placement()
	if err := nats.Connect(ctx); err != nil {
		in.NotConnected = err.Error()
	}
	return in
}

func (a Actor) input(snap observe.Snapshot) Input {
	in := NewInput(snap, a.NoSystemUser)
	in.Outdated = a.Outdated
	in.Withdrawn = a.Withdrawn
	return in
}

func (a Actor) observe(ctx context.Context, snap observe.Snapshot) Input {
	return a.input(snap).WithPlacement(ctx, a.NATS)
}
