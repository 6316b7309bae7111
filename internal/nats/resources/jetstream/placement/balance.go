package placement

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// minGap is the smallest difference in load that a move reduces.
const minGap = 2

// Balance is the input of Plan. It describes one settled NATS cluster.
type Balance struct {
	Cluster string
	Servers []Server
	Groups  []*Group
	// Leaders and Replicas enable the two kinds of moves.
	Leaders, Replicas bool
	// PerPool balances each pool separately instead of the total.
	PerPool bool
}

// Plan returns up to limit next moves, assuming that each reaches its intended server. Placement moves come first,
// because they also change leaders. Each move takes time linear in the number of groups.
func Plan(in Balance, limit int) []v1beta1.Move {
	groups := make([]*Group, len(in.Groups))
	for i, original := range in.Groups {
		g := *original
		declared := cmp.Or(g.Owner.Cluster, g.Config.Cluster)
		if declared != "" && declared != in.Cluster {
			g.FixedLeader = true
			g.FixedReplicas = true
		}
		groups[i] = &g
	}

	scopes := map[string][]*Group{"": groups}
	if in.PerPool {
		scopes = ByPool(groups)
	}

	var moves []v1beta1.Move
	exhaust := func(next func([]Server, []*Group) v1beta1.Move) {
		for _, name := range slices.Sorted(maps.Keys(scopes)) {
			for len(moves) < limit {
				move := next(in.Servers, scopes[name])
				if move.Kind == "" {
					break
				}
				moves = append(moves, move)
				simulate(scopes[name], move)
			}
		}
	}

	if in.Replicas {
		exhaust(nextReplicaMove)
	}
	if in.Leaders {
		exhaust(nextStreamLeaderMove)
		exhaust(nextConsumerLeaderMove)
	}
	return moves
}

// IsDone reports whether the leader or replica has left its source, or the group no longer exists.
func IsDone(move v1beta1.Move, groups []*Group) bool {
	return !slices.ContainsFunc(groups, func(g *Group) bool {
		if g.ID != IDOf(move) {
			return false
		}
		replicaRemains := move.Kind == v1beta1.MovePlacement && slices.Contains(g.Members, move.From)
		return g.Leader == move.From || replicaRemains
	})
}

// Destination returns the NATS cluster to which the servers are carrying out a placement move, or "" if they are not.
func Destination(move v1beta1.Move, groups []*Group) string {
	for _, g := range groups {
		if move.Kind == v1beta1.MovePlacement && g.ID == IDOf(move) && slices.Contains(g.Members, move.From) {
			return g.Target
		}
	}
	return ""
}

// simulate applies a move to the groups. The consumers of a stream move with its replica.
func simulate(groups []*Group, move v1beta1.Move) {
	for _, g := range groups {
		if move.Kind == v1beta1.MoveLeader && g.ID == IDOf(move) {
			g.Leader = move.To
		}
		if move.Kind != v1beta1.MovePlacement || g.StreamID() != IDOf(move) {
			continue
		}

		if i := slices.Index(g.Members, move.From); i >= 0 {
			g.Members = slices.Replace(slices.Clone(g.Members), i, i+1, move.To)
			g.Tried = true
		}
		if g.Leader == move.From {
			g.Leader = move.To
		}
	}
}

func (g *Group) move(kind v1beta1.MoveKind, from, to string) v1beta1.Move {
	return v1beta1.Move{Kind: kind, Account: g.Account, Stream: g.Stream, Consumer: g.Consumer, From: from, To: to}
}

// nextReplicaMove returns the placement move with the best worst case, because NATS chooses the target. A move that
// helps only with some targets is tried once per stream, so that balancing ends.
func nextReplicaMove(servers []Server, groups []*Group) (best v1beta1.Move) {
	_, load := Count(groups)
	emptiest := slices.SortedStableFunc(slices.Values(servers), load.compare)
	fullest := slices.Clone(emptiest)
	slices.Reverse(fullest)
	byName := map[string]Server{}

	for _, s := range servers {
		byName[s.Name] = s
	}

	var bestGap int32
	for _, g := range groups {
		if g.IsConsumer() || g.FixedReplicas {
			continue
		}

		for _, from := range g.Members {
			eligible := func(s Server) bool { return g.canMove(from, s, byName) }
			to := slices.IndexFunc(emptiest, eligible)
			if to < 0 || load[from]-load[emptiest[to].Name] < minGap {
				continue
			}
			worstTarget := fullest[slices.IndexFunc(fullest, eligible)]
			gap := load[from] - load[worstTarget.Name]
			worthTrying := gap >= minGap || !g.Tried
			if worthTrying && (best.Kind == "" || gap > bestGap) {
				best = g.move(v1beta1.MovePlacement, from, emptiest[to].Name)
				bestGap = gap
			}
		}
	}
	return best
}

// canMove follows the peer selection of nats-server. A move without an eligible server fails or leaves the cluster.
//
// With two replicas, the follower never moves. Its replacement would copy the leader, including any damage that the
// leader has not noticed, and no independent copy would remain.
func (g *Group) canMove(from string, to Server, servers map[string]Server) bool {
	isOnlyFollower := len(g.Members) == 2 && from != g.Leader
	if isOnlyFollower || slices.Contains(g.Members, to.Name) {
		return false
	}
	return to.accepts(g.Config) && g.staysSpread(from, to, servers)
}

// staysSpread reports whether the target differs in its unique tag, if one applies, from the members that stay.
func (g *Group) staysSpread(from string, to Server, servers map[string]Server) bool {
	if to.Capacity == nil {
		zone := g.Zones[to.Name]
		return zone == "" || !slices.ContainsFunc(g.Members, func(m string) bool { return m != from && g.Zones[m] == zone })
	}
	isUnique := func(tag string) bool { return strings.HasPrefix(tag, to.Capacity.UniqueTag) }
	if to.Capacity.UniqueTag == "" || slices.ContainsFunc(g.Config.Tags, isUnique) {
		return true
	}
	i := slices.IndexFunc(to.Tags, isUnique)
	return i >= 0 && !slices.ContainsFunc(g.Members, func(member string) bool {
		return member != from && servers[member].hasTag(to.Tags[i])
	})
}

// A hop is a pair of servers between which a leader can move.
type hop struct{ from, to string }

// nextStreamLeaderMove evens out the leaders of streams. They take all writes, so consumers cannot make up for them.
func nextStreamLeaderMove(servers []Server, groups []*Group) v1beta1.Move {
	streams := slices.DeleteFunc(slices.Clone(groups), (*Group).IsConsumer)
	return nextLeaderMove(servers, streams, streams)
}

// nextConsumerLeaderMove evens out the total of all leaders, and leaves those of streams where they are.
func nextConsumerLeaderMove(servers []Server, groups []*Group) v1beta1.Move {
	return nextLeaderMove(servers, groups, lists.Filter(groups, (*Group).IsConsumer))
}

// nextLeaderMove returns the move across the largest gap, or else the start of the shortest chain of moves. It counts
// the leaders of groups, and moves one of the candidates.
func nextLeaderMove(servers []Server, groups, candidates []*Group) v1beta1.Move {
	load, _ := Count(groups)
	targets := leaderTargets(servers, candidates)
	best := hop{}
	bestGap := int32(minGap - 1)

	for _, from := range servers {
		for _, to := range targets[from.Name] {
			if gap := load[from.Name] - load[to]; gap > bestGap {
				best = hop{from: from.Name, to: to}
				bestGap = gap
			}
		}
	}

	if best == (hop{}) {
		best = startOfChain(servers, targets, load)
	}
	if best == (hop{}) {
		return v1beta1.Move{}
	}
	return chooseGroup(groups, candidates, best).move(v1beta1.MoveLeader, best.from, best.to)
}

// leaderTargets returns, for each server, the servers that can receive one of its leaders.
func leaderTargets(servers []Server, groups []*Group) map[string][]string {
	possible := map[hop]bool{}
	for _, g := range groups {
		if !g.FixedLeader {
			for _, member := range g.Members {
				possible[hop{from: g.Leader, to: member}] = member != g.Leader
			}
		}
	}

	targets := map[string][]string{}
	for _, from := range servers {
		for _, to := range servers {
			if possible[hop{from: from.Name, to: to.Name}] {
				targets[from.Name] = append(targets[from.Name], to.Name)
			}
		}
	}
	return targets
}

// startOfChain searches breadth first for a way to pass a leader through servers that have one fewer, to a server that
// has at least two fewer. The first hop leaves the balance unchanged and the shortest chain shorter, so balancing ends.
func startOfChain(servers []Server, targets map[string][]string, load Load) hop {
	type path struct {
		first hop
		end   string
	}

	var queue []path
	seen := map[string]bool{}
	extend := func(first hop, to string) {
		if !seen[to] && load[first.from]-load[to] == 1 {
			seen[to] = true
			queue = append(queue, path{first: first, end: to})
		}
	}

	for _, from := range servers {
		for _, to := range targets[from.Name] {
			extend(hop{from: from.Name, to: to}, to)
		}
	}

	for ; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		for _, to := range targets[p.end] {
			if load[p.first.from]-load[to] >= minGap {
				return p.first
			}
			extend(p.first, to)
		}
	}
	return hop{}
}

// chooseGroup prefers the group whose pool gains most from the hop, so that a NatsBalancer has no reason to undo it.
func chooseGroup(groups, candidates []*Group, h hop) *Group {
	poolGap := map[string]int{}
	for _, g := range groups {
		switch g.Leader {
		case h.to:
			poolGap[g.Pool]--
		case h.from:
			poolGap[g.Pool]++
		}
	}

	canHop := func(g *Group) bool { return g.Leader == h.from && !g.FixedLeader && slices.Contains(g.Members, h.to) }
	return slices.MaxFunc(
		lists.Filter(candidates, canHop),
		func(a, b *Group) int { return poolGap[a.Pool] - poolGap[b.Pool] },
	)
}
