package streams

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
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

// A server needs memory for each subject in each of its blocks, so a long stream is verified in parts. A message counts
// with the length of its subject and messageCost, which makes a part about 100,000 messages.
const (
	partCost    = 12 << 20
	messageCost = 100
)

// Verify restores a stream into a throwaway server, reads it back, and compares it with the archive.
func Verify(ctx context.Context, repo *repository.Repository, item repository.Item) error {
	a, err := fetch(ctx, repo, item)
	if err != nil {
		return err
	}
	defer a.close()
	if a.legacy { // only a server can read it, and it checks each message's checksum
		return withLegacy(ctx, repo.ScratchDir(), a, func(c *Client) error {
			_, err := c.receive(ctx, scope{stream: item.Name}, newContents().add)
			return err
		})
	}
	return a.verify(ctx, repo.ScratchDir(), partCost)
}

func (a *archive) verify(ctx context.Context, scratch string, partCost int) error {
	var restored *contents
	readBack := func(c *Client) error {
		_, err := c.receive(ctx, scope{stream: a.Config.text("name")}, restored.add)
		return err
	}

	restoreParts := func() error {
		restored = newContents()
		parts := newSplitter(a.open(), partCost)
		for !parts.isDone {
			if err := inThrowaway(ctx, scratch, a, parts.writeNext, readBack); err != nil {
				return err
			}
		}
		return nil
	}

	if err := retryThrowaway(ctx, scratch, restoreParts); err != nil {
		return err
	}
	archived := newContents()
	err := archived.add(a.open())
	if err == nil && !archived.equals(restored) {
		err = fmt.Errorf("the restored stream differs from its archive: %d of %d messages and %d of %d consumers",
			restored.messages, archived.messages, len(restored.consumers), len(archived.consumers))
	}
	return failure.Wrap(task.Corrupt, err)
}

// A splitter divides an archive into archives with consecutive messages. The first has the consumers.
type splitter struct {
	decoder  *backup.Decoder
	partCost int
	// state begins each part after the first.
	state  *backup.State
	isDone bool
}

func newSplitter(from io.Reader, partCost int) *splitter {
	return &splitter{decoder: backup.NewDecoder(from), partCost: partCost}
}

func (s *splitter) writeNext(to io.Writer) (err error) {
	encoder := backup.NewEncoder(to)
	changes := edits{consumer: inheritReplicas}
	if s.state != nil {
		s.state.State.Consumers = 0
		err = changes.write(encoder, s.state)
	}

	for cost := 0; err == nil && cost < s.partCost && !s.isDone; {
		var entry backup.Item
		entry, err = s.decoder.Next()
		switch entry := entry.(type) {
		case *backup.State:
			s.state = entry
		case *backup.Message:
			cost += len(entry.Subject) + messageCost
		case backup.End:
			s.isDone = true
		}

		writeErr := changes.write(encoder, entry)
		err = cmp.Or(err, writeErr)
	}
	if err == nil {
		err = encoder.WriteEnd()
	}
	closeErr := encoder.Close()
	return cmp.Or(err, closeErr)
}

// contents summarizes archives, without the messages and consumers that expire by themselves.
type contents struct {
	messages  int64
	hash      hash.Hash
	consumers []string
}

func newContents() *contents { return &contents{hash: sha256.New()} }

func (found *contents) equals(other *contents) bool {
	slices.Sort(found.consumers)
	slices.Sort(other.consumers)
	return bytes.Equal(found.hash.Sum(nil), other.hash.Sum(nil)) && slices.Equal(found.consumers, other.consumers)
}

func (found *contents) add(from io.Reader) error {
	var record bytes.Buffer
	return walk(from, func(entry backup.Item) error {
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
			record.Reset()
			if _, err := record.ReadFrom(entry.Body); err != nil {
				return err
			}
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
	})
}

// largeThrowaways limits the servers with more than smallStream bytes, whose buffers occupy most of the agent's memory.
var largeThrowaways = make(chan struct{}, 1)

const smallStream = 4 << 20

// inThrowaway restores what write produces from an archive into a server in this process, which has no listener, and
// calls use. The stream has no limits, sources or replicas there, so that it neither loses nor gains messages.
func inThrowaway(
	ctx context.Context, scratch string, a *archive, write func(io.Writer) error, use func(*Client) error,
) error {
	if a.State.Bytes > smallStream {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case largeThrowaways <- struct{}{}:
			defer func() { <-largeThrowaways }()
		}
	}

	c, stop, err := startThrowaway(scratch)
	if err != nil {
		return err
	}
	defer stop()

	config := object{
		"name": a.Config.text("name"), "subjects": []string{"holdfast.throwaway"}, "storage": "file",
		"retention": "limits", "compression": cmp.Or(a.Config.text("compression"), "none"),
	}
	if err := c.transfer(ctx, description{Config: config, State: a.State}, write); err != nil {
		return err
	}
	return use(c)
}

// withLegacy calls use with a throwaway server that has all of a legacy archive.
func withLegacy(ctx context.Context, scratch string, a *archive, use func(*Client) error) error {
	write := func(to io.Writer) error { return a.rewriteLegacy(to, inheritReplicas) }
	return retryThrowaway(ctx, scratch, func() error { return inThrowaway(ctx, scratch, a, write, use) })
}

// retryThrowaway retries an attempt. Only a server's refusal makes the archive task.Corrupt, not a failure to run.
func retryThrowaway(ctx context.Context, scratch string, attempt func() error) error {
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
	c = &Client{prefix: "$JS.API."}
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
