package status

import (
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// removalLeads reports whether Progressing describes a removal. One that has not begun yields to a restart in progress.
func removalLeads(r Report) bool {
	if r.Removal == nil || r.Removal.Server == "" || r.Removal.Wait.Gate == step.GateTurn {
		return false
	}
	if r.Removal.Wait.Gate == removal.GateConnected && observe.ActiveRemoval(r.Removal.Journal) == nil {
		return !isRolling(r) // the restarts may add the system user
	}
	restarting := isRolling(r) && r.Rollout.Journal.Current != ""
	return len(r.Removal.Journal) > 0 || r.Removal.Blocked() || !restarting
}

// isReplacement reports whether the server that is being removed will be created again.
func isReplacement(r Report) bool {
	return slices.Contains(plannedNames(r), r.Removal.Server) && r.Removal.Server != r.Cluster.Status.SpareServer
}

// removalWaits returns the wait of a scale-down or replacement. yieldsTo is the operation that it yields to, or "".
func removalWaits(r Report, yieldsTo string, now time.Time) []wait.Wait {
	if r.Removal == nil || r.Removal.Server == "" {
		return nil
	}

	operation := wait.Operation{Name: opScaling, Step: r.Removal.Server}
	if isReplacement(r) {
		operation.Name = opReplacement
	}
	if entry := observe.ActiveRemoval(r.Removal.Journal); entry != nil {
		operation.Step += " " + string(entry.Phase)
	}

	rest, lost := asSeenByRemoval(r)
	w := diagnose(rest, r.Removal.Wait, now, lost...).With(deferredRestarts(r)...)
	return operation.Running(queue(w, yieldsTo))
}

// asSeenByRemoval returns the servers that were given up, and the report without what follows from their loss, while
// the removal of such a server waits for Settled. Otherwise it changes nothing.
func asSeenByRemoval(r Report) (rest Report, lost []string) {
	isGivenUp := func(server string) bool { return observe.IsGivenUp(r.Cluster, server) }
	if r.Removal.Wait.Gate != observe.GateSettled || !isGivenUp(r.Removal.Server) || !r.serversKnown() {
		return r, nil
	}

	servers := slices.Clone(r.snapshot().Known())
	for i, server := range servers {
		if r.Settled.LacksOnlyLeaders(server.Name) {
			servers[i] = server.Excused()
		}
	}
	r.Servers = fact.Known(servers)
	r.Settled = r.Settled.IgnoringGroups(r.Removal.Leaderless).Except(isGivenUp)
	return r, lists.Filter(servers.Names(), isGivenUp)
}

// maxStreamBytes limits the names of the lost streams in a message.
const maxStreamBytes = 320

// removing returns the Progressing condition during a scale-down or replacement.
func removing(r Report, waits common.Waits) metav1.Condition {
	plan := r.Removal
	value := metav1.ConditionTrue
	verb := "removing"
	reason := v1beta1.ReasonScalingDown
	blocked := v1beta1.ReasonScaleDownBlocked
	if isReplacement(r) {
		verb = "replacing"
		reason = v1beta1.ReasonReplacingServer
		blocked = v1beta1.ReasonReplacementBlocked
	}

	message := fmt.Sprintf("before %s %s", verb, plan.Server)
	if entry := observe.ActiveRemoval(plan.Journal); entry != nil {
		message = fmt.Sprintf("%s %s (%s)", verb, entry.Name, entry.Phase)
		if len(entry.LostStreams) > 0 {
			message += ", which loses the messages of " + msgfmt.Within(entry.LostStreams, maxStreamBytes)
		}
	} else if plan.Finished {
		message = fmt.Sprintf("finished %s %s", verb, plan.Server)
	}

	switch {
	case plan.Blocked() && wait.NeedsUser(waits): // a repair or a recovery may be opening the gate
		value = metav1.ConditionFalse
		reason = blocked
	case plan.Wait.Gate == step.GatePaused:
		reason = v1beta1.ReasonRolloutPaused
	case wait.NeedsUser(waits):
		reason = v1beta1.ReasonGateBlocked
		if waits[0].Gate == observe.GateSettled.Name {
			rest, _ := asSeenByRemoval(r)
			waits[0].Cause += describeGroups(rest)
		}
	}
	if plan.Wait.Blocks() {
		message += ": " + wait.Message(waits)
	}
	return condition(v1beta1.ConditionProgressing, value, reason, message)
}

// deferredRestarts names the restarts that wait for a removal, which may in turn need their tags or limits. It suggests
// force-step only if the restart endangers no stream, because the annotation overrides every gate.
func deferredRestarts(r Report) []wait.Remedy {
	names := slices.Sorted(maps.Keys(r.Restarts))
	names = slices.DeleteFunc(names, func(name string) bool { return name == r.Removal.Server })
	if r.Removal.Wait.Gate != removal.GatePlaced || observe.ActiveRemoval(r.Removal.Journal) == nil || len(names) == 0 {
		return nil
	}

	text := "Spec changes reach " + msgfmt.Names(names) + " only with a restart, which waits for this removal. "
	if r.Rollout == nil || !r.Rollout.AwaitsRemoval || slices.Contains(r.Removal.NeededForQuorum, r.Rollout.Next.Server) {
		return []wait.Remedy{wait.Do(text + "Forcing a restart now may interrupt streams or lose data")}
	}
	return []wait.Remedy{rollout.Force(r.snapshot(), r.Rollout.Next.Server).Remedy(
		text + "If this removal needs those changes, restart one server at a time")}
}
