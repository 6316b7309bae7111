package damage

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A timeline observes the stream orders on the servers a, b and c, and keeps the status as the controller does.
type timeline struct {
	cluster *v1beta1.NatsCluster
	tracker *Tracker
	now     time.Time
	created time.Time
	leader  string
	rules   replicas.Rules
	last    uint64
	// isSingle is true while only the leader has a replica.
	isSingle bool
	inMemory bool
	// isExpiring is true if every replica begins with a message at the age limit.
	isExpiring bool
	// age is that of the first message.
	age         time.Duration
	raftGroup   string
	hasSidecars bool
	servers     map[string]*stored
	// result is that of the latest observation.
	result Result
}

// stored describes the replica on one server.
type stored struct {
	first, gaps uint64
	// behind is the number of the last messages that it has yet to apply.
	behind  uint64
	process string
	uptime  time.Duration
	isDown  bool
	// exitCode is that of its previous container, if it is not 0.
	exitCode int32
	// isOverdue is true if its first message has outlived the age limit.
	isOverdue bool
	// hasWriteError is true if the server replies, but no replica on it counts as current.
	hasWriteError bool
}

// newTimeline returns an old stream with the sequences 1 to 1000 on each server. Nothing has observed it yet.
func newTimeline() *timeline {
	l := &timeline{
		cluster: &v1beta1.NatsCluster{}, tracker: &Tracker{}, now: time.Unix(1e6, 0), created: time.Unix(1, 0),
		leader: "a", rules: replicas.Rules{MaxAge: time.Hour}, last: 1000, servers: map[string]*stored{},
		age: time.Hour,
	}
	for _, name := range []string{"a", "b", "c"} {
		l.servers[name] = &stored{first: 1, process: name}
	}
	return l
}

func (l *timeline) snapshot() observe.Snapshot {
	o := settled.Observation{JetStream: true, Tolerances: replicas.Tolerances(l.cluster.Status.ToleratedDifferences)}
	names := []string{"a", "b", "c"}
	members := lists.Map(names, func(name string) settled.Member { return settled.Member{Name: name, Current: true} })

	var servers observe.Servers
	for _, name := range names {
		s := l.servers[name]
		last := l.last - s.behind
		contents := replicas.Sample(s.first, last, last+1-s.first-s.gaps)
		contents.Rules = l.rules
		contents.Created = l.created
		contents.Age = l.age
		contents.InMemory = l.inMemory
		contents.Overdue = s.isOverdue
		contents.Expiring = l.isExpiring

		meta := settled.Report{Raft: true, Leader: l.leader, Replicas: 3, AccountName: "shop", Members: members}
		stream := meta
		stream.Group = orders
		stream.RaftGroup = l.raftGroup
		stream.Contents = new(contents.Join(contents))

		reports := []settled.Report{meta, stream}
		switch {
		case l.isSingle && name == l.leader:
			reports[1] = settled.Report{Group: orders, Leader: name, Replicas: 1, Contents: stream.Contents}
		case l.isSingle:
			reports = reports[:1]
		}

		facts := settled.ServerFacts{ID: s.process, Uptime: s.uptime}
		facts.Health.WriteFailed = s.hasWriteError
		answer := fact.Known(settled.Answer{ServerFacts: facts, JetStreamUp: true, Reports: reports})
		if s.isDown {
			answer = fact.Unknown[settled.Answer]("silent")
		}
		o.Servers = append(o.Servers, settled.Server{Name: name, Answer: answer})
		server := observe.Server{Name: name, StatefulSet: &appsv1.StatefulSet{}}
		if l.hasSidecars {
			server.Pod = podWithSidecar()
		}
		if s.exitCode != 0 {
			server.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
				Name:                 observe.Container,
				LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: s.exitCode}},
			}}
		}
		servers = append(servers, server)
	}
	return observe.Snapshot{
		Cluster: l.cluster, Servers: fact.Known(servers),
		Settled: settled.Judge(o).WithMissedPurges(l.cluster.Status.SuspectedStreams),
		Disks:   observe.JournalledDisks(l.cluster),
	}
}

// observeAfter lets the time pass, observes the stream, and does not write the status.
func (l *timeline) observeAfter(delay time.Duration) {
	l.now = l.now.Add(delay)
	snap := l.snapshot()
	l.result = l.tracker.Observe(snap, l.now).WithLoss(snap)
}

// poll is like observeAfter, but writes the status.
func (l *timeline) poll(delay time.Duration) {
	l.observeAfter(delay)
	l.cluster.Status.DamagedStreams = replicas.Proven(l.result.Streams)
	l.cluster.Status.SuspectedStreams = lists.Filter(l.result.Streams, replicas.IsSuspected)
	l.cluster.Status.ToleratedDifferences = l.result.Tolerated
	l.cluster.Status.MessageLoss = l.result.Loss
}

// settle polls for long enough to confirm any finding.
func (l *timeline) settle() {
	for range 6 {
		l.poll(10 * time.Second)
	}
}

// trim gives the replicas new first sequences.
func (l *timeline) trim(a, b, c uint64) {
	l.servers["a"].first = a
	l.servers["b"].first = b
	l.servers["c"].first = c
}

func (l *timeline) leaveGaps(a, b, c uint64) {
	l.servers["a"].gaps = a
	l.servers["b"].gaps = b
	l.servers["c"].gaps = c
}

const (
	healthy   = "healthy"
	suspected = "suspected"
	damaged   = "damaged"
)

func (l *timeline) verdict() string {
	switch {
	case len(l.cluster.Status.DamagedStreams) > 0:
		return damaged
	case len(l.cluster.Status.SuspectedStreams) > 0:
		return suspected
	}
	return healthy
}

func bucket(history uint64) replicas.Rules {
	return replicas.Rules{PerSubject: history, LeaveGaps: true}
}

// raiseAgeLimit leaves the replica on b with seven more messages, and waits until that is recorded.
func (l *timeline) raiseAgeLimit() {
	l.settle()
	l.rules.MaxAge += time.Hour
	l.trim(505, 498, 505)
	l.settle()
}

func TestOnlyDifferencesThatBeganWithAChangeAreExplained(t *testing.T) {
	for name, tc := range map[string]struct {
		events func(*timeline)
		want   string
	}{
		"a raised limit": {want: healthy, events: (*timeline).raiseAgeLimit},
		"the controller restarts afterwards": {want: healthy, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.tracker = &Tracker{}
		}},
		"the first status writes fail": {want: healthy, events: func(l *timeline) {
			l.settle()
			l.rules.MaxAge += time.Hour
			l.trim(1, 500, 1)
			l.observeAfter(time.Minute)
			l.observeAfter(10 * time.Second)
		}},
		"a server applies it a moment later": {want: healthy, events: func(l *timeline) {
			l.settle()
			l.rules.MaxAge += time.Hour
			l.poll(time.Minute)
			l.poll(applyTime - 1)
			l.trim(1, 500, 1)
		}},
		"a block is dropped after the measurement": {want: suspected, events: func(l *timeline) {
			l.settle()
			l.rules.MaxAge += time.Hour
			l.poll(time.Minute)
			l.poll(applyTime)
			l.trim(1, 500, 1)
		}},
		"the difference grows by the allowance": {want: healthy, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.trim(505+inFlight, 498, 505)
		}},
		"the difference grows beyond it": {want: suspected, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.trim(506+inFlight, 498, 505)
		}},
		"a small hole afterwards": {want: damaged, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.leaveGaps(1, 0, 0)
		}},
		"a small hole in the fuller replica": {want: suspected, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.leaveGaps(0, 1, 0)
		}},
		"a hole at the same time": {want: damaged, events: func(l *timeline) {
			l.settle()
			l.rules.MaxAge += time.Hour
			l.leaveGaps(0, 200, 0)
		}},
		"a removed limit per subject": {want: healthy, events: func(l *timeline) {
			l.rules = bucket(1)
			l.settle()
			l.rules = replicas.Rules{}
			l.leaveGaps(0, 3, 0)
		}},
		"a block of a bucket": {want: suspected, events: func(l *timeline) {
			l.rules.LeaveGaps = true
			l.leaveGaps(100, 100, 100)
			l.settle()
			l.leaveGaps(100, 101, 100)
		}},
		"a block of a bucket whose difference has ended": {want: suspected, events: func(l *timeline) {
			l.rules = bucket(1)
			l.settle()
			l.rules = bucket(5)
			l.leaveGaps(100, 400, 100)
			l.settle()
			l.leaveGaps(400, 400, 400)
			l.settle()
			l.leaveGaps(400, 600, 400)
		}},
		"a change after the suspicion": {want: suspected, events: func(l *timeline) {
			l.trim(1, 500, 1)
			l.settle()
			l.rules.MaxAge += time.Hour
		}},
		"a server is down during a change and its revert": {want: healthy, events: func(l *timeline) {
			l.settle()
			l.servers["b"].isDown = true
			l.rules.MaxAge += time.Hour
			l.trim(500, 1, 500)
			l.settle()
			l.rules.MaxAge -= time.Hour
			l.settle()
			l.poll(time.Hour)
			l.servers["b"].isDown = false
		}},
		"a distant limit changes while a server loses a block": {want: suspected, events: func(l *timeline) {
			l.settle()
			l.servers["b"].isDown = true
			l.rules.MaxMessages = 1e6
			l.settle()
			l.servers["b"].isDown = false
			l.trim(1, 500, 1)
		}},
		"a server returns with less than its old limit": {want: suspected, events: func(l *timeline) {
			l.rules.MaxMessages = 1000
			l.settle()
			l.rules.MaxMessages = 0
			l.trim(1, 200, 1)
		}},
		"a consumer of a new Interest stream": {want: healthy, events: func(l *timeline) {
			l.settle()
			l.created = l.now
			l.rules = replicas.Rules{LeaveGaps: true, FollowConsumers: true}
			l.trim(1, 500, 1)
		}},
		"a running server removes more from its memory": {want: healthy, events: func(l *timeline) {
			l.inMemory = true
			l.settle()
			l.trim(1, 500, 1)
		}},
		"a restarted server has less in its memory": {want: suspected, events: func(l *timeline) {
			l.inMemory = true
			l.settle()
			l.servers["b"].process = "new"
			l.trim(1, 500, 1)
		}},
		"a server returns with its old limit": {want: suspected, events: func(l *timeline) {
			l.rules.MaxMessages = 5000
			l.settle()
			l.servers["b"].isDown = true
			l.rules.MaxMessages = 0
			l.settle()
			l.last = 6000
			l.servers["b"].isDown = false
			l.trim(1, 1001, 1)
		}},
		"more replicas and a change at once": {want: healthy, events: func(l *timeline) {
			l.isSingle = true
			l.settle()
			l.isSingle = false
			l.rules.MaxAge += time.Hour
			l.trim(1, 400, 1)
		}},
		"a move to other servers": {want: healthy, events: func(l *timeline) {
			l.settle()
			clear(l.tracker.histories[orders].sightings)
			l.rules.MaxAge += time.Hour
			l.trim(1, 400, 1)
		}},
		"a restored stream changes its creation time": {want: healthy, events: func(l *timeline) {
			l.raftGroup = "S-R3F"
			l.settle()
			l.created = l.created.Add(-time.Hour)
			l.rules.MaxAge += time.Hour
			l.trim(1, 400, 1)
		}},
		"more replicas long after a change": {want: suspected, events: func(l *timeline) {
			l.isSingle = true
			l.settle()
			l.rules.MaxAge += time.Hour
			l.settle()
			l.isSingle = false
			l.trim(1, 400, 1)
		}},
		"a restart replays the log": {want: healthy, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.servers["c"].process = "new"
			l.trim(505, 498, 100)
		}},
		"a later restart drops a block": {want: suspected, events: func(l *timeline) {
			l.raiseAgeLimit()
			l.servers["c"].process = "new"
			l.trim(505, 498, 700)
		}},
	} {
		l := newTimeline()

		tc.events(l)
		l.settle()

		if got := l.verdict(); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

// The server on b is away while a limit is raised, and applies the old one to the messages that it has missed.
func TestRaisedLimitExplainsNothingOnAServerThatMissedIt(t *testing.T) {
	for name, tc := range map[string]struct {
		before, after replicas.Rules
		remove        func(*stored)
	}{
		"age": {
			before: replicas.Rules{MaxAge: time.Minute}, after: replicas.Rules{MaxAge: 24 * time.Hour},
			remove: func(b *stored) { b.first = 1001 },
		},
		"count":   {before: replicas.Rules{MaxMessages: 5000}, remove: func(b *stored) { b.first = 1001 }},
		"history": {before: bucket(1), after: bucket(5), remove: func(b *stored) { b.gaps = 1000 }},
		"count and consumers": {
			before: replicas.Rules{MaxMessages: 5000, FollowConsumers: true, LeaveGaps: true, Digest: 1},
			after:  replicas.Rules{FollowConsumers: true, LeaveGaps: true, Digest: 2},
			remove: func(b *stored) { b.first = 1001 },
		},
		"consumers": {
			before: replicas.Rules{FollowConsumers: true, LeaveGaps: true, Digest: 1},
			after:  replicas.Rules{FollowConsumers: true, LeaveGaps: true, Digest: 2},
			remove: func(b *stored) { b.first = 1001 },
		},
		"subject": {before: bucket(1), remove: func(b *stored) { b.gaps = 1000 }},
	} {
		for absence, polls := range map[string]int{"unobserved": 0, "brief": 1, "long": 60} {
			l := newTimeline()
			l.hasSidecars = true
			l.rules = tc.before
			l.settle()
			b := l.servers["b"]
			b.isDown = true
			l.rules = tc.after
			for range polls {
				l.poll(10 * time.Second)
			}

			l.last = 6000
			b.isDown = false
			b.process = "restarted"
			tc.remove(b)
			l.settle()

			if got := l.verdict(); got != suspected || len(l.tracker.Doubted("b")) > 0 {
				t.Errorf("%s, %s absence: got %s and doubts about %v, want a suspicion", name, absence, got,
					l.tracker.Doubted("b"))
			}
		}
	}
}

func TestReturnAfterALiftedLimitPerSubject(t *testing.T) {
	outage := func(l *timeline) {
		l.rules = replicas.Rules{}
		l.settle()
		l.poll(time.Hour)
		l.last = 6000
		l.servers["b"].isDown = false
	}

	for name, tc := range map[string]struct {
		events func(*timeline)
		want   string
	}{
		"the messages from before the change expire": {want: suspected, events: func(l *timeline) {
			outage(l)
			l.leaveGaps(0, 1000, 0)
			l.settle()
			l.trim(1001, 1001, 1001)
		}},
		"the controller has never seen the server": {want: suspected, events: func(l *timeline) {
			l.tracker = &Tracker{}
			l.settle()
			outage(l)
			l.leaveGaps(0, 1000, 0)
		}},
		"it kept running with a write error": {want: healthy, events: func(l *timeline) {
			l.servers["b"].isDown = false
			l.servers["b"].hasWriteError = true
			outage(l)
			l.servers["b"].hasWriteError = false
			l.leaveGaps(0, 3, 0)
		}},
		"its new disk has replayed the log under the new rules": {want: healthy, events: func(l *timeline) {
			outage(l)
			l.cluster.Status.Servers = []v1beta1.ServerStatus{{Name: "b", Disk: v1beta1.DiskStatus{VolumeUID: "new"}}}
			l.leaveGaps(500, 0, 500)
		}},
	} {
		l := newTimeline()
		l.hasSidecars = true
		l.rules = bucket(1)
		l.settle()
		l.servers["b"].isDown = true

		tc.events(l)
		l.settle()

		doubts := slices.Concat(l.tracker.Doubted("a"), l.tracker.Doubted("b"))
		if got := l.verdict(); got != tc.want || len(doubts) > 0 {
			t.Errorf("%s: got %s and doubts about %v, want %s", name, got, doubts, tc.want)
		}
	}
}

func TestOutageDuringAChangeIsNoFindingIfNothingIsMissing(t *testing.T) {
	l := newTimeline()
	l.settle()
	l.servers["b"].isDown = true
	l.rules.MaxAge += time.Hour
	l.settle()
	l.poll(time.Hour)
	l.servers["b"].isDown = false
	l.settle()
	g := gomega.NewWithT(t)
	g.Expect(l.verdict()).To(gomega.Equal(healthy))

	l.age = l.rules.MaxAge
	l.raiseAgeLimit()
	g.Expect(l.verdict()).To(gomega.Equal(healthy), "after the next change")
}

// No change of the rules is observed in these cases.
func TestOnlyTheSurplusOfANewReplicaIsExplained(t *testing.T) {
	refill := func(l *timeline, servers ...string) {
		l.cluster.Status.Servers = lists.Map(servers, func(name string) v1beta1.ServerStatus {
			return v1beta1.ServerStatus{Name: name, Disk: v1beta1.DiskStatus{VolumeUID: "new"}}
		})
	}
	refillWhileBIsDown := func(l *timeline) {
		refill(l, "c")
		l.servers["b"].isDown = true
		l.trim(500, 500, 1)
		l.settle()
		l.servers["b"].isDown = false
	}
	addReplicas := func(l *timeline) {
		l.isSingle = true
		l.settle()
		l.isSingle = false
	}

	for name, tc := range map[string]struct {
		events func(*timeline)
		want   string
	}{
		"a refilled disk has older messages": {want: healthy, events: func(l *timeline) {
			refill(l, "c")
			l.trim(500, 500, 1)
		}},
		"a refilled disk has no gaps": {want: healthy, events: func(l *timeline) {
			refill(l, "c")
			l.leaveGaps(100, 100, 0)
		}},
		"two added replicas have older messages": {want: healthy, events: func(l *timeline) {
			addReplicas(l)
			l.trim(500, 1, 200)
		}},
		"the copy is alone at first": {want: healthy, events: func(l *timeline) {
			refill(l, "c")
			l.trim(500, 500, 1)
			l.leader = "c"
			l.servers["a"].isDown = true
			l.servers["b"].isDown = true
			l.poll(time.Second)
			l.servers["a"].isDown = false
			l.servers["b"].isDown = false
		}},
		"the copy is interrupted": {want: healthy, events: func(l *timeline) {
			refill(l, "c")
			l.trim(500, 500, 1)
			l.servers["c"].behind = 100
			l.poll(time.Second)
			l.servers["c"].isDown = true
			l.poll(time.Second)
			l.servers["c"] = &stored{first: 1, process: "c"}
		}},
		"another replica is away at first": {want: healthy, events: refillWhileBIsDown},
		"a memory replica restarts": {want: healthy, events: func(l *timeline) {
			l.inMemory = true
			l.settle()
			l.servers["c"].process = "new"
			l.trim(500, 500, 1)
		}},

		"a file replica gets back what all had removed": {want: healthy, events: func(l *timeline) {
			l.servers["c"].process = "new"
			l.trim(500, 500, 1)
		}},
		"the new replica has fewer": {want: suspected, events: func(l *timeline) {
			refill(l, "c")
			l.trim(500, 500, 700)
		}},
		"the new replica has skipped messages before it got its consumers": {want: suspected, events: func(l *timeline) {
			l.rules = replicas.Rules{FollowConsumers: true, LeaveGaps: true}
			l.settle()
			refill(l, "c")
			l.rules.Digest++
			l.leaveGaps(0, 0, 23)
		}},
		"the same, while another replica is away": {want: suspected, events: func(l *timeline) {
			l.rules = replicas.Rules{FollowConsumers: true, LeaveGaps: true}
			l.settle()
			refill(l, "c")
			l.rules.Digest++
			l.leaveGaps(0, 0, 23)
			l.servers["b"].isDown = true
			l.poll(time.Second)
			l.servers["b"].isDown = false
		}},
		"the older replicas differ too": {want: suspected, events: func(l *timeline) {
			refill(l, "c")
			l.trim(500, 700, 1)
		}},
		"the only older replica drops a block later": {want: suspected, events: func(l *timeline) {
			addReplicas(l)
			l.trim(500, 495, 495)
			l.settle()
			l.trim(900, 495, 495)
		}},
		"no replica is older": {want: suspected, events: func(l *timeline) {
			refill(l, "a", "b", "c")
			l.trim(500, 700, 500)
		}},
		"it has copied the replica that was away": {want: suspected, events: func(l *timeline) {
			refill(l, "c")
			l.servers["b"].isDown = true
			l.trim(700, 500, 500)
			l.settle()
			l.servers["b"].isDown = false
		}},
		"the only older replica has a hole": {want: damaged, events: func(l *timeline) {
			addReplicas(l)
			l.leaveGaps(100, 0, 0)
		}},
		"a server was down when the controller started": {want: suspected, events: func(l *timeline) {
			l.tracker = &Tracker{}
			l.servers["c"].isDown = true
			l.settle()
			l.servers["c"].isDown = false
			l.trim(500, 500, 1)
		}},
	} {
		l := newTimeline()
		l.trim(500, 500, 500)
		l.settle()

		tc.events(l)
		l.settle()

		if got := l.verdict(); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestToleranceIsWrittenOnceAndEndsWithTheDifference(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.settle()
	l.rules.MaxAge += time.Hour
	l.trim(505, 498, 505)

	l.poll(time.Minute)
	recorded := []v1beta1.ToleratedDifference{
		{Stream: orders.Stream, Messages: 7 + inFlight, Subjects: new(true), FirstSequence: 505},
	}
	g.Expect(l.result.Tolerated).To(gomega.Equal(recorded))
	g.Expect(l.result.Unmeasured).To(gomega.BeTrue())

	l.last += 1000
	l.settle()
	g.Expect(l.result).To(gomega.Equal(Result{Tolerated: recorded, Streams: l.result.Streams}))
	g.Expect(l.result.Streams).To(gomega.BeEmpty())

	l.servers["b"].isDown = true
	l.settle()
	g.Expect(l.result.Tolerated).To(gomega.Equal(recorded))

	l.servers["b"].isDown = false
	l.trim(600, 600, 600)
	l.poll(time.Minute)
	g.Expect(l.result.Tolerated).To(gomega.BeEmpty())
}

func TestToleranceEndsWithItsStream(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.cluster.Status.ToleratedDifferences = []v1beta1.ToleratedDifference{{Stream: "deleted", Messages: 1}}

	l.servers["b"].isDown = true
	l.poll(time.Minute)
	g.Expect(l.result.Tolerated).To(gomega.HaveLen(1))

	l.servers["b"].isDown = false
	l.poll(time.Minute)
	g.Expect(l.result.Tolerated).To(gomega.BeEmpty())
}

func TestLargestTolerancesFitInTheStatus(t *testing.T) {
	all := tolerances{}
	for i := range uint64(v1beta1.MaxToleratedDifferences + 1) {
		all[settled.Group{Stream: fmt.Sprint(i)}] = replicas.Tolerance{Messages: i + 1}
	}

	got := all.listed()

	g := gomega.NewWithT(t)
	g.Expect(got).To(gomega.HaveLen(v1beta1.MaxToleratedDifferences))
	g.Expect(got).NotTo(gomega.ContainElement(gomega.HaveField("Messages", int64(1))))
}

func TestChangeIsExplainedAmongTheIntactReplicasOfADamagedStream(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.leaveGaps(0, 0, 200)
	l.settle()

	l.rules.MaxAge += time.Hour
	l.trim(105, 98, 105)
	l.settle()
	g.Expect(l.cluster.Status.DamagedStreams).To(gomega.ConsistOf(gomega.HaveField("Damaged", gomega.ConsistOf("c"))))

	l.leaveGaps(0, 0, 0)
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(healthy))
}
