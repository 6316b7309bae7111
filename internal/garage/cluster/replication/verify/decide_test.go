package verify

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// finished returns an idle table worker, an idle resync worker and a finished block repair.
func finished() []adminapi.Worker {
	return []adminapi.Worker{
		{ID: 1, Name: "object sync", State: adminapi.WorkerIdle},
		{ID: 2, Name: adminapi.ResyncWorker + "1", State: adminapi.WorkerIdle, QueueLength: fact.Known[uint64](9)},
		{ID: 3, Name: "Block repair worker", State: adminapi.WorkerDone},
	}
}

func TestRoundEndsOnlyAfterACleanRepair(t *testing.T) {
	const tables, blocks = 0, 1
	type workers = []adminapi.Worker

	for name, c := range map[string]struct {
		round    int
		change   func(*Member, workers)
		want     string
		relaunch bool
	}{
		"tables busy": {
			round:    tables,
			change:   func(_ *Member, w workers) { w[0].State = adminapi.WorkerBusy },
			want:     "syncing",
			relaunch: false,
		},
		"tables failing": {
			round:    tables,
			change:   func(_ *Member, w workers) { w[0].ConsecutiveErrors = 1 },
			want:     "syncing",
			relaunch: false,
		},
		"no table worker": {
			round:    tables,
			change:   func(_ *Member, w workers) { w[0].Name = "" },
			want:     "syncing",
			relaunch: false,
		},
		"unknown": {
			round:    blocks,
			change:   func(m *Member, _ workers) { *m = Member{} },
			want:     "did not report",
			relaunch: false,
		},
		"repair running": {
			round:    blocks,
			change:   func(_ *Member, w workers) { w[2].State = adminapi.WorkerBusy },
			want:     "running",
			relaunch: false,
		},
		"repair failed": {
			round:    blocks,
			change:   func(_ *Member, w workers) { w[2].Errors = 1 },
			want:     "failed",
			relaunch: true,
		},
		"earlier repair": {
			round:    blocks,
			change:   func(_ *Member, w workers) { w[2].ID = 2 },
			want:     "failed",
			relaunch: true,
		},
		"resync busy": {
			round:    blocks,
			change:   func(_ *Member, w workers) { w[1].State = adminapi.WorkerThrottled },
			want:     "fetching",
			relaunch: false,
		},
		"buffer busy": {
			round: blocks,
			change: func(_ *Member, w workers) {
				w[0] = adminapi.Worker{Name: adminapi.ResyncBuffer, State: adminapi.WorkerBusy}
			},
			want:     "fetching",
			relaunch: false,
		},
		"errors cleared without a retry": {
			round: blocks,
			change: func(_ *Member, w workers) {
				w[0] = adminapi.Worker{Name: adminapi.ResyncBuffer, State: adminapi.WorkerIdle}
				w[1].PersistentErrors = fact.Known[uint64](1)
			},
			want:     "has not retried",
			relaunch: false,
		},
		"error cleared beside a dangling one": {
			round: blocks,
			change: func(m *Member, w workers) {
				m.FailedBlocks = 1
				m.DanglingBlocks = 1
				w[0] = adminapi.Worker{Name: adminapi.ResyncBuffer, State: adminapi.WorkerIdle}
				w[1].PersistentErrors = fact.Known[uint64](2)
			},
			want:     "has not retried",
			relaunch: false,
		},
		"missing block": {
			round:    blocks,
			change:   func(m *Member, _ workers) { m.FailedBlocks = 1 },
			want:     "cannot fetch",
			relaunch: false,
		},
		"missing block beside a dangling one": {
			round: blocks,
			change: func(m *Member, _ workers) {
				m.FailedBlocks = 2
				m.DanglingBlocks = 1
			},
			want:     "cannot fetch",
			relaunch: false,
		},
	} {
		p := Progress{round: c.round}
		after := finished()
		p.recordLaunch(Member{Workers: fact.Known(after[:2])}, start)
		member := Member{Workers: fact.Known(after)}
		c.change(&member, after)
		p.observe([]Member{member}, start.Add(time.Hour))

		launch, waiting, _ := p.observe([]Member{member}, start.Add(2*time.Hour))
		if p.round != c.round {
			t.Errorf("%s: p.round = %v, want %v", name, p.round, c.round)
		}
		if !strings.Contains(fmt.Sprint(waiting), c.want) {
			t.Errorf("%s: waiting = %q, want it to contain %q", name, fmt.Sprint(waiting), c.want)
		}
		if len(launch) > 0 != c.relaunch {
			t.Errorf("%s: len(launch) = %v, want more than 0: %t; launch = %+v", name, len(launch), c.relaunch, launch)
		}
	}
}

func TestSuccessfulRetryEndsAFailure(t *testing.T) {
	p := Progress{round: 1}
	workers := finished()
	for range 2 {
		p.recordLaunch(Member{Workers: fact.Known(workers[:2])}, start)
	}
	workers[1].State = adminapi.WorkerBusy

	_, waiting, failing := p.observe([]Member{{Workers: fact.Known(workers)}}, start.Add(time.Hour))
	if len(waiting) == 0 || failing.At(gateErrors).Blocks() {
		t.Errorf("waiting for %q, of which %q fail", waiting, failing)
	}
}

func TestIdleWorkersCountOnlyAfterADelay(t *testing.T) {
	var p Progress
	now := start
	for round, want := range []time.Duration{startDelay, 2 * startDelay, startDelay} {
		began := now
		for ; p.round == round && now.Sub(began) < time.Hour; now = now.Add(time.Second) {
			if launch, _, _ := p.observe([]Member{{Workers: fact.Known(finished())}}, now); len(launch) > 0 {
				p.recordLaunch(Member{}, now)
			}
		}

		if got := now.Sub(began) - time.Second; got != want {
			t.Errorf("round %d took %s, want %s", round, got, want)
		}
	}

	if pause := p.notBefore.Sub(now); pause < 10*time.Minute {
		t.Errorf("the last repair starts %s after the last table sync", pause)
	}
}

func TestDisconnectionRepeatsOnlyTableRounds(t *testing.T) {
	for round, kept := range []int{0, 1, 0, 1, 1} {
		p := Progress{round: round}
		p.recordLaunch(Member{}, start)
		p.Interrupt()
		if len(p.repairs) != kept {
			t.Errorf("round %d keeps %d repairs, want %d", round, len(p.repairs), kept)
		}
	}
}

func TestBlocksCountAsCopiedAfterTheRepairThatReachesThem(t *testing.T) {
	buffer := adminapi.Worker{ID: 4, Name: adminapi.ResyncBuffer, State: adminapi.WorkerIdle}
	cases := map[int][]adminapi.Worker{secondPass: finished(), len(rounds): append(finished(), buffer)}
	for round, workers := range cases {
		p := Progress{rpcTimeout: time.Hour}
		now := start
		for copied := false; !copied && p.round < len(rounds); now = now.Add(startDelay) {
			if launch, _, _ := p.observe([]Member{{Workers: fact.Known(workers)}}, now); len(launch) > 0 {
				p.recordLaunch(Member{}, now)
			}
			_, copied = p.Copied()
		}

		_, copied := p.Copied()
		if !copied {
			t.Error("copied = false, want true")
			continue
		}
		if p.round != round {
			t.Errorf("p.round = %v, want %v", p.round, round)
		}
		if round > secondPass && p.notBefore.Sub(start) < 2*time.Hour {
			t.Errorf("p.notBefore.Sub(start) = %v, want at least %v when round > secondPass",
				p.notBefore.Sub(start), 2*time.Hour)
		}
	}
}

func TestFailedRepairStaysAFailureWhileItIsRepeated(t *testing.T) {
	p := Progress{round: 1}
	member := Member{Workers: fact.Known(finished())}
	for launches := range 2 {
		p.recordLaunch(member, start)
		_, waiting, failing := p.observe([]Member{member}, start)
		if len(waiting) != 1 || failing.At(gateErrors).Blocks() != (launches > 0) {
			t.Errorf("after %d earlier launches: waiting for %q, failing %q", launches, waiting, failing)
		}
	}
}

func TestRunbookIsOfferedOnlyIfABlockRepairIsSafe(t *testing.T) {
	for name, test := range map[string]struct {
		round         int
		unfit         string
		fails, offers bool
	}{
		"fit":          {round: 1, fails: true, offers: true},
		"unfit":        {round: 1, unfit: "is behind", fails: true, offers: false},
		"tables round": {round: 0, fails: false, offers: false},
	} {
		p := Progress{round: test.round}
		members := []Member{{Name: "a", Workers: fact.Known(finished()), FailedBlocks: 1, Unfit: test.unfit}}
		_, _, failing := p.observe(members, start)
		if closed := failing.At(gateErrors); closed.Blocks() != test.fails {
			t.Errorf("%s: wait = %+v, want it to block: %t", name, closed, test.fails)
		} else if test.fails {
			got := fmt.Sprint(p.advise(layout.Advisor{Pods: map[string]string{"a": "a-0"}}, closed, members))
			if !strings.Contains(got, test.unfit) {
				t.Errorf("%s: got %q, want it to contain %q", name, got, test.unfit)
			}
			if !strings.Contains(got, "kubectl exec a-0") {
				t.Errorf(`%s: got %q, want it to contain "kubectl exec a-0"`, name, got)
			}
			if strings.Contains(got, "runbook") != test.offers {
				t.Errorf(`%s: got %q, want it to contain "runbook": %t`, name, got, test.offers)
			}
		}
	}
}

func TestFailedRequestIsNotBlamedOnTheVolume(t *testing.T) {
	advisor := layout.Advisor{Pods: map[string]string{"a": "a-0", "b": "b-0"}}
	all := []Member{{Name: "a"}, {Name: "b", Workers: fact.Known(finished()), FailedBlocks: 1}}
	for count, want := range map[int]string{1: "Admin API", 2: "kubectl exec b-0"} {
		p := Progress{round: 1}
		_, _, failing := p.observe(all[:count], start)
		got := fmt.Sprint(p.advise(advisor, failing.At(gateErrors), all[:count]))
		if !strings.Contains(got, want) {
			t.Errorf("%d members: got %q, want it to contain %q", count, got, want)
		}
		if strings.Contains(got, "exec a-0") {
			t.Errorf(`%d members: got %q, want it not to contain "exec a-0"`, count, got)
		}
		if strings.Contains(got, "a has had") {
			t.Errorf(`%d members: got %q, want it not to contain "a has had"`, count, got)
		}
	}
}

func TestLosslessVerificationWaitsForQueuedBlocks(t *testing.T) {
	for queue, want := range map[uint64]time.Duration{0: startDelay, 1: time.Hour} {
		p := Progress{round: lastRound, lossless: true, notBefore: start.Add(time.Hour)}
		workers := finished()
		now := start
		workers[1].QueueLength = fact.Known(queue)

		for ; now.Sub(start) < 2*time.Hour; now = now.Add(time.Second) {
			if launch, waiting, _ := p.observe([]Member{{Workers: fact.Known(workers)}}, now); len(launch) > 0 {
				t.Fatal("the last round launched a repair")
			} else if len(waiting) == 0 {
				break
			}
		}

		if got := now.Sub(start); got != want {
			t.Errorf("with %d queued blocks, the round took %s, want %s", queue, got, want)
		}
	}
}

func TestOnlyACatchUpAfterAnOutageSkipsTheDeletionDelay(t *testing.T) {
	for want, tasks := range map[time.Duration][]Task{
		210 * time.Second: {{}},
		640 * time.Second: {{HasMoved: true}, {Losses: []adminapi.NodeID{"a"}}},
	} {
		for _, task := range tasks {
			var p Progress
			p.resumeWith(task, adminapi.Layout{}, nil)
			p.rpcTimeout = 90 * time.Second
			if got := p.quietPeriod(); got != want {
				t.Errorf("%+v: quiet period = %s, want %s", task, got, want)
			}
		}
	}
}

func TestRepairWaitsForAFitNode(t *testing.T) {
	repairing := finished()
	repairing[2].State = adminapi.WorkerBusy

	for _, member := range []Member{{Workers: fact.Known(finished()), Unfit: "empty"}, {Workers: fact.Known(repairing)}} {
		p := Progress{round: 1}
		if launch, waiting, _ := p.observe([]Member{member}, start); len(launch) > 0 || len(waiting) == 0 {
			t.Errorf("%d launches, waiting for %q", len(launch), waiting)
		}
	}
}

func TestNodeFinishesDespiteTheLostBlockOfAnother(t *testing.T) {
	p := Progress{round: lastRound, lossless: true}
	workers := fact.Known(finished())

	members := []Member{{ID: "a", Workers: workers, FailedBlocks: 1}, {ID: "b", Workers: workers}}
	for _, after := range []time.Duration{0, startDelay} {
		p.observe(members, start.Add(after))
		if p.Fetched("a") || p.Fetched("b") != (after > 0) {
			t.Errorf("after %s: %q have finished", after, p.fetched)
		}
	}
}

// The queues show nothing here, as when client writes keep them from shrinking.
func TestVerificationWhoseMembersFinishInTurnDoesNotStall(t *testing.T) {
	var (
		p     Progress
		waits common.Waits
	)
	began := start

	for at := start; p.round < lastRound; at = at.Add(10 * time.Second) {
		members := make([]Member, 3)
		for i := range members {
			workers := finished()
			if at.Sub(began) < time.Duration(i)*8*time.Minute {
				workers[0].State = adminapi.WorkerBusy
				workers[1].State = adminapi.WorkerBusy
			}
			members[i] = Member{ID: adminapi.NodeID(fmt.Sprint(i)), Workers: fact.Known(workers)}
		}

		launch, waiting, _ := p.observe(members, at)
		for _, m := range launch {
			p.recordLaunch(Member{ID: m.ID}, at)
		}
		if len(waiting) == 0 {
			began = at
			continue
		}

		closed := p.await(members, waiting)
		awaitedQueues := 0
		if rounds[p.round] == adminapi.RepairBlocks {
			awaitedQueues = len(waiting)
		}

		if len(closed.Members) != awaitedQueues {
			t.Fatalf("round %d waits for %d queues, want %d", p.round, len(closed.Members), awaitedQueues)
		}

		waits = wait.Publish(nil, waits, at, []wait.Wait{closed}, nil)
		if wait.NeedsUser(waits) {
			t.Fatalf("after %s: %s", at.Sub(start), wait.Message(waits))
		}
	}
}
