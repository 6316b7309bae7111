package drain

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateFreeSpace waits for enough free space on the other nodes for the data of the draining node.
var GateFreeSpace = wait.Gate{Name: "RoomForData", Reason: v1beta2.ReasonInsufficientCapacity}

// defaultBlockSize is Garage's default, in bytes.
const defaultBlockSize = 1 << 20

// checkFreeSpace blocks if the source's data may not fit on the destinations. Full disks would stall writes, and
// cancelling would not help because it needs the same copies.
func checkFreeSpace(p *proof) wait.Wait {
	state, responded := p.sourceState()
	var free, most uint64
	for _, role := range p.latest.Roles {
		if !role.Stores() {
			continue
		}

		space, reported := spaceOf(state.Status, role.ID)
		switch {
		case !reported:
			return wait.Wait{} // not reported before Garage 2.4, or by a node that has just started
		case p.leaves(role.ID):
			most += p.storedBytes(role.ID, space)
		default:
			free += space.Available
		}
	}

	subject := p.journal.Name
	if len(p.Retiring) > 0 {
		subject = "the site"
	}

	cause := fmt.Sprintf("%s may hold about %s, but the other nodes have only about %s free",
		subject, approximateSize(most), approximateSize(free))
	if _, counted := state.size().Get(); state.SlowCount && !counted {
		cause += "; this includes its whole file system, and can fall once it has counted its blocks"
	}
	return p.unlessJoining(GateFreeSpace.If(responded && most > free, cause)).
		With(wait.EditSpec("Expand their volumes or delete objects"))
}

// storedBytes returns the lower of two upper bounds for a node's data: the used space of its file system, and its block
// count times the block size.
func (p *proof) storedBytes(id adminapi.NodeID, space adminapi.Space) uint64 {
	most := space.Total - min(space.Available, space.Total)
	for _, m := range p.Members {
		state, _ := m.State.Get()
		if size, counted := state.size().Get(); counted && m.ID == id {
			most = min(most, size.Blocks*cmp.Or(p.BlockSize, defaultBlockSize))
		}
	}
	return most
}

// approximateSize rounds down by at most an eighth, so that the message does not change with every write.
func approximateSize(bytes uint64) string {
	const significantBits = 4
	spare := max(bits.Len64(bytes)-significantBits, 0)
	rounded := (bytes >> spare) << spare
	return resource.NewQuantity(int64(rounded), resource.BinarySI).String()
}

func spaceOf(status adminapi.ClusterStatus, id adminapi.NodeID) (adminapi.Space, bool) {
	for _, node := range status.Nodes {
		if node.ID == id {
			return node.Data.Get()
		}
	}
	return adminapi.Space{}, false
}

// UnknownAmount is the result of DescribeStored if a node does not count its blocks.
const UnknownAmount = "Garage does not report how much data moves"

// DescribeStored describes the most data that the nodes store together, divided by replicas. It returns "" if they are
// empty.
func DescribeStored(
	ctx context.Context, env step.Env, snap observe.Snapshot, ids []adminapi.NodeID, replicas uint64,
) string {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // a user is waiting for this estimate
	defer cancel()

	var bytes, blocks uint64
	for _, id := range ids {
		var statistics adminapi.Answer[adminapi.NodeStatistics]
		if api, err := env.Admin.Reach(ctx, snap, id); err == nil {
			statistics, _ = api.GetNodeStatistics(ctx)
		}

		counts, known := statistics.Value.Blocks.Get()
		if !known {
			return UnknownAmount
		}

		size := counts.RCEntries * cmp.Or(snap.Plan.BlockSize(), defaultBlockSize)
		if space, reported := spaceOf(snap.Newest().Status, id); reported {
			size = min(size, space.Total-min(space.Available, space.Total))
		}

		bytes += size
		blocks += counts.RCEntries
	}

	if blocks == 0 {
		return ""
	}
	return fmt.Sprintf("up to %s in %d blocks", msgfmt.Size(int64(bytes/replicas)), blocks/replicas)
}
