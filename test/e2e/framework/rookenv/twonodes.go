//go:build linux

package rookenv

import (
	"context"
	"io"
	"os"
	"strconv"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// The bays of UpOnTwoNodes.
const (
	// SharedBay is in Node. Its disk has an OSD on each of two partitions.
	SharedBay = iota
	// WholeBay is in SpareNode, and has one OSD.
	WholeBay
	// PartitionBay is in SpareNode. Its disk has an OSD on the second of two partitions.
	PartitionBay
)

// UpOnTwoNodes is like Up, with four OSDs on two nodes, host networking and msgr2. It needs ROOK_DIR.
func UpOnTwoNodes(ctx context.Context, name string, progress io.Writer) (*Env, error) {
	if err := toolbox.EnsureNeeds(ctx, progress, toolbox.Need{Command: "sfdisk", Package: "fdisk"}); err != nil {
		return nil, err
	}

	base, err := framework.Up(ctx, cluster.Config{Name: name, Nodes: 2, PrivateDevices: true, Progress: progress})
	if err != nil {
		return nil, err
	}

	e := &Env{Env: base, RookDir: os.Getenv("ROOK_DIR"), ExtraOSDs: 1}
	for bay, partitions := range []int{SharedBay: 2, WholeBay: 0, PartitionBay: 2} {
		if err := e.SwapPartitioned(bay, "OLD"+strconv.Itoa(bay), partitions); err != nil {
			return nil, err
		}
	}

	kubectl := func(args ...string) step {
		return func(ctx context.Context) error { return e.Run(ctx, args...) }
	}
	createCluster := func(ctx context.Context) error { return e.apply(ctx, "twonodes") }
	return e.start(ctx,
		kubectl("cordon", SpareNode), e.loadImage, e.prepare, e.installRook,
		kubectl("rollout", "status", "--timeout=5m", "deployment/rook-ceph-operator"),
		kubectl("uncordon", SpareNode), createCluster, e.waitForRook, e.startClient, e.createPool)
}

// SwapPartitioned puts a disk with the given number of blank partitions in a bay of UpOnTwoNodes.
func (e *Env) SwapPartitioned(bay int, serial string, partitions int) error {
	node := SpareNode
	if bay == SharedBay {
		node = Node
	}
	return e.swap(node, bay, cluster.DiskOptions{Bytes: 2 * diskBytes, Serial: serial, Partitions: partitions})
}
