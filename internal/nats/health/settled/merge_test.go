package settled

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

func TestMerge(t *testing.T) {
	stream := Group{Account: "A", Stream: "S"}
	// led returns servers a, b and c with one stream, whose leader lists members.
	led := func(leader, idOfB string, members ...Member) Observation {
		answer := func(name, id string, reports ...Report) Server {
			return Server{
				Name: name, Answer: fact.Known(Answer{ServerFacts: ServerFacts{ID: id}, JetStreamUp: true, Reports: reports}),
			}
		}
		follower := groupReport(stream, leader, behind("b"), behind("c"))
		reports := map[string]Report{"a": follower, "b": follower, "c": follower}
		reports[leader] = groupReport(stream, leader, members...)
		return Observation{JetStream: true, Servers: []Server{
			answer("a", "1", reports["a"]), answer("b", idOfB, reports["b"]), answer("c", "3", reports["c"]),
		}}
	}

	cases := map[string]struct{ earlier, later, want Observation }{
		"members current in different polls": {
			earlier: led("a", "2", good("b"), behind("c")),
			later:   led("a", "2", behind("b"), good("c")),
			want:    led("a", "2", good("b"), good("c")),
		},
		"never current": {
			earlier: led("a", "2", good("b"), behind("c")),
			later:   led("a", "2", good("b"), behind("c")),
			want:    led("a", "2", good("b"), behind("c")),
		},
		"another leader": {
			earlier: led("c", "2", good("b"), good("a")),
			later:   led("a", "2", behind("b"), good("c")),
			want:    led("a", "2", behind("b"), good("c")),
		},
		"the member was restarted": {
			earlier: led("a", "2", good("b"), good("c")),
			later:   led("a", "9", behind("b"), good("c")),
			want:    led("a", "9", behind("b"), good("c")),
		},
		"a follower's view does not carry over": {
			earlier: led("c", "2", good("a"), good("b")),
			later:   led("c", "2", good("a"), behind("b")),
			want:    led("c", "2", good("a"), good("b")),
		},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, tc.later.Merge(tc.earlier), cmp.AllowUnexported(fact.Fact[Answer]{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}

	t.Run("replicas need only reach the earlier sequence", func(t *testing.T) {
		// at returns a stream led by a with the given last sequence.
		at := func(id string, last uint64) Observation {
			o := led("a", "2", good("b"), good("c"))
			answer, _ := o.Servers[0].Answer.Get()
			answer.ID = id
			answer.Reports[0].LastSeq = last
			o.Servers[0].Answer = fact.Known(answer)
			return o
		}
		for _, tc := range []struct{ earlier, later, want Observation }{
			{earlier: at("1", 7), later: at("1", 9), want: at("1", 7)},
			{earlier: at("1", 9), later: at("1", 2), want: at("1", 2)}, // the stream was recreated
			{earlier: at("0", 7), later: at("1", 9), want: at("1", 9)}, // another process
			{earlier: at("1", 0), later: at("1", 9), want: at("1", 9)},
			{earlier: led("b", "2", good("a"), good("c")), later: at("1", 9), want: at("1", 9)},
		} {
			if diff := cmp.Diff(tc.want, tc.later.Merge(tc.earlier), cmp.AllowUnexported(fact.Fact[Answer]{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		}
	})

	t.Run("nothing carries over from a silent leader", func(t *testing.T) {
		earlier := led("a", "2", good("b"), good("c"))
		later := led("a", "2", behind("b"), good("c"))
		earlier.Servers[0] = silent("a")
		if diff := cmp.Diff(later, later.Merge(earlier), cmp.AllowUnexported(fact.Fact[Answer]{})); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})

	t.Run("silent servers have no process", func(t *testing.T) {
		earlier := led("a", "2", good("b"), good("c"))
		later := led("a", "2", behind("b"), good("c"))
		earlier.Servers[1] = silent("b")
		later.Servers[1] = silent("b")
		if diff := cmp.Diff(later, later.Merge(earlier), cmp.AllowUnexported(fact.Fact[Answer]{})); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})

	t.Run("neither observation is changed", func(t *testing.T) {
		earlier := led("a", "2", good("b"), behind("c"))
		later := led("a", "2", behind("b"), good("c"))
		later.Merge(earlier)
		want := led("a", "2", behind("b"), good("c"))
		if diff := cmp.Diff(want, later, cmp.AllowUnexported(fact.Fact[Answer]{})); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

// polled is a three-server MonitorAPI whose leader, a, returns the next entry of metas on each poll.
type polled struct {
	metas [][]Member
	count *int
	dead  bool // c does not answer
}

func (l polled) Varz(_ context.Context, base string) (monitorapi.Varz, error) {
	if l.dead && base == "c" {
		return monitorapi.Varz{}, errScripted
	}
	return monitorapi.Varz{ID: base, Name: base}, nil
}

func (l polled) Jsz(_ context.Context, base string, _, _ int) (monitorapi.Jsz, error) {
	meta := &monitorapi.Meta{Leader: "a"}
	if base == "a" {
		if meta.Replicas = l.metas[min(*l.count, len(l.metas)-1)]; meta.Replicas == nil {
			meta.Leader = "" // leadership lost
		}
		*l.count++
	}
	return monitorapi.Jsz{ServerID: base, Meta: meta}, nil
}

func TestCheck(t *testing.T) {
	cases := map[string]struct {
		metas   [][]Member
		dead    bool
		settled bool
		looks   int
	}{
		"settled at once": {metas: [][]Member{{good("b"), good("c")}}, dead: false, settled: true, looks: 1},
		"members current in different polls": {
			metas:   [][]Member{{good("b"), behind("c")}, {behind("b"), behind("c")}, {behind("b"), good("c")}},
			dead:    false,
			settled: true,
			looks:   3,
		},
		"one is never current": {metas: [][]Member{{good("b"), behind("c")}}, dead: false, settled: false, looks: maxPolls},
		"a leader is elected":  {metas: [][]Member{nil, nil, {good("b"), good("c")}}, dead: false, settled: true, looks: 3},
		"no leader is elected": {metas: [][]Member{nil}, dead: false, settled: false, looks: maxPolls},
		"member disconnects between polls": {
			metas:   [][]Member{{good("b"), behind("c")}, {offline("b"), good("c")}},
			dead:    false,
			settled: false,
			looks:   2,
		},
		"a silent server stops the polling": {
			metas:   [][]Member{{good("b"), behind("c")}},
			dead:    true,
			settled: false,
			looks:   1,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				count := 0
				start := time.Now()
				targets := []Target{{Name: "a", At: "a"}, {Name: "b", At: "b"}, {Name: "c", At: "c"}}
				verdict := Check(t.Context(), polled{metas: tc.metas, count: &count, dead: tc.dead}, targets, true)
				if verdict.Settled != tc.settled || count != tc.looks {
					t.Errorf("settled %v after %d polls (%s), want %v after %d", verdict.Settled, count,
						verdict.Message, tc.settled, tc.looks)
				}
				if took := time.Since(start); took != time.Duration(tc.looks-1)*pollInterval {
					t.Errorf("it took %s", took)
				}
			})
		})
	}
}

// silenced counts the requests to the server that does not answer.
type silenced struct {
	polled
	requests *int
}

func (s silenced) Varz(ctx context.Context, base string) (monitorapi.Varz, error) {
	if base == "c" {
		*s.requests++
	}
	return s.polled.Varz(ctx, base)
}

func TestCheckMergesThePollsOfTheSurvivorsOfALostServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metas := [][]Member{{behind("b")}, {behind("b")}, {good("b")}} // the group has no member on c
		api := silenced{polled: polled{metas: metas, count: new(0), dead: true}, requests: new(0)}

		verdict := Check(t.Context(), api, []Target{{Name: "a", At: "a"}, {Name: "b", At: "b"}, {Name: "c", At: "c"}}, true)

		if verdict.Settled || !verdict.SettledExcept(func(server string) bool { return server == "c" }) {
			t.Errorf("got %+v, want settled except for c", verdict)
		}
		if *api.count != len(metas) || *api.requests != 1 {
			t.Errorf("%d polls sent %d requests to c, want %d and 1", *api.count, *api.requests, len(metas))
		}
	})
}

// clock is a MonitorAPI of one server whose clock was set back after its start.
type clock struct{ polled }

func (clock) Varz(_ context.Context, base string) (monitorapi.Varz, error) {
	return monitorapi.Varz{ID: base, Name: base, Start: time.Unix(9, 0), Now: time.Unix(3, 0)}, nil
}

func TestUptimeIsNeverNegative(t *testing.T) {
	answer, known := Observe(t.Context(), clock{}, []Target{{Name: "b", At: "b"}}, false).Servers[0].Answer.Get()
	if !known || answer.Uptime != 0 {
		t.Errorf("uptime = %s, known = %t", answer.Uptime, known)
	}
}

func TestLeaderlessGroupListsItsMembersWhicheverServerLacksThem(t *testing.T) {
	stream := Group{Account: "A", Stream: "S"}
	unloaded := Report{Group: stream, AccountName: "A", Replicas: 3}
	running := unloaded
	running.Raft = true
	running.Members = []Member{behind("a"), behind("b"), behind("c")}
	server := func(name string, report Report) Server {
		return Server{Name: name, Answer: fact.Known(Answer{JetStreamUp: true, Reports: []Report{report}})}
	}
	want := []PlacedGroup{{Name: "stream A/S", Replicas: 3, Servers: []string{"a", "b", "c"}}}

	for name, servers := range map[string][]Server{
		"the first server": {server("a", unloaded), {Name: "b"}, server("c", running)},
		"the last server":  {server("a", running), {Name: "b"}, server("c", unloaded)},
	} {
		got := Observation{JetStream: true, Servers: servers}.Placement().Groups

		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: groups (-want +got):\n%s", name, diff)
		}
	}
}
