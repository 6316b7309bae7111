package pods_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

func TestOnlyTheTaskContainerCounts(t *testing.T) {
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}}
	exited := func(code int32) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code}}
	}
	for name, c := range map[string]struct {
		init, sidecar, task corev1.ContainerState
		phase, want         corev1.PodPhase
		reason, problem     string
	}{
		"sidecar outlives a success": {exited(0), running, exited(0), "Running", "Succeeded", "", ""},
		"sidecar outlives a failure": {
			exited(0), running, exited(2), "Running", "Failed", "", "container task, exit code 2",
		},
		"deadline ends the sidecar": {exited(0), exited(137), exited(0), "Failed", "Succeeded", "DeadlineExceeded", ""},
		"sidecar crashed":           {exited(0), exited(1), running, "Running", "Running", "", ""},
		"native sidecar crashed":    {exited(1), running, running, "Running", "Running", "", ""},
		"init container failed":     {exited(1), waiting, waiting, "Failed", "Failed", "", "container init, exit code 1"},
		"evicted":                   {exited(0), running, running, "Failed", "Failed", "Evicted", "Evicted"},
	} {
		pod := &corev1.Pod{Status: corev1.PodStatus{
			Phase: c.phase, Reason: c.reason,
			InitContainerStatuses: []corev1.ContainerStatus{{Name: "init", State: c.init}},
			ContainerStatuses:     []corev1.ContainerStatus{{Name: "proxy", State: c.sidecar}, {Name: "task", State: c.task}},
		}}
		if phase, problem := pods.TaskPhase(pod, "task"), pods.TaskProblem(pod, "task"); phase != c.want ||
			problem != c.problem {
			t.Errorf("%s: got %s, %q", name, phase, problem)
		}
	}
}
