//go:build integration

package chart

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestPolicies checks that policies.install controls the admission policies.
func TestPolicies(t *testing.T) {
	for name, c := range map[string]struct {
		chart chart
		want  int
	}{"garage": {chart: garageChart(), want: 16}, "nats": {chart: natsChart(), want: 6}} {
		count := func(values map[string]any) (policies, bindings int) {
			for _, object := range c.chart.rendered(t, "default", values) {
				switch object.GetKind() {
				case "ValidatingAdmissionPolicy":
					policies++
				case "ValidatingAdmissionPolicyBinding":
					bindings++
				}
			}
			return policies, bindings
		}

		if policies, bindings := count(nil); policies != c.want || bindings != c.want {
			t.Errorf("%s: %d policies and %d bindings", name, policies, bindings)
		}
		if policies, bindings := count(map[string]any{"policies": map[string]any{"install": false}}); policies+bindings != 0 {
			t.Errorf("%s: %d policies and %d bindings that are not wanted", name, policies, bindings)
		}
	}
}

// TestMemoryLimit checks that GOMEMLIMIT is 75% of a memory limit given in Mi or Gi.
func TestMemoryLimit(t *testing.T) {
	tier.FullOnly(t)
	c := garageChart()
	for limit, want := range map[string]string{"256Mi": "192MiB", "2Gi": "1536MiB", "1G": "", "": ""} {
		resources := map[string]any{}
		if limit != "" {
			resources["limits"] = map[string]any{"memory": limit}
		} else {
			resources["limits"] = nil // or helm would merge the chart's own
		}
		deployment := only[*appsv1.Deployment](t,
			c.rendered(t, "default", map[string]any{"controller": map[string]any{"resources": resources}}))
		got := ""
		for _, variable := range deployment.Spec.Template.Spec.Containers[0].Env {
			if variable.Name == "GOMEMLIMIT" {
				got = variable.Value
			}
		}

		if got != want {
			t.Errorf("limit %q: %q, want %q", limit, got, want)
		}
	}

	c.rendered(t, "default", map[string]any{"controller": map[string]any{"resources": nil}})
}

// TestMetricsCertificate checks that the certificate Secret is mounted at --metrics-cert-dir.
func TestMetricsCertificate(t *testing.T) {
	for _, c := range []chart{garageChart(), natsChart()} {
		values := map[string]any{"metrics": map[string]any{"certificateSecret": "mine"}}
		pod := only[*appsv1.Deployment](t, c.rendered(t, "default", values)).Spec.Template.Spec
		mounted := slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Secret != nil && v.Secret.SecretName == "mine"
		})

		mounts := pod.Containers[0].VolumeMounts
		if !mounted {
			t.Errorf("%s: mounted = false, want true", c.name)
		}
		if len(mounts) != 1 {
			t.Errorf("%s: len(mounts) = %v, want 1: %+v", c.name, len(mounts), mounts)
			continue
		}
		if !slices.Contains(pod.Containers[0].Args, "--metrics-cert-dir="+mounts[0].MountPath) {
			t.Errorf("%s: pod.Containers[0].Args = %q, want it to contain %q",
				c.name, pod.Containers[0].Args, "--metrics-cert-dir="+mounts[0].MountPath)
		}
	}
}
