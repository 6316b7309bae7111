//go:build integration

package garagecluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var bothVolumes = []string{"metadata", "data"}

// startAutomatic returns a cluster of three with automatic recovery and the admission policies that concern it. On the
// fast clock, its grace period lasts one second.
func startAutomatic(t *testing.T) (l *drainFixture, o controllerOptions, stop func()) {
	t.Helper()
	l, stop = startRecoveries(t, 3, 3)
	stop()
	l.AddSpareNode()

	l.user = l.Env.ControllerUser(t, env.Release{
		Chart: "holdfast-garage", Watched: []string{l.Namespace}, Values: "automaticRecovery.enabled=true",
	})
	l.setGracePeriod("30s")
	o = controllerOptions{clock: l.clock, recovery: true}
	return l, o, l.startController(o)
}

func (l *drainFixture) setGracePeriod(period string) {
	l.Helper()
	l.Must(l.mergePatch(l.cluster, "spec: {automaticRecovery: {enabled: true, gracePeriod: "+period+"}}"))
}

// host returns the Kubernetes Node of a member's original volumes.
func (l *fixture) host(node string) *corev1.Node {
	name := l.Namespace + "-" + node
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}}
}

// pin creates the member's Node, and binds its PVCs to volumes with the reclaim policy Delete. Only the named ones are
// local. The simulated kubelet has no PersistentVolumes of its own.
func (l *fixture) pin(node string, local ...string) {
	l.Helper()
	host := l.host(node)
	l.Must(l.Client.Create(l.Context(), host))
	l.Cleanup(func() { _ = l.Client.Delete(context.Background(), host) })

	for _, name := range bothVolumes {
		claim, exists := l.pvcs()[render.PVCName(name, node)]
		if !exists { // a gateway has no data volume
			continue
		}

		pvc := &claim
		volume := &corev1.PersistentVolume{
			ObjectMeta: metav1.ObjectMeta{Name: host.Name + "-" + name},
			Spec: corev1.PersistentVolumeSpec{
				AccessModes: pvc.Spec.AccessModes, Capacity: pvc.Spec.Resources.Requests,
				ClaimRef:                      &corev1.ObjectReference{Namespace: l.Namespace, Name: pvc.Name, UID: pvc.UID},
				PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			},
		}

		volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "example.com", VolumeHandle: volume.Name}
		if slices.Contains(local, name) {
			volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{
				NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{
					{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{host.Name}},
				}}},
			}}
		}

		l.Must(l.Client.Create(l.Context(), volume))
		l.Must(l.mergePatch(pvc, "spec: {volumeName: "+volume.Name+"}"))
	}
}

// destroyHost drains and deletes the member's Node.
func (l *fixture) destroyHost(node string) {
	l.Helper()
	l.stopForGood(node)
	l.Must(l.Client.Delete(l.Context(), l.host(node)))
}

// restoreHost registers the member's Node again, and lets its Pod start.
func (l *fixture) restoreHost(node string) {
	l.Helper()
	l.Must(l.Client.Create(l.Context(), l.host(node)))
	l.kubelet.MarkSchedulable(render.PodName(node))
}

// hasNewPVCs asserts that both PVCs of a pinned member were recreated, and that its old volumes are retained.
func (l *fixture) hasNewPVCs(node string) func(gomega.Gomega) {
	return func(g gomega.Gomega) {
		for _, name := range bothVolumes {
			g.Expect(l.pvcs()).To(gomega.HaveKeyWithValue(render.PVCName(name, node),
				gomega.HaveField("Spec.VolumeName", gomega.BeEmpty())))

			var volume corev1.PersistentVolume
			g.Expect(l.Client.Get(l.Context(), client.ObjectKey{Name: l.host(node).Name + "-" + name}, &volume)).
				To(gomega.Succeed())
			g.Expect(volume.Spec.PersistentVolumeReclaimPolicy).To(gomega.Equal(corev1.PersistentVolumeReclaimRetain))
			g.Expect(volume.Spec.ClaimRef).NotTo(gomega.BeNil(), "another PVC could bind the volume")
		}
	}
}

// waitsAt asserts that the recovery waits at the gate, with the text in its cause or commands.
func (l *drainFixture) waitsAt(gate, text string) func(gomega.Gomega) {
	return func(g gomega.Gomega) {
		waits := kitwait.Of(l.getCluster(g).Status.Waits, lostnode.Operation)
		g.Expect(waits).To(gomega.ContainElement(gomega.HaveField("Gate", gate)))
		g.Expect(kitwait.Message(waits)).To(gomega.ContainSubstring(text))
	}
}

// allowsEvictions asserts that the PodDisruptionBudget has its form for a healthy cluster.
func (l *fixture) allowsEvictions(g gomega.Gomega) {
	var budget policyv1.PodDisruptionBudget
	g.Expect(l.Client.Get(l.Context(), l.Key(render.BudgetName(clusterName)), &budget)).To(gomega.Succeed())
	g.Expect(budget.Spec.Selector.MatchLabels).To(gomega.HaveKey(v1beta2.LabelS3Member))
}

// putThrough writes one more object with blocks of its own.
func (l *drainFixture) putThrough(ordinal int) {
	l.Helper()
	name := fmt.Sprint("object-", len(l.objects))
	l.objects[name] = []byte(strings.Repeat(name+" was written during a recovery ", 5000))
	l.Eventually(func() error { return l.bucket.Put(l.Context(), l.server(ordinal), name, l.objects[name]) }).
		Should(gomega.Succeed())
}

// As in an upgrade of a cloud's node pool, each Node is destroyed as soon as the budget allows, until no original disk
// remains.
func TestEveryNodeIsReplacedAutomatically(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _, _ := startAutomatic(t)
	before := l.identities()
	for ordinal, local := range [][]string{bothVolumes, {"data"}, {"metadata"}} {
		l.pin(render.NodeName(clusterName, ordinal), local...)
	}

	for ordinal := range 3 {
		node := render.NodeName(clusterName, ordinal)
		l.Eventually(l.allowsEvictions).WithPolling(50 * time.Millisecond).Should(gomega.Succeed())

		started := time.Now()
		l.destroyHost(node)
		if ordinal == 1 { // as some provisioners do
			l.deleteAll(&corev1.PersistentVolumeClaim{}, render.PVCName("data", node))
		}

		l.putThrough((ordinal + 1) % 3)
		l.Eventually(l.hasNewPVCs(node)).Should(gomega.Succeed())

		l.putThrough((ordinal + 2) % 3)

		l.restoreHost(node) // too late for its old volumes
		l.Eventually(l.allowsEvictions).WithPolling(50 * time.Millisecond).Should(gomega.Succeed())
		l.Expect(l.identities()[node]).NotTo(gomega.Equal(before[node]))
		l.Logf("%s was replaced in %s", node, time.Since(started).Round(time.Second))
	}

	l.Eventually(func(g gomega.Gomega) {
		l.recovered(g)
		g.Expect(l.cluster.Status.AutomaticRecovery.Actions).To(gomega.And(gomega.HaveLen(3),
			gomega.HaveEach(gomega.HaveField("FinishedAt", gomega.Not(gomega.BeNil())))))
	}).Should(gomega.Succeed())

	var events eventsv1.EventList
	l.Must(l.Client.List(t.Context(), &events, client.InNamespace(l.Namespace),
		client.MatchingFields{"reason": autorecovery.Reason}))
	l.Expect(events.Items).To(gomega.HaveLen(3))
	l.expectLayoutVersion(4, 3)
	l.expectRebuilt()
}

// Another owner takes the name of the S3 Service of a running cluster, which then loses a node.
func TestRunningClusterRecoversBesideAForeignService(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _, _ := startAutomatic(t)
	l.pin(node, bothVolumes...)
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: clusterName}}
	l.Patch(service, `{"metadata":{"ownerReferences":null,"annotations":null,"labels":null}}`)

	l.AwaitGate(v1beta2.KindGarageCluster, clusterName, apply.GateNames.Name, "0s")

	l.destroyHost(node)
	l.Eventually(l.hasNewPVCs(node)).Should(gomega.Succeed())
	l.restoreHost(node)
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.getCluster(g).Status.AutomaticRecovery.Actions).
			To(gomega.ConsistOf(gomega.HaveField("FinishedAt", gomega.Not(gomega.BeNil()))))
	}).Should(gomega.Succeed())

	l.expectRebuilt()
	l.AwaitGate(v1beta2.KindGarageCluster, clusterName, apply.GateNames.Name, "0s")
}

// The layout cannot settle while a gateway's role is dead.
func TestGatewaysAreRecreatedWithALostNodeOrAlone(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _, _ := startAutomatic(t)
	l.Must(l.mergePatch(l.cluster, "spec: {gateway: {replicas: 2}}"))
	gateways := render.GatewayNames(l.cluster)
	isRecreated := func(name string, before v1beta1.GarageNode) func(gomega.Gomega) {
		return func(g gomega.Gomega) {
			g.Expect(l.nodes()).To(gomega.HaveKeyWithValue(name, gomega.HaveField("UID", gomega.Not(gomega.Equal(before.UID)))))
		}
	}

	l.Eventually(func(g gomega.Gomega) {
		l.recovered(g)
		for _, name := range gateways {
			g.Expect(l.nodes()[name].Status.InLayout).To(gomega.HaveValue(gomega.BeTrue()))
		}
	}).Should(gomega.Succeed())

	before := l.nodes()
	for _, name := range append(gateways, node) {
		l.pin(name, bothVolumes...)
	}

	l.setGracePeriod("24h")
	l.destroyHost(gateways[0])
	l.destroyHost(node)
	l.Eventually(l.waitsAt(autorecovery.GateGracePeriod.Name, node)).Should(gomega.Succeed())

	l.setGracePeriod("30s")
	l.Eventually(l.hasNewPVCs(node)).Should(gomega.Succeed())
	l.Eventually(isRecreated(gateways[0], before[gateways[0]])).Should(gomega.Succeed())

	l.restoreHost(gateways[0])
	l.restoreHost(node)
	l.Eventually(l.recovered, 2*wait).Should(gomega.Succeed())

	l.destroyHost(gateways[1])
	l.Eventually(isRecreated(gateways[1], before[gateways[1]])).Should(gomega.Succeed())

	l.restoreHost(gateways[1])
	l.Eventually(func(g gomega.Gomega) {
		l.recovered(g)
		g.Expect(l.cluster.Status.AutomaticRecovery.Actions).To(gomega.And(gomega.HaveLen(3),
			gomega.HaveEach(gomega.HaveField("FinishedAt", gomega.Not(gomega.BeNil())))))
	}).Should(gomega.Succeed())
	l.expectRebuilt()
}

// The successor's Node is destroyed before it has joined. Another tool had grown only the lost node's data volume.
func TestSuccessorThatLosesItsNodeIsRecreatedWithTheGrownSize(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _, _ := startAutomatic(t)
	l.grow(render.PVCName("data", node), "3Gi")
	l.pin(node, bothVolumes...)

	l.destroyHost(node)
	l.Eventually(l.hasNewPVCs(node)).Should(gomega.Succeed())

	first := l.nodes()[node].UID
	for _, name := range bothVolumes { // frees the names for the successor's volumes
		volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: l.host(node).Name + "-" + name}}
		l.Must(l.mergePatch(volume, "metadata: {finalizers: null}"))
		l.Must(l.Client.Delete(t.Context(), volume))
	}
	l.pin(node, bothVolumes...)

	l.Must(l.Client.Delete(t.Context(), l.host(node)))
	l.Eventually(l.nodes).Should(gomega.HaveKeyWithValue(node, gomega.HaveField("UID", gomega.Not(gomega.Equal(first)))))

	l.kubelet.MarkSchedulable(render.PodName(node))
	l.Eventually(func(g gomega.Gomega) {
		l.recovered(g)
		g.Expect(l.cluster.Annotations).NotTo(gomega.HaveKey(v1beta2.AnnotationGrownVolumes))
		g.Expect(l.cluster.Status.AutomaticRecovery.Actions).To(gomega.HaveExactElements(
			gomega.HaveField("Member", node), gomega.HaveField("FinishedAt", gomega.Not(gomega.BeNil()))))
	}).Should(gomega.Succeed())

	l.Expect(l.sizes("data")).To(gomega.Equal("1Gi/1Gi 1Gi/1Gi 3Gi/3Gi "))
	l.hasNewPVCs(node)(l)
	l.expectLayoutVersion(2, 3)
	l.expectRebuilt()
}

// grow expands a PVC as a volume autoscaler does.
func (l *fixture) grow(name, size string) {
	l.Helper()
	l.Must(l.Client.Create(l.Context(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}, Provisioner: "example.com/none", AllowVolumeExpansion: new(true),
	}))
	pvc := new(l.pvcs()[name])
	l.Must(l.mergePatch(pvc, "spec: {storageClassName: "+l.Namespace+"}"))

	l.Eventually(func() error { return l.mergePatch(pvc, "spec: {resources: {requests: {storage: "+size+"}}}") }).
		Should(gomega.Succeed())
	l.Eventually(func() string { return new(l.pvcs()[name]).Status.Capacity.Storage().String() }).
		Should(gomega.Equal(size))
}

// The user confirms that nothing is lost while the operator is down, and a survivor then stops.
func TestRequestWithoutConsentToALossIsHeld(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node, survivor = "garage-storage-2", "garage-storage-1"
	l, stop := startRecoveries(t, 3, 3)
	stop()
	l.stopForGood(node)
	l.requestReplacement(l.nodes()[node], lostnode.NoLoss)
	l.stopForGood(survivor)

	l.startController(controllerOptions{clock: l.clock})
	l.Eventually(l.waitsAt("LossDeclarationValid", "but now "+survivor+" is down")).Should(gomega.Succeed())
	l.kubelet.MarkSchedulable(render.PodName(survivor))
	l.Eventually(l.waitsAt("LossDeclarationValid", "cannot until "+node+" returns")).Should(gomega.Succeed())
	l.Expect(l.cluster.Status.LostNodes).To(gomega.BeEmpty())

	l.requestReplacement(l.nodes()[node], lostnode.AnyLoss)
	l.Eventually(func(g gomega.Gomega) any { return l.getCluster(g).Status.LostNodes }).Should(gomega.HaveLen(1))
	l.kubelet.MarkSchedulable(render.PodName(node))
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.expectRebuilt()
}

func TestNothingIsReplacedAutomaticallyInDoubt(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const (
		first  = "garage-storage-2"
		second = "garage-storage-1"
		third  = "garage-storage-0"
	)
	l, _, _ := startAutomatic(t)
	identities := l.identities()
	for node := range identities {
		l.pin(node, bothVolumes...)
	}
	pvcs := l.pvcs()

	expectNoAction := func(state func(gomega.Gomega)) {
		t.Helper()
		l.Eventually(state).Should(gomega.Succeed())
		l.Consistently(func(g gomega.Gomega) { // longer than one poll
			g.Expect(l.getCluster(g).Status.AutomaticRecovery.Actions).To(gomega.BeEmpty())
		}, 12*time.Second).Should(gomega.Succeed())
	}

	t.Log("The Node exists, but is not Ready")
	l.stopForGood(first)
	expectNoAction(func(g gomega.Gomega) {
		g.Expect(l.nodes()[first].Status.Connected).To(gomega.HaveValue(gomega.BeFalse()))
	})

	t.Log("The Node is deleted, and returns within the grace period")
	l.setGracePeriod("24h")
	l.Must(l.Client.Delete(t.Context(), l.host(first)))
	expectNoAction(l.waitsAt(autorecovery.GateGracePeriod.Name, l.host(first).Name))
	l.Must(l.Client.Create(t.Context(), l.host(first)))
	l.Eventually(func(g gomega.Gomega) []common.RecoveryRecord { return l.getCluster(g).Status.AutomaticRecovery.Needs }).
		Should(gomega.BeEmpty())

	t.Log("Two Nodes are gone")
	l.Must(l.Client.Delete(t.Context(), l.host(first)))
	l.destroyHost(second)
	l.setGracePeriod("30s")
	expectNoAction(l.waitsAt(autorecovery.GateOneLost.Name, "lost its Node too"))

	t.Log("All Nodes are gone")
	l.destroyHost(third)
	expectNoAction(l.waitsAt(autorecovery.GateNodeExists.Name, l.host(third).Name))

	t.Log("One Node is gone, and the survivors have restarted")
	l.restoreHost(second)
	l.restoreHost(third)
	expectNoAction(l.waitsAt("SurvivorsIntact", third+" has not caught up"))

	l.restoreHost(first)
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.expectSamePVCs(pvcs)
	l.expectReadable(0, 1, 2)
}

// The operator stops right after its request, and the Node returns meanwhile.
func TestAutomaticRequestIsWithdrawnIfTheNodeReturns(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	const node = "garage-storage-2"
	l, o, stop := startAutomatic(t)
	identities := l.identities()
	l.pin(node, bothVolumes...)
	stop()

	l.stopForGood(node)
	l.requestReplacement(l.nodes()[node], ",automatic")
	l.kubelet.MarkSchedulable(render.PodName(node))
	l.startController(o)
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.nodes()[node].Annotations).NotTo(gomega.HaveKey(gomega.BeElementOf(lostnode.RequestAnnotations())))
		l.recovered(g)
	}).Should(gomega.Succeed())
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.expectLayoutVersion(1, 3)
	l.expectReadable(2)
}

func (l *fixture) requestReplacement(node v1beta1.GarageNode, terms lostnode.Terms) {
	l.Helper()
	request := lostnode.Replacement(observe.Node{GarageNode: &node}, terms)
	var pairs []string
	for key, value := range request {
		pairs = append(pairs, key+"="+value)
	}
	l.Must(l.annotate(&v1beta1.GarageNode{}, node.Name, pairs...))
}

// One request replaces one of four nodes in a single layout version. The default RBAC cannot retain the volumes.
func TestOneRequestReplacesANodeWhoseHostIsGone(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _ := startRecoveries(t, 4, 3)
	l.pin(node, bothVolumes...)
	pvcs := l.pvcs()

	l.destroyHost(node)
	l.Eventually(l.waitsAt(autorecovery.GateNodeExists.Name, "kubectl holdfast replace "+node+" --lost")).
		Should(gomega.Succeed())

	l.requestReplacement(l.nodes()[node], lostnode.NoLoss)
	for _, name := range bothVolumes {
		volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: l.host(node).Name + "-" + name}}
		l.Eventually(l.waitsAt("VolumeRetained", "kubectl patch pv "+volume.Name)).Should(gomega.Succeed())
		l.expectSamePVCs(pvcs)
		l.Must(l.mergePatch(volume, "spec: {persistentVolumeReclaimPolicy: Retain}"))
	}

	l.Eventually(l.hasNewPVCs(node)).Should(gomega.Succeed())
	l.Eventually(l.waitsAt("ReplacementStarted", "restore its replicas on the remaining nodes")).Should(gomega.Succeed())
	l.kubelet.MarkSchedulable(render.PodName(node))
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.expectLayoutVersion(2, 4)
	l.stopForGood("garage-storage-0")
	l.expectReadable(1, 2)
}

func TestAutomaticRecoveryKilledAtEveryWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	const node = "garage-storage-2"
	l, o, stop := startAutomatic(t)
	l.pin(node, bothVolumes...)
	stop()
	r := newRecoveryInjector()

	r.Begin("replacement")
	l.destroyHost(node)
	l.runWithCrashes(r, o, l.hasNewPVCs(node))
	l.kubelet.MarkSchedulable(render.PodName(node))
	l.runWithCrashes(r, o, l.recovered)

	for _, wanted := range []crashinject.Call{
		{Verb: http.MethodPatch, Object: "garagenodes/" + node},
		{Verb: http.MethodPatch, Object: "/api/v1/persistentvolumes/" + l.host(node).Name + "-data"},
		{Verb: http.MethodDelete, Object: "persistentvolumeclaims/" + render.PVCName("data", node)},
		{Verb: http.MethodDelete, Object: "garagenodes/" + node},
	} {
		sawIn := func(step string) bool { // a crash can keep the status one step behind
			return r.Saw(crashinject.Call{Step: "replacement of " + step, Verb: wanted.Verb, Object: wanted.Object})
		}
		if !slices.ContainsFunc([]string{"planned", "Fencing", "RemovingRole", "WaitingForReplacement"}, sawIn) {
			t.Errorf("crash injection never saw %s", wanted)
		}
	}

	l.Expect(l.cluster.Status.LostNodes).To(gomega.HaveLen(1))
	l.Expect(l.cluster.Status.AutomaticRecovery.Actions).To(gomega.HaveLen(1))
	for _, event := range l.kubelet.History() {
		if event.Kind == kubelet.Stopping && event.Pod != render.PodName(node) {
			t.Errorf("Pod %s was stopped", event.Pod)
		}
	}
	l.expectLayoutVersion(2, 3)
	l.expectRebuilt()

	printCrashSummary(t, r)
}
