package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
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
	if slices.ContainsFunc(r.Status.Items, func(item v1alpha1.Item) bool { return item.Problem != "" }) {
		message += " Some buckets lack a website, aliases or permissions that no manifest declares: see status.items."
	}
	return message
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

// inspect selects the run, and keeps its contents in a Secret, because they can be too large for the status.
func (r *restore) inspect(ctx context.Context, job jobs.Spec) (err error) {
	r.Status.Phase = v1alpha1.PhaseInspecting
	r.Status.StartedAt = cmp.Or(r.Status.StartedAt, r.now())
	spec := r.object.Spec
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	if spec.ScheduleName != "" {
		schedule, err = r.schedule(ctx, spec.ScheduleName)
		if err != nil {
			return err
		}
	}

	job.Operation = task.Inspect
	job.Complete = func(_ context.Context, t *task.Task) error {
		t.Run = spec.Run
		t.Moment = ptr.Deref(spec.Until, metav1.Time{}).Time
		if t.Moment.IsZero() { // otherwise the time fixes the choice, and later runs are needed
			t.Until = r.Status.Run
		}
		t.Choice = task.Choice(spec.Copies)
		t.Writer = string(schedule.UID)
		t.Search = searchOf(spec.ListObjects)
		t.Wanted = wantedBy(spec)
		switch {
		case spec.ScheduleName != "": // a path, unlike a schedule's name, says whose backups the user wants
			t.Clusters = admittedClusters(owner.Site{Cluster: r.ClusterID, Via: schedule})
		case spec.Path == "":
			t.Operation = task.List
		case spec.DryRun && t.Search == nil:
			t.ReportKey = make([]byte, reportKeyBytes)
			_, _ = rand.Read(t.ReportKey) // it never fails
		}
		return nil
	}

	before := r.Status.DeepCopy()
	result, err := r.run(ctx, job)
	if result == nil {
		return err
	}
	if refused := r.failIfRefused(result, schedule); refused {
		return nil
	}

	for i, item := range result.Items { // the later phases then no longer depend on the schedule's sources
		result.Items[i].Namespace = sources.NamespaceOf(item, schedule.Spec.Sources)
	}
	r.Status.Phase = v1alpha1.PhaseRunning
	r.object.Status.Listing = convertListing(result.Listing)
	result.Listing = task.Listing{}
	r.choose(result)
	if r.Status.Phase != v1alpha1.PhaseFailed {
		err = r.keep(ctx, before.Job.Name, result)
	}
	if err != nil {
		*r.Status = *before // the next reconcile reads the result again
	}
	return err
}

// keep stores the result of the Job that has inspected the destination.
func (r *restore) keep(ctx context.Context, job string, result *task.Result) error {
	if result.Sealed != nil {
		if err := r.Unseal(ctx, job, result); err != nil {
			return fmt.Errorf("reading the identities: %w", err)
		}
	}
	r.object.Status.Folders = nil
	for _, folder := range result.Folders[:min(len(result.Folders), v1alpha1.MaxItems)] {
		r.object.Status.Folders = append(r.object.Status.Folders, fmt.Sprintf("%.256s", folder))
	}

	encoded, err := task.Encode(*result)
	if err != nil {
		return err
	}
	r.object.Status.ContentsSecretRef.Name = r.Name("run")
	return r.Store(ctx, r.Metadata(r.Name("run"), task.Inspect), encoded)
}

// choose records the selected copies. It finishes the restore if it cannot or need not continue.
func (r *restore) choose(found *task.Result) {
	spec := r.object.Spec
	if !spec.DryRun { // the plugin restores identities, with the user's own permissions
		isIdentities := func(item task.Item) bool { return item.Kind == task.Secrets }
		found.Items = slices.DeleteFunc(found.Items, isIdentities)
		found.Missing = slices.DeleteFunc(found.Missing, isIdentities)
	}

	r.Status.Runs = convertRuns(found.Runs, v1alpha1.MaxRuns)
	found.Missing = selectedAmong(spec, found.Missing)
	r.recordItems(found.Items)
	r.recordFailure(found)
	_, selected, invalid := planRestore(spec, r.object.Namespace, found.Items)
	doubted := lists.Filter(selected, func(item task.Item) bool { return item.Problem != "" })
	switch {
	case found.Failure != nil:
		r.finish(false /* hasData */)
	case spec.DryRun:
		r.Status.Run = found.Run
		r.finish(false /* hasData */)
	case invalid != nil && len(found.Missing) > 0:
		r.fail(v1alpha1.ReasonRunNotFound, "%s.", task.Problems(found.Missing))
	case found.Run == "":
		r.fail(v1alpha1.ReasonRunNotFound, "The destination has no verified copy in this folder.")
	case invalid != nil:
		r.fail(string(failure.Reason(invalid)), "%v", invalid)
	case len(doubted) > 0:
		r.recordItems(doubted)
		r.fail(v1alpha1.ReasonRunAmbiguous, "Nothing was restored. %s. In the next restore, set spec.copies (--copies) to "+
			"BeforeLoss or Newest, or spec.run (--run) to a run from before the loss that no rehearsal wrote.",
			task.Problems(doubted))
	default:
		r.Status.Run = slices.MaxFunc(selected, func(a, b task.Item) int { return cmp.Compare(a.Run, b.Run) }).Run
		r.recordItems(selected)
	}
}

// contents returns the result of inspect, and the routes that follow from it.
func (r *restore) contents(ctx context.Context) (task.Result, []route, error) {
	var secret corev1.Secret
	if err := r.Live.Get(ctx, client.ObjectKey{Namespace: r.object.Namespace, Name: r.Name("run")}, &secret); err != nil {
		return task.Result{}, nil, err
	}
	found, err := task.Decode[task.Result](ctx, secret.Data[jobs.TaskKey])
	if err != nil {
		return found, nil, fmt.Errorf("reading Secret %s: %w", secret.Name, err)
	}
	routes, _, err := planRestore(r.object.Spec, r.object.Namespace, found.Items)
	return found, routes, err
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
	r.recordItems(r.warnOfWithheld(result.Items))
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

// addTargets completes the task. Only acknowledged conflicts may be overwritten.
func (r *restore) addTargets(ctx context.Context, t *task.Task, routes []route) error {
	t.Run = r.Status.Run
	t.RestoreID = string(r.object.UID)
	t.Resume = r.Status.Job.Interruptions > 0
	if r.consent().Given() {
		for _, c := range r.object.Status.Conflicts {
			t.Accepted = append(t.Accepted, task.Item{
				Kind: task.Kind(c.Kind), Source: c.Source, Name: c.Name, Effect: task.Effect(c.Effect), Entries: c.Entries,
			})
		}
	}

	for _, route := range routes {
		for i, target := range route.targets {
			item := task.Item{Kind: route.kind, Source: route.source, Name: target.As}
			route.targets[i].Overwrite = overwrite.IsAcknowledged(t.Accepted, item)
		}
	}

	r.filled = nil
	if err := r.issueCredentials(ctx, t, routes); err != nil {
		return err
	}
	return r.recordUnfinished(ctx)
}

// issueCredentials resolves every target before it issues any credential. One that is unavailable delays the others
// only briefly.
func (r *restore) issueCredentials(ctx context.Context, t *task.Task, routes []route) error {
	issue := make([]func() error, len(routes))
	problems := make([]error, len(routes))
	isFatal := func(err error) bool {
		transient := []string{v1alpha1.ReasonSourceNotReady, v1alpha1.ReasonJobPending}
		isUnavailable := slices.Contains(transient, resource.ReasonOf(err)) && !sources.IsPreparing(err)
		return err != nil && !isUnavailable
	}

	for i, route := range routes {
		issue[i], problems[i] = r.resolve(ctx, t, route)
		if isFatal(problems[i]) {
			return problems[i]
		}
	}

	for i, route := range routes {
		if problems[i] == nil {
			problems[i] = issue[i]()
		}
		err := problems[i]
		if isFatal(err) {
			return err
		}
		if err != nil {
			all := task.Item{Kind: route.kind, Source: route.source, Name: task.Any}
			t.Unavailable = append(t.Unavailable, all.Failed("%v", err))
		}
	}

	if len(t.Unavailable) == len(routes) {
		r.Status.Job.WaitingSince = nil
		return cmp.Or(problems...)
	}
	return r.awaitRemaining(t)
}

// resolve checks that the route is permitted, and returns the function that adds it to the task.
func (r *restore) resolve(ctx context.Context, t *task.Task, route route) (func() error, error) {
	if route.kind == task.Stream {
		return r.resolveAccount(ctx, t, route)
	}
	cluster, buckets, err := r.buckets(ctx, route)
	if err != nil {
		return nil, err
	}

	return func() (err error) {
		var issued []task.Garage
		if route.fillsBuckets() {
			issued, err = cluster.FillingKeys(ctx, route.source, buckets)
			r.filled = append(r.filled, cluster)
		} else {
			issued, err = cluster.JobKeys(ctx, route.source, buckets, true /* write */)
		}
		if err == nil && route.onlyMissing {
			err = cluster.InspectUploads(ctx, issued, buckets, r.uploads)
		}
		if err == nil {
			t.Garage = append(t.Garage, issued...)
		}
		return err
	}, nil
}

func (r *restore) resolveAccount(ctx context.Context, t *task.Task, route route) (func() error, error) {
	account, err := r.Account(ctx, route.to)
	if err != nil {
		return nil, err
	}

	site, err := sources.SiteOf(ctx, r.Live, account.Name, r.ClusterID)
	if err != nil {
		return nil, err
	}

	return func() error {
		connection, err := r.Login(ctx, account, route.targets)
		if err != nil {
			return err
		}
		t.NATS = append(t.NATS, task.NATS{
			Source: route.source, Connection: connection, Streams: route.targets, Clusters: admittedClusters(site),
		})
		return nil
	}, nil
}

func (r *restore) buckets(ctx context.Context, route route) (*sources.Cluster, []sources.Bucket, error) {
	cluster, err := r.Cluster(ctx, route.to)
	if err != nil {
		return nil, nil, err
	}
	buckets, err := cluster.Prepare(ctx, route.targets, route.rename)
	return cluster, buckets, err
}

// restoreSettings completes the buckets that the Job has restored, and adds what they still lack to its result.
func (r *restore) restoreSettings(ctx context.Context, routes []route, result *task.Result, runs []task.Run) error {
	restored := map[string]*task.Item{}
	for i, item := range result.Items {
		restored[item.String()] = &result.Items[i]
	}
	began := func(run string) time.Time { return runOf(runs, run).Started }

	for _, route := range routes {
		itemOf := func(target task.Target) *task.Item {
			return restored[task.Item{Kind: route.kind, Source: route.source, Name: target.Name}.String()]
		}
		route.targets = slices.DeleteFunc(route.targets, func(target task.Target) bool { return itemOf(target) == nil })
		if !route.restoresSettings() || len(route.targets) == 0 {
			continue
		}
		cluster, buckets, err := r.buckets(ctx, route)
		if err != nil {
			return err
		}
		shortfalls, err := cluster.RestoreSettings(ctx, buckets, began)
		if err != nil {
			return err
		}

		for i, shortfall := range shortfalls {
			item := itemOf(buckets[i].Target)
			if len(shortfall.Missing) > 0 {
				result.Missing = append(result.Missing, item.Failed("it lacks %s", msgfmt.Names(shortfall.Missing)))
			}
			if len(shortfall.Withheld) > 0 {
				item.Problem = "a Garage administrator must bring back, unless it was withdrawn, " +
					msgfmt.Clauses(shortfall.Withheld)
			}
		}
	}

	if result.Failure == nil && len(result.Missing) > 0 {
		result.Failure = &task.Failure{Reason: task.Differs, Message: task.Problems(result.Missing)}
	}
	return nil
}

// warnOfWithheld emits an event about the restored items that have a problem, and moves them to the front, because
// the status lists only the first items.
func (r *restore) warnOfWithheld(items []task.Item) []task.Item {
	withheld := lists.Filter(items, func(item task.Item) bool { return item.Problem != "" })
	if len(withheld) > 0 {
		r.Events.Warning(r.object, nil, "AccessNotRestored", string(task.Restore), task.Problems(withheld))
	}
	return append(withheld, lists.Filter(items, func(item task.Item) bool { return item.Problem == "" })...)
}
