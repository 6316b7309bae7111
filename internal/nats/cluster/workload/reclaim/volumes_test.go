package reclaim

import (
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestRefusalIsForgottenOnceTheCheckPasses(t *testing.T) {
	type annotations = map[string]string
	const standalone, account = v1beta1.AnnotationStandalone, v1beta1.AnnotationSystemAccount
	passed := &corev1.ContainerStateTerminated{}
	refused := &corev1.ContainerStateTerminated{ExitCode: 1, Message: (&storecheck.RefusalError{}).Error()}

	for name, tc := range map[string]struct {
		exit      *corev1.ContainerStateTerminated
		has, want annotations
	}{
		"refused":         {exit: refused, has: annotations{account: "SYS"}, want: annotations{standalone: "true"}},
		"not checked yet": {exit: nil, has: annotations{account: "OTHER", standalone: "true"}, want: nil},
		"was standalone": {
			exit: passed,
			has:  annotations{account: "SYS", standalone: "true"},
			want: annotations{standalone: ""},
		},
		"had another account": {exit: passed, has: annotations{account: "OTHER"}, want: annotations{account: "SYS"}},
		"never refused":       {exit: passed, has: annotations{account: "SYS"}, want: nil},
	} {
		server := retained("")
		server.PVC.Annotations = tc.has
		server.ConfigMap = &corev1.ConfigMap{Data: annotations{render.ConfigKey: `{"cluster":{},"system_account":"SYS"}`}}

		server.Pod = &corev1.Pod{Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{
			{Name: storecheck.Command, State: corev1.ContainerState{Terminated: tc.exit}},
		}}}
		if got := describeStore(server); !maps.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
