package replace

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
)

// Preview returns the steps that would follow an accepted request. It reads OSD, Hazard, Selector and what Rule reads.
func Preview(in Input) (steps preview.Steps) {
	id := in.Record.OSD
	if in.Record.DestroyedByHand {
		return in.previewDestroyed()
	}

	forecast := in.Rule().Forecast()
	if in.Record.Health == degraded.Down { // only a scan of the node can tell whether it is dead
		in.Record.Health = degraded.Dead
	}

	rule := in.Rule()
	best := rule.Forecast()
	in.OSD.Requested = true
	in.Slot = ceph.Slot{Exists: true, Up: rule.OSDs[id].Up, In: rule.OSDs[id].In, UUID: in.Record.UUID}
	switch first := in.next().Wait; {
	case first.Gate == gateRoom: // the plugin has a flag for the consent
		return preview.Only(preview.Blocked, wait.Describe(in.noRoomWait(rule, wait.Do(runDegraded+": add --degraded"))))
	case preview.Refuses(first):
		return preview.Only(preview.Blocked, wait.Describe(first))
	case first.Gate == gateRoomKnown:
		return preview.Only(preview.Unknown, wait.Describe(first))
	case !in.cannotDrain(rule):
		steps.Add(preview.Drain, "It is marked out, and the other OSDs have room for its data.", ceph.Name(id))
	default:
		if forecast.Refusal != "" {
			steps.Note(preview.Wait, "If the old disk is still readable, this is refused: "+forecast.Refusal+".")
		}
		if best.Pending != "" {
			steps.Note(preview.Wait, "The degraded replacement waits, because "+best.Pending+".")
		}
		if in.Record.Assisted && rule.Room.Overfull {
			steps.Note(preview.Wait, "Rook marks the OSD out, which fills another OSD up to the backfillfull ratio.")
		}
		steps.Discard("the OSD is destroyed without a drain, once the new disk and the other replicas are verified",
			append(rule.Damaged(), degraded.Loss(rule.Room)...))
	}

	return append(steps, in.previewSwap(in.actor()+" destroys it, and")...)
}

func (in Input) previewDestroyed() preview.Steps {
	if in.Hazard != "" {
		return preview.Only(preview.Blocked, in.Hazard)
	}
	return in.previewSwap("It is already destroyed. " + in.actor())
}

// actor returns who destroys and creates the OSD.
func (in Input) actor() string {
	if in.Record.Assisted {
		return "Rook"
	}
	return "Holdfast"
}

// previewSwap returns the steps from the destroy on. start is the beginning of their first sentence.
func (in Input) previewSwap(start string) (steps preview.Steps) {
	steps.Add(preview.Replace, fmt.Sprintf("%s creates it again with the same ID and CRUSH weight once you have swapped "+
		"the disk on %s (%s).%s", start, in.Record.Node, in.Record.Disk.Details(), in.describeKeptDB()),
		ceph.Name(in.Record.OSD))
	if in.Record.Disk.IsPartition() {
		steps.Note(preview.Wait, "The OSD is on a partition. You create the new one, and move whatever else the disk holds.")
	}
	steps.Note(preview.Wait, SelectorWarning(in.Record.Disk, in.Selector).Note)
	return steps
}
