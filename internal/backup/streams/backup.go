package streams

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/jsm.go"
	"github.com/nats-io/jsm.go/api"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

// Backup writes a stream to a run, unless the previous copy is the same, and returns the item with its totals. It
// returns nil if the stream was deleted.
func (c *Client) Backup(ctx context.Context, draft *repository.Draft, item repository.Item) (*repository.Item, error) {
	entry, _ := draft.Earlier(item)
	base, err := draft.Base(ctx, entry)
	if err != nil {
		return nil, err
	}

	s := capture{client: c, draft: draft, blank: item, entry: entry, base: base}
	copied, err := s.run(ctx, scope{stream: item.Name})
	consumer := unavailableConsumer(err)
	if consumer == "" {
		return copied, err
	}

	of, lacking := c.scopeWithout(ctx, item.Name, consumer)
	if lacking != "" && !c.outlivesConsumers(ctx, item.Name) {
		return nil, err
	}
	copied, err = s.run(ctx, of)
	if copied != nil && lacking != "" {
		copied.LacksConsumers = true
		copied.Problem = strings.TrimSuffix(lacking+"; "+copied.Problem, "; ")
	}
	return copied, err
}

// A capture copies one stream to a run.
type capture struct {
	client *Client
	draft  *repository.Draft
	// blank has only the item's name.
	blank repository.Item
	// entry and base describe the previous copy, if any.
	entry *repository.Copy
	base  repository.Item
	// prefersSpool is true once the destination has failed during a snapshot, or was too slow for the server.
	prefersSpool bool

	// The other fields belong to the current attempt.
	scope   scope
	before  *description
	archive *archive
	item    repository.Item
}

// run returns the new copy, or nil if the stream was deleted.
func (s *capture) run(ctx context.Context, of scope) (*repository.Item, error) {
	s.scope = of
	s.scope.addsReplaced = true
	isDeleted := false
	err := failure.Retry(ctx, func() (err error) {
		// A cluster does not answer a snapshot request for a stream that does not exist.
		s.before, err = s.client.describe(ctx, of.stream)
		if err == nil && s.before != nil {
			err = s.attempt(ctx)
		}
		isDeleted = s.before == nil || jswire.HasCode(err, jswire.CodeStreamNotFound)
		if isDeleted {
			return s.client.checkDeleted(ctx, of.stream)
		}
		return err
	})
	if err != nil || isDeleted {
		return nil, err
	}
	if s.item.StoredIn != s.draft.Run {
		return &s.item, nil
	}

	meta, err := json.MarshalIndent(s.archive.description, "", "  ")
	if err == nil {
		s.item.Files[jsm.SnapshotMetaFile], err = s.draft.PutBytes(ctx, s.path(jsm.SnapshotMetaFile), meta)
	}
	return &s.item, err
}

func (s *capture) path(file string) string { return s.blank.Path(s.draft.Run, file) }

// attempt inherits or stores the archive.
func (s *capture) attempt(ctx context.Context) error {
	if s.client.readsArchives() {
		isInherited, err := s.inherit(ctx)
		if err == nil && !isInherited {
			err = s.store(ctx)
		}
		if !errors.Is(err, errLegacy) {
			return err
		}
	}

	size := int64(s.before.State.Bytes)
	if replacesMessages(s.before.Config) {
		size *= legacyCopies
	}
	return s.storeSpooled(ctx, size)
}

// store uses a local file only if the destination has needed one, and the scratch volume has room for it.
func (s *capture) store(ctx context.Context) error {
	if s.prefersSpool {
		err := s.storeSpooled(ctx, int64(s.before.State.Bytes))
		if failure.Reason(err) != task.NoRoom {
			return err
		}
	}

	err := s.storeDirectly(ctx)
	if strings.Contains(fmt.Sprint(err), "No Flow Response") {
		err = failure.New(task.DestinationFailed, "the upload was too slow for the server. "+
			"Set spec.job.scratchVolume with room for the stream, or lower spec.job.workers: %w", err)
	}
	s.prefersSpool = failure.Reason(err) == task.DestinationFailed
	return err
}

// inherit takes the files of the previous copy if a snapshot shows no difference, and reports whether it did.
func (s *capture) inherit(ctx context.Context) (bool, error) {
	state := s.before.State
	looksSame := s.base.Fingerprint != "" && state.LastSeq == s.base.LastSequence && int64(state.Bytes) == s.base.Bytes
	if !looksSame || s.entry.IsDamaged() || s.draft.HasOneArchive(s.blank) {
		return false, nil
	}
	if err := s.write(ctx, s.draft.Counted(io.Discard)); err != nil {
		return false, err
	}
	if s.item.Fingerprint != s.base.Fingerprint {
		return false, nil
	}

	item := &s.item
	item.StoredIn = s.base.StoredIn
	item.Files = s.base.Files
	item.Upkeep = s.base.Upkeep
	item.Unchecked = s.base.Unchecked && !s.entry.IsVerified()
	return s.draft.Extend(ctx, &item.Upkeep,
		item.Path(item.StoredIn, jsm.SnapshotMetaFile), item.Path(item.StoredIn, jsm.SnapshotDataFile))
}

// storeDirectly writes a snapshot to the run without a local copy.
func (s *capture) storeDirectly(ctx context.Context) error {
	size := int64(s.before.State.Bytes)
	maxSize := size + size/4 // for the consumers and the appended messages
	write := func(to io.Writer) error { return s.write(ctx, to) }
	digest, err := s.draft.Write(ctx, s.path(jsm.SnapshotDataFile), maxSize, write)
	s.setStored(digest)
	return err
}

// write takes a snapshot in the current format.
func (s *capture) write(ctx context.Context, to io.Writer) error {
	of := s.scope
	of.refusesLegacy = true
	s.archive = &archive{}
	if err := s.client.record(ctx, s.draft.Repository, of, s.archive, to); err != nil {
		return err
	}
	return s.assess(ctx)
}

// storeSpooled takes a snapshot in any format into size bytes of scratch space. It then completes a legacy one.
func (s *capture) storeSpooled(ctx context.Context, size int64) error {
	space, err := s.draft.Reserve(ctx, size)
	if err != nil {
		return err
	}
	defer space.Release()

	s.archive, err = s.client.snapshot(ctx, s.draft.Repository, s.scope)
	if err != nil {
		return err
	}
	defer s.archive.close()
	if s.archive.legacy && replacesMessages(s.archive.Config) {
		completed, err := s.client.completeLegacy(ctx, s.draft.Repository, s.archive)
		if err != nil {
			return err
		}
		if completed != nil {
			defer completed.close()
			s.archive = completed
		}
	}

	if err := s.assess(ctx); err != nil {
		return err
	}
	digest, err := s.draft.PutFile(ctx, s.path(s.archive.fileName()), s.archive.file)
	s.setStored(digest)
	return err
}

// assess describes the archive in a new item.
func (s *capture) assess(ctx context.Context) error {
	s.item = s.blank
	s.archive.summarize(&s.item)
	err := s.client.checkLoss(ctx, s.archive, s.before, &s.item, s.base)
	for _, key := range []string{restoringKey, metadataIncomplete} {
		if s.archive.Config.child("metadata")[key] != nil {
			s.item.MarkUnfinished("its restore has not finished. To keep it as it is, remove " + key + " from its metadata")
		}
	}
	return err
}

func (s *capture) setStored(digest task.Digest) {
	s.item.StoredIn = s.draft.Run
	s.item.Files = map[string]task.Digest{s.archive.fileName(): digest}
	s.item.Upkeep = s.draft.Fresh()
}

// summarize sets the item's totals and fingerprint, and what retention needs to notice a loss.
func (a *archive) summarize(item *repository.Item) {
	state := a.State
	item.Entries = int64(state.Msgs)
	item.Bytes = int64(state.Bytes)
	item.LastSequence = state.LastSeq
	item.Weight = item.Entries - int64(a.tombstones)
	if drains(a.Config) {
		item.Weight = int64(state.LastSeq) // which falls only if the stream is created again
	}
	if !drains(a.Config) && !replacesMessages(a.Config) && a.Config["allow_msg_ttl"] != true {
		item.Gaps = state.NumDeleted
	}

	for _, link := range linksOf(a.Config) {
		if link["external"] != nil && state.LastSeq > 0 {
			item.Follows = append(item.Follows, link.text("name"))
		}
	}

	// Messages never change, so any difference shows in the state.
	slices.Sort(a.consumers)
	identity, _ := json.Marshal([]any{a.Config, state, a.consumers, a.legacy}) // they were JSON
	item.Fingerprint = fmt.Sprintf("%x", sha256.Sum256(identity))
}

// drains reports whether acknowledgements remove messages.
func drains(config object) bool { return config.text("retention") != "limits" }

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

// checkLoss records in the item what the server could not read from its disk. A snapshot skips that silently.
func (c *Client) checkLoss(
	ctx context.Context, a *archive, before *description, item *repository.Item, base repository.Item,
) error {
	after, err := c.describeLoss(ctx, item.Name)
	if err != nil {
		return err
	}
	if after.Cluster.text("leader") != before.Cluster.text("leader") {
		return failure.New(task.SourceFailed, "the stream's leader changed during the snapshot")
	}

	a.recordLoss(after, item, base)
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
	return nil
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
		lost = slices.DeleteFunc(append(a.gaps, a.next), func(sequence uint64) bool {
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

// checkDeleted fails if the account still has a stream. "Not found" is also the answer of a server that has not loaded
// it.
func (c *Client) checkDeleted(ctx context.Context, stream string) error {
	names, err := c.Names(ctx)
	if err == nil && slices.Contains(names, stream) {
		return failure.New(task.SourceFailed, "the account has this stream, but its server has not loaded it")
	}
	return err
}

// replacesMessages reports whether a new message can remove an older one on the same subject.
func replacesMessages(config object) bool {
	return config.number("max_msgs_per_subject") > 0 || config["allow_rollup_hdrs"] == true
}

// completeLegacy returns nil if the archive is complete. A completed archive is in the current format.
func (c *Client) completeLegacy(ctx context.Context, repo *repository.Repository, a *archive) (*archive, error) {
	current, err := c.describe(ctx, a.Config.text("name"))
	if err != nil {
		return nil, err
	}
	if current == nil {
		return nil, nil
	}
	if !current.isLeaderless() && current.State.LastSeq == a.State.LastSeq { // no message was written meanwhile
		return nil, nil
	}
	converted, err := convert(ctx, repo, a)
	if err != nil {
		return nil, err
	}
	defer converted.close()
	a.State.LastSeq = converted.State.LastSeq // the archive can have messages that replaced others during the snapshot

	completed := &archive{description: converted.description, end: converted.end}
	wasUsed := func() bool { return completed.end > 0 }
	err = completed.spool(repo, func(to io.Writer) error {
		return c.complete(ctx, repo, completed, converted.open(), to, wasUsed)
	})
	if err != nil {
		return nil, err
	}
	if completed.appended == 0 {
		completed.close()
		return nil, nil
	}
	completed.State.Msgs += completed.appended
	return completed, nil
}
