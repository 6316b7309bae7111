package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

// A server's answer that a restore has succeeded says little. A cluster assigns the consumers and fills the other
// replicas only afterwards, and a server that has just started deletes the consumers of a running restore as orphans.
// This file compares the stream with its archive instead.

const (
	// assignmentPatience is how long a consumer may be missing after a transfer. A server asks the cluster to assign it
	// every five seconds.
	assignmentPatience = 16 * time.Second
	// The interval between two comparisons doubles from firstComparison up to pollInterval.
	firstComparison = 50 * time.Millisecond
	// watchInterval is how often a running transfer checks that the server still has its consumers.
	watchInterval = 2 * time.Second
)

// A savedConsumer is a consumer in an archive.
type savedConsumer struct {
	Name   string          `json:"-"`
	Config json.RawMessage `json:"config"`
	State  struct {
		Delivered position `json:"delivered"`
		AckFloor  position `json:"ack_floor"`
	} `json:"state"`
}

func (c savedConsumer) config() (config object) {
	_ = json.Unmarshal(c.Config, &config) // it was decoded before
	return config
}

// isData reports whether a consumer is durable, and belongs to a client. A server recreates those of its mirrors.
func isData(config object) bool {
	return config.text("durable_name") != "" && config["sourcing"] != true && config["direct"] != true
}

// readConsumers returns the consumers of an archive. It stops at the first message, unless the archive is legacy.
func (a *archive) readConsumers(ctx context.Context, scratch string) (consumers []savedConsumer, err error) {
	if a.State.Consumers == 0 {
		return nil, nil
	}
	if a.legacy {
		err = withLegacy(ctx, scratch, a, func(c *Client) (err error) {
			consumers, err = c.saveConsumers(ctx, a.Config.text("name"))
			return err
		})
		return consumers, err
	}

	entries, err := a.consumerEntries(ctx)
	for _, entry := range entries {
		consumer := savedConsumer{Name: entry.Name}
		if err := json.Unmarshal(entry.Data, &consumer); err != nil {
			return nil, err
		}
		consumers = append(consumers, consumer)
	}
	return consumers, err
}

// consumerEntries downloads only the beginning of an archive in the current format.
func (a *archive) consumerEntries(ctx context.Context) ([]*backup.Consumer, error) {
	ctx, stopDownload := context.WithCancel(ctx)
	defer stopDownload()
	return consumersOf(func(visit visitor) error {
		return a.each(ctx, func(entry backup.Item) error {
			err := visit(entry)
			if err != nil {
				stopDownload()
			}
			return err
		})
	})
}

var errEnough = errors.New("the rest of the archive is not needed")

// consumersOf returns the consumers among the entries of an archive, and stops after the last.
func consumersOf(entries func(visitor) error) (consumers []*backup.Consumer, err error) {
	expected := -1
	err = entries(func(entry backup.Item) error {
		switch entry := entry.(type) {
		case *backup.State:
			expected = entry.State.Consumers
		case *backup.Consumer:
			consumers = append(consumers, entry)
		}
		if len(consumers) == expected {
			return errEnough
		}
		return nil
	})
	if len(consumers) == expected {
		return consumers, nil
	}
	return nil, err
}

// saveConsumers returns the consumers of a stream as an archive would have them.
func (c *Client) saveConsumers(ctx context.Context, stream string) ([]savedConsumer, error) {
	listed, err := c.consumerInfos(ctx, stream)
	return lists.Map(listed, func(info consumerInfo) savedConsumer {
		consumer := savedConsumer{Name: info.Name}
		consumer.Config, _ = json.Marshal(info.Config) // it was JSON
		consumer.State.Delivered = info.Delivered
		consumer.State.AckFloor = info.AckFloor
		return consumer
	}), err
}

// An expectation is what a stream must have after its restore.
type expectation struct {
	stream       string
	lastSequence uint64
	// consumers has those that are data.
	consumers []savedConsumer
	// activated is when the consumers began to count towards their inactive_threshold.
	activated time.Time
}

func expect(stream string, lastSequence uint64, consumers []savedConsumer) expectation {
	durable := lists.Filter(consumers, func(c savedConsumer) bool { return isData(c.config()) })
	return expectation{stream: stream, lastSequence: lastSequence, consumers: durable}
}

// A target is a stream as its servers report it.
type target struct {
	// description is nil if the stream does not exist.
	*description
	// consumers has those that answered, and silent the names of the others.
	consumers map[string]consumerInfo
	silent    []string
}

// A shortfall is what a target lacks. Both lists are empty if it is complete.
type shortfall struct {
	// lost has what the servers do not have. pending has what they are still copying, or cannot tell.
	lost, pending []string
}

// compare returns what the target lacks at the given time.
func (e expectation) compare(t target, now time.Time) (s shortfall) {
	switch {
	case t.description == nil:
		return shortfall{lost: []string{"the stream does not exist"}}
	case t.isLeaderless():
		return shortfall{pending: []string{"the stream has no leader"}}
	case t.State.LastSeq < e.lastSequence:
		s.lost = append(s.lost, fmt.Sprintf("its messages end at sequence %d of %d", t.State.LastSeq, e.lastSequence))
	}
	if lagging := t.laggingMajority(); len(lagging) > 0 {
		s.pending = append(s.pending, "most of its replicas are incomplete: "+msgfmt.Names(lagging))
	}

	var missing, behind, silent []string
	for _, saved := range e.consumers {
		threshold := time.Duration(saved.config().number("inactive_threshold"))
		mayHaveExpired := threshold > 0 && now.Sub(e.activated) >= threshold
		found, hasAnswered := t.consumers[saved.Name]
		switch {
		case mayHaveExpired: // a client may also have created it again
		case hasAnswered && found.isBehind(saved):
			behind = append(behind, saved.Name)
		case hasAnswered:
		case slices.Contains(t.silent, saved.Name):
			silent = append(silent, saved.Name)
		default:
			missing = append(missing, saved.Name)
		}
	}

	if len(missing) > 0 {
		s.lost = append(s.lost, "it lacks consumer "+msgfmt.Names(missing))
	}
	if len(behind) > 0 {
		s.lost = append(s.lost, "it lacks the position of consumer "+msgfmt.Names(behind))
	}
	if len(silent) > 0 {
		s.pending = append(s.pending, "it has no answer from consumer "+msgfmt.Names(silent))
	}
	return s
}

// isBehind also compares the number of deliveries. A consumer that was created again can start at the end of the
// stream, which would pass for progress.
func (c consumerInfo) isBehind(saved savedConsumer) bool {
	if c.Config.text("ack_policy") == "flow_control" { // a mirror or source sets its position
		return false
	}
	return c.AckFloor.Stream < saved.State.AckFloor.Stream || c.Delivered.Consumer < saved.State.Delivered.Consumer
}

// laggingMajority describes the replicas that are not current, if the others are no quorum.
func (d *description) laggingMajority() (lagging []string) {
	followers, _ := d.Cluster["replicas"].([]any)
	for _, entry := range followers {
		follower, _ := entry.(map[string]any)
		if follower["current"] != true {
			lagging = append(lagging, fmt.Sprintf("%s (%d behind)", follower["name"], object(follower).number("lag")))
		}
	}

	replicas := len(followers) + 1
	if current := replicas - len(lagging); current > replicas/2 {
		return nil
	}
	return lagging
}

// isUntouched reports whether no client has published to the target or consumed from it since the archive was
// restored. Replacing it with the same archive then loses nothing. A shorter stream does not count, because a client
// can have published to the part that an interrupted transfer has left.
func (e expectation) isUntouched(t target) bool {
	return !e.mayHaveAdvanced(t) && t.State.LastSeq == e.lastSequence
}

// mayHaveAdvanced reports whether the target or a consumer is ahead of the archive, or cannot tell.
func (e expectation) mayHaveAdvanced(t target) bool {
	if t.description == nil || t.isLeaderless() || t.State.LastSeq > e.lastSequence || len(t.silent) > 0 {
		return true
	}

	saved := map[string]savedConsumer{}
	for _, consumer := range e.consumers {
		saved[consumer.Name] = consumer
	}
	for name, found := range t.consumers {
		state := saved[name].State // zero for a new consumer
		isAhead := found.Delivered.Consumer > state.Delivered.Consumer || found.AckFloor.Consumer > state.AckFloor.Consumer
		if isAhead && isData(found.Config) {
			return true
		}
	}
	return false
}

// readTarget returns a stream, with its consumers if it has any.
func (c *Client) readTarget(ctx context.Context, stream string) (t target, err error) {
	t.description, err = c.describeOnce(ctx, stream)
	if err != nil || t.description == nil || t.isLeaderless() || t.State.Consumers == 0 {
		return t, err
	}
	t.consumers, t.silent, err = c.listConsumers(ctx, stream)
	return t, err
}

// errLost marks a shortfall that only another transfer can make up for.
var errLost = errors.New("the restored stream is incomplete")

// awaitComplete returns the target once it meets the expectation. It returns task.Differs if the target still lacks
// something and has stopped advancing.
func (c *Client) awaitComplete(ctx context.Context, e expectation) (target, error) {
	var last string
	var lastChange time.Time
	for interval := firstComparison; ; interval = min(2*interval, pollInterval) {
		if err := sleep.For(ctx, interval); err != nil {
			return target{}, err
		}

		var t target
		err := patiently(ctx, func() (err error) {
			t, err = c.readTarget(ctx, e.stream)
			return err
		})
		if err != nil {
			return t, err
		}

		s := e.compare(t, time.Now())
		lacks := strings.Join(slices.Concat(s.lost, s.pending), "; ")
		switch {
		case lacks == "":
			return t, nil
		case lacks != last:
			last = lacks
			lastChange = time.Now()
		case len(s.lost) > 0 && time.Since(lastChange) > assignmentPatience:
			return t, failure.New(task.Differs, "%w: %s", errLost, lacks)
		case time.Since(lastChange) > restartPatience: // no loss is proven, so the restored stream must stay
			return t, failure.Final(failure.New(task.Differs, "the restored stream cannot be compared: %s", lacks))
		}
	}
}

// watchConsumers cancels the context if the server deletes the consumers of a running restore. Otherwise the rest of
// the transfer, which can take hours, would be in vain. The consumers precede the first message.
func (c *Client) watchConsumers(ctx context.Context, e expectation, first uint64, cancel context.CancelCauseFunc) {
	if len(e.consumers) == 0 {
		return
	}
	for sleep.For(ctx, watchInterval) == nil {
		current, _ := c.describeOnce(ctx, e.stream) // the transfer notices a server that does not answer
		if current != nil && current.State.LastSeq >= max(first, 1) && current.State.Consumers == 0 {
			names := lists.Map(e.consumers, func(c savedConsumer) string { return c.Name })
			cancel(failure.New(task.Differs, "%w: the server has deleted consumer %s", errLost, msgfmt.Names(names)))
		}
	}
}

// changedSettings names the settings of the stream and its consumers that the server has not kept. edit is what was
// applied to each consumer's configuration.
func (e expectation) changedSettings(t target, config object, edit func(object)) (changed []string) {
	changed = changedFields(config, t.Config)
	for _, saved := range e.consumers {
		found, exists := t.consumers[saved.Name]
		isManaged := found.Config.child("metadata")[identityKey] != nil
		if !exists || isManaged { // it has expired, or its resource may already have applied its spec
			continue
		}
		sent := saved.config()
		edit(sent)
		for _, field := range changedFields(sent, found.Config) {
			changed = append(changed, field+" of consumer "+saved.Name)
		}
	}
	return changed
}

func changedFields(sent, got object) (changed []string) {
	var wanted object
	encoded, _ := json.Marshal(sent) // this gives edited values the types of decoded ones
	_ = json.Unmarshal(encoded, &wanted)
	delete(wanted, "mirror_direct") // the server copies it from the origin

	for _, field := range slices.Sorted(maps.Keys(wanted)) {
		if !hasSetting(got[field], wanted[field]) {
			changed = append(changed, field)
		}
	}
	return changed
}

// hasSetting compares JSON values. The server fills in what is unset or unlimited, and adds its own metadata.
func hasSetting(got, wanted any) bool {
	switch wanted := wanted.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for key, value := range wanted {
			if !strings.HasPrefix(key, "_nats.") && !hasSetting(fields[key], value) {
				return false
			}
		}
		return true
	case []any:
		entries, _ := got.([]any)
		return len(wanted) == 0 || slices.EqualFunc(entries, wanted, hasSetting)
	default:
		unset := []any{nil, "", false, json.Number("0"), json.Number("-1")}
		return got == wanted || slices.Contains(unset, wanted)
	}
}
