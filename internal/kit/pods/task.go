package pods

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// TaskPhase returns the phase that a run-once Pod would have if the named container were its only one. An injected
// sidecar can keep the Pod running after the task has ended, or fail it after the task has succeeded.
func TaskPhase(pod *corev1.Pod, container string) corev1.PodPhase {
	task := Container(pod, container)
	switch {
	case task == nil || task.State.Terminated == nil:
		return pod.Status.Phase
	case task.State.Terminated.ExitCode == 0:
		return corev1.PodSucceeded
	}
	return corev1.PodFailed
}

// TaskEnded reports whether the named container of a run-once Pod has exited or will never run.
func TaskEnded(pod *corev1.Pod, container string) bool {
	phase := TaskPhase(pod, container)
	return phase == corev1.PodSucceeded || phase == corev1.PodFailed
}

// TaskProblem is like NotReadyReason for a run-once Pod. It ignores sidecars once the named container has started.
func TaskProblem(pod *corev1.Pod, container string) string {
	task := Container(pod, container)
	switch {
	case TaskPhase(pod, container) == corev1.PodSucceeded:
		return ""
	case task == nil:
		return NotReadyReason(pod)
	}

	alone := *pod
	alone.Status.ContainerStatuses = []corev1.ContainerStatus{*task}
	if task.State.Waiting == nil {
		alone.Status.InitContainerStatuses = nil
	}
	return NotReadyReason(&alone)
}

// Has reports whether the Pod's spec has a regular container with the name.
func Has(pod *corev1.Pod, container string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == container })
}
