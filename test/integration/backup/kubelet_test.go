//go:build integration

package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/backup/agent"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// A kubelet stands in for the Job controller and the kubelet. It runs the real agent in this process.
type kubelet struct {
	tb     testing.TB
	client client.Client
	// earlier has the Jobs that other tests have left. They would wait for servers that are gone.
	earlier []types.UID

	mu     sync.Mutex
	output map[string][]byte
	// intercept decides what happens to each Job.
	intercept func(task.Task) fate
}

type fate int

const (
	run fate = iota
	// hold leaves the Job without a Pod until the next round.
	hold
	// killEarly ends the container after a progress report, and killLate after the agent has reported success.
	killEarly
	killLate
)

func startKubelet(tb testing.TB, c client.Client) *kubelet {
	tb.Helper()
	k := &kubelet{tb: tb, client: c, output: map[string][]byte{}}
	var earlier batchv1.JobList
	must.Do(c.List(tb.Context(), &earlier))
	k.earlier = lists.Map(earlier.Items, func(job batchv1.Job) types.UID { return job.UID })

	done := make(chan struct{})
	go func() {
		defer close(done)
		utilwait.UntilWithContext(tb.Context(), k.sync, 50*time.Millisecond)
	}()
	tb.Cleanup(func() { <-done })
	return k
}

// decide sets the fate of Jobs until the test ends.
func (k *kubelet) decide(tb testing.TB, intercept func(task.Task) fate) {
	tb.Helper()
	set := func(intercept func(task.Task) fate) {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.intercept = intercept
	}
	set(intercept)
	tb.Cleanup(func() { set(nil) })
}

func (k *kubelet) sync(ctx context.Context) {
	var list batchv1.JobList
	_ = k.client.List(ctx, &list) // the next round tries again
	for _, job := range list.Items {
		if job.Annotations["ran"] != "" || slices.Contains(k.earlier, job.UID) {
			continue
		}
		if err := k.run(ctx, &job); client.IgnoreNotFound(err) != nil && ctx.Err() == nil {
			k.tb.Errorf("running Job %s: %v", job.Name, err)
		}
	}
}

func (k *kubelet) run(ctx context.Context, job *batchv1.Job) error {
	var secret corev1.Secret
	name := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.Template.Spec.Volumes[0].Secret.SecretName}
	if err := k.client.Get(ctx, name, &secret); err != nil {
		return err
	}
	work, err := task.Decode[task.Task](context.Background(), secret.Data[jobs.TaskKey])
	k.mu.Lock()
	decided := run
	if k.intercept != nil {
		decided = k.intercept(work)
	}
	k.mu.Unlock()
	if err != nil || decided == hold {
		return err
	}
	var log bytes.Buffer
	exit := &corev1.ContainerStateTerminated{FinishedAt: metav1.Now()}
	work.ScratchDir = k.tb.TempDir()
	if decided == killEarly {
		err = task.Write(&log, task.Report{Progress: &task.Progress{Done: 1, Total: 1}})
	} else if agent.Run(ctx, work, &log) != nil {
		exit.ExitCode = 1
	}
	if decided != run {
		exit.ExitCode = 137
	}
	k.mu.Lock()
	k.output[job.Name] = log.Bytes()
	k.mu.Unlock()
	return errors.Join(err, k.report(ctx, job, exit))
}

// report leaves the Pod running, as an injected sidecar does.
func (k *kubelet) report(ctx context.Context, job *batchv1.Job, exit *corev1.ContainerStateTerminated) error {
	pod := &corev1.Pod{ObjectMeta: job.Spec.Template.ObjectMeta, Spec: job.Spec.Template.Spec}
	pod.Namespace = job.Namespace
	pod.Name = job.Name
	pod.Labels[batchv1.JobNameLabel] = job.Name
	kind := batchv1.SchemeGroupVersion.WithKind("Job")
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(job, kind)}
	if err := k.client.Create(ctx, pod); err != nil {
		return err
	}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: jobs.Container, State: corev1.ContainerState{Terminated: exit}},
	}
	if err := k.client.Status().Update(ctx, pod); err != nil {
		return err
	}
	ran := []byte(`{"metadata":{"annotations":{"ran":"1"}}}`)
	return k.client.Patch(ctx, job, client.RawPatch(types.MergePatchType, ran))
}

func (k *kubelet) logs(_ context.Context, pod *corev1.Pod, _ *corev1.PodLogOptions) (io.ReadCloser, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return io.NopCloser(bytes.NewReader(k.output[pod.Name])), nil
}
