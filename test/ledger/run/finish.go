package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

var errNotBegun = errors.New("the ledger has not begun yet: wait for GET /ready")

// Finish stops the writers, verifies the data and returns the final report. It takes up to three times Config.Bound.
// Verification continues if ctx is cancelled, and later calls return the same report.
func (b *Runner) Finish(ctx context.Context) (ledger.Report, error) {
	b.mu.Lock()
	running := b.running
	b.mu.Unlock()
	if running == nil {
		return ledger.Report{}, errNotBegun
	}
	b.ending.Do(func() { go b.end(running) })
	select {
	case <-b.ended:
	case <-ctx.Done():
		return ledger.Report{}, ctx.Err()
	case <-running.Done():
		return ledger.Report{}, errors.New("the ledger is shutting down")
	}
	return b.Report(), nil
}

// Checkpoint implements ledger.Client.Checkpoint.
func (b *Runner) Checkpoint() {
	acknowledged := b.counts().Acknowledged
	rewind := b.work.Checkpoint()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rewind = rewind
	b.checkpoint = acknowledged
}

func (b *Runner) end(running context.Context) {
	b.stopWriting()
	b.mu.Lock()
	rewind := b.rewind
	checkpoint := b.checkpoint
	b.mu.Unlock()
	if rewind != nil {
		rewind()
	}
	b.work.Compare(running)
	report := b.counts()
	report.Finished = true
	report.Checkpoint = checkpoint
	report.Reasons = ledger.Judge(report)
	report.OK = len(report.Reasons) == 0
	b.mu.Lock()
	b.final = &report
	b.mu.Unlock()
	close(b.ended)
}

// stopWriting waits up to Config.Bound for writes in flight, then cancels them.
func (b *Runner) stopWriting() {
	close(b.stop)
	abort := time.AfterFunc(b.config.Bound, b.abort)
	b.writers.Wait()
	abort.Stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = b.Now()
	if last := len(b.changes) - 1; last >= 0 && b.changes[last].open {
		b.changes[last].open = false
		b.changes[last].to = b.stopped
	}
}

// Found collects findings during and after the run. It is safe for concurrent use.
type Found struct {
	mu       sync.Mutex
	findings ledger.Findings
	harmless map[string]uint64
	problems []string
}

// Add records faults.
func (f *Found) Add(findings ...ledger.Finding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, finding := range findings {
		f.findings.Add(finding)
	}
}

// Harmless adds n to one of the counters named in Terms.Harmless.
func (f *Found) Harmless(name string, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.harmless[name] += uint64(max(n, 0))
}

// Problem records that some data could not be verified. This fails the run but does not count as data loss.
func (f *Found) Problem(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.problems = append(f.problems, fmt.Sprintf(format, args...))
}

func (f *Found) fill(report *ledger.Report) {
	f.mu.Lock()
	defer f.mu.Unlock()

	type group struct {
		kind             ledger.Kind
		stream, consumer string
		minute           time.Time
	}
	listed := map[group]int{}
	for _, finding := range f.findings.Sorted() {
		report.Faults[finding.Kind] += finding.Count
		g := group{kind: finding.Kind, stream: finding.Stream, consumer: finding.Consumer}
		if finding.Kind == ledger.Repeated { // a test can tolerate these in one period, and not in another
			g.minute = finding.At.Truncate(time.Minute)
		}
		if listed[g] < ledger.MaxFindings {
			listed[g]++
			report.Findings = append(report.Findings, finding)
		}
	}

	for i, count := range report.Harmless {
		report.Harmless[i].Number = f.harmless[count.Name]
	}
	report.Problems = append(report.Problems, f.problems...)
}
