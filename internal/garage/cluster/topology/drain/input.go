package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// World is what the decision rests on.
type World struct {
	// Order is the node that is to be taken away now; nil when nobody asks for one any more.
	Order *Order
	// Others are to be taken away too: while the drain of Order cannot begin, the first of them goes whose can.
	Others []Other
	// Lost is a node that had a role, has none although no drain has taken it, and is to have one; nil for none.
	Lost *Order
	// Members are the nodes of the GarageCluster by name, the source among them.
	Members []Member
	// Mode is the consistency mode in every config that is rendered.
	Mode string
	// AssumeConsistent is a person's word for the processes that cannot be asked.
	AssumeConsistent bool
	// Factor is the replication factor.
	Factor int
	// BlockSize is the most that a block has, in bytes; 0 for Garage's own.
	BlockSize uint64
	// Lacks says what the store lacks to be whole in either of two readings (package whole); empty when it is.
	Lacks fact.Fact[string]
	// Busy names a rollout, a migration or another drain that is under way; empty when there is none.
	Busy fact.Fact[string]
	// Directories are all data directories that the source has ever had. Unknown also when one cannot be listed.
	Directories fact.Fact[[]string]
	// Listing is what the last listing of them found.
	Listing fact.Fact[Listing]
	// Looking is the token of a listing that goes on; empty for none.
	Looking string
	// Deleted says that the API server has taken the deletion of the source: there is no way back.
	Deleted bool
	// Gone says that the source of the Journal is no GarageNode any more.
	Gone bool
	// Journal is what the status says; nil outside of a drain.
	Journal *Journal
}

// Concerns says that the node is the source, or may become it.
func (w World) Concerns(id adminapi.NodeID) bool {
	if w.Journal != nil {
		return w.Journal.ID == id
	}
	return w.Lost != nil && w.Lost.ID == id || w.Order != nil && w.Order.ID == id ||
		slices.ContainsFunc(w.Others, func(o Other) bool { return o.ID == id })
}

// Order is about a node whose role is to be taken away, or to come back.
type Order struct {
	Name string
	ID   adminapi.NodeID
	// Role is the one that it is to have by its spec.
	Role adminapi.Role
}

// Other is one more node that is to be taken away.
type Other struct {
	Order
	// Directories and Busy are as those of the World, which are of its Order.
	Directories fact.Fact[[]string]
	Busy        fact.Fact[string]
}

// A Member is a node of the GarageCluster, with the process that it stands for.
type Member struct {
	// Name is the GarageNode's.
	Name string
	// ID is the recorded identity; empty while there is none.
	ID adminapi.NodeID
	// External says that the process runs elsewhere, and that how it sees the store cannot be had. What a source has is asked through
	// another member, whose Status it says.
	External bool
	// Life names one life of the process: its Pod's UID and how often it was started again.
	Life string
	// Serves says that the Pod is in the S3 Service.
	Serves bool
	// RPCTimeout is the rpc_timeout_msec of its config; 0 where it is not ours.
	RPCTimeout time.Duration
	// Says is what it says of itself, asked at its own address unless it is External. Unknown also when what answered is not ID.
	Says fact.Fact[Says]
}

// Says is what one member says, read in one pass.
type Says struct {
	Info        adminapi.NodeInfo
	Status      adminapi.ClusterStatus
	Layout      adminapi.Layout
	History     adminapi.LayoutHistory
	Statistics  adminapi.NodeStatistics
	Workers     []adminapi.Worker
	BlockErrors []adminapi.BlockError
	// Tranquility is its resync-tranquility, as it is set: a worker that rests still tells the one before.
	Tranquility fact.Fact[uint64]
}

// Listing is what a look at the directories themselves has found.
type Listing struct {
	// Token is that of the order to list.
	Token string
	// Failed says why it has found nothing; empty when it has.
	Failed string
	// Blocks counts the files that are blocks. Corrupted are those that Garage has put aside.
	Blocks    int
	Corrupted []string
}

// Journal is what the facts cannot tell. A zero time is one that has not come.
type Journal struct {
	// Name, ID and Role are the source and the role that it had. ID and Version name the transaction.
	Name string
	ID   adminapi.NodeID
	Role adminapi.Role
	// Version is the one that the removal makes, Hash is of the removal, Refused is why Garage would not make it.
	Version       uint64
	Hash, Refused string
	StartedAt     time.Time
	// Cancelled says that the role is to be given back.
	Cancelled bool
	// Seen is the layout without the source that every member has shown (RemovingRole), and Roles the hash of its roles.
	Seen  uint64
	Roles string
	// SettledAt is when one version was active in every view (SettlingLayout), EmptyAt since when the source has no rows (MovingMetadata).
	SettledAt, EmptyAt time.Time
	// Copies and Checks are the repairs of the destinations, the first (CopyingBlocks) and the second (VerifyingDestinations).
	Copies, Checks []Repair
	// Paced are the nodes that check blocks without rests.
	Paced []Paced
	// Source is the repair of the source (FlushingSource), and Recount the one that counts its references anew (VerifyingSourceEmpty).
	Source, Recount *Repair
	// Listed and Last are the listings of VerifyingSourceEmpty and FinalCheck.
	Listed, Last *Listed
	// CompletedAt is when all of it was seen.
	CompletedAt time.Time
}

// A Repair is one that was launched on a node, or is about to be.
type Repair struct {
	Node adminapi.NodeID
	// Life is that of the process. What another one says of a worker of that number is about another worker.
	Life string
	// At is when it was decided on.
	At time.Time
	// Baseline is the highest number of a worker before it, Worker its own, 0 while it has not shown.
	Baseline, Worker uint64
	// DoneAt is when it was seen to have ended without an error.
	DoneAt time.Time
	// Idle are the resync workers that were seen idle after that.
	Idle []uint64
}

// Paced is a node whose resync-tranquility was set to 0, or is about to be.
type Paced struct {
	Node adminapi.NodeID
	// Was is what it was, and is to be again.
	Was uint64
}

// Listed is an order to list the source's directories.
type Listed struct {
	Token string
	At    time.Time
	// Life is that of the source's process.
	Life string
	// Empty says that it has come back, and that there was no block.
	Empty bool
}
