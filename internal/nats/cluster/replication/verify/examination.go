package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// An examination has one scan on each server with a replica of some damaged streams.
type examination struct {
	v1beta1.Examination
	// subjects has the subjectOf each entry at the start.
	subjects []string
	scans    []serverScan
}

type serverScan struct {
	server  string
	streams []scrub.StreamID
	state   agent.State
	// progress is the last that the sidecar reported. The state of a scan that has ended has none.
	progress scrub.Progress
	ended    time.Time
	// failures counts the earlier attempts.
	failures int
}

// maxRetries is how often a failed scan is repeated before its replicas count as unverified.
const maxRetries = 2

// subjectLength is the schema's limit on the subject of an examination.
const subjectLength = 16

// subjectOf changes when an entry needs newer scans.
func subjectOf(snap observe.Snapshot, d v1beta1.DamagedStream) string {
	return d.ID + "/" + damage.Occasion(snap, d)
}

// examine advances the examination of the entries that need one. It concludes one reconcile after the scans have
// ended, so that the snapshot is newer than they are.
func (a Actor) examine(ctx context.Context, snap observe.Snapshot, r *Result) {
	now := a.Clock.Now()
	e := a.Memory.examination
	if e != nil && !slices.ContainsFunc(r.Damage, e.covers(snap)) {
		observe.Concurrently(ctx, len(e.scans), func(i int) {
			a.stop(ctx, snap.Known().Get(e.scans[i].server), agent.Examination)
		})
		e = nil
	}
	if e == nil || e.isOvertaken(snap, r.Damage) {
		e = newExamination(snap, r.Damage, now)
	}
	a.Memory.examination = e
	if e == nil {
		needsScans := func(d v1beta1.DamagedStream) bool { return damage.NeedsExamination(snap, d) }
		if slices.ContainsFunc(r.Damage, needsScans) { // the scans can still run while a replica does not respond
			r.Examination = snap.Cluster.Status.Examination
		}
		return
	}

	r.follow(now.Sub(e.StartedAt.Time), scrub.Progress{})
	if e.hasEnded() {
		r.Damage = e.conclude(snap, r.Damage)
	} else {
		a.poll(ctx, snap, e, now)
		if e.hasEnded() {
			r.pollWithin(step.WhenBusy)
		}
	}

	r.Examined = e.measure(snap)
	r.ExaminedShare = e.describeShare()
	if slices.ContainsFunc(r.Damage, e.covers(snap)) {
		r.Examination = e.Examination
	} else {
		r.pollWithin(step.WhenBusy) // a repair can follow
	}
}

// poll starts the scans, and updates the state of those that have not ended.
func (a Actor) poll(ctx context.Context, snap observe.Snapshot, e *examination, now time.Time) {
	servers := observe.Servers(lists.Map(e.scans, func(s serverScan) observe.Server { return snap.Known().Get(s.server) }))
	observe.Concurrently(ctx, len(e.scans), func(i int) {
		scan := &e.scans[i]
		if scan.state.HasEnded() {
			return
		}

		scan.state = a.ensure(ctx, snap, scan.server, agent.Examination, scrub.Request{
			ID:             e.Subject + "/" + e.StartedAt.UTC().Format(time.RFC3339),
			BytesPerSecond: servers.ScanRate(snap.Cluster, scan.server),
			Streams:        scan.streams,
		})
		if scan.state.Failure != "" && scan.failures < maxRetries {
			a.stop(ctx, servers[i], agent.Examination) // the sidecar forgets the failure
			scan.failures++
			scan.state = agent.State{}
		}
		if scan.state.Total > 0 {
			scan.progress = scan.state.Progress
		}
		if scan.state.HasEnded() {
			scan.ended = endOf(scan.state, now)
		}
	})
}

// describeShare returns Result.ExaminedShare, which follows the slowest of the running scans.
func (e *examination) describeShare() string {
	const (
		complete    = 100
		percentStep = 10
	)

	var percents []int
	for _, scan := range e.scans {
		if p := scan.progress; p.Total > 0 && !scan.state.HasEnded() {
			percents = append(percents, int(complete*float64(p.Done)/float64(p.Total)))
		}
	}
	if len(percents) == 0 {
		return ""
	}

	percent := slices.Min(percents)
	if percent >= complete {
		return "all files are read, and a busy stream can need three minutes for its next index"
	}
	return fmt.Sprintf("%d%% of the files are read", percent-percent%percentStep)
}

// measure adds up the scans.
func (e *examination) measure(snap observe.Snapshot) wait.Measure {
	var done, total int64
	var servers []string
	var failures []int
	for _, scan := range e.scans {
		done += scan.progress.Done
		total += scan.progress.Total
		servers = append(servers, scan.server)
		failures = append(failures, scan.failures)
	}

	id := fmt.Sprint(e.StartedAt.Unix(), failures)
	return measure(snap, id, done, total, servers...)
}

// due returns the entries that need an examination, and whose replicas are available for it.
func due(snap observe.Snapshot, entries []v1beta1.DamagedStream) []v1beta1.DamagedStream {
	return lists.Filter(entries, func(d v1beta1.DamagedStream) bool {
		return damage.NeedsExamination(snap, d) && damage.CanConclude(snap, d)
	})
}

// newExamination returns the examination of the entries that are due, or nil. It continues the one in the status,
// if that has the same subject.
func newExamination(snap observe.Snapshot, entries []v1beta1.DamagedStream, now time.Time) *examination {
	e := &examination{}
	streams := map[string][]scrub.StreamID{}
	for _, d := range due(snap, entries) {
		e.subjects = append(e.subjects, subjectOf(snap, d))
		for _, server := range damage.Examinees(snap, d) {
			streams[server] = append(streams[server], idOf(d.GroupReference))
		}
	}
	if len(streams) == 0 {
		return nil
	}

	for _, server := range slices.Sorted(maps.Keys(streams)) {
		e.scans = append(e.scans, serverScan{server: server, streams: streams[server]})
	}

	e.Subject = digest.Of(e.subjects)[:subjectLength]
	e.StartedAt = metav1.NewTime(now.Truncate(time.Second))
	if recorded := snap.Cluster.Status.Examination; recorded.Subject == e.Subject {
		e.StartedAt = recorded.StartedAt
	}
	return e
}

// covers returns a function that reports whether an entry waits for this examination.
func (e *examination) covers(snap observe.Snapshot) func(v1beta1.DamagedStream) bool {
	return func(d v1beta1.DamagedStream) bool {
		return damage.NeedsExamination(snap, d) && slices.Contains(e.subjects, subjectOf(snap, d))
	}
}

func (e *examination) hasEnded() bool {
	return lists.All(e.scans, func(scan serverScan) bool { return scan.state.HasEnded() })
}

// isOvertaken reports whether the examination only waits for unavailable replicas, while other entries are due.
func (e *examination) isOvertaken(snap observe.Snapshot, entries []v1beta1.DamagedStream) bool {
	waiting := due(snap, entries)
	return e.hasEnded() && len(waiting) > 0 && !slices.ContainsFunc(waiting, e.covers(snap))
}

// conclude returns the entries with the results.
func (e *examination) conclude(snap observe.Snapshot, entries []v1beta1.DamagedStream) (next []v1beta1.DamagedStream) {
	isCovered := e.covers(snap)
	last := slices.MaxFunc(e.scans, func(a, b serverScan) int { return a.ended.Compare(b.ended) })
	for _, d := range entries {
		remains := true
		if isCovered(d) && damage.CanConclude(snap, d) {
			d, remains = damage.Conclude(snap, d, e.results(idOf(d.GroupReference), damage.Examinees(snap, d)))
			d.ExaminedAt = new(metav1.NewTime(last.ended.Truncate(time.Second)))
		}
		if remains {
			next = append(next, d)
		}
	}
	return next
}

// results returns the result for a stream on each of the servers.
func (e *examination) results(id scrub.StreamID, servers []string) map[string]scrub.Stream {
	results := map[string]scrub.Stream{}
	for _, server := range servers {
		state := lists.FirstOrZero(e.scans, func(scan serverScan) bool { return scan.server == server }).state
		results[server] = scrub.Stream{Unverified: cmp.Or(state.Failure, "it was not scanned")}
		if state.Report == nil {
			continue
		}
		found, exists := lists.Lookup(state.Report.Streams, func(s scrub.Stream) bool { return s.StreamID == id })
		if exists {
			results[server] = found
		}
	}
	return results
}
