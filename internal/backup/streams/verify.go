package streams

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/nats-io/jsm.go/backup"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A stream is verified in parts, which bounds the memory and the disk space of the server. A part has about 100,000
// messages or 48 MiB.
const (
	partCost = 12 << 20
	// A server needs memory for each subject in each of its blocks, so a message also costs the length of its subject.
	messageCost = 100
	// bytesPerCost is the number of a message's bytes that cost 1.
	bytesPerCost = 4
	// partConsumers is the number of consumers in a part.
	partConsumers = 250
	// partScratch is the disk space for a part, in bytes. Its last message can exceed the cost.
	partScratch = 64 << 20
)

// Verify restores a copy's own archive into a throwaway server, reads it back, and compares the two.
func Verify(ctx context.Context, repo *repository.Repository, item repository.Item) error {
	space, err := repo.Reserve(ctx, max(legacyScratch(item), min(item.Bytes, partScratch)))
	if err != nil {
		return err
	}
	defer space.Release()

	a, err := fetch(ctx, repo, item)
	if err != nil {
		return err
	}
	defer a.close()
	if hasInventory(item) {
		if _, err := fetchInventory(ctx, repo, item); err != nil {
			return err
		}
	}
	if a.legacy { // only a server can read it, and it checks each message's checksum
		return withLegacy(ctx, repo.ScratchDir(), a, func(c *Client) error {
			return c.receive(ctx, scope{stream: item.Name}, &description{}, newContents().add)
		})
	}
	return a.verify(ctx, repo.ScratchDir(), partCost)
}

// VerifyPiece is like Verify, for an earlier piece. It only compares the hash of one that has passed before.
func VerifyPiece(ctx context.Context, repo *repository.Repository, item repository.Item, piece repository.Piece) error {
	download := downloader(repo, item, piece)
	if !piece.Unchecked {
		return download(ctx, func(io.Reader) error { return nil })
	}

	space, err := repo.Reserve(ctx, min(item.Bytes, partScratch))
	if err != nil {
		return err
	}
	defer space.Release()
	a := &archive{download: download}
	a.description, err = fetchDescription(ctx, repo, item)
	if err != nil {
		return err
	}
	return a.verify(ctx, repo.ScratchDir(), partCost)
}

func (a *archive) verify(ctx context.Context, scratch string, partCost uint64) error {
	var parts *splitter
	var restored *contents
	restorePart := func(c *Client) error {
		if err := c.transfer(ctx, a.throwawayRequest(), parts.writeNext); err != nil {
			return err
		}
		return c.receive(ctx, scope{stream: a.Config.text("name")}, &description{}, restored.add)
	}

	var readErr error
	err := a.retryThrowaway(ctx, scratch, func() (err error) {
		readErr = a.read(ctx, func(from io.Reader) error {
			parts = newSplitter(from, partCost)
			restored = newContents()
			for err == nil && !parts.isDone {
				err = inThrowaway(scratch, restorePart)
			}
			return nil
		})
		if readErr != nil { // the download has had its own retries, and the server is not the cause
			return nil
		}
		return err
	})
	if err := cmp.Or(readErr, err); err != nil {
		return err
	}

	if archived := parts.written; !archived.equals(restored) {
		return failure.New(task.Corrupt,
			"the restored stream differs from its archive: %d of %d messages and %d of %d consumers",
			restored.messages, archived.messages, len(restored.consumers), len(archived.consumers))
	}
	return nil
}

// A splitter divides an archive into archives with consecutive consumers and messages.
type splitter struct {
	decoder  *backup.Decoder
	partCost uint64
	// head is the archive's first entry, with the number of consumers that are left.
	head *backup.State
	// next is the entry that is yet to be written.
	next    backup.Item
	written *contents
	isDone  bool
}

func newSplitter(from io.Reader, partCost uint64) *splitter {
	return &splitter{decoder: backup.NewDecoder(from), partCost: partCost, written: newContents()}
}

// writeNext is the producer of the next part.
func (s *splitter) writeNext(_ context.Context, to entryWriter) error {
	if err := s.writeHead(to); err != nil {
		return err
	}

	var cost uint64
	for {
		message, isMessage := s.next.(*backup.Message)
		if !isMessage {
			_, s.isDone = s.next.(backup.End)
			return nil
		}
		if cost >= s.partCost {
			return nil
		}

		cost += messageCost + uint64(len(message.Subject)) + uint64(message.HdrSize+message.PayloadSize)/bytesPerCost
		if err := s.advance(to); err != nil {
			return err
		}
	}
}

// writeHead writes a part's state and consumers.
func (s *splitter) writeHead(to entryWriter) error {
	if s.head == nil {
		first, err := s.decoder.Next()
		if err != nil {
			return err
		}
		s.head, _ = first.(*backup.State) // the decoder accepts nothing else
		s.next, err = s.decoder.Next()
		if err != nil {
			return err
		}
	}

	state := s.head.State
	state.Consumers = min(state.Consumers, partConsumers)
	s.head.State.Consumers -= state.Consumers
	if err := to.WriteState(s.head.Ts, state); err != nil {
		return err
	}
	for range state.Consumers {
		if err := s.advance(to); err != nil {
			return err
		}
	}
	return nil
}

// advance writes the next entry, and decodes the one after it.
func (s *splitter) advance(to entryWriter) error {
	err := s.written.addEntry(s.next)
	if err == nil {
		err = edits{consumer: inheritReplicas}.write(to, s.next)
	}
	if err == nil {
		s.next, err = s.decoder.Next()
	}
	return err
}

// contents summarizes archives, without the messages and consumers that expire by themselves.
type contents struct {
	messages  int64
	hash      hash.Hash
	consumers []string
	record    bytes.Buffer
}

func newContents() *contents { return &contents{hash: sha256.New()} }

func (found *contents) equals(other *contents) bool {
	slices.Sort(found.consumers)
	slices.Sort(other.consumers)
	return bytes.Equal(found.hash.Sum(nil), other.hash.Sum(nil)) && slices.Equal(found.consumers, other.consumers)
}

func (found *contents) add(from io.Reader) error { return walk(from, found.addEntry) }

// addEntry leaves the entry readable until its next call.
func (found *contents) addEntry(entry backup.Item) error {
	switch entry := entry.(type) {
	case *backup.Consumer:
		var consumer object
		err := json.Unmarshal(entry.Data, &consumer)
		config := consumer.child("config")
		if config.text("durable_name") != "" && config.number("inactive_threshold") == 0 {
			found.consumers = append(found.consumers, entry.Name)
		}
		return err
	case *backup.Message:
		record := &found.record
		record.Reset()
		if _, err := record.ReadFrom(entry.Body); err != nil {
			return err
		}
		entry.Body = bytes.NewReader(record.Bytes())
		if bytes.Contains(record.Bytes()[:entry.HdrSize], []byte("\r\nNats-TTL:")) {
			return nil
		}
		found.messages++
		record.WriteString(entry.Subject)
		for _, number := range []uint64{entry.Seq, uint64(entry.Ts), uint64(entry.HdrSize), uint64(entry.PayloadSize)} {
			record.Write(binary.BigEndian.AppendUint64(record.AvailableBuffer(), number))
		}
		found.hash.Write(record.Bytes())
	}
	return nil
}

// largeThrowaways limits the servers for streams that are not small, which occupy most of the agent's memory.
var largeThrowaways = make(chan struct{}, 1)

// The bytes and the consumers of a small stream.
const (
	smallStream  = 4 << 20
	fewConsumers = 100
)

// inThrowaway calls use with a server in this process, which has no listener.
func inThrowaway(scratch string, use func(*Client) error) error {
	c, stop, err := startThrowaway(scratch)
	if err != nil {
		return err
	}
	defer stop()
	return use(c)
}

// throwawayRequest has no limits, sources or replicas, so that the stream neither loses nor gains messages.
func (a *archive) throwawayRequest() description {
	return description{State: a.State, Config: object{
		"name": a.Config.text("name"), "subjects": []string{"holdfast.throwaway"}, "storage": "file",
		"retention": "limits", "compression": cmp.Or(a.Config.text("compression"), "none"),
	}}
}

// withLegacy calls use with a throwaway server that has all of a legacy archive.
func withLegacy(ctx context.Context, scratch string, a *archive, use func(*Client) error) error {
	restoreAndUse := func(c *Client) error {
		if err := c.transferLegacy(ctx, a.throwawayRequest(), a, inheritReplicas); err != nil {
			return err
		}
		return use(c)
	}
	return a.retryThrowaway(ctx, scratch, func() error { return inThrowaway(scratch, restoreAndUse) })
}

// retryThrowaway retries an attempt. Only a server's refusal makes the archive task.Corrupt, not a failure to run.
func (a *archive) retryThrowaway(ctx context.Context, scratch string, attempt func() error) error {
	if a.State.Bytes > smallStream || a.State.Consumers > fewConsumers {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case largeThrowaways <- struct{}{}:
			defer func() { <-largeThrowaways }()
		}
	}

	err := failure.Retry(ctx, attempt)
	if err == nil {
		return nil
	}
	if failure.Status(err) == 0 || strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		return failure.New(task.DestinationFailed, "running a temporary server in %s: %w", scratch, err)
	}
	return failure.New(task.Corrupt, "a temporary server refused to restore it: %w", err)
}

func inheritReplicas(consumer object) { delete(consumer, "num_replicas") }

func startThrowaway(scratch string) (c *Client, stop func(), err error) {
	dir, err := os.MkdirTemp(scratch, "nats-")
	if err != nil {
		return nil, nil, err
	}

	const maxPayload = 64 << 20 // the largest that any server accepts
	throwaway, err := server.NewServer(&server.Options{
		DontListen: true, NoLog: true, NoSigs: true, MaxPayload: maxPayload, MaxPending: 2 * maxPayload,
		JetStream: true, StoreDir: dir, JetStreamMaxStore: 1 << 60, JetStreamMaxMemory: maxPayload,
		JetStreamLimits: server.JSLimitOpts{DefaultMaxConsumers: -1},
	})
	if err != nil {
		removeErr := os.RemoveAll(dir)
		return nil, nil, errors.Join(err, removeErr)
	}

	throwaway.Start()
	c = &Client{prefix: defaultPrefix}
	stop = func() {
		c.Close()
		throwaway.Shutdown()
		throwaway.WaitForShutdown()
		_ = os.RemoveAll(dir) // the scratch directory ends with the Job
	}

	throwaway.ReadyForConnections(requestTimeout) // otherwise Connect fails
	c.conn, err = nats.Connect("", nats.InProcessServer(throwaway), nats.Timeout(requestTimeout))
	if err != nil {
		stop()
		return nil, nil, err
	}
	return c, stop, nil
}

// convert returns a legacy archive in the current format.
func convert(ctx context.Context, repo *repository.Repository, legacy *archive) (converted *archive, err error) {
	err = withLegacy(ctx, repo.ScratchDir(), legacy, func(c *Client) error {
		converted, err = c.snapshot(ctx, repo, scope{stream: legacy.Config.text("name")})
		return err
	})
	if err == nil {
		converted.Config = legacy.Config
	}
	return converted, err
}
