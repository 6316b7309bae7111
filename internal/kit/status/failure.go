package status

import (
	"cmp"
	"context"
)

// A Failure tracks the reconcile error shown in the status.
type Failure struct {
	// Text is the message to report, or "" if this reconcile has not failed.
	Text string
	// Before is the message that the status had when the reconcile started. See CurrentMessage.
	Before string
}

// Journal calls write to record an action in the status before it runs. The action has not succeeded yet, so the
// previous failure is kept for that write.
func (f *Failure) Journal(ctx context.Context, write func(context.Context) error) error {
	was := f.Text
	defer func() { f.Text = was }()
	f.KeepPrevious()
	return write(ctx)
}

// KeepPrevious reports the previous failure again unless there is a new one. Call it when the failed action was not
// retried.
func (f *Failure) KeepPrevious() { f.Text = cmp.Or(f.Text, f.Before) }
