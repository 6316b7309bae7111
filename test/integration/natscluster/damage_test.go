//go:build integration

package natscluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const secondBlock = "$G/streams/orders/msgs/2.blk"

// disks is a cluster with the stream orders, whose volumes the test can change.
type disks struct {
	*lab
	// stores has each server's JetStream directory while it is stopped.
	stores map[string]string
	// login is the user information of client URLs.
	login string
}

func startDisks(t *testing.T, count int) *disks {
	t.Helper()
	return startDisksWith(t, count, "")
}

// startDisksWith takes a spec.staticAuth with appUser, or "".
func startDisksWith(t *testing.T, count int, auth string) *disks {
	t.Helper()
	return startDisksUnder(t, count, auth, controllerOptions{storeCheckImage: "controller:1"})
}

func startDisksUnder(
	t *testing.T, count int, auth string, controller controllerOptions, edits ...func(*v1beta1.NatsClusterSpec),
) *disks {
	t.Helper()
	tier.FullOnly(t)
	t.Parallel()

	l := &disks{lab: newLab(t), stores: map[string]string{}}
	l.kubelet = kubelet.Start(t, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.ServersFromEnv(t),
		Init: l.checkStore,
	})

	l.stopControllers = l.startController(controller)
	cluster := withJetStream("demo", 3)
	for _, edit := range edits {
		edit(&cluster.Spec)
	}
	if auth != "" {
		cluster.Spec.StaticAuth = l.staticAuth(auth)
		l.login = url.UserPassword("app", oldPassword).String() + "@"
	}

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	l.untilMeshed(trio...)
	l.createOrders(count)
	return l
}

// createOrders finds the servers' stores, and creates the stream orders with demo-0 as its leader.
func (l *disks) createOrders(count int) {
	l.Helper()
	for _, server := range trio {
		l.stores[server] = l.kubelet.ClaimDir("data-"+server+"-0") + "/jetstream/jetstream"
	}

	l.use(func(js jetstream.JetStream) error {
		l.ok(realnats.CreateStream(l.Context(), js, jetstream.StreamConfig{Name: "orders", Replicas: 3}))
		l.ok(js.CreateConsumer(l.Context(), "orders", jetstream.ConsumerConfig{Durable: "billing"}))
		l.ok(realnats.Lead(l.Context(), js, "orders", "demo-0"))
		return realnats.Publish(l.Context(), js, "orders", 1, count)
	})
}

// checkStore runs the init container of a server.
func (l *lab) checkStore(container corev1.Container, root string) error {
	return cmp.Or(os.MkdirAll(filepath.Join(root, "dev"), 0o700), storecheck.Check(l.Context(), root, container.Args[1]))
}

func (l *disks) ok(_ any, err error) {
	l.Helper()
	l.Expect(err).NotTo(gomega.HaveOccurred())
}

func (l *disks) use(do func(jetstream.JetStream) error) {
	l.Helper()
	js, end := connect(l.TB, strings.ReplaceAll(l.clientURL(trio...), "//", "//"+l.login))
	defer end()
	l.ok(nil, do(js))
}

func (l *disks) stop(server string) {
	l.kubelet.MarkUnschedulable(server + "-0")
	l.delete(env.Get(l, server+"-0", &corev1.Pod{}))
	l.Eventually(l.stores[server]).Should(gomega.BeADirectory())
}

// corrupt restarts the server with one bit changed in each of the files.
func (l *disks) corrupt(server string, patterns ...string) {
	l.stop(server)
	for _, pattern := range patterns {
		l.ok(nil, realnats.FlipBit(filepath.Join(l.stores[server], pattern)))
	}
	l.kubelet.MarkSchedulable(server + "-0")
}

// notice lets the server lead and read its damaged block. Until then, it can report the old counts.
func (l *disks) notice(server string) {
	l.untilMeshed(trio...)
	l.use(func(js jetstream.JetStream) error {
		stream, err := realnats.Lead(l.Context(), js, "orders", server)
		l.ok(nil, err)
		_, _ = stream.GetMsg(l.Context(), 800)
		return nil
	})
}

func (l *disks) untilReported(why string) string {
	l.Helper()
	start := time.Now()
	seen := l.until("demo", why, reason(v1beta1.ConditionReplicasAgree, why))
	l.Logf("reported after %s: %s", time.Since(start).Round(time.Second), seen.Status.DamagedStreams[0].Message)
	return condition(seen, v1beta1.ConditionReplicasAgree).Message
}

func (l *lab) untilGate(operation, gate string) {
	l.Helper()
	l.Eventually(func() any { return l.cluster("demo").Status.Waits }).Should(gomega.ContainElement(
		gomega.And(gomega.HaveField("Operation", operation), gomega.HaveField("Gate", gate))))
}

// follow sets the annotations for the repair command in the status, which keeps the given server if there is a choice.
func (l *disks) follow(keep string) {
	l.Helper()
	for _, w := range l.cluster("demo").Status.Waits {
		for _, remedy := range w.Remedies {
			args := remedy.Command
			if w.Operation != "Damage" || !slices.Contains(args, "repair") || !strings.HasSuffix(args[len(args)-1], keep) {
				continue
			}
			if keep != "" {
				l.annotate(v1beta1.AnnotationAcceptKeptReplica, args[len(args)-1])
			}
			l.annotate(v1beta1.AnnotationRepairServer, path.Base(args[3]))
			return
		}
	}

	l.Fatal("the status names no repair")
}

func (l *disks) roll() {
	from := l.mark()
	l.change("demo", moreMemory)
	l.until(
		"demo",
		"rolled out",
		func(c *v1beta1.NatsCluster) bool { return len(l.stops(from)) >= 3 && c.Status.Rollout == nil },
	)
	l.Expect(l.stops(from)).To(gomega.ContainElements(trio))
}

func isRepaired(cluster *v1beta1.NatsCluster) bool {
	return cluster.Status.Repair == nil && reason(v1beta1.ConditionReplicasAgree, v1beta1.ReasonCountsMatch)(cluster)
}

func (l *disks) expectRepaired(count int) {
	l.Helper()
	l.until("demo", "repaired", isRepaired)
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(l.Context(), js, "orders", count, trio...)
	})
	for _, server := range trio {
		store := l.kubelet.Dir(server+"-0", "/data/jetstream")
		l.Expect(filepath.Glob(store + "/set-aside/*/jetstream/*/streams/*/msgs/*")).To(gomega.BeEmpty())
		l.Expect(env.Get(l, server+"-config", &corev1.ConfigMap{}).BinaryData).To(gomega.BeEmpty())
	}
}

func TestDamagedBlockIsContainedAndRepaired(t *testing.T) {
	l := startDisks(t, 1500)
	l.corrupt("demo-1", secondBlock)
	l.notice("demo-1")
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	l.Expect(l.untilReported(v1beta1.ReasonMessagesMissing)).
		To(gomega.MatchRegexp(`orders: demo-0 had 1500 messages .* demo-1 had 1[23]\d\d messages`))
	l.untilGate("Replacement", "ReplicasRepaired")
	l.Expect(l.cluster("demo").Status.SpareServer).To(gomega.BeEmpty())

	l.annotate(v1beta1.AnnotationReplaceServer, v1beta1.CancelRequest)
	l.use(func(js jetstream.JetStream) error {
		l.Eventually(js.Stream).WithArguments(t.Context(), "orders").
			Should(gomega.HaveField("CachedInfo().Cluster.Leader", "demo-0"))
		return nil
	})
	groups, err := (&clustercontroller.Reconciler{Live: l.Client, Monitor: monitorapi.Client{}}).
		Replicas(t.Context(), l.cluster("demo"))
	l.ok(nil, err)

	i := slices.IndexFunc(groups, func(g redundancy.Group) bool { return g.Name == "stream $G/orders" })
	l.Expect(groups[i].Members[1].Unavailable).To(gomega.BeTrue())

	t.Log("The damage does not block a rollout.")
	l.roll()

	from := l.mark()
	l.follow("")
	l.expectRepaired(1500)
	l.Expect(l.stops(from)).To(gomega.HaveLen(2))
}

func TestOnlyIntactReplicaIsProtectedAndCopied(t *testing.T) {
	l := startDisks(t, 900)
	l.corrupt("demo-1", secondBlock)
	l.notice("demo-1")
	l.untilReported(v1beta1.ReasonMessagesMissing)

	l.stop("demo-2")
	l.ok(nil, os.Truncate(filepath.Join(l.stores["demo-2"], secondBlock), 1<<20))
	l.kubelet.MarkSchedulable("demo-2-0")
	l.notice("demo-2")
	l.untilReported(v1beta1.ReasonReplicasDiffer)

	from := l.mark()
	l.annotate(v1beta1.AnnotationRepairServer, "demo-1")
	l.change("demo", moreMemory)
	l.untilGate("RollingRestart", "ReplicasRepaired")
	l.Expect(l.cluster("demo").Status.Repair).To(gomega.BeNil())
	l.Expect(l.stops(from)).NotTo(gomega.ContainElement(gomega.HavePrefix("demo-0")))

	budget := env.Get(l, "demo", &policyv1.PodDisruptionBudget{}).Spec
	l.Expect(budget.MaxUnavailable.IntValue()).To(gomega.BeZero())
	l.Expect(removal.Loss(l.cluster("demo"), "demo-0", "").Names()).To(gomega.ContainElement("$G/orders"))

	l.follow("demo-0")
	l.expectRepaired(900)

	l.oneAtATime(from)
}

func TestCorruptRaftSnapshotsAreRepaired(t *testing.T) {
	l := startDisks(t, 50)
	var server string
	l.use(func(js jetstream.JetStream) error { // replaying the first limit would delete messages
		stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "single", MaxMsgs: 2})
		l.ok(nil, err)
		server = stream.CachedInfo().Cluster.Leader
		l.ok(js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "single"}))
		for i := range 3 { // some of these have no leader without the server
			l.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: fmt.Sprint("pair", i), Replicas: 2}))
		}
		return realnats.Publish(t.Context(), js, "single", 1, 10)
	})

	for _, group := range []string{"_meta_", "S-R3F-*", "C-R3F-*"} {
		l.corrupt(server, "$SYS/_js_/"+group+"/snapshots/*")
		l.untilReported(v1beta1.ReasonRaftStateCorrupt)

		if group == "S-R3F-*" { // the server is not ready, which must not block a rollout
			l.roll()
		}
		l.follow("")
		l.expectRepaired(50)

		l.use(func(js jetstream.JetStream) error {
			return realnats.ReadReplicas(t.Context(), js, "single", 10, server)
		})
	}
}

// diverge leaves 120 messages on demo-0 and 20 on the others. A copy of the volume stands in for unflushed writes.
func (l *disks) diverge(unflushed ...func(jetstream.JetStream) error) {
	from := l.mark()
	l.stop("demo-1")

	l.use(func(js jetstream.JetStream) error { // the elections are not among the lost writes
		l.Eventually(js.CreateOrUpdateConsumer).
			WithArguments(l.Context(), "orders", jetstream.ConsumerConfig{Durable: "billing"}).
			ShouldNot(gomega.BeNil())
		return nil
	})

	flushed := filepath.Join(l.TempDir(), "store")
	l.ok(nil, os.CopyFS(flushed, os.DirFS(l.kubelet.Dir("demo-2-0", "/data/jetstream/jetstream"))))
	l.use(func(js jetstream.JetStream) error { return realnats.Publish(l.Context(), js, "orders", 21, 120) })
	for _, write := range unflushed {
		l.use(write)
	}
	thaw := l.kubelet.Freeze("demo-0-0")
	l.stop("demo-2")
	l.ok(nil, cmp.Or(os.RemoveAll(l.stores["demo-2"]), os.CopyFS(l.stores["demo-2"], os.DirFS(flushed))))
	l.kubelet.MarkSchedulable("demo-1-0")

	l.kubelet.MarkSchedulable("demo-2-0")
	l.Eventually(func() bool { return l.readySince(from, "demo-1") && l.readySince(from, "demo-2") }).
		Should(gomega.BeTrue())

	thaw()
	l.Expect(l.untilReported(v1beta1.ReasonReplicasDiverged)).
		To(gomega.MatchRegexp("demo-0 had 120 messages .* demo-1 had 20 messages"))
}

// startForked adds meta group and consumer entries to the lost writes.
func startForked(t *testing.T) *disks {
	t.Helper()
	l := startDisks(t, 20)
	l.diverge(func(js jetstream.JetStream) error {
		for i := range 10 {
			consumer, err := js.UpdateConsumer(
				t.Context(),
				"orders",
				jetstream.ConsumerConfig{Durable: "billing", MaxDeliver: i + 1},
			)
			l.ok(nil, err)
			l.ok(consumer.Next())
		}
		return nil
	})

	l.until(
		"demo",
		"damaged in three groups",
		func(c *v1beta1.NatsCluster) bool { return len(c.Status.DamagedStreams) == 3 },
	)
	return l
}

func TestForkedMetaAndConsumerLogsAreRepaired(t *testing.T) {
	l := startForked(t)
	l.follow("demo-1")
	l.expectRepaired(20)
}

func TestLongerReplicaWithForkedLogsCanBeKept(t *testing.T) {
	l := startForked(t)
	l.annotate(v1beta1.AnnotationRepairServer, "demo-0")

	for restarts := range int32(2) { // both restarts of the only complete replica need consent
		l.until("demo", "blocked", func(c *v1beta1.NatsCluster) bool {
			return slices.ContainsFunc(c.Status.Waits, func(w common.Wait) bool {
				return w.Operation == "Repair" && w.Gate == "ReplicasRepaired" && w.Done == restarts
			})
		})
		l.annotate(v1beta1.AnnotationForceStep, "demo-0")
	}

	l.until("demo", "ready for the choice", func(c *v1beta1.NatsCluster) bool {
		return c.Status.Repair == nil && len(c.Status.DamagedStreams) == 1 && *c.Status.ReadyReplicas == 3
	})

	l.follow("demo-0")
	l.expectRepaired(120)
}

func TestDivergedReplicaCanBeGivenUp(t *testing.T) {
	l := startDisks(t, 20)
	l.diverge()
	t.Log("Cancelling the other choice brings the suspended replica back.")
	from := l.mark()

	l.follow("demo-0")
	l.Eventually(func() bool { return l.happened(from, kubelet.Stopping, "demo-2") }).Should(gomega.BeTrue())

	l.stopControllers()
	l.Eventually(func() bool { return l.happened(from, kubelet.Started, "demo-2") }).Should(gomega.BeTrue())

	l.annotate(v1beta1.AnnotationRepairServer, v1beta1.CancelRequest)
	l.startController(controllerOptions{storeCheckImage: "controller:1"})
	l.Eventually(func() bool { return l.readySince(from, "demo-2") }).Should(gomega.BeTrue())
	l.Expect(l.stops(from)).To(gomega.HaveLen(2))
	l.untilMeshed(trio...)

	aside := l.kubelet.Dir("demo-2-0", "/data/jetstream/set-aside") // a cancelled repair keeps the old files
	l.Expect(filepath.Glob(aside + "/*/jetstream/*/streams/orders/msgs/1.blk")).To(gomega.HaveLen(1))

	l.ok(nil, os.RemoveAll(aside))
	l.use(func(js jetstream.JetStream) error { return realnats.Publish(t.Context(), js, "orders", 21, 150) })
	l.follow("demo-1")
	l.expectRepaired(150)
}

// The repair that keeps the longer replica takes its stream offline. The controller crashes around each of its writes.
func TestRepairKeepsTheLongerReplicaThroughCrashes(t *testing.T) {
	l := startDisks(t, 20)
	l.diverge()
	l.stopControllers()
	from := l.mark()
	l.follow("demo-0")

	saw := l.repairThroughCrashes(controllerOptions{storeCheckImage: "controller:1"}, func(*v1beta1.NatsCluster) {})
	l.Expect(saw(crashinject.Call{Step: "repair of 4 true", Verb: http.MethodDelete, Object: "pods/demo-2-0"})).
		To(gomega.BeTrue())
	l.expectRepaired(120)
	l.Expect(l.stops(from)).
		To(gomega.And(gomega.HaveLen(5), gomega.Not(gomega.ContainElement(gomega.HavePrefix("demo-0")))))
}

// repairThroughCrashes runs the requested repair with controllers that crash before and after each write, and calls
// watch meanwhile. It leaves an ordinary controller running.
func (l *disks) repairThroughCrashes(
	options controllerOptions, watch func(*v1beta1.NatsCluster),
) (saw func(crashinject.Call) bool) {
	var current atomic.Pointer[crashinject.Victim]
	r := crashinject.New(crashinject.Options{
		Change: "repair",
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if !c.Effect() || dependsOnTiming(c) || c.Object == crashinject.Events {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
		Part: func(_ string, body []byte) (string, bool) {
			if current.Load().IsDead() { // its last status write does not arrive
				return "", false
			}
			var cluster v1beta1.NatsCluster
			if json.Unmarshal(body, &cluster) != nil {
				return "", false
			}
			if actions := cluster.Status.AutomaticRecovery.Actions; len(actions) > 0 && actions[0].RequestedAt == nil &&
				cluster.Status.Repair == nil {
				return "Planned", true
			}
			if cluster.Status.Repair == nil {
				return "", cluster.Status.ObservedGeneration > 0
			}
			return fmt.Sprint(cluster.Status.Repair.Restarts, cluster.Status.Repair.PodUID != ""), true
		},
	})

	crashes := r.RunAll(func(v *crashinject.Victim) (stop func()) {
		current.Store(v)
		doomed := options
		doomed.transport = v.Through
		return l.startController(doomed)
	}, func(dead <-chan struct{}) {
		l.until("demo", "repaired", func(cluster *v1beta1.NatsCluster) bool {
			watch(cluster)
			select {
			case <-dead:
				return true
			default:
				return isRepaired(cluster) && len(cluster.Status.Waits) == 0
			}
		})
	})
	l.Logf("%d crashes", crashes)

	l.Expect(r.Left()).To(gomega.BeEmpty())
	l.startController(options)
	return r.Saw
}
