package verify

import (
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// A site is three idle nodes that finish every repair at once.
type site struct {
	progress Progress
	task     Task
	layout   adminapi.Layout
	now      time.Time
	// incarnations and workers are by node. blockRepairs counts the launches on all of a node's processes.
	incarnations map[adminapi.NodeID]string
	workers      map[adminapi.NodeID][]adminapi.Worker
	blockRepairs map[adminapi.NodeID]int
}

func newSite(losses ...adminapi.NodeID) *site {
	s := &site{
		task: Task{Losses: losses}, layout: adminapi.Layout{Version: 1}, now: start,
		incarnations: map[adminapi.NodeID]string{},
		workers:      map[adminapi.NodeID][]adminapi.Worker{},
		blockRepairs: map[adminapi.NodeID]int{},
	}
	for _, id := range []adminapi.NodeID{"a", "b", "c"} {
		s.layout.Roles = append(s.layout.Roles, adminapi.NodeRole{ID: id, Role: adminapi.Role{Capacity: adminapi.Bytes(1)}})
		s.restartNode(id)
	}
	return s
}

func (s *site) restartNode(id adminapi.NodeID) {
	s.incarnations[id] += "+"
	s.workers[id] = finished()[:2]
}

func (s *site) restartOperator() {
	record := s.progress.Record()
	s.progress = Progress{}
	s.progress.Load(record)
}

// reconcile does what Advance does, for one round.
func (s *site) reconcile() {
	p := &s.progress
	s.now = s.now.Add(10 * time.Second)
	processes := map[adminapi.NodeID]string{}
	for id, incarnation := range s.incarnations {
		processes[id] = processDigest(id, incarnation)
	}

	p.resumeWith(s.task, s.layout, processes)
	if p.round == len(rounds) || (s.now.Before(p.notBefore) && !p.lossless) {
		return
	}

	var members []Member
	for _, id := range s.task.participants(s.layout, p.round) {
		members = append(members, Member{ID: id, Workers: fact.Known(s.workers[id])})
	}

	launch, _, _ := p.observe(members, s.now)
	for _, m := range launch {
		p.recordLaunch(m, s.now)
		if rounds[p.round] == adminapi.RepairBlocks {
			worker := finished()[2]
			worker.ID = uint64(len(s.workers[m.ID]) + 1)
			s.workers[m.ID] = append(slices.Clone(s.workers[m.ID]), worker)
			s.blockRepairs[m.ID]++
		}
	}
}

// runUntil reconciles at least once, and returns how long it took to reach the state.
func (s *site) runUntil(reached func() bool) time.Duration {
	began := s.now
	s.reconcile()
	for !reached() && s.now.Sub(began) < time.Hour {
		s.reconcile()
	}
	return s.now.Sub(began)
}

func (s *site) hasPassed() bool { return s.progress.round == len(rounds) }

func (s *site) isInLastRepair() bool {
	return s.progress.started[processDigest("a", s.incarnations["a"])] == 2
}

func TestRestartRepeatsOnlyWhatItConcerns(t *testing.T) {
	const (
		removed  = "x"
		refilled = "a"
	)
	restartB := func(s *site) { s.restartNode("b") }
	restartUnseen := func(s *site) {
		s.restartNode("b")
		s.restartOperator()
	}
	changeLayout := func(s *site) {
		s.layout.Version++
		s.restartOperator()
	}

	for name, tc := range map[string]struct {
		loss  adminapi.NodeID
		event func(*site)
		// repairs are those of nodes a and b.
		repairs    []int
		waitsAgain bool
	}{
		"operator":                   {loss: removed, event: (*site).restartOperator, repairs: []int{2, 2}},
		"node with nothing to fetch": {loss: refilled, event: restartB, repairs: []int{2, 0}},
		"repairing node":             {loss: removed, event: restartB, repairs: []int{2, 4}, waitsAgain: true},
		"node and operator":          {loss: removed, event: restartUnseen, repairs: []int{2, 4}, waitsAgain: true},
		"another layout":             {loss: removed, event: changeLayout, repairs: []int{4, 4}, waitsAgain: true},
	} {
		g := gomega.NewWithT(t)
		s := newSite(tc.loss)
		s.runUntil(s.isInLastRepair)

		tc.event(s)
		took := s.runUntil(s.hasPassed)

		g.Expect(s.hasPassed()).To(gomega.BeTrue(), name)
		g.Expect(took > quietPeriod(0)).To(gomega.Equal(tc.waitsAgain), name)
		g.Expect([]int{s.blockRepairs["a"], s.blockRepairs["b"]}).To(gomega.Equal(tc.repairs), name)
	}
}

func TestSenderThatRestartsBeforeTheSecondSyncRepeatsBoth(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSite("a")
	s.runUntil(func() bool { return s.progress.round == secondPass })

	s.restartNode("b")
	s.reconcile()

	g.Expect(s.progress.round).To(gomega.BeZero())
}

func TestFirstRepairIsNotTakenForTheSecond(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSite("a")
	s.runUntil(s.progress.SyncedTwice)
	due := s.progress.notBefore

	s.restartOperator()
	s.runUntil(func() bool { return s.blockRepairs["a"] == 2 })

	g.Expect(s.now).To(gomega.BeTemporally("==", due))
	g.Expect(s.progress.HasRepaired("a", "+")).To(gomega.BeFalse())

	s.runUntil(s.hasPassed)

	g.Expect(s.progress.HasRepaired("a", "+")).To(gomega.BeTrue())
	g.Expect(s.progress.HasRepaired("a", "++")).To(gomega.BeFalse(), "another process")
	g.Expect(s.progress.HasRepaired("b", "+")).To(gomega.BeFalse(), "a node that only sent its rows")
}

func TestCheckForMissedBlocksOutlastsOnlyTheOperator(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSite()
	s.runUntil(s.progress.SyncedTwice)
	due := s.progress.notBefore

	s.restartOperator()
	s.reconcile()

	g.Expect(s.progress.SyncedTwice()).To(gomega.BeTrue())
	g.Expect(s.progress.notBefore).To(gomega.BeTemporally("==", due))

	s.restartNode("b")
	s.restartOperator()
	s.reconcile()

	g.Expect(s.progress.round).To(gomega.BeZero())
}

func TestStaleRecordDoesNotUndoAReset(t *testing.T) {
	s := newSite()
	s.runUntil(s.progress.SyncedTwice)
	stale := s.progress.Record()

	s.progress.Reset()
	s.progress.Load(stale)

	gomega.NewWithT(t).Expect(s.progress.Record()).To(gomega.BeZero())
}

func TestNodeThatTheOperatorDoesNotRunCountsWithGaragesTimeout(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &v1beta2.GarageCluster{Spec: v1beta2.GarageClusterSpec{Network: &v1beta2.NetworkSpec{RPCTimeout: "10s"}}}
	plan, err := render.HandlePlan(cluster)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	own := observe.Node{GarageNode: &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{NodeID: "a"}}}

	for roles, want := range map[int]time.Duration{1: 10 * time.Second, 2: adminapi.DefaultRPCTimeout} {
		process := observe.Process{ID: "a", Layout: adminapi.Layout{Version: 1, Roles: newSite().layout.Roles[:roles]}}
		var p Progress

		p.resume(observe.Snapshot{
			Cluster: cluster, Plan: plan, Nodes: observe.Nodes{own}, Processes: observe.Processes{"": fact.Known(process)},
		}, Task{})

		g.Expect(p.rpcTimeout).To(gomega.Equal(want), "with %d roles", roles)
	}
}
