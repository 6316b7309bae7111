package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// maxInterruptions is the number of interrupted Jobs in a row at which an operation fails.
	maxInterruptions = 3
	// maxFailureBytes and maxProblemBytes bound the texts that a status takes from a Job's log.
	maxFailureBytes = 1500
	maxProblemBytes = 512
	// tokenLength is the number of characters in status.overwriteToken.
	tokenLength = 12
)

// An operation is what backups and restores share: a sequence of Jobs that ends in a final phase.
type operation struct{ jobs.Runner }

func (c *Controller) operation(
	s *resource.Session, kind string, object client.Object, status *v1alpha1.OperationStatus,
) operation {
	access := sources.Access{Session: s, Pool: c.pool, Owner: object, Kind: kind, Status: status}
	access.Preparation = c.preparations.Resume()
	return operation{jobs.Runner{Access: access, Agent: c.Agent}}
}

// A procedure is what differs between a backup and a restore.
type procedure interface {
	// step is called until it returns an error or the phase is final.
	step(ctx context.Context) error
	// summary describes a completed operation.
	summary() string
	// isSuperseded reports whether the failure of this object no longer needs the user.
	isSuperseded(ctx context.Context) bool
}

func (o *operation) handler(name task.Operation, p procedure) resource.Handler {
	return resource.Handler{
		Sync: func(ctx context.Context) error {
			if err := o.advance(ctx, p.step); err != nil {
				return err
			}
			return o.conclude(ctx, p)
		},
		Finalize: func(ctx context.Context) error { return o.Cleanup(ctx, jobs.AllJobs) },
		Report: func(problem *resource.Problem) {
			if problem == nil {
				return
			}
			problem.Wait.Operation = wait.Operation{Name: string(name), Step: o.Status.Step()}
			progress := o.Status.Progress
			if o.hasJob() {
				problem.Wait.Operation.Done = int(progress.Done)
				problem.Wait.Operation.Total = int(progress.Total)
			}
		},
	}
}

// outcome describes a failed or partial operation.
func outcome(status *v1alpha1.OperationStatus) string {
	if status.Phase == v1alpha1.PhasePartial {
		return "The result is partial. " + status.Failure.Message
	}
	return status.Failure.Message
}

// conclude reports a final phase.
func (o *operation) conclude(ctx context.Context, p procedure) error {
	failure := o.Status.Failure
	if o.Status.Phase == v1alpha1.PhaseCompleted {
		o.SetCondition(v1alpha1.ConditionReady, true, v1alpha1.ReasonCompleted, p.summary())
		return nil
	}

	next := advice[failure.Reason]
	switch o.Kind {
	case v1alpha1.KindCopy:
		next = cmp.Or(copyAdvice[failure.Reason], next)
	case v1alpha1.KindRestore:
		next = cmp.Or(restoreAdvice[failure.Reason], next)
	}

	failed := gateSucceeded.Closed(outcome(o.Status)).With(wait.Do(next))
	if failure.Reason == v1alpha1.ReasonSkipped || p.isSuperseded(ctx) {
		o.SetCondition(v1alpha1.ConditionReady, false, failure.Reason, wait.Describe(failed))
		return nil
	}

	problem := resource.Blocked(failed.With(o.Deletion("Create another " + o.Kind + ", or delete this one")))
	problem.Reason = failure.Reason
	return problem.After(o.RetryPeriod)
}

// advance calls step, with a cleanup before and a status write after each call, until the operation waits or ends.
func (o *operation) advance(ctx context.Context, step func(context.Context) error) error {
	if o.Status.Phase == "" { // a status without this condition would look healthy when the journal is saved
		o.Status.Phase = v1alpha1.PhasePending
		o.SetCondition(v1alpha1.ConditionReady, false, v1alpha1.ReasonJobPending, "Preparing the first Job.")
	}
	if o.abortIfForbidden(ctx) { // the loop saves the phase before the next reconcile deletes the Job
		o.RequeueAfter(0)
		return nil
	}

	for {
		unrevoked := o.Cleanup(ctx, jobs.RecordedJobs) // an unreachable source must not delay the verification
		markErr := o.markAsRun(ctx)
		if err := cmp.Or(resource.IgnoreProblem(unrevoked), markErr); err != nil {
			return err
		}
		if o.Status.Phase.IsFinal() {
			if unrevoked != nil {
				return unrevoked
			}
			return o.RemoveFinalizer(ctx)
		}

		if err := o.AddFinalizer(ctx); err != nil {
			return err
		}
		if err := step(ctx); err != nil {
			return err
		}
		if o.Status.Phase.IsFinal() { // the reconciler saves the phase together with its conditions
			o.RequeueAfter(0)
			return nil
		}
		if err := o.SaveStatus(ctx); err != nil {
			return err
		}
	}
}

// abortIfForbidden fails an operation that has lost a grant, or that is a copy of one that ran. The revocation depends
// on neither the Job, its Secrets nor a status write, all of which the namespace's users can obstruct.
func (o *operation) abortIfForbidden(ctx context.Context) bool {
	if o.Status.Phase.IsFinal() {
		return false
	}
	uid, hasRun := o.Owner.GetAnnotations()[v1alpha1.AnnotationRanAs]
	withdrawn := o.Recheck(ctx)
	switch {
	case withdrawn != nil:
		o.fail(v1alpha1.ReasonReferenceNotPermitted, "%v", withdrawn)
	case hasRun && uid != string(o.Owner.GetUID()):
		o.fail(v1alpha1.ReasonSkipped, "This is a copy of an object that has run. To run it again, create it without "+
			"the annotation %s.", v1alpha1.AnnotationRanAs)
	default:
		return false
	}

	if o.Kind == v1alpha1.KindBackup {
		o.Status.Run = ""
	}
	o.Status.Job = v1alpha1.JobStatus{Serial: o.Status.Job.Serial + 1}
	_ = o.Revoke(ctx, sources.ExceptNone) // what remains in the journal is retried and reported by the next reconcile
	return true
}

// markAsRun records outside the status that a Job has ended. Restoring the namespace brings back old objects without
// their status: as backups they would displace good runs, and as restores they would write old data.
func (o *operation) markAsRun(ctx context.Context) error {
	if _, marked := o.Owner.GetAnnotations()[v1alpha1.AnnotationRanAs]; marked || o.Status.Job.Serial == 0 {
		return nil
	}
	return apply.Edit(ctx, o.Client, o.Owner, func(next client.Object) {
		annotations := map[string]string{v1alpha1.AnnotationRanAs: string(next.GetUID())}
		maps.Copy(annotations, next.GetAnnotations())
		next.SetAnnotations(annotations)
	})
}

// run is like Runner.Run. It returns a nil result if the Job was interrupted and another one should follow.
func (o *operation) run(ctx context.Context, spec jobs.Spec) (*task.Result, error) {
	o.Timeout = jobs.Timeout(spec.Template)
	result, err := o.Run(ctx, spec)
	if err != nil {
		return nil, err
	}

	state := &o.Status.Job
	wasInterrupted := result.Failure != nil && result.Failure.Reason == task.Interrupted
	if wasInterrupted && state.Interruptions+1 < maxInterruptions {
		state.Interruptions++
		o.Events.Warning(o.Owner, nil, v1alpha1.ReasonInterrupted, string(spec.Operation),
			describe(result.Failure).Message+" Starting another Job.")
		return nil, nil //nolint:nilnil // documented above
	}
	state.Interruptions = 0
	return &result, nil
}

// readResultAgain makes the next reconcile read the result of a Job that has ended once more. It returns the cause.
func (o *operation) readResultAgain(ctx context.Context, job v1alpha1.JobStatus, cause error) error {
	o.Status.Job = job
	o.RevokeUntilSettled(ctx)
	return cause
}

// awaitRemaining delays a Job for a while if some of its sources or targets are unavailable.
func (o *operation) awaitRemaining(t *task.Task) error {
	if len(t.Unavailable) == 0 {
		return nil
	}
	state := &o.Status.Job
	state.WaitingSince = cmp.Or(state.WaitingSince, o.now())
	if o.Clock.Since(state.WaitingSince.Time) < sourcePatience {
		return resource.Blocked(gateOtherSources.Closed(task.Problems(t.Unavailable)).
			With(wait.Do("Otherwise the Job starts without them"))).After(queuePoll)
	}
	return nil
}

// hasJob reports whether the current Job has been created.
func (o *operation) hasJob() bool { return o.Status.Job.UID != "" }

// hasFailure reports whether a failure is recorded, even if the operation has not ended.
func (o *operation) hasFailure() bool { return o.Status.Failure.Reason != "" }

func (o *operation) now() *metav1.Time { return timeOf(o.Clock.Now()) }

// finish sets the final phase, according to status.failure. hasData is true if something was verified or restored.
func (o *operation) finish(hasData bool) {
	o.Status.FinishedAt = o.now()
	switch {
	case !o.hasFailure():
		o.Status.Phase = v1alpha1.PhaseCompleted
	case hasData:
		o.Status.Phase = v1alpha1.PhasePartial
	default:
		o.Status.Phase = v1alpha1.PhaseFailed
	}
}

// recordFailure adds what a Job has failed to do. The first failure is the operation's.
func (o *operation) recordFailure(result *task.Result) {
	if result.Failure != nil && !o.hasFailure() {
		o.Status.Failure = describe(result.Failure)
	}
	for _, item := range convertItems(result.Missing, v1alpha1.MaxItems) {
		if len(o.Status.Missing) < v1alpha1.MaxItems && !slices.Contains(o.Status.Missing, item) {
			o.Status.Missing = append(o.Status.Missing, item)
		}
	}
}

func (o *operation) fail(reason, format string, args ...any) {
	message := msgfmt.Truncate(fmt.Sprintf(format, args...), maxFailureBytes)
	o.Status.Failure = v1alpha1.Failure{Reason: reason, Message: message}
	o.finish(false /* hasData */)
}

// schedule reads the named schedule.
func (o *operation) schedule(ctx context.Context, name string) (*v1alpha1.HoldfastBackupSchedule, error) {
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	err := o.Client.Get(ctx, client.ObjectKey{Namespace: o.Owner.GetNamespace(), Name: name}, schedule)
	if apierrors.IsNotFound(err) {
		err = resource.Blocked(gateSchedule.Closedf("HoldfastBackupSchedule %s does not exist", name).
			With(o.Deletion("Create the schedule, or delete this " + o.Kind)))
	}
	return schedule, err
}

// describe converts an agent's failure. Users of the namespace can write a log, so its contents are bounded.
func describe(failure *task.Failure) v1alpha1.Failure {
	reason := string(failure.Reason)
	if advice[reason] == "" {
		reason = v1alpha1.ReasonJobFailed
	}
	message := strings.TrimSuffix(msgfmt.Truncate(redact.Text(failure.Message), maxFailureBytes), ".")
	return v1alpha1.Failure{Reason: reason, Message: message + "."}
}

// recordItems summarizes the items in the status.
func (o *operation) recordItems(items []task.Item) {
	total := v1alpha1.Totals{Items: int64(len(items))}
	for _, item := range items {
		total.Entries = max(total.Entries+item.Entries, 0)
		total.Bytes = max(total.Bytes+item.Bytes, 0)
	}
	o.Status.Total = total
	o.Status.Items = convertItems(items, v1alpha1.MaxItems)
}

func convertItems(items []task.Item, limit int) []v1alpha1.Item {
	return lists.Map(items[:min(len(items), limit)], convertItem)
}

func convertItem(item task.Item) v1alpha1.Item {
	return v1alpha1.Item{
		Kind: string(item.Kind), Source: item.Source, Name: item.Name, Entries: item.Entries, Bytes: item.Bytes,
		Run: item.Run, Lacks: item.Lacks, LacksConsumers: item.LacksConsumers,
		Found: item.Found, Effect: string(item.Effect),
		Problem: msgfmt.Truncate(redact.Text(item.Problem), maxProblemBytes),
	}
}

// timeOf returns nil for the zero time.
func timeOf(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return new(metav1.NewTime(t).Rfc3339Copy())
}

// convertRuns returns the newest runs, up to the limit, in the form of the status.
func convertRuns(runs []task.Run, limit int) (converted []v1alpha1.Run) {
	for _, run := range runs[max(len(runs)-limit, 0):] {
		converted = append(converted, v1alpha1.Run{
			Name: run.Name, StartedAt: timeOf(run.Started), Verified: run.Verified, Partial: run.Partial,
			ScheduleUID: run.Writer,
			Totals:      v1alpha1.Totals{Items: int64(run.Items), Entries: run.Entries, Bytes: run.Bytes},
		})
	}
	return converted
}

func describeTotal(total v1alpha1.Totals) string {
	return fmt.Sprintf("streams and buckets: %d, messages and objects: %d", total.Items, total.Entries)
}
