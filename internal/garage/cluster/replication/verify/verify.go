// Package verify restores lost replicas from the surviving ones and verifies the result.
//
// A settled layout is no evidence of that. A quorum of the old nodes settles it, and Garage fetches a block only
// twice the RPC timeout after its metadata arrives, or never if only the block file was lost. So every storage node
// first pushes its tables and then repairs its blocks.
//
// The tables are pushed again once their Merkle trees, which a sync compares, are current. A quiet period follows the
// last row, because since Garage 2.5 a repair skips the blocks whose metadata has just arrived. It also covers resync
// workers that missed a wake-up. Then the blocks are repaired again.
//
// If nothing was lost, no node gets a block repair. The blocks that a node missed are in its resync queue, so the last
// round waits for each queue to be empty, or idle after the quiet period. A NodeCheck finds those that are in no queue.
//
// A change of the layout discards the progress. So does the restart of a storage node, except for the block repairs of
// the other nodes. A member whose state is unknown has not finished.
//
// The status records the finished rounds and the started block repairs. A new leader repeats an unfinished table round,
// and follows the block repairs that are recorded. A lost record only repeats a repair, which is harmless.
package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateRepairs waits for the repairs that restore and verify the replicas.
	GateRepairs = wait.Gate{
		Name: "ReplicasRestored", Patience: wait.Measured, Reason: string(v1beta2.RecoveryResyncing),
	}
	// gateErrors waits for a failed repair, or the blocks that a repair could not fetch, to succeed when retried.
	gateErrors = wait.Gate{
		Name: "RepairsSucceed", Patience: longestBackoff + errorPatience, Reason: string(v1beta2.RecoveryResyncing),
	}
	// gateMembers waits for all members to be healthy, so that the repairs can continue.
	gateMembers = wait.Gate{
		Name: "RepairMembersHealthy", Patience: wait.Startup, Reason: string(v1beta2.RecoveryResyncing),
	}
)

// rounds are the repairs in order. The quiet period precedes the round at index lastRound.
var rounds = []adminapi.Repair{
	adminapi.RepairTables, adminapi.RepairBlocks, adminapi.RepairTables, adminapi.RepairBlocks,
}

const (
	// secondPass and lastRound are the indexes in rounds of the second tables repair and the second blocks repair.
	secondPass = 2
	lastRound  = 3
	// maxQueuedRows is the longest queue of a Merkle tree that still keeps up. Under load, it is rarely empty.
	maxQueuedRows = 100
	// startDelay is how long an idle or absent worker may simply not have started yet.
	startDelay = blocksync.IdleGrace
)

// A Task says what to verify.
type Task struct {
	// Losses are the nodes that have lost data.
	Losses      []adminapi.NodeID
	EventReason string
	// HasMoved is true after a layout change, which also leaves blocks to delete.
	HasMoved bool
}

// A Member is a storage node and its responses.
type Member struct {
	Name    string
	ID      adminapi.NodeID
	Workers fact.Fact[[]adminapi.Worker]
	// FailedBlocks counts the blocks whose resync has failed. It must be read after Workers.
	FailedBlocks int
	// DanglingBlocks counts those of them that no complete object needs.
	DanglingBlocks int
	// MissingBlocks counts the others that the node refers to, or all if they are too many to list.
	MissingBlocks int
	// Unfit explains why the current round's repair must not start on the node yet, or is "".
	Unfit string
}

// Progress is the state of one cluster's verification. The zero value has not started.
type Progress struct {
	// subject identifies the losses and the layout that the evidence is valid for. Without losses, it also identifies
	// the processes.
	subject string
	// processes has a digest of each storage node's current process.
	processes map[adminapi.NodeID]string
	// started counts, by that digest, the block repairs whose workers have appeared.
	started map[string]int
	// loaded is true once the record in the status is no newer than this.
	loaded bool
	round  int
	// ended counts the members' parts of the earlier rounds.
	ended     int
	notBefore time.Time
	repairs   map[adminapi.NodeID]*repair
	// rpcTimeout is the members' longest rpc_timeout_msec, or 0 for Garage's default.
	rpcTimeout time.Duration
	// postponed means that a member's first block repair skips the blocks whose metadata has just arrived.
	postponed bool
	// lossless means that the task has no Losses, and hasMoved is its field.
	lossless, hasMoved bool
	// fetched has the members that had finished the last round when they were last observed.
	fetched []adminapi.NodeID
	// resyncing names the members that had not finished a blocks round when they were last observed.
	resyncing []string
	dangling  blocksync.Dangling
}

// Fetched reports whether a member has finished, even if others have not.
func (p *Progress) Fetched(id adminapi.NodeID) bool { return slices.Contains(p.fetched, id) }

// SyncedTwice reports whether both table syncs have ended.
func (p *Progress) SyncedTwice() bool { return p.round >= lastRound }

// Copied reports whether every member has received the tables, and whether it has fetched their blocks.
func (p *Progress) Copied() (tables, blocks bool) {
	tables = p.round > 0
	finished := p.round == len(rounds)
	firstRepairSufficed := p.round >= secondPass && !p.postponed
	return tables, finished || firstRepairSufficed
}

// A repair is one member's part of the current round.
type repair struct {
	startedAt, doneAt time.Time
	// baseline is the highest worker ID before the launch.
	baseline uint64
	// failed is true if an earlier launch of the round ended with errors.
	failed bool
	// idle holds the workers that were seen idle afterwards.
	idle idleWorkers
}

// idleWorkers tells by ID which workers have been seen idle. Under load, they are never all idle at once.
type idleWorkers map[uint64]bool

func newRepair(m Member, now time.Time) *repair {
	r := &repair{startedAt: now}
	workers, _ := m.Workers.Get()
	for _, worker := range workers {
		r.baseline = max(r.baseline, worker.ID)
	}
	return r
}

// quietPeriod returns the time after which every entry of a resync queue is due, unless it has failed.
func quietPeriod(rpcTimeout time.Duration) time.Duration {
	return max(blocksync.DeletionDelay, blocksync.WriteCheckDelay(rpcTimeout)) + blocksync.Margin
}

// quietPeriod returns the pause before the last round. After a mere outage, only the blocks that a node has missed
// count, and not those that it is going to delete.
func (p *Progress) quietPeriod() time.Duration {
	if p.lossless && !p.hasMoved {
		return blocksync.WriteCheckDelay(p.rpcTimeout) + blocksync.Margin
	}
	return quietPeriod(p.rpcTimeout)
}

// recordLaunch records that the member has accepted the current round's repair.
func (p *Progress) recordLaunch(m Member, now time.Time) {
	r := newRepair(m, now)
	r.failed = p.repairs[m.ID] != nil // only a failed repair is launched again
	p.setRepair(m.ID, r)
}

func (p *Progress) setRepair(id adminapi.NodeID, r *repair) {
	if p.repairs == nil {
		p.repairs = map[adminapi.NodeID]*repair{}
	}
	p.repairs[id] = r
}

// Interrupt repeats a table round, because a table sync succeeds without a peer that is disconnected.
func (p *Progress) Interrupt() {
	if p.round < len(rounds) && rounds[p.round] == adminapi.RepairTables {
		p.repairs = nil
	}
}

// observe returns the members that need the current repair launched, what the round waits for, and which of that
// is due to errors. If it waits for nothing, the next round begins.
func (p *Progress) observe(members []Member, now time.Time) (
	launch []Member, waiting []string, failing layout.Findings,
) {
	p.fetched = nil
	p.resyncing = nil
	for _, m := range members {
		why, start := p.check(m, now)
		if why != "" && rounds[p.round] == adminapi.RepairBlocks {
			p.resyncing = append(p.resyncing, m.Name)
		}
		if why != "" {
			waiting = append(waiting, m.Name+" "+why)
		} else if p.round == lastRound {
			p.fetched = append(p.fetched, m.ID)
		}

		if _, known := m.Workers.Get(); !known {
			failing.Add(m.Name, m.Name+" "+why)
		} else if why != "" && p.isFailing(m) {
			failing.Add(m.Name, m.Name+" has had errors and "+why)
		}

		if start {
			launch = append(launch, m)
		}
	}

	if len(waiting) == 0 {
		p.round++
		p.ended += len(members)
		p.repairs = nil
		if p.round == lastRound {
			p.notBefore = now.Add(p.quietPeriod()).Truncate(time.Second)
		}
	}
	return launch, waiting, failing
}

// isFailing reports whether the member's part of the round has run into errors. Only a blocks round lists the failed
// blocks, and they do not hinder a table sync.
func (p *Progress) isFailing(m Member) bool {
	workers, _ := m.Workers.Get()
	repairFailed := p.repairs[m.ID] != nil && p.repairs[m.ID].failed
	if repairFailed || slices.ContainsFunc(adminapi.SyncWorkers(workers), isErring) {
		return true
	}
	return rounds[p.round] == adminapi.RepairBlocks && m.failsToResync(workers)
}

func isErring(w adminapi.Worker) bool { return w.ConsecutiveErrors > 0 }

func (m Member) failsToResync(workers []adminapi.Worker) bool {
	return m.FailedBlocks > m.DanglingBlocks ||
		adminapi.AwaitsRetry(workers, m.FailedBlocks) ||
		slices.ContainsFunc(adminapi.ResyncWorkers(workers), isErring)
}

// check returns why the member has not finished the current round, or "", and whether to launch its repair.
func (p *Progress) check(m Member, now time.Time) (why string, launch bool) {
	workers, known := m.Workers.Get()
	p.postponed = p.postponed || adminapi.PostponesRepairs(workers)
	p.followBlockRepair(m.ID, workers)
	r := p.repairs[m.ID]
	switch {
	case !known:
		return "did not report its workers: " + m.Workers.Why(), false
	case p.lossless && p.round == lastRound:
		return p.checkQueue(m, workers, now), false
	case m.Unfit != "":
		return m.Unfit, false
	case r == nil:
		return p.checkStart(workers)
	case now.Sub(r.startedAt) < startDelay:
		return p.starting(), false
	case rounds[p.round] == adminapi.RepairBlocks:
		return r.checkBlocks(m, workers, now)
	}

	allIdle := r.idle.record(adminapi.SyncWorkers(workers), adminapi.Worker.Syncing)
	if !allIdle {
		return "is syncing tables", false
	}
	return "", false
}

// checkStart is check for a member whose repair has not been launched.
func (p *Progress) checkStart(workers []adminapi.Worker) (why string, launch bool) {
	switch {
	case rounds[p.round] == adminapi.RepairBlocks && slices.ContainsFunc(workers, isRepairingBlocks):
		return "is finishing an earlier blocks repair", false
	case p.round == secondPass && adminapi.UnindexedRows(workers) > maxQueuedRows:
		return "has rows that are not in its Merkle trees yet", false
	}
	return p.starting(), true
}

func (p *Progress) starting() string { return "is starting a " + string(rounds[p.round]) + " repair" }

func isRepairingBlocks(w adminapi.Worker) bool {
	name, _ := adminapi.RepairBlocks.Worker()
	return w.Name == name && w.State != adminapi.WorkerDone
}

// checkQueue returns why the member may not have processed the blocks that were queued before the quiet period.
func (p *Progress) checkQueue(m Member, workers []adminapi.Worker, now time.Time) string {
	if p.repairs[m.ID] == nil {
		p.recordLaunch(m, now)
		p.repairs[m.ID].doneAt = now
	}
	if now.Before(p.notBefore) && adminapi.ResyncQueue(workers) > uint64(m.FailedBlocks) {
		clear(p.repairs[m.ID].idle)
		return "has queued blocks, which Garage checks by " + p.notBefore.UTC().Format("15:04 MST")
	}
	return p.repairs[m.ID].checkResync(m, workers, now)
}

// checkBlocks is Progress.check for a blocks repair that has had time to start.
func (r *repair) checkBlocks(m Member, workers []adminapi.Worker, now time.Time) (why string, launch bool) {
	_, state := blocksync.FindRepair(workers, adminapi.RepairBlocks, r.baseline)
	switch {
	case state == blocksync.RepairRunning:
		return "is running a blocks repair", false
	case state != blocksync.RepairDone:
		return "failed its blocks repair", true
	case r.doneAt.IsZero():
		r.doneAt = now
		r.failed = false
	}
	return r.checkResync(m, workers, now), false
}

// checkResync returns why the member may not have fetched the blocks that its repair has queued, or "".
func (r *repair) checkResync(m Member, workers []adminapi.Worker, now time.Time) string {
	const fetching = "is fetching blocks"
	switch {
	case m.FailedBlocks > m.DanglingBlocks:
		clear(r.idle) // a retry clears the errors before it fetches the blocks
		return "is retrying blocks that it cannot fetch"
	case adminapi.AwaitsRetry(workers, m.FailedBlocks):
		return blocksync.NotRetried
	case now.Sub(r.doneAt) < startDelay:
		return fetching
	}

	allIdle := r.idle.record(adminapi.ResyncWorkers(workers), isBusy)
	if !allIdle {
		return fetching
	}
	return ""
}

func isBusy(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle }

// record adds the workers that are idle without errors, and reports whether every worker has been idle at least once.
func (seen *idleWorkers) record(workers []adminapi.Worker, busy func(adminapi.Worker) bool) bool {
	all := len(workers) > 0
	next := idleWorkers{} // forgets the workers that are no longer listed
	for _, worker := range workers {
		idleNow := !busy(worker) && worker.ConsecutiveErrors == 0
		next[worker.ID] = (*seen)[worker.ID] || idleNow
		all = all && next[worker.ID]
	}
	*seen = next
	return all
}

// Advance continues a verification. It returns what that waits for, or the zero Wait once it has passed. The snapshot
// must not include lost nodes or gateways.
func Advance(ctx context.Context, env step.Env, snap observe.Snapshot, p *Progress, task Task) wait.Wait {
	if why := health.WhyUnhealthy(health.Members(snap)); why != "" {
		p.Interrupt()
		if newest := snap.Newest(); newest.Layout.Version > 0 && !layout.Settled(newest.History) {
			return GateRepairs.Closed(why) // the layout change reports the nodes that are down meanwhile
		}
		return gateMembers.Closed(why).With(wait.Do("Bring the unavailable nodes back"))
	}

	p.resume(snap, task)
	for p.round < len(rounds) {
		now := env.Clock.Now()
		if now.Before(p.notBefore) && !p.lossless {
			return GateRepairs.Closed(
				"the first repair is complete, and the second starts at " + p.notBefore.UTC().Format("15:04 MST")).
				Measuring(p.measure(0))
		}

		c := caller{admin: env.Admin, snap: snap, repair: rounds[p.round], dangling: &p.dangling}
		participants := task.participants(snap.Newest().Layout, p.round)
		members := observe.Concurrently(participants, func(id adminapi.NodeID) Member { return c.query(ctx, id) })
		launch, waiting, failing := p.observe(members, now)

		launchErrors := observe.Concurrently(launch, func(m Member) error { return c.launch(ctx, m) })
		for i, err := range launchErrors {
			if err != nil {
				failing.Add(launch[i].Name, fmt.Sprintf("%s cannot start a repair: %v", launch[i].Name, err))
				continue
			}
			p.recordLaunch(launch[i], env.Clock.Now())
			env.Events.Action(snap.Cluster, nil, task.EventReason, "Repair",
				fmt.Sprintf("Started a %s repair on %s", c.repair, launch[i].Name))
		}

		if closed := failing.At(gateErrors); closed.Blocks() {
			return p.advise(layout.NewAdvisor(snap), closed, members)
		}
		if len(waiting) > 0 {
			return p.await(members, waiting)
		}
	}

	return wait.Wait{}
}

// await returns the wait for the members that have not finished the current round.
func (p *Progress) await(members []Member, waiting []string) wait.Wait {
	closed := GateRepairs.Closed(msgfmt.Reasons(waiting)).On(p.resyncing...)
	return closed.Measuring(p.measure(len(members) - len(waiting)))
}

// measure returns how far the verification has come, given how many members have finished the current round. Its start
// is a stage too, because it ends the wait for whatever came before.
func (p *Progress) measure(finished int) wait.Measure {
	return wait.Measure{Stage: 1 + p.ended + finished, Attempt: fmt.Sprint("round ", p.round), Timer: p.notBefore}
}

// advise adds the remedies for the first member whose workers have errors. Without one, only requests have failed. The
// runbook starts a block repair, so it is offered only while every member is fit for one.
func (p *Progress) advise(advisor layout.Advisor, closed wait.Wait, members []Member) wait.Wait {
	at := slices.IndexFunc(members, func(m Member) bool {
		return slices.Contains(closed.Members, m.Name) && p.isFailing(m)
	})
	if at < 0 {
		return advisor.Inspect(closed.With(wait.Do("Check that the controller can reach the node's Admin API")))
	}

	first := members[at].Name
	closed = closed.With(
		advisor.Garage("Expand any volume that is full, and look for the error", first, "worker", "list", "--errors"))
	isUnfit := func(m Member) bool { return m.Unfit != "" }
	if rounds[p.round] != adminapi.RepairBlocks || slices.ContainsFunc(members, isUnfit) {
		return closed
	}
	return closed.With(advisor.Garage(
		"List the failed blocks, and follow the runbook of the alert GarageBlockResyncErrors", first, "block", "list-errors"))
}

// participants returns the nodes of a round. If the nodes with losses kept their roles, only they lack blocks.
func (t Task) participants(current adminapi.Layout, round int) []adminapi.NodeID {
	removed := func(id adminapi.NodeID) bool { return !adminapi.HasRole(current.Roles, id) }
	needsAllNodes := rounds[round] == adminapi.RepairTables || slices.ContainsFunc(t.Losses, removed)
	if !needsAllNodes {
		if len(t.Losses) > 0 {
			return t.Losses
		}
		if round < lastRound {
			return nil
		}
	}
	return storageNodes(current)
}

func storageNodes(current adminapi.Layout) []adminapi.NodeID {
	return lists.Map(current.StorageRoles(), func(role adminapi.NodeRole) adminapi.NodeID { return role.ID })
}

// A caller sends the Admin API requests of one round.
type caller struct {
	admin    observe.Admin
	snap     observe.Snapshot
	repair   adminapi.Repair
	dangling *blocksync.Dangling
}

// query reads what the round needs to know about one node. After any error, the member's Workers are unknown.
func (c caller) query(ctx context.Context, id adminapi.NodeID) Member {
	member := Member{Name: fmt.Sprintf("node %.16s", id), ID: id}
	if node, exists := c.snap.Nodes.WithID(id); exists {
		member.Name = node.Name()
		if c.repair == adminapi.RepairBlocks {
			member.Unfit = node.WhyUnfitForBlockRepair()
		}
	}

	var (
		workers observe.WorkerList
		failed  adminapi.Answer[[]adminapi.BlockError]
	)

	api, err := c.admin.Reach(ctx, c.snap, id)
	if err == nil {
		workers, err = observe.PollWorkers(ctx, api.ListWorkers, func(all []adminapi.Worker) bool {
			return c.repair == adminapi.RepairBlocks && slices.ContainsFunc(adminapi.ResyncWorkers(all), isBusy)
		})
	}

	counted, lease := memlimit.Open(ctx) // the list is not kept
	defer lease.Release()

	excess := adminapi.ExcessBlockErrors(workers.Value)
	if err == nil && c.repair == adminapi.RepairBlocks && excess == 0 {
		failed, err = api.ListBlockErrors(counted)
	}

	member.Workers = observe.WorkersOf(id, workers, err)
	member.FailedBlocks = max(len(failed.Value), excess)
	member.MissingBlocks = excess
	if len(failed.Value) > 0 {
		member.DanglingBlocks = c.dangling.Trace(ctx, api, failed).Dangling
		referenced := lists.Count(failed.Value, func(block adminapi.BlockError) bool { return block.References > 0 })
		member.MissingBlocks = referenced - member.DanglingBlocks
	}
	return member
}

func (c caller) launch(ctx context.Context, m Member) error {
	api, err := c.admin.Reach(ctx, c.snap, m.ID)
	if err == nil && m.FailedBlocks > 0 { // a repair leaves them in their backoff of up to an hour
		err = api.RetryBlockResync(ctx)
		if errors.Is(err, context.DeadlineExceeded) { // it takes one transaction per block, and Garage finishes it
			err = nil
		}
	}
	if err != nil {
		return err
	}

	responder, err := api.LaunchRepairOperation(ctx, c.repair)
	if err == nil && responder != m.ID {
		return fmt.Errorf("node %.16s responded instead", responder)
	}
	return err
}
