package controller

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// act runs the plan's action and reports its status.
func (o *operation) act(ctx context.Context, plan replace.Plan) error {
	o.retract = plan.Retract
	if plan.Action != replace.None {
		log.FromContext(ctx).Info("Running a replacement step", "osd", o.id, "action", plan.Action)
	}
	if err := o.run(ctx, plan); err != nil {
		return err
	}

	change := deploymentChange(plan)
	waits := o.publish(plan.Wait)
	err := o.patchDeployment(ctx, waits, change)
	if err == nil || change == nil { // the action has happened even if the status annotation could not be written
		o.report(waits)
		o.emit(NoticeAction, plan.Notice)
	}
	if err == nil && plan.Action == replace.Forget {
		return o.journal.forget(ctx, o.id)
	}
	return err
}

// run performs the part of an action that is not an edit of the Deployment.
func (o *operation) run(ctx context.Context, plan replace.Plan) error {
	if plan.DropsKey {
		return o.ceph().DropKeptKey(ctx, plan.Record.UUID)
	}

	record := plan.Record
	switch plan.Action {
	case replace.MarkOut:
		return o.ceph().MarkOut(ctx, o.id)
	case replace.MarkIn:
		return o.ceph().MarkIn(ctx, o.id)
	case replace.SetNoOut:
		return o.ceph().SetNoOut(ctx, o.id)
	case replace.UnsetNoOut:
		return o.ceph().UnsetNoOut(ctx, o.id)
	case replace.Destroy, replace.ForceDestroy:
		return o.destroy(ctx, plan)
	case replace.TestAndDestroy:
		return o.testAndDestroy(ctx, plan)
	case replace.Wipe:
		return o.wipe(ctx, plan)
	case replace.Announce:
		o.deactivate(ctx, record)
		return nil
	case replace.Release:
		return o.releaseDestroyed(ctx, record)
	case replace.Trigger:
		return o.createTrigger(ctx) // syncFences deletes it
	case replace.Prepare:
		return o.Client.Create(ctx, o.builder.Prepare(record.Attempt.Job, record.PrepareRequest()))
	case replace.Recreate:
		d := o.deployment
		o.deployment = nil
		return o.Client.Delete(ctx, d, client.Preconditions{UID: &d.UID, ResourceVersion: &d.ResourceVersion})
	default:
		return nil
	}
}

// destroy closes the OSD's mappings, checks that the plan still applies, and destroys the OSD in Ceph.
func (o *operation) destroy(ctx context.Context, plan replace.Plan) error {
	if err := o.closeMappings(ctx, plan.Record); err != nil {
		return err
	}
	if plan.Action != replace.Destroy {
		return o.forceDestroy(ctx, plan)
	}

	// This needs no transaction, because Ceph itself refuses the command unless it is safe.
	if err := o.confirmDeployment(ctx); err != nil {
		return err
	}
	return o.ceph().Destroy(ctx, o.id)
}

func (o *operation) closeMappings(ctx context.Context, record replace.Record) error {
	if !record.Layout.Encrypted {
		return nil
	}
	if err := o.release(ctx, agent.ReleaseRequest{OSDUUIDs: record.StaleUUIDs(), DB: record.Layout.DB}); err != nil {
		return fmt.Errorf("closing the dm-crypt mappings: %w", err)
	}
	return nil
}

// releaseDestroyed removes what would make Rook's prepare Job fail: open mappings, and the cephx key that a Pod creates
// again if it starts after the destroy.
func (o *operation) releaseDestroyed(ctx context.Context, record replace.Record) error {
	if err := o.closeMappings(ctx, record); err != nil {
		return err
	}
	if err := o.ceph().RemoveKey(ctx, o.id); err != nil {
		return err
	}

	o.deactivate(ctx, record)
	record.DestroyedByHand = false
	_, err := o.journal.save(ctx, record)
	return err
}

// A destruction is the part of a plan that both decisions of a forced destroy must agree on.
type destruction struct {
	action  replace.Action
	newDisk *disks.Disk
}

// forceDestroy destroys the OSD as a transaction, because Ceph does not check a forced destroy. The step has saved the
// plan's record already.
func (o *operation) forceDestroy(ctx context.Context, plan replace.Plan) error {
	return transaction.Run(ctx, transaction.Steps[replace.Plan, destruction]{
		Name:   "the forced destroy",
		Action: destruction{action: plan.Action, newDisk: plan.Record.NewDisk},
		Reread: func(ctx context.Context) (replace.Plan, error) {
			again, err := o.plan(ctx, plan.Record) // it observes and decides, because each decision selects what to read
			if err != nil {
				return replace.Plan{}, err
			}
			return again, o.confirmDeployment(ctx)
		},
		Decide: func(again replace.Plan) []destruction {
			return []destruction{{action: again.Action, newDisk: again.Record.NewDisk}}
		},
		Act: func(ctx context.Context, _ replace.Plan) error {
			o.Events.Discard(o.deployment, nil, "the annotation "+rookapi.AnnotationAcceptDegraded+" names the OSD", plan.Loss)
			return o.ceph().ForceDestroy(ctx, o.id)
		},
	})
}

// confirmDeployment fails if the request or a consent has changed. Observing takes seconds, during which the user may
// have cancelled.
func (o *operation) confirmDeployment(ctx context.Context) error {
	current, err := o.readDeployment(ctx)
	if err != nil {
		return err
	}
	if rookapi.Describe(current) != rookapi.Describe(o.deployment) {
		return errStateChanged
	}
	return nil
}

// deactivate only frees the disk's kernel name. It can fail on a dead disk, which must not prevent the swap.
func (o *operation) deactivate(ctx context.Context, record replace.Record) {
	if !record.Layout.LVM {
		return
	}
	if err := o.release(ctx, agent.ReleaseRequest{OSDUUIDs: record.StaleUUIDs(), Deactivate: true}); err != nil {
		log.FromContext(ctx).Error(err, "Could not deactivate the old data volume", "osd", o.id)
	}
}

func announce(d *appsv1.Deployment) {
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, rookapi.AnnotationReadyForSwap, "true")
}

// deploymentChange returns the plan's edit of the Deployment, or nil.
func deploymentChange(plan replace.Plan) func(*appsv1.Deployment) {
	switch plan.Action {
	case replace.Mark:
		return rookapi.Mark
	case replace.Stop:
		return func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) }
	case replace.Start:
		return func(d *appsv1.Deployment) { d.Spec.Replicas = &plan.Record.Replicas }
	case replace.Forget:
		return rookapi.Tidy
	case replace.Announce, replace.Offer:
		return announce
	case replace.Wipe:
		return func(d *appsv1.Deployment) { delete(d.Annotations, rookapi.AnnotationAcceptWipe) }
	case replace.HandBack:
		return func(d *appsv1.Deployment) {
			rookapi.SetDisk(d, plan.Record.Prepared.UUID, plan.Record.Prepared.BlockPath)
			rookapi.Unmark(d, 1)
		}
	case replace.Restore:
		return func(d *appsv1.Deployment) { rookapi.Unmark(d, plan.Record.Replicas) }
	default:
		return nil
	}
}

// patchDeployment writes the optional change and the status in one request. It fails if the Deployment is no longer
// the one that was observed.
func (o *operation) patchDeployment(ctx context.Context, waits common.Waits, change func(*appsv1.Deployment)) error {
	_, recorded := o.journal.records[o.id]
	hasLostRecord := o.support == rookapi.Supported && rookapi.Describe(o.deployment).InProgress
	accepted := recorded || hasLostRecord
	if !accepted || o.deployment == nil {
		return nil
	}

	next := o.deployment.DeepCopy()
	if change != nil {
		change(next)
	}
	if o.retract {
		delete(next.Annotations, rookapi.AnnotationReadyForSwap)
	}

	// A Rook with its own flow can drop a request if the Deployment changes before it has accepted it.
	isUnaccepted := rookapi.HasRequest(next) && !rookapi.Describe(next).InProgress
	mayWrite := !isUnaccepted || o.support == rookapi.Supported
	if mayWrite && len(waits) > 0 {
		rookapi.SetWaits(next, waits)
	}
	if equality.Semantic.DeepEqual(next, o.deployment) {
		return nil
	}
	return o.Client.Patch(ctx, next, client.StrategicMergeFrom(o.deployment, client.MergeFromWithOptimisticLock{}))
}
