//go:build integration

package garagecluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"golang.org/x/crypto/blake2b"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (l *drainFixture) fullyReplicated(g gomega.Gomega) metav1.Condition {
	found := meta.FindStatusCondition(l.getCluster(g).Status.Conditions, v1beta2.ConditionFullyReplicated)
	return ptr.Deref(found, metav1.Condition{})
}

func (l *drainFixture) awaitReplication(reason string) {
	l.Helper()
	l.waitForReason(l.cluster, v1beta2.ConditionFullyReplicated, reason)
}

// acceptMetadata gives that consent if the status asks for it, and reports whether it did.
func (l *drainFixture) acceptMetadata() bool {
	for _, w := range kitwait.ForUser(kitwait.Of(l.getCluster(l).Status.Waits, monitor.Operation)) {
		if w.Reason == v1beta2.ReasonMetadataUnconfirmed {
			l.kubectl(w.Remedies[len(w.Remedies)-1].Command[1:])
			return true
		}
	}
	return false
}

// putBlock writes an object that consists of one block, and returns the block's hash.
func (l *drainFixture) putBlock(server *realgarage.Server, key string) (string, error) {
	content := make([]byte, 20_000)
	_, _ = rand.Read(content)
	return fmt.Sprintf("%.32x", blake2b.Sum512(content)), l.bucket.Put(l.Context(), server, key, content)
}

// churn writes two objects per second and deletes every second one. kept returns the blocks of the others so far.
func (l *drainFixture) churn() (kept func() []string) {
	var (
		mu     sync.Mutex
		hashes []string
		writer sync.WaitGroup
	)
	ctx, stop := context.WithCancel(l.Context())
	l.Cleanup(func() {
		stop()
		writer.Wait()
	})

	writer.Go(func() {
		for i := 0; sleep.For(ctx, 500*time.Millisecond) == nil; i++ {
			servers := l.endpoints(clusterName)
			if len(servers) == 0 {
				continue
			}

			server := servers[i/2%len(servers)]
			key := fmt.Sprint("churn-", i)
			hash, err := l.putBlock(server, key)
			if i%2 == 0 {
				_ = l.bucket.Delete(ctx, server, key)
			} else if err == nil {
				mu.Lock()
				hashes = append(hashes, hash)
				mu.Unlock()
			}
		}
	})
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(hashes)
	}
}

// blockFiles returns the files that a running node has of the blocks.
func (l *fixture) blockFiles(ordinal int, hashes ...string) (files []string) {
	data := l.kubelet.Dir(render.PodName(render.NodeName(clusterName, ordinal)), "/data/data")
	for _, hash := range hashes {
		found, _ := filepath.Glob(filepath.Join(data, hash[:2], hash[2:4], hash+"*"))
		files = append(files, slices.DeleteFunc(found, func(f string) bool { return strings.Contains(f, ".tmp") })...)
	}
	return files
}

func (l *fixture) countBlocks(nodes int, hashes []string) (counts []int) {
	for ordinal := range nodes {
		counts = append(counts, len(l.blockFiles(ordinal, hashes...)))
	}
	return counts
}

// behind returns the nodes that check-node does not count as replicas.
func (l *drainFixture) behind() []string {
	l.Helper()
	inspector := garagecontroller.Reconciler{Client: l.Client, Live: l.Client}
	groups, err := inspector.Replicas(l.Context(), l.getCluster(l))
	l.Must(err)
	return groups[0].Down()
}

// missWrites stops the first node while twenty blocks are written, and waits until the cluster is Ready again.
func (l *drainFixture) missWrites(kept func() []string) {
	l.Helper()
	l.stopForGood(firstNode)
	l.awaitReplication(v1beta2.ReasonNodesNotObserved)
	l.Eventually(func() int { return len(kept()) }).Should(gomega.BeNumerically(">", len(kept())+20))
	l.kubelet.MarkSchedulable(render.PodName(firstNode))
	l.awaitReplication(v1beta2.ReasonRestoringReplicas)
	l.awaitReady(l.cluster)
}

// With Garage's default timeout and the real clock, the missed blocks arrive ten minutes after the cluster is Ready.
func TestFullyReplicatedWaitsForDelayedBlocks(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := &drainFixture{fixture: start(t)}
	l.cluster, _, l.bucket = l.clusterWithObjects(func(c *v1beta2.GarageCluster) { *c.Spec.Storage.Replicas = 3 })
	kept := l.churn()
	l.missWrites(kept)
	hashes := kept()
	ready := time.Now()

	before := l.countBlocks(3, hashes)
	l.Expect(before[0]).To(gomega.BeNumerically("<=", len(hashes)-20))
	l.Eventually(l.fullyReplicated, 25*time.Minute, time.Second).Should(gomega.HaveField("Status", metav1.ConditionTrue))
	l.Expect(l.countBlocks(3, hashes)).To(gomega.HaveEach(len(hashes)))
	t.Logf("%v of %d blocks when Ready, and all %s later", before, len(hashes), time.Since(ready).Round(time.Second))
}

func TestFullyReplicatedAgreesWithTheDisks(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startDrains(t, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(3))
		cluster.Spec.Storage.PodDisruptionBudget = &common.PodDisruptionBudget{Enabled: new(false)}
	})
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	kept := l.churn()
	expectAllBlocks := func(after string, await func()) {
		t.Helper()
		hashes := kept()
		before := l.countBlocks(3, hashes)
		await()
		l.Expect(l.countBlocks(3, hashes)).To(gomega.HaveEach(len(hashes)), after)
		t.Logf("after %s: %v of %d blocks when Ready, and then all", after, before, len(hashes))
	}

	l.missWrites(kept)
	stop() // the statuses must be enough for a new leader
	l.startController(controllerOptions{clock: l.clock})
	l.Expect(l.behind()).To(gomega.ConsistOf(firstNode))
	expectAllBlocks("an outage", func() { l.awaitReplication(v1beta2.ReasonReplicasVerified) })
	l.Expect(l.behind()).To(gomega.BeEmpty())

	// No queue has this block any more, like one that a stopping Garage has forgotten to fetch.
	l.Must(os.Remove(l.blockFiles(1, kept()[0])[0]))
	l.edit(l.cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "warn" })
	l.awaitReady(l.cluster)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(l.blockRepairs(3)).To(gomega.HaveEach(0))
	l.Expect(l.blockFiles(1, kept()[0])).To(gomega.BeEmpty())
	expectAllBlocks("a rollout and a verification", func() {
		l.requestVerification()
		l.awaitVerification(common.Verified)
	})

	l.scale(l.cluster, 4)
	l.awaitReady(l.cluster)

	hashes := kept()
	before := l.countBlocks(4, hashes)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	verified := l.countBlocks(4, hashes)
	for _, hash := range hashes { // the former owners delete their files
		l.Eventually(l.countBlocks).WithArguments(4, []string{hash}).Should(gomega.ConsistOf(0, 1, 1, 1))
	}
	l.Expect(l.blockFiles(3, hashes...)).To(gomega.And(gomega.HaveLen(verified[3]), gomega.Not(gomega.BeEmpty())))
	t.Logf("after a scale-up: %v of %d blocks when Ready, and %v when FullyReplicated", before, len(hashes), verified)
}

func TestFullyReplicatedDoesNotFlap(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 3, 3)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	kept := l.churn()
	l.Consistently(l.fullyReplicated, 10*time.Minute, time.Second).Should(gomega.Equal(l.fullyReplicated(l)))
	l.Expect(len(kept())).To(gomega.BeNumerically(">", 100))
	t.Logf("%d objects were kept, and as many deleted", len(kept()))
}

// A crash of all nodes needs no help. If all return with empty databases, their files stay until the user agrees.
func TestBlockRepairNeedsAnIntactDatabase(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, stop := startRecoveries(t, 3, 3)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	// The operator stops too. A node that it saw without peers, while their Pods still ran, would count as cut off.
	stop()
	for _, pod := range threePods {
		l.kubelet.Kill(pod)
	}
	for _, pod := range threePods {
		restarts := func() int32 { return observe.Node{Pod: env.Get(l, pod, &corev1.Pod{})}.Restarts() }
		l.Eventually(restarts).Should(gomega.BeEquivalentTo(1))
	}

	l.startController(controllerOptions{clock: l.clock})
	l.awaitReplication(v1beta2.ReasonRestoringReplicas)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(l.blockRepairs(3)).To(gomega.HaveEach(0))

	files := l.blocksOf(firstNode)
	for _, pod := range threePods {
		l.Must(os.RemoveAll(filepath.Join(l.kubelet.Dir(pod, "/data/metadata"), "db.lmdb")))
	}

	for _, pod := range threePods {
		l.kubelet.Kill(pod)
	}
	l.awaitReplication(v1beta2.ReasonMetadataUnconfirmed)
	l.Consistently(l.blocksOf, time.Minute, time.Second).WithArguments(firstNode).Should(gomega.Equal(files))
	l.Expect(l.acceptMetadata()).To(gomega.BeTrue())
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(l.blocksOf(firstNode)).To(gomega.And(gomega.BeZero(), gomega.BeNumerically("<", files)))
}

// connectNodes stands in for an operator that is down. Garage saves its list of peers once a minute, so a node that was
// killed earlier does not find them by itself.
func (l *fixture) connectNodes() error {
	var peers []string
	for _, node := range l.nodes() {
		peers = append(peers, node.Status.NodeID+"@"+node.Status.Address)
	}
	api, err := adminapi.New(l.server(0).Admin, realgarage.Token, nil)
	if err == nil {
		_, err = api.ConnectClusterNodes(l.Context(), peers...)
	}
	return err
}

// The operator is down during the rollback, the Pods stay, and only one object is newer than the snapshots. The
// nodes accept later writes and restart again before the operator returns.
func TestRollbackOfAllReplicasKeepsTheNewerFiles(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startRecoveries(t, 3, 3)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	stop()
	l.awaitSnapshots()

	hash, err := l.putBlock(l.server(0), "newer")
	l.Must(err)
	files := func() []int { return l.countBlocks(3, []string{hash}) }
	l.Eventually(files).Should(gomega.HaveEach(1))
	l.Consistently(files, 4*time.Second).Should(gomega.HaveEach(1)) // it no longer looks like an interrupted upload

	swapWithSnapshots := func() {
		for _, pod := range threePods {
			snapshots, _ := filepath.Glob(l.kubelet.Dir(pod, "/data/data/snapshots/*/db.lmdb"))
			live := l.kubelet.Dir(pod, "/data/metadata/"+lmdbFile)
			l.Must(errors.Join(os.Rename(live, live+"~"), os.Rename(snapshots[0], live), os.Rename(live+"~", snapshots[0])))
		}
		for _, pod := range threePods {
			l.kubelet.Kill(pod)
		}
	}

	swapWithSnapshots()
	var later []string
	for range 2 {
		l.Eventually(func() error {
			if err := l.connectNodes(); err != nil {
				return err
			}
			hash, err := l.putBlock(l.server(0), rand.Text())
			later = append(later, hash)
			return err
		}).Should(gomega.Succeed())
		l.Consistently(files, 3*time.Second).Should(gomega.HaveEach(1))
	}

	for _, pod := range threePods {
		l.kubelet.Kill(pod)
	}
	l.startController(controllerOptions{clock: l.clock})
	l.awaitReplication(v1beta2.ReasonMetadataUnconfirmed)

	l.requestVerification()
	l.Consistently(files, 45*time.Second, time.Second).Should(gomega.HaveEach(1))
	l.Expect(l.fullyReplicated(l).Message).To(gomega.ContainSubstring(hash[:16]))

	for ordinal := range threePods { // the newer databases do not know these
		for _, file := range l.blockFiles(ordinal, later...) {
			l.Must(os.Remove(file))
		}
	}

	swapWithSnapshots()
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(files()).To(gomega.HaveEach(1))
	l.Expect(l.objectRows(0)).To(gomega.BeEquivalentTo(len(l.objects) + 1))
}

func TestUnreadableBlockIsNoReplica(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 2, 2)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	hash, err := l.putBlock(l.server(0), "unreadable")
	l.Must(err)
	file := l.blockFiles(0, hash)[0]

	// The scrub lists the regular file, and then fails to read the directory.
	l.Must(errors.Join(os.Rename(file, file+".old"), os.Mkdir(file, 0o755)))
	l.Must(l.mergePatch(l.cluster, `{metadata: {annotations: {`+v1beta2.AnnotationScrubCommand+`: start}}}`))
	l.awaitReplication(v1beta2.ReasonBlockErrors)
	l.Eventually(l.behind).Should(gomega.ConsistOf(firstNode))
	t.Log(l.fullyReplicated(l).Message)

	l.Must(os.Remove(file))
	l.kubelet.Kill(threePods[0])
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(file).To(gomega.BeARegularFile())
}

// The disks record how much metadata to expect, so a recreation needs the user only if it is missing.
func TestRecreatedClusterNoticesAnEmptyDatabase(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 1, 1)
	l.Eventually(func() string {
		return l.pvcs()[render.MetadataPVCName(firstNode)].Annotations[v1beta2.AnnotationDiskSettings]
	}).Should(gomega.ContainSubstring("minBlockReferences"))

	l.recreate()
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	l.Must(os.RemoveAll(filepath.Join(l.kubelet.Dir(threePods[0], "/data/metadata"), "db.lmdb")))
	l.recreate()
	l.awaitReplication(v1beta2.ReasonMetadataUnconfirmed)
}

// With two replicas, a drain replaces the corrupt ones while the source still has its role.
func TestDrainScrubsTheLastReplica(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const source = "garage-storage-2"
	l, _ := startRecoveries(t, 3, 2)
	var hash string
	l.Eventually(func() (_ []int, err error) {
		hash, err = l.putBlock(l.server(0), rand.Text())
		return l.countBlocks(3, []string{hash}), err
	}).Should(gomega.Equal([]int{1, 0, 1}))

	file := l.blockFiles(0, hash)[0]
	intact, err := os.ReadFile(file)
	l.Must(err)
	l.Must(os.WriteFile(file, make([]byte, len(intact)), 0o600))

	l.setDrainAnnotation(source, "true")
	l.Eventually(func() bool { return *l.nodes()[source].Status.InLayout }).Should(gomega.BeFalse())
	l.Expect(file + ".corrupted").To(gomega.BeAnExistingFile())

	l.waitForReason(l.cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonCompleted)
	l.Expect(os.ReadFile(file)).To(gomega.Equal(intact))

	for name, want := range map[string]int64{firstNode: 1, "garage-storage-1": 0} {
		scrub := l.nodes()[name].Status.Scrub
		l.Expect(scrub.CorruptBlocks).To(gomega.HaveValue(gomega.Equal(want)), name)
		l.Expect(scrub.CompletedAt).NotTo(gomega.BeNil())
	}
}
