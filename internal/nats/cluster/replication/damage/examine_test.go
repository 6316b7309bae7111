package damage

import (
	"fmt"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

var orders = settled.Group{Stream: "o"}

// scanned returns the scan of a replica that ends at 100, and its server's count. Each letter describes a sequence from
// 10 on: missing (-), corrupt (!), deleted with a tombstone (t), or deleted with its record left (d). "?" has no scan.
func scanned(letters string) (found scrub.Stream, count uint64) {
	if letters == "?" {
		return scrub.Stream{Unverified: "unreachable"}, 100
	}

	files := &scrub.Sequences{Last: 100, Held: seqset.Between(1, 100)}
	found = scrub.Stream{StreamID: scrub.StreamID{Name: "o"}, Sequences: files}
	count = 100
	for i, letter := range letters {
		one := seqset.Between(uint64(10+i), uint64(10+i))
		if letter != '.' && letter != 'd' {
			files.Held = files.Held.Without(one)
		}
		if letter == 't' {
			files.Deleted = files.Deleted.Union(one)
		}
		if letter == '!' {
			found.Damage = "corrupt data"
		} else if letter != '.' {
			count--
		}
	}

	files.Readable = files.Held
	return found, count
}

func examined(cluster *v1beta1.NatsCluster, letters ...string) (observe.Snapshot, map[string]scrub.Stream) {
	scans := map[string]scrub.Stream{}
	counts := make([]uint64, 3)
	for i, server := range []string{"a", "b", "c"} {
		scans[server], counts[i] = scanned(letters[i])
	}
	return snapshot(cluster, 0, counts...), scans
}

func TestScansDecideWhichReplicasCanBeCopied(t *testing.T) {
	for name, tc := range map[string]struct{ a, b, c, want string }{
		"one flipped bit":            {a: "!", want: "MessagesMissing [a] b:0"},
		"a bucket":                   {a: "d--", b: "d", c: "d", want: "MessagesMissing [a] b:0 a:2"},
		"a recorded deletion":        {a: "dd!", b: "td", c: "td", want: "MessagesMissing [a] b:0"},
		"an unrecorded deletion":     {a: "dd!", b: "-d", c: "-d", want: "FilesDamaged [a] b:1"},
		"one against two":            {a: "", b: "!", c: ".!", want: "MessagesMissing [b c] a:0"},
		"two dropped or deleted":     {a: "", b: "--", c: "--", want: "ReplicasDiffer [b c] a:0 b:2 c:2"},
		"one missed a deletion":      {a: "", b: "t", c: "t", want: "ReplicasDiffer [b c] a:0 b:1 c:1"},
		"flipped against truncated":  {a: "!", b: ".---", c: ".---", want: "FilesDamaged [a b c] b:3 c:3"},
		"a hole copied as deletions": {a: "!", b: ".tt", c: ".tt", want: "FilesDamaged [a b c] b:2 c:2"},
		"the same in a bucket":       {a: "dd!", b: "dd.t", c: "dd.t", want: "FilesDamaged [a] b:1"},
		"copies skipped the flip":    {a: "!", b: "-", c: "-", want: "MessagesMissing [a] b:0"},
		"flipped, short and intact":  {a: "!", b: ".-", want: "MessagesMissing [a b] c:0 b:1"},
		"equal counts, other holes":  {a: "-", b: ".-", c: "..-", want: "FilesDamaged [a b c] a:1 b:1 c:1"},
		"the larger side has a hole": {a: "--", b: "..-", c: "..-", want: "FilesDamaged [a b c] a:2 b:1 c:1"},
		"all corrupt":                {a: "!", b: ".!", c: "..!", want: "FilesDamaged [a b c]"},
		"an unverified source":       {a: "!", b: "?", want: "FilesDamaged [a] b:?"},
		"only counts":                {a: "-", b: "?", c: "?", want: "MessagesMissing [a] b:? a:?"},
	} {
		cluster := &v1beta1.NatsCluster{}
		snap, scans := examined(cluster, tc.a, tc.b, tc.c)

		d, remains := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)
		got := fmt.Sprint(d.Reason, " ", d.Damaged)
		for _, server := range choices(d) {
			var discards any = "?"
			switch lost := Keep(cluster, d, server).Loss; {
			case len(lost) == 0:
				discards = 0
			case lost[0].Count != nil:
				discards = *lost[0].Count
			}
			got += fmt.Sprintf(" %s:%v", server, discards)
		}

		if !remains || got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestLaggingReplicaIsNoSource(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, scans := examined(&v1beta1.NatsCluster{}, "!", "", "")
	d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)
	g.Expect(CanConclude(snap, d)).To(gomega.BeTrue())

	snap.Settled.Replicas[orders].Replicas[1].State = replicas.Lagging
	g.Expect(CanConclude(snap, d)).To(gomega.BeFalse())

	d, _ = Conclude(snap, d, scans)
	g.Expect(d.Reason).To(gomega.Equal(v1beta1.ReasonFilesDamaged))
}

func TestNoChoiceIsOfferedWhileTheReplicasAreScanned(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, _ := examined(&v1beta1.NatsCluster{}, "!", "", "")
	found := Result{Streams: []v1beta1.DamagedStream{{
		GroupReference: orders, Reason: v1beta1.ReasonFilesDamaged, Damaged: []string{"a"}, Intact: []string{"b", "c"},
		Scans: []v1beta1.ReplicaScan{{Server: "a"}},
	}}}
	choice := gomega.ContainElement(gomega.HaveField("Command", gomega.ContainElement("--keep")))

	for _, reason := range []string{v1beta1.ReasonReplicasDiffer, v1beta1.ReasonFilesDamaged} {
		found.Streams[0].Reason = reason
		w := found.Waits(snap, nil)[0]
		g.Expect(w.Gate).To(gomega.Equal(GateExamined), reason)
		g.Expect(w.Remedies).NotTo(choice, reason)
	}

	snap.Settled.Replicas[orders].Replicas[1].State = replicas.Lagging // the scans cannot be compared
	w := found.Waits(snap, nil)[0]
	g.Expect(w.Gate).To(gomega.Equal(GateRepaired))
	g.Expect(w.Remedies).To(choice)
}

// settle observes the snapshot for long enough to confirm its findings.
func settle(snap observe.Snapshot) []v1beta1.DamagedStream {
	tracker := &Tracker{}
	for i := range int64(4) {
		snap.Cluster.Status.DamagedStreams = tracker.Observe(snap, time.Unix(1+60*i, 0)).Streams
	}
	return snap.Cluster.Status.DamagedStreams
}

func TestOnlyAScanClearsCorruptData(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &v1beta1.NatsCluster{}
	snap, scans := examined(cluster, "!", "", "")
	reported := AddReport(snap, nil, "a", scrub.Report{Streams: []scrub.Stream{scans["a"]}}, time.Time{})
	cluster.Status.DamagedStreams = reported

	for _, counts := range [][]uint64{{100, 100, 100}, {0, 100, 100}, {0, 0, 0}} {
		g.Expect(settle(snapshot(cluster, 0, counts...))).To(gomega.Equal(reported), "%v", counts)
	}
	g.Expect(CheckLeader(snap, reported, "b").Blocks()).To(gomega.BeTrue())
	g.Expect(CheckLeader(snap, reported, "a").Blocks()).To(gomega.BeFalse())
	g.Expect(settle(snapshot(cluster, 0, 100, 80, 100))[0].Intact).To(gomega.ConsistOf("c"))

	d := settle(snap)[0]
	for letters, want := range map[string]bool{"?": true, "": false} {
		_, scans = examined(cluster, letters, "", "")
		_, remains := Conclude(snap, d, scans)
		g.Expect(remains).To(gomega.Equal(want))
	}
}

func TestRepairNeedsScansFromAfterItsRequest(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &v1beta1.NatsCluster{}
	cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{GroupReference: orders}}
	d := &cluster.Status.DamagedStreams[0]
	examine := func(letters ...string) observe.Snapshot {
		snap, scans := examined(cluster, letters...)
		*d, _ = Conclude(snap, *d, scans)
		return snap
	}
	snap := examine("!", "", "")
	repair := &v1beta1.RepairStatus{Groups: []v1beta1.RepairedGroup{
		{GroupReference: orders, Keep: d.Intact, Rebuild: d.Damaged, Messages: &v1beta1.KeptMessages{}},
	}}
	cluster.Status.Repair = repair

	g.Expect(CheckEvidence(snap, repair).Gate).To(gomega.Equal(GateExamined))
	g.Expect(ConfirmedRepair(snap)).To(gomega.BeNil())

	cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptEarlierScans: repairplan.ID(repair)}
	g.Expect(ConfirmedRepair(snap)).To(gomega.Equal(repair))
	g.Expect(CheckEvidence(examine("!", "", ""), repair).Blocks()).To(gomega.BeFalse())
	g.Expect(CheckEvidence(examine("!", "?", ""), repair).Gate).To(gomega.Equal(gateConfirmed))
	g.Expect(CheckEvidence(examine("!", ".!", ""), repair).Gate).To(gomega.Equal(gateConfirmed))
	g.Expect(ConfirmedRepair(snap)).To(gomega.BeNil())

	examine("!", ".-", ".-")
	repair.Groups[0].Choice = d.ID
	g.Expect(CheckEvidence(examine("!", ".-", ".-"), repair).Blocks()).To(gomega.BeFalse())
	g.Expect(CheckEvidence(examine("!", ".--", ".--"), repair).Gate).To(gomega.Equal(gateConfirmed))

	examine("", "-", "-")
	repair.Groups[0].Choice = d.ID
	repair.Groups[0].Discards = new(int64(1))
	g.Expect(CheckEvidence(examine("", "-", "-"), repair).Blocks()).To(gomega.BeFalse())
	g.Expect(CheckEvidence(examine("", "--", "--"), repair).Gate).To(gomega.Equal(gateConfirmed))
	g.Expect(d.ID).NotTo(gomega.Equal(repair.Groups[0].Choice))

	cluster.Status.Repair = nil
	offered := d.ID
	examine("", "---", "---")
	g.Expect(d.ID).NotTo(gomega.Equal(offered))
}

func TestOnlyCompleteReplicaStaysProtectedWithoutItsRaftState(t *testing.T) {
	g := gomega.NewWithT(t)
	snap := snapshot(&v1beta1.NatsCluster{}, 0, 80, 80, 100)
	settle(snap)
	stream := snap.Settled.Replicas[orders]
	stream.Replicas[2].State = replicas.Unloaded
	stream.Finding = stream.Compare()
	snap.Settled.Replicas[orders] = stream

	d := settle(snap)[0]
	g.Expect(d.Damaged).To(gomega.ConsistOf("c"))
	g.Expect(replicas.NeedsChoice(d.Reason)).To(gomega.BeTrue())
	g.Expect(replicas.IsSole(d, "c")).To(gomega.BeTrue())
	g.Expect(choices(d)).To(gomega.ConsistOf("a"))
}

// withCorruptLeader returns a snapshot in which a verification has found the replica on a corrupt.
func withCorruptLeader(earlier ...v1beta1.DamagedStream) (observe.Snapshot, v1beta1.DamagedStream) {
	snap, scans := examined(&v1beta1.NatsCluster{}, "!", "", "")
	entries := AddReport(snap, earlier, "a", scrub.Report{Streams: []scrub.Stream{scans["a"]}}, time.Time{})
	snap.Cluster.Status.DamagedStreams = entries
	return snap, entries[0]
}

func TestNoUnscannedOrCorruptReplicaIsTrusted(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, d := withCorruptLeader()
	stream := snap.Settled.Replicas[orders]
	keepsA := &v1beta1.RepairStatus{Groups: []v1beta1.RepairedGroup{{GroupReference: orders, Keep: d.Damaged}}}
	for _, repair := range []*v1beta1.RepairStatus{nil, keepsA} {
		g.Expect(repairplan.LeaderMoves(d, stream, repair)).To(gomega.BeEmpty())
	}

	stream.RaftGroup = "S"
	stream.Finding = replicas.Finding{
		Reason: v1beta1.ReasonReplicasDiverged, Damaged: []string{"c"}, Intact: []string{"a", "b"},
	}
	snap, _ = withCorruptLeader(entry(orders, stream, time.Time{}))
	repair := repairplan.Accept(repairplan.Request{
		Server: "c", Damage: snap.Cluster.Status.DamagedStreams, Groups: repairplan.Groups{orders: stream},
		Keeps: func(_ v1beta1.DamagedStream, server string) bool { return server == "b" },
	}, snap.Cluster.CreationTimestamp)

	g.Expect(repair.Groups[0].Keep).To(gomega.ConsistOf("b"))

	snap.Cluster.Status.DamagedStreams[0].Reason = v1beta1.ReasonRaftStateCorrupt
	g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "c").Blocks()).To(gomega.BeTrue())
}

func TestLoadThatHidesAMissingFileClearsNothing(t *testing.T) {
	snap, d := withCorruptLeader()
	snap, scans := examined(snap.Cluster, "d-", "dd", "dd")
	if d, remains := Conclude(snap, d, scans); !remains || d.Reason != v1beta1.ReasonMessagesMissing {
		t.Errorf("got %+v", d)
	}
}

func TestCorruptSingleReplicaMovesWithConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, d := withCorruptLeader()
	snap.Cluster.Status.DamagedStreams[0].Intact = nil
	snap.Settled.Replicas[orders] = replicas.Group{Size: 1, Leader: "a"}
	g.Expect(RestartLoss(snap.Cluster, "a")).To(gomega.BeEmpty())
	g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "a").Blocks()).To(gomega.BeTrue())

	snap.Cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptKeptReplica: d.ID + ":a"}
	g.Expect(CheckRemoval(snap.Cluster, snap.Settled, "a").Blocks()).To(gomega.BeFalse())
}

func TestCorruptReplicaIsKeptOnlyIfItCanBeTrimmed(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, scans := examined(&v1beta1.NatsCluster{}, "!", ".!", "..!")
	scans["b"].Sequences.CanTrim = true
	d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)
	g.Expect(choices(d)).To(gomega.ConsistOf("b"))

	repair := &v1beta1.RepairStatus{Groups: []v1beta1.RepairedGroup{
		{GroupReference: orders, Keep: []string{"b"}, Choice: d.ID, Discards: new(int64(1))},
	}}
	g.Expect(supports(d, repair)).To(gomega.BeFalse())
	repair.Trim = new(true)
	g.Expect(supports(d, repair)).To(gomega.BeTrue())

	scans["b"] = scrub.Stream{Unverified: "unreachable"}
	d, _ = Conclude(snap, d, scans)
	g.Expect(supports(d, repair)).To(gomega.BeFalse())
}

func TestReplicaWithoutRaftIsProtectedFromCorruptOnes(t *testing.T) {
	_, d := withCorruptLeader(v1beta1.DamagedStream{
		GroupReference: orders, Reason: v1beta1.ReasonRaftStateCorrupt, Damaged: []string{"c"}, Intact: []string{"a"},
	})
	if !replicas.IsSole(d, "c") {
		t.Errorf("got %+v", d)
	}
}

func TestRepairedStreamIsNotCrowdedOut(t *testing.T) {
	snap, d := withCorruptLeader()
	snap.Cluster.Status.Repair = &v1beta1.RepairStatus{
		Groups: []v1beta1.RepairedGroup{{GroupReference: orders, Messages: &v1beta1.KeptMessages{}}},
	}
	got := listed(snap, append(make([]v1beta1.DamagedStream, v1beta1.MaxDamagedStreams), d))
	gomega.NewWithT(t).Expect(got[v1beta1.MaxDamagedStreams-1:]).To(gomega.ConsistOf(d))
}

func TestExaminationIsDueOnceAndNeedsAllReplicas(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, d := withCorruptLeader()
	g.Expect(NeedsExamination(snap, d)).To(gomega.BeTrue())
	g.Expect(NeedsExamination(snap, v1beta1.DamagedStream{Reason: d.Reason})).To(gomega.BeFalse())
	g.Expect(CanConclude(snapshot(snap.Cluster, 0, 100, 100, 0), d)).To(gomega.BeFalse())
	g.Expect(ConfirmedRepair(snap)).To(gomega.BeNil())
	g.Expect(CheckEvidence(snap, &v1beta1.RepairStatus{}).Blocks()).To(gomega.BeFalse())

	_, scans := examined(snap.Cluster, "!", "?", "")
	d, _ = Conclude(snap, d, scans)
	g.Expect(d.Message).To(gomega.HaveSuffix("b is unverified: unreachable"))
	g.Expect(NeedsExamination(snap, d)).To(gomega.BeFalse())
}
