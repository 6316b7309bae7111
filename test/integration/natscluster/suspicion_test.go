//go:build integration

package natscluster

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/types"
	k8swait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// A legalEdit is a change that each server applies at its own moment.
type legalEdit struct {
	before jetstream.StreamConfig
	edit   func(*jetstream.StreamConfig)
}

var legalEdits = map[string]legalEdit{
	"age": {
		before: jetstream.StreamConfig{MaxAge: 5 * time.Second, Duplicates: time.Second},
		edit:   func(c *jetstream.StreamConfig) { c.MaxAge = 168 * time.Hour },
	},
	"count": {
		before: jetstream.StreamConfig{MaxMsgs: 50},
		edit:   func(c *jetstream.StreamConfig) { c.MaxMsgs = -1 },
	},
	"discard": {
		before: jetstream.StreamConfig{MaxMsgs: 50},
		edit:   func(c *jetstream.StreamConfig) { c.Discard = jetstream.DiscardNew },
	},
	"history": {
		before: jetstream.StreamConfig{MaxMsgsPerSubject: 1},
		edit:   func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = -1 },
	},
	"transform": {edit: func(c *jetstream.StreamConfig) {
		c.SubjectTransform = &jetstream.SubjectTransformConfig{Source: "transform.>", Destination: "transformed.>"}
	}},
	"interest": {before: jetstream.StreamConfig{Retention: jetstream.InterestPolicy}}, // it gets a consumer instead
}

// publishUntil sends bursts of messages to the subjects of a stream, without waiting for the acknowledgements.
func publishUntil(ctx context.Context, js jetstream.JetStream, stream string) {
	k8swait.UntilWithContext(ctx, func(context.Context) {
		for subject := range 3 {
			_ = js.Conn().Publish(stream+"."+strconv.Itoa(subject), []byte("x"))
		}
	}, 5*time.Millisecond)
}

func (l *disks) allowedEvictions() int {
	return env.Get(l, "demo", &policyv1.PodDisruptionBudget{}).Spec.MaxUnavailable.IntValue()
}

// expectNoReport checks for longer than a finding needs to be confirmed.
func (l *disks) expectNoReport() {
	l.Helper()
	l.Consistently(func() []v1beta1.DamagedStream { return replicas.Entries(l.cluster("demo").Status) }).
		WithTimeout(100 * time.Second).WithPolling(2 * time.Second).Should(gomega.BeEmpty())
}

func TestLegalEditsUnderLoadAreExplained(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	js, end := connect(t, l.clientURL(trio...))
	defer end()
	ctx, stopLoad := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stopLoad()

	configs := map[string]jetstream.StreamConfig{}
	for kind, legal := range legalEdits {
		config := legal.before
		config.Name = kind
		config.Subjects = []string{kind + ".>"}
		config.Replicas = 3
		configs[kind] = config
		l.ok(realnats.CreateStream(ctx, js, config))
		load.Go(func() { publishUntil(ctx, js, kind) })
	}

	l.annotate(common.AnnotationVerify, "1")
	l.until("demo", "verified", hasVerified("1"))
	l.Eventually(js.Stream).WithArguments(ctx, "age").
		Should(gomega.HaveField("CachedInfo().State.FirstSeq", gomega.BeNumerically(">", 1)))

	for kind, legal := range legalEdits {
		config := configs[kind]
		if legal.edit == nil {
			l.ok(js.CreateConsumer(ctx, kind, jetstream.ConsumerConfig{Durable: "idle"}))
			continue
		}
		legal.edit(&config)
		l.ok(js.UpdateStream(ctx, config))
	}

	l.Eventually(js.Stream).WithArguments(ctx, "count").
		Should(gomega.HaveField("CachedInfo().State.Msgs", gomega.BeNumerically(">", 500)))

	stopLoad()

	l.expectNoReport()
	tolerated := l.cluster("demo").Status.ToleratedDifferences
	t.Logf("tolerated: %+v", tolerated)
	l.Expect(tolerated).NotTo(gomega.BeEmpty(), "no edit has left a difference")
	l.Expect(l.allowedEvictions()).To(gomega.Equal(1))
	l.Expect(l.plugin("status demo")).To(gomega.MatchRegexp(`(?s)^exit 0.*Healthy`))

	t.Log("The explanation outlives the controller, a rollout and a verification.")
	l.stopControllers()
	l.stopControllers = l.startController(scrubbing)
	l.roll()
	l.annotate(common.AnnotationVerify, "2")
	l.Expect(l.until("demo", "verified", hasVerified("2")).Status.Verification.Result).To(gomega.Equal(common.Verified))
	l.expectNoReport()
}

const expired = 200

// startWithExpiredMessages leaves no controller running. A new replica of its stream replays the Raft log under the
// present age limit, and so stores what the others have expired.
func startWithExpiredMessages(t *testing.T, storage jetstream.StorageType) *disks {
	t.Helper()
	l := startDisksUnder(t, 1, "", controllerOptions{})
	js, end := connect(t, l.clientURL(trio...))
	defer end()

	// A server takes its first snapshot when it first leads. The log must begin while the stream is still empty.
	config := jetstream.StreamConfig{Name: "age", Replicas: 3, MaxAge: time.Second, Storage: storage}
	l.ok(realnats.CreateStream(t.Context(), js, config))
	for _, server := range slices.Concat(trio, trio[:1]) {
		l.ok(realnats.Lead(t.Context(), js, "age", server))
	}

	t.Log("The limit is raised while no controller runs.")
	l.stopControllers()
	for _, count := range []int{expired, 1} { // the followers have expired the first batch once the second is gone
		l.Must(realnats.Publish(t.Context(), js, "age", 1, count))
		l.Eventually(js.Stream).WithArguments(t.Context(), "age").
			Should(gomega.HaveField("CachedInfo().State.Msgs", gomega.BeZero()))
	}

	config.MaxAge = time.Hour
	l.ok(js.UpdateStream(t.Context(), config))
	l.Must(realnats.Publish(t.Context(), js, "age", 1, 10))
	return l
}

func TestRolloutEmptiesTheOnlyFullerMemoryReplicaOnlyWithConsent(t *testing.T) {
	l := startWithExpiredMessages(t, jetstream.MemoryStorage)
	from := l.mark()
	l.stop("demo-1")
	l.kubelet.MarkSchedulable("demo-1-0")
	l.Eventually(func() bool { return l.readySince(from, "demo-1") }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)

	l.startController(controllerOptions{})
	isSuspected := func(c *v1beta1.NatsCluster) bool { return len(c.Status.SuspectedStreams) > 0 }
	d := l.until("demo", "suspected", isSuspected).Status.SuspectedStreams[0]
	l.Expect(d.Intact).To(gomega.ConsistOf("demo-1"))
	l.Expect(l.allowedEvictions()).To(gomega.Equal(1))

	from = l.mark()
	const restart = `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"now"}}}}}`
	set := env.Get(l, "demo-1", &appsv1.StatefulSet{})
	l.Must(l.Client.Patch(t.Context(), set, client.RawPatch(types.MergePatchType, []byte(restart))))
	l.untilGate("RollingRestart", "ReplicasRepaired")
	l.Expect(l.happened(from, kubelet.Stopping, "demo-1")).To(gomega.BeFalse())

	l.annotate(v1beta1.AnnotationAcceptKeptReplica, d.ID+":demo-0")
	l.Eventually(func() bool { return l.readySince(from, "demo-1") }).Should(gomega.BeTrue())
}

func TestExpiredMessagesOnASpareAreExplained(t *testing.T) {
	l := startWithExpiredMessages(t, jetstream.FileStorage)
	l.startController(controllerOptions{})
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-1")
	isSurplus := func(d v1beta1.ToleratedDifference) bool { return d.Messages >= expired }
	l.until("demo", "aware of the difference", func(c *v1beta1.NatsCluster) bool {
		return slices.ContainsFunc(c.Status.ToleratedDifferences, isSurplus) || len(c.Status.SuspectedStreams) > 0
	})

	l.expectNoReport()
}

// The killed server recovers the stream without the former limit, so the two other replicas seem to have a hole.
func TestMessagesThatACrashRevivesAreNoDamageOfTheOtherReplicas(t *testing.T) {
	const overwrites = 100
	l := startDisksUnder(t, 1, "", scrubbing)
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()

	t.Log("The limit is lifted before any controller has observed it.")
	l.stopControllers()
	config := jetstream.StreamConfig{Name: "latest", Subjects: []string{"latest.*"}, Replicas: 3, MaxMsgsPerSubject: 1}
	l.ok(realnats.CreateStream(t.Context(), js, config))
	l.Must(realnats.Publish(t.Context(), js, "latest.a", 1, 1))
	l.Must(realnats.Publish(t.Context(), js, "latest.b", 0, overwrites))
	config.MaxMsgsPerSubject = -1
	l.ok(js.UpdateStream(t.Context(), config))
	l.Must(realnats.Publish(t.Context(), js, "latest.c", 1, 10))
	stream, err := js.Stream(t.Context(), config.Name)
	l.Must(err)
	l.Eventually(func(g gomega.Gomega) {
		state, err := scrub.Query(t.Context(), "http://"+l.kubelet.Addr("demo-2-0")+":8222")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(state.Streams[scrub.StreamID{Account: "$G", Name: config.Name}]).To(gomega.And(
			gomega.HaveField("Config.MaxMsgsPer", gomega.BeNumerically("<=", 0)),
			gomega.HaveField("State.LastSeq", stream.CachedInfo().State.LastSeq)))
	}).Should(gomega.Succeed())

	from := l.mark()
	l.kubelet.Kill("demo-2-0")
	l.Eventually(func() bool { return l.happened(from, kubelet.Ready, "demo-2") }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)
	l.stopControllers = l.startController(scrubbing)

	isRevived := func(d v1beta1.ToleratedDifference) bool { return d.Messages >= overwrites }
	judged := l.until("demo", "aware of the difference", func(c *v1beta1.NatsCluster) bool {
		return slices.ContainsFunc(c.Status.ToleratedDifferences, isRevived) || len(replicas.Entries(c.Status)) > 0
	})
	l.Expect(replicas.Entries(judged.Status)).To(gomega.BeEmpty())
	l.Expect(l.untilVerified("1").Verification.Result).To(gomega.Equal(common.Verified))
	l.Eventually(l.allowedEvictions).Should(gomega.Equal(1))
}

// The returning server always applies its old age limit. It applies the other old rules only to the messages that reach
// it before the new settings do. See TestReturningServerAppliesALimitPerSubjectThatWasLifted.
func TestLimitThatIsRaisedDuringAnOutageIsReportedAndRepaired(t *testing.T) {
	const (
		batchSize = 100
		// outage is as short as a slow restart, and lets all messages pass the old age limit.
		outage = 90 * time.Second
	)
	l := startDisksUnder(t, 1, "", scrubbing)
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	publish := func(stream string) {
		for range batchSize {
			l.ok(js.Publish(t.Context(), stream, nil))
		}
	}

	limited := []jetstream.StreamConfig{
		{Name: "aged", Replicas: 3, MaxAge: outage, Duplicates: time.Second},
		{Name: "counted", Replicas: 3, MaxMsgs: 10},
		{Name: "interest", Replicas: 3, Retention: jetstream.InterestPolicy},
		{Name: "latest", Replicas: 3, MaxMsgsPerSubject: 1},
	}
	for _, config := range limited {
		l.ok(realnats.CreateStream(t.Context(), js, config))
		l.ok(realnats.Lead(t.Context(), js, config.Name, "demo-0"))
		publish(config.Name)
	}
	l.Expect(l.untilVerified("before").Verification.Result).To(gomega.Equal(common.Verified))

	from := l.mark()
	l.stop("demo-2")
	for _, config := range limited {
		unlimited := jetstream.StreamConfig{Name: config.Name, Replicas: 3, Retention: config.Retention}
		l.Eventually(js.UpdateStream).WithArguments(t.Context(), unlimited).ShouldNot(gomega.BeNil())
		l.ok(js.CreateConsumer(t.Context(), config.Name, jetstream.ConsumerConfig{Durable: "idle"}))
		publish(config.Name)
	}
	l.Consistently(func() any { return replicas.Entries(l.cluster("demo").Status) }).
		WithTimeout(outage).WithPolling(5 * time.Second).Should(gomega.BeEmpty())
	l.kubelet.MarkSchedulable("demo-2-0")
	l.Eventually(func() bool { return l.readySince(from, "demo-2") }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)

	t.Log("A verification can precede the report.")
	l.Expect(l.untilVerified("at once").Verification.Result).To(gomega.BeElementOf(common.NotCompared, common.Differs))

	lacking := func() (streams []string) {
		for _, config := range limited {
			if l.stateOf("demo-2", config.Name).Messages < l.stateOf("demo-0", config.Name).Messages {
				streams = append(streams, config.Name)
			}
		}
		return streams
	}
	t.Logf("demo-2 lacks messages of %v", lacking())
	l.Expect(lacking()).To(gomega.ContainElement("aged"))
	l.Eventually(func() []string {
		isExamined := func(d v1beta1.DamagedStream) bool { return d.Examination != "" }
		examined := lists.Filter(l.cluster("demo").Status.SuspectedStreams, isExamined)
		return lists.Map(examined, func(d v1beta1.DamagedStream) string { return d.Stream })
	}).Should(gomega.ConsistOf(lacking()))
	l.Expect(l.plugin("verify demo --yes")).To(gomega.MatchRegexp(`(?s)^exit 2.*demo-2 Differs.*lacks messages of aged`))
	l.Expect(l.cluster("demo").Status.DamagedStreams).To(gomega.BeEmpty())
	l.Expect(l.allowedEvictions()).To(gomega.Equal(1))

	t.Log(l.plugin("status demo"))
	l.Expect(l.plugin("repair demo/demo-2 --yes --timeout=6m")).To(gomega.HavePrefix("exit 0"))
	l.untilMeshed(trio...)
	l.Expect(lacking()).To(gomega.BeEmpty())
	l.Expect(l.stateOf("demo-2", "aged").Messages).To(gomega.BeEquivalentTo(2 * batchSize))
}

func TestBlockThatTwoReplicasHaveLostIsDamage(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.stopControllers()
	for _, server := range trio[1:] {
		l.dropBlock(server, "orders", 2)
	}
	l.stopControllers = l.startController(scrubbing)

	l.Eventually(func() any { return l.cluster("demo").Status.DamagedStreams }).
		Should(gomega.HaveExactElements(gomega.HaveField("Damaged", gomega.ConsistOf(trio[1:]))))
	l.Eventually(l.allowedEvictions).Should(gomega.BeZero())
}

// dropBlock restarts the server without a block of a stream. Without the index, it then counts only what remains.
func (l *disks) dropBlock(server, stream string, block int) {
	from := l.mark()
	l.stop(server)
	files := l.stores[server] + "/$G/streams/" + stream + "/msgs/"
	l.ok(nil, os.Remove(fmt.Sprint(files, block, ".blk")))
	l.ok(nil, os.RemoveAll(files+"index.db"))

	l.kubelet.MarkSchedulable(server + "-0")
	l.Eventually(func() bool { return l.readySince(from, server) }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)
}

// untilSuspected returns the only entry once all its replicas have been scanned.
func (l *disks) untilSuspected(lacking ...string) v1beta1.DamagedStream {
	l.Helper()
	l.Eventually(func() any { return l.cluster("demo").Status.SuspectedStreams }).
		Should(gomega.HaveExactElements(gomega.And(
			gomega.HaveField("Damaged", gomega.ConsistOf(lacking)),
			gomega.HaveField("Examination", gomega.Not(gomega.BeEmpty())))))

	cluster := l.cluster("demo")
	l.Expect(cluster.Status.DamagedStreams).To(gomega.BeEmpty())
	l.Expect(cluster).To(gomega.Satisfy(reason(v1beta1.ConditionReplicasAgree, v1beta1.ReasonDamageSuspected)))
	return cluster.Status.SuspectedStreams[0]
}

func TestDroppedFirstBlockWarnsAndIsRepairedOnRequest(t *testing.T) {
	options := scrubbing
	options.automaticRecovery = true
	l := startDisksUnder(t, 0, "", options)
	l.change("demo", recoverAutomatically)

	l.use(func(js jetstream.JetStream) error {
		l.ok(nil, js.DeleteStream(t.Context(), "orders"))
		l.ok(realnats.CreateStream(t.Context(), js,
			jetstream.StreamConfig{Name: "orders", Replicas: 3, MaxAge: 168 * time.Hour}))
		return realnats.Publish(t.Context(), js, "orders", 1, 900)
	})

	l.dropBlock("demo-1", "orders", 1)
	d := l.untilSuspected("demo-1")
	l.Expect(d.Message).To(gomega.ContainSubstring("demo-1 had 482 messages (sequences 419 to 900)"))
	l.Expect(l.allowedEvictions()).To(gomega.Equal(1))
	l.Expect(l.plugin("status demo")).
		To(gomega.MatchRegexp(`(?s)^exit 0.*Degraded.*holdfast repair demo/demo-1.*accept-difference=` + d.ID))

	t.Log("A fuller replica leads, the rollout finishes, and nothing is repaired automatically.")
	l.use(func(js jetstream.JetStream) error {
		l.ok(realnats.Lead(t.Context(), js, "orders", "demo-1"))
		l.Eventually(js.Stream).WithArguments(t.Context(), "orders").
			Should(gomega.HaveField("CachedInfo().Cluster.Leader", gomega.BeElementOf("demo-0", "demo-2")))
		return nil
	})

	l.roll()
	l.untilSuspected("demo-1")
	l.Expect(l.cluster("demo").Status.AutomaticRecovery.Actions).To(gomega.BeEmpty())

	l.stopControllers()
	l.Expect(l.plugin("repair demo/demo-1 --yes --wait=false --accept-loss=demo")).To(gomega.HavePrefix("exit 0"))
	l.repairThroughCrashes(options, func(*v1beta1.NatsCluster) {})
	l.expectRepaired(900)
}

func TestMissingMessagesAreTheHeadlineAndTheirRepairDiscardsNothing(t *testing.T) {
	l := startDisksUnder(t, 0, "", scrubbing)
	buckets := []string{"carts", "prices", "users"}
	l.use(func(js jetstream.JetStream) error {
		for _, name := range buckets { // a limit per subject can explain a gap, so that nothing proves the damage
			l.ok(realnats.CreateStream(t.Context(), js,
				jetstream.StreamConfig{Name: name, Replicas: 3, MaxMsgsPerSubject: 1_000_000}))
			l.Must(realnats.Publish(t.Context(), js, name, 1, 900))
		}
		return nil
	})

	for _, name := range buckets {
		l.dropBlock("demo-1", name, 2)
	}
	l.Expect(l.plugin("verify demo --yes")).To(gomega.HavePrefix("exit 2"))
	l.until("demo", "examined", func(c *v1beta1.NatsCluster) bool {
		isExamined := func(d v1beta1.DamagedStream) bool { return d.Examination != "" }
		return lists.Count(c.Status.SuspectedStreams, isExamined) == len(buckets) && len(c.Status.Waits) == 0
	})

	report := l.plugin("status demo")
	t.Log(report)
	l.Expect(report).To(gomega.MatchRegexp(`^exit 0.*\n  Degraded .* a replica on demo-1 lacks messages of 3 streams`))
	for _, name := range buckets {
		l.Expect(report).To(gomega.MatchRegexp(`\n  ` + name + ` .* on demo-1\n`))
	}

	repair := l.plugin("repair demo/demo-1 --yes --timeout=4m")
	t.Log(repair)
	l.Expect(repair).To(gomega.And(gomega.HavePrefix("exit 0"), gomega.Not(gomega.ContainSubstring("LOSS"))))
	l.use(func(js jetstream.JetStream) error {
		for _, name := range buckets {
			l.Must(realnats.ReadReplicas(t.Context(), js, name, 900, trio...))
		}
		return nil
	})
}

func TestOnlyFullerReplicaOfABucketIsNotReplacedWithoutConsent(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	const keys = 700
	l.use(func(js jetstream.JetStream) error {
		bucket, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b", Replicas: 3})
		l.ok(nil, err)
		for i := range keys + 10 {
			l.ok(bucket.Put(t.Context(), strconv.Itoa(min(i, keys-1)), realnats.Payload(i)))
		}
		return nil
	})

	l.dropBlock("demo-1", "KV_b", 2)
	first := l.untilSuspected("demo-1")
	l.annotate(v1beta1.AnnotationAcceptDifference, first.ID)
	l.until("demo", "accepted", isRepaired)

	t.Log("The difference grows, and only demo-0 has every key.")
	l.dropBlock("demo-2", "KV_b", 2)
	l.dropBlock("demo-2", "KV_b", 3)
	l.dropBlock("demo-1", "KV_b", 3)
	l.untilSuspected("demo-1", "demo-2")
	l.Expect(l.allowedEvictions()).To(gomega.Equal(1))

	l.annotate(v1beta1.AnnotationReplaceServer, "demo-0")
	l.untilGate("Replacement", "ReplicasRepaired")
	l.Expect(l.cluster("demo").Status.SpareServer).To(gomega.BeEmpty())
	repair := strings.TrimPrefix(l.command("ReplicasRepaired"), "kubectl holdfast ")
	l.annotate(v1beta1.AnnotationReplaceServer, v1beta1.CancelRequest)
	l.until("demo", "cancelled", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Removals) == 0 })

	l.Expect(l.plugin(repair + " --yes --accept-loss=demo --timeout=6m")).To(gomega.HavePrefix("exit 0"))
	l.until("demo", "repaired", isRepaired)
	l.untilMeshed(trio...)

	l.use(func(js jetstream.JetStream) error {
		for _, server := range trio {
			l.Expect(realnats.Lead(t.Context(), js, "KV_b", server)).
				To(gomega.HaveField("CachedInfo().State.Msgs", uint64(keys)), server)
		}
		return nil
	})
}

func TestRepairEndsWhenItsStreamIsPurged(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.flipAndVerify("demo-1", "1")
	l.until("demo", "verified", hasVerified("1"))
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[1:2])
	l.ageExamination()
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Verification.MebibytesPerSecond = 1 })
	l.until("demo", "observed", func(c *v1beta1.NatsCluster) bool { return c.Status.ObservedGeneration == c.Generation })

	from := l.mark()
	l.follow("")
	l.untilGate("Repair", "ReplicasExamined")

	l.use(func(js jetstream.JetStream) error {
		stream, err := js.Stream(t.Context(), "orders")
		l.ok(nil, err)
		return stream.Purge(t.Context())
	})

	l.stopControllers()
	l.repairThroughCrashes(scrubbing, func(*v1beta1.NatsCluster) {})
	l.Expect(l.cluster("demo").Status.Repair).To(gomega.BeNil())
	l.Expect(l.happened(from, kubelet.Stopping, "demo-1")).To(gomega.BeFalse())
}
