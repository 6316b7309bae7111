package jswire

import (
	"context"
	"slices"
)

// maxListed bounds the paging of a list.
const maxListed = 1 << 18

// A Page is one reply to a request for a list of streams or of consumers.
type Page[T any] struct {
	Total     int `json:"total"`
	Limit     int `json:"limit"`
	Streams   []T `json:"streams"`
	Consumers []T `json:"consumers"`
	// Missing names the objects whose leaders did not answer.
	Missing []string `json:"missing"`
}

// List calls visit for each stream or consumer on all pages, and returns the names of those that are missing.
func List[T any](ctx context.Context, t Transport, subject string, visit func(T)) (missing []string, err error) {
	for offset := 0; offset < maxListed; {
		var page Page[T]
		if err := t.Request(ctx, subject, map[string]int{"offset": offset}, &page); err != nil {
			return nil, err
		}

		for _, object := range slices.Concat(page.Streams, page.Consumers) {
			visit(object)
		}
		missing = append(missing, page.Missing...)
		offset += page.Limit
		if page.Limit <= 0 || offset >= page.Total {
			break
		}
	}
	return missing, nil
}
