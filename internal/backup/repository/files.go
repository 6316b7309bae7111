package repository

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/maphash"
	"io"
	"net/http"
	"os"
	"path"
	"slices"
	"sync/atomic"

	"github.com/rclone/rclone/backend/crypt"
	"github.com/rclone/rclone/fs"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Digester computes the Digest of what is read through it.
type Digester struct {
	from io.Reader
	hash hash.Hash
	size int64
	// err is the reader's error, other than io.EOF. An HTTP client may still be reading after its request has failed.
	err atomic.Pointer[error]
}

// NewDigester returns a Digester that reads from a reader.
func NewDigester(from io.Reader) *Digester { return &Digester{from: from, hash: sha256.New()} }

// Read implements io.Reader.
func (d *Digester) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	d.hash.Write(p[:n])
	d.size += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		d.err.Store(new(err))
	}
	return n, err
}

// Digest returns the digest of the bytes read so far.
func (d *Digester) Digest() task.Digest {
	return task.Digest{Size: d.size, SHA256: hex.EncodeToString(d.hash.Sum(nil))}
}

// unknownSize is the size of content that is still being produced.
const unknownSize = -1

// Put writes size bytes to a file, in one attempt. An error of the reader is reported as task.SourceFailed.
func (r *Repository) Put(ctx context.Context, name string, size int64, from io.Reader) (task.Digest, error) {
	return r.put(ctx, name, size, size, from)
}

// put is Put for a size that can be unknownSize. The content is expected to have at most maxSize bytes.
func (r *Repository) put(ctx context.Context, name string, size, maxSize int64, from io.Reader) (task.Digest, error) {
	digester := NewDigester(from)
	body := io.TeeReader(digester, r.Counted(io.Discard))
	var err error
	storedSize := maxSize
	if r.cipher != nil {
		storedSize = r.cipher.EncryptedSize(maxSize)
		body, err = r.cipher.EncryptData(body)
	}
	if err == nil {
		err = r.files.put(ctx, r.stored(name), storedSize, body)
	}

	sourceErr := digester.err.Load()
	switch {
	case sourceErr != nil:
		return task.Digest{}, failure.Wrap(task.SourceFailed, *sourceErr)
	case err != nil:
		return task.Digest{}, destinationError("writing", name, err)
	case digester.size != size && size != unknownSize:
		return task.Digest{}, failure.Wrap(task.SourceFailed, io.ErrUnexpectedEOF)
	}
	return digester.Digest(), nil
}

const (
	// writebackBytes is how much a flusher reads between two writebacks.
	writebackBytes  = 8 << 20
	pipeBufferBytes = 256 << 10
)

// A flusher starts writing a large file to disk while it is being copied, so that little is left for the final sync.
type flusher struct {
	from    io.Reader
	file    string
	pending int
}

func (f *flusher) Read(p []byte) (int, error) {
	if f.pending >= writebackBytes {
		startWriteback(f.file)
		f.pending = 0
	}
	n, err := f.from.Read(p)
	f.pending += n
	return n, err
}

var errAborted = errors.New("the content is incomplete")

// Write creates a file from what produce writes, in one attempt. It hashes and stores the content while produce runs,
// and leaves no file after an error. S3 limits the number of parts, so above 48 GiB the content must fit in maxSize.
func (r *Repository) Write(
	ctx context.Context, name string, maxSize int64, produce func(io.Writer) error,
) (task.Digest, error) {
	content, pipe := io.Pipe()
	produced := make(chan error, 1)
	go func() {
		err := produce(pipe)
		if err != nil {
			pipe.CloseWithError(errAborted) // err could pass for io.EOF
		}
		pipe.Close()
		produced <- err
	}()

	digest, err := r.put(ctx, name, unknownSize, maxSize, bufio.NewReaderSize(content, pipeBufferBytes))
	content.Close()
	cause := <-produced
	if errors.Is(err, errAborted) {
		return task.Digest{}, cause
	}
	return digest, err
}

func destinationError(action, name string, err error) error {
	if err == nil {
		return nil
	}
	return failure.Wrap(task.DestinationFailed, fmt.Errorf("%s %s at the destination: %w", action, name, err))
}

// PutFile uploads a local file, with retries.
func (r *Repository) PutFile(ctx context.Context, name string, file *ScratchFile) (task.Digest, error) {
	info, err := file.Stat()
	if err != nil {
		return task.Digest{}, err
	}
	return r.putAll(ctx, name, file, info.Size())
}

// PutBytes writes a small file, with retries.
func (r *Repository) PutBytes(ctx context.Context, name string, data []byte) (task.Digest, error) {
	return r.putAll(ctx, name, bytes.NewReader(data), int64(len(data)))
}

func (r *Repository) putAll(
	ctx context.Context,
	name string,
	from io.ReaderAt,
	size int64,
) (digest task.Digest, err error) {
	err = failure.Retry(ctx, func() error {
		digest, err = r.Put(ctx, name, size, io.NewSectionReader(from, 0, size))
		return err
	})
	return digest, err
}

// An envelope protects a file of the catalog, which has the hashes of all other files.
type envelope struct {
	Format  int             `json:"format"`
	SHA256  string          `json:"sha256"`
	Content json.RawMessage `json:"content"`
}

// format is the version of the catalog's files. Format 2 is the same, without increments, lines and repeats. A program
// that knows only format 2 must not prune a copy in format 3, because it would delete files that the copy needs.
const (
	format       = 3
	oldestFormat = 2
)

// publish writes a value atomically. A record appears only after everything written before is durable. S3 needs no help
// with either.
func (r *Repository) publish(ctx context.Context, name string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}

	data := fmt.Appendf(nil, "{\"format\":%d,\"sha256\":%q,\"content\":%s}\n", format, hashOf(content), content)
	if !r.IsVolume() {
		_, err := r.PutBytes(ctx, name, data)
		return err
	}

	partial := name + ".partial"
	if _, err := r.PutBytes(ctx, partial, data); err != nil {
		return err
	}
	if slices.Contains([]string{recordFile, sharedFile, unchangedFile}, path.Base(name)) {
		if err := r.sync(); err != nil {
			return err
		}
	}

	root := r.files.Root()
	err = os.Rename(path.Join(root, r.stored(partial)), path.Join(root, r.stored(name)))
	return destinationError("writing", name, err)
}

// load is the inverse of publish.
func (r *Repository) load(ctx context.Context, name string, value any) error {
	data, err := r.read(ctx, name)
	if err != nil {
		return err
	}
	var sealed envelope
	err = json.Unmarshal(data, &sealed)
	if err != nil || hashOf(sealed.Content) != sealed.SHA256 {
		return failure.New(task.Corrupt, "%s is damaged", name)
	}
	if sealed.Format < oldestFormat || sealed.Format > format {
		return failure.New(task.Corrupt, "%s has format %d, which needs a newer Holdfast", name, sealed.Format)
	}
	return failure.Wrap(task.Corrupt, json.Unmarshal(sealed.Content, value))
}

// sync makes earlier writes and removals durable.
func (r *Repository) sync() error {
	if !r.IsVolume() {
		return nil
	}
	return destinationError("flushing", "the volume", syncVolume(r.volume))
}

var errMissing = errors.New("the file is missing")

// open opens a file in one attempt. A missing file is task.Corrupt and errMissing.
func (r *Repository) open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := r.files.open(ctx, r.stored(name), 0)
	if err == nil && r.cipher != nil {
		body, err = r.cipher.DecryptData(body)
	}
	return body, readError(name, err)
}

var decryptionErrors = []error{
	crypt.ErrorEncryptedBadBlock, crypt.ErrorEncryptedBadMagic, crypt.ErrorEncryptedFileBadHeader,
	crypt.ErrorEncryptedFileTooShort,
}

// readError classifies the error of a read, which may be nil. A missing or undecryptable file is task.Corrupt.
func readError(name string, err error) error {
	matches := func(target error) bool { return errors.Is(err, target) }
	if isNotFound(err) {
		err = failure.Wrap(task.Corrupt, errMissing)
	} else if slices.ContainsFunc(decryptionErrors, matches) {
		// The key is right, or the file's name would not have been found.
		err = failure.New(task.Corrupt, "the file is damaged and cannot be decrypted")
	}
	return destinationError("reading", name, err)
}

func isNotFound(err error) bool {
	if failure.Code(err) == "NoSuchBucket" {
		return false
	}
	return errors.Is(err, fs.ErrorObjectNotFound) || errors.Is(err, os.ErrNotExist) ||
		failure.Status(err) == http.StatusNotFound
}

// Open opens a file, in one attempt. If its content is not as expected, the reader fails with task.Corrupt instead of
// returning io.EOF.
func (r *Repository) Open(ctx context.Context, name string, expected task.Digest) (io.ReadCloser, error) {
	body, err := r.open(ctx, name)
	if err != nil {
		return nil, err
	}
	return &checkedFile{Closer: body, digester: NewDigester(body), repository: r, name: name, expected: expected}, nil
}

type checkedFile struct {
	io.Closer
	digester   *Digester
	repository *Repository
	name       string
	expected   task.Digest
}

func (f *checkedFile) Read(p []byte) (int, error) {
	n, err := f.digester.Read(p)
	f.repository.transferred.Add(int64(n))
	size := f.digester.size
	switch {
	case size > f.expected.Size:
		err = failure.New(task.Corrupt, "the file has more than its %d bytes", f.expected.Size)
	case !errors.Is(err, io.EOF): // the other checks need the whole file
	case size < f.expected.Size:
		err = failure.New(task.Corrupt, "the file is truncated to %d of %d bytes", size, f.expected.Size)
	case f.digester.Digest() != f.expected:
		err = failure.New(task.Corrupt, "the file does not match its SHA-256 hash")
	default:
		return n, io.EOF
	}
	return n, readError(f.name, err)
}

// Download copies a file to a writer and checks it, in one attempt.
func (r *Repository) Download(ctx context.Context, name string, expected task.Digest, to io.Writer) error {
	body, err := r.Open(ctx, name, expected)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(to, body)
	return err
}

// Fetch downloads a file into a TempFile and checks it, with retries. The result is positioned at its start.
func (r *Repository) Fetch(ctx context.Context, name string, expected task.Digest) (*ScratchFile, error) {
	file, err := r.TempFile()
	if err != nil {
		return nil, err
	}
	err = failure.Retry(ctx, func() error {
		return r.Download(ctx, name, expected, io.NewOffsetWriter(file, 0))
	})
	if err != nil {
		closeErr := file.Close()
		return nil, errors.Join(err, closeErr)
	}
	return file, nil
}

// maxSmallFile bounds the memory for a manifest.
const maxSmallFile = 64 << 20

// read returns a small file, with retries.
func (r *Repository) read(ctx context.Context, name string) (data []byte, err error) {
	err = failure.Retry(ctx, func() error {
		body, err := r.open(ctx, name)
		if err != nil {
			return err
		}
		defer body.Close()
		data, err = io.ReadAll(io.LimitReader(body, maxSmallFile))
		return readError(name, err)
	})
	return data, err
}

// remove deletes a file if it exists, with retries.
func (r *Repository) remove(ctx context.Context, name string) error {
	defer r.visited.Add(1)
	return failure.Retry(ctx, func() error {
		err := r.files.remove(ctx, r.stored(name))
		if isNotFound(err) {
			return nil
		}
		return destinationError("removing", name, err)
	})
}

// list returns the sorted names of the files and folders in a folder, with retries.
func (r *Repository) list(ctx context.Context, folder string) (names []string, err error) {
	var stored []string
	err = failure.Retry(ctx, func() error {
		stored, err = r.files.list(ctx, r.stored(folder))
		return destinationError("listing", folder, err)
	})
	for _, name := range stored {
		if name, ours := r.plain(name); ours {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// listDirectory returns the names in a directory. A missing one is empty.
func listDirectory(directory string) ([]string, error) {
	entries, err := os.ReadDir(directory)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return lists.Map(entries, os.DirEntry.Name), err
}

// walk visits the files below a folder with their stored sizes, in any order. After a retry it visits some again.
func (r *Repository) walk(ctx context.Context, folder string, visit func(name string, size int64)) error {
	found := func(stored string, size int64) {
		r.visited.Add(1)
		if name, ours := r.plain(stored); ours {
			visit(name, size)
		}
	}

	err := failure.Retry(ctx, func() error { return r.files.walk(ctx, r.stored(folder), found) })
	return destinationError("listing", folder, err)
}

// Inventory lists the data of all runs, and returns a test for whether a file exists with the right size.
func (r *Repository) Inventory(ctx context.Context) (func(name string, size int64) bool, error) {
	hashes := &hashSet{}
	seed := maphash.MakeSeed()
	err := r.walk(ctx, runsFolder, func(name string, size int64) {
		hashes.add(maphash.String(seed, name) + uint64(size))
	})
	return func(name string, size int64) bool {
		if r.cipher != nil {
			size = r.cipher.EncryptedSize(size)
		}
		return hashes.has(maphash.String(seed, name) + uint64(size))
	}, err
}
