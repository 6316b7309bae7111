package catchup

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

func worker(name string, state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{Name: name, State: state, QueueLength: fact.Known(queue)}
}

// idle are the workers of a member that has nothing to send.
func idle(more ...adminapi.Worker) []adminapi.Worker {
	return append(more, worker("object sync", adminapi.WorkerIdle, 0), worker("key sync", adminapi.WorkerIdle, 0))
}

func member(name string, workers []adminapi.Worker) Member {
	return Member{Name: name, Workers: fact.Known(workers)}
}

func TestDecide(t *testing.T) {
	long := Round{Told: now.Add(-2 * time.Second)}
	failing := worker("version sync", adminapi.WorkerThrottled, 3)
	failing.ConsecutiveErrors, failing.LastError = 1, &adminapi.WorkerError{Message: "no quorum"}
	mended := worker("version sync", adminapi.WorkerIdle, 0)
	mended.Errors, mended.LastError = 1, failing.LastError
	for name, c := range map[string]struct {
		round   *Round
		members []Member
		tell    bool
		done    []string
		why     string
	}{
		"nobody was told":         {members: []Member{{Name: "a"}}, tell: true},
		"not all could be told":   {round: &Round{Why: "b does not reach a"}, members: []Member{{Name: "a"}}, tell: true},
		"all are done":            {round: &long, members: []Member{member("a", idle()), member("b", idle())}, done: []string{"a", "b"}},
		"there is nobody to tell": {round: &long},
		"others work":             {round: &long, members: []Member{member("a", idle(worker("object Merkle", adminapi.WorkerBusy, 7)))}, done: []string{"a"}},
		"too soon":                {round: &Round{Told: now.Add(time.Millisecond - 2*time.Second)}, members: []Member{member("a", idle())}, why: "a has just been told to send what it missed"},
		"one sends":               {round: &long, members: []Member{member("a", idle()), member("b", idle(worker("version sync", adminapi.WorkerBusy, 0)))}, done: []string{"a"}, why: "b is sending what it missed"},
		"one has a queue":         {round: &long, members: []Member{member("a", idle(worker("version sync", adminapi.WorkerIdle, 1)))}, why: "a is sending what it missed"},
		"one fails":               {round: &long, members: []Member{member("a", idle(failing))}, why: "a fails to send what it missed: no quorum"},
		"one failed before":       {round: &long, members: []Member{member("a", idle(mended))}, done: []string{"a"}},
		"one says nothing":        {round: &long, members: []Member{{Name: "a", Workers: fact.Unknown[[]adminapi.Worker]("no answer")}}, why: "a does not say whether it has sent what it missed: no answer"},
		"one has no such worker":  {round: &long, members: []Member{member("a", []adminapi.Worker{worker("object Merkle", adminapi.WorkerIdle, 0)})}, why: "a names no worker that would send what it missed"},
		"done once is done":       {round: &Round{Told: long.Told, Done: []string{"a"}}, members: []Member{member("a", idle(failing)), member("b", idle())}, done: []string{"a", "b"}},
		"two are not done, and both are named": {round: &long, members: []Member{member("a", nil), {Name: "b", Workers: fact.Unknown[[]adminapi.Worker]("no answer")}},
			why: "a names no worker that would send what it missed; b does not say whether it has sent what it missed: no answer"},
	} {
		t.Run(name, func(t *testing.T) {
			plan := Decide(World{Members: c.members, Round: c.round}, now)
			want := Plan{Tell: c.tell}
			if !c.tell {
				want.Round = Round{Told: c.round.Told, Done: c.done, Why: c.why}
			}
			if diff := cmp.Diff(want, plan); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
