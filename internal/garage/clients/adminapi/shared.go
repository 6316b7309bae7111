package adminapi

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

type sharedKey struct{}

// WithSharedEntries returns a context in which calls decode identical layouts, roles and names only once. Every member
// reports every member twice, so querying all of 255 members would otherwise decode and store 130,000 roles. The
// results share memory and must not be modified. The entries are released with the context.
func WithSharedEntries(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedKey{}, &sharedEntries{values: map[entryKey]any{}})
}

// sharedEntries has decoded values by their JSON text. A nil pointer shares nothing.
type sharedEntries struct {
	mu     sync.Mutex
	values map[entryKey]any
	// savings is the memory that results share with earlier ones, less that of the keys.
	savings atomic.Int64
}

// An entryKey has the name of a field or an endpoint, and its value.
type entryKey struct{ name, text string }

func (s *sharedEntries) load(name string, text []byte) any {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values[entryKey{name: name, text: string(text)}]
}

func (s *sharedEntries) store(name string, text []byte, value any) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[entryKey{name: name, text: string(text)}] = value
	s.savings.Add(-int64(len(text)))
}

// takeSavings returns the savings since the last call, in bytes.
func (s *sharedEntries) takeSavings() int {
	if s == nil {
		return 0
	}
	return int(s.savings.Swap(0))
}

// shared returns read(o, field), or the result of an earlier call in the same context if the field had the same text.
// read must depend on nothing else.
func shared[T any](o *object, field string, read func(*object, string) T) T {
	text, _ := o.fields.get(field)
	value, found := o.shared.load(field, text).(T)
	if found {
		o.shared.savings.Add(int64(memlimit.SizeOf(value)))
		return value
	}

	value = read(o, field)
	if *o.err == nil {
		o.shared.store(field, text, value)
	}
	return value
}
