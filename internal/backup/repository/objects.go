package repository

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"iter"

	"github.com/klauspost/compress/gzip"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	indexBufferBytes = 64 << 10
	// maxIndexLine is far above what an S3 service accepts as the key and the headers of one object.
	maxIndexLine = 16 << 20
)

// Objects downloads and checks the index of a bucket's copy, and yields its objects in the order of their keys. It
// stops after an error.
func (r *Repository) Objects(ctx context.Context, item Item) iter.Seq2[task.Object, error] {
	return r.Select(ctx, item, task.ObjectSelection{}, "")
}

// Select is like Objects, but yields only the selected objects whose keys sort after a key, which can be empty.
func (r *Repository) Select(
	ctx context.Context, item Item, selection task.ObjectSelection, after string,
) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		file, err := r.Fetch(ctx, item.indexPath(indexFile), item.Files[indexFile])
		if err != nil {
			yield(task.Object{}, err)
			return
		}
		defer file.Close()

		index, err := gzip.NewReader(bufio.NewReaderSize(file, indexBufferBytes))
		if err == nil {
			err = scanIndex(index, selection.Ranges(), after, func(object task.Object) bool { return yield(object, nil) })
		}
		if err != nil {
			yield(task.Object{}, err)
		}
	}
}

// scanIndex visits the objects in the ranges until visit returns false. It decodes no other line, and stops after the
// last range, which makes a small selection from a large index cheap.
func scanIndex(index io.Reader, ranges []task.KeyRange, after string, visit func(task.Object) bool) error {
	lines := bufio.NewScanner(index)
	lines.Buffer(make([]byte, indexBufferBytes), maxIndexLine)
	for len(ranges) > 0 && lines.Scan() {
		key, err := keyOf(lines.Bytes())
		if err != nil {
			return err
		}
		if string(key) < ranges[0].Start || string(key) <= after {
			continue
		}

		ranges = dropRangesBefore(ranges, string(key))
		if len(ranges) == 0 || !ranges[0].Contains(string(key)) {
			continue
		}
		var object task.Object
		if err := json.Unmarshal(lines.Bytes(), &object); err != nil {
			return err
		}
		if !visit(object) {
			return nil
		}
	}
	return lines.Err()
}

func dropRangesBefore(ranges []task.KeyRange, key string) []task.KeyRange {
	for len(ranges) > 0 && ranges[0].Start < key && !ranges[0].Contains(key) {
		ranges = ranges[1:]
	}
	return ranges
}

// keyField is how IndexWriter starts each line.
var keyField = []byte(`{"key":"`)

// keyOf returns the key in a line of an index. It parses the whole line only if the key has an escape sequence.
func keyOf(line []byte) ([]byte, error) {
	if rest, startsWithKey := bytes.CutPrefix(line, keyField); startsWithKey {
		end := bytes.IndexByte(rest, '"')
		if end >= 0 && bytes.IndexByte(rest[:end], '\\') < 0 {
			return rest[:end], nil
		}
	}

	var object struct{ Key string }
	err := json.Unmarshal(line, &object)
	return []byte(object.Key), err
}
