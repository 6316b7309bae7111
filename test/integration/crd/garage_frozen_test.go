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
	drainFreezes   = "spec cannot change during a drain"
	rolloutFreezes = "storage.replicas, storage.capacityReservePercent, zone, defaultNodeTags, zone " +
		"redundancy and layoutPolicy cannot change while a Pod is being replaced"
	scaleDownNeedsHealth = "storage.replicas can decrease only when StorageRolloutReady is True, " +
		"status.health.healthy is true and replication.consistencyMode is consistent"
)

// at returns the status of a healthy, converged cluster with changes applied.
func at(changes fields) fields {
	return and(fields{
		"layoutVersion": int64(1), "conditions": rolledOut("True"), "health": health(true),
	}, changes)
}

func rolledOut(status string) []any {
	return []any{map[string]any{
		"type": "StorageRolloutReady", "status": status, "reason": "x", "message": "",
		"lastTransitionTime": "2030-01-01T00:00:00Z",
	}}
}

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
	n := 0
	for name, c := range map[string]struct {
		status, from, to fields
		wantErr          string
	}{
		"drain: change image": {drainingStatus("x-storage-3"), nil, fields{"image": "x:v2.4.1"}, drainFreezes},
		"drain: add toleration": {
			drainingStatus("x-storage-3"), nil,
			fields{"storage.tolerations": []any{map[string]any{"key": "a", "operator": "Exists"}}}, drainFreezes,
		},
		"drain: suspend":   {drainingStatus("x-storage-3"), nil, fields{"maintenance.suspended": true}, drainFreezes},
		"drain: no change": {drainingStatus("x-storage-3"), nil, nil, ""},
		"drain: cancel":    {drainingStatus("x-storage-3"), nil, fields{"storage.replicas": int64(4)}, ""},
		"drain: scale past the drained node": {
			drainingStatus("x-storage-3"), nil, fields{"storage.replicas": int64(5)}, drainFreezes,
		},
		"drain: scale down": {drainingStatus("x-storage-3"), nil, fields{"storage.replicas": int64(2)}, drainFreezes},
		"drain of lower ordinal: scale down": {
			drainingStatus("x-storage-1"), nil, fields{"storage.replicas": int64(2)}, drainFreezes,
		},
		"drain of user node: scale up": {drainingStatus("mine"), nil, fields{"storage.replicas": int64(4)}, drainFreezes},
		"drain and rollout: cancel": {
			and(drainingStatus("x-storage-3"), rollingStatus()), nil, fields{"storage.replicas": int64(4)}, "",
		},
		"drain and rollout: change image": {
			and(drainingStatus("x-storage-3"), rollingStatus()), nil, fields{"image": "x:v2.4.1"}, drainFreezes,
		},
		"rollout: change image":            {rollingStatus(), nil, fields{"image": "x:v2.4.1"}, ""},
		"rollout: expand volumes":          {rollingStatus(), nil, fields{"storage.data.size": "200Gi"}, ""},
		"rollout: suspend":                 {rollingStatus(), nil, fields{"maintenance.suspended": true}, ""},
		"rollout: change consistency mode": {rollingStatus(), nil, fields{"replication.consistencyMode": "degraded"}, ""},
		"rollout: scale up":                {rollingStatus(), nil, fields{"storage.replicas": int64(4)}, rolloutFreezes},
		"rollout: scale down":              {rollingStatus(), nil, fields{"storage.replicas": int64(2)}, rolloutFreezes},
		"rollout: change zone":             {rollingStatus(), nil, fields{"zone": "b"}, rolloutFreezes},
		"rollout: remove zone":             {rollingStatus(), nil, fields{"zone": nil}, rolloutFreezes},
		"rollout: add tags":                {rollingStatus(), nil, fields{"defaultNodeTags": []any{"t"}}, rolloutFreezes},
		"rollout: reserve capacity": {
			rollingStatus(), nil, fields{"storage.capacityReservePercent": int64(1)}, rolloutFreezes,
		},
		"rollout: change zone redundancy": {
			rollingStatus(), nil, fields{"replication.zoneRedundancyMode": "Maximum"}, rolloutFreezes,
		},
		"rollout: change minimum zones": {
			rollingStatus(), fields{
				"replication.zoneRedundancyMode": "AtLeast", "replication.zoneRedundancyMinZones": int64(1),
			}, fields{"replication.zoneRedundancyMode": "AtLeast", "replication.zoneRedundancyMinZones": int64(2)},
			rolloutFreezes,
		},
		"rollout: switch to Manual": {rollingStatus(), nil, fields{"layoutPolicy": "Manual"}, rolloutFreezes},
		"rollout: switch storage to Manual": {
			rollingStatus(), nil, fields{"storage.layoutPolicy": "Manual"}, rolloutFreezes,
		},
		"scale down when healthy":        {at(nil), nil, fields{"storage.replicas": int64(2)}, ""},
		"scale down before first layout": {fields{"phase": "Pending"}, nil, fields{"storage.replicas": int64(2)}, ""},
		"scale down with pending rollout": {
			at(fields{"conditions": rolledOut("False")}), nil, fields{"storage.replicas": int64(2)}, scaleDownNeedsHealth,
		},
		"scale down without conditions": {
			at(fields{"conditions": nil}), nil, fields{"storage.replicas": int64(2)}, scaleDownNeedsHealth,
		},
		"scale down when unhealthy": {
			at(fields{"health": health(false)}), nil, fields{"storage.replicas": int64(2)}, scaleDownNeedsHealth,
		},
		"scale down with unknown health": {
			at(fields{"health": nil}), nil, fields{"storage.replicas": int64(2)}, scaleDownNeedsHealth,
		},
		"scale down in degraded mode": {
			at(nil), fields{"replication.consistencyMode": "degraded"},
			fields{"replication.consistencyMode": "degraded", "storage.replicas": int64(2)}, scaleDownNeedsHealth,
		},
		"scale up when unhealthy": {at(fields{"health": health(false)}), nil, fields{"storage.replicas": int64(4)}, ""},
	} {
		n++
		object := garage(ns, fmt.Sprintf("f-%d", n), and(fields{"zone": "a", "storage.replicas": int64(3)}, c.from))
		t.Run(name, func(t *testing.T) {
			withStatus(t, e, object, c.status)
			next := garage(ns, object.GetName(), and(fields{"zone": "a", "storage.replicas": int64(3)}, c.to))
			next.SetResourceVersion(object.GetResourceVersion())
			checkValidation(t, e.Client.Update(t.Context(), next, client.DryRunAll), c.wantErr)
		})
	}
	t.Run("by the scale subresource", func(t *testing.T) {
		object := garage(ns, "x", fields{"storage.replicas": int64(3)})
		withStatus(t, e, object, drainingStatus("x-storage-3"))
		for replicas, wantErr := range map[int32]string{4: "", 5: drainFreezes, 2: drainFreezes} {
			scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: replicas}}
			checkValidation(t, e.Client.SubResource("scale").Update(t.Context(), object.DeepCopy(),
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
