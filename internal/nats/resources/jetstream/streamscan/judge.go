package streamscan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// A Verdict is what is known about the replicas of a stream.
type Verdict int

const (
	// Pending means that there is no result yet.
	Pending Verdict = iota
	// Verified means that every replica is intact and current, and that they have the same messages.
	Verified
	// Unverifiable means that no sidecar can judge some replica, or that it may lack messages. No damage was found.
	Unverifiable
	// Failed means that a scan should be possible, but has given no result.
	Failed
	// Damaged means that a replica is corrupt or has a hole, or that each may lack messages.
	Damaged
)

// A Result is the state of a stream's check.
type Result struct {
	Verdict Verdict
	// Cause explains any verdict but Verified.
	Cause string
	// Suspects has the servers whose replica must not be trusted before a repair.
	Suspects []string
	// Preferred has the servers whose replica has passed its scan, if another has left a doubt or may lack messages.
	Preferred []string
	// IsExpired is true while the check is being repeated.
	IsExpired bool
	// Measure is the progress of a Pending check. It is the zero value while the check waits for its turn.
	Measure wait.Measure
}

func resultf(verdict Verdict, format string, args ...any) Result {
	return Result{Verdict: verdict, Cause: fmt.Sprintf(format, args...)}
}

// following returns the result that counts after a repeated check. A failure does not clear known damage.
func (r Result) following(previous Result) Result {
	if r.Verdict == Failed && previous.Verdict == Damaged {
		return previous
	}
	return r
}

// lifetime returns how long the result of scans with the given duration counts.
func (r Result) lifetime(duration time.Duration) time.Duration {
	if r.Verdict == Failed {
		return minLifetime
	}
	return max(minLifetime, lifetimeFactor*duration)
}

// judge returns the result for a stream. scans has the final state for each of its members that has a sidecar. The
// group must have been observed after they ended.
func judge(members []string, scans map[string]agent.State, g replicas.Group) Result {
	evidence := replicas.Evidence{Group: g, Scans: map[string]scrub.Stream{}}
	var results []Result
	for _, server := range members {
		state, hasSidecar := scans[server]
		switch {
		case !hasSidecar:
			results = append(results, resultf(Unverifiable, "%s has no sidecar", server))
		case state.Report == nil || len(state.Report.Streams) != 1:
			results = append(results, resultf(Failed, "the scan failed on %.300s", state.Failure))
		default:
			evidence.Scans[server] = state.Report.Streams[0]
			results = append(results, judgeFiles(server, evidence))
		}
	}
	results = append(results, compare(evidence))

	for _, verdict := range []Verdict{Damaged, Failed, Unverifiable} { // worst first
		if found := lists.Filter(results, func(r Result) bool { return r.Verdict == verdict }); len(found) > 0 {
			result := join(found)
			result.Preferred = preferred(members, evidence)
			return result
		}
	}
	return Result{Verdict: Verified}
}

// preferred returns Result.Preferred.
func preferred(members []string, e replicas.Evidence) []string {
	fuller := lists.Filter(members, func(server string) bool { return !lacksMessages(e, server) })
	passed := lists.Filter(fuller, func(server string) bool {
		files, isScanned := e.Scans[server]
		return isScanned && files.IsIntact()
	})

	switch {
	case len(passed) > 0 && len(passed) < len(e.Scans):
		return passed
	case len(fuller) < len(members):
		return fuller
	}
	return nil
}

// join combines results that have the same verdict.
func join(results []Result) Result {
	causes := lists.Map(results, func(r Result) string { return r.Cause })
	return Result{
		Verdict:  results[0].Verdict,
		Cause:    strings.Join(lists.Unique(causes), "; "),
		Suspects: lists.FlatMap(results, func(r Result) []string { return r.Suspects }),
	}
}

// judgeFiles returns the result for one replica by itself.
func judgeFiles(server string, e replicas.Evidence) Result {
	files := e.Scans[server]
	replica := e.Group.On(server)
	switch {
	case files.Damage != "":
		return Result{Verdict: Damaged, Cause: fmt.Sprintf("%s has %.150s", server, files.Damage), Suspects: []string{server}}
	case replica.Server == "":
		return resultf(Failed, "%s does not report the stream", server)
	case files.Unverified != "":
		return resultf(Unverifiable, "%s is unverified: %.300s", server, files.Unverified)
	case !files.Created.Equal(replica.Created):
		return resultf(Failed, "the replica on %s was replaced", server)
	case replica.CanHideMissingFile():
		return resultf(Unverifiable, "its deleted messages could hide a missing file")
	}
	return Result{Verdict: Verified}
}

// compare looks for the messages that a server has already dropped, after which its files are valid again. A difference
// that proves no damage only decides which replicas may lead the copy.
func compare(e replicas.Evidence) Result {
	g := e.Group
	all := lists.Map(g.Replicas, func(r replicas.Replica) string { return r.Server })
	lacking := lists.Filter(all, func(server string) bool { return lacksMessages(e, server) })
	hasHole := g.HasHole() || (e.IsComplete() && e.HasHole())
	hasSoundSource := len(lacking) < len(all) && !hasHole
	switch {
	case g.IsProven() || (replicas.LacksMessages(g.Reason) && !hasSoundSource):
		return Result{Verdict: Damaged, Cause: "its replicas differ", Suspects: all}
	case !g.IsComparable() || (g.Reason != "" && !g.IsSuspicion()):
		return resultf(Failed, "its replicas are not all current")
	case g.Reason == clusterv1beta1.ReasonPurgeMissed:
		return resultf(Unverifiable, "%s may have purged messages", msgfmt.Names(g.Damaged))
	case len(lacking) == 0:
		return Result{Verdict: Verified}
	case hasSoundSource:
		return resultf(Unverifiable, "%s may lack messages of the other replicas", msgfmt.Names(lacking))
	}

	// Holes of the same size leave the counts equal. No repair covers them, so only the user can choose a replica.
	holes := lists.Map(all, func(server string) string {
		return fmt.Sprintf("%s lacks %d", server, e.Missing(server).Count())
	})
	return resultf(Damaged, "of the messages on other replicas, %s", strings.Join(holes, ", "))
}

// lacksMessages reports whether the counts or the scans show that another replica has messages that the server's lacks.
func lacksMessages(e replicas.Evidence, server string) bool {
	return slices.Contains(e.Group.Damaged, server) || (e.IsComplete() && len(e.Missing(server)) > 0)
}
