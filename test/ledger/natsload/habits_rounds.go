package natsload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	// The durable consumers of a stream. Only the worker has an application that reads.
	worker = "worker"
	idle   = "idle"
	pushed = "pushed"

	// leadTime is how long a stream is busy before a round. It exceeds the short age limits, so that messages also
	// expire at the busy rate during the edits.
	leadTime = 6 * time.Second
	// mostEdits is the longest round. A later edit can hide the effect of an earlier one, so the lengths vary.
	mostEdits = 12
)

// An editedStream is a stream or bucket that clients use while its settings change.
type editedStream struct {
	*run.Tracker
	profile
	load *load
	js   jetstream.JetStream
	// name is that of the stream on the server, and subject the prefix of its subjects.
	name, subject string
	// random and defects belong to editInRounds.
	random  generator
	defects defectGuard

	keys              atomic.Pointer[jetstream.KeyValue]
	isBusy, allowsTTL atomic.Bool
	works             sync.Once
}

func newEditedStream(l *load, p profile, random generator) *editedStream {
	name := l.habitPrefix() + p.name
	s := &editedStream{profile: p, load: l, name: name, subject: name, random: random}
	if p.bucket != nil {
		s.name = "KV_" + name
		s.subject = "$KV." + name
		s.bucket.Bucket = name
		s.bucket.Replicas = l.config.Replicas
	}

	s.config.Name = s.name
	s.config.Replicas = l.config.Replicas
	if p.config.Mirror == nil {
		s.config.Subjects = []string{s.subject + ".>"}
	}
	s.Tracker = l.runner.UnlistedTracker("stream " + s.name)
	return s
}

// create creates the stream as its profile describes it.
func (s *editedStream) create(ctx context.Context) error {
	if s.bucket != nil {
		bucket, err := s.js.CreateKeyValue(ctx, *s.bucket)
		if err != nil {
			return err
		}
		s.keys.Store(&bucket)
		s.allowsTTL.Store(s.bucket.LimitMarkerTTL > 0)
		return nil
	}

	stream, err := s.js.CreateStream(ctx, s.config)
	if err != nil {
		return err
	}
	s.allowsTTL.Store(s.config.AllowMsgTTL)
	if s.isUnread {
		return nil
	}
	_, err = stream.CreateConsumer(ctx, s.consumerConfig(worker))
	return err
}

// consumerConfig returns the first settings of a consumer. In a work queue, their filters must not overlap.
func (s *editedStream) consumerConfig(name string) jetstream.ConsumerConfig {
	config := jetstream.ConsumerConfig{Durable: name, AckWait: 3 * time.Second}
	if name == pushed {
		config.DeliverSubject = "deliver." + s.name + ".1"
	}
	if s.config.Retention == jetstream.WorkQueuePolicy {
		config.FilterSubject = s.subject + map[string]string{worker: ".a.*", idle: ".b.*", pushed: ".c.*"}[name]
	}
	return config
}

// editInRounds alternates between a few changes under heavy load and a rest.
func (s *editedStream) editInRounds(ctx context.Context) {
	rest := s.load.config.Habits.Rest
	if s.opening == nil {
		run.Pause(ctx, s.random.between(0, rest/2)) // so that the streams are not all busy at once
	}

	for round := 0; ctx.Err() == nil; round++ {
		s.isBusy.Store(true)
		run.Pause(ctx, leadTime)
		if round == 0 && s.opening != nil {
			s.opening(s, ctx)
		} else {
			s.editRound(ctx)
		}

		s.isBusy.Store(false)
		run.Pause(ctx, rest)
	}
}

func (s *editedStream) editRound(ctx context.Context) {
	// Some edits cannot be undone, so the stream also begins anew from time to time.
	isDue := s.random.oneIn(8)
	if isDue || s.isUnusable(ctx) {
		s.change(ctx, "recreate", s.recreate)
		run.Pause(ctx, leadTime)
	}
	if s.isScaled {
		s.updateStream(ctx, "replicas", func(c *jetstream.StreamConfig) {
			c.Replicas = other(s.random, c.Replicas, 1, s.load.config.Replicas)
		})
	}

	for range 1 + s.random.IntN(mostEdits) {
		s.editOnce(ctx, s.random.fork()) // a failure must not shift the later choices
		run.Pause(ctx, s.random.between(0, time.Second))
	}
}

func (s *editedStream) editOnce(ctx context.Context, random generator) {
	choices := chooser{generator: random, subject: s.subject, origin: s.load.habitPrefix() + "bytes"}
	edits := streamEdits
	if s.bucket != nil {
		edits = bucketEdits
	}

	if s.bucket != nil || random.IntN(5) < 3 {
		edit := pick(random, edits...)
		s.updateStream(ctx, edit.setting, func(c *jetstream.StreamConfig) { edit.apply(c, choices) })
		return
	}

	name := pick(random, worker, worker, idle, pushed)
	s.change(ctx, "consumer "+name, func(ctx context.Context) (string, error) {
		return s.changeConsumer(ctx, name, choices)
	})
}

// isUnusable reports whether the stream is sealed, or is missing because its creation has failed.
func (s *editedStream) isUnusable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	stream, err := s.js.Stream(ctx, s.name)
	if err != nil {
		return errors.Is(err, jetstream.ErrStreamNotFound)
	}
	return stream.CachedInfo().Config.Sealed
}

func (s *editedStream) recreate(ctx context.Context) (string, error) {
	if err := s.js.DeleteStream(ctx, s.name); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
		return "", err
	}
	s.defects = defectGuard{}
	return "as at first", s.create(ctx)
}

// keepForAWeek raises an age limit that is being reached. Each server has expired messages on its own timer.
func (s *editedStream) keepForAWeek(ctx context.Context) {
	s.updateStream(ctx, "maxAge", func(c *jetstream.StreamConfig) { c.MaxAge = week })
}

// discardNew changes the discard policy of a full stream. Each server stops deleting old messages at its own moment.
func (s *editedStream) discardNew(ctx context.Context) {
	s.updateStream(ctx, "discard", func(c *jetstream.StreamConfig) { c.Discard = jetstream.DiscardNew })
}

// addIdleConsumer gives an Interest stream its first consumer. Each server decides from when on it keeps messages.
func (s *editedStream) addIdleConsumer(ctx context.Context) {
	s.change(ctx, "consumer "+idle, func(ctx context.Context) (string, error) {
		_, err := s.js.CreateConsumer(ctx, s.name, s.consumerConfig(idle))
		return "created", err
	})
}

// change makes one change during a surge of messages, and logs it. do describes what it has changed, or returns "" if
// there was nothing to change.
func (s *editedStream) change(ctx context.Context, what string, do func(context.Context) (string, error)) {
	var surge sync.WaitGroup
	defer surge.Wait()
	random := s.random.fork()
	surge.Go(func() { s.surge(ctx, random) })
	run.Pause(ctx, afterFailure)

	attempt, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	how, err := do(attempt)

	switch {
	case err != nil:
		s.load.runner.Log.Info("edit failed", "stream", s.name, "what", what, "how", how, "error", err)
	case how != "":
		s.load.runner.Log.Info("edit", "stream", s.name, "what", what, "how", how)
		s.Counted(ledger.Edits)
	}
}

func (s *editedStream) updateStream(ctx context.Context, setting string, edit func(*jetstream.StreamConfig)) {
	s.change(ctx, setting, func(ctx context.Context) (string, error) {
		stream, err := s.js.Stream(ctx, s.name)
		if err != nil {
			return "", err
		}
		config := stream.CachedInfo().Config
		before := fieldsOf(config)
		s.defects.record(s.profile, config)
		edit(&config)
		if !s.defects.allows(s.profile, config, s.js.Conn().ConnectedServerVersion()) {
			return "", nil
		}
		if setting == placement && config.Placement != nil && stream.CachedInfo().Cluster != nil {
			config.Placement.Cluster = stream.CachedInfo().Cluster.Name
		}

		stream, err = s.js.UpdateStream(ctx, config)
		if err != nil {
			return describe(before, fieldsOf(config)), err
		}
		s.allowsTTL.Store(config.AllowMsgTTL)
		return describe(before, fieldsOf(stream.CachedInfo().Config)), nil
	})
}

// changeConsumer creates the consumer if it is missing. Otherwise it edits, pauses, resumes or deletes it.
func (s *editedStream) changeConsumer(ctx context.Context, name string, choices chooser) (string, error) {
	info, err := s.consumerInfo(ctx, name)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return "created", s.putConsumer(ctx, s.consumerConfig(name))
	}
	if err != nil {
		return "", err
	}

	switch {
	case info.Paused:
		_, err = s.js.ResumeConsumer(ctx, s.name, name)
		return "resumed", err
	case choices.oneIn(10):
		_, err = s.js.PauseConsumer(ctx, s.name, name, time.Now().Add(pick(choices.generator, 5*time.Second, week)))
		return "paused", err
	case choices.oneIn(6):
		return "deleted", s.js.DeleteConsumer(ctx, s.name, name)
	}

	config := info.Config
	before := fieldsOf(config)
	edits := slices.Concat(consumerEdits, pullEdits)
	if name == pushed {
		edits = slices.Concat(consumerEdits, pushEdits)
	}
	if s.isScaled {
		edits = append(edits, consumerReplicas)
	}
	pick(choices.generator, edits...).apply(&config, choices)
	canOverlap := s.config.Retention == jetstream.WorkQueuePolicy && !isPatched(s.js.Conn().ConnectedServerVersion())
	if canOverlap && !filtersWithin(config, s.consumerConfig(name).FilterSubject) {
		return "", nil
	}
	return describe(before, fieldsOf(config)), s.putConsumer(ctx, config)
}

func (s *editedStream) consumerInfo(ctx context.Context, name string) (*jetstream.ConsumerInfo, error) {
	if name == pushed {
		consumer, err := s.js.PushConsumer(ctx, s.name, name)
		if err != nil {
			return nil, err
		}
		return consumer.CachedInfo(), nil
	}

	consumer, err := s.js.Consumer(ctx, s.name, name)
	if err != nil {
		return nil, err
	}
	return consumer.CachedInfo(), nil
}

func (s *editedStream) putConsumer(ctx context.Context, config jetstream.ConsumerConfig) (err error) {
	if config.DeliverSubject != "" {
		_, err = s.js.CreateOrUpdatePushConsumer(ctx, s.name, config)
	} else {
		_, err = s.js.CreateOrUpdateConsumer(ctx, s.name, config)
	}
	return err
}

// fieldsOf returns the settings of a stream or consumer by their names in the API.
func fieldsOf(config any) map[string]string {
	var raw map[string]json.RawMessage
	text, _ := json.Marshal(config) // both types can be encoded
	_ = json.Unmarshal(text, &raw)

	fields := map[string]string{}
	for name, value := range raw {
		fields[name] = strings.ReplaceAll(string(value), `"`, "")
	}
	return fields
}

// describe lists the settings that differ, with both values.
func describe(before, after map[string]string) string {
	all := maps.Clone(before)
	maps.Copy(all, after)

	var changes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if before[name] != after[name] {
			changes = append(changes, fmt.Sprintf("%s: %s -> %s", name, before[name], after[name]))
		}
	}
	return strings.Join(changes, ", ")
}
