package replace

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/room"
)

// Preview returns the steps that would follow an accepted request. It reads Record, OSD, Hazard, Selector, Placement
// and Others.
func Preview(in Input) (steps preview.Steps) {
	id, verdict := in.Record.OSD, room.Check(in.Placement, in.Record.OSD)
	rule := degraded.Request{Placement: in.Placement, OSD: id, Others: in.Others}.Forecast(verdict)
	switch {
	case in.Hazard != "":
		return preview.Only(preview.Blocked, in.Hazard)
	case verdict.Problem() == "":
		steps.Add(preview.Drain, "It is marked out, and the other OSDs have room for its data.", ceph.Name(id))
	case in.Record.Assisted:
		return preview.Only(preview.Blocked, verdict.Problem()+" This version of Rook would start a drain that does "+
			"not end, and has no degraded replacement. Add an OSD or free space, or replace the OSD by hand.")
	case degraded.Shortfall(verdict) != "":
		return preview.Only(preview.Blocked, fmt.Sprintf("%s Add an OSD or free space. A degraded replacement is not "+
			"possible: %s.", verdict.Problem(), degraded.Shortfall(verdict)))
	case !in.OSD.AllowDegraded:
		return preview.Only(preview.Blocked, verdict.Problem()+" Add an OSD or free space. Or run with one replica "+
			"fewer until the new disk is filled: add --degraded.")
	case rule.Refusal != "":
		return preview.Only(preview.Blocked, "A degraded replacement is not safe: "+rule.Refusal+".")
	default:
		if rule.Pending != "" {
			steps.Note(preview.Wait, "The degraded replacement waits, because "+rule.Pending+".")
		}
		steps.Discard("the OSD is destroyed without a drain, once the other replicas are verified", degraded.Loss(verdict))
	}
	actor := "Holdfast"
	if in.Record.Assisted {
		actor = "Rook"
	}
	steps.Add(preview.Replace, fmt.Sprintf("%s destroys it, and creates it again with the same ID and CRUSH weight once "+
		"you have swapped the disk on %s (%s).", actor, in.Record.Node, in.Record.Disk.Details()), ceph.Name(id))
	steps.Note(preview.Wait, SelectorWarning(in.Record.Disk, in.Selector).Note)
	return steps
}
