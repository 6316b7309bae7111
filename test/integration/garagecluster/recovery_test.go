//go:build integration

package garagecluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/plainkubectl"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startRecoveries returns a cluster with objects, whose controller runs on the fast clock until stop is called.
func startRecoveries(t *testing.T, nodes, factor int32) (l *drainFixture, stop func()) {
	t.Helper()
	return startDrains(t, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = &nodes
		cluster.Spec.Replication.Factor = factor
	})
}

// reportsLoss asserts that StorageRecoveryReady has the reason.
func (l *drainFixture) reportsLoss(reason string) func(gomega.Gomega) {
	return func(g gomega.Gomega) {
		g.Expect(l.recoveryCondition(g)).To(gomega.HaveField("Reason", reason))
	}
}

func (l *drainFixture) recoveryCondition(g gomega.Gomega) metav1.Condition {
	found := meta.FindStatusCondition(l.getCluster(g).Status.Conditions, v1beta2.ConditionStorageRecoveryReady)
	g.Expect(found).NotTo(gomega.BeNil())
	return *found
}

// advice returns the arguments of the command that changes something for a recovery that needs the user, or nil.
func advice(cluster *v1beta2.GarageCluster, reason string) []string {
	for _, w := range kitwait.ForUser(kitwait.Of(cluster.Status.Waits, lostnode.Operation)) {
		if kitwait.IsMeasured(w) { // on the fast clock, a short pause counts as a standstill
			continue
		}

		command := plainkubectl.Command(w.Remedies[len(w.Remedies)-1])
		if at := slices.Index(command, "-n"); w.Reason == reason && at > 0 && command[1] != "describe" {
			return slices.Concat(command[1:at], command[at+2:])
		}
	}
	return nil
}

// followAdvice waits until StorageRecoveryReady has the reason and its wait has a command, and carries that out.
func (l *drainFixture) followAdvice(reason string) {
	l.Helper()
	var words []string
	l.Eventually(func(g gomega.Gomega) {
		l.reportsLoss(reason)(g)
		words = advice(l.getCluster(g), reason)
		g.Expect(words).NotTo(gomega.BeEmpty(), "%+v", l.recoveryCondition(g))
	}).Should(gomega.Succeed())
	l.Logf("%s: %s", reason, words)

	l.kubectl(words)
}

// kubectl carries out an annotate or delete command.
func (l *fixture) kubectl(words []string) {
	l.Helper()
	object := map[string]client.Object{
		"garagecluster": &v1beta2.GarageCluster{}, "garagenode": &v1beta1.GarageNode{},
		"pvc": &corev1.PersistentVolumeClaim{},
	}[words[1]]

	l.Expect(object).NotTo(gomega.BeNil(), "unexpected command %q", words)
	if words[0] == "delete" {
		l.deleteAll(object, words[2:]...)
		return
	}
	l.Expect(l.annotate(object, words[2], words[3:]...)).To(gomega.Succeed())
}

// annotate sets annotations that are given as key=value.
func (l *fixture) annotate(object client.Object, name string, pairs ...string) error {
	var entries []string
	for _, pair := range pairs {
		if key, value, found := strings.Cut(pair, "="); found {
			entries = append(entries, fmt.Sprintf("%s: %q", key, value))
		}
	}
	object.SetNamespace(l.Namespace)
	object.SetName(name)
	return l.mergePatch(object, "metadata: {annotations: {"+strings.Join(entries, ", ")+"}}")
}

func (l *fixture) deleteAll(object client.Object, names ...string) {
	l.Helper()
	for _, name := range names {
		target := object.DeepCopyObject().(client.Object)
		target.SetNamespace(l.Namespace)
		target.SetName(name)
		l.Expect(client.IgnoreNotFound(l.Client.Delete(l.Context(), target))).To(gomega.Succeed())
	}
}

// loseVolumes restarts a node with the given volumes empty.
func (l *fixture) loseVolumes(node string, volumes ...string) {
	l.Helper()
	for _, volume := range volumes {
		l.kubelet.EmptyClaim(render.PVCName(volume, node))
	}
	l.deleteAll(&corev1.Pod{}, render.PodName(node))
}

// stopForGood stops a node and keeps its next Pod from starting. Its volumes stay intact.
func (l *fixture) stopForGood(node string) {
	l.Helper()
	pod := render.PodName(node)
	l.kubelet.MarkUnschedulable(pod)
	l.deleteAll(&corev1.Pod{}, pod)
	l.Eventually(func() string { return l.kubelet.Addr(pod) }).Should(gomega.BeEmpty())
}

func (l *fixture) acknowledgeLoss(node, id string) error {
	return l.annotate(&v1beta1.GarageNode{}, node, v1beta2.AnnotationDrain+"=true",
		v1beta2.AnnotationAcknowledgeLostSource+"="+id)
}

func (l *drainFixture) recovered(g gomega.Gomega) {
	l.converged(l.cluster)(g)
	g.Expect(meta.FindStatusCondition(l.cluster.Status.Conditions, v1beta2.ConditionStorageRecoveryReady)).
		To(gomega.BeNil())
}

// blocksOf returns the number of block files on a running node's data volume.
func (l *fixture) blocksOf(node string) int {
	return blocksIn(l.kubelet.Dir(render.PodName(node), "/data/data"))
}

// expectRebuilt checks that node 2 of three has every block, and that the objects are readable without node 0.
func (l *drainFixture) expectRebuilt() {
	l.Helper()
	l.Expect(l.blocksOf("garage-storage-2")).To(gomega.And(
		gomega.BeNumerically(">=", len(l.objects)-1), gomega.BeNumerically(">=", l.blocksOf("garage-storage-1"))))
	l.stopForGood("garage-storage-0")
	l.expectReadable(1, 2)
}

// The user deletes a data PVC and its Pod. The node keeps its ID and role, and gets every block back.
func TestDeletedDataPVCIsRebuilt(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 3, 3)
	identities := l.identities()
	l.deleteAll(&corev1.PersistentVolumeClaim{}, "data-garage-storage-2-0")
	l.deleteAll(&corev1.Pod{}, "garage-storage-2-0")

	l.followAdvice(v1beta2.ReasonDataVolumeLost)
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.expectLayoutVersion(1, 3)
	l.expectRebuilt()
}

func TestEmptyDataDiskIsRebuilt(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 3, 3)
	l.loseVolumes("garage-storage-2", "data")
	l.followAdvice(v1beta2.ReasonDataVolumeLost)
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.Expect(l.nodes()["garage-storage-2"].Annotations).NotTo(gomega.HaveKey(v1beta2.AnnotationAcceptDataVolumeLoss))
	l.expectRebuilt()
}

// The operator restarts between the two block repairs of a recovery, and again once that has ended.
func TestRecoveryKeepsItsProgressWhenTheOperatorRestarts(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	const node = "garage-storage-2"
	l, o, stop := startAutomatic(t)
	l.pin(node, bothVolumes...)
	workerCount := func() (adminapi.Answer[string], error) {
		return l.api(2).GetWorkerVariable(t.Context(), "resync-worker-count")
	}

	l.loseVolumes(node, bothVolumes...)
	l.Eventually(func(g gomega.Gomega) *metav1.Time { return l.getCluster(g).Status.Rebuild.Check.BlocksDueAt }).
		ShouldNot(gomega.BeNil())
	l.Expect(workerCount()).To(gomega.HaveField("Value", "8"))

	stop()
	stop = l.startController(o)
	l.Eventually(l.recovered).Should(gomega.Succeed())

	stop()
	replication := l.getCluster(l).Status.Replication
	if ptr.Deref(replication.Outdated, false) {
		l.Expect(replication.Check.BlocksDueAt).NotTo(gomega.BeNil(), "the check has not run beside the recovery")
	}

	l.startController(o)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Eventually(workerCount).Should(gomega.HaveField("Value", "1"))
	l.Eventually(func(g gomega.Gomega) v1beta2.RebuildStatus { return l.getCluster(g).Status.Rebuild }).
		Should(gomega.BeZero())

	name, _ := adminapi.RepairBlocks.Worker()
	for ordinal := range 3 {
		workers, err := l.api(ordinal).ListWorkers(t.Context())
		l.Must(err)
		l.Expect(lists.Count(workers.Value, func(w adminapi.Worker) bool { return w.Name == name })).To(gomega.Equal(2))
	}
	l.expectRebuilt()
}

// One of three nodes loses both disks, and is replaced under the same name in a single layout version.
func TestLostNodeIsReplacedInPlace(t *testing.T) {
	t.Parallel()
	const node = "garage-storage-2"
	l, _ := startRecoveries(t, 3, 3)
	l.expectProtected(node)
	l.awaitRefusal(func() error {
		return l.annotate(&v1beta1.GarageNode{}, node, v1beta2.AnnotationRemoveLostRole+"="+time.Now().String())
	})
	l.loseVolumes(node, "metadata", "data")

	l.followAdvice(v1beta2.ReasonMetadataVolumeLost)
	l.Eventually(l.reportsLoss("WaitingForReplacement")).Should(gomega.Succeed())

	withdrawal := "metadata: {annotations: {" + v1beta2.AnnotationAcknowledgeLostSource + ": null}}"
	l.Expect(l.mergePatch(new(l.nodes()[node]), withdrawal)).
		To(gomega.MatchError(gomega.ContainSubstring("cannot be removed")))

	l.followAdvice("WaitingForReplacement")

	// The recreated GarageNode must not start on the retained PVCs.
	l.Eventually(l.reportsLoss(v1beta2.ReasonRecoveryBlocked)).Should(gomega.Succeed())
	l.Expect(l.Client.Get(t.Context(), l.Key(node), &appsv1.StatefulSet{})).
		To(gomega.Satisfy(apierrors.IsNotFound))

	l.followAdvice(v1beta2.ReasonRecoveryBlocked)
	if !tier.Full() { // the repairs take another minute
		l.Eventually(func(g gomega.Gomega) *int64 { return l.getCluster(g).Status.LayoutVersion }).
			Should(gomega.HaveValue(gomega.BeEquivalentTo(2)))
		return
	}

	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.expectLayoutVersion(2, 3)
	l.expectRebuilt()
}

// A node is lost while the rollout replaces its Pod. The user adds a fourth role through Garage before removing the
// lost one, which leaves the first layout version without a quorum. The rollout resumes after the recovery, and the
// intact old volumes are never started again.
func TestNodeLostDuringRolloutIsRemovedManually(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _ := startRecoveries(t, 3, 3)
	id := l.identities()[node]
	l.stopForGood(node)
	l.edit(l.cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "info" })

	rollingOut := func(g gomega.Gomega) string { return l.getCluster(g).Status.StorageRollout.GarageNodeName }
	l.Eventually(rollingOut).Should(gomega.Equal(node))

	l.Expect(l.acknowledgeLoss(node, id)).To(gomega.Succeed())
	l.Eventually(l.reportsLoss("WaitingForRoleRemoval")).Should(gomega.Succeed())
	l.Eventually(rollingOut).Should(gomega.BeEmpty())

	l.scale(l.cluster, 4)
	l.Eventually(func() *bool { return l.nodes()["garage-storage-3"].Status.Connected }).
		Should(gomega.HaveValue(gomega.BeTrue()))

	api, err := adminapi.New(l.server(0).Admin, realgarage.Token, nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	current, err := api.GetClusterLayout(t.Context())
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(api.UpdateClusterLayout(t.Context(), adminapi.LayoutChange{Roles: []adminapi.RoleChange{
		adminapi.Assign(adminapi.NodeID(l.identities()["garage-storage-3"]), current.Roles[0].Role),
	}})).Error().NotTo(gomega.HaveOccurred())
	l.Expect(api.ApplyClusterLayout(t.Context(), 2)).Error().NotTo(gomega.HaveOccurred())

	l.removeRoleOf(2)
	l.followAdvice("SettlingLayout")
	l.Eventually(l.reportsLoss("Completed")).Should(gomega.Succeed())
	l.Expect(meta.IsStatusConditionTrue(l.nodes()[node].Status.Conditions, v1beta1.ConditionDrainPrepared)).
		To(gomega.BeTrue())
	l.Expect(l.blocksOf("garage-storage-3")).To(gomega.BeNumerically(">=", len(l.objects)-1))

	l.followAdvice("Completed")
	l.Eventually(l.reportsLoss(v1beta2.ReasonRecoveryBlocked)).Should(gomega.Succeed())
	l.Eventually(rollingOut).ShouldNot(gomega.BeEmpty())
	l.Expect(l.Client.Get(t.Context(), l.Key(node), &appsv1.StatefulSet{})).
		To(gomega.Satisfy(apierrors.IsNotFound))
}

// A scale-down from four nodes to three completes although a node is lost after the source's role was removed.
func TestNodeLostDuringDrain(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for node, advice := range map[string][]string{
		"garage-storage-3": {"MetadataVolumeLost", "Completed"},
		"garage-storage-2": {"MetadataVolumeLost", "WaitingForReplacement", "RecoveryBlocked"},
	} {
		t.Run(node, func(t *testing.T) {
			t.Parallel()
			l, _ := startRecoveries(t, 4, 3)
			l.scale(l.cluster, 3)
			l.Eventually(func(g gomega.Gomega) {
				g.Expect(l.getCluster(g).Status.StorageDrain.QuietSince).NotTo(gomega.BeNil())
			}, drainTimeout).Should(gomega.Succeed())

			l.loseVolumes(node, "metadata", "data")
			for _, reason := range advice {
				l.followAdvice(reason)
			}
			l.Eventually(func(g gomega.Gomega) {
				l.recovered(g)
				l.drainIdle(g)
				g.Expect(l.nodes()).To(gomega.HaveLen(3))
			}, drainTimeout).Should(gomega.Succeed())
			l.expectRebuilt()
		})
	}
}

// A scale-up leaves rows on their earlier owners. Garage cannot offload them once one of the new owners is lost.
func TestNodeLostDuringScaleUp(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	const node = "garage-storage-2"
	l, _ := startRecoveries(t, 4, 3)
	id := l.identities()[node]
	history := func() (adminapi.LayoutHistory, error) { return l.api(0).GetClusterLayoutHistory(t.Context()) }

	l.scale(l.cluster, 5)
	l.Eventually(history).WithPolling(50 * time.Millisecond).Should(gomega.HaveField("MinAck", uint64(2)))

	l.stopForGood(node)
	l.Eventually(func(g gomega.Gomega) {
		now, err := history()
		g.Expect(err).NotTo(gomega.HaveOccurred())
		delete(now.Trackers, adminapi.NodeID(id))
		g.Expect(now.Trackers).To(gomega.HaveEach(gomega.HaveField("Sync", uint64(2))))
	}).Should(gomega.Succeed(), "the survivors sync the new layout")

	l.Must(l.acknowledgeLoss(node, id))
	l.followAdvice("WaitingForRoleRemoval")
	l.Eventually(l.waitsAt("QuorumWithoutLostNode", "must send metadata")).Should(gomega.Succeed())
	l.followAdvice("SettlingLayout")
	l.Eventually(l.reportsLoss("Completed"), drainTimeout).Should(gomega.Succeed())

	l.stopForGood("garage-storage-0")
	l.expectReadable(1, 3, 4)
}

// With two replicas the layout needs the lost node for its quorum, so the user must allow missing data separately.
func TestLostNodeWithReplicationFactorTwo(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 3, 2)
	l.loseVolumes("garage-storage-2", "metadata", "data")
	l.followAdvice(v1beta2.ReasonMetadataVolumeLost)
	l.followAdvice("SettlingLayout")
	l.Eventually(l.reportsLoss("Completed")).Should(gomega.Succeed())

	l.stopForGood("garage-storage-0")
	l.expectReadable(1)
}

// The controller crashes before and after each write while a data volume and then the same node are replaced.
func TestRecoveryKilledAtEveryWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startRecoveries(t, 3, 3)
	stop()

	r := newRecoveryInjector()
	o := controllerOptions{clock: l.clock}
	recoverWith := func(reasons ...string) {
		r.Begin(reasons[0])
		for _, reason := range reasons {
			l.runWithCrashes(r, o, func(g gomega.Gomega) {
				l.reportsLoss(reason)(g)
				g.Expect(l.recoveryCondition(g).Message).To(gomega.ContainSubstring("kubectl"))
			})
			l.followAdvice(reason)
		}

		l.runWithCrashes(r, o, l.recovered)
	}

	l.deleteAll(&corev1.PersistentVolumeClaim{}, "data-garage-storage-2-0")
	recoverWith("DataVolumeLost")
	l.loseVolumes("garage-storage-2", "metadata", "data")
	recoverWith("MetadataVolumeLost", "WaitingForReplacement", "RecoveryBlocked")
	l.expectLayoutVersion(2, 3)
	for _, event := range l.kubelet.History() {
		if event.Kind == kubelet.Stopping && event.Pod != "garage-storage-2-0" {
			t.Errorf("Pod %s was stopped", event.Pod)
		}
	}
	l.expectRebuilt()

	printCrashSummary(t, r)
}

// newRecoveryInjector crashes the controller before and after each write, in each step of a recovery.
func newRecoveryInjector() *crashinject.Injector {
	return crashinject.New(crashinject.Options{
		Anytime: occursInAnyStep, Part: recoveryStep,
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if !isMutating(c) || c.Object == crashinject.Events {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
	})
}

// recoveryStep extracts the progress of the lost node, or of the automatic request, from a status write.
func recoveryStep(object string, body []byte) (string, bool) {
	var cluster v1beta2.GarageCluster
	if !strings.HasPrefix(object, "garageclusters/") || json.Unmarshal(body, &cluster) != nil {
		return "", false
	}

	actions := cluster.Status.AutomaticRecovery.Actions
	switch {
	case len(cluster.Status.LostNodes) > 0:
		return string(cluster.Status.LostNodes[0].Step), true
	case len(actions) == 0:
		return "", false
	case actions[0].RequestedAt == nil:
		return "planned", true
	}
	return "requested", true
}

// The replacement takes over the ordinal, even after the GarageCluster is recreated.
func TestCycleReplacesHealthyNode(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const source, sibling = "garage-storage-2", "garage-r1-storage-2"
	l, _ := startRecoveries(t, 3, 3)
	l.expectProtected(source)
	retention := func(policy string) {
		l.Expect(l.mergePatch(l.cluster, "spec: {storage: {pvcRetentionPolicy: {whenDeleted: "+policy+"}}}")).
			To(gomega.Succeed())
	}
	retention("Delete")
	pvcs := l.pvcs()

	l.Expect(l.annotate(&v1beta1.GarageNode{}, source, v1beta2.AnnotationCycle+"=true")).To(gomega.Succeed())
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.identities()).To(gomega.And(gomega.HaveLen(3), gomega.HaveKey(sibling)))
		l.drainIdle(g)
	}, drainTimeout).Should(gomega.Succeed())
	l.expectSamePVCs(pvcs)
	l.Expect(l.blocksOf(sibling)).To(gomega.BeNumerically(">=", l.blocksOf("garage-storage-1")))

	identities := l.identities()
	retention("Retain")
	l.Expect(l.Client.Delete(t.Context(), l.cluster)).To(gomega.Succeed())
	l.waitDeleted("token")
	l.cluster.ObjectMeta = metav1.ObjectMeta{Namespace: l.Namespace, Name: clusterName}

	l.Expect(l.Client.Create(t.Context(), l.cluster)).To(gomega.Succeed())
	l.awaitReady(l.cluster)
	l.Expect(l.identities()).To(gomega.Equal(identities))

	l.stopForGood("garage-storage-0")
	l.expectReadable(1)
}

func TestCancelledCycleRemovesTheReplacement(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const source = "garage-storage-2"
	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	identities := l.identities()
	l.kubelet.MarkUnschedulable("garage-r1-storage-2-0")
	l.Expect(l.annotate(&v1beta1.GarageNode{}, source, v1beta2.AnnotationCycle+"=true")).To(gomega.Succeed())
	l.Eventually(func() v1beta1.CyclePhase { return l.nodes()[source].Status.CyclePhase }).
		Should(gomega.Equal(v1beta1.CycleProvisioning))
	l.Expect(l.nodes()).To(gomega.HaveLen(4))

	l.Expect(l.annotate(&v1beta1.GarageNode{}, source, v1beta2.AnnotationCycle+"=false")).To(gomega.Succeed())
	l.Eventually(l.identities).Should(gomega.Equal(identities))
	l.awaitReady(cluster)
	l.Expect(cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
}
