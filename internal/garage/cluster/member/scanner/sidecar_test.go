package scanner

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/diskscan"
)

func TestWhenAPodGetsAnotherSidecar(t *testing.T) {
	now := time.Now()
	waiting := func(reason string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
	}
	ended := func(ago time.Duration) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
			ExitCode: 1, Message: "port in use", FinishedAt: metav1.NewTime(now.Add(-ago)),
		}}
	}
	killed := ended(time.Second)
	killed.Terminated.Reason = "OOMKilled"
	rebooted := ended(time.Second)
	rebooted.Terminated.StartedAt = metav1.NewTime(now.Add(-24 * time.Hour))
	node := &v1beta1.GarageNode{Spec: v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{
		Metadata: v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{ExistingClaim: "metadata"}},
		Data:     &v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{ExistingClaim: "data"}},
	}}}

	for name, c := range map[string]struct {
		sidecars    int
		image       string
		state, last corev1.ContainerState
		due         bool
		problem     string
	}{
		"none":             {due: true},
		"not reported yet": {sidecars: 1, image: "own", problem: "^$"},
		"being created":    {sidecars: 1, image: "own", state: waiting("ContainerCreating"), problem: "^$"},
		"unpullable":       {sidecars: 1, image: "own", state: waiting("ErrImagePull"), problem: "ImagePullBackOff"},
		"image corrected":  {sidecars: 1, image: "earlier", state: waiting("ErrImagePull"), due: true},
		"just ended":       {sidecars: 1, image: "own", state: ended(time.Second), problem: "port in use"},
		"ended":            {sidecars: 1, image: "own", state: ended(time.Minute), due: true},
		"failed to run": {
			sidecars: 1, image: "own", state: waiting("RunContainerError"), last: ended(time.Hour), due: true,
		},
		"out of memory": {sidecars: 1, image: "own", state: killed, problem: "memory limit of Garage"},
		"many reboots":  {sidecars: 25, image: "own", state: rebooted, due: true},
		"keeps ending":  {sidecars: 10, image: "own", state: ended(time.Minute), problem: "port in use"},
		"too many":      {sidecars: maxSidecars, image: "own", state: ended(time.Hour), problem: "only a new Pod"},
	} {
		g := gomega.NewWithT(t)
		pod := &corev1.Pod{}
		for range c.sidecars {
			sidecar, err := render.ScannerSidecar(node, pod, c.image)
			g.Expect(err).NotTo(gomega.HaveOccurred())
			pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, sidecar)
			pod.Status.EphemeralContainerStatuses = append(pod.Status.EphemeralContainerStatuses,
				corev1.ContainerStatus{Name: sidecar.Name, State: c.state, LastTerminationState: c.last})
		}

		// A user's debug container is no sidecar.
		pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, corev1.EphemeralContainer{
			EphemeralContainerCommon: corev1.EphemeralContainerCommon{Name: "debugger"},
		})

		got := stateWithoutSidecar(pod, "own", now)
		g.Expect(got.Phase == diskscan.NotStarted).To(gomega.Equal(c.due), name)
		g.Expect(got.Problem).To(gomega.MatchRegexp(c.problem), name)
		g.Expect(strings.Contains(sidecarRemedy(pod).Text, "replace the Pod")).To(gomega.Equal(name == "too many"), name)
		g.Expect(strings.Contains(sidecarRemedy(pod).Text, "pull Secret")).
			To(gomega.Equal(name == "unpullable" || name == "image corrected"), name)
	}
}
