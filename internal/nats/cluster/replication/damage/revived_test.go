package damage

import (
	"testing"
	"time"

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
			rules: replicas.Rules{MaxMessages: 101}, removed: oldest, isErased: true, want: everyone,
		},
		"the oldest of a stream that was full": {
			rules: replicas.Rules{MaxMessages: 91}, removed: oldest, isErased: true, want: onlyB,
		},
		"overwritten values":            {rules: bucket(1), removed: middle, want: onlyB},
		"values under a former history": {former: excuse.Former{PerSubject: 1, Until: 30}, removed: middle, want: onlyB},
		"values after a former history": {former: excuse.Former{PerSubject: 1, Until: 29}, removed: middle, want: everyone},
		"a gap before another edit":     {former: excuse.Former{Until: 30}, removed: middle, want: everyone},
		"a gap that no limit leaves":    {rules: replicas.Rules{MaxMessages: 90}, removed: middle, want: everyone},
		"compacted values":              {rules: bucket(1), removed: middle, isErased: true, want: onlyB},
		"values after the lost ones":    {rules: bucket(1), removed: seqset.Between(81, 90), isErased: true, want: everyone},
		"more values than were lost after an edit": {
			rules: bucket(1), former: excuse.Former{Until: 61}, removed: middle, isErased: true, want: everyone,
		},
		"later values under a transform": {
			rules:   replicas.Rules{PerSubject: 1, Transform: true},
			removed: seqset.Between(81, 90), isErased: true, want: onlyB,
		},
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

// The search of b's files has blamed a, because b lacks the overwrites that would excuse the old values.
func TestExaminationClearsAReplicaThatLacksOnlyRevivedValues(t *testing.T) {
	g := gomega.NewWithT(t)
	all := seqset.Between(1, 100)
	old := seqset.Between(21, 30)
	intact := scrub.Sequences{Held: all.Without(old), Readable: all.Without(old)}
	left := all.Without(seqset.Between(51, 60))
	snap, scans := withFiles(bucket(1), excuse.Former{}, intact, scrub.Sequences{Held: left, Readable: left}, intact)
	revived := scrub.Surplus{StreamID: scrub.StreamID{Name: "o"}, Messages: 10, Span: old[0], Sequences: old.String()}
	g.Expect(MayBeRevived(snap, "a", "b", revived)).To(gomega.BeFalse())

	d, _ := Conclude(snap, AddMissing(snap, nil, "a", revived, time.Time{})[0], scans)

	g.Expect(d.Damaged).To(gomega.ConsistOf("b"))
	snap.Cluster.Status.SuspectedStreams = []v1beta1.DamagedStream{d}
	g.Expect(MayBeRevived(snap, "a", "b", revived)).To(gomega.BeTrue())
	g.Expect(MayBeRevived(snap, "a", "c", revived)).To(gomega.BeFalse())
	g.Expect(MayBeRevived(snap, "b", "a", revived)).To(gomega.BeFalse())
	revived.Messages++
	g.Expect(MayBeRevived(snap, "a", "b", revived)).To(gomega.BeFalse())
}

// The replicas on a and c have applied a transform at different moments, and so have replaced different values.
func TestTransformBlamesNoReplicaAndClearsNone(t *testing.T) {
	g := gomega.NewWithT(t)
	rules := replicas.Rules{PerSubject: 1, Transform: true}
	snap, scans := withFiles(rules, excuse.Former{}, erased(81, 82), erased(11, 70), erased(91, 92))

	d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)
	g.Expect(d.Damaged).To(gomega.ConsistOf("b"))

	lost := scrub.Surplus{StreamID: scrub.StreamID{Name: "o"}, Messages: 2, Sequences: "81-82"}
	d, _ = Conclude(snap, AddMissing(snap, nil, "a", lost, time.Time{})[0], scans)
	g.Expect(d.Damaged).To(gomega.ConsistOf("a", "b", "c"), "c lacks values too, and would be the only intact one")
}

// erased returns the files of a replica that has no record of the messages from first to last.
func erased(first, last uint64) scrub.Sequences {
	left := seqset.Between(1, 100).Without(seqset.Between(first, last))
	return scrub.Sequences{Held: left, Readable: left}
}

// Each replica has lost a block of live keys. The files would be the same if b's loss had revived what a lacks.
func TestTwoReplicasWithALossEachAreBothProtected(t *testing.T) {
	for _, lastLost := range []uint64{60, 70} {
		g := gomega.NewWithT(t)
		snap, scans := withFiles(bucket(1), excuse.Former{}, erased(21, 30), erased(51, lastLost))
		lost := scrub.Surplus{StreamID: scrub.StreamID{Name: "o"}, Messages: 10, Span: seqset.Range{First: 21, Last: 30}}

		d, _ := Conclude(snap, AddMissing(snap, nil, "a", lost, time.Time{})[0], scans)

		snap.Cluster.Status.SuspectedStreams = []v1beta1.DamagedStream{d}
		g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "b").Gate).To(gomega.Equal(GateRepaired))
		g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "a").Gate).To(gomega.Equal(GateRepaired))
		g.Expect(d.Intact).To(gomega.BeEmpty())
		g.Expect(MayBeRevived(snap, "a", "b", lost)).To(gomega.BeFalse())
	}
}

func TestDamagedReplicaWithMessagesOfItsOwnIsDestroyedOnlyWithConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, scans := withFiles(bucket(1), excuse.Former{}, erased(21, 30), erased(51, 70), erased(21, 30))
	d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders, Suspected: new(true)}, scans)
	g.Expect(d.Damaged).To(gomega.ConsistOf("b"))
	snap.Cluster.Status.SuspectedStreams = []v1beta1.DamagedStream{d}

	g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "b").Gate).To(gomega.Equal(GateRepaired))

	snap.Cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptKeptReplica: d.ID + ":a"}
	g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "b").Gate).To(gomega.BeZero())
	g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "c").Gate).To(gomega.BeZero(), "it needs no consent to keep b")
}

// The replica on b has lost ten current values and a rollup, and counts the twenty values that the rollup had removed.
func TestReplicaThatLacksMessagesUnderATransformIsNotTheOnlyIntactOne(t *testing.T) {
	rules := replicas.Rules{PerSubject: 1, Transform: true, RollUp: true}
	snap, scans := withFiles(rules, excuse.Former{}, erased(11, 30), erased(51, 60), erased(11, 30))

	d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)

	g := gomega.NewWithT(t)
	g.Expect(d.Intact).To(gomega.BeEmpty())
	g.Expect(Wait(snap.Cluster, d).Cause).To(gomega.ContainSubstring("no replica is known to be intact"))
	g.Expect(choices(d)).To(gomega.ConsistOf("a", "b", "c"))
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
	stream.Size = len(files)
	stream.Replicas = stream.Replicas[:len(files)]
	stream.Tolerance.Former = former
	scans := map[string]scrub.Stream{}
	for i, found := range files {
		found.Last = 100
		r := &stream.Replicas[i]
		r.Contents = replicas.Sample(found.Readable[0].First, found.Last, found.Readable.Count())
		r.Rules = rules
		r.Rules.LeaveGaps = rules.PerSubject > 0
		scans[r.Server] = scrub.Stream{Sequences: &found}
	}
	stream.Finding = stream.Compare()
	snap.Settled.Replicas[orders] = stream
	return snap, scans
}
