package controller

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// queuePoll is the interval while another backup of the schedule runs.
const queuePoll = 3 * time.Second

// A backup is one reconcile of a HoldfastBackup, which passes through Running, Verifying and Pruning.
type backup struct {
	operation
	controller *Controller
	object     *v1alpha1.HoldfastBackup
	// of is the schedule.
	of *v1alpha1.HoldfastBackupSchedule
}

func (c *Controller) startBackup(s *resource.Session, object *v1alpha1.HoldfastBackup) resource.Handler {
	b := &backup{
		operation: c.operation(s, v1alpha1.KindBackup, object, &object.Status.OperationStatus), controller: c, object: object,
	}
	return b.handler(task.Backup, b)
}

func (b *backup) summary() string {
	return fmt.Sprintf("Run %s is complete and verified (%s).", b.Status.Run, describeTotal(b.Status.Total))
}

// isSuperseded leaves the failure of a scheduled backup to its schedule.
func (b *backup) isSuperseded(ctx context.Context) bool {
	schedule, _ := b.schedule(ctx, b.object.Spec.ScheduleName) // a missing one has verified nothing
	return b.object.Labels[v1alpha1.LabelSchedule] != "" ||
		b.Status.StartedAt.Before(schedule.Status.LastVerified.StartedAt)
}

// folderOf returns a schedule's folder at the destination, which survives a recreation of the schedule.
func folderOf(id owner.ID, schedule client.Object) string {
	return path.Join(id.String(), schedule.GetNamespace(), schedule.GetName())
}

func (b *backup) step(ctx context.Context) error {
	schedule, err := b.schedule(ctx, b.object.Spec.ScheduleName)
	if resource.ReasonOf(err) != "" && b.Status.Phase != v1alpha1.PhasePending {
		b.abandon(v1alpha1.ReasonScheduleNotFound, "The schedule was deleted during the backup.")
		return nil
	} else if err != nil {
		return err
	}
	b.of = schedule
	switch b.Status.Phase { //nolint:exhaustive // the others are final, or those of a restore
	case v1alpha1.PhaseRunning:
		return b.backUp(ctx)
	case v1alpha1.PhaseVerifying:
		return b.endIfStranded(b.verify(ctx))
	case v1alpha1.PhasePruning:
		return b.endIfStranded(b.prune(ctx))
	}
	return b.begin(ctx)
}

// endIfStranded ends a backup whose destination has been replaced in the schedule and lacks its Secret or PVC. Such a
// backup would otherwise wait indefinitely and block later backups. Any other error is returned unchanged.
func (b *backup) endIfStranded(err error) error {
	if resource.ReasonOf(err) != v1alpha1.ReasonDestinationNotReady || !b.isMoved() {
		return err
	}
	b.abandon(v1alpha1.ReasonDestinationFailed, "The destination was replaced before the run was verified. Back up again.")
	return nil
}

// abandon gives up the current Job and ends the backup. It fails unless only the pruning was left.
func (b *backup) abandon(reason, message string) {
	b.Status.Job = v1alpha1.JobStatus{Serial: b.Status.Job.Serial + 1}
	if b.Status.Phase == v1alpha1.PhasePruning { // the outcome is known
		b.finish()
	} else {
		b.fail(reason, "%s", message)
	}
}

// isMoved reports whether the schedule's destination is no longer that of this backup.
func (b *backup) isMoved() bool { return b.of.Spec.Destination != b.object.Status.Destination }

// begin starts the backup unless another one of the schedule runs.
func (b *backup) begin(ctx context.Context) error {
	// Restoring the namespace brings back old objects without their status. Running them would displace good runs.
	if uid, scheduled := b.object.Annotations[v1alpha1.AnnotationScheduleUID]; scheduled && uid != string(b.of.UID) {
		b.fail(v1alpha1.ReasonSkipped, "An earlier schedule of this name created this object, so it does not run again.")
		return nil
	}
	b.controller.starting.Lock()
	defer b.controller.starting.Unlock()
	var list v1alpha1.HoldfastBackupList
	if err := b.Live.List(ctx, &list, client.InNamespace(b.object.Namespace)); err != nil {
		return err
	}
	for _, other := range list.Items {
		if other.Spec == b.object.Spec && other.UID != b.object.UID && other.DeletionTimestamp == nil &&
			other.Status.StartedAt != nil && !other.Status.Phase.IsFinal() {
			return resource.Blocked(gateQueue.Closed("Waiting for HoldfastBackup " + other.Name)).After(queuePoll)
		}
	}
	b.Status.Phase, b.Status.StartedAt = v1alpha1.PhaseRunning, b.now()
	b.object.Status.Path = folderOf(b.OwnerID, b.of)
	return b.SaveStatus(ctx)
}

func (b *backup) job(operation task.Operation, complete func(context.Context, *task.Task) error) jobs.Spec {
	return jobs.Spec{
		Operation: operation, Template: b.of.Spec.Job, Complete: complete,
		Destination: b.object.Status.Destination, Folder: b.object.Status.Path,
	}
}

func (b *backup) backUp(ctx context.Context) error {
	if b.Status.Job.UID == "" { // until a Job exists, the user can still correct the destination
		b.object.Status.Destination = b.of.Spec.Destination
	}
	result, err := b.run(ctx, b.job(task.Backup, b.addSources))
	if result == nil {
		return err
	}
	if result.Failure == nil {
		b.reportUnmatched(b.Unmatched(ctx, b.of.Spec.Sources, result.Items))
	}
	if result.Failure == nil && len(result.Items) == 0 { // as a verified run, it would silence the alerts
		result.Failure = &task.Failure{Reason: v1alpha1.ReasonNothingSelected, Message: "No stream or bucket was selected"}
	}
	b.Status.Phase = v1alpha1.PhaseVerifying
	if b.recordItems(result.Items); result.Failure != nil {
		// Pruning removes what the failed run left, which may have filled the destination.
		b.Status.Failure, b.Status.Phase, b.Status.Run = describe(result.Failure), v1alpha1.PhasePruning, ""
	}
	return nil
}

// reportUnmatched only warns. Failing would let one deleted stream stop the backups of all others.
func (b *backup) reportUnmatched(fields []string) {
	if len(fields) == 0 {
		b.SetCondition(v1alpha1.ConditionSourcesMatched, true, v1alpha1.ReasonAllMatched,
			"Every source and include pattern has selected a stream or bucket.")
		return
	}
	b.SetCondition(v1alpha1.ConditionSourcesMatched, false, v1alpha1.ReasonNothingSelected, fmt.Sprintf(
		"The backup has nothing that matches %s. Correct or remove that in the schedule.", msgfmt.Names(fields)))
}

// addSources resolves every source before it issues any credential.
func (b *backup) addSources(ctx context.Context, t *task.Task) error {
	accounts, err := b.Accounts(ctx, b.of.Spec.Sources.NATS)
	if err != nil {
		return err
	}
	clusters, err := b.Clusters(ctx, b.of.Spec.Sources.Garage)
	if err != nil {
		return err
	}
	for _, account := range accounts {
		connection, err := b.Login(ctx, account, nil)
		if err != nil {
			return err
		}
		t.NATS = append(t.NATS, task.NATS{Source: account.Name.Name, Connection: connection, Select: account.Select})
	}
	for i, cluster := range clusters {
		if err := addBuckets(ctx, t, cluster, b.of.Spec.Sources.Garage[i]); err != nil {
			return err
		}
	}
	if len(t.NATS)+len(t.Garage) == 0 {
		return nothingSelected(b.of)
	}
	b.WarnOfSettings(sources.FitSettings(t))
	// Each Job writes a run of its own, so that an interrupted one cannot alter it.
	b.Status.StartedAt = b.now()
	t.Run = b.Status.StartedAt.UTC().Format("20060102T150405Z") + "-" + digest.Of(b.Status.Job.Name)[:8]
	b.Status.Run, t.Writer = t.Run, string(b.of.UID)
	return nil
}

func addBuckets(ctx context.Context, t *task.Task, cluster *sources.Cluster, source v1alpha1.GarageSource) error {
	buckets, err := cluster.Select(ctx, source, t.Destination)
	if len(buckets) == 0 {
		return err
	}
	key, err := cluster.Key(ctx, buckets, false)
	t.Garage = append(t.Garage, task.Garage{Source: cluster.Name.Name, S3: key, Buckets: sources.Targets(buckets)})
	return err
}

func (b *backup) verify(ctx context.Context) error {
	percent := int(cmp.Or(b.of.Spec.Verification.SamplePercent, 100))
	result, err := b.run(ctx, b.job(task.Verify, func(_ context.Context, t *task.Task) error {
		t.Run, t.SamplePercent = b.Status.Run, percent
		return nil
	}))
	if result == nil {
		return err
	}
	if b.Status.Phase = v1alpha1.PhasePruning; result.Failure != nil {
		b.Status.Failure = describe(result.Failure)
		b.SetCondition(v1alpha1.ConditionVerified, false, b.Status.Failure.Reason, b.Status.Failure.Message)
		return nil
	}
	b.SetCondition(v1alpha1.ConditionVerified, true, v1alpha1.ReasonCompleted, fmt.Sprintf(
		"Every stream was restored and compared, and %d%% of the objects were read back and compared by hash.", percent))
	return nil
}

func (b *backup) prune(ctx context.Context) error {
	policy := jobs.Retention(b.of)
	if b.isMoved() { // the rules are those of the schedule's current destination, and another one keeps its runs
		policy = task.Retention{Writer: policy.Writer}
	}
	result, err := b.run(ctx, b.job(task.Prune, func(_ context.Context, t *task.Task) error {
		t.Retention = policy
		return nil
	}))
	if result == nil {
		return err
	}
	if len(result.Removed) > 0 {
		b.Emit("RunsPruned", "Removed the runs %s", msgfmt.Names(result.Removed))
	}
	if b.Status.Runs = convertRuns(result.Runs, v1alpha1.MaxRuns); result.Failure != nil {
		failure := describe(result.Failure)
		b.SetCondition(v1alpha1.ConditionPruned, false, failure.Reason, failure.Message)
	} else if kept := checkOtherRuns(b.of, policy, convertRuns(result.Runs, len(result.Runs))); kept.Blocks() {
		b.SetCondition(v1alpha1.ConditionPruned, false, v1alpha1.ReasonOtherRunsKept, wait.Describe(kept))
	} else {
		b.SetCondition(v1alpha1.ConditionPruned, true, v1alpha1.ReasonCompleted,
			fmt.Sprintf("Runs removed: %d. Runs kept: %d.", len(result.Removed), len(result.Runs)))
	}
	b.finish()
	return nil
}
