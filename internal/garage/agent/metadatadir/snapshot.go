package metadatadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// A format is a kind of snapshot: its engine, its file, that file's place in the metadata directory, and its check.
type format struct {
	engine, file, target string
	isComplete           func(file io.ReaderAt, size int64) bool
}

// formats lacks Fjall, whose snapshots do not show whether they are complete.
var formats = []format{
	{engine: "lmdb", file: "db.lmdb", target: "db.lmdb/data.mdb", isComplete: isCompleteLMDB},
	{engine: "lmdb", file: "data.mdb", target: "db.lmdb/data.mdb", isComplete: isCompleteLMDB},
	{engine: "sqlite", file: "db.sqlite", target: "db.sqlite", isComplete: isCompleteSQLite},
}

var errIncomplete = errors.New("it is not a complete database of the node's engine")

// maxSnapshots is the most names that completeSnapshots returns.
const maxSnapshots = 2

// completeSnapshots returns the names of the newest snapshots that pass the check, the newest first.
func completeSnapshots(directory, engine string) (names []string, err error) {
	entries, err := os.ReadDir(directory)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, entry := range slices.Backward(entries) {
		if len(names) == maxSnapshots {
			break
		}
		if _, err := time.Parse(time.RFC3339, entry.Name()); err != nil {
			continue
		}
		_, err := checkSnapshot(filepath.Join(directory, entry.Name()), engine)
		switch {
		case err == nil:
			names = append(names, entry.Name())
		case !errors.Is(err, errIncomplete):
			return nil, err
		}
	}
	return names, err
}

// checkSnapshot returns the snapshot's format, or errIncomplete if it was interrupted or not flushed. Neither engine
// has checksums for its rows. A snapshot from before a change of the engine is rejected too, because Garage would ignore
// its file and start with an empty database.
func checkSnapshot(directory, engine string) (format, error) {
	for _, f := range formats {
		if f.engine != engine {
			continue
		}
		file, err := os.Open(filepath.Clean(filepath.Join(directory, f.file)))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return f, err
		}
		info, err := file.Stat()
		if err == nil && !f.isComplete(file, info.Size()) {
			err = errIncomplete
		}
		closeErr := file.Close()
		return f, errors.Join(err, closeErr)
	}
	return format{}, errIncomplete
}

// isCompleteLMDB checks a compacted copy from a 64-bit machine. Its second page has the last page number, and each
// page starts with its own number, unless it continues a large value.
func isCompleteLMDB(file io.ReaderAt, size int64) bool {
	const (
		magic     = 0xBEEFC0DE
		overflow  = 0x04 // the flag of a page that starts a large value
		metaPages = 2

		// Byte offsets within a page.
		flagsAt    = 10
		spanAt     = 12
		magicAt    = 16
		pageSizeAt = 40
		lastPageAt = 136
	)

	order := binary.NativeEndian
	head := make([]byte, lastPageAt+8)
	if _, err := file.ReadAt(head, 0); err != nil || order.Uint32(head[magicAt:]) != magic {
		return false
	}

	pageSize := int64(order.Uint32(head[pageSizeAt:]))
	if _, err := file.ReadAt(head, pageSize); err != nil {
		return false
	}

	pages := int64(order.Uint64(head[lastPageAt:])) + 1
	if size != pages*pageSize {
		return false
	}

	for page := int64(metaPages); page*pageSize < size; page++ {
		if _, err := file.ReadAt(head, page*pageSize); err != nil || int64(order.Uint64(head)) != page {
			return false
		}
		if order.Uint16(head[flagsAt:])&overflow != 0 {
			page += max(int64(order.Uint32(head[spanAt:])), 1) - 1
		}
	}
	return true
}

// isCompleteSQLite checks the size in the header, which is written when the copy commits, and looks for blank pages.
func isCompleteSQLite(file io.ReaderAt, size int64) bool {
	const (
		headerBytes = 100
		// The largest page size does not fit in its field, and is stored as 1.
		largestPage, largestPageCode = 64 << 10, 1

		// Byte offsets within the header.
		pageSizeAt = 16
		pagesAt    = 28
	)

	head := make([]byte, headerBytes)
	if _, err := file.ReadAt(head, 0); err != nil || !bytes.HasPrefix(head, []byte("SQLite format 3\x00")) {
		return false
	}

	pageSize := int64(binary.BigEndian.Uint16(head[pageSizeAt:]))
	if pageSize == largestPageCode {
		pageSize = largestPage
	}
	if size != pageSize*int64(binary.BigEndian.Uint32(head[pagesAt:])) {
		return false
	}

	// One blank page can be the end of a large value, so this looks for two in a row.
	pages := make([]byte, 2*pageSize)
	blank := make([]byte, 2*pageSize)
	for at := int64(0); at+pageSize < size; at += pageSize {
		if _, err := file.ReadAt(pages, at); err != nil || bytes.Equal(pages, blank) {
			return false
		}
	}
	return true
}
