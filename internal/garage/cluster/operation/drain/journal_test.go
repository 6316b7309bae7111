package drain

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// fullJournal returns a journal with every field set.
func fullJournal() *Journal {
	then := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	repair := func(i, minutes int) Repair {
		return Repair{
			Node: id(i), Incarnation: "pod/1", At: then(minutes), Baseline: 7, Worker: 9, DoneAt: then(minutes + 1),
			Idle: []uint64{1, 2},
		}
	}

	source := repair(2, 6)
	recount := repair(2, 7)
	return &Journal{
		Name: "n2", ID: id(2), Role: adminapi.Role{Zone: "a", Tags: []string{"t"}, Capacity: adminapi.Bytes(1 << 40)},
		Version: 4, Hash: strings.Repeat("a", 64), Refused: "no", StartedAt: then(0), Cancelled: true, Seen: 5,
		Roles:     strings.Repeat("b", 64),
		SettledAt: then(1), EmptyAt: then(2), Copies: []Repair{repair(0, 3), repair(1, 3)}, Checks: []Repair{repair(0, 20)},
		Source: &source, Recount: &recount,
		FirstScan:   &ScanRecord{Token: "one", At: then(30), Incarnation: "pod/1", Empty: true},
		FinalScan:   &ScanRecord{Token: "two", At: then(31), Incarnation: "pod/1"},
		CompletedAt: then(40),
	}
}

func TestJournalRoundTrip(t *testing.T) {
	cancelled := fullJournal()
	open := fullJournal()
	open.Cancelled = false
	open.CompletedAt = time.Time{}
	open.SettledAt = time.Time{}
	open.Copies = nil
	open.Checks = nil
	open.Source = nil
	open.Recount = nil
	open.FirstScan = nil
	open.FinalScan = nil

	for label, want := range map[string]*Journal{"none": nil, "all fields": cancelled, "just started": open} {
		stored := ToStatus(&Plan{Phase: PhaseCopyingBlocks, Journal: want}, v1beta2.StorageDrain{})
		if diff := cmp.Diff(want, JournalFromStatus(stored),
			cmp.Comparer(func(a, b adminapi.Capacity) bool { return a == b })); diff != "" {
			t.Errorf("%s (-written +read):\n%s", label, diff)
		}
	}
}

func TestRoundUpToPowerOfTen(t *testing.T) {
	for n, want := range map[uint64]int64{
		0: 0, 1: 1, 2: 10, 10: 10, 11: 100, 12345: 100000, math.MaxUint64: 1000000000000000000,
	} {
		if got := roundUpToPowerOfTen(fact.Known(n), nil); *got != want {
			t.Errorf("%d rounds to %d, want %d", n, *got, want)
		}
	}
	if got := roundUpToPowerOfTen(fact.Unknown[uint64]("silent"), new(int64(10))); *got != 10 {
		t.Errorf("unknown count = %d, want the previous value", *got)
	}
}

func TestProofMustMatchJournal(t *testing.T) {
	then := metav1.NewTime(start)
	later := metav1.NewTime(start.Add(time.Hour))
	stored := func(id string, at *metav1.Time) *v1beta2.GarageCluster {
		return &v1beta2.GarageCluster{
			Status: v1beta2.GarageClusterStatus{StorageDrain: v1beta2.StorageDrain{GarageNodeID: id, CompletedAt: at}},
		}
	}
	node := v1beta1.GarageNodeStatus{DrainProof: v1beta1.DrainProof{NodeID: "a", CompletedAt: &then}}

	for label, c := range map[string]struct {
		cluster *v1beta2.GarageCluster
		node    v1beta1.GarageNodeStatus
		want    adminapi.NodeID
	}{
		"matching":                  {cluster: stored("a", &then), node: node, want: "a"},
		"no GarageCluster":          {cluster: nil, node: node, want: ""},
		"no journal":                {cluster: stored("", nil), node: node, want: ""},
		"different node":            {cluster: stored("b", &then), node: node, want: ""},
		"drain incomplete":          {cluster: stored("a", nil), node: node, want: ""},
		"different completion time": {cluster: stored("a", &later), node: node, want: ""},
		"no proof":                  {cluster: stored("a", &then), node: v1beta1.GarageNodeStatus{}, want: ""},
	} {
		if got := ProvedNodeID(c.cluster, c.node); got != c.want {
			t.Errorf("%s: ProvedNodeID() = %q, want %q", label, got, c.want)
		}
	}
}

// The stored phase is for display only. The drain resumes from the recorded evidence whatever the field contains.
func TestStoredPhaseCannotSkipAhead(t *testing.T) {
	d := advanceTo(t, PhaseMovingMetadata)
	want := Decide(d.w, d.now)
	for _, phase := range []string{"", "FromAnotherRelease", string(PhaseFinalCheck)} {
		stored := ToStatus(&want, v1beta2.StorageDrain{})
		stored.Step = phase
		d.w.Journal = JournalFromStatus(stored)
		if got := Decide(d.w, d.now); got.Phase != PhaseMovingMetadata || got.Proved {
			t.Errorf("stored phase %q: resumed in %s, proved %t", phase, got.Phase, got.Proved)
		}
	}
}
