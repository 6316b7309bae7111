package forecast

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// forScratch removes the fields that a small standalone server would refuse.
func forScratch(c config.Config) config.Config {
	return c.With(config.Config{"num_replicas": nil, "max_bytes": nil})
}

// verdictOf converts the scratch server's reply to desired.
func verdictOf(desired config.Config, info *jsapi.Info, err error) (config.Config, error) {
	if refused, isReply := errors.AsType[*jswire.Error](err); isReply {
		return nil, refusalError{reply: refused}
	}
	if err != nil {
		return nil, err
	}

	removed := config.Config{"num_replicas": desired["num_replicas"], "max_bytes": desired["max_bytes"]}
	return info.Config.With(removed), nil
}

// onlyMarks reports whether an update changes nothing but the metadata, as an adoption does.
func onlyMarks(current *jsapi.Info, desired config.Config) bool {
	return current != nil && slices.Equal(config.Diff(current.Config, desired), []string{"metadata"})
}

// A trial copies objects to the scratch server, so that it can judge a change in their presence.
type trial struct {
	view
	// copied has the names of the streams to delete at the end.
	copied []string
}

func (t *trial) streams() jsapi.Client { return jsapi.Client{Transport: t.scratch} }

func (t *trial) end(ctx context.Context) {
	for _, name := range t.copied {
		_ = t.streams().Delete(ctx, name) // if the server has failed, so does the next trial
	}
}

// copyOrigins copies the streams that a stream replicates, and their origins in turn. It skips those that it cannot.
func (t *trial) copyOrigins(ctx context.Context, stream config.Config) {
	for _, name := range discard.Origins(stream) {
		if slices.Contains(t.copied, name) || (config.Spec{Name: name}).CheckName() != nil {
			continue
		}
		if origin, _ := t.get(ctx, "", name); origin != nil {
			t.copied = append(t.copied, name)
			_, _ = t.streams().Create(ctx, name, forScratch(origin.Config))
			t.copyOrigins(ctx, origin.Config)
		}
	}
}

// copyConsumers copies the consumers of a stream. It skips those that the scratch server refuses.
func (t *trial) copyConsumers(ctx context.Context, stream string) error {
	consumers, _, err := t.list(ctx, stream)
	for _, consumer := range consumers {
		_, _ = jsapi.Client{Transport: t.scratch, Stream: stream}.Create(ctx, consumer.Name(), forScratch(consumer.Config))
	}
	return err
}

// unjudged returns the result of a trial whose present state could not be copied. A server that refuses what the real
// ones have accepted is of another version, and cannot judge the change either.
func unjudged(desired config.Config, err error) (config.Config, error) {
	if _, isReply := errors.AsType[*jswire.Error](err); isReply {
		return desired, nil
	}
	return nil, err
}

// tryStream returns the configuration that the servers would store, or their refusal of an invalid one.
func (v view) tryStream(ctx context.Context, current *jsapi.Info, desired config.Config) (config.Config, error) {
	if onlyMarks(current, desired) {
		return desired, nil
	}

	name := desired.Text("name")
	t := &trial{view: v, copied: []string{name}}
	defer t.end(ctx)
	t.copyOrigins(ctx, desired)
	if current == nil {
		info, err := t.streams().Create(ctx, name, forScratch(desired))
		return verdictOf(desired, info, err)
	}

	if _, err := t.streams().Create(ctx, name, forScratch(current.Config)); err != nil {
		return unjudged(desired, err)
	}
	if changes(current, desired, "consumer_limits") {
		if err := t.copyConsumers(ctx, name); err != nil {
			return nil, err
		}
	}
	info, err := t.streams().Update(ctx, name, forScratch(desired))
	return verdictOf(desired, info, err)
}

// tryConsumer is tryStream for a consumer.
func (v view) tryConsumer(ctx context.Context, parent, current *jsapi.Info, in request) (config.Config, error) {
	if onlyMarks(current, in.Config) {
		return in.Config, nil
	}

	t := &trial{view: v, copied: []string{parent.Name()}}
	defer t.end(ctx)
	if _, err := t.streams().Create(ctx, parent.Name(), forScratch(parent.Config)); err != nil {
		return unjudged(in.Config, err)
	}

	consumers := jsapi.Client{Transport: v.scratch, Stream: parent.Name()}
	if current != nil {
		if _, err := consumers.Create(ctx, current.Name(), forScratch(current.Config)); err != nil {
			return unjudged(in.Config, err)
		}
	}

	send := consumers.Update
	if in.Action == "create" {
		send = consumers.Create
	}
	info, err := send(ctx, (&jsapi.Info{Config: in.Config}).Name(), forScratch(in.Config))
	return verdictOf(in.Config, info, err)
}
