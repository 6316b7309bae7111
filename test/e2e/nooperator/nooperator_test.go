//go:build linux && e2e

// Package nooperator_test tests that the servers return to service while every operator is stopped, and that the
// operators outlast a stopped API server. It needs root and HOLDFAST_FULL=1.
package nooperator_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// returnTime is the promised time from the deletion of all server Pods until both systems serve again.
const returnTime = 2 * time.Minute

var members = []string{"garage-storage-0", "garage-storage-1", "garage-storage-2", "garage-storage-3"}

func TestMain(m *testing.M) { framework.Main(m) }

// A fixture has a NatsCluster and a GarageCluster with serveWithoutOperator in its own namespace.
type fixture struct {
	*garageenv.Test
	*gomega.WithT
	// plain has a GarageCluster with the default settings.
	plain *garageenv.Test
	users *clients.Clients
}

func TestServersReturnWithoutOperators(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)

	f.scaleOperators(0)
	f.expectReturnAfterDeletingAll()
	f.expectReturnAfterDeletingEach()
	f.swapDisk(members[1])

	f.scaleOperators(1)
	f.drain(members[3])
}

func start(t *testing.T) *fixture {
	t.Helper()
	shard := &framework.Shard{Name: "e2e-no-operator", Bare: true}
	test := shard.Start(t, framework.GarageShortDelay())
	f := &fixture{
		Test: garageenv.Wrap(test), WithT: gomega.NewWithT(t), plain: garageenv.Wrap(test.In(metav1.NamespaceDefault)),
	}
	f.users = &clients.Clients{Test: test, KeySecret: "ledger", NATS: "demo", StreamReplicas: 3}
	f.SetDefaultEventuallyPollingInterval(time.Second)
	f.SetDefaultConsistentlyPollingInterval(time.Second)
	f.Must(f.Use(f.Context(), f.System))
	f.Must(f.Use(f.Context(), framework.NATS().WithoutExporter()))

	f.ApplyManifest("garage.yaml", "$REPLICAS", "4", "$NETWORK", "{service: {serveWithoutOperator: true}}")
	f.plain.ApplyManifest("garage.yaml", "$REPLICAS", "3", "$NETWORK", "{}")
	f.Create("nats.yaml")
	f.Until(5*time.Minute, "ready", garageenv.Ready)
	f.plain.Until(5*time.Minute, "ready", garageenv.Ready)

	f.Must(f.Env.Apply(f.Context(), f.Namespace, os.DirFS(f.Box.Root), "test/ledger/ledger-garage.yaml"))
	f.kubectl("wait -n " + f.Namespace + " garagebucket,garagekey --all --for=condition=Ready --timeout=3m")
	f.users.UntilServing(time.Now().Add(returnTime))

	f.Eventually(func(g gomega.Gomega) {
		var sets appsv1.StatefulSetList
		g.Expect(f.Client.List(f.Context(), &sets, client.HasLabels{v1beta2.LabelNode})).To(gomega.Succeed())

		for _, set := range sets.Items {
			rejoin := render.RejoinOf(set.Spec.Template.Spec)
			g.Expect(rejoin.Connect).NotTo(gomega.BeNil(), set.Name)
			g.Expect(rejoin.Verify != nil).To(gomega.Equal(set.Namespace == f.Namespace), set.Name)
			g.Expect(set.Status.ObservedGeneration).To(gomega.Equal(set.Generation), set.Name)
			g.Expect(set.Status.UpdatedReplicas).To(gomega.BeEquivalentTo(1), set.Name)
		}
	}, time.Minute).Should(gomega.Succeed())

	for name, pod := range f.Pods() {
		f.Expect(render.RejoinOf(pod.Spec)).To(gomega.BeZero(), "the new template restarted %s", name)
	}
	return f
}

func (f *fixture) kubectl(line string) string {
	f.Helper()
	out, err := f.Kubectl(f.Context(), strings.Fields(line)...)
	f.Must(err)
	return out
}

func (f *fixture) scaleOperators(replicas int) {
	f.Helper()
	f.kubectl(fmt.Sprintf("scale -n %s deployments --all --replicas=%d", framework.Namespace, replicas))
	if replicas == 0 {
		f.Eventually(f.podsIn, 2*time.Minute).WithArguments(framework.Namespace).Should(gomega.BeEmpty())
	}
}

func (f *fixture) podsIn(namespace string) []corev1.Pod {
	f.Helper()
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(namespace)))
	return list.Items
}

// replace deletes the Pods together, and waits until each has a running successor with another address.
func (f *fixture) replace(pods ...corev1.Pod) {
	f.Helper()
	for _, pod := range pods {
		f.Must(f.Client.Delete(f.Context(), &pod))
	}

	for _, old := range pods {
		var pod corev1.Pod
		f.Eventually(func(g gomega.Gomega) {
			g.Expect(f.Client.Get(f.Context(), client.ObjectKeyFromObject(&old), &pod)).To(gomega.Succeed())
			g.Expect(pod.UID).NotTo(gomega.Equal(old.UID))
			g.Expect(pod.Status.Phase).To(gomega.Equal(corev1.PodRunning))
		}, returnTime).Should(gomega.Succeed(), old.Name)
		f.Expect(pod.Status.PodIP).NotTo(gomega.Equal(old.Status.PodIP))
	}
}

// expectReturnAfterDeletingAll also shows that the default cluster reconnects, but stays out of its Service.
func (f *fixture) expectReturnAfterDeletingAll() {
	begun := time.Now()
	f.replace(slices.Concat(f.podsIn(f.Namespace), slices.Collect(maps.Values(f.plain.Pods())))...)
	f.Logf("every Pod runs again after %s", time.Since(begun).Round(time.Second))

	deadline := begun.Add(returnTime)
	f.users.UntilServing(deadline)
	f.Logf("both systems serve again after %s", time.Since(begun).Round(time.Second))
	f.Eventually(endpoints, time.Until(deadline)).WithArguments(f.Test).Should(gomega.ConsistOf(members))

	for name := range f.plain.Pods() {
		f.Eventually(health, time.Until(deadline)).WithArguments(f.plain, name).
			Should(gomega.HaveField("ConnectedNodes", 3))
	}
	f.Expect(endpoints(f.plain)).To(gomega.BeEmpty())
}

func (f *fixture) expectReturnAfterDeletingEach() {
	for _, name := range members {
		f.replace(f.Pods()[name])
		f.Eventually(func() bool { return framework.PodReady(new(f.Pods()[name])) }, returnTime).Should(gomega.BeTrue())
		f.Eventually(endpoints, time.Minute).WithArguments(f.Test).Should(gomega.ConsistOf(members))
	}
	f.users.UntilServing(time.Now().Add(returnTime))
}

// swapDisk restarts a member on empty volumes, on the metadata of the other cluster, and on its own volumes again.
func (f *fixture) swapDisk(name string) {
	swap := func() {
		for _, volume := range f.Volumes(name) {
			f.Must(f.Cluster.SwapVolume(f.Pods()[name].Spec.NodeName, volume))
		}
	}

	swap()
	f.replace(f.Pods()[name])
	f.expectIsolated(name, 0)

	pvc := render.MetadataPVCName(name)
	for _, file := range []string{"node_key", "node_key.pub", "cluster_layout"} {
		f.Must(exec.CommandContext(f.Context(), "cp", "-a", f.plain.VolumeDir(pvc)+"/"+file, f.VolumeDir(pvc)).Run())
	}
	f.replace(f.Pods()[name])
	f.expectIsolated(name, len(f.plain.Nodes()))

	swap()
	f.replace(f.Pods()[name])
	f.Eventually(endpoints, returnTime).WithArguments(f.Test).Should(gomega.ConsistOf(members))
	f.users.UntilServing(time.Now().Add(returnTime))
}

// expectIsolated checks that a running member, whose layout has the given size, gets neither requests nor peers.
func (f *fixture) expectIsolated(name string, layoutSize int) {
	f.Helper()
	alone := nodeHealth{ConnectedNodes: 1, StorageNodes: layoutSize}
	f.Eventually(health, time.Minute).WithArguments(f.Test, name).Should(gomega.Equal(alone))

	const twoConnectPeriods = 30 * time.Second
	f.Consistently(endpoints, twoConnectPeriods).WithArguments(f.Test).Should(gomega.ConsistOf(without(name)))
	f.Expect(health(f.Test, name)).To(gomega.Equal(alone))
	f.users.UntilServing(time.Now().Add(returnTime))
}

// drain stops the operators once the source has left the Service, and then recreates its Pod.
func (f *fixture) drain(name string) {
	before := f.UIDs()
	f.Eventually(endpoints, 3*time.Minute).WithArguments(f.plain).Should(gomega.HaveLen(3))
	f.Until(3*time.Minute, "ready", garageenv.Ready)
	f.Expect(f.UIDs()).To(gomega.Equal(before))

	f.SetDrain(name, true)
	f.Eventually(endpoints, 5*time.Minute).WithArguments(f.Test).Should(gomega.ConsistOf(without(name)))
	f.scaleOperators(0)

	f.Eventually(f.Pods, time.Minute).Should(gomega.HaveKey(name)) // the drain may have restarted it
	f.replace(f.Pods()[name])
	f.Eventually(func() bool { return framework.PodReady(new(f.Pods()[name])) }, returnTime).Should(gomega.BeTrue())
	f.Consistently(endpoints, 10*time.Second).WithArguments(f.Test).Should(gomega.ConsistOf(without(name)))
	f.users.UntilServing(time.Now().Add(returnTime))
}

func without(name string) []string {
	return slices.DeleteFunc(slices.Clone(members), func(member string) bool { return member == name })
}
