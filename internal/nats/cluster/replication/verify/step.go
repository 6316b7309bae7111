// Package verify has the servers' sidecars scan their files. A verification reads all streams of a server. Those
// that a user or a removal waits for run concurrently, and the others one at a time. An examination reads the damaged
// streams on all their servers.
//
// Scans change nothing. Their IDs derive from the status, so a controller that restarts finds them still running in the
// sidecars.
package verify

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

const (
	// patience is how long a sidecar may be unreachable before its scan has failed.
	patience = time.Minute
	// coolDown is how long a sidecar that ran out of memory gets no scan, because each exit makes its Pod unready.
	coolDown = 30 * time.Minute
	// MaxAge is how long a result may wait to be collected, or to be used by a removal.
	MaxAge = 6 * time.Hour
	// shortScan is how long a scan is polled rapidly.
	shortScan = 10 * time.Second
	// overtimeShare of its age is the least that a scan is expected to need yet, since it can wait or read again.
	overtimeShare = 0.25
)

// Memory is kept between the reconciles of a cluster. Losing it only delays a result.
type Memory struct {
	// unreachable maps each attempt that fails to the time of its first failure.
	unreachable sync.Map
	// examination is the one in progress, or nil.
	examination *examination
	// comparison is the one in progress, or nil.
	comparison *comparison
	// comparedAt is when one last ran. The result of a scan does not expire while it waits for that.
	comparedAt time.Time
	// awaited has the servers that had an awaited verification in the last reconcile.
	awaited []string
	// collected is the time of the last collectFindings.
	collected time.Time
}

type attempt struct{ server, scan string }

// An Actor advances the scans.
type Actor struct {
	step.Env
	Memory *Memory
	// Tracker has the differences between counts that need a comparison.
	Tracker *damage.Tracker
	// Transport is that of agent.Client.
	Transport http.RoundTripper
	// Installed is true if the controller gives servers the sidecar.
	Installed bool
}

// Result has the next status.verification and status.examination, and the damaged and suspected streams.
type Result struct {
	Status      verification.Status
	Examination v1beta1.Examination
	Damage      []v1beta1.DamagedStream
	// Partial is the next status.partialScans.
	Partial []v1beta1.PartialScan
	// Verified and Examined measure the running verification and examination, for the operations that wait for them.
	Verified, Examined wait.Measure
	// ExaminedShare says roughly how much the examination has read, or is "". It changes only a few times in each.
	ExaminedShare string
	// Poll is the longest delay until the next reconcile, or 0.
	Poll time.Duration
}

func (r *Result) pollWithin(delay time.Duration) { r.Poll = min(cmp.Or(r.Poll, delay), delay) }

// follow asks for the next poll of a scan of the given age. A reconcile reads every Raft group, so a long scan gets
// none for its progress, which the regular ones record. It gets one when it is expected to end.
func (r *Result) follow(age time.Duration, progress scrub.Progress) {
	r.pollWithin(untilNextPoll(age, progress))
}

func untilNextPoll(age time.Duration, progress scrub.Progress) time.Duration {
	if age < shortScan {
		return step.WhenBusy
	}

	left := overtimeShare * float64(age)
	if progress.Done > 0 && progress.Done < progress.Total {
		unread := float64(progress.Total-progress.Done) / float64(progress.Done)
		left = max(left, min(unread, 1)*float64(age)) // an early estimate is too high, because of the time to start
	}

	longest := step.WhenSettled
	if progress.Total == 0 { // an unreachable sidecar gets several attempts within patience
		longest = step.WhenUnsettled
	}
	return max(time.Duration(min(left, float64(longest))), step.WhenBusy)
}

// Run starts and follows scans. entries has those that the counts lead to.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot, entries []v1beta1.DamagedStream) Result {
	result := Result{Damage: entries, Partial: currentPartialScans(snap.Cluster.Status)}
	if snap.Cluster.Spec.JetStream != nil {
		a.collectFindings(ctx, snap, &result)
		a.verify(ctx, snap, &result)
		a.compareDoubted(ctx, snap, &result)
		a.examine(ctx, snap, &result)
	}

	if c := a.Memory.comparison; c != nil && len(result.Verified.Left) > 0 { // a verification can wait for it
		result.Verified.Left[0] -= c.done
		result.Verified.Attempt += c.started.String()
	}
	return result
}

// ensure starts a scan unless it has been started, and returns its state. It repeats one whose result is too old.
func (a Actor) ensure(
	ctx context.Context, snap observe.Snapshot, name string, slot agent.Slot, request scrub.Request,
) agent.State {
	server := snap.Known().Get(name)
	if why := a.whyNoSidecar(snap.Cluster, server); why != "" {
		return agent.State{Failure: why}
	}
	if a.Clock.Since(server.ScrubOutOfMemory()) < coolDown {
		return agent.State{Failure: "its sidecar ran out of memory; raise the limit in spec.verification.resources"}
	}

	state, err := a.client(server).Ensure(ctx, slot, request)

	key := attempt{server: name, scan: request.ID}
	if err != nil {
		since, _ := a.Memory.unreachable.LoadOrStore(key, a.Clock.Now())
		if a.Clock.Since(since.(time.Time)) < patience {
			return agent.State{}
		}
		state = agent.State{Failure: err.Error()}
	}
	a.Memory.unreachable.Delete(key)

	if min(state.Age, a.Clock.Since(a.Memory.comparedAt)) >= MaxAge {
		a.stop(ctx, server, slot)
		return agent.State{}
	}
	return state
}

// endOf returns when a scan ended that has just reported the state.
func endOf(state agent.State, now time.Time) time.Time { return now.Add(-max(state.Age, 0)) }

// measure returns the reading of a scan on the given servers, which have read done of total bytes.
func measure(snap observe.Snapshot, id string, done, total int64, servers ...string) wait.Measure {
	for _, name := range servers {
		if pod := snap.Known().Get(name).Pod; pod != nil { // a sidecar that restarts begins again
			id += fmt.Sprint(pod.UID, snap.Known().Get(name).ScrubOutOfMemory().Unix())
		}
	}
	return wait.Measure{
		Item:     "the scan of " + msgfmt.Names(servers),
		Position: scrub.Progress{Done: done, Total: total}.Position(),
		Left:     []int64{-done},
		Attempt:  id,
	}
}

// stop ends a scan that is no longer needed. If that fails, the scan runs to its end.
func (a Actor) stop(ctx context.Context, server observe.Server, slot agent.Slot) {
	if server.HasScrub() {
		_ = a.client(server).Stop(ctx, slot)
	}
}

func (a Actor) client(server observe.Server) agent.Client {
	return agent.Client{Transport: a.Transport, URL: server.ScrubURL(), Token: string(server.Pod.UID)}
}
