//go:build integration

package garagepools

import (
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPoolBootstrapsAndIsDeleted(t *testing.T) {
	f := newFixture(t)
	pool := f.pool(poolName)
	pool.Network.RPCPublicAddrTemplate = "{nodeName}.example.com:3901"
	f.selectHosts(poolName, intoPool, 0, 1, 2, 3)
	f.unschedulable = f.hosts[3]

	f.create(pool)
	f.until("three members", func() bool { return len(f.members()) == 3 })

	f.rounds(4)
	f.Expect(f.members()).NotTo(gomega.HaveKey(3), "an unscheduled Pod must have no GarageNode")
	f.Expect(f.cluster.Status.LayoutVersion).To(gomega.BeNil(), "the first layout must wait for every selected Node")

	f.unschedulable = ""
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) {
		c.Spec.Storage.LayoutPolicy = v1beta2.LayoutPolicyManual // pool members stay with the operator
		c.Spec.Storage.PodDisruptionBudget = &common.PodDisruptionBudget{MaxUnavailable: new(intstr.FromString("25%"))}
	})

	f.untilReady()
	f.expectMembers(0, 1, 2, 3)
	f.Expect(f.cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
	f.Expect(f.members()[1].Status.Zone).To(gomega.Equal("r1"))
	f.Expect(f.members()[1].Status.Tags).To(gomega.ContainElements(
		"node-local-pool:a", "kubernetes-node:"+f.hosts[1], "rpc-address:"+f.hosts[1]+".example.com:3901"))

	for _, pod := range f.pods() {
		f.Expect(pod.Labels).To(gomega.HaveKeyWithValue(v1beta2.LabelKubernetesNode, pod.Spec.NodeName))
		f.Expect(pod.Labels).To(gomega.HaveKey(v1beta2.LabelS3Member))
	}
	f.until("a budget that Kubernetes can evaluate for a DaemonSet", func() bool {
		var budget policyv1.PodDisruptionBudget
		f.Must(f.Client.Get(t.Context(), client.ObjectKeyFromObject(f.cluster), &budget))
		return budget.Spec.MinAvailable.String() == "3"
	})

	f.round()
	f.requests.Take()
	f.restartOperator()
	f.rounds(2)
	for request := range f.requests.Take() {
		f.Expect(request.Writes()).To(gomega.BeFalse(), "%v in steady state", request)
	}

	f.deleteCluster()
	f.expectMembers()
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())
}

func TestReplacementJoinsBeforeMemberDrains(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	f.selectHosts(poolName, outOfPool, 0, 1, 2)
	f.untilReason(v1beta2.ReasonWaitingForReplacement, "selects no Node")
	f.selectHosts(poolName, intoPool, 1, 2)
	f.untilReason(v1beta2.ReasonReplicationUnsafe, f.hosts[0])

	f.unschedulable = f.hosts[3]
	f.selectHosts(poolName, intoPool, 3)
	f.rounds(3)
	f.untilReason(v1beta2.ReasonWaitingForReplacement, f.hosts[3])
	f.Expect(f.members()[0].Annotations).NotTo(gomega.HaveKey(v1beta2.AnnotationDrain))

	f.unschedulable = ""
	f.untilReason(v1beta2.ReasonDraining, f.hosts[0])
	f.Expect(f.members()[3].Status.InLayout).To(gomega.HaveValue(gomega.BeTrue()))
	f.untilReady()
	f.expectMembers(1, 2, 3)
	f.Expect([]int{f.garage.Blocks(0), f.garage.Blocks(3)}).To(gomega.Equal([]int{0, 4}))
	f.Expect(f.host(0).Annotations).To(gomega.HaveLen(1), "the record of a drained member's disks must be removed")
}

func TestMovedLabelIsOneOperation(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	session := &kube.Session{Client: f.Client, Namespace: f.Namespace}
	var outputs []string

	f.selectHosts(poolName, outOfPool, 0)
	f.selectHosts(poolName, intoPool, 3)
	f.until("the removal of the old member", func() bool {
		report, err := status.Read(t.Context(), session, "garage/"+clusterName)
		f.Must(err)
		var out strings.Builder
		report.Print(view.New(&out))
		outputs = append(outputs, out.String())
		_, remains := f.members()[0]
		return !remains
	})

	f.Expect(outputs).To(gomega.ContainElement(gomega.MatchRegexp(`Running +PoolChange\n +Step +Drain`)))
	for _, output := range slices.Compact(outputs) {
		t.Log(output)
		f.Expect(strings.Count(output, "  Running ")).To(gomega.BeNumerically("<=", 1))
		f.Expect(output).NotTo(gomega.MatchRegexp("RollingRestart|ee condition"))
	}
}

func TestRemovedPoolDrainsOneMemberAtATime(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.selectHosts(poolName, intoPool, 0, 1, 2)
	f.selectHosts("b", intoPool, 3, 4)
	f.create(f.pool(poolName), f.pool("b"))
	f.untilReady()
	f.Must(f.garage.Store(5))

	t.Log("restoring the pool cancels its drain")
	f.editPools(f.pool(poolName))
	f.until("the role's removal", func() bool { return !*f.members()[3].Status.InLayout })
	f.editPools(f.pool(poolName), f.pool("b"))
	f.untilReady()
	f.expectMembers(0, 1, 2, 3, 4)

	f.editPools(f.pool(poolName))
	f.until("the DaemonSet's deletion", func() bool {
		members := f.members()
		f.Expect(members[3].Annotations[v1beta2.AnnotationDrain] + members[4].Annotations[v1beta2.AnnotationDrain]).
			NotTo(gomega.Equal("truetrue"))
		return len(f.daemonSets()) == 1
	})

	f.untilReady()
	f.expectMembers(0, 1, 2)
	f.Expect(f.garage.Blocks(3) + f.garage.Blocks(4)).To(gomega.BeZero())

	t.Log("a drained Node can join another pool")
	f.selectHosts(poolName, intoPool, 3)
	f.untilReady()
	f.expectMembers(0, 1, 2, 3)
}

func TestAddedDiskRollsOutBeforeCapacityGrows(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	pool := f.pool(poolName)
	pool.DataPaths = []v1beta2.NodeLocalDataPath{
		{Path: "/data/data", HostPathVolume: pool.Data, Capacity: pool.Capacity},
		{Path: "/data/new", HostPathVolume: v1beta2.HostPathVolume{HostPath: "/mnt/new"}, Capacity: pool.Capacity},
	}
	pool.Data = v1beta2.HostPathVolume{}
	pool.Capacity = new(resource.MustParse("2Gi"))

	f.editPools(pool)
	f.until("the new capacity", func() bool { return f.members()[0].Spec.Capacity.Equal(*pool.Capacity) })
	for _, pod := range f.pods() {
		f.Expect(hostpath.OfPod(&pod.Spec).HostPaths()).To(gomega.ContainElement("/mnt/new"))
	}
	f.untilReady()
	f.expectMembers(0, 1, 2)
	f.Expect(f.cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(2)))

	var configs corev1.ConfigMapList
	f.Must(f.Client.List(t.Context(), &configs, client.InNamespace(f.Namespace)))
	f.Expect(configs.Items).To(gomega.HaveLen(1))
}

func TestPodsReturnWhileSuspendedAndAfterDaemonSetLoss(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Maintenance.Suspended = new(true) })
	before := f.members()[0].Status.ObservedPodUID

	f.Must(f.Client.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace(f.Namespace)))
	f.until("a new Pod", func() bool { return f.members()[0].Status.ObservedPodUID != before })

	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Maintenance.Suspended = new(false) })

	f.Must(f.Client.Delete(t.Context(), &f.daemonSets()[0]))
	f.untilReason(v1beta2.ReasonWaitingForPreviousNodeLocalPoolPod, "has not terminated")
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())

	t.Log("the ConfigMap's record still prevents a remapping")
	f.editPools()
	f.round()
	swapped := f.pool(poolName)
	swapped.Metadata, swapped.Data = swapped.Data, swapped.Metadata
	f.editPools(swapped)

	f.rounds(terminationRounds + 1)
	f.untilReason(v1beta2.ReasonHostPathConflict, "/data/metadata cannot move from hostPath /mnt/a/metadata")
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())

	f.editPools()
	f.round()
	f.editPools(f.pool(poolName))
	f.untilReady()
	f.expectMembers(0, 1, 2)
	f.Expect(f.cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
}

func TestRecreatedClusterRecoversItsIdentities(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	f.deleteCluster()
	f.collectGarbage()

	f.create(f.pool(poolName))
	f.untilReady()
	f.expectMembers(0, 1, 2)

	t.Log("a forced deletion leaves the node IDs on the Nodes, and they expose a replaced disk")
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Finalizers = nil })
	f.deleteCluster()
	f.collectGarbage()

	for _, member := range f.members() {
		f.Must(f.Client.Delete(t.Context(), &member))
	}
	f.until("the end of the old Pods", func() bool { return len(f.pods())+len(f.members()) == 0 })

	lost := f.garage.ID(2)
	f.garage.Wipe(2)
	f.create(f.pool(poolName))
	f.untilReason(v1beta2.ReasonWaitingForMembers, "last ran "+lost[:16])

	f.rounds(3)
	members := f.members()
	f.Expect(members[0].Status.NodeID).To(gomega.Equal(f.garage.ID(0)))
	f.Expect(members[2].Status.NodeID).To(gomega.BeEmpty())
	f.Expect(strings.Join(members[0].Status.Tags, " ")).To(gomega.ContainSubstring("node-local-pool:a"))
}

// The members share one template, and a DaemonSet deletes each Pod whose template does not tolerate a NoExecute taint.
func TestPoolKeepsItsTemplateWhileAMemberCouldNotReturn(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	tolerations := []corev1.Toleration{{Key: "storage", Operator: corev1.TolerationOpExists}}
	pool := f.pool(poolName)
	pool.PodTemplate = &v1beta2.PodTemplate{Tolerations: tolerations}
	f.selectHosts(poolName, intoPool, 0, 1, 2)

	f.create(pool)
	f.untilReady()

	before := f.pods()
	f.Patch(f.host(2), `{"spec":{"taints":[{"key":"storage","effect":"NoExecute"}]}}`)
	pool.PodTemplate = &v1beta2.PodTemplate{PodAnnotations: map[string]string{"changed": "true"}}

	f.editPools(pool)
	f.rounds(10)
	f.Expect(f.cluster.Status.Waits).To(gomega.ContainElement(gomega.HaveField("Gate", scheduling.GateFits.Name)))
	f.Expect(f.daemonSets()[0].Spec.Template.Spec.Tolerations).To(gomega.Equal(tolerations))
	for i, pod := range f.pods() {
		f.Expect(pod.UID).To(gomega.Equal(before[i].UID))
	}

	pool.PodTemplate.Tolerations = tolerations
	f.editPools(pool)
	f.untilReady()
	f.Expect(f.pods()).To(gomega.HaveEach(gomega.HaveField("Annotations", gomega.HaveKey("changed"))))
}
