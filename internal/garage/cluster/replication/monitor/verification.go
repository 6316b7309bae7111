package monitor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateVerified waits for another attempt to verify a node that may have lost blocks, after the last was inconclusive.
var gateVerified = wait.Gate{Name: "NodeVerified", Patience: wait.Brief, Reason: v1beta2.ReasonRestoringReplicas}

// CreditRepairs spares the members a verification if a finished rebuild or drain has repaired the blocks of their
// current processes. Neither starts a repair before the last reason for a verification, which is the end of a doubt.
func (m *Memory) CreditRepairs(rebuild *verify.Progress, drain v1beta2.StorageDrain) {
	for _, n := range m.members {
		isChecked := slices.ContainsFunc(drain.Checks, func(check v1beta2.DrainRepair) bool {
			return check.NodeID == string(n.id()) && check.Life == n.Process
		})
		isRepaired := rebuild.HasRepaired(n.id(), n.Process) || (isChecked && drain.CompletedAt != nil)
		if isRepaired && n.needsVerification() && !n.inDoubt() {
			n.recordRepaired()
		}
	}
}

// verifyNodes advances the verifications, unless there is an obstacle. It reports whether one is running or about to
// start.
func (m *Memory) verifyNodes(ctx context.Context, env step.Env, snap observe.Snapshot, obstacle wait.Wait) bool {
	now := env.Clock.Now()
	in := m.scheduleInput(snap, now)
	m.resumeRuns()
	m.syncRuns(env, snap, in)
	if !obstacle.Blocks() && m.hasSyncedTables() {
		m.startRun(in)
	}

	switch {
	case len(m.runs) == 0:
		due, scheduled := verification.NextDue(m.verification, in)
		return scheduled && due.Sub(now) < step.WhenSettled
	case obstacle.Blocks():
		for _, r := range m.runs {
			r.Pause(now)
		}
	case m.hasSyncedTables():
		m.advanceRuns(ctx, env, snap)
	}
	return true
}

// isAdvancing reports whether a verification is running, and nothing pauses it.
func (m *Memory) isAdvancing(obstacle wait.Wait) bool {
	return len(m.runs) > 0 && !obstacle.Blocks() && m.hasSyncedTables()
}

// hasSyncedTables reports whether the members have exchanged their rows since the last outage or layout change.
func (m *Memory) hasSyncedTables() bool {
	tables, _ := m.progress.Copied()
	return tables || !m.isOutdated()
}

// scheduleInput returns the request and the members.
func (m *Memory) scheduleInput(snap observe.Snapshot, now time.Time) verification.Input {
	in := verification.Input{
		Request:  snap.Cluster.Annotations[common.AnnotationVerify],
		Interval: verificationInterval(snap.Cluster),
		Now:      now,
	}

	blocked := m.whyUnavailable(snap)
	for _, n := range m.members {
		if n.node.Name() == snap.RecoveringNode() {
			continue // its result is about a volume that is being replaced
		}

		entry := verification.Member{Name: n.node.Name(), Unavailable: blocked}
		if verification.Of(m.verification, entry.Name).Name != "" { // a new record starts now, whatever the PVCs' age
			entry.Created = n.pvcCreated
		}
		if n.node.IsSuspended() {
			entry.Unavailable = "it is suspended"
		}
		if n.needsVerification() {
			entry.NeededAfter = m.neededAfter(n, now)
		}
		in.Members = append(in.Members, entry)
	}
	return in
}

func verificationInterval(cluster *v1beta2.GarageCluster) time.Duration {
	byDefault := v1beta2.DefaultVerificationInterval(render.Factor(cluster))
	return verification.Interval(cluster.Spec.Verification.VerificationSpec, byDefault)
}

// VerificationOverdueAt returns when the verification is overdue, or zero if it cannot be. A suspended cluster or node
// is exempt. advancing is Result.Advancing, because a paused verification excuses no node.
func VerificationOverdueAt(cluster *v1beta2.GarageCluster, nodes observe.Nodes, advancing bool) time.Time {
	if cluster.Spec.Maintenance.IsSuspended() {
		return time.Time{}
	}

	status := cluster.Status.Verification
	if !advancing {
		status = verification.Abandon(status)
	}

	exempt := nodes.NamesWhere(func(node observe.Node) bool {
		return node.IsSuspended() || (advancing && node.GarageNode.Status.Replication.VerificationStartedAt != nil)
	})
	return verification.OverdueAt(status, verificationInterval(cluster), exempt...)
}

// neededAfter returns when a needed verification is due. A new reason does not shorten the delay after a failed one.
func (m *Memory) neededAfter(n *member, now time.Time) time.Time {
	n.neededSince = cmp.Or(n.neededSince, now)
	retry := verification.Of(m.verification, n.node.Name()).RetryAt
	if retry != nil && retry.After(n.neededSince) {
		return retry.Time
	}
	return n.neededSince
}

// whyUnavailable returns the obstacle to any verification if it can last long, and otherwise "".
func (m *Memory) whyUnavailable(snap observe.Snapshot) string {
	switch {
	case m.unhealthy != "":
		return "the cluster is not healthy"
	case snap.Cluster.Spec.Maintenance.IsSuspended() || m.count((*member).isSuspendedBehind) > 0:
		return "the cluster, or a node that must catch up, is suspended"
	case m.count(func(n *member) bool { return n.inDoubt() && !n.isBeingChecked() }) > 0:
		return "a metadata database may be empty or rolled back"
	case busyNode(snap) != "" || snap.Cluster.Status.FactorMigration.Running():
		return "a recovery, rollout, drain or migration must finish first"
	}
	return ""
}

// awaitVerification waits while a member may lack blocks that are in no resync queue.
func (m *Memory) awaitVerification(cluster *v1beta2.GarageCluster, obstacle wait.Wait) wait.Wait {
	names := m.names((*member).needsVerification)
	if len(names) == 0 {
		return wait.Wait{}
	}
	if obstacle.Blocks() {
		return obstacle
	}

	for _, name := range names {
		if last := verification.Of(m.verification, name); last.RetryAt != nil && len(m.runs) == 0 {
			return gateVerified.Closed(msgfmt.Because("the verification of "+name+" must be repeated", last.Message)).
				On(name).With(wait.Do("Fix the cause. Then wait for the next attempt, or verify all nodes now",
				"kubectl", "holdfast", "verify", "garagecluster/"+cluster.Name, "-n", cluster.Namespace))
		}
	}
	return verify.GateRepairs.Closed(
		msgfmt.Names(names) + " may have lost or forgotten blocks, and must be verified")
}
