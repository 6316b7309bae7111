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
	drainFreezes   = "the spec stays as it is while a node is being taken away: wait until status.storageDrain is gone, or call that off"
	rolloutFreezes = "stay as they are while a Pod is being replaced: wait until status.storageRollout is gone"
	fewerWhenWhole = "storage.replicas can go down when every node runs what the spec asks for, the store is healthy, and replication.consistencyMode is consistent"
)

// at is the status of a store with a layout, in which everything is as the spec asks for, and changed.
func at(changes fields) fields {
	return and(fields{
		"layoutVersion": int64(1), "conditions": rolledOut("True"), "health": health(true),
	}, changes)
}

func rolledOut(status string) []any {
	return []any{map[string]any{
		"type": "StorageRolloutReady", "status": status, "reason": "x", "message": "", "lastTransitionTime": "2030-01-01T00:00:00Z",
	}}
}

func health(whole bool) map[string]any {
	said := map[string]any{"status": "healthy", "healthy": whole, "available": true}
	for _, count := range []string{"knownNodes", "connectedNodes", "storageNodes", "storageNodesOk", "partitions", "partitionsQuorum", "partitionsAllOk"} {
		said[count] = int64(1)
	}
	return said
}

// drains is the status in which the node of that name is being taken away.
func drains(node string) fields {
	id := strings.Repeat("0a", 32)
	return at(fields{"storageDrain": map[string]any{
		"garageNodeName": node, "garageNodeId": id, "targetHash": id, "layoutVersion": int64(2), "startedAt": "2030-01-01T00:00:00Z", "step": "MovingMetadata",
		"role": map[string]any{"zone": "a", "capacity": "1Gi"},
	}})
}

// rolls is the status in which a Pod is being replaced.
func rolls() fields {
	hash := strings.Repeat("0", 64)
	return at(fields{"storageRollout": map[string]any{
		"garageNodeName": "x-storage-0", "garageNodeUid": "u", "garageNodeId": strings.Repeat("0a", 32), "workloadUid": "w", "previousPodUid": "p",
		"desiredConfigHash": hash, "desiredPodSpecHash": hash,
	}})
}

// TestGarageFrozen holds what may become of a spec as the status is. Each edit is of a GarageCluster with three nodes in zone a.
func TestGarageFrozen(t *testing.T) {
	e := env.Start(t)
	ns := e.Namespace(t)
	n := 0
	for name, c := range map[string]struct {
		status, from, to fields
		refused          string
	}{
		"another image in a drain":            {drains("x-storage-3"), nil, fields{"image": "x:v2.4.1"}, drainFreezes},
		"another toleration in a drain":       {drains("x-storage-3"), nil, fields{"storage.tolerations": []any{map[string]any{"key": "a", "operator": "Exists"}}}, drainFreezes},
		"a pause in a drain":                  {drains("x-storage-3"), nil, fields{"maintenance.suspended": true}, drainFreezes},
		"the same in a drain":                 {drains("x-storage-3"), nil, nil, ""},
		"a drain is called off":               {drains("x-storage-3"), nil, fields{"storage.replicas": int64(4)}, ""},
		"by too many":                         {drains("x-storage-3"), nil, fields{"storage.replicas": int64(5)}, drainFreezes},
		"fewer in a drain":                    {drains("x-storage-3"), nil, fields{"storage.replicas": int64(2)}, drainFreezes},
		"fewer in a drain of one that stays":  {drains("x-storage-1"), nil, fields{"storage.replicas": int64(2)}, drainFreezes},
		"more in a drain of a user's node":    {drains("mine"), nil, fields{"storage.replicas": int64(4)}, drainFreezes},
		"it is called off in a step":          {and(drains("x-storage-3"), rolls()), nil, fields{"storage.replicas": int64(4)}, ""},
		"another image in both":               {and(drains("x-storage-3"), rolls()), nil, fields{"image": "x:v2.4.1"}, drainFreezes},
		"another image in a rollout":          {rolls(), nil, fields{"image": "x:v2.4.1"}, ""},
		"larger disks in a rollout":           {rolls(), nil, fields{"storage.data.size": "200Gi"}, ""},
		"a pause in a rollout":                {rolls(), nil, fields{"maintenance.suspended": true}, ""},
		"another mode in a rollout":           {rolls(), nil, fields{"replication.consistencyMode": "degraded"}, ""},
		"more nodes in a rollout":             {rolls(), nil, fields{"storage.replicas": int64(4)}, rolloutFreezes},
		"fewer nodes in a rollout":            {rolls(), nil, fields{"storage.replicas": int64(2)}, rolloutFreezes},
		"a zone in a rollout":                 {rolls(), nil, fields{"zone": "b"}, rolloutFreezes},
		"no zone in a rollout":                {rolls(), nil, fields{"zone": nil}, rolloutFreezes},
		"tags in a rollout":                   {rolls(), nil, fields{"defaultNodeTags": []any{"t"}}, rolloutFreezes},
		"a reserve in a rollout":              {rolls(), nil, fields{"storage.capacityReservePercent": int64(1)}, rolloutFreezes},
		"redundancy in a rollout":             {rolls(), nil, fields{"replication.zoneRedundancyMode": "Maximum"}, rolloutFreezes},
		"zones of redundancy in a rollout":    {rolls(), fields{"replication.zoneRedundancyMode": "AtLeast", "replication.zoneRedundancyMinZones": int64(1)}, fields{"replication.zoneRedundancyMode": "AtLeast", "replication.zoneRedundancyMinZones": int64(2)}, rolloutFreezes},
		"nodes to users in a rollout":         {rolls(), nil, fields{"layoutPolicy": "Manual"}, rolloutFreezes},
		"this group's to users in a rollout":  {rolls(), nil, fields{"storage.layoutPolicy": "Manual"}, rolloutFreezes},
		"fewer when all is well":              {at(nil), nil, fields{"storage.replicas": int64(2)}, ""},
		"fewer before a layout":               {fields{"phase": "Pending"}, nil, fields{"storage.replicas": int64(2)}, ""},
		"fewer before the last rollout":       {at(fields{"conditions": rolledOut("False")}), nil, fields{"storage.replicas": int64(2)}, fewerWhenWhole},
		"fewer without a word of a rollout":   {at(fields{"conditions": nil}), nil, fields{"storage.replicas": int64(2)}, fewerWhenWhole},
		"fewer when somebody is down":         {at(fields{"health": health(false)}), nil, fields{"storage.replicas": int64(2)}, fewerWhenWhole},
		"fewer when health is not known":      {at(fields{"health": nil}), nil, fields{"storage.replicas": int64(2)}, fewerWhenWhole},
		"fewer in another mode":               {at(nil), fields{"replication.consistencyMode": "degraded"}, fields{"replication.consistencyMode": "degraded", "storage.replicas": int64(2)}, fewerWhenWhole},
		"more, and nothing else, at any time": {at(fields{"health": health(false)}), nil, fields{"storage.replicas": int64(4)}, ""},
	} {
		n++
		object := garage(ns, fmt.Sprintf("f-%d", n), and(fields{"zone": "a", "storage.replicas": int64(3)}, c.from))
		t.Run(name, func(t *testing.T) {
			withStatus(t, e, object, c.status)
			next := garage(ns, object.GetName(), and(fields{"zone": "a", "storage.replicas": int64(3)}, c.to))
			next.SetResourceVersion(object.GetResourceVersion())
			judge(t, e.Client.Update(t.Context(), next, client.DryRunAll), c.refused)
		})
	}
	t.Run("by the scale subresource", func(t *testing.T) {
		object := garage(ns, "x", fields{"storage.replicas": int64(3)})
		withStatus(t, e, object, drains("x-storage-3"))
		for replicas, refused := range map[int32]string{4: "", 5: drainFreezes, 2: drainFreezes} {
			scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: replicas}}
			judge(t, e.Client.SubResource("scale").Update(t.Context(), object.DeepCopy(), client.WithSubResourceBody(scale), client.DryRunAll), refused)
		}
	})
}

// withStatus makes an object with a status.
func withStatus(t *testing.T, e *env.Env, object *unstructured.Unstructured, status fields) {
	t.Helper()
	if err := e.Client.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	said := map[string]any{"observedGeneration": int64(1)}
	for field, value := range status {
		if value != nil {
			said[field] = value
		}
	}
	object.Object["status"] = said
	if err := e.Client.Status().Update(t.Context(), object); err != nil {
		t.Fatal(err)
	}
}
