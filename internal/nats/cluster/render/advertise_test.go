package render_test

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestPodIPsAreHiddenFromOutsideClients(t *testing.T) {
	type spec = v1beta1.NatsClusterSpec
	type hiddenFrom struct{ clients, leafNodes bool }
	nodePort := &v1beta1.ServiceTemplate{Type: corev1.ServiceTypeNodePort}
	outside := v1beta1.Listener{Service: nodePort}
	named := v1beta1.AdvertisedListener{Advertise: "a:1"}

	leaves := func(listener v1beta1.AdvertisedListener) func(*spec) {
		return func(s *spec) {
			s.Leafnodes = &listener
			s.ExtraConfig.Inline = patch(`{"leafnodes": {"authorization": {"user": "a", "password": "b"}}}`)
		}
	}

	for name, tc := range map[string]struct {
		edit func(*spec)
		want hiddenFrom
	}{
		"ClusterIP": {edit: func(*spec) {}, want: hiddenFrom{}},
		"NodePort":  {edit: func(s *spec) { s.Service = nodePort }, want: hiddenFrom{clients: true}},
		"WebSocket": {
			edit: func(s *spec) { s.WebSocket = &v1beta1.AdvertisedListener{} },
			want: hiddenFrom{clients: true},
		},
		"WebSocket by name": {edit: func(s *spec) { s.WebSocket = &named }, want: hiddenFrom{}},
		"leaf nodes inside": {edit: leaves(v1beta1.AdvertisedListener{}), want: hiddenFrom{}},
		"leaf nodes outside": {
			edit: leaves(v1beta1.AdvertisedListener{Listener: outside}),
			want: hiddenFrom{leafNodes: true},
		},
		"leaf nodes by a name": {
			edit: leaves(v1beta1.AdvertisedListener{Listener: outside, Advertise: "a:1"}),
			want: hiddenFrom{},
		},
		"overridden": {
			edit: func(s *spec) {
				s.Service = nodePort
				s.ExtraConfig.Inline = patch(`{"cluster": {"no_advertise": false}}`)
			},
			want: hiddenFrom{},
		},
	} {
		in := quickstartWith(func(_ *render.Input, s *spec) { tc.edit(s) })
		if got := render.AnnouncesPodIPs(in.Cluster.Spec); got == tc.want.clients && in.Cluster.Spec.Replicas > 1 {
			t.Errorf("%s: AnnouncesPodIPs = %t, want %t", name, got, !got)
		}

		out := mustRender(t, in)
		var config struct {
			Cluster, Leafnodes struct {
				Hidden bool `json:"no_advertise"`
			}
		}
		if err := json.Unmarshal(out.Servers[0].Config, &config); err != nil {
			t.Fatal(err)
		}

		got := hiddenFrom{clients: config.Cluster.Hidden, leafNodes: config.Leafnodes.Hidden}
		if got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}
