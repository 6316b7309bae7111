package discard

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
)

// ConsumerRisks returns the changed fields with which a consumer can lose interest in messages.
func ConsumerRisks(current, desired config.Config) (fields []string) {
	if !covers(filters(desired), filters(current)) {
		fields = changed(current, desired, "filter_subject", "filter_subjects")
	}
	if lowers("inactive_threshold")(current, desired) {
		fields = append(fields, "inactive_threshold")
	}
	return fields
}

// ConsumerUpdate returns what replacing the configuration of a consumer discards. With a lower inactiveThreshold, that
// happens once the consumer has been unused for that long.
func ConsumerUpdate(consumer, stream *jsapi.Info, desired config.Config) Effect {
	fields := ConsumerRisks(consumer.Config, desired)
	lost := Unprocessed(consumer, stream)
	for i := range lost {
		lost[i].UpperBound = lost[i].Count != nil
	}
	if slices.Contains(fields, "inactive_threshold") {
		lost = append(lost, Position(consumer)...)
	}
	if len(fields) == 0 || len(lost) == 0 {
		return Effect{}
	}
	return Effect{Fields: fields, Loss: lost}
}

// Position returns what deleting a consumer discards of the consumer itself.
func Position(consumer *jsapi.Info) loss.Loss {
	if consumer.Delivered.Count == 0 && isAuthoritative(consumer) {
		return nil
	}
	return loss.Loss{loss.Whole("the position of consumer", consumer.Name())}
}

// Unprocessed returns the messages that a stream can drop when it loses a consumer. Only Interest streams drop any.
func Unprocessed(consumer, stream *jsapi.Info) loss.Loss {
	switch {
	case !isInterest(stream.Config):
		return nil
	case stream.State.Consumers <= 1: // the server purges the stream, whatever the consumer's filter is
		return messages(stream, bound{stream.State.Messages, true})
	case stream.Cluster.Name != "" && consumer.Cluster.Leader == "": // a starting consumer reports no counters
		return messages(stream, bound{count: stream.State.Messages})
	}
	// Messages that have reached maxDeliver stay in the stream, and count only as redelivered.
	return messages(stream, bound{count: consumer.Pending + consumer.AckPending + consumer.Redelivered})
}

// filters returns the subjects that a consumer selects.
func filters(consumer config.Config) []string {
	if list := consumer.Texts("filter_subjects"); len(list) > 0 {
		return list
	}
	if one := consumer.Text("filter_subject"); one != "" {
		return []string{one}
	}
	return []string{">"}
}

// covers reports whether each of the subjects is a subset of one of the patterns.
func covers(patterns, subjects []string) bool {
	return !slices.ContainsFunc(subjects, func(subject string) bool {
		return !slices.Contains(patterns, subject) &&
			!slices.ContainsFunc(patterns, func(pattern string) bool { return isSubset(subject, pattern) })
	})
}

func isSubset(subject, pattern string) bool {
	want, patternRest, patternGoesOn := strings.Cut(pattern, ".")
	token, rest, goesOn := strings.Cut(subject, ".")
	switch {
	case want == ">":
		return true
	case token == ">" || want != "*" && want != token || goesOn != patternGoesOn:
		return false
	}
	return !goesOn || isSubset(rest, patternRest)
}
