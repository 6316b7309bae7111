package damage

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// The replica on b has lost a block, and counts ten messages that the others do not.
func TestMessagesThatALossRevivesAreNotLostElsewhere(t *testing.T) {
	all := seqset.Between(1, 100)
	oldest := seqset.Between(1, 10)
	middle := seqset.Between(21, 30)
	onlyB := []string{"b"}
	everyone := []string{"a", "b", "c"}
	for name, tc := range map[string]struct {
		rules  replicas.Rules
		former excuse.Former
		// removed has those ten. isErased is true if the others no longer have their records.
		removed  seqset.Set
		isErased bool
		want     []string
	}{
		"the oldest, with their records": {removed: oldest, want: onlyB},
		"the oldest of a full stream": {
			rules: replicas.Rules{MaxMessages: 90}, removed: oldest, isErased: true, want: onlyB,
		},
		"the oldest under a former limit": {former: excuse.Former{First: 11}, removed: oldest, isErased: true, want: onlyB},
		"one more than that limit removed": {
			former: excuse.Former{First: 10}, removed: oldest, isErased: true, want: everyone,
		},
		"a lost first block": {
			rules: replicas.Rules{MaxMessages: 91}, removed: oldest, isErased: true, want: everyone,
		},
		"overwritten values":            {rules: bucket(1), removed: middle, want: onlyB},
		"values under a former history": {former: excuse.Former{PerSubject: 1, Until: 30}, removed: middle, want: onlyB},
		"values after a former history": {former: excuse.Former{PerSubject: 1, Until: 29}, removed: middle, want: everyone},
		"a gap before another edit":     {former: excuse.Former{Until: 30}, removed: middle, want: everyone},
		"a lost block of a bucket":      {rules: bucket(1), removed: middle, isErased: true, want: everyone},
		"a gap that no limit leaves":    {rules: replicas.Rules{MaxMessages: 90}, removed: middle, want: everyone},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			others := scrub.Sequences{Held: all, Readable: all.Without(tc.removed)}
			if tc.isErased {
				others.Held = others.Readable
			}
			left := all.Without(seqset.Between(51, 70))
			snap, scans := withFiles(tc.rules, tc.former, others, scrub.Sequences{Held: left, Readable: left}, others)

			d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)

			g.Expect(d.Damaged).To(gomega.ConsistOf(tc.want))
			g.Expect(d.Reason).To(gomega.Satisfy(replicas.NeedsChoice))
			g.Expect(replicas.ScanOf(d, "a").Discards).To(gomega.HaveValue(gomega.BeEquivalentTo(10)))
		})
	}
}

// A follower deletes what its leader has lost, and keeps the records, as it does for a limit.
func TestHoleThatABucketHasCopiedIsLost(t *testing.T) {
	all := seqset.Between(1, 100)
	left := all.Without(seqset.Between(51, 70))
	copied := scrub.Sequences{Held: all, Readable: left}
	complete := scrub.Sequences{Held: all, Readable: all}
	snap, scans := withFiles(bucket(1), excuse.Former{}, copied, scrub.Sequences{Held: left, Readable: left}, complete)

	lost := replicas.Evidence{Group: snap.Settled.Replicas[orders], Scans: scans}.Lost("a")

	gomega.NewWithT(t).Expect(lost).To(gomega.Equal(seqset.Between(51, 70)))
}

func TestPeerWithAllItsRecordsHasRevivedNothing(t *testing.T) {
	all := seqset.Between(1, 100)
	hole := seqset.Between(51, 70)
	own := scrub.Sequences{Held: all, Readable: all.Without(hole)}
	peer := scrub.Sequences{Held: all, Readable: all.Without(seqset.Between(21, 30))}
	snap, scans := withFiles(bucket(1), excuse.Former{}, own, peer, peer)

	lost := replicas.Evidence{Group: snap.Settled.Replicas[orders], Scans: scans}.Lost("a")

	gomega.NewWithT(t).Expect(lost).To(gomega.Equal(hole))
}

// withFiles returns the counts and scans of idle replicas that end at 100.
func withFiles(
	rules replicas.Rules, former excuse.Former, files ...scrub.Sequences,
) (observe.Snapshot, map[string]scrub.Stream) {
	snap := snapshot(&v1beta1.NatsCluster{}, 0, 100, 100, 100)
	stream := snap.Settled.Replicas[orders]
	stream.Tolerance.Former = former
	scans := map[string]scrub.Stream{}
	for i, found := range files {
		found.Last = 100
		r := &stream.Replicas[i]
		r.Contents = replicas.Sample(found.Readable[0].First, found.Last, found.Readable.Count())
		r.Rules = rules
		scans[r.Server] = scrub.Stream{Sequences: &found}
	}
	stream.Finding = stream.Compare()
	snap.Settled.Replicas[orders] = stream
	return snap, scans
}
