package streamscan

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

const (
	pollInterval = time.Second / 2
	// A sidecar may be unreachable, and the replicas may disagree after their scans, for minPatience plus the time
	// that the scans have taken, divided by patienceDivisor. A brief problem then wastes no long scan.
	minPatience     = 10 * time.Second
	patienceDivisor = 10
	// coolDown is how long a sidecar that ran out of memory gets no scan, because each exit makes its Pod unready.
	coolDown = 30 * time.Minute
)

// An attempt scans the replicas of a stream once.
type attempt struct {
	*Scanner
	// id is the same for each attempt of a check, in any process.
	id                 string
	stream             Stream
	requesterNamespace string
	onProgress         func(m wait.Measure, scanTime time.Duration)
	// hasSuccessor reports whether another check or process can join the scans.
	hasSuccessor func() bool
}

// run returns the result, and how long the scans took. Each namespace has one place in a NatsCluster's queue.
func (a attempt) run(ctx context.Context) (Result, time.Duration) {
	leaveNamespace, err := a.queues.enter(ctx, "from/"+a.requesterNamespace+"/"+a.stream.Cluster)
	if err != nil {
		return resultOf(err), 0
	}
	defer leaveNamespace()

	at, err := a.locate(ctx)
	if err != nil {
		return resultOf(err), 0
	}

	leaveCluster, err := a.queues.enter(ctx, "in/"+at.cluster.Namespace+"/"+at.cluster.Name)
	if err != nil {
		return resultOf(err), 0
	}
	defer leaveCluster()

	at.servers, err = a.readServers(ctx, &at.cluster, a.stream.Members...) // the wait can have taken hours
	if err != nil {
		return resultOf(err), 0
	}

	start := time.Now()
	scans := a.scanAll(ctx, at)
	duration := time.Since(start)

	observeGroup := func() replicas.Group { return at.observe(ctx).Replicas[at.id] }
	group := awaitAgreement(ctx, patienceAfter(duration), observeGroup)
	return judge(a.stream.Members, scans, group), duration
}

func patienceAfter(scanTime time.Duration) time.Duration {
	return minPatience + scanTime/patienceDivisor
}

func resultOf(err error) Result {
	if errors.Is(err, errNotManaged) {
		return notManaged
	}
	return Result{Verdict: Failed, Cause: err.Error()}
}

// scanAll scans the stream on all its servers that have a sidecar, at the same time. One failure ends all scans.
func (a attempt) scanAll(ctx context.Context, at location) map[string]agent.State {
	servers := lists.Filter(at.servers, observe.Server.HasScrub)
	requests := lists.Map(servers, func(server observe.Server) scrub.Request {
		return scrub.Request{
			ID:             a.id,
			BytesPerSecond: servers.ScanRate(&at.cluster, server.Name),
			Streams:        []scrub.StreamID{{Account: at.id.Account, Name: at.id.Stream}},
		}
	})

	id := a.id
	isJoined := joinScans(ctx, servers, requests)
	if !isJoined {
		id = rand.Text()
	}

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	start := time.Now()
	states := make([]agent.State, len(servers))
	var done, total atomic.Int64
	observe.Concurrently(ctx, len(servers), func(i int) {
		request := requests[i]
		request.ID = id
		var last scrub.Progress
		report, err := scan(ctx, servers[i], request, func(p scrub.Progress) {
			sum := scrub.Progress{Done: done.Add(p.Done - last.Done), Total: total.Add(p.Total - last.Total)}
			last = p
			a.onProgress(measure(id, sum), time.Since(start))
		})
		states[i].Report = report
		if err != nil {
			fail(fmt.Errorf("%s: %w", servers[i].Name, err))
			states[i].Failure = context.Cause(ctx).Error()
		}
	})

	if !a.hasSuccessor() {
		observe.Concurrently(context.WithoutCancel(ctx), len(servers), func(i int) {
			_ = sidecarOf(servers[i]).Stop(context.WithoutCancel(ctx), agent.Move) // otherwise the scan runs to its end
		})
	}

	scans := map[string]agent.State{}
	for i, server := range servers {
		scans[server.Name] = states[i]
	}
	return scans
}

// joinScans starts the scans, or finds those of an earlier process. It reports false if a sidecar may keep an old
// result under their ID. A result counts only while another scan of the same attempt is still running.
func joinScans(ctx context.Context, servers observe.Servers, requests []scrub.Request) bool {
	if slices.ContainsFunc(servers, isCoolingDown) {
		return false
	}

	states := make([]agent.State, len(servers))
	errs := make([]error, len(servers))
	observe.Concurrently(ctx, len(servers), func(i int) {
		states[i], errs[i] = sidecarOf(servers[i]).Ensure(ctx, agent.Move, requests[i])
	})
	if slices.ContainsFunc(states, func(s agent.State) bool { return s.Total > 0 && !s.HasEnded() }) {
		return true
	}

	for i, state := range states {
		if state.HasEnded() {
			errs[i] = sidecarOf(servers[i]).Stop(ctx, agent.Move)
		}
	}
	return errors.Join(errs...) == nil
}

func sidecarOf(server observe.Server) agent.Client {
	return agent.Client{URL: server.ScrubURL(), Token: string(server.Pod.UID)}
}

func isCoolingDown(server observe.Server) bool {
	return time.Since(server.ScrubOutOfMemory()) < coolDown
}

func measure(id string, p scrub.Progress) wait.Measure {
	return wait.Measure{
		Item:     "the scan of the replicas",
		Position: p.Position(),
		Left:     []int64{-p.Done},
		Attempt:  id,
	}
}

// scan follows one server's scan to its end. The sidecar ends a scan that stops advancing.
func scan(
	ctx context.Context, server observe.Server, request scrub.Request, onProgress func(scrub.Progress),
) (*scrub.Report, error) {
	if isCoolingDown(server) {
		return nil, errors.New("its sidecar ran out of memory; raise the limit in spec.verification.resources")
	}

	sidecar := sidecarOf(server)
	start := time.Now()
	lastReply := start
	var done int64
	for ctx.Err() == nil {
		state, err := sidecar.Ensure(ctx, agent.Move, request)
		switch {
		case errors.Is(err, agent.ErrOutdated):
			return &scrub.Report{Streams: []scrub.Stream{{Unverified: err.Error()}}}, nil
		case err != nil:
			if time.Since(lastReply) > patienceAfter(lastReply.Sub(start)) {
				return nil, err
			}
		case state.Report != nil:
			return state.Report, nil
		case state.Failure != "":
			return nil, errors.New(state.Failure)
		case state.Done < done:
			return nil, errors.New("its sidecar has restarted")
		default:
			lastReply = time.Now()
			done = state.Done
			onProgress(state.Progress)
		}
		_ = sleep.For(ctx, pollInterval)
	}
	return nil, ctx.Err()
}

// awaitAgreement returns an observation in which the replicas agree, or else the last that showed a problem. Once they
// have differed, they must match exactly, because a burst of traffic can hide a difference.
func awaitAgreement(ctx context.Context, patience time.Duration, observeGroup func() replicas.Group) replicas.Group {
	deadline := time.Now().Add(patience)
	hasDiffered := false
	var problem replicas.Group
	for ctx.Err() == nil && time.Now().Before(deadline) {
		g := observeGroup()
		if g.Matches() || (g.Agrees() && !hasDiffered) {
			return g
		}

		if !g.Agrees() {
			problem = g
		}
		hasDiffered = hasDiffered || g.Reason != ""
		_ = sleep.For(ctx, pollInterval)
	}
	return problem
}
