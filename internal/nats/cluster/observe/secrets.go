package observe

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// MountsAccounts reports whether the server's Pod or template reads the file of spec.staticAuth.
func (s Server) MountsAccounts() bool {
	inPod := s.Pod != nil && render.MountsAccounts(s.Pod.Spec)
	inTemplate := s.StatefulSet != nil && render.MountsAccounts(s.StatefulSet.Spec.Template.Spec)
	return inPod || inTemplate
}

// hideConfigErrors replaces the output of a failed server that reads settings from a Secret, because nats-server quotes
// the values that it rejects. It keeps a fatal log line, which the server writes only after accepting its settings.
func hideConfigErrors(pod *corev1.Pod) *corev1.Pod {
	if !render.ReadsSecretConfig(pod.Spec) {
		return pod
	}

	for _, status := range pod.Status.ContainerStatuses {
		exits := []*corev1.ContainerStateTerminated{status.State.Terminated, status.LastTerminationState.Terminated}
		for _, exit := range exits {
			if exit == nil || status.Name != Container {
				continue
			}
			output := strings.TrimSpace(exit.Message)
			lastLine := output[strings.LastIndex(output, "\n")+1:]
			if !strings.Contains(lastLine, " [FTL] ") {
				exit.Message = fmt.Sprintf("the error may quote a Secret, so see kubectl logs %s -n %s",
					pod.Name, pod.Namespace)
			}
		}
	}
	return pod
}
