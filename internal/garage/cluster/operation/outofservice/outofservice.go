// Package outofservice stops the pool member that the annotation node-local-out-of-service names, so that the user can
// service its disks. The member keeps its role, its GarageNode and the claim on its directories.
//
// # Guarantees
//
// A running member is stopped only if every partition keeps its write quorum, no other operation is in progress, and
// the other nodes are healthy and have their replicas. A member that is already down is stopped at once.
//
// While the annotation names a member, no rollout or drain starts (package arbiter), and the member's next Pod keeps
// its scheduling gate (package nodepool).
//
// # Crash safety
//
// There is no journal. The annotation alone keeps a new Pod from starting, also in a GarageCluster that was recreated
// without its status. The only action is the deletion of the running Pod, which is decided again on live state.
package outofservice

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Run deletes the Pod of the requested member once that is safe. memory tracks the health of the other nodes.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, memory *health.Memory) (Plan, outcome.Outcome) {
	build := func(_ context.Context, snap observe.Snapshot) (Input, error) {
		in := buildInput(snap)
		now := env.Clock.Now()
		isHealthy := in.Member != "" && in.Unhealthy == ""
		since := memory.Observe(snap.Processes.Incarnations(), isHealthy, now)
		if isHealthy && now.Sub(since) < health.StablePeriod {
			in.Unhealthy = fmt.Sprintf("the other nodes are healthy and must stay healthy for %s", health.StablePeriod)
		}
		return in, nil
	}

	in, _ := build(ctx, snap) // it never fails
	plan := Decide(in)
	if plan.Stop == "" {
		return plan, outcome.Outcome{Incomplete: in.Member != "" && wait.Has(plan.Waits, health.GateHealthy)}
	}

	if err := stop(ctx, env, step.Reread(env, snap, build), plan.Stop); err != nil {
		return plan, step.Fail(snap.Cluster, err)
	}
	node, _ := snap.Nodes.Get(plan.Stop)
	env.Events.Action(snap.Cluster, node.GarageNode, Operation, "Stop", "Taking "+plan.Stop+" out of service")
	return plan, outcome.Retry(step.WhenActed, "a pool member is going out of service")
}

// stop takes the member's Pod out of the S3 Service, and then deletes it. Another node can fail in between, so each
// part is a transaction. If the second is skipped, package serving puts the Pod back.
func stop(ctx context.Context, env step.Env, reread step.Rereader[Input], name string) error {
	confirmed := func(act func(context.Context, observe.Node) error) error {
		return transaction.Run(ctx, transaction.Steps[step.Live[Input], string]{
			Name:   "the stop of " + name,
			Action: name,
			Reread: reread,
			Decide: func(live step.Live[Input]) []string { return []string{Decide(live.Input).Stop} },
			Act: func(ctx context.Context, live step.Live[Input]) error {
				node, _ := live.Nodes.Get(name)
				return act(ctx, node)
			},
		})
	}

	err := confirmed(func(ctx context.Context, node observe.Node) error {
		if !serving.MayHaveClients(node.Pod) {
			return nil
		}
		if err := serving.Act(ctx, env.Client, node.Pod, serving.Leave); err != nil {
			return err
		}
		return sleep.For(ctx, rollout.EndpointRemovalDelay)
	})
	if err != nil {
		return err
	}

	return confirmed(func(ctx context.Context, node observe.Node) error {
		return backing.DeletePod(ctx, env.Applier, node.Pod)
	})
}

// buildInput returns the input of Decide for a single observation.
func buildInput(snap observe.Snapshot) Input {
	snap = snap.WithoutLost()
	request := consent.Consent{On: snap.Cluster, Key: v1beta2.AnnotationOutOfService}
	in := Input{Request: consent.Value(request.On, request.Key), Withdraw: request.Withdraw("Withdraw the request")}
	node, isMember := snap.Nodes.Get(snap.NamedOutOfService())
	if !isMember {
		return in
	}

	in.Advisor = layout.NewAdvisor(snap)
	in.Member = node.Name()
	in.State = stateOf(snap, node)
	in.DiskUser = node.WhyDisksInUse()
	in.Suspended = node.WhySuspended()
	in.Busy = arbiter.InProgress(snap).WhyCannotStart(arbiter.OutOfService)
	in.Unhealthy = health.Why(append(health.Members(snap), health.RemoteMembers(snap)...), node.Name())

	in.Roles = health.Roles(snap)
	in.Data = health.Replicas(snap)
	evictions.MarkUnhealthy(snap, in.Data.Members)
	monitor.Discount(snap, &in.Data)
	return in
}

func stateOf(snap observe.Snapshot, node observe.Node) State {
	_, responds := snap.Processes.Verified(node).Get()
	switch {
	case node.HasNoAdmittedPod():
		return Stopped
	case node.Pod.DeletionTimestamp != nil:
		return Stopping
	case responds || snap.Processes.SeenByPeer(node):
		return Running
	case node.Ready() && snap.Newest().Layout.Version == 0: // the operator reaches no member, so it cannot tell
		return Running
	}
	return Down
}

// Preview returns the member that would stop or start again, and what keeps it from stopping.
func Preview(snap observe.Snapshot) (steps preview.Steps) {
	in := buildInput(snap)
	returning := snap.Nodes.NamesWhere(func(node observe.Node) bool {
		wasStopped := meta.IsStatusConditionTrue(node.GarageNode.Status.Conditions, v1beta1.ConditionOutOfService)
		return wasStopped && node.Name() != in.Member
	})
	steps.Add(preview.Update, "the member returns to service", returning...)
	if in.Request == "" {
		return steps
	}

	// The wait for the member's return is the goal of the request.
	closed := lists.Filter(in.closedGates(), func(w wait.Wait) bool { return w.Gate != gateReturned })
	switch {
	case slices.ContainsFunc(closed, preview.Refuses):
		steps.Gates(closed...)
	case in.State == Stopped || in.State == Stopping:
		steps.Add(preview.Caution, "no other member restarts or drains while it is out of service", in.Member)
	default:
		steps.Add(preview.Stop, "it keeps its role, and stays stopped until the annotation is removed", in.Member)
		steps.Gates(closed...)
	}
	return steps
}
