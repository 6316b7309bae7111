package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// A copyIn is one reconcile of a HoldfastCopy, which is Running or Blocked.
type copyIn struct {
	operation
	object *v1alpha1.HoldfastCopy
}

func (c *Controller) startCopy(s *resource.Session, object *v1alpha1.HoldfastCopy) resource.Handler {
	in := &copyIn{operation: c.operation(s, v1alpha1.KindCopy, object, &object.Status.OperationStatus), object: object}
	return in.handler(task.Copy, in)
}

func (c *copyIn) summary() string {
	if c.object.Spec.DryRun {
		return "Nothing was copied. See status.comparison."
	}
	return fmt.Sprintf("Both buckets are equal (objects: %d).", c.object.Status.Comparison.Same)
}

// isSuperseded is true for a dry run and a refused copy, which have changed nothing. Otherwise it looks for a later
// copy between the same buckets that has completed.
func (c *copyIn) isSuperseded(ctx context.Context) bool {
	if c.object.Spec.DryRun || c.Status.Failure.Reason == v1alpha1.ReasonNoRoom {
		return true
	}

	var list v1alpha1.HoldfastCopyList
	// Without the list, the failure stays reported.
	_ = c.Client.List(ctx, &list, client.InNamespace(c.object.Namespace), client.UnsafeDisableDeepCopy)
	return slices.ContainsFunc(list.Items, func(other v1alpha1.HoldfastCopy) bool {
		hasSameBuckets := other.Spec.BucketName == c.object.Spec.BucketName &&
			other.Spec.Source.Bucket == c.object.Spec.Source.Bucket
		hasCopied := other.Status.Phase == v1alpha1.PhaseCompleted && !other.Spec.DryRun
		isLater := !other.Status.StartedAt.Before(c.Status.FinishedAt)
		return hasSameBuckets && hasCopied && isLater
	})
}

// consent is valid for this object and its latest comparison.
func (c *copyIn) consent() consent.Consent {
	return consent.Consent{
		On: c.object, Key: v1alpha1.AnnotationAcceptOverwrite,
		Token: digest.Of([]any{c.object.UID, c.object.Status.Conflicts, c.object.Status.Comparison})[:tokenLength],
		Loss:  loss.Loss{loss.Whole("the objects that differ from the source in GarageBucket", c.object.Spec.BucketName)},
	}
}

func (c *copyIn) step(ctx context.Context) error {
	spec := c.object.Spec
	status := &c.object.Status
	if status.Phase == v1alpha1.PhaseBlocked && len(status.Conflicts) > 0 {
		overwrite := c.consent()
		status.OverwriteToken = overwrite.Token
		if !overwrite.Given() {
			return resource.Blocked(
				gateOverwrite.Closedf("In GarageBucket %s, %s", spec.BucketName, status.Conflicts[0].Problem).
					With(c.Deletion("To keep them, delete this copy"), overwrite.Remedy("Otherwise, acknowledge that")),
			)
		}

		c.Events.Discard(c.object, nil, "the overwrite was acknowledged", overwrite.Loss)
	}
	status.Phase = v1alpha1.PhaseRunning
	status.StartedAt = cmp.Or(status.StartedAt, c.now())
	before := status.Job
	result, err := c.run(ctx, jobs.Spec{
		Operation: task.Copy, Template: spec.Job, Complete: c.addTarget,
		Destination: v1alpha1.Destination{S3: v1alpha1.S3Destination{S3Bucket: spec.Source}},
	})
	if result == nil {
		return err
	}

	if outcome := outcomeOfCopy(result); outcome != sources.Unfinished && !spec.DryRun {
		if err := c.SettleCopyTarget(ctx, before.Name, spec.BucketName, outcome); err != nil {
			return c.readResultAgain(ctx, before, err)
		}
	}

	status.Comparison = convertComparison(result.Comparison)
	if result.Comparison != nil && status.Baseline.BucketID != "" {
		status.Baseline.SourceTime = timeOf(result.Baseline.Source)
		status.Baseline.TargetTime = timeOf(result.Baseline.Target)
	}
	if len(result.Conflicts) > 0 {
		status.Phase = v1alpha1.PhaseBlocked
		status.Conflicts = convertItems(result.Conflicts, 1)
		return nil
	}

	c.recordFailure(result)
	c.finish(status.Failure.Reason == v1alpha1.ReasonDiffers)
	return nil
}

func (c *copyIn) addTarget(ctx context.Context, t *task.Task) error {
	spec := c.object.Spec
	shown := c.object.Status.Comparison
	t.Copy = task.CopyOptions{DeleteExtra: spec.DeleteExtra, CompareContent: spec.CompareContent, DryRun: spec.DryRun}
	if c.consent().Given() {
		t.Copy.Until = ptr.Deref(shown.LastWrite, metav1.Time{}).Time
		t.Copy.Extra = shown.Extra
	}
	bucketID, err := c.AddCopyTarget(ctx, t, spec.BucketName)
	if err != nil {
		return err
	}

	baseline := c.findBaseline(ctx, bucketID)
	c.object.Status.Baseline = baseline
	if baseline.SourceTime != nil && baseline.TargetTime != nil {
		t.Copy.Baseline = task.Baseline{Source: baseline.SourceTime.Time, Target: baseline.TargetTime.Time}
	}
	return nil
}

// findBaseline returns the baseline of the latest comparison between the same buckets, or one without times.
func (c *copyIn) findBaseline(ctx context.Context, bucketID string) v1alpha1.CopyBaseline {
	var list v1alpha1.HoldfastCopyList
	// Without the list, the Job compares every object.
	_ = c.Client.List(ctx, &list, client.InNamespace(c.object.Namespace), client.UnsafeDisableDeepCopy)
	source := c.object.Spec.Source
	latest := v1alpha1.CopyBaseline{BucketID: bucketID}
	for _, other := range append(list.Items, *c.object) {
		found := other.Status.Baseline
		hasSameSource := other.Spec.Source.Endpoint == source.Endpoint && other.Spec.Source.Bucket == source.Bucket
		isLater := latest.SourceTime == nil || latest.SourceTime.Before(found.SourceTime)
		if hasSameSource && found.BucketID == bucketID && isLater {
			latest = *found.DeepCopy()
		}
	}
	return latest
}

func convertComparison(c *task.Comparison) v1alpha1.Comparison {
	if c == nil {
		return v1alpha1.Comparison{}
	}
	result := "Different"
	if c.IsEqual() {
		result = "Equal"
	}
	return v1alpha1.Comparison{
		Result: result,
		Same:   c.Same, Missing: c.Missing, Changed: c.Changed, Extra: c.Extra, Unreadable: c.Unreadable,
		LastWrite: timeOf(c.LastWrite), NotKept: msgfmt.Truncate(c.NotKept, maxProblemBytes),
	}
}
