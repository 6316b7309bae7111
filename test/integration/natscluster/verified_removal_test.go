//go:build integration

package natscluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestReplacementVerifiesTheReplicasFirst(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.ok(nil, realnats.FlipBitAfterMiddle(l.file("demo-0", secondBlock), inPayload))
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	l.untilGate("Replacement", "ReplicasVerified")
	l.untilGate("Replacement", "ReplicasRepaired")
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[:1])

	l.follow("")
	l.until("demo", "replaced", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Removals) == 1 && c.Status.Removals[0].Phase == v1beta1.RemovalRejoining
	})

	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	l.ok(nil, realnats.ReadReplicas(t.Context(), js, "orders", 900, "demo-0", "demo-1", "demo-3"))
}

// followOnSurplus adds a stream with two replicas, of which demo-3 has the follower. The operator cannot move its
// leader, because the account lacks the export.
func (p *populated) followOnSurplus() (name, leader string) {
	var pair *jetstream.StreamInfo
	p.Eventually(func() []string {
		pair = p.addStream(2)
		return membersOf(pair)
	}).WithPolling(time.Second).Should(gomega.ContainElement("demo-3"))

	js := p.connect(p.user)
	defer js.Conn().Close()
	leader = slices.Min(membersOf(pair))
	p.Expect(realnats.Lead(p.Context(), js, pair.Config.Name, leader)).NotTo(gomega.BeNil())
	return pair.Config.Name, leader
}

// readEveryReplica reads all messages of all streams from each replica in turn.
func (p *populated) readEveryReplica() {
	js := p.connect(p.user)
	defer js.Conn().Close()
	for name := range p.streams {
		stream, err := js.Stream(p.Context(), name)
		p.Must(err)
		for _, server := range membersOf(stream.CachedInfo()) {
			p.Expect(realnats.Lead(p.Context(), js, name, server)).NotTo(gomega.BeNil())
			for i := range uint64(messages) {
				p.Expect(stream.GetMsg(p.Context(), i+1)).To(gomega.HaveField("Data", []byte(name)), server)
			}
		}
	}
}

// verificationStep is like currentServer, but also tells apart the start and the end of each server's verification.
func verificationStep(object string, body []byte) (string, bool) {
	var cluster v1beta1.NatsCluster
	if json.Unmarshal(body, &cluster) != nil {
		return "", false
	}
	status := cluster.Status.Verification
	finished := lists.Count(status.Members, func(m common.MemberVerification) bool { return m.Result != "" })
	phase, _ := currentServer(object, body)
	requested := len(cluster.Status.RemovalScans.Servers)
	return fmt.Sprintf("%s, %d of %d verified, running %t", phase, finished, requested, status.Current != nil), true
}

// The controller crashes before and after every write. Damage stops the scale-down. Without it, no leader has to move.
func TestVerifiedScaleDownSurvivesCrashes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.scrubImage = scrubbing.scrubImage
	l.startKubelet()
	l.stopControllers = l.startController(controllerOptions{})
	p := populate(l, 4)
	name, leader := p.followOnSurplus()
	block := p.kubelet.Dir(leader+"-0", "/data/jetstream/jetstream/"+p.account.Key+"/streams/"+name+"/msgs/1.blk")
	p.stopControllers()

	var evacuations atomic.Int32
	injector := crashinject.New(crashinject.Options{
		Change: "removal",
		Part:   verificationStep,
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if c.Verb == "EVACUATE" {
				evacuations.Add(1)
			}
			if !c.Effect() || c.Verb == "VARZ" || c.Verb == "JSZ" || c.Object == crashinject.Events || dependsOnTiming(c) {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
	})

	run := func(v *crashinject.Victim) func() { return victimOf(v).start(l, fault{}) }

	p.Must(realnats.FlipBit(block))
	p.change("demo", toThreeServers)

	crashes := injector.RunAll(run, func(dead <-chan struct{}) {
		l.Eventually(func() string {
			select {
			case <-dead:
				return "crashed"
			default:
				return conditionsOf(l.cluster("demo"))
			}
		}).Should(gomega.MatchRegexp("crashed|waits for ReplicasRepaired"))
	})

	p.Expect(evacuations.Load()).To(gomega.BeZero())

	p.Must(realnats.FlipBit(block))
	p.annotate(common.AnnotationVerify, "1")
	crashes += injector.RunAll(run, p.waitSteadyOrDead)
	t.Logf("%d crashes", crashes)
	p.Expect(evacuations.Load()).NotTo(gomega.BeZero())
	p.untilThreeServers(wait)
	p.readEveryReplica()
}

func TestLostServerIsReplacedWithoutAVerification(t *testing.T) {
	l := startDisksUnder(t, 20, "", scrubbing)
	l.strand("demo-2")
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	pvc := env.Get(l, "data-demo-2-0", &corev1.PersistentVolumeClaim{})
	l.annotate(v1beta1.AnnotationAcceptServerLoss, "demo-2:"+string(pvc.UID))

	l.untilProgress("(Rejoining)")
	l.Expect(l.cluster("demo").Status.Verification.Members).
		To(gomega.HaveEach(gomega.HaveField("StartedAt", gomega.BeNil())))

	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(t.Context(), js, "orders", 20, trio[:2]...)
	})
}

// The scans are those that the JetStream controller requests before a move.
func TestBackupsLearnWhatAScanFinds(t *testing.T) {
	l := startDisksUnder(t, 21, "", scrubbing)
	single := l.addStream("single", 1, 21)[0]
	for name, server := range map[string]string{"single": single, "orders": "demo-0"} {
		l.ok(nil, realnats.FlipBit(l.file(server, "$G/streams/"+name+"/msgs/1.blk")))
		pod := env.Get(l, server+"-0", &corev1.Pod{})
		sidecar := agent.Client{Transport: sidecars{l.lab}, URL: "http://" + pod.Status.PodIP, Token: string(pod.UID)}
		request := scrub.Request{ID: name, Streams: []scrub.StreamID{{Account: "$G", Name: name}}}
		l.Eventually(sidecar.Ensure).WithArguments(t.Context(), agent.Move, request).
			Should(gomega.HaveField("HasEnded()", true))
	}

	want := map[string][]string{}
	l.use(func(js jetstream.JetStream) error {
		for name, server := range map[string]string{"single": task.Any, "orders": "demo-0"} {
			stream, err := js.Stream(t.Context(), name)
			l.ok(nil, err)
			want[task.StreamID(name, stream.CachedInfo().Created)] = []string{server}
		}
		return nil
	})

	var account sources.Account
	account.Name.Namespace = l.Namespace
	access := sources.Access{Session: &resource.Session{Env: resource.Env{Live: l.Client}}}
	l.Eventually(access.DamagedReplicas).WithArguments(t.Context(), account).Should(gomega.Equal(want))
}
