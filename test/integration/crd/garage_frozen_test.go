//go:build integration

package crd

import (
	"fmt"
	"strings"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

const (
	drainFreezes         = "during a drain, a cluster cannot be suspended"
	recoveryFreezes      = "cannot be suspended during a metadata repair or the recovery from a loss"
	scaleDownNeedsHealth = "storage.replicas can decrease only when StorageRolloutReady is True, " +
		"status.health.healthy is true and replication.consistencyMode is consistent"
)

// at returns the status of a healthy, converged cluster with changes applied.
func at(changes fields) fields {
	return and(fields{
		"layoutVersion": int64(1), "conditions": rolledOut("True"), "health": health(clusterHealthy),
	}, changes)
}

func rolledOut(status string) []any {
	return []any{map[string]any{
		"type": "StorageRolloutReady", "status": status, "reason": "x", "message": "",
		"lastTransitionTime": "2030-01-01T00:00:00Z",
	}}
}

const (
	clusterHealthy   = true
	clusterUnhealthy = false
)

func health(healthy bool) map[string]any {
	result := map[string]any{"status": "healthy", "healthy": healthy, "available": true}
	for _, count := range []string{
		"knownNodes", "connectedNodes", "storageNodes", "storageNodesOk", "partitions", "partitionsQuorum", "partitionsAllOk",
	} {
		result[count] = int64(1)
	}
	return result
}

// drainingStatus returns a status in which the named node is draining.
func drainingStatus(node string) fields {
	id := strings.Repeat("0a", 32)
	return at(fields{"storageDrain": map[string]any{
		"garageNodeName": node, "garageNodeId": id, "targetHash": id, "layoutVersion": int64(2),
		"startedAt": "2030-01-01T00:00:00Z", "step": "MovingMetadata",
		"role": map[string]any{"zone": "a", "capacity": "1Gi"},
	}})
}

// losing returns a status in which the recovery from a lost node is at the step.
func losing(step string) fields {
	return at(fields{"lostNodes": []any{
		map[string]any{"nodeId": strings.Repeat("0a", 32), "garageNodeName": "x-storage-0", "step": step},
	}})
}

// reporting returns a status in which StorageRecoveryReady has the reason.
func reporting(reason string) fields {
	return at(fields{"conditions": []any{map[string]any{
		"type": "StorageRecoveryReady", "status": "False", "reason": reason, "message": "",
		"lastTransitionTime": "2030-01-01T00:00:00Z",
	}}})
}

// rollingStatus returns a status in which a Pod is being replaced.
func rollingStatus() fields {
	hash := strings.Repeat("0", 64)
	return at(fields{"storageRollout": map[string]any{
		"garageNodeName": "x-storage-0", "garageNodeUid": "u", "garageNodeId": strings.Repeat("0a", 32),
		"workloadUid": "w", "previousPodUid": "p",
		"desiredConfigHash": hash, "desiredPodSpecHash": hash,
	}})
}

// TestGarageFrozen checks the spec changes allowed in each state, starting from three nodes in zone a.
func TestGarageFrozen(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	e.RemovePolicies(t, ns) // these rules must also hold where Kubernetes serves no policies
	n := 0
	failing := at(fields{
		"conditions": rolledOut(
			"False",
		),
		"health":          health(clusterUnhealthy),
		"readyMembership": map[string]any{"replicas": int64(2)},
	})
	migrating := at(fields{"factorMigration": map[string]any{
		"phase": "Verifying", "fromFactor": int64(2), "toFactor": int64(3), "phaseStartedAt": "2030-01-01T00:00:00Z",
	}})

	for name, c := range map[string]struct {
		status, from, to fields
		wantErr          string
	}{
		"drain: repair a member": {
			status: drainingStatus("x-storage-3"),
			to: fields{
				"image": "x:v2.4.1", "storage.resources.limits.memory": "2Gi", "storage.data.size": "200Gi",
				"layoutManagement.drain.unverifiedPeersPolicy": "AssumeConsistent",
			},
			wantErr: "",
		},
		"drain: suspend": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"maintenance.suspended": true},
			wantErr: drainFreezes,
		},
		"drain: resume": {
			status:  drainingStatus("x-storage-3"),
			from:    fields{"maintenance.suspended": true},
			wantErr: "",
		},
		"recovery: suspend": {
			status:  losing("Resyncing"),
			to:      fields{"maintenance.suspended": true},
			wantErr: recoveryFreezes,
		},
		"recovery: resume": {status: losing("Resyncing"), from: fields{"maintenance.suspended": true}, wantErr: ""},
		"recovery: disable the budget": {
			status:  losing("Resyncing"),
			to:      fields{"storage.podDisruptionBudget.enabled": false},
			wantErr: "",
		},
		"after a recovery: suspend": {status: losing("Completed"), to: fields{"maintenance.suspended": true}, wantErr: ""},
		"repair: suspend": {
			status:  reporting("RepairingMetadata"),
			to:      fields{"maintenance.suspended": true},
			wantErr: recoveryFreezes,
		},
		"unrepaired damage: suspend": {
			status:  reporting("MetadataDamaged"),
			to:      fields{"maintenance.suspended": true},
			wantErr: "",
		},
		"drain: change consistency mode": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"replication.consistencyMode": "degraded"},
			wantErr: drainFreezes,
		},
		"drain: shorten the RPC timeout": {
			status:  drainingStatus("x-storage-3"),
			from:    fields{"network.rpcTimeout": "1h"},
			to:      fields{"network.rpcTimeout": "1m"},
			wantErr: drainFreezes,
		},
		"drain: set Garage's own RPC timeout": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"network.rpcTimeout": "5m"},
			wantErr: drainFreezes,
		},
		"drain: remove the RPC timeout": {
			status:  drainingStatus("x-storage-3"),
			from:    fields{"network.rpcTimeout": "1h"},
			wantErr: drainFreezes,
		},
		"drain: switch to Manual": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"layoutPolicy": "Manual"},
			wantErr: drainFreezes,
		},
		"drain: switch storage to Manual": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"storage.layoutPolicy": "Manual"},
			wantErr: drainFreezes,
		},
		"drain: cancel": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"storage.replicas": int64(4)},
			wantErr: "",
		},
		"drain: revert a larger scale-down": {
			status:  drainingStatus("x-storage-3"),
			to:      fields{"storage.replicas": int64(5)},
			wantErr: "",
		},
		"drain: revert the cancellation": {
			status:  and(drainingStatus("x-storage-2"), fields{"health": health(clusterUnhealthy)}),
			to:      fields{"storage.replicas": int64(2)},
			wantErr: "",
		},
		"rollout: revert an image together with layout settings": {
			status: rollingStatus(),
			from: fields{
				"image": "x:typo", "zone": "b", "defaultNodeTags": []any{"t"}, "storage.capacityReservePercent": int64(1),
				"replication.zoneRedundancyMode": "Maximum",
			},
			wantErr: "",
		},
		"rollout: scale up": {
			status:  rollingStatus(),
			to:      fields{"storage.replicas": int64(4)},
			wantErr: "",
		},
		"revert a failed scale-up": {status: failing, to: fields{"storage.replicas": int64(2)}, wantErr: ""},
		"scale down further than a revert": {
			status:  failing,
			to:      fields{"storage.replicas": int64(1)},
			wantErr: scaleDownNeedsHealth,
		},
		"migration: repair a member": {
			status:  migrating,
			to:      fields{"storage.resources.limits.memory": "2Gi", "storage.data.size": "200Gi"},
			wantErr: "",
		},
		"scale down when healthy": {status: at(nil), to: fields{"storage.replicas": int64(2)}, wantErr: ""},
		"scale down before first layout": {
			status:  fields{"phase": "Pending"},
			to:      fields{"storage.replicas": int64(2)},
			wantErr: "",
		},
		"scale down with pending rollout": {
			status:  at(fields{"conditions": rolledOut("False")}),
			to:      fields{"storage.replicas": int64(2)},
			wantErr: scaleDownNeedsHealth,
		},
		"scale down without conditions": {
			status:  at(fields{"conditions": nil}),
			to:      fields{"storage.replicas": int64(2)},
			wantErr: scaleDownNeedsHealth,
		},
		"scale down when unhealthy": {
			status:  at(fields{"health": health(clusterUnhealthy)}),
			to:      fields{"storage.replicas": int64(2)},
			wantErr: scaleDownNeedsHealth,
		},
		"scale down with unknown health": {
			status:  at(fields{"health": nil}),
			to:      fields{"storage.replicas": int64(2)},
			wantErr: scaleDownNeedsHealth,
		},
		"scale down in degraded mode": {
			status:  at(nil),
			from:    fields{"replication.consistencyMode": "degraded"},
			to:      fields{"replication.consistencyMode": "degraded", "storage.replicas": int64(2)},
			wantErr: scaleDownNeedsHealth,
		},
		"name the PVCs of a running cluster": {
			status:  at(nil),
			to:      fields{"storage.claimNames": map[string]any{"metadata": "m{ordinal}", "data": "d{ordinal}"}},
			wantErr: "storage.claimNames is immutable",
		},
		"scale up when unhealthy": {
			status:  at(fields{"health": health(clusterUnhealthy)}),
			to:      fields{"storage.replicas": int64(4)},
			wantErr: "",
		},
	} {
		n++
		object := garage(ns, fmt.Sprintf("f-%d", n), and(fields{"zone": "a", "storage.replicas": int64(3)}, c.from))
		t.Run(name, func(t *testing.T) {
			withStatus(t, e, object, c.status)
			next := garage(ns, object.GetName(), and(fields{"zone": "a", "storage.replicas": int64(3)}, c.to))
			next.SetResourceVersion(object.GetResourceVersion())
			expectValidation(t, e.Client.Update(t.Context(), next, client.DryRunAll), c.wantErr)
		})
	}

	t.Run("by the scale subresource", func(t *testing.T) {
		object := garage(ns, "x", fields{"storage.replicas": int64(3)})
		withStatus(t, e, object, failing)
		for replicas, wantErr := range map[int32]string{4: "", 2: "", 1: scaleDownNeedsHealth} {
			scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: replicas}}
			expectValidation(t, e.Client.SubResource("scale").Update(t.Context(), object.DeepCopy(),
				client.WithSubResourceBody(scale), client.DryRunAll), wantErr)
		}
	})
}

// withStatus creates object and sets its status.
func withStatus(t *testing.T, e *env.Env, object *unstructured.Unstructured, status fields) {
	t.Helper()
	if err := e.Client.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	result := map[string]any{"observedGeneration": int64(1)}
	for field, value := range status {
		if value != nil {
			result[field] = value
		}
	}
	object.Object["status"] = result
	if err := e.Client.Status().Update(t.Context(), object); err != nil {
		t.Fatal(err)
	}
}
