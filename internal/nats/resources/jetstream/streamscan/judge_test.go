package streamscan

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// A pair is a stream with the sequences 1 to 9 on the leader a and the follower b.
type pair struct {
	scans map[string]agent.State
	group replicas.Group
}

func newPair() *pair {
	p := &pair{scans: map[string]agent.State{}, group: replicas.Group{Leader: "a", Size: 2}}
	for _, server := range []string{"a", "b"} {
		all := seqset.Between(1, 9)
		files := scrub.Stream{Sequences: &scrub.Sequences{Last: 9, Held: all, Readable: all}}
		p.scans[server] = agent.State{Report: &scrub.Report{Streams: []scrub.Stream{files}}}
		p.group.Replicas = append(p.group.Replicas,
			replicas.Replica{Server: server, State: replicas.Current, Contents: replicas.Sample(1, 9, 9)})
	}
	return p
}

func (p *pair) files(server string) *scrub.Stream { return &p.scans[server].Report.Streams[0] }

// drop removes a message from the files and the counts of a replica.
func (p *pair) drop(replica int, sequence uint64) {
	r := &p.group.Replicas[replica]
	r.Contents = replicas.Sample(1, 9, 8)
	rest := seqset.Between(1, 9).Without(seqset.Between(sequence, sequence))
	p.files(r.Server).Sequences = &scrub.Sequences{Last: 9, Held: rest, Readable: rest}
}

func TestJudge(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*pair)
		want   Verdict
	}{
		"intact": {change: func(*pair) {}, want: Verified},
		"same deletion": {
			change: func(p *pair) {
				p.drop(0, 4)
				p.drop(1, 4)
			},
			want: Verified,
		},
		"no sequences":     {change: func(p *pair) { p.files("a").Sequences = nil }, want: Verified},
		"corrupt leader":   {change: func(p *pair) { p.files("a").Damage = "x" }, want: Damaged},
		"corrupt follower": {change: func(p *pair) { p.files("b").Damage = "x" }, want: Damaged},
		"dropped message":  {change: func(p *pair) { p.drop(0, 4) }, want: Damaged},
		"different holes": {
			change: func(p *pair) {
				p.drop(0, 4)
				p.drop(1, 5)
			},
			want: Damaged,
		},
		"unknown format":    {change: func(p *pair) { p.files("b").Unverified = "x" }, want: Unverifiable},
		"no sidecar":        {change: func(p *pair) { delete(p.scans, "a") }, want: Unverifiable},
		"failed scan":       {change: func(p *pair) { p.scans["b"] = agent.State{Failure: "x"} }, want: Failed},
		"empty report":      {change: func(p *pair) { p.scans["b"].Report.Streams = nil }, want: Failed},
		"recreated":         {change: func(p *pair) { p.files("b").Created = time.Unix(1, 0) }, want: Failed},
		"lagging":           {change: func(p *pair) { p.group.Replicas[1].State = replicas.Lagging }, want: Failed},
		"silent":            {change: func(p *pair) { p.group.Replicas = p.group.Replicas[:1] }, want: Failed},
		"one more replica":  {change: func(p *pair) { p.group.Size = 3 }, want: Failed},
		"failed, no others": {change: func(p *pair) { p.scans = map[string]agent.State{"b": {}} }, want: Failed},
		"failed and corrupt": {
			change: func(p *pair) {
				p.scans["a"] = agent.State{}
				p.files("b").Damage = "x"
			},
			want: Damaged,
		},
	} {
		p := newPair()
		tc.change(p)
		p.group.Finding = p.group.Compare()
		if got := judge([]string{"a", "b"}, p.scans, p.group); got.Verdict != tc.want {
			t.Errorf("%s: got %+v, want %d", name, got, tc.want)
		}
	}
}

func TestGapsNeedAUsableIndex(t *testing.T) {
	for _, tc := range []struct {
		messages, gaps uint64
		want           Verdict
	}{
		{messages: 50_001, gaps: 0, want: Verified},
		{messages: 50_000, gaps: 1_000_000, want: Verified},
		{messages: 50_001, gaps: 1, want: Unverifiable},
		{messages: 2, gaps: 1_000_001, want: Unverifiable},
	} {
		p := newPair()
		for i := range p.group.Replicas {
			p.group.Replicas[i].Contents = replicas.Sample(1, tc.messages+tc.gaps, tc.messages)
		}
		if got := judge([]string{"a", "b"}, p.scans, p.group); got.Verdict != tc.want {
			t.Errorf("%+v: got %+v", tc, got)
		}
	}
}

func TestEveryDamagedReplicaIsNamed(t *testing.T) {
	p := newPair()
	p.files("a").Damage = "x"
	p.files("b").Damage = "y"
	got := judge([]string{"a", "b"}, p.scans, p.group)
	if got.Cause != "a has x; b has y" || !slices.Equal(got.Suspects, []string{"a", "b"}) {
		t.Errorf("got %+v", got)
	}
}

func TestReplicaIsPreferredOnlyOverADoubtedOne(t *testing.T) {
	p := newPair()
	p.files("a").Unverified = "x"
	if got := judge([]string{"a", "b"}, p.scans, p.group); !slices.Equal(got.Preferred, []string{"b"}) {
		t.Errorf("with a doubt: got %+v", got)
	}

	delete(p.scans, "a")
	if got := judge([]string{"a", "b"}, p.scans, p.group); got.Preferred != nil {
		t.Errorf("without a sidecar: got %+v", got)
	}
}

func TestOnlyAFailureIsRepeatedSoon(t *testing.T) {
	for verdict, want := range map[Verdict]time.Duration{Failed: time.Minute, Damaged: 4 * time.Hour} {
		if got := (Result{Verdict: verdict}).lifetime(time.Hour); got != want {
			t.Errorf("verdict %d: got %s", verdict, got)
		}
	}
}

func TestDifferenceEndsOnlyWithAnExactMatch(t *testing.T) {
	short := newPair()
	short.drop(0, 4)
	blurred := short.group // it has no finding
	differing := short.group
	differing.Finding = differing.Compare()

	for name, tc := range map[string]struct {
		first, later replicas.Group
		agrees       bool
	}{
		"brief":          {first: differing, later: newPair().group, agrees: true},
		"lasting":        {first: differing, later: differing, agrees: false},
		"hidden by load": {first: differing, later: blurred, agrees: false},
		"only silent":    {first: replicas.Group{}, later: blurred, agrees: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			next := tc.first
			got := awaitAgreement(t.Context(), minPatience, func() replicas.Group {
				observed := next
				next = tc.later
				return observed
			})

			if got.Agrees() != tc.agrees || (got.Reason == "") != tc.agrees {
				t.Errorf("%s: got %+v", name, got)
			}
		})
	}
}

func TestFailureDoesNotClearDamage(t *testing.T) {
	for _, tc := range []struct{ previous, next, want Verdict }{
		{previous: Damaged, next: Failed, want: Damaged},
		{previous: Damaged, next: Verified, want: Verified},
		{previous: Pending, next: Failed, want: Failed},
	} {
		if got := (Result{Verdict: tc.next}).following(Result{Verdict: tc.previous}); got.Verdict != tc.want {
			t.Errorf("%+v: got %d", tc, got.Verdict)
		}
	}
}

func TestUnprovenDifferenceOnlyChoosesTheLeader(t *testing.T) {
	for name, tc := range map[string]struct {
		tolerance replicas.Tolerance
		want      Verdict
		preferred []string
	}{
		"suspected": {want: Unverifiable, preferred: []string{"b"}},
		"explained": {tolerance: replicas.Tolerance{Messages: 2}, want: Verified},
	} {
		p := newPair()
		rest := seqset.Between(3, 9)
		p.group.Replicas[0].Contents = replicas.Sample(3, 9, 7)
		p.files("a").Sequences = &scrub.Sequences{Last: 9, Held: rest, Readable: rest}
		p.group.Tolerance = tc.tolerance
		p.group.Finding = p.group.Compare()

		got := judge([]string{"a", "b"}, p.scans, p.group)

		if got.Verdict != tc.want || !slices.Equal(got.Preferred, tc.preferred) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
