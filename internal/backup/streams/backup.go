package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jsm.go"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

// Backup writes what the previous copy of a stream lacks to a run, and returns the item with its totals. It returns nil
// if the stream was deleted.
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
	// consumers and fingerprint are set by observe.
	consumers   map[string]consumerInfo
	fingerprint string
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

	s.item.Taken = time.Now().UTC()
	if s.item.StoredIn != s.draft.Run {
		return &s.item, nil
	}
	return &s.item, s.storeDescription(ctx)
}

// storeDescription adds the small files that accompany a new archive.
func (s *capture) storeDescription(ctx context.Context) error {
	meta, err := json.MarshalIndent(s.archive.description, "", "  ")
	files := map[string][]byte{jsm.SnapshotMetaFile: meta}
	if s.archive.hasInventory() {
		files[repository.SequencesFile] = s.archive.inventory.encode()
	}
	for name, data := range files {
		if err == nil {
			s.item.Files[name], err = s.draft.PutBytes(ctx, s.path(name), data)
		}
	}
	return err
}

func (s *capture) path(file string) string { return s.blank.Path(s.draft.Run, file) }

// attempt continues the previous copy, or stores a full one.
func (s *capture) attempt(ctx context.Context) error {
	if s.client.readsArchives() {
		err := s.continueBase(ctx)
		if needsFullCopy(err) && ctx.Err() == nil {
			slog.Info("Taking a full copy", "stream", s.scope.stream, "reason", err)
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

// storeDirectly writes a snapshot to the run without a local copy.
func (s *capture) storeDirectly(ctx context.Context) error {
	size := int64(s.before.State.Bytes)
	maxSize := size + size/4 // for the consumers and the appended messages
	write := func(to io.Writer) error { return s.write(ctx, to) }
	digest, err := s.draft.Write(ctx, s.path(jsm.SnapshotDataFile), maxSize, write)
	s.setStored(jsm.SnapshotDataFile, digest)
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
	s.setStored(s.archive.fileName(), digest)
	return err
}

// assess describes the archive in a new item.
func (s *capture) assess(ctx context.Context) error {
	s.item = s.blank
	s.item.Fingerprint = s.fingerprint
	s.item.Created = s.before.Created
	s.archive.summarize(&s.item)
	err := s.client.checkLoss(ctx, s.archive, s.before, &s.item, s.base)
	for _, key := range []string{restoringKey, metadataIncomplete} {
		if s.archive.Config.child("metadata")[key] != nil {
			s.item.MarkUnfinished("its restore has not finished. To keep it as it is, remove " + key + " from its metadata")
		}
	}
	return err
}

func (s *capture) setStored(file string, digest task.Digest) {
	s.item.StoredIn = s.draft.Run
	s.item.Files = map[string]task.Digest{file: digest}
	s.item.Upkeep = s.draft.Fresh()
}

// summarize sets the item's totals, what the next increment continues, and what retention needs to notice a loss.
func (a *archive) summarize(item *repository.Item) {
	state := a.State
	item.Entries = int64(state.Msgs)
	item.Bytes = int64(state.Bytes)
	item.LastSequence = state.LastSeq
	item.Through = a.end
	item.Archived = a.messages - a.inherited + a.appended
	item.Newest = a.newest
	item.Weight = item.Entries - int64(a.tombstones)
	if drains(a.Config) {
		item.Weight = int64(state.LastSeq) // which falls only if the stream is created again
	}
	if !drains(a.Config) && !replacesMessages(a.Config) && a.Config["allow_msg_ttl"] != true {
		item.Gaps = state.NumDeleted
		item.DeniesGaps = a.Config["deny_delete"] == true && a.Config["deny_purge"] == true
	}

	for _, link := range linksOf(a.Config) {
		if link["external"] != nil && state.LastSeq > 0 {
			item.Follows = append(item.Follows, link.text("name"))
		}
	}
}

// drains reports whether acknowledgements remove messages.
func drains(config object) bool { return config.text("retention") != "limits" }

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
		return c.complete(ctx, repo, completed, completed.scanner(converted.open()), to, wasUsed)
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
