package catchup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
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

// What members were told counts for as long as they are the same, and all there.
func TestMemory(t *testing.T) {
	var m Memory
	if m.Look("c", "1", true) != nil {
		t.Error("something was told to nobody")
	}
	for name, c := range map[string]struct {
		lives string
		whole bool
		kept  bool
	}{
		"the same":               {"1", true, true},
		"another process":        {"2", true, false},
		"the store is not whole": {"1", false, false},
	} {
		m.Keep("c", "1", Round{Told: now, Why: "x"})
		m.Keep("d", "1", Round{Told: now})
		if got := m.Look("c", c.lives, c.whole); (got != nil) != c.kept || c.kept && got.Why != "x" {
			t.Errorf("%s: %+v", name, got)
		}
		if again := m.Look("c", "1", true); (again != nil) != c.kept {
			t.Errorf("%s, and then as before: %+v", name, again)
		}
		if other := m.Look("d", "1", true); other == nil || Missing(other) != "" {
			t.Errorf("%s: of another store %+v", name, other)
		}
	}
	if Missing(nil) == "" {
		t.Error("who was told nothing is done")
	}
}

// store is what members answer, and who was told.
type store struct {
	mu sync.Mutex
	// fails has what fails, by "member question", and says another answer than the right one.
	fails map[string]string
	says  map[string]adminapi.NodeID
	told  []string
}

// way is the API of a member, about a node.
type way struct {
	*store
	member string
	about  adminapi.NodeID
}

func (s *store) of(member string, about adminapi.NodeID) (API, error) {
	if why := s.fails[member]; why != "" {
		return nil, errors.New(why)
	}
	return way{store: s, member: member, about: about}, nil
}

func (w way) answer(question string, right adminapi.NodeID) (adminapi.NodeID, error) {
	if why := w.fails[w.member+" "+question]; why != "" {
		return "", errors.New(why)
	}
	if other, found := w.says[w.member+" "+question]; found {
		return other, nil
	}
	return right, nil
}

func (w way) GetNodeInfo(context.Context) (adminapi.Answer[adminapi.NodeInfo], error) {
	node, err := w.answer("reaches", w.about)
	return adminapi.Answer[adminapi.NodeInfo]{Node: node}, err
}

func (w way) LaunchRepairOperation(_ context.Context, repair adminapi.Repair) (adminapi.NodeID, error) {
	if repair != adminapi.RepairTables || w.about != "" {
		return "", errors.New("another repair, or of another one")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, w.member)
	return w.answer("sends", adminapi.NodeID("id-"+w.member))
}

func TestAct(t *testing.T) {
	for name, c := range map[string]struct {
		fails map[string]string
		says  map[string]adminapi.NodeID
		want  string
		told  []string
	}{
		"all reach it, and are told":   {told: []string{"a", "b"}},
		"nobody reaches it":            {fails: map[string]string{"a reaches": "closed", "b reaches": "closed"}, want: "a does not reach x: closed; b does not reach x: closed"},
		"one reaches it, one does not": {fails: map[string]string{"b reaches": "closed"}, want: "b does not reach x: closed"},
		"one reaches another one":      {says: map[string]adminapi.NodeID{"a reaches": "id-y"}, want: "a does not reach x: node id-y has answered"},
		"one has no address":           {fails: map[string]string{"b": "no address"}, want: "b does not reach x: no address"},
		"one refuses":                  {fails: map[string]string{"a sends": "refused"}, want: "telling a to send what it has: refused", told: []string{"a"}},
		"another one is told":          {says: map[string]adminapi.NodeID{"b sends": "id-a"}, want: "b was to be told, and node id-a was", told: []string{"a", "b"}},
	} {
		s := &store{fails: c.fails, says: c.says}
		w := World{Back: Member{Name: "x", ID: "id-x"}, Members: []Member{{Name: "a", ID: "id-a"}, {Name: "b", ID: "id-b"}}}
		got := ""
		if err := Act(t.Context(), s.of, w); err != nil {
			got = err.Error()
		}
		if got != c.want || !slices.Equal(s.told, c.told) {
			t.Errorf("%s: %q and told %s, want %q and %s", name, got, strings.Join(s.told, ","), c.want, strings.Join(c.told, ","))
		}
	}
}
