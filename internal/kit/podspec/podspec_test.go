package podspec_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

func TestOverlay(t *testing.T) {
	type entries = map[string]string
	base := entries{"a": "1", "b": "1"}
	for name, c := range map[string]struct{ base, over, want entries }{
		"nothing":   {base: nil, over: entries{}, want: nil},
		"base only": {base: base, want: base},
		"both":      {base: base, over: entries{"b": "2", "c": "2"}, want: entries{"a": "1", "b": "2", "c": "2"}},
	} {
		if got := podspec.Overlay(c.base, c.over); !cmp.Equal(got, c.want) {
			t.Errorf("%s: podspec.Overlay() = %+v, want %+v", name, got, c.want)
		}
	}

	podspec.Overlay(base, nil)["a"] = "3"
	if base["a"] != "1" {
		t.Error("the base was written to")
	}
}

func TestUnprivileged(t *testing.T) {
	got := podspec.Unprivileged(1000)
	if *got.RunAsUser != 1000 {
		t.Errorf("got.RunAsUser = %v, want 1000", *got.RunAsUser)
	}
	if *got.RunAsGroup != 1000 {
		t.Errorf("got.RunAsGroup = %v, want 1000", *got.RunAsGroup)
	}
	if *got.FSGroup != 1000 {
		t.Errorf("got.FSGroup = %v, want 1000", *got.FSGroup)
	}
	if !*got.RunAsNonRoot {
		t.Error("got.RunAsNonRoot = false, want true")
	}
	if *got.FSGroupChangePolicy != corev1.FSGroupChangeOnRootMismatch {
		t.Errorf("got.FSGroupChangePolicy = %q, want %q", *got.FSGroupChangePolicy, corev1.FSGroupChangeOnRootMismatch)
	}
	if got.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
		t.Errorf("got.SeccompProfile.Type = %q, want %q", got.SeccompProfile.Type, corev1.SeccompProfileTypeRuntimeDefault)
	}
}

func TestCheckResources(t *testing.T) {
	list := func(cpu, memory string) corev1.ResourceList {
		return corev1.ResourceList{
			corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory),
		}
	}
	for name, c := range map[string]struct {
		resources corev1.ResourceRequirements
		at, why   string
	}{
		"none": {resources: corev1.ResourceRequirements{}},
		"well": {resources: corev1.ResourceRequirements{Requests: list("1", "1Gi"), Limits: list("1", "2Gi")}},
		"negative": {
			resources: corev1.ResourceRequirements{Limits: list("1", "-1")},
			at:        "x.limits.memory",
			why:       "must not be negative",
		},
		"the first": {
			resources: corev1.ResourceRequirements{Requests: list("-1", "-1")},
			at:        "x.requests.cpu",
			why:       "must not be negative",
		},
		"above the limit": {
			resources: corev1.ResourceRequirements{Requests: list("1", "2Gi"), Limits: list("1", "1Gi")},
			at:        "x.requests.memory",
			why:       "the request is more than the limit",
		},
	} {
		at, why := podspec.CheckResources("x", c.resources)
		if at != c.at {
			t.Errorf("%s: at = %q, want %q", name, at, c.at)
		}
		if why != c.why {
			t.Errorf("%s: why = %q, want %q", name, why, c.why)
		}
	}
}

func TestCheckMetadata(t *testing.T) {
	type entries = map[string]string
	for name, c := range map[string]struct {
		labels, annotations entries
		at                  string
	}{
		"none":         {labels: nil},
		"well":         {labels: entries{"a": "b"}, annotations: entries{"a": "any thing"}},
		"a label":      {labels: entries{"a": "b c"}, at: "l"},
		"annotations":  {labels: entries{"a": "b"}, annotations: entries{"a b": "c"}, at: "n"},
		"the first by": {labels: entries{"z z": "b", "y y": "b"}, at: "l"},
	} {
		at, why := podspec.CheckMetadata("l", "n", c.labels, c.annotations)
		if at != c.at {
			t.Errorf("%s: at = %q, want %q", name, at, c.at)
		}
		if (why == "") != (at == "") {
			t.Errorf("%s: why = %q, want it empty: %t", name, why, at == "")
		}
	}
}

func TestSelectMembersCompletesOnlyMissingSelectors(t *testing.T) {
	own := &metav1.LabelSelector{MatchLabels: map[string]string{"app": "other"}}
	members := &metav1.LabelSelector{MatchLabels: map[string]string{"cluster": "demo"}}
	spec := corev1.PodSpec{
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{}, {LabelSelector: own}},
		Affinity: &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{}},
		}},
	}
	pod := spec

	podspec.SelectMembers(&pod, members.MatchLabels)

	got := []*metav1.LabelSelector{
		pod.TopologySpreadConstraints[0].LabelSelector,
		pod.TopologySpreadConstraints[1].LabelSelector,
		pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector,
		spec.TopologySpreadConstraints[0].LabelSelector,
	}
	if diff := cmp.Diff([]*metav1.LabelSelector{members, own, members, nil}, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}
