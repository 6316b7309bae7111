package replace

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// gateDiskWiped waits for a scan to find the used disk blank.
var gateDiskWiped = wait.Gate{Name: "DiskWiped", Patience: wait.Brief, Reason: ReasonWiped}

// WipeRequest returns the request for Match.Used, which must be set.
func (in Input) WipeRequest() agent.WipeRequest {
	disk := in.Match.Used
	return agent.WipeRequest{Disk: disk.ID, Serial: disk.Serial, FSID: in.Record.FSID, Foreign: in.Foreign}
}

// handleRefusedDisks wipes a used disk if that is safe and the user has named it. Otherwise it explains the options.
func (in Input) handleRefusedDisks() Plan {
	disk := in.Match.Used
	plan := in.explainRefusedDisks()
	if disk == nil {
		return plan.with(in.wipeLeftover())
	}

	if refusal := in.Findings.Refusal(in.Foreign); refusal != "" {
		plan.Wait.Cause += " Holdfast does not wipe " + disk.Path() + ", because " + refusal + "."
		if in.Findings.IsBusy() {
			return plan.with(wait.Do("Or, if the node has only activated old volumes on it, find and deactivate them",
				slices.Concat(in.OnNode, []string{"lsblk", disk.Path()})...))
		}
		return plan.with(in.wipeLeftover())
	}

	lost := loss.Whole("the data on disk", disk.Serial)
	switch {
	case in.OSD.WipeSerial != disk.Serial:
		return plan.with(rookapi.WipeConsent(in.ref(), disk.Serial).Remedy("Or wipe " + disk.String()).Discarding(lost))
	case !in.Record.Assisted && !in.isFenced(): // Rook could take the blank disk
		return in.waitForRook()
	}

	in.Record.NewDisk = disk
	plan = in.report(Wipe, gateDiskWiped, "Wiped %s.", disk)
	plan.Wipe = in.WipeRequest()
	plan.Loss = loss.Loss{lost}
	return plan
}

// wipeLeftover returns the remedy for a disk that the user has wiped only in part, if there is one.
func (in Input) wipeLeftover() wait.Remedy {
	if in.Match.Leftover == nil {
		return wait.Remedy{}
	}
	return in.wipe(in.Match.Leftover)
}

// withBaseline adds the disks of each scan to the baseline, up to the plan that asks for the swap.
func (in Input) withBaseline(plan Plan) Plan {
	if in.Inventory == nil {
		return plan
	}

	plan.Record.Before = plan.Record.Before.With(in.Inventory.Disks)
	isAnnounced := in.Slot.Destroyed && in.isAnnounced()
	if isAnnounced || plan.Action == Announce || plan.mayPull {
		plan.Record.Before.Final = true
	}
	return plan
}
