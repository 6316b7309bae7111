package connect

import (
	"net"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

func connectionInStaging(server string) *natsv1beta1.NatsConnection {
	connection := &natsv1beta1.NatsConnection{}
	connection.Name = "app"
	connection.Namespace = "staging"
	connection.Spec.Servers = []string{server}
	return connection
}

func TestShortHostNamesGetTheNamespaceOfTheConnection(t *testing.T) {
	for server, want := range map[string]string{
		"nats://demo:4222":        "nats://demo.staging.svc:4222",
		"nats://nats":             "nats://nats.staging.svc",
		"demo":                    "demo.staging.svc",
		"demo:4222":               "demo.staging.svc:4222",
		"wss://demo/a.b":          "wss://demo.staging.svc/a.b",
		"nats-leaf://hub-ln:7422": "nats-leaf://hub-ln.staging.svc:7422",

		"nats://demo.prod:4222": "nats://demo.prod:4222",
		"nats://demo.:4222":     "nats://demo.:4222",
		"nats://localhost:4222": "nats://localhost:4222",
		"nats://127.0.0.1":      "nats://127.0.0.1",
		"nats://[::1]:4222":     "nats://[::1]:4222",
		"nats://demo:port":      "nats://demo:port",
		"nats://demo@demo":      "nats://demo@demo",
		"nats://:4222":          "nats://:4222",
	} {
		connection := connectionInStaging(server)

		settings, err := Resolve(t.Context(), nil, connection)
		if err != nil || !slices.Equal(settings.Servers, []string{want}) {
			t.Errorf("%s: got %q, %v, want %s", server, settings.Servers, err, want)
		}
		if connection.Spec.Servers[0] != server {
			t.Errorf("%s: the spec was changed to %s", server, connection.Spec.Servers[0])
		}
	}
}

// A recordingDialer notes each address, and fails as the resolver does.
type recordingDialer struct{ addresses []string }

func (d *recordingDialer) Dial(network, address string) (net.Conn, error) {
	d.addresses = append(d.addresses, address)
	return noSuchHost{}.Dial(network, address)
}

func TestPoolDialsTheServicesOfAShortHostName(t *testing.T) {
	dialer := &recordingDialer{}
	pool := &Pool{Preset: "test", TryHeadless: true, Dialer: func(string) nats.CustomDialer { return dialer }}
	defer pool.Close()

	_, err := pool.Get(t.Context(), connectionInStaging("nats://demo:4222"))

	want := []string{"demo.staging.svc:4222", "demo-headless.staging.svc:4222"}
	if err == nil || !slices.Equal(dialer.addresses, want) {
		t.Errorf("dialed %q with the result %v, want failed attempts on %q", dialer.addresses, err, want)
	}
}

func TestShortHostNameIdentifiesItsNatsCluster(t *testing.T) {
	connection := connectionInStaging("nats://demo:4222")
	want := client.ObjectKey{Namespace: "staging", Name: "demo"}
	if got, isLocal := ClusterOf(connection); !isLocal || got != want {
		t.Errorf("ClusterOf() = %s, %v, want %s", got, isLocal, want)
	}

	scheme := runtime.NewScheme()
	if err := natsv1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	reader := fake.NewClientBuilder().WithScheme(scheme).WithObjects(connection).Build()
	if !NamesOnlyMissingClusters(t.Context(), reader, reader, client.ObjectKeyFromObject(connection)) {
		t.Error("NamesOnlyMissingClusters() = false, although the NatsCluster does not exist")
	}
}
