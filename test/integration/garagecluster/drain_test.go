//go:build integration

package garagecluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A drainFixture is a four-node cluster with objects and shortened drain delays.
type drainFixture struct {
	*fixture
	cluster *v1beta2.GarageCluster
	clock   fastclock.Clock
	bucket  realgarage.Bucket
	objects map[string][]byte
}

// startDrains returns a drainFixture whose controller runs until stop is called.
func startDrains(t *testing.T, changes ...func(*v1beta2.GarageCluster)) (l *drainFixture, stop func()) {
	t.Helper()
	realgarage.NeedsTestBuild(t) // the fast clock matches its delays
	return startOnFastClock(t, changes...)
}

// startOnFastClock is startDrains for a test in which no node hands over a block, which any build of Garage can pass.
func startOnFastClock(t *testing.T, changes ...func(*v1beta2.GarageCluster)) (l *drainFixture, stop func()) {
	t.Helper()
	l = &drainFixture{fixture: startServers(t, kubelet.DefaultGarageFromEnv(t)), clock: fastclock.Clock{}}
	stop = l.startController(controllerOptions{clock: l.clock})
	l.cluster, l.objects, l.bucket = l.createAndFill(append(changes, func(cluster *v1beta2.GarageCluster) {
		// Garage checks a written block after twice this timeout
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCTimeout: "10s"}
		cluster.Spec.Blocks = v1beta2.BlocksSpec{Size: new(resource.MustParse("64Ki"))}
	})...)
	return l, stop
}

// clusterWithObjects creates a cluster, by default of four nodes, with whenScaled: Delete and writes objects to it.
func (l *fixture) clusterWithObjects(
	changes ...func(*v1beta2.GarageCluster),
) (*v1beta2.GarageCluster, map[string][]byte, realgarage.Bucket) {
	l.Helper()
	realgarage.NeedsTestBuild(l.TB) // a drain or migration waits for its short delays
	return l.createAndFill(changes...)
}

func (l *fixture) createAndFill(
	changes ...func(*v1beta2.GarageCluster),
) (*v1beta2.GarageCluster, map[string][]byte, realgarage.Bucket) {
	l.Helper()
	cluster := l.cluster(slices.Insert(changes, 0, l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(4))
		cluster.Spec.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenScaled: v1beta2.RetentionDelete}
	})...)

	l.awaitReady(cluster)
	bucket, err := realgarage.NewBucket(l.Context(), l.server(0), "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	var servers []*realgarage.Server
	for ordinal := range int(*cluster.Spec.Storage.Replicas) {
		servers = append(servers, l.server(ordinal))
	}

	objects := map[string][]byte{}
	for i := range 40 { // one to nine blocks each
		name := fmt.Sprintf("object-%d", i)
		objects[name] = []byte(strings.Repeat(name+" has blocks of its own ", 1+i*500))
		l.Eventually(func() error { return bucket.Put(l.Context(), servers[i%len(servers)], name, objects[name]) }).
			Should(gomega.Succeed())
	}

	l.waitForMerkleTrees(servers...)
	return cluster, objects, bucket
}

// waitForMerkleTrees waits until the servers' table queues are empty. The layout sync would miss a queued row and leave
// it on the draining node.
func (l *fixture) waitForMerkleTrees(servers ...*realgarage.Server) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		for _, server := range servers {
			api, err := adminapi.New(server.Admin, realgarage.Token, nil)
			g.Expect(err).NotTo(gomega.HaveOccurred())
			reported, err := api.GetNodeStatistics(l.Context())
			g.Expect(err).NotTo(gomega.HaveOccurred())

			tables, known := reported.Value.Tables.Get()
			g.Expect(known).To(gomega.BeTrue())
			for name, table := range tables {
				g.Expect(table.Queued()).To(gomega.BeZero(), name)
			}
		}
	}).Should(gomega.Succeed())
}

// drainTimeout allows for one failed row offload, which Garage retries after ten minutes.
const drainTimeout = 15 * time.Minute

// expectReadable checks that every object is readable through each of the given nodes.
func (l *drainFixture) expectReadable(ordinals ...int) {
	l.Helper()
	for name, content := range l.objects {
		for _, i := range ordinals {
			if got, err := l.bucket.Get(l.Context(), l.server(i), name); err != nil || string(got) != string(content) {
				l.Errorf("node %d cannot serve %s: %v", i, name, err)
			}
		}
	}
}

func (l *fixture) scale(cluster *v1beta2.GarageCluster, replicas int32) {
	l.Helper()
	l.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
	scaled := cluster.DeepCopy()
	scaled.Spec.Storage.Replicas = &replicas
	l.Expect(l.Client.Patch(l.Context(), scaled, client.MergeFrom(cluster))).To(gomega.Succeed())
}

func (l *fixture) waitForReason(cluster *v1beta2.GarageCluster, kind, reason string) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		found := meta.FindStatusCondition(cluster.Status.Conditions, kind)
		g.Expect(found).NotTo(gomega.BeNil())
		g.Expect(found.Reason).To(gomega.Equal(reason), found.Message)
	}, drainTimeout).Should(gomega.Succeed())
}

func (l *drainFixture) expectPlannedAmounts() {
	planner := garagecontroller.Reconciler{
		Client: client.NewDryRunClient(l.Client), Live: l.Client, Clock: l.clock, DefaultImage: image,
	}
	plan := func(replicas int32, tags ...string) string {
		planned := l.cluster.DeepCopy()
		planned.Spec.Storage.Replicas = &replicas
		planned.Spec.DefaultNodeTags = tags
		return fmt.Sprint(planner.Preview(l.Context(), planned, nil))
	}

	l.Expect([]string{plan(3), plan(5)}).To(gomega.HaveEach(gomega.MatchRegexp(`up to [\d.]+ MiB in \d{2,3} blocks`)))
	l.Expect(plan(4, "ssd")).To(gomega.And(gomega.ContainSubstring("tags"), gomega.Not(gomega.ContainSubstring("up to"))))

	planner.Transport = &http.Transport{Proxy: func(request *http.Request) (_ *url.URL, err error) {
		if request.URL.Hostname() == l.kubelet.Addr("garage-storage-3-0") {
			err = errors.New("unreachable")
		}
		return nil, err
	}}

	l.Expect([]string{plan(3), plan(5)}).To(gomega.HaveEach(gomega.ContainSubstring("does not report how much")))
}

// A scale-down drains the node without losing objects, and is blocked below the replication factor. Scaling up again
// reuses the retained PVCs and node ID. TestDrainKilledAtEveryCall covers PVC deletion.
func TestScaleDownAndUpAgain(t *testing.T) {
	t.Parallel()
	l, _ := startDrains(t)
	cluster := l.cluster
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.PVCRetentionPolicy = nil })
	pvcs := l.pvcs()
	identities := l.identities()

	l.expectProtected("garage-storage-0")
	l.expectPlannedAmounts()

	l.scale(cluster, 2)
	l.waitForReason(cluster, v1beta2.ConditionStorageScaleDownBlocked, v1beta2.ReasonWouldDropBelowReplicationFactor)
	l.scale(cluster, 3)
	l.waitForReason(cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonDraining)
	l.requestOperation(cluster, v1beta2.AnnotationTriggerRepair, "Blocks",
		"garage-storage-3 is draining, and a manual repair would interfere; retry after the drain completes")

	l.waitForReason(cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonIdle)
	if _, exists := l.nodes()["garage-storage-3"]; exists {
		t.Error("garage-storage-3 is still there")
	}
	l.awaitReady(cluster)
	l.expectReadable(0, 1, 2)

	l.scale(cluster, 4)
	l.awaitReady(cluster)
	l.expectSamePVCs(pvcs)
	if diff := cmp.Diff(identities, l.identities()); diff != "" {
		t.Errorf("identities (-before +after):\n%s", diff)
	}
	if node := l.nodes()["garage-storage-3"]; !*node.Status.InLayout {
		t.Errorf("garage-storage-3 has no role: %+v", node.Status)
	}
	l.expectReadable(0, 1, 2, 3)
}

// Deleting a cluster during a scale-down retains every PVC, despite whenScaled: Delete. The recreated cluster drains
// the surplus node, which has the only replica of some objects.
func TestScaleDownContinuesAfterRecreation(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, hasRole := range map[string]bool{"before the drain": true, "during the drain": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, _ := startDrains(t, func(cluster *v1beta2.GarageCluster) { cluster.Spec.Replication.Factor = 1 })
			pvcs := l.pvcs()
			if !hasRole {
				l.scale(l.cluster, 3)
				l.Eventually(func() bool { return *l.nodes()["garage-storage-3"].Status.InLayout }).Should(gomega.BeFalse())
			}
			l.Expect(l.Client.Delete(t.Context(), l.cluster)).To(gomega.Succeed())

			l.waitDeleted("token")
			l.expectSamePVCs(pvcs)

			l.cluster = l.cluster.DeepCopy()
			l.cluster.ObjectMeta = metav1.ObjectMeta{Namespace: l.Namespace, Name: clusterName}
			l.cluster.Spec.Storage.Replicas = new(int32(3))
			l.Expect(l.Client.Create(t.Context(), l.cluster)).To(gomega.Succeed())

			l.Eventually(func() int {
				if conditions := l.getCluster(l).Status.Conditions; meta.IsStatusConditionTrue(conditions,
					v1beta2.ConditionStorageScaleDownBlocked) {
					t.Fatalf("the scale-down is reported as blocked: %v", conditions)
				}
				return len(l.pvcs())
			}, drainTimeout).Should(gomega.Equal(len(pvcs) - 2))

			l.awaitReady(l.cluster)
			l.Expect(l.nodes()).To(gomega.HaveLen(3))
			l.expectReadable(0, 1, 2)
		})
	}
}

func (l *fixture) expectSamePVCs(before map[string]corev1.PersistentVolumeClaim) {
	l.Helper()
	after := l.pvcs()
	for name, was := range before {
		if is := after[name]; is.UID != was.UID || is.DeletionTimestamp != nil {
			l.Errorf("PVC %s was deleted or replaced", name)
		}
	}
}

// Cancelling after the removal restores the role and leaves no proof.
func TestCancelledDrainRestoresRole(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startDrains(t)
	cluster := l.cluster
	l.setDrainAnnotation("garage-storage-1", "true")
	l.waitForReason(cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonDraining)
	l.Eventually(func() bool { return *l.nodes()["garage-storage-1"].Status.InLayout }).Should(gomega.BeFalse())

	l.setDrainAnnotation("garage-storage-1", "")
	l.waitForReason(cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonIdle)
	l.awaitReady(cluster)

	node := l.nodes()["garage-storage-1"]
	if !*node.Status.InLayout {
		t.Error("garage-storage-1 was not restored: node.Status.InLayout = false, want true")
	}
	if node.Status.DrainProof.NodeID != "" {
		t.Errorf("garage-storage-1 was not restored: node.Status.DrainProof.NodeID = %q, want it empty",
			node.Status.DrainProof.NodeID)
	}
	if meta.FindStatusCondition(node.Status.Conditions, v1beta1.ConditionDrainPrepared) != nil {
		t.Errorf("garage-storage-1 was not restored: meta.FindStatusCondition(...) = %v, want nil",
			meta.FindStatusCondition(node.Status.Conditions, v1beta1.ConditionDrainPrepared))
	}

	l.expectReadable(1)
}

// A manually removed role is restored after the other nodes have copied their blocks, with no loss even at replication
// factor 1.
func TestManuallyRemovedRoleIsRestored(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startDrains(t, func(cluster *v1beta2.GarageCluster) { cluster.Spec.Replication.Factor = 1 })
	version := l.settledAt(4)
	l.removeRoleOf(1)
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.getCluster(g).Status.StorageDrain.GarageNodeName).To(gomega.Equal("garage-storage-1"))
		g.Expect(l.cluster.Status.StorageDrain.Cancelled).To(gomega.HaveValue(gomega.BeTrue()))
	}).Should(gomega.Succeed())
	l.Eventually(l.drainIdle, drainTimeout).Should(gomega.Succeed())
	l.expectLayoutVersion(version+2, 4)
	for _, i := range []int{0, 2, 3} {
		l.expectRepaired(i)
	}
	l.expectReadable(0, 1, 2, 3)
}

// removeRoleOf removes a node's role directly through the Admin API.
func (l *drainFixture) removeRoleOf(ordinal int) {
	l.Helper()
	api, err := adminapi.New(l.server(0).Admin, realgarage.Token, nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	source := adminapi.NodeID(l.nodes()[render.NodeName(clusterName, ordinal)].Status.NodeID)
	at, err := api.UpdateClusterLayout(l.Context(), adminapi.LayoutChange{
		Roles: []adminapi.RoleChange{adminapi.Remove(source)},
	})
	l.Expect(err).NotTo(gomega.HaveOccurred())
	_, err = api.ApplyClusterLayout(l.Context(), at.Version+1)
	l.Expect(err).NotTo(gomega.HaveOccurred())
}

func (l *drainFixture) expectRepaired(ordinal int) {
	l.Helper()
	api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	answer, err := api.ListWorkers(l.Context())
	l.Expect(err).NotTo(gomega.HaveOccurred())

	name, _ := adminapi.RepairBlocks.Worker()
	if !slices.ContainsFunc(answer.Value, func(w adminapi.Worker) bool {
		return w.Name == name && w.State == adminapi.WorkerDone
	}) {
		l.Errorf("node %d has no finished block repair: %+v", ordinal, answer.Value)
	}
}

func (l *fixture) setDrainAnnotation(name, value string) {
	l.Helper()
	node := l.nodes()[name]
	marked := node.DeepCopy()
	metav1.SetMetaDataAnnotation(&marked.ObjectMeta, v1beta2.AnnotationDrain, value)
	l.Expect(l.Client.Patch(l.Context(), marked, client.MergeFrom(&node))).To(gomega.Succeed())
}
