package monitor

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
)

// A run is the verification of one member's process. The cluster's status names the newest run, and the status of a
// GarageNode has the start of a run that has read its disks.
type run struct {
	verify.NodeCheck

	member  *member
	process string
	record  common.RunningVerification
}

// as returns the status with this run as the current one.
func (r *run) as(s verification.Status) verification.Status {
	s.Current = new(r.record)
	return s
}

func (m *Memory) isBeingVerified(name string) bool {
	return slices.ContainsFunc(m.runs, func(r *run) bool { return r.record.Member == name })
}

// addRun follows the verification of a member, unless there is no such member or it has a run.
func (m *Memory) addRun(record common.RunningVerification) {
	n, exists := lists.Lookup(m.members, func(n *member) bool { return n.node.Name() == record.Member })
	if !exists || m.isBeingVerified(record.Member) {
		return
	}

	r := &run{member: n, process: n.Process, record: record}
	r.Percent = int64(record.Percent)
	r.HasRead = n.VerificationStartedAt != nil
	m.runs = append(m.runs, r)
}

// resumeRuns creates the runs that the statuses name, if they are not in memory.
func (m *Memory) resumeRuns() {
	for _, n := range m.members {
		if at := n.VerificationStartedAt; at != nil {
			m.addRun(common.RunningVerification{Member: n.node.Name(), StartedAt: *at, Percent: 100})
		}
	}
	if current := m.verification.Current; current != nil {
		m.addRun(*current)
	}
}

// recordRuns updates the statuses after a change of the runs.
func (m *Memory) recordRuns() {
	m.verification = verification.Abandon(m.verification)
	for _, r := range m.runs {
		m.verification = r.as(m.verification)
		if r.HasRead && r.member.Process == r.process {
			r.member.VerificationStartedAt = new(r.record.StartedAt)
		}
	}
}

func (m *Memory) dropRun(r *run) {
	m.runs = lists.Filter(m.runs, func(other *run) bool { return other != r })
	r.member.VerificationStartedAt = nil
	m.recordRuns()
}

// syncRuns records the request and the members, and drops the runs that were cancelled or cannot continue. Their
// members stay due. From the second crash a run fails instead, which delays the next attempt: it may be the cause.
func (m *Memory) syncRuns(env step.Env, snap observe.Snapshot, in verification.Input) {
	before := m.verification
	m.verification = verification.Sync(before, in)
	for _, r := range m.runs {
		isWanted := verification.Sync(r.as(before), in).Current != nil
		if isWanted && r.hasCrashed(snap.Cluster) {
			r.member.crashedRuns++
			if r.member.crashedRuns > 1 {
				const message = "The node stopped repeatedly. It may need more memory"
				m.finishRun(env.Events, snap, r, verify.Verdict{Result: common.Unverified, Message: message}, in.Now)
				continue
			}
		}

		canContinue := r.member.Process == r.process && !r.member.node.IsSuspended() && slices.Contains(m.members, r.member)
		if !isWanted || !canContinue {
			m.dropRun(r)
		}
	}
	m.recordRuns()
}

func (r *run) hasCrashed(cluster *v1beta2.GarageCluster) bool {
	return r.member.Process != r.process && cluster.Status.StorageRollout.GarageNodeName != r.record.Member
}

// startRun selects the next member, if one is due and none is reading its disks.
func (m *Memory) startRun(in verification.Input) {
	if slices.ContainsFunc(m.runs, func(r *run) bool { return !r.HasRead }) {
		return
	}

	results := verification.Abandon(m.verification)
	in.Members = lists.Filter(in.Members, func(n verification.Member) bool { return !m.isBeingVerified(n.Name) })
	needed := in // these come first, because FullyReplicated waits for them
	needed.Members = lists.Filter(in.Members, func(n verification.Member) bool { return !n.NeededAfter.IsZero() })
	turn, due := verification.Next(results, needed)
	if !due {
		turn, due = verification.Next(results, in)
	}

	// A lost block keeps the catch-up from ending, and must not stop the schedule too.
	isCatchingUp := m.isOutdated() && m.count(func(n *member) bool { return n.BlockErrors > 0 }) == 0
	yields := turn.Reason == verification.Scheduled && isCatchingUp
	if !due || yields {
		return
	}

	m.addRun(*verification.Start(results, turn.Member, in.Now).Current)
	m.recordRuns()
}

// advanceRuns queries the members of all runs, and finishes those that have a verdict.
func (m *Memory) advanceRuns(ctx context.Context, env step.Env, snap observe.Snapshot) {
	verdicts := observe.Concurrently(m.runs, func(r *run) verify.Verdict {
		return r.Advance(ctx, env, snap, r.member.id())
	})
	for i, r := range m.runs {
		r.record = *verification.Progress(r.as(m.verification), r.Percent, 100).Current
		if verdicts[i].Result != "" {
			m.finishRun(env.Events, snap, r, verdicts[i], env.Clock.Now())
		}
	}
	m.recordRuns()
}

// finishRun records the verdict. After any but Unverified, each block that the member lacks is in its resync queue.
func (m *Memory) finishRun(
	recorder events.Recorder, snap observe.Snapshot, r *run, verdict verify.Verdict, now time.Time,
) {
	n := r.member
	if verdict.Result != common.Unverified {
		n.recordRepaired()
	}

	if verdict.Result == common.Verified && n.unreadable {
		verdict = verify.Verdict{Result: common.Damaged, Message: "A scrub could not read a block: " + n.scrub.ReadError}
	}
	m.verification = verification.Finish(r.as(m.verification), verdict.Result, verdict.Message, now)
	m.dropRun(r)

	note := n.node.Name() + " is " + string(verdict.Result) + ". " + verdict.Message
	if verdict.Result == common.Verified {
		recorder.Action(snap.Cluster, n.node.GarageNode, "VerificationPassed", "Verify", note)
	} else {
		recorder.Warning(snap.Cluster, n.node.GarageNode, "VerificationFailed", "Verify", note)
	}
}
