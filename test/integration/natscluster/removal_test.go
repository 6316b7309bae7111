//go:build integration

package natscluster

import (
	"context"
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
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// replacementWait covers the five minutes for which NATS refuses a removed server.
const replacementWait = 5*time.Minute + wait

// populated is a cluster with system credentials, an R3 stream, and an R1 stream on every server.
type populated struct {
	*lab
	operator    *testjwt.Operator
	account     testjwt.Account
	user, admin []byte
	// streams maps the name of each stream to its replica count.
	streams map[string]int
}

func startPopulated(t *testing.T, replicas int32) *populated {
	t.Helper()
	return populate(start(t), replicas)
}

func populate(l *lab, replicas int32) *populated {
	l.Helper()
	p := populateReplicated(l, replicas)
	names := servers(l.cluster("demo"))
	l.Eventually(func() []string { // placement follows the servers' usage reports, which lag
		leader := p.addStream(1).Cluster.Leader
		names = slices.DeleteFunc(names, func(name string) bool { return name == leader })
		return names
	}, wait, 500*time.Millisecond).Should(gomega.BeEmpty())
	return p
}

// populateReplicated is like populate, without the R1 streams.
func populateReplicated(l *lab, replicas int32) *populated {
	l.Helper()
	operator := testjwt.NewOperator("main")
	l.Add(trust(operator), credentials(operator), trusting(withJetStream("demo", replicas)))
	names := servers(l.untilSteady("demo"))
	l.untilMeshed(names...)

	account := operator.Account("APP", testjwt.WithJetStream())
	p := &populated{
		lab: l, operator: operator, account: account, user: account.User("app"), admin: operator.System.User("admin"),
		streams: map[string]int{},
	}
	p.push(account)
	p.addStream(3)
	return p
}

func (p *populated) connect(credentials []byte) jetstream.JetStream {
	p.Helper()
	connection, err := nats.Connect(p.clientURL("demo-0"), nats.UserCredentialBytes(credentials),
		nats.Timeout(time.Minute))
	p.Expect(err).NotTo(gomega.HaveOccurred())
	js, err := jetstream.New(connection, jetstream.WithDefaultTimeout(20*time.Second))
	p.Expect(err).NotTo(gomega.HaveOccurred())
	return js
}

// addStream creates a stream with messages and a durable consumer.
func (p *populated) addStream(replicas int) *jetstream.StreamInfo {
	p.Helper()
	js := p.connect(p.user)
	name := fmt.Sprintf("S%d", len(p.streams))
	defer js.Conn().Close()

	stream, err := realnats.CreateStream(p.Context(), js, jetstream.StreamConfig{Name: name, Replicas: replicas})
	p.Expect(err).NotTo(gomega.HaveOccurred())
	p.Expect(stream.CreateConsumer(p.Context(), jetstream.ConsumerConfig{Durable: "C"})).NotTo(gomega.BeNil())
	for range messages {
		p.Expect(js.Publish(p.Context(), name, []byte(name))).NotTo(gomega.BeNil())
	}

	p.streams[name] = replicas
	return stream.CachedInfo()
}

// expectPlacement checks that the meta group consists of exactly the given servers, and that they store every replica
// with all its messages and its consumer.
func (p *populated) expectPlacement(g gomega.Gomega, members ...string) {
	replicas := map[string]int{}
	var meta []string
	for _, name := range members {
		jsz, err := monitorapi.Client{}.Jsz(p.Context(), "http://"+p.kubelet.Addr(name+"-0")+":8222", 0, 0)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		if jsz.Meta != nil && jsz.Meta.Leader == name {
			meta = append(peerNames(jsz.Meta.Replicas), name)
		}

		for _, account := range jsz.Accounts {
			for _, stream := range account.Streams {
				g.Expect(members).To(gomega.ContainElements(peerNames(stream.Cluster.Replicas)), stream.Name)
				if p.streams[stream.Name] > 0 && stream.State.Messages == messages && len(stream.Consumers) == 1 {
					replicas[stream.Name]++
				}
			}
		}
	}

	g.Expect(meta).To(gomega.ConsistOf(members))
	g.Expect(replicas).To(gomega.Equal(p.streams))
}

func peerNames(peers []monitorapi.Peer) []string {
	names := make([]string, 0, len(peers))
	for _, peer := range peers {
		names = append(names, peer.Name)
	}
	return names
}

// untilThreeServers waits for the change to complete, and checks the three servers that remain.
func (p *populated) untilThreeServers(within time.Duration) {
	p.Helper()
	last := ""
	p.Eventually(func() bool {
		cluster := p.cluster("demo")
		if message := condition(cluster, v1beta1.ConditionProgressing).Message; message != last {
			last = message
			p.Log(time.Now().Format(time.TimeOnly), message)
		}
		return cluster.Status.ObservedGeneration == cluster.Generation && steadystate.NATSReached(cluster)
	}, within, time.Second).Should(gomega.BeTrue())

	p.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
	p.Expect(p.labelled(&corev1.PersistentVolumeClaimList{})).To(gomega.HaveLen(3))
	p.Expect(p.labelled(&corev1.ConfigMapList{})).To(gomega.HaveLen(3))
}

// startLoad starts a ledger whose streams have the given replica count.
func (p *populated) startLoad(program string, replicas int) *ledgerproc.Ledger {
	p.Helper()
	access := p.TempDir()
	p.Expect(os.WriteFile(filepath.Join(access, "user.creds"), p.user, 0o600)).To(gomega.Succeed())
	return p.startLedger(program, fmt.Sprint("r", replicas), "--access", access, "--replicas", fmt.Sprint(replicas),
		"--streams", "5", "--counters", "0", "--rate", "3")
}

// underLoad runs a planned change while ledgers publish to R1 and R3 streams.
func (p *populated) underLoad(change func()) {
	p.Helper()
	program := ledgerproc.Build(p.TB)
	single := p.startLoad(program, 1)
	replicated := p.startLoad(program, 3)
	var r3 ledgerproc.Gaps
	r1 := single.During("change", func() { r3 = replicated.During("change", change) })

	single.ExpectIntact()
	replicated.ExpectIntact()
	p.Logf("publish gaps: R3 %+v, R1 %+v", r3, r1)
	p.Expect(r3.P99Millis).To(gomega.BeNumerically("<", 1000))
}

func toThreeServers(spec *v1beta1.NatsClusterSpec) { spec.Replicas = 3 }

// A stream with too many replicas blocks the scale-down. Once it is deleted, the other streams move with their data.
func TestScaleDownMovesStreams(t *testing.T) {
	t.Parallel()
	p := startPopulated(t, 4)
	wide := p.addStream(4).Config.Name
	p.change("demo", toThreeServers)

	cluster := p.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonScaleDownBlocked))
	p.Expect(conditionsOf(cluster)).To(gomega.ContainSubstring("3 servers are too few for stream APP/" + wide))
	p.Expect(conditionsOf(cluster)).To(gomega.ContainSubstring("of 4 servers ready"))

	js := p.connect(p.user)
	p.Expect(js.DeleteStream(t.Context(), wide)).To(gomega.Succeed())
	js.Conn().Close()
	delete(p.streams, wide)
	p.untilThreeServers(wait)

	// A removed server disables JetStream, so the accelerated liveness probe may restart it before it is deleted.
	p.Expect(p.stops(0)).To(gomega.HaveEach("demo-3"))
}

func TestScaleDownUnderLoad(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 5)
	p.underLoad(func() {
		p.change("demo", toThreeServers)
		p.untilThreeServers(wait)
	})

	p.Expect(p.stops(0)).To(gomega.Equal([]string{"demo-4", "demo-3"}))
}

func TestStorageClassChangeUnderLoad(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 3)
	p.underLoad(func() {
		p.change("demo", func(spec *v1beta1.NatsClusterSpec) {
			spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = new("fast")
		})
		p.untilThreeServers(3 * replacementWait)
	})

	p.oneAtATime(0)
	p.Expect(p.stops(0)).To(gomega.ConsistOf("demo-0", "demo-1", "demo-2", "demo-3"), "each server and the spare")

	for _, name := range trio {
		pvc := env.Get(p.lab, "data-"+name+"-0", &corev1.PersistentVolumeClaim{})
		p.Expect(pvc.Spec.StorageClassName).To(gomega.HaveValue(gomega.Equal("fast")))
	}
}

// A server dies and its Pod cannot be scheduled again. Only its R1 streams are lost, and the status names them.
func TestDeadServerIsReplacedUnderLoad(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 3)
	pair := p.addStream(2).Cluster // loses its quorum with the server
	dead := max(pair.Leader, pair.Replicas[0].Name)
	load := p.startLoad(ledgerproc.Build(p.TB), 3)

	p.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = new(false) }) // observe the streams
	p.untilSteady("demo")

	load.During("replacement", func() {
		p.strand(dead)
		p.annotate(v1beta1.AnnotationReplaceServer, dead)
		p.annotate(v1beta1.AnnotationAcceptServerLoss,
			dead+":"+string(env.Get(p.lab, "data-"+dead+"-0", &corev1.PersistentVolumeClaim{}).UID))
		p.untilProgress("(Rejoining)")

		p.kubelet.MarkSchedulable(dead + "-0")
		entry := p.cluster("demo").Status.Removals[0]
		p.untilProgress(entry.RejoinAfter.UTC().Format(time.RFC3339))
		p.Expect(entry.LostStreams).NotTo(gomega.BeEmpty())
		p.Expect(p.log.summary()).To(gomega.ContainElement(gomega.And(
			gomega.HavePrefix("Discarding"), gomega.ContainSubstring(entry.LostStreams[0]))))

		for _, lost := range entry.LostStreams {
			name := strings.TrimPrefix(lost, "APP/")
			p.Expect(p.streams).To(gomega.HaveKeyWithValue(name, 1))
			delete(p.streams, name)
		}

		p.untilThreeServers(replacementWait)
	})

	load.ExpectIntact()
}

// beforeRemove is a system account connection that pauses the first removal of a peer: it sends to reached, and waits
// for resume.
type beforeRemove struct {
	*sysapi.Client
	reached, resume chan struct{}
}

func (b beforeRemove) Remove(ctx context.Context, server string) error {
	select {
	case b.reached <- struct{}{}:
		<-b.resume
	case <-b.resume:
	}
	return b.Client.Remove(ctx, server)
}

// Single-replica streams that are created after the controller's last check avoid the server, although it is the
// emptiest one.
func TestNoStreamIsPlacedOnALeavingServer(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for _, change := range []string{"scale-down", "replacement"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			p := startPopulated(t, 4)
			reached := make(chan struct{})
			resume := make(chan struct{})
			release := sync.OnceFunc(func() { close(resume) })
			defer release()
			p.stopControllers()
			p.startController(controllerOptions{system: wrapSystem(func(c *sysapi.Client) observe.System {
				return beforeRemove{Client: c, reached: reached, resume: resume}
			})})

			if change == "scale-down" {
				p.change("demo", toThreeServers)
			} else {
				p.edit(p.cluster("demo"), func(o client.Object) {
					o.SetAnnotations(map[string]string{v1beta1.AnnotationReplaceServer: "demo-3"})
				})
			}

			p.Eventually(reached).Should(gomega.Receive())
			for range 6 {
				p.Expect(p.addStream(1).Cluster.Leader).NotTo(gomega.Equal("demo-3"))
			}

			release()
			p.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())

			if change == "replacement" {
				p.untilProgress("NATS readmits")
				p.Expect(p.config("demo-3")).NotTo(gomega.HaveKey("server_tags"))
			}
		})
	}
}

// onPVCDelete is a client that calls before ahead of every attempt to delete a PVC.
type onPVCDelete struct {
	client.Client
	before func()
}

func (c onPVCDelete) Delete(ctx context.Context, object client.Object, options ...client.DeleteOption) error {
	if _, is := object.(*corev1.PersistentVolumeClaim); is {
		c.before()
	}
	return c.Client.Delete(ctx, object, options...)
}

// Removes the meta leader while the controller crashes before and after every write. Whenever a controller tries to
// delete the PVC, the other servers must already have all the data and a meta group of their own.
func TestRemovalSurvivesCrashes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 4)
	system := p.connect(p.admin).Conn()
	p.Expect(system.Request("$JS.API.META.LEADER.STEPDOWN", []byte(`{"placement":{"preferred":"demo-3"}}`), wait)).
		NotTo(gomega.BeNil())

	system.Close()
	p.stopControllers()

	var checks atomic.Int32
	checked := fault{api: func(c client.Client, live client.Reader) (client.Client, client.Reader) {
		return onPVCDelete{c, func() {
			checks.Add(1)
			p.expectPlacement(gomega.NewGomega(func(message string, _ ...int) { t.Error(message) }), trio...)
		}}, live
	}}

	r := newInjector("removal", aroundWrites)
	p.change("demo", toThreeServers)
	crashes := r.RunAll(func(v *crashinject.Victim) func() { return victimOf(v).start(p.lab, checked) },
		p.waitSteadyOrDead)
	t.Logf("%d crashes", crashes)

	p.untilThreeServers(wait)
	p.Expect(checks.Load()).To(gomega.BeNumerically(">=", 2))

	for _, call := range []crashinject.Call{
		{Step: "removal of Evacuating", Verb: "EVACUATE", Object: "demo-3"},
		{Step: "removal of Evacuating", Verb: "STEPDOWN", Object: "meta"},
		{Step: "removal of Removed", Verb: "REMOVE", Object: "demo-3"},
		{Step: "removal of Deleting", Verb: http.MethodDelete, Object: "statefulsets/demo-3"},
		{Step: "removal of Deleting", Verb: http.MethodDelete, Object: "persistentvolumeclaims/data-demo-3-0"},
	} {
		p.Expect(r.Saw(call)).To(gomega.BeTrue(), call.String())
		p.Expect(r.Left()).NotTo(gomega.ContainElement(gomega.HaveField("Call", call)))
	}
}
