package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// maxSilence is how long a comparison continues while the compared server does not reply. It covers two of the slowest
// polls. The comparisons of other servers wait meanwhile.
const maxSilence = 5 * time.Minute

// A comparison has the other replicas searched for the messages that one server lacks. It follows each verification,
// and any difference between the counts that no known change explains. A cluster runs one at a time.
type comparison struct {
	server string
	// scan is the ID of the verification that it follows, or "".
	scan    string
	streams []settled.Group
	started time.Time
	// searches has the outlines for each other server. It is nil until the server has reported them.
	searches map[string][]scrub.Outline
	results  results
	// done counts the bytes that the searches have read.
	done int64
	// isWanted is true once this reconcile has asked for it.
	isWanted bool
}

// results has the streams of which a server lacks messages, or that could not be compared.
type results map[settled.Group]scrub.Surplus

// add keeps the worst result of a stream.
func (all results) add(id settled.Group, found scrub.Surplus) {
	worst, exists := all[id]
	span := worst.Span.Span(found.Span)
	if !exists || found.Messages > worst.Messages {
		worst = found
	}
	worst.Span = span
	all[id] = worst
}

func groupOf(id scrub.StreamID) settled.Group {
	return settled.Group{Account: id.Account, Stream: id.Name}
}

func idOf(g settled.Group) scrub.StreamID { return scrub.StreamID{Account: g.Account, Name: g.Stream} }

// compareVerified follows a verification, advances the comparison after it, and reports whether both have ended.
func (a Actor) compareVerified(
	ctx context.Context, snap observe.Snapshot, r *Result, server string, start time.Time, state agent.State,
) (ended *comparison, hasEnded bool) {
	scan := verificationRequest(snap.Known().Get(server), start, 0).ID
	c := a.Memory.comparison
	isRunning := c != nil && c.scan == scan
	if !canFinish(snap, server, state) {
		r.follow(a.Clock.Since(start), state.Progress)
		if isRunning {
			c.isWanted = a.Clock.Since(a.Memory.comparedAt) < maxSilence
		}
		return nil, false
	}
	if state.Report == nil {
		return &comparison{}, true
	}

	if !isRunning {
		c = &comparison{server: server, scan: scan, started: a.Clock.Now()}
		for id, g := range snap.Settled.Replicas {
			if own := g.On(server); id.Consumer == "" && g.Size > 1 && own.Server != "" && own.Created.Before(start) {
				c.streams = append(c.streams, id)
			}
		}
		c.plan(snap, state, a.Tracker)
	}

	if len(c.searches) > 0 {
		a.Memory.comparison = cmp.Or(a.Memory.comparison, c)
		if a.Memory.comparison != c || !a.search(ctx, snap, r, c) {
			return nil, false
		}
	}

	c.addMissing(snap, r, a.Clock.Now())
	return c, true
}

// withoutExplainedGaps returns the report without the unverified streams in whose gaps no other replica has a message.
func (c *comparison) withoutExplainedGaps(report scrub.Report) *scrub.Report {
	open := lists.Filter(report.Streams, func(s scrub.Stream) bool {
		_, hasResult := c.results[groupOf(s.StreamID)]
		return !s.NeedsComparison || hasResult || !slices.Contains(c.streams, groupOf(s.StreamID))
	})
	report.Intact += len(report.Streams) - len(open)
	report.Streams = open
	return &report
}

// compareDoubted advances the comparison of the streams whose counts differ. It first drops that of a verification
// which no longer waits for it.
func (a Actor) compareDoubted(ctx context.Context, snap observe.Snapshot, r *Result) {
	if c := a.Memory.comparison; c != nil && c.scan != "" {
		if c.isWanted {
			c.isWanted = false
			return
		}
		for peer := range c.searches {
			a.stop(ctx, snap.Known().Get(peer), agent.Comparison)
		}
		a.Memory.comparison = nil
		r.pollWithin(step.WhenBusy) // another one can follow
	}

	for _, server := range snap.Known().Names() {
		if streams := a.Tracker.Doubted(server); a.Memory.comparison == nil && len(streams) > 0 {
			a.Memory.comparison = &comparison{server: server, streams: streams, started: a.Clock.Now()}
		}
	}
	c := a.Memory.comparison
	if c == nil {
		return
	}

	if c.searches == nil {
		request := c.request(snap, c.server)
		request.Streams = lists.Map(c.streams, idOf)
		request.OnlyOutlines = true
		state := a.ensure(ctx, snap, c.server, agent.Comparison, request)
		r.follow(a.Clock.Since(c.started), state.Progress)
		c.done = state.Done
		if !state.HasEnded() {
			return
		}
		c.plan(snap, state, a.Tracker)
	}

	if a.search(ctx, snap, r, c) {
		c.addMissing(snap, r, a.Clock.Now())
		for _, id := range c.streams {
			a.Tracker.Resolve(id, c.server, c.results[id])
		}
	}
}

func (c *comparison) request(snap observe.Snapshot, server string) scrub.Request {
	return scrub.Request{
		ID:             digest.Of([]any{c.server, c.scan, c.started}),
		BytesPerSecond: snap.Known().ScanRate(snap.Cluster, server),
		Outlines:       c.searches[server],
	}
}

// plan assigns the outlines of a scan that has ended to the other servers, unless the counts suffice.
func (c *comparison) plan(snap observe.Snapshot, state agent.State, tracker *damage.Tracker) {
	outlines := map[settled.Group]scrub.Outline{}
	if state.Report != nil {
		for _, o := range state.Report.Outlines {
			outlines[groupOf(o.StreamID)] = o
		}
	}

	c.searches = map[string][]scrub.Outline{}
	c.results = results{}
	for _, id := range c.streams {
		g := snap.Settled.Replicas[id]
		own := g.On(c.server)
		if c.scan != "" && (len(g.Replicas) < g.Size || !lists.All(g.Replicas, takesPart)) {
			c.results.add(id, scrub.Surplus{Unknown: "a replica is unavailable, or is being copied"})
		}

		o, isOutlined := outlines[id]
		isLate := tracker.IsLate(id, c.server)
		onlyCountsTell := own.InMemory || !replicas.LacksMessages(g.Reason) || isLate || g.LacksOverdue(c.server)
		switch {
		case isLate && own.State != replicas.Current:
			c.results.add(id, scrub.Surplus{Unknown: "it is catching up after an outage"})
		case slices.Contains(g.Damaged, c.server) && g.Reason == v1beta1.ReasonPurgeMissed:
			c.results.add(id, scrub.Surplus{Unknown: "it has messages that the other replicas have purged"})
		case slices.Contains(g.Damaged, c.server) && onlyCountsTell:
			c.results.add(id, scrub.Surplus{Unknown: "its counts differ, which is not confirmed yet"})
		case own.InMemory || g.WithoutMissedPurge().HasEverySequence(c.server):
		case !isOutlined:
			c.results.add(id, scrub.Surplus{Unknown: "it changed during the scan, or the sidecar needs a rolling restart"})
		default:
			c.assign(o, g.WithoutMissedPurge())
		}
	}
}

func takesPart(r replicas.Replica) bool {
	return r.State == replicas.Current || r.State == replicas.Lagging
}

// assign has the other replicas searched for what the outline lacks.
func (c *comparison) assign(o scrub.Outline, g replicas.Group) {
	if o.IsCoarse {
		c.results.add(groupOf(o.StreamID), scrub.Surplus{Unknown: "too many gaps, so only those between files were compared"})
	}

	o.Former = g.Tolerance.Former
	if own := g.On(c.server); own.IsFull() {
		o.Former.First = max(o.Former.First, own.First.Max)
	}
	for _, other := range g.Without([]string{c.server}).Replicas {
		if takesPart(other) || c.scan == "" {
			c.searches[other.Server] = append(c.searches[other.Server], o)
		}
	}
}

// search starts or polls the searches, and reports whether all have ended.
func (a Actor) search(ctx context.Context, snap observe.Snapshot, r *Result, c *comparison) bool {
	c.isWanted = true
	a.Memory.comparedAt = a.Clock.Now()
	peers := slices.Sorted(maps.Keys(c.searches))
	states := make([]agent.State, len(peers))
	observe.Concurrently(ctx, len(peers), func(i int) {
		states[i] = a.ensure(ctx, snap, peers[i], agent.Comparison, c.request(snap, peers[i]))
	})

	for i, peer := range peers {
		c.done = max(c.done, states[i].Done)
		if states[i].HasEnded() {
			c.collect(snap, peer, states[i])
			delete(c.searches, peer)
		} else { // a search does not know how much it will read
			r.follow(a.Clock.Since(c.started), scrub.Progress{Done: states[i].Done, Total: states[i].Done})
		}
	}
	if len(c.searches) > 0 {
		return false
	}

	a.Memory.comparison = nil
	r.pollWithin(step.WhenBusy) // another one can follow
	return true
}

// collect adds the results of a search that has ended.
func (c *comparison) collect(snap observe.Snapshot, peer string, state agent.State) {
	for _, o := range c.searches[peer] {
		found := scrub.Surplus{Unknown: state.Failure}
		if state.Report != nil {
			found = lists.FirstOrZero(state.Report.Surplus, func(s scrub.Surplus) bool { return s.StreamID == o.StreamID })
		}

		id := groupOf(o.StreamID)
		g := snap.Settled.Replicas[id]
		switch {
		case found.Unknown != "":
			c.results.add(id, scrub.Surplus{Unknown: "on " + peer + ", " + found.Unknown})
		case found.Messages == 0:
		case c.scan != "" && g.Tolerance.Accepted.Span(found.Span) == g.Tolerance.Accepted:
		case !g.On(c.server).Created.Equal(o.Created) || !takesPart(g.On(peer)):
			c.results.add(id, scrub.Surplus{Unknown: "a replica was replaced or stopped meanwhile"})
		default:
			c.results.add(id, found)
		}
	}
}

// addMissing lists the losses that a comparison has found.
func (c *comparison) addMissing(snap observe.Snapshot, r *Result, now time.Time) {
	for _, lost := range c.results {
		if lost.Messages > 0 {
			r.Damage = damage.AddMissing(snap, r.Damage, c.server, lost, now)
		}
	}
}

// suspectedOn returns the streams of which the server is suspected to lack messages that another has.
func suspectedOn(entries []v1beta1.DamagedStream, server string) (streams []string) {
	for _, d := range entries {
		if replicas.IsSuspected(d) && replicas.LacksMessages(d.Reason) && slices.Contains(d.Damaged, server) {
			streams = append(streams, idOf(d.GroupReference).String())
		}
	}
	return streams
}

// amend returns the result of a verification, given that of the server's files and its suspected streams.
func (all results) amend(
	result common.VerificationResult, message string, differing []string,
) (common.VerificationResult, string) {
	byCause := map[string][]string{}
	for id, found := range all {
		if found.Messages > 0 {
			differing = append(differing, idOf(id).String())
		} else {
			byCause[found.Unknown] = append(byCause[found.Unknown], idOf(id).String())
		}
	}

	differs := "it lacks messages of " + msgfmt.Names(lists.Unique(differing))
	switch {
	case result == common.Unverified && len(differing) > 0: // a removal must not trust its files
		return result, differs + "; " + message
	case result != common.Verified || len(differing)+len(byCause) == 0:
		return result, message
	case len(differing) > 0:
		return common.Differs, differs
	}

	causes := lists.Map(slices.Sorted(maps.Keys(byCause)), func(cause string) string {
		// An account's key has 56 characters, so a few names would leave no room for the cause.
		return fmt.Sprintf("stream %s: %s", msgfmt.Within(lists.Unique(byCause[cause]), maxMessage/2), cause)
	})
	return common.NotCompared, msgfmt.ReasonsWithin(causes, maxMessage)
}
