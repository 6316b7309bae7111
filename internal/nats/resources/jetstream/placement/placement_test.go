package placement

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// cluster returns servers named by the letters of names, and one stream per entry. Its first letter is the leader.
func cluster(names string, streams ...string) Balance {
	in := Balance{Cluster: "east"}
	for name := range strings.SplitSeq(names, "") {
		in.Servers = append(in.Servers, Server{Name: name, ID: name, Cluster: "east", Capacity: &Capacity{}})
	}
	for i, letters := range streams {
		members := strings.Split(letters, "")
		in.Groups = append(in.Groups,
			&Group{ID: ID{Stream: strconv.Itoa(i)}, Leader: members[0], Members: members, Config: &Config{}})
	}
	return in
}

func expectPlan(t *testing.T, name string, in Balance, want string) {
	t.Helper()
	var moves []string
	for _, m := range Plan(in, 100) {
		moves = append(moves, m.Stream+":"+m.From+m.To)
	}

	if got := strings.Join(moves, " "); got != want {
		t.Errorf("%s: planned %q, want %q", name, got, want)
	}
}

func TestLeaderMoves(t *testing.T) {
	const (
		balancePerPool     = true
		balanceAcrossPools = false
	)
	pooled := func(perPool bool, streams ...string) Balance {
		in := cluster("ab", streams...)
		in.PerPool = perPool
		in.Groups[2].Pool = "busy"
		in.Groups[3].Pool = "busy"
		return in
	}
	for name, tc := range map[string]struct {
		in   Balance
		want string
	}{
		"even":                   {in: cluster("abc", "abc", "bac"), want: ""},
		"piled up":               {in: cluster("abc", "abc", "abc", "abc"), want: "0:ab 1:ac"},
		"single replicas count":  {in: cluster("ab", "a", "a", "ab"), want: "2:ab"},
		"chain":                  {in: cluster("abcd", "ab", "ab", "bc", "cd"), want: "0:ab 2:bc 3:cd"},
		"uneven pools":           {in: pooled(balancePerPool, "ab", "ab", "ba", "ba"), want: "0:ab 2:ba"},
		"even total":             {in: pooled(balanceAcrossPools, "ab", "ab", "ba", "ba"), want: ""},
		"an even pool is spared": {in: pooled(balanceAcrossPools, "ab", "ba", "ab", "ab"), want: "2:ab"},
	} {
		tc.in.Leaders = true
		expectPlan(t, name, tc.in, tc.want)
	}
}

func TestConsumersDoNotMakeUpForStreamLeaders(t *testing.T) {
	in := cluster("ab", "ab", "ab", "ba", "ba")
	in.Leaders = true
	in.Groups[2].Consumer = "worker"
	in.Groups[3].Consumer = "worker"

	expectPlan(t, "even total", in, "0:ab 2:ba")
}

func TestPlacementMovesNeedAnEligibleServer(t *testing.T) {
	zone := func(tags ...string) func(*Group, *Server) {
		return func(_ *Group, s *Server) {
			s.Capacity.UniqueTag = "az:"
			s.Tags = tags
		}
	}
	for name, tc := range map[string]struct {
		change func(*Group, *Server)
		want   string
	}{
		"own cluster":   {change: func(g *Group, _ *Server) { g.Config.Cluster = "east" }, want: "0:ac"},
		"other cluster": {change: func(g *Group, _ *Server) { g.Owner.Cluster = "west" }, want: ""},
		"tag": {
			change: func(g *Group, s *Server) {
				g.Config.Tags = []string{"SSD"}
				s.Tags = []string{"ssd"}
			},
			want: "0:ac",
		},
		"excluded tag": {
			change: func(g *Group, s *Server) {
				g.Config.Tags = []string{"!hdd"}
				s.Tags = []string{"hdd"}
			},
			want: "",
		},
		"unknown tags": {
			change: func(g *Group, s *Server) {
				g.Config.Tags = []string{"!hdd"}
				s.Capacity = nil
			},
			want: "",
		},
		"excluded server": {change: func(_ *Group, s *Server) { s.Tags = []string{"!jetstream"} }, want: ""},
		"full disk": {
			change: func(g *Group, s *Server) {
				g.Config.MaxBytes = 1
				s.Capacity.Memory = 1
			},
			want: "",
		},
		"too many groups": {change: func(g *Group, _ *Server) { g.Config.ReplicatedGroups = 1 }, want: ""},
		"zone from the status": {
			change: func(g *Group, s *Server) {
				s.Capacity = nil
				g.Zones = map[string]string{"a": "1", "b": "2", "c": "2"}
			},
			want: "",
		},
		"no zone": {change: zone(), want: ""},
		"zone of a member": {
			change: func(g *Group, s *Server) {
				zone("az:2")(g, s)
				g.Leader = "b"
			},
			want: "0:bc",
		},
		"only follower": {change: zone("az:2"), want: ""},
	} {
		in := cluster("abc", "ab", "ab")
		in.Replicas = true
		in.Groups[1].FixedReplicas = true
		in.Servers[1].Tags = []string{"az:2"}
		tc.change(in.Groups[0], &in.Servers[2])
		expectPlan(t, name, in, tc.want)
	}
}

func drawCluster(t *rapid.T) Balance {
	names := "abcdefg"[:rapid.IntRange(3, 7).Draw(t, "servers")]
	members := rapid.Map(rapid.SliceOfNDistinct(rapid.SampledFrom([]byte(names)), 1, 3, rapid.ID),
		func(letters []byte) string { return string(letters) })
	in := cluster(names, rapid.SliceOfN(members, 5, 40).Draw(t, "streams")...)
	in.Leaders = true
	in.Replicas = rapid.Bool().Draw(t, "replicas")
	in.PerPool = rapid.Bool().Draw(t, "pools")
	tags := rapid.SampledFrom([][]string{nil, {"ssd"}})
	for i := range in.Servers {
		in.Servers[i].Tags = tags.Draw(t, "server tags")
	}
	for _, g := range in.Groups {
		g.Config.Tags = tags.Draw(t, "tags")
		g.Pool = rapid.SampledFrom([]string{"x", "y"}).Draw(t, "pool")
		g.Config.Cluster = rapid.SampledFrom([]string{"", "", "east", "west"}).Draw(t, "cluster")
	}
	return in
}

func permittedTargets(in Balance, move v1beta1.Move) (names []string) {
	i, _ := strconv.Atoi(move.Stream)
	g := in.Groups[i]
	if g.Config.Cluster == "west" || !slices.Contains(g.Members, move.From) {
		return nil
	}
	if move.Kind == v1beta1.MoveLeader {
		return g.Members
	}
	for _, s := range in.Servers {
		if in.Replicas && !slices.Contains(g.Members, s.Name) && len(s.Tags) >= len(g.Config.Tags) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Like the controller, the test plans again after each move. Like NATS, it places a replica on any eligible server.
func TestPlanTerminatesAndRespectsPlacement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawCluster(t)
		for range 1000 {
			moves := Plan(in, 1)
			if len(moves) == 0 {
				return
			}
			move := moves[0]

			targets := permittedTargets(in, moves[0])
			if !slices.Contains(targets, move.To) || IsDone(move, in.Groups) {
				t.Fatalf("%+v is invalid; the permitted targets are %v", move, targets)
			}

			if move.Kind == v1beta1.MovePlacement {
				move.To = rapid.SampledFrom(targets).Draw(t, "target")
			}
			simulate(in.Groups, move)
			if !IsDone(move, in.Groups) {
				t.Fatalf("%+v is not done", move)
			}
		}

		t.Fatal("balancing does not end")
	})
}

func TestEvacuateClassifiesStreams(t *testing.T) {
	now := time.Now()
	id := []ID{{Stream: "0"}}

	resource := v1beta1.PinnedObject{Name: "orders"}
	recent := []v1beta1.RequestedMove{{Stream: "0", Time: &metav1.Time{Time: now}}}
	old := []v1beta1.RequestedMove{{Stream: "0", Time: &metav1.Time{Time: now.Add(-StartTimeout)}}}
	owner := func(cluster string) Owner { return Owner{PinnedObject: resource, Cluster: cluster} }

	for name, tc := range map[string]struct {
		on, declared, tag string
		moving            bool
		owner             Owner
		requested         []v1beta1.RequestedMove
		want              Progress
	}{
		"no resource": {on: "e", declared: "east", want: Progress{Remaining: 1, Movable: id}},
		"not pinned":  {on: "e", owner: owner(""), want: Progress{Remaining: 1, Movable: id}},
		"pinned": {
			on: "e", owner: owner("east"), want: Progress{Remaining: 1, Pinned: []v1beta1.PinnedObject{resource}},
		},
		"pinned elsewhere": {on: "e", owner: owner("west"), want: Progress{Remaining: 1, Awaited: id}},
		"foreign move":     {on: "ew", moving: true, want: Progress{Remaining: 1, Awaited: id}},
		"just requested":   {on: "e", requested: recent, want: Progress{Remaining: 1, Requested: recent}},
		"never started":    {on: "e", requested: old, want: Progress{Remaining: 1, Movable: id}},
		"slow":             {on: "w", moving: true, requested: old, want: Progress{Remaining: 1, Requested: old}},
		"done":             {on: "w", requested: recent, want: Progress{Done: id}},
		"stale":            {on: "w", declared: "east", want: Progress{Stale: id}},
		"owned, outside":   {on: "w", declared: "east", owner: owner("")},
		"tags in source":   {on: "e", tag: "new", want: Progress{Remaining: 1, Tagged: []string{"e"}}},
	} {
		c := cluster("ew", tc.on)
		c.Servers[0].Tags = []string{tc.tag}
		c.Servers[1].Tags = []string{"new"}
		c.Servers[1].Cluster = "west"
		c.Groups[0].Moving = tc.moving
		c.Groups[0].Owner = tc.owner
		c.Groups[0].Config.Cluster = tc.declared
		got := Evacuate(Evacuation{
			From: "east", Tags: []string{"new"}, Servers: c.Servers, Streams: c.Groups, Requested: tc.requested, Now: now,
		})
		tc.want.SourceIDs = []string{"e"}

		tc.want.NeededForQuorum = true
		if diff := gocmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestAMinorityIsNotNeededForQuorum(t *testing.T) {
	servers := cluster("abc").Servers
	servers[0].Cluster = "west"
	for from, want := range map[string]bool{"east": true, "west": false} {
		if got := Evacuate(Evacuation{From: from, Servers: servers}).NeededForQuorum; got != want {
			t.Errorf("%s: got %t, want %t", from, got, want)
		}
	}
}

func TestDestinationIgnoresOtherMoves(t *testing.T) {
	groups := cluster("abc", "ab", "ab").Groups
	groups[0].Target = "west"

	for move, want := range map[v1beta1.Move]string{
		groups[0].move(v1beta1.MovePlacement, "a", "c"): "west",
		groups[0].move(v1beta1.MovePlacement, "c", "a"): "",
		groups[0].move(v1beta1.MoveLeader, "a", "b"):    "",
		groups[1].move(v1beta1.MovePlacement, "a", "c"): "",
	} {
		if got := Destination(move, groups); got != want {
			t.Errorf("%+v: got %q, want %q", move, got, want)
		}
	}
}

// BenchmarkBalancePlan plans 20 moves of each kind for 100 servers, ten of which are empty.
func BenchmarkBalancePlan(b *testing.B) {
	var names []rune
	for i := range rune(100) {
		names = append(names, 'A'+i)
	}

	measure := func(groups int) float64 {
		random := rand.New(rand.NewPCG(1, 2))
		streams := make([]string, groups)
		for i := range streams {
			at := random.Perm(90)
			streams[i] = string([]rune{names[at[0]], names[at[1]], names[at[2]]})
		}

		in := cluster(string(names), streams...)
		times := make([]float64, 5)
		for i := range times {
			start := time.Now()
			for _, leaders := range []bool{true, false} {
				in.Leaders = leaders
				in.Replicas = !leaders
				if len(Plan(in, 20)) != 20 {
					b.Fatal("the plan is too short")
				}
			}

			times[i] = time.Since(start).Seconds() * 1000
		}
		return slices.Min(times)
	}

	for b.Loop() {
		small := measure(1000)
		large := measure(10_000)
		b.ReportMetric(large, "plan-ms")
		b.ReportMetric(large/small, "large/small")
	}
}
