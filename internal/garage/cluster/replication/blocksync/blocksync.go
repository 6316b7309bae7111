// Package blocksync determines whether blocks may still be moving between Garage nodes after a layout change.
//
// Garage moves a block ten minutes after its metadata rows. The old owner offers the block to the current owners, and
// deletes it if none needs it. If the layout changes again in between, the rows may be in transit when the offer
// arrives, so the block is declined and deleted. This loses data when all replicas of a partition moved at once: after
// any change with replication factor 1, or when as many nodes as the replication factor joined recently. Only then must
// the next layout change wait.
//
// A node is done when it has offloaded its rows and its resync queue is empty. Under write load the queue never
// empties, so a node is also done when each resync worker has been seen idle after the delay. The result is remembered
// per layout version. A node whose state is unknown is not done.
package blocksync

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Member is a node that may store blocks.
type Member struct {
	Name string
	// Incarnation identifies one run of the Garage process.
	Incarnation string
	// RPCTimeout is at least the node's rpc_timeout_msec, or 0 if the operator does not run the node.
	RPCTimeout time.Duration
	State      fact.Fact[MemberState]
}

// MemberState is the resync state that a node reports.
type MemberState struct {
	Workers []adminapi.Worker
	// Untransferred is the number of blocks that the node no longer references but failed to send to their new owners.
	Untransferred int
	// Unfetched is the number of blocks that it references but failed to fetch.
	Unfetched int
}

// Progress records, by member name, what has been observed since a layout version settled.
type Progress map[string]*memberProgress

// memberProgress covers one run of a member's process.
type memberProgress struct {
	incarnation string
	since       time.Time
	// offloadedAt is when the member was first seen with no rows to offload.
	offloadedAt time.Time
	// idle holds the workers seen idle after the delay.
	idle map[uint64]bool
	done bool
}

// Done reports whether the member was seen with no blocks left to move.
func (r Progress) Done(name string) bool { return r[name] != nil && r[name].done }

// Due reports whether the member's delay has elapsed, so that polling it for idle workers is worthwhile.
func (r Progress) Due(m Member, now time.Time) bool {
	s := r[m.Name]
	if s == nil || s.incarnation != m.Incarnation || s.offloadedAt.IsZero() {
		return false
	}
	return !now.Before(s.offloadedAt.Add(m.resyncDelay()))
}

const (
	// startupGrace is how long idle table workers are ignored. They idle for 20 seconds after startup, even with rows
	// to offload.
	startupGrace = 30 * time.Second
	// DeletionDelay is how long Garage waits to resync a block after the node loses its last reference to it.
	DeletionDelay = 610 * time.Second
	// Margin allows time for the resync itself.
	Margin = 30 * time.Second
)

// NotRetried describes a node for which adminapi.AwaitsRetry is true.
const NotRetried = "has not retried its failed blocks yet (to start now, run /garage repair --yes blocks in its Pod)"

// WriteCheckDelay returns how long Garage waits to resync a block after the node gains a reference to it. An rpcTimeout
// of 0 means Garage's default.
func WriteCheckDelay(rpcTimeout time.Duration) time.Duration {
	return 2 * cmp.Or(rpcTimeout, adminapi.DefaultRPCTimeout)
}

// Decide blocks while a member may still have blocks to move. It records its observations in progress.
func Decide(advisor layout.Advisor, members []Member, progress Progress, now time.Time) wait.Wait {
	var moving, failing layout.Findings
	var due time.Time
	for _, member := range members {
		if progress.Done(member.Name) {
			continue
		}
		if _, known := member.State.Get(); !known {
			failing.Add(member.Name, member.Name+" did not report whether it has blocks to move: "+member.State.Why())
			continue
		}

		s := progress[member.Name]
		if s == nil || s.incarnation != member.Incarnation {
			s = &memberProgress{incarnation: member.Incarnation, since: now, idle: map[uint64]bool{}}
			progress[member.Name] = s
		}

		pending, failed := member.trackPendingWork(s, now)
		s.done = pending == ""
		if failed {
			failing.Add(member.Name, member.Name+" "+pending)
		} else if !s.done {
			moving.Add(member.Name, member.Name+" "+pending)
		}
		if end := s.offloadedAt.Add(member.resyncDelay()); !s.done && end.After(due) {
			due = end
		}
	}

	if closed := advisor.BlockErrors(failing); closed.Blocks() {
		return closed
	}
	if closed := moving.At(layout.GateBlocks); closed.Blocks() {
		return closed.Until(due)
	}
	return wait.Wait{}
}

// resyncDelay returns the delay after which every block affected by the moved rows is due for resync.
func (m Member) resyncDelay() time.Duration {
	return max(DeletionDelay, WriteCheckDelay(m.RPCTimeout)) + Margin
}

// trackPendingWork updates s. It returns why the member may have blocks to move, or "", and whether that is a failure.
func (m Member) trackPendingWork(s *memberProgress, now time.Time) (why string, failed bool) {
	state, _ := m.State.Get() // the caller has checked that it is known
	if s.offloadedAt.IsZero() && !adminapi.TableSyncPending(state.Workers) && now.Sub(s.since) >= startupGrace {
		s.offloadedAt = now
	}

	workers := adminapi.ResyncWorkers(state.Workers)
	end := s.offloadedAt.Add(m.resyncDelay())
	switch {
	case s.offloadedAt.IsZero():
		return "may still have metadata to move", false
	case state.Untransferred > 0:
		return "failed to transfer blocks that may have no other replica", true
	case state.Unfetched == 0 && adminapi.AwaitsRetry(state.Workers, 0):
		return "has not retried its failed blocks yet", true
	case len(workers) == 0:
		return "reported no resync workers", true
	case adminapi.ResyncQueue(state.Workers) == 0:
		return "", false
	case now.Before(end):
		return "may have blocks to move until " + end.UTC().Format(time.TimeOnly), false
	}

	allIdle := s.recordIdle(workers)
	if !allIdle {
		return "is still resyncing blocks", false
	}
	return "", false
}

// recordIdle records the idle workers, and reports whether each has been seen idle at some point. Under write load they
// are never all idle at once.
func (s *memberProgress) recordIdle(workers []adminapi.Worker) bool {
	all := true
	before := s.idle
	s.idle = map[uint64]bool{} // forgets the workers that are no longer listed
	for _, worker := range workers {
		s.idle[worker.ID] = before[worker.ID] || worker.State == adminapi.WorkerIdle
		all = all && s.idle[worker.ID]
	}
	return all
}

// Memory keeps one cluster's Progress between reconciles. It is not persisted, so observation starts over when the
// operator restarts. The zero value is ready to use.
type Memory struct {
	Dangling Dangling

	version  uint64
	progress Progress
}

// Progress returns the cluster's progress for a layout version, which the caller updates in place. A different version
// starts empty. Only one reconcile at a time may use the result.
func (m *Memory) Progress(version uint64) Progress {
	if m.progress == nil || m.version != version {
		m.version = version
		m.progress = Progress{}
	}
	return m.progress
}

// Check blocks while blocks may still be moving after the last layout change, unless another change is safe regardless.
func Check(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory, current layout.Plan) wait.Wait {
	if oneReplicaStays(snap, current.Version) {
		return wait.Wait{}
	}
	return CheckAllMoved(ctx, env, snap, memory, current)
}

// CheckAllMoved is like Check, but passes only if no blocks are moving.
func CheckAllMoved(
	ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory, current layout.Plan,
) wait.Wait {
	switch {
	case current.Version <= layout.FirstVersion: // the first layout moves no data
		return wait.Wait{}
	case !current.SingleVersion:
		return layout.GateBlocks.Closedf("layout version %d is still syncing", current.Version)
	}

	progress := memory.Progress(current.Version)
	holders := dataHolders(snap)
	if len(holders) < 2 && federationChanges(snap) == 0 { // a retiring site has blocks, but no role
		return wait.Wait{}
	}

	pending := slices.DeleteFunc(holders, func(node observe.Node) bool { return progress.Done(node.Name()) })
	members := observe.Concurrently(pending, func(node observe.Node) Member {
		return queryMember(ctx, env, snap, node, progress)
	})
	return Decide(layout.NewAdvisor(snap), members, progress, env.Clock.Now())
}

// dataHolders returns the local members that have or had a role, and the nodes of the other sites.
func dataHolders(snap observe.Snapshot) observe.Nodes {
	var holders observe.Nodes
	members := health.Members(snap)
	for _, member := range members {
		node, _ := snap.Nodes.Get(member.Name)
		hadRole := observe.RoleVersion(snap.Cluster, node) > observe.NoRoleVersion ||
			ptr.Deref(node.GarageNode.Status.InLayout, false)
		if hadRole && health.Counts(members, member) {
			holders = append(holders, node)
		}
	}
	return append(holders, snap.RemoteNodes()...)
}

// recentVersions is how many old layout versions Garage searches for a block. They count as one change here,
// because nodes that start at different times join in separate versions.
const recentVersions = 5

// oneReplicaStays reports whether fewer nodes joined recently than the replication factor. Every partition then
// keeps one of its previous nodes, from which the new ones can fetch its blocks whatever the next version changes.
func oneReplicaStays(snap observe.Snapshot, layoutVersion uint64) bool {
	factor := int(render.Factor(snap.Cluster))
	joined := 0
	for _, node := range snap.Nodes {
		since := observe.RoleVersion(snap.Cluster, node)
		if since > layout.FirstVersion && uint64(since)+recentVersions > layoutVersion {
			joined++
		}
	}
	return factor > 1 && max(joined, federationChanges(snap)) < factor
}

// federationChanges returns how many storage nodes recently joined or left at any site, or 0 without federation. The
// layout history is the only record of the other sites' changes.
func federationChanges(snap observe.Snapshot) int {
	if !snap.Cluster.IsFederated() {
		return 0
	}

	changes := 0
	versions := snap.Newest().History.Versions
	for i := 1; i < len(versions) && i <= recentVersions && versions[i].Version > 0; i++ {
		delta := int(versions[i-1].StorageNodes) - int(versions[i].StorageNodes)
		changes += max(delta, -delta)
	}
	return changes
}

func queryMember(
	ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, progress Progress,
) Member {
	var (
		api *adminapi.Client
		err error
	)
	member := Member{Name: node.Name()}
	id := observe.RecordedID(node.GarageNode)
	response := snap.Processes.Verified(node)
	process, known := response.Get()
	switch {
	case node.External():
		api, _, err = env.Admin.Relay(ctx, snap.Nodes, snap.Processes, id)
	case known:
		member.Incarnation = process.Incarnation()
		member.RPCTimeout = snap.RPCTimeout()
		api, err = env.Admin.Client(ctx, node)
	default:
		err = errors.New(response.Why())
	}

	if err != nil {
		member.State = fact.Unknown[MemberState](err.Error())
		return member
	}

	member.State = queryWorkers(ctx, api, id, progress.Due(member, env.Clock.Now()))
	return member
}

func queryWorkers(
	ctx context.Context, api *adminapi.Client, id adminapi.NodeID, awaitIdle bool,
) fact.Fact[MemberState] {
	list, err := observe.PollWorkers(ctx, api.ListWorkers, func(workers []adminapi.Worker) bool {
		return awaitIdle && slices.ContainsFunc(adminapi.ResyncWorkers(workers), func(w adminapi.Worker) bool {
			return w.State != adminapi.WorkerIdle
		})
	})

	response := observe.WorkersOf(id, list, err)
	workers, known := response.Get()
	if !known {
		return fact.Unknown[MemberState](response.Why())
	}

	report := MemberState{Workers: workers}
	if !adminapi.MayHaveBlockErrors(workers) {
		return fact.Known(report)
	}

	if excess := adminapi.ExcessBlockErrors(workers); excess > 0 {
		report.Untransferred = excess // any of them can be a failed handover
		return fact.Known(report)
	}

	counted, lease := memlimit.Open(ctx) // the list is not kept
	defer lease.Release()

	blocks, err := api.ListBlockErrors(counted)
	if err != nil {
		return fact.Unknown[MemberState](err.Error())
	}

	for _, block := range blocks.Value {
		if block.References == 0 { // an error on a referenced block is a failed fetch, not a failed handover
			report.Untransferred++
		}
	}

	report.Unfetched = len(blocks.Value) - report.Untransferred
	return fact.Known(report)
}
