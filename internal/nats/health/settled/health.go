package settled

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// HealthAPI is an optional extension of MonitorAPI. Raft state does not show that a single-replica stream or a
// standalone server has run out of disk space, but the server's health checks do.
type HealthAPI interface {
	// Healthz runs the server's health checks. at is Target.At.
	Healthz(ctx context.Context, at string) (monitorapi.Healthz, error)
}

// Health summarizes a server's health checks.
type Health struct {
	// Unknown is true if the request failed.
	Unknown bool
	// Denied is true if it failed because the user may not send it.
	Denied bool
	// Problem quotes one failed check, preferring a write error. Other checks also fail briefly under normal load.
	Problem string
	// WriteFailed is true if Problem is a write error, which lasts until the server restarts.
	WriteFailed bool
	// AccountMissing is true if the server has streams of an account without a usable JWT. It does not report them.
	AccountMissing bool
	// Unlisted explains why the server may store streams that it does not report, or is "". Such a server must never
	// count as empty.
	Unlisted string
	// Groups has the failed check of each stream and consumer.
	Groups map[Group]string
}

// NeedsRestart reports whether the server has disabled JetStream, or Problem names a stream that failed to load. A
// server does not retry either, even after it receives free space or the missing account or limits.
func (h Health) NeedsRestart() bool {
	return h.JetStreamDisabled() ||
		strings.Contains(h.Problem, "group node missing") || strings.Contains(h.Problem, "stream assignment error")
}

// JetStreamDisabled reports whether JetStream is configured but has shut down, as it does when the disk is full.
func (h Health) JetStreamDisabled() bool {
	return strings.HasPrefix(h.Problem, "JetStream not enabled")
}

// RanOutOfSpace reports whether Problem is a write error that was caused by a full disk.
func (h Health) RanOutOfSpace() bool {
	return h.WriteFailed && strings.Contains(h.Problem, "no space left")
}

// refusal matches the failed check of a consumer that the server has rejected with an error of the JetStream API.
// Storage errors have no such code. nats-server reports the reason from 2.12 on.
var refusal = regexp.MustCompile(`consumer assignment error: (.+) \((\d+)\)$`)

// notAboutSettings has the error codes for a consumer that was withdrawn, or whose stream is missing.
var notAboutSettings = []jswire.Code{jswire.CodeNotAssigned, jswire.CodeStreamNotFound, jswire.CodeStreamInvalid}

// A Refusal is a consumer that a server does not load, because of settings that the cluster has accepted. A server
// checks more when it loads a consumer than when it updates one. It tries again only after a restart, or an update of
// that consumer.
type Refusal struct {
	Group
	// Reason quotes the server.
	Reason string
}

// Refusals returns the consumers that the server has refused, sorted by account, stream and name.
func (h Health) Refusals() (refusals []Refusal) {
	for id, problem := range h.Groups {
		match := refusal.FindStringSubmatch(problem)
		hasCode := func(code jswire.Code) bool { return fmt.Sprint(code) == match[2] }
		if match != nil && !slices.ContainsFunc(notAboutSettings, hasCode) {
			refusals = append(refusals, Refusal{Group: id, Reason: msgfmt.Truncate(match[1], maxProblemBytes)})
		}
	}

	slices.SortFunc(refusals, func(a, b Refusal) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Consumer, b.Consumer))
	})
	return refusals
}

// DescribeUnlisted returns Unlisted as a sentence about the named server, or "".
func (h Health) DescribeUnlisted(server string) string {
	if h.Unlisted == "" {
		return ""
	}
	return server + " may store streams that it has not loaded, because " + h.Unlisted
}

// maxProblemBytes limits the text that is quoted from a server.
const maxProblemBytes = 400

// whyUnchecked returns what follows the name of a server whose streams were not checked.
func (h Health) whyUnchecked() string {
	if h.endedEarly() {
		return " stopped the health check before the streams: " + h.Problem
	}
	if h.Denied {
		return " did not receive the health check, because the system user may not publish to " + HealthSubject
	}
	return " did not answer the health check"
}

// HealthSubject is the subject on which the system account requests the health checks.
const HealthSubject = "$SYS.REQ.SERVER.PING.HEALTHZ"

// endedEarly reports whether a check of the server or the meta group failed, after which no stream is checked.
func (h Health) endedEarly() bool { return h.Groups[Group{}] != "" }

// summarizeHealth evaluates the health checks of a server that reported the given groups. err is the request's error.
func summarizeHealth(reply monitorapi.Healthz, err error, reports []Report) Health {
	if err != nil {
		h := Health{Unknown: true, Denied: errors.Is(err, nats.ErrPermissionViolation)}
		h.Unlisted = "it" + h.whyUnchecked()
		return h
	}

	listed := map[Group]bool{}
	for _, report := range reports {
		listed[report.Group] = report.Group.Stream != ""
	}

	var h Health
	byText := func(a, b monitorapi.HealthError) int { return strings.Compare(a.Error, b.Error) }
	for _, check := range slices.SortedFunc(slices.Values(reply.Errors), byText) {
		text := msgfmt.Truncate(check.Error, maxProblemBytes)
		says := func(a, b string) bool { return strings.Contains(check.Error, a) || strings.Contains(check.Error, b) }
		if !h.WriteFailed && says("write error", "no space left") {
			h.Problem = text
			h.WriteFailed = true
		}

		h.Problem = cmp.Or(h.Problem, text)
		if h.Groups == nil {
			h.Groups = map[Group]string{}
		}
		h.Groups[Group{Account: check.Account, Stream: check.Stream, Consumer: check.Consumer}] = check.Error
		h.AccountMissing = h.AccountMissing || says("can not lookup account", "could not be resolved")
		// Any other failure concerns an account or stream that is not loaded, or ends the checks before the streams.
		if h.Unlisted == "" && !listed[Group{Account: check.Account, Stream: check.Stream}] {
			h.Unlisted = "it reports: " + text
		}
	}
	return h
}
