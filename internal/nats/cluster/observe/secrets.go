package observe

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// MountsAccounts reports whether the server's Pod or template reads the file of spec.staticAuth.
func (s Server) MountsAccounts() bool {
	return s.Pod != nil && render.MountsAccounts(s.Pod.Spec) ||
		s.StatefulSet != nil && render.MountsAccounts(s.StatefulSet.Spec.Template.Spec)
}

// hideConfigErrors replaces the output of a failed server that reads settings from a Secret, because nats-server quotes
// the values that it rejects. It keeps a fatal log line, which the server writes only after accepting its settings.
func hideConfigErrors(pod *corev1.Pod) *corev1.Pod {
	if !render.ReadsSecretConfig(pod.Spec) {
		return pod
	}
	for _, status := range pod.Status.ContainerStatuses {
		for _, exit := range []*corev1.ContainerStateTerminated{
			status.State.Terminated, status.LastTerminationState.Terminated,
		} {
			if exit == nil || status.Name != Container {
				continue
			}
			output := strings.TrimSpace(exit.Message)
			if !strings.Contains(output[strings.LastIndex(output, "\n")+1:], " [FTL] ") {
				exit.Message = fmt.Sprintf("the error may quote a Secret, so see kubectl logs %s -n %s",
					pod.Name, pod.Namespace)
			}
		}
	}
	return pod
}
