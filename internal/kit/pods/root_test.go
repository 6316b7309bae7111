package pods

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestContainerWithoutAUIDNamesTheRemedy(t *testing.T) {
	got := ContainerProblem(corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{
		Reason:  "CreateContainerConfigError",
		Message: `container has runAsNonRoot and image will run as root (pod: "demo-0-0_default(1)", container: nats)`,
	}}})
	if !strings.Contains(got, "set runAsUser") {
		t.Errorf("got %q", got)
	}
}
