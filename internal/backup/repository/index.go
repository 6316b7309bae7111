package repository

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	indexFile = "index.jsonl.gz"
	listFile  = "files.txt"
)

// ObjectPath returns the path of an object's file.
func (i Item) ObjectPath(object task.Object) string {
	if object.Hashed {
		return i.Path(object.Run, "hashed/"+hashOf([]byte(object.Key)))
	}
	return i.Path(object.Run, "objects/"+object.Key)
}

// indexPath returns the path of a bucket's index or file list.
func (i Item) indexPath(file string) string { return i.Path(cmp.Or(i.StoredIn, i.Run), file) }

// An IndexWriter collects a bucket's index, and its file list for stock rclone, in the scratch directory.
type IndexWriter struct {
	index, list *ScratchFile
	compressor  *gzip.Writer
	lines       *bufio.Writer
	draft       *Draft
	// entries and bytes are the totals of the objects.
	entries, bytes int64
}

// NewIndex starts the index of a bucket.
func (d *Draft) NewIndex() (*IndexWriter, error) {
	index, indexErr := d.TempFile()
	list, listErr := d.TempFile()
	w := &IndexWriter{index: index, list: list, lines: bufio.NewWriter(list), draft: d}
	if err := errors.Join(indexErr, listErr); err != nil {
		w.Close()
		return nil, err
	}
	w.compressor, _ = gzip.NewWriterLevel(index, gzip.BestSpeed) // the level is valid
	return w, nil
}

// Add appends an object.
func (w *IndexWriter) Add(object task.Object) error {
	w.entries++
	w.bytes += object.Size
	if !object.Hashed {
		fmt.Fprintf(w.lines, "%s/%s\n", object.Run, object.Key) // Flush returns any error
	}
	return json.NewEncoder(w.compressor).Encode(object)
}

// Upload returns the item with its totals and files, and writes those to the run unless the copy can repeat an earlier
// one. That depends on the whole item, so an item that is neither incomplete nor unfinished must not change afterwards.
func (w *IndexWriter) Upload(ctx context.Context, item Item) (Item, error) {
	indexErr := w.compressor.Close()
	listErr := w.lines.Flush()
	if err := errors.Join(indexErr, listErr); err != nil {
		return item, err
	}

	item.Entries = w.entries
	item.Bytes = w.bytes
	item.Weight = w.entries
	item.Files = map[string]task.Digest{}
	files := map[string]*ScratchFile{indexFile: w.index, listFile: w.list}
	for name, file := range files {
		digester := NewDigester(io.NewSectionReader(file, 0, math.MaxInt64))
		if _, err := io.Copy(io.Discard, digester); err != nil {
			return item, err
		}
		item.Files[name] = digester.Digest()
	}
	if run := w.draft.sharedRun(item); run != "" && run != w.draft.Run {
		return item, nil
	}

	for name, file := range files {
		if _, err := w.draft.PutFile(ctx, item.Path(w.draft.Run, name), file); err != nil {
			return item, err
		}
	}
	return item, nil
}

// Close removes the local files.
func (w *IndexWriter) Close() {
	w.index.Close()
	w.list.Close()
}

// CheckList reads back the file list of a bucket, which only stock rclone uses.
func (r *Repository) CheckList(ctx context.Context, item Item) error {
	file, err := r.Fetch(ctx, item.indexPath(listFile), item.Files[listFile])
	if err != nil {
		return err
	}
	return file.Close()
}

// Shares reports whether a bucket's copy has one of the objects, given as the run of each key's file.
func (r *Repository) Shares(ctx context.Context, c *Copy, files map[string]string) (bool, error) {
	record, err := r.Record(ctx, c.Item)
	if err != nil {
		return false, err
	}
	for object, err := range r.Objects(ctx, record) {
		if err != nil {
			return false, err
		}
		if files[object.Key] == object.Run {
			return true, nil
		}
	}
	return false, nil
}
