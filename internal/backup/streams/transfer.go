package streams

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"
	natsarchive "github.com/nats-io/nats-server/v2/server/archive"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

const (
	// A restore sends chunks of up to half the server's max_payload, within these bounds.
	minChunkBytes = 512
	maxChunkBytes = 256 << 10
	// unpackBytesPerSecond is the slowest rate at which a server is expected to unpack a stream.
	unpackBytesPerSecond = 1 << 20
	// A server also ends a restore if it needs five seconds for one chunk, and it may flush each write to disk. A batch
	// therefore causes at most batchWrites writes, of which a message is one and a consumer is consumerWrites.
	batchWrites    = 128
	consumerWrites = 16
	// emptyBatch is the stream identifier of the S2 format, which may be repeated between any two blocks.
	emptyBatch = "\xff\x06\x00\x00S2sTwO"
)

// send restores a stream from an archive, with the given configuration, and returns it once it meets the expectation.
// A legacy archive cannot be changed.
func (c *Client) send(ctx context.Context, a *archive, config object, changes edits, e *expectation) (target, error) {
	if err := c.upload(ctx, a, config, changes, e); err != nil {
		return target{}, err
	}
	return c.awaitComplete(ctx, *e)
}

// upload is send without the comparison.
func (c *Client) upload(ctx context.Context, a *archive, config object, changes edits, e *expectation) error {
	request := description{Config: config, State: a.State}
	changes.done = a.done
	produce := func(ctx context.Context, to entryWriter) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		go c.watchConsumers(ctx, *e, a.State.FirstSeq, cancel)

		err := a.each(ctx, func(entry backup.Item) error { return changes.write(to, entry) })
		return cmp.Or(context.Cause(ctx), err)
	}

	var err error
	if a.legacy {
		err = c.transferLegacy(ctx, request, a, nil)
	} else {
		err = c.transfer(ctx, request, produce)
	}
	if err == nil {
		e.activated = time.Now()
	}
	return err
}

// A producer writes the entries of an archive, without its end marker.
type producer func(ctx context.Context, to entryWriter) error

// transfer restores a stream from the entries of a producer. The server completes it only if the producer succeeds.
func (c *Client) transfer(ctx context.Context, request description, produce producer) error {
	subject, err := c.beginTransfer(ctx, request)
	if err != nil {
		return err
	}

	batches := make(chan []byte, 1)
	var produceErr error
	group, sending := errgroup.WithContext(ctx)
	group.Go(func() error { return c.sendBatches(sending, subject, batches) })
	group.Go(func() error {
		defer close(batches)
		produceErr = encodeBatches(sending, produce, batches)
		return nil
	})
	if err := group.Wait(); err != nil {
		return err
	}

	endErr := c.endTransfer(ctx, subject, request) // without the end marker, this makes the server give up at once
	return cmp.Or(produceErr, endErr)
}

// transferLegacy restores a stream from a legacy archive. See rewriteLegacy for edit.
func (c *Client) transferLegacy(ctx context.Context, request description, a *archive, edit func(object)) error {
	subject, err := c.beginTransfer(ctx, request)
	if err != nil {
		return err
	}

	send := func(data []byte) error { return c.sendChunks(ctx, subject, data) }
	chunks := bufio.NewWriterSize(chunkWriter(send), maxChunkBytes)
	writeErr := a.rewriteLegacy(chunks, edit)
	flushErr := chunks.Flush()
	if err := cmp.Or(flushErr, writeErr); err != nil {
		return err
	}
	return c.endTransfer(ctx, subject, request)
}

type chunkWriter func([]byte) error

func (send chunkWriter) Write(p []byte) (int, error) { return len(p), send(p) }

// beginTransfer returns the subject for the chunks of a restore.
func (c *Client) beginTransfer(ctx context.Context, request description) (string, error) {
	var started struct {
		Subject string `json:"deliver_subject"`
	}
	name := request.Config.text("name")
	err := patiently(ctx, func() error { return c.call(ctx, "STREAM.RESTORE."+name, request, &started) })
	if err == nil || jswire.HasCode(err, jswire.CodeStreamAssignment, jswire.CodeRestoreFailed) {
		c.begun.Store(name, true)
	}
	return started.Subject, err
}

// sendBatches keeps the restore alive while it waits for a batch.
func (c *Client) sendBatches(ctx context.Context, subject string, batches <-chan []byte) error {
	for {
		var batch []byte
		select {
		case batch = <-batches:
		case <-time.After(keepAliveInterval):
			batch = []byte(emptyBatch)
		}
		if batch == nil {
			return nil
		}
		if err := c.sendChunks(ctx, subject, batch); err != nil {
			return err
		}
	}
}

func (c *Client) sendChunks(ctx context.Context, subject string, data []byte) error {
	size := min(maxChunkBytes, max(c.conn.MaxPayload()/2, minChunkBytes))
	for chunk := range slices.Chunk(data, int(size)) {
		if err := c.request(ctx, subject, chunk, nil, requestTimeout); err != nil {
			return err
		}
	}
	return nil
}

// endTransfer returns the result of a restore.
func (c *Client) endTransfer(ctx context.Context, subject string, request description) error {
	unpacking := time.Duration(request.State.Bytes/unpackBytesPerSecond) * time.Second // an older server begins only now
	return c.request(ctx, subject, nil, nil, requestTimeout+unpacking)
}

// encodeBatches sends the archive of a producer to a channel.
func encodeBatches(ctx context.Context, produce producer, batches chan<- []byte) error {
	b := &batcher{compressor: s2.NewWriter(nil, s2.WriterConcurrency(1), s2.WriterBlockSize(maxChunkBytes))}
	b.entries = natsarchive.NewWriter(&b.pending)
	b.send = func(batch []byte) error {
		select {
		case batches <- batch:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	if err := produce(ctx, b); err != nil {
		return err
	}
	endMarker := &natsarchive.Header{}
	return b.write(endMarker, nil, batchWrites)
}

// A batcher encodes an archive in batches that a server can store one by one. The encoder of jsm.go cannot flush, and
// compresses thousands of entries into one block.
type batcher struct {
	entries    *natsarchive.Writer
	pending    bytes.Buffer
	writes     int
	body       bytes.Buffer
	compressor *s2.Writer
	send       func([]byte) error
}

// WriteState implements entryWriter.
func (b *batcher) WriteState(timestamp int64, state api.StreamState) error {
	data, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return b.write(&natsarchive.Header{Name: "state.json", Timestamp: timestamp, PayloadSize: int64(len(data))}, data, 1)
}

// WriteConsumer implements entryWriter.
func (b *batcher) WriteConsumer(name string, timestamp int64, data []byte) error {
	header := &natsarchive.Header{Name: "consumers/" + name, Timestamp: timestamp, PayloadSize: int64(len(data))}
	return b.write(header, data, consumerWrites)
}

// WriteMessage implements entryWriter.
func (b *batcher) WriteMessage(m *backup.Message) error {
	b.body.Reset()
	if _, err := b.body.ReadFrom(m.Body); err != nil {
		return err
	}
	header := &natsarchive.Header{
		Name: m.Subject, Timestamp: m.Ts, Sequence: m.Seq, HeaderSize: m.HdrSize, PayloadSize: m.PayloadSize,
	}
	return b.write(header, b.body.Bytes(), 1)
}

// write adds an entry that costs the server some writes, and sends the batch if that is full.
func (b *batcher) write(header *natsarchive.Header, body []byte, writes int) error {
	if err := b.entries.WriteHeader(header); err != nil {
		return err
	}
	if _, err := b.entries.Write(body); err != nil {
		return err
	}
	b.writes += writes
	if b.writes < batchWrites && b.pending.Len() < maxChunkBytes {
		return nil
	}

	var batch bytes.Buffer
	b.writes = 0
	b.compressor.Reset(&batch)
	_, writeErr := b.pending.WriteTo(b.compressor)
	flushErr := b.compressor.Flush()
	if err := cmp.Or(writeErr, flushErr); err != nil {
		return err
	}
	return b.send(batch.Bytes())
}
