package controller

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var errStateChanged = errors.New("the Deployment or Ceph changed during the step")

// observeDrain reads where the OSD's data is, as far as the next decision needs it.
func (o *operation) observeDrain(ctx context.Context, in *replace.Input) (err error) {
	if in.NeedsDrain() {
		if in.Drain, err = o.readDrain(ctx); err != nil {
			return err
		}
	}
	if !in.NeedsPlacement() && !in.ReportsRedundancy() {
		return nil
	}
	placement, err := o.ceph().Placement(ctx)
	switch {
	case err == nil:
		in.Placement = placement
	case in.NeedsPlacement():
		return err
	default: // a manager that is down must not delay the new disk
		log.FromContext(ctx).Error(err, "Could not count the remaining replicas", "osd", o.id)
	}
	return nil
}

func (o *operation) readDrain(ctx context.Context) (drain replace.Drain, err error) {
	if drain.Safe, err = o.ceph().SafeToDestroy(ctx, o.id); err != nil || drain.Safe {
		return drain, err
	}
	usage, err := o.ceph().Usage(ctx, o.id)
	if err != nil {
		return drain, err
	}
	drain.Stored = usage.PGs
	drain.Unclean, drain.Moving, err = o.ceph().Recovery(ctx)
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
	}
	return err
}

// confirmForce observes and decides again, because Ceph does not check a forced destroy.
func (o *operation) confirmForce(ctx context.Context, record replace.Record) error {
	again, err := o.plan(ctx, record)
	if err == nil && again.Action != replace.ForceDestroy {
		return errStateChanged
	}
	return err
}
