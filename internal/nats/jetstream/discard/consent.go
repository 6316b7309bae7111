package discard

import (
	"encoding/json"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
)

// maxRecorded is the length above which Record stores the digest of a value.
const maxRecorded = 64

// Record returns the declared values of the fields that can cause an Effect.
func Record(generation int64, declared config.Config) v1beta1.AppliedSpec {
	fields := []string{"num_replicas", "filter_subject", "filter_subjects", "inactive_threshold"}
	for _, r := range rules {
		fields = append(fields, r.fields...)
	}
	record := v1beta1.AppliedSpec{Generation: generation, Limits: map[string]string{}}
	for _, field := range fields {
		if text, _ := json.Marshal(declared[field]); len(text) > maxRecorded {
			record.Limits[field] = digest.Of(declared[field])
		} else if declared[field] != nil {
			record.Limits[field] = string(text)
		}
	}
	return record
}

// Unrequested returns the causes of the effect that the user has not edited since the spec was last applied. Without
// a record, no edit is known.
func (e Effect) Unrequested(applied v1beta1.AppliedSpec, declared config.Config) []string {
	now := Record(0, declared).Limits
	return slices.DeleteFunc(slices.Clone(e.Fields), func(field string) bool {
		return now[field] == "" || applied.Generation > 0 && now[field] != applied.Limits[field]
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
	case "num_replicas":
		return desired.Int(field) > current.Int(field)
	case "subjects":
		return covers(desired.Texts(field), current.Texts(field))
	}
	return false
}
