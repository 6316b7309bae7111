package tablesync

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

func worker(name string, state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{Name: name, State: state, QueueLength: fact.Known(queue)}
}

// idle returns idle table sync workers, plus any extra workers.
func idle(more ...adminapi.Worker) []adminapi.Worker {
	return append(more, worker("object sync", adminapi.WorkerIdle, 0), worker("key sync", adminapi.WorkerIdle, 0))
}

func member(name string, workers []adminapi.Worker) Member {
	return Member{Name: name, Workers: fact.Known(workers)}
}

func TestDecide(t *testing.T) {
	long := Round{StartedAt: now.Add(-2 * time.Second)}
	failing := worker("version sync", adminapi.WorkerThrottled, 3)
	failing.ConsecutiveErrors = 1
	failing.LastError = &adminapi.WorkerError{Message: "no quorum"}
	recovered := worker("version sync", adminapi.WorkerIdle, 0)
	recovered.Errors = 1
	recovered.LastError = failing.LastError

	for name, c := range map[string]struct {
		round   *Round
		members []Member
		tell    bool
		done    []string
		why     string
	}{
		"no round":              {members: []Member{{Name: "a"}}, tell: true},
		"round failed to start": {round: &Round{Why: "b cannot reach a"}, members: []Member{{Name: "a"}}, tell: true},
		"all idle": {
			round: &long, members: []Member{member("a", idle()), member("b", idle())}, done: []string{"a", "b"},
		},
		"no peers": {round: &long},
		"unrelated worker busy": {
			round: &long, members: []Member{member("a", idle(worker("object Merkle", adminapi.WorkerBusy, 7)))},
			done: []string{"a"},
		},
		"within start delay": {
			round:   &Round{StartedAt: now.Add(time.Millisecond - 2*time.Second)},
			members: []Member{member("a", idle())}, why: "a has only just started its table sync",
		},
		"sync worker busy": {
			round: &long, members: []Member{
				member("a", idle()), member("b", idle(worker("version sync", adminapi.WorkerBusy, 0))),
			}, done: []string{"a"}, why: "b is syncing table version",
		},
		"sync queue not empty": {
			round: &long, members: []Member{member("a", idle(worker("version sync", adminapi.WorkerIdle, 1)))},
			why: "a is syncing table version",
		},
		"sync failing": {
			round: &long, members: []Member{member("a", idle(failing))},
			why: "a failed to sync table version and retries within 1s: no quorum",
		},
		"sync recovered": {round: &long, members: []Member{member("a", idle(recovered))}, done: []string{"a"}},
		"member unreachable": {
			round: &long, members: []Member{{Name: "a", Workers: fact.Unknown[[]adminapi.Worker]("no answer")}},
			why: "a did not report its table sync progress: no answer",
		},
		"no sync workers": {
			round: &long, members: []Member{member("a", []adminapi.Worker{worker("object Merkle", adminapi.WorkerIdle, 0)})},
			why: "a reports no table sync workers",
		},
		"finished member stays done": {
			round:   &Round{StartedAt: long.StartedAt, Done: []string{"a"}},
			members: []Member{member("a", idle(failing)), member("b", idle())}, done: []string{"a", "b"},
		},
		"all unfinished members are named": {
			round: &long, members: []Member{
				member("a", nil), {Name: "b", Workers: fact.Unknown[[]adminapi.Worker]("no answer")},
			},
			why: "a reports no table sync workers; b did not report its table sync progress: no answer",
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := Decide(Input{Members: c.members, Round: c.round}, now)
			want := Plan{Start: c.tell}
			if !c.tell {
				want.Round = Round{StartedAt: c.round.StartedAt, Done: c.done, Why: c.why}
			}

			if diff := cmp.Diff(want, plan, cmpopts.IgnoreUnexported(Round{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestStalledSyncReportsCauseAndDeadline(t *testing.T) {
	const stalled = "a makes no progress on table object, probably because of a request to the previous Pod of x, " +
		"which times out by "
	in := Input{
		Restarted: Member{Name: "x"}, Round: &Round{StartedAt: now},
		RestartedAt: now.Add(-90 * time.Second), RPCTimeout: 5 * time.Minute,
	}

	for _, c := range []struct {
		second int
		queue  uint64
		want   string
	}{
		{second: 2, queue: 250, want: "a is syncing table object, with at most 256 partitions left"},
		{second: 20, queue: 100, want: "a is syncing table object, with at most 128 partitions left"},
		{second: 29, queue: 100, want: "a is syncing table object, with at most 128 partitions left"},
		{second: 30, queue: 100, want: stalled + "12:03:40 UTC"},
		{second: 221, queue: 100, want: stalled + "12:05:00 UTC"},
		{second: 301, queue: 100, want: "a is syncing table object, with at most 128 partitions left"},
	} {
		in.Members = []Member{member("a", []adminapi.Worker{worker("object sync", adminapi.WorkerBusy, c.queue)})}
		round := Decide(in, now.Add(time.Duration(c.second)*time.Second)).Round
		in.Round = &round
		if round.Why != c.want || len(round.Done) > 0 {
			t.Errorf("after %d s: got %q and done %v, want %q", c.second, round.Why, round.Done, c.want)
		}
		if c.want != stalled+clockTime(round.Timer) && (strings.HasPrefix(c.want, stalled) || !round.Timer.IsZero()) {
			t.Errorf("after %d s: the timer ends at %s", c.second, round.Timer)
		}
	}

	in.Restarts = crashLoop
	if timer := Decide(in, now.Add(time.Minute)).Round.Timer; !timer.IsZero() {
		t.Errorf("a crash loop has a timer until %s", timer)
	}
}

// A round stays valid only while the cluster is healthy and no process restarts.
func TestMemory(t *testing.T) {
	var m Memory
	if m.Observe("1", true) != nil {
		t.Error("empty Memory returned a round")
	}

	for name, c := range map[string]struct {
		lives string
		whole bool
		kept  bool
	}{
		"unchanged":         {lives: "1", whole: true, kept: true},
		"process restarted": {lives: "2", whole: true, kept: false},
		"cluster unhealthy": {lives: "1", whole: false, kept: false},
	} {
		m.Store("1", Round{StartedAt: now, Why: "x"})
		got := m.Observe(c.lives, c.whole)
		if (got != nil) != c.kept {
			t.Errorf("%s: m.Observe() = %+v, want a value: %t", name, got, c.kept)
			continue
		}
		if c.kept && got.Why != "x" {
			t.Errorf(`%s: got.Why = %q, want "x" when c.kept`, name, got.Why)
		}
		if again := m.Observe("1", true); (again != nil) != c.kept {
			t.Errorf("%s, after restoring the original state: %+v", name, again)
		}

		m.Store("1", Round{StartedAt: now})
		if complete := m.Observe("1", true); WhyIncomplete(complete) != "" {
			t.Errorf("%s: complete round = %+v", name, complete)
		}
	}

	if WhyIncomplete(nil) == "" {
		t.Error("WhyIncomplete(nil) reports a complete round")
	}
}

// fakeCluster scripts the members' replies and records sync requests.
type fakeCluster struct {
	mu sync.Mutex
	// fails injects errors and wrongIDs injects wrong node IDs. Both are keyed by "<member> <call>".
	fails     map[string]string
	wrongIDs  map[string]adminapi.NodeID
	requested []string
}

// fakeClient is the Admin API of one member, targeting the node about.
type fakeClient struct {
	*fakeCluster
	member string
	about  adminapi.NodeID
}

func (s *fakeCluster) of(member string, about adminapi.NodeID) (API, error) {
	if why := s.fails[member]; why != "" {
		return nil, errors.New(why)
	}
	return fakeClient{fakeCluster: s, member: member, about: about}, nil
}

func (api fakeClient) answer(question string, right adminapi.NodeID) (adminapi.NodeID, error) {
	why := api.fails[api.member+" "+question]
	if why == "timeout" {
		return "", context.DeadlineExceeded
	}
	if why != "" {
		return "", errors.New(why)
	}
	if other, found := api.wrongIDs[api.member+" "+question]; found {
		return other, nil
	}
	return right, nil
}

func (api fakeClient) GetNodeInfo(context.Context) (adminapi.Answer[adminapi.NodeInfo], error) {
	node, err := api.answer("reaches", api.about)
	return adminapi.Answer[adminapi.NodeInfo]{Node: node}, err
}

func (api fakeClient) LaunchRepairOperation(_ context.Context, repair adminapi.Repair) (adminapi.NodeID, error) {
	if repair != adminapi.RepairTables || api.about != "" {
		return "", errors.New("unexpected repair type or target node")
	}
	api.mu.Lock()
	defer api.mu.Unlock()
	api.requested = append(api.requested, api.member)
	return api.answer("sends", adminapi.NodeID("id-"+api.member))
}

func TestAct(t *testing.T) {
	for name, c := range map[string]struct {
		fails map[string]string
		says  map[string]adminapi.NodeID
		want  string
		told  []string
	}{
		"success": {told: []string{"a", "b"}},
		"all probes fail": {
			fails: map[string]string{"a reaches": "closed", "b reaches": "closed"},
			want:  "a cannot reach x: closed; b cannot reach x: closed",
		},
		"one probe fails": {fails: map[string]string{"b reaches": "closed"}, want: "b cannot reach x: closed"},
		"probe times out": {
			fails: map[string]string{"b reaches": "timeout"},
			want: "b gets no reply from x, probably over a connection to its previous Pod, " +
				"which Garage abandons by 12:05:10 UTC",
		},
		"probe reaches wrong node": {
			says: map[string]adminapi.NodeID{"a reaches": "id-y"}, want: "a cannot reach x: unexpected reply from node id-y",
		},
		"member has no address": {fails: map[string]string{"b": "no address"}, want: "b cannot reach x: no address"},
		"repair rejected": {
			fails: map[string]string{"a sends": "refused"}, want: "starting table sync on a: refused", told: []string{"a", "b"},
		},
		"repair reaches wrong node": {
			says: map[string]adminapi.NodeID{"b sends": "id-a"},
			want: "table sync request for b was handled by node id-a", told: []string{"a", "b"},
		},
	} {
		s := &fakeCluster{fails: c.fails, wrongIDs: c.says}
		in := Input{
			Restarted: Member{Name: "x", ID: "id-x"}, Members: []Member{{Name: "a", ID: "id-a"}, {Name: "b", ID: "id-b"}},
			RestartedAt: now, RPCTimeout: 5 * time.Minute,
		}
		got := ""
		if err := Act(t.Context(), s.of, in, now); err != nil {
			got = err.Error()
		}

		slices.Sort(s.requested) // the requests are concurrent
		if got != c.want || !slices.Equal(s.requested, c.told) {
			t.Errorf("%s: got error %q and requests to %s, want %q and %s", name, got,
				strings.Join(s.requested, ","), c.want, strings.Join(c.told, ","))
		}
	}
}
