package blocksync

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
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
	offloading = "a may still have metadata to move"
)

func withWorkers(workers ...adminapi.Worker) MemberState { return MemberState{Workers: workers} }

func TestDecide(t *testing.T) {
	quiet := table(idle, 0)
	nothing := resyncWorker(1, idle, 0)
	buffer := adminapi.Worker{Name: adminapi.ResyncBuffer, State: idle}
	asleep := resyncWorker(1, idle, 9)
	asleep.PersistentErrors = fact.Known[uint64](1)

	for name, observations := range map[string][]observation{
		"nothing to move after the startup grace period": {
			{
				at:          0,
				incarnation: "1",
				state:       withWorkers(quiet, nothing),
				want:        offloading,
			},
			{
				at:          29,
				incarnation: "1",
				state:       withWorkers(quiet, nothing),
				want:        offloading,
			},
			{at: 30, incarnation: "1", state: withWorkers(quiet, nothing), want: ""},
		},
		"blocks move ten minutes after the last row": {
			{at: 0, incarnation: "1", state: withWorkers(table(busy, 0), nothing), want: offloading},
			{at: 1000, incarnation: "1", state: withWorkers(table(busy, 0), nothing), want: offloading},
			{at: 1001, incarnation: "1", state: withWorkers(table(idle, 1), nothing), want: offloading},
			{
				at:          1002,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, idle, 9)),
				want:        "a may have blocks to move until 12:27:22",
			},
			{
				at:          1641,
				incarnation: "1",
				state:       withWorkers(table(busy, 0), resyncWorker(1, idle, 9)),
				want:        "a may have blocks to move until 12:27:22",
			},
			{
				at:          1642,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, busy, 9)),
				want:        "a is still resyncing blocks",
			},
			{
				at:          1643,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, throttled, 9)),
				want:        "a is still resyncing blocks",
			},
			{at: 1644, incarnation: "1", state: withWorkers(quiet, resyncWorker(1, idle, 9)), want: ""},
			{at: 1645, incarnation: "2", state: withWorkers(), want: ""}, // a finished member stays finished
		},
		"one of two workers is always busy": {
			{at: 0, incarnation: "1", state: withWorkers(quiet), want: offloading},
			{
				at:          30,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, idle, 9), resyncWorker(2, idle, 9)),
				want:        "a may have blocks to move until 12:11:10",
			},
			{
				at:          700,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, idle, 9), resyncWorker(2, busy, 9)),
				want:        "a is still resyncing blocks",
			},
			{
				at:          701,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, busy, 9), resyncWorker(2, idle, 9)),
				want:        "",
			},
		},
		"queue empties early": {
			{at: 0, incarnation: "1", state: withWorkers(quiet), want: offloading},
			{
				at:          30,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, idle, 9)),
				want:        "a may have blocks to move until 12:11:10",
			},
			{at: 60, incarnation: "1", state: withWorkers(quiet, nothing), want: ""},
		},
		"restart while offloading": {
			{at: 0, incarnation: "1", state: withWorkers(table(busy, 0), nothing), want: offloading},
			{at: 60, incarnation: "2", state: withWorkers(quiet, nothing), want: offloading},
			{at: 89, incarnation: "2", state: withWorkers(quiet, nothing), want: offloading},
			{at: 90, incarnation: "2", state: withWorkers(quiet, nothing), want: ""},
		},
		"failed block transfer": {
			{at: 0, incarnation: "1", state: withWorkers(quiet), want: offloading},
			{
				at:          900,
				incarnation: "1",
				state:       MemberState{Workers: []adminapi.Worker{quiet, nothing}, Untransferred: 1},
				want:        "a failed to transfer blocks",
			},
			{at: 901, incarnation: "1", state: withWorkers(quiet, nothing), want: ""},
		},
		"errors cleared without a retry": {
			{at: 0, incarnation: "1", state: withWorkers(quiet), want: offloading},
			{at: 30, incarnation: "1", state: withWorkers(quiet, asleep, buffer), want: "a has not retried"},
			{at: 900, incarnation: "1", state: withWorkers(quiet, asleep, buffer), want: "a has not retried"},
			{
				at:          901,
				incarnation: "1",
				state:       withWorkers(quiet, resyncWorker(1, busy, 9), buffer),
				want:        "a is still resyncing blocks",
			},
			{
				at:          902,
				incarnation: "1",
				state:       MemberState{Workers: []adminapi.Worker{quiet, asleep, buffer}, Unfetched: 1},
				want:        "",
			},
		},
		"no resync workers": {
			{
				at:          0,
				incarnation: "1",
				state:       withWorkers(quiet),
				want:        offloading,
			},
			{
				at:          30,
				incarnation: "1",
				state:       withWorkers(quiet),
				want:        "a reported no resync workers",
			},
		},
		"no table workers": {
			{
				at:          0,
				incarnation: "1",
				state:       withWorkers(nothing),
				want:        offloading,
			},
			{
				at:          30,
				incarnation: "1",
				state:       withWorkers(nothing),
				want:        offloading,
			},
		},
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
		{at: 0, due: false, want: offloading},
		{at: 30, due: false, want: "a may have blocks to move until 12:21:00"},
		{
			at:   1259,
			due:  false,
			want: "a may have blocks to move until 12:21:00",
		},
		{
			at:   1260,
			due:  true,
			want: "a is still resyncing blocks",
		},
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
		{
			a:    done,
			b:    done,
			want: "a may still have metadata to move; b may still have metadata to move",
		},
		{a: silent, b: done, want: "a did not report whether it has blocks to move: no answer"},
		{a: silent, b: silent, want: "a did not report whether it has blocks to move: no answer"}, // b was done
		{a: done, b: silent, want: ""},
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
	if want := "b may still have metadata to move"; got != want {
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
	}{{version: 2, done: true}, {version: 3, done: false}, {version: 2, done: false}} {
		if got := m.Progress(c.version); got.Done("x") != c.done {
			t.Errorf("%+v: done is %t", c, got.Done("x"))
		}
	}
}
