package progress

import "time"

// A Habit describes when a consumer's application comes and goes. A worker that runs on a schedule looks like one that
// has died, until it has returned once.
type Habit struct {
	// Pause is how long the application was last absent, or 0 if it runs all the time.
	Pause time.Duration

	// seen is when the application was last there, and returned when its last absence ended.
	seen, returned time.Time
	deliveries     int64
	isAbsent       bool
}

// After returns the habit that follows from another reading. recorded is the pause in the status.
func (h Habit) After(r Reading, recorded time.Duration, now time.Time) Habit {
	if h.seen.IsZero() {
		h = Habit{Pause: recorded, seen: now, returned: now, deliveries: r.Deliveries}
		if !r.HasClient && !r.LastDelivery.IsZero() && r.LastDelivery.Before(now) {
			h.seen = r.LastDelivery
		}
	}

	isPresent := r.HasClient || r.Deliveries != h.deliveries
	absence := now.Sub(h.seen)
	switch {
	case !isPresent:
		h.isAbsent = true
		return h
	case h.isAbsent && absence > absentPatience:
		h.Pause = min(absence.Truncate(time.Minute), maxPause)
		h.returned = now
	case now.Sub(h.returned) > h.Pause/2: // it stays, so the absence was an outage
		h.Pause = 0
	}

	h.seen = now
	h.deliveries = r.Deliveries
	h.isAbsent = false
	return h
}
