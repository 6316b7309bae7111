package monitor

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// databaseTrusted is the state of a metadata database that is not suspected of being empty or rolled back.
const databaseTrusted = ""

// A member is a storage node that the operator runs.
type member struct {
	v1beta1.NodeReplication
	reading
	scrubWatch
	fetchWatch

	node   observe.Node
	scrub  v1beta1.NodeScrub
	sample sample
	// lastCount is the previous basis of MinBlockReferences. A new process can answer before its Pod shows the restart.
	lastCount int64
	// tombstones has the Tombstones of the member's last two counts, or fewer if this leader has not seen as many.
	tombstones []uint64
	// counted is true once the current process has reported its block references.
	counted bool
	// neededSince is when this leader saw the latest reason for NeedsBlockRepair, or zero.
	neededSince time.Time
	// crashedRuns counts the crashes and evictions during verifications since the last conclusive one.
	crashedRuns int
	// pvcCreated and mayBeCopy are the results of checkPVCs for the last start that this leader has seen.
	pvcCreated time.Time
	mayBeCopy  bool
}

func (n *member) id() adminapi.NodeID { return observe.RecordedID(n.node.GarageNode) }
func (n *member) inDoubt() bool       { return !n.DatabaseTrusted() }
func (n *member) hasReadError() bool  { return n.scrub.ReadError != "" }
func (n *member) isCatchingUp() bool  { return n.State == v1beta1.ReplicationCatchingUp }

// isBehind reports whether the member has yet to receive writes that it missed.
func (n *member) isBehind() bool {
	return n.State != v1beta1.ReplicationVerified && n.State != v1beta1.ReplicationVerifying
}

func (n *member) isSuspendedBehind() bool {
	return n.node.IsSuspended() && n.State != v1beta1.ReplicationVerified
}

func (n *member) needsVerification() bool { return ptr.Deref(n.NeedsBlockRepair, false) }

// requireVerification demands a verification that starts after now.
func (n *member) requireVerification() {
	n.NeedsBlockRepair = new(true)
	n.neededSince = time.Time{}
}

// recordRepaired records that the member's process has checked all of its blocks.
func (n *member) recordRepaired() {
	n.NeedsBlockRepair = nil
	n.crashedRuns = 0
	if !n.isBehind() {
		n.State = v1beta1.ReplicationVerified
	}
}

// recordFetched records that the member has fetched the blocks in its resync queue.
func (n *member) recordFetched() {
	n.Fetching = nil
	n.State = v1beta1.ReplicationVerified
	if n.needsVerification() {
		n.State = v1beta1.ReplicationVerifying
	}
}

// names returns the names of the members that match.
func (m *Memory) names(matches func(*member) bool) (names []string) {
	for _, n := range m.members {
		if matches(n) {
			names = append(names, n.node.Name())
		}
	}
	return names
}

// count returns the number of members that match.
func (m *Memory) count(matches func(*member) bool) int { return len(m.names(matches)) }

// load selects the members, and takes the records that are not in memory from the statuses.
func (m *Memory) load(snap observe.Snapshot) {
	if m.cluster == nil {
		m.cluster = snap.Cluster.Status.Replication.DeepCopy()
		m.verification = *snap.Cluster.Status.Verification.DeepCopy()
		m.progress.Load(v1beta2.RebuildStatus{Check: m.cluster.Check})
	}

	previous := slices.Concat(m.members, m.joining)
	roles := snap.Newest().Layout.Roles
	m.members = nil
	m.joining = nil
	for _, node := range snap.WithoutGateways().Nodes {
		status := node.GarageNode.Status
		id := observe.RecordedID(node.GarageNode)
		n := &member{NodeReplication: status.Replication, scrub: status.Scrub}
		if i := slices.IndexFunc(previous, func(n *member) bool { return n.id() == id }); i >= 0 {
			n = previous[i]
		}

		n.node = node
		if node.External() || id == "" {
			continue
		}

		switch {
		case adminapi.HasRole(roles, id) || snap.StoresData(node):
			m.add(n)
		case observe.NeverInLayout(status) || ptr.Deref(status.Joining, false):
			if process, responds := snap.Processes.Verified(node).Get(); responds {
				n.State = v1beta1.ReplicationJoining
				n.Process = process.Incarnation()
			}
			m.joining = append(m.joining, n)
		}
	}
}

// add adds a member. One without a record in its status must wait for the record on its disks.
func (m *Memory) add(n *member) {
	if n.Process == "" {
		if m.Recorded == nil {
			return
		}
		recorded := m.Recorded[n.node.Name()]
		n.MinBlockReferences = recorded.MinBlockReferences
		n.UnknownBlock = recorded.UnknownBlock
		n.UncheckedOutages = recorded.UncheckedOutages
	}

	m.members = append(m.members, n)
}

// track records the restarts, disconnections and layout changes that the snapshot shows.
func (m *Memory) track(snap observe.Snapshot, now time.Time) {
	down := health.Replicas(snap).Down()
	current := snap.Newest().Layout
	moved := current.Version > 0 && placement(current) != m.cluster.LayoutHash
	partitioned := len(down) > 0
	for _, n := range m.members {
		n.trackTombstones()
	}

	allTombstones := m.estimateTombstones(snap)
	for _, n := range m.members {
		n.trackState(moved, slices.Contains(down, n.node.Name()))
		n.trackPod()

		process, responds := snap.Processes.Verified(n.node).Get()
		if !responds {
			continue
		}

		partitioned = partitioned || process.Health.StorageNodesUp < process.Health.StorageNodes
		n.trackProcess(snap.Cluster, process, allTombstones)
	}
	m.trackFetching(snap, now)

	if partitioned || m.count((*member).isCatchingUp) > 0 {
		m.progress.Reset()
	}
	if moved || partitioned || snap.RecoveringNode() != "" || m.count((*member).isBehind) > 0 {
		m.cluster.Outdated = new(true)
	}
}

// trackState records what the member may have missed.
func (n *member) trackState(layoutChanged, isDown bool) {
	switch {
	case !n.HasState() || isDown:
		n.State = v1beta1.ReplicationCatchingUp
	case !n.isBehind() && (layoutChanged || n.BlockErrors > 0):
		n.State = v1beta1.ReplicationResyncing
	}
}

// trackProcess records a restart, which puts the database in doubt, and then the number of block references.
func (n *member) trackProcess(cluster *v1beta2.GarageCluster, process observe.Process, all tombstoneEstimate) {
	migrating := cluster.Status.FactorMigration.Running()
	purging := migrating && cluster.Status.FactorMigration.Phase != v1beta2.FactorConverging
	if n.Process != process.Incarnation() {
		if n.inDoubt() || !purging {
			n.Database = v1beta1.DatabaseUnconfirmed
		}
		n.trackRestart(cluster, process)
	}
	if !render.FlushesBlocks(cluster, n.node.GarageNode) {
		n.Unflushed = new(true)
	}

	hasNoRole := process.Layout.Version > 0 && !adminapi.HasRole(process.Layout.Roles, process.ID)
	if purging || hasNoRole { // its rows are moving to other nodes
		n.MinBlockReferences = 0
		n.lastCount = 0
	} else if size, known := n.size.Get(); known && render.Factor(cluster) == 1 { // no peer removes its rows
		n.trackReferences(size, tombstoneEstimate{count: size.Tombstones})
	} else if known {
		n.trackReferences(size, all)
	}
}

// trackRestart records a new process, and whether it needs a verification.
func (n *member) trackRestart(cluster *v1beta2.GarageCluster, process observe.Process) {
	switch {
	case n.mayBeCopy:
		n.requireVerification()
	case render.Factor(cluster) == 1 || cluster.Status.FactorMigration.Running():
		// An only replica has no peer to fetch from, and a migration repairs every node itself.
		n.NeedsBlockRepair = nil
	case n.mayHaveForgottenBlocks(process) || n.mayHaveLostFiles(cluster, process):
		n.requireVerification()
	}

	if process.Restarts == 0 { // only a new Pod has new settings
		n.Unflushed = nil
	}
	n.State = v1beta1.ReplicationCatchingUp
	n.Process = process.Incarnation()
	n.fetchWatch = fetchWatch{}
	n.Fetching = new(true)
	n.VerificationStartedAt = nil
	n.sample = sample{}
	n.counted = false
}

// mayHaveLostFiles reports whether a restart may have left the member's files and database in disagreement. After a
// read error, the user may have deleted files.
func (n *member) mayHaveLostFiles(cluster *v1beta2.GarageCluster, process observe.Process) bool {
	isPlanned := cluster.Status.StorageRollout.GarageNodeName == n.node.Name() && process.Restarts == 0
	lostUnflushed := ptr.Deref(n.Unflushed, false) && !isPlanned
	return lostUnflushed || n.hasReadError() || n.node.Repairing()
}

// A tombstoneEstimate is how many of a member's block references may be deleted ones. Garage removes those a day after
// the deletion, perhaps just as the node starts. It removes no other row, unless the layout changes.
type tombstoneEstimate struct {
	count uint64
	// isPartial is true if count lacks the share of a member that has yet to report it.
	isPartial bool
}

// trackTombstones keeps the previous count too, because the members are not counted at the same instant.
func (n *member) trackTombstones() {
	if size, known := n.size.Get(); known {
		previous := n.tombstones[max(len(n.tombstones)-1, 0):]
		n.tombstones = slices.Concat(previous, []uint64{size.Tombstones})
	}
}

// estimateTombstones sums up the tombstones of all storage nodes, since any of them can remove rows from its peers.
func (m *Memory) estimateTombstones(snap observe.Snapshot) (estimate tombstoneEstimate) {
	if m.countUnmanaged(snap) > 0 {
		return tombstoneEstimate{count: math.MaxUint64}
	}

	for _, n := range m.members {
		if len(n.tombstones) == 0 {
			estimate.isPartial = true
		} else {
			estimate.count += slices.Max(n.tombstones)
		}
	}
	return estimate
}

// trackReferences marks the database as incomplete if a new process starts with too few block references. Only its
// first count shows that, because deletions also lower the later ones. Otherwise it keeps the minimum up to date.
func (n *member) trackReferences(size observe.Size, tombstones tombstoneEstimate) {
	if n.inDoubt() && !n.counted && int64(size.BlockReferences) < n.MinBlockReferences {
		n.Database = v1beta1.DatabaseIncomplete
	}

	n.counted = true
	if n.Database == v1beta1.DatabaseIncomplete {
		return
	}

	live := int64(size.BlockReferences - min(tombstones.count, size.BlockReferences))
	if tombstones.isPartial { // enough to keep the minimum, but not to raise it
		live = min(live, 2*n.MinBlockReferences)
	}

	// The estimate includes the tombstones of other partitions. A block that is still there has a live reference, or had
	// one minutes ago.
	count := max(live, int64(min(size.BlockReferences, size.Blocks)))
	recent := max(count, n.lastCount)
	n.lastCount = count
	if !isAboutHalf(n.MinBlockReferences, recent) {
		n.MinBlockReferences = (recent + 1) / 2 // half, rounded up
	}
}

// isAboutHalf reports whether minimum is between a quarter and two thirds of count. The minimum is stored in the
// status, which would change with every upload and deletion if it had to be exactly half.
func isAboutHalf(minimum, count int64) bool {
	atLeastAQuarter := 4*minimum >= count
	atMostTwoThirds := 3*minimum <= 2*count
	return atLeastAQuarter && atMostTwoThirds
}

// countUnmanaged returns the number of storage roles that belong to no member, such as those of other sites.
func (m *Memory) countUnmanaged(snap observe.Snapshot) int {
	return lists.Count(health.Replicas(snap).Members, func(holder redundancy.Member) bool {
		return !slices.ContainsFunc(m.members, func(n *member) bool { return string(n.id()) == holder.ID })
	})
}

// canRefill reports whether every row had a replica on a member that is not in doubt: any write quorum, or any set of
// replicas, must include one.
func (m *Memory) canRefill(snap observe.Snapshot) bool {
	factor := int(render.Factor(snap.Cluster))

	// The database of a node that the operator does not run is no more known to be intact than a lost one.
	lost := m.countUnmanaged(snap)
	for _, node := range snap.Cluster.Status.LostNodes {
		if node.Step != v1beta2.RecoveryCompleted {
			lost++
		}
	}

	unproven := m.count(func(n *member) bool { return n.inDoubt() || n.isBehind() })
	everyQuorumHasIntactMember := lost+m.count((*member).inDoubt) <= factor/2
	everyRowHasVerifiedReplica := lost+unproven < factor
	migrating := snap.Cluster.Status.FactorMigration.Running()
	return !migrating && (everyQuorumHasIntactMember || everyRowHasVerifiedReplica)
}

// recordCatchUp records that the members have pushed their tables to each other.
func (m *Memory) recordCatchUp() {
	for _, n := range m.members {
		if n.isCatchingUp() {
			n.State = v1beta1.ReplicationResyncing
		}
	}
}

// trustRefilled ends the doubts that a catch-up has resolved.
func (m *Memory) trustRefilled(snap observe.Snapshot) {
	refilled := m.missed == "" && m.canRefill(snap)
	for _, n := range m.members {
		if refilled && !n.sample.pending && n.UnknownBlock == "" {
			n.trust()
		}
	}
}

// trust ends the doubt. A database that has lost rows can leave block files without a reference, which a verification
// deletes, even on an only replica. They would otherwise put the database in doubt again after each restart.
func (n *member) trust() {
	if n.UnknownBlock != "" || n.Database == v1beta1.DatabaseIncomplete {
		n.requireVerification()
	}
	n.Database = databaseTrusted
	n.UncheckedOutages = nil
}

// accept trusts the database, with the user's consent.
func (n *member) accept() {
	n.trust()
	n.UnknownBlock = ""
	n.MinBlockReferences = 0
	n.lastCount = 0
	n.sample = sample{}
}

// acceptance returns the consent to trust the databases that are in doubt. It names their current processes.
func (m *Memory) acceptance(cluster *v1beta2.GarageCluster) consent.Consent {
	accept := consent.Consent{On: cluster, Key: v1beta2.AnnotationAcceptBlockLoss}
	for _, n := range m.members {
		if n.inDoubt() {
			accept.Token = fmt.Sprintf("%.6x", sha256.Sum256([]byte(accept.Token+n.Process)))
			accept.Loss = append(accept.Loss, loss.Unknown("node", n.node.Name(), "unreferenced block file"))
		}
	}
	return accept
}

// placement returns a digest of what determines the owners of blocks. Gateways and tags do not.
func placement(current adminapi.Layout) string {
	change := adminapi.LayoutChange{Redundancy: &current.Redundancy}
	for _, role := range current.StorageRoles() {
		partitions, _ := role.StoredPartitions.Get()
		share := adminapi.Role{Zone: role.Zone, Capacity: adminapi.Bytes(partitions)}
		change.Roles = append(change.Roles, adminapi.Assign(role.ID, share))
	}
	return layout.Hash(change)
}
