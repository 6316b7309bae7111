package sysapi

import (
	"context"
	"errors"
	"testing"
)

func TestCancelledBroadcastDoesNotUseTheConnection(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	err := Broadcast(ctx, nil /* conn */, ClaimsDelete, nil, func([]byte) bool { return true })

	if !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want the cancellation", err)
	}
}
