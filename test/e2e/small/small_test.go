//go:build linux && e2e

// Package small_test tests the charts' defaults, with one replica of each controller. It needs root and
// HOLDFAST_FULL=1.
package small_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// patience is generous, because the tests share the CPU.
const patience = 5 * time.Minute

func TestMain(m *testing.M) { framework.Main(m) }

func TestSamplesSurviveADrainOfTheOnlyNode(t *testing.T) {
	tier.FullOnly(t)
	f := start(t, "e2e-one-node", 1)
	node := f.nodeNames()[0]
	users := &clients.Clients{Test: f.Test.Test, KeySecret: "app", NATS: "single", StreamReplicas: 1}
	samples := os.DirFS(f.Box.Root + "/config/samples")

	begun := time.Now()
	f.Must(f.Use(f.Context(), f.garage))
	f.Must(f.Env.Apply(f.Context(), f.Namespace, samples, "garage-single-node.yaml"))
	f.Eventually(users.UseS3).WithContext(f.Context()).Should(gomega.Succeed())
	f.Logf("the first object was stored %s after helm install", time.Since(begun).Round(time.Second))

	f.Must(f.Use(f.Context(), f.nats.With("jetstream")))
	f.Must(f.Env.Apply(f.Context(), f.Namespace, samples, "single-server.yaml"))
	users.UntilServing(time.Now().Add(patience))
	f.expectPodsStartOnASmallNode()

	f.drain(node)
	f.Expect(lists.Filter(f.podsIn(metav1.NamespaceAll), isOn(node))).To(gomega.BeEmpty())
	f.Must(f.Cluster.StopNode(f.Context(), node))
	f.Must(f.Cluster.StartNode(f.Context(), node))
	f.kubectl("uncordon", node)

	users.UntilServing(time.Now().Add(patience))
}

// TestDrainOfOperatorsAndMembers runs the README's manifests. The members on the drained Node return before the
// operators do, as they would during a slow image pull.
func TestDrainOfOperatorsAndMembers(t *testing.T) {
	tier.FullOnly(t)
	f := start(t, "e2e-one-replica", 3)
	nodes := f.nodeNames()
	drained := nodes[0]
	refuge := nodes[1]
	users := &clients.Clients{Test: f.Test.Test, KeySecret: "ledger", NATS: "demo", StreamReplicas: 3}

	f.kubectl("label", "node", drained, "operators=here")
	f.Must(f.Use(f.Context(), f.garage.WithValues("controller.nodeSelector.operators=here")))
	f.Must(f.Use(f.Context(), f.nats.WithValues("cluster.nodeSelector.operators=here")))
	f.applyReadme()
	f.Must(f.Env.Apply(f.Context(), f.Namespace, os.DirFS(f.Box.Root), "test/ledger/ledger-garage.yaml"))
	users.UntilServing(time.Now().Add(patience))
	f.Eventually(f.evictable).Should(gomega.HaveLen(6))
	f.expectPodsStartOnASmallNode()

	neighbours := lists.Filter(f.members(), isOn(drained))
	f.Expect(neighbours).To(gomega.HaveLen(2), "one member of each system")
	f.Expect(f.podsIn(framework.Namespace)).To(gomega.HaveLen(2), "one replica of each operator")

	f.kubectl("label", "node", drained, "operators-")
	f.drain(drained)
	f.kubectl("uncordon", drained)
	f.Eventually(f.members).Should(gomega.And(gomega.HaveLen(6), gomega.HaveEach(gomega.Satisfy(isReady))))

	f.Consistently(f.evictable, 10*time.Second).Should(gomega.ConsistOf(neighbours[0].Name, neighbours[1].Name))
	f.Expect(f.podsIn(framework.Namespace)).To(gomega.HaveEach(gomega.Satisfy(isOn(""))))
	f.kubectl("annotate", "garageclusters,natsclusters", "--all", "-n", f.Namespace, "edited=true")

	f.kubectl("label", "node", refuge, "operators=here")
	f.Eventually(f.evictable).Should(gomega.HaveLen(6))
	users.UntilServing(time.Now().Add(patience))

	f.kubectl("label", "node", drained, "operators=here")
	f.expectOperatorsToLeave(refuge, drained)
}

type fixture struct {
	*garageenv.Test
	*gomega.WithT
	garage, nats framework.System
}

// start returns a cluster that has the images of both systems, but neither chart.
func start(t *testing.T, name string, nodes int) *fixture {
	t.Helper()
	shard := &framework.Shard{Name: name, Nodes: nodes, Bare: true}
	test := shard.Start(t, framework.GarageQuick())
	shortName := strings.TrimPrefix(images.QuickGarage(test.Box), "docker.io/")

	f := &fixture{
		Test:   garageenv.Wrap(test),
		WithT:  gomega.NewWithT(t),
		garage: framework.GarageQuick().WithValues("controller.garageImage=" + shortName),
		nats:   framework.NATS(),
	}
	f.SetDefaultEventuallyTimeout(patience)
	f.SetDefaultEventuallyPollingInterval(time.Second)
	f.SetDefaultConsistentlyPollingInterval(time.Second)
	f.Must(f.LoadImages(f.Context(), f.nats.With("jetstream").Images(f.Box)...))
	return f
}

func (f *fixture) kubectl(args ...string) string {
	f.Helper()
	return must.Return(f.Kubectl(f.Context(), args...))(f.T)
}

func (f *fixture) nodeNames() []string {
	return strings.Fields(f.kubectl("get", "nodes", "-o=jsonpath={.items[*].metadata.name}"))
}

func (f *fixture) drain(node string) {
	f.Helper()
	begun := time.Now()
	f.kubectl("drain", node, "--delete-emptydir-data", "--timeout="+patience.String())
	f.Logf("the drain took %s", time.Since(begun).Round(time.Second))
}

var yamlBlock = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$")

func (f *fixture) applyReadme() {
	readme := must.Return(os.ReadFile(f.Box.Root + "/README.md"))(f.T)
	for _, block := range yamlBlock.FindAllSubmatch(readme, -1) {
		files := fstest.MapFS{"README.md": {Data: block[1]}}
		f.Must(f.Env.Apply(f.Context(), f.Namespace, files, "README.md"))
	}
}

func (f *fixture) podsIn(namespace string) []corev1.Pod {
	f.Helper()
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(namespace)))
	return list.Items
}

// members returns the Pods of the servers, without those that scan disks.
func (f *fixture) members() []corev1.Pod {
	return lists.Filter(f.podsIn(f.Namespace), func(pod corev1.Pod) bool {
		return pod.Spec.RestartPolicy == corev1.RestartPolicyAlways
	})
}

// evictable returns the names of the members whose eviction the API server would accept now.
func (f *fixture) evictable() (names []string) {
	for _, pod := range f.members() {
		dryRun := &policyv1.Eviction{DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}}
		err := f.Client.SubResource("eviction").Create(f.Context(), &pod, dryRun)
		if err == nil {
			names = append(names, pod.Name)
		}
	}
	return names
}

func isReady(pod corev1.Pod) bool { return framework.PodReady(&pod) }

func isOn(node string) func(corev1.Pod) bool {
	return func(pod corev1.Pod) bool { return pod.Spec.NodeName == node }
}

// expectPodsStartOnASmallNode checks that CRI-O would accept every image, and that all Pods together leave 1 GiB of a
// Node with 4 GiB to the system.
func (f *fixture) expectPodsStartOnASmallNode() {
	f.Helper()
	var requested resource.Quantity
	for _, pod := range f.podsIn(metav1.NamespaceAll) {
		for _, container := range podspec.Containers(&pod.Spec) {
			f.Expect(container.Image).To(gomega.MatchRegexp(`^[^/]+\.[^/]+/`), pod.Name)
			requested.Add(*container.Resources.Requests.Memory())
		}
	}

	f.Logf("the Pods request %s of memory", &requested)
	f.Expect(requested.Value()).To(gomega.BeNumerically("<=", 3<<30))
}

// expectOperatorsToLeave kills their Node. Kubernetes takes up to 55 seconds to notice that.
func (f *fixture) expectOperatorsToLeave(dead, other string) {
	f.Helper()
	const (
		promise = time.Minute
		slack   = 10 * time.Second
	)
	successors := func() []corev1.Pod { return lists.Filter(f.podsIn(framework.Namespace), isOn(other)) }

	f.Must(f.Cluster.KillNode(f.Context(), dead))
	killed := time.Now()
	f.Eventually(successors).Should(gomega.And(gomega.HaveLen(2), gomega.HaveEach(gomega.Satisfy(isReady))))

	for _, pod := range successors() {
		f.Logf("%s was created %s after the Node died", pod.Name, pod.CreationTimestamp.Sub(killed).Round(time.Second))
		f.Expect(pod.CreationTimestamp.Time).To(gomega.BeTemporally("<", killed.Add(promise+slack)))
	}
}
