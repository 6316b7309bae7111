package recovery

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// An Actor reports lost servers, and makes the requests of automatic recovery.
type Actor struct {
	step.Env
	// Permitted, Stopped and NoSystemUser are those of Input.
	Permitted, Stopped bool
	NoSystemUser       string
	// Start provides Input.Started.
	Start *autorecovery.Start
	// Spares provides Input.WithoutSpareVolume. It must last from one reconcile to the next.
	Spares *localvolume.Spares
	// Reread takes a snapshot from the API server. It is not called if Stopped is true.
	Reread observe.Rereader
}

// Run makes at most one request. The caller writes the plan's status. A nil plan leaves that as it is.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot) (*Plan, outcome.Outcome) {
	if _, known := snap.Servers.Get(); !known || a.DryRun {
		return nil, outcome.Continue()
	}

	cluster := snap.Cluster
	now := metav1.NewTime(a.Clock.Now())
	plan := Decide(a.observe(ctx, snap), now)
	if plan.Request == nil {
		return &plan, outcome.Continue()
	}

	// The request is the journal of the replacement or repair that follows. The status gets the second plan, so that a
	// Node that has returned meanwhile starts the grace period again.
	request := *plan.Request
	err := transaction.Run(ctx, transaction.Steps[Input, common.RecoveryRecord]{
		Name:   "the automatic recovery of " + request.Member,
		Action: request,
		Reread: a.observeLive,
		Decide: func(live Input) []common.RecoveryRecord {
			plan = Decide(live, now)
			return transaction.Only(plan.Request)
		},
		Act: func(ctx context.Context, live Input) error { return a.request(ctx, live, request) },
	})
	if err != nil {
		return &plan, step.Fail(cluster, err)
	}

	plan.Status = plan.Requested(now.Time)
	return &plan, outcome.Continue()
}

func (a Actor) observeLive(ctx context.Context) (Input, error) {
	fresh, err := a.Reread(ctx)
	if err != nil {
		return Input{}, err
	}
	return a.observe(ctx, fresh), nil
}

// observe completes the snapshot. While every server is up and no damage is reported, it sends only rare requests
// about static volumes.
func (a Actor) observe(ctx context.Context, snap observe.Snapshot) Input {
	in := Input{
		Input:     removal.NewInput(snap, a.NoSystemUser),
		Volumes:   map[string]fact.Fact[localvolume.Location]{},
		Permitted: a.Permitted,
		Started:   a.Start.Time(ctx, a.Clock.Now()),
		Stopped:   a.Stopped,
	}

	servers := in.Servers.Existing()
	located := make([]fact.Fact[localvolume.Location], len(servers))
	observe.Concurrently(ctx, len(servers), func(i int) {
		_, answers := snap.Settled.Servers[servers[i].Name]
		if !answers {
			located[i] = localvolume.Locate(ctx, a.Live, servers[i].PVC)
		}
	})
	for i, server := range servers {
		in.Volumes[server.Name] = located[i]
	}

	if snap.Cluster.Spec.AutomaticRecovery.Enabled && a.Permitted {
		in.WithoutSpareVolume = a.Spares.MissingFor(ctx, a.Live, in.volumeHolders(), a.Clock.Now())
	}

	hasNeed := func(server string) bool { return in.isGone(server) || in.repairableDamage(server) != "" }
	if !snap.Cluster.Spec.AutomaticRecovery.Enabled || !slices.ContainsFunc(servers.Names(), hasNeed) {
		return in
	}

	for _, server := range servers {
		successor := scheduling.Successor{
			Namespace: snap.Cluster.Namespace, Predecessor: server.Pod, Template: &server.StatefulSet.Spec.Template,
		}
		if in.isGone(server.Name) && !successor.HasNode(ctx, a.Live) {
			in.Unplaceable = append(in.Unplaceable, server.Name)
		}
	}
	if len(snap.Settled.Lagging) > 0 {
		in.Lagging = a.confirmLag(ctx, snap)
	}
	in.Input = in.WithPlacement(ctx, a.NATS)
	return in
}

// volumeHolders returns the servers that have a PVC.
func (in Input) volumeHolders() (members []localvolume.Member) {
	for _, server := range in.Servers.Existing() {
		if server.PVC != nil {
			pvcs := []corev1.PersistentVolumeClaim{*server.PVC}
			members = append(members, localvolume.Member{Name: server.Name, PVCs: pvcs, NodeGone: in.isGone(server.Name)})
		}
	}
	return members
}

// confirmLag returns Input.Lagging. It checks the responding servers alone, because only repeated polls tell a replica
// that is being copied from a busy one, and a silent server would make each poll wait.
func (a Actor) confirmLag(ctx context.Context, snap observe.Snapshot) string {
	responding := lists.Filter(snap.Known(), func(s observe.Server) bool { return snap.Reports(s.Name) })
	verdict := a.NATS.Check(ctx, responding)
	switch {
	case !verdict.Known:
		return "it is unknown whether the other servers have caught up: " + verdict.Message
	case len(verdict.Lagging) > 0:
		return "another replica of " + msgfmt.Names(lists.Unique(verdict.Lagging)) + " is still catching up"
	}
	return ""
}

// request sets the annotations that a user would set, unless the NatsCluster has changed since it was read.
func (a Actor) request(ctx context.Context, in Input, request common.RecoveryRecord) error {
	annotations := removal.AutomaticRequest(in.Cluster, in.Servers.Get(request.Member))
	if request.Action == common.RecoveryRepair {
		const noChoices = ""
		annotations = repair.Request(request.Member, noChoices)
	}

	err := apply.Edit(ctx, a.Client, in.Cluster, func(next *v1beta1.NatsCluster) {
		next.Annotations = podspec.Overlay(next.Annotations, annotations)
	})
	if err != nil {
		return fmt.Errorf("requesting the recovery of %s: %w", request.Member, err)
	}

	a.Events.Action(in.Cluster, nil, autorecovery.Reason, string(request.Action), autorecovery.Note(request))
	return nil
}
