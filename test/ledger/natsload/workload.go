package natsload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

// Config configures a NATS workload. It creates the streams <Name>-0, <Name>-1, … and the bucket <Name>-counters.
type Config struct {
	run.Config
	// URL is one or more NATS URLs, comma separated.
	URL string
	// Access is an optional directory with any of user.creds, tls.crt with tls.key, and ca.crt, without which the system
	// roots are used.
	Access string
	// Streams and Counters are the numbers to create, and Replicas is their replication factor. Each counter has two
	// writers.
	Streams, Replicas, Counters int
	// Duplicates is how long the server remembers a message ID, by default five minutes. A longer outage fails the run.
	Duplicates time.Duration
	// AllKinds adds and verifies a work queue, an Interest stream, a mirror, a bucket with history and a parked
	// consumer. See "Other kinds of data" in the package documentation.
	AllKinds bool
	// Habits adds streams, buckets and clients whose names begin with <Name>_.
	Habits Habits
}

func (c Config) duplicates() time.Duration { return cmp.Or(c.Duplicates, 5*time.Minute) }

func (c Config) check() error {
	switch {
	case c.URL == "":
		return errors.New("no NATS URL: set --url or NATS_URL")
	case c.Streams < 1, c.Counters < 0, c.Replicas < 1:
		return errors.New("at least one stream and one replica are needed")
	case c.Habits.Enabled && c.Habits.Rest < time.Second:
		return errors.New("--rest must be at least one second")
	}
	return c.Check()
}

type load struct {
	runner  *run.Runner
	config  Config
	options []nats.Option

	streams []*streamLoad
	writers []*writer
	kinds   *kinds  // nil without Config.AllKinds
	habits  *habits // nil unless they are enabled
	connect []*nats.Conn
}

// New validates config and returns a runner. It does not connect.
func New(config Config, log *slog.Logger) (*run.Runner, error) {
	l, err := newLoad(config, log)
	if err != nil {
		return nil, err
	}
	return l.runner, nil
}

func newLoad(config Config, log *slog.Logger) (*load, error) {
	if err := config.check(); err != nil {
		return nil, err
	}
	options, err := config.options()
	if err != nil {
		return nil, err
	}

	terms := run.Terms{
		Unit: "messages", Counts: []string{increments}, Harmless: []string{redelivered},
		Kinds: []ledger.Kind{
			ledger.Lost, ledger.Doubled, ledger.Repeated, ledger.OutOfOrder, ledger.Unseen, ledger.Foreign, ledger.Misreported,
		},
	}

	if config.AllKinds {
		terms.Counts = append(terms.Counts, ledger.OtherKinds...)
		terms.Kinds = append(terms.Kinds, ledger.Stale, ledger.Returned)
	}
	if config.Habits.Enabled {
		terms.Counts = append(terms.Counts, ledger.Edits)
	}
	l := &load{runner: run.New(config.Config, terms, log), config: config, options: options}
	l.runner.SetWorkload(l)

	for i := range config.Streams {
		l.addStream(strconv.Itoa(i), &reader{name: durable})
	}
	if config.AllKinds {
		l.kinds = newKinds(l)
	}

	for i := range config.Counters {
		for _, who := range []string{"a", "b"} {
			counter := fmt.Sprintf("counter-%d", i)
			l.writers = append(l.writers, &writer{
				Tracker: l.runner.UnlistedTracker(counter + " by writer " + who), load: l, counter: counter, name: who,
			})
		}
	}

	if config.Habits.Enabled {
		l.habits = newHabits(l)
	}
	return l, nil
}

// Writers returns one publisher per stream, two writers per counter, and the writer of the keys.
func (l *load) Writers() []func(context.Context, <-chan struct{}) {
	var all []func(context.Context, <-chan struct{})
	for _, streamLoad := range l.streams {
		all = append(all, streamLoad.publish)
	}
	for _, writer := range l.writers {
		all = append(all, writer.count)
	}
	if l.kinds != nil {
		all = append(all, l.kinds.keys.write)
	}
	return all
}

// Watchers returns the readers of the streams, and the clients of the habits.
func (l *load) Watchers() []func(context.Context) {
	var all []func(context.Context)
	for _, streamLoad := range l.streams {
		for _, r := range streamLoad.readers {
			all = append(all, r.consume)
		}
	}
	if l.habits != nil {
		all = append(all, l.habits.tasks()...)
	}
	return all
}

// Close ends all connections.
func (l *load) Close() {
	for _, c := range l.connect {
		c.Close()
	}
}

// dial starts connecting in the background. Each stream and the bucket get their own connection, which spreads clients
// over the servers.
func (l *load) dial() (jetstream.JetStream, error) {
	c, err := nats.Connect(l.config.URL, l.options...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", l.config.URL, err)
	}
	l.connect = append(l.connect, c)
	js, err := jetstream.New(c)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", l.config.URL, err)
	}
	return js, nil
}

// SetUp creates the streams, consumers and bucket.
func (l *load) SetUp(ctx context.Context) error {
	for _, streamLoad := range l.streams {
		js, err := l.dial()
		if err != nil {
			return err
		}
		streamLoad.js = js
		if err := l.until(ctx, js, "stream "+streamLoad.name, streamLoad.setUp); err != nil {
			return err
		}
	}

	if l.kinds != nil {
		if err := l.kinds.setUp(ctx, l); err != nil {
			return err
		}
	}
	if l.habits != nil {
		if err := l.habits.setUp(ctx); err != nil {
			return err
		}
	}
	if len(l.writers) == 0 {
		return nil
	}
	js, err := l.dial()
	if err != nil {
		return err
	}
	return l.until(ctx, js, "bucket "+l.bucket(), func(ctx context.Context) error { return l.setUpBucket(ctx, js) })
}

// until retries a setup step, and reports the connection error while disconnected.
func (l *load) until(ctx context.Context, js jetstream.JetStream, what string, step func(context.Context) error) error {
	return l.runner.Until(ctx, what, func(ctx context.Context) error {
		err := step(ctx)
		if c := js.Conn(); err != nil && !c.IsConnected() {
			return fmt.Errorf("no connection to %s: %w", l.config.URL, cmp.Or(c.LastError(), err))
		}
		return err
	})
}

func (l *load) bucket() string { return l.config.Name + "-counters" }
