//go:build integration

package natscluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// flipAndVerify changes the payload of message 628 of the stream orders, and requests a verification.
func (l *disks) flipAndVerify(server, token string) {
	l.ok(nil, realnats.FlipBitAfterMiddle(l.file(server, secondBlock), inPayload))
	l.annotate(common.AnnotationVerify, token)
}

func TestLastGoodReplicaIsProtectedAndItsLossIsReported(t *testing.T) {
	l := startWithTwoTruncated(t)
	l.corrupt("demo-0", "$SYS/_js_/S-R3F-*/snapshots/*")
	l.untilReported(v1beta1.ReasonReplicasDiverged)

	l.annotate(v1beta1.AnnotationRepairServer, "demo-0")
	refused := l.until("demo", "refused", func(c *v1beta1.NatsCluster) bool {
		return c.Annotations[v1beta1.AnnotationRepairServer] == ""
	})
	l.Expect(refused.Status.Repair).To(gomega.BeNil())
	l.Expect(fmt.Sprint(refused.Status.Waits)).To(gomega.ContainSubstring("First save its messages"))

	l.stop("demo-0")
	l.expectReadable(l.stores["demo-0"]+"/$G/streams/orders/msgs", 700)

	t.Log("Its disk then loses the stream.")
	raft, _ := filepath.Glob(l.stores["demo-0"] + "/$SYS/_js_/S-R3F-*")
	l.ok(nil, os.RemoveAll(raft[0]))
	l.ok(nil, os.RemoveAll(l.stores["demo-0"]+"/$G/streams/orders/msgs"))
	l.kubelet.MarkSchedulable("demo-0-0")
	isLost := reason(v1beta1.ConditionReplicasAgree, v1beta1.ReasonMessagesLost)
	l.until("demo", "reported as lost", isLost)

	l.annotate(common.AnnotationVerify, "2")
	verified := l.until("demo", "verified", hasVerified("2"))
	l.Expect(verified).To(gomega.Satisfy(isLost))
	l.Expect(l.command("LostMessagesDismissed")).To(gomega.HaveSuffix(verified.Status.MessageLoss.ID))
	l.annotate(v1beta1.AnnotationDismissLostMessages, verified.Status.MessageLoss.ID)
	l.expectMessages("orders", 900, func(i int) bool { return i >= 628 && i <= 836 })
}

// replaceSidecar makes the sidecar of the server's present Pod reply with the state that reply returns.
func (l *disks) replaceSidecar(server string, reply func() string) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, reply()) })
	l.agents.Store(env.Get(l, server+"-0", &corev1.Pod{}).UID, handler)
}

// The leader stays, because one of the other replicas cannot be scanned.
func TestFollowerOfADamagedLeaderRestartsOnlyByForce(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.replaceSidecar("demo-2", func() string { return `{"failure":"permission denied"}` })
	l.flipAndVerify("demo-0", "1")
	l.untilExamined(v1beta1.ReasonFilesDamaged, trio[:1])

	from := l.mark()
	const next = "demo-1" // a rollout of all servers would begin with the leader
	l.editAs("kubectl-rollout", env.Get(l, next, &appsv1.StatefulSet{}), func(o client.Object) {
		o.(*appsv1.StatefulSet).Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"] = "now"
	})

	l.untilGate("RollingRestart", "ReplicasRepaired")
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	status := l.cluster("demo").Status
	l.Expect(fmt.Sprint(status.Waits)).To(gomega.ContainSubstring(next + " could copy the damaged leader"))

	l.annotate(v1beta1.AnnotationForceStep, next)
	l.Eventually(func() bool { return l.readySince(from, next) }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)

	l.use(func(js jetstream.JetStream) error { return realnats.ReadReplicas(t.Context(), js, "orders", 900, next) })
}

func TestRescanOfARepairIsRetriedAndCanBeSkipped(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.flipAndVerify("demo-0", "1")
	l.until("demo", "verified", hasVerified("1"))
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[:1])
	l.ageExamination()

	var requests atomic.Int32
	l.replaceSidecar("demo-2", func() string {
		if requests.Add(1) <= 2 {
			return `{"failure":"killed"}`
		}
		return `{"done":42,"total":100}`
	})

	l.follow("")
	l.untilGate("Repair", "ReplicasExamined")
	l.Eventually(requests.Load).Should(gomega.BeNumerically(">", 2))

	id := repairplan.ID(l.cluster("demo").Status.Repair)
	l.Expect(l.command("ReplicasExamined")).To(gomega.HaveSuffix(v1beta1.AnnotationAcceptEarlierScans + "=" + id))

	l.annotate(v1beta1.AnnotationAcceptEarlierScans, id)
	l.expectRepaired(900)
}

func TestRepairInPlaceLeavesTheFilesOfACancelledOne(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	aside := func() string { return l.kubelet.Dir("demo-1-0", "/data/jetstream/set-aside") }
	capacity := env.Get(l, "data-demo-1-0", &corev1.PersistentVolumeClaim{}).Status.Capacity
	l.ok(nil, os.Mkdir(aside(), 0o700))
	l.ok(nil, os.WriteFile(aside()+"/ballast", nil, 0o600))
	l.ok(nil, os.Truncate(aside()+"/ballast", capacity.Storage().Value())) // it counts from the next restart

	l.flipAndVerify("demo-1", "1")
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[1:2])

	from := l.mark()
	l.follow("")
	l.Eventually(func() bool { return l.happened(from, kubelet.Stopping, "demo-1") }).Should(gomega.BeTrue())

	l.stopControllers()
	l.Eventually(func() bool { return l.readySince(from, "demo-1") }).Should(gomega.BeTrue())

	cancelled := repairplan.ID(l.cluster("demo").Status.Repair)
	l.annotate(v1beta1.AnnotationRepairServer, v1beta1.CancelRequest)
	l.stopControllers = l.startController(scrubbing)
	l.until("demo", "rebuilt", isRepaired)

	l.flipAndVerify("demo-1", "2")
	l.until("demo", "verified", hasVerified("2"))
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[1:2])

	l.stopControllers()
	l.follow("")
	inPlace := false
	l.repairThroughCrashes(scrubbing, func(c *v1beta1.NatsCluster) {
		inPlace = inPlace || (c.Status.Repair != nil && c.Status.Repair.InPlace != nil)
	})

	l.Expect(inPlace).To(gomega.BeTrue())
	l.expectMessages("orders", 900, func(int) bool { return false })
	l.Expect(l.stops(from)).To(gomega.HaveLen(3))
	l.expectReadable(filepath.Join(aside(), cancelled, "jetstream/$G/streams/orders/msgs"), 627)
}

// expectReadable opens the old files of the stream orders as the guide describes, and reads a message.
func (l *disks) expectReadable(files string, sequence int) {
	store := l.TempDir()
	l.ok(nil, os.CopyFS(store+"/old", os.DirFS(files)))
	servers, err := realnats.Make(os.Getenv(realnats.ProgramVariable), l.TempDir(), 1, func(string) map[string]any {
		return map[string]any{"jetstream": map[string]any{"store_dir": store}}
	})
	l.ok(nil, err)
	defer func() { _ = servers[0].Kill() }()

	// An earlier connection can lose a request, if it has not noticed the restart yet.
	start := func() jetstream.JetStream {
		l.ok(nil, servers[0].Start())
		conn, err := nats.Connect(servers[0].Client, nats.RetryOnFailedConnect(true))
		l.ok(nil, err)
		l.Cleanup(conn.Close)
		l.Eventually(conn.IsConnected).Should(gomega.BeTrue())

		js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
		l.ok(nil, err)
		return js
	}
	l.ok(start().CreateStream(l.Context(), jetstream.StreamConfig{Name: "orders"}))

	l.ok(nil, servers[0].Stop())
	messages := store + "/jetstream/$G/streams/orders/msgs"
	l.ok(nil, os.RemoveAll(messages))
	l.ok(nil, os.Rename(store+"/old", messages))
	stream, err := start().Stream(l.Context(), "orders")
	l.ok(nil, err)
	l.Expect(stream.GetMsg(l.Context(), uint64(sequence))).To(gomega.HaveField("Data", realnats.Payload(sequence)))
}

func TestOneRequestRepairsMoreStreamsThanTheStatusLists(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	const streams = v1beta1.MaxDamagedStreams + 6
	for i := range streams {
		l.addStream(fmt.Sprint("s", i), 3, 3)
	}

	l.annotate(common.AnnotationVerify, "1") // all replicas have written their messages by its end
	l.until("demo", "verified", hasVerified("1"))

	l.ok(nil, realnats.FlipBit(l.file("demo-1", "$G/streams/s*/msgs/1.blk")))
	l.annotate(common.AnnotationVerify, "2")
	l.untilExamined(v1beta1.ReasonMessagesMissing, slices.Repeat([][]string{{"demo-1"}}, v1beta1.MaxDamagedStreams)...)

	from := l.mark()
	l.Expect(l.plugin("repair demo-1 --yes --wait=false")).To(gomega.HavePrefix("exit 0"))

	for _, groups := range []int{v1beta1.MaxDamagedStreams, streams - v1beta1.MaxDamagedStreams} {
		l.until("demo", fmt.Sprint("repairing ", groups), func(c *v1beta1.NatsCluster) bool {
			return c.Status.Repair != nil && len(c.Status.Repair.Groups) == groups
		})
		t.Logf("a round has begun with %d streams", groups)
	}

	l.until("demo", "repaired", isRepaired)
	l.Expect(l.stops(from)).To(gomega.HaveLen(4))
	l.expectRepaired(1)

	l.use(func(js jetstream.JetStream) error {
		var readers sync.WaitGroup
		for i := range streams {
			readers.Go(func() { l.ok(nil, realnats.ReadReplicas(t.Context(), js, fmt.Sprint("s", i), 3, trio...)) })
		}
		readers.Wait()
		return nil
	})
}

func TestCorruptSingleReplicaLosesOnlyItsCorruptMessage(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	servers := l.addStream("single", 1, 3)
	l.ok(nil, realnats.FlipBit(l.file(servers[0], "$G/streams/single/msgs/1.blk")))
	l.annotate(common.AnnotationVerify, "1")
	l.untilExamined(v1beta1.ReasonFilesDamaged, servers)
	command := strings.TrimPrefix(l.command("ReplicasRepaired"), "kubectl holdfast ")
	l.Expect(l.plugin(command + " --yes --accept-loss=demo --timeout=4m")).To(gomega.HavePrefix("exit 0"))

	l.expectRepaired(1)
	l.use(func(js jetstream.JetStream) error {
		stream, err := js.Stream(t.Context(), "single")
		l.Expect(stream, err).To(gomega.HaveField("CachedInfo().State.Msgs", uint64(2)))
		l.Expect(stream.GetMsg(t.Context(), 3)).To(gomega.HaveField("Data", realnats.Payload(3)))
		return nil
	})
}

// The rebuilt replicas get the lost messages from the kept server's Raft log, unless that has been compacted meanwhile.
func TestRepairEndsIfTheCopiesHaveMoreThanTheKeptReplica(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	for _, server := range trio[1:] {
		l.ok(nil, realnats.FlipBit(l.file(server, secondBlock)))
		l.drop(server, "orders", 800)
	}

	l.untilHolesAreProven(trio[1:])

	l.follow("demo-1")
	l.until("demo", "repairing", observe.RepairBegun)

	ended := l.until("demo", "ended", func(c *v1beta1.NatsCluster) bool { return c.Status.Repair == nil })
	hasRegained := len(ended.Status.DamagedStreams) > 0
	t.Logf("the copies have regained messages: %t", hasRegained)
	if hasRegained {
		l.annotate(common.AnnotationVerify, "2")
		l.until("demo", "verified", hasVerified("2"))

		// A request is refused while the entry still describes the replicas as they were before the repair.
		d := l.until("demo", "examined", func(c *v1beta1.NatsCluster) bool {
			entry := c.Status.DamagedStreams[0]
			return entry.Examination != "" && len(entry.Scans) > 0
		}).Status.DamagedStreams[0]
		l.Expect(l.plugin("repair demo-1 --yes --accept-loss=demo --timeout=4m --keep " + d.Intact[0])).
			To(gomega.HavePrefix("exit 0"))
	}

	l.expectMessages("orders", 900, func(i int) bool { return !hasRegained && i >= 628 && i <= 836 })
}
