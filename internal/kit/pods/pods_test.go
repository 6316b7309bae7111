package pods_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

func TestReadyAndNotReadyReason(t *testing.T) {
	waiting := func(name, reason string) corev1.ContainerStatus {
		return corev1.ContainerStatus{
			Name: name, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}},
		}
	}
	condition := func(kind corev1.PodConditionType, value corev1.ConditionStatus, reason string) []corev1.PodCondition {
		return []corev1.PodCondition{{Type: kind, Status: value, Reason: reason}}
	}

	for name, c := range map[string]struct {
		status  corev1.PodStatus
		ready   bool
		trouble string
	}{
		"empty status": {status: corev1.PodStatus{}, ready: false},
		"ready": {
			status: corev1.PodStatus{Conditions: condition(corev1.PodReady, corev1.ConditionTrue, "")},
			ready:  true,
		},
		"not ready": {
			status: corev1.PodStatus{Conditions: condition(corev1.PodReady, corev1.ConditionFalse, "")},
			ready:  false,
		},
		"no node": {
			status:  corev1.PodStatus{Conditions: condition(corev1.PodScheduled, corev1.ConditionFalse, "Unschedulable")},
			ready:   false,
			trouble: "not scheduled (Unschedulable)",
		},
		"no volume": {
			status: corev1.PodStatus{
				Conditions: []corev1.PodCondition{
					{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: "Unschedulable",
						Message: "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims. " +
							"preemption: 0/3 nodes are available"},
				},
			},
			ready:   false,
			trouble: "its PVCs are unbound; check the StorageClass with kubectl describe pvc -n ns",
		},
		"has a node": {
			status: corev1.PodStatus{Conditions: condition(corev1.PodScheduled, corev1.ConditionTrue, "")},
			ready:  false,
		},
		"creating": {
			status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{waiting("main", "ContainerCreating")}},
			ready:  false,
		},
		"no image": {
			status: corev1.PodStatus{
				ContainerStatuses: []corev1.ContainerStatus{{Name: "side"}, waiting("main", "ErrImagePull")},
			},
			ready:   false,
			trouble: "container main, ImagePullBackOff",
		},
		"crash loop": {
			status:  corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{waiting("main", "CrashLoopBackOff")}},
			ready:   false,
			trouble: "container main, CrashLoopBackOff",
		},
		"an init container": {
			status:  corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{waiting("init", "CrashLoopBackOff")}},
			ready:   false,
			trouble: "container init, CrashLoopBackOff",
		},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}, Status: c.status}
			if ready, trouble := pods.Ready(pod), pods.NotReadyReason(pod); ready != c.ready || trouble != c.trouble {
				t.Errorf("ready %v, trouble %q", ready, trouble)
			}
		})
	}
}

func TestStuck(t *testing.T) {
	waiting := func(reason string) []corev1.ContainerStatus {
		return []corev1.ContainerStatus{
			{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
			{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}},
		}
	}

	scheduled := func(value corev1.ConditionStatus, reason string) corev1.PodStatus {
		return corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: value, Reason: reason}}}
	}
	for name, c := range map[string]struct {
		status corev1.PodStatus
		want   bool
	}{
		"empty status":      {status: corev1.PodStatus{}, want: false},
		"creating":          {status: corev1.PodStatus{ContainerStatuses: waiting("ContainerCreating")}, want: false},
		"no image":          {status: corev1.PodStatus{ContainerStatuses: waiting("ImagePullBackOff")}, want: true},
		"an init container": {status: corev1.PodStatus{InitContainerStatuses: waiting("CrashLoopBackOff")}, want: true},
		"no node":           {status: scheduled(corev1.ConditionFalse, corev1.PodReasonUnschedulable), want: true},
		"scheduling gate":   {status: scheduled(corev1.ConditionFalse, corev1.PodReasonSchedulingGated), want: false},
		"has a node":        {status: scheduled(corev1.ConditionTrue, ""), want: false},
		"not ready, but started": {
			status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}},
			want:   false,
		},
	} {
		if got := pods.Stuck(&corev1.Pod{Status: c.status}); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestRefusedShortImageNameCannotBePulled(t *testing.T) {
	status := corev1.ContainerStatus{}
	status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ImageInspectError"}
	pod := &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{status}}}

	if !pods.CannotPull(pod) || !pods.CannotStart(status) {
		t.Error("ImageInspectError is not recognized")
	}
}

func TestContainer(t *testing.T) {
	pod := &corev1.Pod{
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "a"}, {Name: "b", RestartCount: 2}}},
	}
	if found := pods.Container(pod, "b"); found == nil || found.RestartCount != 2 {
		t.Errorf("found %v", found)
	}
	if pods.Container(pod, "c") != nil || pods.Container(nil, "a") != nil {
		t.Error("got a status for a missing container or Pod")
	}
}

func TestFailedPullNamesThePullSecret(t *testing.T) {
	for reason, want := range map[string]string{
		"ErrImagePull":     "container main, ImagePullBackOff; check that namespace shop has the pull Secret registry",
		"CrashLoopBackOff": "container main, CrashLoopBackOff",
	} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop"}}
		pod.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "registry"}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: "main", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}},
		}

		if got := pods.NotReadyReason(pod); got != want {
			t.Errorf("NotReadyReason() = %q, want %q", got, want)
		}
	}
}
