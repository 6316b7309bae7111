//go:build integration

package crd

import (
	"fmt"
	"strings"
	"testing"
)

const (
	oneSource         = "exactly one of existingClaim, size and type: EmptyDir must be set"
	pvcFieldsNeedSize = "storageClassName, selector, dataSourceRef, accessModes, labels and annotations apply only " +
		"to PVCs that the operator creates; remove them or set size"
	exchanged         = "the volume source is immutable, because its data would be lost"
	nodeDataOneOf     = "exactly one of data and dataPaths must be set"
	storageOrExternal = "exactly one of storage and external must be set"
	nodePaths         = "dataPaths can only be appended"
	capacityKnown     = "capacity is required for a writable path that uses existingClaim or EmptyDir"
)

var identity = strings.Repeat("0a", 32)

// external returns the changes that turn the minimal GarageNode into an external node.
func external(more fields) fields {
	return and(fields{
		"storage": nil, "nodeId": identity, "external": map[string]any{"address": "garage.example.com"},
	}, more)
}

// TestGarageNodeCreate checks a valid and an invalid value for each GarageNode rule. TestGaragePods covers the Pod
// settings.
func TestGarageNodeCreate(t *testing.T) {
	expectCreations(t, node, map[string]creation{
		"minimal spec": {},
		"no cluster":   {changes: fields{"clusterRef": nil}, wantErr: "spec.clusterRef: Required value"},
		"clusterRef without name": {
			changes: fields{"clusterRef": map[string]any{}},
			wantErr: "spec.clusterRef.name: Required value",
		},
		"no zone":      {changes: fields{"zone": nil}, wantErr: "spec.zone: Required value"},
		"a blank zone": {changes: fields{"zone": ""}, wantErr: "spec.zone"},
		"no capacity": {
			changes: fields{"capacity": nil},
			wantErr: "capacity is required for a storage node",
		},
		"gateway with capacity": {changes: fields{"gateway": true}, wantErr: "not allowed for a gateway"},
		"gateway with data": {
			changes: fields{"gateway": true, "capacity": nil},
			wantErr: "cannot have data volumes",
		},
		"external gateway":             {changes: external(fields{"gateway": true, "capacity": nil})},
		"capacity at minimum":          {changes: fields{"capacity": "1Ki"}},
		"capacity at minimum in bytes": {changes: fields{"capacity": "1024"}},
		"capacity below minimum":       {changes: fields{"capacity": "1023"}, wantErr: "capacity must be at least 1Ki"},
		"capacity 1k":                  {changes: fields{"capacity": "1k"}, wantErr: "capacity must be at least 1Ki"},
		"capacity as a number":         {changes: fields{"capacity": int64(4096)}},
		"small number": {
			changes: fields{"capacity": int64(1023)},
			wantErr: "capacity must be at least 1Ki",
		},
		"reserved tag":                 {changes: fields{"tags": []any{"tier:x"}}, wantErr: "a tier is storage or gateway"},
		"tag of a gateway":             {changes: fields{"tags": []any{"tier:gateway"}}},
		"tags":                         {changes: fields{"tags": []any{"ssd", "tier:storage"}}},
		"neither storage nor external": {changes: fields{"storage": nil}, wantErr: storageOrExternal},
		"both storage and external": {
			changes: fields{"nodeId": identity, "external": map[string]any{"address": "a"}},
			wantErr: storageOrExternal,
		},
		"external": {changes: external(nil)},
		"external without nodeId": {
			changes: external(fields{"nodeId": nil}),
			wantErr: "nodeId is required for an external node; " +
				"run 'garage node id -q' on that node and use the part before any @",
		},
		"external without address": {
			changes: external(fields{"external": map[string]any{}}),
			wantErr: "spec.external.address: Required value",
		},
		"external with maximum port": {changes: external(fields{"external.port": int64(65535)})},
		"external with zero port":    {changes: external(fields{"external.port": int64(0)}), wantErr: "spec.external.port"},
		"managed with nodeId":        {changes: fields{"nodeId": strings.ToUpper(identity)}},
		"non-hexadecimal nodeId":     {changes: fields{"nodeId": strings.Repeat("x", 64)}, wantErr: "spec.nodeId"},
		"short nodeId":               {changes: fields{"nodeId": identity[:63]}, wantErr: "spec.nodeId"},
		"no metadata": {
			changes: fields{"storage.metadata": nil},
			wantErr: "spec.storage.metadata: Required value",
		},
		"no data": {changes: fields{"storage.data": nil}, wantErr: nodeDataOneOf},
		"both data and dataPaths": {
			changes: fields{"storage.dataPaths": []any{nodeDisk("/data/a", "1Gi", nil)}},
			wantErr: nodeDataOneOf,
		},
		"volume without source": {changes: fields{"storage.data": map[string]any{}}, wantErr: oneSource},
		"volume with two sources": {
			changes: fields{"storage.data": map[string]any{"size": "1Gi", "existingClaim": "x"}},
			wantErr: oneSource,
		},
		"EmptyDir with size": {
			changes: fields{"storage.data": map[string]any{"size": "1Gi", "type": "EmptyDir"}},
			wantErr: oneSource,
		},
		"one PVC":              {changes: onOnePVC("meta", "metal")},
		"nested subPaths":      {changes: onOnePVC("data/meta", "data"), wantErr: "overlap on one PVC"},
		"absolute subPath":     {changes: onOnePVC("/meta", "data"), wantErr: "must be a path such as"},
		"subPath outside":      {changes: onOnePVC("../meta", "data"), wantErr: "must be a path such as"},
		"subPath of a new PVC": {changes: fields{"storage.data.subPath": "a"}, wantErr: "subPath requires existingClaim"},
		"one PVC without subPaths": {
			changes: fields{
				"storage.metadata": map[string]any{"existingClaim": "x"}, "storage.data": map[string]any{"existingClaim": "x"},
			},
			wantErr: "overlap on one PVC",
		},
		"existing PVC": {changes: fields{"storage.data": map[string]any{"existingClaim": "x"}}},
		"existing PVC with type": {
			changes: fields{"storage.data": map[string]any{"existingClaim": "x", "type": "PersistentVolumeClaim"}},
		},
		"existing PVC with StorageClass": {
			changes: fields{"storage.data": map[string]any{"existingClaim": "x", "storageClassName": "y"}},
			wantErr: pvcFieldsNeedSize,
		},
		"EmptyDir": {changes: fields{"storage.data": map[string]any{"type": "EmptyDir"}}},
		"EmptyDir with labels": {
			changes: fields{"storage.data": map[string]any{"type": "EmptyDir", "labels": map[string]any{"a": "b"}}},
			wantErr: pvcFieldsNeedSize,
		},
		"PVC with StorageClass": {changes: fields{"storage.data.storageClassName": "y"}},
		"data paths": {
			changes: nodeDisks(nodeDisk("/data/a", "1Gi", nil),
				nodeDisk("/data/b", "", fields{"existingClaim": "x", "capacity": "1Gi"})),
		},
		"existing PVC without capacity": {
			changes: nodeDisks(nodeDisk("/data/b", "", fields{"existingClaim": "x"})),
			wantErr: capacityKnown,
		},
		"one read-only path": {
			changes: nodeDisks(nodeDisk("/data/a", "1Gi", nil),
				nodeDisk("/data/b", "", fields{"existingClaim": "x", "readOnly": true})),
		},
		"all paths read-only": {
			changes: nodeDisks(nodeDisk("/data/a", "1Gi", fields{"readOnly": true})),
			wantErr: writable,
		},
		"path without volume source": {
			changes: nodeDisks(nodeDisk("/data/a", "", fields{"capacity": "1Gi"})),
			wantErr: oneSource,
		},
		"nested paths": {
			changes: nodeDisks(nodeDisk("/data/a", "1Gi", nil), nodeDisk("/data/a/b", "1Gi", nil)),
			wantErr: nested,
		},
		"reserved path": {changes: nodeDisks(nodeDisk("/data/metadata", "1Gi", nil)), wantErr: reservedPath},
		"a disk without a path": {
			changes: nodeDisks(nodeDisk("", "1Gi", nil)),
			wantErr: "spec.storage.dataPaths[0].path: Required value",
		},
		"maximum disks": {
			changes: nodeDisks(entries(32, func(i int) any { return nodeDisk(fmt.Sprintf("/d/%d", i), "1Gi", nil) })...),
		},
		"too many disks": {
			changes: nodeDisks(entries(33, func(i int) any { return nodeDisk(fmt.Sprintf("/d/%d", i), "1Gi", nil) })...),
			wantErr: "spec.storage.dataPaths: Too many: 33",
		},
		"storage overrides": {changes: fields{
			"storage.metadataFsync": false, "storage.dataFsync": true, "storage.metadataAutoSnapshotInterval": "1d 12h",
			"storage.metadataSnapshotsDir": "/data/metadata/copies",
		}},
		"snapshots, no unit": {
			changes: fields{"storage.metadataAutoSnapshotInterval": "600"},
			wantErr: "spec.storage.metadataAutoSnapshotInterval",
		},
		"snapshot directory with dot-dot": {
			changes: fields{"storage.metadataSnapshotsDir": "/data/metadata/../x"},
			wantErr: dots,
		},
		"relative snapshot directory": {
			changes: fields{"storage.metadataSnapshotsDir": "copies"},
			wantErr: "spec.storage.metadataSnapshotsDir",
		},
		"an address":                {changes: fields{"network.rpcPublicAddr": "[fd00::1]:3901"}},
		"an address without a port": {changes: fields{"network.rpcPublicAddr": "a"}, wantErr: "spec.network.rpcPublicAddr"},
		"no such pull policy": {
			changes: fields{"imagePullPolicy": "Sometimes"},
			wantErr: "spec.imagePullPolicy: Unsupported value",
		},
	})
}

// TestGarageNodeEdit checks which GarageNode updates are allowed.
func TestGarageNodeEdit(t *testing.T) {
	two := nodeDisks(nodeDisk("/data/a", "1Gi", nil),
		nodeDisk("/data/b", "", fields{"existingClaim": "x", "capacity": "1Gi"}))
	cases := map[string]edit{
		"another cluster":  {from: nil, to: fields{"clusterRef": named("other")}, wantErr: "clusterRef is immutable"},
		"another zone":     {from: nil, to: fields{"zone": "b"}, wantErr: ""},
		"another capacity": {from: nil, to: fields{"capacity": "1Gi"}, wantErr: ""},
		"other tags":       {from: nil, to: fields{"tags": []any{"x"}}, wantErr: ""},
		"add nodeId": {
			from:    nil,
			to:      fields{"nodeId": identity},
			wantErr: "nodeId cannot be added, changed or removed",
		},
		"change nodeId": {
			from:    fields{"nodeId": identity},
			to:      fields{"nodeId": strings.Repeat("0b", 32)},
			wantErr: "nodeId cannot be added, changed or removed",
		},
		"remove nodeId": {from: fields{"nodeId": identity}, wantErr: "nodeId cannot be added, changed or removed"},
		"managed to external": {
			from:    fields{"nodeId": identity},
			to:      external(nil),
			wantErr: "a node cannot switch between storage and external",
		},
		"change external address": {
			from:    external(nil),
			to:      external(fields{"external": map[string]any{"address": "b", "port": int64(1)}}),
			wantErr: "",
		},
		"larger data":      {from: nil, to: fields{"storage.data.size": "1Ti"}, wantErr: ""},
		"smaller data":     {from: nil, to: fields{"storage.data.size": "1Gi"}, wantErr: onlyGrows},
		"smaller metadata": {from: nil, to: fields{"storage.metadata.size": "1Mi"}, wantErr: onlyGrows},
		"change StorageClass": {
			from:    nil,
			to:      fields{"storage.data.storageClassName": "x"},
			wantErr: "",
		},
		"PVC to EmptyDir":  {from: nil, to: fields{"storage.data": map[string]any{"type": "EmptyDir"}}, wantErr: exchanged},
		"metadata subPath": {from: onOnePVC("a", "b"), to: onOnePVC("c", "b"), wantErr: "subPath is immutable"},
		"data subPath":     {from: onOnePVC("a", "b"), to: onOnePVC("a", "c"), wantErr: "subPath is immutable"},
		"drop subPath for dataPaths": {
			from:    fields{"storage.data": map[string]any{"existingClaim": "x", "subPath": "a"}},
			to:      nodeDisks(nodeDisk("/data/data", "", fields{"existingClaim": "x", "capacity": "1Gi"})),
			wantErr: "subPath is immutable",
		},
		"add subPath to a path": {
			from:    nodeDisks(nodeDisk("/data/a", "", fields{"existingClaim": "x", "capacity": "1Gi"})),
			to:      nodeDisks(nodeDisk("/data/a", "", fields{"existingClaim": "x", "capacity": "1Gi", "subPath": "a"})),
			wantErr: "subPath is immutable",
		},
		"change existing PVC": {
			from:    fields{"storage.data": map[string]any{"existingClaim": "x"}},
			to:      fields{"storage.data": map[string]any{"existingClaim": "y"}},
			wantErr: exchanged,
		},
		"data to dataPaths": {from: nil, to: two, wantErr: nodePaths},
		"add path to data": {
			from:    nil,
			to:      nodeDisks(nodeDisk("/data/data", "1Ti", nil), nodeDisk("/data/b", "1Gi", nil)),
			wantErr: "",
		},
		"dataPaths to data": {from: nodeDisks(nodeDisk("/data/data", "1Gi", nil)), wantErr: nodePaths},
		"data to another PVC": {
			from:    nil,
			to:      nodeDisks(nodeDisk("/data/data", "", fields{"existingClaim": "x", "capacity": "1Gi"})),
			wantErr: "must keep the volume source",
		},
		"reorder paths": {
			from:    nodeDisks(nodeDisk("/data/a", "1Gi", nil), nodeDisk("/data/b", "1Gi", nil)),
			to:      nodeDisks(nodeDisk("/data/b", "1Gi", nil), nodeDisk("/data/a", "1Gi", nil)),
			wantErr: nodePaths,
		},
		"add path": {
			from: two,
			to: nodeDisks(nodeDisk("/data/a", "1Gi", nil), nodeDisk("/data/b", "",
				fields{"existingClaim": "x", "capacity": "1Gi"}), nodeDisk("/data/c", "1Gi", nil)),
			wantErr: "",
		},
		"remove path": {from: two, to: nodeDisks(nodeDisk("/data/a", "1Gi", nil)), wantErr: nodePaths},
		"change path PVC": {
			from: two,
			to: nodeDisks(nodeDisk("/data/a", "1Gi", nil),
				nodeDisk("/data/b", "", fields{"existingClaim": "y", "capacity": "1Gi"})),
			wantErr: exchanged,
		},
		"change path StorageClass": {
			from: two,
			to: nodeDisks(nodeDisk("/data/a", "1Gi", fields{"storageClassName": "x"}),
				nodeDisk("/data/b", "", fields{"existingClaim": "x", "capacity": "1Gi"})),
			wantErr: "",
		},
		"raise path capacities": {
			from: two,
			to: nodeDisks(nodeDisk("/data/a", "2Gi", nil),
				nodeDisk("/data/b", "", fields{"existingClaim": "x", "capacity": "9Gi", "readOnly": true})),
			wantErr: "",
		},
		"storage settings": {
			from: fields{"storage.dataFsync": true, "storage.metadataSnapshotsDir": "/data/metadata/a"},
			to: fields{
				"storage.metadataFsync": true, "storage.metadataAutoSnapshotInterval": "6h",
				"storage.metadataSnapshotsDir": "/data/metadata/b",
			},
			wantErr: "",
		},
		"another image": {from: nil, to: fields{"image": "x:v2.4.1"}, wantErr: ""},
		"change Pod settings": {
			from:    nil,
			to:      fields{"podLabels": map[string]any{"a": "b"}, "priorityClassName": "high"},
			wantErr: "",
		},
		"suspended": {from: nil, to: fields{"maintenance.suspended": true}, wantErr: ""},
	}

	expectEdits(t, node, "n", cases, fields{"nodeId": strings.Repeat("0a", 32), "everInLayout": true})

	t.Run("before the node has started", func(t *testing.T) {
		delete(cases, "another cluster")
		delete(cases, "managed to external")
		expectEdits(t, node, "n", nowAccepted(cases), fields{})
	})
}

func onOnePVC(metadata, data string) fields {
	return fields{
		"storage.metadata": map[string]any{"existingClaim": "x", "subPath": metadata},
		"storage.data":     map[string]any{"existingClaim": "x", "subPath": data},
	}
}
