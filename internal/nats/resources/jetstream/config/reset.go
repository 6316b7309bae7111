package config

import (
	"reflect"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

var (
	// immutable lists the fields that an update cannot change. For retention, that is true only of work queues.
	// A mirror can be removed.
	immutable = []string{
		"storage", "retention", "mirror", "allow_msg_counter", "persist_mode", "ack_policy", "deliver_policy",
		"max_waiting", "mem_storage", "opt_start_seq", "opt_start_time", "replay_policy", "flow_control", "idle_heartbeat",
	}
	// irreversible lists the other fields that an update cannot return to their default.
	irreversible = []string{
		"sealed", "deny_delete", "deny_purge", "allow_msg_ttl", "allow_msg_schedules", "deliver_subject",
	}
)

// initial returns the configuration that the server reports for a request without fields, apart from derived values.
func (s Spec) initial() Config {
	if _, isConsumer := s.Fields.(*v1beta1.ConsumerConfig); isConsumer {
		return s.Defaults().With(Config{"replay_policy": "instant"})
	}
	return Config{"storage": "file", "retention": "limits", "discard": "old", "num_replicas": number(1)}.With(s.Defaults())
}

// NonDefault returns the fields whose value in c is not the default.
func (s Spec) NonDefault(c Config, fields []string) []string {
	initial := s.initial()
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool { return Same(c, initial, field) })
}

func isImmutable(current Config, field string) bool {
	return slices.Contains(immutable, field) && (field != "retention" || current.Text(field) == "workqueue")
}

// Unreachable returns those of the differing fields that no update can take from one configuration to the other.
// Validation refuses the same edits of a spec, but always accepts the removal of a field.
func Unreachable(from, to Config, fields []string) []string {
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool {
		if field == "deliver_subject" { // it can change, but not come or go
			return from.Text(field) != "" && to.Text(field) != ""
		}
		isSetForGood := slices.Contains(irreversible, field) && !Same(from, nil, field)
		return !isSetForGood && !isImmutable(from, field) && !isImmutable(to, field)
	})
}

// ImmutableFields returns the spec's names of the immutable fields whose value in current is not the default.
func (s Spec) ImmutableFields(current Config) (names []string) {
	initial := s.initial()
	for _, field := range taggedFields(reflect.TypeOf(s.Fields).Elem()) {
		if name := field.Tag.Get("nats"); isImmutable(current, name) && !Same(current, initial, name) {
			names = append(names, specName(field))
		}
	}
	return names
}

// Removed returns the fields that the marker lists and that the spec could set, but does not.
func (s Spec) Removed(marker Marker, declared Config) (fields []string) {
	for _, field := range taggedFields(reflect.TypeOf(s.Fields).Elem()) {
		name := field.Tag.Get("nats")
		if declared[name] == nil && slices.Contains(marker.Fields, name) {
			fields = append(fields, name)
		}
	}
	return fields
}

// CanReset reports whether an update can return a field to its default without removing replicas of a stream.
func (s Spec) CanReset(current Config, field string) bool {
	if field == "num_replicas" {
		return s.initial()[field] == nil // a consumer then follows its stream, which has at least as many
	}
	if mirror, is := current[field].(object); is && field == "mirror" {
		return !s.isBucket() || s.storesOwnKeys(mirror)
	}
	return !isImmutable(current, field) && !slices.Contains(irreversible, field)
}

// storesOwnKeys reports whether clients would still find the keys of a bucket without its mirror.
func (s Spec) storesOwnKeys(mirror Config) bool {
	transforms, _ := mirror["subject_transforms"].([]any)
	if len(transforms) != 1 {
		return len(transforms) == 0 && mirror.Text("name") == s.ServerName()
	}
	transform, _ := transforms[0].(object)
	return transform["dest"] == keySubjects(s.Name)
}

// Reset returns current with the default values of the fields, and of those that the server derived from them.
func (s Spec) Reset(current Config, fields []string) Config {
	initial := s.initial()
	changes := Config{}
	for _, field := range fields {
		changes[field] = initial[field]
		switch {
		case field == "max_age" && current.Int("duplicate_window") == current.Int(field):
			changes["duplicate_window"] = initial["duplicate_window"]
		case field == "backoff" && current[field] != nil:
			changes["ack_wait"] = nil
		case field == "mirror" && current[field] != nil:
			changes["mirror_direct"] = nil
			changes["subjects"] = initial["subjects"]
		}
	}
	return current.With(changes)
}

// ServerFields translates names of spec fields to those of the JetStream API, and drops the others.
func (s Spec) ServerFields(names []string) (fields []string) {
	for _, field := range taggedFields(reflect.TypeOf(s.Fields).Elem()) {
		if slices.Contains(names, specName(field)) {
			fields = append(fields, field.Tag.Get("nats"))
		}
	}
	return fields
}
