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
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateVerified waits for another attempt to verify a node that may have lost blocks, after the last was inconclusive.
var gateVerified = wait.Gate{Name: "NodeVerified", Patience: wait.Brief, Reason: v1beta2.ReasonRestoringReplicas}

// A run is the verification of one member's process.
type run struct {
	verify.NodeCheck

	member  *member
	process string
}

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

// verifyNodes advances the verification of one member, unless there is an obstacle. It reports whether one is running
// or about to start.
func (m *Memory) verifyNodes(ctx context.Context, env step.Env, snap observe.Snapshot, obstacle wait.Wait) bool {
	now := env.Clock.Now()
	in := m.syncVerification(snap, now)
	m.resumeRun()
	if verdict := m.checkRun(snap.Cluster); verdict.Result != "" {
		m.finishRun(env, snap, verdict, env.Clock.Now())
	}
	if !obstacle.Blocks() && m.hasSyncedTables() {
		m.startRun(in)
	}

	if m.run == nil {
		due, scheduled := verification.NextDue(m.verification, in)
		return scheduled && due.Sub(now) < step.WhenSettled
	}
	if obstacle.Blocks() {
		m.run.Pause(now)
		return true
	}
	if !m.hasSyncedTables() {
		return true
	}

	verdict := m.run.Advance(ctx, env, snap, m.run.member.id())
	m.verification = verification.Progress(m.verification, m.run.Percent, 100)
	if verdict.Result != "" {
		m.finishRun(env, snap, verdict, env.Clock.Now())
	}
	return true
}

// isAdvancing reports whether a verification is running, and nothing pauses it.
func (m *Memory) isAdvancing(obstacle wait.Wait) bool {
	return m.run != nil && !obstacle.Blocks() && m.hasSyncedTables()
}

// hasSyncedTables reports whether the members have exchanged their rows since the last outage or layout change.
func (m *Memory) hasSyncedTables() bool {
	tables, _ := m.progress.Copied()
	return tables || !m.isOutdated()
}

// syncVerification records the request and the members, and returns the input of the schedule.
func (m *Memory) syncVerification(snap observe.Snapshot, now time.Time) verification.Input {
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

	m.verification = verification.Sync(m.verification, in)
	return in
}

func verificationInterval(cluster *v1beta2.GarageCluster) time.Duration {
	byDefault := v1beta2.DefaultVerificationInterval(render.Factor(cluster))
	return verification.Interval(cluster.Spec.Verification.VerificationSpec, byDefault)
}

// VerificationOverdueAt returns when the verification is overdue, or zero if it cannot be. A suspended cluster or node
// is exempt. advancing is Result.Advancing, because a paused verification excuses no node.
func VerificationOverdueAt(cluster *v1beta2.GarageCluster, nodes observe.Nodes, advancing bool) time.Time {
	if isSuspended(observe.Snapshot{Cluster: cluster}) {
		return time.Time{}
	}

	status := cluster.Status.Verification
	if !advancing {
		status = verification.Abandon(status)
	}

	suspended := nodes.NamesWhere(observe.Node.IsSuspended)
	return verification.OverdueAt(status, verificationInterval(cluster), suspended...)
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
	case isSuspended(snap) || m.count((*member).isSuspendedBehind) > 0:
		return "the cluster, or a node that must catch up, is suspended"
	case m.count(func(n *member) bool { return n.inDoubt() && !n.isBeingChecked() }) > 0:
		return "a metadata database may be empty or rolled back"
	case busyNode(snap) != "" || snap.Cluster.Status.FactorMigration.Running():
		return "a recovery, rollout, drain or migration must finish first"
	}
	return ""
}

// resumeRun creates the run that the status names, if it is not in memory.
func (m *Memory) resumeRun() {
	current := m.verification.Current
	if current == nil || m.run != nil {
		return
	}

	n := lists.FirstOrZero(m.members, func(n *member) bool { return n.node.Name() == current.Member })
	m.run = &run{member: n, process: n.Process}
	m.run.Percent = int64(current.Percent)
}

// checkRun drops a run that was cancelled or cannot continue. Its member stays due.
// From the second crash it returns a verdict instead, which delays the next attempt: the run may be the cause.
func (m *Memory) checkRun(cluster *v1beta2.GarageCluster) verify.Verdict {
	if m.verification.Current != nil {
		n := m.run.member
		restarted := n.Process != m.run.process
		if restarted && cluster.Status.StorageRollout.GarageNodeName != n.node.Name() {
			n.crashedRuns++
			if n.crashedRuns > 1 {
				return verify.Verdict{Result: common.Unverified, Message: "The node stopped repeatedly. It may need more memory"}
			}
		}
		if !restarted && !n.node.IsSuspended() && slices.Contains(m.members, n) {
			return verify.Verdict{}
		}
	}

	m.run = nil
	m.verification = verification.Abandon(m.verification)
	return verify.Verdict{}
}

// startRun selects the next member, if one is due and none is being verified.
func (m *Memory) startRun(in verification.Input) {
	needed := in // these come first, because FullyReplicated waits for them
	needed.Members = lists.Filter(in.Members, func(n verification.Member) bool { return !n.NeededAfter.IsZero() })
	turn, due := verification.Next(m.verification, needed)
	if !due {
		turn, due = verification.Next(m.verification, in)
	}

	// A lost block keeps the catch-up from ending, and must not stop the schedule too.
	isCatchingUp := m.isOutdated() && m.count(func(n *member) bool { return n.BlockErrors > 0 }) == 0
	yields := turn.Reason == verification.Scheduled && isCatchingUp
	if !due || yields {
		return
	}

	m.verification = verification.Start(m.verification, turn.Member, in.Now)
	m.resumeRun()
}

// finishRun records the verdict. After any but Unverified, each block that the member lacks is in its resync queue.
func (m *Memory) finishRun(env step.Env, snap observe.Snapshot, verdict verify.Verdict, now time.Time) {
	n := m.run.member
	m.run = nil
	if verdict.Result != common.Unverified {
		n.recordRepaired()
	}

	if verdict.Result == common.Verified && n.unreadable {
		verdict = verify.Verdict{Result: common.Damaged, Message: "A scrub could not read a block: " + n.scrub.ReadError}
	}
	m.verification = verification.Finish(m.verification, verdict.Result, verdict.Message, now)

	note := n.node.Name() + " is " + string(verdict.Result) + ". " + verdict.Message
	if verdict.Result == common.Verified {
		env.Events.Action(snap.Cluster, n.node.GarageNode, "VerificationPassed", "Verify", note)
	} else {
		env.Events.Warning(snap.Cluster, n.node.GarageNode, "VerificationFailed", "Verify", note)
	}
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
		if last := verification.Of(m.verification, name); last.RetryAt != nil && m.run == nil {
			return gateVerified.Closed(msgfmt.Because("the verification of "+name+" must be repeated", last.Message)).
				On(name).With(wait.Do("Fix the cause. Then wait for the next attempt, or verify all nodes now",
				"kubectl", "holdfast", "verify", "garagecluster/"+cluster.Name, "-n", cluster.Namespace))
		}
	}
	return verify.GateRepairs.Closed(
		msgfmt.Names(names) + " may have lost or forgotten blocks, and must be verified")
}
