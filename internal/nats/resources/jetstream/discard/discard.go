// Package discard computes what nats-server deletes when a stream or consumer is updated or deleted. The controller
// and the plan command use the same functions.
package discard

import (
	"math"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// horizon is how soon a message must expire under a lower maxAge to count as discarded by that change.
const horizon = 10 * time.Minute

// An Effect is what an update discards.
type Effect struct {
	// Fields names the changed fields that cause the loss, as in the JetStream API.
	Fields []string
	Loss   loss.Loss
}

func (e *Effect) add(field string, lost ...loss.Item) {
	if len(lost) > 0 {
		e.Fields = append(e.Fields, field)
		e.Loss = append(e.Loss, lost...)
	}
}

// A bound is a number of messages, or an upper limit of it.
type bound struct {
	count int64
	exact bool
}

// A rule describes one way in which a stream update removes messages.
type rule struct {
	fields []string
	// tightens reports whether the update can remove messages from some stream, and removes counts them for this one.
	tightens func(current, desired config.Config) bool
	removes  func(stream *jsapi.Info, desired config.Config) bound
}

// rules follow stream.updateWithAdvisory and the UpdateConfig methods of the stores in nats-server.
var rules = []rule{
	{fields: []string{"max_msgs", "discard"}, tightens: evicts("max_msgs"), removes: overMaxMessages},
	{fields: []string{"max_bytes", "discard"}, tightens: evicts("max_bytes"), removes: overMaxBytes},
	{fields: []string{"max_age"}, tightens: shortensAge, removes: overMaxAge},
	{fields: []string{"max_msgs_per_subject"}, tightens: lowers("max_msgs_per_subject"), removes: overMaxPerSubject},
	{fields: []string{"retention"}, tightens: becomesInterest, removes: withoutInterest},
	{fields: []string{"consumer_limits"}, tightens: endangersConsumers, removes: keptForConsumers},
	{fields: []string{"allow_msg_ttl", "subject_delete_marker_ttl"}, tightens: enablesTTL, removes: anyMessage},
	{fields: []string{"allow_msg_schedules"}, tightens: enablesSchedules, removes: anyMessage},
}

func overMaxMessages(s *jsapi.Info, desired config.Config) bound {
	return bound{count: s.State.Messages - desired.Int("max_msgs"), exact: true}
}

func overMaxBytes(s *jsapi.Info, desired config.Config) bound {
	return allIf(s.State.Bytes > desired.Int("max_bytes"), s, false /* exact */)
}

func overMaxAge(s *jsapi.Info, desired config.Config) bound {
	oldest := s.Time.Add(-time.Duration(desired.Int("max_age")))
	firstExpires := s.State.FirstTime.Before(oldest.Add(horizon))
	allExpired := s.State.LastTime.Before(oldest)
	return allIf(firstExpires, s, allExpired)
}

func overMaxPerSubject(s *jsapi.Info, desired config.Config) bound {
	limit := desired.Int("max_msgs_per_subject")
	subjects := max(s.State.Subjects, 1)
	// In the worst case, every subject but one has a single message.
	return bound{count: s.State.Messages - (subjects - 1) - limit, exact: limit == 1 || subjects == 1}
}

// RacesWithWrites reports whether a lower limit per subject can remove the newest messages of a file stream, because it
// is not known to have been idle for the duration. nats-server first counts each subject's excess, and removes that
// many even if a publish has trimmed the subject since. See enforceMsgPerSubjectLimit in filestore.go.
func RacesWithWrites(stream *jsapi.Info, desired config.Config, idleTime time.Duration) bool {
	if !lowers("max_msgs_per_subject")(stream.Config, desired) || stream.Config.Text("storage") == "memory" {
		return false
	}

	isBusy := stream.Time.Sub(stream.State.LastTime) < idleTime
	return !stream.IsAuthoritative() || (isBusy && overMaxPerSubject(stream, desired).count > 0)
}

func withoutInterest(s *jsapi.Info, _ config.Config) bound {
	return bound{count: s.State.Messages, exact: s.State.Consumers == 0}
}

func keptForConsumers(s *jsapi.Info, desired config.Config) bound {
	return allIf(isInterest(desired) && s.State.Consumers > 0, s, false /* exact */)
}

func anyMessage(s *jsapi.Info, _ config.Config) bound { return bound{count: s.State.Messages} }

// allIf returns all messages of an affected stream, and otherwise none.
func allIf(affected bool, stream *jsapi.Info, exact bool) bound {
	if !affected {
		return bound{}
	}
	return bound{count: stream.State.Messages, exact: exact}
}

// lowers returns a function that reports whether a limit becomes stricter. Zero and -1 mean unlimited.
func lowers(field string) func(current, desired config.Config) bool {
	return func(current, desired config.Config) bool {
		return desired.Int(field) > 0 && (current.Int(field) <= 0 || desired.Int(field) < current.Int(field))
	}
}

// evicts is lowers for the limits that remove messages only under the discard policy Old.
func evicts(field string) func(current, desired config.Config) bool {
	return func(current, desired config.Config) bool {
		if desired.Text("discard") == "new" || desired["sealed"] == true {
			return false
		}
		return lowers(field)(current, desired) || (desired.Int(field) > 0 && current.Text("discard") == "new")
	}
}

func shortensAge(current, desired config.Config) bool {
	return desired["sealed"] != true && lowers("max_age")(current, desired)
}

func isInterest(stream config.Config) bool { return stream.Text("retention") == "interest" }

func becomesInterest(current, desired config.Config) bool {
	return isInterest(desired) && !isInterest(current)
}

// endangersConsumers reports whether existing consumers inherit a limit that can end them, at their next update or
// restart.
func endangersConsumers(current, desired config.Config) bool {
	return lowers("inactive_threshold")(consumerLimits(current), consumerLimits(desired))
}

// enablesTTL reports whether stored TTL headers take effect. Only replicated messages can have one already.
func enablesTTL(current, desired config.Config) bool {
	return current["allow_msg_ttl"] != true && replicates(current) &&
		(desired["allow_msg_ttl"] == true || desired.Int("subject_delete_marker_ttl") > 0)
}

// enablesSchedules is enablesTTL for schedule headers. A schedule that fires can purge its subject and its target.
func enablesSchedules(current, desired config.Config) bool {
	return replicates(current) && desired["allow_msg_schedules"] == true
}

// originField returns the field with the origins of a stream, which cannot have both.
func originField(stream config.Config) string {
	if stream["mirror"] != nil {
		return "mirror"
	}
	return "sources"
}

func replicates(stream config.Config) bool {
	return stream[originField(stream)] != nil
}

// StreamUpdate returns what replacing the configuration of a stream discards. origins has the replies about the streams
// that Origins names: nil if one does not exist, and no entry if it is unknown.
func StreamUpdate(stream *jsapi.Info, desired config.Config, origins map[string]*jsapi.Info) Effect {
	var effect Effect
	var total bound
	for _, r := range rules {
		if !r.tightens(stream.Config, desired) {
			continue
		}

		removed := r.removes(stream, desired)
		if removed.count <= 0 && stream.IsAuthoritative() {
			continue
		}
		total = bound{count: total.count + removed.count, exact: removed.exact && len(effect.Fields) == 0}
		effect.Fields = append(effect.Fields, changed(stream.Config, desired, r.fields...)...)
	}

	if len(effect.Fields) > 0 {
		effect.Loss = messages(stream, total)
	}

	fewer := stream.Config.Int("num_replicas") - max(desired.Int("num_replicas"), 1)
	if fewer > 0 && (stream.State.Messages > 0 || !stream.IsAuthoritative()) {
		effect.add("num_replicas", loss.Exactly("stream", stream.Name(), uint64(fewer), "replica"))
	}
	if stream.State.Consumers > 0 && endangersConsumers(stream.Config, desired) {
		effect.add("consumer_limits", loss.AtMost("stream", stream.Name(), uint64(stream.State.Consumers), "consumer"))
	}

	effect.add(originField(stream.Config), uncopied(stream.Config, desired, origins)...)
	effect.Fields = lists.Unique(effect.Fields)
	return effect
}

// Later returns the stored messages that an update exposes to removal at any later time: by a lower limit, which
// StreamUpdate counts only if the stream has reached it, or by evicting old messages where new ones were rejected.
// Fewer subjects count too, because the stream then misses new messages.
func Later(stream *jsapi.Info, desired config.Config) (effect Effect) {
	current := stream.Config
	effect.Fields = narrowed(current, desired)
	if current.Text("discard") == "new" &&
		(evicts("max_msgs")(current, desired) || evicts("max_bytes")(current, desired)) {
		effect.Fields = append(effect.Fields, "discard")
	}

	const perSubject = "discard_new_per_subject"
	if current[perSubject] == true && desired[perSubject] != true && desired.Int("max_msgs_per_subject") > 0 {
		effect.Fields = append(effect.Fields, changed(current, desired, "discard", perSubject)...)
	}

	effect.Loss = messages(stream, bound{count: stream.State.Messages})
	if len(effect.Fields) == 0 || effect.Loss == nil {
		return Effect{}
	}
	return effect
}

// narrowed returns the fields with which a stream keeps fewer messages than before.
func narrowed(current, desired config.Config) (fields []string) {
	if shortensAge(current, desired) {
		fields = append(fields, "max_age")
	}

	for _, field := range []string{"max_msgs", "max_bytes"} {
		if lowers(field)(current, desired) && evicts(field)(current, desired) {
			fields = append(fields, field)
		}
	}
	if lowers("max_msgs_per_subject")(current, desired) && desired["discard_new_per_subject"] != true {
		fields = append(fields, "max_msgs_per_subject")
	}

	if desired["subjects"] != nil && !Covers(desired.Texts("subjects"), current.Texts("subjects")) {
		fields = append(fields, "subjects")
	}
	return fields
}

// StreamDeletion returns what deleting a stream discards. origins is as in StreamUpdate.
func StreamDeletion(stream *jsapi.Info, origins map[string]*jsapi.Info) loss.Loss {
	lost := messages(stream, bound{count: stream.State.Messages, exact: true})
	if stream.State.Consumers > 0 {
		lost = append(lost, loss.Exactly("stream", stream.Name(), uint64(stream.State.Consumers), "consumer"))
	}
	return append(lost, uncopied(stream.Config, nil, origins)...)
}

// PurgesAtRestart reports whether an update has set first_seq above the start of a stream. The server accepts that, and
// removes every message when it next opens the store.
func PurgesAtRestart(stream *jsapi.Info) bool {
	return stream.Config.Int("first_seq") > int64(min(stream.State.FirstSeq, math.MaxInt64))
}

// messages returns the loss of the removed messages. Their number is unknown unless the leader replied.
func messages(stream *jsapi.Info, removed bound) loss.Loss {
	count := uint64(max(min(removed.count, stream.State.Messages), 0))
	switch {
	case !stream.IsAuthoritative():
		return loss.Loss{loss.Unknown("stream", stream.Name(), "message")}
	case count == 0:
		return nil
	case removed.exact:
		return loss.Loss{loss.Exactly("stream", stream.Name(), count, "message")}
	}
	return loss.Loss{loss.AtMost("stream", stream.Name(), count, "message")}
}

func changed(current, desired config.Config, fields ...string) []string {
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool { return config.Same(current, desired, field) })
}
