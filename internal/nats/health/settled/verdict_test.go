package settled

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestSettledExcept(t *testing.T) {
	behind := func(servers ...string) []Unsettled {
		return []Unsettled{{Group: "meta", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: servers}}
	}
	cases := map[string]struct {
		verdict Verdict
		apart   string
		want    bool
	}{
		"settled":              {verdict: Verdict{Known: true, Settled: true}, apart: "demo-1", want: true},
		"settled, none exempt": {verdict: Verdict{Known: true, Settled: true}, want: true},
		"nothing known":        {verdict: Verdict{}, apart: "demo-1", want: false},
		"exempt server is silent": {
			verdict: Verdict{Known: true, Silent: []string{"demo-1"}},
			apart:   "demo-1",
			want:    true,
		},
		"silent server, none exempt": {verdict: Verdict{Known: true, Silent: []string{"demo-1"}}, want: false},
		"another is silent too": {
			verdict: Verdict{Known: true, Silent: []string{"demo-1", "demo-2"}},
			apart:   "demo-1",
			want:    false,
		},
		"exempt JetStream is down": {
			verdict: Verdict{Known: true, Down: []string{"demo-1"}},
			apart:   "demo-1",
			want:    true,
		},
		"another's JetStream is down": {
			verdict: Verdict{Known: true, Down: []string{"demo-0"}},
			apart:   "demo-1",
			want:    false,
		},
		"exempt server is behind": {
			verdict: Verdict{Known: true, Groups: behind("demo-1")},
			apart:   "demo-1",
			want:    true,
		},
		"another is behind too": {
			verdict: Verdict{Known: true, Groups: behind("demo-1", "demo-2")},
			apart:   "demo-1",
			want:    false,
		},
		"leaderless group only on the exempt server": {
			verdict: Verdict{
				Known:  true,
				Groups: []Unsettled{{Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"demo-1"}}},
			},
			apart: "demo-1",
			want:  false,
		},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if got := tc.verdict.SettledExcept(func(server string) bool { return server == tc.apart }); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

func TestMissingRoutes(t *testing.T) {
	for name, c := range map[string]struct {
		routes [3]int // of a, b and c
		except string
		want   []string
	}{
		"full mesh":                       {routes: [3]int{2, 2, 2}},
		"one route missing":               {routes: [3]int{2, 1, 2}, want: []string{"b has routes to 1 of 2 other servers"}},
		"the isolated server is excluded": {routes: [3]int{2, 1, 0}, except: "c"},
		"a route is missing despite the exclusion": {
			routes: [3]int{0, 0, 2}, except: "a", want: []string{"b has routes to 0 of 1 other servers"},
		},
	} {
		verdict := Verdict{
			Servers: map[string]ServerFacts{
				"a": {Remotes: c.routes[0]}, "b": {Remotes: c.routes[1]}, "c": {Remotes: c.routes[2]},
			},
		}
		if diff := cmp.Diff(c.want, verdict.MissingRoutes(c.except)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDescribeExceptLeavesOutTheExemptServer(t *testing.T) {
	lags := func(servers ...string) []Unsettled {
		return []Unsettled{{Group: "stream A/S", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: servers}}
	}
	leaderless := []Unsettled{{Group: "stream A/S", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}}}

	for want, verdict := range map[string]Verdict{
		"":                           {Silent: []string{"a"}, Groups: lags("a")},
		"b does not answer":          {Silent: []string{"a", "b"}, Cause: "; a: refused", CauseOf: "a"},
		"1 Raft group has no leader": {Silent: []string{"a"}, Groups: leaderless},

		"b did not answer the health check":                  {Silent: []string{"a"}, Unchecked: []string{"b"}},
		"1 Raft group has a member on b that is not current": {Silent: []string{"a"}, Groups: lags("a", "b")},
	} {
		verdict.Known = true
		if got := verdict.DescribeExcept(func(server string) bool { return server == "a" }); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
