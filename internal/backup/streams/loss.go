package streams

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/nats-io/jsm.go/api"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// A server reports lost messages only together with a list of all deleted sequences, of about ten bytes each.
const (
	// maxDetails is the longest list that is requested. It takes a third of the server's default max_pending.
	maxDetails = 2_000_000
	// requiredDetails is the longest list whose request must succeed. A longer one may exceed a lowered max_pending.
	requiredDetails = 500_000
	// fewDetails is the longest list that several workers request at a time.
	fewDetails = 50_000
)

var manyDetails sync.Mutex

// describeLoss describes a stream with its lost messages, unless it now has too many gaps for that.
func (c *Client) describeLoss(ctx context.Context, stream string) (*description, error) {
	var plain, detailed description
	if err := c.call(ctx, "STREAM.INFO."+stream, nil, &plain); err != nil {
		return nil, err
	}

	gaps := plain.State.NumDeleted
	if gaps > fewDetails {
		manyDetails.Lock()
		defer manyDetails.Unlock()
	}
	if gaps <= maxDetails {
		err := c.call(ctx, "STREAM.INFO."+stream, object{"deleted_details": true}, &detailed)
		if err == nil || gaps <= requiredDetails {
			return &detailed, err
		}
	}
	slog.Warn("The stream has too many gaps to ask its leader for lost messages", "stream", stream, "gaps", gaps)
	return &plain, nil
}

// maxLost is the number of lost sequences that a copy's record keeps.
const maxLost = 100

var errLeaderChanged = failure.New(task.SourceFailed, "the stream's leader changed during the snapshot")

// checkLoss records in the item what the server could not read from its disk. A snapshot skips that silently.
func (c *Client) checkLoss(
	ctx context.Context, a *archive, before *description, item *repository.Item, base repository.Item,
) error {
	after, err := c.describeLoss(ctx, item.Name)
	if err != nil {
		return err
	}
	if after.Cluster.text("leader") != before.Cluster.text("leader") {
		return errLeaderChanged
	}
	if a.inherited > 0 && !after.Created.Equal(before.Created) {
		return errDiverged
	}

	item.Entries -= int64(a.mayDisplace(after.State, base.Through))
	a.recordLoss(after, item, base)
	c.markDamage(after, item)
	return nil
}

// markDamage records in the item what a NatsCluster reports about the stream.
func (c *Client) markDamage(after *description, item *repository.Item) {
	leader := after.Cluster.text("leader")
	id := task.StreamID(item.Name, after.Created)
	damaged := slices.Concat(c.damaged[id], c.damaged[task.Any])
	isReplicated := after.Config.number("num_replicas") > 1
	hasLostDisk := !isReplicated &&
		(c.damaged[task.UnreplicatedID(item.Name)] != nil || c.damaged[task.UnreplicatedID(task.Any)] != nil)
	item.Suspected = isReplicated && (slices.Contains(c.suspected, id) || slices.Contains(c.suspected, task.Any))
	item.SourceDamaged = hasLostDisk || (!isReplicated && slices.Contains(damaged, task.Any))
	switch {
	case item.Lacks > 0:
	case hasLostDisk:
		item.Lacks = 1
		item.Problem = "its only replica may have been on a lost disk. See status.messageLoss of the NatsCluster"
	case item.SourceDamaged:
		item.Lacks = 1
		item.Problem = "its only replica is damaged. See status.damagedStreams of the NatsCluster"
	case isReplicated && (slices.Contains(damaged, leader) || slices.Contains(damaged, task.Any)):
		item.Lacks = 1
		item.LostBy = leader
		item.Problem = "its leader " + leader + " may lack messages that other replicas have or had. " +
			"The status of the NatsCluster has the cause and the remedy"
	}
}

// recordLoss finds lost messages from three signs: the server's report, the previous copy's record, and a snapshot with
// fewer messages than the server counts.
func (a *archive) recordLoss(after *description, item *repository.Item, base repository.Item) {
	var lost []uint64
	if after.State.Lost != nil {
		lost = stillMissing(after.State.Lost.Msgs, after.State)
	}

	// A restart makes the server forget a loss, so each copy passes it on.
	leader := after.Cluster.text("leader")
	known := stillMissing(base.Lost, after.State)
	item.Lost = base.Lost
	item.LostBy = base.LostBy
	item.HasGap = len(known) > 0
	switch base.LostBy {
	case "": // no other replica can have the lost messages
		item.Lost = known
	case leader:
		item.Lost = known
		lost = append(lost, known...)
		slices.Sort(lost)
		lost = slices.Compact(lost)
	}

	// The server may also go on counting a message that it cannot read.
	item.Lacks = int64(len(lost))
	if !a.legacy {
		addedSince := int64(after.State.LastSeq - a.end)
		expected := int64(after.State.Msgs) - addedSince
		item.Lacks = max(item.Lacks, expected-int64(a.messages))
	}
	if item.Lacks == 0 {
		return
	}

	if len(lost) == 0 {
		gaps := lists.Map(a.inventory.messages, func(part seqset.Range) uint64 { return part.Last + 1 })
		lost = slices.DeleteFunc(gaps, func(sequence uint64) bool {
			_, isDeleted := slices.BinarySearch(after.State.Deleted, sequence)
			return isDeleted || sequence > a.end
		})
	}

	item.Lost = lost[max(len(lost)-maxLost, 0):]
	item.LostBy = ""
	remedy := "Restore an earlier copy, or this one to accept the loss"
	if after.Config.number("num_replicas") > 1 {
		item.LostBy = leader
		remedy = "Move the leader away from " + leader + ", because other replicas may have them"
	}
	item.Problem = fmt.Sprintf("its server has lost at least %d messages on its disk. %s", item.Lacks, remedy)
}

// SetDamagedReplicas makes the copies of some leaders count as incomplete, and marks those of suspected streams. See
// task.NATS.
func (c *Client) SetDamagedReplicas(damaged map[string][]string, suspected []string) {
	c.damaged = damaged
	c.suspected = suspected
}

// stillMissing returns the lost sequences that the server has neither received again nor left behind.
func stillMissing(lost []uint64, state api.StreamState) []uint64 {
	isHeadLost := slices.Contains(lost, state.FirstSeq-1)
	listsAll := uint64(len(state.Deleted))+state.Msgs+state.FirstSeq > state.LastSeq
	return slices.DeleteFunc(slices.Clone(lost), func(sequence uint64) bool {
		if sequence < state.FirstSeq {
			return !isHeadLost
		}
		_, isGap := slices.BinarySearch(state.Deleted, sequence)
		isBack := listsAll && !isGap
		return isBack || sequence > state.LastSeq
	})
}
