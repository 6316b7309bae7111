package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"regexp"
	"slices"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"
	"github.com/nats-io/nats-server/v2/server"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// consumerFailure matches the text with which a server ends a snapshot. That error has no code.
var consumerFailure = regexp.MustCompile(`failed to get consumer state for '\S+ > (\S{1,255})'`)

// unavailableConsumer returns the name of the consumer that made a snapshot fail, or "".
func unavailableConsumer(err error) string {
	if match := consumerFailure.FindStringSubmatch(fmt.Sprint(err)); match != nil {
		return match[1]
	}
	return ""
}

// outlivesConsumers reports whether a stream is known to keep its messages when it is restored without a consumer.
func (c *Client) outlivesConsumers(ctx context.Context, stream string) bool {
	current, err := c.describe(ctx, stream)
	return err == nil && current != nil && current.Config.text("retention") != "interest"
}

// A consumerInfo is a server's report on one consumer. It has no name if the consumer is offline.
type consumerInfo struct {
	Name           string   `json:"name"`
	Config         object   `json:"config"`
	Delivered      position `json:"delivered"`
	AckFloor       position `json:"ack_floor"`
	Unacknowledged int      `json:"num_ack_pending"`
	Redelivered    int      `json:"num_redelivered"`
}

type position struct {
	Consumer uint64 `json:"consumer_seq"`
	Stream   uint64 `json:"stream_seq"`
}

// scopeWithout returns the scope of a snapshot with the consumers that answer, and a description of what it lacks, if
// anything. A server's own snapshot has either all consumers or none.
func (c *Client) scopeWithout(ctx context.Context, stream, unavailable string) (of scope, lacking string) {
	of = scope{stream: stream, omitsConsumers: true}
	answered, missing, err := c.listConsumers(ctx, stream)
	if err != nil {
		slog.Warn("Cannot list the consumers", "stream", stream, "error", err)
		return of, "the copy has the state of no consumer, because consumer " + unavailable +
			" did not answer, and CONSUMER.NAMES or CONSUMER.LIST failed"
	}

	of.added = answered
	if len(missing) == 0 {
		return of, ""
	}
	return of, "the copy lacks the state of consumer " + msgfmt.Names(missing) + ", which did not answer"
}

// listConsumers returns the consumers that answered, by name, and the names of the others that may be durable. It
// ignores those that were created or deleted meanwhile.
func (c *Client) listConsumers(
	ctx context.Context, stream string,
) (answered map[string]consumerInfo, missing []string, err error) {
	before, err := c.listNames(ctx, "CONSUMER.NAMES."+stream)
	if err != nil {
		return nil, nil, err
	}
	listed, err := c.consumerInfos(ctx, stream)
	if err != nil {
		return nil, nil, err
	}
	after, err := c.listNames(ctx, "CONSUMER.NAMES."+stream)
	if err != nil {
		return nil, nil, err
	}

	// The names also reveal a consumer that was skipped because the list shifted between two pages.
	unknown := sets.New(before...).Intersection(sets.New(after...))
	answered = map[string]consumerInfo{}
	unnamed := 0 // offline ephemeral consumers whose name the server chose
	for _, consumer := range listed {
		durable := consumer.Config.text("durable_name")
		name := cmp.Or(consumer.Name, durable, consumer.Config.text("name"))
		switch {
		case consumer.Config == nil:
			continue
		case consumer.Name != "":
			answered[name] = consumer
		case durable != "":
			missing = append(missing, name)
		case name == "":
			unnamed++
		}
		unknown.Delete(name)
	}

	if unknown.Len() > unnamed {
		missing = append(missing, sets.List(unknown)...)
	}
	return answered, lists.Unique(missing), nil
}

func (c *Client) consumerInfos(ctx context.Context, stream string) ([]consumerInfo, error) {
	var all []consumerInfo
	offset := 0
	for range maxPages {
		var page struct {
			api.JSApiIterableResponse
			Consumers []consumerInfo `json:"consumers"`
		}
		if err := c.call(ctx, "CONSUMER.LIST."+stream, object{"offset": offset}, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Consumers...)

		offset += page.Limit
		if offset >= page.Total {
			break
		}
	}
	return all, nil
}

// encode returns the consumer's entry in an archive whose messages end at the given sequence.
func (c consumerInfo) encode(last uint64) ([]byte, error) {
	// The report does not say which messages are unacknowledged, so all after the ack floor are delivered again.
	if c.Unacknowledged > 0 {
		c.Delivered = c.AckFloor
	}
	c.Delivered.Stream = min(c.Delivered.Stream, last)
	c.AckFloor.Stream = min(c.AckFloor.Stream, last)

	config := maps.Clone(c.Config)
	config["name"] = c.Name // the configuration of an ephemeral consumer can lack it
	return json.Marshal(object{"config": config, "state": object{"delivered": c.Delivered, "ack_floor": c.AckFloor}})
}

// readWithConsumers passes a snapshot without consumers to read, and adds the given ones on the way.
func readWithConsumers(snapshot io.Reader, consumers map[string]consumerInfo, read func(io.Reader) error) error {
	if len(consumers) == 0 {
		return read(snapshot)
	}

	completed, pipe := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := addConsumers(pipe, snapshot, consumers)
		pipe.CloseWithError(failure.Wrap(task.SourceFailed, err))
	}()

	err := read(completed)
	completed.Close()
	<-done
	return err
}

func addConsumers(to io.Writer, snapshot io.Reader, consumers map[string]consumerInfo) error {
	encoder := backup.NewEncoder(to)
	err := walk(snapshot, func(entry backup.Item) error {
		if state, isState := entry.(*backup.State); isState {
			return writeHead(encoder, state, consumers)
		}
		return edits{}.write(encoder, entry)
	})
	if err == nil {
		_, err = io.Copy(io.Discard, snapshot) // the server's verdict follows the data
	}
	if err == nil {
		err = encoder.WriteEnd()
	}

	closeErr := encoder.Close()
	return cmp.Or(err, closeErr)
}

// writeHead writes the entries that precede the messages.
func writeHead(encoder *backup.Encoder, entry *backup.State, consumers map[string]consumerInfo) error {
	state := entry.State
	state.Consumers = len(consumers)
	if err := encoder.WriteState(entry.Ts, state); err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(consumers)) {
		data, err := consumers[name].encode(state.LastSeq)
		if err != nil {
			return err
		}
		if err := encoder.WriteConsumer(name, entry.Ts, data); err != nil {
			return err
		}
	}
	return nil
}

// raisingAckFloors returns a visitor that moves each consumer past the messages before the stream's first one, which a
// limit or a purge has removed. A server silently ignores the state of an unreplicated consumer with a lower ack floor,
// and would deliver its acknowledged messages again.
func raisingAckFloors(visit visitor) visitor {
	var floor uint64
	return func(entry backup.Item) error {
		switch entry := entry.(type) {
		case *backup.State:
			floor = max(entry.State.FirstSeq, 1) - 1
		case *backup.Consumer:
			if err := raiseAckFloor(entry, floor); err != nil {
				return err
			}
		}
		return visit(entry)
	}
}

func raiseAckFloor(entry *backup.Consumer, floor uint64) (err error) {
	var consumer archivedConsumer
	if err := json.Unmarshal(entry.Data, &consumer); err != nil {
		return err
	}
	state := consumer.State
	if state.AckFloor.Stream >= floor {
		return nil
	}

	state.AckFloor.Stream = floor
	state.Delivered.Stream = max(state.Delivered.Stream, floor)
	maps.DeleteFunc(state.Pending, func(sequence uint64, _ *server.Pending) bool { return sequence <= floor })
	entry.Data, err = editJSON(entry.Data, func(archived object) { archived["state"] = state })
	return err
}
