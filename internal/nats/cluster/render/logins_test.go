package render_test

import (
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestOpenPortsOfExternalServices(t *testing.T) {
	const (
		external = "service: {type: NodePort}"
		user     = "{user: a, password: b}"
		login    = "{name: a, passwordSecretRef: {name: s, key: k}}"
		verified = "tls: {secretRef: {name: s}, clientAuth: {caSecretRef: {name: s, key: k}}}"
	)
	extra := func(inline string) string { return external + ", extraConfig: {inline: {" + inline + "}}" }
	guest := func(more string) string { return "staticAuth: {users: [{name: g, anonymous: true" + more + "}]}" }
	client := []string{render.Client}

	for name, c := range map[string]struct {
		spec string
		want []string
	}{
		"inside Kubernetes":      {spec: "websocket: {}, mqtt: {}"},
		"client":                 {spec: external, want: client},
		"consent":                {spec: external + ", exposeWithoutLogins: true"},
		"WebSocket":              {spec: "websocket: {" + external + "}", want: []string{render.WebSocket}},
		"MQTT":                   {spec: "mqtt: {" + external + "}", want: []string{render.MQTT}},
		"static user":            {spec: external + ", staticAuth: {users: [" + login + "]}"},
		"anonymous user":         {spec: external + ", " + guest(""), want: client},
		"anonymous elsewhere":    {spec: external + ", " + guest(", connectionTypes: [MQTT]")},
		"no anonymous leaf":      {spec: "leafnodes: {" + external + "}, " + guest("")},
		"client certificates":    {spec: external + ", " + verified},
		"raw user":               {spec: extra("authorization: {users: [" + user + "]}")},
		"raw token":              {spec: extra("authorization: {token: t}")},
		"raw account":            {spec: extra("accounts: {A: {users: [" + user + "]}}")},
		"only a timeout":         {spec: extra("authorization: {timeout: 3}"), want: client},
		"only system users":      {spec: extra("accounts: {$SYS: {users: [" + user + "]}}"), want: client},
		"account without a user": {spec: extra("accounts: {A: {}}"), want: client},
		"raw anonymous user":     {spec: extra("no_auth_user: a, authorization: {users: [" + user + "]}"), want: client},
		"anonymous leaf": {
			spec: "leafnodes: {" + external + "}, " + guest(", connectionTypes: [LEAFNODE]"),
			want: []string{render.Leafnodes},
		},
		"certificates of another listener": {
			spec: external + ", mqtt: {}, servicePorts: [mqtt], " + verified,
			want: []string{render.MQTT},
		},
		"login of another listener": {
			spec: "websocket: {}, servicePorts: [websocket], " + extra("websocket: {authorization: {token: t}}"),
			want: client,
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := &v1beta1.NatsCluster{}
			manifest := "{metadata: {name: demo}, spec: {version: 2.15.4, replicas: 1, jetstream: {}, " +
				"exporter: {enabled: false}, " + c.spec + "}}"
			if err := yaml.UnmarshalStrict([]byte(manifest), cluster); err != nil {
				t.Fatal(err)
			}

			out := must.Get(render.Render(render.Input{
				Cluster:     cluster,
				SystemUsers: render.SystemUsers{Controller: "UA", Balancer: "UB"},
				ClientCAs:   map[string][]byte{render.Client: []byte("ca")},
			}))

			var got []string
			for _, service := range out.External {
				got = append(got, service.Open...)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("open ports = %v, want %v", got, c.want)
			}
		})
	}
}
