package verify

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// Only the replica on b has gaps, so that the counts suffice for the others.
func TestVerificationEndsWithTheComparison(t *testing.T) {
	id := scrub.StreamID{Account: "shop", Name: "orders"}
	lost := scrub.Surplus{Messages: 3, Span: seqset.Range{First: 5, Last: 7}}
	for name, tc := range map[string]struct {
		found                        scrub.Surplus
		tolerance                    replicas.Tolerance
		isCoarse, isShort, hasFailed bool
		lacksIndex, hasManySubjects  bool
		want                         common.VerificationResult
	}{
		"nothing is missing": {want: common.Verified},
		"a loss within the tolerance of the counts": {
			found: lost, tolerance: replicas.Tolerance{Messages: 99, Gaps: true}, want: common.Differs,
		},
		"an accepted loss": {
			found: lost, tolerance: replicas.Tolerance{Accepted: lost.Span}, want: common.Verified,
		},
		"another loss than the accepted one": {
			found: lost, tolerance: replicas.Tolerance{Accepted: seqset.Range{First: 6, Last: 90}}, want: common.Differs,
		},
		"a loss on a server with a write error": {found: lost, hasFailed: true, want: common.Differs},
		"a failed search":                       {found: scrub.Surplus{Unknown: "no index"}, want: common.NotCompared},
		"too many gaps":                         {isCoarse: true, want: common.NotCompared},
		"a missing replica":                     {isShort: true, want: common.NotCompared},
		"too many subjects":                     {hasManySubjects: true, want: common.NotCompared},
		"no index, and nothing is missing":      {lacksIndex: true, want: common.Verified},
		"no index, and a loss":                  {lacksIndex: true, found: lost, want: common.Unverified},
		"no index, and a failed search": {
			lacksIndex: true, found: scrub.Surplus{Unknown: "no index"}, want: common.Unverified,
		},
	} {
		f := newFixture(t)
		g := replicas.Group{Size: 3, Leader: "a", Tolerance: tc.tolerance}
		f.snap.Settled = settled.Verdict{Known: true, Servers: map[string]settled.ServerFacts{}}
		for _, server := range []string{"a", "b", "c"} {
			f.snap.Settled.Servers[server] = settled.ServerFacts{ID: server}
			g.Replicas = append(g.Replicas,
				replicas.Replica{Server: server, State: replicas.Current, Contents: replicas.Sample(1, 100, 100)})
		}
		g.Replicas[1].Contents = replicas.Sample(1, 100, 97)
		if tc.hasFailed {
			g.Replicas[1].State = replicas.Unknown
		}
		if tc.isShort {
			g.Size++
		}
		f.snap.Settled.Replicas = map[settled.Group]replicas.Group{groupOf(id): g}
		tc.found.StreamID = id
		f.state.Report = &scrub.Report{
			Outlines: []scrub.Outline{{StreamID: id, IsCoarse: tc.isCoarse}}, Surplus: []scrub.Surplus{tc.found},
		}
		if tc.lacksIndex {
			f.state.Report.Streams = []scrub.Stream{{StreamID: id, Unverified: "no index", NeedsComparison: true}}
		}
		if tc.hasManySubjects {
			f.state.Report.UncheckedSubjects = []scrub.StreamID{id}
		}
		f.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "1"}

		result := f.reconcile()

		isLossReported := tc.want == common.Differs || (tc.lacksIndex && tc.found.Messages > 0)
		record := verification.Of(result.Status, "b")
		f.Expect(result.Status.Result).To(gomega.Equal(tc.want), name)
		f.Expect(verification.HasIntactFiles(record)).To(gomega.Equal(tc.want != common.Unverified), name)
		f.Expect(len(suspectedOn(result.Damage, "b")) > 0).To(gomega.Equal(isLossReported), name)
		if tc.want != common.Verified {
			f.Expect(record.Message).To(gomega.ContainSubstring("shop/orders"), name)
		}
	}
}

func TestLongAccountKeysLeaveRoomForTheCause(t *testing.T) {
	const cause = "a replica is unavailable, or is being copied"
	key := strings.Repeat("A", 56)
	all := results{}
	for _, name := range []string{"orders", "payments", "returns", "shipments"} {
		all.add(groupOf(scrub.StreamID{Account: key, Name: name}), scrub.Surplus{Unknown: cause})
	}

	_, message := all.amend(common.Verified, "", nil)

	want := "stream " + key + "/orders and 3 more: " + cause
	if message != want {
		t.Errorf("message = %q, want %q", message, want)
	}
}

// startLongComparison returns a fixture in which a and c search for what b lacks, and never finish.
func startLongComparison(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	id := scrub.StreamID{Account: "shop", Name: "orders"}
	g := replicas.Group{Size: 3, Leader: "a"}
	f.snap.Settled = settled.Verdict{Known: true, Servers: map[string]settled.ServerFacts{}}
	for _, server := range []string{"a", "b", "c"} {
		f.snap.Settled.Servers[server] = settled.ServerFacts{ID: server}
		g.Replicas = append(g.Replicas,
			replicas.Replica{Server: server, State: replicas.Current, Contents: replicas.Sample(1, 100, 97)})
	}
	f.snap.Settled.Replicas = map[settled.Group]replicas.Group{groupOf(id): g}
	f.state = agent.State{Report: &scrub.Report{Outlines: []scrub.Outline{{StreamID: id}}}}
	f.searchState = &agent.State{Progress: scrub.Progress{Done: mebibyte}}

	f.requestForRemoval("b")
	f.reconcile()
	f.Expect(f.running["a"].Outlines).To(gomega.HaveLen(1))
	return f
}

func TestComparisonOutlastsAMissedReply(t *testing.T) {
	f := startLongComparison(t)
	search := f.running["a"]

	delete(f.snap.Settled.Servers, "b")
	f.reconcile()
	f.snap.Settled.Servers["b"] = settled.ServerFacts{ID: "b"}
	f.reconcile()

	f.Expect(f.running["a"].ID).To(gomega.Equal(search.ID))
}

func TestComparisonOfASilentServerMakesWayForOthers(t *testing.T) {
	f := startLongComparison(t)

	delete(f.snap.Settled.Servers, "b")
	f.clock.SetTime(f.clock.Now().Add(time.Hour))
	f.reconcile()

	f.Expect(f.scanned()).To(gomega.ConsistOf("b"))
}

func TestLongComparisonAddsNoPolls(t *testing.T) {
	f := startLongComparison(t)

	f.clock.SetTime(f.clock.Now().Add(time.Hour))

	f.Expect(f.reconcile().Poll).To(gomega.Equal(step.WhenSettled))
}
