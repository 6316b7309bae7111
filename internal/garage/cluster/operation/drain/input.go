package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Input is the observed state that Decide works from.
type Input struct {
	layout.Advisor
	// Request is the node to drain, or nil if no drain is requested.
	Request *Request
	// Others are further drain requests. If Request cannot start, the first of these that can is started instead.
	Others []QueuedRequest
	// Lost is a node that lost its role without a drain and should get it back, or nil.
	Lost *Request
	// Retiring are the nodes of a retiring site. They lose their roles together with the source, and each is then
	// verified by a drain of its own.
	Retiring []adminapi.NodeID
	// Returning are the nodes of a federated site that get their roles back together with the source.
	Returning []Request
	// Roleless are the storage nodes that once had a role and have none now, whether or not they respond.
	Roleless []adminapi.NodeID
	// Cancel tells how to cancel the drain of the source.
	Cancel wait.Remedy
	// Growing is true if the spec asks for a node that does not exist yet. It does not affect the decision.
	Growing bool
	// Manual is true if the operator does not delete the source after its drain.
	Manual bool
	// Reported are the waits in the status. They do not affect the decision.
	Reported common.Waits
	// Members are the GarageCluster's nodes, including the source, sorted by name.
	Members []Member
	// Mode is the consistency mode in the rendered Garage configuration.
	Mode string
	// AssumeConsistent is the user's assurance that nodes the operator cannot query run in consistent mode.
	AssumeConsistent bool
	// Factor is the replication factor.
	Factor int
	// NeedsScrub is true if a block may have at most one replica on the nodes that stay.
	NeedsScrub bool
	// MinHealthy is the number of connected nodes that the new layout must have.
	MinHealthy int
	// BlockSize is the maximum block size in bytes. Zero means Garage's default.
	BlockSize uint64
	// Unhealthy is the reason why the cluster is not healthy (see package health), or "" if it is.
	Unhealthy fact.Fact[string]
	// Busy describes another operation that excludes a drain, such as a rollout. It is "" if there is none.
	Busy fact.Fact[string]
	// Obstacle, if it blocks, is reported in place of Busy. It is a cause that no other operation reports.
	Obstacle wait.Wait
	// SiteProblem explains why another site of a federation does not confirm the layout, if one does not.
	SiteProblem string
	// ReadOnly forbids this site to change the layout.
	ReadOnly bool
	// Directories are all data directories that the source has ever used. It is unknown if one cannot be scanned.
	Directories fact.Fact[[]string]
	// Scan is the result of the latest disk scan.
	Scan fact.Fact[ScanResult]
	// RunningScan is the token of the disk scan in progress, or "".
	RunningScan string
	// ScanDelay is why that scan is not known to be advancing, or "" if it is.
	ScanDelay string
	// ScanMeasure is how far it has come.
	ScanMeasure wait.Measure
	// ScanStopped blocks if the latest scan has failed, and too many have to start another.
	ScanStopped wait.Wait
	// ScanRemedies apply to a scan of the source that does not succeed.
	ScanRemedies []wait.Remedy
	// Trials are those of the requested nodes. There are none once a drain has started.
	Trials []Trial
	// Deleted reports whether the API server has accepted the source's deletion. The drain can then not be cancelled.
	Deleted bool
	// Gone reports whether the GarageNode named in the journal no longer exists.
	Gone bool
	// Journal is the journal stored in the status, or nil if no drain is running.
	Journal *Journal
}

// MayBeSource reports whether the node is the source of the running drain, or a candidate for the next one.
func (in Input) MayBeSource(id adminapi.NodeID) bool {
	if in.Journal != nil {
		return in.Journal.ID == id
	}
	isLost := in.Lost != nil && in.Lost.ID == id
	isRequested := in.Request != nil && in.Request.ID == id
	isQueued := slices.ContainsFunc(in.Others, func(o QueuedRequest) bool { return o.ID == id })
	return isLost || isRequested || isQueued
}

// wasReported reports whether the status has a wait at the gate.
func (in Input) wasReported(gate wait.Gate) bool {
	return slices.ContainsFunc(in.Reported, func(w common.Wait) bool { return w.Gate == gate.Name })
}

// Request identifies a node whose role should be removed or restored.
type Request struct {
	Name string
	ID   adminapi.NodeID
	// Role is the role that the node's spec defines.
	Role adminapi.Role
}

// QueuedRequest is a drain request that waits behind Input.Request.
type QueuedRequest struct {
	Request
	// Directories and Busy mean the same as in Input, for this node.
	Directories fact.Fact[[]string]
	Busy        fact.Fact[string]
}

// A Member is a GarageNode and the observed state of its Garage process.
type Member struct {
	// Name is the name of the GarageNode.
	Name string
	// ID is the recorded node ID, or "" if none is recorded yet.
	ID adminapi.NodeID
	// External reports whether the process runs outside the operator's control. An external source is queried through
	// another member, and its State.Status is that member's view.
	External bool
	// Remote reports whether another site runs the node. It is queried over RPC, so its State has a local node's view.
	Remote bool
	// Relayed reports whether the node is remote or belongs to a management handle, so that its settings are unknown.
	Relayed bool
	// Incarnation identifies one run of the process by Pod UID and restart count.
	Incarnation string
	// Unfit explains why the node must not get a block repair now, or is "".
	Unfit string
	// WasFull reports whether the node may have truncated blocks, because no scrub has followed a full volume.
	WasFull bool
	// Serves reports whether the Pod is an endpoint of the S3 Service.
	Serves bool
	// RPCTimeout is at least the node's rpc_timeout_msec, or 0 if the operator does not run the node.
	RPCTimeout time.Duration
	// State is what the node reports about itself. It is unknown if the query failed or a different node ID responded.
	State fact.Fact[MemberState]
}

// MemberState holds one member's Admin API responses from a single observation.
type MemberState struct {
	Info        adminapi.NodeInfo
	Status      adminapi.ClusterStatus
	Layout      adminapi.Layout
	History     adminapi.LayoutHistory
	Statistics  adminapi.NodeStatistics
	Workers     []adminapi.Worker
	BlockErrors []adminapi.BlockError
	Scrub       adminapi.Scrub
	// SlowCount is true if Statistics is unknown because the node is slow to count. Counted is then its last result.
	SlowCount bool
	Counted   fact.Fact[observe.Size]
	// Dangling counts the BlockErrors that the drain ignores, because they are left over from interrupted uploads.
	Dangling int
}

// size returns an estimate of what the member stores.
func (s MemberState) size() fact.Fact[observe.Size] {
	if s.SlowCount {
		return s.Counted
	}
	return observe.SizeOf(s.Statistics)
}

// ScanResult is the outcome of a scan of the source's data directories.
type ScanResult struct {
	// Token matches the ScanRecord that requested the scan.
	Token string
	// Failed is the reason why the scan failed, or "" on success.
	Failed string
	// Blocks is the number of block files. Corrupted lists the files that Garage has marked as corrupted.
	Blocks    int
	Corrupted []string
}

// Journal is the drain state that cannot be observed and is therefore persisted in status.storageDrain. A zero time
// means that the event has not happened.
type Journal struct {
	// Name, ID and Role describe the source and its role before the drain. ID and Version identify the transaction.
	Name string
	ID   adminapi.NodeID
	Role adminapi.Role
	// Version is the layout version that the removal creates. Hash identifies the staged removal, and Refused is
	// Garage's reason for rejecting a layout change.
	Version       uint64
	Hash, Refused string
	StartedAt     time.Time
	// ScrubAfter is the end of the latest scrub before the drain in Unix milliseconds, or 0 until it is needed.
	ScrubAfter int64
	// Cancelled reports whether the role is being restored.
	Cancelled bool
	// Seen is the layout version without the source that every member has reported. Roles is the hash of its roles.
	Seen  uint64
	Roles string
	// SettledAt is when every member first reported a single active layout version. EmptyAt is when the source's tables
	// became empty.
	SettledAt, EmptyAt time.Time
	// Copies and Checks are the destinations' repairs in CopyingBlocks and VerifyingDestinations.
	Copies, Checks []Repair
	// Source is the source's block repair in FlushingSource. Recount is its blockRc repair in VerifyingSourceEmpty.
	Source, Recount *Repair
	// FirstScan and FinalScan are the disk scans of VerifyingSourceEmpty and FinalCheck.
	FirstScan, FinalScan *ScanRecord
	// CompletedAt is when every phase had passed.
	CompletedAt time.Time
}

// sawRemoval reports whether every member has reported a layout without the source.
func (j *Journal) sawRemoval() bool { return j.Seen > 0 }

func (j *Journal) isComplete() bool { return !j.CompletedAt.IsZero() }

// A Repair records a Garage repair that was launched on a node, or is about to be.
type Repair struct {
	Node adminapi.NodeID
	// Incarnation identifies the run of the process. Worker IDs are only meaningful within one run.
	Incarnation string
	// At is when the operator decided to launch the repair.
	At time.Time
	// Baseline is the highest worker ID before the launch. Worker is the repair's worker ID, or 0 until it appears.
	Baseline, Worker uint64
	// DoneAt is when the repair was first seen finished without errors.
	DoneAt time.Time
	// Idle lists the resync workers seen idle since DoneAt.
	Idle []uint64
}

// hasWorker reports whether the repair's worker has appeared.
func (r *Repair) hasWorker() bool { return r.Worker != 0 }

// ScanRecord records a requested scan of the source's data directories.
type ScanRecord struct {
	Token string
	At    time.Time
	// Incarnation identifies the run of the source's process. A restart invalidates the scan.
	Incarnation string
	// Empty reports whether the scan finished and found no block files.
	Empty bool
	// Started reports whether the scan has been seen advancing.
	Started bool
	// Failures counts the earlier scans that started and then failed. LastFailure is why the previous one failed.
	Failures    int32
	LastFailure string
}
