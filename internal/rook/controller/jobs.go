package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
)

// A jobPendingError means that a Job has no running agent yet.
type jobPendingError struct{ name string }

// Error returns the status message.
func (e jobPendingError) Error() string { return "Waiting for the Pod of Job " + e.name + " to start." }

// startJobs creates the Jobs in which the controller runs commands for the OSD.
func (o *operation) startJobs(ctx context.Context, record replace.Record) error {
	o.builder = jobs.Builder{
		Settings:   record.Pod,
		Namespace:  o.namespace,
		Node:       record.Node,
		AgentImage: o.AgentImage,
		Defaults:   o.PodDefaults,
		Metadata:   o.cluster.PodMetadata(),
	}

	cephErr := o.ensureJob(ctx, o.builder.Ceph())
	hostErr := o.ensureJob(ctx, o.builder.Host())
	return errors.Join(cephErr, hostErr)
}

func (s *scope) ensureJob(ctx context.Context, job *batchv1.Job) error {
	if s.neededJobs[job.Name] {
		return nil
	}

	s.neededJobs[job.Name] = true
	existing := s.job(job.Name)
	switch {
	case existing == nil:
		return client.IgnoreAlreadyExists(s.Client.Create(ctx, job))
	case jobs.IsFinished(existing): // its Pod was evicted; the next reconcile creates the Job again
		if err := s.countFailure(existing); err != nil {
			return err
		}
		return s.deleteJob(ctx, existing)
	}
	return nil
}

// gateRecreation waits for you after the controller has recreated one of its Jobs twice, and the Job has failed again.
var gateRecreation = wait.Gate{Name: "RecreationHelps", Reason: replace.ReasonBlocked}

// shortRun is less than the five minutes after which Kubernetes evicts the Pods of a node that is down.
const shortRun = 2 * time.Minute

// countFailure returns an error for the third Job in a row that has ended soon after its creation.
func (s *scope) countFailure(job *batchv1.Job) error {
	deletion := recreate.Of(job, nil, "its Pod has ended at once")
	if slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.LastTransitionTime.Sub(job.CreationTimestamp.Time) > shortRun
	}) {
		deletion.Target = job.UID // starts the count again
	}

	ledger, _ := s.recreations.LoadOrStore(s.namespace, recreate.Open(0, nil))
	if err := ledger.(*recreate.Ledger).Count(deletion); err != nil {
		return jobStoppedError{gateRecreation.Closed(err.Error()).With(
			wait.Do("Find out why", wait.Kubectl("describe", job)...), deletion.Retry)}
	}
	return nil
}

// A jobStoppedError means that a Job is no longer recreated.
type jobStoppedError struct{ wait wait.Wait }

// Error returns the status message.
func (e jobStoppedError) Error() string { return e.wait.Cause }

func (s *scope) job(name string) *batchv1.Job {
	return lists.Find(s.jobs, func(job batchv1.Job) bool { return job.Name == name })
}

func (s *scope) deleteJob(ctx context.Context, job *batchv1.Job) error {
	return client.IgnoreNotFound(s.Client.Delete(ctx, job, client.Preconditions{UID: &job.UID},
		client.PropagationPolicy(metav1.DeletePropagationBackground)))
}

// deleteUnneededJobs keeps prepare Jobs until their replacement ends, so that the user can read their logs.
func (s *scope) deleteUnneededJobs(ctx context.Context) error {
	recorded := map[string]bool{}
	for id := range s.journal.records {
		recorded[strconv.Itoa(id)] = true
	}

	var errs []error
	for _, job := range s.jobs {
		if !s.neededJobs[job.Name] && !recorded[job.Labels[jobs.LabelOSD]] {
			errs = append(errs, s.deleteJob(ctx, &job))
		}
	}
	return errors.Join(errs...)
}

func (s *scope) podsOf(ctx context.Context, job string) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := s.Live.List(ctx, &list, client.InNamespace(s.namespace), client.MatchingLabels{batchv1.JobNameLabel: job})
	return list.Items, err
}

func hasTerminated(pod corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// rookPrepareContainer is the container of Rook's prepare Jobs that provisions disks.
const rookPrepareContainer = "provision"

// isProvisioning reports whether one of Rook's prepare Jobs may still write to a disk. With an injected sidecar the Job
// never finishes, but it also starts no other Pod while that one runs.
func (s *scope) isProvisioning(ctx context.Context, job *batchv1.Job) (bool, error) {
	if jobs.IsFinished(job) {
		return false, nil
	}

	found, err := s.podsOf(ctx, job.Name)
	found = slices.DeleteFunc(found, func(pod corev1.Pod) bool {
		return !metav1.IsControlledBy(&pod, job) || hasTerminated(pod)
	})

	hasFinished := len(found) > 0 && lists.All(found, func(pod corev1.Pod) bool {
		return pods.TaskPhase(&pod, rookPrepareContainer) == corev1.PodSucceeded
	})
	return !hasFinished, err
}

// observePrepareJob returns the state of a prepare Job. It also considers the Pods, which can outlive a deleted Job.
func (s *scope) observePrepareJob(ctx context.Context, name string) (replace.Job, error) {
	found, err := s.podsOf(ctx, name)
	if err != nil {
		return replace.Job{}, err
	}

	var result agent.Result
	for _, pod := range found {
		if !pods.TaskEnded(&pod, jobs.Container) {
			return replace.Job{Running: true}, nil
		}
		if container := pods.Container(&pod, jobs.Container); container != nil && container.State.Terminated != nil {
			_ = json.Unmarshal([]byte(container.State.Terminated.Message), &result) // a killed Pod leaves no result
		}
	}

	if job := s.job(name); len(found) == 0 && (job == nil || !jobs.IsFinished(job)) {
		return replace.Job{Running: job != nil}, nil
	}
	if result.UUID == "" {
		result.Error = cmp.Or(result.Error, "the Pod ended without a result")
	}
	return replace.Job{Result: &result}, nil
}

// execIn runs a command in the Job's Pod.
func (s *scope) execIn(ctx context.Context, name string, argv ...string) ([]byte, error) {
	found, err := s.podsOf(ctx, name)
	if err != nil {
		return nil, err
	}

	job := s.job(name)
	if job == nil {
		return nil, jobPendingError{name}
	}

	for _, pod := range found {
		container := pods.Container(&pod, jobs.Container)
		if !metav1.IsControlledBy(&pod, job) || container == nil {
			continue
		}

		// A sidecar would keep the Job from failing, and so would an evicted Pod on a node that is off.
		switch {
		case container.State.Terminated != nil || pod.DeletionTimestamp != nil:
			if err := s.deleteJob(ctx, job); err != nil {
				return nil, err
			}
			return nil, jobPendingError{name}
		case container.State.Running != nil && !hasTerminated(pod):
			return s.Exec(ctx, &pod, argv)
		}
	}
	return nil, jobPendingError{name}
}

func (o *operation) ceph() ceph.Client {
	if o.isPreview() {
		return o.toolbox
	}
	return func(ctx context.Context, args ...string) ([]byte, error) {
		return o.execIn(ctx, o.builder.Ceph().Name, append([]string{agent.Ceph}, args...)...)
	}
}

// A hungDiskError means that a scan of the node's disks timed out.
type hungDiskError struct{ record replace.Record }

// Error returns the status message.
func (e hungDiskError) Error() string { return replace.HungDiskWait(e.record).Cause }

// timedOut matches the time limit of a command in the agent, and that of the whole exec, which kills the agent.
var timedOut = regexp.MustCompile(`context deadline exceeded|exit code 137`)

// scan returns the node's disks and the OSD that owns each. It returns a hungDiskError if the scan times out.
func (o *operation) scan(
	ctx context.Context, record replace.Record, osdMap ceph.OSDMap,
) (inventory disks.Inventory, err error) {
	if o.isPreview() {
		return inventory, errPreview
	}

	err = o.queryHost(ctx, &inventory, []string{agent.Program, agent.CommandScan})
	switch {
	case err == nil:
		for i, disk := range inventory.Disks {
			inventory.Disks[i].Owner = osdMap.Owner(disk.OSDs)
		}
	case ctx.Err() == nil && timedOut.MatchString(err.Error()):
		log.FromContext(ctx).Error(err, "The disk scan timed out", "node", record.Node)
		err = hungDiskError{record}
	}
	return inventory, err
}

func (o *operation) release(ctx context.Context, request agent.ReleaseRequest) error {
	_, err := o.execIn(ctx, o.builder.Host().Name, agent.CommandLine(agent.CommandRelease, request)...)
	return err
}

// onNode returns the prefix with which the user can run a command on the OSD's node.
func (o *operation) onNode() []string {
	job := "job/" + o.builder.Host().Name
	return []string{"kubectl", "-n", o.namespace, "exec", job, "-c", jobs.Container, "--"}
}
