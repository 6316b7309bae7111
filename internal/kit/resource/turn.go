package resource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateWork waits while the operator does more work for a resource than fits into one reconcile, such as granting a key
// access to hundreds of buckets.
var gateWork = wait.Gate{Name: "WorkFinished", Patience: wait.Measured, Reason: ReasonInProgress}

// ReasonInProgress is the reason of Ready between two reconciles of long work.
const ReasonInProgress = "InProgress"

const (
	// maxTurn is how long a reconcile does long work before it reports the progress. The same time is kept free before
	// the reconcile's deadline, for the status write.
	maxTurn = 10 * time.Second
	// turnsPerDeadline shortens both for a controller whose reconciles have less than a minute.
	turnsPerDeadline = 6
	// turnPause gives the cache time to receive the status of the previous turn.
	turnPause = 100 * time.Millisecond
)

// Progress is the state of work that has many parts. If the parts that remain of the same Work do not get fewer from
// one reconcile to the next, the resource becomes Stalled.
type Progress struct {
	// Work is the start of a sentence, such as "Granting access". Unit is a plural, such as "buckets".
	Work, Unit  string
	Done, Total int
}

// Advance records that a part of long work has just been finished, which the next reconcile will not repeat. If the
// reconcile runs out of time afterwards, the loop reports this progress and continues at once.
func (s *Session) Advance(progress Progress) { s.progress = &progress }

// CheckTurn returns the result of Unfinished once long work has had its turn. Call it before each part of that work.
// The turn begins with the first call, so that slow reads before the work do not use it up.
func (s *Session) CheckTurn() error {
	if s.turnEnd.IsZero() {
		s.turnEnd = time.Now().Add(s.turn)
	}
	if s.progress == nil || time.Now().Before(s.turnEnd) {
		return nil
	}
	return s.Unfinished()
}

// Unfinished returns the problem that reports the latest Advance, and starts the next reconcile at once.
func (s *Session) Unfinished() *Problem {
	if s.progress == nil {
		return Blocked(gateWork.Closed("The work continues."))
	}

	p := s.progress
	position := fmt.Sprintf("%d of %d %s", p.Done, p.Total, p.Unit)
	w := gateWork.Closedf("%s: %s are done.", p.Work, position).Measuring(wait.Measure{
		Item:     "the work",
		Position: position,
		Left:     []int64{int64(p.Total - p.Done)},
		Attempt:  fmt.Sprint(p.Work, s.object.GetGeneration()),
	})
	w.Operation = wait.Operation{Name: wait.Reconcile, Done: p.Done, Total: p.Total}
	return Blocked(w)
}

// run calls Sync or Finalize with a deadline that leaves time to report the result.
func (s *Session) run(ctx context.Context, work func(context.Context) error) error {
	s.turn = maxTurn
	deadline, isLimited := ctx.Deadline()
	if !isLimited {
		return work(ctx)
	}

	s.turn = min(maxTurn, time.Until(deadline)/turnsPerDeadline)
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(-s.turn))
	defer cancel()

	err := work(ctx)
	s.isOutOfTime = errors.Is(ctx.Err(), context.DeadlineExceeded)
	return err
}

// timeoutProblem returns the problem of a reconcile that its deadline has ended with err. It returns nil if that did
// not happen, or if the handler's own problem says more.
func (s *Session) timeoutProblem(err error) *Problem {
	switch {
	case !s.isOutOfTime || IgnoreProblem(err) == nil:
		return nil
	case s.progress != nil && s.progress.Done < s.progress.Total: // otherwise a later step has failed
		return s.Unfinished()
	case ReasonOf(err) != "":
		return nil
	}

	failure := apply.GateRequest.Closedf("The reconcile ran out of time: %v.", err)
	failure.Gate.Reason = s.FailureReason
	return Blocked(failure).Because(err)
}
