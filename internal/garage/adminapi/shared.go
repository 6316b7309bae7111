package adminapi

import (
	"context"
	"sync"
)

type sharedKey struct{}

// WithSharedEntries returns a context in which calls decode identical roles only once. Every member reports the role
// of every member twice, so querying all of 255 members would otherwise decode and store 130,000 roles. The results
// share memory and must not be modified. The entries are released with the context.
func WithSharedEntries(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedKey{}, &sync.Map{})
}

// shared returns read(o, field), or the result of an earlier call in the same context if the field had the same text.
// read must depend on nothing else.
func shared[T any](o *object, field string, read func(*object, string) T) T {
	if o.shared == nil {
		return read(o, field)
	}
	text, _ := o.fields.get(field)
	key := string(text)
	known, _ := o.shared.Load(key)
	value, found := known.(T)
	if !found {
		if value = read(o, field); *o.err == nil {
			o.shared.Store(key, value)
		}
	}
	return value
}
