package jsapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// maxSearchedFilters bounds the requests of FirstMatch, which sends one for each filter.
const maxSearchedFilters = 64

// A Message is stored in a stream.
type Message struct {
	Subject  string    `json:"subject"`
	Sequence uint64    `json:"seq"`
	Time     time.Time `json:"time"`
	// Header is in the format of the NATS protocol, and empty if there are no headers.
	Header []byte `json:"hdrs"`
	Data   []byte `json:"data"`
}

// Message returns a message of c.Stream, or nil if the stream does not have it.
func (c Client) Message(ctx context.Context, sequence uint64) (*Message, error) {
	return c.getMessage(ctx, map[string]any{"seq": sequence})
}

// NextMessage returns the first message of c.Stream from the sequence on that matches the filter, or nil.
func (c Client) NextMessage(ctx context.Context, from uint64, filter string) (*Message, error) {
	return c.getMessage(ctx, map[string]any{"seq": from, "next_by_subj": filter})
}

func (c Client) getMessage(ctx context.Context, request map[string]any) (*Message, error) {
	var reply struct {
		Message *Message `json:"message"`
	}
	err := c.Transport.Request(ctx, "$JS.API.STREAM.MSG.GET."+c.Stream, request, &reply)
	switch {
	case jswire.HasCode(err, jswire.CodeMessageNotFound):
		return nil, nil
	case err == nil && reply.Message == nil:
		return nil, errors.New("the server's reply contains no message")
	}
	return reply.Message, err
}

// FirstMatch is NextMessage for several filters.
func (c Client) FirstMatch(ctx context.Context, from uint64, filters []string) (*Message, error) {
	if len(filters) > maxSearchedFilters {
		return nil, fmt.Errorf("cannot search more than %d filter subjects", maxSearchedFilters)
	}

	var first *Message
	for _, filter := range filters {
		next, err := c.NextMessage(ctx, from, filter)
		if err != nil {
			return nil, err
		}
		if next != nil && (first == nil || next.Sequence < first.Sequence) {
			first = next
		}
	}
	return first, nil
}

// DeleteMessage removes a message from c.Stream.
func (c Client) DeleteMessage(ctx context.Context, sequence uint64) error {
	request := map[string]any{"seq": sequence, "no_erase": true}
	return c.Transport.Request(ctx, "$JS.API.STREAM.MSG.DELETE."+c.Stream, request, nil)
}

// FiltersOf returns the subjects that a consumer selects. The list is never empty.
func FiltersOf(consumer config.Config) []string {
	if several := consumer.Texts("filter_subjects"); len(several) > 0 {
		return several
	}
	if one := consumer.Text("filter_subject"); one != "" {
		return []string{one}
	}
	return []string{">"}
}
