// Package monitor tracks whether every storage node has its metadata and blocks, and restores that state after a
// restart, a disconnection or a layout change (see ADR 51 in docs/adr).
//
// # Guarantees
//
// A node that missed writes first receives the tables of its peers (package tablesync). Package verify then waits
// until all nodes have fetched the blocks that they missed. No operation waits for that. Its table syncs and
// its delay run beside a drain or a recovery, once that has moved the metadata.
//
// A verification checks all blocks of one node, with a block repair. It runs on a schedule, on request, and after a
// restart that can have lost blocks. FullyReplicated waits only for the last kind. One node reads its disks at a time,
// and the next starts while that one waits for Garage's delayed checks.
//
// A block repair deletes the files that the node's tables do not refer to. None starts while any database may
// be empty or rolled back. That doubt begins with every restart. It ends when intact peers have refilled the database,
// when the database refers to the newest block files on the node's disks, or with the user's consent.
//
// # Crash safety
//
// The statuses record the processes and the layout that were verified, so a new leader notices the restarts and layout
// changes that it did not see. It repeats an unfinished table sync, and keeps the finished rounds and their delay. It
// continues a verification that shows progress.
package monitor

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/tablesync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// calmPeriod keeps a verification from starting between two steps of a rollout.
const calmPeriod = 15 * time.Second

// Memory holds the records of one cluster, so that an observation outlasts a failed status write. The zero value is
// ready to use.
type Memory struct {
	// Recorded has the evidence that the disks record, by node name. It is nil until they have been read.
	Recorded map[string]v1beta1.NodeReplication
	// Counters is shared with the operations. Observe needs it.
	Counters *observe.Counters

	cluster *v1beta2.ReplicationStatus
	// members store data, and joining are the new nodes that have no role yet.
	members, joining []*member
	progress         verify.Progress
	arrivals         arrivals
	dangling         blocksync.Dangling
	verification     verification.Status
	// runs are the verifications in progress, oldest first. All but the last have read their member's disks.
	runs []*run
	// busyAt is when the verification last had to wait for something else.
	busyAt time.Time
	// unhealthy is why the cluster is not healthy, and missed why no table sync has completed. Either can be "".
	unhealthy, missed string
	// syncTimer is the end of a known delay of that table sync, or zero.
	syncTimer time.Time
}

// Observe updates the records, and returns the names of the nodes that may lack metadata. The snapshot must not include
// lost nodes.
func (m *Memory) Observe(ctx context.Context, env step.Env, snap observe.Snapshot, rounds *tablesync.Memory) []string {
	m.load(snap)
	observe.ForEach(len(m.members), func(i int) { m.members[i].read(ctx, env, snap, &m.dangling, m.Counters) })
	m.track(snap, env.Clock.Now())
	m.unhealthy = health.WhyUnhealthy(health.Members(snap))
	round := rounds.Observe(snap.Processes.Incarnations(), m.unhealthy == "")
	m.missed = tablesync.WhyIncomplete(round)
	m.syncTimer = tablesync.Timer(round)
	if m.missed == "" {
		m.recordCatchUp()
	}

	m.sampleDisks(ctx, env, snap)
	m.trustRefilled(snap)
	if m.acceptance(snap.Cluster).Given() {
		env.Events.Action(snap.Cluster, nil, "MetadataAccepted", "Accept",
			"Accepted the metadata database of "+msgfmt.Names(m.names((*member).inDoubt)))
		for _, n := range m.members {
			if n.inDoubt() {
				n.accept()
			}
		}
	}
	return m.names((*member).isCatchingUp)
}

// Restore advances the catch-up or the verification. It follows Observe with the same snapshot.
func (m *Memory) Restore(
	ctx context.Context, env step.Env, snap observe.Snapshot, rounds *tablesync.Memory,
) (Result, outcome.Outcome) {
	out := outcome.Continue()
	behind := m.names(func(n *member) bool { return n.isCatchingUp() && n.silent == "" })
	rolloutRunsCatchUp := slices.Contains(behind, snap.Cluster.Status.StorageRollout.GarageNodeName)
	if len(behind) > 0 && m.unhealthy == "" && !rolloutRunsCatchUp {
		out = tablesync.Run(ctx, env, snap, rounds, behind[0])
		out.Incomplete = true
	}

	var pending wait.Wait
	obstacle := m.checkCanVerify(snap)
	if len(m.members) > 0 && m.isOutdated() {
		pending = m.fetchMissed(ctx, env, snap, obstacle)
	}

	verifying := m.verifyNodes(ctx, env, snap, obstacle)
	if !pending.Blocks() {
		pending = m.awaitVerification(snap.Cluster, obstacle)
	}

	result := m.result(snap, pending)
	result.Verifying = verifying
	result.Advancing = m.isAdvancing(obstacle)
	switch {
	case len(result.Waits) > 0: // a failure has its own wait
	case !obstacle.Blocks():
		result.Routine = m.routineWork(pending)
	case m.count((*member).isCatchingUp) > 0 && m.whyUnavailable(snap) == "": // the obstacle is a table sync
		result.Routine = obstacle
	}
	return result, out
}

// routineWork returns the wait for the running catch-up or verification, if there is one.
func (m *Memory) routineWork(pending wait.Wait) wait.Wait {
	var w wait.Wait
	if m.isOutdated() {
		w = pending
	}
	if current := m.verification.Current; current != nil && !w.Blocks() {
		w = verify.GateRepairs.Closed(current.Member + " is checking its block files").On(current.Member)
	}
	for _, r := range m.runs {
		w = w.Until(r.QuietUntil())
	}
	if current := m.verification.Current; current != nil { // a series of short checks advances too
		w = w.Until(current.StartedAt.Time)
	}
	return w
}

// isOutdated reports whether a member may have missed writes since all last caught up.
func (m *Memory) isOutdated() bool {
	neverCaughtUp := m.cluster.VerifiedAt == nil
	return ptr.Deref(m.cluster.Outdated, neverCaughtUp)
}

// fetchMissed waits until the members have the blocks that they missed, and then records that.
func (m *Memory) fetchMissed(ctx context.Context, env step.Env, snap observe.Snapshot, obstacle wait.Wait) wait.Wait {
	now := env.Clock.Now()
	current := snap.Newest().Layout
	task := verify.Task{EventReason: "VerifyingReplicas", HasMoved: placement(current) != m.cluster.LayoutHash}
	if obstacle.Blocks() {
		m.busyAt = now
		// The last round looks at the queues, so it waits for the end of the operation. Its delay passes meanwhile.
		if m.canCheckMeanwhile(snap) && !m.progress.AwaitsBlocks(snap.WithoutGateways(), task) {
			verify.Advance(ctx, env, snap.WithoutGateways(), &m.progress, task) // the operation reports what fails
		} else {
			m.progress.Interrupt()
		}
		return obstacle
	}

	if !m.isNew(current) {
		if now.Sub(m.busyAt) < calmPeriod {
			return verify.GateRepairs.Closed("the check for missed blocks is about to start")
		}
		if pending := verify.Advance(ctx, env, snap.WithoutGateways(), &m.progress, task); pending.Blocks() {
			for _, n := range m.members {
				if m.progress.Fetched(n.id()) {
					n.recordFetched()
				}
			}
			return pending
		}
	}

	for _, n := range m.members {
		n.recordFetched()
	}

	m.progress.Reset()
	m.cluster = &v1beta2.ReplicationStatus{
		VerifiedAt: new(metav1.NewTime(now.Truncate(time.Second))),
		LayoutHash: placement(current),
	}
	return wait.Wait{}
}

// canCheckMeanwhile reports whether the only obstacle is a drain or a recovery that has moved the metadata. Both then
// wait out the same delay as the check for missed blocks.
func (m *Memory) canCheckMeanwhile(snap observe.Snapshot) bool {
	status := snap.Cluster.Status
	drainMovesRows := snap.DrainingNode() != "" &&
		(status.StorageDrain.QuietSince == nil || ptr.Deref(status.StorageDrain.Cancelled, false))
	recoveryMovesRows := slices.ContainsFunc(status.LostNodes, func(lost v1beta2.LostNode) bool {
		return lost.Step != v1beta2.RecoveryResyncing && lost.Step != v1beta2.RecoveryCompleted
	})
	if drainMovesRows || recoveryMovesRows || !layout.Settled(snap.Newest().History) {
		return false
	}

	isUnready := func(n *member) bool {
		return n.isCatchingUp() || n.inDoubt() || n.isBeingChecked() || n.isSuspendedBehind()
	}
	isRestarting := status.StorageRollout.GarageNodeName != "" || status.FactorMigration.Running()
	return m.unhealthy == "" && m.count(isUnready) == 0 && !isRestarting && !snap.Cluster.Spec.Maintenance.IsSuspended()
}

// checkCanVerify returns what the verification must wait for.
func (m *Memory) checkCanVerify(snap observe.Snapshot) wait.Wait {
	status := snap.Cluster.Status
	waiting := verify.GateRepairs.Closed
	busy := busyNode(snap)
	suspended := m.names((*member).isSuspendedBehind)
	checking := m.names((*member).isBeingChecked)
	behind := m.names((*member).isCatchingUp)
	switch {
	case m.unhealthy != "":
		return waiting(m.unhealthy)
	case len(behind) > 0:
		return waiting(msgfmt.Because(msgfmt.Names(behind)+" may lack metadata", m.missed)).Until(m.syncTimer)
	case m.count((*member).inDoubt) > 0 && len(checking) == 0:
		return m.awaitAcceptance(snap.Cluster)
	case busy != "":
		return waiting("the recovery, restart or drain of " + busy + " must finish first")
	case status.FactorMigration.Running():
		return waiting("the replication factor is changing")
	case len(suspended) > 0 || snap.Cluster.Spec.Maintenance.IsSuspended():
		return waiting("spec.maintenance.suspended is true for " + cmp.Or(msgfmt.Names(suspended), "the cluster"))
	case len(checking) > 0:
		return waiting("the block files of " + msgfmt.Names(checking) + " are being compared with the metadata")
	}

	return wait.Wait{}
}

// busyNode returns the node that is being recovered, restarted or drained, or "".
func busyNode(snap observe.Snapshot) string {
	busy := cmp.Or(snap.RecoveringNode(), snap.Cluster.Status.StorageRollout.GarageNodeName)
	if snap.Cluster.Status.StorageDrain.CompletedAt == nil {
		return cmp.Or(busy, snap.DrainingNode())
	}
	return busy
}

// isNew reports whether every storage node has been up since before the first layout, and so before the first write.
func (m *Memory) isNew(current adminapi.Layout) bool {
	joined := m.names(func(n *member) bool { return n.State == v1beta1.ReplicationJoining })
	return current.Version == layout.FirstVersion && len(joined) == layout.StorageNodes(current.Roles)
}
