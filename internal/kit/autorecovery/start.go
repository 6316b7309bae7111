package autorecovery

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/leader"
)

// A Start remembers the first reconcile of an operator, which follows its election. The zero value is ready to use.
type Start struct {
	once sync.Once
	at   time.Time
}

// Time returns the time of the first call or the end of the leader's last pause, for Input.Started. A nil Start returns
// the zero time, so that a grace period continues across restarts.
func (s *Start) Time(ctx context.Context, now time.Time) time.Time {
	if s == nil {
		return time.Time{}
	}

	s.once.Do(func() { s.at = now })
	return leader.Since(ctx, s.at)
}
