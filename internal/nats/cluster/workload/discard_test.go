package workload

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestOnlyObjectsWithoutDataAreDiscarded(t *testing.T) {
	const (
		statefulSet = "*v1.StatefulSet"
		pvc         = "*v1.PersistentVolumeClaim"
		configMap   = "*v1.ConfigMap"
	)
	otherClass := func(s *observe.Server) { s.StatefulSet = set("d2") }
	deleted := func(s *observe.Server) { s.StatefulSet = nil }
	refused := func(s *observe.Server) { s.Cause = "exceeded quota" }
	stopped := func(s *observe.Server) { s.StatefulSet.Spec.Replicas = new(int32(0)) }

	inPhase := func(phase corev1.PersistentVolumeClaimPhase) func(*observe.Server) {
		return func(s *observe.Server) {
			s.PVC = &corev1.PersistentVolumeClaim{Status: corev1.PersistentVolumeClaimStatus{Phase: phase}}
			s.PVC.Labels = map[string]string{v1beta1.LabelServer: s.Name}
		}
	}

	bound := inPhase(corev1.ClaimBound)
	unbound := inPhase(corev1.ClaimPending)
	for name, tc := range map[string]struct {
		server     observe.Server
		neverReady bool
		want       string
	}{
		"waiting for its volume":     {server: server(0, unbound), neverReady: true, want: ""},
		"other class, unbound":       {server: server(0, otherClass, unbound), neverReady: false, want: statefulSet},
		"other class, PVC refused":   {server: server(0, otherClass, refused), neverReady: false, want: statefulSet},
		"other class, being copied":  {server: server(0, otherClass, unbound, stopped), neverReady: false, want: ""},
		"other class, bound":         {server: server(0, otherClass, bound, refused), neverReady: false, want: ""},
		"other class, never ready":   {server: server(0, otherClass, bound), neverReady: true, want: statefulSet},
		"leftover unbound PVC":       {server: server(0, deleted, unbound), neverReady: false, want: pvc},
		"leftover bound PVC":         {server: server(0, deleted, bound), neverReady: true, want: ""},
		"other mode, never ready":    {server: server(0, config(configStandalone)), neverReady: true, want: statefulSet},
		"other mode, has been ready": {server: server(0, config(configStandalone)), neverReady: false, want: ""},
		"leftover configuration": {
			server:     server(0, config(configNoStream), deleted),
			neverReady: true,
			want:       configMap,
		},
		"PVC without labels": {
			server:     server(0, deleted, unbound, func(s *observe.Server) { s.PVC.Labels = nil }),
			neverReady: true,
			want:       "",
		},
		"PVC that a restore tool fills": {
			server: server(0, deleted, unbound, func(s *observe.Server) {
				s.PVC.Annotations = map[string]string{v1beta1.AnnotationHistory: `{"version":"2.15.3"}`}
			}),
			neverReady: true,
			want:       "",
		},
		"PVC that names a volume": {
			server:     server(0, deleted, unbound, func(s *observe.Server) { s.PVC.Spec.VolumeName = "pv" }),
			neverReady: true,
			want:       "",
		},
		"PVC that restores a snapshot": {
			server: server(0, deleted, unbound, func(s *observe.Server) {
				s.PVC.Spec.DataSource = &corev1.TypedLocalObjectReference{}
			}),
			neverReady: true,
			want:       "",
		},
	} {
		in := Input{
			Rendered: rendered(2), JetStream: true, NeverReady: tc.neverReady, Servers: fact.Known(observe.Servers{tc.server}),
		}
		in.Rendered.Servers[0].Config = []byte(configClustered)
		got := ""
		if discard := Decide(in).Discard; len(discard) > 0 {
			got = fmt.Sprintf("%T", discard[0])
		}

		if got != tc.want {
			t.Errorf("%s: discards %q, want %q", name, got, tc.want)
		}
	}
}

func TestAuthCannotBeRemovedFromAServer(t *testing.T) {
	in := Input{Rendered: rendered(1), Servers: fact.Known(observe.Servers{server(0, config(`{"system_account":"A"}`))})}
	if !Decide(in).Blocker.Blocks() {
		t.Error("not blocked")
	}
}
