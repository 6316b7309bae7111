package observe

import (
	"cmp"
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
)

// maxExplained bounds the event queries of one reconcile.
const maxExplained = 8

// ExplainPods returns, by node name, the reason that Kubernetes reports for a missing or unready Pod. It also sets the
// Refusal and the DeadHost of the nodes.
func ExplainPods(ctx context.Context, live client.Reader, nodes Nodes, now time.Time) map[string]string {
	ForEach(len(nodes), func(i int) {
		node := &nodes[i]
		if node.Pod != nil && !node.GarageNode.InPool() && render.EphemeralVolume(node.Pod.Spec) == "" {
			node.DeadHost = scheduling.CheckNodeAlive(ctx, live, node.Name(), node.Pod, now)
		}
	})

	problems := map[string]string{}
	for i, node := range nodes {
		switch {
		case len(problems) == maxExplained:
			return problems
		case node.DeadHost.Blocks():
			problems[node.Name()] = "Node " + node.Pod.Spec.NodeName + " is not ready"
		case node.Pod == nil && node.Workload != nil:
			problems[node.Name()] = node.Workload.CreateFailure(ctx, live)
			nodes[i].Refusal = scheduling.CheckAdmitted(node.GarageNode.Namespace, node.Name(), problems[node.Name()])
		case node.Pod != nil && node.Pod.DeletionTimestamp == nil && !node.Ready():
			problems[node.Name()] = cmp.Or(node.HostProblem(), node.S3Problem(), pods.Explain(ctx, live, node.Pod))
		}
	}
	return problems
}

// Disks returns the usage of the node's data and metadata file systems. Before Garage 2.4, only the cluster status
// reports them.
func (p Process) Disks() (data, metadata fact.Fact[adminapi.Space]) {
	if _, known := p.Info.Data.Get(); !known {
		if node := p.Status.Find(p.ID); node != nil {
			return node.Data, node.Metadata
		}
	}
	return p.Info.Data, p.Info.Metadata
}

// A file system counts as full if its free space is below both limits.
const (
	fullBelowBytes   = 16 << 20
	fullBelowPercent = 1
)

// FullDisk returns "metadata" or "data" if that file system has less than 16 MiB and less than 1% free, and ""
// otherwise. Garage keeps reporting a healthy cluster while writes to such a node fail.
func (p Process) FullDisk() string {
	isFull := func(disk fact.Fact[adminapi.Space]) bool {
		space, known := disk.Get()
		return known && space.Available < min(fullBelowBytes, space.Total*fullBelowPercent/100)
	}
	data, metadata := p.Disks()

	switch {
	case isFull(metadata):
		return "metadata"
	case isFull(data):
		return "data"
	}
	return ""
}

// MetadataUsage returns the used bytes of the metadata volume, or 0 if unknown. A file system that is larger than its
// PVC is shared with other data, so its usage does not describe the database.
func MetadataUsage(node Node) int64 {
	disk := node.GarageNode.Status.MetadataPartition
	pvc := node.PVC(render.MetadataPVCOf(node.GarageNode))
	if disk == nil || pvc == nil || disk.Total.Cmp(*pvc.Status.Capacity.Storage()) > 0 {
		return 0
	}
	return disk.Total.Value() - disk.Available.Value()
}

const (
	// keptSnapshots is the number of metadata snapshots that Garage keeps.
	keptSnapshots = 2
	// snapshotReserveDivisor reserves a tenth of the volume for the snapshots of a database of unknown size.
	snapshotReserveDivisor = 10
)

// LacksSnapshotRoom reports whether two more snapshots might not fit on their volume, according to the node's status.
// If the size of the database is unknown, it asks for a tenth of the volume.
func (s Snapshot) LacksSnapshotRoom(node Node, status v1beta1.GarageNodeStatus) bool {
	volume := render.SnapshotVolume(s.Cluster, node.GarageNode, status)
	if volume == nil || volume.Available == nil || volume.Total == nil {
		return false
	}

	needed := keptSnapshots * MetadataUsage(node)
	if needed == 0 {
		needed = volume.Total.Value() / snapshotReserveDivisor
	}
	return volume.Available.Value() < needed
}
