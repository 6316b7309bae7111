// Package fastclock provides an accelerated clock that scales a drain's delays to match the short-delay Garage build.
package fastclock

import "time"

// Faster is the speed-up factor. Garage deletes unreferenced blocks after ten minutes, and the short-delay build after
// twenty seconds.
const Faster = 30

// epoch is fixed, so that time stays continuous across process restarts.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Clock runs at Faster times real speed, counted from a fixed epoch.
type Clock struct{}

// Now implements clock.PassiveClock.
func (Clock) Now() time.Time { return epoch.Add(Faster * time.Since(epoch)) }

// Since implements clock.PassiveClock.
func (c Clock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }
