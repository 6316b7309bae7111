// Package jobs runs the Jobs of a backup or a restore, one at a time, and reads their results.
//
// # Crash safety
//
// A Job's name follows from the owner's UID and status.job.serial, so it is created once. The serial advances in the
// status write that records the result, and only Jobs with a lower serial are deleted. A Job that ends or disappears
// without a result is an interruption, and never a success.
package jobs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// poll is the interval between reads of a running Job's progress.
	poll = 3 * time.Second
	// progressLines is the end of the log in which the latest progress is expected.
	progressLines = 20
	maxLogBytes   = 64 << 20
	// resultLines covers the largest result, which a container runtime splits into lines of 8 KiB or more.
	resultLines = 4096
	// logPatience is how long the log of an ended Pod can be unreadable before its result counts as lost.
	logPatience = 5 * time.Minute
)

var (
	// gateName waits for the user to delete a Job of another object that has the name of the next Job.
	gateName = wait.Gate{Name: "JobNameAvailable", Reason: v1alpha1.ReasonJobPending}
	// gateStart waits for the Pod of a Job to be scheduled, mount its volumes and start.
	gateStart = wait.Gate{Name: "JobStarted", Patience: resource.Patience, Reason: v1alpha1.ReasonJobPending}
	// gateFinished waits for a Job to transfer the data, which spec.job.timeout limits.
	gateFinished = wait.Gate{Name: "JobFinished", Patience: wait.Measured, Reason: v1alpha1.ReasonJobRunning}
	// gateResult waits for the log of a Job that has ended. After five minutes the Job counts as interrupted.
	gateResult = wait.Gate{Name: "JobResult", Patience: wait.Startup, Reason: v1alpha1.ReasonJobRunning}
)

// An Agent is the program in the Jobs.
type Agent struct {
	Image      string
	PullPolicy corev1.PullPolicy
	// Defaults are the installation's settings for the Jobs' Pods.
	Defaults podspec.Defaults
	// Logs opens the log of a Pod.
	Logs func(context.Context, *corev1.Pod, *corev1.PodLogOptions) (io.ReadCloser, error)
}

// A Runner runs the Jobs of one object during one reconcile.
type Runner struct {
	sources.Access
	Agent
}

// A Spec describes a Job.
type Spec struct {
	Operation   task.Operation
	Template    v1alpha1.JobTemplate
	Destination v1alpha1.Destination
	Folder      string
	AsOf        time.Time
	// Complete adds what is particular to the operation. It is called until the Job exists, and must be idempotent.
	Complete func(context.Context, *task.Task) error
}

// Run starts or observes the current Job. It returns a problem until the Job has ended. The caller must then record the
// result in the status, in which Run has advanced to the next Job.
func (r Runner) Run(ctx context.Context, spec Spec) (task.Result, error) {
	state := &r.Status.Job
	state.Name = r.Name(strconv.Itoa(int(state.Serial)))
	job, err := r.find(ctx)
	if apierrors.IsNotFound(err) && state.UID == "" {
		job, err = r.start(ctx, spec)
	}

	var result task.Result
	switch {
	case err == nil:
		state.UID = string(job.UID)
		result, err = r.observe(ctx, job)
		if err != nil {
			return task.Result{}, err
		}
	case state.UID != "" && apierrors.IsNotFound(err):
		result = failed(task.Interrupted, "The Job was deleted")
	default:
		return task.Result{}, err
	}

	*state = v1alpha1.JobStatus{Serial: state.Serial + 1, Interruptions: state.Interruptions}
	return result, nil
}

// Name returns the name of one of the owner's objects. No other owner, and no copy of this one, has the same.
func (r Runner) Name(suffix string) string {
	prefix := strings.ReplaceAll(fmt.Sprintf("%.30s", r.Owner.GetName()), ".", "-")
	return prefix + "-" + digest.Of(r.Owner.GetUID())[:8] + "-" + suffix
}

// EnqueueOwner maps a Pod to the object of the given kind whose Job it belongs to. The Job itself does not change when
// the agent exits beside a sidecar.
func EnqueueOwner(cache client.Reader, kind string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, pod client.Object) []reconcile.Request {
		job := &batchv1.Job{}
		name := client.ObjectKey{Namespace: pod.GetNamespace(), Name: pod.GetLabels()[batchv1.JobNameLabel]}
		_ = cache.Get(ctx, name, job) // polling makes up for a missed event
		if owner := metav1.GetControllerOf(job); owner != nil && owner.Kind == kind {
			return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: job.Namespace, Name: owner.Name}}}
		}
		return nil
	})
}

func failed(reason task.Reason, message string) task.Result {
	return task.Result{Failure: &task.Failure{Reason: reason, Message: message}}
}

// find reads the current Job, from the API server if the cache does not have it yet.
func (r Runner) find(ctx context.Context) (*batchv1.Job, error) {
	job := &batchv1.Job{}
	name := client.ObjectKey{Namespace: r.Owner.GetNamespace(), Name: r.Status.Job.Name}
	err := r.Client.Get(ctx, name, job)
	if apierrors.IsNotFound(err) {
		err = r.Live.Get(ctx, name, job)
	}
	if err == nil && !metav1.IsControlledBy(job, r.Owner) {
		return nil, resource.Blocked(gateName.Closedf("Job %s belongs to another object", job.Name).
			With(wait.Do("Delete it", wait.Kubectl("delete", job)...)))
	}
	return job, err
}

// start saves the status, and then creates the Secret with the task and the Job.
func (r Runner) start(ctx context.Context, spec Spec) (*batchv1.Job, error) {
	if err := Validate(spec.Template); err != nil {
		return nil, err
	}
	if err := r.CheckServiceAccount(ctx, spec.Template, spec.Destination); err != nil {
		return nil, err
	}
	if err := r.CheckCurrent(ctx); err != nil { // an old status would repeat a Job that was already deleted
		return nil, err
	}

	t := task.Task{
		Operation: spec.Operation, ScratchDir: scratchDir, Workers: int(cmp.Or(spec.Template.Workers, defaultWorkers)),
		Expires: r.Clock.Now().Add(Timeout(spec.Template) + sources.ExpiryMargin),
	}

	job := r.render(spec)
	if spec.Template.ScratchVolume.Size == nil {
		t.ScratchOnNode = true
		t.ScratchLimit = job.Spec.Template.Spec.Containers[0].Resources.Limits.StorageEphemeral().Value()
	}

	var err error
	t.Destination, err = r.Destination(ctx, spec.Destination, spec.Folder)
	if err != nil {
		return nil, err
	}

	t.Destination.AsOf = spec.AsOf
	if t.Destination.S3 == nil {
		if !spec.AsOf.IsZero() {
			return nil, sources.Invalid("Create another restore without it", "spec.asOf needs an S3 destination")
		}
		t.Destination.Directory = volumeDir
	}
	if err := spec.Complete(ctx, &t); err != nil {
		return nil, err
	}

	encoded, err := task.Encode(t)
	if err != nil {
		return nil, err
	}

	r.Status.Progress = v1alpha1.Progress{}
	if err := r.SaveStatus(ctx); err != nil {
		return nil, err
	}
	if err := r.Store(ctx, r.Metadata(r.Status.Job.Name, spec.Operation), encoded); err != nil {
		return nil, err
	}

	if err := r.Client.Create(ctx, job); err != nil {
		return nil, fmt.Errorf("creating Job %s: %w", job.Name, err)
	}
	r.Emit("JobCreated", "Created Job %s for the operation %s", job.Name, spec.Operation)
	return job, nil
}

// Store creates a Secret with the value under TaskKey, in place of an earlier one of the owner.
func (r Runner) Store(ctx context.Context, metadata metav1.ObjectMeta, value []byte) error {
	if err := r.deleteSecret(ctx, metadata.Name); err != nil {
		return err
	}
	secret := &corev1.Secret{ObjectMeta: metadata, Immutable: new(true), Data: map[string][]byte{TaskKey: value}}
	return r.Client.Create(ctx, secret)
}

// Unseal opens the identities in the result of the named Job, with the key in that Job's task.
func (r Runner) Unseal(ctx context.Context, job string, result *task.Result) error {
	var secret corev1.Secret
	readErr := r.Live.Get(ctx, client.ObjectKey{Namespace: r.Owner.GetNamespace(), Name: job}, &secret)
	t, decodeErr := task.Decode[task.Task](ctx, secret.Data[TaskKey])
	cipher, err := t.Cipher()
	err = cmp.Or(readErr, decodeErr, err)
	if err == nil {
		result.Identities, err = cipher.Open(nil, nil, result.Sealed, nil)
	}
	result.Sealed = nil
	return err
}

func (r Runner) deleteSecret(ctx context.Context, name string) error {
	secret := &corev1.Secret{}
	err := r.Live.Get(ctx, client.ObjectKey{Namespace: r.Owner.GetNamespace(), Name: name}, secret)
	if err == nil && metav1.IsControlledBy(secret, r.Owner) {
		err = r.Client.Delete(ctx, secret, client.Preconditions{UID: &secret.UID})
	}
	return client.IgnoreNotFound(err)
}

// observe returns the result of a Job that has ended, or a problem that describes what it is doing.
func (r Runner) observe(ctx context.Context, job *batchv1.Job) (task.Result, error) {
	ended := endOf(job)
	pod, err := r.podOf(ctx, job, ended != nil)
	switch {
	case err != nil:
		return task.Result{}, err
	case ended != nil && ended.Reason == batchv1.JobReasonDeadlineExceeded:
		return failed(v1alpha1.ReasonTimedOut, "The Job did not finish within spec.job.timeout"), nil
	case pod != nil && pods.TaskEnded(pod, Container):
		return r.resultOf(ctx, pod)
	case ended != nil:
		return failed(task.Interrupted, "The Job's Pod was deleted"), nil
	}
	return task.Result{}, resource.Blocked(r.describe(ctx, job, pod)).After(poll)
}

func endOf(job *batchv1.Job) *batchv1.JobCondition {
	endings := []batchv1.JobConditionType{batchv1.JobComplete, batchv1.JobFailed, batchv1.JobFailureTarget}
	return lists.Find(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return slices.Contains(endings, c.Type) && c.Status == corev1.ConditionTrue
	})
}

// podOf returns the Job's Pod, or nil. The cache can learn of a Job's end before that of its Pod.
func (r Runner) podOf(ctx context.Context, job *batchv1.Job, hasEnded bool) (*corev1.Pod, error) {
	var reader client.Reader = r.Client
	if hasEnded {
		reader = r.Live
	}
	var list corev1.PodList
	err := reader.List(ctx, &list, client.InNamespace(job.Namespace),
		client.MatchingLabels{labelOwner: string(r.Owner.GetUID())})
	for i := range list.Items {
		if metav1.IsControlledBy(&list.Items[i], job) {
			return &list.Items[i], nil
		}
	}
	return nil, err
}

// describe explains what a Job is doing, and records its progress.
func (r Runner) describe(ctx context.Context, job *batchv1.Job, pod *corev1.Pod) wait.Wait {
	var why string
	agent := pods.Container(pod, Container)
	switch {
	case pod == nil:
		why = pods.CreateFailure(ctx, r.Live, job)
	case agent == nil || agent.State.Running == nil:
		why = pods.Explain(ctx, r.Live, pod)
	default:
		return r.describeRunning(ctx, job, pod)
	}

	return gateStart.Closed(msgfmt.Because("The Pod of Job "+job.Name+" has not started", why)).
		With(wait.Do("If that lasts, check the events", "kubectl", "describe", "job,pod", "-n", job.Namespace,
			"-l", labelOwner+"="+string(r.Owner.GetUID())))
}

// describeRunning returns the wait for a running agent, which is measured by the reports in its log.
func (r Runner) describeRunning(ctx context.Context, job *batchv1.Job, pod *corev1.Pod) wait.Wait {
	running := gateFinished.Closedf("Job %s is running", job.Name).With(
		wait.Do("Check its log, the source and the destination",
			"kubectl", "logs", pod.Name, "-c", Container, "-n", pod.Namespace),
		wait.Do("If it hangs, delete the Job, and the next one resumes the work", wait.Kubectl("delete", job)...))

	report, _ := r.read(ctx, pod, new(int64(progressLines)))
	p := report.Progress
	if p == nil {
		return running
	}

	r.recordProgress(*p)
	return running.Measuring(wait.Measure{
		Item:     "Job " + job.Name,
		Position: fmt.Sprintf("%d of %d items, and %s", p.Done, p.Total, msgfmt.Size(p.Bytes)),
		Left:     []int64{-int64(p.Done), -p.Bytes, -p.Activity},
		Attempt:  string(pod.UID),
	})
}

func (r Runner) recordProgress(p task.Progress) {
	r.Status.Progress = v1alpha1.Progress{
		Done: int64(max(p.Done, 0)), Total: int64(max(p.Total, 0)), Bytes: max(p.Bytes, 0),
	}
}

func (r Runner) read(ctx context.Context, pod *corev1.Pod, tail *int64) (task.Report, error) {
	log, err := r.Logs(ctx, pod, &corev1.PodLogOptions{
		Container: Container, TailLines: tail, LimitBytes: new(int64(maxLogBytes)),
	})
	if err != nil {
		return task.Report{}, fmt.Errorf("reading the log of Pod %s: %w", pod.Name, err)
	}
	defer log.Close()
	return task.Read(memlimit.Reader(ctx, log))
}

func (r Runner) resultOf(ctx context.Context, pod *corev1.Pod) (task.Result, error) {
	agent := pods.Container(pod, Container)
	if agent == nil || agent.State.Terminated == nil {
		return failed(task.Interrupted, "The Pod ended: "+pods.NotReadyReason(pod)), nil
	}

	report, err := r.read(ctx, pod, new(int64(resultLines)))
	if report.Progress != nil {
		r.recordProgress(*report.Progress)
	}

	exit := agent.State.Terminated
	logMayReturn := r.Clock.Since(exit.FinishedAt.Time) < logPatience && pod.Status.Reason == ""
	switch {
	case err != nil && logMayReturn:
		return task.Result{}, resource.Blocked(gateResult.Closedf("Waiting for the result: %v", err).
			With(wait.InspectPod(pod.Namespace, pod.Name))).After(poll)
	case report.Result != nil && (report.Result.Failure != nil || exit.ExitCode == 0):
		return *report.Result, nil
	}
	why := cmp.Or(pods.TaskProblem(pod, Container), "its log is missing or incomplete")
	return failed(task.Interrupted, "The Pod ended without a result: "+why), nil
}

// A Scope selects the Jobs that Cleanup deletes.
type Scope int

const (
	// RecordedJobs are those whose results are in the status.
	RecordedJobs Scope = iota
	// AllJobs includes the current one.
	AllJobs
)

// Cleanup deletes the Jobs in the scope with their Secrets, and revokes their credentials.
// The status must be saved. It returns a problem while a credential remains.
func (r Runner) Cleanup(ctx context.Context, scope Scope) error {
	all := scope == AllJobs
	current := r.Status.Job.Name
	if all {
		current = sources.ExceptNone
	}

	unrevoked := r.Revoke(ctx, current)
	var list batchv1.JobList
	if err := r.Client.List(ctx, &list, client.InNamespace(r.Owner.GetNamespace()),
		client.MatchingLabels{labelOwner: string(r.Owner.GetUID())}); err != nil {
		return err
	}

	for _, job := range list.Items {
		serial, _ := strconv.Atoi(job.Labels[labelSerial])
		isNeeded := !all && serial >= int(r.Status.Job.Serial)
		if isNeeded || !metav1.IsControlledBy(&job, r.Owner) {
			continue
		}
		err := r.deleteSecret(ctx, job.Name)
		if err == nil {
			err = r.Client.Delete(ctx, &job, client.PropagationPolicy(metav1.DeletePropagationBackground))
		}
		// Deleting a watched namespace removes the controller's Role first. The garbage collector then takes over.
		isRoleGone := all && apierrors.IsForbidden(err)
		if client.IgnoreNotFound(err) != nil && !isRoleGone {
			return err
		}
	}
	return unrevoked
}
