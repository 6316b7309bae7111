package operate

import (
	"context"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
)

func TestDrainPromisesToKeepOnlyANodeThatStays(t *testing.T) {
	for name, tc := range map[string]struct {
		replicas        int32
		deleting, stays bool
	}{
		"in the spec": {replicas: 4, stays: true},
		"scaled down": {replicas: 3},
		"deleted":     {replicas: 4, deleting: true},
	} {
		cluster := &v1beta2.GarageCluster{}
		node := &v1beta1.GarageNode{}
		cluster.Name = "g"
		cluster.UID = "uid"
		cluster.Spec.Storage.Replicas = &tc.replicas
		node.Name = "g-storage-3"
		node.Spec.ClusterRef.Name = "g"
		node.Labels = map[string]string{v1beta2.LabelAutoNodeSlot: "3"}
		node.OwnerReferences = []metav1.OwnerReference{{UID: cluster.UID, Controller: new(true)}}
		if tc.deleting {
			node.DeletionTimestamp = new(metav1.Now())
		}

		request := drainRequest(t.Context(), nil, &status.Cluster{Object: cluster}, node)
		if strings.Contains(request.Effect, "nothing is deleted") != tc.stays {
			t.Errorf(`%s: request.Effect = %q, want it to contain "nothing is deleted": %t`, name, request.Effect, tc.stays)
		}
	}
}

// replayingAPI lists fixed nodes, and replays fixed changes to every watch.
type replayingAPI struct {
	client.WithWatch
	nodes       v1beta1.GarageNodeList
	changes     []watch.Event
	watchedFrom string
}

func (a *replayingAPI) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	a.nodes.DeepCopyInto(list.(*v1beta1.GarageNodeList))
	return nil
}

func (a *replayingAPI) Watch(
	_ context.Context, _ client.ObjectList, options ...client.ListOption,
) (watch.Interface, error) {
	a.watchedFrom = new(client.ListOptions).ApplyOptions(options).AsListOptions().ResourceVersion
	changes := make(chan watch.Event, len(a.changes))
	for _, change := range a.changes {
		changes <- change
	}
	close(changes)
	return watch.NewProxyWatcher(changes), nil
}

func drainingNode(uid types.UID) *v1beta1.GarageNode {
	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a", UID: uid, ResourceVersion: "1"}}
	return withAnnotation(node, v1beta2.AnnotationDrain)
}

func drainedNode(uid types.UID) *v1beta1.GarageNode {
	node := drainingNode(uid)
	node.Status.DrainProof.NodeID = "id"
	return node
}

func TestDeletedNodeIsDrainedOnlyIfItEndedWithAProof(t *testing.T) {
	node := drainingNode("own")
	started := watch.Event{Type: watch.Modified, Object: node}
	proved := watch.Event{Type: watch.Modified, Object: drainedNode("own")}
	deletedWithProof := watch.Event{Type: watch.Deleted, Object: drainedNode("own")}
	deletedWithoutProof := watch.Event{Type: watch.Deleted, Object: node}
	expired := watch.Event{Type: watch.Error, Object: &metav1.Status{Reason: metav1.StatusReasonExpired}}

	for name, tc := range map[string]struct {
		changes  []watch.Event
		wantDone bool
	}{
		"completed":              {changes: []watch.Event{started, proved, deletedWithProof}, wantDone: true},
		"deleted while draining": {changes: []watch.Event{started, deletedWithoutProof}},
		"proof withdrawn":        {changes: []watch.Event{proved, started, deletedWithoutProof}},
		"another node completed": {changes: []watch.Event{{Type: watch.Deleted, Object: drainedNode("other")}}},
		"watch ended early":      {changes: []watch.Event{proved}},
		"history expired":        {changes: []watch.Event{expired}},
	} {
		api := &replayingAPI{changes: tc.changes}
		request := drainRequest(t.Context(), api, &status.Cluster{Object: &v1beta2.GarageCluster{}}, node)

		for state, members := range map[string][]status.Member{
			"node gone":      nil,
			"node recreated": {{Name: "a", Object: &v1beta1.GarageNode{}}},
		} {
			done, err := request.Done(&status.Cluster{Members: members})
			if done != tc.wantDone {
				t.Errorf("%s, %s: done = %t, want %t", name, state, done, tc.wantDone)
			}
			if succeeded := err == nil; succeeded != tc.wantDone {
				t.Errorf("%s, %s: err = %v, want success: %t", name, state, err, tc.wantDone)
			}
		}
	}
}

func TestReplayStartsAtTheLastPollThatFoundTheNode(t *testing.T) {
	node := drainingNode("own")
	api := &replayingAPI{changes: []watch.Event{{Type: watch.Deleted, Object: drainedNode("own")}}}
	request := drainRequest(t.Context(), api, &status.Cluster{Object: &v1beta2.GarageCluster{}}, node)
	draining := &status.Cluster{Members: []status.Member{{Name: node.Name, Object: node}}}

	for _, nodes := range []v1beta1.GarageNodeList{
		{ListMeta: metav1.ListMeta{ResourceVersion: "2"}, Items: []v1beta1.GarageNode{*node}},
		{ListMeta: metav1.ListMeta{ResourceVersion: "3"}}, // deleted just after the status was read
	} {
		api.nodes = nodes
		if _, err := request.Done(draining); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := request.Done(&status.Cluster{}); err != nil {
		t.Fatal(err)
	}
	if api.watchedFrom != "2" {
		t.Errorf("api.watchedFrom = %q, want 2", api.watchedFrom)
	}
}
