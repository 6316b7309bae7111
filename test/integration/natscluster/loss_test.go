//go:build integration

package natscluster

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (l *lab) annotate(key, value string) {
	l.Helper()
	l.Expect(l.Client.Patch(l.Context(), l.cluster("demo"), client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, key, value)))).To(gomega.Succeed())
}

// strand deletes the server's Pod and leaves the next one Pending, as on a cordoned Node.
func (l *lab) strand(server string) {
	l.Helper()
	pod := env.Get(l, server+"-0", &corev1.Pod{})
	l.kubelet.MarkUnschedulable(pod.Name)
	l.kubelet.Freeze(pod.Name)
	l.Expect(l.Client.Delete(l.Context(), pod, client.GracePeriodSeconds(0))).To(gomega.Succeed())
	l.reportUnschedulable(pod.Name)
}

// reportUnschedulable reports the next Pod of that name as the scheduler would.
func (l *lab) reportUnschedulable(name string) {
	l.Helper()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: name}}
	l.Eventually(func() error {
		return l.Client.Status().Patch(l.Context(), pod, client.RawPatch(types.MergePatchType,
			[]byte(`{"status":{"conditions":[{"type":"PodScheduled","status":"False","reason":"Unschedulable"}]}}`)))
	}).Should(gomega.Succeed())
}

// untilRecorded waits until the status lists a stream that exists only on the server, and returns it.
func (l *lab) untilRecorded(server string) (stream string) {
	l.Helper()
	l.untilPolled("demo", "aware of the stream", func(c *v1beta1.NatsCluster) bool {
		i := slices.IndexFunc(c.Status.Servers, func(s v1beta1.ServerStatus) bool { return s.Name == server })
		if streams := c.Status.Servers[i].UnreplicatedStreams; len(streams) > 0 {
			stream = streams[0]
		}
		return stream != ""
	})
	return stream
}

// A request to replace a server whose Pod is Pending blocks. Once the Pod starts, every message is moved.
func TestReplacementOfAPendingServerBlocks(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 4)
	stream := p.untilRecorded("demo-3")
	pvc := env.Get(p.lab, "data-demo-3-0", &corev1.PersistentVolumeClaim{})
	p.strand("demo-3")

	p.annotate(v1beta1.AnnotationReplaceServer, "demo-3")
	p.until("demo", "requested", func(c *v1beta1.NatsCluster) bool { return len(c.Annotations) == 0 })

	p.annotate(v1beta1.AnnotationAcceptServerLoss, "demo-3:an-earlier-volume")
	blocked := p.until("demo", "blocked", func(c *v1beta1.NatsCluster) bool {
		isListed := observe.LastSeen(c, "demo-3").InventoryVolumeUID != ""
		return len(c.Annotations) == 0 && isListed &&
			reason(v1beta1.ConditionProgressing, v1beta1.ReasonReplacementBlocked)(c)
	})

	p.Expect(conditionsOf(blocked)).To(gomega.ContainSubstring("kubectl holdfast replace demo/demo-3"))
	p.Expect(kitwait.Remedies(blocked.Status.Waits)).To(gomega.ContainElement(gomega.HaveField("WithoutPlugin",
		gomega.ContainElement(gomega.ContainSubstring("accept-server-loss=demo-3:%s", pvc.UID)))))
	p.Expect(conditionsOf(blocked)).To(gomega.ContainSubstring("can discard stream %s", stream))
	p.Expect(blocked.Status.Removals).To(gomega.ConsistOf(gomega.HaveField("Phase", v1beta1.RemovalRequested)))

	p.kubelet.MarkSchedulable("demo-3-0")
	p.untilProgress("(Rejoining)")
	p.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
	p.Expect(p.log.summary()).NotTo(gomega.ContainElement(gomega.HavePrefix("Discarding")))
}

// loseOneAndStopAnother loses demo-1, and stops demo-2 until the stream has no leader. It returns the directory of the
// stream's Raft group on demo-2.
func (l *disks) loseOneAndStopAnother() (raftDir string) {
	l.Helper()
	l.strand("demo-1")
	l.stop("demo-2")
	l.Eventually(func(g gomega.Gomega) {
		jsz, err := monitorapi.Client{}.Jsz(l.Context(), "http://"+l.kubelet.Addr("demo-0-0")+":8222", 0, 0)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(jsz.Accounts).To(gomega.ContainElement(
			gomega.HaveField("Streams", gomega.ConsistOf(gomega.HaveField("Cluster.Leader", "")))))
	}).Should(gomega.Succeed(), "demo-0 steps down")

	dirs := must.Get(filepath.Glob(filepath.Join(l.stores["demo-2"], "*/_js_/S-R3F-*")))
	l.Expect(dirs).To(gomega.HaveLen(1))
	return dirs[0]
}

// replaceLost does what "kubectl holdfast replace demo-1 --lost" does.
func (l *disks) replaceLost() {
	pvc := env.Get(l, "data-demo-1-0", &corev1.PersistentVolumeClaim{})
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-1")
	l.annotate(v1beta1.AnnotationAcceptServerLoss, "demo-1:"+string(pvc.UID))
}

func (l *disks) expectSurvivorsServe(count int) {
	l.Helper()
	l.untilProgress("(Rejoining)")
	l.until("demo", "ready", func(c *v1beta1.NatsCluster) bool { return ptr.Deref(c.Status.ReadyReplicas, 0) == 2 })
	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(l.Context(), js, "orders", count, "demo-0", "demo-2")
	})
}

// A server discards a stream's Raft log after a write error. Its vote then counts only if every member votes, so the
// stream has no leader, and the server stays unready, until the lost member is removed.
func TestLostServerIsRemovedWhileAnotherWaitsForALeader(t *testing.T) {
	const count = 100
	l := startDisks(t, count)
	l.Must(os.RemoveAll(l.loseOneAndStopAnother()))
	l.kubelet.MarkSchedulable("demo-2-0")
	l.untilPolled("demo", "waiting for a leader", func(c *v1beta1.NatsCluster) bool {
		return strings.Contains(observe.LastSeen(c, "demo-2").Message, "orders' is not current: group node unhealthy")
	})

	l.replaceLost()

	l.expectSurvivorsServe(count)
}

// No repair is possible without a leader, so this follows the way out in the limits.
func TestStreamRecoversFromALostServerAndCorruptRaftStateByHand(t *testing.T) {
	const count = 100
	l := startDisks(t, count)
	raftDir := l.loseOneAndStopAnother()
	l.Must(realnats.FlipBit(filepath.Join(raftDir, "snapshots/*")))
	l.kubelet.MarkSchedulable("demo-2-0")
	l.untilReported(v1beta1.ReasonRaftStateCorrupt)
	l.replaceLost()
	l.untilProgress("(Rejoining)")

	page, err := http.Get("http://" + l.kubelet.Addr("demo-0-0") + ":8222/jsz?streams=true&raft=true")
	l.Must(err)
	defer page.Body.Close()
	l.Expect(io.ReadAll(page.Body)).To(gomega.ContainSubstring(`"stream_raft_group": %q`, filepath.Base(raftDir)))

	store := l.kubelet.Dir("demo-2-0", "/data/jetstream")
	group := filepath.Base(raftDir)
	l.Must(os.Rename(filepath.Join(store, "jetstream/$SYS/_js_", group), filepath.Join(store, group)))
	l.stop("demo-2")
	l.kubelet.MarkSchedulable("demo-2-0")

	l.expectSurvivorsServe(count)
}

// Servers do not report the streams of an account that they have not loaded. Neither a scale-down nor a deletion may
// take them for empty. Restoring the account completes the scale-down with every message.
func TestUnloadedAccountBlocksRemovalAndDeletion(t *testing.T) {
	tier.Exhaustive(t)
	for name, unload := range map[string]func(*populated){
		"JetStream disabled": func(p *populated) {
			p.push(p.operator.Resign(p.account, nil))
		},
		"deleted from the resolver": func(p *populated) {
			system := p.connect(p.admin).Conn()
			defer system.Close()
			p.Expect(system.Request("$SYS.REQ.CLAIMS.DELETE", p.operator.Deletion(p.account), wait)).NotTo(gomega.BeNil())
			// Only a JWT from a later second restores the account.
			p.Eventually(time.Now).Should(gomega.BeTemporally(">", time.Now().Add(time.Second)))
		},
		"expired before a restart": func(p *populated) {
			expiry := time.Now().Add(5 * time.Second)
			p.push(p.operator.Amend(p.account, func(claims *jwt.AccountClaims) { claims.Expires = expiry.Unix() }))
			p.Eventually(time.Now).Should(gomega.BeTemporally(">", expiry.Add(time.Second)))
			for _, server := range servers(p.cluster("demo")) {
				p.kubelet.Kill(server + "-0")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			quick := name == "JetStream disabled"
			if !quick {
				tier.FullOnly(t)
			}
			t.Parallel()
			p := startPopulated(t, 4)
			unload(p)

			p.change("demo", toThreeServers)
			p.untilProgress("demo-3 may store streams that it has not loaded")

			p.Expect(p.Client.Delete(t.Context(), p.cluster("demo"))).To(gomega.Succeed())
			blocked := p.until("demo", "blocked", reason(v1beta1.ConditionDeleting, v1beta1.ReasonObservationFailed))
			p.Expect(blocked.Status.Removals).To(gomega.BeEmpty())
			p.Expect(p.labelled(&corev1.PersistentVolumeClaimList{})).To(gomega.HaveLen(4))

			if quick {
				return
			}
			p.push(p.operator.Resign(p.account, testjwt.WithJetStream()))

			for _, server := range servers(blocked) {
				p.kubelet.Kill(server + "-0")
			}
			p.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
		})
	}
}

func (p *populated) push(account testjwt.Account) {
	p.Helper()
	system := p.connect(p.admin).Conn()
	defer system.Close()
	p.Expect(testjwt.Push(p.Context(), system, len(p.cluster("demo").Status.Servers), account)).To(gomega.Succeed())
}

func TestRestartAndForcedDeletionNameWhatTheyDiscard(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.JetStream = &v1beta1.JetStream{Ephemeral: new(true)}

	l.Add(cluster)
	l.untilSteady("demo")

	js, end := connect(t, l.clientURL("demo-0"))
	l.Expect(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "cache", Storage: jetstream.MemoryStorage})).
		NotTo(gomega.BeNil())
	l.Expect(js.Publish(t.Context(), "cache", nil)).NotTo(gomega.BeNil())

	end()
	l.change("demo", moreMemory)
	l.untilSteady("demo")
	l.Expect(l.log.summary()).To(gomega.ContainElement(
		"Discarding 1 message of memory stream $G/cache, because server demo-0 restarts"))

	fill(t, l.clientURL("demo-0"), 1)
	l.forceDelete("demo")
	l.Eventually(l.log.summary).Should(gomega.ContainElement(
		"Discarding 100 messages of stream $G/KEEP, because the deletion is forced"))
}
