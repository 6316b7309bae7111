package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var errStateChanged = errors.New("the Deployment or Ceph changed during the step")

// observeDrain reads where the OSD's data is, as far as the next decision needs it.
func (o *operation) observeDrain(ctx context.Context, in *replace.Input) (err error) {
	switch {
	case in.NeedsDrain():
		in.Drain, err = readDrain(ctx, o.ceph(), o.id)
	case in.IsReplaced():
		in.Usage, err = o.ceph().Usage(ctx, o.id)
	}
	switch {
	case err != nil:
		return err
	case in.NeedsPlacement():
		return observeReplicas(ctx, o.ceph(), in, o.ceph().KeepScrubs)
	case in.ReportsRedundancy():
		if in.Placement, err = o.ceph().Placement(ctx); err != nil { // a manager that is down must not delay the new disk
			in.Placement = ceph.Placement{}
			log.FromContext(ctx).Error(err, "Could not count the remaining replicas", "osd", o.id)
		}
	}
	return nil
}

// observeReplicas reads the placement and, if the OSD cannot be drained, the evidence for a degraded replacement. It
// passes a changed scrub history to keep, even before the consent, because Rook may mark the OSD out meanwhile.
func observeReplicas(
	ctx context.Context, c ceph.Client, in *replace.Input, keep func(context.Context, ceph.ScrubHistory) error,
) (err error) {
	if in.Placement, err = c.Placement(ctx); err != nil || !in.CannotDrain() {
		return err
	}
	kept, err := c.KeptScrubs(ctx)
	if err != nil {
		return err
	}
	in.Record.ScrubHistory = kept
	if err := observeScrubs(ctx, c, in); err != nil || equality.Semantic.DeepEqual(kept, in.Record.ScrubHistory) {
		return err
	}
	return keep(ctx, in.Record.ScrubHistory)
}

// observeScrubs queries the OSDs and updates the record's history. The PGs of an OSD that is down or out have another
// primary, which does not know their errors. Unless the rule allowed that step, the cluster log has to tell.
func observeScrubs(ctx context.Context, c ceph.Client, in *replace.Input) (err error) {
	rule, record := in.Rule(), &in.Record
	hasLeft := !rule.OSDs[rule.OSD].Up || !rule.OSDs[rule.OSD].In
	if wasChecked := record.Degraded && !record.Assisted; hasLeft && !record.Recalled && !wasChecked {
		stamp, err := c.LastScrubError(ctx)
		if err != nil {
			return err
		}
		record.ScrubAfter = max(record.ScrubAfter, stamp)
	}
	record.Recalled = hasLeft
	if !in.NeedsEvidence() && len(rule.Suspects()) == 0 {
		return nil
	}
	if in.Answered, err = c.Answering(ctx, rule.Survivors()); err != nil {
		return err
	}
	record.Scrubs, err = c.Scrubs(ctx, rule.Judged(), record.Scrubs, slices.Equal(in.Answered, rule.Survivors()))
	return err
}

func readDrain(ctx context.Context, c ceph.Client, id int) (drain replace.Drain, err error) {
	if drain.Safe, err = c.SafeToDestroy(ctx, id); err != nil || drain.Safe {
		return drain, err
	}
	usage, err := c.Usage(ctx, id)
	if err != nil {
		return drain, err
	}
	drain.Stored = usage.PGs
	drain.Unclean, drain.Moving, err = c.Recovery(ctx)
	return drain, err
}

// completeInspection repeats the checks that a hung disk prevented when the request was accepted.
func (o *operation) completeInspection(ctx context.Context, in *replace.Input) error {
	if !in.NeedsInspection() {
		return nil
	}
	osd := rookapi.OSD{InProgress: true, UUID: in.Record.UUID, Encrypted: in.Record.Layout.Encrypted, Mode: "raw"}
	if in.Record.Layout.LVM {
		osd.Mode = "lvm"
	}
	inspected, rejection, err := o.inspect(ctx, in.Record, osd)
	if _, hung := errors.AsType[hungDiskError](err); hung && !in.Slot.Destroyed {
		in.Hung = true // Decide advises removing the disk only while its data is not needed
		return nil
	}
	switch {
	case err != nil:
	case rejection != "":
		in.Hazard = rejection
	default:
		in.Record.Disk, in.Record.Layout, in.Record.Uninspected = inspected.Disk, inspected.Layout, false
		in.Record.Known, in.Record.Successor = inspected.Known, inspected.Successor
	}
	return err
}

// confirmForce observes and decides again, because Ceph does not check a forced destroy.
func (o *operation) confirmForce(ctx context.Context, plan replace.Plan) error {
	again, err := o.plan(ctx, plan.Record)
	isSame := again.Action == plan.Action && reflect.DeepEqual(again.Record.NewDisk, plan.Record.NewDisk)
	if err == nil && !isSame {
		return errStateChanged
	}
	return err
}

// testAndDestroy records a faulty disk instead of destroying the OSD.
func (o *operation) testAndDestroy(ctx context.Context, plan replace.Plan) error {
	var result agent.Result
	record, disk := plan.Record, *plan.Record.NewDisk
	o.deactivate(ctx, record) // the old disk has left, and could not return under its stale mappings
	out, err := o.execIn(ctx, o.builder.Host().Name, agent.Program, agent.CommandTest, disk.ID)
	if err != nil && ctx.Err() == nil && timedOut.MatchString(err.Error()) {
		result = agent.Result{Error: "the write test timed out"} // the node may be to blame, so the test is repeated
	} else if err := cmp.Or(err, json.Unmarshal(out, &result)); err != nil {
		return fmt.Errorf("testing %s: %w", disk, err)
	}
	if result.Faulty || result.Error != "" {
		failed := replace.Failed(record, disk, result, disk.String()+" failed its test. The OSD is not destroyed.")
		o.emit(NoticeAction, failed.Notice)
		_, err := o.journal.save(ctx, failed.Record)
		return cmp.Or(err, errStateChanged)
	}
	if record.Layout.Encrypted {
		if _, err := o.execIn(ctx, o.builder.Ceph().Name, agent.Program, agent.CommandKeepKey, record.UUID); err != nil {
			return fmt.Errorf("keeping the dm-crypt key: %w", err)
		}
	}
	return o.destroy(ctx, plan)
}
