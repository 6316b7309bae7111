//go:build integration

package chart

import (
	"os/exec"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func garageChart() chart {
	return chart{
		name:      "holdfast-garage",
		program:   "garage-operator",
		valuesKey: "controller",
		groups:    []string{"garage.rajsingh.info"},
		invalidValues: map[string]invalidValue{
			"unknown leaderElection key": {
				values: within("controller", "leaderElection", map[string]any{"enable": false}),
				named:  "enable",
			},
			"empty Garage image": {values: within("controller", "garageImage", ""), named: "garageImage"},
			"unsafe flag in extraArgs": {
				values: within("controller", "extraArgs", []any{"--unsafe-allow-no-leader-election"}),
				named:  "extraArgs",
			},
		},
		customValues: map[string]any{
			"garageImage":    "registry.example.com/garage:v2.3.0",
			"leaderElection": map[string]any{"enabled": false, "unsafeAllowDisabled": true},
		},
		newResource: func(namespace, name string) client.Object {
			size := resource.MustParse("1Gi")
			return &v1beta2.GarageCluster{
				ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
				Spec: v1beta2.GarageClusterSpec{Storage: v1beta2.StorageSpec{
					Metadata: &v1beta2.VolumeConfig{VolumeShape: v1beta2.VolumeShape{Size: &size}},
					Data:     &v1beta2.DataVolumeConfig{VolumeShape: v1beta2.VolumeShape{Size: &size}},
				}},
			}
		},
		reasons:    []string{v1beta2.ReasonNotAllReplicasReady, v1beta2.ReasonWaitingForLayoutSync},
		metric:     `garage_operator_condition{kind="GarageCluster",name="one"`,
		everywhere: func(*installation) {},
		watching:   expectDefaultImage,
	}
}

// TestOneLayoutWriter checks that disabling leader election requires an explicit opt-in, one replica and the Recreate
// strategy.
func TestOneLayoutWriter(t *testing.T) {
	c := garageChart()
	const (
		allowUnsafe  = true
		refuseUnsafe = false
	)
	off := func(replicas int, unsafe bool) map[string]any {
		return map[string]any{"controller": map[string]any{
			"replicas": replicas, "leaderElection": map[string]any{"enabled": false, "unsafeAllowDisabled": unsafe},
		}}
	}

	for named, values := range map[string]map[string]any{
		"unsafeAllowDisabled": off(1, refuseUnsafe), "controller.replicas=1": off(2, allowUnsafe),
	} {
		_, err := c.template(t, "default", release, values)
		if err == nil {
			t.Errorf("%v: c.template() error = nil, want an error", values)
			continue
		}
		if !strings.Contains(err.Error(), named) {
			t.Errorf("%v: c.template() error = %q, want it to contain %q", values, err, named)
		}
	}

	if strategy := only[*appsv1.Deployment](t, c.rendered(t, "default", off(1, allowUnsafe))).
		Spec.Strategy.Type; strategy != appsv1.RecreateDeploymentStrategyType {
		t.Errorf("strategy is %s, want Recreate", strategy)
	}
	if strategy := only[*appsv1.Deployment](t, c.rendered(t, "default", nil)).Spec.Strategy.Type; strategy != "" {
		t.Errorf("with leader election, the strategy is %s", strategy)
	}
}

func TestOperatorRequiresLeaderElection(t *testing.T) {
	tier.FullOnly(t)
	in := install(t, garageChart(), env.Start(t).Namespace(t), nil)
	output, err := exec.CommandContext(t.Context(), in.binary, "--leader-elect=false").CombinedOutput()
	if err == nil {
		t.Error("err = nil, want an error")
	}
	if !strings.Contains(string(output), "--unsafe-allow-no-leader-election") {
		t.Errorf("output = %q, want it to contain %q", string(output), "--unsafe-allow-no-leader-election")
	}
}

// expectDefaultImage checks that nodes default to the Garage image from the chart values.
func expectDefaultImage(in *installation, one, _, _ string) {
	in.Helper()
	set := &appsv1.StatefulSet{}
	in.Must(in.env.Client.Get(in.Context(), client.ObjectKey{Namespace: one, Name: "one-storage-0"}, set))
	if image := set.Spec.Template.Spec.Containers[0].Image; image != "registry.example.com/garage:v2.3.0" {
		in.Errorf("Garage's image is %s", image)
	}
}
