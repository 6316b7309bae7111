package forecast

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// directReads is the number of objects that are read one by one. From then on, a list is cheaper.
const directReads = 4

// The replies to a read of something that does not exist.
var (
	errNoConsumer = &jswire.Error{
		Status: http.StatusNotFound, Code: jswire.CodeConsumerNotFound, Description: "consumer not found",
	}
	errNoStream = &jswire.Error{
		Status: http.StatusNotFound, Code: jswire.CodeStreamNotFound, Description: "stream not found",
	}
)

// An inventory has the streams of an account, or the consumers of one stream.
type inventory struct {
	// known has the objects that were read or planned, and nil for those that do not exist.
	known map[string]*jsapi.Info
	// isListed is true once a list was requested. missing names the objects that did not answer it.
	isListed bool
	listErr  error
	missing  []string
}

// inventoryOf returns the consumers of a stream, or the streams for "".
func (v view) inventoryOf(stream string) *inventory {
	if v.inventories[stream] == nil {
		v.inventories[stream] = &inventory{known: map[string]*jsapi.Info{}, isListed: v.Live == nil}
	}
	return v.inventories[stream]
}

// load requests the list of an inventory, unless that has been done.
func (v view) load(ctx context.Context, stream string) *inventory {
	in := v.inventoryOf(stream)
	if in.isListed {
		return in
	}

	in.isListed = true
	live := jsapi.Client{Transport: v.Live, Stream: stream}
	missing, err := live.ListAndFindMissing(ctx, func(name string, info *jsapi.Info) {
		if _, isKnown := in.known[name]; !isKnown {
			in.known[name] = info
		}
	})
	in.missing = missing
	in.listErr = v.explainSilence(ctx, err)
	return in
}

// list returns the objects of an inventory by name, and the names of those that did not answer.
func (v view) list(ctx context.Context, stream string) (all []*jsapi.Info, missing []string, err error) {
	in := v.load(ctx, stream)
	for _, name := range slices.Sorted(maps.Keys(in.known)) {
		if info := in.known[name]; info != nil {
			all = append(all, info)
		}
	}
	return all, in.missing, in.listErr
}

// get returns a consumer of the stream or, if stream is "", a stream. It returns nil if that does not exist.
func (v view) get(ctx context.Context, stream, name string) (*jsapi.Info, error) {
	in := v.inventoryOf(stream)
	if len(in.known) >= directReads {
		v.load(ctx, stream)
	}

	info, isKnown := in.known[name]
	isComplete := in.isListed && in.listErr == nil && len(in.missing) == 0
	if isKnown || isComplete {
		return info, nil
	}

	info, err := jsapi.Client{Transport: v.Live, Stream: stream}.Get(ctx, name)
	err = v.explainSilence(ctx, err)
	if err == nil {
		in.known[name] = info
	}
	return info, err
}

// require is like get, and returns the server's error for a missing object or stream.
func (v view) require(ctx context.Context, stream, name string) (*jsapi.Info, error) {
	missing := errNoStream
	if stream != "" {
		missing = errNoConsumer
		if _, err := v.require(ctx, "", stream); err != nil {
			return nil, err
		}
	}

	info, err := v.get(ctx, stream, name)
	if err == nil && info == nil {
		return nil, missing
	}
	return info, err
}

// store records an accepted configuration. current is nil for a new object.
func (v view) store(stream, name string, current *jsapi.Info, accepted config.Config) *jsapi.Info {
	now := time.Now()
	next := jsapi.Info{Created: now, Time: now}
	if current != nil {
		next = *current
	}

	next.Config = accepted
	v.inventoryOf(stream).known[name] = &next
	return &next
}
