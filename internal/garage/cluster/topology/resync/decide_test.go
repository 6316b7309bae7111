package resync

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// at is so many seconds after the first look.
func at(seconds int) time.Time {
	return time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC).Add(time.Duration(seconds) * time.Second)
}

func table(state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{Name: "object" + adminapi.SyncWorker, State: state, QueueLength: fact.Known(queue)}
}

func checker(id uint64, state adminapi.WorkerState, queue uint64) adminapi.Worker {
	return adminapi.Worker{ID: id, Name: adminapi.ResyncWorker + "1", State: state, QueueLength: fact.Known(queue)}
}

// A look is what one node says at some time, and what is said of it.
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
	gone      = "a gives rows away, or has just begun to run"
)

func says(workers ...adminapi.Worker) Says { return Says{Workers: workers} }

func TestWhy(t *testing.T) {
	quiet, nothing := table(idle, 0), checker(1, idle, 0)
	for name, looks := range map[string][]look{
		"there is nothing to move, once a worker that is idle means that": {
			{0, "1", says(quiet, nothing), gone}, {29, "1", says(quiet, nothing), gone}, {30, "1", says(quiet, nothing), ""},
		},
		"rows go first, and blocks ten minutes after the last": {
			{0, "1", says(table(busy, 0), nothing), gone},
			{1000, "1", says(table(busy, 0), nothing), gone},
			{1001, "1", says(table(idle, 1), nothing), gone},
			{1002, "1", says(quiet, checker(1, idle, 9)), "a may have blocks to move until 12:27:22"},
			{1641, "1", says(table(busy, 0), checker(1, idle, 9)), "a may have blocks to move until 12:27:22"},
			{1642, "1", says(quiet, checker(1, busy, 9)), "a still checks blocks"},
			{1643, "1", says(quiet, checker(1, throttled, 9)), "a still checks blocks"},
			{1644, "1", says(quiet, checker(1, idle, 9)), ""},
			{1645, "2", says(), ""}, // it is not asked again
		},
		"one of two workers is always at work": {
			{0, "1", says(quiet), gone},
			{30, "1", says(quiet, checker(1, idle, 9), checker(2, idle, 9)), "a may have blocks to move until 12:11:10"},
			{700, "1", says(quiet, checker(1, idle, 9), checker(2, busy, 9)), "a still checks blocks"},
			{701, "1", says(quiet, checker(1, busy, 9), checker(2, idle, 9)), ""},
		},
		"all have moved early": {
			{0, "1", says(quiet), gone},
			{30, "1", says(quiet, checker(1, idle, 9)), "a may have blocks to move until 12:11:10"},
			{60, "1", says(quiet, nothing), ""},
		},
		"it began to run anew while it gave rows away": {
			{0, "1", says(table(busy, 0), nothing), gone},
			{60, "2", says(quiet, nothing), gone},
			{89, "2", says(quiet, nothing), gone},
			{90, "2", says(quiet, nothing), ""},
		},
		"it could not give a block away": {
			{0, "1", says(quiet), gone},
			{900, "1", Says{Workers: []adminapi.Worker{quiet, nothing}, Kept: 1}, "a could not give away blocks"},
			{901, "1", says(quiet, nothing), ""},
		},
		"none of its workers checks blocks": {{0, "1", says(quiet), gone}, {30, "1", says(quiet), "a names no worker that would move blocks"}},
		"none of its workers has a table":   {{0, "1", says(nothing), gone}, {30, "1", says(nothing), gone}},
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

// A longer time-out between nodes has blocks checked later. Before that, patience is not worth anything.
func TestDue(t *testing.T) {
	member := Member{Name: "a", Life: "1", RPCTimeout: 10 * time.Minute, Says: fact.Known(says(table(idle, 0), checker(1, busy, 9)))}
	rest := Rest{}
	for _, c := range []struct {
		at   int
		due  bool
		want string
	}{
		{0, false, gone}, {30, false, "a may have blocks to move until 12:21:00"}, {1259, false, "a may have blocks to move until 12:21:00"}, {1260, true, "a still checks blocks"},
	} {
		if due := rest.Due(member, at(c.at)); due != c.due {
			t.Errorf("after %d s it is due: %t", c.at, due)
		}
		if got := Why([]Member{member}, rest, at(c.at)); got != c.want {
			t.Errorf("after %d s: %q, want %q", c.at, got, c.want)
		}
	}
	if member.Life = "2"; rest.Due(member, at(1260)) {
		t.Error("another process is due")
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
		{done, done, "a gives rows away, or has just begun to run; b gives rows away, or has just begun to run"},
		{silent, done, "a does not say whether it has blocks to move: no answer"},
		{silent, silent, "a does not say whether it has blocks to move: no answer"}, // b was done
		{done, silent, ""},
	} {
		if got := Why([]Member{{Name: "a", Says: c.a}, {Name: "b", Says: c.b}}, rest, at(60*i)); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

// One that is done does not hide the next.
func TestWhyAfterOneThatIsDone(t *testing.T) {
	quiet := fact.Known(says(table(idle, 0), checker(1, idle, 0)))
	got := Why([]Member{{Name: "a", Says: quiet}, {Name: "b", Says: quiet}}, Rest{"a": {done: true}}, at(0))
	if want := "b gives rows away, or has just begun to run"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestWritten(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: 10 * time.Minute, 10 * time.Second: 20 * time.Second} {
		if got := Written(timeout); got != want {
			t.Errorf("with a time-out of %s it is %s, want %s", timeout, got, want)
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
