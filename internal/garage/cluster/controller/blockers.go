package controller

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A blockerLog emits an event when an operation starts waiting for something else. Condition events do not cover
// this, because a condition keeps its reason while the blocking gates change.
type blockerLog struct {
	// last maps an operation to the key of the blocker that was last seen.
	last map[string]string
	// ineffective is the last warning about settings without effect.
	ineffective string
}

// A blocker is what an operation waits for. The key omits details that change on every poll, such as counters.
type blocker struct{ key, note string }

// emitChanges skips the steps that did not run. complete is true if all steps ran.
func (l *blockerLog) emitChanges(recorder events.Recorder, report status.Report, complete bool) {
	if l.last == nil {
		l.last = map[string]string{}
	}
	current := currentBlockers(report, complete)
	for _, operation := range slices.Sorted(maps.Keys(current)) {
		if b := current[operation]; b.key != "" && b.key != l.last[operation] {
			recorder.Action(report.Cluster, nil, events.ReasonWaiting, operation, b.note)
		}
		l.last[operation] = current[operation].key
	}
	// The first failure changes the reason of the Ready condition, which already emits an event.
	failure, previous := withoutNumbers(report.Failure.Text), l.last[v1beta2.ReasonReconcileFailed]
	if failure != "" && previous != "" && failure != previous {
		recorder.Warning(report.Cluster, nil, v1beta2.ReasonReconcileFailed, "Reconcile", report.Failure.Text)
	}
	l.last[v1beta2.ReasonReconcileFailed] = failure
}

func currentBlockers(report status.Report, complete bool) map[string]blocker {
	current := map[string]blocker{}
	if plan := report.Layout; plan != nil {
		var b blocker
		if plan.Wanted {
			b = blockedBy("The layout change", plan.Gates, plan.Refused)
		}
		current["Layout"] = b
	}
	if plan := report.Drain; plan != nil {
		current["Drain"] = blockedBy(fmt.Sprintf("The drain of %s (%s)", plan.Source, plan.Step), plan.Gates, "")
	}
	if plan := report.Rollout; plan != nil {
		current["Rollout"] = blockedBy("The rollout of "+plan.Next, plan.Gates, plan.WaitingFor.Cause)
	}
	if plan := report.Factor; plan != nil && plan.Record.CompletedAt == nil {
		current["FactorMigration"] = blockedBy("The replication factor migration", plan.Gates, plan.Record.Message)
	}
	if complete {
		var deletions []string
		for _, name := range slices.Sorted(maps.Keys(report.Removal.Blocked)) {
			deletions = append(deletions, name+": "+report.Removal.Blocked[name])
		}
		current["Deletion"] = blockedBy("GarageNode deletion", nil, msgfmt.Clauses(deletions))
		current["Expansion"] = blockedBy("PVC expansion", nil, msgfmt.Clauses(report.Expansion.Stuck))
	}
	return current
}

func blockedBy(subject string, closed []wait.Wait, otherwise string) blocker {
	if len(closed) > 0 {
		var details []string
		for _, gate := range closed {
			details = append(details, gate.Gate.Name+" ("+gate.Cause+")")
		}
		return blocker{fmt.Sprint(subject, wait.Names(closed)), subject + " is waiting for " + msgfmt.Clauses(details)}
	}
	if otherwise != "" {
		return blocker{subject + withoutNumbers(otherwise), subject + " is waiting: " + otherwise}
	}
	return blocker{}
}

// numbers matches counters, durations and ports, but not the ordinal in a node name.
var numbers = regexp.MustCompile(`[ :(]\d+`)

func withoutNumbers(message string) string { return numbers.ReplaceAllString(message, " N") }
