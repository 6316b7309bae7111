package drain

import (
	"fmt"
	"math"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxRefused is the length limit of status.storageDrain.refused.
const maxRefused = 1024

// ToStatus converts a plan's journal and progress to status.storageDrain. Measurements that are currently unknown keep
// their previous values.
func ToStatus(plan *Plan, previous v1beta2.StorageDrain) v1beta2.StorageDrain {
	j := plan.Journal
	if j == nil {
		return v1beta2.StorageDrain{}
	}

	bytes, _ := j.Role.Capacity.Storage()
	next := v1beta2.StorageDrain{
		GarageNodeName: j.Name,
		GarageNodeID:   string(j.ID),
		LayoutVersion:  toInt64(j.Version),
		TargetHash:     j.Hash,
		Role: v1beta2.DrainedRole{
			Zone:     j.Role.Zone,
			Tags:     j.Role.Tags,
			Capacity: resource.NewQuantity(toInt64(bytes), resource.BinarySI),
		},
		Refused:           msgfmt.Truncate(j.Refused, maxRefused),
		StartedAt:         timeToStatus(j.StartedAt),
		SeenLayoutVersion: toInt64(j.Seen),
		RoleHash:          j.Roles,
		ScrubAfter:        j.ScrubAfter,
		SettledAt:         timeToStatus(j.SettledAt),
		QuietSince:        timeToStatus(j.EmptyAt),
		CompletedAt:       timeToStatus(j.CompletedAt),
		Copies:            repairsToStatus(j.Copies),
		Checks:            repairsToStatus(j.Checks),
		Paced:             previous.Paced,
		SourceRepair:      repairToStatus(j.Source),
		Recount:           repairToStatus(j.Recount),
		Listing:           scanToStatus(j.FirstScan),
		LastListing:       scanToStatus(j.FinalScan),
		Step:              string(plan.Phase),
		Blocks:            roundUpToPowerOfTen(plan.Progress.Files, previous.Blocks),
		DestinationsLeft:  new(int32(min(plan.Progress.Destinations, math.MaxInt32))),
		EarliestEnd:       timeToStatus(plan.Earliest),
	}

	if j.Cancelled {
		next.Cancelled = new(true)
	}
	return next
}

func toInt64(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// timeToStatus truncates to seconds, as the API server does. It returns nil for the zero time.
func timeToStatus(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return new(metav1.NewTime(t.Truncate(time.Second)))
}

// roundUpToPowerOfTen coarsens a count so that the status rarely changes. An unknown count keeps its previous value.
func roundUpToPowerOfTen(count fact.Fact[uint64], previous *int64) *int64 {
	n, known := count.Get()
	if !known {
		return previous
	}
	return new(observe.Magnitude(n))
}

func repairsToStatus(all []Repair) []v1beta2.DrainRepair {
	return lists.Map(all, func(r Repair) v1beta2.DrainRepair { return repairToStatus(&r) })
}

func repairToStatus(r *Repair) v1beta2.DrainRepair {
	if r == nil || r.At.IsZero() {
		return v1beta2.DrainRepair{}
	}

	return v1beta2.DrainRepair{
		NodeID:    string(r.Node),
		Life:      r.Incarnation,
		StartedAt: timeToStatus(r.At),
		Baseline:  new(toInt64(r.Baseline)),
		Worker:    toInt64(r.Worker),
		DoneAt:    timeToStatus(r.DoneAt),
		Idle:      lists.Map(r.Idle, toInt64),
	}
}

func scanToStatus(l *ScanRecord) v1beta2.DrainListing {
	if l == nil {
		return v1beta2.DrainListing{}
	}
	out := v1beta2.DrainListing{
		Token:       l.Token,
		Life:        l.Incarnation,
		OrderedAt:   timeToStatus(l.At),
		Failures:    l.Failures,
		LastFailure: l.LastFailure,
	}
	if l.Started {
		out.Started = new(true)
	}
	if l.Empty {
		out.Empty = new(true)
	}
	return out
}

// JournalFromStatus reads the journal from status.storageDrain. It returns nil if no drain is running. It ignores the
// stored phase, because Decide derives the phase from the evidence.
func JournalFromStatus(stored v1beta2.StorageDrain) *Journal {
	if stored.GarageNodeName == "" {
		return nil
	}

	capacity := ptr.Deref(stored.Role.Capacity, resource.Quantity{})
	j := &Journal{
		Name: stored.GarageNodeName,
		ID:   adminapi.NodeID(stored.GarageNodeID),
		Role: adminapi.Role{
			Zone:     stored.Role.Zone,
			Tags:     stored.Role.Tags,
			Capacity: adminapi.Bytes(uint64(capacity.Value())),
		},
		Version:     uint64(stored.LayoutVersion),
		Hash:        stored.TargetHash,
		Refused:     stored.Refused,
		StartedAt:   timeFromStatus(stored.StartedAt),
		ScrubAfter:  stored.ScrubAfter,
		Cancelled:   ptr.Deref(stored.Cancelled, false),
		Seen:        uint64(stored.SeenLayoutVersion),
		Roles:       stored.RoleHash,
		SettledAt:   timeFromStatus(stored.SettledAt),
		EmptyAt:     timeFromStatus(stored.QuietSince),
		CompletedAt: timeFromStatus(stored.CompletedAt),
		Source:      repairFromStatus(stored.SourceRepair),
		Recount:     repairFromStatus(stored.Recount),
		FirstScan:   scanFromStatus(stored.Listing),
		FinalScan:   scanFromStatus(stored.LastListing),
	}

	repair := func(stored v1beta2.DrainRepair) Repair { return *repairFromStatus(stored) }
	j.Copies = lists.Map(stored.Copies, repair)
	j.Checks = lists.Map(stored.Checks, repair)
	return j
}

func timeFromStatus(t *metav1.Time) time.Time {
	return ptr.Deref(t, metav1.Time{}).Time
}

func repairFromStatus(stored v1beta2.DrainRepair) *Repair {
	if stored.NodeID == "" {
		return nil
	}

	return &Repair{
		Node:        adminapi.NodeID(stored.NodeID),
		Incarnation: stored.Life,
		At:          timeFromStatus(stored.StartedAt),
		Baseline:    uint64(ptr.Deref(stored.Baseline, 0)),
		Worker:      uint64(stored.Worker),
		DoneAt:      timeFromStatus(stored.DoneAt),
		Idle:        lists.Map(stored.Idle, func(id int64) uint64 { return uint64(id) }),
	}
}

func scanFromStatus(stored v1beta2.DrainListing) *ScanRecord {
	if stored.Token == "" {
		return nil
	}

	return &ScanRecord{
		Token:       stored.Token,
		Incarnation: stored.Life,
		At:          timeFromStatus(stored.OrderedAt),
		Empty:       ptr.Deref(stored.Empty, false),
		Started:     ptr.Deref(stored.Started, false),
		Failures:    stored.Failures,
		LastFailure: stored.LastFailure,
	}
}

// NodeProof returns the status.drainProof of a GarageNode. A proof is issued only while every phase passes, and is kept
// for as long as the journal records the same completion.
func NodeProof(plan *Plan, node *v1beta1.GarageNode, id adminapi.NodeID) v1beta1.DrainProof {
	previous := node.Status.DrainProof
	if plan == nil {
		return previous // this reconcile did not evaluate the drain
	}

	j := plan.Journal
	switch {
	case j == nil || j.Name != node.Name || j.ID != id || !j.isComplete():
		return v1beta1.DrainProof{}
	case previous.CompletedAt.Equal(timeToStatus(j.CompletedAt)):
		return previous
	case !plan.Proved:
		return v1beta1.DrainProof{}
	}

	return v1beta1.DrainProof{
		TransactionID: fmt.Sprintf("%.16s-%d", j.ID, j.Version),
		NodeID:        string(j.ID),
		PodUID:        node.Status.ObservedPodUID,
		LayoutVersion: toInt64(j.Seen),
		RoleHash:      j.Roles,
		CompletedAt:   timeToStatus(j.CompletedAt),
	}
}

// ProvedNodeID returns the node's ID if it is proved safe to delete, and "" otherwise. The node's proof must match the
// cluster's journal, which rules out a proof that a former leader wrote from a stale journal.
func ProvedNodeID(cluster *v1beta2.GarageCluster, node v1beta1.GarageNodeStatus) adminapi.NodeID {
	if cluster == nil {
		return ""
	}

	stored := cluster.Status.StorageDrain
	proof := node.DrainProof
	if stored.CompletedAt.IsZero() || stored.GarageNodeID != proof.NodeID || !stored.CompletedAt.Equal(proof.CompletedAt) {
		return ""
	}
	return adminapi.NodeID(proof.NodeID)
}
