package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// errorPatience is how long errors must last to end a NodeCheck. Garage retries a block three times meanwhile.
	errorPatience = 10 * time.Minute
	// longestBackoff is the longest time after which Garage retries a block.
	longestBackoff = 64 * time.Minute
	// halfway is the percentage at which the repair has queued all blocks.
	halfway = 50
)

// A NodeCheck makes sure that one Garage process has a file for each of its blocks. It runs a block repair, and waits
// until the node has worked through its resync queue. It has no deadline. The zero value has not started.
type NodeCheck struct {
	// Percent is the progress. A check that begins above zero continues the repair of an earlier leader.
	Percent int64
	// HasRead is true once the node has checked the blocks that were due, and only waits for the others. Another node
	// may read its disks meanwhile. That is no evidence, and the check ends in the same way without it.
	HasRead bool

	repair       *repair
	idleEarly    idleWorkers
	dangling     blocksync.Dangling
	rpcTimeout   time.Duration
	longestQueue uint64
	// failingSince is when the current errors began, or zero.
	failingSince time.Time
	// fewestErrors is the lowest number of failed blocks since then, without the dangling ones.
	fewestErrors int
	// retriedBy is when Garage has retried the blocks that failed during the last pause.
	retriedBy time.Time
}

// A Verdict ends a NodeCheck. The zero value means that the check continues.
type Verdict struct {
	Result  common.VerificationResult
	Message string
}

// Pause notes that peers may be away, so that a block which fails now is no sign of damage.
func (n *NodeCheck) Pause(now time.Time) {
	n.failingSince = time.Time{}
	if n.repair != nil { // otherwise the launch retries all blocks
		n.retriedBy = now.Add(longestBackoff + errorPatience)
	}
}

// QuietUntil returns the end of the delays in which the check need not advance, or the zero time.
func (n *NodeCheck) QuietUntil() time.Time {
	var end time.Time
	if n.repair != nil && !n.repair.doneAt.IsZero() {
		end = n.repair.doneAt.Add(quietPeriod(n.rpcTimeout))
	}
	if n.retriedBy.After(end) {
		return n.retriedBy
	}
	return end
}

// Advance starts or follows the check. The cluster must be healthy, and no database may be in doubt.
func (n *NodeCheck) Advance(ctx context.Context, env step.Env, snap observe.Snapshot, id adminapi.NodeID) Verdict {
	n.rpcTimeout = max(n.rpcTimeout, snap.RPCTimeout())
	now := env.Clock.Now()
	c := caller{admin: env.Admin, snap: snap, repair: adminapi.RepairBlocks, dangling: &n.dangling}
	member := c.query(ctx, id)
	n.resume(member, now)
	if !n.canLaunch(member) {
		return n.observe(member, now)
	}

	if err := c.launch(ctx, member); err != nil {
		return n.failIfLasting(now, "The block repair did not start: "+err.Error())
	}
	n.repair = newRepair(member, now)
	env.Events.Action(snap.Cluster, nil, "VerificationStarted", "Repair", "Started a blocks repair on "+member.Name)
	return n.proceed()
}

// resume adopts the newest block repair, if the progress shows that this check has launched it or an older one.
func (n *NodeCheck) resume(m Member, now time.Time) {
	if n.repair != nil || n.Percent == 0 {
		return
	}

	workers, _ := m.Workers.Get()
	n.repair = newestBlockRepair(workers)
	n.Pause(now)
}

func (n *NodeCheck) canLaunch(m Member) bool {
	workers, known := m.Workers.Get()
	return n.repair == nil && known && m.Unfit == "" && !slices.ContainsFunc(workers, isRepairingBlocks)
}

// observe follows the repair, or an earlier one that delays it.
func (n *NodeCheck) observe(m Member, now time.Time) Verdict {
	const readErrors = "The block repair had errors. Check the node's log and disks"
	workers, known := m.Workers.Get()
	switch {
	case !known:
		return n.failIfLasting(now, "The node did not report its workers: "+m.Workers.Why())
	case slices.ContainsFunc(lists.Filter(workers, isRepairingBlocks), isErring):
		return n.failIfLasting(now, readErrors)
	case n.repair == nil:
		return n.proceed()
	}

	worker, state := blocksync.FindRepair(workers, adminapi.RepairBlocks, n.repair.baseline)
	switch state {
	case blocksync.RepairAbsent:
		return n.failIfLasting(now, "The node does not list its block repair")
	case blocksync.RepairFailed:
		return Verdict{Result: common.Unverified, Message: readErrors}
	case blocksync.RepairRunning:
		n.Percent = scannedPercent(worker) / 2
		return n.proceed()
	default:
		return n.observeQueue(m, workers, now)
	}
}

func scannedPercent(worker adminapi.Worker) int64 {
	text, _ := worker.Progress.Get()
	whole, _, _ := strings.Cut(text, ".")        // as in "12.34%"
	percent, _ := strconv.ParseInt(whole, 10, 8) // anything else shows no progress
	return percent
}

// observeQueue follows the blocks that the repair has queued.
func (n *NodeCheck) observeQueue(m Member, workers []adminapi.Worker, now time.Time) Verdict {
	n.repair.doneAt = cmp.Or(n.repair.doneAt, now)
	queued := adminapi.ResyncQueue(workers)
	n.longestQueue = max(n.longestQueue, queued, 1)
	n.Percent = halfway + int64(halfway*(n.longestQueue-queued)/n.longestQueue)

	if m.failsToResync(workers) {
		clear(n.repair.idle)
		return n.judgeErrors(m, workers, now)
	}

	// Idle workers may have postponed the recent blocks, or have missed a wake-up.
	if queued > uint64(m.FailedBlocks) && now.Sub(n.repair.doneAt) < quietPeriod(n.rpcTimeout) {
		clear(n.repair.idle)
		if now.Sub(n.repair.doneAt) >= startDelay && n.idleEarly.record(adminapi.ResyncWorkers(workers), isBusy) {
			n.HasRead = true
			n.Percent = 2 * halfway
		}
		return n.proceed()
	}

	if pending := n.repair.checkResync(m, workers, now); pending != "" {
		return n.proceed()
	}
	return Verdict{Result: common.Verified, Message: "Every block has a file"}
}

// judgeErrors ends the check once its errors have lasted, and the node has checked the other blocks or cannot.
func (n *NodeCheck) judgeErrors(m Member, workers []adminapi.Worker, now time.Time) Verdict {
	// Retries that succeed are progress, and so are lookups that trace errors to interrupted uploads.
	unexplained := m.FailedBlocks - m.DanglingBlocks
	if n.failingSince.IsZero() || unexplained < n.fewestErrors {
		n.failingSince = now
		n.fewestErrors = unexplained
	}

	verdict := n.failIfLasting(now, "Blocks fail to resync. Follow the runbook of GarageBlockResyncErrors")
	resync := adminapi.ResyncWorkers(workers)
	isWorking := lists.All(resync, isBusy) && !slices.ContainsFunc(resync, isErring)
	mostlyFailed := 2*uint64(m.FailedBlocks) > adminapi.ResyncQueue(workers) // the retries alone can keep it busy
	switch {
	case verdict.Result == "", now.Before(n.retriedBy), isWorking && !mostlyFailed:
		return Verdict{}
	case m.MissingBlocks > 0:
		return Verdict{Result: common.Damaged, Message: fmt.Sprintf("The node cannot resync %d of its blocks. "+
			"Follow the runbook of GarageBlockResyncErrors, and verify again", m.MissingBlocks)}
	}
	return verdict
}

// proceed records an observation without errors.
func (n *NodeCheck) proceed() Verdict {
	n.failingSince = time.Time{}
	return Verdict{}
}

// failIfLasting records an error, and gives up if there were errors throughout errorPatience.
func (n *NodeCheck) failIfLasting(now time.Time, message string) Verdict {
	n.failingSince = cmp.Or(n.failingSince, now)
	if now.Sub(n.failingSince) < errorPatience {
		return Verdict{}
	}
	return Verdict{Result: common.Unverified, Message: message}
}
