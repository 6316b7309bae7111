package discard

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// keeping lists the settings by which each replica decides for itself which messages it keeps.
var keeping = []string{
	"max_age", "max_msgs", "max_bytes", "max_msgs_per_subject", "retention", "discard", "discard_new_per_subject",
	"allow_msg_ttl", "subject_delete_marker_ttl", "allow_rollup_hdrs", "allow_msg_schedules", "subject_transform",
	"sealed",
}

// KeepingChanges returns the fields with which an update changes what a stream keeps.
func KeepingChanges(current, desired config.Config) []string {
	return changed(current, desired, keeping...)
}

// Meanwhile describes the messages that a stream loses under its current settings, and would keep under the desired
// ones. Each item completes the sentence "The stream ...".
func Meanwhile(current, desired config.Config) (losses []string) {
	isRaised := func(field string) bool { return lowers(field)(desired, current) }
	beyond := func(field, limit string, refuses bool) {
		switch {
		case !isRaised(field) && !stopsEvicting(current, desired, field):
		case refuses:
			losses = append(losses, "refuses new messages beyond "+limit)
		default:
			losses = append(losses, "discards its oldest messages beyond "+limit)
		}
	}

	if age := current.Int("max_age"); isRaised("max_age") || (age > 0 && desired["sealed"] == true) {
		losses = append(losses, fmt.Sprint("discards messages older than ", time.Duration(age)))
	}

	refuses := current.Text("discard") == "new"
	beyond("max_msgs", fmt.Sprint("a count of ", current.Int("max_msgs")), refuses)
	beyond("max_bytes", msgfmt.Size(current.Int("max_bytes")), refuses)
	beyond("max_msgs_per_subject", fmt.Sprint(current.Int("max_msgs_per_subject"), " per subject or key"),
		current["discard_new_per_subject"] == true)

	if isInterest(current) && !isInterest(desired) {
		losses = append(losses, "discards messages that no consumer needs")
	}
	return losses
}

// stopsEvicting reports whether a limit that removes old messages is to refuse new ones instead.
func stopsEvicting(current, desired config.Config, limit string) bool {
	refuses := func(c config.Config) bool {
		if limit == "max_msgs_per_subject" {
			return c["discard_new_per_subject"] == true
		}
		return c.Text("discard") == "new"
	}
	return current.Int(limit) > 0 && !refuses(current) && refuses(desired)
}
