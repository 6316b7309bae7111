package fault

import (
	"context"
	"testing"
	"testing/synctest"
)

// Finding describes a violated property. A test run aborts by panicking with a *Finding.
type Finding struct {
	// Kind groups findings that have the same cause.
	Kind string
	Err  error
	// Trace has one line for each event of the run.
	Trace []string
}

// InBubble calls run in a new synctest bubble and returns the Finding that it panicked with, or nil. Other panics
// propagate.
func InBubble(t *testing.T, run func(context.Context)) *Finding {
	t.Helper()
	var reason any
	synctest.Test(t, func(t *testing.T) {
		defer func() { reason = recover() }()
		run(t.Context())
	})
	found, is := reason.(*Finding)
	if !is && reason != nil {
		panic(reason)
	}
	return found
}
