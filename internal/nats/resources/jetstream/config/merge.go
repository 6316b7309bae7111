package config

import "slices"

// Merge returns current with the declared fields applied. Other fields keep their values, unless the server would
// reject them in combination with a declared one.
func Merge(current, declared Config) Config {
	declared = keepingIncomplete(current, declared)
	changes := Config{}
	for field, value := range declared {
		if Same(current, declared, field) {
			continue
		}
		changes[field] = value
		if Same(nil, declared, field) {
			changes[field] = nil
		}
	}

	merged := current.With(changes)
	for _, field := range conflicts(merged) {
		if declared[field] == nil {
			delete(merged, field)
		}
	}

	age := merged.Int("max_age")
	if declared["duplicate_window"] == nil && age > 0 && merged.Int("duplicate_window") > age {
		merged["duplicate_window"] = number(age)
	}
	return merged
}

// Differences returns the declared fields whose value on the server is another. It ignores the ownership marker.
func Differences(current, declared Config) []string {
	owner := current.Owner()
	return Diff(current.OwnedBy(owner), current.With(keepingIncomplete(current, declared)).OwnedBy(owner))
}

// metadataIncomplete marks a stream that a restore has left incomplete. Its backups are then partial.
const metadataIncomplete = restorePrefix + "incomplete"

// keepingIncomplete returns declared with the metadataIncomplete of current, which declared metadata would remove.
func keepingIncomplete(current, declared Config) Config {
	record := current.metadataWithout()[metadataIncomplete]
	if record == nil || declared["metadata"] == nil {
		return declared
	}
	metadata := declared.metadataWithout()
	metadata[metadataIncomplete] = record
	return declared.With(Config{"metadata": metadata})
}

// conflicts returns the fields that are invalid because of another field's value.
func conflicts(c Config) []string {
	var fields []string
	if c["filter_subject"] != nil && c["filter_subjects"] != nil {
		fields = append(fields, "filter_subject", "filter_subjects")
	}
	if Same(c, nil, "priority_policy") {
		fields = append(fields, "priority_groups", "priority_timeout")
	}
	return fields
}

// NextUpdate returns the next update from current towards desired. A NATS cluster rejects a placement change together
// with a change of replicas or retention. The stream moves while it has the smaller number of replicas, because only
// that number is known to fit both placements. Interest retention ends before a move, which could lose its messages.
func NextUpdate(current, desired Config) Config {
	if desired["placement"] == nil || Same(current, desired, "placement") {
		return desired
	}

	postponed := Config{"num_replicas": current["num_replicas"], "retention": current["retention"]}
	if desired.Int("num_replicas") < current.Int("num_replicas") {
		postponed = Config{"placement": current["placement"]}
	}
	if current.Text("retention") == "interest" && !Same(current, desired, "retention") {
		postponed = Config{"num_replicas": current["num_replicas"], "placement": current["placement"]}
	}

	next := desired.With(postponed)
	marker := desired.Owner()
	postponesRetention := !Same(next, desired, "retention")
	if postponesRetention && marker.UID != "" && !slices.Contains(marker.Fields, "retention") {
		// The second update must still know that the field was removed.
		marker.Fields = append(marker.Fields, "retention")
		return next.OwnedBy(marker)
	}
	return next
}

// ImmutableChanges returns the differences that require a consumer to be recreated. It is empty for streams.
func ImmutableChanges(current, desired Config) []string {
	fields := []string{
		"ack_policy", "deliver_policy", "max_waiting", "mem_storage", "opt_start_seq", "opt_start_time", "replay_policy",
	}
	if desired.Text("ack_policy") != "flow_control" { // with that policy, the server overrides both fields
		fields = append(fields, "flow_control", "idle_heartbeat")
	}
	if current.Text("deliver_subject") == "" || desired.Text("deliver_subject") == "" {
		fields = append(fields, "deliver_subject")
	}
	return slices.DeleteFunc(fields, func(field string) bool { return Same(current, desired, field) })
}
