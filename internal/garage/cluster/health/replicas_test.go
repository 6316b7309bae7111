package health_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// Four nodes on three hosts, with a zone per host: object data survives the loss of any host, but buckets and keys need
// a majority of all roles.
func TestBucketsAndKeysNeedAMajorityOfAllRoles(t *testing.T) {
	snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}}
	view := observe.Process{Layout: adminapi.Layout{Version: 1}}
	add := func(name, host string, capacity adminapi.Capacity) {
		node := observe.Node{GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{Spec: corev1.PodSpec{NodeName: host}}}
		node.GarageNode.Name, node.GarageNode.Status.NodeID = name, name
		id := adminapi.NodeID(name)
		view.Layout.Roles = append(view.Layout.Roles,
			adminapi.NodeRole{ID: id, Role: adminapi.Role{Zone: host, Capacity: capacity}})
		view.Status.Nodes = append(view.Status.Nodes, adminapi.NodeStatus{ID: id, Up: true})
		view.ID = id
		snap.Nodes, snap.Processes = append(snap.Nodes, node), observe.Processes{name: fact.Known(view)}
	}
	survives := func(group redundancy.Group, host string) bool { return group.Remaining(host) >= group.Quorum }
	for name, host := range map[string]string{"a": "x", "b": "x", "c": "y", "d": "z"} {
		add(name, host, adminapi.Bytes(1<<30))
	}
	roles := health.Roles(snap)
	if !survives(health.Replicas(snap), "x") || survives(roles, "x") || !survives(roles, "y") {
		t.Errorf("with four storage nodes: %+v", roles)
	}
	add("gateway", "y", adminapi.Gateway())
	if roles := health.Roles(snap); !survives(roles, "x") || len(health.Replicas(snap).Members) != 4 {
		t.Errorf("with a gateway: %+v", roles)
	}
}
