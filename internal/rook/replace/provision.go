package replace

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const (
	// maxFailures is the number of failed attempts after which a disk is no longer tried.
	maxFailures = 3
	// settleTime is how long a new disk must stay blank before it is used.
	settleTime = 4 * time.Second
	// retryDelay is added for each earlier failure on the same disk.
	retryDelay = 30 * time.Second
)

var (
	// gateDiskSwapped waits for you to swap the disk.
	gateDiskSwapped = wait.Gate{Name: "DiskSwapped", Reason: ReasonReadyForSwap}
	// gateDestroyedSwapped waits for you to swap the disk of an OSD that was destroyed before you cancelled.
	gateDestroyedSwapped = wait.Gate{Name: "DestroyedDiskSwapped", Reason: ReasonCancelRefused}
	// gateSuitableDisk waits for a disk that is blank, selected, large enough and working.
	gateSuitableDisk = wait.Gate{Name: "SuitableDisk", Reason: ReasonDiskRefused}
	// gateDBVolume waits for you to restore the OSD's DB volume.
	gateDBVolume = wait.Gate{Name: "DBVolume", Reason: ReasonBlocked}
	// gateNodeIdle waits for the prepare Job of another OSD on the same Kubernetes node.
	gateNodeIdle = wait.Gate{Name: "NodeIdle", Patience: wait.Delegated, Reason: ReasonWaitingForJob}
	// gateDiskPrepared waits for a Job to create the OSD on the new disk.
	gateDiskPrepared = wait.Gate{Name: "DiskPrepared", Patience: rookRetry, Reason: ReasonProvisioning}
)

// refill handles a destroyed OSD.
func (in Input) refill() Plan {
	in.Record.Fenced = true
	if prepared := in.Record.Prepared; prepared != nil {
		// The user destroyed the new OSD, to try another disk.
		in.Record.addFailedUUID(prepared.UUID)
		in.Record.Prepared = nil
		return in.do(None)
	}
	if in.OSD.Exists && !in.isMarked() {
		return in.do(Mark)
	}

	if plan, running := in.stop(); running {
		return plan
	}

	switch {
	case in.Job.Result != nil:
		return in.recordFailure()
	case in.NodeBusy:
		return in.waitForNode()
	case in.isAnnounced():
		return in.chooseDisk()
	case in.Hazard != "":
		return in.hazard(None)
	case !in.isFenced():
		return in.waitForRook()
	}

	in.Record.Failures = nil // removing the annotation is how the user retries a disk
	return in.await(Announce, in.askForSwap(gateDiskSwapped, "The OSD is destroyed."))
}

// askForSwap names the disk to pull only by its current kernel name. An earlier name may now belong to a healthy
// disk.
func (in Input) askForSwap(gate wait.Gate, state string) wait.Wait {
	stale := in.Match.Stale
	old := in.Record.Disk
	if stale == nil {
		return gate.Closedf("%s The old %s (%s) is no longer visible.", state, old.Kind(), old.Details()).
			With(wait.Do(in.describeNewDisk() + ". If the new disk has already become another OSD, " +
				"keep that one and abandon the replacement"))
	}

	swap := wait.Do(fmt.Sprintf("Replace %s on %s with a blank disk", stale, in.Record.Node))
	if stale.IsPartition() {
		swap = wait.Do(fmt.Sprintf("Replace %s on %s with a blank partition. The old one must be gone first: pull its "+
			"disk if you need nothing else on it, or note its sectors and delete it from the partition table",
			stale, in.Record.Node))
	}

	switch {
	case stale.Owner != "" && stale.Owner != ceph.Name(in.Record.OSD):
		return gate.Closedf("%s %s has a label of this OSD, but also holds %s.", state, stale.Path(), stale.Owner).
			With(wait.Do("Replace " + stale.Owner + " too"))
	case slices.ContainsFunc(stale.OSDs, in.Record.hasFailedUUID):
		return gate.Closedf("%s A failed attempt left an unusable OSD on %s.", state, stale.Path()).With(swap, in.wipe(stale))
	case stale.Leftover:
		return gate.Closedf("%s %s still has copies of its BlueStore label.", state, stale.Path()).With(swap, in.wipe(stale))
	}
	return gate.Closed(state).With(swap, in.reuse(stale))
}

// reuse returns the remedy that rebuilds the OSD on its old disk, unless that disk cannot be read.
func (in Input) reuse(old *disks.Disk) wait.Remedy {
	hasActiveVolume := in.Record.Layout.LVM && old.Used // the user may have wiped only LVM's label
	switch {
	case len(old.OSDs) == 0 && !hasActiveVolume:
		return wait.Remedy{}
	case in.isIntact():
		return in.wipeAs("Or, to reuse it and give up the option to cancel, wipe it", old, in.Record.StaleUUIDs())
	}
	return in.wipeAs("Or, to reuse it, wipe it", old, in.Record.StaleUUIDs())
}

// describeNewDisk returns what the user must provide, as an imperative clause.
func (in Input) describeNewDisk() string {
	if in.Record.Disk.IsPartition() {
		return "Create a blank partition on " + in.Record.Node
	}
	return "Insert a blank disk into " + in.Record.Node
}

func (in Input) wipe(disk *disks.Disk) wait.Remedy { return in.wipeAs("Or wipe it", disk, disk.OSDs) }

// wipeAs returns a remedy whose command wipes the disk only while it holds nothing but OSDs with the given UUIDs.
func (in Input) wipeAs(text string, disk *disks.Disk, uuids []string) wait.Remedy {
	command := slices.Concat(in.OnNode, []string{agent.Program, agent.CommandWipe, disk.Path()}, uuids)
	return wait.Do(text, command...).Discarding(loss.Whole("the data on", disk.Path()))
}

// explainRefusedDisks explains why the disks that look like replacements were not chosen.
func (in Input) explainRefusedDisks() Plan {
	plan := in.report(None, gateSuitableDisk, "No disk on %s can replace the old one (%s): %s.",
		in.Record.Node, in.Record.Disk.Details(), msgfmt.Reasons(in.Match.Refused)).
		with(wait.Do("Provide a blank " + in.Record.Disk.Kind() + " that fits"))
	if owner := in.Match.Owner; owner != "" {
		plan = plan.with(in.purge("If " + owner + " is the replacement")...)
	}
	if in.Match.Smaller {
		plan = plan.with(in.allow("Or accept a smaller disk", rookapi.AnnotationForceSmallerDisk))
	}
	return plan
}

// chooseDisk records an attempt for the matching disk, and starts it once the disk has stayed blank for long enough.
func (in Input) chooseDisk() Plan {
	attempt := in.Record.Attempt
	disk := in.Match.Disk
	switch {
	case disk == nil || in.DBMissing:
		in.Record.Attempt = nil
		return in.waitForDisk()
	case !in.isFenced():
		return in.waitForRook()
	case attempt == nil || attempt.Disk.ID != disk.ID:
		start := in.Now.Add(settleTime + time.Duration(in.Record.Failures[disk.ID])*retryDelay)
		in.Record.NewDisk = disk
		in.Record.Attempt = &Attempt{
			Job:       fmt.Sprintf("osd-replace-prepare-%d-%d", in.Record.OSD, in.Now.Unix()),
			Disk:      *disk,
			NotBefore: start,
		}
		return in.provisioning(None)
	case in.Now.Before(attempt.NotBefore):
		return in.provisioning(None)
	}

	started := *attempt
	started.Started = true
	in.Record.Attempt = &started
	return in.provisioning(Prepare)
}

func (in Input) waitForDisk() Plan {
	switch {
	case in.Hazard != "":
		return in.hazard(None)
	case in.IsOffForSwap():
		return in.waitForOutage()
	case in.DBMissing:
		return in.missingDB()
	case len(in.Match.Refused) > 0:
		return in.handleRefusedDisks()
	case !in.OSD.Requested && !in.Record.hasFailedUUID(in.OSD.UUID): // an earlier HandBack also removes the request
		return in.await(None,
			in.askForSwap(gateDestroyedSwapped, "The OSD is already destroyed, so the replacement continues."))
	}
	return in.await(None, in.askForSwap(gateDiskSwapped, "The OSD is destroyed."))
}

func (in Input) waitForNode() Plan {
	return in.report(None, gateNodeIdle, "The disk of another OSD on %s is being prepared.", in.Record.Node)
}

func (in Input) missingDB() Plan {
	return in.report(None, gateDBVolume, "The OSD's DB volume with LVM UUID %s is missing on %s.",
		in.Record.Layout.DB, in.Record.Node).with(wait.Do("Restore the metadata device")).with(in.purge("If it is lost")...)
}

func (in Input) provisioning(action Action) Plan {
	attempt := in.Record.Attempt
	return in.report(action, gateDiskPrepared, "Preparing %s in Job %s.", attempt.Disk, attempt.Job).with(
		in.kubectl("Check the Job", "describe", "job", attempt.Job),
		in.kubectl("Or end the attempt", "delete", "job", attempt.Job))
}

// isClaimedByAttempt reports whether the slot holds an OSD that has never been up, and that appeared once the attempt
// had started on the destroyed slot.
func (in Input) isClaimedByAttempt() bool {
	attempt := in.Record.Attempt
	result := in.Job.Result
	if attempt == nil || !in.Slot.New || in.Slot.Up {
		return false
	}
	if result == nil {
		return attempt.Started // the Job was deleted
	}
	return !result.SlotTaken && (result.UUID == "" || result.UUID == in.Slot.UUID)
}

// finishAttempt handles an attempt that has claimed the OSD ID and ended. Unless it succeeded, the new OSD is destroyed
// to reserve the ID again. That OSD has never started, so it holds no data. The destroy is forced, because Ceph would
// wait for clean PGs, and those may be waiting for this OSD.
func (in Input) finishAttempt() Plan {
	if result := in.Job.Result; result != nil && result.UUID == in.Slot.UUID {
		in.Record.Attempt = nil
		in.Record.Prepared = result
		return in.do(None)
	}

	in.Record.addFailedUUID(in.Slot.UUID)
	if in.Slot.In && !in.Record.KeepIn {
		return in.do(MarkOut)
	}
	return in.do(ForceDestroy)
}

func (in Input) recordFailure() Plan {
	attempt := in.Record.Attempt
	return Failed(in.Record, attempt.Disk, *in.Job.Result,
		fmt.Sprintf("Job %s could not prepare %s. The OSD ID remains reserved.", attempt.Job, attempt.Disk))
}

// Failed returns the plan that records and reports a failure on a new disk.
func Failed(record Record, disk disks.Disk, result agent.Result, note string) Plan {
	failures := map[string]int{}
	maps.Copy(failures, record.Failures)
	failures[disk.ID]++
	if result.Faulty {
		failures[disk.ID] = maxFailures
	}

	record.Attempt = nil
	record.Failures = failures
	notice := Notice{Reason: ReasonProvisionFailed, Note: note + " Cause: " + result.Error, Warning: true}
	return Plan{Record: record, Notice: notice}
}
