package render

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestEveryWayToUnflushedWritesIsARisk(t *testing.T) {
	for _, c := range []struct{ cluster, node, want string }{
		{},
		{cluster: "storage: {metadataSnapshotsDir: /data/data/s, metadataAutoSnapshotInterval: 1h}"},
		{cluster: "connectTo: {}, database: {engine: sqlite}"},
		{node: "gateway: true, storage: {dataFsync: false}"},
		{cluster: "storage: {metadataFsync: false}", want: "metadataFsync off"},
		{cluster: "storage: {dataFsync: false}", node: "storage: {}", want: "dataFsync off"},
		{cluster: "storage: {metadataAutoSnapshotInterval: never}", want: "set to never"},
		{cluster: "storage: {metadataSnapshotsDir: /data/metadata/s}", want: "can fill"},
		{cluster: "database: {engine: sqlite}", want: "sqlite"},
		{cluster: "database: {engine: fjall}", want: "fjall"},
		{node: "storage: {metadataFsync: false}", want: "database (on a)"},
		{node: "storage: {dataFsync: false}", want: "objects (on a)"},
		{node: "storage: {metadataAutoSnapshotInterval: never}", want: "replicas (on a)"},
	} {
		cluster := &v1beta2.GarageCluster{}
		node := &v1beta1.GarageNode{}
		node.Name = "a"
		for into, text := range map[any]string{&cluster.Spec: c.cluster, &node.Spec: c.node} {
			if err := yaml.UnmarshalStrict([]byte("{"+text+"}"), into); err != nil {
				t.Fatal(err)
			}
		}

		got := Risks(cluster, node)
		if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSnapshotsAvoidReadOnlyDisks(t *testing.T) {
	disks := volumes{data: []disk{{mount: "/old", readOnly: true}, {mount: "/new"}, {mount: "/third"}}}
	if got := (durability{}).snapshotsIn(disks); got != "/new/snapshots" {
		t.Errorf("got %s", got)
	}
}

func TestFjallRefusesMetadataFsync(t *testing.T) {
	cluster := &v1beta2.GarageCluster{}
	cluster.Spec.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseFjall}
	cluster.Spec.Storage.MetadataFsync = new(true)
	if _, err := settingsOf(cluster); err == nil {
		t.Error("accepted a configuration with which Garage does not start")
	}
}

func TestTakeoverKeepsExplicitSettingsAndTheSnapshotDirectory(t *testing.T) {
	got := v1beta2.StorageSpec{DataFsync: new(true), MetadataAutoSnapshotInterval: "1h"}
	KeepSnapshotsDir(&got)
	if got.MetadataFsync != nil {
		t.Errorf("got.MetadataFsync = %v, want nil", *got.MetadataFsync)
	}
	if !*got.DataFsync {
		t.Error("got.DataFsync = false, want true")
	}
	if got.MetadataAutoSnapshotInterval != "1h" {
		t.Errorf(`got.MetadataAutoSnapshotInterval = %q, want "1h"`, got.MetadataAutoSnapshotInterval)
	}
	if got.MetadataSnapshotsDir != "/data/metadata/snapshots" {
		t.Errorf(`got.MetadataSnapshotsDir = %q, want "/data/metadata/snapshots"`, got.MetadataSnapshotsDir)
	}
}

func TestTakeoverKeepsTheSnapshotDirectoryOfOneNode(t *testing.T) {
	got := v1beta2.StorageSpec{}
	node := &v1beta1.GarageNode{}
	node.Spec.Storage = &v1beta1.NodeStorage{MetadataAutoSnapshotInterval: "1h"}
	KeepSnapshotsDir(&got, node)
	if got.MetadataSnapshotsDir != "/data/metadata/snapshots" {
		t.Errorf("got %+v", got)
	}
}
