package blocksync

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestOneReplicaStays(t *testing.T) {
	for name, c := range map[string]struct {
		factor  int32
		since   []int64 // the version in which each node joined
		version uint64
		stays   bool
	}{
		"one joined":               {factor: 3, since: []int64{1, 1, 1, 2}, version: 2, stays: true},
		"factor minus one joined":  {factor: 3, since: []int64{1, 1, 1, 2, 2}, version: 2, stays: true},
		"factor joined":            {factor: 3, since: []int64{1, 1, 1, 2, 2, 2}, version: 2, stays: false},
		"joined over two versions": {factor: 2, since: []int64{1, 1, 2, 2, 3}, version: 3, stays: false},
		"five versions ago":        {factor: 3, since: []int64{1, 1, 1, 2, 2, 2}, version: 7, stays: true},
		"four versions ago":        {factor: 3, since: []int64{1, 1, 1, 2, 2, 2}, version: 6, stays: false},
		"none joined":              {factor: 2, since: []int64{1, 1, 0}, version: 3, stays: true},
		"factor 1":                 {factor: 1, since: []int64{1, 1}, version: 3, stays: false},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Spec.Replication.Factor = c.factor

		var nodes observe.Nodes
		for _, since := range c.since {
			nodes = append(nodes, observe.Node{
				GarageNode: &v1beta1.GarageNode{
					ObjectMeta: metav1.ObjectMeta{Name: "n"}, Status: v1beta1.GarageNodeStatus{RoleVersion: since},
				},
			})
		}

		if got := oneReplicaStays(observe.Snapshot{Cluster: cluster, Nodes: nodes}, c.version); got != c.stays {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestChangesAtOtherSitesDelayTheNextChange(t *testing.T) {
	for name, c := range map[string]struct {
		factor int32
		sizes  []uint64 // the storage nodes in each layout version, from version 0
		waits  bool
	}{
		"no storage change":        {factor: 3, sizes: []uint64{0, 3, 3}, waits: false},
		"factor minus one joined":  {factor: 3, sizes: []uint64{0, 3, 5}, waits: false},
		"one joined at each site":  {factor: 3, sizes: []uint64{0, 3, 4, 5, 6}, waits: true},
		"a site is retiring":       {factor: 2, sizes: []uint64{0, 4, 2}, waits: true},
		"one node remains":         {factor: 1, sizes: []uint64{0, 2, 1}, waits: true},
		"joined four versions ago": {factor: 2, sizes: []uint64{0, 2, 4, 4, 4, 4, 4}, waits: true},
		"joined five versions ago": {factor: 2, sizes: []uint64{0, 2, 4, 4, 4, 4, 4, 4}, waits: false},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Spec.Replication.Factor = c.factor
		cluster.Spec.RemoteClusters = []v1beta2.RemoteCluster{{Zone: "west"}}
		var view observe.Process
		for version, size := range c.sizes {
			view.Layout.Version = uint64(version)
			view.History.Versions = slices.Insert(view.History.Versions, 0,
				adminapi.LayoutVersion{Version: uint64(version), StorageNodes: size})
		}

		// This node does not respond, so the change waits if the node is checked at all.
		view.Layout.Roles = []adminapi.NodeRole{{ID: "0123456789abcdef", Role: adminapi.Role{Capacity: adminapi.Bytes(1)}}}
		snap := observe.Snapshot{
			Cluster:   cluster,
			Nodes:     observe.Nodes{{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "new"}}}},
			Processes: observe.Processes{"new": fact.Known(view)},
		}
		why := Check(t.Context(), step.Env{Clock: clock.RealClock{}}, snap, &Memory{},
			layout.Plan{Version: view.Layout.Version, SingleVersion: true})

		if why.Blocks() != c.waits {
			t.Errorf("%s: why.Blocks() = %t, want %t; why.Cause = %q", name, why.Blocks(), c.waits, why.Cause)
		}
	}
}
