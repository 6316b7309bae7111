package replace

import (
	"fmt"
	"math"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// sizeTolerance is the relative difference in size up to which the CRUSH weight still suits the new disk.
const sizeTolerance = 0.05

// Rejected returns the final status of a rejected request.
func Rejected(reason string) Status {
	return Statusf(ReasonRejected, "%s To retry, remove the annotation and add it again.", reason)
}

// UnknownRook is the status of a request while it is not known whether Rook acts on it.
var UnknownRook = Status{ReasonBlocked, "The Rook version is unknown, so Holdfast takes no action. " +
	"Use a Rook image with a version tag, or remove the annotation."}

// SelectorWarning returns the warning for an accepted request whose new disk may need an edit of the CephCluster, or
// an empty status.
func SelectorWarning(old disks.Disk, selector disks.Selector) Status {
	if selector.SelectsSuccessor(old) {
		return Status{}
	}
	return Statusf(ReasonNotSelected, "%s of the CephCluster may not select a new disk in place of the old one (%s). "+
		"If it does not, the status names the entry to commit after the swap.", selector.Field, old.Details())
}

func (in Input) completed() Plan {
	return in.report(Forget, ReasonCompleted, "%s", strings.Join(in.aftermath(), " "))
}

// aftermath returns the sentences that describe a replaced OSD and what is left to do.
func (in Input) aftermath() []string {
	old, disk := in.Record.Disk, in.Record.NewDisk
	erase := fmt.Sprintf("The old disk (%s) was not erased: wipe it before you reuse or dispose of it.", old.Details())
	data := "Ceph moves its data back"
	if in.Record.Degraded {
		data = "its pools have all their replicas again"
	}
	if disk == nil {
		return []string{"The OSD is up and in, and " + data + ".", erase}
	}
	notes := []string{fmt.Sprintf("The OSD is up and in on %s, and %s.", disk, data)}
	if disk.ID != old.ID {
		notes = append(notes, erase)
	}
	if old.Bytes > 0 && math.Abs(float64(disk.Bytes)/float64(old.Bytes)-1) > sizeTolerance {
		notes = append(notes, fmt.Sprintf("The CRUSH weight is still the old disk's. To match the new size, run: "+
			"ceph osd crush reweight %s %.5f.", ceph.Name(in.Record.OSD), float64(disk.Bytes)/(1<<40)))
	}
	if old.Media != disk.Media {
		notes = append(notes, fmt.Sprintf("The new disk is %s, but the OSD keeps the device class %s.",
			disk.Media, in.Record.Class))
	}
	if !in.Selector.Selects(*disk) {
		notes = append(notes, "To keep the CephCluster up to date, "+in.Selector.Edit(old, *disk)+".")
	}
	return notes
}

func (in Input) cancelled() Plan {
	text := "The request was removed, and the disk is unchanged. If you did not cancel, Rook overwrote the " +
		"Deployment: add the annotation " + rookapi.AnnotationReplace + " again."
	if !in.OSD.Exists {
		text = "The Deployment was deleted, and the disk is unchanged. " +
			"Once Rook has recreated the Deployment, add the annotation " + rookapi.AnnotationReplace + " again."
	}
	if !in.Slot.In {
		text += " The OSD is still out. If its disk is healthy, run: ceph osd in " + ceph.Name(in.Record.OSD)
	}
	return in.report(Forget, ReasonCancelled, "%s", text)
}

func (in Input) abandoned() Plan {
	text := "The OSD was recreated outside this replacement. Check that it is up and in."
	if !in.Slot.Exists {
		text = fmt.Sprintf("The OSD was purged, so a new disk becomes a new OSD. Remove or wipe the old disk (%s), "+
			"or Rook may try to start the purged OSD.", in.Record.Disk.Details())
		if db := in.Record.Layout.DB; db != "" {
			text += fmt.Sprintf(" Delete its DB volume on %s, which has the LVM UUID %s, if it remains.", in.Record.Node, db)
		}
	}
	return in.report(Forget, ReasonAbandoned, "%s", text)
}
