package blocksync

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func at(seconds int) time.Time {
	return time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC).Add(time.Duration(seconds) * time.Second)
}

func table(state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{Name: "object" + adminapi.SyncWorker, State: state, QueueLength: fact.Known(queue)}
}

func resyncWorker(id uint64, state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{ID: id, Name: adminapi.ResyncWorker + "1", State: state, QueueLength: fact.Known(queue)}
}

// An observation is a node's state at a point in time, with the expected result.
type observation struct {
	at          int
	incarnation string
	state       MemberState
	want        string
}

const (
	idle       = adminapi.WorkerIdle
	busy       = adminapi.WorkerBusy
	throttled  = adminapi.WorkerThrottled
	offloading = "a is offloading metadata or has just started"
)

func withWorkers(workers ...adminapi.Worker) MemberState { return MemberState{Workers: workers} }

func TestDecide(t *testing.T) {
	quiet, nothing := table(idle, 0), resyncWorker(1, idle, 0)
	buffer, asleep := adminapi.Worker{Name: adminapi.ResyncBuffer, State: idle}, resyncWorker(1, idle, 9)
	asleep.PersistentErrors = fact.Known[uint64](1)
	for name, observations := range map[string][]observation{
		"nothing to move after the startup grace period": {
			{0, "1", withWorkers(quiet, nothing), offloading}, {29, "1", withWorkers(quiet, nothing), offloading},
			{30, "1", withWorkers(quiet, nothing), ""},
		},
		"blocks move ten minutes after the last row": {
			{0, "1", withWorkers(table(busy, 0), nothing), offloading},
			{1000, "1", withWorkers(table(busy, 0), nothing), offloading},
			{1001, "1", withWorkers(table(idle, 1), nothing), offloading},
			{1002, "1", withWorkers(quiet, resyncWorker(1, idle, 9)), "a may have blocks to move until 12:27:22"},
			{1641, "1", withWorkers(table(busy, 0), resyncWorker(1, idle, 9)), "a may have blocks to move until 12:27:22"},
			{1642, "1", withWorkers(quiet, resyncWorker(1, busy, 9)), "a is still resyncing blocks"},
			{1643, "1", withWorkers(quiet, resyncWorker(1, throttled, 9)), "a is still resyncing blocks"},
			{1644, "1", withWorkers(quiet, resyncWorker(1, idle, 9)), ""},
			{1645, "2", withWorkers(), ""}, // a finished member stays finished
		},
		"one of two workers is always busy": {
			{0, "1", withWorkers(quiet), offloading},
			{
				30, "1", withWorkers(quiet, resyncWorker(1, idle, 9), resyncWorker(2, idle, 9)),
				"a may have blocks to move until 12:11:10",
			},
			{700, "1", withWorkers(quiet, resyncWorker(1, idle, 9), resyncWorker(2, busy, 9)), "a is still resyncing blocks"},
			{701, "1", withWorkers(quiet, resyncWorker(1, busy, 9), resyncWorker(2, idle, 9)), ""},
		},
		"queue empties early": {
			{0, "1", withWorkers(quiet), offloading},
			{30, "1", withWorkers(quiet, resyncWorker(1, idle, 9)), "a may have blocks to move until 12:11:10"},
			{60, "1", withWorkers(quiet, nothing), ""},
		},
		"restart while offloading": {
			{0, "1", withWorkers(table(busy, 0), nothing), offloading},
			{60, "2", withWorkers(quiet, nothing), offloading},
			{89, "2", withWorkers(quiet, nothing), offloading},
			{90, "2", withWorkers(quiet, nothing), ""},
		},
		"failed block transfer": {
			{0, "1", withWorkers(quiet), offloading},
			{900, "1", MemberState{Workers: []adminapi.Worker{quiet, nothing}, Untransferred: 1}, "a failed to transfer blocks"},
			{901, "1", withWorkers(quiet, nothing), ""},
		},
		"errors cleared without a retry": {
			{0, "1", withWorkers(quiet), offloading},
			{30, "1", withWorkers(quiet, asleep, buffer), "a has not retried"},
			{900, "1", withWorkers(quiet, asleep, buffer), "a has not retried"},
			{901, "1", withWorkers(quiet, resyncWorker(1, busy, 9), buffer), "a is still resyncing blocks"},
			{902, "1", MemberState{Workers: []adminapi.Worker{quiet, asleep, buffer}, Unfetched: 1}, ""},
		},
		"no resync workers": {
			{0, "1", withWorkers(quiet), offloading}, {30, "1", withWorkers(quiet), "a reported no resync workers"},
		},
		"no table workers": {{0, "1", withWorkers(nothing), offloading}, {30, "1", withWorkers(nothing), offloading}},
	} {
		progress := Progress{}
		for _, l := range observations {
			got := Decide(layout.Advisor{}, []Member{{Name: "a", Incarnation: l.incarnation, State: fact.Known(l.state)}},
				progress, at(l.at)).Cause
			if !strings.HasPrefix(got, l.want) || l.want == "" && got != "" {
				t.Errorf("%s, after %d s: %q, want %q", name, l.at, got, l.want)
			}
			if progress.Done("a") != (l.want == "") {
				t.Errorf("%s, after %d s: done is %t", name, l.at, progress.Done("a"))
			}
		}
	}
}

func TestRPCTimeoutExtendsDelay(t *testing.T) {
	member := Member{
		Name: "a", Incarnation: "1", RPCTimeout: 10 * time.Minute,
		State: fact.Known(withWorkers(table(idle, 0), resyncWorker(1, busy, 9))),
	}
	progress := Progress{}
	for _, c := range []struct {
		at   int
		due  bool
		want string
	}{
		{0, false, offloading}, {30, false, "a may have blocks to move until 12:21:00"},
		{1259, false, "a may have blocks to move until 12:21:00"}, {1260, true, "a is still resyncing blocks"},
	} {
		if due := progress.Due(member, at(c.at)); due != c.due {
			t.Errorf("after %d s: Due = %t", c.at, due)
		}
		if got := Decide(layout.Advisor{}, []Member{member}, progress, at(c.at)).Cause; got != c.want {
			t.Errorf("after %d s: %q, want %q", c.at, got, c.want)
		}
	}
	member.Incarnation = "2"
	if progress.Due(member, at(1260)) {
		t.Error("still due after a restart")
	}
}

func TestDecideWithSeveralMembers(t *testing.T) {
	progress := Progress{}
	silent := fact.Unknown[MemberState]("no answer")
	done := fact.Known(withWorkers(table(idle, 0), resyncWorker(1, idle, 0)))
	for i, c := range []struct {
		a, b fact.Fact[MemberState]
		want string
	}{
		{done, done, "a is offloading metadata or has just started; b is offloading metadata or has just started"},
		{silent, done, "a did not report whether it has blocks to move: no answer"},
		{silent, silent, "a did not report whether it has blocks to move: no answer"}, // b was done
		{done, silent, ""},
	} {
		if got := Decide(layout.Advisor{}, []Member{{Name: "a", State: c.a}, {Name: "b", State: c.b}},
			progress, at(60*i)).Cause; got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

func TestFinishedMemberDoesNotHideOthers(t *testing.T) {
	quiet := fact.Known(withWorkers(table(idle, 0), resyncWorker(1, idle, 0)))
	got := Decide(layout.Advisor{}, []Member{{Name: "a", State: quiet}, {Name: "b", State: quiet}},
		Progress{"a": {done: true}}, at(0)).Cause
	if want := "b is offloading metadata or has just started"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestWriteCheckDelay(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: 10 * time.Minute, 10 * time.Second: 20 * time.Second} {
		if got := WriteCheckDelay(timeout); got != want {
			t.Errorf("timeout %s: got %s, want %s", timeout, got, want)
		}
	}
}

func TestMemory(t *testing.T) {
	var m Memory
	m.Progress(2)["x"] = &memberProgress{done: true}
	for _, c := range []struct {
		version uint64
		done    bool
	}{{2, true}, {3, false}, {2, false}} {
		if got := m.Progress(c.version); got.Done("x") != c.done {
			t.Errorf("%+v: done is %t", c, got.Done("x"))
		}
	}
}
