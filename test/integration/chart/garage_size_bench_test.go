//go:build integration

package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const (
	fewBlocks, manyBlocks = 2000, 100_000
	filledNodes           = 3
	// rateBlocks is the size at which rates are measured. Copying and queueing manyBlocks takes far longer than the
	// measurements, and shows no more about the cost of one block.
	rateBlocks = 20_000
	// A rate is measured for rateWindow, or over rateLimit blocks, so that work remains for the next measurement.
	rateWindow = 15 * time.Second
	rateLimit  = 3000
)

// BenchmarkGarageSize restarts a node of an idle cluster at two sizes, and compares the costs.
func BenchmarkGarageSize(b *testing.B) {
	var smaller restartCost
	for _, blocks := range []int{fewBlocks, manyBlocks} {
		volumes := storedBlocks(b, blocks)
		b.Run(strconv.Itoa(blocks), func(b *testing.B) {
			c := startFilled(b, volumes, blocks)
			cost := c.restartNode()
			b.ReportMetric(cost.seconds, "restart-s")
			b.ReportMetric(100*cost.queued/float64(blocks), "queued-percent")
			b.ReportMetric(cost.operatorMiB, "operator-MiB")
			b.ReportMetric(c.garageMiB(0), "garage-MiB")

			if blocks == fewBlocks {
				smaller = cost
			} else if smaller != (restartCost{}) {
				b.ReportMetric(cost.seconds/smaller.seconds, "restart/smaller")
				b.ReportMetric(cost.operatorMiB/smaller.operatorMiB, "operator/smaller")
			}
		})
	}
}

// BenchmarkGarageRates measures how fast a node checks blocks and receives their references. Whole operations would
// mostly measure Garage's timers. BenchmarkMoveBlocks measures how fast it fetches blocks.
func BenchmarkGarageRates(b *testing.B) {
	volumes := storedBlocks(b, rateBlocks)
	c := startFilled(b, volumes, rateBlocks)
	database, err := os.Stat(filepath.Join(volumes, "metadata/db.lmdb/data.mdb"))
	c.Must(err)
	b.ReportMetric(float64(database.Size())/(1<<20), "database-MiB")
	b.ReportMetric(c.garageMiB(0), "idle-garage-MiB")

	report := func(work string, node int, metric string) {
		rate := c.rate(node, metric)
		b.Logf("%s: %.0f blocks per second, after %.0f s", work, rate, b.Elapsed().Seconds())
		b.ReportMetric(rate, work+"/s")
		b.ReportMetric(c.garageMiB(node), work+"-garage-MiB")
	}

	b.ReportMetric(rateBlocks/c.queueBlocks().Seconds(), "queue/s")
	report("check", 0, blocksChecked)
	c.setTranquility("0")
	report("check-unthrottled", 0, blocksChecked)

	// The longest pause keeps the remaining checks from competing with the table sync.
	c.patch(`{"spec":{"storage":{"replicas":4},"workers":{"resyncWorkerCount":1,"resyncTranquility":1000}}}`)
	c.Eventually(c.read).Should(gomega.HaveField("Status.LayoutVersion", gomega.HaveValue(gomega.BeEquivalentTo(2))))
	report("references", filledNodes, blocksKnown)
	b.ReportMetric(c.kilobytes("VmHWM")/1024, "operator-MiB")
}

// BenchmarkGarageHandover measures how fast a drain's source offers its blocks to the other nodes and deletes them.
// Garage does the same with files that never had a reference, but without waiting ten minutes.
func BenchmarkGarageHandover(b *testing.B) {
	c := startFilled(b, storedBlocks(b, fewBlocks), fewBlocks)
	c.Must(linkBlocks(filepath.Join(storedBlocks(b, rateBlocks), "data"), c.kubelet.Dir(c.pod(0), "/data/data")))
	c.queueBlocks()
	c.setTranquility("0")
	b.ReportMetric(c.rate(0, blocksDeleted), "handover-unthrottled/s")
	b.ReportMetric(c.garageMiB(0), "garage-MiB")
}

// A filledCluster has three nodes with default settings and the same blocks, and an operator process of its own.
type filledCluster struct {
	*benchmark
	kubelet *kubelet.Kubelet
	cluster *v1beta2.GarageCluster
}

func startFilled(b *testing.B, volumes string, blocks int) *filledCluster {
	b.Helper()
	e := env.Start(b)
	namespace := e.Namespace(b)
	in := install(b, garageChart(), e.Namespace(b), map[string]any{"watchNamespaces": []any{namespace}})

	c := &filledCluster{
		benchmark: &benchmark{installation: in, namespace: namespace, replica: in.run()},
		cluster:   in.newResource(namespace, "garage").(*v1beta2.GarageCluster),
		kubelet: kubelet.Start(b, e.Config, kubelet.Options{
			Namespace: namespace, Servers: kubelet.GarageFromEnv(b), Job: garageenv.RunTask,
		}),
	}

	for node := range filledNodes {
		c.kubelet.MarkUnschedulable(c.pod(node))
	}
	c.cluster.Spec.Admin = &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}}
	c.Must(e.Client.Create(b.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "token"},
		StringData: map[string]string{render.KeyAdminToken: realgarage.Token},
	}))
	c.Must(e.Client.Create(b.Context(), c.cluster))

	for node := range filledNodes {
		key := client.ObjectKey{Namespace: namespace, Name: c.pod(node)}
		c.Eventually(func() error { return e.Client.Get(b.Context(), key, &corev1.Pod{}) }).Should(gomega.Succeed())
		c.Must(copyDatabase(filepath.Join(volumes, "metadata"), c.kubelet.ClaimDir("metadata-"+key.Name)))
		c.Must(linkBlocks(filepath.Join(volumes, "data"), c.kubelet.ClaimDir("data-"+key.Name)))
	}

	syscall.Sync() // the copies must not delay Garage's own flushes
	for node := range filledNodes {
		c.kubelet.MarkSchedulable(c.pod(node))
	}

	c.Eventually(c.replication).Should(gomega.HaveField("Status", metav1.ConditionTrue))
	for node := range filledNodes {
		c.Expect(c.metric(node, blocksKnown)).To(gomega.BeEquivalentTo(blocks))
	}
	return c
}

func (c *filledCluster) pod(node int) string {
	return render.PodName(render.NodeName(c.cluster.Name, node))
}

func (c *filledCluster) adminURL(node int) string {
	return "http://" + c.kubelet.Addr(c.pod(node)) + ":3903"
}

func (c *filledCluster) metric(node int, name string) float64 {
	return garageMetric(c.Test, c.adminURL(node), name)
}

func (c *filledCluster) admin(node int) *adminapi.Client {
	api, err := adminapi.New(c.adminURL(node), realgarage.Token, nil)
	c.Must(err)
	return api
}

func (c *filledCluster) read() (cluster v1beta2.GarageCluster) {
	c.Must(c.env.Client.Get(c.Context(), client.ObjectKeyFromObject(c.cluster), &cluster))
	return cluster
}

func (c *filledCluster) patch(merge string) {
	c.Must(c.env.Client.Patch(c.Context(), c.cluster, client.RawPatch(types.MergePatchType, []byte(merge))))
}

func (c *filledCluster) replication() metav1.Condition {
	found := meta.FindStatusCondition(c.read().Status.Conditions, v1beta2.ConditionFullyReplicated)
	return ptr.Deref(found, metav1.Condition{})
}

// garageMiB returns a node's memory without the pages of its database, which the kernel can reclaim.
func (c *filledCluster) garageMiB(node int) float64 {
	var pid int
	for _, event := range c.kubelet.History() {
		if event.Kind == kubelet.Started && event.Pod == c.pod(node) {
			pid = event.PID
		}
	}
	return c.kilobytesOf(pid, "RssAnon") / 1024
}

type restartCost struct{ seconds, queued, operatorMiB float64 }

// restartNode deletes a Pod, and waits until the cluster is FullyReplicated again.
func (c *filledCluster) restartNode() restartCost {
	begun := time.Now()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: c.pod(0)}}
	c.Must(c.env.Client.Delete(c.Context(), pod))
	c.Eventually(c.replication).Should(gomega.HaveField("Status", metav1.ConditionFalse))
	c.Eventually(c.replication, 5*time.Minute, time.Second).Should(gomega.HaveField("Status", metav1.ConditionTrue))

	cost := restartCost{seconds: time.Since(begun).Seconds(), operatorMiB: c.kilobytes("VmHWM") / 1024}
	for node := range filledNodes {
		cost.queued += c.metric(node, blocksQueued) + c.metric(node, blocksChecked)
	}
	return cost
}

// queueBlocks requests a verification, and returns how long the first node's block repair took to queue all blocks.
func (c *filledCluster) queueBlocks() time.Duration {
	repair := func() (blocksync.RepairState, error) {
		workers, err := c.admin(0).ListWorkers(c.Context())
		_, state := blocksync.FindRepair(workers.Value, adminapi.RepairBlocks, 0)
		return state, err
	}

	c.patch(fmt.Sprintf(`{"metadata":{"annotations":{%q:"now"}}}`, common.AnnotationVerify))
	c.Eventually(repair).WithPolling(time.Second).ShouldNot(gomega.Equal(blocksync.RepairAbsent))
	begun := time.Now()
	c.Eventually(repair).WithPolling(2 * time.Second).Should(gomega.Equal(blocksync.RepairDone))
	return time.Since(begun)
}

// setTranquility throttles the first node.
func (c *filledCluster) setTranquility(value string) {
	_, err := c.admin(0).SetWorkerVariable(c.Context(), adminapi.ResyncTranquility, value)
	c.Must(err)
}

// rate returns by how much a node's metric grows per second, once it has begun to.
func (c *filledCluster) rate(node int, metric string) float64 {
	c.Eventually(c.metric).WithArguments(node, metric).ShouldNot(gomega.BeZero(), metric)
	before := c.metric(node, metric)
	begun := time.Now()
	c.Eventually(func() bool {
		return time.Since(begun) >= rateWindow || c.metric(node, metric)-before >= rateLimit
	}).WithPolling(time.Second).Should(gomega.BeTrue())

	c.Expect(c.metric(node, blocksQueued)).NotTo(gomega.BeZero(), "the node ran out of work")
	return (c.metric(node, metric) - before) / time.Since(begun).Seconds()
}
