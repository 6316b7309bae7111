package natsload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

// Habits configures the clients that behave like real applications. See "Habits" in the package documentation.
type Habits struct {
	Enabled bool
	// Seed fixes the edits of each stream.
	Seed uint64
	// Rest is how long a stream is left alone after a round of edits.
	Rest time.Duration
	// Fragile adds streams that a fault can destroy, because they are in memory or at times have one replica.
	Fragile bool
	// MQTT is one or more MQTT URLs, comma separated. Without it there are no MQTT sessions.
	MQTT string
}

const (
	// requestTimeout limits each request of a habit. Its error is only logged, because most are legal answers.
	requestTimeout = 5 * time.Second
	// week is an age limit that no run reaches.
	week = 168 * time.Hour
	// used is the counter with which a habit shows Runner.Ready that it works.
	used = "used"
)

// A profile is how an application has set up one stream.
type profile struct {
	name   string
	config jetstream.StreamConfig
	// bucket, if set, replaces config.
	bucket *jetstream.KeyValueConfig
	// opening, if set, is the only change of the first round.
	opening func(*editedStream, context.Context)
	// isUnread is true if the stream begins without a consumer.
	isUnread bool
	// isPurged is true if the application also purges, deletes and rolls up messages.
	isPurged bool
	// keepsForever is true if some of its messages never expire.
	keepsForever bool
	// isMirrored is true if another stream mirrors it.
	isMirrored bool
	// isScaled is true if each round also changes the stream from one replica to all, or back.
	isScaled bool
}

// profiles returns the streams of the habits. A mirror or source follows the streams that it reads.
func profiles(prefix string, isFragile bool) []profile {
	type config = jetstream.StreamConfig
	all := []profile{
		{name: "age", config: config{MaxAge: 3 * time.Second}, opening: (*editedStream).keepForAWeek},
		{name: "count", config: config{MaxMsgs: 100}, opening: (*editedStream).discardNew},
		{name: "bytes", config: config{MaxBytes: 16 << 10, Compression: jetstream.S2Compression}},
		{name: "full", config: config{MaxMsgs: 100, MaxAge: 5 * time.Second, Discard: jetstream.DiscardNew}},
		{name: "latest", config: config{MaxMsgsPerSubject: 3}},
		{name: "interest", config: config{Retention: jetstream.InterestPolicy}},
		{
			name: "unread", config: config{Retention: jetstream.InterestPolicy}, isUnread: true,
			opening: (*editedStream).addIdleConsumer,
		},
		{name: "queue", config: config{Retention: jetstream.WorkQueuePolicy}},
		{
			name: "ttl", config: config{AllowMsgTTL: true, AllowRollup: true, SubjectDeleteMarkerTTL: 2 * time.Second},
			keepsForever: true,
		},
		{name: "purged", config: config{AllowRollup: true}, isPurged: true},
		{name: "archive", isMirrored: true},
		{name: "mirror", config: config{
			Mirror: &jetstream.StreamSource{Name: prefix + "archive", FilterSubject: prefix + "archive.a.*"}, MaxMsgs: 500,
		}},
		{name: "sourced", config: config{
			Sources: []*jetstream.StreamSource{{Name: prefix + "age"}, {Name: prefix + "latest"}}, MaxAge: 5 * time.Second,
		}},
		{name: "history", bucket: &jetstream.KeyValueConfig{History: 5}},
		{name: "sessions", bucket: &jetstream.KeyValueConfig{TTL: 5 * time.Second, LimitMarkerTTL: 2 * time.Second}},
	}

	if !isFragile {
		return all
	}

	return append(all,
		profile{name: "memory", config: config{Storage: jetstream.MemoryStorage, MaxAge: 5 * time.Second}},
		profile{name: "single", config: config{MaxMsgs: 1000}, isScaled: true})
}

// habits has the clients of all habits.
type habits struct {
	load    *load
	streams []*editedStream
	// visitor creates the streams and consumers that come and go.
	visitor *run.Tracker
	js      jetstream.JetStream
	devices []*device
}

func newHabits(l *load) *habits {
	h := &habits{load: l, visitor: l.runner.UnlistedTracker("a short-lived stream")}
	for i, p := range profiles(l.habitPrefix(), l.config.Habits.Fragile) {
		h.streams = append(h.streams, newEditedStream(l, p, newRandom(l.config.Habits.Seed, uint64(i))))
	}
	if l.config.Habits.MQTT != "" {
		h.devices = newDevices(l)
	}
	return h
}

// habitPrefix begins the names of the habits' streams. It differs from that of the verified streams.
func (l *load) habitPrefix() string { return l.config.Name + "_" }

func (h *habits) setUp(ctx context.Context) (err error) {
	for _, d := range h.devices {
		if err := h.load.runner.Until(ctx, "MQTT client "+d.id, d.setUp); err != nil {
			return err
		}
	}

	for _, stream := range h.streams {
		stream.js, err = h.load.dial()
		if err != nil {
			return err
		}
		if err := h.load.until(ctx, stream.js, "stream "+stream.name, stream.create); err != nil {
			return err
		}
	}
	h.js, err = h.load.dial()
	return err
}

// tasks returns the functions that run until their context ends.
func (h *habits) tasks() []func(context.Context) {
	all := []func(context.Context){h.visit}
	for _, stream := range h.streams {
		all = append(all, stream.tasks()...)
	}
	for _, d := range h.devices {
		all = append(all, d.run)
	}
	return all
}

// visit creates one stream after another, uses each for some seconds, and deletes it.
func (h *habits) visit(ctx context.Context) {
	random := newRandom(h.load.config.Habits.Seed, 100)
	for n := 0; ctx.Err() == nil; n++ {
		name := fmt.Sprint(h.load.habitPrefix(), "visit", n)
		retention := pick(random, jetstream.LimitsPolicy, jetstream.InterestPolicy)
		stay := random.between(5*time.Second, 25*time.Second)

		if h.load.attempt(ctx, "use "+name, func(ctx context.Context) error { return h.use(ctx, name, retention) }) {
			h.visitor.Counted(used)
		}
		run.Pause(ctx, stay)
		h.load.attempt(ctx, "delete "+name, func(ctx context.Context) error { return h.js.DeleteStream(ctx, name) })
	}
}

// use creates a stream with a durable and an ephemeral consumer, and publishes to it.
func (h *habits) use(ctx context.Context, name string, retention jetstream.RetentionPolicy) error {
	stream, err := h.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: name, Retention: retention, Replicas: h.load.config.Replicas,
	})
	if err != nil {
		return err
	}

	for _, config := range []jetstream.ConsumerConfig{{Durable: worker}, {InactiveThreshold: time.Minute}} {
		if _, err := stream.CreateConsumer(ctx, config); err != nil {
			return err
		}
	}
	for range 10 {
		if _, err := h.js.Publish(ctx, name, []byte(name)); err != nil {
			return err
		}
	}
	return nil
}

// attempt makes a request of a habit, and reports whether it succeeded.
func (l *load) attempt(ctx context.Context, what string, request func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	err := request(ctx)
	if err != nil {
		l.runner.Log.Debug("a habit failed", "to", what, "error", err)
	}
	return err == nil
}

// A generator is a repeatable series of random numbers, for one goroutine.
type generator struct{ *rand.Rand }

func newRandom(seed, series uint64) generator {
	return generator{rand.New(rand.NewPCG(seed, series))} //nolint:gosec // a run must be repeatable
}

// fork returns a generator for another goroutine.
func (g generator) fork() generator { return newRandom(g.Uint64(), 0) }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g generator) between(from, to time.Duration) time.Duration {
	return from + time.Duration(g.Int64N(int64(to-from)))
}

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }
