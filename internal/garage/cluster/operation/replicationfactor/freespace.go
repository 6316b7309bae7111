package replicationfactor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// sharedDiskRatio is how many times a node's capacity a file system may hold before it counts as shared.
	sharedDiskRatio = 2
	// metadataPerEntry is the size of the database for each object or block, as measured in docs/benchmarks.md.
	metadataPerEntry = 1 << 10
	defaultBlockSize = 1 << 20
	contentsTimeout  = 10 * time.Second
)

// Contents are the sizes of one replica of all buckets, in bytes.
type Contents struct {
	// Data is the size before compression. Metadata is an estimate from the number of objects and blocks.
	Data, Metadata uint64
}

// readContents adds up the counters of the buckets. They stand in for the usage of a volume that holds other files too.
func readContents(ctx context.Context, env step.Env, snap observe.Snapshot) fact.Fact[Contents] {
	nodes := lists.Filter(storageNodes(snap), func(node observe.Node) bool {
		return snap.StoresData(node) && isWorking(snap, node)
	})
	if len(nodes) == 0 {
		return fact.Unknown[Contents]("no storage node responds")
	}

	ctx, cancel := latency.WithTimeout(ctx, contentsTimeout)
	defer cancel()
	ctx, lease := memlimit.Open(ctx) // the replies are not kept
	defer lease.Release()

	api, err := env.Admin.Client(ctx, nodes[0])
	if err != nil {
		return fact.Unknown[Contents](err.Error())
	}
	ids, err := api.ListBucketIDs(ctx)
	if err != nil {
		return fact.Unknown[Contents](err.Error())
	}

	var bytes, objects uint64
	for _, id := range ids {
		bucket, err := api.GetBucket(ctx, id)
		if err != nil {
			return fact.Unknown[Contents](err.Error())
		}
		bytes += uint64(max(bucket.Bytes+bucket.UploadBytes, 0))
		objects += uint64(max(bucket.Objects, 0))
	}

	blocks := bytes / cmp.Or(snap.Plan.BlockSize(), defaultBlockSize)
	return fact.Known(Contents{Data: bytes, Metadata: (objects + blocks) * metadataPerEntry})
}

// A volume is the data or the metadata volume of a storage node.
type volume struct {
	space fact.Fact[adminapi.Space]
	// dedicated is true if the file system's usage is known to be that of this volume.
	dedicated bool
}

// disksOf returns a node's file systems. Before Garage 2.4, only its peers may report them.
func (in Input) disksOf(node observe.Node) (data, metadata fact.Fact[adminapi.Space]) {
	process, _ := in.Processes.Verified(node).Get()
	data, metadata = process.Disks()
	if _, known := data.Get(); !known {
		if seen := in.Newest().Status.Find(process.ID); seen != nil {
			return seen.Data, seen.Metadata
		}
	}
	return data, metadata
}

func (in Input) dataVolume(node observe.Node) volume {
	data, _ := in.disksOf(node)
	space, known := data.Get()
	id := observe.RecordedID(node.GarageNode)
	role := lists.FirstOrZero(in.Newest().Layout.Roles, func(r adminapi.NodeRole) bool { return r.ID == id })
	capacity, _ := role.Capacity.Storage()
	return volume{space: data, dedicated: known && space.Total <= sharedDiskRatio*capacity}
}

func (in Input) metadataVolume(node observe.Node) volume {
	_, metadata := in.disksOf(node)
	_, known := metadata.Get()
	hasData := slices.ContainsFunc(in.Rendered[node.Name()].PVCs, func(pvc render.PVC) bool {
		return !pvc.IsMetadata() && pvc.Name == render.MetadataPVCOf(node.GarageNode)
	})
	return volume{space: metadata, dedicated: known && !hasData && observe.MetadataUsage(node) > 0}
}

// checkFreeSpace blocks if a metadata snapshot, or the additional replicas of the blocks or the metadata, may not fit.
func (in Input) checkFreeSpace() wait.Wait {
	if in.forced() {
		return wait.Wait{}
	}

	contents, _ := in.Contents.Get()
	return forEach(GateSpace, storageNodes(in.Snapshot), func(node observe.Node) string {
		if process, _ := in.Processes.Verified(node).Get(); process.FullDisk() != "" {
			return "has too little free space on its " + process.FullDisk() + " volume"
		}
		return cmp.Or(
			in.whyTooSmall(node, "data", in.dataVolume, contents.Data),
			in.whyTooSmall(node, "metadata", in.metadataVolume, contents.Metadata),
			in.whyNoSnapshotRoom(node))
	}).With(wait.EditSpec("Expand the volumes"), in.forceRemedy())
}

// whyNoSnapshotRoom returns "" unless the node's next snapshot is likely to fill its volume. Garage would leave the
// partial copy there, so that writes would fail even after the migration is cancelled.
func (in Input) whyNoSnapshotRoom(node observe.Node) string {
	if in.isDeferred(node) || in.SnapshotRequested[node.Name()] {
		return ""
	}

	contents, _ := in.Contents.Get()
	holders := slices.DeleteFunc(storageNodes(in.Snapshot), in.isDeferred)
	database := contents.Metadata * uint64(render.Factor(in.Cluster)) / uint64(len(holders))
	metadata := in.metadataVolume(node)
	if metadata.dedicated {
		usage, _ := metadata.space.Get()
		database = usage.Total - min(usage.Available, usage.Total)
	}

	kind, target := "data", in.dataVolume(node)
	if render.SnapshotsUseMetadataVolume(in.Cluster, node.GarageNode) {
		kind, target = "metadata", metadata
	}
	if space, reported := target.space.Get(); reported && space.Available < database {
		return "has too little free space on its " + kind + " volume for a snapshot of its database"
	}
	return ""
}

// whyTooSmall scales the usage of one kind of volume by the ratio of the factors, and gives each new node an equal
// share. It returns "" if the node has room for that, or does not report its free space. counted is from in.Contents.
func (in Input) whyTooSmall(node observe.Node, kind string, volumeOf func(observe.Node) volume, counted uint64) string {
	holders := slices.DeleteFunc(storageNodes(in.Snapshot), in.isDeferred)
	from := float64(render.Factor(in.Cluster))
	to := float64(render.DesiredFactor(in.Cluster))
	share := to / from / max(float64(in.plannedNodes()), to)

	sources := holders
	if !in.isDeferred(node) {
		sources = observe.Nodes{node}
		share = share*float64(len(holders)) - 1
	}
	space, reported := volumeOf(node).space.Get()
	if !reported || share <= 0 {
		return ""
	}

	_, isCounted := in.Contents.Get()
	unknown := "may have too little free space, because the size of the " + kind + " is unknown: " + in.Contents.Why()
	why := "has too little free space on its " + kind + " volume"
	var stored float64
	for _, source := range sources {
		disk := volumeOf(source)
		usage, known := disk.space.Get()
		used := float64(usage.Total - min(usage.Available, usage.Total))
		average := float64(counted) * from / float64(len(holders))
		switch {
		case disk.dedicated:
			stored += used
		case isCounted && known:
			stored += min(used, average)
		case isCounted:
			stored += average
		case known: // the usage of the whole file system is an upper bound
			stored += used
			why = unknown
		default:
			return unknown
		}
	}

	if stored*share <= float64(space.Available) {
		return ""
	}
	return why
}
