//go:build integration

package plugin

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

func TestPlanTakesACommitAsAWhole(t *testing.T) {
	f := newFixture(t)
	address := f.connectToExternalNATS().Conn().ConnectedUrl()
	consumers := manifest("NatsConsumer", "billing", "streamRef: {name: orders}") +
		manifest("NatsConsumer", "audit", "connectionRef: {name: demo}, stream: ORDERS")

	stream := manifest("NatsStream", "orders", "connectionRef: {name: demo}, name: ORDERS")
	f.expect("plan -f "+f.file(consumers), cli.ExitUnknown, "does not exist")

	f.expect(
		"plan -f "+f.file(consumers+stream),
		0,
		"Create consumer billing",
		"Create consumer audit",
		"Create stream ORDERS with 1 replica",
	)

	connection := manifest("NatsConnection", "new",
		fmt.Sprintf("servers: [%q], token: {secretKeyRef: {name: login, key: token}}", address))
	const secret = "---\n{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {token: abc}}\n"
	throughNew := strings.ReplaceAll(consumers+stream, "{name: demo}", "{name: new}") + connection
	f.expect("plan -f "+f.file(throughNew+secret), 0, "Create consumer billing", "Create stream ORDERS")

	// An unreviewed manifest must not make the plugin send a stored Secret to a server that the manifest names.
	f.CreateSecret("login", map[string]string{"token": "abc"})
	f.expect("plan -f "+f.file(throughNew), cli.ExitUnknown, "does not send Secret login")

	// The same applies to the edit of a connection, whose stored spec says nothing about the new servers.
	unchanged := manifest("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", address))
	f.expect("plan -f "+f.file(stream+unchanged), 0, "Create stream ORDERS")
	edited := strings.Replace(connection, "name: new", "name: demo", 1)
	f.expect("plan -f "+f.file(edited), cli.ExitUnknown, "the resources that use it are not checked")
	f.Expect(f.expect("plan -f "+f.file(consumers+stream+edited), cli.ExitUnknown,
		"not checked, because the input edits NatsConnection demo").stdout).NotTo(gomega.ContainSubstring("Create"))
}

func TestPlanCautionsAgainstUntestedVersions(t *testing.T) {
	f := newFixture(t)
	f.install("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a")
	f.install("holdfast-garage", "controller.image.repository=a")
	sample, err := os.ReadFile("../../../config/samples/garage-quickstart.yaml")
	f.Must(err)

	plan := func(natsVersion, garageVersion string) string {
		garage := strings.Replace(string(sample), "\nspec:\n", "\nspec:\n  image: garage:v"+garageVersion+"\n", 1)
		return "plan -f " + f.file(garage+manifest("NatsCluster", "demo", "replicas: 1, version: "+natsVersion))
	}
	f.expect(plan("2.16.0", "2.7.0"), 0, "Caution nats-server 2.16 is newer", "Unverified", "Caution Garage 2.7 is newer")
	f.Expect(f.expect(plan("2.15.30", "2.5.9"), 0).stdout).NotTo(gomega.ContainSubstring("Caution"))
}

func TestPlanAcceptsNewClustersWithTheirResources(t *testing.T) {
	f := newFixture(t)
	f.install("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a")
	f.install("holdfast-garage", "controller.image.repository=a")
	f.expect("plan -f ../../../config/samples/garage-quickstart.yaml -f ../../../config/samples/garage-bucket.yaml", 0)

	all := func(namespace string) string {
		return manifest("NatsConsumer", "billing", "streamRef: {name: orders}") +
			manifest("NatsStream", "orders", "connectionRef: {name: demo}") +
			manifest("NatsConnection", "demo", fmt.Sprintf(`servers: ["nats://demo.%s.svc:4222"]`, namespace)) +
			manifest("NatsCluster", "demo", "version: 2.15.0, replicas: 1, jetstream: {}")
	}
	f.expect("plan -f "+f.file(all(f.Namespace)), 0, "Create consumer billing", "Create stream orders with 1 replica")
	f.expect("plan -f "+f.file(strings.Replace(all(f.Namespace), "replicas: 1", "replicas: 3", 1)), 0,
		"Create stream orders with 3 replicas")

	const namespace = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: fresh}}\n"
	moved := strings.ReplaceAll(all("fresh"), "metadata: {", "metadata: {namespace: fresh, ")
	f.expect("plan -f "+f.file(moved), cli.ExitUnknown, "not found")
	f.expect("plan -f "+f.file(moved+namespace), 0, "NatsStream fresh/orders", "Create consumer billing")
	f.expect("plan -f "+f.file(strings.Replace(moved, "replicas: 1", "replicas: -1", 1)+namespace), cli.ExitNo, "Rejected")
}

func TestStatusAcceptsEveryKind(t *testing.T) {
	f := newFixture(t)
	js := f.connectToExternalNATS()
	f.Must(f.apply(manifest("NatsStream", "orders", "connectionRef: {name: demo}, discard: New, maxMsgs: 1") +
		manifest("NatsConsumer", "orphan", "streamRef: {name: missing}")))
	f.await("status natsstream/orders", 0, "NatsStream "+f.Namespace+"/orders", "WithinQuota")
	f.await("status natsconsumer/orphan", cli.ExitUnknown, "Not ready", "does not exist")

	f.ok(js.Publish(t.Context(), "orders", nil))
	f.Patch(f.Object("NatsStream", "orders"), `{"spec": {"description": "checked at once"}}`)
	f.await("status natsstream/orders", 0, "Warning", "refuses new messages")
	f.expect("status", cli.ExitUnknown, "refuses new messages")

	created := map[string]string{}
	for _, objects := range env.Samples(t) {
		for _, object := range objects {
			if kind := object.GetKind(); created[kind] == "" && kube.OwnsGroup(object.GroupVersionKind().Group) {
				created[kind] = "sample"
				object.SetName("sample")
				object.SetNamespace(f.Namespace)
				f.Add(object)
			}
		}
	}

	for _, kind := range kube.Kinds() {
		ref := strings.ToLower(kind.Kind) + "/sample"
		if _, isObject := status.ObjectKind(ref); isObject && created[kind.Kind] != "" {
			f.Expect(f.run("status " + ref).stdout).To(gomega.ContainSubstring(kind.Kind + " " + f.Namespace + "/sample"))
		}
		f.expect("status "+strings.ToLower(kind.Kind)+"/absent", 1, "not found")
	}
}
