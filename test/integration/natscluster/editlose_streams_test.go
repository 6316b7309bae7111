//go:build integration

package natscluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// This file has the streams of TestEditAndLose, and their clients' record of which messages must exist.

type streamConfig = jetstream.StreamConfig

const (
	// smallBlocks is a size limit with which the server chooses blocks of 32 kB, or about 70 messages.
	smallBlocks = 120_000
	payloadSize = 400
	// storedSize is at least the size of a message with its subject and headers.
	storedSize = payloadSize + 150
	// backlogSize messages are published at first, and surgeSize during the edit.
	backlogSize = 240
	surgeSize   = 30
	// applyDelay is how long after its reply an edit may reach the last server.
	applyDelay = 5 * time.Second
)

// A streamKind is a stream before its edit. Half of its backlog has subjects of its own, and the rest shares ten.
type streamKind struct {
	name     string
	config   streamConfig
	isMirror bool
	// hasOneBlock is true if it keeps the default size of a block.
	hasOneBlock bool
	// edits names those that apply, in addition to commonEdits.
	edits []string
}

var commonEdits = []string{"long age", "high count", "low count", "transform"}

var streamKinds = []streamKind{
	{name: "log", edits: []string{"history 5", "TTLs"}},
	{name: "aged", config: streamConfig{MaxAge: 90 * time.Second}, edits: []string{"long age"}},
	{name: "counted", config: streamConfig{MaxMsgs: backlogSize}, edits: []string{"high count"}},
	{name: "sized", config: streamConfig{MaxBytes: smallBlocks}, edits: []string{"no size"}},
	{name: "bucket", config: bucketConfig(1), edits: []string{"history 5", "history 64", "TTLs"}},
	{name: "tiny", config: bucketConfig(1), hasOneBlock: true, edits: []string{"history 5"}},
	{name: "history", config: bucketConfig(5), edits: []string{"history 1", "history 64"}},
	{name: "ttl", config: streamConfig{AllowMsgTTL: true}, edits: []string{"history 64"}},
	{name: "queue", config: streamConfig{Retention: jetstream.WorkQueuePolicy}, edits: []string{"consumer", "history 64"}},
	{name: "interest", config: streamConfig{Retention: jetstream.InterestPolicy}, edits: []string{"consumer", "limits"}},
	{name: "mirror", isMirror: true, edits: []string{"history 5"}},
}

// bucketConfig has the settings that a client library gives a key-value bucket.
func bucketConfig(history int64) streamConfig {
	return streamConfig{
		MaxMsgsPerSubject: history, Discard: jetstream.DiscardNew, AllowRollup: true, DenyDelete: true, AllowDirect: true,
	}
}

var streamEdits = map[string]func(*streamConfig){
	"long age":   func(c *streamConfig) { c.MaxAge = 168 * time.Hour },
	"high count": func(c *streamConfig) { c.MaxMsgs = 100_000 },
	"low count": func(c *streamConfig) {
		c.MaxMsgs = backlogSize - surgeSize
		c.Discard = jetstream.DiscardOld
	},
	"no size":    func(c *streamConfig) { c.MaxBytes = -1 },
	"history 1":  func(c *streamConfig) { c.MaxMsgsPerSubject = 1 },
	"history 5":  func(c *streamConfig) { c.MaxMsgsPerSubject = 5 },
	"history 64": func(c *streamConfig) { c.MaxMsgsPerSubject = 64 },
	"TTLs":       func(c *streamConfig) { c.AllowMsgTTL = true },
	"limits":     func(c *streamConfig) { c.Retention = jetstream.LimitsPolicy },
	"consumer":   func(*streamConfig) {},
	"transform": func(c *streamConfig) {
		c.SubjectTransform = &jetstream.SubjectTransformConfig{Source: c.Name + ".late.>", Destination: c.Name + ".later.>"}
	},
}

// A sentMessage is an attempt to publish. Its sequence is 0 if that was not acknowledged.
type sentMessage struct {
	sequence uint64
	subject  string
	at       time.Time
	// mayGo is true if it has a short TTL, a worker may acknowledge it, or it may have had no interest.
	mayGo bool
}

// A trial is one stream with one edit, and at most one dropped block.
type trial struct {
	js            jetstream.JetStream
	name, edit    string
	kind          streamKind
	before, after streamConfig
	// editIn and dropIn count from the start of the load. victim is "" if no block is dropped.
	editIn, dropIn time.Duration
	victim         string
	// isMissed postpones the edit until a server is down.
	isMissed bool
	// blockShare selects the block, from 0 for the first to 1 for the last.
	blockShare float64

	sent                []sentMessage
	editedAt, droppedAt time.Time
	block               string
}

func (s *trial) String() string {
	if s.block == "" {
		return fmt.Sprintf("%s (%s)", s.name, s.edit)
	}
	delay := s.droppedAt.Sub(s.editedAt).Round(time.Second)
	return fmt.Sprintf("%s (%s, %s dropped on %s after %s)", s.name, s.edit, s.block, s.victim, delay)
}

// create creates the stream with small blocks, which it keeps when it gets its real limits.
func (s *trial) create(ctx context.Context) error {
	s.before = s.kind.config
	s.before.Name = s.name
	s.before.Replicas = 3
	s.before.Duplicates = time.Second
	s.before.Subjects = []string{s.name + ".>"}
	if s.kind.isMirror {
		origin := streamConfig{Name: s.name + "-origin", Subjects: s.before.Subjects, Replicas: 3}
		if _, err := realnats.CreateStream(ctx, s.js, origin); err != nil {
			return err
		}
		s.before.Subjects = nil
		s.before.Mirror = &jetstream.StreamSource{Name: origin.Name}
	}
	s.after = s.before
	streamEdits[s.edit](&s.after)

	small := s.before
	if !s.kind.hasOneBlock {
		small.MaxBytes = smallBlocks
	}
	if _, err := realnats.CreateStream(ctx, s.js, small); err != nil {
		return err
	}
	if _, err := s.js.UpdateStream(ctx, s.before); err != nil || s.before.Retention == jetstream.LimitsPolicy {
		return err
	}

	if _, err := s.addConsumer(ctx, "kept"); err != nil {
		return err
	}
	worker, err := s.addConsumer(ctx, "done")
	if err != nil {
		return err
	}
	_, err = worker.Consume(func(m jetstream.Msg) { _ = m.Ack() }) // it ends with the connection
	return err
}

func (s *trial) addConsumer(ctx context.Context, name string) (jetstream.Consumer, error) {
	return s.js.CreateConsumer(ctx, s.name,
		jetstream.ConsumerConfig{Durable: name, FilterSubject: s.name + "." + name + ".>"})
}

func (s *trial) applyEdit(ctx context.Context) (err error) {
	if s.edit == "consumer" {
		_, err = s.addConsumer(ctx, "late")
	} else {
		_, err = s.js.UpdateStream(ctx, s.after)
	}
	return err
}

// nextMessage returns the next message to publish.
func (s *trial) nextMessage() (m sentMessage, options []jetstream.PublishOpt) {
	const sharedSubjects = 10
	i := len(s.sent)
	key := i / 2 % sharedSubjects
	class := []string{"kept", "done", "late"}[key%3]
	if i < backlogSize && i%2 == 0 {
		class = "kept"
		key = sharedSubjects + i
	}

	m = sentMessage{subject: fmt.Sprintf("%s.%s.%d", s.name, class, key), at: time.Now()}
	switch {
	case class == "done" && s.before.AllowMsgTTL:
		m.mayGo = true
		options = append(options, jetstream.WithMsgTTL(3*time.Second))
	case class == "done":
		m.mayGo = s.before.Retention != jetstream.LimitsPolicy
	case class == "late" && s.before.Retention == jetstream.InterestPolicy:
		isApplied := !s.isMissed && !s.editedAt.IsZero() && time.Since(s.editedAt) > applyDelay
		m.mayGo = !slices.Contains(s.kind.edits, s.edit) || !isApplied
	}
	return m, options
}

// publish sends messages at the interval, and records them.
func (s *trial) publish(ctx context.Context, count int, interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	replies := map[int]jetstream.PubAckFuture{}
	for range count {
		<-ticker.C
		m, options := s.nextMessage()
		if reply, err := s.js.PublishAsync(m.subject, make([]byte, payloadSize), options...); err == nil {
			replies[len(s.sent)] = reply
		}
		s.sent = append(s.sent, m)
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for i, reply := range replies {
		select {
		case ack := <-reply.Ok():
			s.sent[i].sequence = ack.Sequence
		case <-reply.Err(): //nolint:errcheck // the message stays unacknowledged
		case <-ctx.Done():
		}
	}
}

// survives reports whether the limits keep the first of the messages until the time.
func survives(messages []sentMessage, limits streamConfig, until time.Time) bool {
	var all, ofSubject int64
	for _, m := range messages {
		if m.at.After(until) {
			break
		}
		all++
		if m.subject == messages[0].subject {
			ofSubject++
		}
	}

	within := func(amount, limit int64) bool { return limit <= 0 || amount <= limit }
	return within(all, limits.MaxMsgs) && within(all*storedSize, limits.MaxBytes) &&
		within(ofSubject, limits.MaxMsgsPerSubject) && within(int64(until.Sub(messages[0].at)), int64(limits.MaxAge))
}

// required returns the messages that every replica must have now.
func (s *trial) required() (messages []sentMessage) {
	applied := s.editedAt
	if s.isMissed { // the server starts with its old settings, and the load ends when it is ready
		applied = s.sent[len(s.sent)-1].at
	}

	for i, m := range s.sent {
		isKept := survives(s.sent[i:], s.before, applied.Add(applyDelay)) && survives(s.sent[i:], s.after, time.Now())
		if m.sequence > 0 && !m.mayGo && isKept {
			messages = append(messages, m)
		}
	}
	return messages
}

// hasHadLimit reports whether a limit on the count, the size or each subject can have removed messages. Those leave no
// record of the removal.
func (s *trial) hasHadLimit() bool {
	return slices.ContainsFunc([]streamConfig{s.before, s.after}, func(c streamConfig) bool {
		return c.MaxMsgs > 0 || c.MaxBytes > 0 || c.MaxMsgsPerSubject > 0
	})
}

// isLikeALateEdit reports whether a server that applied the edit as late as the operator can have observed it would
// lack the message too. Its files and counts would be the same.
func (s *trial) isLikeALateEdit(m sentMessage) bool {
	observed := s.editedAt.Add(time.Minute)
	return s.droppedAt.Before(observed) && !survives(s.sent[slices.Index(s.sent, m):], s.before, observed)
}
