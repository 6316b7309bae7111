//go:build integration

package plugin

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const defaultDeny = `---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny}
spec: {podSelector: {}, policyTypes: [Ingress]}
`

// openPorts returns the ports that the NetworkPolicy of the NatsCluster demo opens to every peer.
func (f *fixture) openPorts() (ports []int) {
	for _, rule := range env.Get(f, "demo", &networkingv1.NetworkPolicy{}).Spec.Ingress {
		if len(rule.From) > 0 {
			continue
		}
		for _, port := range rule.Ports {
			ports = append(ports, port.Port.IntValue())
		}
	}
	return ports
}

func TestNatsClusterNeverWidensIsolation(t *testing.T) {
	f := newFixture(t)
	text := f.startNATSController(1, "")
	closed := []string{"NetworkPolicy default-deny also selects the servers", "set spec.clientsFrom for the client port"}
	with := func(field string) string { return strings.Replace(text, "replicas: 1", "replicas: 1, "+field, 1) }

	t.Log("The default-deny comes first")
	f.expect("plan -f "+f.file(defaultDeny+text), 0, closed...)
	f.Must(f.apply(defaultDeny + text))
	f.awaitIdle("demo")
	f.Expect(f.openPorts()).To(gomega.BeEmpty())
	reported := f.await("status demo", 0, closed...)
	f.Expect(reported.String()).NotTo(gomega.ContainSubstring("Warning NetworkPolicy"))

	t.Log("As the only policy, the cluster's own opens the client port")
	f.Delete("NetworkPolicy", "default-deny")
	f.Eventually(f.openPorts).Should(gomega.ConsistOf(render.PortClient))
	f.Expect(f.expect("plan -f "+f.file(text), 0).String()).NotTo(gomega.ContainSubstring("clientsFrom"))

	t.Log("The default-deny comes later, while the cluster is suspended")
	f.expect("plan -f "+f.file(defaultDeny), 0, closed...)
	f.Must(f.apply(with("maintenance: {suspended: true}")))
	f.Eventually(func() []metav1.Condition { return env.Get(f, "demo", &natscluster.NatsCluster{}).Status.Conditions }).
		Should(gomega.ContainElement(gomega.HaveField("Type", natscluster.ConditionSuspended)))
	f.Must(f.apply(defaultDeny))
	f.Eventually(f.openPorts).Should(gomega.BeEmpty())
	f.Delete("NetworkPolicy", "default-deny")
	f.Eventually(f.openPorts).Should(gomega.ConsistOf(render.PortClient))
	f.Must(f.apply(defaultDeny))

	t.Log("Peers without logins do not separate tenants")
	f.Must(f.apply(with("clientsFrom: [{podSelector: {}}]")))
	f.awaitIdle("demo")
	reported = f.await("status demo", 0, "do not separate tenants")
	f.Expect(reported.String()).NotTo(gomega.ContainSubstring(closed[0]))
	f.expect("audit demo --all", cli.ExitNo, "do not separate tenants")

	t.Log("An edit that removes the peers opens nothing before the servers have it")
	f.Must(f.apply(with("maintenance: {suspended: true}")))
	f.await("status demo", cli.ExitNo, "then resume the cluster")
	f.Delete("NetworkPolicy", "default-deny")
	f.Eventually(func() []metav1.Condition { return env.Get(f, "demo", &natscluster.NatsCluster{}).Status.Conditions }).
		ShouldNot(gomega.ContainElement(gomega.HaveField("Type", natscluster.ConditionAccessRestricted)))
	f.Expect(f.openPorts()).To(gomega.BeEmpty())
}

func TestReadOnlySessionCannotChangeAStream(t *testing.T) {
	f := newFixture(t)
	f.startNATS(1, "")
	js := f.jetStream()
	f.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "ORDERS"}))
	session := must.Return(kube.New(must.Return(clientcmd.BuildConfigFromFlags("", f.kubeconfig))(t), f.Namespace))(t)
	defer session.Close()
	readOnly := session.ReadOnly()
	pool := readOnly.NATSConnections(readOnly)
	defer pool.Close()
	connection := &natsv1beta1.NatsConnection{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "demo"}}
	connection.Spec.Servers = []string{"nats://" + f.kubelet.Addr("demo-0-0") + ":4222"}
	send := jswire.Over(must.Return(pool.Get(t.Context(), connection))(t))

	f.ok(send(t.Context(), "$JS.API.STREAM.INFO.ORDERS", nil))
	_, err := send(t.Context(), "$JS.API.STREAM.DELETE.ORDERS", nil)

	f.Expect(err).To(gomega.HaveOccurred())
	f.Expect(readOnly.Refused()).To(gomega.MatchError(kube.ErrReadOnly))
	f.ok(js.Stream(t.Context(), "ORDERS"))
}

// buildWithoutCheck returns a build of the plugin in which the NATS reload step has lost its check of DryRun.
func (f *fixture) buildWithoutCheck() string {
	const check = "if env.DryRun {"
	original := must.Return(filepath.Abs("../../../internal/nats/cluster/reload/step.go"))(f.TB)
	source := string(must.Return(os.ReadFile(original))(f.TB))
	f.Expect(strings.Count(source, check)).To(gomega.Equal(1))

	replacements := map[string]string{original: f.file(strings.Replace(source, check, "if false {", 1))}
	overlay := f.file(string(must.Return(json.Marshal(map[string]any{"Replace": replacements}))(f.TB)))
	program := filepath.Join(f.TempDir(), "kubectl-holdfast")
	output, err := exec.CommandContext(f.Context(),
		"go", "build", "-overlay", overlay, "-o", program, "../../../cmd/kubectl-holdfast").CombinedOutput()
	f.Expect(err).NotTo(gomega.HaveOccurred(), string(output))
	return program
}

func TestPlanWithoutADryRunCheckFailsAndChangesNothing(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	program := f.buildWithoutCheck()
	edited := f.file(strings.Replace(f.startNATS(1, ""), "replicas: 1", "replicas: 1, maxPayload: 2Mi", 1))
	f.expect("plan -f "+edited, 0, "Reload")
	before := env.Get(f, "demo-0-config", &corev1.ConfigMap{})

	// An administrator runs it, so that RBAC prevents nothing.
	kubeconfig := env.Kubeconfig(f.TB, f.Env.Config, f.Namespace)
	output, err := exec.CommandContext(f.Context(), program, "plan", "--kubeconfig", kubeconfig, "-f", edited).
		CombinedOutput()

	f.Logf("%s", output)
	f.Expect(err).To(gomega.HaveOccurred())
	f.Expect(string(output)).To(gomega.ContainSubstring("a preview may only read"))
	f.Expect(env.Get(f, "demo-0-config", &corev1.ConfigMap{}).Data).To(gomega.Equal(before.Data))
	f.Expect(f.jetStream().Conn().MaxPayload()).To(gomega.BeEquivalentTo(1 << 20))
}
