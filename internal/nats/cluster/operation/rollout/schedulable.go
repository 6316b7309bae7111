package rollout

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// FindUnschedulable returns Actor.Unschedulable. It sends no request unless a restart is pending.
func (a Actor) FindUnschedulable(ctx context.Context, snap observe.Snapshot, changes reload.Plan) map[string]wait.Wait {
	restarts := a.input(snap, changes).pendingRestarts()
	pending := lists.Filter(snap.Known(), func(server observe.Server) bool {
		_, isPending := restarts[server.Name]
		return isPending
	})

	waits := make([]wait.Wait, len(pending))
	observe.Concurrently(ctx, len(pending), func(i int) {
		wanted, _ := a.Rendered.Server(pending[i].Name)
		waits[i] = checkTemplate(ctx, a.Live, pending[i], wanted.StatefulSet.Spec.Template)
	})

	found := map[string]wait.Wait{}
	for i, server := range pending {
		if waits[i].Blocks() {
			found[server.Name] = waits[i].With(a.moveRemedy(snap, server.Name))
		}
	}
	return found
}

// moveRemedy returns the way to get a server onto a Node that accepts its Pod.
func (a Actor) moveRemedy(snap observe.Snapshot, server string) wait.Remedy {
	cluster := snap.Cluster
	if why := render.WhyNotReplaceable(cluster, a.Rendered); why != "" {
		return wait.Do("The server cannot move to another Node yet: " + why)
	}
	return wait.Do("Or, if another Node can run the Pod, move "+server+" and its streams to a new volume",
		"kubectl", "holdfast", "replace", cluster.Name+"/"+server, "-n", cluster.Namespace)
}

// CheckSchedulable blocks if the server runs, and could not return from a restart that keeps its Pod template.
func CheckSchedulable(ctx context.Context, live client.Reader, server observe.Server) wait.Wait {
	if server.StatefulSet == nil {
		return wait.Wait{}
	}

	closed := checkTemplate(ctx, live, server, server.StatefulSet.Spec.Template)
	if closed.Gate == scheduling.GateFits { // an edit of the spec would not reach this restart
		closed.Remedies = []wait.Remedy{wait.Do("Change the Node so that the Pod fits")}
	}
	return closed
}

// checkTemplate exempts a server that is stopped, or counts as stopped because its restart has begun.
func checkTemplate(
	ctx context.Context, live client.Reader, server observe.Server, next corev1.PodTemplateSpec,
) wait.Wait {
	current := server.RequestedTemplate()
	if current == nil || server.Stopped() || server.MarkedForRestart() {
		return wait.Wait{}
	}
	return scheduling.Check(ctx, live,
		scheduling.Restart{Member: server.Name, Pod: server.Pod, Current: current.Spec, Next: next})
}

// IsHeld reports whether the plan, which may be nil, waits for a Node, a name or a change of a stream. That can last
// in a healthy cluster.
func (a Actor) IsHeld(plan *Plan) bool {
	return plan != nil && plan.Step == nil && slices.ContainsFunc(plan.Gates, func(w wait.Wait) bool {
		isNameConflict := a.NameConflict.Blocks() && w.Gate == a.NameConflict.Gate
		return IsUnschedulable(w) || isNameConflict || w.Gate == disruption.GateHarmless
	})
}

// IsUnschedulable reports whether the wait is for a Pod that could not be scheduled.
func IsUnschedulable(w wait.Wait) bool {
	return w.Gate == scheduling.GateFits || w.Gate == scheduling.GateNode
}
