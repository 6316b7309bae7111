package observe

import (
	"context"
	"net/http"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// portErrors is a transport that fails with the error of the request's port, and otherwise responds.
type portErrors map[string]error

func (e portErrors) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := e[request.URL.Port()]; err != nil {
		return nil, err
	}
	return &http.Response{Body: http.NoBody}, nil
}

// unreadyPod returns a running Pod that became unready the given time after the start of its container.
func unreadyPod(after time.Duration) *corev1.Pod {
	started := metav1.Unix(1000, 0)
	return &corev1.Pod{
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: render.ContainerGarage, Ports: []corev1.ContainerPort{
			{Name: render.PortS3, ContainerPort: 3900}, {Name: render.PortAdmin, ContainerPort: 3903},
		}}}},
		Status: corev1.PodStatus{
			PodIP: "127.0.0.1",
			Conditions: []corev1.PodCondition{{
				Type: corev1.ContainersReady, Status: corev1.ConditionFalse,
				LastTransitionTime: metav1.NewTime(started.Add(after)),
			}},
			ContainerStatuses: []corev1.ContainerStatus{{
				Name:  render.ContainerGarage,
				State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: started}},
			}},
		},
	}
}

func TestOnlyAClosedS3PortOfAStartedProcessNeedsARestart(t *testing.T) {
	s3Closed := portErrors{"3900": syscall.ECONNREFUSED}
	allClosed := portErrors{"3900": syscall.ECONNREFUSED, "3903": syscall.ECONNREFUSED}

	for name, tc := range map[string]struct {
		unreadyAfter time.Duration
		ports        portErrors
		change       func(*corev1.Pod)
		want         bool
	}{
		"S3 has closed":             {unreadyAfter: time.Hour, ports: s3Closed, want: true},
		"the Admin port has too":    {unreadyAfter: time.Hour, ports: allClosed, want: true},
		"before the first probe":    {ports: s3Closed, want: true},
		"slow start":                {ports: allClosed},
		"slow start, reported late": {unreadyAfter: 3 * time.Second, ports: allClosed},
		"busy disk":                 {unreadyAfter: time.Hour, ports: portErrors{"3900": context.DeadlineExceeded}},
		"another probe fails":       {unreadyAfter: time.Hour, ports: portErrors{}},
		"only the operator is refused": {
			unreadyAfter: time.Hour, ports: s3Closed,
			change: func(pod *corev1.Pod) { pod.Status.ContainerStatuses[0].Ready = true },
		},
		"stopping": {
			unreadyAfter: time.Hour, ports: allClosed,
			change: func(pod *corev1.Pod) { pod.DeletionTimestamp = new(metav1.Now()) },
		},
		"crashed": {
			unreadyAfter: time.Hour, ports: allClosed,
			change: func(pod *corev1.Pod) { pod.Status.ContainerStatuses[0].State.Running = nil },
		},
		"on an EmptyDir": {
			unreadyAfter: time.Hour, ports: s3Closed,
			change: func(pod *corev1.Pod) {
				source := corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
				pod.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: source}}
			},
		},
	} {
		nodes := Nodes{{Pod: unreadyPod(tc.unreadyAfter)}}
		if tc.change != nil {
			tc.change(nodes[0].Pod)
		}

		Admin{Transport: tc.ports}.FindClosedS3Ports(t.Context(), nodes)

		if got := nodes[0].NeedsRestart(); got != tc.want {
			t.Errorf("%s: NeedsRestart() = %v, want %v", name, got, tc.want)
		}
	}
}
