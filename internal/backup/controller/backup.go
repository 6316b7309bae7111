package controller

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// queuePoll is the interval while another backup of the schedule runs.
	queuePoll = 3 * time.Second
	// sourcePatience is how long an unavailable source delays the others.
	sourcePatience       = time.Minute
	defaultSamplePercent = 5
)

// A backup is one reconcile of a HoldfastBackup, which passes through Running, Verifying and Pruning.
type backup struct {
	operation
	controller *Controller
	object     *v1alpha1.HoldfastBackup
	// of is the schedule that the backup belongs to.
	of *v1alpha1.HoldfastBackupSchedule
	// garage has the clusters of the task that is being prepared.
	garage []garageSource
}

func (c *Controller) startBackup(s *resource.Session, object *v1alpha1.HoldfastBackup) resource.Handler {
	b := &backup{
		operation: c.operation(s, v1alpha1.KindBackup, object, &object.Status.OperationStatus), controller: c, object: object,
	}
	return b.handler(task.Backup, b)
}

func (b *backup) summary() string {
	message := fmt.Sprintf("Run %s is complete and verified (%s).", b.Status.Run, describeTotal(b.Status.Total))
	if k2v := meta.FindStatusCondition(b.Status.Conditions, v1alpha1.ConditionK2VLeftOut); k2v != nil {
		message += " " + k2v.Message
	}
	return message
}

// isSuperseded is true for a scheduled backup, whose schedule reports the failure, and after a later verified backup.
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
	}
	if err != nil {
		return err
	}

	b.of = schedule
	switch b.Status.Phase { //nolint:exhaustive // the others are final, or those of a restore
	case v1alpha1.PhaseRunning:
		return b.backUp(ctx)
	case v1alpha1.PhaseVerifying:
		err := b.verify(ctx)
		return b.endIfStranded(err)
	case v1alpha1.PhasePruning:
		err := b.prune(ctx)
		return b.endIfStranded(err)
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
		b.finish(b.Status.Total.Items > 0)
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
		isSibling := other.Spec == b.object.Spec && other.UID != b.object.UID
		// A deleted backup still revokes the keys that this one will use.
		isGivenUp := other.DeletionTimestamp != nil && b.Clock.Since(other.DeletionTimestamp.Time) > sourcePatience
		isRunning := !isGivenUp && other.Status.StartedAt != nil && !other.Status.Phase.IsFinal()
		if isSibling && isRunning {
			return resource.Blocked(gateQueue.Closed("Waiting for HoldfastBackup " + other.Name)).After(queuePoll)
		}
	}

	b.Status.Phase = v1alpha1.PhaseRunning
	b.Status.StartedAt = b.now()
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
	if !b.hasJob() { // until a Job exists, the user can still correct the destination
		b.object.Status.Destination = b.of.Spec.Destination
	}
	result, err := b.run(ctx, b.job(task.Backup, b.addSources))
	if result == nil {
		return err
	}
	if refused := b.failIfRefused(result, b.of); refused {
		return nil
	}

	isPartial := len(result.Items) > 0 && !wasStopped(result)
	if isPartial || result.Failure == nil {
		unmatched := b.Unmatched(ctx, b.of.Spec.Sources, slices.Concat(result.Items, result.Missing))
		b.reportUnmatched(unmatched)
	}
	if b.isEmpty(result) { // as a verified run, it would silence the alerts
		result.Failure = &task.Failure{Reason: v1alpha1.ReasonNothingSelected, Message: "No stream or bucket was selected"}
	}

	b.recordFailure(result)
	// A Job that was stopped may have committed copies without reporting them.
	if len(result.Items) > 0 || wasStopped(result) {
		b.Status.Phase = v1alpha1.PhaseVerifying
	} else {
		b.Status.Phase = v1alpha1.PhasePruning
	}
	return nil
}

func (b *backup) expectsData() bool {
	return len(b.of.Spec.Sources.NATS)+len(b.of.Spec.Sources.Garage) > 0
}

func (b *backup) isEmpty(result *task.Result) bool {
	return result.Failure == nil && b.expectsData() && !slices.ContainsFunc(result.Items, task.Item.IsData)
}

func wasStopped(result *task.Result) bool {
	stopped := []task.Reason{task.Interrupted, v1alpha1.ReasonTimedOut}
	return result.Failure != nil && slices.Contains(stopped, result.Failure.Reason)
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

// addSources waits briefly for sources that are unavailable, and then goes on with the others.
func (b *backup) addSources(ctx context.Context, t *task.Task) error {
	if !b.isMoved() {
		t.Retention = jobs.Retention(b.of)
	}
	problems := b.issueCredentials(ctx, t)
	for _, err := range problems {
		if sources.IsPreparing(err) {
			return err
		}
		if err := resource.IgnoreProblem(err); err != nil {
			return err
		}
	}

	// Once the next backup is due, this one saves only the identities, and the next one waits for the data.
	awaitsData := b.expectsData() && !b.of.Status.NextScheduleTime.Before(b.now())
	if len(t.NATS)+len(t.Garage) == 0 && (t.Identities == nil || awaitsData) {
		b.Status.Job.WaitingSince = nil // the first source that returns is usually followed by the others
		if len(problems) > 0 {
			return problems[0]
		}
		return nothingSelected(b.of)
	}

	if err := b.awaitRemaining(t); err != nil {
		return err
	}
	b.recordOmissions(ctx, t)

	// Each Job writes a run of its own, so that an interrupted one cannot alter it.
	started := b.Clock.Now()
	b.Status.StartedAt = timeOf(started)
	t.Run = runName(started, b.Status.Job.Name)
	b.Status.Run = t.Run
	t.Writer = string(b.of.UID)
	t.Clusters = admittedClusters(owner.Site{Cluster: b.ClusterID, Via: b.of})
	return nil
}

// runName returns the name of the run that a Job writes. Retention and restores order runs by name, and a small backup
// takes less than a second, so the suffix starts with the milliseconds.
func runName(started time.Time, job string) string {
	milliseconds := started.Nanosecond() / int(time.Millisecond)
	return fmt.Sprintf("%s-%03x%s", started.UTC().Format("20060102T150405Z"), milliseconds, digest.Of(job)[:5])
}

// issueCredentials adds each source to the task, or to those that are unavailable.
func (b *backup) issueCredentials(ctx context.Context, t *task.Task) (problems []error) {
	b.garage = nil
	accounts, natsErr := b.Accounts(ctx, b.of.Spec.Sources.NATS)
	clusters, garageErr := b.Clusters(ctx, b.of.Spec.Sources.Garage)
	if err := cmp.Or(natsErr, garageErr); err != nil {
		return []error{err}
	}

	recordIfFailed := func(kind task.Kind, source string, err error) {
		if err != nil {
			all := task.Item{Kind: kind, Source: source, Name: task.Any}
			problems = append(problems, err)
			t.Unavailable = append(t.Unavailable, all.Failed("%v", err))
		}
	}

	for _, account := range accounts {
		err := account.Err
		if err == nil {
			err = b.addAccount(ctx, t, account)
		}
		recordIfFailed(task.Stream, account.Name.Name, err)
	}

	for i, cluster := range clusters {
		err := cluster.Err
		if err == nil {
			err = b.addBuckets(ctx, t, cluster, b.of.Spec.Sources.Garage[i])
		}
		recordIfFailed(task.Bucket, cluster.Name.Name, err)
	}
	if b.of.Spec.Sources.Identities {
		err := b.AddIdentities(ctx, t, b.of.Spec.Destination)
		recordIfFailed(task.Secrets, b.of.Namespace, err)
	}
	return problems
}

func (b *backup) addAccount(ctx context.Context, t *task.Task, account sources.Account) (err error) {
	source := task.NATS{Source: account.Name.Name, Select: account.Select}
	source.Connection, err = b.Login(ctx, account, nil)
	if err != nil {
		return err
	}
	source.Damaged, source.Suspected, err = b.DamagedReplicas(ctx, account)
	t.NATS = append(t.NATS, source)
	return err
}

func (b *backup) addBuckets(
	ctx context.Context, t *task.Task, cluster *sources.Cluster, source v1alpha1.GarageSource,
) error {
	buckets, err := cluster.Select(ctx, source, t.Destination)
	t.Unavailable = append(t.Unavailable, cluster.Unheld...)
	if err != nil {
		return err
	}
	issued, err := cluster.ScheduleKeys(ctx, b.of.UID, buckets)
	t.Garage = append(t.Garage, issued...)
	if err == nil {
		b.garage = append(b.garage, garageSource{Cluster: cluster, excludesK2V: source.ExcludeK2V})
	}
	return err
}

func (b *backup) verify(ctx context.Context) error {
	percent := int(cmp.Or(b.of.Spec.Verification.SamplePercent, defaultSamplePercent))
	result, err := b.run(ctx, b.job(task.Verify, func(ctx context.Context, t *task.Task) error {
		t.Unfinished = b.findUnfinished(ctx)
		t.Run = b.Status.Run
		t.SamplePercent = percent
		t.Resume = b.Status.Job.Interruptions > 0
		return nil
	}))
	if result == nil {
		return err
	}

	b.recordItems(result.Items)
	b.recordFailure(result)
	b.failIfOmitted()
	b.Status.Phase = v1alpha1.PhasePruning
	if b.hasFailure() {
		b.SetCondition(v1alpha1.ConditionVerified, false, b.Status.Failure.Reason, b.Status.Failure.Message)
		return nil
	}

	b.SetCondition(v1alpha1.ConditionVerified, true, v1alpha1.ReasonCompleted, fmt.Sprintf(
		"Everything new and %d%% of the rest was read back and compared.", percent))
	return nil
}

func (b *backup) prune(ctx context.Context) error {
	policy := jobs.Retention(b.of)
	secret := b.of.Spec.Retention.CredentialsSecretRef.Name
	if b.isMoved() { // the rules are those of the schedule's current destination, and another one keeps its runs
		policy = task.Retention{Writer: policy.Writer}
	}

	job := b.job(task.Prune, func(_ context.Context, t *task.Task) error {
		t.Run = b.Status.Run
		t.Retention = policy
		t.Clusters = admittedClusters(owner.Site{Cluster: b.ClusterID, Via: b.of})
		return nil
	})
	if secret != "" && policy.Prunes() {
		job.Destination.S3.CredentialsSecretRef.Name = secret
	}

	result, err := b.run(ctx, job)
	if secret != "" && resource.ReasonOf(err) == v1alpha1.ReasonDestinationNotReady { // it must not hold later backups
		result = &task.Result{Failure: &task.Failure{Reason: task.DestinationFailed, Message: err.Error()}}
	}
	if result == nil {
		return err
	}
	if len(result.Removed) > 0 {
		b.Emit("RunsPruned", "Removed expired copies from the runs %s", msgfmt.Names(result.Removed))
	}

	if copies := countCopies(result.Runs); copies > manyCopies {
		b.Events.Warning(b.of, nil, "TooManyCopies", string(task.Prune), fmt.Sprintf("The destination has %d copies of "+
			"changed streams and buckets, and every Job needs about 1 KiB of memory for each. Raise the memory in "+
			"spec.job.resources, and then set or shorten spec.retention", copies))
	}

	b.object.Status.Inventory = inventory(result, policy)
	b.Status.Runs = convertRuns(result.Runs, v1alpha1.MaxRuns)
	if result.Failure != nil {
		failure := describe(result.Failure)
		b.SetCondition(v1alpha1.ConditionPruned, false, failure.Reason, failure.Message)
	} else if kept := checkOtherRuns(b.of, policy, convertRuns(result.Runs, len(result.Runs))); kept.Blocks() {
		b.SetCondition(v1alpha1.ConditionPruned, false, v1alpha1.ReasonOtherRunsKept, wait.Describe(kept))
	} else {
		b.SetCondition(v1alpha1.ConditionPruned, true, v1alpha1.ReasonCompleted, describePruning(result, policy))
	}
	b.finish(b.Status.Total.Items > 0)
	return nil
}

// manyCopies is the size of a catalog that takes about half of a Job's default memory.
const manyCopies = 100_000

// countCopies leaves out the unchanged copies, which take almost no memory.
func countCopies(runs []task.Run) (copies int) {
	for _, run := range runs {
		copies += run.Items - run.Unchanged
	}
	return copies
}

// inventory converts the result of a prune. If a list is too long, it keeps what needs attention.
func inventory(result *task.Result, policy task.Retention) (found v1alpha1.Inventory) {
	copies := slices.Concat(result.Missing, result.Items)
	slices.SortStableFunc(copies, func(a, b task.Item) int { return cmp.Compare(a.Run, b.Run) })
	for _, item := range copies[:min(len(copies), v1alpha1.MaxCopies)] {
		item.Problem = ""
		found.Copies = append(found.Copies, v1alpha1.VerifiedCopy{
			Item: convertItem(item), StartedAt: timeOf(runOf(result.Runs, item.Run).Started), CheckedAt: timeOf(item.Checked),
		})
	}

	slices.SortStableFunc(result.Held, func(a, b task.Item) int { return cmp.Compare(a.Problem, b.Problem) })
	for _, item := range result.Held[:min(len(result.Held), v1alpha1.MaxItems)] {
		held := v1alpha1.HeldCopy{Item: convertItem(item), Reason: item.Problem}
		held.Problem = ""
		if held.Reason != retention.Locked {
			held.LossToken = policy.LossToken(item)
		}
		found.Held = append(found.Held, held)
	}
	return found
}

// describePruning returns the message of the Pruned condition after a success.
func describePruning(result *task.Result, policy task.Retention) string {
	message := fmt.Sprintf("Runs pruned: %d. Runs kept: %d. Expired copies in status.held: %d.",
		len(result.Removed), len(result.Runs), len(result.Held))
	if len(result.Held) > 0 && policy.Released != "" {
		message += fmt.Sprintf(" The value %.100q of %s has no effect on those.",
			policy.Released, v1alpha1.AnnotationAcceptCopyLoss)
	}
	if result.KeepsVersions {
		message += " The bucket is versioned, and keeps the pruned files. Only a lifecycle rule that expires noncurrent " +
			"versions (NoncurrentVersionExpiration) frees their space."
	}
	return message
}
