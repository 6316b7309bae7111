//go:build linux && e2e

package garage_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// BenchmarkKubelets measures what depends on a Pod's network disappearing, which loopback cannot show. It runs the
// newest Garage.
func BenchmarkKubelets(b *testing.B) {
	ctx, stop := signal.NotifyContext(b.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	const name = "bench-garage"
	b.Cleanup(func() {
		if err := framework.Down(name); err != nil {
			b.Error(err)
		}
	})
	env, err := framework.Up(ctx, cluster.Config{Name: name, Progress: os.Stdout}, framework.Garage())
	k := kubelets{TB: b, env: garageenv.Env{Env: env}, ctx: ctx}
	must.Succeed(k, err)
	must.Succeed(k, env.LoadImages(ctx, images.Ledger))
	must.Succeed(k, env.Use(ctx, framework.Garage()))

	run := func(name string, measure func(kubelets)) {
		b.Run(name, func(b *testing.B) {
			sub := k
			sub.TB = b
			measure(sub)
		})
	}

	run("3", func(k kubelets) { k.rollouts(3) })
	run("6", func(k kubelets) { k.rollouts(6) })
	run("evict", kubelets.evictions)
	run("power", kubelets.powerLoss)
}

// kubelets is a running test or benchmark, and the namespace of one of its GarageClusters.
type kubelets struct {
	testing.TB
	env       garageenv.Env
	ctx       context.Context
	namespace string
}

func (k kubelets) report(value float64, unit string) { k.TB.(*testing.B).ReportMetric(value, unit) }

// create applies a GarageCluster in a new namespace, with a bucket and a key, because Garage syncs no empty table.
func (k kubelets) create(manifest string, replace ...string) kubelets {
	k.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "bench-"}}
	must.Succeed(k, k.env.Client.Create(k.ctx, namespace))
	k.namespace = namespace.Name
	image := images.GarageServer(toolbox.Newest(toolbox.GarageServers))
	must.Succeed(k, k.env.Apply(k.ctx, k.namespace, os.DirFS("testdata"), manifest, append(replace, "$IMAGE", image)...))
	must.Succeed(k, k.env.Apply(k.ctx, k.namespace, os.DirFS(k.env.Box.Root), "test/ledger/ledger-garage.yaml"))
	return k
}

// credentials waits for the key's Secret.
func (k kubelets) credentials() map[string][]byte {
	k.Helper()
	secret := &corev1.Secret{}
	must.Succeed(k, framework.Until(k.ctx, 3*time.Minute, "the key's Secret", func(ctx context.Context) (bool, string) {
		err := k.env.Client.Get(ctx, client.ObjectKey{Namespace: k.namespace, Name: "ledger"}, secret)
		return err == nil, fmt.Sprint(err)
	}))
	return secret.Data
}

func (k kubelets) untilReady() *v1beta2.GarageCluster {
	k.Helper()
	k.credentials()
	ready, err := k.env.UntilGarage(k.ctx, 3*time.Minute, k.namespace, "ready", garageenv.Ready)
	must.Succeed(k, err)
	return ready
}

// remove deletes the GarageCluster, so that it uses no CPU during the next measurement.
func (k kubelets) remove() {
	k.Helper()
	must.Succeed(k, k.env.DeleteClusters(k.ctx, framework.Garage(), k.namespace))
}

func (k kubelets) pods() map[string]corev1.Pod {
	k.Helper()
	pods, err := k.env.PodsWith(k.ctx, k.namespace, v1beta2.LabelCluster, garageenv.Name)
	must.Succeed(k, err)
	return pods
}

// rollouts restarts a cluster while it is idle, and again under load. It fails if an acknowledged write is lost.
func (k kubelets) rollouts(replicas int) {
	k = k.create("bench.yaml", "$REPLICAS", strconv.Itoa(replicas))
	ready := k.untilReady()
	idle := k.restart()

	load, err := k.env.StartLedger(k.ctx, ready, "--rate=1")
	must.Succeed(k, err)
	must.Succeed(k, load.Mark(k.ctx, "rolling restart"))
	loaded := k.restart()
	must.Succeed(k, load.EndAfterMinimumWrites(k.ctx))

	report, err := load.Finish(k.ctx)
	must.Succeed(k, err)
	if !report.OK {
		k.Errorf("data verification failed: %v\n%+v", report.Reasons, report.Findings)
	}

	k.report(idle.Seconds()/float64(replicas), "idle-s/node")
	k.report(loaded.Seconds()/float64(replicas), "loaded-s/node")
	k.report(idle.Seconds()/loaded.Seconds(), "idle/loaded")
	k.report(float64(report.Acknowledged), "acknowledged")
	k.report(float64(report.Faults[ledger.Lost]), "lost")
	k.remove()
}

// restart returns the time from kubectl rollout restart until the last node's step has ended.
func (k kubelets) restart() time.Duration {
	k.Helper()
	before := k.pods()
	start := time.Now()
	_, err := k.env.Kubectl(k.ctx, "rollout", "restart", "statefulset", "-n", k.namespace,
		"-l", v1beta2.LabelCluster+"="+garageenv.Name)
	must.Succeed(k, err)

	must.Succeed(k, framework.Until(k.ctx, time.Duration(len(before))*time.Minute, "every Pod to be replaced",
		func(context.Context) (bool, string) {
			now := k.pods()
			for name, old := range before {
				if pod, exists := now[name]; !exists || pod.UID == old.UID {
					return false, name + " is not replaced"
				}
			}
			return true, ""
		}))

	_, err = k.env.UntilGarage(k.ctx, time.Minute, k.namespace, "rolled out",
		func(garage *v1beta2.GarageCluster) (bool, string) {
			ready, state := garageenv.Ready(garage)
			return ready && garage.Status.StorageRollout.GarageNodeName == "", state
		})
	must.Succeed(k, err)
	return time.Since(start)
}

// evictions stops the Pods of an idle cluster, and measures the time until the budget allows the next eviction.
func (k kubelets) evictions() {
	k = k.create("bench.yaml", "$REPLICAS", "3")
	k.untilReady()

	names := slices.Sorted(maps.Keys(k.pods()))
	var worst float64
	for i, way := range []struct {
		name string
		stop func(*corev1.Pod) error
	}{
		{name: "evicted", stop: func(pod *corev1.Pod) error { return k.evict(pod.Name) }},
		{name: "deleted", stop: func(pod *corev1.Pod) error { return k.env.Client.Delete(k.ctx, pod) }},
		{
			name: "forced",
			stop: func(pod *corev1.Pod) error { return k.env.Client.Delete(k.ctx, pod, client.GracePeriodSeconds(0)) },
		},
	} {
		// The first Pod is stopped twice, so that a peer knows an outdated address for it.
		old := k.pods()[names[i%2]]
		next := names[2]
		k.untilEvictable(next)

		start := time.Now()
		must.Succeed(k, way.stop(&old))
		must.Succeed(k, framework.Until(k.ctx, time.Minute, "a new Pod", func(context.Context) (bool, string) {
			pod := k.pods()[old.Name]
			return pod.UID != old.UID && framework.PodReady(&pod), string(pod.Status.Phase)
		}))

		k.untilEvictable(next)
		took := time.Since(start).Seconds()
		k.expectCatchUpSince(start)

		k.report(took, way.name+"-s")
		worst = max(worst, took)
	}

	k.report(worst, "next-s-worst")
	k.remove()
}

// expectCatchUpSince checks that the budget did not open before the restarted node's table repair.
func (k kubelets) expectCatchUpSince(start time.Time) {
	k.Helper()
	var events corev1.EventList
	must.Succeed(k, k.env.Client.List(k.ctx, &events, client.InNamespace(k.namespace)))
	if !slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
		recent := e.EventTime.After(start) || e.Series != nil && e.Series.LastObservedTime.After(start)
		return e.Reason == "CatchUpStarted" && recent
	}) {
		k.Error("the next eviction was allowed without a catch-up")
	}
}

func (k kubelets) evict(name string, dryRun ...string) error {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: k.namespace, Name: name}}
	eviction := &policyv1.Eviction{DeleteOptions: &metav1.DeleteOptions{DryRun: dryRun}}
	return k.env.Client.SubResource("eviction").Create(k.ctx, pod, eviction)
}

func (k kubelets) untilEvictable(name string) {
	k.Helper()
	must.Succeed(k, framework.Until(k.ctx, time.Minute, name+" to be evictable", func(context.Context) (bool, string) {
		err := k.evict(name, metav1.DryRunAll)
		return err == nil, fmt.Sprint(err)
	}))
}
