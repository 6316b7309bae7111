package render

import (
	"cmp"
	"maps"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// snapshotsSubdir is safe in a data directory, where Garage ignores names that are not hexadecimal.
const snapshotsSubdir = "/snapshots"

// durability has the settings that decide what a node keeps in a power cut, with defaults.
type durability struct {
	engine                   v1beta2.DatabaseEngine
	metadataFsync, dataFsync bool
	// snapshotInterval is empty if the operator schedules the snapshots.
	snapshotInterval string
	// snapshotsDir is empty by default, because it depends on the node's volumes.
	snapshotsDir string
}

// durabilityOf returns the cluster's settings, overridden by those of a node.
func durabilityOf(cluster *v1beta2.GarageCluster, own v1beta1.NodeStorage) durability {
	group := cluster.Spec.Storage
	engine := Engine(cluster)
	return durability{
		engine: engine,
		// With Fjall, Garage does not start if metadata_fsync is set.
		metadataFsync:    ptr.Deref(cmp.Or(own.MetadataFsync, group.MetadataFsync), engine != v1beta2.DatabaseFjall),
		dataFsync:        ptr.Deref(cmp.Or(own.DataFsync, group.DataFsync), true),
		snapshotInterval: cmp.Or(own.MetadataAutoSnapshotInterval, group.MetadataAutoSnapshotInterval),
		snapshotsDir:     cmp.Or(own.MetadataSnapshotsDir, group.MetadataSnapshotsDir),
	}
}

// check refuses the settings with which Garage does not start. node is empty for the cluster's own settings.
func (d durability) check(node string) error {
	if _, why := snapshotInterval(d.snapshotInterval); why != "" {
		return refuseNode(node, "spec.storage.metadataAutoSnapshotInterval", "%s", why)
	}
	if d.metadataFsync && d.engine == v1beta2.DatabaseFjall {
		return refuseNode(node, "spec.storage.metadataFsync", "cannot be true with the engine fjall; remove it")
	}
	return nil
}

// snapshotsIn returns the snapshot directory of a storage node. It defaults to the first writable data volume: Garage
// needs room for three copies of the database, and never removes the partial copy of an attempt that ran out of space.
func (d durability) snapshotsIn(disks volumes) string {
	if d.snapshotsDir != "" || len(disks.data) == 0 {
		return d.snapshotsDir
	}
	for _, disk := range disks.data {
		if !disk.readOnly {
			return disk.mount + snapshotsSubdir
		}
	}
	return disks.data[0].mount + snapshotsSubdir
}

// SnapshotVolume returns the usage of the volume with a node's automatic snapshots, or nil if it takes none.
func SnapshotVolume(
	cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode, status v1beta1.GarageNodeStatus,
) *v1beta1.Partition {
	d := durabilityOf(cluster, deref(node.Spec.Storage))
	switch {
	case node.IsGateway() || d.snapshotInterval == v1beta2.SnapshotsNever:
		return nil
	case SnapshotsUseMetadataVolume(cluster, node):
		return status.MetadataPartition
	}
	return status.DataPartition
}

// SnapshotsUseMetadataVolume reports whether a storage node's snapshots are on its metadata volume, instead of on a
// data volume.
func SnapshotsUseMetadataVolume(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	return within(durabilityOf(cluster, deref(node.Spec.Storage)).snapshotsDir, dirMetadata)
}

// OperatorSnapshots reports whether the operator schedules the node's snapshots. With an interval, Garage does.
func OperatorSnapshots(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	return !node.IsGateway() && durabilityOf(cluster, deref(node.Spec.Storage)).snapshotInterval == ""
}

// FlushesBlocks reports whether the node is configured to keep its block files in a power cut.
func FlushesBlocks(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	return durabilityOf(cluster, deref(node.Spec.Storage)).dataFsync
}

// risks returns a sentence for each way in which the settings can lose data.
func (d durability) risks() (found []string) {
	switch {
	case d.engine == v1beta2.DatabaseFjall:
		found = append(found, "The engine fjall cannot flush metadata, so a power cut can lose acknowledged objects")
	case !d.metadataFsync:
		found = append(found,
			"With storage.metadataFsync off, a power cut can lose acknowledged objects and corrupt the metadata database")
	case d.engine == v1beta2.DatabaseSQLite:
		found = append(found,
			"The engine sqlite flushes only at checkpoints, so a power cut can lose the objects of the last 30 seconds")
	}

	if !d.dataFsync {
		found = append(found, "With storage.dataFsync off, a power cut can lose the contents of acknowledged objects")
	}
	if d.snapshotInterval == v1beta2.SnapshotsNever {
		found = append(found, "With storage.metadataAutoSnapshotInterval set to never, a damaged metadata database "+
			"can only be rebuilt from intact replicas")
	} else if within(d.snapshotsDir, dirMetadata) {
		found = append(found, "With storage.metadataSnapshotsDir on the metadata volume, snapshots can fill that volume")
	}
	return found
}

// Risks states what the cluster's settings can lose, followed by what the overrides of the given nodes add.
func Risks(cluster *v1beta2.GarageCluster, nodes ...*v1beta1.GarageNode) (found []string) {
	if cluster.Spec.ConnectTo == nil { // handles and edge gateways store nothing
		found = durabilityOf(cluster, v1beta1.NodeStorage{}).risks()
	}
	affected := map[string][]string{}
	for _, node := range nodes {
		if !IsStatefulStorage(node) {
			continue
		}
		for _, risk := range durabilityOf(cluster, *node.Spec.Storage).risks() {
			if !slices.Contains(found, risk) {
				affected[risk] = append(affected[risk], node.Name)
			}
		}
	}

	for _, risk := range slices.Sorted(maps.Keys(affected)) {
		found = append(found, risk+" (on "+msgfmt.Names(affected[risk])+")")
	}
	return found
}

// KeepSnapshotsDir sets the snapshot directory to Garage's own default if Garage schedules snapshots, so that they stay
// where an installation had them before a takeover.
func KeepSnapshotsDir(storage *v1beta2.StorageSpec, nodes ...*v1beta1.GarageNode) {
	hasInterval := func(node *v1beta1.GarageNode) bool {
		return deref(node.Spec.Storage).MetadataAutoSnapshotInterval != ""
	}
	if storage.MetadataAutoSnapshotInterval != "" || slices.ContainsFunc(nodes, hasInterval) {
		storage.MetadataSnapshotsDir = cmp.Or(storage.MetadataSnapshotsDir, dirMetadata+snapshotsSubdir)
	}
}
