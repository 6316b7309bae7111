package health_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

var ready = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}

// Four nodes on three hosts, with a zone per host: object data survives the loss of any host, but buckets and keys need
// a majority of all roles.
func TestBucketsAndKeysNeedAMajorityOfAllRoles(t *testing.T) {
	snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Processes: observe.Processes{}}
	view := observe.Process{Layout: adminapi.Layout{Version: 1}}
	add := func(name, host string, capacity adminapi.Capacity) {
		node := observe.Node{GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{Spec: corev1.PodSpec{NodeName: host}}}
		node.Pod.Status.Conditions = ready
		node.GarageNode.Name = name
		node.GarageNode.Status.NodeID = name
		id := adminapi.NodeID(name)
		view.Layout.Roles = append(view.Layout.Roles,
			adminapi.NodeRole{ID: id, Role: adminapi.Role{Zone: host, Capacity: capacity}})
		view.Status.Nodes = append(view.Status.Nodes, adminapi.NodeStatus{ID: id, Up: true})
		snap.Nodes = append(snap.Nodes, node)
		for _, role := range view.Layout.Roles {
			view.ID = role.ID
			snap.Processes[string(role.ID)] = fact.Known(view)
		}
	}

	survives := func(group redundancy.Group, host string) bool { return group.Remaining(host) >= group.Quorum }
	for name, host := range map[string]string{"a": "x", "b": "x", "c": "y", "d": "z"} {
		add(name, host, adminapi.Bytes(1<<30))
	}

	roles := health.Roles(snap)
	if !survives(health.Replicas(snap), "x") {
		t.Error(`with four storage nodes: survives(health.Replicas(snap), "x") = false, want true`)
	}
	if survives(roles, "x") {
		t.Errorf(`with four storage nodes: survives(roles, "x") = true, want false; roles = %+v`, roles)
	}
	if !survives(roles, "y") {
		t.Errorf(`with four storage nodes: survives(roles, "y") = false, want true; roles = %+v`, roles)
	}

	add("gateway", "y", adminapi.Gateway())
	if roles := health.Roles(snap); !survives(roles, "x") || len(health.Replicas(snap).Members) != 4 {
		t.Errorf("with a gateway: %+v", roles)
	}
}

func TestOnlyTheFailedGatewayIsDown(t *testing.T) {
	ids := []adminapi.NodeID{"gateway", "storage-0", "storage-1", "storage-2"}
	cut := func(snap observe.Snapshot) {
		for name, response := range snap.Processes {
			view, _ := response.Get()
			for i, peer := range view.Status.Nodes {
				view.Status.Nodes[i].Up = (name == "gateway") == (peer.ID == "gateway")
			}
		}
	}

	for name, fail := range map[string]func(observe.Snapshot){
		"not ready, but still seen as up": func(s observe.Snapshot) { s.Nodes[0].Pod.Status.Conditions = nil },
		"silent, but still seen as up":    func(s observe.Snapshot) { delete(s.Processes, "gateway") },
		"isolated":                        cut,
	} {
		snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Processes: observe.Processes{}}
		for _, id := range ids {
			node := observe.Node{GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{}}
			node.GarageNode.Name = string(id)
			node.GarageNode.Status.NodeID = string(id)
			node.Pod.Status.Conditions = ready
			view := observe.Process{ID: id, Layout: adminapi.Layout{Version: 1}}
			for _, peer := range ids {
				view.Layout.Roles = append(view.Layout.Roles, adminapi.NodeRole{ID: peer})
				view.Status.Nodes = append(view.Status.Nodes, adminapi.NodeStatus{ID: peer, Up: true})
			}
			snap.Nodes = append(snap.Nodes, node)
			snap.Processes[string(id)] = fact.Known(view)
		}

		fail(snap)
		if down := health.Roles(snap).Down(); !slices.Equal(down, []string{"gateway"}) {
			t.Errorf("%s: %v are down", name, down)
		}
	}
}
