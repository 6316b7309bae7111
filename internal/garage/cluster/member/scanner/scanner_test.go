package scanner

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

func TestStateOfAScanPod(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) string { return `"` + now.Add(-d).Format(time.RFC3339) + `"` }
	container := func(fields string) string { return "containerStatuses: [{name: scan, " + fields + "}]" }
	running := func(ready string, since time.Duration) string {
		return container("ready: "+ready+", state: {running: {startedAt: "+ago(48*time.Hour)+"}}") +
			", conditions: [{type: ContainersReady, lastTransitionTime: " + ago(since) + "}]"
	}

	for name, c := range map[string]struct {
		status string
		phase  diskscan.Phase
		text   string
	}{
		"new": {status: "", phase: diskscan.Pending},
		"no image": {
			status: container("state: {waiting: {reason: ErrImagePull}}"),
			phase:  diskscan.Pending,
			text:   "ImagePullBackOff",
		},
		"slow":            {status: running("true", 47*time.Hour), phase: diskscan.Running},
		"briefly unready": {status: running("false", time.Minute), phase: diskscan.Running},
		"blocked probe":   {status: running("false", 48*time.Hour), phase: diskscan.Running, text: "may be hung"},
		"hung":            {status: running("false", 6*time.Minute), phase: diskscan.Failed, text: "stopped responding"},
		"done": {
			status: container("state: {terminated: {exitCode: 0, message: found}}"),
			phase:  diskscan.Succeeded,
			text:   "found",
		},
		"failed": {
			status: container("state: {terminated: {exitCode: 1, message: denied}}"),
			phase:  diskscan.Failed,
			text:   "denied",
		},
		"evicted": {status: "phase: Failed, reason: Evicted", phase: diskscan.Failed, text: "Evicted"},
	} {
		pod := corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "scan"}}}}
		if err := yaml.UnmarshalStrict([]byte("{"+c.status+"}"), &pod.Status); err != nil {
			t.Fatal(err)
		}

		got := podState(t.Context(), step.Env{}, observe.Node{ScanPods: []corev1.Pod{pod}}, render.Scan{Pod: &pod})
		if got.Phase != c.phase {
			t.Errorf("%s: got.Phase = %q, want %q", name, got.Phase, c.phase)
		}
		if !strings.Contains(got.Output+got.Problem, c.text) {
			t.Errorf("%s: got.Output+got.Problem = %q, want it to contain %q", name, got.Output+got.Problem, c.text)
		}
	}
}

func TestHungScanPodsDoNotAccumulate(t *testing.T) {
	var node observe.Node
	for i, want := range []diskscan.Phase{diskscan.NotStarted, diskscan.NotStarted, diskscan.Pending} {
		hung := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "hung", DeletionTimestamp: new(metav1.Now())}}
		node.ScanPods = append(node.ScanPods, hung)
		if got := podState(t.Context(), step.Env{}, node, render.Scan{Pod: &corev1.Pod{}}); got.Phase != want {
			t.Errorf("with %d terminating Pods: %+v", i+1, got)
		}
	}
}

func TestRunningScanPodIsMeasured(t *testing.T) {
	pod := corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "scan"}}}}
	status := "{podIP: 192.0.2.1, containerStatuses: [{name: scan, ready: true, state: {running: {}}}]}"
	if err := yaml.UnmarshalStrict([]byte(status), &pod.Status); err != nil {
		t.Fatal(err)
	}

	scan := render.Scan{Pod: &pod, Request: diskscan.Request{Kind: diskscan.Count}}
	for reply, want := range map[answer]string{`{"phase":"Running","reads":7}`: "entry 7 ", "blocked": ""} {
		env := step.Env{Admin: observe.Admin{Transport: reply}}
		got := Measure("n", podState(t.Context(), env, observe.Node{ScanPods: []corev1.Pod{pod}}, scan))
		if !strings.Contains(got.Position, want) {
			t.Errorf("%s: got.Position = %q, want it to contain %q", reply, got.Position, want)
		}
		if got.Active != (want == "") {
			t.Errorf("%s: got.Active = %t, want %t", reply, got.Active, want == "")
		}
	}
}

// An answer is the body of every response.
type answer string

func (a answer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(a)))}, nil
}
