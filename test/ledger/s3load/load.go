package s3load

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

type load struct {
	runner  *run.Runner
	config  Config
	access  access
	client  *s3.Client // for writes
	retryer aws.RetryerV2
	confirm time.Duration // see confirmAfter
	page    int32         // see page

	writers []*writer
	readers []*reader
	members []*members
	habits  *habits // nil without Config.Habits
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
	access, err := config.access()
	if err != nil {
		return nil, err
	}

	terms := run.Terms{
		Unit: "writes", Counts: []string{created, overwritten, deleted, inParts, readBack},
		Harmless: []string{happened, didNot, readThrough, ledger.AbortedOverwrites, ledger.LostToOverwrites},
		Kinds: []ledger.Kind{
			ledger.Lost, ledger.Stale, ledger.Corrupted, ledger.Returned, ledger.StillListed, ledger.Unreadable, ledger.Unlisted,
			ledger.Doubled, ledger.Foreign,
		},
	}

	if config.SDKDefaults {
		terms.Counts = append(terms.Counts, ledger.DownloadsRepeated)
	}
	if config.Habits {
		terms.Counts = append(terms.Counts, habitCounts...)
	}
	l := &load{
		runner: run.New(config.Config, terms, log), config: config, access: access,
		client: config.client(access, config.urls()...), confirm: confirmAfter, page: page,
	}
	retryer, ok := l.client.Options().Retryer.(aws.RetryerV2)
	if !ok {
		return nil, fmt.Errorf("the S3 client's retryer is a %T", l.client.Options().Retryer)
	}
	l.retryer = retryer
	l.runner.SetWorkload(l)

	for i := range config.Writers {
		prefix := prefixOf(config.Name, i)
		l.writers = append(l.writers, &writer{
			Tracker: l.runner.Tracker(prefix, "writer "+prefix), load: l, prefix: prefix,
			random: rand.NewChaCha8(seed("writer", uint64(i))),
		})
	}

	for i, url := range config.readURLs() {
		behind, err := newMembers(l, url)
		if err != nil {
			return nil, err
		}
		l.members = append(l.members, behind)
		l.readers = append(l.readers, &reader{
			Tracker: l.runner.UnlistedTracker("reading through " + url), load: l, members: behind,
			random: rand.NewChaCha8(seed("reader", uint64(i))),
		})
	}

	if config.Habits {
		l.habits = &habits{
			Tracker: l.runner.UnlistedTracker("the habits"), load: l, random: rand.NewChaCha8(seed("habits", 0)),
		}
	}
	return l, nil
}

// SetUp waits until the bucket is reachable, checks that the key prefix is empty, and sets the habits' lifecycle rule.
func (l *load) SetUp(ctx context.Context) error {
	what := fmt.Sprintf("bucket %s at %s", l.config.Bucket, l.config.URL)
	return l.runner.Until(ctx, what, func(ctx context.Context) error {
		prefix := l.config.Name + "/"
		listed, err := l.client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{
			Bucket: &l.config.Bucket, Prefix: &prefix, MaxKeys: aws.Int32(1),
		}, noRetries) // Until retries and reports the error
		if err != nil {
			return err
		}
		if len(listed.Contents) > 0 {
			return &run.TakenError{What: fmt.Sprintf("bucket %s, under %s,", l.config.Bucket, prefix), Holds: "objects"}
		}
		if l.habits != nil {
			return l.habits.setLifecycle(ctx)
		}
		return nil
	})
}

// Writers returns the writers and also the readers and the habits, so that all stop together.
func (l *load) Writers() []func(context.Context, <-chan struct{}) {
	var all []func(context.Context, <-chan struct{})
	for _, w := range l.writers {
		all = append(all, w.write)
	}
	for _, r := range l.readers {
		all = append(all, r.read)
	}
	if l.habits != nil {
		all = append(all, l.habits.practise)
	}
	return all
}

// Checkpoint implements run.Workload.
func (l *load) Checkpoint() func() {
	acked := map[*object]uint64{}
	l.eachObject(func(o *object) { acked[o] = o.history.acked })
	return func() { l.eachObject(func(o *object) { o.history.acked = acked[o] }) }
}

// eachObject calls do with the object locked.
func (l *load) eachObject(do func(*object)) {
	for _, w := range l.writers {
		w.mu.Lock()
		for _, o := range w.objects {
			o.mu.Lock()
			do(o)
			o.mu.Unlock()
		}
		w.mu.Unlock()
	}
}

// Watchers returns nil.
func (l *load) Watchers() []func(context.Context) { return nil }

// Close does nothing: idle connections end by themselves.
func (l *load) Close() {}
