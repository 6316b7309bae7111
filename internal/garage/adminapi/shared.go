package adminapi

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
)

type sharedKey struct{}

// WithSharedEntries returns a context in which calls decode identical node and role entries only once. Every member
// reports every other member, so querying all of 255 members would otherwise decode and store 130,000 entries. The
// results share memory and must not be modified. The entries are released with the context.
func WithSharedEntries(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedKey{}, &sync.Map{})
}

// sharedListOf is like listOf, but reuses the entries that other calls in the same context have decoded.
func sharedListOf[T any](o *object, field string, read func(*object) T) []T {
	if o.shared == nil {
		return listOf(o, field, read)
	}
	items := required[[]json.RawMessage](o, field)
	values := make([]T, len(items))
	for i, item := range items {
		key := string(item)
		known, _ := o.shared.Load(key)
		value, found := known.(T)
		if !found {
			if value = read(o.inner(item, fmt.Sprintf("%s[%d]", field, i))); *o.err == nil {
				o.shared.Store(key, value)
			}
		}
		values[i] = value
	}
	return values
}
