package status

import (
	"cmp"
	"context"
)

// A Failure is what stands in the way of a pass.
type Failure struct {
	// Text is what the status says of it; empty when nothing stands in the way.
	Text string
	// Before is what the status said of one when the pass began: see Standing.
	Before string
}

// Journal writes a status before something is done. Whether that works is not known yet, so what failed before is said in it, too.
func (f *Failure) Journal(ctx context.Context, write func(context.Context) error) error {
	was := f.Text
	defer func() { f.Text = was }()
	f.Untried()
	return write(ctx)
}

// Untried is for a pass that did not try its step, since the facts had moved: whether what failed before works now is still to be seen.
func (f *Failure) Untried() { f.Text = cmp.Or(f.Text, f.Before) }
