package streams

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/jsm.go"
	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
)

const (
	// toEndOfFile is a length that no archive reaches.
	toEndOfFile      = 1 << 62
	spoolBufferBytes = 1 << 20
	// legacyCopies is how often a legacy stream can be in the scratch directory: as an archive, in a throwaway server,
	// and converted.
	legacyCopies = 3
)

// An archive is the snapshot of a stream.
type archive struct {
	description
	// An archive that can be read has either a local file, or a function that downloads it.
	file     *repository.ScratchFile
	download func(ctx context.Context, use func(io.Reader) error) error
	// entries is set if the content is put together from several files.
	entries func(ctx context.Context, visit visitor) error
	// legacy is true for the format of servers before 2.15, a tar file of the stream's directory.
	legacy bool
	// messages and tombstones are counted when a snapshot is taken, unless it is legacy.
	messages, tombstones uint64
	// inherited is the number of those messages that an increment leaves in earlier pieces.
	inherited uint64
	// appended is the number of messages that were added to complete the snapshot.
	appended  uint64
	consumers int
	// end is the last sequence of the snapshot itself, without messages that were added.
	end uint64
	// inventory has the counted messages until it reaches maxDetails ranges, and newest is the latest of their times.
	inventory inventory
	newest    time.Time
	// done is set by findDeadLetters.
	done acknowledged
}

// A visitor receives the entries of an archive. The body of a message is readable only during the call.
type visitor = func(backup.Item) error

// counting returns a visitor that counts each entry, and passes it on.
func (a *archive) counting(visit visitor) visitor {
	return func(entry backup.Item) error {
		switch entry := entry.(type) {
		case *backup.Message:
			if err := a.countMessage(entry); err != nil {
				return err
			}
		case *backup.Consumer:
			a.consumers++
		}
		return visit(entry)
	}
}

// lacksMessages reports whether messages were removed before they could be read.
func (a *archive) lacksMessages() bool { return a.messages < a.State.Msgs }

// hasInventory reports whether the inventory is complete.
func (a *archive) hasInventory() bool {
	return !a.legacy && a.inventory.messages.Count() == a.messages && a.inventory.tombstones.Count() == a.tombstones
}

// countMessage counts a message, and leaves it readable. A tombstone is what remains of a deleted key or object.
func (a *archive) countMessage(message *backup.Message) error {
	a.messages++
	if len(a.inventory.messages) <= maxDetails {
		a.inventory.messages.Append(message.Seq, message.Seq)
	}
	if stored := time.Unix(0, message.Ts); stored.After(a.newest) {
		a.newest = stored.UTC()
	}

	isKey := strings.HasPrefix(message.Subject, "$KV.") && message.HdrSize > 0 && message.PayloadSize == 0
	isObject := strings.HasPrefix(message.Subject, "$O.") && strings.Contains(message.Subject, ".M.")
	if !isKey && !isObject {
		return nil
	}

	body, err := io.ReadAll(message.Body)
	message.Body = bytes.NewReader(body)
	if !tombstone.Match(body) {
		return err
	}
	a.tombstones++
	if len(a.inventory.tombstones) <= maxDetails {
		a.inventory.tombstones.Append(message.Seq, message.Seq)
	}
	return err
}

var tombstone = regexp.MustCompile(`\r\n(KV-Operation|Nats-Marker-Reason):|"deleted": ?true`)

func (a *archive) close() { a.file.Close() }

func (a *archive) open() io.Reader { return io.NewSectionReader(a.file, 0, toEndOfFile) }

// each visits the entries of an archive in the current format. They are checked only when each returns.
func (a *archive) each(ctx context.Context, visit visitor) error {
	visit = raisingAckFloors(visit)
	if a.entries != nil {
		return a.entries(ctx, visit)
	}
	return a.read(ctx, func(from io.Reader) error { return walk(from, visit) })
}

// read passes the archive's own file to use. A download is checked only when read returns.
func (a *archive) read(ctx context.Context, use func(io.Reader) error) error {
	if a.file != nil {
		return use(a.open())
	}
	return a.download(ctx, use)
}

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

// legacyScratch returns the bytes of scratch space that reading a copy takes because of its format.
func legacyScratch(item repository.Item) int64 {
	if !isLegacy(item) {
		return 0
	}
	return legacyCopies * item.Bytes
}

// fetch returns the archive of a copy. It downloads and checks a legacy one at once, and any other on each read.
func fetch(ctx context.Context, repo *repository.Repository, item repository.Item) (a *archive, err error) {
	own := item.Archive()
	a = &archive{legacy: isLegacy(item), download: downloader(repo, item, own)}
	if len(item.Pieces) > 0 {
		a.entries = chain{repo: repo, item: item}.each
	}
	a.description, err = fetchDescription(ctx, repo, item)
	if err == nil && a.legacy {
		a.file, err = repo.Fetch(ctx, item.Path(own.Run, own.File), own.Digest)
	}
	return a, err
}

// downloader returns archive.download for a piece of a copy.
func downloader(
	repo *repository.Repository, item repository.Item, piece repository.Piece,
) func(context.Context, func(io.Reader) error) error {
	return func(ctx context.Context, use func(io.Reader) error) error {
		return repo.Stream(ctx, item.Path(piece.Run, piece.File), piece.Digest, use)
	}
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
func walk(from io.Reader, visit visitor) error {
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

// edits are changes to an archive in the current format. Each may be zero.
type edits struct {
	consumer func(config object)
	message  func(*backup.Message) error
	// done has the dead letters that the consumers must retain. Client.send takes it from the archive.
	done acknowledged
}

// An entryWriter encodes an archive.
type entryWriter interface {
	WriteState(timestamp int64, state api.StreamState) error
	WriteConsumer(name string, timestamp int64, data []byte) error
	WriteMessage(message *backup.Message) error
}

func (e edits) write(encoder entryWriter, entry backup.Item) (err error) {
	switch entry := entry.(type) {
	case *backup.State:
		return encoder.WriteState(entry.Ts, entry.State)
	case *backup.Consumer:
		err = e.done.addDeadLetters(entry)
		if err == nil && e.consumer != nil {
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
