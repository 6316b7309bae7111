//go:build integration

package garagepools

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestConflictingSelectorsActivateNothing(t *testing.T) {
	f := newFixture(t)
	f.bootstrap()
	f.editPools(f.pool(poolName), f.pool("b"))
	f.selectHosts(poolName, intoPool, 3)
	f.selectHosts("b", intoPool, 3)

	f.rounds(2)
	f.untilReason(v1beta2.ReasonSelectorConflict, "Node "+f.hosts[3]+" matches pools a and b")
	f.expectMembers(0, 1, 2)

	f.selectHosts(poolName, outOfPool, 2, 3)
	f.selectHosts("b", outOfPool, 3)
	f.selectHosts("b", intoPool, 2)
	f.rounds(2)
	f.untilReason(v1beta2.ReasonDirectNodeLocalPoolMoveBlocked, f.hosts[2])
	f.expectMembers(0, 1, 2)
}

func TestHostPathsAreExclusiveAcrossClusters(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	other := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: f.Env.PrivilegedNamespace(t), Name: "other"}}
	parent := f.pool(poolName)
	parent.Metadata.HostPath = "/other"
	parent.Data.HostPath = "/mnt"
	other.Spec.Storage = v1beta2.StorageSpec{Replicas: new(int32(0)), NodeLocalPools: []v1beta2.NodeLocalPoolSpec{parent}}
	f.Must(f.Client.Create(t.Context(), other.DeepCopy()))
	f.selectHosts(poolName, intoPool, 0)
	f.create(f.pool(poolName))

	f.rounds(2)
	f.untilReason(v1beta2.ReasonHostPathConflict,
		"/mnt/a/metadata overlaps /mnt of pool a of GarageCluster "+other.Namespace)
	f.expectMembers()

	t.Log("the first claim wins against a later spec")
	f.Must(f.Client.Delete(t.Context(), other.DeepCopy()))
	f.until("the claim", func() bool { return f.marks(0) != "" })

	f.Must(f.Client.Create(t.Context(), other))
	for range 3 {
		_, err := f.operator.Reconcile(t.Context(), other)
		f.Must(err)
	}

	f.Expect(meta.FindStatusCondition(other.Status.Conditions, v1beta2.ConditionNodeLocalPoolsReady).Message).
		To(gomega.ContainSubstring("kubectl annotate node " + f.hosts[0]))
	f.until("the member", func() bool { return len(f.members()) == 1 })
	f.Expect(f.marks(0)).To(gomega.Equal("active claim"))

	t.Log("a cluster without a claim does not block the new members of one that has a claim")
	f.selectHosts(poolName, intoPool, 1)
	f.until("the second member", func() bool { return len(f.members()) == 2 })

	t.Log("a pool that never had a role is removed without a drain, together with the condition")
	f.editPools()
	f.until("the cleanup", func() bool {
		return meta.FindStatusCondition(f.cluster.Status.Conditions, v1beta2.ConditionNodeLocalPoolsReady) == nil
	})
	f.expectMembers()
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())
}

func TestRestrictedNamespaceClaimsNothing(t *testing.T) {
	f := newFixture(t)
	var namespace corev1.Namespace
	f.Must(f.Client.Get(t.Context(), client.ObjectKey{Name: f.Namespace}, &namespace))
	metav1.SetMetaDataLabel(&namespace.ObjectMeta, "pod-security.kubernetes.io/enforce", "baseline")
	f.Must(f.Client.Update(t.Context(), &namespace))
	f.selectHosts(poolName, intoPool, 0)

	f.create(f.pool(poolName))
	f.untilReason(v1beta2.ReasonSchedulingGateCapabilityUnknown, "violates PodSecurity")
	f.Expect(f.marks(0)).To(gomega.BeEmpty())
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())
}

type oldKubernetes struct{}

func (oldKubernetes) ServerVersion() (*version.Info, error) {
	return &version.Info{GitVersion: "v1.26.9"}, nil
}

func TestUnsupportedInstallationActivatesNothing(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.selectHosts(poolName, intoPool, 0)
	f.create(f.pool(poolName))
	f.operator.Pools = nil

	f.round()
	f.Expect(meta.FindStatusCondition(f.cluster.Status.Conditions, v1beta2.ConditionReady).Message).
		To(gomega.ContainSubstring("nodeLocalPools.enabled=true"))

	f.operator.Pools = oldKubernetes{}
	f.untilReason(v1beta2.ReasonUnsupportedKubernetesVersion, "v1.26.9")
	f.expectMembers()
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())
}

func TestForgedMemberStartsNothing(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.create(f.pool(poolName))
	forged := &v1beta1.GarageNode{Spec: v1beta1.GarageNodeSpec{
		ClusterRef: v1beta1.ClusterReference{Name: clusterName}, Zone: "z", Capacity: f.pool(poolName).Capacity,
		Backing: v1beta1.BackingNodeLocalPool, NodeLocalPoolName: poolName, KubernetesNodeName: f.hosts[0],
	}}
	forged.Namespace = f.Namespace
	forged.Name = render.MemberName(clusterName, poolName, f.hosts[0])
	forged.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(f.cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)),
	}
	forged.OwnerReferences[0].BlockOwnerDeletion = nil // the API server would refuse that before our policy sees it
	tenant, err := client.New(f.Env.UserWithRole(t, &rbacv1.ClusterRole{Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{v1beta2.GroupVersion.Group}, Resources: []string{"garagenodes"}, Verbs: []string{"create"}},
	}}), client.Options{Scheme: f.Env.Scheme})
	f.Must(err)

	f.Eventually(func() error { return tenant.Create(t.Context(), forged.DeepCopy(), client.DryRunAll) }).
		Should(gomega.MatchError(gomega.ContainSubstring("Only the operator creates pool members")))

	f.Must(f.operator.Client.Create(t.Context(), forged.DeepCopy(), client.DryRunAll))
	restored := forged.DeepCopy()
	restored.OwnerReferences = nil
	restored.Annotations = map[string]string{v1beta2.AnnotationSpecDigest: "0"}
	f.Expect(tenant.Create(t.Context(), restored.DeepCopy(), client.DryRunAll)).NotTo(gomega.Succeed())

	f.Must(f.Client.Create(t.Context(), restored, client.DryRunAll))

	f.Must(f.Client.Create(t.Context(), forged))
	f.until("its deletion", func() bool {
		f.Expect(f.marks(0)).To(gomega.BeEmpty())
		return len(f.members()) == 0
	})
}

func TestPolicySeparatesMembershipChanges(t *testing.T) {
	f := newFixture(t)
	f.bootstrap()
	type spec = v1beta2.GarageClusterSpec

	reselect := func(and func(*spec)) error {
		next := f.cluster.DeepCopy()
		next.Spec.Storage.NodeLocalPools[0].Selector = f.pool("b").Selector
		and(&next.Spec)
		return f.Client.Update(t.Context(), next, client.DryRunAll)
	}

	for want, and := range map[string]func(*spec){
		"spec.image cannot change together": func(s *spec) { s.Image = "other" },
		"nodeLocalPools[a] cannot change":   func(s *spec) { s.Storage.NodeLocalPools[0].Capacity.Set(1 << 20) },
		"cannot be renamed":                 func(s *spec) { s.Storage.NodeLocalPools[0].Name = "b" },
	} {
		f.Eventually(reselect).WithArguments(and).Should(gomega.MatchError(gomega.ContainSubstring(want)))
	}

	f.Must(reselect(func(s *spec) { s.Storage.NodeLocalPools = append(s.Storage.NodeLocalPools, f.pool("c")) }))
	f.Must(reselect(func(s *spec) { s.Storage.NodeLocalPools = nil }))
	replaceBy := func(change func(*v1beta2.NodeLocalPoolSpec)) error {
		pool := f.pool("c")
		change(&pool)
		return reselect(func(s *spec) { s.Storage.NodeLocalPools[0] = pool })
	}
	f.Must(replaceBy(func(pool *v1beta2.NodeLocalPoolSpec) { pool.Data.HostPath = "/mnt/a/data2" }))

	for name, overlap := range map[string]func(*v1beta2.NodeLocalPoolSpec){
		"same data":    func(pool *v1beta2.NodeLocalPoolSpec) { pool.Data.HostPath = "/mnt/a/data" },
		"subdirectory": func(pool *v1beta2.NodeLocalPoolSpec) { pool.Metadata.HostPath = "/mnt/a/data/meta" },
		"parent":       func(pool *v1beta2.NodeLocalPoolSpec) { pool.Data.HostPath = "/mnt/a" },
		"some Nodes":   func(pool *v1beta2.NodeLocalPoolSpec) { pool.Selector.MatchLabels[f.Namespace+"-a"] = "true" },
	} {
		f.Expect(replaceBy(overlap)).To(gomega.MatchError(gomega.ContainSubstring("overlapping")), name)
	}

	f.cluster.Status.Health.Healthy = new(false)
	f.Must(f.Client.Status().Update(t.Context(), f.cluster))
	f.Expect(reselect(func(s *spec) { s.Storage.NodeLocalPools = nil })).
		To(gomega.MatchError(gomega.ContainSubstring("status.health.healthy")))
	f.Expect(reselect(func(*spec) {})).To(gomega.MatchError(gomega.ContainSubstring("status.health.healthy")))

	f.cluster.Status.LostNodes = []v1beta2.LostNode{
		{NodeID: f.garage.ID(2), GarageNodeName: "lost", Step: v1beta2.RecoveryWaitingForReplacement},
	}
	f.Must(f.Client.Status().Update(t.Context(), f.cluster))
	f.cluster.Spec.Storage.NodeLocalPools[0].Selector = f.pool("b").Selector
	f.cluster.Spec.Storage.NodeLocalPools = append(f.cluster.Spec.Storage.NodeLocalPools, f.pool("c"))
	f.Must(f.Client.Update(t.Context(), f.cluster))
	f.cluster.Status.LostNodes = nil
	f.Must(f.Client.Status().Update(t.Context(), f.cluster))
	f.cluster.Spec.Image = "other"

	f.Must(f.Client.Update(t.Context(), f.cluster))
	f.Expect(reselect(func(s *spec) { s.Storage.NodeLocalPools[0].Selector = f.pool("d").Selector })).
		To(gomega.MatchError(gomega.ContainSubstring("has rolled out")))

	t.Log("all of these edits are reverted at once, although the cluster is unhealthy")
	f.Must(reselect(func(s *spec) {
		s.Image = ""
		s.Storage.NodeLocalPools = []v1beta2.NodeLocalPoolSpec{f.pool(poolName)}
	}))
}
