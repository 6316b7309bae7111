package repository

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"time"
)

const (
	indexFile = "index.jsonl.gz"
	listFile  = "files.txt"
)

// An Object is one line of a bucket's index, which is sorted by key.
type Object struct {
	Key string `json:"key"`
	Digest
	// ETag and Modified are those at the source.
	ETag     string    `json:"etag"`
	Modified time.Time `json:"modified,omitzero"`
	// Headers has the content type and similar headers, and Metadata has the user's x-amz-meta headers.
	Headers  map[string]string `json:"headers,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	// Run is the run that has the object's file.
	Run string `json:"run"`
	// Hashed is true if the file is named by the hash of the key.
	Hashed bool `json:"hashed,omitempty"`
	Upkeep
}

// ObjectPath returns the path of an object's file.
func (i Item) ObjectPath(object Object) string {
	if object.Hashed {
		return i.Path(object.Run, "hashed/"+hashOf([]byte(object.Key)))
	}
	return i.Path(object.Run, "objects/"+object.Key)
}

// An Index is a checked local copy of a bucket's index.
type Index struct{ file *os.File }

// Index downloads the index of a bucket's copy.
func (r *Repository) Index(ctx context.Context, item Item) (*Index, error) {
	file, err := r.Fetch(ctx, item.Path(item.Run, indexFile), item.Files[indexFile])
	if err != nil {
		return nil, err
	}
	return &Index{file}, nil
}

// Close removes the local copy.
func (i *Index) Close() error { return i.file.Close() }

// Objects yields the objects in the order of their keys. It stops after an error.
func (i *Index) Objects() iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		lines, err := gzip.NewReader(io.NewSectionReader(i.file, 0, 1<<62))
		if err != nil {
			yield(Object{}, err)
			return
		}
		for decoder := json.NewDecoder(lines); ; {
			var object Object
			if err := decoder.Decode(&object); errors.Is(err, io.EOF) || !yield(object, err) || err != nil {
				return
			}
		}
	}
}

// An IndexWriter collects a bucket's index, and its file list for stock rclone, in the scratch directory.
type IndexWriter struct {
	index, list *os.File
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
func (w *IndexWriter) Add(object Object) error {
	w.item.Entries++
	w.item.Bytes += object.Size
	if !object.Hashed {
		fmt.Fprintf(w.lines, "%s/%s\n", object.Run, object.Key) // Flush returns any error
	}
	return json.NewEncoder(w.compressor).Encode(object)
}

// Upload writes both files to the run, and returns the item with its totals.
func (w *IndexWriter) Upload(ctx context.Context) (Item, error) {
	err := errors.Join(w.compressor.Close(), w.lines.Flush())
	w.item.Files = map[string]Digest{}
	for name, file := range map[string]*os.File{indexFile: w.index, listFile: w.list} {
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
	index, err := r.Index(ctx, record)
	if err != nil {
		return false, err
	}
	defer index.Close()
	for object, err := range index.Objects() {
		if err != nil || files[object.Key] == object.Run {
			return err == nil, err
		}
	}
	return false, nil
}
