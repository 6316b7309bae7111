//go:build e2e && linux

package install

import (
	"context"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const platformCluster = "e2e-platform"

var zoneOfNode = map[string]string{"node-0": "a", "node-1": "a", "node-2": "b", "node-3": "c"}

// A platform is a cluster with four Nodes on which both operators are installed.
type platform struct {
	*framework.Env
	registry testRegistry
}

func TestZonesAndPlatformCheck(t *testing.T) {
	tier.FullOnly(t)
	p := platform{registry: startRegistry(t), Env: startClusterOf(t, platformCluster, len(zoneOfNode))}
	p.registry.serveInNodes(t, p.Cluster)
	must.Succeed(t, p.Use(t.Context(), framework.NATS().With("jetstream")))
	must.Succeed(t, p.Use(t.Context(), framework.Garage()))
	must.Succeed(t, p.LoadImages(t.Context(), images.Ledger))
	run(t, "kubectl", "apply", "--filename=test/e2e/install/testdata/platform.yaml")

	t.Run("one Node", p.expectStartOnOneNode)
	t.Run("three zones", p.expectThreeZones)
	t.Run("check", p.expectCheckPasses)
	t.Run("interrupted", p.expectInterruptedCheckCleansUp)
}

// createNamespace creates a namespace whose deletion begins when the test ends.
func createNamespace(t *testing.T, name string) {
	t.Helper()
	run(t, "kubectl", "create", "namespace", name)
	run(t, "kubectl", "annotate", "namespace", name, "holdfast.dev/delete-data="+name)
	t.Cleanup(func() { run(t, "kubectl", "delete", "namespace", name, "--wait=false") })
}

func labelZones(t *testing.T) {
	t.Helper()
	for node, zone := range zoneOfNode {
		run(t, "kubectl", "label", "--overwrite", "node", node, corev1.LabelTopologyZone+"="+zone)
	}
}

// expectStartOnOneNode starts both quickstarts on a Node without a zone. Once there are zones, the audit objects.
func (p platform) expectStartOnOneNode(t *testing.T) {
	t.Helper()
	const namespace = "one-node"
	createNamespace(t, namespace)
	run(t, "kubectl", "cordon", "node-1", "node-2", "node-3")
	defer run(t, "kubectl", "uncordon", "node-1", "node-2", "node-3")

	run(t, "kubectl", "apply", "-n", namespace, samples)
	plugin, err := p.BuildPlugin(t.Context(), t.TempDir())
	must.Succeed(t, err)
	run(t, "kubectl", "wait", "-n", namespace, samples, "--for=condition=Ready", "--timeout=10m")
	run(t, "kubectl", "wait", "-n", namespace, "natscluster/demo", "--for=condition=Settled", "--timeout=10m")

	run(t, "kubectl", "apply", "--filename=config/rbac/kubectl-holdfast.yaml")
	run(t, "kubectl", "create", "clusterrolebinding", "auditor", "--clusterrole=kubectl-holdfast", "--user=auditor")
	audit := func() string {
		out, _ := plugin(t.Context(), "audit", "--all", "-n", namespace, "--as=auditor").CombinedOutput() // others fail
		return strings.Join(strings.Fields(string(out)), " ")
	}
	g := gomega.NewWithT(t)
	g.Expect(audit()).NotTo(gomega.MatchRegexp("zones:|autoscaler:"))

	labelZones(t)
	run(t, "kubectl", "label", "node", "node-0", "karpenter.sh/nodepool=default")
	findings := audit()
	t.Log(findings)
	g.Expect(findings).To(gomega.ContainSubstring("zone a can cost these their quorum: the JetStream meta group"))
	g.Expect(findings).To(gomega.MatchRegexp("zone a can cost these their quorum: [^.]*object data"))
	g.Expect(findings).To(gomega.ContainSubstring("node-0 (Karpenter disruption)"))
}

func (p platform) expectThreeZones(t *testing.T) {
	t.Helper()
	const namespace = "zones"
	createNamespace(t, namespace)
	labelZones(t)
	p.occupyHalfOf(t, "node-3", namespace) // without a preference for zones, the scheduler would avoid zone c

	run(t, "kubectl", "apply", "-n", namespace, samples)
	production, _, _ := strings.Cut(readFile(t, root, "config/samples/production.yaml"), "apiVersion: backup.")
	for _, object := range must.Return(framework.Decode([]byte(production)))(t) {
		if !strings.HasSuffix(object.GetKind(), "Cluster") {
			continue
		}
		spec, _ := object.Object["spec"].(map[string]any)
		for _, needsSetup := range []string{"tls", "staticAuth", "automaticRecovery"} {
			delete(spec, needsSetup)
		}
		object.SetNamespace(namespace)
		must.Succeed(t, p.Client.Create(t.Context(), object))
	}

	for name, label := range map[string]string{
		"demo": natscluster.LabelCluster, "events": natscluster.LabelCluster,
		"garage": v1beta2.LabelCluster, "objects": v1beta2.LabelCluster,
	} {
		const members = 3
		var zones []string
		must.Succeed(t, framework.Until(t.Context(), time.Minute, "Nodes for "+name, func(context.Context) (bool, string) {
			zones = nil
			for _, pod := range must.Return(p.PodsWith(t.Context(), namespace, label, name))(t) {
				if pod.Spec.NodeName != "" && pod.Spec.RestartPolicy == corev1.RestartPolicyAlways {
					zones = append(zones, zoneOfNode[pod.Spec.NodeName])
				}
			}
			return len(zones) == members, strings.Join(zones, ", ")
		}))
		gomega.NewWithT(t).Expect(zones).To(gomega.ConsistOf("a", "b", "c"), name)
	}
}

// occupyHalfOf starts a Pod that requests half of the Node's memory.
func (p platform) occupyHalfOf(t *testing.T, name, namespace string) {
	t.Helper()
	var node corev1.Node
	must.Succeed(t, p.Client.Get(t.Context(), client.ObjectKey{Name: name}, &node))
	half := resource.NewQuantity(node.Status.Allocatable.Memory().Value()/2, resource.BinarySI)

	run(t, "kubectl", "wait", "-n", namespace, "serviceaccount/default", "--for=create")
	must.Succeed(t, p.Client.Create(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "ballast"},
		Spec: corev1.PodSpec{NodeName: name, Containers: []corev1.Container{{
			Name: "ballast", Image: images.PauseImage,
			Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceMemory: *half}},
		}}},
	}))
}

func (p platform) expectCheckPasses(t *testing.T) {
	t.Helper()
	g := gomega.NewWithT(t)
	refusal, _ := command(t, "make", "check-platform", "CONTEXT=")
	g.Expect(refusal).To(gomega.ContainSubstring("name the cluster to check"))

	out := run(t, "make", "check-platform", "CONTEXT="+platformCluster, "LEDGER_IMAGE="+images.Ledger)

	g.Expect(out).To(gomega.MatchRegexp("(?s)checking NATS.*checking Garage.*PASSED"))
	g.Expect(run(t, "kubectl", "get", "namespaces")).NotTo(gomega.ContainSubstring("holdfast-check"))
}

// expectInterruptedCheckCleansUp uses the other options, and presses Ctrl-C once the clients are writing.
func (p platform) expectInterruptedCheckCleansUp(t *testing.T) {
	t.Helper()
	var out strings.Builder
	cmd := newCommand(t, "make", "check-platform", "CONTEXT="+platformCluster, "SYSTEM=nats", "STORAGE_CLASS=retained",
		"REGISTRY="+p.registry.address, p.registry.login, "SETUP=test/e2e/install/testdata/setup.yaml")
	cmd.Stdout = &out
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must.Succeed(t, cmd.Start())
	interrupt := sync.OnceFunc(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
		t.Log(cmd.Wait(), "\n", &out)
	})
	defer interrupt()

	var clients corev1.Pod
	must.Succeed(t, framework.Until(t.Context(), 5*time.Minute, "the clients", func(context.Context) (bool, string) {
		for _, pod := range must.Return(p.PodsWith(t.Context(), metav1.NamespaceAll, "app.kubernetes.io/name", "ledger"))(t) {
			clients = pod
		}
		return framework.PodReady(&clients), clients.Status.String()
	}))
	interrupt()

	g := gomega.NewWithT(t)
	g.Expect(clients.Spec.Containers[0].Image).To(gomega.HavePrefix(p.registry.address))
	g.Expect(clients.Spec.ImagePullSecrets).To(gomega.ConsistOf(corev1.LocalObjectReference{Name: "from-setup"}))
	g.Expect(out.String()).To(gomega.MatchRegexp("(?s)is retained.*FAILED: NATS: interrupted"))
	g.Expect(run(t, "kubectl", "get", "namespaces")).NotTo(gomega.ContainSubstring("holdfast-check"))
}
