package repository

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"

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

// An IndexWriter collects a bucket's index, and its file list for stock rclone, in the scratch directory.
type IndexWriter struct {
	index, list *ScratchFile
	compressor  *gzip.Writer
	lines       *bufio.Writer
	item        Item
	draft       *Draft
}

// NewIndex starts the index of a bucket.
func (d *Draft) NewIndex(item Item) (*IndexWriter, error) {
	index, indexErr := d.TempFile()
	list, listErr := d.TempFile()
	w := &IndexWriter{index: index, list: list, lines: bufio.NewWriter(list), item: item, draft: d}
	if err := errors.Join(indexErr, listErr); err != nil {
		w.Close()
		return nil, err
	}
	w.compressor, _ = gzip.NewWriterLevel(index, gzip.BestSpeed) // the level is valid
	return w, nil
}

// Add appends an object.
func (w *IndexWriter) Add(object task.Object) error {
	w.item.Entries++
	w.item.Bytes += object.Size
	if !object.Hashed {
		fmt.Fprintf(w.lines, "%s/%s\n", object.Run, object.Key) // Flush returns any error
	}
	return json.NewEncoder(w.compressor).Encode(object)
}

// Upload writes both files to the run, and returns the item with its totals.
func (w *IndexWriter) Upload(ctx context.Context) (Item, error) {
	indexErr := w.compressor.Close()
	listErr := w.lines.Flush()
	err := errors.Join(indexErr, listErr)
	w.item.Files = map[string]task.Digest{}
	for name, file := range map[string]*ScratchFile{indexFile: w.index, listFile: w.list} {
		if err == nil {
			w.item.Files[name], err = w.draft.PutFile(ctx, w.item.Path(w.draft.Run, name), file)
		}
	}
	return w.item, err
}

// Close removes the local files.
func (w *IndexWriter) Close() {
	w.index.Close()
	w.list.Close()
}

// CheckList reads back the file list of a bucket, which only stock rclone uses.
func (r *Repository) CheckList(ctx context.Context, item Item) error {
	file, err := r.Fetch(ctx, item.Path(item.Run, listFile), item.Files[listFile])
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
