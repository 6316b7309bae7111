package streams

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/jsm.go"
	"github.com/nats-io/jsm.go/backup"
	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	// snapshotComplete is the status with which a server ends a successful snapshot.
	snapshotComplete = "204"
	// toEndOfFile is a length that no archive reaches.
	toEndOfFile      = 1 << 62
	spoolBufferBytes = 1 << 20
	// A restore sends chunks of half the server's max_payload, within these bounds.
	minChunkBytes = 512
	maxChunkBytes = 256 << 10
	// unpackBytesPerSecond is the slowest rate at which a server is expected to unpack a stream.
	unpackBytesPerSecond = 1 << 20
)

// An archive is the snapshot of a stream.
type archive struct {
	description
	// file is nil if the snapshot went straight to the destination, where it has the digest stored.
	file   *os.File
	stored task.Digest
	// legacy is true for the format of servers before 2.15, a tar file of the stream's directory.
	legacy bool
	// messages and tombstones are counted when a snapshot is taken, unless it is legacy.
	messages, tombstones uint64
	// consumers has the hashes of their configurations and states.
	consumers []string
	// end is the last sequence of the snapshot itself, without messages that were added.
	end uint64
	// gaps has the first sequence of each gap between messages, up to maxDetails. next follows the last message.
	gaps []uint64
	next uint64
}

// count counts a message. A tombstone is what remains of a deleted key or object.
func (a *archive) count(message *backup.Message) error {
	if a.messages > 0 && message.Seq != a.next && len(a.gaps) < maxDetails {
		a.gaps = append(a.gaps, a.next)
	}
	a.messages++
	a.next = message.Seq + 1
	isKey := strings.HasPrefix(message.Subject, "$KV.") && message.HdrSize > 0 && message.PayloadSize == 0
	isObject := strings.HasPrefix(message.Subject, "$O.") && strings.Contains(message.Subject, ".M.")
	if !isKey && !isObject {
		return nil
	}

	body, err := io.ReadAll(message.Body)
	if tombstone.Match(body) {
		a.tombstones++
	}
	return err
}

var tombstone = regexp.MustCompile(`\r\n(KV-Operation|Nats-Marker-Reason):|"deleted": ?true`)

func (a *archive) close() { a.file.Close() }

func (a *archive) open() io.Reader { return io.NewSectionReader(a.file, 0, toEndOfFile) }

func (a *archive) fileName() string {
	if a.legacy {
		return jsm.SnapshotLegacyDataFile
	}
	return jsm.SnapshotDataFile
}

func isLegacy(item repository.Item) bool {
	_, legacy := item.Files[jsm.SnapshotLegacyDataFile]
	return legacy
}

// fetch downloads a copy, and checks the hashes of its files.
func fetch(ctx context.Context, repo *repository.Repository, item repository.Item) (a *archive, err error) {
	a = &archive{legacy: isLegacy(item)}
	a.description, err = fetchDescription(ctx, repo, item)
	if err == nil {
		a.file, err = repo.Fetch(ctx, item.Path(item.StoredIn, a.fileName()), item.Files[a.fileName()])
	}
	return a, err
}

func fetchDescription(ctx context.Context, repo *repository.Repository, item repository.Item) (description, error) {
	var d description
	meta, err := repo.Fetch(ctx, item.Path(item.StoredIn, jsm.SnapshotMetaFile), item.Files[jsm.SnapshotMetaFile])
	if err != nil {
		return d, err
	}
	defer meta.Close()
	err = json.NewDecoder(meta).Decode(&d)
	return d, err
}

// walk visits the entries of an archive up to its end marker.
func walk(from io.Reader, visit func(backup.Item) error) error {
	decoder := backup.NewDecoder(from)
	for {
		entry, err := decoder.Next()
		if err != nil {
			return err
		}
		if _, isEnd := entry.(backup.End); isEnd {
			return nil
		}
		if err := visit(entry); err != nil {
			return err
		}
	}
}

// A scope selects the contents of a snapshot.
type scope struct {
	stream         string
	omitsConsumers bool
	// added has the consumers that take the place of the omitted ones, by name.
	added map[string]consumerInfo
}

// snapshot takes a snapshot into a local file.
func (c *Client) snapshot(ctx context.Context, repo *repository.Repository, of scope) (*archive, error) {
	file, err := repo.TempFile()
	if err != nil {
		return nil, err
	}
	a := &archive{file: file}
	spool := bufio.NewWriterSize(file, spoolBufferBytes)
	recordErr := c.record(ctx, of, a, spool)
	flushErr := spool.Flush()
	if err := cmp.Or(flushErr, recordErr); err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// record writes a snapshot, and describes it in a. It fails if an archive in the current format is truncated.
func (c *Client) record(ctx context.Context, of scope, a *archive, to io.Writer) (err error) {
	a.description, err = c.receive(ctx, of, func(chunks io.Reader) error {
		chunks = io.TeeReader(chunks, to)
		err := walk(chunks, func(entry backup.Item) error {
			if message, ok := entry.(*backup.Message); ok {
				return a.count(message)
			}
			if consumer, ok := entry.(*backup.Consumer); ok {
				a.consumers = append(a.consumers, fmt.Sprintf("%x", sha256.Sum256(consumer.Data)))
			}
			return nil
		})

		a.legacy = errors.Is(err, backup.ErrNotV2Backup)
		if err == nil || a.legacy {
			_, err = io.Copy(io.Discard, chunks)
		}
		return failure.Wrap(task.SourceFailed, err)
	})
	a.end = a.State.LastSeq
	return err
}

// receive requests a snapshot, and passes its data to read.
func (c *Client) receive(ctx context.Context, of scope, read func(io.Reader) error) (d description, err error) {
	subscription, err := c.conn.SubscribeSync(c.conn.NewInbox())
	if err != nil {
		return d, failure.Wrap(task.SourceFailed, err)
	}
	defer func() { _ = subscription.Unsubscribe() }() // fails only on a closed connection

	request := object{"deliver_subject": subscription.Subject, "no_consumers": of.omitsConsumers}
	if err := c.call(ctx, "STREAM.SNAPSHOT."+of.stream, request, &d); err != nil {
		return d, err
	}
	nextChunk := func() (*nats.Msg, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return subscription.NextMsgWithContext(ctx)
	}

	chunks := &chunkReader{next: nextChunk}
	err = readWithConsumers(chunks, of.added, read)
	if err != nil && chunks.err != nil && !errors.Is(chunks.err, io.EOF) && !errors.Is(err, chunks.err) {
		return d, fmt.Errorf("%w: %w", err, chunks.err) // the decoder drops the server's reason
	}
	return d, err
}

// A chunkReader reads a snapshot. It acknowledges a chunk only when it takes it, so the server's window bounds memory.
type chunkReader struct {
	next func() (*nats.Msg, error)
	rest []byte
	err  error
}

func (r *chunkReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.rest, r.err = r.take()
	}
	if len(r.rest) == 0 {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *chunkReader) take() ([]byte, error) {
	chunk, err := r.next()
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

// send restores a stream from an archive, with the given configuration and changes.
func (c *Client) send(ctx context.Context, a *archive, config object, changes edits) error {
	request := description{Config: config, State: a.State}
	return c.transfer(ctx, request, func(to io.Writer) error { return a.rewrite(to, changes) })
}

// transfer restores a stream from the archive that write produces.
func (c *Client) transfer(ctx context.Context, request description, write func(io.Writer) error) error {
	var started struct {
		Subject string `json:"deliver_subject"`
	}
	name := request.Config.text("name")
	err := c.call(ctx, "STREAM.RESTORE."+name, request, &started)
	if err == nil || hasCode(err, codeNotAssigned) || hasCode(err, codeRestoreFailed) {
		c.begun.Store(name, true)
	}
	if err != nil {
		return err
	}
	return c.sendChunks(ctx, started.Subject, request.State.Bytes, write)
}

// sendChunks sends the archive of a stream whose messages have size bytes.
func (c *Client) sendChunks(ctx context.Context, subject string, size uint64, write func(io.Writer) error) error {
	data, pipe := io.Pipe()
	defer data.Close()
	go func() { pipe.CloseWithError(write(pipe)) }()
	chunk := make([]byte, min(maxChunkBytes, max(c.conn.MaxPayload()/2, minChunkBytes)))
	for {
		n, err := io.ReadFull(data, chunk)
		if n == 0 && errors.Is(err, io.EOF) {
			// An older server unpacks the stream only now.
			unpacking := time.Duration(size/unpackBytesPerSecond) * time.Second
			return c.request(ctx, subject, nil, nil, requestTimeout+unpacking)
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		if err := c.request(ctx, subject, chunk[:n], nil, requestTimeout); err != nil {
			return err
		}
	}
}

// edits are changes to an archive. Each may be nil. A legacy archive supports only consumer.
type edits struct {
	state    func(*backup.State)
	consumer func(config object)
	message  func(*backup.Message) error
	// extra adds messages at the end.
	extra func(write func(*backup.Message) error) error
}

// rewrite writes the archive with changes.
func (a *archive) rewrite(to io.Writer, changes edits) error {
	if a.legacy {
		return a.rewriteLegacy(to, changes.consumer)
	}
	encoder := backup.NewEncoder(to)
	err := walk(a.open(), func(entry backup.Item) error { return changes.write(encoder, entry) })
	if err == nil && changes.extra != nil {
		err = changes.extra(encoder.WriteMessage)
	}
	if err == nil {
		err = encoder.WriteEnd()
	}
	closeErr := encoder.Close()
	return cmp.Or(err, closeErr)
}

func (e edits) write(encoder *backup.Encoder, entry backup.Item) (err error) {
	switch entry := entry.(type) {
	case *backup.State:
		if e.state != nil {
			e.state(entry)
		}
		return encoder.WriteState(entry.Ts, entry.State)
	case *backup.Consumer:
		if e.consumer != nil {
			entry.Data, err = editJSON(entry.Data, func(consumer object) { e.consumer(consumer.child("config")) })
		}

		writeErr := encoder.WriteConsumer(entry.Name, entry.Ts, entry.Data)
		return cmp.Or(err, writeErr)
	case *backup.Message:
		if e.message != nil {
			err = e.message(entry)
		}
		writeErr := encoder.WriteMessage(entry)
		return cmp.Or(err, writeErr)
	}
	return nil
}

func editJSON(data []byte, edit func(object)) ([]byte, error) {
	var decoded object
	if err := json.Unmarshal(data, &decoded); err != nil {
		return nil, err
	}
	edit(decoded)
	return json.Marshal(decoded)
}

// rewriteLegacy leaves the checksums of edited consumers stale, which is good enough only for a throwaway server.
func (a *archive) rewriteLegacy(to io.Writer, edit func(object)) error {
	if edit == nil {
		_, err := io.Copy(to, a.open())
		return err
	}

	compressor := s2.NewWriter(to)
	defer compressor.Close()
	reader := tar.NewReader(s2.NewReader(a.open()))
	writer := tar.NewWriter(compressor)
	for {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			tarErr := writer.Close()
			compressErr := compressor.Close()
			return cmp.Or(tarErr, compressErr)
		}
		if err == nil {
			err = copyLegacyFile(writer, header, reader, edit)
		}
		if err != nil {
			return fmt.Errorf("reading the archive: %v", err) //nolint:errorlint // io.EOF would end the transfer normally
		}
	}
}

// copyLegacyFile copies one file of a legacy archive, and edits it if it is a consumer's configuration.
func copyLegacyFile(to *tar.Writer, header *tar.Header, content io.Reader, edit func(object)) error {
	if strings.HasPrefix(header.Name, "obs/") && path.Base(header.Name) == "meta.inf" {
		data, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		data, err = editJSON(data, edit)
		if err != nil {
			return err
		}
		content = bytes.NewReader(data)
		header.Size = int64(len(data))
	}

	if err := to.WriteHeader(header); err != nil {
		return err
	}
	_, err := io.CopyN(to, content, header.Size)
	return err
}
