package replace

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

const (
	// maxFailures is the number of failed attempts after which a disk is no longer tried.
	maxFailures = 3
	// settleTime is how long a new disk must stay blank before it is used.
	settleTime = 4 * time.Second
	// retryDelay is added for each earlier failure on the same disk.
	retryDelay = 30 * time.Second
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
		return in.do(None)
	case in.isAnnounced():
		return in.chooseDisk()
	case in.Hazard != "":
		return in.report(None, ReasonBlocked, "%s", in.Hazard)
	case !in.isFenced():
		return in.waitForRook()
	}
	in.Record.Failures = nil // removing the annotation is how the user retries a disk
	return in.report(Announce, ReasonReadyForSwap, "%s", in.swapInstruction())
}

// swapInstruction names the disk to pull only by its current kernel name. An earlier name may now belong to a healthy
// disk.
func (in Input) swapInstruction() string {
	if stale := in.Match.Stale; stale != nil {
		if slices.ContainsFunc(stale.OSDs, in.Record.hasFailedUUID) {
			return fmt.Sprintf("A failed attempt left an unusable OSD on %s on %s. Wipe or replace that disk. %s",
				stale, in.Record.Node, in.wipeInstruction(stale))
		}
		if stale.Leftover {
			return fmt.Sprintf("%s on %s still has copies of the old OSD's BlueStore label. Wipe or replace that disk. %s",
				stale, in.Record.Node, in.wipeInstruction(stale))
		}
		return fmt.Sprintf("Replace %s on %s with a blank disk.", stale, in.Record.Node)
	}
	return fmt.Sprintf("Insert a blank disk into %s. The old disk (%s) is no longer visible.",
		in.Record.Node, in.Record.Disk.Details())
}

func (in Input) wipeInstruction(disk *disks.Disk) string {
	return fmt.Sprintf("To wipe %s, run: %s %s %[1]s %[4]s",
		disk.Path(), in.Agent, agent.CommandWipe, strings.Join(disk.OSDs, " "))
}

// refused explains why the disks that look like replacements were not chosen.
func (in Input) refused() Plan {
	next := "Correct that, or insert another blank disk."
	if leftover := in.Match.Leftover; leftover != nil {
		next = in.wipeInstruction(leftover)
	}
	return in.report(None, ReasonDiskRefused, "No disk on %s can replace the old one (%s): %s. %s",
		in.Record.Node, in.Record.Disk.Details(), msgfmt.Reasons(in.Match.Refused), next)
}

func (in Input) chooseDisk() Plan {
	attempt, disk := in.Record.Attempt, in.Match.Disk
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
			Job: fmt.Sprintf("osd-replace-prepare-%d-%d", in.Record.OSD, in.Now.Unix()), Disk: *disk, NotBefore: start,
		}
		return in.provisioning(None)
	case in.Now.Before(attempt.NotBefore):
		return in.provisioning(None)
	}
	started := *attempt
	started.Started, in.Record.Attempt = true, &started
	return in.provisioning(Prepare)
}

func (in Input) waitForDisk() Plan {
	switch {
	case in.Hazard != "":
		return in.report(None, ReasonBlocked, "%s", in.Hazard)
	case in.DBMissing:
		return in.report(None, ReasonBlocked, "The OSD's DB volume with LVM UUID %s is missing on %s. "+
			"Restore the metadata device, or purge the OSD and delete its Deployment.", in.Record.Layout.DB, in.Record.Node)
	case len(in.Match.Refused) > 0:
		return in.refused()
	case !in.OSD.Requested && !in.Record.hasFailedUUID(in.OSD.UUID): // an earlier HandBack also removes the request
		return in.report(None, ReasonCancelRefused, "The OSD is already destroyed, so the replacement continues. %s",
			in.swapInstruction())
	}
	return in.report(None, ReasonReadyForSwap, "%s", in.swapInstruction())
}

func (in Input) provisioning(action Action) Plan {
	attempt := in.Record.Attempt
	return in.report(action, ReasonProvisioning, "Preparing %s in Job %s.", attempt.Disk, attempt.Job)
}

// isClaimedByAttempt reports whether the slot holds an OSD that has never been up, and that appeared once the attempt
// had started on the destroyed slot.
func (in Input) isClaimedByAttempt() bool {
	attempt, result := in.Record.Attempt, in.Job.Result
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
		in.Record.Attempt, in.Record.Prepared = nil, result
		return in.do(None)
	}
	in.Record.addFailedUUID(in.Slot.UUID)
	if in.Slot.In && !in.Record.KeepIn {
		return in.do(MarkOut)
	}
	return in.do(ForceDestroy)
}

func (in Input) recordFailure() Plan {
	attempt, failures := in.Record.Attempt, map[string]int{}
	maps.Copy(failures, in.Record.Failures)
	failures[attempt.Disk.ID]++
	if in.Job.Result.Faulty {
		failures[attempt.Disk.ID] = maxFailures
	}
	in.Record.Attempt, in.Record.Failures = nil, failures
	return in.report(None, ReasonProvisionFailed, "Job %s could not prepare %s. The OSD ID remains reserved. Cause: %s",
		attempt.Job, attempt.Disk, in.Job.Result.Error)
}
