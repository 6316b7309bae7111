package metadatarepair

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestOldFactorCountsUntilTheTablesHaveSynced(t *testing.T) {
	for want, resumed := range map[int]*metav1.Time{1: nil, 3: {}} {
		var s subject
		cluster := &v1beta2.GarageCluster{}
		cluster.Status.FactorMigration = v1beta2.FactorMigration{FromFactor: 1, StartedAt: &metav1.Time{}, ResumedAt: resumed}
		s.Factor = 3

		s.addPeers(observe.Snapshot{Cluster: cluster})
		if s.Factor != want {
			t.Errorf("got factor %d, want %d", s.Factor, want)
		}
	}
}

func TestRestoreEndsOnlyWhenKeysCanBeChecked(t *testing.T) {
	alone := observe.Process{Layout: adminapi.Layout{Roles: make([]adminapi.NodeRole, 3)}}
	snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Processes: observe.Processes{"": fact.Known(alone)}}
	for snapshot, want := range map[string]bool{"": true, "2026-01-01T00:00:00Z": false} {
		node := observe.Node{Pod: &corev1.Pod{}, GarageNode: &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{
			Repair:      v1beta1.MetadataRepair{Step: v1beta1.RepairCatchingUp, Snapshot: snapshot},
			Replication: v1beta1.NodeReplication{State: v1beta1.ReplicationResyncing, Process: alone.Incarnation()},
		}}}
		if got := examine(snap, node, time.Time{}).CaughtUp; got != want {
			t.Errorf("snapshot %q: caught up is %t", snapshot, got)
		}
	}
}
