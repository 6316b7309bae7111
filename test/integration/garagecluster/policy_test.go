//go:build integration

package garagecluster

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// The policy decides a DELETE from the GarageNode alone, and allows it while the namespace is terminating.
func TestDeletePolicy(t *testing.T) {
	t.Parallel()
	l := newFixture(t)

	id := strings.Repeat("0a", 32)
	other := strings.Repeat("0b", 32)
	proof := func(id string) v1beta1.DrainProof {
		return v1beta1.DrainProof{
			TransactionID: "t", NodeID: id, LayoutVersion: 2, RoleHash: "h", CompletedAt: new(metav1.Now()),
		}
	}

	cases := map[string]struct {
		external bool
		// givenUp is the value of allow-missing-data, with "uid" for the UID of the GarageNode.
		givenUp string
		status  v1beta1.GarageNodeStatus
		refused bool
	}{
		"new":    {},
		"known":  {status: v1beta1.GarageNodeStatus{NodeID: id, InLayout: new(false)}},
		"member": {status: v1beta1.GarageNodeStatus{NodeID: id, InLayout: new(true)}, refused: true},
		"was": {
			status: v1beta1.GarageNodeStatus{NodeID: id, InLayout: new(false), EverInLayout: new(true)}, refused: true,
		},
		"drained": {status: v1beta1.GarageNodeStatus{NodeID: id, EverInLayout: new(true), DrainProof: proof(id)}},
		"back":    {status: v1beta1.GarageNodeStatus{NodeID: id, InLayout: new(true), DrainProof: proof(id)}, refused: true},
		"restarted": {
			status:  v1beta1.GarageNodeStatus{NodeID: id, EverInLayout: new(true), ObservedPodUID: "p", DrainProof: proof(id)},
			refused: true,
		},
		"exchanged": {
			status: v1beta1.GarageNodeStatus{NodeID: other, EverInLayout: new(true), DrainProof: proof(id)}, refused: true,
		},
		"no-id":   {status: v1beta1.GarageNodeStatus{EverInLayout: new(true), DrainProof: proof(id)}, refused: true},
		"outside": {external: true, status: v1beta1.GarageNodeStatus{EverInLayout: new(true)}, refused: true},
		"emptied": {external: true, status: v1beta1.GarageNodeStatus{EverInLayout: new(true), DrainProof: proof(id)}},
		"lost": {
			givenUp: id, status: v1beta1.GarageNodeStatus{NodeID: id, InLayout: new(false), EverInLayout: new(true)},
		},
		"lost-no-id": {givenUp: "uid", status: v1beta1.GarageNodeStatus{EverInLayout: new(true)}},
		"unnamed":    {givenUp: "true", status: v1beta1.GarageNodeStatus{NodeID: id, EverInLayout: new(true)}, refused: true},
		"too-early": {
			givenUp: id, status: v1beta1.GarageNodeStatus{
				NodeID: id, InLayout: new(true), EverInLayout: new(true),
			}, refused: true,
		},
		"torn-down": {
			status: v1beta1.GarageNodeStatus{NodeID: id, EverInLayout: new(true), TeardownSince: new(metav1.Now())},
		},
	}

	for name, c := range cases {
		l.userNode(name, func(spec *v1beta1.GarageNodeSpec) {
			if c.external {
				spec.NodeID = strings.ToUpper(id)
				spec.External = &v1beta1.ExternalNode{Address: "garage.example.com"}
				return
			}
			folder := v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Type: v1beta2.VolumeTypeEmptyDir}}
			spec.Storage = &v1beta1.NodeStorage{Metadata: folder, Data: &folder}
		})

		node := l.nodes()[name]
		if value := strings.Replace(c.givenUp, "uid", string(node.UID), 1); value != "" {
			node.Annotations = map[string]string{v1beta2.AnnotationAllowMissingData: value}
			l.Expect(l.Client.Update(t.Context(), &node)).To(gomega.Succeed())
		}
		node.Status = c.status
		node.Status.ObservedGeneration = 1
		l.Expect(l.Client.Status().Update(t.Context(), &node)).To(gomega.Succeed())
	}

	l.expectProtected("member")
	for name, c := range cases {
		err := l.deleteNode(name, client.DryRunAll)
		if apierrors.IsForbidden(err) != c.refused {
			t.Errorf("%s: apierrors.IsForbidden(err) = %t, want %t; err = %v", name, apierrors.IsForbidden(err), c.refused, err)
		}
		if err != nil && !c.refused {
			t.Errorf("%s: l.deleteNode() error = %v, want nil when !c.refused", name, err)
		}
	}

	everything := &v1beta1.GarageNode{}
	l.Expect(l.Client.DeleteAllOf(t.Context(), everything, client.InNamespace(l.Namespace))).
		To(gomega.Satisfy(apierrors.IsForbidden))

	l.DeleteNamespace()
	l.Eventually(func() error {
		return l.Client.DeleteAllOf(t.Context(), everything, client.InNamespace(l.Namespace))
	}).WithPolling(200 * time.Millisecond).Should(gomega.Succeed())
	l.Expect(l.nodes()).To(gomega.BeEmpty())
}

// The policy restricts which fields may change together with a scale-down.
func TestUpdatePolicy(t *testing.T) {
	t.Parallel()
	l := newFixture(t)
	cluster := l.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(5))
		cluster.Spec.Zone = "a"
	})

	is := func(change func(*v1beta2.GarageClusterStatus)) func() {
		return func() {
			l.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
			five := new(int32(5))
			cluster.Status = v1beta2.GarageClusterStatus{LayoutVersion: new(int64(1)), Health: &v1beta2.ClusterHealth{
				Status: "healthy", Healthy: new(true), Available: new(true), KnownNodes: five, ConnectedNodes: five,
				StorageNodes: five, StorageNodesOK: five,
				Partitions: five, PartitionsQuorum: five, PartitionsAllOK: five,
			}}
			cluster.Status.Conditions = []metav1.Condition{{
				Type: v1beta2.ConditionStorageRolloutReady, Status: metav1.ConditionTrue, Reason: "x",
				LastTransitionTime: metav1.Now(), ObservedGeneration: 1,
			}}
			change(&cluster.Status)
			l.Expect(l.Client.Status().Update(t.Context(), cluster)).To(gomega.Succeed())
		}
	}

	settled := is(func(*v1beta2.GarageClusterStatus) {})
	behind := is(func(status *v1beta2.GarageClusterStatus) { status.Conditions[0].ObservedGeneration = 0 })

	draining := is(func(status *v1beta2.GarageClusterStatus) {
		id := strings.Repeat("0a", 32)
		status.StorageDrain = v1beta2.StorageDrain{
			GarageNodeName: "garage-storage-5", GarageNodeID: id, LayoutVersion: 2, TargetHash: id,
			StartedAt: new(metav1.Now()), Step: "MovingMetadata",
			Role: v1beta2.DrainedRole{Zone: "a", Capacity: resource.NewQuantity(1024, resource.BinarySI)},
		}
	})

	failedScaleUp := is(func(status *v1beta2.GarageClusterStatus) {
		status.Conditions[0].Status = metav1.ConditionFalse
		status.ReadyMembership.Replicas = new(int32(4))
	})
	siteB := func(nodes int32) func() {
		return is(func(status *v1beta2.GarageClusterStatus) {
			status.RemoteClusters = []v1beta2.RemoteClusterStatus{{Name: "b", Zone: "b", Nodes: &nodes}}
		})
	}

	edit := func(replicas int32, others func(*v1beta2.GarageClusterSpec)) error {
		edited := cluster.DeepCopy()
		edited.Spec.Storage.Replicas = &replicas
		if others != nil {
			others(&edited.Spec)
		}
		return l.Client.Patch(t.Context(), edited, client.MergeFrom(cluster), client.DryRunAll)
	}

	zone := func(spec *v1beta2.GarageClusterSpec) { spec.Zone = "b" }
	unzoned := func(spec *v1beta2.GarageClusterSpec) { spec.Zone = "" }
	fsync := func(spec *v1beta2.GarageClusterSpec) { spec.Storage.DataFsync = new(true) }
	settled()
	l.awaitRefusal(func() error { return edit(4, zone) })

	for _, c := range []struct {
		is       func()
		name     string
		replicas int32
		others   func(*v1beta2.GarageClusterSpec)
		refused  string
	}{
		{is: settled, name: "fewer", replicas: 4},
		{is: settled, name: "as many", replicas: 5, others: zone},
		{is: settled, name: "more", replicas: 6, others: fsync},
		{
			is:       settled,
			name:     "fewer in another zone",
			replicas: 4,
			others:   zone,
			refused:  "spec.zone cannot change together with a scale-down",
		},
		{is: settled, name: "fewer in no zone", replicas: 4, others: unzoned, refused: "spec.zone cannot change"},
		{
			is:       settled,
			name:     "fewer with fsync",
			replicas: 4,
			others:   fsync,
			refused:  "spec.storage.dataFsync cannot change",
		},
		{
			is:       behind,
			name:     "fewer too soon",
			replicas: 4,
			refused:  "Wait until StorageRolloutReady is True for the current generation",
		},
		{is: siteB(1), name: "zone of another site", replicas: 5, others: zone, refused: "is the zone of another site"},
		{is: siteB(0), name: "unused zone", replicas: 5, others: zone},
		{is: behind, name: "more", replicas: 6, others: zone},
		{is: draining, name: "cancelled", replicas: 6},
		{is: draining, name: "cancelled, in another zone", replicas: 6, others: zone},
		{is: failedScaleUp, name: "reverted with its other changes", replicas: 4, others: zone},
	} {
		c.is()
		switch err := edit(c.replicas, c.others); {
		case c.refused == "" && err != nil,
			c.refused != "" && (!apierrors.IsForbidden(err) || !strings.Contains(err.Error(), c.refused)):
			t.Errorf("%s: %v, want %q", c.name, err, c.refused)
		}
	}
}
