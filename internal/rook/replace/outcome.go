package replace

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

// sizeTolerance is the relative difference in size up to which the CRUSH weight still suits the new disk.
const sizeTolerance = 0.05

var (
	// gateValidated waits for the controller to validate a request.
	gateValidated = wait.Gate{Name: "Validated", Patience: wait.Startup, Reason: "Requested"}
	// gateRequestValid waits for you to withdraw a request that failed validation.
	gateRequestValid = wait.Gate{Name: "RequestValid", Reason: ReasonRejected}
	// gateRookVersion waits for a Rook image with a version tag.
	gateRookVersion = wait.Gate{Name: "RookVersion", Reason: ReasonBlocked}
)

// RequestedWait returns the wait of a request on which the controller has not reported.
func RequestedWait(d *appsv1.Deployment) wait.Wait {
	return gateValidated.Closed("Waiting for the controller to report on the request.").With(
		wait.Do("Check that the controller runs and watches the namespace, and read its log"),
		withdraw(d, "Or withdraw the request"))
}

// RejectedWait returns the wait of a rejected request.
func RejectedWait(d *appsv1.Deployment, reason string) wait.Wait {
	return gateRequestValid.Closed(reason).With(withdraw(d, "Withdraw the request, and repeat it if you fix the cause"))
}

// UnknownRookWait returns the wait of a request while it is not known whether Rook acts on it.
func UnknownRookWait(d *appsv1.Deployment) wait.Wait {
	return gateRookVersion.Closed("The Rook version is unknown, so Holdfast takes no action.").
		With(wait.Do("Use a Rook image with a version tag"), withdraw(d, "Or withdraw the request"))
}

// SelectorWarning returns the warning for an accepted request whose new disk may need an edit of the CephCluster, or
// the zero Notice.
func SelectorWarning(old disks.Disk, selector disks.Selector) Notice {
	if selector.SelectsSuccessor(old) {
		return Notice{}
	}
	note := fmt.Sprintf("%s of the CephCluster may not select a new disk in place of the old one (%s). "+
		"If it does not, the status names the entry to commit after the swap.", selector.Field, old.Details())
	return Notice{Reason: ReasonNotSelected, Note: note, Warning: true}
}

// End returns the plan that ends the replacement.
func (in Input) End(reason, note string) Plan {
	notice := Notice{Reason: reason, Note: note, Warning: reason == ReasonAbandoned}
	plan := Plan{Record: in.Record, Action: Forget, Notice: notice}
	if !in.Record.Degraded || !in.Record.Layout.Encrypted {
		return plan
	}

	isFilled := reason == ReasonCompleted && len(in.Rule().Suspects()) == 0
	plan.DropsKey = isFilled || reason == ReasonCancelled
	if !plan.DropsKey {
		plan.Notice.Note += " Once you no longer need the old disk, delete its key: ceph config-key rm " +
			ceph.KeptKey(in.Record.UUID)
	}
	return plan
}

func (in Input) completed() Plan { return in.End(ReasonCompleted, strings.Join(in.aftermath(), " ")) }

// aftermath returns the sentences that describe a replaced OSD and what is left to do.
func (in Input) aftermath() []string {
	old := in.Record.Disk
	disk := in.Record.NewDisk
	place := ""
	data := "Ceph moves its data back."
	if disk != nil {
		place = " on " + disk.String()
	}
	if in.Record.Degraded {
		data = "has its data. " + cmp.Or(in.redundancy().Summary, "Its pools have all their replicas again.")
	}

	notes := []string{"The OSD is up and in" + place + ", and " + data}
	if pools := in.Rule().Suspects(); len(pools) > 0 {
		notes = append(notes, "These pools may have scrub errors: "+msgfmt.Names(pools)+". Run ceph osd pool deep-scrub on "+
			"each, and ceph pg repair where errors remain. Keep the old disk until then.")
	}
	if disk == nil || disk.ID != old.ID {
		notes = append(notes, fmt.Sprintf("The old %s (%s) was not erased: wipe it before you reuse or dispose of it.",
			old.Kind(), old.Label()))
	}

	if in.Usage.Reweight < 1 {
		reset := wait.Do("The OSD is still reweighted. To undo that",
			"ceph", "osd", "reweight", ceph.Name(in.Record.OSD), "1")
		notes = append(notes, reset.String()+".")
	}
	if disk == nil {
		return notes
	}

	if math.Abs(in.Usage.Weight/weightOf(*disk)-1) > sizeTolerance {
		notes = append(notes, in.reweight().String()+".")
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

// weightOf returns the usual CRUSH weight of a disk, which is its size in TiB.
func weightOf(disk disks.Disk) float64 { return float64(disk.Bytes) / (1 << 40) }

func (in Input) reweight() wait.Remedy {
	disk := ptr.Deref(in.Record.NewDisk, in.Record.Disk)
	weight := fmt.Sprintf("%.5f", weightOf(disk))
	return wait.Do("Match the CRUSH weight to the size of the disk",
		"ceph", "osd", "crush", "reweight", ceph.Name(in.Record.OSD), weight)
}

func (in Input) cancelled() Plan {
	if w := in.checkOldOSDBack(); w.Blocks() {
		return in.await(None, w)
	}

	text := "The request was removed, and the disk is unchanged. If you did not cancel, Rook overwrote the " +
		"Deployment: repeat the request."
	if !in.OSD.Exists {
		text = "The Deployment was deleted, and the disk is unchanged. " +
			"Once Rook has recreated the Deployment, repeat the request."
	}
	if in.Record.Offered {
		text += " If you have inserted a blank disk, Rook can now make it a new OSD."
	}
	if !in.Slot.In {
		text += " The OSD is still out. If its disk is healthy, run: ceph osd in " + ceph.Name(in.Record.OSD)
	}
	return in.End(ReasonCancelled, text)
}

func (in Input) abandoned() Plan {
	text := "The OSD was recreated outside this replacement. Check that it is up and in."
	if !in.Slot.Exists {
		text = fmt.Sprintf("The OSD was purged, so a new disk becomes a new OSD. If the old disk (%s) is still in "+
			"the node and holds no other OSD, remove it, or Rook may try to start the purged OSD.", in.Record.Disk.Label())
		if db := in.Record.Layout.DB; db != "" {
			text += fmt.Sprintf(" Delete its DB volume on %s, which has the LVM UUID %s, if it remains.", in.Record.Node, db)
		}
	}
	return in.End(ReasonAbandoned, text)
}
