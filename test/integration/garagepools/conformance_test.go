//go:build integration

package garagepools

import (
	"fmt"
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// These tests follow scenarios of garage-operator. The index of all scenarios is in test/conformance.

func TestPoolOnlySite(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	pool := f.pool(poolName)
	pool.Metadata.HostPathType = "DirectoryOrCreate"
	pool.Data.HostPathType = "DirectoryOrCreate"
	f.selectHosts(poolName, intoPool, 0, 1, 2, 3)
	marker := func(disk string) any {
		return gomega.ContainElement(gomega.HaveField("HostPath", gomega.Equal(&corev1.HostPathVolumeSource{
			Path: "/mnt/a/" + disk + "/" + v1beta2.VolumeMarker, Type: new(corev1.HostPathFile),
		})))
	}

	f.create(pool)
	f.untilReady()
	f.expectMembers(0, 1, 2, 3)
	for host, member := range f.members() {
		f.Expect(member.Spec.Capacity.String()).To(gomega.Equal("1Gi"))
		f.Expect(member.Status.Zone).To(gomega.Equal(fmt.Sprint("r", host)))
	}
	var claims corev1.PersistentVolumeClaimList
	f.Must(f.Client.List(t.Context(), &claims, client.InNamespace(f.Namespace)))
	f.Expect(claims.Items).To(gomega.BeEmpty())
	f.expectScale(0)
	f.Expect(f.pods()).NotTo(gomega.ContainElement(gomega.HaveField("Spec.Volumes", marker("data"))))

	t.Log("With the type Directory, every Pod needs the marker of each disk.")
	f.editPools(f.pool(poolName))
	f.untilReady()
	f.Expect(f.pods()).To(gomega.HaveEach(gomega.HaveField("Spec.Volumes", marker("metadata"))))
	f.Expect(f.pods()).To(gomega.HaveEach(gomega.HaveField("Spec.Volumes", marker("data"))))

	t.Log("A Node that leaves the selector is drained while it runs, and returns with its node ID.")
	f.Must(f.garage.Store(4))
	f.selectHosts(poolName, outOfPool, 3)
	f.untilReason(v1beta2.ReasonDraining, f.hosts[3])
	f.Expect(f.pods()).To(gomega.HaveLen(4))
	f.untilReady()
	f.expectMembers(0, 1, 2)
	f.selectHosts(poolName, intoPool, 3)
	f.untilReady()
	f.expectMembers(0, 1, 2, 3)
}

func TestZoneFollowsTheNodeLabel(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.selectHosts(poolName, intoPool, 0, 1, 2)
	f.create(f.pool(poolName))
	f.Patch(f.cluster, `{"spec":{"zone":"fallback"}}`)
	untilZone := func(zone string) {
		f.until("the zone "+zone, func() bool { return f.members()[0].Status.Zone == zone })
		f.untilReady()
	}
	untilZone("r0")

	f.Patch(f.host(0), `{"metadata":{"labels":{"rack":"other"}}}`)
	untilZone("other")

	f.Patch(f.host(0), `{"metadata":{"labels":{"rack":null}}}`)
	untilZone("fallback")
}

func TestPoolsBesideNodesOnPVCs(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.selectHosts(poolName, intoPool, 0, 1)
	f.selectHosts("b", intoPool, 2)
	f.create(f.pool(poolName), f.pool("b"))
	f.Patch(f.cluster,
		`{"spec":{"zoneFrom":null,"storage":{"replicas":1,"metadata":{"size":"1Gi"},"data":{"size":"1Gi"}}}}`)
	f.Create("GarageNode", "mine", "clusterRef: {name: garage}, zone: default, capacity: 1Gi",
		"storage: {metadata: {size: 1Gi}, data: {size: 1Gi}}")
	servers := map[string]int{"mine": 3, "garage-storage-0": 4}

	f.until("Ready", func() bool {
		f.runStatefulSets(servers)
		return steadystate.GarageReached(f.cluster)
	})
	identities := f.identities()
	f.Expect(identities).
		To(gomega.ConsistOf(f.garage.ID(0), f.garage.ID(1), f.garage.ID(2), f.garage.ID(3), f.garage.ID(4)))
	f.Expect(f.daemonSets()).To(gomega.HaveLen(2))
	f.expectScale(1)

	t.Log("A shared setting replaces the Pods of all three kinds, one at a time.")
	before := f.runningPods()
	f.Expect(before).To(gomega.HaveLen(hostCount))
	f.Patch(f.cluster, `{"spec":{"logging":{"level":"debug"}}}`)
	f.until("rolled out", func() bool {
		f.Expect(len(f.runningPods())).To(gomega.BeNumerically(">=", hostCount-1))
		f.runStatefulSets(servers)
		return steadystate.GarageReached(f.cluster)
	})
	f.Expect(f.runningPods()).
		To(gomega.And(gomega.HaveLen(hostCount), gomega.HaveEach(gomega.Not(gomega.BeElementOf(before)))))
	f.Expect(f.identities()).To(gomega.Equal(identities))
}

// expectScale checks the desired and the current replicas of the scale subresource.
func (f *fixture) expectScale(replicas int) {
	f.Helper()
	var scale autoscalingv1.Scale
	f.Must(f.Client.SubResource("scale").Get(f.Context(), f.cluster, &scale))
	f.Expect(scale.Spec.Replicas).To(gomega.BeEquivalentTo(replicas))
	f.Expect(scale.Status.Replicas).To(gomega.BeEquivalentTo(replicas))
}

// identities returns the node ID of each GarageNode, which must have a role.
func (f *fixture) identities() map[string]string {
	var list v1beta1.GarageNodeList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	found := map[string]string{}
	for _, node := range list.Items {
		f.Expect(node.Status.InLayout).To(gomega.HaveValue(gomega.BeTrue()), node.Name)
		found[node.Name] = node.Status.NodeID
	}
	return found
}

func (f *fixture) runningPods() (running []types.UID) {
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	for _, pod := range list.Items {
		if pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil {
			running = append(running, pod.UID)
		}
	}
	return running
}

// runStatefulSets creates the missing Pod of each named StatefulSet, and restarts the fake server with the given index.
func (f *fixture) runStatefulSets(servers map[string]int) {
	for name, i := range servers {
		if !f.Exists("StatefulSet", name) {
			continue
		}
		set := env.Get(f, name, &appsv1.StatefulSet{})
		if set.Status.ObservedGeneration != set.Generation {
			set.Status.ObservedGeneration = set.Generation
			f.Must(f.Client.Status().Update(f.Context(), set))
		}

		if !f.Exists("Pod", name+"-0") {
			f.garage.Stop(i)
			f.garage.Start(i)
			f.Must(steadystate.FakeGaragePod(f.Context(), f.Client, set, fmt.Sprint("10.0.0.", i+1)))
		}
	}
}
