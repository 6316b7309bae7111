package render_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func TestOnlyAStartedEphemeralNodeKeepsItsGracePeriod(t *testing.T) {
	// These are the Pod spec hashes of the inputs with a grace period of 60 seconds.
	const (
		onPVCs     = "1b8c8e7c0524235d"
		onEmptyDir = "30653cb3b4fa0b1b"
	)
	ephemeral := with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
		spec.Storage.Data.Type = v1beta2.VolumeTypeEmptyDir
	})

	for name, c := range map[string]struct {
		in          render.Input
		startedWith string
		want        int64
	}{
		"PVCs":                  {in: quickstart(), startedWith: onPVCs, want: render.GracePeriodSeconds},
		"EmptyDir":              {in: ephemeral, startedWith: onEmptyDir, want: 60},
		"EmptyDir with an edit": {in: ephemeral, startedWith: "other", want: render.GracePeriodSeconds},
		"new node on EmptyDir":  {in: ephemeral, want: render.GracePeriodSeconds},
	} {
		t.Run(name, func(t *testing.T) {
			if c.startedWith != "" {
				started := first(t, c.in)
				template := &started.StatefulSet.Spec.Template
				template.Spec.TerminationGracePeriodSeconds = new(int64(60))
				template.Annotations[v1beta2.AnnotationPodSpecHash] = c.startedWith
				c.in.Started = runningAs(started)
			}

			node := first(t, c.in)

			if got := *pod(node).TerminationGracePeriodSeconds; got != c.want {
				t.Errorf("grace period = %d, want %d", got, c.want)
			}
			if restarts := node.PodSpecHash != c.startedWith; restarts != (c.want == render.GracePeriodSeconds) {
				t.Errorf("revision = %s after %q, want it to change only with the grace period", node.PodSpecHash, c.startedWith)
			}
		})
	}
}
