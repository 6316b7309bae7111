//go:build integration

package garagecluster

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/plainkubectl"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const lmdbFile = "db.lmdb/data.mdb"

// overwrite restarts nodes with a metadata file that has only the given number of zeros.
func (l *fixture) overwrite(file string, zeros int, nodes ...string) {
	l.Helper()
	for _, node := range nodes {
		path := l.kubelet.Dir(render.PodName(node), "/data/metadata/"+file)
		l.Must(os.Remove(path))
		l.Must(os.RemoveAll(path + "-wal"))
		l.Must(os.WriteFile(path, make([]byte, zeros), 0o600))
		l.deleteAll(&corev1.Pod{}, render.PodName(node))
	}
}

// needsUser asserts that the node waits for the user with the reason, and returns the remedies.
func (l *drainFixture) needsUser(g gomega.Gomega, node, reason string) []common.Remedy {
	waits := kitwait.ForUser(l.getCluster(g).Status.Waits)
	i := slices.IndexFunc(
		waits,
		func(w common.Wait) bool { return w.Reason == reason && slices.Contains(w.Members, node) },
	)
	g.Expect(i).NotTo(gomega.Equal(-1), "no wait for %s with %s", node, reason)
	return waits[i].Remedies
}

// followFirst carries out the first remedy of that wait.
func (l *drainFixture) followFirst(node, reason string) (remedies []common.Remedy) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) { remedies = l.needsUser(g, node, reason) }).Should(gomega.Succeed())
	l.Logf("%s: %+v", reason, remedies[0])
	l.kubectl(plainkubectl.Command(remedies[0])[1:])
	return remedies
}

// oldPods lists Pods as if their containers had started an hour earlier.
type oldPods struct{ client.Client }

func withOldPods(cached client.Client, live client.Reader) (client.Client, client.Reader) {
	return oldPods{cached}, live
}

func (c oldPods) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	err := c.Client.List(ctx, list, options...)
	if found, isPods := list.(*corev1.PodList); isPods {
		*found = *found.DeepCopy()
		for _, pod := range found.Items {
			for _, container := range pod.Status.ContainerStatuses {
				if running := container.State.Running; running != nil {
					running.StartedAt.Time = running.StartedAt.Add(-time.Hour)
				}
			}
		}
	}
	return err
}

// awaitSnapshots runs a controller that takes snapshots, because the nodes seem to have run for an hour.
func (l *drainFixture) awaitSnapshots() {
	l.Helper()
	defer l.startController(controllerOptions{clock: l.clock, api: withOldPods})()
	for name := range l.nodes() {
		l.Eventually(func() *metav1.Time { return l.nodes()[name].Status.LastSnapshotAt }).ShouldNot(gomega.BeNil())
	}
}

var repairID = regexp.MustCompile(`-\d{14}`)

// newRepairInjector tells the status writes apart by their step, and so the requests for the objects in repeated.
func newRepairInjector(node string, repeated ...string) *crashinject.Injector {
	concerns := func(object string) bool {
		isOfRepair := strings.Contains(object, "/"+node) && !strings.Contains(object, diskscan.Sample)
		return isOfRepair || object == "pods"
	}
	return crashinject.New(crashinject.Options{
		Named: func(object string) string { return repairID.ReplaceAllString(object, "") },
		Anytime: func(_, object string) bool {
			return object != "garagenodes/"+node+"/status" && !slices.Contains(repeated, object)
		},
		Part: func(object string, body []byte) (string, bool) {
			var written v1beta1.GarageNode
			isJournal := strings.HasPrefix(object, "garagenodes/"+node) && json.Unmarshal(body, &written) == nil
			return string(written.Status.Repair.Step), isJournal
		},
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if !isMutating(c) || !concerns(c.Object) {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
	})
}

// One of three nodes is refilled from its peers, while the controller crashes before and after each write for it.
func TestRepairKilledAtEveryWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, stop := startRecoveries(t, 3, 3)
	identities := l.identities()
	l.overwrite(lmdbFile, 8192, node)
	l.Eventually(l.reportsLoss(v1beta2.ReasonMetadataDamaged)).Should(gomega.Succeed())

	stop()
	request := l.followFirst(node, v1beta2.ReasonMetadataDamaged)[0]
	r := newRepairInjector(node)
	r.Begin("refill")

	l.runWithCrashes(r, controllerOptions{clock: l.clock}, func(g gomega.Gomega) {
		var pod corev1.Pod
		g.Expect(l.Client.Get(t.Context(), l.Key(render.PodName(node)), &pod)).To(gomega.Succeed())
		g.Expect(pod.Labels).To(gomega.HaveKey(v1beta2.LabelS3Member))
		l.Expect(l.objectRows(2)).To(gomega.BeEquivalentTo(len(l.objects)), "it serves before it has caught up")
		l.recovered(g)
	})

	printCrashSummary(t, r)
	l.Expect(r.Left()).To(gomega.BeEmpty())
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.expectLayoutVersion(1, 3)

	// A request that stays in Git does not repair the node again.
	pod := env.Get(l, render.PodName(node), &corev1.Pod{}).UID
	l.startController(controllerOptions{clock: l.clock})
	l.kubectl(plainkubectl.Command(request)[1:])
	l.Eventually(l.reportsLoss(v1beta2.ReasonRecoveryBlocked)).Should(gomega.Succeed())

	l.waitForReason(l.cluster, v1beta2.ConditionFullyReplicated, v1beta2.ReasonReplicasVerified)
	l.Expect(env.Get(l, render.PodName(node), &corev1.Pod{}).UID).To(gomega.Equal(pod))
	l.expectRebuilt()
}

func TestNodeThatARepairCannotStartIsReplaced(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _ := startRecoveries(t, 3, 3)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	l.overwrite("node_key", 0, node)
	l.Eventually(func() *bool { return l.nodes()[node].Status.Connected }).ShouldNot(gomega.HaveValue(gomega.BeTrue()))

	l.kubectl(observe.Node{GarageNode: new(l.nodes()[node])}.RepairRequest().Remedy("").Command[1:])
	l.Eventually(func() any { return l.nodes()[node].Status.Repair.Step }).
		Should(gomega.BeEquivalentTo(v1beta1.RepairCatchingUp))

	l.followAdvice(v1beta2.ReasonRepairingMetadata)
	l.followAdvice("WaitingForReplacement")
	l.followAdvice(v1beta2.ReasonRecoveryBlocked)
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.expectRebuilt()
}

// With two replicas, the empty one alone answers reads.
func TestRefillWaitsForConsentToStaleReads(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 2, 2)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	before := env.Get(l, firstNode, &v1beta1.GarageNode{})
	l.kubectl(observe.Node{GarageNode: before}.RepairRequest().Remedy("").Command[1:])
	l.Eventually(l.reportsLoss(v1beta2.ReasonRecoveryBlocked)).Should(gomega.Succeed())
	l.Expect(l.nodes()[firstNode].Status.Repair).To(gomega.BeZero())
	l.Expect(l.followFirst(firstNode, v1beta2.ReasonRecoveryBlocked)[0].Description).To(gomega.ContainSubstring("missing"))
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.Expect(l.nodes()[firstNode].Status.ObservedPodUID).NotTo(gomega.Equal(before.Status.ObservedPodUID))
	l.expectReadable(0, 1)
}

func (l *fixture) objectRows(ordinal int) uint64 {
	api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
	l.Must(err)
	statistics, err := api.GetNodeStatistics(l.Context())
	l.Must(err)
	tables, _ := statistics.Value.Tables.Get()
	return tables["object"].Items
}

// addBrokenSnapshots adds two copies of the node's snapshot with later names: one is cut off, and one has a hole.
func (l *fixture) addBrokenSnapshots(node string) {
	directory := l.kubelet.Dir(render.PodName(node), "/data/data/snapshots")
	files, _ := filepath.Glob(directory + "/*/*")
	l.Expect(files).To(gomega.HaveLen(1))

	whole, err := os.ReadFile(files[0])
	l.Must(err)

	half := whole[:len(whole)/2]
	for name, content := range map[string][]byte{
		"2999-01-01T00:00:00Z": half, "2999-01-02T00:00:00Z": slices.Concat(half, make([]byte, len(half))),
	} {
		l.Must(os.Mkdir(filepath.Join(directory, name), 0o700))
		l.Must(os.WriteFile(filepath.Join(directory, name, filepath.Base(files[0])), content, 0o600))
	}
}

// The database is damaged, and later empty. The controller crashes before and after each write of the first repair.
func TestSingleNodeRestoresACheckedSnapshot(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-0"
	l, stop := startRecoveries(t, 1, 1)
	stop()
	l.awaitSnapshots()

	l.addBrokenSnapshots(node)
	l.Must(l.bucket.Put(t.Context(), l.server(0), "later", []byte(strings.Repeat("later", 2000))))
	identities := l.identities()
	blocks := l.blocksOf(node)

	l.overwrite(lmdbFile, 8192, node)
	r := newRepairInjector(node, "pods")
	o := controllerOptions{clock: l.clock}
	r.Begin("restore")
	var remedies []common.Remedy
	for _, reason := range []string{v1beta2.ReasonMetadataDamaged, v1beta2.ReasonNoIntactMetadata} {
		l.runWithCrashes(r, o, func(g gomega.Gomega) { l.needsUser(g, node, reason) })
		remedies = l.followFirst(node, reason)
	}

	l.Expect(remedies).To(gomega.HaveLen(2), "want the complete snapshot, and the cancellation")
	l.runWithCrashes(r, o, l.recovered)
	printCrashSummary(t, r)
	l.expectReadable(0)

	l.startController(o)
	l.awaitReplication(v1beta2.ReasonMetadataUnconfirmed) // the snapshot does not refer to the later object's file

	l.overwrite(lmdbFile, 0, node)
	l.Eventually(func(g gomega.Gomega) string {
		return l.needsUser(g, node, v1beta2.ReasonMetadataUnconfirmed)[0].Description
	}).Should(gomega.ContainSubstring("repair each database"))

	l.followFirst(node, v1beta2.ReasonMetadataUnconfirmed)
	l.followFirst(node, v1beta2.ReasonNoIntactMetadata)
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.expectReadable(0)
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(l.blocksOf(node)).To(gomega.Equal(blocks))
}

func TestEveryReplicaIsRestoredFromSQLiteSnapshots(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	nodes := []string{"garage-storage-0", "garage-storage-1"}
	l, stop := startDrains(t, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(2))
		cluster.Spec.Replication.Factor = 2
		cluster.Spec.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseSQLite}
	})
	stop()

	l.awaitSnapshots()
	l.addBrokenSnapshots(nodes[0])
	l.overwrite("db.sqlite", 8192, nodes...)
	l.startController(controllerOptions{clock: l.clock})

	for _, node := range nodes {
		l.Expect(l.followFirst(node, v1beta2.ReasonMetadataDamaged)[0].Description).To(gomega.ContainSubstring("missing"))
		l.Expect(l.followFirst(node, v1beta2.ReasonNoIntactMetadata)).To(gomega.HaveLen(2))
	}
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.expectReadable(0, 1)
}

// Garage truncates its layout file before each write, and does not flush it.
func TestSingleNodeLosesItsLayoutFile(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-0"
	l, _ := startRecoveries(t, 1, 1)
	before := l.nodes()[node].Status.ObservedPodUID
	l.overwrite("cluster_layout", 0, node)

	l.Eventually(func(g gomega.Gomega) {
		var pod corev1.Pod
		g.Expect(l.Client.Get(t.Context(), l.Key(render.PodName(node)), &pod)).To(gomega.Succeed())
		g.Expect(pod.UID).NotTo(gomega.Equal(before))
		g.Expect(pod.Labels).To(gomega.HaveKey(v1beta2.LabelS3Member))
		l.recovered(g)
	}, "2m").Should(gomega.Succeed())

	l.expectReadable(0)
}

// The node has the only replica of its rows, although the new factor is 2. It gets the migration's own snapshot.
func TestDatabaseIsRepairedDuringFactorMigration(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-1"
	l, _ := startRecoveries(t, 2, 1)
	path := l.kubelet.Dir(render.PodName(node), "/data/metadata/"+lmdbFile)
	l.Must(os.Remove(path)) // the running process keeps the intact file
	l.Must(os.WriteFile(path, make([]byte, 8192), 0o600))
	l.Must(l.mergePatch(l.cluster, `{metadata: {annotations: {`+v1beta2.AnnotationPurgeClusterLayout+
		`: "factor=2"}}, spec: {replication: {factor: 2}}}`))
	l.followFirst(node, v1beta2.ReasonMetadataDamaged)

	l.followFirst(node, v1beta2.ReasonNoIntactMetadata)
	l.Eventually(l.recovered, drainTimeout).Should(gomega.Succeed())
	l.Expect(l.cluster.Status.FactorMigration.Phase).To(gomega.Equal(v1beta2.FactorCompleted))
	l.expectReadable(0, 1)
}
