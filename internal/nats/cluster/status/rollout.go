package status

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

func isRolling(r Report) bool { return r.Rollout != nil && r.Rollout.Journal != nil }

func rolloutOperation(r Report) wait.Operation {
	journal := r.Rollout.Journal
	next := r.Rollout.Next
	if next != nil && next.Kind == rollout.Remove {
		return wait.Operation{Name: opScaling, Step: next.Server}
	}

	total := len(journal.Updated) + len(journal.Pending)
	if journal.Current != "" {
		total++
	}
	return wait.Operation{Name: opRollingRestart, Step: journal.Current, Done: len(journal.Updated), Total: total}
}

// rolloutWaits returns the first closed gate, of which the others are usually symptoms. yieldsTo is the operation that
// the rollout yields to, or "".
func rolloutWaits(r Report, yieldsTo string, now time.Time) []wait.Wait {
	var w wait.Wait
	switch {
	case !isRolling(r):
		return nil
	case isPaused(r):
		w = step.Paused(r.Cluster)
	case r.Rollout.Step == nil:
		w = diagnose(r, step.First(r.Rollout.Gates...), now).With(forceRemedies(r)...)
	}
	return rolloutOperation(r).Running(queue(w, yieldsTo))
}

func isPaused(r Report) bool { return r.Rollout.Paused && !stepInProgress(r) }

// forceRemedies returns the restart to force, if any. While a Pod cannot start, no other server should stop.
func forceRemedies(r Report) []wait.Remedy {
	snap := r.snapshot()
	next := r.Rollout.Next
	if next == nil || next.Kind != rollout.Restart || len(r.Settled.WriteFailed) > 0 {
		return nil
	}
	if checkConsumersLoaded(r).Blocks() { // the next server would refuse it too
		return nil
	}

	force := func(server, format string) []wait.Remedy {
		return []wait.Remedy{rollout.Force(snap, server).Remedy(fmt.Sprintf(format, server))}
	}
	gate := step.First(r.Rollout.Gates...).Gate
	if gate == disruption.GateHarmless { // it has its own consent, which skips no other gate
		return nil
	}
	onlyLossBlocks := gate == rollout.GateEvacuated || gate == damage.GateRepaired
	if !onlyLossBlocks {
		if i := slices.IndexFunc(snap.Known(), podStuck); i >= 0 {
			stuck := snap.Known()[i].Name
			if _, pending := r.Restarts[stuck]; !pending {
				return nil
			}
			return force(stuck, "Or replace the Pod of %s")
		}
		if sole := soleUnhealthyServer(r); sole != "" {
			return force(sole, "If the pending change fixes %s, restart it now without affecting other servers")
		}
	}
	if r.Unschedulable[next.Server].Blocks() {
		return nil // it would not come back
	}
	return force(next.Server, "Or restart %s anyway, which takes it offline")
}

// soleUnhealthyServer returns the only unhealthy server if it awaits a restart, or "".
func soleUnhealthyServer(r Report) string {
	servers, _ := r.Servers.Get()
	for _, name := range r.Rollout.Journal.Pending {
		isUnreadyPeer := func(server observe.Server) bool { return server.Name != name && !server.IsServing() }
		itself := func(server string) bool { return server == name }
		unhealthy := !r.Settled.Settled || !servers.Get(name).IsServing()
		if unhealthy && r.Settled.SettledExcept(itself) && !slices.ContainsFunc(servers, isUnreadyPeer) {
			return name
		}
	}
	return ""
}

// blockedAfter is how long a gate stays closed before the reason becomes GateBlocked.
const blockedAfter = 10 * time.Minute

// rolling returns the Progressing condition during a rollout.
func rolling(r Report, waits common.Waits, now time.Time) metav1.Condition {
	reason := v1beta1.ReasonRollingRestart
	message := describeStep(r)
	if waits[0].Operation == opScaling {
		reason = v1beta1.ReasonScalingDown
	}

	gate := r.Rollout.Journal.Gate
	switch {
	case isPaused(r):
		reason = v1beta1.ReasonRolloutPaused
		message += ": " + wait.Message(waits)
	case gate != nil && r.Rollout.Step == nil:
		if now.Sub(gate.Since.Time) >= blockedAfter {
			reason = v1beta1.ReasonGateBlocked
			if wait.Has(r.Rollout.Gates, observe.GateSettled) {
				waits[0].Cause += describeGroups(r)
			}
		}
		message += fmt.Sprintf("; waiting for %s: %s", gate.WaitingFor, wait.Message(waits))
	}
	return condition(v1beta1.ConditionProgressing, metav1.ConditionTrue, reason, message)
}

// maxGroupListBytes limits each list of group names, since a cluster can have thousands.
const maxGroupListBytes = 1000

// describeGroups lists the Raft groups that block the Settled gate, grouped by problem, worst first.
func describeGroups(r Report) string {
	if len(r.Settled.Groups) == 0 {
		return ""
	}

	var troubles []string
	named := map[string][]string{}
	for _, group := range r.Settled.Groups {
		trouble := ""
		if group.Reason == v1beta1.ReasonGroupsLeaderless {
			trouble = " without a leader"
		} else if len(group.Servers) > 0 {
			trouble = " on " + msgfmt.Names(group.Servers)
		}
		if named[trouble] == nil {
			troubles = append(troubles, trouble)
		}
		named[trouble] = append(named[trouble], group.Group)
	}

	for i, trouble := range troubles {
		troubles[i] = msgfmt.Within(named[trouble], maxGroupListBytes) + trouble
	}
	return ": " + msgfmt.Clauses(troubles)
}

// stepInProgress reports whether a step has begun and its server has not recovered yet.
func stepInProgress(r Report) bool {
	current := r.Rollout.Journal.Current
	next := r.Rollout.Next
	if current == "" {
		return false
	}
	if next == nil {
		return true
	}
	return next.Server != current && !hasRecovered(r, current)
}

// describeStep names the server being restarted or, once it has recovered, the next one.
func describeStep(r Report) string {
	operation := rolloutOperation(r)
	next := r.Rollout.Next
	number := operation.Done + 1
	switch {
	case operation.Name == opScaling && r.Rollout.Step != nil:
		return "removing " + next.Server
	case operation.Name == opScaling:
		return "before removing " + next.Server
	case r.Rollout.Step != nil || stepInProgress(r):
		return fmt.Sprintf("restarting %s (%d of %d)", operation.Step, number, operation.Total)
	case operation.Step != "" && next.Server != operation.Step:
		number++ // the current server has recovered
	}
	return fmt.Sprintf("before restarting %s (%d of %d)", next.Server, number, operation.Total)
}

func hasRecovered(r Report, server string) bool {
	servers, _ := r.Servers.Get()
	return servers.Get(server).IsReady() &&
		r.Settled.Servers[server].ConfigRevision == r.Rollout.Journal.TargetRevision
}
