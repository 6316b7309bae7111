//go:build integration

package plugin

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/specfuzz"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// planOf returns the command that plans the manifests as f.apply applies them.
func (f *fixture) planOf(manifests string) string {
	return "plan --server-side --field-manager user -f " + f.file(manifests)
}

func TestPlanIsUnknownWhileNATSServersDoNotAnswer(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startNATS(4, "")
	f.ok(realnats.CreateStream(t.Context(), f.jetStream(), jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	smaller := f.planOf(strings.Replace(current, "replicas: 4", "replicas: 3", 1))
	restart := f.planOf(strings.Replace(current, "replicas: 4", "replicas: 4, resources: {limits: {memory: 2Gi}}", 1))
	f.expect(smaller, 0, "Drain demo-3")
	f.expect(restart, 0, "Restart")

	f.unreachable.Store(true)
	f.expect(restart, cli.ExitUnknown, "port forwarding")
	f.unreachable.Store(false)

	for _, pod := range []string{"demo-1-0", "demo-2-0", "demo-3-0"} {
		defer f.kubelet.Halt(pod)()
	}

	f.expect(smaller, cli.ExitUnknown, "Unknown demo-1, demo-2, demo-3")
	f.Expect(f.expect(restart, cli.ExitUnknown, "Unknown", "not reported").stdout).
		NotTo(gomega.ContainSubstring("DATA LOSS"))
}

func TestPlanNamesWhatNATSClientsNotice(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	settings := func(value string) string {
		return "---\n{apiVersion: v1, kind: Secret, metadata: {name: extra}, stringData: {conf: '" + value + "'}}\n"
	}
	f.CreateSecret("extra", map[string]string{"conf": "max_connections: 10"})
	current := f.startNATS(1, ", extraConfig: {secretKeyRef: {name: extra, key: conf}}")
	withPayload := func(size string) string {
		return f.planOf(strings.Replace(current, "replicas: 1", "replicas: 1, maxPayload: "+size, 1))
	}

	f.expect(withPayload("2Mi"), 0, "Reload demo-0", "must reconnect to send larger messages")
	f.expect(withPayload("64Ki"), 0, "disconnects a client that sends more than 64.0 KiB")
	f.Expect(f.expect(withPayload("1Mi"), 0).stdout).NotTo(gomega.ContainSubstring("reconnect"))

	t.Log("A Secret that is edited together with the cluster counts")
	f.expect(f.planOf(current+settings("max_connections: 20")), 0, "Restart demo-0")
	f.Expect(f.expect(f.planOf(current+settings("max_connections: 10")), 0).stdout).
		NotTo(gomega.ContainSubstring("Restart"))
}

func TestPlanNamesWhatGarageClientsNotice(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	current := f.startAnyGarage(1, 1)
	f.Must(f.apply(manifest("GarageKey", "app", "clusterRef: {name: garage}, secretTemplate: {name: s3}") +
		manifest("GarageKey", "plain", "clusterRef: {name: garage}, secretTemplate: {includeEndpoint: false}") + `---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: public},
  spec: {defaultBackend: {service: {name: garage, port: {number: 3900}}}}}`))
	f.await("status", 0, "GarageKey 2/2")
	moved := f.planOf(strings.Replace(current, "spec: {", "spec: {s3Api: {bindPort: 8080}, ", 1))

	f.expect(moved, 0, "Ingress public: forwards to port 3900 of Service garage", "use port 8080",
		"Update "+f.Namespace+"/s3: these Secrets get the endpoint http://garage."+f.Namespace+".svc")

	f.unreachable.Store(true)
	f.expect(moved, cli.ExitUnknown, "port forwarding")
}

func TestPlanAcceptsTheRevertOfAPendingFactorChange(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.startGarageOperator(1, 1)
	const spec = "layoutPolicy: Manual, admin: {adminTokenSecretRef: {name: token}}, storage: {}, replication: "
	cluster := func(replication string) string { return manifest("GarageCluster", "garage", spec+replication) }
	node := manifest("GarageNode", "node-0", `clusterRef: {name: garage}, zone: a, capacity: 1Gi,
		storage: {metadata: {size: 1Gi}, data: {size: 2Gi}}`)

	t.Log("A new cluster with too few nodes is refused")
	small := manifest("GarageCluster", "small", "storage: {replicas: 1, metadata: {size: 1Gi}, data: {size: 1Gi}}")
	f.expect(f.planOf(small), cli.ExitNo, "replication factor")

	f.expect(f.planOf(cluster("{factor: 1}")+node), 0)
	f.Must(f.apply(cluster("{factor: 1}") + node))
	f.awaitIdle("garage")
	f.RemovePolicies() // they refuse a new factor without the confirmation
	f.expect(f.planOf(cluster("{factor: 2}")+node), cli.ExitNo, "Migrate")
	f.Must(f.apply(cluster("{factor: 2}")))
	f.AwaitGate(v1beta2.KindGarageCluster, "garage", replicationfactor.GateConfirmed.Name, "0s")

	f.Expect(f.expect(f.planOf(cluster("{factor: 1}")+node), 0).stdout).NotTo(gomega.ContainSubstring("Migrate"))

	t.Log("The edit of a node is predicted once, with its cluster")
	edited := f.expect(f.planOf(cluster("{factor: 1}")+strings.Replace(node, "zone: a", "zone: b", 1)), 0)
	f.Expect(strings.Count(edited.String(), "Rebalance node-0")).To(gomega.Equal(1))
}

// fullVolume is a transport through which the Garage node at this IP reports no free space.
type fullVolume string

var availableBytes = regexp.MustCompile(`"available": *\d+`)

func (ip fullVolume) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil || request.URL.Hostname() != string(ip) {
		return response, err
	}

	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	changed := *response
	changed.ContentLength = -1
	changed.Body = io.NopCloser(bytes.NewReader(availableBytes.ReplaceAll(body, []byte(`"available":0`))))
	return &changed, err
}

func TestPlanBlocksARestartBesideAFullGarageVolume(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.startAnyGarage(2, 2)
	planner := &garagecontroller.Reconciler{
		Client: client.NewDryRunClient(f.Client), Live: f.Client, Clock: clock.RealClock{}, DefaultImage: garageImage,
	}
	predict := func(edits ...string) preview.Steps {
		edited, err := specfuzz.Edited(env.Get(f, "garage", &v1beta2.GarageCluster{}), edits...)
		f.Must(err)
		return planner.Preview(t.Context(), edited, nil)
	}
	const restart = "spec: {storage: {podLabels: {team: a}}}"
	blocked := gomega.HaveField("Action", preview.Blocked)
	f.Expect(predict(restart)).NotTo(gomega.ContainElement(blocked))

	planner.Transport = fullVolume(f.kubelet.Addr("garage-storage-0-0"))
	f.Expect(predict(restart)).To(gomega.ContainElement(
		gomega.And(blocked, gomega.HaveField("Reason", gomega.ContainSubstring("garage-storage-0 has a full volume")))))
	f.Expect(predict()).To(gomega.BeEmpty())
	f.Expect(predict(restart, "spec: {storage: {data: {size: 3Gi}}}")).NotTo(gomega.ContainElement(blocked), "the remedy")

	t.Log("A running node that does not answer may be full too")
	planner.Transport = nil
	defer f.kubelet.Halt("garage-storage-0-0")()
	f.Expect(predict(restart)).To(gomega.ContainElement(
		gomega.And(gomega.HaveField("Action", preview.Unknown), gomega.HaveField("Targets", []string{"garage-storage-0"}))))
}
