//go:build integration

package garagecluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (l *drainFixture) requestFactor(factor int) error {
	return l.mergePatch(l.cluster, fmt.Sprintf("{metadata: {annotations: {%s: factor=%d}}, "+
		"spec: {replication: {factor: %[2]d}}}", v1beta2.AnnotationPurgeClusterLayout, factor))
}

func (l *drainFixture) inPhase(phase v1beta2.FactorMigrationPhase) func(gomega.Gomega) {
	return func(g gomega.Gomega) {
		record := l.getCluster(g).Status.FactorMigration
		g.Expect(record.Phase).To(gomega.Equal(phase), record.Message)
	}
}

// replicaCounts returns the number of storage nodes that have each block file.
func (l *drainFixture) replicaCounts() map[string]int {
	counts := map[string]int{}
	for ordinal := range int(*l.cluster.Spec.Storage.Replicas) {
		for _, file := range l.dataFiles(ordinal, "??/??/*") {
			if !strings.Contains(filepath.Base(file), ".tmp") {
				counts[filepath.Base(file)]++
			}
		}
	}
	return counts
}

func (l *drainFixture) dataFiles(ordinal int, pattern string) []string {
	directory := l.kubelet.Dir(render.PodName(render.NodeName(clusterName, ordinal)), "/data/data")
	found, err := filepath.Glob(filepath.Join(directory, pattern))
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return found
}

// expectMigrated checks the disks and reads every object through every node. blocks is the number of distinct blocks.
func (l *drainFixture) expectMigrated(factor, blocks int) {
	l.Helper()
	l.Expect(l.replicaCounts()).To(gomega.And(gomega.HaveLen(blocks), gomega.HaveEach(gomega.BeNumerically(">=", factor))))
	l.Expect(l.cluster.Status.ReplicationFactor).To(gomega.BeEquivalentTo(factor))
	l.Eventually(l.replicaCounts).Should(gomega.And(gomega.HaveLen(blocks), gomega.HaveEach(factor)))

	for ordinal := range int(*l.cluster.Spec.Storage.Replicas) {
		l.Expect(l.dataFiles(ordinal, "snapshots/*")).NotTo(gomega.BeEmpty())
		l.expectReadable(ordinal)
	}
}

// expectMigrationSurvivesCrashes crashes the controller before and after each kind of write in each phase.
func (l *drainFixture) expectMigrationSurvivesCrashes(t *testing.T, factor int) {
	t.Helper()
	blocks := len(l.replicaCounts())
	identities := l.identities()

	suffixes := regexp.MustCompile(`-\d+\b|-[0-9a-f]{8,}$`)
	r := crashinject.New(crashinject.Options{
		Change: "migration", Anytime: occursInAnyStep,
		Named: func(object string) string { return suffixes.ReplaceAllString(object, "") },
		Part: func(object string, body []byte) (string, bool) {
			var cluster v1beta2.GarageCluster
			ours := strings.HasPrefix(object, "garageclusters/") && json.Unmarshal(body, &cluster) == nil
			return string(cluster.Status.FactorMigration.Phase), ours
		},
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if !isMutating(c) {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
	})

	l.Expect(l.requestFactor(factor)).To(gomega.Succeed())
	l.runWithCrashes(r, controllerOptions{clock: l.clock}, l.inPhase(v1beta2.FactorCompleted))
	l.expectMigrated(factor, blocks)
	l.Expect(l.identities()).To(gomega.Equal(identities))

	for _, phase := range []string{"Validating", "ScalingDown", "Purging", "Verifying", "RebuildingLayout", "Converging"} {
		call := crashinject.Call{Step: "migration of " + phase, Verb: http.MethodPut, Object: "garageclusters/garage/status"}
		l.Expect(r.Saw(call)).To(gomega.BeTrue(), "%s", call)
		l.Expect(r.Left()).NotTo(gomega.ContainElement(gomega.HaveField("Call", call)))
	}
	printCrashSummary(t, r)

	l.startController(controllerOptions{clock: l.clock})
	l.awaitReady(l.cluster)
	l.expectLayoutVersion(1, len(identities))
}

// requestRefusedGrowth adds two nodes to one and raises the factor, while the abort annotation refuses the migration.
func (l *drainFixture) requestRefusedGrowth() {
	l.Helper()
	l.Must(l.mergePatch(l.cluster, fmt.Sprintf(`{metadata: {annotations: {%s: factor=3, %s: "true"}}, `+
		"spec: {replication: {factor: 3}, storage: {replicas: 3}}}",
		v1beta2.AnnotationPurgeClusterLayout, v1beta2.AnnotationPurgeClusterLayoutAbort)))
	l.Eventually(l.nodes).Should(gomega.And(gomega.HaveLen(3),
		gomega.HaveEach(gomega.HaveField("Status.Connected", gomega.HaveValue(gomega.BeTrue())))))
	l.waitForAdvice(l.cluster, "Remove the new nodes, and then restore spec.replication.factor")
}

func (l *drainFixture) permitMigration() {
	l.Helper()
	l.Must(l.annotate(l.cluster, clusterName, v1beta2.AnnotationPurgeClusterLayoutAbort+"=false"))
}

func TestRefusedGrowthLeavesTheClusterAsItWas(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startOnFastClock(t, oneNode)
	pods := l.podUIDs()

	l.requestRefusedGrowth()
	l.Consistently(func() []adminapi.NodeRole { return l.roles(render.PodName(onlyNode)) }, 10*time.Second).
		Should(gomega.HaveLen(1))
	l.Expect(l.endpoints(clusterName)).To(gomega.HaveLen(1))

	l.Must(l.mergePatch(l.cluster, "spec: {replication: {factor: 1}, storage: {replicas: 1}}"))
	l.Eventually(l.nodes).Should(gomega.HaveLen(1))
	l.awaitReady(l.cluster)
	l.Expect(l.podUIDs()).To(gomega.Equal(pods))
	l.expectLayoutVersion(1, 1)
	l.expectReadable(0)
}

// The node's layout has a second version, as after a move to Holdfast. Garage never retires the first on a single node.
func TestOneNodeGrowsToThreeInOneLayoutVersion(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startOnFastClock(t, oneNode)
	blocks := len(l.replicaCounts())
	l.Must(l.mergePatch(l.cluster, "spec: {defaultNodeTags: [moved]}"))
	l.awaitReady(l.cluster)
	l.Expect(l.cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(2)))

	l.Must(l.mergePatch(l.cluster, fmt.Sprintf("{metadata: {annotations: {%s: factor=3}}, "+
		"spec: {replication: {factor: 3}, storage: {replicas: 3}}}", v1beta2.AnnotationPurgeClusterLayout)))
	l.Eventually(l.inPhase(v1beta2.FactorConverging)).Should(gomega.Succeed())
	l.Eventually(l.endpoints).WithArguments(clusterName).ShouldNot(gomega.BeEmpty())
	l.expectReadable(0, 1, 2)

	l.awaitReady(l.cluster)
	l.expectMigrated(3, blocks)
	l.expectLayoutVersion(1, 3)
}

// The user cancels by deleting the new GarageNodes, first in time and then too late.
func TestDeletingNewNodesNeverKeepsS3Down(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	lastNode := render.NodeName(clusterName, 2)
	startManualGrowth := func(t *testing.T) *drainFixture {
		t.Helper()
		t.Parallel()
		l, _ := startOnFastClock(t, oneNode)
		l.requestRefusedGrowth()
		l.Must(l.mergePatch(l.cluster, "spec: {storage: {layoutPolicy: Manual}}"))
		l.Eventually(l.nodes).Should(gomega.HaveEach(gomega.HaveField("OwnerReferences", gomega.BeEmpty())))
		return l
	}

	t.Run("before the purge", func(t *testing.T) {
		l := startManualGrowth(t)
		pod := &corev1.Pod{}
		pod.Namespace = l.Namespace
		pod.Name = render.PodName(onlyNode)
		l.Must(l.mergePatch(pod, "metadata: {finalizers: [example.com/stuck]}"))
		l.permitMigration()
		l.waitForAdvice(l.cluster, "unavailable: "+onlyNode+" is stopping")

		l.Must(l.deleteNode(render.NodeName(clusterName, 1)))
		l.Must(l.deleteNode(lastNode))
		l.Must(l.mergePatch(pod, "metadata: {finalizers: null}"))

		l.Eventually(l.nodes).Should(gomega.HaveLen(1))
		l.Must(l.mergePatch(l.cluster, "spec: {replication: {factor: 1}}"))
		l.awaitReady(l.cluster)
		l.expectReadable(0)
	})

	t.Run("after the purge", func(t *testing.T) {
		l := startManualGrowth(t)
		l.kubelet.MarkUnschedulable(render.PodName(onlyNode))
		l.permitMigration()
		l.Eventually(l.inPhase(v1beta2.FactorVerifying)).Should(gomega.Succeed())

		l.Must(l.deleteNode(lastNode))
		l.kubelet.MarkSchedulable(render.PodName(onlyNode))

		l.Eventually(l.inPhase(v1beta2.FactorCompleted), drainTimeout).Should(gomega.Succeed())
		l.Expect(l.endpoints(clusterName)).NotTo(gomega.BeEmpty())
		l.expectReadable(0, 1)
	})
}

func TestFactorOneToThreeKilledInEveryPhase(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startOnFastClock(t, oneNode)
	l.requestRefusedGrowth()
	stop()
	l.permitMigration()
	l.expectMigrationSurvivesCrashes(t, 3)

	for ordinal := range 3 {
		node := render.NodeName(clusterName, ordinal)
		l.stopForGood(node)
		l.waitForReason(l.cluster, v1beta2.ConditionReady, v1beta2.ReasonNotAllReplicasReady)
		l.expectReadable((ordinal+1)%3, (ordinal+2)%3)
		l.kubelet.MarkSchedulable(render.PodName(node))
		l.awaitReady(l.cluster)
	}
}

func TestFactorThreeToTwoKilledInEveryPhase(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, stop := startRecoveries(t, 3, 3)
	stop()
	l.expectMigrationSurvivesCrashes(t, 2)
}

// With four nodes, some blocks start on none of their two new owners, and Garage cannot find them until the old owner
// hands them over. The cluster also has a gateway and user-managed GarageNodes.
func TestFactorMigrationServesOnlyReadableObjects(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startDrains(t, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Replication.Factor = 1
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: new(int32(1))}
	})
	blocks := len(l.replicaCounts())
	l.Expect(l.mergePatch(l.cluster, "spec: {storage: {layoutPolicy: Manual}}")).To(gomega.Succeed())

	l.Expect(l.requestFactor(2)).To(gomega.Succeed())
	l.Eventually(l.inPhase(v1beta2.FactorConverging)).Should(gomega.Succeed())
	l.Expect(l.requestFactor(1)).To(gomega.MatchError(gomega.ContainSubstring("until status.factorMigration.phase")))
	l.Eventually(l.endpoints).WithArguments("garage").ShouldNot(gomega.BeEmpty())
	l.expectReadable(0)
	l.Eventually(l.inPhase(v1beta2.FactorCompleted)).Should(gomega.Succeed())
	l.expectMigrated(2, blocks)
	l.awaitReady(l.cluster)
	l.expectRoles(4, 1)

	gateways := l.endpoints("garage-gateway")
	l.Expect(gateways).To(gomega.HaveLen(1))
	for name, content := range l.objects {
		l.Expect(l.bucket.Get(t.Context(), gateways[0], name)).To(gomega.Equal(content))
	}
}

func TestUnconfirmedFactorChangeRestartsNothing(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := &drainFixture{fixture: start(t)}
	l.cluster = l.fixture.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Replication.Factor = 1
	})

	l.awaitReady(l.cluster)
	before := l.podUIDs()
	l.RemovePolicies()
	l.Expect(l.mergePatch(l.cluster, "spec: {replication: {factor: 2}}")).To(gomega.Succeed())
	l.waitForAdvice(l.cluster, "purge-cluster-layout=factor=2")
	l.RestorePolicies()
	l.awaitRefusal(func() error {
		changed := l.cluster.DeepCopy()
		changed.Spec.Replication.Factor = 3
		return l.Client.Patch(t.Context(), changed, client.MergeFrom(l.cluster), client.DryRunAll)
	})
	l.Expect(l.requestFactor(3)).To(gomega.Succeed())
	l.waitForAdvice(l.cluster, "1 of the 3 storage nodes")

	l.Expect(l.mergePatch(l.cluster, "spec: {replication: {factor: 1}}")).To(gomega.Succeed())
	l.Eventually(l.inPhase("")).Should(gomega.Succeed())
	l.awaitReady(l.cluster)
	l.Expect(l.podUIDs()).To(gomega.Equal(before))
}

// The first attempt is cancelled while a node cannot stop. The second is abandoned while a node cannot start.
func TestFactorMigrationIsCancelledAndAbandoned(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 2, 1)
	pod := &corev1.Pod{}
	pod.Namespace = l.Namespace
	pod.Name = "garage-storage-1-0"
	abort := func(value string) {
		l.Expect(l.annotate(l.cluster, clusterName, v1beta2.AnnotationPurgeClusterLayoutAbort+"="+value)).To(gomega.Succeed())
	}
	l.Expect(l.mergePatch(pod, "metadata: {finalizers: [example.com/stuck]}")).To(gomega.Succeed())
	l.Expect(l.requestFactor(2)).To(gomega.Succeed())
	l.waitForAdvice(l.cluster, "unavailable: garage-storage-1 is stopping")

	abort("true")
	l.Eventually(l.inPhase(v1beta2.FactorValidating)).Should(gomega.Succeed())

	l.Expect(l.mergePatch(pod, "metadata: {finalizers: null}")).To(gomega.Succeed())
	l.waitForAdvice(l.cluster, "Or remove the annotation")
	l.Expect(l.cluster.Status.ReplicationFactor).To(gomega.BeEquivalentTo(1))
	l.expectReadable(0, 1)

	l.kubelet.MarkUnschedulable(pod.Name)
	abort("false")
	l.Eventually(l.inPhase(v1beta2.FactorVerifying)).Should(gomega.Succeed())
	l.Eventually(func() []client.Object { return l.labelled(&appsv1.StatefulSetList{}) }).Should(gomega.HaveLen(2))
	l.expectWorkloadRestored("garage-storage-1")

	abort(l.cluster.Status.FactorMigration.PurgeID)
	l.Eventually(l.inPhase(v1beta2.FactorFailed)).Should(gomega.Succeed())

	l.kubelet.MarkSchedulable(pod.Name)
	l.awaitReady(l.cluster)
	l.Eventually(func(g gomega.Gomega) { // an abandoned migration serves before the tables have synced
		for name, content := range l.objects {
			g.Expect(l.bucket.Get(t.Context(), l.server(0), name)).To(gomega.Equal(content))
		}
	}).Should(gomega.Succeed())
}
