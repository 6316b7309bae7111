package sources

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// userPoll is the interval while the auth controller issues a temporary user.
	userPoll = time.Second
	// maxSubjectsSize limits the encoded subjects, in bytes, so that a login with the user's JWT fits in 4 KiB. That is
	// the default limit of nats-server before 2.15.4.
	maxSubjectsSize = 1900
)

// allowedSubjects returns the subjects to which a Job publishes. Without streams to restore, no request changes
// anything, but the user still can: the server publishes its reply to any subject that a request names.
func allowedSubjects(domain string, restored []task.Target) []string {
	subjects := subjectsOf(domain, restored)
	if encoded, _ := json.Marshal(subjects); len(encoded) <= maxSubjectsSize { // strings always encode
		return subjects
	}

	var wildcards []task.Target
	if !lists.All(restored, task.Target.IsNarrowed) {
		wildcards = append(wildcards, task.Target{As: "*", Overwrite: true})
	}
	if slices.ContainsFunc(restored, task.Target.IsNarrowed) {
		wildcards = append(wildcards, task.Target{As: "*", OnlyMissing: true})
	}
	return subjectsOf(domain, wildcards)
}

func subjectsOf(domain string, restored []task.Target) (subjects []string) {
	// A restore checks origins, followers and limits, and compares the consumers.
	requests := []string{"STREAM.LIST", "STREAM.INFO.*", "INFO", "CONSUMER.NAMES.*", "CONSUMER.LIST.*"}
	subjects = []string{"$JS.SNAPSHOT.ACK.>"}
	if len(restored) == 0 {
		requests = []string{
			"STREAM.NAMES", "STREAM.INFO.*", "STREAM.SNAPSHOT.*", "STREAM.MSG.GET.*", "CONSUMER.NAMES.*", "CONSUMER.LIST.*",
		}
	}

	for _, stream := range restored {
		if stream.IsNarrowed() { // it reads and writes the entries of a key-value bucket
			entries := "$KV." + strings.TrimPrefix(stream.As, "KV_") + ".>"
			requests = append(requests, "STREAM.MSG.GET."+stream.As)
			subjects = append(subjects, entries)
			if domain != "" {
				subjects = append(subjects, "$JS."+domain+".API."+entries)
			}
			continue
		}

		for _, verb := range []string{"SNAPSHOT", "RESTORE", "DELETE", "UPDATE"} {
			requests = append(requests, "STREAM."+verb+"."+stream.As)
		}
		if stream.Overwrite { // to complete the snapshot from which it can be put back
			requests = append(requests, "STREAM.MSG.GET."+stream.As)
		}
		subjects = append(subjects, "$JS.SNAPSHOT.RESTORE."+stream.As+".>")
	}

	for _, request := range requests {
		// A server maps the subjects of its own domain to the general ones before it checks permissions.
		subjects = append(subjects, "$JS.API."+request)
		if domain != "" {
			subjects = append(subjects, "$JS."+domain+".API."+request)
		}
	}
	return subjects
}
