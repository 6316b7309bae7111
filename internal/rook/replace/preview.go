package replace

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
)

// Preview returns the steps that would follow an accepted request. It reads Hazard, Selector and what Rule reads.
func Preview(in Input) (steps preview.Steps) {
	id := in.Record.OSD
	rule := in.Rule()
	forecast := rule.Forecast()
	if rule.Health == degraded.Down { // only a scan of the node can tell whether it is dead
		rule.Health = degraded.Dead
	}

	best := rule.Forecast()
	switch {
	case in.Hazard != "":
		return preview.Only(preview.Blocked, in.Hazard)
	case rule.Room.Problem() == "":
		steps.Add(preview.Drain, "It is marked out, and the other OSDs have room for its data.", ceph.Name(id))
	case !in.OSD.AllowDegraded:
		return preview.Only(preview.Blocked,
			wait.Describe(in.noRoomWait(rule, wait.Do(runDegraded+": add --degraded"))))
	case best.Refusal != "":
		return preview.Only(preview.Blocked, wait.Describe(in.refusal(rule, best)))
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

	actor := "Holdfast"
	if in.Record.Assisted {
		actor = "Rook"
	}

	steps.Add(preview.Replace, fmt.Sprintf("%s destroys it, and creates it again with the same ID and CRUSH weight once "+
		"you have swapped the disk on %s (%s).%s", actor, in.Record.Node, in.Record.Disk.Details(), in.describeKeptDB()),
		ceph.Name(id))
	if in.Record.Disk.IsPartition() {
		steps.Note(preview.Wait, "The OSD is on a partition. You create the new one, and move whatever else the disk holds.")
	}
	steps.Note(preview.Wait, SelectorWarning(in.Record.Disk, in.Selector).Note)
	return steps
}
