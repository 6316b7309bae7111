package streams

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/jsm.go/backup"
	natsarchive "github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	// snapshotComplete is the status with which a server ends a successful snapshot.
	snapshotComplete = "204"
	// keepAliveInterval is well below the five seconds of silence after which a server ends a transfer.
	keepAliveInterval = time.Second
	// A snapshot is read aheadChunks ahead. While its reader is blocked, one more chunk of 128 KiB is acknowledged in each
	// keepAliveInterval, up to maxQueuedChunks.
	aheadChunks     = 2
	maxQueuedChunks = 128
	// consumerTimeout is added to the wait for a chunk for each consumer. A cluster first queries them one by one.
	consumerTimeout = 50 * time.Millisecond
)

// A scope selects the contents of a snapshot.
type scope struct {
	stream         string
	omitsConsumers bool
	// added has the consumers that take the place of the omitted ones, by name.
	added map[string]consumerInfo
	// refusesLegacy makes the snapshot of a server before 2.15 fail with errLegacy, before anything is written.
	refusesLegacy bool
	// addsReplaced completes a snapshot in the current format. See tail.
	addsReplaced bool
	// endsEarly keeps the server from sending much more than the reader takes.
	endsEarly bool
}

var errLegacy = errors.New("the stream's leader is a server before 2.15")

// snapshot takes a snapshot into a local file. The caller has reserved the space.
func (c *Client) snapshot(ctx context.Context, repo *repository.Repository, of scope) (*archive, error) {
	a := &archive{}
	if err := a.spool(repo, func(to io.Writer) error { return c.record(ctx, repo, of, a, to) }); err != nil {
		return nil, err
	}
	return a, nil
}

// spool gives the archive a local file with what produce writes.
func (a *archive) spool(repo *repository.Repository, produce func(io.Writer) error) (err error) {
	a.file, err = repo.TempFile()
	if err != nil {
		return err
	}
	buffer := bufio.NewWriterSize(repo.Counted(a.file), spoolBufferBytes)
	produceErr := produce(buffer)
	flushErr := buffer.Flush()
	if err := cmp.Or(flushErr, produceErr); err != nil {
		a.close()
		return err
	}
	return nil
}

// record writes a snapshot, and describes it in a. It fails if an archive in the current format is truncated.
func (c *Client) record(ctx context.Context, repo *repository.Repository, of scope, a *archive, to io.Writer) error {
	err := c.receive(ctx, of, &a.description, func(chunks io.Reader) (err error) {
		a.end = a.State.LastSeq
		chunks, a.legacy, err = detectFormat(chunks)
		switch {
		case err != nil:
			return err
		case a.legacy && of.refusesLegacy:
			return errLegacy
		case a.legacy:
			_, err = io.Copy(to, chunks)
			return err
		case of.addsReplaced && replacesMessages(a.Config):
			return c.complete(ctx, repo, a, a.scanner(chunks), to, a.lacksMessages)
		}
		return a.scanner(io.TeeReader(chunks, to))(func(backup.Item) error { return nil })
	})
	if !a.legacy { // the entries of a legacy archive are not counted
		a.State.Msgs = a.messages + a.appended
		a.State.Consumers = a.consumers
	}
	return failure.Wrap(task.SourceFailed, err)
}

// detectFormat returns a reader with all of a snapshot, and reports whether that is legacy.
func detectFormat(snapshot io.Reader) (whole io.Reader, legacy bool, err error) {
	var head bytes.Buffer
	magic := make([]byte, len(natsarchive.MagicBytes))
	_, err = io.ReadFull(s2.NewReader(io.TeeReader(snapshot, &head)), magic)
	return io.MultiReader(&head, snapshot), string(magic) != natsarchive.MagicBytes, err
}

// scanner returns a function that counts and visits the entries of a snapshot.
func (a *archive) scanner(snapshot io.Reader) func(visitor) error {
	return func(visit visitor) error {
		err := walk(snapshot, a.counting(visit))
		if err == nil {
			_, err = io.Copy(io.Discard, snapshot) // the server's verdict follows the data
		}
		return err
	}
}

// receive requests a snapshot, describes it in d, and then passes its data to read.
func (c *Client) receive(ctx context.Context, of scope, d *description, read func(io.Reader) error) error {
	subscription, err := c.conn.SubscribeSync(c.conn.NewInbox())
	if err != nil {
		return failure.Wrap(task.SourceFailed, err)
	}
	defer func() { _ = subscription.Unsubscribe() }() // fails only on a closed connection

	request := object{"deliver_subject": subscription.Subject, "no_consumers": of.omitsConsumers}
	if of.endsEarly {
		request["window_size"] = 1 // which the server raises to one chunk
	}
	if err := c.call(ctx, "STREAM.SNAPSHOT."+of.stream, request, d); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	chunks := &chunkReader{queue: make(chan []byte, maxQueuedChunks), wanted: make(chan struct{}, 1)}
	timeout := requestTimeout + time.Duration(d.State.Consumers)*consumerTimeout
	go func() {
		chunks.end = chunks.fill(ctx, subscription, timeout)
		close(chunks.queue)
	}()

	err = readWithConsumers(chunks, of.added, read)
	if err != nil && chunks.err != nil && !errors.Is(chunks.err, io.EOF) && !errors.Is(err, chunks.err) {
		return fmt.Errorf("%w: %w", err, chunks.err) // the decoder drops the server's reason
	}
	return err
}

// A chunkReader reads a snapshot. It acknowledges only the chunks in its queue, so the server's window bounds memory.
type chunkReader struct {
	queue  chan []byte
	wanted chan struct{}
	rest   []byte
	// end is set before the queue is closed, and becomes err once the queue is empty.
	end, err error
}

func (r *chunkReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		r.rest = <-r.queue
		if len(r.queue) < aheadChunks && len(r.wanted) == 0 {
			r.wanted <- struct{}{}
		}
	}
	if len(r.rest) == 0 {
		r.err = r.end
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// fill queues the chunks. It returns io.EOF after a complete snapshot.
func (r *chunkReader) fill(ctx context.Context, subscription *nats.Subscription, timeout time.Duration) error {
	for {
		chunk, err := takeChunk(ctx, subscription, timeout)
		if err != nil {
			return err
		}
		select {
		case r.queue <- chunk:
		case <-ctx.Done():
			return ctx.Err()
		}

		if len(r.queue) >= aheadChunks {
			select {
			case <-r.wanted:
			case <-time.After(keepAliveInterval):
			}
		}
	}
}

// takeChunk acknowledges and returns the next chunk, which is never empty.
func takeChunk(ctx context.Context, subscription *nats.Subscription, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	chunk, err := subscription.NextMsgWithContext(ctx)
	switch {
	case err != nil:
		return nil, fmt.Errorf("waiting for snapshot data: %w", err)
	case len(chunk.Data) > 0 && chunk.Reply != "":
		return chunk.Data, chunk.Respond(nil)
	case len(chunk.Data) > 0:
		return chunk.Data, nil
	}
	if status := chunk.Header.Get("Status"); status != "" && status != snapshotComplete {
		return nil, fmt.Errorf("the server ended the snapshot: %s %s", status, chunk.Header.Get("Description"))
	}
	return nil, io.EOF
}
