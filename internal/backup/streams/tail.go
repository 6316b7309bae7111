package streams

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	// tailRequests is the number of messages that a tail fetches at a time.
	tailRequests = 16
	// tailBatch is the number of changed subjects that are compared with the snapshot at a time.
	tailBatch = 100_000
	hashBytes = 8
)

// complete copies a snapshot or an increment, which from counts in a. If mayLack then returns true, it appends the
// tail. The state at the start of the archive remains as it is: a server reads messages up to the end marker.
func (c *Client) complete(
	ctx context.Context, repo *repository.Repository, a *archive, from func(visitor) error, to io.Writer,
	mayLack func() bool,
) error {
	t := &tail{
		client: c, stream: a.Config.text("name"), after: a.State.LastSeq, limit: a.Config.number("max_msgs_per_subject"),
		seed: maphash.MakeSeed(), seen: map[uint64]struct{}{}, found: map[uint64]spooled{},
	}
	var err error
	t.space, err = repo.Reserve(ctx, 0)
	if err != nil {
		return err
	}
	defer t.space.Release()
	t.spool, err = repo.TempFile()
	if err != nil {
		return err
	}
	defer t.spool.Close()

	encoder := backup.NewEncoder(to)
	err = t.copySnapshot(a, from, encoder)
	if err == nil && mayLack() {
		err = t.collect(ctx, a.State.NumSubjects)
	}
	if err == nil {
		err = t.appendTo(a, encoder)
	}
	closeErr := encoder.Close()
	return cmp.Or(err, closeErr)
}

// A tail collects the messages without which a snapshot would lack keys.
//
// The server fixes the last sequence and then reads the live stream. If a key is overwritten before the server reaches
// it, the old message is gone and the new one is out of range. The snapshot is then completed with the current values.
type tail struct {
	client *Client
	stream string
	// after is the snapshot's last sequence.
	after uint64
	// limit is the number of messages that the stream keeps per subject, if it is positive.
	limit int64
	seed  maphash.Seed

	// seen has the hashes of the subjects that were considered, and pending those that are yet to be fetched.
	subjectsMutex sync.Mutex
	seen          map[uint64]struct{}
	pending       []string

	// With a limit, the spool begins with the hash of the subject of each message in the snapshot, up to hashesEnd. The
	// found messages follow.
	mutex           sync.Mutex
	space           *repository.Reservation
	spool           *repository.ScratchFile
	hashesEnd, size int64
	found           map[uint64]spooled
}

// spooled has the position of a message in the spool, and the lengths of its parts.
type spooled struct {
	unixNano, offset         int64
	subject, header, payload int32
}

func (t *tail) hash(subject string) uint64 { return maphash.String(t.seed, subject) }

func (t *tail) copySnapshot(a *archive, from func(visitor) error, to *backup.Encoder) error {
	hashes := bufio.NewWriterSize(t.spool, spoolBufferBytes)
	var changes edits
	if t.limit > 0 {
		if err := t.space.Grow(hashBytes * int64(a.State.Msgs-a.inherited)); err != nil {
			return err
		}
		changes.message = func(m *backup.Message) error {
			t.size += hashBytes
			_, err := hashes.Write(binary.BigEndian.AppendUint64(hashes.AvailableBuffer(), t.hash(m.Subject)))
			return err
		}
	}

	if err := from(func(entry backup.Item) error { return changes.write(to, entry) }); err != nil {
		return err
	}
	t.hashesEnd = t.size
	return hashes.Flush()
}

// appendTo ends the archive with the found messages.
func (t *tail) appendTo(a *archive, to *backup.Encoder) error {
	if len(t.found) > 0 {
		slog.Info("Adding messages that replaced others during the snapshot", "stream", t.stream, "messages", len(t.found))
	}
	for _, sequence := range slices.Sorted(maps.Keys(t.found)) {
		m := t.found[sequence]
		data := make([]byte, m.subject+m.header+m.payload)
		if _, err := t.spool.ReadAt(data, m.offset); err != nil {
			return err
		}
		err := to.WriteMessage(&backup.Message{
			Subject: string(data[:m.subject]), Seq: sequence, Ts: m.unixNano,
			HdrSize: int64(m.header), PayloadSize: int64(m.payload), Body: bytes.NewReader(data[m.subject:]),
		})
		if err != nil {
			return err
		}

		a.appended++
		a.State.Bytes += uint64(len(data))
		a.State.LastSeq = sequence
		a.State.LastTime = time.Unix(0, m.unixNano).UTC()
	}
	return to.WriteEnd()
}

func (t *tail) add(message *api.StoredMsg) error {
	data := slices.Concat([]byte(message.Subject), message.Header, message.Data)
	if err := t.space.Grow(int64(len(data))); err != nil {
		return err
	}

	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.found[message.Sequence] = spooled{
		unixNano: message.Time.UnixNano(),
		offset:   t.size,
		subject:  int32(len(message.Subject)),
		header:   int32(len(message.Header)),
		payload:  int32(len(message.Data)),
	}
	n, err := t.spool.Write(data)
	t.size += int64(n)
	return err
}

// collect fetches the last message of each subject whose last message the snapshot may lack. The stream has about the
// given number of subjects.
func (t *tail) collect(ctx context.Context, subjects int) error {
	hasCaughtUp, err := t.follow(ctx, int64(subjects))
	if err == nil && !hasCaughtUp {
		slog.Info("Listing all subjects, because the stream changes faster than it can be read", "stream", t.stream)
		err = t.list(ctx)
	}
	if err != nil {
		return err
	}
	return t.fetchPending(ctx)
}

// consider notes a subject that may have changed since the snapshot began.
func (t *tail) consider(ctx context.Context, subject string) error {
	t.subjectsMutex.Lock()
	defer t.subjectsMutex.Unlock()
	if _, isSeen := t.seen[t.hash(subject)]; isSeen {
		return nil
	}
	t.seen[t.hash(subject)] = struct{}{}
	return t.enqueue(ctx, subject)
}

func (t *tail) enqueue(ctx context.Context, subject string) error {
	t.pending = append(t.pending, subject)
	if len(t.pending) < tailBatch {
		return nil
	}
	return t.fetchPending(ctx)
}

// fetchPending skips a subject of which the snapshot has as many messages as the stream keeps. One of those was its
// last when the snapshot began, and a restore could not keep another.
func (t *tail) fetchPending(ctx context.Context) error {
	subjects := t.pending
	t.pending = nil
	counts, err := t.countInSnapshot(subjects)
	if err != nil {
		return err
	}

	bucket, isObjectStore := strings.CutPrefix(t.stream, "OBJ_")
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(tailRequests)
	for _, subject := range subjects {
		switch {
		case isObjectStore && strings.HasPrefix(subject, "$O."+bucket+".M."):
			group.Go(func() error { return t.addObject(ctx, bucket, subject) })
		case isObjectStore && strings.HasPrefix(subject, "$O."+bucket+".C."): // addObject fetches the chunks
		case t.limit <= 0 || counts[t.hash(subject)] < t.limit:
			group.Go(func() error { return t.addLast(ctx, subject) })
		}
	}
	return group.Wait()
}

// countInSnapshot returns the number of messages of each subject, by its hash.
func (t *tail) countInSnapshot(subjects []string) (map[uint64]int64, error) {
	counts := make(map[uint64]int64, len(subjects))
	for _, subject := range subjects {
		counts[t.hash(subject)] = 0
	}

	buffer := make([]byte, min(spoolBufferBytes, t.hashesEnd))
	for offset := int64(0); offset < t.hashesEnd; offset += spoolBufferBytes {
		hashes := buffer[:min(spoolBufferBytes, t.hashesEnd-offset)]
		if _, err := t.spool.ReadAt(hashes, offset); err != nil {
			return nil, err
		}
		for encoded := range slices.Chunk(hashes, hashBytes) {
			key := binary.BigEndian.Uint64(encoded)
			if count, isWanted := counts[key]; isWanted {
				counts[key] = count + 1
			}
		}
	}
	return counts, nil
}

// get returns nil if there is no such message, or if it is within the snapshot's range.
func (t *tail) get(ctx context.Context, request object) (*api.StoredMsg, error) {
	message, err := t.client.getMessage(ctx, t.stream, request)
	if message != nil && message.Sequence <= t.after {
		return nil, nil
	}
	return message, err
}

func (t *tail) addLast(ctx context.Context, subject string) error {
	message, err := t.get(ctx, object{"last_by_subj": subject})
	if message == nil {
		return err
	}
	return t.add(message)
}

// addObject adds the current version of an object: its chunks, and then the message that describes it. A client removes
// the chunks of a version only after it has replaced that message, so they are complete if the message is still there.
func (t *tail) addObject(ctx context.Context, bucket, subject string) error {
	const attempts = 100
	meta, err := t.get(ctx, object{"last_by_subj": subject})
	for range attempts {
		if meta == nil {
			return err
		}
		var info object
		_ = json.Unmarshal(meta.Data, &info) // a message that is no description has no chunks
		var chunks []uint64
		chunks, err = t.addChunks(ctx, "$O."+bucket+".C."+info.text("nuid"), meta.Sequence)
		if err != nil {
			return err
		}

		read := meta
		meta, err = t.get(ctx, object{"last_by_subj": subject})
		if meta != nil && meta.Sequence == read.Sequence {
			return t.add(meta)
		}
		t.mutex.Lock()
		for _, sequence := range chunks {
			delete(t.found, sequence)
		}
		t.mutex.Unlock()
	}
	return failure.Wrap(task.SourceFailed, fmt.Errorf("the object %s was replaced %d times while it was read. "+
		"Run the backup when it changes less often, or exclude this object store", subject, attempts))
}

// addChunks adds the chunks that follow the snapshot, until it reaches the given sequence, and returns their sequences.
func (t *tail) addChunks(ctx context.Context, subject string, before uint64) ([]uint64, error) {
	var added []uint64
	next := t.after + 1
	for next < before {
		chunk, err := t.get(ctx, object{"seq": next, "next_by_subj": subject})
		if chunk == nil {
			return added, err
		}
		added = append(added, chunk.Sequence)
		if err := t.add(chunk); err != nil {
			return added, err
		}
		next = chunk.Sequence + 1
	}
	return added, nil
}
