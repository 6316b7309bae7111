package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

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
