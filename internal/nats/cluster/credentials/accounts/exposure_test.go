package accounts

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestAnonymousUserReachesNoFurtherExternalService(t *testing.T) {
	const (
		external  = "service: {type: LoadBalancer}"
		verified  = "tls: {secretRef: {name: s}, clientAuth: {caSecretRef: {name: s, key: k}}}"
		logins    = `{"users": [{"name": "app"}]}`
		guest     = `{"users": [{"name": "guest", "anonymous": true}]}`
		mqttGuest = `{"users": [{"name": "guest", "anonymous": true, "connectionTypes": ["MQTT"]}]}`
		leaf      = `{"users": [{"name": "guest", "anonymous": true, "connectionTypes": ["LEAFNODE"]}]}`
	)
	for name, c := range map[string]struct{ spec, applied, wanted, port string }{
		"added":               {spec: external, applied: logins, wanted: guest, port: "client"},
		"widened":             {spec: external, applied: mqttGuest, wanted: guest, port: "client"},
		"leaf nodes":          {spec: "leafnodes: {" + external + "}", applied: logins, wanted: leaf, port: "leafnodes"},
		"another listener":    {spec: external + ", mqtt: {}", applied: logins, wanted: mqttGuest},
		"inside Kubernetes":   {spec: "mqtt: {}", applied: logins, wanted: guest},
		"client certificates": {spec: external + ", " + verified, applied: logins, wanted: guest},
		"consent":             {spec: external + ", exposeWithoutLogins: true", applied: logins, wanted: guest},
		"already open":        {spec: external, applied: guest, wanted: guest},
		"lost Secret":         {spec: external, wanted: guest},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := &v1beta1.NatsCluster{}
			if err := yaml.UnmarshalStrict([]byte("{"+c.spec+", staticAuth: "+c.wanted+"}"), &cluster.Spec); err != nil {
				t.Fatal(err)
			}
			cluster.Status.NeverReady = new(false)
			servers := observe.Servers{{Name: "demo-0", StatefulSet: &appsv1.StatefulSet{}}}
			snap := observe.Snapshot{Cluster: cluster, Servers: fact.Known(servers)}

			got := checkAccess(snap, file{spec: cluster.Spec}, []byte(c.applied), true)

			if got.Blocks() != (c.port != "") || !strings.Contains(got.Cause, c.port) {
				t.Errorf("cause = %q, want the open port %q", got.Cause, c.port)
			}
		})
	}
}
