package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/nats-io/jsm.go/backup"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/gsl"
)

// acknowledged describes the messages of a copy that its own consumers are done with. A busy work queue or Interest
// stream removes a message shortly after its acknowledgement, so a copy can have some that the target drops on arrival.
//
// The target's consumers are no evidence, because they also move past messages that expire or are purged.
//
// A message that has used up a consumer's max_deliver stays in the stream as a dead letter, but only because of its
// delivery count. A cluster's snapshot has no such counts, so whatever could be a dead letter is taken for one.
type acknowledged struct {
	byFilter *gsl.GenericSublist[*archivedConsumer]
	byName   map[string]*archivedConsumer
	count    int64
}

type archivedConsumer struct {
	Config server.ConsumerConfig `json:"config"`
	State  server.ConsumerState  `json:"state"`
}

func (c *archivedConsumer) retains(sequence uint64) bool {
	_, isCounted := c.State.Redelivered[sequence]
	return isCounted || sequence > c.State.Delivered.Stream || c.State.Pending[sequence] != nil
}

// read counts those of an archive, whose consumers precede its messages.
func (a *acknowledged) read(ctx context.Context, from *archive) error {
	*a = acknowledged{byFilter: gsl.NewSublist[*archivedConsumer](), byName: map[string]*archivedConsumer{}}
	return from.each(ctx, func(entry backup.Item) error {
		switch entry := entry.(type) {
		case *backup.Consumer:
			return a.addConsumer(entry)
		case *backup.Message:
			a.addMessage(entry)
		}
		return nil
	})
}

func (a *acknowledged) addConsumer(entry *backup.Consumer) error {
	consumer := &archivedConsumer{}
	if err := json.Unmarshal(entry.Data, consumer); err != nil {
		return err
	}
	if consumer.State.Redelivered == nil {
		consumer.State.Redelivered = map[uint64]uint64{}
	}
	a.byName[entry.Name] = consumer

	filters := consumer.Config.FilterSubjects
	if len(filters) == 0 {
		filters = []string{cmp.Or(consumer.Config.FilterSubject, ">")}
	}
	for _, filter := range filters {
		if err := a.byFilter.Insert(filter, consumer); err != nil {
			return err
		}
	}
	return nil
}

func (a *acknowledged) addMessage(m *backup.Message) {
	if !a.includes(m) {
		return
	}

	var limited *archivedConsumer
	a.byFilter.Match(m.Subject, func(consumer *archivedConsumer) {
		if consumer.Config.MaxDeliver > 0 && consumer.Config.AckPolicy != server.AckNone {
			limited = consumer
		}
	})
	if limited == nil {
		a.count++
		return
	}
	limited.State.Redelivered[m.Seq] = uint64(limited.Config.MaxDeliver)
}

// includes reports whether a message has consumers, and all of them have acknowledged it. The zero value includes none.
func (a *acknowledged) includes(m *backup.Message) bool {
	if a.byFilter == nil || !a.byFilter.HasInterest(m.Subject) {
		return false
	}

	isRetained := false
	a.byFilter.Match(m.Subject, func(consumer *archivedConsumer) { isRetained = isRetained || consumer.retains(m.Seq) })
	return !isRetained
}

// addDeadLetters writes their delivery counts into a consumer's entry. The zero value has none.
func (a *acknowledged) addDeadLetters(entry *backup.Consumer) (err error) {
	consumer := a.byName[entry.Name]
	if consumer == nil || len(consumer.State.Redelivered) == 0 {
		return nil
	}
	entry.Data, err = editJSON(entry.Data, func(archived object) { archived["state"] = consumer.State })
	return err
}

// findDeadLetters reads the whole archive if it can have any, so call it before the target is deleted.
func (a *archive) findDeadLetters(ctx context.Context, consumers []savedConsumer) error {
	limitsDeliveries := func(c savedConsumer) bool { return c.config().number("max_deliver") > 0 }
	if a.legacy || !drains(a.Config) || !slices.ContainsFunc(consumers, limitsDeliveries) {
		return nil
	}
	return a.done.read(ctx, a)
}

// readAcknowledged downloads the copy again.
func (r *Restore) readAcknowledged(ctx context.Context) (done acknowledged, err error) {
	space, err := r.Repository.Reserve(ctx, legacyScratch(r.Item))
	if err != nil {
		return done, err
	}
	defer space.Release()

	a, err := r.open(ctx)
	if err != nil {
		return done, err
	}
	defer a.close()

	err = done.read(ctx, a)
	return done, err
}
