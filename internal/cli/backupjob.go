package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// strictly refuses a field that the installed CRD lacks. Without its selection, a restore would take the whole bucket.
const strictly = client.FieldValidation(metav1.FieldValidationStrict)

// A backupJob is a HoldfastBackup or a HoldfastRestore that a command creates and follows.
type backupJob struct {
	kind   string
	object client.Object
	// status points into object.
	status *v1alpha1.OperationStatus
	// unblock, if set, is called while the object is stalled. It reports whether it has dealt with the cause.
	unblock func(context.Context) (bool, error)
	wait    bool
	timeout time.Duration
}

func (j *backupJob) addFlags(command *cobra.Command) {
	command.Flags().BoolVar(&j.wait, "wait", true, "Follow the operation until it ends")
	command.Flags().DurationVar(&j.timeout, "timeout", 0,
		"Stop following after this time and exit with 3; the operation continues")
}

// submit creates the object, follows it and prints the result.
func (a *app) submit(ctx context.Context, s *kube.Session, job backupJob) error {
	if a.output != defaultFormat {
		a.printer = view.New(a.ErrOut) // standard output gets only the final object
	}
	if err := s.Create(ctx, job.object, strictly); err != nil {
		return err
	}

	a.printer.Heading(fmt.Sprintf("Created %s %s/%s. It continues if this command exits.",
		job.kind, job.object.GetNamespace(), job.object.GetName()))
	var err error
	if job.wait {
		err = a.followJob(ctx, s, job, a.printer)
	}

	job.printResult(a.printer)
	if a.output == defaultFormat {
		return err
	}

	job.object.SetManagedFields(nil)
	job.object.GetObjectKind().SetGroupVersionKind(v1alpha1.GroupVersion.WithKind(job.kind))
	encodeErr := a.encode(job.object)
	return cmp.Or(err, encodeErr)
}

func (j *backupJob) printResult(p *view.Printer) {
	restore, isRestore := j.object.(*v1alpha1.HoldfastRestore)
	if j.status.Phase == v1alpha1.PhaseCompleted {
		p.Field(view.Green, "Done", backups.Ready(j.status).Message)
		if isRestore && !restore.Spec.DryRun {
			backups.PrintRenames(p, restore.Spec)
			backups.PrintSearchHint(p, restore)
		}
	}
	if j.status.Phase == v1alpha1.PhaseCompleted || j.status.Phase == v1alpha1.PhasePartial {
		pruned := meta.FindStatusCondition(j.status.Conditions, v1alpha1.ConditionPruned)
		if pruned != nil && pruned.Status == metav1.ConditionFalse {
			p.Field(view.Yellow, "Warning", pruned.Message)
		}
		p.Line("")
		backups.PrintItems(p, j.status.Items, j.status.Total.Items)
	}
	backups.PrintProblems(p, "Missing", j.status.Missing)
	if isRestore {
		backups.PrintFailedObjects(p, restore.Status.Objects)
	}
}

// followJob prints the progress until the object is Completed. It returns an error if it fails or needs the user.
func (a *app) followJob(ctx context.Context, s *kube.Session, job backupJob, p *view.Printer) error {
	var outage changeFilter
	var progress backups.ProgressLog
	start := time.Now()
	return utilwait.PollUntilContextCancel(ctx, pollInterval/2, false, func(ctx context.Context) (bool, error) {
		if err := s.Get(ctx, client.ObjectKeyFromObject(job.object), job.object); err != nil {
			return false, a.tolerate(err, &outage)
		}

		switch {
		case job.status.Phase == v1alpha1.PhaseCompleted:
			return true, nil
		case job.status.Phase.IsFinal():
			a.exitCode = ExitNo
			return false, backups.Failure(job.status)
		case wait.NeedsUser(job.status.Waits):
			return false, a.tryUnblock(ctx, job)
		case job.timeout > 0 && time.Since(start) > job.timeout:
			a.exitCode = ExitUnknown
			return false, fmt.Errorf("the operation has not ended after %s, and continues", job.timeout)
		}
		progress.Print(p, job.status, time.Now())
		return false, nil
	})
}

// tryUnblock returns nil if the command can go on following a stalled object.
func (a *app) tryUnblock(ctx context.Context, j backupJob) error {
	if j.unblock != nil {
		handled, err := j.unblock(ctx)
		if err != nil {
			return err
		}
		if handled {
			return nil
		}
	}

	a.exitCode = ExitNo
	blocked := fmt.Errorf("%s %s is blocked by %s: %s", j.kind, j.object.GetName(),
		wait.Reason(j.status.Waits), wait.Message(j.status.Waits))
	if restore, isRestore := j.object.(*v1alpha1.HoldfastRestore); isRestore && restore.Spec.DryRun {
		return blocked // it changes nothing, and a listing withdraws it
	}
	return fmt.Errorf("%w The %s is not cancelled: it continues by itself once the cause is fixed. If you start "+
		"another instead, first cancel this one: %s", blocked, j.kind, wait.Quote(wait.Kubectl("delete", j.object)))
}
