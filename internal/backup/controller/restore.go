package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// reportKeyBytes selects AES-256 for task.Task.ReportKey.
const reportKeyBytes = 32

// A restore is one reconcile of a HoldfastRestore, which passes through Inspecting and Running, and perhaps Blocked.
type restore struct {
	operation
	object *v1alpha1.HoldfastRestore
	// filled has the clusters in which the task that is being prepared writes whole buckets.
	filled []*sources.Cluster
	// uploads is what the earlier Jobs have reported about running uploads.
	uploads []task.Uploads
}

func (c *Controller) startRestore(s *resource.Session, object *v1alpha1.HoldfastRestore) resource.Handler {
	r := &restore{operation: c.operation(s, v1alpha1.KindRestore, object, &object.Status.OperationStatus), object: object}
	return r.handler(task.Restore, r)
}

func (r *restore) summary() string {
	if r.object.Spec.ListObjects != nil {
		return "Nothing was restored. status.listing lists the objects."
	}
	if r.object.Spec.DryRun {
		return "Nothing was restored. status.runs lists the runs, and status.items the contents of the selected one."
	}
	message := fmt.Sprintf("Run %s is restored (%s).", r.Status.Run, describeTotal(r.Status.Total))
	if restoresOnlyObjects(r.object.Spec) {
		format := "Objects restored from run %s: %d. Existing objects left as they were: %d."
		if len(r.object.Spec.Garage) == 0 {
			format = "Entries restored from run %s: %d. Existing entries left as they were: %d."
		}
		message = fmt.Sprintf(format, r.Status.Run, r.object.Status.Objects.Restored, r.object.Status.Objects.Kept)
	}
	message += r.describeUntil()
	if slices.ContainsFunc(r.Status.Items, func(item v1alpha1.Item) bool { return item.Run != r.Status.Run }) {
		message += " Some copies are from earlier runs: see status.items."
	}
	if slices.ContainsFunc(r.Status.Items, hasProblem(task.Bucket)) {
		message += " Some buckets lack a website, aliases or permissions that no manifest declares: see status.items."
	}
	return message
}

func hasProblem(kind task.Kind) func(v1alpha1.Item) bool {
	return func(item v1alpha1.Item) bool { return item.Kind == string(kind) && item.Problem != "" }
}

// warnOfEarlyEnds marks the restored streams that no copy brings up to spec.until. found is the inspection's result.
func (r *restore) warnOfEarlyEnds(restored []task.Item, found task.Result) []task.Item {
	until := r.object.Spec.Until
	for i, item := range restored {
		chosen := lists.FirstOrZero(found.Items, func(c task.Item) bool {
			return c.Kind == task.Stream && c.Kind == item.Kind && c.Source == item.Source && c.Name == item.Name
		})
		started := runOf(found.Runs, chosen.Run).Started
		if until != nil && chosen.Run != "" && len(chosen.Later) == 0 && started.Before(until.Time) {
			restored[i].Problem = "it ends with its copy in run " + chosen.Run + ", before the requested time"
		}
	}
	slices.SortStableFunc(restored, func(a, b task.Item) int { return cmp.Compare(b.Problem, a.Problem) })
	return restored // the status may cut off the last ones
}

// describeUntil says what a restore as of a time has brought back, and what it cannot.
func (r *restore) describeUntil() string {
	until := r.object.Spec.Until
	if until == nil {
		return ""
	}
	moment := until.UTC().Format(time.RFC3339)
	isLater := func(run v1alpha1.Run) bool {
		return run.Verified && run.StartedAt != nil && !run.StartedAt.Before(until)
	}
	if !slices.ContainsFunc(r.Status.Runs, isLater) {
		return " No backup is newer than " + moment + ", so the messages since the last backup are missing."
	}
	if slices.ContainsFunc(r.Status.Items, hasProblem(task.Stream)) {
		return " Some streams lack their messages up to " + moment + ": see status.items."
	}
	if restoresOnlyObjects(r.object.Spec) {
		return " Each has the last content from before " + moment + " that a backup has."
	}
	return " Streams also have their messages up to " + moment + ", except those that were both published and " +
		"removed between two backups. Messages that were deleted or acknowledged after that run are back."
}

// hasChangedNothing reports whether a restore has failed before any of its Jobs could write, or was refused by the
// first that could.
func (r *restore) hasChangedNothing() bool {
	const inspectionAndRestore = 2
	refusals := []string{v1alpha1.ReasonWouldOverwrite, v1alpha1.ReasonNoRoom, owner.ReasonOwnedByOtherCluster}
	job := r.Status.Job
	wasRefused := r.Status.Phase == v1alpha1.PhaseFailed && slices.Contains(refusals, r.Status.Failure.Reason) &&
		job.Serial == inspectionAndRestore && job.Interruptions == 0
	hasChosen := r.object.Status.ContentsSecretRef.Name != ""
	return r.object.Spec.DryRun || !hasChosen || wasRefused
}

// isSuperseded is true if the restore has changed nothing. Otherwise it looks for a later restore of the same targets
// that has completed.
func (r *restore) isSuperseded(ctx context.Context) bool {
	if r.hasChangedNothing() {
		return true
	}

	var list v1alpha1.HoldfastRestoreList
	// Without the list, the failure stays reported.
	_ = r.Client.List(ctx, &list, client.InNamespace(r.object.Namespace), client.UnsafeDisableDeepCopy)
	targets := func(spec v1alpha1.HoldfastRestoreSpec) string {
		return digest.Of([]any{spec.ScheduleName, spec.Path, spec.NATS, spec.Garage})
	}
	return slices.ContainsFunc(list.Items, func(other v1alpha1.HoldfastRestore) bool {
		hasSameTargets := targets(other.Spec) == targets(r.object.Spec)
		hasRestored := other.Status.Phase == v1alpha1.PhaseCompleted && !other.Spec.DryRun
		isLater := !other.Status.StartedAt.Before(r.Status.FinishedAt)
		return hasSameTargets && hasRestored && isLater
	})
}

func (r *restore) step(ctx context.Context) error {
	spec := r.object.Spec
	job := jobs.Spec{Template: spec.Job, Destination: spec.Destination, Folder: spec.Path}
	job.AsOf = ptr.Deref(spec.AsOf, metav1.Time{}).Time
	if spec.ScheduleName != "" && !r.hasJob() {
		schedule, err := r.schedule(ctx, spec.ScheduleName)
		if err != nil {
			return err
		}
		job.Destination = schedule.Spec.Destination
		job.Folder = folderOf(r.OwnerID, schedule)
		if digest.Of(spec.Job) == digest.Of(v1alpha1.JobTemplate{}) {
			job.Template = schedule.Spec.Job
		}
	}

	switch r.Status.Phase { //nolint:exhaustive // the others are final, or those of a backup
	case v1alpha1.PhaseRunning:
		return r.restore(ctx, job)
	case v1alpha1.PhaseBlocked:
		return r.awaitConsent()
	}
	return r.inspect(ctx, job)
}

func (r *restore) restore(ctx context.Context, job jobs.Spec) error {
	found, routes, err := r.contents(ctx)
	if apierrors.IsNotFound(err) { // the Secret was deleted, or the status was restored without it
		r.Status.Phase = v1alpha1.PhaseInspecting
		r.Status.Job = v1alpha1.JobStatus{Serial: r.Status.Job.Serial + 1}
		return nil
	}
	if err != nil {
		return err
	}

	r.uploads = found.Uploads
	job.Operation = task.Restore
	job.Complete = func(ctx context.Context, t *task.Task) error { return r.addTargets(ctx, t, routes) }
	before := r.Status.Job
	result, err := r.run(ctx, job)
	if result == nil {
		return err
	}

	settlements := settlementsOf(routes, result)
	isBlocked := result.Failure != nil && result.Failure.Reason == task.WouldOverwrite
	isContinued := !isBlocked && !wasStopped(result) && result.HasDeferred()
	if !isBlocked && !isContinued {
		err = r.restoreSettings(ctx, routes, result, found.Runs)
	}
	if err == nil {
		err = r.settle(ctx, before.Name, settlements)
	}
	if err != nil {
		return r.readResultAgain(ctx, before, err)
	}

	if isContinued {
		return r.continueAfterInspection(ctx, found, result, before)
	}
	if isBlocked {
		r.Status.Job.Interruptions = before.Interruptions // the next Job still resumes
		if result.Begun {
			r.Status.Job.Interruptions = max(before.Interruptions, 1)
		}

		r.block(result.Conflicts)
		return nil
	}
	if result.Failure == nil && len(found.Missing) > 0 {
		result.Failure = &task.Failure{Reason: task.RunNotFound, Message: task.Problems(found.Missing)}
	}

	r.recordObjects(result.ObjectResults)
	r.recordItems(r.warnOfEarlyEnds(r.warnOfWithheld(result.Items), found))
	r.recordFailure(result)
	r.finish(len(result.Items) > 0)
	return nil
}

// token depends on the UID, so that neither a manifest nor a copy of the object can carry an acknowledgement.
func (r *restore) token() string {
	return digest.Of([]any{r.object.UID, r.object.Status.Conflicts})[:tokenLength]
}

func (r *restore) consent() consent.Consent {
	return consent.Consent{On: r.object, Key: v1alpha1.AnnotationAcceptOverwrite, Token: r.token()}
}

// block adds the conflicts to those that are known, which makes an earlier acknowledgement invalid.
func (r *restore) block(conflicts []task.Item) {
	status := &r.object.Status
	if len(conflicts) == 0 || len(status.Conflicts)+len(conflicts) > v1alpha1.MaxConflicts {
		r.fail(v1alpha1.ReasonWouldOverwrite, "Too many targets have data. Restore a smaller selection.")
		return
	}
	status.Conflicts = withConflicts(status.Conflicts, convertItems(conflicts, len(conflicts)))
	status.Phase = v1alpha1.PhaseBlocked
	status.OverwriteToken = r.token()
}

func (r *restore) awaitConsent() error {
	var names, causes []string
	asked := r.consent()
	for _, item := range r.object.Status.Conflicts {
		if item.Problem != "" {
			causes = append(causes, item.Kind+" "+item.Name+": "+item.Problem)
		}
		if item.Effect != "" {
			continue
		}
		names = append(names, strings.ToLower(item.Kind)+" "+item.Name)
		asked.Loss = append(asked.Loss, lossOf(r.object.Spec, item))
	}
	if len(names) > 0 {
		causes = slices.Insert(causes, 0, "The restore would overwrite data in "+msgfmt.Names(names))
	}

	r.object.Status.OverwriteToken = asked.Token
	if !asked.Given() {
		return resource.Blocked(gateOverwrite.Closed(msgfmt.Clauses(causes)).With(
			r.Deletion("To keep the data, delete this restore. Restore under another name, or only the missing objects"),
			asked.Remedy("Otherwise, acknowledge status.conflicts")))
	}

	r.Events.Discard(r.object, nil, "the overwrite was acknowledged", asked.Loss)
	r.Status.Phase = v1alpha1.PhaseRunning
	return nil
}
