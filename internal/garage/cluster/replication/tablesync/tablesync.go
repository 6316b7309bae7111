// Package tablesync makes the other members send a restarted member the metadata that it missed (see ADR 16 in
// docs/adr).
//
// Garage table sync only pushes rows. A restarted member pushes its own rows after 20 seconds, but receives missed rows
// only from each peer's periodic sync, every ten minutes. Until then, new rows are one replica short and deleted
// objects can appear in listings, because a listing includes the rows of any member that it queries.
//
// # Guarantees
//
// A member has caught up once every managed member has reached it over RPC, has started a table repair while the
// cluster was healthy, and has later reported idle sync workers. A process restart or an unhealthy observation
// invalidates the round. External members cannot be instructed and are not waited for. Repairs are started only at the
// end of a rollout step.
//
// # Crash safety
//
// Every missed write was acknowledged by a quorum, so another member has it, and writes made once all members are
// connected reach all replicas. Repeating a repair is harmless, so rounds are kept in memory only and a new leader
// starts its own. Sync workers may still be idle just after the request, so idleness counts only after a short delay. A
// member that does not report its workers blocks the round.
package tablesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

// Input is the observed state that Decide works from.
type Input struct {
	// Restarted is the member that needs to catch up.
	Restarted Member
	// Members are the managed members.
	Members []Member
	// Round is the current sync round, or nil if none was attempted.
	Round *Round
	// RestartedAt is when the restarted member's process started.
	RestartedAt time.Time
	// Restarts counts the restarts of its container.
	Restarts int32
	// RPCTimeout is how long a member waits for the reply to a request.
	RPCTimeout time.Duration
}

// Started reports whether every member has accepted the sync request.
func (in Input) Started() bool { return in.Round != nil && !in.Round.StartedAt.IsZero() }

// Member is a node that takes part in a sync round.
type Member struct {
	Name string
	ID   adminapi.NodeID
	// Workers are the node's background workers. They are queried from the round's start until the member is done.
	Workers fact.Fact[[]adminapi.Worker]
}

// Round tracks one table sync across all members.
type Round struct {
	// StartedAt is when the last member accepted the request. It is zero if a request failed.
	StartedAt time.Time
	// Done lists the members that have since been observed idle.
	Done []string
	// Why explains which members have not finished. It is empty when all have.
	Why string
	// Timer is the end of the timeout that Why names, or zero.
	Timer time.Time

	// queues maps each busy sync worker to its last progress. It only affects Why.
	queues map[workerKey]progress
}

// API is the part of the Garage Admin API that a sync round needs.
type API interface {
	GetNodeInfo(ctx context.Context) (adminapi.Answer[adminapi.NodeInfo], error)
	LaunchRepairOperation(ctx context.Context, repair adminapi.Repair) (adminapi.NodeID, error)
}

// startDelay is how long after a sync request an idle worker may simply not have started yet. It is far shorter than
// blocksync.IdleGrace, because a sync request is neither buffered nor can its wake-up be missed.
const startDelay = 2 * time.Second

// firstProbeTimeout limits the first attempt to reach the restarted member. Later attempts allow for slow members.
const firstProbeTimeout = 5 * time.Second

// Plan is the result of Decide.
type Plan struct {
	// Start reports whether a new round must be started with Act.
	Start bool
	// Round is the updated progress of a round that has already started.
	Round Round
}

// Decide requests a new sync round, or updates the progress of the current one.
func Decide(in Input, now time.Time) Plan {
	if !in.Started() {
		return Plan{Start: true}
	}

	round := Round{StartedAt: in.Round.StartedAt, Done: slices.Clone(in.Round.Done)}
	var why []string
	for _, member := range in.Members {
		if slices.Contains(round.Done, member.Name) {
			continue
		}

		busy := in.trackMember(member, &round, now)
		switch {
		case busy != "":
			why = append(why, member.Name+" "+busy)
		case now.Sub(round.StartedAt) < startDelay:
			why = append(why, member.Name+" has only just started its table sync")
		default:
			round.Done = append(round.Done, member.Name)
		}
	}

	round.Why = msgfmt.Reasons(why)
	return Plan{Round: round}
}

// Memory holds the current round of one cluster. It is lost when the operator restarts. The zero value is ready to use.
type Memory struct {
	round *Round
	// processes is the fingerprint of the processes that took part in the round.
	processes string
}

// Observe returns the cluster's current round, or nil. It discards the round if the cluster is unhealthy or if
// processes, a fingerprint of the running Garage processes, has changed.
func (m *Memory) Observe(processes string, healthy bool) *Round {
	if m.round == nil || !healthy || m.processes != processes {
		m.round = nil
		return nil
	}
	return new(*m.round)
}

// StartedAt returns the start of the current round, or the zero time.
func (m *Memory) StartedAt() time.Time {
	if m.round == nil {
		return time.Time{}
	}
	return m.round.StartedAt
}

// Store saves the round for the given process fingerprint.
func (m *Memory) Store(processes string, round Round) {
	m.round = &round
	m.processes = processes
}

// WhyIncomplete returns why the restarted member may still lack writes, or "" once the round is complete.
func WhyIncomplete(round *Round) string {
	if round == nil {
		return "the other nodes have not started syncing missed writes to it"
	}
	return round.Why
}

// Timer returns the end of a known delay of the round, or the zero time. round may be nil.
func Timer(round *Round) time.Time { return ptr.Deref(round, Round{}).Timer }

// ClientFunc returns an Admin API client for member. The member forwards each call over RPC to the node about, or
// handles the call itself if about is empty.
type ClientFunc func(member string, about adminapi.NodeID) (API, error)

// Act checks that every member can reach the restarted node, then starts a table repair on each.
func Act(ctx context.Context, clientFor ClientFunc, in Input, now time.Time) error {
	if err := reach(ctx, clientFor, in, now); err != nil {
		return err
	}

	errs := observe.Concurrently(in.Members, func(member Member) error {
		api, err := clientFor(member.Name, "")
		if err != nil {
			return err
		}

		responder, err := api.LaunchRepairOperation(ctx, adminapi.RepairTables)
		switch {
		case err != nil:
			return fmt.Errorf("starting table sync on %s: %w", member.Name, err)
		case responder != member.ID:
			return fmt.Errorf("table sync request for %s was handled by node %.16s", member.Name, responder)
		}
		return nil
	})
	return cmp.Or(errs...) // the first error
}

// reach makes all members, concurrently, send an RPC to the restarted node. Garage keeps reporting a restarted peer as
// up for up to ten seconds, until a send fails on the dead connection and triggers a reconnect. Without this probe, a
// client request would take that failure.
func reach(ctx context.Context, clientFor ClientFunc, in Input, now time.Time) error {
	if in.Round == nil { // a probe on a dead connection hangs, and the status should not wait long to report that
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, firstProbeTimeout)
		defer cancel()
	}

	unreached := observe.Concurrently(in.Members, func(member Member) string {
		err := probe(ctx, clientFor, member, in.Restarted)
		if errors.Is(err, context.DeadlineExceeded) {
			return member.Name + " " + in.describeTimeout(now)
		}
		if err != nil {
			return fmt.Sprintf("%s cannot reach %s: %v", member.Name, in.Restarted.Name, err)
		}
		return ""
	})

	unreached = slices.DeleteFunc(unreached, func(why string) bool { return why == "" })
	if len(unreached) > 0 {
		return errors.New(msgfmt.Reasons(unreached))
	}
	return nil
}

func probe(ctx context.Context, clientFor ClientFunc, member, restarted Member) error {
	api, err := clientFor(member.Name, restarted.ID)
	if err != nil {
		return err
	}

	reply, err := api.GetNodeInfo(ctx)
	if err == nil && reply.Node != restarted.ID {
		return fmt.Errorf("unexpected reply from node %.16s", reply.Node)
	}
	return err
}

// Run starts or tracks the table sync that sends the restarted node the writes it missed. The cluster must be healthy.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory, restarted string) outcome.Outcome {
	incarnations := snap.Processes.Incarnations()
	node, _ := snap.Nodes.Get(restarted)
	process, _ := snap.Processes.Of(restarted).Get()
	in := Input{
		Restarted:   Member{Name: restarted, ID: observe.RecordedID(node.GarageNode)},
		Round:       memory.Observe(incarnations, true /* healthy */),
		RestartedAt: process.Started,
		Restarts:    process.Restarts,
		RPCTimeout:  snap.RPCTimeout(),
	}
	if in.Started() {
		// Waiting here is cheaper than another reconcile, which queries every node five times.
		remaining := startDelay - env.Clock.Since(in.Round.StartedAt)
		_ = sleep.For(ctx, min(startDelay, remaining))
	}

	now := env.Clock.Now() // no reply is older than this
	in.Members = querySenders(ctx, env.Admin, snap, in)
	if plan := Decide(in, now); !plan.Start {
		memory.Store(incarnations, plan.Round)
		if plan.Round.Why == "" {
			return outcome.Retry(step.WhenActed, "the restarted node has caught up")
		}
		return outcome.Continue()
	}

	connect := func(name string, target adminapi.NodeID) (API, error) {
		api, err := env.Admin.ByName(ctx, snap.Nodes, name)
		if err != nil {
			return nil, err
		}
		return adminapi.Through(api, target), nil
	}
	if err := Act(ctx, connect, in, env.Clock.Now()); err != nil {
		// The first call to a restarted peer often fails. The next reconcile reports the error and retries.
		memory.Store(incarnations, Round{Why: err.Error(), Timer: in.timer(in.abandonedAt())})
		return outcome.Retry(step.WhenBusy, "the table sync did not start on every member")
	}

	memory.Store(incarnations, Round{
		StartedAt: env.Clock.Now(),
		Why:       "the other members have just started a table sync",
	})
	env.Events.Action(snap.Cluster, node.GarageNode, "CatchUpStarted", "SyncTables",
		"Started a table sync to send "+restarted+" the writes it missed")
	return outcome.Retry(step.WhenBusy, "a table sync started")
}

// querySenders returns the managed members, with the workers of those that have a sync in progress. The restarted one
// sends too, because a round counts for every member that is behind.
func querySenders(ctx context.Context, admin observe.Admin, snap observe.Snapshot, in Input) []Member {
	all := health.Members(snap)
	senders := slices.DeleteFunc(slices.Clone(all), func(m health.Member) bool {
		return m.External || !health.Counts(all, m)
	})
	return observe.Concurrently(senders, func(m health.Member) Member {
		if !in.Started() || slices.Contains(in.Round.Done, m.Name) {
			return Member{Name: m.Name, ID: m.ID}
		}

		var workers observe.WorkerList
		api, err := admin.ByName(ctx, snap.Nodes, m.Name)
		if err == nil {
			workers, err = observe.PollWorkers(ctx, api.ListWorkers, func(all []adminapi.Worker) bool {
				return slices.ContainsFunc(adminapi.SyncWorkers(all), adminapi.Worker.Syncing)
			})
		}
		return Member{Name: m.Name, ID: m.ID, Workers: observe.WorkersOf(m.ID, workers, err)}
	})
}
