// Package sleep pauses a goroutine without outlasting its context.
package sleep

import (
	"context"
	"time"
)

// For waits for d. It returns the context's error if the context ends first.
func For(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
