// Package catchup moves the leader of a stream whose copy stands still.
//
// A server copies a stream from its leader only. If the leader cannot read a message, it logs an error and both sides
// try again for ever. No API reports that, so the standstill is the only sign.
//
// # Safety
//
// Raft can give the leadership to any current follower at any time, so a move adds no state that could not occur
// anyway. It is withheld where another step has chosen the leader to protect data: in a repair, for known damage, and
// while a move is about to drop a replica. Each server leads at most once for one position of a copy. That is kept in
// memory, and forgetting it only repeats a move.
package catchup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const (
	// patience is how long all copies stand still before leaders move.
	patience = 2 * time.Minute
	// absence is how long a copy must be missing to count as ended. An election hides it for a moment.
	absence = time.Minute
)

// Memory follows the copies of one cluster. The zero value is ready to use.
type Memory struct {
	// seen has each copy by its Item.
	seen map[string]sighting
	// changedAt is when a copy last advanced or ended, or a leader was asked to move.
	changedAt time.Time
	// tried has the leaders under which a copy has stood still.
	tried map[attempt]bool
}

// A sighting is a position of a copy, with the first and the last time at which it was observed.
type sighting struct {
	position    uint64
	first, last time.Time
}

type attempt struct {
	stream   settled.Group
	position uint64
	leader   string
}

func attemptOf(c settled.Copy, leader string) attempt {
	return attempt{stream: c.Group, position: c.Position, leader: leader}
}

// A Move gives the leadership of a copy's stream to another server.
type Move struct {
	settled.Copy
	To string
}

// Decide records an observation, and returns the moves that are due. It waits until no copy advances, because a server
// runs only a few at a time, and the others stand still meanwhile.
func (m *Memory) Decide(cluster *v1beta1.NatsCluster, verdict settled.Verdict, now time.Time) (moves []Move) {
	if verdict.Settled {
		*m = Memory{}
	}
	m.observe(verdict.Copies, now)
	if now.Sub(m.changedAt) < patience {
		return nil
	}

	for _, c := range verdict.Copies {
		untried := lists.Filter(sources(cluster, verdict, c), func(name string) bool { return !m.tried[attemptOf(c, name)] })
		isPlanned := len(moves) > 0 && moves[len(moves)-1].Group == c.Group
		standsStill := now.Sub(m.seen[c.Item()].first) >= patience
		if standsStill && len(untried) > 0 && !isPlanned {
			moves = append(moves, Move{Copy: c, To: untried[0]})
		}
	}
	return moves
}

// observe records the positions of the copies.
func (m *Memory) observe(copies settled.Copies, now time.Time) {
	if m.seen == nil {
		m.seen = map[string]sighting{}
	}

	for _, c := range copies {
		before, known := m.seen[c.Item()]
		if known && before.position == c.Position {
			m.seen[c.Item()] = sighting{position: c.Position, first: before.first, last: now}
			continue
		}

		m.seen[c.Item()] = sighting{position: c.Position, first: now, last: now}
		if known {
			m.changedAt = now
		}
	}

	for item, s := range m.seen {
		if now.Sub(s.last) >= absence {
			delete(m.seen, item)
			m.changedAt = now
		}
	}
}

// record notes a move that the servers have accepted.
func (m *Memory) record(move Move, now time.Time) {
	if m.tried == nil {
		m.tried = map[attempt]bool{}
	}
	m.tried[attemptOf(move.Copy, move.Leader)] = true
	m.tried[attemptOf(move.Copy, move.To)] = true
	m.changedAt = now
}

// sources returns the servers that may take over as the leader of a copy.
func sources(cluster *v1beta1.NatsCluster, verdict settled.Verdict, c settled.Copy) []string {
	allowed := c.Sources
	keepOnly := func(servers []string) {
		allowed = lists.Filter(allowed, func(name string) bool { return slices.Contains(servers, name) })
	}

	if d := replicas.EntryOf(replicas.Entries(cluster.Status), c.Group); keepsLeader(d) {
		keepOnly(replicas.Copyable(d, replicas.Faultless(d)))
	}
	for _, g := range ptr.Deref(cluster.Status.Repair, v1beta1.RepairStatus{}).Groups {
		if g.GroupReference == c.Group {
			keepOnly(g.Keep)
		}
	}

	// The replica that is dropped after the copy may have messages that only a verification would miss in the others.
	group := verdict.Replicas[c.Group]
	if len(group.Replicas) > group.Size {
		need := verify.DuringEvacuation(cluster.Status, verdict)
		return lists.Filter(allowed, func(server string) bool { return need.IsIntact(server, c.Group) })
	}
	return allowed
}

// keepsLeader reports whether only the intact replicas of an entry may lead. A suspicion must not leave a copy without
// any leader, so it counts only if it names some.
func keepsLeader(d v1beta1.DamagedStream) bool {
	return d.Reason != "" && (!replicas.IsSuspected(d) || len(d.Intact) > 0)
}

// Run moves the leaders of the copies that stand still. A move that fails is left to the remedies of the wait.
func (m *Memory) Run(ctx context.Context, env step.Env, snap observe.Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, observe.LeadTime)
	defer cancel()

	now := env.Clock.Now()
	for _, move := range m.Decide(snap.Cluster, snap.Settled, now) {
		if ctx.Err() != nil {
			return
		}

		m.changedAt = now
		if err := env.NATS.MoveLeader(ctx, move.Group, move.To); err != nil {
			log.FromContext(ctx).Info("Cannot move the leader of a copy that stands still",
				"stream", move.Title, "to", move.To, "error", err.Error())
			continue
		}

		m.record(move, now)
		env.Events.Warning(snap.Cluster, nil, "LeaderMoved", "StepDown", fmt.Sprintf(
			"Moved the leader of %s from %s to %s, because its copy on %s stood still at sequence %d of %d. "+
				"The replica on %s may be damaged", move.Title, move.Leader, move.To, move.Server, move.Position, move.Target,
			move.Leader))
	}
}

// Named returns the copy that a published wait names, or else the slowest. The advice about it then changes no more
// often than that wait. There must be a copy.
func Named(cluster *v1beta1.NatsCluster, verdict settled.Verdict) settled.Copy {
	for _, w := range cluster.Status.Waits {
		isNamed := func(c settled.Copy) bool { return w.Progress != nil && w.Progress.Item == c.Item() }
		if named, exists := lists.Lookup(verdict.Copies, isNamed); exists {
			return named
		}
	}
	return verdict.Copies.Slowest()
}

// Remedies returns what the user can do about the leader of the Named copy.
func Remedies(cluster *v1beta1.NatsCluster, verdict settled.Verdict) []wait.Remedy {
	if len(verdict.Copies) == 0 {
		return nil
	}

	c := Named(cluster, verdict)
	var remedies []wait.Remedy
	if allowed := sources(cluster, verdict, c); len(allowed) > 0 {
		remedies = append(remedies, damage.StepDown(c.Group, allowed[0]))
	}
	return append(remedies, wait.Do(`If the leader logs "Error loading message for catchup", its replica is damaged. `+
		`Without another that can lead, follow "A copy stands still" in the troubleshooting guide`,
		"kubectl", "logs", render.PodName(c.Leader), "-c", observe.Container, "-n", cluster.Namespace))
}
