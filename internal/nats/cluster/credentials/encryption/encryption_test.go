package encryption

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func marked(key string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Annotations: map[string]string{v1beta1.AnnotationEncryptionKey: key}}
}

// retained returns a server that has only a PVC, with the given record.
func retained(record string) observe.Server {
	return observe.Server{Name: "demo-0", PVC: &corev1.PersistentVolumeClaim{ObjectMeta: marked(record)}}
}

// pending returns a server whose Pod has not started.
func pending(record, key string) observe.Server {
	s := retained(record)
	s.StatefulSet = &appsv1.StatefulSet{}
	s.Pod = &corev1.Pod{ObjectMeta: marked(key)}
	s.StatefulSet.Spec.Template.ObjectMeta = marked(key)
	s.Pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	return s
}

func running(record, key string) observe.Server {
	s := pending(record, key)
	s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}
	return s
}

var unloaded = settled.Verdict{Settled: true, Servers: map[string]settled.ServerFacts{
	"demo-0": {Health: settled.Health{Unlisted: "an account is not loaded"}},
}}

func TestCheck(t *testing.T) {
	healthy := settled.Verdict{Settled: true}
	silent := settled.Verdict{}
	consuming := settled.Verdict{Settled: true, Servers: map[string]settled.ServerFacts{
		"demo-0": {StandaloneConsumers: loss.Loss{loss.Whole("consumer", "A/S/C")}},
	}}
	inline := running("", "")
	inline.ConfigMap = &corev1.ConfigMap{Data: map[string]string{render.ConfigKey: `{"jetstream":{"EK":"old"}}`}}

	for name, tc := range map[string]struct {
		server        observe.Server
		replicas      int
		key, previous string
		verdict       settled.Verdict
		neverReady    bool
		want          string
	}{
		"not encrypted": {server: running("", ""), replicas: 3, verdict: healthy, neverReady: false, want: ""},
		"enabled": {
			server:     running("", ""),
			replicas:   3,
			key:        "a",
			verdict:    consuming,
			neverReady: false,
			want:       "",
		},
		"unchanged": {
			server:     running("a", "a"),
			replicas:   3,
			key:        "a",
			verdict:    silent,
			neverReady: false,
			want:       "",
		},
		"no PVC": {
			server:     observe.Server{Name: "demo-0"},
			replicas:   3,
			key:        "b",
			verdict:    healthy,
			neverReady: false,
			want:       "",
		},
		"removed": {
			server:     running("a", "a"),
			replicas:   1,
			verdict:    healthy,
			neverReady: false,
			want:       "cannot decrypt",
		},
		"removed, not recorded": {
			server:     running("", "a"),
			replicas:   1,
			verdict:    healthy,
			neverReady: true,
			want:       "cannot decrypt",
		},
		"removed, Pod starting": {
			server:     pending("", "a"),
			replicas:   1,
			verdict:    silent,
			neverReady: false,
			want:       "cannot decrypt",
		},
		"corrected before start": {
			server:     pending("", "a"),
			replicas:   3,
			key:        "b",
			verdict:    silent,
			neverReady: true,
			want:       "",
		},
		"replaced": {
			server:     running("a", "a"),
			replicas:   1,
			key:        "b",
			verdict:    healthy,
			neverReady: false,
			want:       "previousKeySecretRef",
		},
		"rotated": {
			server:     running("a", "a"),
			replicas:   1,
			key:        "b",
			previous:   "a",
			verdict:    healthy,
			neverReady: false,
			want:       "",
		},
		"rotated with a consumer": {
			server:     running("a", "a"),
			replicas:   1,
			key:        "b",
			previous:   "a",
			verdict:    consuming,
			neverReady: false,
			want:       "discard consumer A/S/C",
		},
		"rotated while silent": {
			server:     running("a", "a"),
			replicas:   1,
			key:        "b",
			previous:   "a",
			verdict:    silent,
			neverReady: false,
			want:       "has not reported",
		},
		"rotated, not loaded": {
			server:     running("a", "a"),
			replicas:   1,
			key:        "b",
			previous:   "a",
			verdict:    unloaded,
			neverReady: false,
			want:       "has not reported",
		},
		"rotated with auth": {
			server:     running("a", "a"),
			replicas:   1,
			key:        "b",
			previous:   "a",
			verdict:    healthy,
			neverReady: false,
			want:       "expired or deleted accounts",
		},
		"rotated in a cluster": {
			server:     running("a", "a"),
			replicas:   3,
			key:        "b",
			previous:   "a",
			verdict:    healthy,
			neverReady: false,
			want:       "clustered server",
		},
		"rotation has begun": {
			server:     pending("a", "b"),
			replicas:   1,
			key:        "b",
			previous:   "a",
			verdict:    silent,
			neverReady: false,
			want:       "",
		},
		"previous dropped early": {
			server:     running("a b", "b"),
			replicas:   1,
			key:        "b",
			verdict:    silent,
			neverReady: false,
			want:       "previousKeySecretRef",
		},
		"retained, same key": {
			server:     retained("a"),
			replicas:   3,
			key:        "a",
			verdict:    silent,
			neverReady: true,
			want:       "",
		},
		"retained, other key": {
			server:     retained("a"),
			replicas:   3,
			key:        "b",
			verdict:    silent,
			neverReady: true,
			want:       "another encryption key",
		},
		"retained, no key": {
			server:     retained("a"),
			replicas:   3,
			verdict:    silent,
			neverReady: true,
			want:       "cannot decrypt",
		},
		"retained, record erased": {
			server:     retained(""),
			replicas:   3,
			key:        "b",
			verdict:    silent,
			neverReady: true,
			want:       "",
		},
		"inline key kept": {
			server:     inline,
			replicas:   3,
			key:        render.Keys{Current: "old"}.Fingerprints().Current,
			verdict:    healthy,
			neverReady: false,
			want:       "",
		},
		"inline key changed": {
			server:     inline,
			replicas:   3,
			key:        "b",
			verdict:    healthy,
			neverReady: false,
			want:       "another encryption key",
		},
	} {
		out := render.Output{KeyFingerprints: render.Keys{Current: tc.key, Previous: tc.previous}}
		out.Authenticated = strings.HasSuffix(name, "with auth")
		for i := range tc.replicas {
			out.Servers = append(out.Servers, render.Server{Name: render.ServerName("demo", i)})
		}

		got := Check(out, observe.Servers{tc.server}, tc.verdict, tc.neverReady)
		if got.Blocks() != (tc.want != "") || got.Blocks() && !strings.Contains(wait.Describe(got), tc.want) {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}

func TestEarlierKeyIsRecordedUntilTheServerHasConverted(t *testing.T) {
	for name, tc := range map[string]struct {
		server  observe.Server
		verdict settled.Verdict
		want    string
	}{
		"not started":      {server: pending("a", "b"), verdict: settled.Verdict{Settled: true}, want: "a"},
		"converting":       {server: running("a", "b"), verdict: settled.Verdict{}, want: "a b"},
		"unloaded streams": {server: running("a", "b"), verdict: unloaded, want: "a b"},
		"converted":        {server: running("a b", "b"), verdict: settled.Verdict{Settled: true}, want: "b"},
		"Pod without key":  {server: running("a", ""), verdict: settled.Verdict{Settled: true}, want: "a"},
	} {
		if got := recordFor(tc.server, tc.verdict); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
