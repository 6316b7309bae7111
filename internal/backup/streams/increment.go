package streams

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// Messages never change, and a stream never uses a sequence twice. The server's list of the sequences that it has
// therefore says all about deletions, purges, limits and overwrites. An increment stores that list, the consumers, and
// the messages that follow the previous copy.

const (
	// A full read also finds the messages that a server has lost, so a chain ends after a time. That of a stream without
	// changes lasts longer, because another full copy would have the same content.
	chainLifetime     = 7 * 24 * time.Hour
	idleChainLifetime = 4 * chainLifetime
	// maxPieces is two days of a backup every ten minutes. It bounds a record, and the requests of a restore.
	maxPieces = 288
	// smallCopyBytes is the size up to which a full copy costs no more than the files of an increment.
	smallCopyBytes = 64 << 10
	// The costs of reading one message by its sequence, and of one entry in the list of deleted sequences, in bytes of a
	// snapshot.
	requestCost = 512
	gapCost     = 10
	// An increment requests up to maxRequests messages at a time, and about requestedBytes.
	maxRequests    = 32
	requestedBytes = 4 << 20
)

// A fullCopyError says why a stream needs a full copy.
type fullCopyError string

func (e fullCopyError) Error() string { return string(e) }

const (
	errCheaper  fullCopyError = "a full copy is cheaper"
	errDiverged fullCopyError = "the stream does not continue the previous copy"
)

// observe lists the consumers, and sets the fingerprint unless one of them is unknown.
func (s *capture) observe(ctx context.Context) error {
	s.fingerprint = ""
	s.consumers = nil
	if s.scope.omitsConsumers || s.before.isLeaderless() {
		return fullCopyError("the stream or a consumer does not answer")
	}
	if s.before.State.Consumers > 0 {
		answered, missing, err := s.client.listConsumers(ctx, s.scope.stream)
		if err != nil || len(missing) > 0 {
			return fullCopyError("not all consumers can be listed")
		}
		s.consumers = answered
	}

	d := s.before
	s.fingerprint = digest.Of([]any{d.Config, d.State, d.Created, d.Cluster.text("leader"), s.consumers})
	return nil
}

// continueBase inherits the previous copy, or stores an increment to it. It returns a fullCopyError if it cannot.
func (s *capture) continueBase(ctx context.Context) error {
	if err := s.observe(ctx); err != nil {
		return err
	}

	isUnchanged := s.fingerprint == s.base.Fingerprint
	lifetime := chainLifetime
	if isUnchanged && len(s.base.Pieces) == 0 {
		lifetime = idleChainLifetime
	}
	switch {
	case s.base.StoredIn == "" || s.entry.IsDamaged() || s.base.IsIncomplete() || isLegacy(s.base):
		return fullCopyError("there is no complete copy to continue")
	case s.draft.NeedsSecondChain(s.entry):
		return fullCopyError("all copies would share a file")
	case task.RunDay(s.draft.Run).Sub(task.RunDay(s.base.Chain())) >= lifetime:
		return fullCopyError("the periodic check is due")
	case isUnchanged:
		return s.inherit(ctx)
	}
	return s.storeIncrement(ctx)
}

// inherit takes all files of the previous copy.
func (s *capture) inherit(ctx context.Context) (err error) {
	s.item = s.base
	s.item.Run = s.blank.Run
	s.item.Pieces, err = s.adopt(ctx, s.base.Pieces)
	if err != nil {
		return err
	}
	s.client.markDamage(s.before, &s.item)

	var paths []string
	for name := range s.item.Files {
		paths = append(paths, s.item.Path(s.item.StoredIn, name))
	}
	return s.keep(ctx, &s.item.Upkeep, paths...)
}

// adopt returns pieces of the previous copy as those of the new one.
func (s *capture) adopt(ctx context.Context, pieces []repository.Piece) ([]repository.Piece, error) {
	pieces = slices.Clone(pieces)
	for i, piece := range pieces {
		if err := s.keep(ctx, &pieces[i].Upkeep, s.blank.Path(piece.Run, piece.File)); err != nil {
			return nil, err
		}
	}
	return pieces, nil
}

// keep updates the upkeep of inherited files.
func (s *capture) keep(ctx context.Context, upkeep *task.Upkeep, paths ...string) error {
	upkeep.Unchecked = upkeep.Unchecked && !s.entry.IsVerified()
	exists, err := s.draft.Extend(ctx, upkeep, paths...)
	if err == nil && !exists {
		return fullCopyError("a file of the previous copy is missing")
	}
	return err
}

// An increment is the difference between a stream and its previous copy.
type increment struct {
	// current is the stream when the difference was determined.
	current   *description
	consumers []*backup.Consumer
	// kept has what remains of the previous copy, and pieces has its archives.
	kept   inventory
	pieces []repository.Piece
	added  seqset.Set
	// messageBytes estimates the size of an added message.
	messageBytes uint64
}

func (s *capture) storeIncrement(ctx context.Context) error {
	change, err := s.plan(ctx)
	if err != nil {
		return err
	}

	state := change.current.State
	a := &archive{
		description: description{Config: change.current.Config, State: state}, end: state.LastSeq,
		inventory: change.kept, newest: s.base.Newest,
		messages: change.kept.messages.Count(), tombstones: change.kept.tombstones.Count(),
	}
	a.inherited = a.messages
	s.archive = a
	write := func(to io.Writer) error {
		if err := s.writeIncrement(ctx, change, to); err != nil {
			return failure.Wrap(task.SourceFailed, err)
		}
		if !a.hasInventory() { // a restore could not tell which messages to take from the pieces
			return fullCopyError("the stream has too many gaps or deleted keys to list")
		}
		return s.assess(ctx)
	}
	stored, err := s.draft.Write(ctx, s.path(repository.IncrementFile), int64(state.Bytes), write)
	if err != nil {
		return err
	}

	s.setStored(repository.IncrementFile, stored)
	s.item.FullCopyIn = s.base.Chain()
	s.item.Pieces = change.pieces
	return nil
}

// plan determines the increment, or returns a fullCopyError.
func (s *capture) plan(ctx context.Context) (change increment, err error) {
	state := s.before.State
	if !hasInventory(s.base) || !s.before.Created.Equal(s.base.Created) || state.LastSeq < s.base.Through {
		return change, errDiverged
	}
	if state.Bytes <= smallCopyBytes || uint64(state.NumDeleted)*gapCost >= state.Bytes {
		return change, errCheaper
	}
	if state.NumDeleted > maxDetails {
		return change, fullCopyError("the stream has too many gaps to list")
	}

	// The consumers are read first, so that none is ahead of the messages.
	change.consumers, err = s.savedConsumers(ctx)
	if err != nil {
		return change, err
	}
	if err := s.compareWithBase(ctx, &change); err != nil {
		return change, err
	}

	state = change.current.State
	added := change.added.Count()
	growth := uint64(max(int64(state.Bytes)-s.base.Bytes, 0))
	change.messageBytes = max(state.Bytes/state.Msgs, growth/max(added, 1), 1)
	if added*(change.messageBytes+requestCost) >= state.Bytes {
		return change, errCheaper
	}
	change.pieces, err = s.neededPieces(ctx, change.kept.messages)
	return change, err
}

// compareWithBase divides the stream's messages into those that the previous copy has, and the added ones.
func (s *capture) compareWithBase(ctx context.Context, change *increment) error {
	previous, err := fetchInventory(ctx, s.draft.Repository, s.base)
	if err != nil {
		return fullCopyError(fmt.Sprint("the previous copy cannot be read: ", err))
	}
	change.current, err = s.client.describeLoss(ctx, s.scope.stream)
	if err != nil {
		return err
	}

	state := &change.current.State
	live := liveSequences(*state)
	state.Deleted = nil
	state.Lost = nil
	change.kept = inventory{messages: previous.messages.Intersect(live), tombstones: previous.tombstones.Intersect(live)}
	change.added = live.Within(s.base.Through+1, state.LastSeq)
	if len(change.kept.messages) == 0 {
		return errCheaper
	}
	// Another replica can have messages that the previous leader lacked.
	if change.kept.messages.Count()+change.added.Count() != state.Msgs || state.LastSeq < s.base.Through {
		return errDiverged
	}

	// A server that has lost the end of a stream uses those sequences again, for messages with later times.
	newest, err := s.client.getMessage(ctx, s.scope.stream, object{"seq": change.kept.messages.Last()})
	if err != nil {
		return err
	}
	if newest == nil || newest.Time.After(s.base.Newest) {
		return errDiverged
	}
	return nil
}

// neededPieces returns the archives of the previous copy that have one of the messages.
func (s *capture) neededPieces(ctx context.Context, kept seqset.Set) ([]repository.Piece, error) {
	var needed []repository.Piece
	var after, archived uint64
	for _, piece := range append(slices.Clone(s.base.Pieces), s.base.Archive()) {
		if len(kept.Within(after+1, piece.Through)) > 0 {
			needed = append(needed, piece)
			archived += piece.Messages
		}
		after = piece.Through
	}

	isMostlyRemoved := archived > 2*kept.Count() // a restore would download more than twice what it needs
	if isMostlyRemoved || len(needed) > maxPieces {
		return nil, errCheaper
	}
	return s.adopt(ctx, needed)
}

// savedConsumers returns the consumers as a snapshot would have them. A listing is enough for that, except where a
// standalone server's snapshot also says which messages are unacknowledged or were delivered again.
func (s *capture) savedConsumers(ctx context.Context) (saved []*backup.Consumer, err error) {
	isStandalone := s.before.Cluster.text("name") == ""
	for _, name := range slices.Sorted(maps.Keys(s.consumers)) {
		consumer := s.consumers[name]
		if isStandalone && consumer.Unacknowledged+consumer.Redelivered > 0 {
			return s.client.snapshotConsumers(ctx, s.scope.stream)
		}
		data, err := consumer.encode(s.before.State.LastSeq)
		if err != nil {
			return nil, err
		}
		saved = append(saved, &backup.Consumer{Name: name, Ts: time.Now().UnixNano(), Data: data})
	}
	return saved, nil
}

// snapshotConsumers reads only the beginning of a snapshot.
func (c *Client) snapshotConsumers(ctx context.Context, stream string) (saved []*backup.Consumer, err error) {
	err = c.receive(ctx, scope{stream: stream, endsEarly: true}, &description{}, func(from io.Reader) error {
		saved, err = consumersOf(func(visit visitor) error { return walk(from, visit) })
		return err
	})
	return saved, failure.Wrap(task.SourceFailed, err)
}

// writeIncrement writes the archive, and counts it in s.archive.
func (s *capture) writeIncrement(ctx context.Context, change increment, to io.Writer) error {
	a := s.archive
	a.State.Consumers = len(change.consumers)
	head := []backup.Item{&backup.State{Ts: time.Now().UnixNano(), State: a.State}}
	for _, consumer := range change.consumers {
		head = append(head, consumer)
	}
	entries := func(visit visitor) error {
		visit = a.counting(visit)
		for _, entry := range head {
			if err := visit(entry); err != nil {
				return err
			}
		}
		return s.client.readMessages(ctx, s.scope.stream, change, visit)
	}

	var err error
	if replacesMessages(a.Config) {
		err = s.client.complete(ctx, s.draft.Repository, a, entries, to, a.lacksMessages)
	} else {
		err = encode(to, entries)
	}
	a.State.Msgs = a.messages + a.appended
	return err
}

// encode writes an archive.
func encode(to io.Writer, entries func(visitor) error) error {
	encoder := backup.NewEncoder(to)
	err := entries(func(entry backup.Item) error { return edits{}.write(encoder, entry) })
	if err == nil {
		err = encoder.WriteEnd()
	}
	closeErr := encoder.Close()
	return cmp.Or(err, closeErr)
}

// readMessages visits the added messages in order, except those that were removed meanwhile. It asks the leader for
// each, because a consumer would change a work queue, and a direct get can be answered by a replica that is behind.
func (c *Client) readMessages(ctx context.Context, stream string, change increment, visit visitor) error {
	type reply struct {
		message *api.StoredMsg
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make(chan chan reply, min(maxRequests, requestedBytes/change.messageBytes))
	go func() {
		defer close(replies)
		for sequence := range change.added.All() {
			next := make(chan reply, 1)
			select {
			case replies <- next:
			case <-ctx.Done():
				return
			}
			go func() {
				message, err := c.getMessage(ctx, stream, object{"seq": sequence})
				next <- reply{message: message, err: err}
			}()
		}
	}()

	for next := range replies {
		got := <-next
		switch {
		case got.err != nil:
			return got.err
		case got.message == nil:
		case strings.ContainsRune(got.message.Subject, utf8.RuneError): // JSON may have replaced the original bytes
			return fullCopyError("a subject is not valid UTF-8")
		default:
			if err := visit(entryOf(got.message)); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

func entryOf(m *api.StoredMsg) *backup.Message {
	return &backup.Message{
		Subject: m.Subject, Seq: m.Sequence, Ts: m.Time.UnixNano(),
		HdrSize: int64(len(m.Header)), PayloadSize: int64(len(m.Data)),
		Body: io.MultiReader(bytes.NewReader(m.Header), bytes.NewReader(m.Data)),
	}
}

// needsFullCopy reports whether a snapshot can succeed where continueBase has failed.
func needsFullCopy(err error) bool {
	_, isRefused := errors.AsType[fullCopyError](err)
	needsRetry := errors.Is(err, errLeaderChanged) || jswire.HasCode(err, jswire.CodeStreamNotFound)
	return isRefused || failure.Reason(err) == task.SourceFailed && !needsRetry
}

// mayDisplace returns the most inherited messages that the appended ones can push out during a restore. The stream,
// described afterwards, has removed those too.
func (a *archive) mayDisplace(after api.StreamState, through uint64) uint64 {
	if a.inherited == 0 || a.appended == 0 {
		return 0
	}
	live := liveSequences(after)
	if live.Count() != after.Msgs { // the server has not listed its gaps
		return a.appended
	}
	remaining := a.inventory.messages.Within(1, through).Intersect(live).Count()
	return min(a.appended, a.inherited-remaining)
}
