package monitor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	k8sevents "k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// catchUp ends the catch-up of all members.
func (f *fixture) catchUp() {
	f.observe()
	f.recordCatchUp()
	f.trustRefilled(f.snap)
	for _, n := range f.members {
		n.recordFetched()
	}
	f.cluster.Outdated = nil
	f.observe()
}

// pass lets the periodic table syncs come due, and gives node b one more worker.
func (f *fixture) pass(extra adminapi.Worker) {
	f.observe()
	for _, n := range f.members {
		n.workers = []adminapi.Worker{{Name: "block_ref sync", State: adminapi.WorkerIdle}}
	}
	f.members[1].workers = append(f.members[1].workers, extra)

	for _, delay := range []time.Duration{syncPeriods, time.Minute} {
		f.now = f.now.Add(delay)
		f.observe()
	}
}

// stopPeers makes nodes unreachable for node a and the operator.
func (f *fixture) stopPeers(names ...string) {
	for _, name := range names {
		delete(f.snap.Processes, name)
	}
	f.edit("a", func(p *observe.Process) {
		p.Health.StorageNodes = 3
		p.Health.StorageNodesUp = 0
	})
	for range f.snap.Processes {
		f.edit("a", func(p *observe.Process) { p.Health.StorageNodesUp++ })
	}
	f.observe()
}

// readyPod gives the first node a ready Pod, which has not answered yet.
func (f *fixture) readyPod(uid types.UID) {
	pod := f.snap.Nodes[0].Pod
	pod.UID = uid
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	f.observe()
}

// historySteps returns the events that a node can go through, by name.
func historySteps() map[string]func(*fixture) {
	const (
		peerUp   = true
		peerDown = false
	)
	connect := func(up bool) func(*fixture) {
		return func(f *fixture) { f.edit("abc", func(p *observe.Process) { p.Status.Nodes[0].Up = up }) }
	}
	many := fact.Known[uint64](smallBacklog + 1)

	return map[string]func(*fixture){
		"observe": (*fixture).observe,
		"leader":  (*fixture).newLeader,
		"catchUp": (*fixture).catchUp,
		"replace": (*fixture).replacePods,
		"down":    connect(peerDown),
		"up":      connect(peerUp),
		"outage": func(f *fixture) {
			connect(peerDown)(f)
			process := f.snap.Processes["a"]
			delete(f.snap.Processes, "a")
			f.observe()
			f.snap.Processes["a"] = process
		},
		"losePeer": func(f *fixture) { f.edit("a", func(p *observe.Process) { p.Health.StorageNodes++ }) },
		"crash":    func(f *fixture) { f.restart("a", 100) },
		"empty":    func(f *fixture) { f.restart("a", 0) },
		"powerCut": func(f *fixture) { f.restart("abc", 100) },
		"recreate": func(f *fixture) { f.recreate(50, 100) },
		"single":   func(f *fixture) { f.snap.Cluster.Spec.Replication.Factor = 1 },
		"unflushed": func(f *fixture) {
			f.snap.Cluster.Spec.Storage.DataFsync = new(false)
			f.observe()
		},
		"flushed":   func(f *fixture) { f.snap.Cluster.Spec.Storage.DataFsync = nil },
		"rollout":   func(f *fixture) { f.snap.Cluster.Status.StorageRollout.GarageNodeName = "a" },
		"readError": func(f *fixture) { f.members[0].scrub.ReadError = "IO error" },
		"rezone":    func(f *fixture) { f.edit("abc", func(p *observe.Process) { p.Layout.Roles[0].Zone = "y" }) },
		"synced":    func(f *fixture) { f.pass(adminapi.Worker{}) },
		"syncing":   func(f *fixture) { f.pass(adminapi.Worker{Name: referenceSync, State: adminapi.WorkerBusy}) },
		"indexing":  func(f *fixture) { f.pass(adminapi.Worker{Name: "block_ref Merkle", QueueLength: many}) },
		"buffering": func(f *fixture) { f.pass(adminapi.Worker{Name: adminapi.ResyncBuffer, QueueLength: many}) },
		"partition": func(f *fixture) {
			for _, node := range f.snap.Nodes {
				node.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
					{Name: render.ContainerGarage, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
				}
			}
			f.stopPeers("b", "c")
		},
		"tables":    (*fixture).recordCatchUp,
		"lostBlock": func(f *fixture) { f.members[0].BlockErrors = 1 },
		"stopPeer":  func(f *fixture) { f.stopPeers("c") },
		"stopPeers": func(f *fixture) { f.stopPeers("b", "c") },
		"reconnect": func(f *fixture) { f.edit("a", func(p *observe.Process) { p.Health.StorageNodesUp = 3 }) },
		"crashPeer": func(f *fixture) { f.restart("b", 100) },
		"briefPod":  func(f *fixture) { f.readyPod("brief") },
		"newPod":    func(f *fixture) { f.readyPod("new") },
	}
}

func TestOnlyARestartThatCanLoseBlocksNeedsAVerification(t *testing.T) {
	steps := historySteps()
	//nolint:dupword // an event can repeat
	for history, want := range map[string]string{
		"crash":                                           "",
		"replace":                                         "",
		"leader powerCut":                                 "",
		"outage crash up":                                 "",
		"losePeer observe crash":                          "",
		"losePeer losePeer observe crash":                 "a",
		"down observe crash up":                           "a",
		"crash catchUp crash":                             "",
		"single crash observe crash":                      "",
		"crash observe leader crash":                      "a",
		"down crash observe crash up":                     "a",
		"outage up observe crash":                         "a",
		"rezone observe crash":                            "a",
		"crash crash":                                     "a",
		"replace crash":                                   "a",
		"crash crash catchUp crash":                       "a",
		"unflushed crash":                                 "a",
		"unflushed rollout replace":                       "bc",
		"unflushed rollout crash":                         "a",
		"unflushed flushed observe leader crash":          "a",
		"unflushed flushed rollout replace catchUp crash": "bc",
		"readError crash":                                 "a",
		"empty catchUp":                                   "a",
		"recreate":                                        "abc",

		"lostBlock observe crash":                         "",
		"lostBlock crash observe tables synced crash":     "",
		"rezone synced crashPeer observe crash":           "",
		"rezone synced leader observe crash":              "",
		"rezone stopPeers synced reconnect observe crash": "a",
		"rezone syncing crash":                            "a",
		"synced rezone observe crash":                     "a",
		"synced crash observe crash":                      "a",
		"stopPeer crash synced crash":                     "",
		"stopPeer crash synced reconnect observe crash":   "a",
		"stopPeer crash reconnect synced crash":           "a",
		"stopPeers crash":                                 "",
		"crash indexing crash":                            "a",
		"crash buffering crash":                           "a",
		"partition leader reconnect crash":                "a",
		"losePeer losePeer synced crash":                  "a",
		"newPod replace":                                  "",
		"briefPod newPod replace":                         "a",
	} {
		f := newFixture(3)
		for name := range strings.FieldsSeq(history) {
			steps[name](f)
		}

		f.observe()
		if got := strings.Join(f.names((*member).needsVerification), ""); got != want {
			t.Errorf("%s: verifies %q, want %q", history, got, want)
		}
	}
}

// A schedule runs the verifications of a fixture. Its nodes answer no request, so the test gives the verdicts.
type schedule struct {
	*fixture

	clock *clocktesting.FakeClock
	env   step.Env
}

func newSchedule() schedule {
	s := schedule{fixture: newFixture(3), clock: clocktesting.NewFakeClock(time.Unix(1e9, 0))}
	s.env = step.Env{Clock: s.clock, Events: events.Recorder{Events: &k8sevents.FakeRecorder{}}}
	return s
}

// after reconciles before and after a delay, and returns the member that is then being verified, or "".
func (s schedule) after(t *testing.T, delay time.Duration) string {
	t.Helper()
	for _, passed := range []time.Duration{0, delay} {
		s.clock.Step(passed)
		s.observe()
		s.verifyNodes(t.Context(), s.env, s.snap, s.checkCanVerify(s.snap))
	}

	s.snap.Cluster.Status.Verification = s.verification
	if s.verification.Current == nil {
		return ""
	}
	return s.verification.Current.Member
}

func (s schedule) finish(result common.VerificationResult) {
	s.finishRun(s.env.Events, s.snap, s.runs[0], verify.Verdict{Result: result}, s.env.Clock.Now())
}

func TestScheduleKeepsFinishedNodesAndYields(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	g.Expect(s.after(t, v1beta2.DefaultVerificationInterval(3)-time.Second)).To(gomega.BeEmpty())
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("a"))
	g.Expect(s.awaitVerification(s.snap.Cluster, wait.Wait{})).To(gomega.BeZero())
	s.finish(common.Verified)
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("b"))

	s.newLeader()
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("b"))

	for _, next := range []string{"b", "c"} { // after its second crash it must wait, although it needs a verification
		s.restart("bb", 100)
		g.Expect(s.after(t, time.Second)).To(gomega.BeEmpty())
		s.catchUp()
		g.Expect(s.after(t, time.Second)).To(gomega.Equal(next))
	}
}

func TestNextNodeReadsWhileTheLastOneWaits(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	running := func() []string { return lists.Map(s.runs, func(r *run) string { return r.record.Member }) }
	s.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "now"}
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("a"))
	started := s.verification.Current.StartedAt
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("a"))

	s.runs[0].HasRead = true
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("b"))
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("b"))

	s.newLeader()
	s.after(t, time.Second)
	g.Expect(running()).To(gomega.Equal([]string{"a", "b"}))

	s.finish(common.Verified)
	g.Expect(s.verification.Members[0].StartedAt).To(gomega.HaveValue(gomega.Equal(started)))
	s.runs[0].HasRead = true
	s.after(t, time.Second)
	g.Expect(running()).To(gomega.Equal([]string{"b", "c"}))

	s.snap.Cluster.Annotations = nil
	s.after(t, time.Second)
	g.Expect(running()).To(gomega.BeEmpty())
}

func TestRestartDiscardsAVerificationThatWaits(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	g.Expect(s.after(t, v1beta2.DefaultVerificationInterval(3))).To(gomega.Equal("a"))
	s.runs[0].HasRead = true
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("b"))

	s.newLeader()
	s.restart("a", 100)
	s.after(t, time.Second)

	g.Expect(s.isBeingVerified("a")).To(gomega.BeFalse())
	g.Expect(s.verification.Members[0].Result).To(gomega.BeEmpty())
}

func TestPausedVerificationExcusesNoNode(t *testing.T) {
	for name, tc := range map[string]struct {
		change    func(schedule)
		isOverdue bool
	}{
		"running":   {change: func(schedule) {}},
		"unhealthy": {change: func(s schedule) { s.unhealthy = "c is down" }, isOverdue: true},
		"rollout": {
			change:    func(s schedule) { s.snap.Cluster.Status.StorageRollout.GarageNodeName = "c" },
			isOverdue: true,
		},
		"suspended": {change: func(s schedule) { s.snap.Cluster.Spec.Maintenance.Suspended = new(true) }},
	} {
		g := gomega.NewWithT(t)
		s := newSchedule()
		g.Expect(s.after(t, 2*v1beta2.DefaultVerificationInterval(3))).To(gomega.Equal("a"))
		tc.change(s)

		advancing := s.isAdvancing(s.checkCanVerify(s.snap))
		deadline := VerificationOverdueAt(s.snap.Cluster, s.snap.Nodes, advancing)

		g.Expect(!deadline.IsZero() && deadline.Before(s.clock.Now())).To(gomega.Equal(tc.isOverdue), name)
	}
}

func TestOnlyReplicaHasNoDefaultSchedule(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	s.snap.Cluster.Spec.Replication.Factor = 1
	g.Expect(s.after(t, 9000*time.Hour)).To(gomega.BeEmpty())
	s.snap.Cluster.Spec.Verification.Interval = "720h"
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("a"))
}

func TestRequestWaitsWhileADatabaseIsInDoubt(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	s.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "now"}
	s.members[2].Database = v1beta1.DatabaseIncomplete
	g.Expect(s.after(t, time.Second)).To(gomega.BeEmpty())
	g.Expect(s.verification.Members[0].Unavailable).To(gomega.ContainSubstring("may be empty or rolled back"))

	s.members[2].accept()
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("c"))
	s.finish(common.Verified)
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("a"))
	s.snap.Cluster.Annotations = nil
	g.Expect(s.after(t, time.Second)).To(gomega.BeEmpty())
}

func TestInconclusiveVerificationLeavesTheNodeUnverified(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	s.snap.Cluster.Spec.Verification.Interval = "0"
	s.restart("bb", 100)

	s.catchUp()
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("b"))

	s.finish(common.Unverified)
	g.Expect(s.after(t, time.Minute)).To(gomega.BeEmpty())
	g.Expect(s.members[1].State).To(gomega.Equal(v1beta1.ReplicationVerifying))
	g.Expect(s.awaitVerification(s.snap.Cluster, wait.Wait{}).Gate).To(gomega.Equal(gateVerified))

	g.Expect(s.after(t, time.Hour)).To(gomega.Equal("b"))
	s.finish(common.Verified)
	g.Expect(s.members[1].State).To(gomega.Equal(v1beta1.ReplicationVerified))
	g.Expect(s.awaitVerification(s.snap.Cluster, wait.Wait{})).To(gomega.BeZero())
}

func TestPreviewNamesTheNodesToVerify(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	plan := func(steps ...preview.Step) string {
		Preview((*preview.Steps)(&steps), s.snap, s.clock.Now())
		return fmt.Sprint(steps)
	}

	s.after(t, 48*time.Hour)
	g.Expect(plan()).To(gomega.Equal("[]"))

	s.snap.Cluster.Spec.Verification.Interval = "24h"
	g.Expect(plan()).To(gomega.ContainSubstring("Verify [a b c] spec.verification.interval"))
	s.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "now"}
	g.Expect(plan()).To(gomega.ContainSubstring("Verify [a b c] a verification is requested"))

	s.restart("b", 100)
	s.observe()
	restart := preview.Step{Action: preview.Restart, Targets: []string{"a", "b"}}
	g.Expect(plan(restart)).To(gomega.ContainSubstring("makes b verify"))
}

func TestEventsShowAProcessBetweenTwoPods(t *testing.T) {
	for starts, want := range map[string]bool{
		"": false, "new": false, "older,pod,new": false, "pod,broken,new": false,
		"pod,brief,new": true, "brief": true, "pod,pod,new": true,
	} {
		f := newFixture(3)
		for _, uid := range []types.UID{"brief", "broken", "new"} { // the operator sees each, and none is ready
			container := corev1.ContainerStatus{Name: render.ContainerGarage}
			if uid == "broken" {
				container.State.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1}
				container.LastTerminationState = container.State
			}
			f.snap.Nodes[0].Pod.UID = uid
			f.snap.Nodes[0].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{container}
			f.observe()
		}

		var recorded []corev1.Event
		for i, uid := range strings.Fields(strings.ReplaceAll(starts, ",", " ")) {
			event := corev1.Event{Count: 1, InvolvedObject: corev1.ObjectReference{UID: types.UID(uid)}}
			event.CreationTimestamp.Time = time.Unix(int64(i), 0)
			recorded = append(recorded, event)
		}

		if f.members[0].startedInBetween(recorded) != want {
			t.Errorf("%q: want %t", starts, want)
		}
	}
}
