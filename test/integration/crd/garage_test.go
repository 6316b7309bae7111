//go:build integration

package crd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

const (
	volumesNeeded = "storage.metadata and storage.data are required when storage.replicas is above 0 and the " +
		"layout policy is Auto"
	sizeOrPaths         = "exactly one of size and paths must be set"
	pvcFieldsOnEmptyDir = "storageClassName, selector, dataSourceRef, accessModes, labels and annotations cannot be set " +
		"with type: EmptyDir"
	pvcFieldsWithPaths = "when paths is set, type, storageClassName, selector, dataSourceRef, accessModes, labels and " +
		"annotations belong in paths[].volume"
	claimSize    = "size is required for a PVC"
	writable     = "at least one path must not be readOnly"
	nested       = "paths must not be nested inside each other"
	reservedPath = "path must not overlap /data/metadata, /etc/garage or /secrets; use a path such as /data/hdd1"
	dots         = "path must not contain . or .. segments"
	reservedEnv  = "GARAGE_CONFIG_FILE, GARAGE_RPC_SECRET, GARAGE_ADMIN_TOKEN, GARAGE_METRICS_TOKEN and " +
		"their _FILE variants are reserved"
	reservedPrefix = "each source needs a prefix, such as EXTRA_, that cannot produce a reserved GARAGE_ variable"
	reservedLabels = "the labels garage.rajsingh.info/* and app.kubernetes.io/{name,instance,component," +
		"managed-by} are reserved for the operator"
	reservedTags       = "the only valid tag with the prefix tier: is tier:storage"
	portsTaken         = "listener ports must be distinct"
	zonesNeeded        = "zoneRedundancyMinZones and zoneRedundancyMode: AtLeast must be set together"
	zonesTooMany       = "zoneRedundancyMinZones must not exceed the replication factor"
	onlyGrows          = "size cannot decrease, because PVCs cannot shrink"
	zeroReplicas       = "storage.replicas cannot decrease to 0, because the last node cannot be drained"
	pathsImmutable     = "storage.data.paths can only be appended once nodes have started"
	dataImmutable      = "storage.data cannot be removed or change type once nodes have started"
	manualIrreversible = "layoutPolicy cannot change from Manual to Auto, because the GarageNodes are now user-managed"
)

// TestGarageCreate checks a valid and an invalid value for each GarageCluster rule.
func TestGarageCreate(t *testing.T) {
	start(t)
	cases := map[string]creation{
		"minimal spec": {},
		"no storage": {
			changes: fields{"storage": nil},
			wantErr: "exactly one of storage and connectTo must be set",
		},
		"no volumes":              {changes: fields{"storage": map[string]any{}}, wantErr: volumesNeeded},
		"no data":                 {changes: fields{"storage.data": nil}, wantErr: volumesNeeded},
		"no metadata":             {changes: fields{"storage.metadata": nil}, wantErr: volumesNeeded},
		"no volumes and no nodes": {changes: fields{"storage": map[string]any{"replicas": int64(0)}}},
		"no volumes with the default group Manual": {
			changes: fields{"storage": map[string]any{"defaultGroupLayoutPolicy": "Manual"}},
		},
		"both names of the storage policy disagree": {
			changes: fields{"storage.layoutPolicy": "Auto", "storage.defaultGroupLayoutPolicy": "Manual"},
			wantErr: "must agree",
		},
		"a role and user namespaces": {changes: fields{"role": "Storage", "hostUsers": false}},
		"a role that the spec lacks": {changes: fields{"role": "Unified"}, wantErr: "role must be Storage for storage"},

		"no volumes with Manual":         {changes: fields{"storage": map[string]any{}, "layoutPolicy": "Manual"}},
		"no volumes with storage Manual": {changes: fields{"storage": map[string]any{"layoutPolicy": "Manual"}}},
		"no volumes with storage Auto": {
			changes: fields{"storage": map[string]any{"layoutPolicy": "Auto"}, "layoutPolicy": "Manual"},
			wantErr: volumesNeeded,
		},
		"unknown layout policy": {
			changes: fields{"layoutPolicy": "Never"},
			wantErr: "spec.layoutPolicy: Unsupported value",
		},
		"deletion policy Destroy": {changes: fields{"deletionPolicy": "Destroy"}},
		"deletion policy Drain": {
			changes: fields{"deletionPolicy": "Drain"},
			wantErr: "deletionPolicy Drain requires remoteClusters",
		},
		"neither size nor paths": {changes: fields{"storage.data": map[string]any{}}, wantErr: sizeOrPaths},
		"both size and paths": {
			changes: and(disks(disk("/data/a", "1Gi", nil)), fields{"storage.data.size": "1Gi"}),
			wantErr: sizeOrPaths,
		},
		"EmptyDir data": {changes: fields{"storage.data.type": "EmptyDir"}},
		"EmptyDir with StorageClass": {
			changes: fields{"storage.data.type": "EmptyDir", "storage.data.storageClassName": "x"},
			wantErr: pvcFieldsOnEmptyDir,
		},
		"EmptyDir metadata": {changes: fields{"storage.metadata": map[string]any{"type": "EmptyDir"}}},
		"EmptyDir with labels": {
			changes: fields{"storage.metadata": map[string]any{"type": "EmptyDir", "labels": map[string]any{"a": "b"}}},
			wantErr: pvcFieldsOnEmptyDir,
		},
		"metadata without a size": {
			changes: fields{"storage.metadata": map[string]any{"storageClassName": "x"}},
			wantErr: claimSize,
		},
		// pruned without strict validation
		"metadata paths are pruned": {changes: fields{"storage.metadata.paths": []any{}}},
		"paths with top-level StorageClass": {
			changes: and(disks(disk("/data/a", "1Gi", nil)), fields{"storage.data.storageClassName": "x"}),
			wantErr: pvcFieldsWithPaths,
		},
		"paths": {
			changes: disks(disk("/data/a", "1Gi", nil), disk("/mnt/b", "1Gi", fields{"readOnly": true, "capacity": "1.5Ti"})),
		},
		"paths without a volume": {
			changes: disks(map[string]any{"path": "/data/a"}),
			wantErr: "spec.storage.data.paths[0].volume: Required value",
		},
		"paths without a size": {
			changes: disks(map[string]any{"path": "/data/a", "volume": map[string]any{"type": "EmptyDir"}}),
			wantErr: "volume.size is required",
		},
		"paths that are all read-only": {
			changes: disks(disk("/data/a", "1Gi", fields{"readOnly": true})),
			wantErr: writable,
		},
		"nested paths": {
			changes: disks(disk("/data/a", "1Gi", nil), disk("/data/a/b", "1Gi", nil)),
			wantErr: nested,
		},
		"paths with a common prefix": {changes: disks(disk("/data/a", "1Gi", nil), disk("/data/ab", "1Gi", nil))},
		"duplicate paths": {
			changes: disks(disk("/data/a", "1Gi", nil), disk("/data/a", "1Gi", nil)),
			wantErr: "spec.storage.data.paths[1]: Duplicate value",
		},
		"no paths": {changes: disks(), wantErr: "spec.storage.data.paths: Invalid value: 0"},
		"maximum paths": {
			changes: disks(entries(32, func(i int) any { return disk(fmt.Sprintf("/d/%d", i), "1Gi", nil) })...),
		},
		"too many paths": {
			changes: disks(entries(33, func(i int) any { return disk(fmt.Sprintf("/d/%d", i), "1Gi", nil) })...),
			wantErr: "spec.storage.data.paths: Too many: 33",
		},
		"parent of metadata path":      {changes: disks(disk("/data", "1Gi", nil)), wantErr: reservedPath},
		"child of metadata path":       {changes: disks(disk("/data/metadata/a", "1Gi", nil)), wantErr: reservedPath},
		"parent of config path":        {changes: disks(disk("/etc", "1Gi", nil)), wantErr: reservedPath},
		"path ending in a dot segment": {changes: disks(disk("/data/a/.", "1Gi", nil)), wantErr: dots},
		"path with dots in names":      {changes: disks(disk("/data/..a/b../...", "1Gi", nil))},
		"path with dot-dot":            {changes: disks(disk("/data/../etc", "1Gi", nil)), wantErr: dots},
		"path that is relative": {
			changes: disks(disk("data/a", "1Gi", nil)),
			wantErr: `spec.storage.data.paths[0].path: Invalid value: "data/a"`,
		},
		"path that is the root": {changes: disks(disk("/", "1Gi", nil)), wantErr: "spec.storage.data.paths[0].path"},
		"path with a quote":     {changes: disks(disk(`/data/"a`, "1Gi", nil)), wantErr: "spec.storage.data.paths[0].path"},
		"zero size":             {changes: fields{"storage.data.size": "0"}, wantErr: "spec.storage.data.size"},
		"negative size":         {changes: fields{"storage.data.size": "-1Gi"}, wantErr: "spec.storage.data.size"},
		"size in thousandths":   {changes: fields{"storage.data.size": "1000m"}, wantErr: "spec.storage.data.size"},
		"malformed size":        {changes: fields{"storage.data.size": "a lot"}, wantErr: "spec.storage.data.size"},
		"sizes as numbers": {changes: fields{
			"storage.data.size": int64(1 << 30), "blocks.size": int64(1 << 20), "database.lmdbMapSize": int64(1 << 40),
		}},
		"negative number": {changes: fields{"storage.data.size": int64(-1)}, wantErr: "must be a positive size"},
		"attributes class of an EmptyDir": {
			changes: fields{"storage.data": fields{"type": "EmptyDir", "volumeAttributesClassName": "fast"}},
			wantErr: "cannot be set with",
		},
		"two IP families without a policy": {
			changes: fields{"network.service.ipFamilies": []any{"IPv6", "IPv4"}},
			wantErr: "require ipFamilyPolicy",
		},
		"read-only writer": {
			changes: fields{"layoutManagement": fields{"siteRole": "Writer", "readOnly": true}},
			wantErr: "siteRole contradicts readOnly",
		},
		"exposure without a kind": {
			changes: fields{"s3Exposure.hostnames": []any{"s3.example.com"}},
			wantErr: "exactly one of ingress",
		},
		"size with a fraction": {changes: fields{"storage.data.size": "1.5Ti"}},
		"access modes":         {changes: fields{"storage.data.accessModes": []any{"ReadWriteOncePod"}}},
		"read-only access mode": {
			changes: fields{"storage.data.accessModes": []any{"ReadOnlyMany"}},
			wantErr: "spec.storage.data.accessModes[0]: Unsupported value",
		},
		"replicas at maximum": {changes: fields{"storage.replicas": int64(50)}},
		"replicas above maximum": {
			changes: fields{"storage.replicas": int64(51)},
			wantErr: "spec.storage.replicas: Invalid value: 51",
		},
		"replicas below zero": {
			changes: fields{"storage.replicas": int64(-1)},
			wantErr: "spec.storage.replicas: Invalid value: -1",
		},
		"reserve at maximum": {changes: fields{"storage.capacityReservePercent": int64(50)}},
		"reserve above maximum": {
			changes: fields{"storage.capacityReservePercent": int64(51)},
			wantErr: "spec.storage.capacityReservePercent",
		},
		"snapshots":    {changes: fields{"storage.metadataAutoSnapshotInterval": "1d 12h"}},
		"no snapshots": {changes: fields{"storage.metadataAutoSnapshotInterval": "never"}},
		"snapshots, no unit": {
			changes: fields{"storage.metadataAutoSnapshotInterval": "600"},
			wantErr: "spec.storage.metadataAutoSnapshotInterval",
		},
		"snapshot directory": {changes: fields{"storage.metadataSnapshotsDir": "/data/metadata/copies"}},
		"snapshot directory with dot-dot": {
			changes: fields{"storage.metadataSnapshotsDir": "/data/metadata/../x"},
			wantErr: dots,
		},
		"PDB percentage": {
			changes: fields{"storage.podDisruptionBudget": map[string]any{"maxUnavailable": "50%"}},
		},
		"PDB with min and max": {
			changes: fields{"storage.podDisruptionBudget": map[string]any{"maxUnavailable": int64(1), "minAvailable": int64(1)}},
			wantErr: "minAvailable and maxUnavailable are mutually exclusive",
		},
		"malformed PDB value": {
			changes: fields{"storage.podDisruptionBudget": map[string]any{"maxUnavailable": "some"}},
			wantErr: "must be a non-negative integer or a percentage such as 50%",
		},
		"unknown retention policy": {
			changes: fields{"storage.pvcRetentionPolicy": map[string]any{"whenScaled": "Maybe"}},
			wantErr: "spec.storage.pvcRetentionPolicy.whenScaled: Unsupported value",
		},
		"RPC address with ordinal": {changes: fields{"storage.rpcPublicAddr": "node{ordinal}.example.com:390{ordinal}"}},
		"RPC address without port": {
			changes: fields{"storage.rpcPublicAddr": "node{ordinal}.example.com"},
			wantErr: "spec.storage.rpcPublicAddr",
		},
		"zone":              {changes: fields{"zone": "Ber_1.a"}},
		"zone with a space": {changes: fields{"zone": "a b"}, wantErr: "spec.zone"},
		"tags":              {changes: fields{"defaultNodeTags": []any{"ssd", "rack:7"}}},
		"reserved tag":      {changes: fields{"defaultNodeTags": []any{"tier:x"}}, wantErr: reservedTags},
		"duplicate tags": {
			changes: fields{"defaultNodeTags": []any{"a", "a"}},
			wantErr: "spec.defaultNodeTags[1]: Duplicate value",
		},
		"maximum tags": {changes: fields{"defaultNodeTags": entries(32, func(i int) any { return fmt.Sprint(i) })}},
		"too many tags": {
			changes: fields{"defaultNodeTags": entries(33, func(i int) any { return fmt.Sprint(i) })},
			wantErr: "spec.defaultNodeTags: Too many: 33",
		},
		"image":              {changes: fields{"image": "registry.example.com:5000/dxflrs/garage:v2.3.0@" + digest}},
		"image with a space": {changes: fields{"image": "a b"}, wantErr: "spec.image"},
		"repository with a tag": {
			changes: fields{"imageRepository": "dxflrs/garage:v2.3.0"},
			wantErr: "spec.imageRepository",
		},
		"unknown pull policy": {
			changes: fields{"imagePullPolicy": "Sometimes"},
			wantErr: "spec.imagePullPolicy: Unsupported value",
		},
		"factor at maximum": {changes: fields{"replication.factor": int64(7)}},
		"factor above maximum": {
			changes: fields{"replication.factor": int64(8)},
			wantErr: "spec.replication.factor: Invalid value: 8",
		},
		"zero factor": {
			changes: fields{"replication.factor": int64(0)},
			wantErr: "spec.replication.factor: Invalid value: 0",
		},
		"unknown consistency mode": {
			changes: fields{"replication.consistencyMode": "eventual"},
			wantErr: "spec.replication.consistencyMode: Unsupported value",
		},
		"AtLeast with minimum zones": {
			changes: fields{"replication": map[string]any{"zoneRedundancyMode": "AtLeast", "zoneRedundancyMinZones": int64(3)}},
		},
		"minimum zones above factor": {
			changes: fields{
				"replication": map[string]any{"zoneRedundancyMode": "AtLeast", "zoneRedundancyMinZones": int64(4)},
			},
			wantErr: zonesTooMany,
		},
		"AtLeast without minimum zones": {
			changes: fields{"replication": map[string]any{"zoneRedundancyMode": "AtLeast"}},
			wantErr: zonesNeeded,
		},
		"Maximum with minimum zones": {
			changes: fields{
				"replication": map[string]any{"zoneRedundancyMode": "Maximum", "zoneRedundancyMinZones": int64(2)},
			},
			wantErr: zonesNeeded,
		},
		"minimum zones without mode": {
			changes: fields{"replication.zoneRedundancyMinZones": int64(2)},
			wantErr: zonesNeeded,
		},
		"fjall cache": {
			changes: fields{"database": map[string]any{"engine": "fjall", "fjallBlockCacheSize": "64Mi"}},
		},
		"fjall cache with lmdb": {
			changes: fields{"database": map[string]any{"fjallBlockCacheSize": "64Mi"}},
			wantErr: "fjallBlockCacheSize requires engine fjall",
		},
		"lmdb map size": {changes: fields{"database": map[string]any{"lmdbMapSize": "100Gi"}}},
		"lmdb map size with sqlite": {
			changes: fields{"database": map[string]any{"engine": "sqlite", "lmdbMapSize": "1Gi"}},
			wantErr: "lmdbMapSize requires engine lmdb",
		},
		"compression":            {changes: fields{"blocks.compressionLevel": "-99"}},
		"compression at maximum": {changes: fields{"blocks.compressionLevel": "22"}},
		"no compression":         {changes: fields{"blocks.compressionLevel": "none"}},
		"compression above maximum": {
			changes: fields{"blocks.compressionLevel": "23"},
			wantErr: "must be none or a level from -99 to 22",
		},
		"compression below minimum": {
			changes: fields{"blocks.compressionLevel": "-100"},
			wantErr: "must be none or a level from -99 to 22",
		},
		"malformed compression level": {
			changes: fields{"blocks.compressionLevel": "some"},
			wantErr: "spec.blocks.compressionLevel",
		},
		"zero concurrent reads": {
			changes: fields{"blocks.maxConcurrentReads": int64(0)},
			wantErr: "spec.blocks.maxConcurrentReads",
		},
		"discovery of another operator": {
			changes: fields{"discovery": map[string]any{"kubernetes": map[string]any{"enabled": true}}},
		},
		"edge gateways with the peers of another operator": {
			changes: fields{"storage": nil, "gateway": map[string]any{"replicas": int64(1)}, "connectTo": map[string]any{
				"adminApiEndpoint": "http://192.0.2.5:3903", "adminTokenSecretRef": map[string]any{"name": "nas"},
				"rpcSecretRef":   map[string]any{"name": "nas"},
				"bootstrapPeers": []any{strings.Repeat("ab", 32) + "@192.0.2.5:3901"},
			}},
		},
		"workers": {
			changes: fields{"workers": map[string]any{"resyncWorkerCount": int64(8), "resyncTranquility": int64(0)}},
		},
		"workers above maximum": {
			changes: fields{"workers.resyncWorkerCount": int64(9)},
			wantErr: "spec.workers.resyncWorkerCount",
		},
		"AssumeConsistent peers policy": {
			changes: fields{"layoutManagement.drain.unverifiedPeersPolicy": "AssumeConsistent"},
		},
		"unknown peers policy": {
			changes: fields{"layoutManagement.drain.unverifiedPeersPolicy": "Hope"},
			wantErr: "spec.layoutManagement.drain.unverifiedPeersPolicy: Unsupported value",
		},
	}

	expectCreations(t, garage, cases)
}

// TestGarageListeners checks listener addresses and port conflicts.
func TestGarageListeners(t *testing.T) {
	cases := map[string]creation{
		"wildcard address": {changes: fields{"s3Api.bindAddress": "0.0.0.0:80"}},
		"specific IP address": {
			changes: fields{"s3Api.bindAddress": "10.0.0.1:80"},
			wantErr: "spec.s3Api.bindAddress",
		},
		"Unix socket": {
			changes: fields{"admin.bindAddress": "/run/garage"},
			wantErr: "spec.admin.bindAddress",
		},
		"a port above maximum":         {changes: fields{"admin.bindPort": int64(65536)}, wantErr: "spec.admin.bindPort"},
		"a port at maximum":            {changes: fields{"admin.bindPort": int64(65535)}},
		"conflict with default port":   {changes: fields{"s3Api.bindPort": int64(3903)}, wantErr: portsTaken},
		"conflict through bindAddress": {changes: fields{"admin.bindAddress": "[::]:3900"}, wantErr: portsTaken},
		"conflict of explicit ports": {
			changes: fields{"k2vApi.bindPort": int64(4000), "network.rpcBindPort": int64(4000)},
			wantErr: portsTaken,
		},
		"bindAddress overrides bindPort": {
			changes: fields{"s3Api": map[string]any{"bindAddress": "[::]:4000", "bindPort": int64(3903)}},
		},
		"port of disabled web API": {changes: fields{"webApi.enabled": false, "s3Api.bindPort": int64(3902)}},
		"port of enabled web API":  {changes: fields{"s3Api.bindPort": int64(3902)}, wantErr: portsTaken},
		"port of disabled K2V API": {changes: fields{"s3Api.bindPort": int64(3904)}},
		"port of enabled K2V API": {
			changes: fields{"s3Api.bindPort": int64(3904), "k2vApi": map[string]any{}},
			wantErr: portsTaken,
		},
		"a region with a slash": {changes: fields{"s3Api.region": "a/b"}, wantErr: "spec.s3Api.region"},
		"a domain":              {changes: fields{"s3Api.rootDomain": ".s3.example.com"}},
		"a domain with a quote": {changes: fields{"webApi.rootDomain": `.x"`}, wantErr: "spec.webApi.rootDomain"},
		"a token":               {changes: fields{"admin.adminTokenSecretRef": named("s")}},
		"token without Secret name": {
			changes: fields{"admin.adminTokenSecretRef": map[string]any{"key": "k"}},
			wantErr: "spec.admin.adminTokenSecretRef.name: Required value",
		},
		"token with empty Secret name": {
			changes: fields{"admin.metricsTokenSecretRef": named("")},
			wantErr: "spec.admin.metricsTokenSecretRef.name",
		},
		"a trace sink":         {changes: fields{"admin.traceSink": "http://otel.example.com:4317"}},
		"malformed trace sink": {changes: fields{"admin.traceSink": "otel"}, wantErr: "spec.admin.traceSink"},
		"a peer": {
			changes: fields{"network.bootstrapPeers": []any{strings.Repeat("a", 64) + "@[fd00::1]:3901"}},
		},
		"a peer without an identity": {
			changes: fields{"network.bootstrapPeers": []any{"node.example.com:3901"}},
			wantErr: "spec.network.bootstrapPeers[0]",
		},
		"a timeout": {changes: fields{"network.rpcTimeout": "1m30s", "network.rpcPingTimeout": "1ms"}},
		"a timeout too short": {
			changes: fields{"network.rpcTimeout": "999us"},
			wantErr: "must be between 1ms and 24h",
		},
		"a timeout too long": {
			changes: fields{"network.rpcPingTimeout": "25h"},
			wantErr: "must be between 1ms and 24h",
		},
		"a timeout without a unit": {changes: fields{"network.rpcTimeout": "30"}, wantErr: "spec.network.rpcTimeout"},
		"a subnet":                 {changes: fields{"network.rpcPublicAddrSubnet": "10.0.0.0/8"}},
		"subnet without prefix length": {
			changes: fields{"network.rpcPublicAddrSubnet": "10.0.0.1"},
			wantErr: "spec.network.rpcPublicAddrSubnet",
		},
		"LoadBalancer": {
			changes: fields{
				"network.service": map[string]any{
					"type": "LoadBalancer", "loadBalancerIP": "192.0.2.1",
					"loadBalancerSourceRanges": []any{"192.0.2.0/24"}, "externalTrafficPolicy": "Local",
				},
			},
		},
		"source range with a long prefix": {
			changes: fields{
				"network.service": map[string]any{"type": "LoadBalancer", "loadBalancerSourceRanges": []any{"10.0.0.0/88"}},
			},
			wantErr: "spec.network.service.loadBalancerSourceRanges[0]",
		},
		"journald":    {changes: fields{"logging": map[string]any{"journald": true}}, wantErr: "spec.logging.journald"},
		"no journald": {changes: fields{"logging": map[string]any{"journald": false}}},
		"invalid Pod label": {
			changes: fields{"storage.podLabels": map[string]any{"team": "a b"}},
			wantErr: "spec.storage.podLabels.team",
		},
		"loadBalancerIP with ClusterIP": {
			changes: fields{"network.service": map[string]any{"loadBalancerIP": "192.0.2.1"}},
			wantErr: "loadBalancerIP and loadBalancerSourceRanges require type LoadBalancer",
		},
		"traffic policy with ClusterIP": {
			changes: fields{"network.service": map[string]any{"externalTrafficPolicy": "Local"}},
			wantErr: "externalTrafficPolicy requires type LoadBalancer or NodePort",
		},
		"traffic policy with NodePort": {
			changes: fields{"network.service": map[string]any{"type": "NodePort", "externalTrafficPolicy": "Cluster"}},
		},
	}
	expectCreations(t, garage, cases)
}

func variable(name string) map[string]any { return map[string]any{"name": name, "value": "x"} }

// TestGaragePods checks the Pod settings that GarageCluster and GarageNode share.
func TestGaragePods(t *testing.T) {
	cases := map[string]creation{
		"a variable": {changes: fields{"env": []any{variable("TZ")}}},
		"duplicate variable": {
			changes: fields{"env": []any{variable("TZ"), variable("TZ")}},
			wantErr: "env[1]: Duplicate value",
		},
		"maximum variables": {
			changes: fields{"env": entries(256, func(i int) any { return variable(fmt.Sprintf("V%d", i)) })},
		},
		"too many variables": {
			changes: fields{"env": entries(257, func(i int) any { return variable(fmt.Sprintf("V%d", i)) })},
			wantErr: "env: Too many: 257",
		},
		"envFrom with prefix": {
			changes: fields{"envFrom": []any{map[string]any{"prefix": "EXTRA_", "secretRef": named("s")}}},
		},
		"envFrom without prefix": {
			changes: fields{"envFrom": []any{map[string]any{"secretRef": named("s")}}},
			wantErr: reservedPrefix,
		},
		"envFrom with partial reserved prefix": {
			changes: fields{"envFrom": []any{map[string]any{"prefix": "GAR", "secretRef": named("s")}}},
			wantErr: reservedPrefix,
		},
		"envFrom with reserved prefix": {
			changes: fields{"envFrom": []any{map[string]any{"prefix": "GARAGE_RPC_", "secretRef": named("s")}}},
			wantErr: reservedPrefix,
		},
		"labels":         {changes: fields{"podLabels": map[string]any{"team": "x"}}},
		"maximum labels": {changes: fields{"podLabels": map[string]any(labels(64))}},
		"too many labels": {
			changes: fields{"podLabels": map[string]any(labels(65))},
			wantErr: "podLabels: Too many: 65",
		},
		"reserved operator label": {
			changes: fields{"podLabels": map[string]any{v1beta2.LabelS3Member: "true"}},
			wantErr: reservedLabels,
		},
		"reserved standard label": {
			changes: fields{"podLabels": map[string]any{"app.kubernetes.io/name": "x"}},
			wantErr: reservedLabels,
		},
		"unreserved standard label": {changes: fields{"podLabels": map[string]any{"app.kubernetes.io/part-of": "x"}}},
		"reserved annotation": {
			changes: fields{"podAnnotations": map[string]any{v1beta2.AnnotationConfigHash: "x"}},
			wantErr: "annotations with the prefix garage.rajsingh.info/ are reserved for the operator",
		},
		"wrong field type": {
			changes: fields{
				"affinity": map[string]any{
					"nodeAffinity": map[string]any{
						"preferredDuringSchedulingIgnoredDuringExecution": []any{
							map[string]any{"weight": "much", "preference": map[string]any{}},
						},
					},
				},
			},
			wantErr: `affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].weight: Invalid value: "string"`,
		},
		"object instead of list": {
			changes: fields{"tolerations": map[string]any{"key": "x"}},
			wantErr: `tolerations: Invalid value: "object"`,
		},
		"malformed quantity": {
			changes: fields{"resources": map[string]any{"limits": map[string]any{"memory": "a lot"}}},
			wantErr: "resources.limits.memory",
		},
	}

	for name := range strings.FieldsSeq("GARAGE_CONFIG_FILE GARAGE_RPC_SECRET GARAGE_RPC_SECRET_FILE " +
		"GARAGE_ADMIN_TOKEN GARAGE_ADMIN_TOKEN_FILE GARAGE_METRICS_TOKEN GARAGE_METRICS_TOKEN_FILE") {
		cases["the variable "+name] = creation{fields{"env": []any{variable(name)}}, reservedEnv}
	}

	below := map[string]creation{}
	for name, c := range cases {
		changes := fields{}
		for key, value := range c.changes {
			changes["storage."+key] = value
		}
		below[name] = creation{changes, c.wantErr}
	}

	t.Run("GarageCluster", func(t *testing.T) { expectCreations(t, garage, below) })
	t.Run("GarageNode", func(t *testing.T) { expectCreations(t, node, cases) })
}

// TestGarageRejectsUnknownFields checks strict validation, including in embedded Kubernetes types.
func TestGarageRejectsUnknownFields(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	strict := client.FieldValidation(metav1.FieldValidationStrict)
	for path, object := range map[string]*unstructured.Unstructured{
		"spec.storge": garage(ns, "x", fields{"storge": "x"}),
		"spec.storage.tolerations[0].efect": garage(ns, "x",
			fields{"storage.tolerations": []any{map[string]any{"key": "a", "efect": "NoSchedule"}}}),
		"spec.storage.affinity.podAntiAfinity": garage(ns, "x",
			fields{"storage.affinity": map[string]any{"podAntiAfinity": map[string]any{}}}),
		"spec.storage.securityContext.runAsUsr": garage(ns, "x",
			fields{"storage.securityContext": map[string]any{"runAsUsr": int64(1)}}),
		"spec.storage.env[0].valueFrom.secretRef": garage(ns, "x", fields{
			"storage.env": []any{map[string]any{"name": "A", "valueFrom": map[string]any{"secretRef": named("s")}}},
		}),
		"spec.storage.data.paths[0].volume.sizes": garage(ns, "x",
			disks(map[string]any{"path": "/data/a", "volume": map[string]any{"size": "1Gi", "sizes": "1Gi"}})),
		"spec.storage.metadata.paths": garage(ns, "x", fields{"storage.metadata.paths": []any{}}),
		"spec.resources.limit": node(ns, "x",
			fields{"resources": map[string]any{"limit": map[string]any{"memory": "1Gi"}}}),
	} {
		err := e.Client.Create(t.Context(), object, client.DryRunAll, strict)
		if err == nil {
			t.Errorf("%s: err = nil, want an error", path)
			continue
		}
		if !strings.Contains(err.Error(), fmt.Sprintf("unknown field %q", path)) {
			t.Errorf("%s: err = %q, want it to contain %q", path, err, fmt.Sprintf("unknown field %q", path))
		}
	}
}

// TestGarageEdit checks which GarageCluster updates are allowed.
func TestGarageEdit(t *testing.T) {
	two := disks(disk("/data/a", "1Gi", nil), disk("/data/b", "1Gi", nil))
	rpc := func(name, key string) fields {
		return fields{"network.rpcSecretRef": map[string]any{"name": name, "key": key}}
	}

	cases := map[string]edit{
		"scale up": {
			from:    fields{"storage.replicas": int64(3)},
			to:      fields{"storage.replicas": int64(5)},
			wantErr: "",
		},
		"scale down": {
			from:    fields{"storage.replicas": int64(5)},
			to:      fields{"storage.replicas": int64(3)},
			wantErr: "",
		},
		"scale to zero": {from: nil, to: fields{"storage.replicas": int64(0)}, wantErr: zeroReplicas},
		"scale to zero with Manual": {
			from:    fields{"layoutPolicy": "Manual"},
			to:      fields{"layoutPolicy": "Manual", "storage.replicas": int64(0)},
			wantErr: "",
		},
		"scale to zero and switch to Manual": {
			from:    nil,
			to:      fields{"layoutPolicy": "Manual", "storage.replicas": int64(0)},
			wantErr: "",
		},
		"stay at zero": {
			from:    fields{"storage.replicas": int64(0)},
			to:      fields{"storage.replicas": int64(0), "zone": "b"},
			wantErr: "",
		},
		"scale up from zero": {from: fields{"storage.replicas": int64(0)}, wantErr: ""},
		"larger data":        {from: nil, to: fields{"storage.data.size": "101Gi"}, wantErr: ""},
		"same size in other units": {
			from:    fields{"storage.data.size": "1Ti"},
			to:      fields{"storage.data.size": "1024Gi"},
			wantErr: "",
		},
		"larger in other units": {
			from:    fields{"storage.data.size": "1Ti"},
			to:      fields{"storage.data.size": "1.1T"},
			wantErr: "",
		},
		"smaller in other units": {
			from:    fields{"storage.data.size": "1Ti"},
			to:      fields{"storage.data.size": "1T"},
			wantErr: onlyGrows,
		},
		"smaller data":          {from: nil, to: fields{"storage.data.size": "99Gi"}, wantErr: onlyGrows},
		"smaller metadata":      {from: nil, to: fields{"storage.metadata.size": "1023Mi"}, wantErr: onlyGrows},
		"same size as a number": {from: nil, to: fields{"storage.data.size": int64(100 << 30)}, wantErr: ""},
		"smaller number":        {from: nil, to: fields{"storage.data.size": int64(100<<30 - 1)}, wantErr: onlyGrows},
		"a larger disk": {
			from:    two,
			to:      disks(disk("/data/a", "1Gi", nil), disk("/data/b", "2Gi", nil)),
			wantErr: "",
		},
		"mark path read-only": {
			from:    two,
			to:      disks(disk("/data/a", "1Gi", nil), disk("/data/b", "1Gi", fields{"readOnly": true})),
			wantErr: "",
		},
		"raise path capacity": {
			from:    two,
			to:      disks(disk("/data/a", "1Gi", fields{"capacity": "2Gi"}), disk("/data/b", "1Gi", nil)),
			wantErr: "",
		},
		"add path": {
			from:    two,
			to:      disks(disk("/data/a", "1Gi", nil), disk("/data/b", "1Gi", nil), disk("/data/c", "1Gi", nil)),
			wantErr: "",
		},
		"add path to single volume": {
			from:    nil,
			to:      disks(disk("/data/data", "1Ti", nil), disk("/data/b", "1Gi", nil)),
			wantErr: "",
		},
		"back to single volume": {from: disks(disk("/data/data", "1Gi", nil)), wantErr: pathsImmutable},
		"add EmptyDir": {
			from: nil,
			to: disks(disk("/data/data", "1Ti", nil), disk("/data/b", "1Gi", fields{
				"volume": map[string]any{"size": "1Gi", "type": "EmptyDir"},
			})),
			wantErr: "an added path cannot be an EmptyDir",
		},
		"remove path": {from: two, to: disks(disk("/data/a", "1Gi", nil)), wantErr: pathsImmutable},
		"reorder paths": {
			from:    two,
			to:      disks(disk("/data/b", "1Gi", nil), disk("/data/a", "1Gi", nil)),
			wantErr: pathsImmutable,
		},
		"rename path": {
			from:    two,
			to:      disks(disk("/data/a", "1Gi", nil), disk("/data/c", "1Gi", nil)),
			wantErr: pathsImmutable,
		},
		"change path volume type": {
			from: two,
			to: disks(disk("/data/a", "1Gi", nil), disk("/data/b", "1Gi", fields{
				"volume": map[string]any{"size": "1Gi", "type": "EmptyDir"},
			})),
			wantErr: "volume.type is immutable, because the volume's data would be lost",
		},
		"change path StorageClass": {
			from: two,
			to: disks(disk("/data/a", "1Gi", nil), disk("/data/b", "1Gi", fields{
				"volume": map[string]any{"size": "1Gi", "storageClassName": "x"},
			})),
			wantErr: "",
		},
		"single volume to paths": {from: nil, to: two, wantErr: pathsImmutable},
		"PVC to EmptyDir":        {from: nil, to: fields{"storage.data.type": "EmptyDir"}, wantErr: dataImmutable},
		"remove data": {
			from:    nil,
			to:      fields{"storage.data": nil, "layoutPolicy": "Manual"},
			wantErr: dataImmutable,
		},
		"change StorageClass": {from: nil, to: fields{"storage.data.storageClassName": "x"}, wantErr: ""},
		"change PVC labels": {
			from:    fields{"storage.data.labels": map[string]any{"a": "b"}},
			to:      fields{"storage.data.labels": map[string]any{"a": "c"}},
			wantErr: "",
		},
		"change access modes": {from: nil, to: fields{"storage.data.accessModes": []any{"ReadWriteOncePod"}}, wantErr: ""},
		"change selector": {
			from:    nil,
			to:      fields{"storage.data.selector": map[string]any{"matchLabels": map[string]any{"a": "b"}}},
			wantErr: "",
		},
		"change metadata StorageClass": {
			from:    nil,
			to:      fields{"storage.metadata.storageClassName": "x"},
			wantErr: "",
		},
		"change StorageClass at zero replicas": {
			from:    fields{"storage.replicas": int64(0)},
			to:      fields{"storage.replicas": int64(0), "storage.data.storageClassName": "x"},
			wantErr: "",
		},
		"switch to paths at zero replicas": {
			from:    fields{"storage.replicas": int64(0)},
			to:      and(two, fields{"storage.replicas": int64(0)}),
			wantErr: "",
		},
		"default group Manual to Auto": {
			from:    fields{"storage.defaultGroupLayoutPolicy": "Manual"},
			wantErr: manualIrreversible,
		},
		"storage Manual under its other name": {
			from: fields{"storage.layoutPolicy": "Manual"},
			to:   fields{"storage.defaultGroupLayoutPolicy": "Manual"},
		},

		"Auto to Manual":         {from: nil, to: fields{"layoutPolicy": "Manual"}, wantErr: ""},
		"Manual to Auto":         {from: fields{"layoutPolicy": "Manual"}, wantErr: manualIrreversible},
		"storage Auto to Manual": {from: nil, to: fields{"storage.layoutPolicy": "Manual"}, wantErr: ""},
		"storage Manual to Auto": {from: fields{"storage.layoutPolicy": "Manual"}, wantErr: manualIrreversible},
		"override Manual with storage Auto": {
			from:    fields{"layoutPolicy": "Manual"},
			to:      fields{"layoutPolicy": "Manual", "storage.layoutPolicy": "Auto"},
			wantErr: manualIrreversible,
		},
		"another factor": {
			from:    nil,
			to:      fields{"replication.factor": int64(2)},
			wantErr: "replication.factor can change only by a migration",
		},
		"explicit default factor": {from: nil, to: fields{"replication.factor": int64(3)}, wantErr: ""},
		"another consistency":     {from: nil, to: fields{"replication.consistencyMode": "degraded"}, wantErr: ""},
		"other zones":             {from: nil, to: fields{"replication.zoneRedundancyMode": "Maximum"}, wantErr: ""},
		"another engine": {
			from:    nil,
			to:      fields{"database.engine": "sqlite"},
			wantErr: "database.engine is immutable, because every node would start with an empty database",
		},
		"explicit default engine": {from: nil, to: fields{"database": map[string]any{"lmdbMapSize": "1Gi"}}, wantErr: ""},
		"another admin port": {
			from:    nil,
			to:      fields{"admin.bindPort": int64(4000)},
			wantErr: "",
		},
		"another admin port by address": {
			from:    nil,
			to:      fields{"admin.bindAddress": "[::]:4000"},
			wantErr: "",
		},
		"another admin address": {from: nil, to: fields{"admin.bindAddress": "0.0.0.0:3903"}, wantErr: ""},
		"another S3 port":       {from: nil, to: fields{"s3Api.bindPort": int64(4000)}, wantErr: ""},
		"add RPC secret": {
			from:    nil,
			to:      rpc("s", "k"),
			wantErr: "network.rpcSecretRef cannot be added, changed or removed",
		},
		"change RPC secret": {
			from:    rpc("s", "k"),
			to:      rpc("s", "l"),
			wantErr: "network.rpcSecretRef cannot be added, changed or removed",
		},
		"remove RPC secret": {
			from:    rpc("s", "k"),
			wantErr: "network.rpcSecretRef cannot be added, changed or removed",
		},
		"default RPC secret key": {
			from:    rpc("s", "rpc-secret"),
			to:      fields{"network.rpcSecretRef": named("s")},
			wantErr: "",
		},
		"another image": {from: nil, to: fields{"image": "x:v2.4.1"}, wantErr: ""},
		"suspended":     {from: nil, to: fields{"maintenance.suspended": true}, wantErr: ""},
	}

	expectEdits(t, garage, "c", cases, at(fields{"clusterId": identity, "credentialSnapshots": []any{"tokens"}}))

	t.Run("after nodes have connected", func(t *testing.T) {
		connected := health(clusterUnhealthy)
		connected["knownNodes"] = int64(2)
		expectEdits(t, garage, "c", map[string]edit{"another factor": cases["another factor"]}, fields{"health": connected})
	})
	t.Run("before any node has started", func(t *testing.T) {
		delete(cases, "scale to zero")
		expectEdits(t, garage, "c", nowAccepted(cases), fields{})
	})
}

// nowAccepted returns the rejected edits, changed to expect acceptance.
func nowAccepted(cases map[string]edit) map[string]edit {
	accepted := map[string]edit{}
	for name, c := range cases {
		if c.wantErr != "" {
			accepted[name] = edit{from: c.from, to: c.to}
		}
	}
	return accepted
}

// TestGarageScale checks that the scale subresource enforces the same rules and reports replicas and selector.
func TestGarageScale(t *testing.T) {
	e := start(t)
	object := garage(e.Namespace(t), "x", nil)
	if err := e.Client.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}

	to := func(replicas int32) error {
		scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: replicas}}
		return e.Client.SubResource("scale").Update(t.Context(), object.DeepCopy(), client.WithSubResourceBody(scale))
	}
	for replicas, wantErr := range map[int32]string{
		5: "", 0: zeroReplicas, 51: "spec.storage.replicas: Invalid value: 51",
	} {
		expectValidation(t, to(replicas), wantErr)
	}

	got := &v1beta2.GarageCluster{}
	err := e.Client.Get(t.Context(), client.ObjectKeyFromObject(object), got)
	if err != nil {
		t.Fatalf("e.Client.Get() error = %v, want nil", err)
	}
	if got.Spec.Storage.Replicas == nil {
		t.Fatal("got.Spec.Storage.Replicas = nil, want a value")
	}
	if *got.Spec.Storage.Replicas != 5 {
		t.Errorf("got.Spec.Storage.Replicas = %v, want 5", *got.Spec.Storage.Replicas)
	}

	got.Status.ScaleReplicas = new(int32(4))
	got.Status.ScaleSelector = "a=b"
	if err := e.Client.Status().Update(t.Context(), got); err != nil {
		t.Fatal(err)
	}

	scale := &autoscalingv1.Scale{}
	switch err := e.Client.SubResource("scale").Get(t.Context(), got, scale); {
	case err != nil:
		t.Errorf(`e.Client.SubResource("scale").Get() error = %v, want nil`, err)
	case scale.Status.Replicas != 4:
		t.Errorf("scale.Status.Replicas = %v, want 4", scale.Status.Replicas)
	case scale.Status.Selector != "a=b":
		t.Errorf(`scale.Status.Selector = %q, want "a=b"`, scale.Status.Selector)
	case scale.Spec.Replicas != 5:
		t.Errorf("scale.Spec.Replicas = %v, want 5", scale.Spec.Replicas)
	}
}

// TestGarageDefaults checks the defaults of a minimal spec and of empty sections.
func TestGarageDefaults(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)

	least := map[string]any{
		"storage": map[string]any{
			"replicas": int64(3), "metadata": map[string]any{"size": "1Gi"}, "data": map[string]any{"size": "100Gi"},
		},
		"layoutPolicy": "Auto", "imagePullPolicy": "IfNotPresent",
		"replication": map[string]any{"factor": int64(3), "consistencyMode": "consistent"},
	}

	empty := map[string]any{}
	full := garage(ns, "full", fields{
		"database": empty, "s3Api": empty, "k2vApi": empty, "webApi": empty, "admin": empty,
		"network.service": empty, "layoutManagement.drain": empty,
		"storage.podDisruptionBudget": empty, "storage.pvcRetentionPolicy": empty,
	})

	want := (&unstructured.Unstructured{Object: least}).DeepCopy().Object
	for path, value := range map[string]any{
		"database.engine": "lmdb", "s3Api.bindPort": int64(3900), "s3Api.region": "garage",
		"k2vApi.bindPort": int64(3904), "webApi.bindPort": int64(3902),
		"webApi.enabled": true, "admin.bindPort": int64(3903), "network.rpcBindPort": int64(3901),
		"network.service.type":                         "ClusterIP",
		"layoutManagement.drain.unverifiedPeersPolicy": "Block", "storage.podDisruptionBudget.enabled": true,
		"storage.pvcRetentionPolicy.whenDeleted": "Retain", "storage.pvcRetentionPolicy.whenScaled": "Retain",
	} {
		if err := unstructured.SetNestedField(want, value, strings.Split(path, ".")...); err != nil {
			t.Fatal(err)
		}
	}

	for name, c := range map[string]struct {
		object *unstructured.Unstructured
		want   map[string]any
	}{
		"minimal": {object: garage(ns, "least", nil), want: least},
		"empty":   {object: full, want: want},
	} {
		if err := e.Client.Create(t.Context(), c.object); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.want, c.object.Object["spec"]); diff != "" {
			t.Errorf("%s: stored spec (-want +got):\n%s", name, diff)
		}
	}
}

func TestGarageGoTypesMatchSchema(t *testing.T) {
	e := start(t)
	for file, objects := range env.Samples(t) {
		for _, object := range objects {
			if object.GroupVersionKind().GroupKind() != v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster).GroupKind() {
				continue
			}
			typed := &v1beta2.GarageCluster{}
			raw, err := object.MarshalJSON()
			if err == nil {
				err = json.Unmarshal(raw, typed)
			}
			if err != nil {
				t.Fatalf("%v: err = %v, want nil", file, err)
			}
			typed.Namespace = e.Namespace(t) // samples may share a name
			if err := e.Client.Create(t.Context(), typed, client.FieldValidation(metav1.FieldValidationStrict)); err != nil {
				t.Errorf("%s: e.Client.Create() error = %v, want nil", file, err)
			}
		}
	}
}

// TestGarageRatchet checks validation ratcheting for GarageCluster and GarageNode, as TestNATSRatchet does.
func TestGarageRatchet(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)

	type kind struct {
		file      string
		of        objectBuilder
		probe     fields
		elsewhere string
		cases     map[string]struct{ invalid, other, valid fields }
	}

	for name, k := range map[string]kind{
		"GarageCluster": {
			file:      garageFile,
			of:        garage,
			probe:     fields{"zone": "a b"},
			elsewhere: "zone",
			cases: map[string]struct{ invalid, other, valid fields }{
				"replicas": {
					invalid: fields{"storage.replicas": int64(99)},
					other:   fields{"storage.replicas": int64(98)},
					valid:   fields{"storage.replicas": int64(9)},
				},
				"data": {invalid: disks(), other: fields{"storage.data": map[string]any{"type": "PersistentVolumeClaim"}}},
				"a variable": {
					invalid: fields{"storage.env": []any{variable("GARAGE_RPC_SECRET")}},
					other:   fields{"storage.env": []any{variable("GARAGE_ADMIN_TOKEN")}},
					valid:   fields{"storage.env": []any{variable("X")}},
				},
				"compression": {
					invalid: fields{"blocks.compressionLevel": "23"},
					other:   fields{"blocks.compressionLevel": "24"},
					valid:   fields{"blocks.compressionLevel": "22"},
				},
				"a timeout": {
					invalid: fields{"network.rpcTimeout": "1us"},
					other:   fields{"network.rpcTimeout": "2us"},
					valid:   fields{"network.rpcTimeout": "2s"},
				},
			},
		},
		"GarageNode": {
			file:      nodeFile,
			of:        node,
			probe:     fields{"zone": "a b"},
			elsewhere: "priorityClassName",
			cases: map[string]struct{ invalid, other, valid fields }{
				"capacity": {invalid: fields{"capacity": "7"}, other: fields{"capacity": "8"}, valid: fields{"capacity": "8Ki"}},
				"tags": {
					invalid: fields{"tags": []any{"tier:x"}},
					other:   fields{"tags": []any{"tier:y"}},
					valid:   fields{"tags": []any{"y"}},
				},
			},
		},
	} {
		loose := copyOfCRD(t, e, k.file)
		objects := map[string]*unstructured.Unstructured{}
		for name, c := range k.cases {
			object := loose.in(k.of(ns, fmt.Sprintf("r-%d", len(objects)), c.invalid))
			gomega.NewWithT(t).Eventually(func() error { return e.Client.Create(t.Context(), object) }, wait).
				Should(gomega.Succeed())
			objects[name] = object
		}

		loose.tighten(t, e, k.of(ns, "probe", k.probe))
		for of, c := range k.cases {
			t.Run(name+"/"+of, func(t *testing.T) {
				update := func(changes fields) error {
					next := loose.in(k.of(ns, objects[of].GetName(), and(changes, fields{k.elsewhere: "elsewhere"})))
					next.SetResourceVersion(objects[of].GetResourceVersion())
					return e.Client.Update(t.Context(), next, client.DryRunAll)
				}
				if err := update(c.invalid); err != nil {
					t.Errorf("updating an unrelated field: %v", err)
				}

				if err := update(c.other); !apierrors.IsInvalid(err) {
					t.Errorf("setting another invalid value: got %v, want Invalid", err)
				}

				if err := update(c.valid); err != nil {
					t.Errorf("correcting the value: %v", err)
				}
			})
		}
	}
}

// TestGarageName checks that names are usable in Service and Pod names.
func TestGarageName(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	const tooLong, noLetter = "name must be at most 41 characters, so that the names and labels derived from " +
		"it fit in 63", "name must start with a letter and contain no dots, because it is used as a Service name"
	for name, wantErr := range map[string]string{
		"a": "", strings.Repeat("a", 41): "", strings.Repeat("a", 42): tooLong, "1a": noLetter, "a.b": noLetter,
	} {
		expectValidation(t, e.Client.Create(t.Context(), garage(ns, name, nil), client.DryRunAll), wantErr)
	}

	const nodeTooLong, dotted = "name must be at most 52 characters, so that the StatefulSet revision label " +
		"fits in 63", "name must not contain dots, because it is part of the Pod's host name"
	for name, wantErr := range map[string]string{
		"1a": "", strings.Repeat("a", 52): "", strings.Repeat("a", 53): nodeTooLong, "a.b": dotted,
	} {
		expectValidation(t, e.Client.Create(t.Context(), node(ns, name, nil), client.DryRunAll), wantErr)
	}
}

func TestGarageCRDsFitClientSideApply(t *testing.T) {
	for _, file := range []string{garageFile, nodeFile} {
		crd, size := env.CRD(t, file)
		note, err := json.Marshal(crd.Object)
		if err != nil {
			t.Fatal(err)
		}
		e := start(t)
		live := &unstructured.Unstructured{}
		live.SetGroupVersionKind(crd.GroupVersionKind())
		if err := e.Client.Get(t.Context(), client.ObjectKey{Name: crd.GetName()}, live); err != nil {
			t.Fatal(err)
		}
		annotations := map[string]string{corev1.LastAppliedConfigAnnotation: string(note)}
		live.SetAnnotations(annotations)

		gomega.NewWithT(t).Expect(e.Client.Update(t.Context(), live, client.DryRunAll)).To(gomega.Succeed(),
			"%s, %d bytes", file, size)
		if !apierrors.IsInvalid(tooLarge(t, e, live)) {
			t.Error("oversized annotation was accepted; maxSize does not match the API server's limit")
		}
	}
}

func tooLarge(t *testing.T, e *env.Env, live *unstructured.Unstructured) error {
	t.Helper()
	live = live.DeepCopy()
	live.SetAnnotations(map[string]string{corev1.LastAppliedConfigAnnotation: strings.Repeat("x", maxSize+1)})
	return e.Client.Update(t.Context(), live, client.DryRunAll)
}
