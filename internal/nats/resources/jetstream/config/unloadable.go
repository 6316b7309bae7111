package config

// fatalPairs are the settings that nats-server accepts together, and then cannot load. It validates a configuration
// before it derives other settings from these, and again when it restarts. The CRD refuses the same pairs in a spec.
var fatalPairs = [][]string{
	{"sealed", "allow_msg_schedules"},                  // sealing sets discard New, which schedules forbid
	{"sealed", "allow_msg_counter"},                    // and so do counters
	{"sealed", "subject_delete_marker_ttl"},            // a new replica refuses the markers in the Raft log
	{"subject_delete_marker_ttl", "allow_msg_counter"}, // markers enable TTLs, which counters forbid
}

// FatalPair returns two fields with which the stream would not load again, unless current already has both. current is
// nil for a new stream.
func FatalPair(current, desired Config) []string {
	for _, pair := range fatalPairs {
		hasBoth := func(c Config) bool { return !Same(c, nil, pair[0]) && !Same(c, nil, pair[1]) }
		if hasBoth(desired) && !hasBoth(current) {
			return pair
		}
	}
	return nil
}

// AddsAckLimit reports whether an update gives a stream its first consumerLimits.maxAckPending.
func AddsAckLimit(current, desired Config) bool {
	limitOf := func(stream Config) int64 {
		limits, _ := stream["consumer_limits"].(object)
		return Config(limits).Int("max_ack_pending")
	}
	return limitOf(current) <= 0 && limitOf(desired) > 0
}

// BreaksUnderAckLimit reports whether a durable consumer inherits its stream's maxAckPending at the next restart, and
// is then invalid.
func BreaksUnderAckLimit(consumer Config) bool {
	isDurablePush := consumer.Text("durable_name") != "" && consumer.Text("deliver_subject") != ""
	return isDurablePush && consumer.Text("ack_policy") == "none" && consumer.Int("max_ack_pending") == 0
}
