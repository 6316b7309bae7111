package resync

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func at(seconds int) time.Time {
	return time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC).Add(time.Duration(seconds) * time.Second)
}

func table(state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{Name: "object" + adminapi.SyncWorker, State: state, QueueLength: fact.Known(queue)}
}

func checker(id uint64, state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{ID: id, Name: adminapi.ResyncWorker + "1", State: state, QueueLength: fact.Known(queue)}
}

// An observation is a node's state at a point in time, with the expected result.
type look struct {
	at   int
	life string
	says Says
	want string
}

const (
	idle      = adminapi.WorkerIdle
	busy      = adminapi.WorkerBusy
	throttled = adminapi.WorkerThrottled
	gone      = "a is offloading metadata or has just started"
)

func says(workers ...adminapi.Worker) Says { return Says{Workers: workers} }

func TestWhy(t *testing.T) {
	quiet, nothing := table(idle, 0), checker(1, idle, 0)
	for name, looks := range map[string][]look{
		"nothing to move after the startup grace period": {
			{0, "1", says(quiet, nothing), gone}, {29, "1", says(quiet, nothing), gone}, {30, "1", says(quiet, nothing), ""},
		},
		"blocks move ten minutes after the last row": {
			{0, "1", says(table(busy, 0), nothing), gone},
			{1000, "1", says(table(busy, 0), nothing), gone},
			{1001, "1", says(table(idle, 1), nothing), gone},
			{1002, "1", says(quiet, checker(1, idle, 9)), "a may have blocks to move until 12:27:22"},
			{1641, "1", says(table(busy, 0), checker(1, idle, 9)), "a may have blocks to move until 12:27:22"},
			{1642, "1", says(quiet, checker(1, busy, 9)), "a is still resyncing blocks"},
			{1643, "1", says(quiet, checker(1, throttled, 9)), "a is still resyncing blocks"},
			{1644, "1", says(quiet, checker(1, idle, 9)), ""},
			{1645, "2", says(), ""}, // a finished member stays finished
		},
		"one of two workers is always busy": {
			{0, "1", says(quiet), gone},
			{30, "1", says(quiet, checker(1, idle, 9), checker(2, idle, 9)), "a may have blocks to move until 12:11:10"},
			{700, "1", says(quiet, checker(1, idle, 9), checker(2, busy, 9)), "a is still resyncing blocks"},
			{701, "1", says(quiet, checker(1, busy, 9), checker(2, idle, 9)), ""},
		},
		"queue empties early": {
			{0, "1", says(quiet), gone},
			{30, "1", says(quiet, checker(1, idle, 9)), "a may have blocks to move until 12:11:10"},
			{60, "1", says(quiet, nothing), ""},
		},
		"restart while offloading": {
			{0, "1", says(table(busy, 0), nothing), gone},
			{60, "2", says(quiet, nothing), gone},
			{89, "2", says(quiet, nothing), gone},
			{90, "2", says(quiet, nothing), ""},
		},
		"failed block transfer": {
			{0, "1", says(quiet), gone},
			{900, "1", Says{Workers: []adminapi.Worker{quiet, nothing}, Kept: 1}, "a failed to transfer blocks"},
			{901, "1", says(quiet, nothing), ""},
		},
		"no resync workers": {{0, "1", says(quiet), gone}, {30, "1", says(quiet), "a reported no resync workers"}},
		"no table workers":  {{0, "1", says(nothing), gone}, {30, "1", says(nothing), gone}},
	} {
		rest := Rest{}
		for _, l := range looks {
			got := Why([]Member{{Name: "a", Life: l.life, Says: fact.Known(l.says)}}, rest, at(l.at))
			if !strings.HasPrefix(got, l.want) || l.want == "" && got != "" {
				t.Errorf("%s, after %d s: %q, want %q", name, l.at, got, l.want)
			}
			if rest.Done("a") != (l.want == "") {
				t.Errorf("%s, after %d s: done is %t", name, l.at, rest.Done("a"))
			}
		}
	}
}

func TestDue(t *testing.T) {
	member := Member{Name: "a", Life: "1", RPCTimeout: 10 * time.Minute, Says: fact.Known(says(table(idle, 0), checker(1, busy, 9)))}
	rest := Rest{}
	for _, c := range []struct {
		at   int
		due  bool
		want string
	}{
		{0, false, gone}, {30, false, "a may have blocks to move until 12:21:00"}, {1259, false, "a may have blocks to move until 12:21:00"}, {1260, true, "a is still resyncing blocks"},
	} {
		if due := rest.Due(member, at(c.at)); due != c.due {
			t.Errorf("after %d s: Due = %t", c.at, due)
		}
		if got := Why([]Member{member}, rest, at(c.at)); got != c.want {
			t.Errorf("after %d s: %q, want %q", c.at, got, c.want)
		}
	}
	if member.Life = "2"; rest.Due(member, at(1260)) {
		t.Error("still due after a restart")
	}
}

func TestWhyOfSeveral(t *testing.T) {
	rest := Rest{}
	silent := fact.Unknown[Says]("no answer")
	done := fact.Known(says(table(idle, 0), checker(1, idle, 0)))
	for i, c := range []struct {
		a, b fact.Fact[Says]
		want string
	}{
		{done, done, "a is offloading metadata or has just started; b is offloading metadata or has just started"},
		{silent, done, "a did not report whether it has blocks to move: no answer"},
		{silent, silent, "a did not report whether it has blocks to move: no answer"}, // b was done
		{done, silent, ""},
	} {
		if got := Why([]Member{{Name: "a", Says: c.a}, {Name: "b", Says: c.b}}, rest, at(60*i)); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

func TestWhyAfterOneThatIsDone(t *testing.T) {
	quiet := fact.Known(says(table(idle, 0), checker(1, idle, 0)))
	got := Why([]Member{{Name: "a", Says: quiet}, {Name: "b", Says: quiet}}, Rest{"a": {done: true}}, at(0))
	if want := "b is offloading metadata or has just started"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestWritten(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: 10 * time.Minute, 10 * time.Second: 20 * time.Second} {
		if got := Written(timeout); got != want {
			t.Errorf("timeout %s: got %s, want %s", timeout, got, want)
		}
	}
}

func TestMemory(t *testing.T) {
	var m Memory
	m.Look("a", 2)["x"] = &seen{done: true}
	for _, c := range []struct {
		store   string
		version uint64
		done    bool
	}{{"a", 2, true}, {"b", 2, false}, {"a", 3, false}, {"a", 2, false}} {
		if got := m.Look(types.UID(c.store), c.version); got.Done("x") != c.done {
			t.Errorf("%+v: done is %t", c, got.Done("x"))
		}
	}
}
