//go:build integration

package plugin

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// addRelease creates the Services and the StatefulSet of a release of a chart in test/support.
func (f *fixture) addRelease(chart, release string, flags ...string) {
	arguments := append([]string{"template", release, "../../support/" + chart}, flags...)
	text, err := exec.CommandContext(f.Context(), os.Getenv("HOLDFAST_HELM"), arguments...).CombinedOutput()
	f.Expect(err).NotTo(gomega.HaveOccurred(), string(text))
	for _, object := range env.Decode(f.TB, text) {
		if object.GetKind() == "Service" || object.GetKind() == "StatefulSet" {
			f.Add(object)
		}
	}
}

// addService creates a Service as a user would, who knows only the common labels.
func (f *fixture) addService(name, product, instance string, port int32) {
	f.Add(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.ServiceSpec{
		Selector: map[string]string{"app.kubernetes.io/name": product, "app.kubernetes.io/instance": instance},
		Ports:    []corev1.ServicePort{{Port: port}},
	}})
}

// expectRefused checks that plan and the status give the same refusal, and that the cluster has none of the kinds.
func (f *fixture) expectRefused(text, kind, name, label string, parts []string, absent ...string) {
	f.Helper()
	predicted := f.expect("plan -f "+f.file(text), cli.ExitNo, parts...)
	f.Must(f.apply(text))
	f.AwaitGate(kind, name, neighbours.GateAlone.Name, "0s")
	reported := f.await("status "+name, cli.ExitNo, parts...)

	f.Expect(predicted.String() + reported.String()).NotTo(gomega.ContainSubstring("adopt"))
	for _, kind := range absent {
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(f.Object(kind, name).GroupVersionKind())
		f.Must(f.Client.List(f.Context(), list, client.InNamespace(f.Namespace), client.HasLabels{label}))
		f.Expect(list.Items).To(gomega.BeEmpty(), kind)
	}
}

// removeRelease deletes what addRelease has created.
func (f *fixture) removeRelease(name string, services ...string) {
	for _, service := range services {
		f.Delete("Service", service)
	}
	f.Delete("StatefulSet", name)
}

func TestNewGarageClusterKeepsOutOfAnotherInstallation(t *testing.T) {
	f := newFixture(t)
	text := f.startGarageOperator(1, 1)
	f.addRelease("garagechart", "garage", "--set", "deployment.replicaCount=1,image.tag=none")
	takeover := "kubectl holdfast takeover garage-helm garage -n " + f.Namespace
	nothing := []string{"GarageNode", "StatefulSet", "Service", "Secret", "ConfigMap"}

	t.Log("The release has the cluster's names")
	f.expectRefused(text, v1beta2.KindGarageCluster, "garage", v1beta2.LabelCluster,
		[]string{"Service garage, Service garage-headless", takeover}, nothing...)
	f.Delete(v1beta2.KindGarageCluster, "garage")
	f.AwaitGone(v1beta2.KindGarageCluster, "garage")

	t.Log("Only a Service with another name is left")
	f.Delete("Service", "garage")
	f.Delete("Service", "garage-headless")
	f.Delete("Service", "garage-metrics")
	f.addService("s3", "garage", "garage", 3900)
	f.expectRefused(text, v1beta2.KindGarageCluster, "garage", v1beta2.LabelCluster,
		[]string{"StatefulSet garage of another installation, through Service s3", takeover}, nothing...)

	t.Log("Without the release, that Service is the user's own")
	f.removeRelease("garage")
	f.awaitIdle("garage")
}

func TestNewNatsClusterKeepsOutOfAnotherInstallation(t *testing.T) {
	f := newFixture(t)
	text := f.startNATSController(1, "")
	f.addRelease("natschart", "demo", "--set", "container.image.tag=none")
	takeover := "kubectl holdfast takeover nats-helm demo -n " + f.Namespace
	nothing := []string{"StatefulSet", "Service", "ConfigMap"}

	t.Log("The release has the cluster's names")
	namesake := strings.Replace(text, "name: demo", "name: demo-nats", 1)
	f.expectRefused(namesake, natscluster.KindNatsCluster, "demo-nats", natscluster.LabelCluster,
		[]string{"Service demo-nats, Service demo-nats-headless", takeover}, nothing...)
	f.Delete(natscluster.KindNatsCluster, "demo-nats")
	f.AwaitGone(natscluster.KindNatsCluster, "demo-nats")

	t.Log("The release's own Services do not select the new Pods, but another one does")
	f.plan(text, "Create")
	f.addService("clients", "nats", "demo", 4222)
	f.expectRefused(text, natscluster.KindNatsCluster, "demo", natscluster.LabelCluster,
		[]string{"StatefulSet demo-nats of another installation, through Service clients", takeover}, nothing...)

	t.Log("Without the release, that Service is the user's own")
	f.removeRelease("demo-nats", "demo-nats", "demo-nats-headless")
	f.awaitIdle("demo")
}

func TestPlanPredictsOtherNameConflicts(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*fixture) string{
		"demo":   func(f *fixture) string { return f.startNATSController(1, "") },
		"garage": func(f *fixture) string { return f.startGarageOperator(1, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			text := start(f)
			f.addService(name, "shop", "web", 80)
			adoption := "--overwrite service/" + name + " holdfast.dev/adopt="

			f.expect("plan -f "+f.file(text), cli.ExitNo, adoption)
			f.Must(f.apply(text))
			f.await("status "+name, cli.ExitNo, adoption)

			f.Expect(f.pods()).To(gomega.BeEmpty())
		})
	}
}

// pin gives the member with this ordinal a local volume.
func (f *fixture) pin(pvc string, ordinal int) {
	f.editNode(ordinal, `{"metadata":{"labels":{"kubernetes.io/hostname":"`+f.node(ordinal)+`"}}}`)
	f.editNode(ordinal, `{"spec":{"taints":null}}`) // the API server marks a new Node as not ready
	f.PinVolume(pvc, f.node(ordinal))
}

func (f *fixture) editNode(ordinal int, patch string) {
	f.Patch(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: f.node(ordinal)}}, patch)
}

// avoiding returns the field for a required node affinity that excludes the Nodes.
func avoiding(nodes ...string) string {
	return fmt.Sprintf(`affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [
		{matchExpressions: [{key: kubernetes.io/hostname, operator: NotIn, values: [%s]}]}]}}}`, strings.Join(nodes, ", "))
}

// A system is what differs between the scheduling tests of the two kinds.
type system struct {
	kind, name string
	// member formats the name of a member, and pvc that of its PVC.
	member, pvc string
	// with returns the manifest with a field of the Pod template.
	with func(field string) string
	// move is the command that replaces the first member.
	move string
}

func (f *fixture) natsSystem() system {
	text := f.startNATS(3, "")
	return system{
		kind: natscluster.KindNatsCluster, name: "demo", member: "demo-%d", pvc: "data-demo-%d-0",
		with: func(field string) string {
			return strings.Replace(text, "replicas: 3", "replicas: 3, podTemplate: {spec: {"+field+"}}", 1)
		},
		move: "replace demo/demo-0 -n " + f.Namespace,
	}
}

func (f *fixture) garageSystem() system {
	text := f.startGarage(3, 3)
	return system{
		kind: v1beta2.KindGarageCluster, name: "garage", member: "garage-storage-%d", pvc: "data-garage-storage-%d-0",
		with: func(field string) string { return strings.Replace(text, "replicas: 3", "replicas: 3, "+field, 1) },
		move: "replace garage-storage-0 -n " + f.Namespace,
	}
}

// strand applies an affinity that excludes the first two Nodes. Only the first member has a local volume, so the
// second can go elsewhere.
func (f *fixture) strand(s system) {
	f.Helper()
	f.pin(fmt.Sprintf(s.pvc, 0), 0)
	f.editNode(1, `{"metadata":{"labels":{"kubernetes.io/hostname":"`+f.node(1)+`"}}}`)
	before := f.pods()
	next := s.with(avoiding(f.node(0), f.node(1)))
	parts := []string{
		"new Pod of " + fmt.Sprintf(s.member, 0) + " could not run on Node " + f.node(0), "kubectl holdfast " + s.move,
	}

	f.expect("plan -f "+f.file(next), cli.ExitNo, parts...)
	f.Must(f.apply(next))
	f.AwaitGate(s.kind, s.name, scheduling.GateFits.Name, "0s")
	reported := f.await("status "+s.name, cli.ExitNo, parts...)

	f.Expect(reported.String()).NotTo(gomega.ContainSubstring("--lost"))
	f.Expect(f.podChanges(before)).To(gomega.ConsistOf(
		"Restart "+fmt.Sprintf(s.member, 1), "Restart "+fmt.Sprintf(s.member, 2)))
}

// expectCordon checks that a restart waits for a cordoned Node without calling the user, and then continues.
func (f *fixture) expectCordon(s system) {
	f.Helper()
	f.editNode(0, `{"spec":{"unschedulable":true}}`)
	first := fmt.Sprintf(s.member, 0)
	before := f.pods()
	next := s.with(avoiding(f.node(1)))

	f.expect("plan -f "+f.file(next), 0, "the Node is cordoned", "kubectl uncordon "+f.node(0))
	f.Must(f.apply(next))
	f.AwaitGate(s.kind, s.name, scheduling.GateNode.Name, "30m0s")
	f.Expect(f.pods()).To(gomega.HaveKeyWithValue(first, before[first]))

	f.editNode(0, `{"spec":{"unschedulable":false}}`)
	f.awaitIdle(s.name)
	f.Expect(f.podChanges(before)).To(gomega.HaveLen(3))
}

func TestNoMemberIsStoppedThatCouldNotReturn(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, start := range map[string]func(*fixture) system{
		"NATS": (*fixture).natsSystem, "Garage": (*fixture).garageSystem,
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			s := start(f)
			f.strand(s)
			f.expectCordon(s)

			t.Log("A user who may not read Nodes still gets a plan")
			f.become(f.roleWithout("nodes"))
			f.expect("plan -f "+f.file(s.with(avoiding(f.node(0)))), 0, "Restart", "that this prediction leaves out")
		})
	}
}

// roleWithout returns the plugin's role without access to a resource.
func (f *fixture) roleWithout(resource string) *rbacv1.ClusterRole {
	text, err := os.ReadFile("../../../config/rbac/kubectl-holdfast.yaml")
	f.Must(err)
	role := &rbacv1.ClusterRole{}
	f.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(env.Decode(f.TB, text)[0].Object, role))
	for i, rule := range role.Rules {
		role.Rules[i].Resources = lists.Filter(rule.Resources, func(name string) bool { return name != resource })
	}
	return role
}

// moveFirst applies an affinity that excludes the Nodes of all local volumes, and follows the remedy for one member.
func (f *fixture) moveFirst(s system) {
	f.Helper()
	for ordinal := range 3 {
		f.pin(fmt.Sprintf(s.pvc, ordinal), ordinal)
	}
	next := s.with(avoiding(f.node(0), f.node(1), f.node(2)))

	f.expect("plan -f "+f.file(next), cli.ExitNo, "kubectl holdfast "+s.move)
	f.Must(f.apply(next))
	f.AwaitGate(s.kind, s.name, scheduling.GateFits.Name, "0s")
	f.expect(s.move+" --yes", 0, fmt.Sprintf(s.member, 0)+" is replaced.")

	f.AwaitGate(s.kind, s.name, scheduling.GateFits.Name, "0s") // for the next member
}

func TestNATSServerThatCouldNotReturnIsMoved(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	s := f.natsSystem()
	js := f.jetStream()
	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.ok(js.Publish(t.Context(), "ORDERS", []byte("first")))
	before := f.pods()

	f.moveFirst(s)

	f.Eventually(f.podChanges).WithArguments(before).Should(gomega.ConsistOf("Restart demo-0"))
	f.Expect(env.Get(f, "demo-0-0", &corev1.Pod{}).Spec.Affinity.NodeAffinity).NotTo(gomega.BeNil())
	stream, err := f.jetStream().Stream(t.Context(), "ORDERS")
	f.Must(err)
	f.Expect(stream.CachedInfo().State.Msgs).To(gomega.BeEquivalentTo(1))
}

func TestGarageNodeThatCouldNotReturnIsMoved(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	s := f.garageSystem()
	before := f.pods()

	f.moveFirst(s)

	f.Eventually(f.podChanges).WithArguments(before).
		Should(gomega.ConsistOf("Drain garage-storage-0", "Create garage-r1-storage-0"))
}
