package scrub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// A replica collects what the files of one stream contain.
type replica struct {
	id     StreamID
	before monitorapi.Stream
	// configured is when the server last wrote the stream's settings, as of the read.
	configured time.Time
	index      index

	// block is the number of the latest block. A read skips those before its initial value.
	block int
	// visit, if set, receives each message.
	visit func(excuse.Message)

	held, deleted, skipped seqset.Builder
	// markers has the deletion records that precede every message from their sequence on. A server writes one to keep
	// its last sequence when it has removed its newest block, and also when it has lost that block.
	markers seqset.Builder
	// lastDeleted is the highest sequence with a deletion record, among those that existed before the read.
	lastDeleted uint64
	// latest is the highest sequence of a message so far. inHole is true if corrupt bytes have followed it.
	latest uint64
	inHole bool
	// holes has the sequences between the messages on both sides of corrupt bytes.
	holes         seqset.Builder
	corruptBlocks []string
	// misfiled has the messages whose subject contradicts the index.
	misfiled seqset.Builder
	// odd has the messages whose header length is doubtful.
	odd seqset.Builder
	// seams has the sequences between the last record of a block and the first of the next. reached is the highest
	// sequence of a record so far.
	seams       seqset.Builder
	reached     uint64
	isEncrypted bool
	// isPartial is true if some messages may not have been seen.
	isPartial  bool
	unverified string
	// lost is Sequences.Lost of the result. matchesCount is true if the files have exactly as many messages as the server
	// counted before the read.
	lost         seqset.Set
	matchesCount bool
}

func blockName(number int) string { return strconv.Itoa(number) + ".blk" }

func (s Store) streamFile(id StreamID, name string) string {
	return filepath.Join(s.Dir, id.Account, "streams", id.Name, name)
}

// blocks returns the ascending numbers of a stream's blocks, and their total size.
func (s Store) blocks(id StreamID) (numbers []int, size int64, err error) {
	entries, err := os.ReadDir(s.streamFile(id, "msgs"))
	if errors.Is(err, fs.ErrNotExist) { // the server's message count shows whether that is a loss
		return nil, 0, nil
	}

	for _, entry := range entries {
		number, _ := strconv.Atoi(strings.TrimSuffix(entry.Name(), ".blk"))
		if entry.Name() != blockName(number) {
			continue
		}
		numbers = append(numbers, number)
		if info, err := entry.Info(); err == nil {
			size += info.Size()
		}
	}
	slices.Sort(numbers)
	return numbers, size, err
}

// configured returns when the server last wrote a stream's settings, or the zero time. It tells a directory from a new
// one of the same name.
func (s Store) configured(id StreamID) time.Time {
	info, err := os.Stat(s.streamFile(id, "meta.inf"))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// readReplica adds the stream's files to r.
func (s *scan) readReplica(ctx context.Context, r *replica) error {
	key, err := s.readKey(r.id, "meta.key", r.id.Name)
	if err != nil {
		return err
	}
	r.isEncrypted = key != nil
	r.index = s.readIndex(ctx, r.id, key)
	defer func() { r.index.subjects = nil }() // to free their memory

	numbers, _, err := s.blocks(r.id)
	if err != nil {
		return err
	}
	for _, number := range numbers {
		if number < r.block {
			continue
		}
		records, err := s.readConfirmed(ctx, r.id, number)
		if err != nil {
			return err
		}

		for _, found := range records {
			isMessage := found.kind == message || found.kind == oddMessage
			if r.visit != nil && isMessage && found.sequence > r.latest {
				r.visit(s.parser.messageOf(found))
			}
		}
		r.block = number
		r.addBlock(number, records)
		r.addSeam(records)
	}
	return nil
}

func (s *scan) readIndex(ctx context.Context, id StreamID, key *fileKey) index {
	data, err := s.readFile(ctx, s.streamFile(id, "msgs/"+indexFile), maxIndex)
	if err != nil {
		return index{isTooLarge: errors.Is(err, errTooLarge)}
	}
	return openIndex(data, id.Name, key)
}

// presentIndex is readIndex for a stream whose key has not been read.
func (s *scan) presentIndex(ctx context.Context, id StreamID) index {
	key, err := s.readKey(id, "meta.key", id.Name)
	if err != nil {
		return index{}
	}
	return s.readIndex(ctx, id, key)
}

var errWrongKey = errors.New("no encryption key opens its key file")

// readKey returns the key in a file, or nil if there is no such file.
func (s Store) readKey(id StreamID, name, purpose string) (key *fileKey, err error) {
	sealed, err := os.ReadFile(s.streamFile(id, name))
	if errors.Is(err, fs.ErrNotExist) {
		return key, nil
	}
	if err != nil {
		return nil, err
	}

	key = unseal(s.Keys, id.Account+purpose, sealed)
	if key == nil {
		return nil, errWrongKey
	}
	return key, nil
}

// readConfirmed returns the records of a block. A record that is being appended looks corrupt, so it leaves out corrupt
// bytes at the end of the block unless two reads have them at the same offset.
func (s *scan) readConfirmed(ctx context.Context, id StreamID, number int) ([]record, error) {
	records, err := s.readBlock(ctx, id, number)
	suspects := lists.Filter(records, func(r record) bool { return r.kind == corrupt })
	if err != nil || len(suspects) == 0 {
		return records, err
	}

	s.awaitWrite(ctx, id, number)
	records, err = s.readBlock(ctx, id, number)
	last := len(records) - 1
	if last >= 0 && records[last].kind == corrupt && !slices.Contains(suspects, records[last]) {
		records = records[:last]
	}
	return records, err
}

// maxWriteStall times Store.Settle is how long a busy disk may hold up a write.
const maxWriteStall = 30

// awaitWrite waits for the server to finish a record. The kernel can pause a write for long, but only between pages.
func (s *scan) awaitWrite(ctx context.Context, id StreamID, number int) {
	_ = sleep.For(ctx, s.Settle)
	if numbers, _, _ := s.blocks(id); len(numbers) == 0 || number != slices.Max(numbers) {
		return // the server appends only to the last block
	}

	path := s.streamFile(id, "msgs/"+blockName(number))
	for range maxWriteStall {
		info, err := os.Stat(path)
		if err != nil || info.Size()%int64(os.Getpagesize()) != 0 {
			return
		}
		_ = sleep.For(ctx, s.Settle)
	}
}

// readBlock returns the records of a block, or none if it has been removed.
func (s *scan) readBlock(ctx context.Context, id StreamID, number int) ([]record, error) {
	data, err := s.readPlaintext(ctx, id, number)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, syscall.EIO), errors.Is(err, errWrongKey): // the same server key has opened meta.key
		return []record{{kind: corrupt}}, nil
	case err != nil:
		return nil, err
	}
	return s.parser.parse(data, blockChecksum(id.Name, number)), nil
}

func (s *scan) readPlaintext(ctx context.Context, id StreamID, number int) ([]byte, error) {
	key, err := s.readKey(id, fmt.Sprintf("msgs/%d.key", number), fmt.Sprintf("%s:%d", id.Name, number))
	if err != nil {
		return nil, err
	}

	data, err := s.readFile(ctx, s.streamFile(id, "msgs/"+blockName(number)), maxBlock)
	if key != nil {
		key.decryptBlock(data)
	}
	return data, err
}

// readFile reads a file at the scan's rate. The result is valid until the next call.
func (s *scan) readFile(ctx context.Context, path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()

	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, errTooLarge
	}

	s.buffer = slices.Grow(s.buffer[:0], int(info.Size()))
	size, err := file.ReadAt(s.buffer[:info.Size()], 0)
	s.advance(ctx, info.Size())
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return s.buffer[:size], ctx.Err()
}

func (r *replica) addBlock(number int, records []record) {
	isCorrupt := false
	for _, found := range records {
		switch found.kind {
		case corrupt:
			isCorrupt = true
			r.inHole = true
		case unsearched:
			r.isPartial = true
		case erased: // no proof of a deletion, because the copy of a hole has it too
			r.skipped.Add(found.sequence, found.sequence)
		case tombstone:
			r.deleted.Add(found.sequence, found.sequence)
			if found.sequence > r.latest {
				r.markers.Add(found.sequence, found.sequence)
			}
			if found.sequence <= r.before.State.LastSeq {
				r.lastDeleted = max(r.lastDeleted, found.sequence)
			}
		case oddMessage:
			r.odd.Add(found.sequence, found.sequence)
			r.addMessage(found)
		case message:
			r.addMessage(found)
		}
	}

	if isCorrupt {
		r.corruptBlocks = append(r.corruptBlocks, blockName(number))
	}
}

func (r *replica) addMessage(m record) {
	r.held.Add(m.sequence, m.sequence)
	if m.sequence <= r.latest { // the server tolerates a repeated sequence
		return
	}

	if !r.index.countOff(m) {
		r.misfiled.Add(m.sequence, m.sequence)
	}
	if r.inHole {
		r.holes.Add(r.latest+1, m.sequence-1)
	}
	r.inHole = false
	r.latest = m.sequence
}

// unwritten returns the last sequences, if the server may have them only in memory and in its Raft log. It delays the
// writes of some streams, and starts no writer for a block that it has opened to record a deletion, as can happen after
// a restart. The next Raft snapshot or sync writes them, within about two minutes.
// See enableForWriting in filestore.go.
func (r *replica) unwritten() seqset.Set {
	config := r.before.Config
	delaysWrites := config != nil && (config.Replicas > 1 || config.PersistMode == "async")
	if !delaysWrites || r.inHole {
		return nil
	}
	return seqset.Between(r.written()+1, r.before.State.LastSeq)
}

// written returns the sequence up to which no write is delayed. Records are written in order, so that of a deletion
// counts. Under a limit per subject it does not, because old values can make up the count of a lost last block.
func (r *replica) written() uint64 {
	if r.before.Config.MaxMsgsPer > 0 {
		return r.reached
	}
	return max(r.reached, r.lastDeleted)
}

// lasting returns how many messages certainly existed in both states.
func lasting(before, after monitorapi.StreamState) uint64 {
	return after.Messages - min(after.Messages, after.LastSeq-before.LastSeq)
}

// result judges the replica. after is the server's state once the files have been read.
func (r *replica) result(after monitorapi.StreamState) Stream {
	first := max(after.FirstSeq, 1)
	last := r.before.State.LastSeq
	if r.inHole {
		r.holes.Add(r.latest+1, last)
	}

	found := Sequences{Last: last, Held: r.held.Set(), Deleted: r.deleted.Set()}
	gone := found.Deleted.Union(r.index.absent)
	found.Readable = found.Held.Within(first, last).Without(gone)

	unwritten := r.unwritten().Within(first, last).Without(gone)
	if len(unwritten) > 0 {
		found.Last = r.written()
	}

	expected := lasting(r.before.State, after)
	lost := r.holes.Set().Within(first, last).Without(gone)
	explained := found.Readable.Count() + r.held.Dropped + lost.Count() + unwritten.Count()
	r.matchesCount = explained == r.before.State.Messages

	var problems []string
	if len(r.corruptBlocks) > 0 {
		problems = append(problems, "corrupt data in "+msgfmt.Names(r.corruptBlocks))
	}
	if explained < expected && !r.isPartial {
		problems = append(problems, fmt.Sprintf("no record of %d messages", expected-explained))
		lost = seqset.Between(first, last).Without(gone).Without(found.Held)
	}
	if misfiled := r.misfiled.Set(); len(misfiled) > 0 {
		problems = append(problems, "a changed subject")
		lost = lost.Union(misfiled)
	}

	if odd := r.odd.Set().Within(first, last).Without(gone); len(odd) > 0 && r.unverified == "" {
		r.unverified = fmt.Sprintf("sequence %s has a damaged header length, or was published so", odd)
	}

	r.lost = lost
	out := Stream{StreamID: r.id, Created: r.before.Created, Unverified: r.unverified}
	out.Damage = strings.Join(problems, " and ")
	if len(lost) > 0 {
		out.Damage += " (sequence " + lost.String() + ")"
		out.FirstLost = lost[0].First
	}

	found.Lost = lost
	found.CorruptBlocks = int32(len(r.corruptBlocks))
	found.CanTrim = r.canTrim()
	if !r.isPartial && r.held.Dropped == 0 {
		out.Sequences = &found
	}
	return out
}

func (r *replica) canTrim() bool {
	hasDoubtfulRecords := r.unverified != "" || len(r.misfiled.Set()) > 0
	mayReviveValues := r.before.Config.MaxMsgsPer > 0 && !r.index.isExact()
	return !r.isEncrypted && !hasDoubtfulRecords && !mayReviveValues && r.reached >= r.before.State.LastSeq
}
