//go:build integration

package speed

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// runJobs stands in for the Job controller and the kubelet. It runs the backup agent for each new Job of the namespace.
func (l *lab) runJobs() {
	agent := l.programs.path(l.Test, "backup-agent")
	dir := l.TempDir()
	ctx := l.Context()
	events, err := l.Client.Watch(ctx, &batchv1.JobList{}, client.InNamespace(l.Namespace))
	l.Must(err)

	done := make(chan struct{})
	l.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for event := range events.ResultChan() {
			if event.Type != watch.Added {
				continue
			}
			job := event.Object.(*batchv1.Job)
			if err := l.runJob(ctx, agent, dir, job); client.IgnoreNotFound(err) != nil && ctx.Err() == nil {
				l.Errorf("running Job %s: %v", job.Name, err)
			}
		}
	}()
}

func (l *lab) runJob(ctx context.Context, agent, dir string, job *batchv1.Job) error {
	pod := &corev1.Pod{ObjectMeta: job.Spec.Template.ObjectMeta, Spec: job.Spec.Template.Spec}
	container := pod.Spec.Containers[0]
	var secret corev1.Secret
	if err := l.Client.Get(ctx, l.Key(pod.Spec.Volumes[0].Secret.SecretName), &secret); err != nil {
		return err
	}
	file := filepath.Join(dir, "task")
	if err := writeTask(ctx, file, secret.Data[path.Base(container.Args[0])]); err != nil {
		return err
	}

	var log bytes.Buffer
	command := exec.CommandContext(ctx, agent, file)
	command.Env = []string{"TMPDIR=" + dir, "HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true"}
	command.Stdout = &log
	command.Stderr = &log
	_ = l.runProgram(command) // the Pod's status has the exit code
	l.logs.Store(job.Name, log.Bytes())

	pod.Namespace = job.Namespace
	pod.Name = job.Name
	pod.Labels[batchv1.JobNameLabel] = job.Name
	kind := batchv1.SchemeGroupVersion.WithKind("Job")
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(job, kind)}
	createErr := l.Client.Create(ctx, pod)
	exit := &corev1.ContainerStateTerminated{ExitCode: int32(command.ProcessState.ExitCode()), FinishedAt: metav1.Now()}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: container.Name, State: corev1.ContainerState{Terminated: exit}},
	}
	return errors.Join(createErr, l.Client.Status().Update(ctx, pod))
}

// writeTask writes the task to the file, with the file's directory in place of the scratch volume.
func writeTask(ctx context.Context, file string, encoded []byte) error {
	work, err := task.Decode[task.Task](ctx, encoded)
	if err != nil {
		return err
	}
	work.ScratchDir = filepath.Dir(file)
	encoded, err = task.Encode(work)
	return errors.Join(err, os.WriteFile(file, encoded, 0o600))
}

// serveLog answers the API server's request for the log of a Job's Pod.
func (l *lab) serveLog(w http.ResponseWriter, request *http.Request) {
	value, _ := l.logs.Load(request.PathValue("name"))
	log, _ := value.([]byte)
	_, _ = w.Write(log)
}
