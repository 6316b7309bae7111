package render_test

import (
	"encoding/json"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestPodIPsAreHiddenFromOutsideClients(t *testing.T) {
	type spec = v1beta1.NatsClusterSpec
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
		// want has no_advertise for clients and for leaf nodes.
		want string
	}{
		"ClusterIP":            {func(*spec) {}, "false,false"},
		"NodePort":             {func(s *spec) { s.Service = nodePort }, "true,false"},
		"WebSocket":            {func(s *spec) { s.WebSocket = &v1beta1.AdvertisedListener{} }, "true,false"},
		"WebSocket by name":    {func(s *spec) { s.WebSocket = &named }, "false,false"},
		"leaf nodes inside":    {leaves(v1beta1.AdvertisedListener{}), "false,false"},
		"leaf nodes outside":   {leaves(v1beta1.AdvertisedListener{Listener: outside}), "false,true"},
		"leaf nodes by a name": {leaves(v1beta1.AdvertisedListener{Listener: outside, Advertise: "a:1"}), "false,false"},
		"overridden": {func(s *spec) {
			s.Service = nodePort
			s.ExtraConfig.Inline = patch(`{"cluster": {"no_advertise": false}}`)
		}, "false,false"},
	} {
		out := mustRender(t, with(func(_ *render.Input, s *spec) { tc.edit(s) }))
		var config struct {
			Cluster, Leafnodes struct {
				Hidden bool `json:"no_advertise"`
			}
		}
		if err := json.Unmarshal(out.Servers[0].Config, &config); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%t,%t", config.Cluster.Hidden, config.Leafnodes.Hidden); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
