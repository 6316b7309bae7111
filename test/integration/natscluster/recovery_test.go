//go:build integration

package natscluster

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	poll "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	gracePeriod = 30 * time.Second
	// pastGracePeriod allows for the polls that plan and make a request.
	pastGracePeriod = gracePeriod + 25*time.Second
	orderCount      = 50
)

func recoverAutomatically(spec *v1beta1.NatsClusterSpec) {
	spec.AutomaticRecovery.Enabled = true
	spec.AutomaticRecovery.GracePeriod = gracePeriod.String()
}

// localDisks is a cluster whose servers each have a Node with a local volume.
type localDisks struct {
	*disks
	// volumes and pvcs have the first PersistentVolume and the UID of the first PVC of each server.
	volumes map[string]string
	pvcs    map[string]types.UID
}

const (
	withAutomaticRecovery    = true
	withoutAutomaticRecovery = false
)

// startLocalDisks returns three servers with the stream orders. automatic sets the spec and the chart value.
func startLocalDisks(t *testing.T, automatic bool) *localDisks {
	t.Helper()
	l := pinVolumes(startDisksUnder(t, orderCount, "", controllerOptions{automaticRecovery: automatic}))
	if automatic {
		l.change("demo", recoverAutomatically)
	}
	l.untilSteady("demo")
	return l
}

func pinVolumes(cluster *disks) *localDisks {
	l := &localDisks{disks: cluster, volumes: map[string]string{}, pvcs: map[string]types.UID{}}
	l.AddSpareNode()
	for _, server := range trio {
		l.addNode(server)
		l.volumes[server] = l.PinVolume("data-"+server+"-0", l.node(server).Name)
		l.pvcs[server] = l.pvc(server).UID
	}
	return l
}

func (l *localDisks) node(server string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: l.Namespace + "-" + server}}
}

func (l *localDisks) pvc(server string) *corev1.PersistentVolumeClaim {
	return env.Get(l, "data-"+server+"-0", &corev1.PersistentVolumeClaim{})
}

// addNode registers the server's Node. It has no status, so it is never Ready.
func (l *localDisks) addNode(server string) { l.Must(l.Client.Create(l.Context(), l.node(server))) }

func (l *localDisks) deleteNode(server string) { l.Must(l.Client.Delete(l.Context(), l.node(server))) }

// drain stops the server gracefully, and leaves its next Pod Pending.
func (l *localDisks) drain(server string) {
	l.stop(server)
	l.reportUnschedulable(server + "-0")
}

// bringBack returns the servers' Nodes with their disks.
func (l *localDisks) bringBack(servers ...string) {
	for _, server := range servers {
		l.addNode(server)
		l.kubelet.MarkSchedulable(server + "-0")
	}
	l.untilSteady("demo")
}

// reapply applies the manifest every two seconds until the test ends, as a GitOps tool would.
func (l *localDisks) reapply() {
	manifest := withJetStream("demo", 3)
	manifest.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster))
	recoverAutomatically(&manifest.Spec)
	body, err := json.Marshal(manifest)
	l.Must(err)

	var loop sync.WaitGroup
	l.Cleanup(loop.Wait)
	target := l.cluster("demo")
	loop.Go(func() {
		poll.UntilWithContext(l.Context(), func(ctx context.Context) {
			err := l.Client.Patch(ctx, target, client.RawPatch(types.ApplyPatchType, body), client.FieldOwner("gitops"),
				client.ForceOwnership)
			if err != nil && ctx.Err() == nil {
				l.Error(err)
			}
		}, 2*time.Second)
	})
}

func inPhase(phase v1beta1.RemovalPhase) func(*v1beta1.NatsCluster) bool {
	return func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Removals) > 0 && c.Status.Removals[0].Phase == phase
	}
}

// remedy waits for a wait with the gate, and returns its first command that starts with the prefix.
func (l *lab) remedy(gate, prefix string) (found common.Remedy) {
	l.Helper()
	l.until("demo", "ready with "+prefix, func(c *v1beta1.NatsCluster) bool {
		waits := lists.Filter(c.Status.Waits, func(w common.Wait) bool { return w.Gate == gate })
		remedies := lists.FlatMap(waits, func(w common.Wait) []common.Remedy { return w.Remedies })
		found = lists.FirstOrZero(remedies, func(r common.Remedy) bool {
			return strings.HasPrefix(strings.Join(r.Command, " "), prefix)
		})
		return found.Description != ""
	})
	return found
}

// requestLost sets the annotations of replace --lost.
func (l *localDisks) requestLost(server string) {
	cluster := l.cluster("demo")
	annotations := removal.LostRequest(cluster, observe.Server{Name: server, PVC: l.pvc(server)})
	l.edit(cluster, func(o client.Object) { o.SetAnnotations(annotations) })
}

// untilReplaced waits for the end of the replacement of the server, and checks that its old volume is kept.
func (l *localDisks) untilReplaced(server string) {
	l.Helper()
	l.kubelet.MarkSchedulable(server + "-0")
	l.Eventually(func() bool { return steadystate.NATSReached(l.cluster("demo")) }, replacementWait, time.Second).
		Should(gomega.BeTrue(), func() string { return conditionsOf(l.cluster("demo")) })
	l.Expect(l.pvc(server).UID).NotTo(gomega.Equal(l.pvcs[server]))
	l.Expect(l.ReclaimPolicy(l.volumes[server])).To(gomega.Equal(corev1.PersistentVolumeReclaimRetain))
}

// expectOrders reads every message from every replica.
func (l *localDisks) expectOrders() {
	l.Helper()
	l.untilMeshed(trio...)
	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(l.Context(), js, "orders", orderCount, trio...)
	})
}

// expectNoRequest checks that automatic recovery does nothing for longer than its grace period.
func (l *localDisks) expectNoRequest() {
	l.Helper()
	l.Consistently(func(g gomega.Gomega) {
		status := l.cluster("demo").Status
		g.Expect(status.AutomaticRecovery.Actions).To(gomega.BeEmpty())
		g.Expect(status.Removals).To(gomega.BeEmpty())
	}, pastGracePeriod, time.Second).Should(gomega.Succeed())
}

// expectFirstVolumes checks that every server has its first PVC, and every message.
func (l *localDisks) expectFirstVolumes() {
	l.Helper()
	for _, server := range trio {
		l.Expect(l.pvc(server).UID).To(gomega.Equal(l.pvcs[server]))
	}
	l.expectOrders()
}

// A Node is drained and deleted while clients write and a GitOps tool applies the manifest. It returns too late.
func TestLostServerIsReplacedAutomatically(t *testing.T) {
	l := startLocalDisks(t, withAutomaticRecovery)
	l.reapply()

	load := l.startLedger(ledgerproc.Build(t), "r3", "--streams", "3", "--counters", "0", "--rate", "3")
	load.During("replacement", func() {
		l.drain("demo-1")
		deleted := time.Now()
		l.deleteNode("demo-1")
		l.untilGate(autorecovery.Operation, autorecovery.GateGracePeriod.Name)
		l.Expect(l.cluster("demo").Status.Waits).To(gomega.HaveEach(gomega.HaveField("NeedsUser", false)))

		requested := l.until("demo", "rejoining", inPhase(v1beta1.RemovalRejoining)).Status.AutomaticRecovery.Actions[0]
		l.Expect(requested.RequestedAt.Time).To(gomega.BeTemporally(">", deleted.Add(gracePeriod-2*time.Second)))

		l.addNode("demo-1")
		l.kubelet.MarkSchedulable("demo-1-0")
		l.until("demo", "aware that the new server has nothing yet", func(c *v1beta1.NatsCluster) bool {
			server := observe.LastSeen(c, "demo-1")
			return server.InventoryVolumeUID != string(l.pvcs["demo-1"]) && server.InventoryVolumeUID != "" && !*server.Ready
		})
		l.untilReplaced("demo-1")
	})

	load.ExpectIntact()
	l.expectOrders()

	l.until("demo", "recovered", func(c *v1beta1.NatsCluster) bool {
		actions := c.Status.AutomaticRecovery.Actions
		return len(actions) == 1 && actions[0].FinishedAt != nil
	})
	l.Expect(l.log.reasons()).To(gomega.ContainElement(autorecovery.Reason))
	l.Expect(l.log.summary()).NotTo(gomega.ContainElement(gomega.HavePrefix("Discarding")))
}

// A stream with two replicas has no leader until its lost server is removed, and the removal needs the other
// server to be ready. That works only because the startup probe accepts a group that has had no leader for a minute.
func TestLostServerIsReplacedAfterItsOnlyPeerHasRestarted(t *testing.T) {
	l := startLocalDisks(
		t,
		withAutomaticRecovery,
	) // which permits retaining the volume; the Node stays, so the policy does nothing
	pair := l.addStream("pair", 2, orderCount)
	lost := pair[0]

	survivor := pair[1]
	l.untilSteady("demo")

	l.drain(lost)
	l.stop(survivor)
	l.kubelet.MarkSchedulable(survivor + "-0")
	l.requestLost(lost)
	l.until("demo", "rejoining", inPhase(v1beta1.RemovalRejoining))
	l.untilReplaced(lost)

	l.expectOrders()
	l.use(func(js jetstream.JetStream) error {
		stream, err := js.Stream(l.Context(), "pair")
		l.Must(err)
		members := membersOf(stream.CachedInfo())
		l.Expect(members).To(gomega.HaveLen(2))
		return realnats.ReadReplicas(l.Context(), js, "pair", orderCount, members...)
	})
}

func TestNothingIsReplacedWhileTheNodeExistsOrReturns(t *testing.T) {
	l := startLocalDisks(t, withAutomaticRecovery)

	t.Log("The Node is only NotReady")
	l.drain("demo-1")
	l.expectNoRequest()

	t.Log("The Node returns within the grace period, but cordoned")
	l.deleteNode("demo-1")
	l.untilGate(autorecovery.Operation, autorecovery.GateGracePeriod.Name)
	l.addNode("demo-1")
	l.expectNoRequest()

	t.Log("The server returns after a request, but before its removal")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = new(true) })
	l.deleteNode("demo-1")
	l.requestLost("demo-1")
	l.until("demo", "requested", inPhase(v1beta1.RemovalRequested))

	l.bringBack("demo-1")
	l.Expect(l.log.reasons()).To(gomega.ContainElement("RemovalCancelled"))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = nil })
	l.expectFirstVolumes()

	t.Log("A provisioner deletes the PVC of a missing Node")
	l.drain("demo-2")
	l.deleteNode("demo-2")
	l.untilGate(autorecovery.Operation, autorecovery.GateGracePeriod.Name)

	l.deleteVolumeAndPod("demo-2")
	l.kubelet.MarkSchedulable("demo-2-0")
	l.expectNoRequest()
	l.untilSteady("demo")
	l.expectOrders()
}

// deleteVolumeAndPod waits until the server has another PVC.
func (l *localDisks) deleteVolumeAndPod(server string) {
	old := l.pvc(server)
	l.Must(l.Client.Delete(l.Context(), old))
	l.delete(env.Get(l, server+"-0", &corev1.Pod{}))
	l.Eventually(func(g gomega.Gomega) {
		pvc := &corev1.PersistentVolumeClaim{}
		g.Expect(l.Client.Get(l.Context(), l.Key(old.Name), pvc)).To(gomega.Succeed())
		g.Expect(pvc.UID).NotTo(gomega.Equal(old.UID))
	}).Should(gomega.Succeed())
}

func TestNothingIsReplacedIfSeveralNodesVanish(t *testing.T) {
	l := startLocalDisks(t, withAutomaticRecovery)
	for i, server := range trio {
		l.strand(server)
		l.deleteNode(server)
		if i > 0 {
			l.untilGate(autorecovery.Operation, autorecovery.GateOneLost.Name)
			l.expectNoRequest()
		}
	}

	l.bringBack(trio...)
	l.expectFirstVolumes()
}

// addSingleReplicaStream returns the server that stores the new stream.
func (l *localDisks) addSingleReplicaStream() (holder string) {
	l.use(func(js jetstream.JetStream) error {
		stream, err := realnats.CreateStream(l.Context(), js, jetstream.StreamConfig{Name: "single"})
		l.Must(err)
		holder = stream.CachedInfo().Cluster.Leader
		return realnats.Publish(l.Context(), js, "single", 1, orderCount)
	})
	return holder
}

func (l *localDisks) expectSingleReplicaStreamReturns(holder string) {
	l.Helper()
	l.bringBack(holder)
	l.expectFirstVolumes()
	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(l.Context(), js, "single", orderCount, holder)
	})
}

func TestNothingIsReplacedIfDataMayExistOnlyThere(t *testing.T) {
	l := startLocalDisks(t, withAutomaticRecovery)
	holder := l.addSingleReplicaStream()
	l.untilRecorded(holder)

	l.drain(holder)
	l.deleteNode(holder)
	l.Expect(l.remedy("NothingOnlyThere", "kubectl holdfast replace").Loss).To(gomega.Equal("stream $G/single"))
	l.expectNoRequest()

	t.Log("The status is lost, as in a restore")
	l.Must(l.Client.Status().Patch(t.Context(), l.cluster("demo"),
		client.RawPatch(types.MergePatchType, []byte(`{"status":{"servers":null}}`))))
	l.Eventually(func() string { return l.remedy("NothingOnlyThere", "kubectl holdfast replace").Loss }).
		Should(gomega.Equal("stream $G/single"))
	l.expectNoRequest()
	l.expectSingleReplicaStreamReturns(holder)
}

// The stream and the consumer are created after the last poll that their server answers.
func TestNothingIsReplacedThatWasCreatedSinceTheLastPoll(t *testing.T) {
	l := startLocalDisks(t, withAutomaticRecovery)
	l.stopControllers()
	holder := l.addSingleReplicaStream()
	l.use(func(js jetstream.JetStream) error {
		l.addConsumerOn(js, holder, jetstream.ConsumerConfig{Durable: "audit", Replicas: 1})
		l.addConsumerOn(js, holder, jetstream.ConsumerConfig{InactiveThreshold: time.Hour})
		return nil
	})
	l.drain(holder)
	l.deleteNode(holder)

	l.startController(controllerOptions{automaticRecovery: true})
	l.Eventually(func() string { return l.remedy("NothingOnlyThere", "kubectl holdfast replace").Loss }).
		Should(gomega.Equal("stream $G/single, the position of consumer $G/orders/audit"))
	l.expectNoRequest()
	l.expectSingleReplicaStreamReturns(holder)
}

// addConsumerOn creates a single-replica consumer of orders again until NATS places it on the server.
func (l *localDisks) addConsumerOn(js jetstream.JetStream, server string, config jetstream.ConsumerConfig) {
	l.Eventually(func() string {
		consumer, err := js.CreateConsumer(l.Context(), "orders", config)
		l.Must(err)
		info := consumer.CachedInfo()
		if info.Cluster.Leader != server {
			l.Must(js.DeleteConsumer(l.Context(), "orders", info.Name))
		}
		return info.Cluster.Leader
	}).Should(gomega.Equal(server))
}

// The account's only stream is on the lost server, and the others have not loaded the account since their restart.
func TestStreamOfAnUnloadedAccountIsNotOverlooked(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	p := populateReplicated(start(t), 3)
	l := pinVolumes(&disks{lab: p.lab})
	l.stopControllers()

	quiet := p.operator.Account("QUIET", testjwt.WithJetStream())
	p.push(quiet)
	p.user = quiet.User("quiet")
	holder := p.addStream(1).Cluster.Leader
	l.strand(holder)
	l.deleteNode(holder)
	for _, server := range slices.DeleteFunc(slices.Clone(trio), func(name string) bool { return name == holder }) {
		l.delete(env.Get(l, server+"-0", &corev1.Pod{}))
	}

	l.startController(controllerOptions{})
	l.Eventually(func() string { return l.remedy(autorecovery.GateNodeExists.Name, "kubectl holdfast replace").Loss }).
		Should(gomega.MatchRegexp(`^stream \w+/S1$`))
}

// A server returns and is lost again between a request and its removal, while no controller runs.
func TestConsentDoesNotCoverALaterStream(t *testing.T) {
	l := startLocalDisks(t, withoutAutomaticRecovery)
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = new(true) })
	l.drain("demo-1")
	l.deleteNode("demo-1")
	l.untilNothingIsOnlyOn("demo-1")
	l.requestLost("demo-1")
	l.until("demo", "requested", inPhase(v1beta1.RemovalRequested))

	l.stopControllers()
	l.kubelet.MarkSchedulable("demo-1-0")
	l.untilMeshed(trio...)

	l.use(func(js jetstream.JetStream) error {
		l.addConsumerOn(js, "demo-1", jetstream.ConsumerConfig{Durable: "audit", Replicas: 1})
		return nil
	})
	l.drain("demo-1")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = nil })

	l.startController(controllerOptions{})
	l.Eventually(l.log.reasons).Should(gomega.ContainElement("RemovalCancelled"))
	l.Expect(l.remedy(autorecovery.GateNodeExists.Name, "kubectl holdfast replace").Loss).
		To(gomega.Equal("the position of consumer $G/orders/audit"))
	l.bringBack("demo-1")
	l.expectFirstVolumes()
}

// untilNothingIsOnlyOn waits until the status offers to replace the lost server without a loss.
func (l *localDisks) untilNothingIsOnlyOn(server string) {
	l.Helper()
	l.Eventually(func() bool {
		return l.remedy(autorecovery.GateNodeExists.Name, "kubectl holdfast replace demo/"+server).Discards
	}).Should(gomega.BeFalse())
}

// The Node is lost during the first restart of an automatic repair.
func TestServerThatIsLostDuringItsRepairIsReplaced(t *testing.T) {
	const count = 1500
	l := pinVolumes(startDisksUnder(t, count, "",
		controllerOptions{storeCheckImage: "controller:1", automaticRecovery: true}))
	l.corrupt("demo-1", secondBlock)
	l.notice("demo-1")
	l.untilReported(v1beta1.ReasonMessagesMissing)

	old := env.Get(l, "demo-1-0", &corev1.Pod{})
	l.kubelet.MarkUnschedulable(old.Name)
	l.change("demo", recoverAutomatically)
	l.Eventually(func() bool {
		pod := &corev1.Pod{}
		return l.Client.Get(t.Context(), l.Key(old.Name), pod) == nil && pod.UID != old.UID
	}).Should(gomega.BeTrue())

	l.reportUnschedulable(old.Name)
	l.deleteNode("demo-1")

	l.until("demo", "rejoining", inPhase(v1beta1.RemovalRejoining))
	l.Expect(l.log.reasons()).To(gomega.ContainElement("RepairCancelled"))
	l.untilReplaced("demo-1")
	l.expectRepaired(count)
}

// The controller may not patch PersistentVolumes here. The first new volume then cannot be mounted.
func TestRemediesCompleteTheReplacementOfALostServer(t *testing.T) {
	l := startLocalDisks(t, withoutAutomaticRecovery)
	l.strand("demo-1")
	l.deleteNode("demo-1")
	l.untilNothingIsOnlyOn("demo-1")
	l.Expect(l.cluster("demo").Status.Waits).To(gomega.HaveLen(1))

	l.requestLost("demo-1")
	retain := l.remedy("VolumeRetained", "kubectl patch pv "+l.volumes["demo-1"]).Command
	l.Expect(l.pvc("demo-1").DeletionTimestamp).To(gomega.BeNil())
	l.Patch(&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: retain[3]}}, retain[5])
	l.until("demo", "rejoining", inPhase(v1beta1.RemovalRejoining))

	l.failMount("demo-1")
	l.Expect(l.remedy(observe.GateReady.Name, "kubectl delete pvc/data-demo-1-0 pod/demo-1-0").Discards).
		To(gomega.BeFalse())
	l.deleteVolumeAndPod("demo-1")
	l.untilReplaced("demo-1")
	l.expectOrders()
}

// failMount schedules the server's Pod after removing the directory of its new volume.
func (l *localDisks) failMount(server string) {
	pod := &corev1.Pod{}
	l.Eventually(func() error { return l.Client.Get(l.Context(), l.Key(server+"-0"), pod) }).Should(gomega.Succeed())
	l.Eventually(func() any { return l.pvc(server).Status.Phase }).Should(gomega.Equal(corev1.ClaimBound))
	l.Patch(l.pvc(server), `{"metadata":{"annotations":{"volume.kubernetes.io/storage-provisioner":"local"}}}`)
	l.Must(os.Remove(l.kubelet.ClaimDir(l.pvc(server).Name)))

	l.kubelet.MarkSchedulable(pod.Name)
	l.Add(&corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Name: "mount"},
		InvolvedObject: corev1.ObjectReference{Kind: "Pod", Namespace: l.Namespace, Name: pod.Name, UID: pod.UID},
		Type:           corev1.EventTypeWarning, Reason: "FailedMount", Message: "the path does not exist",
	})
}

func TestDamagedReplicaIsRepairedAutomatically(t *testing.T) {
	const count = 1500
	l := startDisksUnder(t, count, "", controllerOptions{storeCheckImage: "controller:1", automaticRecovery: true})
	l.change("demo", recoverAutomatically)
	l.corrupt("demo-1", secondBlock)
	l.notice("demo-1")
	from := l.mark()

	l.untilPolled("demo", "repairing", func(c *v1beta1.NatsCluster) bool { return c.Status.Repair != nil })
	l.expectRepaired(count)
	l.Expect(l.stops(from)).To(gomega.HaveEach("demo-1"))
	l.Expect(l.cluster("demo").Status.AutomaticRecovery.Actions).To(gomega.ConsistOf(gomega.And(
		gomega.HaveField("Action", common.RecoveryRepair), gomega.HaveField("Member", "demo-1"))))
}

// The controller crashes before and after every write, from the plan of the repair to its end.
func TestAutomaticRepairSurvivesCrashes(t *testing.T) {
	const count = 1500
	l := startDisks(t, count) // its controller may not recover anything
	l.change("demo", recoverAutomatically)
	l.corrupt("demo-1", secondBlock)

	l.notice("demo-1")
	l.untilReported(v1beta1.ReasonMessagesMissing)

	l.stopControllers()
	from := l.mark()

	options := controllerOptions{storeCheckImage: "controller:1", automaticRecovery: true}
	saw := l.repairThroughCrashes(options, func(*v1beta1.NatsCluster) {})
	for _, call := range []crashinject.Call{
		{Step: "repair of Planned", Verb: http.MethodPut, Object: "natsclusters/demo/status"},
		{Step: "repair of Planned", Verb: http.MethodPatch, Object: "natsclusters/demo"},
		{Step: "repair of 0 true", Verb: http.MethodDelete, Object: "pods/demo-1-0"},
	} {
		l.Expect(saw(call)).To(gomega.BeTrue(), call.String())
	}

	l.expectRepaired(count)
	l.Expect(l.stops(from)).To(gomega.HaveEach("demo-1"))
	l.Expect(l.cluster("demo").Status.AutomaticRecovery.Actions).To(gomega.ConsistOf(gomega.And(
		gomega.HaveField("Action", common.RecoveryRepair), gomega.HaveField("FinishedAt", gomega.Not(gomega.BeNil())))))
}

// recoveryPart names how far an automatic replacement has come in a status that is being written.
func recoveryPart(_ string, body []byte) (string, bool) {
	var cluster v1beta1.NatsCluster
	if json.Unmarshal(body, &cluster) != nil {
		return "", false
	}

	switch status := cluster.Status; {
	case len(status.Removals) > 0:
		return string(status.Removals[0].Phase), true
	case len(status.AutomaticRecovery.Actions) > 0:
		return "Planned", true
	case len(status.AutomaticRecovery.Needs) > 0:
		return "Noticed", true
	}
	return "", true
}

func TestAutomaticReplacementSurvivesCrashes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := populateReplicated(start(t), 3)
	l := pinVolumes(&disks{lab: p.lab})
	l.change("demo", recoverAutomatically)
	l.until("demo", "observed", func(*v1beta1.NatsCluster) bool { return true })

	l.replaceThroughCrashes("demo-1")

	l.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
	l.Expect(l.cluster("demo").Status.MessageLoss).To(gomega.BeZero())
}

// No crash may lose the report of what the policy has discarded.
func TestDiscardingReplacementSurvivesCrashes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := populateReplicated(start(t), 3)
	l := pinVolumes(&disks{lab: p.lab})
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		recoverAutomatically(spec)
		spec.AutomaticRecovery.DiscardUnreplicated = new(true)
	})
	single := p.addStream(1)
	holder := single.Cluster.Leader
	discarded := l.untilRecorded(holder)

	l.replaceThroughCrashes(holder)

	delete(p.streams, single.Config.Name)
	l.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
	l.Expect(l.cluster("demo").Status.MessageLoss.Disks).
		To(gomega.ConsistOf(v1beta1.LostDisk{Server: holder, Streams: []string{discarded}}))
}

// replaceThroughCrashes deletes the server's Node. The controller then crashes before and after every write. Whenever
// one tries to delete the PVC, its volume is retained.
func (l *localDisks) replaceThroughCrashes(lost string) {
	l.stopControllers()
	l.strand(lost)
	l.deleteNode(lost)

	checkRetained := func() {
		volume := &corev1.PersistentVolume{}
		err := l.Client.Get(l.Context(), client.ObjectKey{Name: l.volumes[lost]}, volume)
		if policy := volume.Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimRetain {
			l.Errorf("the PVC is deleted while its volume has the reclaim policy %q: %v", policy, err)
		}
	}

	startVictim := func(v *crashinject.Victim) func() {
		victim := victimOf(v)
		return l.startController(controllerOptions{
			automaticRecovery: true, monitor: closed{}, transport: v.Through, system: victim.system,
			api: func(c client.Client, live client.Reader) (client.Client, client.Reader) {
				return onPVCDelete{c, checkRetained}, live
			},
		})
	}

	r := crashinject.New(crashinject.Options{Change: "recovery", Part: recoveryPart, Ends: aroundWrites})
	crashes := r.RunAll(startVictim, func(dead <-chan struct{}) {
		l.Eventually(func() bool {
			select {
			case <-dead:
				return true
			default:
				return inPhase(v1beta1.RemovalRejoining)(l.cluster("demo"))
			}
		}).Should(gomega.BeTrue(), func() string { return conditionsOf(l.cluster("demo")) })
	})
	l.Logf("%d crashes", crashes)

	l.startController(controllerOptions{automaticRecovery: true})
	l.untilReplaced(lost)
	l.Expect(l.cluster("demo").Status.AutomaticRecovery.Actions).To(gomega.HaveLen(1))

	volume := "/api/v1/persistentvolumes/" + l.volumes[lost]
	for _, call := range []crashinject.Call{
		{Step: "recovery of Planned", Verb: http.MethodPut, Object: "natsclusters/demo/status"},
		{Step: "recovery of Planned", Verb: http.MethodPatch, Object: "natsclusters/demo"},
		{Step: "recovery of Requested", Verb: http.MethodPatch, Object: "natsclusters/demo"},
		{Step: "recovery of Removed", Verb: "REMOVE", Object: lost},
		{Step: "recovery of Deleting", Verb: http.MethodPatch, Object: volume},
		{Step: "recovery of Deleting", Verb: http.MethodDelete, Object: "persistentvolumeclaims/data-" + lost + "-0"},
	} {
		l.Expect(r.Saw(call)).To(gomega.BeTrue(), call.String())
		l.Expect(r.Left()).NotTo(gomega.ContainElement(gomega.HaveField("Call", call)))
	}
}

func aroundWrites(c crashinject.Call, _ string) []crashinject.Ending {
	if !c.Effect() || slices.Contains([]string{"VARZ", "JSZ"}, c.Verb) || dependsOnTiming(c) {
		return nil
	}
	return []crashinject.Ending{crashinject.Before, crashinject.After}
}
