package removal

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A series runs Decide repeatedly, and keeps its journals as the controller does.
type series struct {
	Input
	now  metav1.Time
	plan Plan
}

// newSeries returns servers with sidecars, in which the stream S has a replica on q-1, q-2 and q-3.
func newSeries(changes ...change) *series {
	s := &series{Input: given(), now: now}
	s.Settled.Replicas = map[settled.Group]replicas.Group{}
	for _, server := range s.Servers {
		server.Pod.Spec.Containers = []corev1.Container{{Name: "scrub-store", Image: "i"}}
	}

	s.addStream("S", "q-1", "q-2", "q-3")
	stream(3, "q-1", "q-2", "q-3")(&s.Input)
	for _, apply := range changes {
		apply(&s.Input)
	}
	return s
}

func (s *series) addStream(name string, servers ...string) {
	var g replicas.Group
	for _, server := range servers {
		facts := s.Settled.Servers[server]
		facts.Streams = append(facts.Streams, settled.StoredStream{Name: name})
		s.Settled.Servers[server] = facts
		g.Replicas = append(g.Replicas, replicas.Replica{Server: server, Contents: replicas.Sample(1, 1, 1)})
	}
	s.Settled.Replicas[settled.Group{Stream: name}] = g
}

func (s *series) restart(server string) {
	facts := s.Settled.Servers[server]
	facts.ID += "new"
	s.Settled.Servers[server] = facts
}

func (s *series) advance(delay time.Duration) { s.now = metav1.NewTime(s.now.Add(delay)) }

func (s *series) decide() {
	s.advance(time.Minute)
	s.plan = Decide(s.Input, s.now)
	s.Cluster.Status.Removals = s.plan.Journal
	s.Cluster.Status.SpareServer = s.plan.Spare
	s.Cluster.Status.RemovalScans = s.plan.Scans
}

// finishScans records a result for each of the servers.
func (s *series) finishScans(result common.VerificationResult, servers ...string) {
	s.advance(time.Minute)
	status := &s.Cluster.Status.Verification
	for _, name := range servers {
		status.Members = lists.Filter(status.Members, func(m common.MemberVerification) bool { return m.Name != name })
		status.Members = append(status.Members,
			common.MemberVerification{Name: name, Result: result, StartedAt: new(s.now), VerifiedAt: new(s.now)})
	}
}

// scanning returns the servers with a requested scan that has no result.
func (s *series) scanning() (names []string) {
	for _, scan := range s.plan.Scans.Servers {
		if !verify.HasResult(s.Cluster.Status.Verification, scan) {
			names = append(names, scan.Name)
		}
	}
	return lists.Unique(names)
}

var holders = []string{"q-1", "q-2", "q-3"}

func TestScansPrecedeTheSpareAndTheEvacuation(t *testing.T) {
	for name, tc := range map[string]struct {
		changes []change
		spare   string
	}{
		"scale-down":  {},
		"replacement": {changes: []change{replacing}},
		"with a spare": {
			changes: []change{replacing, stream(4, "q-0", "q-1", "q-2", "q-3")},
			spare:   "q-4",
		},
	} {
		s := newSeries(tc.changes...)

		s.decide()
		if !slices.Equal(s.scanning(), holders) {
			t.Errorf("%s: scanning %v, want %v", name, s.scanning(), holders)
		}

		s.finishScans(common.Verified, "q-1", "q-3")
		s.decide()
		if s.plan.Wait.Gate != GateVerified {
			t.Errorf("%s: gate = %q, want %q", name, s.plan.Wait.Gate.Name, GateVerified.Name)
		}
		if observe.ActiveRemoval(s.plan.Journal) != nil || s.plan.Spare != "" {
			t.Errorf("%s: the removal has begun during its scans: %+v", name, s.plan)
		}

		s.finishScans(common.Verified, "q-2")
		s.decide()
		if s.plan.Spare != tc.spare {
			t.Errorf("%s: spare = %q, want %q", name, s.plan.Spare, tc.spare)
		}
		if isActive := observe.ActiveRemoval(s.plan.Journal) != nil; isActive != (tc.spare == "") {
			t.Errorf("%s: active = %t after the scans", name, isActive)
		}
	}
}

func TestScansOfARemovalSurviveOnlyUnrelatedChanges(t *testing.T) {
	for name, tc := range map[string]struct {
		// change follows the result of q-1, while q-2 and q-3 are scanned.
		change func(*series)
		// kept are the first requests that remain, and scanning those that are open.
		kept, scanning []string
	}{
		"nothing":         {change: func(*series) {}, kept: holders, scanning: holders[1:]},
		"q-0 restarts":    {change: func(s *series) { s.restart("q-0") }, kept: holders, scanning: holders[1:]},
		"q-1 restarts":    {change: func(s *series) { s.restart("q-1") }, kept: holders[1:], scanning: holders},
		"q-2 is silent":   {change: func(s *series) { silent("q-2")(&s.Input) }, kept: holders, scanning: holders[1:]},
		"new meta leader": {change: func(s *series) { leads(&s.Input) }, kept: holders, scanning: holders[1:]},
		"very long scans": {change: func(s *series) { s.advance(2 * verify.MaxAge) }, kept: holders, scanning: holders[1:]},
		"q-1 has another volume": {
			change: func(s *series) { s.Servers[1].PVC.UID = "other" }, kept: holders[1:], scanning: holders,
		},
		"a new stream": {
			change: func(s *series) { s.addStream("T", "q-0", "q-1", "q-3") },
			kept:   holders, scanning: []string{"q-0", "q-2", "q-3"},
		},
		"a long pause after the scans": {
			change: func(s *series) {
				s.finishScans(common.Verified, holders[1:]...)
				s.advance(verify.MaxAge)
			},
			scanning: holders,
		},
		"the leaders are trusted": {
			change: func(s *series) { annotated(natsv1beta1.AnnotationAcceptUnverifiedReplicas, "vol")(&s.Input) },
			kept:   holders[:1],
		},
		"the spec is reverted": {change: func(s *series) { s.Outdated = nil }},
		"q-0 is lost":          {change: func(s *series) { lost(0)(&s.Input) }, kept: holders[:1]},
	} {
		s := newSeries(replacing)
		s.decide()
		first := s.now
		s.finishScans(common.Verified, "q-1")

		tc.change(s)
		s.decide()

		var kept []string
		for _, scan := range s.plan.Scans.Servers {
			if scan.Since.Equal(&first) {
				kept = append(kept, scan.Name)
			}
		}
		if !slices.Equal(kept, tc.kept) {
			t.Errorf("%s: kept %v, want %v", name, kept, tc.kept)
		}
		if !slices.Equal(s.scanning(), tc.scanning) {
			t.Errorf("%s: scanning %v, want %v", name, s.scanning(), tc.scanning)
		}
	}
}

func TestReplacementCanBeCancelledDuringItsScans(t *testing.T) {
	s := newSeries(replacing, requested("q-3"))
	s.Outdated = nil
	s.decide()
	if s.plan.Wait.Gate != GateVerified {
		t.Fatalf("gate = %q, want %q", s.plan.Wait.Gate.Name, GateVerified.Name)
	}

	requested(v1beta1.CancelRequest)(&s.Input)
	s.decide()

	if len(s.plan.Journal) > 0 {
		t.Errorf("journal = %v, want none", s.plan.Journal)
	}
	if len(s.plan.Scans.Servers) > 0 {
		t.Errorf("scans = %v, want none", s.plan.Scans)
	}
}

func TestTroubleOfTheLeavingServerDoesNotSkipItsScan(t *testing.T) {
	unreadySince := func(s *series, at metav1.Time) {
		s.Servers[3].Pod.Status.ContainerStatuses = nil
		s.Servers[3].Pod.Status.Conditions = []corev1.PodCondition{
			{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: at},
		}
	}

	for name, tc := range map[string]struct {
		change   func(*series)
		isActive bool
	}{
		"it misses one observation": {change: func(s *series) { delete(s.Settled.Servers, "q-3") }},
		"its JetStream was down":    {change: func(s *series) { s.Settled.Down = []string{"q-3"} }},
		"it becomes unready":        {change: func(s *series) { unreadySince(s, s.now) }},
		"it was chosen as unready":  {change: func(s *series) { unreadySince(s, now) }, isActive: true},
	} {
		s := newSeries(replacing, requested("q-3"))
		s.decide()
		s.finishScans(common.Verified, "q-1", "q-2")

		tc.change(s)
		s.decide()

		if isActive := observe.ActiveRemoval(s.plan.Journal) != nil; isActive != tc.isActive {
			t.Errorf("%s: active = %t, want %t: %+v", name, isActive, tc.isActive, s.plan.Wait)
		}
	}
}

func TestLostServerIsReplacedDuringTheScansOfAnother(t *testing.T) {
	s := newSeries(replacing, requested("q-3"))
	s.decide()

	lost(0)(&s.Input)
	s.decide()

	if active := observe.ActiveRemoval(s.plan.Journal); active == nil || active.Name != "q-0" {
		t.Errorf("active = %v, want q-0", active)
	}
}

func TestLaterRemovalReusesOnlyResultsThatStillHold(t *testing.T) {
	for name, tc := range map[string]struct {
		// change happens while q-3 is replaced. scanning is what the removal of q-2 then requests.
		change   func(*series)
		scanning []string
	}{
		"nothing":       {change: func(*series) {}},
		"a new process": {change: func(s *series) { s.restart("q-3") }, scanning: []string{"q-3"}},
		"a new volume":  {change: func(s *series) { s.Servers[3].PVC.UID = "other" }, scanning: []string{"q-3"}},
		"a new copy":    {change: func(s *series) { s.addStream("T", "q-1") }, scanning: []string{"q-1"}},
		"too old":       {change: func(s *series) { s.advance(verify.MaxAge) }, scanning: holders},
		"unverified":    {change: func(s *series) { s.finishScans(common.Unverified, "q-1") }, scanning: []string{"q-1"}},
		"another spec":  {change: func(s *series) { s.Cluster.Spec.JetStream.Domain = "d" }, scanning: holders},
		"a stream of the same name": {
			change:   func(s *series) { s.Settled.Replicas[settled.Group{Stream: "S"}].Replicas[0].Created = s.now.Time },
			scanning: []string{"q-1"},
		},
		"a replica leaves and returns": {
			change: func(s *series) {
				before := s.Settled.Servers["q-1"]
				s.Settled.Servers["q-1"] = settled.ServerFacts{}
				s.decide()
				s.Settled.Servers["q-1"] = before
			},
			scanning: []string{"q-1"},
		},
		"a later request": {
			change: func(s *series) {
				s.Cluster.Status.Removals = request(s.Cluster.Status.Removals, "q-2", s.now)
			},
			scanning: holders,
		},
	} {
		s := newSeries(replacing)
		s.decide()
		s.finishScans(common.Verified, holders...)
		s.decide()

		tc.change(s)
		observe.FindRemoval(s.Cluster.Status.Removals, "q-3").Phase = v1beta1.RemovalRejoining
		s.Outdated = []string{"q-2"}
		s.decide()
		if !s.plan.Finished {
			t.Fatalf("%s: the first replacement has not finished: %+v", name, s.plan)
		}
		s.decide()

		if !slices.Equal(s.scanning(), tc.scanning) {
			t.Errorf("%s: scanning %v, want %v", name, s.scanning(), tc.scanning)
		}
		if isActive := observe.ActiveRemoval(s.plan.Journal) != nil; isActive != (tc.scanning == nil) {
			t.Errorf("%s: active = %t", name, isActive)
		}
	}
}

func TestReusedResultEndsWhileOtherServersAreScanned(t *testing.T) {
	for name, tc := range map[string]struct {
		change   func(*series)
		scanning []string
	}{
		"nothing":    {change: func(*series) {}, scanning: []string{"q-3"}},
		"a new copy": {change: func(s *series) { s.addStream("T", "q-1") }, scanning: []string{"q-1", "q-3"}},
		"too old":    {change: func(s *series) { s.advance(verify.MaxAge) }, scanning: holders},
	} {
		s := newSeries(replacing)
		s.decide()
		s.finishScans(common.Verified, holders...)
		s.Outdated = []string{"q-2"}
		s.restart("q-3")
		s.decide()

		tc.change(s)
		s.decide()

		if !slices.Equal(s.scanning(), tc.scanning) {
			t.Errorf("%s: scanning %v, want %v", name, s.scanning(), tc.scanning)
		}
	}
}

func TestScansOfASurplusServerOutlastTheClosedGateOfARequest(t *testing.T) {
	s := newSeries()
	s.decide()

	requested("q-1")(&s.Input)
	noLeader(&s.Input)
	s.decide()

	if !slices.Equal(s.scanning(), holders) {
		t.Errorf("scanning %v, want %v", s.scanning(), holders)
	}
}

func TestWaitForScansNamesTheWayToKeepTheServer(t *testing.T) {
	for want, changes := range map[string][]change{
		"spec.replicas 4":        {func(in *Input) { in.Servers[3].Ordinal = 3 }},
		"volumeClaimTemplate":    {replacing, requested("q-3")},
		"cancel the replacement": {replacing, requested("q-1")},
	} {
		s := newSeries(changes...)
		s.decide()

		remedies := s.plan.Wait.Remedies
		if got := remedies[len(remedies)-1].Text; !strings.Contains(got, want) {
			t.Errorf("the remedy is %q, want %q", got, want)
		}
	}
}

func TestEvacuationScansOnlyTheServersOfNewStreams(t *testing.T) {
	s := newSeries()
	s.decide()
	s.finishScans(common.Verified, holders...)
	s.decide()

	s.advance(2 * verify.MaxAge)
	s.restart("q-1")
	s.decide()
	if w := s.checkLeaders(s.Servers[3], nil); w.Blocks() {
		t.Errorf("the evacuation waits: %+v", w)
	}

	s.addStream("T", "q-0", "q-3")
	s.decide()
	if !slices.Equal(s.scanning(), []string{"q-0"}) {
		t.Errorf("scanning %v, want q-0", s.scanning())
	}
	if w := s.checkLeaders(s.Servers[3], nil); w.Gate != GateVerified {
		t.Errorf("gate = %q, want %q", w.Gate.Name, GateVerified.Name)
	}
}
