package discard

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// ConsumerUpdate returns what replacing the configuration of a consumer discards. With a lower inactiveThreshold, that
// happens once the consumer has been unused for that long.
func ConsumerUpdate(consumer, stream *jsapi.Info, desired config.Config) (effect Effect) {
	current := consumer.Config
	unprocessed := Unprocessed(consumer, stream)
	position := Position(consumer)
	for i := range unprocessed {
		unprocessed[i].UpperBound = unprocessed[i].Count != nil
	}

	if len(unprocessed) > 0 && !Covers(jsapi.FiltersOf(desired), jsapi.FiltersOf(current)) {
		effect = Effect{Fields: changed(current, desired, "filter_subject", "filter_subjects"), Loss: unprocessed}
	}

	expiry := desired
	if desired.Int("inactive_threshold") == 0 { // every update applies the stream's limit
		expiry = consumerLimits(stream.Config)
	}

	lost := slices.Concat(unprocessed, position)
	if len(position) == 0 && startsAtCreation(current) { // messages can arrive before it expires
		lost = append(lost, positionOf(consumer))
	}
	if len(lost) > 0 && lowers("inactive_threshold")(current, expiry) {
		effect = Effect{Fields: append(effect.Fields, "inactive_threshold"), Loss: lost}
	}

	replicas := func(c config.Config) int64 { return cmp.Or(c.Int("num_replicas"), stream.Config.Int("num_replicas")) }
	if fewer := replicas(current) - replicas(desired); fewer > 0 && len(position) > 0 {
		effect.add("num_replicas", loss.Exactly("consumer", consumer.Name(), uint64(fewer), "replica"))
	}
	return effect
}

func consumerLimits(stream config.Config) config.Config {
	fields, _ := stream["consumer_limits"].(map[string]any)
	return fields
}

// Origins returns the streams of the same account that a stream mirrors or sources.
func Origins(stream config.Config) (names []string) {
	for _, origin := range origins(stream) {
		if origin["external"] == nil {
			names = append(names, origin.Text("name"))
		}
	}
	return names
}

// origins returns the mirror and the sources for which the server manages a consumer on the origin.
func origins(stream config.Config) (found []config.Config) {
	sources, _ := stream["sources"].([]any)
	for _, item := range slices.Concat(sources, []any{stream["mirror"]}) {
		if origin, set := item.(map[string]any); set && origin["consumer"] == nil {
			found = append(found, origin)
		}
	}
	return found
}

// uncopied returns the messages that Interest streams can drop when the server deletes the consumers through which
// current replicates them and desired does not. known has nil for a missing origin, and omits one that was not read.
func uncopied(current, desired config.Config, known map[string]*jsapi.Info) (lost loss.Loss) {
	if config.Same(current, desired, "sources") && config.Same(current, desired, "mirror") {
		return nil
	}

	kept := origins(desired)
	for _, origin := range origins(current) {
		name := origin.Text("name")
		if slices.ContainsFunc(kept, func(c config.Config) bool { return len(config.Diff(origin, c)) == 0 }) {
			continue
		}

		info, read := known[name]
		switch {
		case !read || origin["external"] != nil:
			lost = append(lost, loss.Unknown("origin stream", name, "message"))
		case info != nil && isInterest(info.Config):
			lost = append(lost, messages(info, bound{count: info.State.Messages})...)
		}
	}
	return lost
}

// Position returns what deleting a consumer discards of the consumer itself.
func Position(consumer *jsapi.Info) loss.Loss {
	wouldSkipPending := consumer.Pending > 0 && startsAtCreation(consumer.Config)
	if consumer.Delivered.Count > 0 || wouldSkipPending || !consumer.IsAuthoritative() {
		return loss.Loss{positionOf(consumer)}
	}
	return nil
}

func positionOf(consumer *jsapi.Info) loss.Item {
	return loss.Whole("the position of consumer", consumer.Name())
}

// startsAtCreation reports whether the same configuration would start at a later message if it were created again.
func startsAtCreation(consumer config.Config) bool {
	return slices.Contains([]string{"new", "last", "last_per_subject"}, consumer.Text("deliver_policy"))
}

// Unprocessed returns the messages that a stream can drop when it loses a consumer. Only Interest streams drop any.
func Unprocessed(consumer, stream *jsapi.Info) loss.Loss {
	switch {
	case !isInterest(stream.Config):
		return nil
	case stream.State.Consumers <= 1: // the server purges the stream, whatever the consumer's filter is
		return messages(stream, bound{count: stream.State.Messages, exact: true})
	case stream.IsClustered() && consumer.Cluster.Leader == "": // a starting consumer reports no counters
		return messages(stream, bound{count: stream.State.Messages})
	}
	// Messages that have reached maxDeliver stay in the stream, and count only as redelivered.
	return messages(stream, bound{count: consumer.Pending + consumer.AckPending + consumer.Redelivered})
}

// AddsInterest reports whether a consumer is to select a subject that it does not select now. current is nil for a new
// consumer.
func AddsInterest(current, desired config.Config) bool {
	return current == nil || !Covers(jsapi.FiltersOf(current), jsapi.FiltersOf(desired))
}

// Covers reports whether each of the subjects is a subset of one of the patterns.
func Covers(patterns, subjects []string) bool {
	return lists.All(subjects, func(subject string) bool {
		return slices.Contains(patterns, subject) ||
			slices.ContainsFunc(patterns, func(pattern string) bool { return wildcard.Covers(pattern, subject) })
	})
}

// Release returns the current subjects of a stream without those that overlap the wanted ones. Whatever both current
// and desired match stays.
func Release(current, desired, wanted []string) (kept []string) {
	for _, subject := range current {
		shared := slices.DeleteFunc(slices.Clone(desired), func(d string) bool { return !wildcard.Overlap(subject, d) })
		isWanted := slices.ContainsFunc(wanted, func(w string) bool { return wildcard.Overlap(subject, w) })
		if isWanted && Covers([]string{subject}, shared) {
			kept = append(kept, shared...)
		} else {
			kept = append(kept, subject)
		}
	}
	return kept
}
