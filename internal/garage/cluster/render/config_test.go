package render_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/pelletier/go-toml/v2"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func parse(t *testing.T, text []byte) map[string]any {
	t.Helper()
	out := map[string]any{}
	if err := toml.Unmarshal(text, &out); err != nil {
		t.Fatalf("garage.toml: %v\n%s", err, text)
	}
	return out
}

// flat flattens a TOML table into dotted keys.
func flat(prefix string, table map[string]any, into map[string]any) {
	for key, value := range table {
		switch value := value.(type) {
		case map[string]any:
			flat(prefix+key+".", value, into)
		case []any:
			for _, entry := range value {
				if disk, ok := entry.(map[string]any); ok {
					flat(prefix+key+".", disk, into)
				}
			}
			into[prefix+key] = value
		default:
			into[prefix+key] = value
		}
	}
}

// The variants that run against real servers must cover every key.
func TestEveryKeyIsRendered(t *testing.T) {
	seen := map[string]any{}
	for _, in := range variants() {
		flat("", parse(t, first(t, in).Config), seen)
	}
	if diff := cmp.Diff(slices.Sorted(maps.Keys(render.ConfigKeys())), slices.Sorted(maps.Keys(seen))); diff != "" {
		t.Errorf("keys (-defined +rendered):\n%s", diff)
	}
}

// TestConfig checks individual keys of garage.toml. A nil value means that the key must be absent.
func TestConfig(t *testing.T) {
	spec := func(change func(*v1beta2.GarageClusterSpec)) render.Input {
		return with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) { change(spec) })
	}
	for name, c := range map[string]struct {
		in   render.Input
		want map[string]any
	}{
		"defaults": {
			in: quickstart(),
			want: map[string]any{
				"metadata_dir": "/data/metadata", "data_dir": "/data/data", "db_engine": "lmdb",
				"replication_factor": int64(3), "consistency_mode": "consistent",
				"rpc_bind_addr": "[::]:3901", "s3_api.api_bind_addr": "[::]:3900", "s3_api.s3_region": "garage",
				"s3_web.bind_addr":   "[::]:3902",
				"s3_web.root_domain": ".demo.objects.svc", "admin.api_bind_addr": "[::]:3903",
				"k2v_api.api_bind_addr": nil, "rpc_public_addr": nil,
				"compression_level": nil, "admin.admin_token": nil, "rpc_secret_file": nil, "metadata_fsync": true,
				"data_fsync": true, "metadata_snapshots_dir": "/data/data/snapshots",
			},
		},
		"Garage's own defaults": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.Storage.MetadataFsync = new(false)
				s.Storage.DataFsync = new(false)
				s.Storage.MetadataAutoSnapshotInterval = v1beta2.SnapshotsNever
			}),
			want: map[string]any{
				"metadata_fsync": nil, "data_fsync": nil, "metadata_auto_snapshot_interval": nil,
			},
		},
		"factor 2 with Fjall": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.Replication.Factor = 2
				s.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseFjall}
			}),
			want: map[string]any{"metadata_fsync": nil},
		},
		"compression level zero": {
			in:   spec(func(s *v1beta2.GarageClusterSpec) { s.Blocks.CompressionLevel = "0" }),
			want: map[string]any{"compression_level": int64(0)},
		},
		"level below zero": {
			in:   spec(func(s *v1beta2.GarageClusterSpec) { s.Blocks.CompressionLevel = "-7" }),
			want: map[string]any{"compression_level": int64(-7)},
		},
		"no compression": {
			in:   spec(func(s *v1beta2.GarageClusterSpec) { s.Blocks.CompressionLevel = "none" }),
			want: map[string]any{"compression_level": "none"},
		},
		"sizes to the byte": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.Blocks.Size = size("1M")
				s.Blocks.RAMBufferMax = size("1.5Gi")
				s.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseFjall, FjallBlockCacheSize: size("64Mi")}
			}),
			want: map[string]any{
				"block_size": int64(1_000_000), "block_ram_buffer_max": int64(1_610_612_736), "db_engine": "fjall",
				"fjall_block_cache_size": int64(67_108_864), "lmdb_map_size": nil,
			},
		},
		"durations": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.Network = &v1beta2.NetworkSpec{RPCTimeout: "1m0.5s", RPCPingTimeout: "250ms"}
				s.Storage.MetadataAutoSnapshotInterval = "1d 2h 0.5m"
			}),
			want: map[string]any{
				"rpc_timeout_msec": int64(60_500), "rpc_ping_timeout_msec": int64(250), "metadata_auto_snapshot_interval": "93630s",
			},
		},
		"address overrides port": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.S3API = &v1beta2.S3APISpec{BindAddress: "0.0.0.0:80", BindPort: 3900}
				s.Admin = &v1beta2.AdminSpec{BindPort: 13903}
			}),
			want: map[string]any{"s3_api.api_bind_addr": "0.0.0.0:80", "admin.api_bind_addr": "[::]:13903"},
		},
		"public endpoint": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.S3API = &v1beta2.S3APISpec{RootDomain: ".a", PublicEndpoint: "https://a", PublicEndpointPathStyle: new(false)}
			}),
			want: map[string]any{"s3_api.public_endpoint": "https://a", "s3_api.public_endpoint_path_style": false},
		},
		"web off": {
			in: spec(func(s *v1beta2.GarageClusterSpec) {
				s.WebAPI = &v1beta2.WebAPISpec{Enabled: new(false), RootDomain: ".x"}
			}),
			want: map[string]any{"s3_web.bind_addr": nil, "s3_web.root_domain": nil},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := map[string]any{}
			flat("", parse(t, first(t, c.in).Config), got)
			for key, want := range c.want {
				if diff := cmp.Diff(want, got[key]); diff != "" {
					t.Errorf("%s (-want +got):\n%s", key, diff)
				}
			}
		})
	}
}

// A GarageNode's storage settings override the group's individually, and errors in them name the node.
func TestOwnStorageSettings(t *testing.T) {
	type settings = map[string]any
	group := settings{
		"metadata_fsync": true, "data_fsync": true, "metadata_auto_snapshot_interval": "5400s",
		"metadata_snapshots_dir": "/data/metadata/copies",
	}

	for name, c := range map[string]struct {
		own     v1beta1.NodeStorage
		want    settings // overrides of the group's settings
		refused string
	}{
		"none": {},
		"all": {
			own: v1beta1.NodeStorage{
				MetadataFsync: new(false), DataFsync: new(false), MetadataAutoSnapshotInterval: "6h",
				MetadataSnapshotsDir: "/mnt/old/copies",
			},
			want: settings{
				"metadata_fsync": nil, "data_fsync": nil, "metadata_auto_snapshot_interval": "21600s",
				"metadata_snapshots_dir": "/mnt/old/copies",
			},
		},
		"one": {own: v1beta1.NodeStorage{DataFsync: new(false)}, want: settings{"data_fsync": nil}},
		"snapshots too often": {
			own:     v1beta1.NodeStorage{MetadataAutoSnapshotInterval: "1m"},
			want:    nil,
			refused: "demo-storage-0 spec.storage.metadataAutoSnapshotInterval",
		},
		"snapshots outside volumes": {
			own:     v1beta1.NodeStorage{MetadataSnapshotsDir: "/tmp/x"},
			want:    nil,
			refused: "demo-storage-0 spec.storage.metadataSnapshotsDir",
		},
		"snapshots at volume root": {
			own:     v1beta1.NodeStorage{MetadataSnapshotsDir: "/mnt/old"},
			want:    nil,
			refused: "demo-storage-0 spec.storage.metadataSnapshotsDir",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan(t, everything())
			node := auto(t, p, 0)
			storage := node.Spec.Storage
			storage.MetadataFsync = c.own.MetadataFsync
			storage.DataFsync = c.own.DataFsync
			storage.MetadataAutoSnapshotInterval = c.own.MetadataAutoSnapshotInterval
			storage.MetadataSnapshotsDir = c.own.MetadataSnapshotsDir

			out, err := p.Node(node)
			if c.refused != "" {
				if got := unsupported(t, err); got != c.refused {
					t.Errorf("refuses %s, want %s: %v", got, c.refused, err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}

			config := parse(t, out.Config)
			for key, want := range group {
				if own, ok := c.want[key]; ok {
					want = own
				}
				if diff := cmp.Diff(want, config[key]); diff != "" {
					t.Errorf("%s (-want +got):\n%s", key, diff)
				}
			}

			if own := len(c.want) > 0; out.Shared == own {
				t.Errorf("unexpected Shared = %v", out.Shared)
			}
		})
	}
}

// Top-level keys must precede all tables, or TOML would place them inside a table.
func TestBareKeysFirst(t *testing.T) {
	for name, in := range variants() {
		text := string(first(t, in).Config)
		_, tables, _ := strings.Cut(text, "\n[")
		for key := range render.ConfigKeys() {
			if !strings.Contains(key, ".") && strings.Contains(tables, "\n"+key+" ") {
				t.Errorf("%s: %s comes after a table:\n%s", name, key, text)
			}
		}
	}
}

// Each data path has either a capacity with a unit or read_only.
func TestDataDir(t *testing.T) {
	want := []any{
		map[string]any{"path": "/data/hdd1", "capacity": "1099511627776B"},
		map[string]any{"path": "/data/hdd2", "capacity": "966367641600B"},
		map[string]any{"path": "/mnt/old", "read_only": true},
	}
	if diff := cmp.Diff(want, parse(t, first(t, paths()).Config)["data_dir"]); diff != "" {
		t.Errorf("data_dir (-want +got):\n%s", diff)
	}
}

// TestPublicAddress checks the advertised RPC address and the matching role tag.
func TestPublicAddress(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, group, node string
		manual               bool
		announced, tag       string
	}{
		"none":            {},
		"cluster address": {cluster: "a:1", announced: "a:1"},
		"group address":   {cluster: "a:1", group: "b:2", announced: "b:2"},
		"group address with ordinal": {
			cluster: "a:1", group: "b{ordinal}:390{ordinal}", announced: "b1:3901", tag: "b1:3901",
		},
		"node address":                   {cluster: "a:1", group: "b{ordinal}:2", node: "c:3", announced: "c:3", tag: "c:3"},
		"manual node ignores ordinal":    {cluster: "a:1", group: "b{ordinal}:2", manual: true, announced: "a:1"},
		"manual node without fallback":   {group: "b{ordinal}:2", manual: true},
		"manual node with group address": {group: "b:2", manual: true, announced: "b:2"},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
				spec.Network = &v1beta2.NetworkSpec{RPCPublicAddr: c.cluster}
				spec.Storage.RPCPublicAddr = c.group
			}))
			node := auto(t, p, 1)
			node.Spec.Network.RPCPublicAddr = c.node
			if c.manual {
				node.Labels = nil
			}

			out := rendered(t, p, node)
			if address, _ := parse(t, out.Config)["rpc_public_addr"].(string); address != c.announced {
				t.Errorf("announces %q, want %q", address, c.announced)
			}
			if own := c.tag != ""; out.Shared == own {
				t.Errorf("unexpected Shared = %v", out.Shared)
			}

			tag := ""
			for _, of := range role(t, p, node).Tags {
				if value, found := strings.CutPrefix(of, v1beta2.TagRPCAddress); found {
					tag = value
				}
			}

			if tag != c.tag {
				t.Errorf("has the tag %q, want %q", tag, c.tag)
			}
		})
	}
}

// ConfigMaps are immutable, named after their content, and shared by nodes without overrides.
func TestConfigMaps(t *testing.T) {
	p := plan(t, quickstart())
	one := rendered(t, p, auto(t, p, 0))
	two := rendered(t, p, auto(t, p, 1))
	if diff := cmp.Diff(one.ConfigMap, two.ConfigMap); diff != "" || !one.Shared {
		t.Errorf("equal nodes (shared %v):\n%s", one.Shared, diff)
	}

	own := auto(t, p, 2)
	own.Spec.Network.RPCPublicAddr = "c:3"
	three := rendered(t, p, own)
	if three.Shared || three.ConfigMap.Name == one.ConfigMap.Name {
		t.Errorf("a node with its own address shares ConfigMap %s", three.ConfigMap.Name)
	}

	other := rendered(t, plan(t,
		with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) { spec.Replication.Factor = 2 })), auto(t, p, 0))
	if other.ConfigMap.Name == one.ConfigMap.Name || other.ConfigHash == one.ConfigHash {
		t.Errorf("a different configuration has the same name %s", other.ConfigMap.Name)
	}

	for _, node := range []render.Node{one, three} {
		config := node.ConfigMap
		if config.Immutable == nil {
			t.Error("config.Immutable = nil, want a value")
			continue
		}
		if !*config.Immutable {
			t.Error("config.Immutable = false, want true")
		}
		if config.Data[render.ConfigKey] != string(node.Config) {
			t.Errorf("config.Data[render.ConfigKey] = %q, want %q", config.Data[render.ConfigKey], string(node.Config))
		}

		if got := pod(node).Volumes[0].ConfigMap.Name; got != config.Name {
			t.Errorf("the Pod mounts %s, want %s", got, config.Name)
		}
	}
}

// Names derived from the longest GarageCluster name stay within Kubernetes limits.
func TestLongestNames(t *testing.T) {
	p := plan(t, with(func(in *render.Input, _ *v1beta2.GarageClusterSpec) { in.Cluster.Name = strings.Repeat("a", 41) }))
	node := auto(t, p, 49)
	node.Spec.Network.RPCPublicAddr = "c:3"
	if name := rendered(t, p, node).ConfigMap.Name; len(name) > 253 || len(node.Name) > 52 {
		t.Errorf("%d and %d characters: %s, %s", len(name), len(node.Name), name, node.Name)
	}
}

func role(t *testing.T, p *render.Plan, node *v1beta1.GarageNode) render.Role {
	t.Helper()
	out, err := p.Role(node)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestRole(t *testing.T) {
	p := plan(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
		spec.Zone = "ber-1"
		spec.DefaultNodeTags = []string{"ssd", "eu"}
		spec.Storage.CapacityReservePercent = new(int32(10))
	}))
	node := auto(t, p, 2)
	node.Spec.Tags = []string{"eu", "rack:7"}
	own := []string{"cluster:demo/objects", "cluster-uid:7f0c", "tier:storage"}
	want := render.Role{
		Zone: "ber-1", Capacity: 90 << 30, Tags: append(slices.Clone(own), "demo-storage-2-0", "ssd", "eu", "rack:7"),
	}

	if diff := cmp.Diff(want, role(t, p, node)); diff != "" {
		t.Errorf("role (-want +got):\n%s", diff)
	}

	node.Spec.Storage = nil
	node.Spec.External = &v1beta1.ExternalNode{Address: "fd00::1"}
	want.Tags = append(slices.Clone(own), "rpc-address:[fd00::1]:3901", "ssd", "eu", "rack:7")
	if diff := cmp.Diff(want, role(t, p, node)); diff != "" {
		t.Errorf("role of an external node (-want +got):\n%s", diff)
	}
}

func TestCapacity(t *testing.T) {
	for name, c := range map[string]struct {
		in      render.Input
		reserve int32
		want    int64
	}{
		"one volume":         {in: quickstart(), reserve: 0, want: 100 << 30},
		"7% reserve":         {in: quickstart(), reserve: 7, want: 99857989632},
		"50% reserve":        {in: quickstart(), reserve: 50, want: 50 << 30},
		"writable paths":     {in: paths(), reserve: 0, want: 1024<<30 + 900<<30},
		"paths with reserve": {in: paths(), reserve: 50, want: (1024<<30 + 900<<30) / 2},
		"emptyDir": {
			in: with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
				spec.Storage.Data.Type = v1beta2.VolumeTypeEmptyDir
			}),
			reserve: 0,
			want:    100 << 30,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.in.Cluster.Spec.Storage.CapacityReservePercent = &c.reserve
			if got := auto(t, plan(t, c.in), 0).Spec.Capacity.Value(); got != c.want {
				t.Errorf("%d bytes, want %d", got, c.want)
			}
		})
	}
}

func TestZoneRedundancy(t *testing.T) {
	for spec, want := range map[v1beta2.ReplicationSpec]string{
		{}: "0 false",
		{ZoneRedundancyMode: v1beta2.ZoneRedundancyMaximum}:                            "0 true",
		{ZoneRedundancyMode: v1beta2.ZoneRedundancyAtLeast, ZoneRedundancyMinZones: 2}: "2 false",
	} {
		cluster := quickstart().Cluster
		cluster.Spec.Replication = spec
		least, maximum := render.ZoneRedundancy(cluster)
		if got := fmt.Sprint(least, maximum); got != want {
			t.Errorf("%+v is %s, want %s", spec, got, want)
		}
	}
}
