package memlimit

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"reflect"
	"time"
)

const (
	// MaxHeaderBytes limits the headers of a reply. The default of net/http is 10 MiB.
	MaxHeaderBytes = 16 << 10
	// largeReply is the size above which the replies of a namespace take turns.
	largeReply = 256 << 10
	// memberBytes estimates the memory for one member of a JSON object or a map, without its text.
	memberBytes = 96
	// mapBytes is the size of the smallest map that is not empty.
	mapBytes = 336
	// structBytes allows for the largest struct in a list that Unmarshal fills, and for the growth of that list.
	structBytes = 1024
)

// ReadAll reads up to limit bytes. It charges twice the data that has arrived, because io.ReadAll copies it once.
func (l *Lease) ReadAll(r io.Reader, limit int) ([]byte, error) {
	charge := meter(func(p []byte) error { return l.Add(2 * len(p)) })
	return io.ReadAll(io.TeeReader(io.LimitReader(r, int64(limit)), charge))
}

// InTurn returns a reader for ReadAll that pauses a large reply until the namespace's previous one is released. Replies
// that fit one at a time then do not evict each other.
func (l *Lease) InTurn(ctx context.Context, r io.Reader) io.Reader {
	read := 0
	return io.TeeReader(r, meter(func(p []byte) error {
		read += len(p)
		if read <= largeReply {
			return nil
		}
		for {
			other := l.pool.takeTurn(l)
			if other == nil {
				return nil
			}
			select {
			case <-other.released:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}))
}

// Reader charges the context's lease for buffering and decoding the JSON that is read from r.
func Reader(ctx context.Context, r io.Reader) io.Reader {
	return io.TeeReader(r, meter(func(p []byte) error {
		const textCopies = 3 // an estimate for the buffer and the decoded strings
		members := bytes.Count(p, []byte(","))
		return Keep(ctx, textCopies*len(p)+memberBytes*members)
	}))
}

// A meter is an io.Writer that charges for the data instead of storing it.
type meter func([]byte) error

// Write charges for p.
func (charge meter) Write(p []byte) (int, error) {
	if err := charge(p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// DecodingCost estimates the memory for decoding JSON text, if each item of a list takes itemBytes. The length alone
// does not bound it: every two bytes of [0,0,0] can allocate a struct. An object counts as a third of an item.
func DecodingCost(text []byte, itemBytes int) int {
	var items, objects, members int
	quoted := false
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\':
			i++ // skip the escaped character
		case c == '"':
			quoted = !quoted
		case quoted: // punctuation in a string allocates nothing
		case c == ':':
			members++
		case c == '{':
			objects++
		case c == ',' || c == '[':
			items++
		}
	}

	// items includes the commas between the members of each object, which has one comma fewer than members.
	listItems := max(items+objects-members, 0)
	return len(text) + members*memberBytes + listItems*itemBytes + objects*itemBytes/3
}

// Unmarshal is json.Unmarshal within the budget. The result stays charged to the context's lease.
func Unmarshal(ctx context.Context, text []byte, target any) error {
	_, l := Open(ctx)
	defer l.Release()
	if err := l.Add(DecodingCost(text, structBytes)); err != nil {
		return err
	}
	if err := json.Unmarshal(text, target); err != nil {
		return err
	}
	return Keep(ctx, SizeOf(target))
}

// SizeOf estimates the memory that a value, or the target of a pointer, refers to. The value must have no cycles.
func SizeOf(value any) int { return referenced(reflect.Indirect(reflect.ValueOf(value))) }

// referenced estimates the memory that v refers to, without the size of v itself.
func referenced(v reflect.Value) (size int) {
	kind := v.Kind()
	switch {
	case kind == reflect.String:
		return v.Len()
	case kind == reflect.Slice:
		return sizeOfSlice(v)
	case kind == reflect.Map:
		if v.Len() > 0 {
			size = mapBytes
		}
		for key, value := range v.Seq2() {
			size += memberBytes + int(value.Type().Size()) + referenced(key) + referenced(value)
		}
	case kind == reflect.Struct && v.Type() != reflect.TypeFor[time.Time](): // times share their locations
		for i := range v.NumField() { //nolint:modernize // Fields also builds a StructField for each, which is slow
			size += referenced(v.Field(i))
		}
	case (kind == reflect.Pointer || kind == reflect.Interface) && !v.IsNil():
		return int(v.Elem().Type().Size()) + referenced(v.Elem())
	}
	return size
}

func sizeOfSlice(v reflect.Value) int {
	item := v.Type().Elem()
	if item.Kind() == reflect.Uint8 {
		return v.Len()
	}
	size := v.Cap() * int(item.Size())
	for i := range v.Len() {
		size += referenced(v.Index(i))
	}
	return size
}
