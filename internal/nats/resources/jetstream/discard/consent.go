package discard

import (
	"encoding/json"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// maxRecorded is the length above which Record stores the digest of a value.
const maxRecorded = 64

// limits are the numeric fields that can cause an Effect.
var limits = []string{"max_msgs", "max_bytes", "max_age", "max_msgs_per_subject", "inactive_threshold", "num_replicas"}

// Record returns the values that the server has, after a sync, for the declared fields that can cause an Effect.
func Record(generation int64, declared, current config.Config) v1beta1.AppliedSpec {
	fields := slices.Concat(limits, []string{"filter_subject", "filter_subjects", "sources"})
	for _, r := range rules {
		fields = append(fields, r.fields...)
	}
	record := v1beta1.AppliedSpec{Generation: generation, Limits: map[string]v1beta1.AppliedValue{}}
	for _, field := range fields {
		if declared[field] != nil {
			record.Limits[field] = encode(current[field])
		}
	}
	return record
}

// HasRecord reports whether a sync has succeeded and stored the result of Record.
func HasRecord(applied v1beta1.AppliedSpec) bool { return applied.Generation != 0 }

// WithRecordedLimits returns declared with the numeric limits of the last sync instead of its own.
func WithRecordedLimits(declared config.Config, applied v1beta1.AppliedSpec) config.Config {
	for _, field := range limits {
		value, _ := json.Number(applied.Limits[field]).Int64() // without a record, there is no limit
		declared = declared.WithInt(field, value)
	}
	return declared
}

func encode(value any) v1beta1.AppliedValue {
	if text, _ := json.Marshal(value); len(text) <= maxRecorded {
		return v1beta1.AppliedValue(text)
	}
	return v1beta1.AppliedValue(digest.Of(value))
}

// Drifted returns the causes of the effect that have changed on the server since the last sync. The others result from
// an edit. An edit is no consent to undo drift, because the user may not know the server's value. Without a record,
// every cause can be drift.
func (e Effect) Drifted(applied v1beta1.AppliedSpec, current config.Config) []string {
	return slices.DeleteFunc(slices.Clone(e.Fields), func(field string) bool {
		last, declared := applied.Limits[field]
		switch {
		case !HasRecord(applied):
			return false
		case !declared || last == encode(current[field]):
			return true
		case !slices.Contains(limits, field):
			return false
		}
		// A limit on the server that is stricter than the recorded one keeps no additional data, so it is not drift.
		// The server has such a limit after an edit was applied and its status write failed.
		return !lowers(field)(current, config.Config{field: json.Number(last)})
	})
}

// IsHarmless reports whether the change of a field can neither remove messages nor keep any from being stored or
// delivered, now or later. It is false for every field that it does not know.
func IsHarmless(current, desired config.Config, field string) bool {
	switch field {
	case "description", "metadata", "compression", "duplicate_window", "ack_wait", "backoff", "max_ack_pending",
		"sample_freq":
		return true
	case "max_msgs", "max_bytes", "max_age", "max_msgs_per_subject", "max_msg_size", "max_consumers", "max_deliver",
		"inactive_threshold":
		return !lowers(field)(current, desired)
	case "num_replicas": // a consumer with 0 follows its stream
		return current.Int(field) > 0 && desired.Int(field) > current.Int(field)
	case "subjects":
		return Covers(desired.Texts(field), current.Texts(field))
	}
	return false
}
