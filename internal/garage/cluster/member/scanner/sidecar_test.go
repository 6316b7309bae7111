package scanner

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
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

func TestScanFallsBackOnlyIfItsPodIsRefusedTheVolumes(t *testing.T) {
	for name, c := range map[string]struct {
		mode        v1beta2.DiskScanMode
		age         time.Duration
		event, exit string
		routine     bool
		want        diskscan.Phase
	}{
		"refused mount":      {age: time.Hour, event: "FailedMount", want: diskscan.NotStarted},
		"routine scan":       {routine: true, age: time.Hour, event: "FailedMount", want: diskscan.Pending},
		"brief failure":      {age: time.Second, event: "FailedMount", want: diskscan.Pending},
		"slow image":         {age: time.Hour, event: "Pulling", want: diskscan.Pending},
		"no network":         {age: time.Hour, event: "FailedCreatePodSandBox", want: diskscan.Pending},
		"sidecar forbidden":  {mode: v1beta2.DiskScanPod, age: time.Hour, event: "FailedMount", want: diskscan.Pending},
		"denied by SELinux":  {exit: "open /data/data: permission denied", want: diskscan.NotStarted},
		"one file is denied": {exit: "open /data/data/0a: permission denied", want: diskscan.Failed},
	} {
		pod := corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{UID: "task", CreationTimestamp: metav1.NewTime(time.Now().Add(-c.age))},
			Spec: corev1.PodSpec{NodeName: "k", Containers: []corev1.Container{
				{Name: "scan", VolumeMounts: []corev1.VolumeMount{{MountPath: "/data/data"}}},
			}},
			Status: corev1.PodStatus{Phase: corev1.PodPending},
		}
		if c.exit != "" {
			exit := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: c.exit}}
			pod.Status.Phase = corev1.PodFailed
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "scan", State: exit}}
		}
		event := &corev1.Event{ObjectMeta: metav1.ObjectMeta{Name: "e"}, Reason: c.event}
		live := fake.NewClientBuilder().WithObjects(event).
			WithIndex(event, "involvedObject.uid", func(client.Object) []string { return []string{"task"} }).Build()
		cluster := &v1beta2.GarageCluster{}
		cluster.Spec.Storage.DiskScan = c.mode
		node := observe.Node{GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{}, ScanPods: []corev1.Pod{pod}}

		got := State(t.Context(), step.Env{Live: live}, cluster, node, render.Scan{Pod: &pod, Routine: c.routine})

		if got.Phase != c.want {
			t.Errorf("%s: got.Phase = %q, want %q", name, got.Phase, c.want)
		}
	}
}
