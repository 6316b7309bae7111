package drain

import (
	"fmt"
	"math/bits"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

// GateRoom is the gate of Preflight that wants room for what the source has.
const GateRoom = "RoomForData"

// ownBlockSize is Garage's own.
const ownBlockSize = 1 << 20

// cramped holds where the disks of the others cannot take what the source may have. They would fill up, no write would end, and the way back wants
// the same copies. How much that is at the most its disk says, on which other things may lie too, and its count of blocks, which may be small.
func cramped(p *proof) (string, bool) {
	says, answers := p.saysSource()
	free := uint64(0)
	most, known := uint64(0), false
	for _, role := range p.at.Roles {
		if _, stores := role.Capacity.Storage(); !stores {
			continue
		}
		space, told := spaceOf(says.Status, role.ID)
		switch {
		case !told:
			return "", false // as before Garage 2.4, or of a node that has just begun to run
		case role.ID == p.j.ID:
			most, known = space.Total-min(space.Available, space.Total), true
		default:
			free += space.Available
		}
	}
	blocks, counted := says.Statistics.Blocks.Get()
	size := p.BlockSize
	if size == 0 {
		size = ownBlockSize
	}
	if counted {
		most = min(most, blocks.RCEntries*size)
	}
	return fmt.Sprintf("%s may have about %s to give away, and the other nodes have room for about %s: enlarge their disks, or delete objects; if it has less, take its role away "+
		"in its Pod, and this goes on from there: /garage layout remove %.16s; /garage layout apply --version %d",
		p.j.Name, about(most), about(free), p.j.ID, p.at.Version+1), answers && known && most > free
}

// about is an amount to an eighth or so: what people are told must not change with every write.
func about(bytes uint64) string {
	spare := max(bits.Len64(bytes)-4, 0)
	return resource.NewQuantity(int64(bytes>>spare<<spare), resource.BinarySI).String()
}

// spaceOf is the file system of a node's data, as that member has heard of it.
func spaceOf(status adminapi.ClusterStatus, id adminapi.NodeID) (adminapi.Space, bool) {
	for _, node := range status.Nodes {
		if node.ID == id {
			return node.Data.Get()
		}
	}
	return adminapi.Space{}, false
}
