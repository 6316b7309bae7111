package pods_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

func TestNotReadyReasonQuotesTheCause(t *testing.T) {
	crashed := func(exit corev1.ContainerStateTerminated) corev1.PodStatus {
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			Name:                 "main",
			State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
			LastTerminationState: corev1.ContainerState{Terminated: &exit},
		}}}
	}
	for want, status := range map[string]corev1.PodStatus{
		"container main, CrashLoopBackOff: OOMKilled; raise its memory limit": crashed(
			corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}),
		"container main, CrashLoopBackOff: exit code 1: [FTL] permission denied": crashed(corev1.ContainerStateTerminated{
			ExitCode: 1, Message: "starting\n[7] 2026/01/02 03:04:05.678 [FTL] permission denied\n",
		}),
		"container main, restarted after exit code 255": {ContainerStatuses: []corev1.ContainerStatus{{
			Name: "main", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 255}},
		}}},
		"Evicted: The node was low on memory": {Reason: "Evicted", Message: "The node was low on memory. "},
		"not scheduled (Unschedulable): 0/3 nodes are available: 3 Insufficient cpu": {Conditions: []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: "Unschedulable",
			Message: "0/3 nodes are available: 3 Insufficient cpu. preemption: 0/3 nodes are available",
		}}},
	} {
		if got := pods.NotReadyReason(&corev1.Pod{Status: status}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func event(uid types.UID, second int64, kind, reason, message string) *corev1.Event {
	return &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: string(uid) + reason}, InvolvedObject: corev1.ObjectReference{UID: uid},
		LastTimestamp: metav1.Unix(second, 0), Type: kind, Reason: reason, Message: message,
	}
}

func readerOf(objects ...client.Object) client.Reader {
	return fake.NewClientBuilder().WithObjects(objects...).
		WithIndex(&corev1.Event{}, "involvedObject.uid", func(object client.Object) []string {
			event, _ := object.(*corev1.Event)
			return []string{string(event.InvolvedObject.UID)}
		}).Build()
}

func TestCreateFailureReportsOnlyACurrentRefusal(t *testing.T) {
	const refusal = "create Pod q-0 in StatefulSet q failed error: failed quota: cpu"
	live := readerOf(
		event("refused", 1, corev1.EventTypeNormal, "SuccessfulCreate", "created"),
		event("refused", 2, corev1.EventTypeWarning, "FailedCreate", refusal),
		event("recovered", 1, corev1.EventTypeWarning, "FailedCreate", refusal),
		event("recovered", 2, corev1.EventTypeNormal, "SuccessfulCreate", "created"),
	)

	for uid, want := range map[types.UID]string{"refused": "failed quota: cpu", "recovered": "", "new": ""} {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{UID: uid}}
		if got := pods.CreateFailure(t.Context(), live, set); got != want {
			t.Errorf("%s: got %q, want %q", uid, got, want)
		}
	}
}

func TestExplainReadsEventsOfAPendingPod(t *testing.T) {
	live := readerOf(
		&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data", UID: "pvc"}},
		event("pvc", 1, corev1.EventTypeWarning, "ProvisioningFailed", `storageclass "fsat" not found`),
		event("pod", 1, corev1.EventTypeWarning, "FailedAttachVolume", "Multi-Attach error"),
	)
	for node, want := range map[string]string{
		"": `PVC data is unbound: storageclass "fsat" not found`, "worker": "Multi-Attach error",
	} {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{UID: "pod"}, Status: corev1.PodStatus{Phase: corev1.PodPending},
			Spec: corev1.PodSpec{NodeName: node, Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"},
			}}}},
		}
		if got := pods.Explain(t.Context(), live, pod); got != want {
			t.Errorf("node %q: got %q, want %q", node, got, want)
		}
	}
}

func TestExplainReportsAMissingDefaultStorageClass(t *testing.T) {
	const cause = "no persistent volumes available for this claim and no storage class is set"
	live := readerOf(
		&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data", UID: "pvc"}},
		event("pvc", 1, corev1.EventTypeNormal, "FailedBinding", cause),
	)
	pod := &corev1.Pod{
		Status: corev1.PodStatus{Phase: corev1.PodPending},
		Spec: corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"},
		}}}},
	}

	got := pods.Explain(t.Context(), live, pod)

	if want := "PVC data is unbound: " + cause; got != want {
		t.Errorf("Explain() = %q, want %q", got, want)
	}
}
