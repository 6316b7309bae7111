package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var errStateChanged = transaction.Stale("the Deployment or Ceph was modified")

// observeDrain reads where the OSD's data is, as far as the next decision needs it.
func (o *operation) observeDrain(ctx context.Context, in *replace.Input) (err error) {
	switch {
	case in.NeedsDrain():
		in.Drain, err = readDrain(ctx, o.ceph(), o.id)
	case in.IsReplaced():
		in.Usage, err = o.ceph().Usage(ctx, o.id)
	}
	if err != nil {
		return err
	}

	switch {
	case in.NeedsPlacement():
		if err := observeReplicas(ctx, o.ceph(), in, o.ceph().KeepScrubs); err != nil {
			return err
		}
	case in.ReportsRedundancy():
		in.Placement, err = o.ceph().Placement(ctx)
		if err != nil { // a manager that is down must not delay the new disk
			in.Placement = ceph.Placement{}
			log.FromContext(ctx).Error(err, "Could not count the remaining replicas", "osd", o.id)
		}
	}

	if in.Placement.IsMoving() && in.Drain.Unclean == 0 {
		recovery, _ := o.ceph().Recovery(ctx) // without it, the work is not seen to advance
		in.Drain.Unclean = recovery.Unclean
		in.Drain.Objects = recovery.Objects
		in.Drain.Active = recovery.Active
	}
	return nil
}

// observeReplicas reads the placement and, if the OSD cannot be drained, the evidence for a degraded replacement. It
// passes a changed scrub history to keep, even before the consent, because Rook may mark the OSD out meanwhile.
func observeReplicas(
	ctx context.Context, c ceph.Client, in *replace.Input, keep func(context.Context, ceph.ScrubHistory) error,
) (err error) {
	in.Placement, err = c.Placement(ctx)
	if err != nil {
		return err
	}
	if !in.CannotDrain() {
		return nil
	}

	kept, err := c.KeptScrubs(ctx)
	if err != nil {
		return err
	}

	in.Record.ScrubHistory = kept
	if err := observeScrubs(ctx, c, in); err != nil {
		return err
	}
	if equality.Semantic.DeepEqual(kept, in.Record.ScrubHistory) {
		return nil
	}
	return keep(ctx, in.Record.ScrubHistory)
}

// observeScrubs queries the OSDs and updates the record's history. The PGs of an OSD that is down or out have another
// primary, which does not know their errors. Unless the rule was checked before the OSD left, the time of the last
// error is read from the cluster log.
func observeScrubs(ctx context.Context, c ceph.Client, in *replace.Input) (err error) {
	rule := in.Rule()
	record := &in.Record
	hasLeft := !rule.OSDs[rule.OSD].Up || !rule.OSDs[rule.OSD].In
	wasChecked := record.Degraded && !record.Assisted
	if hasLeft && !record.Recalled && !wasChecked {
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

	in.Answered, err = c.Answering(ctx, rule.Survivors())
	if err != nil {
		return err
	}

	allAnswer := slices.Equal(in.Answered, rule.Survivors())
	record.Scrubs, err = c.Scrubs(ctx, rule.Judged(), record.Scrubs, allAnswer)
	return err
}

func readDrain(ctx context.Context, c ceph.Client, id int) (drain replace.Drain, err error) {
	drain.Safe, err = c.SafeToDestroy(ctx, id)
	if err != nil {
		return drain, err
	}
	if drain.Safe {
		return drain, nil
	}

	usage, err := c.Usage(ctx, id)
	if err != nil {
		return drain, err
	}

	drain.Stored = usage.PGs
	recovery, err := c.Recovery(ctx)
	drain.Unclean = recovery.Unclean
	drain.Moving = recovery.Moving
	drain.Objects = recovery.Objects
	drain.Active = recovery.Active
	return drain, err
}

// completeInspection repeats the checks that a hung disk prevented when the request was accepted.
func (o *operation) completeInspection(ctx context.Context, in *replace.Input) error {
	if !in.NeedsInspection() {
		return nil
	}

	inspected, rejection, err := o.inspect(ctx, in.Record, osdFromRecord(in.Record))
	if _, hung := errors.AsType[hungDiskError](err); hung && !in.Slot.Destroyed {
		in.Hung = true // Decide advises removing the disk only while its data is not needed
		return nil
	}
	if err != nil {
		return err
	}

	if rejection != "" {
		in.Hazard = rejection
		return nil
	}

	in.Record.Disk = inspected.Disk
	in.Record.Layout = inspected.Layout
	in.Record.Uninspected = false
	in.Record.Known = inspected.Known
	in.Record.Before = inspected.Before
	in.Record.Successor = inspected.Successor
	return nil
}

// osdFromRecord describes the old OSD from its record, because its Deployment may have changed or be gone.
func osdFromRecord(record replace.Record) rookapi.OSD {
	osd := rookapi.OSD{InProgress: true, UUID: record.UUID, Encrypted: record.Layout.Encrypted, Mode: "raw"}
	if record.Layout.LVM {
		osd.Mode = "lvm"
	}
	return osd
}

// testDisk runs the write test on a new disk. It returns an error if the disk could not be tested.
func (o *operation) testDisk(ctx context.Context, disk disks.Disk) (result agent.Result, err error) {
	err = o.queryHost(ctx, &result, []string{agent.Program, agent.CommandTest, disk.ID})
	if err != nil && ctx.Err() == nil && timedOut.MatchString(err.Error()) {
		// The node may be to blame, so the disk is not Faulty and the test is repeated.
		return agent.Result{Error: "the write test timed out"}, nil
	}
	return result, err
}

// testAndDestroy destroys the OSD if the new disk passes its test, and otherwise records the failure.
func (o *operation) testAndDestroy(ctx context.Context, plan replace.Plan) error {
	record := plan.Record
	disk := *plan.Record.NewDisk
	o.deactivate(ctx, record) // the old disk has left, and could not return under its stale mappings
	result, err := o.testDisk(ctx, disk)
	if err != nil {
		return fmt.Errorf("testing %s: %w", disk, err)
	}
	if result.Faulty || result.Error != "" {
		failed := replace.Failed(record, disk, result, disk.String()+" failed its test. The OSD is not destroyed.")
		return o.recordFailure(ctx, failed)
	}

	if record.Layout.Encrypted {
		if _, err := o.execIn(ctx, o.builder.Ceph().Name, agent.Program, agent.CommandKeepKey, record.UUID); err != nil {
			return fmt.Errorf("keeping the dm-crypt key: %w", err)
		}
	}
	return o.destroy(ctx, plan)
}
