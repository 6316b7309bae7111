package run

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// work is a workload that the test drives directly.
type work struct {
	runner     *Runner
	tracker    *Tracker
	side       *Tracker
	setUp      chan error
	compare    func(*Found)
	ended      chan struct{}
	wasStopped bool
}

func (w *work) SetUp(ctx context.Context) error {
	return w.runner.Until(ctx, "the service", func(context.Context) error { return <-w.setUp })
}

func (w *work) Writers() []func(context.Context, <-chan struct{}) {
	return []func(context.Context, <-chan struct{}){func(ctx context.Context, stop <-chan struct{}) {
		select {
		case <-stop:
			w.wasStopped = true
		case <-ctx.Done():
		}
	}}
}

func (w *work) Watchers() []func(context.Context) { return nil }
func (w *work) Checkpoint() func()                { return func() {} }
func (w *work) Compare(context.Context)           { w.compare(w.runner.Found) }
func (w *work) Close()                            { close(w.ended) }

func newWork(t *testing.T, journal io.Writer) (*work, ledger.Client) {
	t.Helper()
	terms := Terms{
		Unit: "writes", Kinds: []ledger.Kind{ledger.Lost, ledger.Stale}, Counts: []string{"big", "small"},
		Harmless: []string{"late"},
	}
	runner := New(Config{Name: "n", Interval: time.Millisecond, Minimum: 2, Bound: time.Minute, Journal: journal},
		terms, slog.New(slog.DiscardHandler))
	w := &work{
		runner: runner, tracker: runner.Tracker("n-0", "stream n-0"), side: runner.UnlistedTracker("a side"),
		setUp: make(chan error), ended: make(chan struct{}), compare: func(*Found) {},
	}
	runner.SetWorkload(w)
	server := httptest.NewServer(runner.Handler())
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- runner.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-result; err != nil {
			t.Errorf("the run: %v", err)
		}
		<-w.ended
		server.Close()
	})
	return w, ledger.Client{BaseURL: server.URL}
}

// refused checks that err contains because.
func refused(t *testing.T, err error, because string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), because) {
		t.Errorf("want an error containing %q, got %v", because, err)
	}
}

// begin lets the set-up succeed and waits until the run has begun.
func (w *work) begin(t *testing.T, client ledger.Client) {
	t.Helper()
	w.setUp <- nil

	for {
		err := client.Ready(t.Context())
		if err != nil && strings.Contains(err.Error(), "the first success of stream n-0") {
			return
		}
		if t.Context().Err() != nil {
			t.Fatal(err)
		}
	}
}

func TestARunFromSetUpToFinish(t *testing.T) {
	var journal bytes.Buffer
	w, client := newWork(t, &journal)
	refused(t, client.Mark(t.Context(), "early"), "has not begun")
	_, err := client.Finish(t.Context())
	refused(t, err, "has not begun")
	w.begin(t, client)
	w.tracker.Acknowledged(1, "a", 3*time.Millisecond, "big")
	refused(t, client.Ready(t.Context()), "the first success of a side")
	w.side.Counted("small")
	must.Succeed(t, client.Ready(t.Context()))

	must.Succeed(t, client.Mark(t.Context(), "change"))
	refused(t, client.Mark(t.Context(), "another"), "is still open")
	w.tracker.Acknowledged(2, "b", 5*time.Millisecond)
	w.tracker.Acknowledged(3, "c", 7*time.Millisecond, "big")
	w.tracker.Retried(errors.New("lost"))
	w.tracker.Seen()
	w.side.Failed(errors.New("lost"))
	must.Succeed(t, client.End(t.Context()))
	refused(t, client.End(t.Context()), "no change is open")
	w.runner.Found.Add(ledger.Finding{Kind: ledger.Stale, Stream: "s", ID: "b", Count: 1})

	running, err := client.Report(t.Context())
	must.Succeed(t, err)
	if running.Finished {
		t.Error("running: running.Finished = true, want false")
	}
	if running.OK {
		t.Error("running: running.OK = true, want false")
	}
	if running.Faults[ledger.Stale] != 1 {
		t.Errorf("running: running.Faults[ledger.Stale] = %v, want 1", running.Faults[ledger.Stale])
	}

	w.compare = func(f *Found) {
		f.Add(ledger.Finding{Kind: ledger.Lost, Stream: "s", ID: "a", Count: 1},
			ledger.Finding{Kind: ledger.Stale, Stream: "s", ID: "b", Count: 1})
		f.Harmless("late", 2)
		f.Problem("%s was not read", "c")
	}

	report, err := client.Finish(t.Context())
	must.Succeed(t, err)

	want := ledger.Report{
		Name: "n", Finished: true, Unit: "writes", Minimum: 2, Acknowledged: 3,
		Reasons: []string{"1 lost", "1 stale", "c was not read"},
		Faults:  map[ledger.Kind]uint64{ledger.Lost: 1, ledger.Stale: 1},
		Findings: []ledger.Finding{
			{Kind: ledger.Lost, Stream: "s", ID: "a", Count: 1}, {Kind: ledger.Stale, Stream: "s", ID: "b", Count: 1},
		},
		Harmless: []ledger.Count{{Name: "late", Number: 2}}, Problems: []string{"c was not read"},
		Whole: ledger.Change{
			Name: "(whole run)", Acknowledged: 3,
			Counts: []ledger.Count{{Name: "big", Number: 2}, {Name: "small", Number: 1}}, Retries: 1, Errors: 1,
			Latency: ledger.LatencySummary{P50Millis: 5, P99Millis: 7},
			Streams: []ledger.ChangeStream{{Stream: "n-0", Acknowledged: 3, Delivered: 1}},
		},
		Changes: []ledger.Change{{
			Name: "change", Acknowledged: 2, Counts: []ledger.Count{{Name: "big", Number: 1}, {Name: "small"}},
			Retries: 1, Errors: 1,
			Latency: ledger.LatencySummary{P50Millis: 5, P99Millis: 7},
			Streams: []ledger.ChangeStream{{Stream: "n-0", Acknowledged: 2, Delivered: 1}},
		}},
	}

	times := cmp.Options{
		cmpopts.IgnoreFields(ledger.Report{}, "Started"), cmpopts.IgnoreFields(ledger.Change{}, "Begin", "Seconds", "Gaps"),
		cmpopts.IgnoreFields(ledger.ChangeStream{}, "Gaps"),
	}
	if diff := cmp.Diff(want, report, times); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}

	refused(t, client.Mark(t.Context(), "late"), "has finished")
	again, err := client.Finish(t.Context())
	must.Succeed(t, err)
	if diff := cmp.Diff(report, again); diff != "" || !w.wasStopped {
		t.Errorf("a second Finish differs (-first +second):\n%s", diff)
	}
	if lines := strings.Split(journal.String(), "\n"); len(lines) != 4 || !strings.HasPrefix(lines[1], "n-0\t2\tb\t") {
		t.Errorf("journal:\n%s", journal.String())
	}
}

func TestTooFewWritesAndAbandonedWritersFailTheRun(t *testing.T) {
	w, client := newWork(t, nil)
	w.begin(t, client)
	for range 3 {
		w.tracker.Acknowledged(1, "a", 1)
	}
	must.Succeed(t, client.Mark(t.Context(), "short"))
	w.tracker.Abandon("gave up")
	report, err := client.Finish(t.Context())
	must.Succeed(t, err)

	want := []string{"change short: 0 writes acknowledged, at least 2 are required", "stream n-0: gave up"}
	diff := cmp.Diff(want, report.Reasons)
	if diff != "" {
		t.Errorf("mismatch (-want +got):\n%s", diff)
	}
	if report.OK {
		t.Error("report.OK = true, want false")
	}
	if report.Changes[0].Open {
		t.Error("report.Changes[0].Open = true, want false")
	}
}

func TestUntilRetriesAllButTakenError(t *testing.T) {
	runner := New(Config{Name: "n", Interval: 1, Bound: 1}, Terms{}, slog.New(slog.DiscardHandler))
	answers := []error{errors.New("not there"), &TakenError{What: "stream n", Holds: "messages"}}
	err := runner.Until(t.Context(), "the service", func(context.Context) error {
		next := answers[0]
		answers = answers[1:]
		return next
	})
	refused(t, err, "stream n already holds messages that this ledger did not see acknowledged")

	if waits := runner.Ready(); waits != "the service: not there" {
		t.Errorf("it waited for %q", waits)
	}
}

func TestAFloodOfFindingsHidesNoOthers(t *testing.T) {
	var found Found
	for sequence := range uint64(2 * ledger.MaxFindings) {
		found.Add(ledger.Finding{Kind: ledger.Repeated, Stream: "a", Sequence: sequence, Count: 1})
	}
	others := []ledger.Finding{
		{Kind: ledger.Repeated, Stream: "a", Consumer: "other", Sequence: 2*ledger.MaxFindings - 1, Count: 1},
		{Kind: ledger.Lost, Stream: "a", Sequence: 1000, Count: 1},
		{Kind: ledger.Repeated, Stream: "a", Sequence: 1001, Count: 1, At: time.Unix(60, 0)},
		{Kind: ledger.Repeated, Stream: "b", Count: 1},
	}
	found.Add(others...)

	report := ledger.Report{Faults: map[ledger.Kind]uint64{}}
	found.fill(&report)

	if diff := cmp.Diff(others, report.Findings[ledger.MaxFindings:]); diff != "" {
		t.Errorf("findings after the flood (-want +got):\n%s", diff)
	}
}
