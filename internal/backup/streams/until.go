package streams

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"time"

	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A stream as of a time is put together from the last copy before that time, and the messages that the next copies have
// up to it. The next copy alone would lack what was overwritten or deleted after the time, which is usually the reason
// for the restore. A server does not record when it removed a message, so a removal counts only if the stream's own
// rules explain it. See replay.

// A messageVisitor receives the messages of a stream in the order of their sequences.
type messageVisitor = func(*backup.Message) error

// A timeline has consecutive copies of one stream.
type timeline struct {
	repo  *repository.Repository
	items []repository.Item
	until time.Time
	// first is the description of the first copy.
	first description
}

// Load reads the record of the copy. Call it before any other method. With task.Target.Until, it also reads the
// messages, and gives r.Item the totals as of that time.
func (r *Restore) Load(ctx context.Context, name task.Item) (err error) {
	r.Item, err = r.Repository.Record(ctx, name)
	if err != nil || r.Target.Until.IsZero() {
		return err
	}

	t := &timeline{repo: r.Repository, until: r.Target.Until}
	for _, name.Run = range append([]string{r.Item.Run}, r.Target.Later...) {
		if err := t.add(ctx, name); err != nil {
			return err
		}
	}
	r.rewound, err = t.rewind(ctx)
	if err != nil {
		return err
	}

	r.Item = t.items[0]
	r.Item.Entries = int64(r.rewound.State.Msgs)
	r.Item.Bytes = int64(r.rewound.State.Bytes)
	r.Item.LastSequence = r.rewound.State.LastSeq
	for _, later := range t.items[1:] {
		if later.Lacks > r.Item.Lacks {
			r.Item.Lacks = later.Lacks
			r.Item.Problem = later.Problem
		}
	}
	return nil
}

// fetch returns the archive to restore.
func (r *Restore) fetch(ctx context.Context) (*archive, error) {
	if r.rewound != nil {
		return new(*r.rewound), nil
	}
	return fetch(ctx, r.Repository, r.Item)
}

// add appends a copy. If the stream was created again, the one that existed at the time counts.
func (t *timeline) add(ctx context.Context, name task.Item) error {
	item, err := t.repo.Record(ctx, name)
	if err != nil {
		return err
	}
	if isLegacy(item) {
		return failure.New(task.NothingSelected, "its copy in run %s is from a server before 2.15, and can be restored "+
			"only as a whole. Use --run", item.Run)
	}
	d, err := fetchDescription(ctx, t.repo, item)
	if err != nil {
		return err
	}

	began := item.Created
	if began.IsZero() {
		began = d.State.FirstTime
	}
	switch {
	case len(t.items) == 0:
	case t.isContinuedBy(item, d):
		t.items = append(t.items, item)
		return nil
	case began.IsZero() || began.After(t.until):
		return nil
	}
	t.items = []repository.Item{item}
	t.first = d
	return nil
}

// isContinuedBy reports whether a later copy is of the same stream, and has not used its sequences again.
func (t *timeline) isContinuedBy(item repository.Item, d description) bool {
	previous := t.items[len(t.items)-1]
	isRecreated := !previous.Created.IsZero() && !item.Created.IsZero() && !previous.Created.Equal(item.Created)
	overlaps := d.State.Msgs > 0 && d.State.FirstSeq <= t.first.State.LastSeq
	hasReused := overlaps && d.State.FirstTime.After(t.first.State.LastTime)
	return !isRecreated && !hasReused && item.LastSequence >= previous.LastSequence
}

// messages visits the messages of the first count copies that follow a sequence, and were stored until the time.
func (t *timeline) messages(ctx context.Context, count int, after uint64, visit messageVisitor) error {
	ofLast := func(ctx context.Context, after uint64, visit messageVisitor) error {
		return chain{repo: t.repo, item: t.items[count-1], after: after}.each(ctx, func(entry backup.Item) error {
			if m, isMessage := entry.(*backup.Message); isMessage && m.Seq > after && !time.Unix(0, m.Ts).After(t.until) {
				return visit(m)
			}
			return nil
		})
	}
	if count == 1 {
		return ofLast(ctx, after, visit)
	}

	// The previous copy has all that the last has up to Through. After that, both can have messages.
	through := max(after, t.items[count-2].Through)
	later := &follower{read: func(ctx context.Context, visit messageVisitor) error { return ofLast(ctx, through, visit) }}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err := t.messages(ctx, count-1, after, func(m *backup.Message) error {
		if m.Seq > through {
			if err := later.visitBefore(ctx, m.Seq, visit); err != nil {
				return err
			}
		}
		return visit(m)
	})
	if err != nil {
		return err
	}
	return later.visitBefore(ctx, math.MaxUint64, visit)
}

// A follower lets a caller take the messages of a reader one by one. The reader ends with the caller's context.
type follower struct {
	read func(context.Context, messageVisitor) error
	// The reader sends a message to next, and waits for taken. It sets err before it closes next.
	next  chan *backup.Message
	taken chan struct{}
	err   error
	head  *backup.Message
}

// visitBefore visits the messages before a sequence, and skips the one with that sequence.
func (f *follower) visitBefore(ctx context.Context, sequence uint64, visit messageVisitor) error {
	if f.next == nil {
		f.start(ctx)
		f.head = <-f.next
	}
	for f.head != nil {
		if f.head.Seq > sequence {
			return nil
		}
		if f.head.Seq < sequence {
			if err := visit(f.head); err != nil {
				return err
			}
		}
		f.taken <- struct{}{}
		f.head = <-f.next
	}
	return f.err
}

func (f *follower) start(ctx context.Context) {
	f.next = make(chan *backup.Message, 1)
	f.taken = make(chan struct{}, 1)
	go func() {
		defer close(f.next)
		f.err = f.read(ctx, func(m *backup.Message) error {
			f.next <- m
			select {
			case <-f.taken:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
}

// rewind returns the stream as of the time. Its configuration and consumers are those of the first copy.
func (t *timeline) rewind(ctx context.Context) (*archive, error) {
	all := func(ctx context.Context, after uint64, visit messageVisitor) error {
		return t.messages(ctx, len(t.items), after, visit)
	}
	p := newReplay(t.first.Config)
	if err := p.run(ctx, all, t.items[0].Through); err != nil {
		return nil, err
	}

	state := p.state
	if t.first.State.LastTime.After(t.until) {
		if err := t.checkLateCopy(state.Msgs); err != nil {
			return nil, err
		}
	} else {
		state.LastSeq = max(state.LastSeq, t.first.State.LastSeq)
	}
	if state.Msgs == 0 && state.LastSeq > 0 {
		state.FirstSeq = state.LastSeq + 1
	}
	state.Consumers = t.first.State.Consumers

	a := &archive{description: description{Config: t.first.Config, State: state}}
	a.entries = func(ctx context.Context, visit visitor) error {
		if err := t.visitHead(ctx, a.description, visit); err != nil {
			return err
		}
		return all(ctx, 0, func(m *backup.Message) error {
			if !p.keeps(m.Seq) {
				return nil
			}
			return visit(m)
		})
	}
	return a, nil
}

// checkLateCopy fails unless a first copy that was taken after the time shows what the stream had then.
func (t *timeline) checkLateCopy(messages uint64) error {
	item := t.items[0]
	state := t.first.State
	if messages == 0 {
		return failure.New(task.NothingSelected, "no copy has a message from before %s. The oldest message in run %s is "+
			"from %s", t.until.UTC().Format(time.RFC3339), item.Run, state.FirstTime.UTC().Format(time.RFC3339))
	}
	if (replacesMessages(t.first.Config) || drains(t.first.Config)) && state.Msgs < state.LastSeq {
		return failure.New(task.NothingSelected, "it has no copy from before %s, and had replaced or removed messages "+
			"when run %s was taken. Choose a later time, or use --run", t.until.UTC().Format(time.RFC3339), item.Run)
	}
	return nil
}

// visitHead visits the state, and the consumers with their positions limited to it.
func (t *timeline) visitHead(ctx context.Context, d description, visit visitor) error {
	own := t.items[0].Archive()
	consumers, err := (&archive{download: downloader(t.repo, t.items[0], own)}).consumerEntries(ctx)
	if err != nil {
		return err
	}

	d.State.Consumers = len(consumers)
	if err := visit(&backup.State{Ts: t.until.UnixNano(), State: d.State}); err != nil {
		return err
	}
	for _, consumer := range consumers {
		if err := limitPosition(consumer, d.State.LastSeq); err != nil {
			return err
		}
		if err := visit(consumer); err != nil {
			return err
		}
	}
	return nil
}

// limitPosition keeps a consumer from skipping the messages that get the sequences after last.
func limitPosition(entry *backup.Consumer, last uint64) (err error) {
	var consumer archivedConsumer
	if err := json.Unmarshal(entry.Data, &consumer); err != nil {
		return err
	}

	state := consumer.State
	state.Delivered.Stream = min(state.Delivered.Stream, last)
	state.AckFloor.Stream = min(state.AckFloor.Stream, last)
	deleteAfter(state.Pending, last)
	deleteAfter(state.Redelivered, last)
	entry.Data, err = editJSON(entry.Data, func(archived object) { archived["state"] = state })
	return err
}

func deleteAfter[V any](bySequence map[uint64]V, last uint64) {
	maps.DeleteFunc(bySequence, func(sequence uint64, _ V) bool { return sequence > last })
}
