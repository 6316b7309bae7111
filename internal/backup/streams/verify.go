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

// Verify restores a stream into a throwaway server, reads it back, and compares it with the archive.
func Verify(ctx context.Context, repo *repository.Repository, run string, item repository.Item) error {
	a, err := fetch(ctx, repo, run, item)
	if err != nil {
		return err
	}
	defer a.close()
	var restored contents
	err = inThrowaway(ctx, repo, a, func(c *Client) error {
		_, err := c.receive(ctx, item.Name, func(from io.Reader) (err error) {
			restored, err = summarize(from)
			return err
		})
		return err
	})
	if err != nil || a.legacy { // only a server can read a legacy archive, and it checks each message's checksum
		return err
	}
	archived, err := summarize(a.open())
	if err == nil && (archived.hash != restored.hash || !slices.Equal(archived.consumers, restored.consumers)) {
		err = fmt.Errorf("the restored stream differs from its archive: %d of %d messages and %d of %d consumers",
			restored.messages, archived.messages, len(restored.consumers), len(archived.consumers))
	}
	return failure.Wrap(task.Corrupt, err)
}

// contents summarizes an archive, without the messages and consumers that expire by themselves.
type contents struct {
	messages  int64
	hash      [sha256.Size]byte
	consumers []string
}

func summarize(from io.Reader) (found contents, err error) {
	hash := sha256.New()
	var record bytes.Buffer
	err = walk(from, func(entry backup.Item) error {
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
			hash.Write(record.Bytes())
		}
		return nil
	})
	hash.Sum(found.hash[:0])
	slices.Sort(found.consumers)
	return found, err
}

// inThrowaway restores an archive into a server in this process, which has no listener, and calls use. The stream has
// no limits, sources or replicas there, so that it neither loses nor gains messages.
func inThrowaway(ctx context.Context, repo *repository.Repository, a *archive, use func(*Client) error) error {
	config := object{
		"name": a.Config.text("name"), "subjects": []string{"holdfast.throwaway"}, "storage": "file",
		"retention": "limits", "compression": cmp.Or(a.Config.text("compression"), "none"),
	}
	err := failure.Retry(ctx, func() error {
		c, stop, err := startThrowaway(repo.ScratchDir())
		if err != nil {
			return err
		}
		defer stop()
		if err := c.send(ctx, a, config, edits{consumer: inheritReplicas}); err != nil {
			return err
		}
		return use(c)
	})
	if err == nil {
		return nil
	}
	if failure.Status(err) == 0 || strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		return failure.New(task.DestinationFailed, "running a temporary server in %s: %w", repo.ScratchDir(), err)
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
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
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
	if c.conn, err = nats.Connect("", nats.InProcessServer(throwaway), nats.Timeout(requestTimeout)); err != nil {
		stop()
		return nil, nil, err
	}
	return c, stop, nil
}

// convert returns a legacy archive in the current format.
func convert(ctx context.Context, repo *repository.Repository, legacy *archive) (converted *archive, err error) {
	err = inThrowaway(ctx, repo, legacy, func(c *Client) error {
		converted, err = c.snapshot(ctx, repo, legacy.Config.text("name"))
		return err
	})
	if err == nil {
		converted.Config = legacy.Config
	}
	return converted, err
}
