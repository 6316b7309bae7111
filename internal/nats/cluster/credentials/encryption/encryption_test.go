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
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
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
	s.StatefulSet, s.Pod = &appsv1.StatefulSet{}, &corev1.Pod{ObjectMeta: marked(key)}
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
	healthy, silent := settled.Verdict{Settled: true}, settled.Verdict{}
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
		"not encrypted":           {running("", ""), 3, "", "", healthy, false, ""},
		"enabled":                 {running("", ""), 3, "a", "", consuming, false, ""},
		"unchanged":               {running("a", "a"), 3, "a", "", silent, false, ""},
		"no PVC":                  {observe.Server{Name: "demo-0"}, 3, "b", "", healthy, false, ""},
		"removed":                 {running("a", "a"), 1, "", "", healthy, false, "cannot decrypt"},
		"removed, not recorded":   {running("", "a"), 1, "", "", healthy, true, "cannot decrypt"},
		"removed, Pod starting":   {pending("", "a"), 1, "", "", silent, false, "cannot decrypt"},
		"corrected before start":  {pending("", "a"), 3, "b", "", silent, true, ""},
		"replaced":                {running("a", "a"), 1, "b", "", healthy, false, "previousKeySecretRef"},
		"rotated":                 {running("a", "a"), 1, "b", "a", healthy, false, ""},
		"rotated with a consumer": {running("a", "a"), 1, "b", "a", consuming, false, "discard consumer A/S/C"},
		"rotated while silent":    {running("a", "a"), 1, "b", "a", silent, false, "has not reported"},
		"rotated, not loaded":     {running("a", "a"), 1, "b", "a", unloaded, false, "has not reported"},
		"rotated with auth":       {running("a", "a"), 1, "b", "a", healthy, false, "expired or deleted accounts"},
		"rotated in a cluster":    {running("a", "a"), 3, "b", "a", healthy, false, "clustered server"},
		"rotation has begun":      {pending("a", "b"), 1, "b", "a", silent, false, ""},
		"previous dropped early":  {running("a b", "b"), 1, "b", "", silent, false, "previousKeySecretRef"},
		"retained, same key":      {retained("a"), 3, "a", "", silent, true, ""},
		"retained, other key":     {retained("a"), 3, "b", "", silent, true, "another encryption key"},
		"retained, no key":        {retained("a"), 3, "", "", silent, true, "cannot decrypt"},
		"retained, record erased": {retained(""), 3, "b", "", silent, true, ""},
		"inline key kept":         {inline, 3, render.Keys{Current: "old"}.Fingerprints().Current, "", healthy, false, ""},
		"inline key changed":      {inline, 3, "b", "", healthy, false, "another encryption key"},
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
		"not started":      {pending("a", "b"), settled.Verdict{Settled: true}, "a"},
		"converting":       {running("a", "b"), settled.Verdict{}, "a b"},
		"unloaded streams": {running("a", "b"), unloaded, "a b"},
		"converted":        {running("a b", "b"), settled.Verdict{Settled: true}, "b"},
		"Pod without key":  {running("a", ""), settled.Verdict{Settled: true}, "a"},
	} {
		if got := recordFor(tc.server, tc.verdict); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
