package progress

import "time"

// visitReadings is how many readings in a row can show a worker that runs only briefly, if readings are rare.
const visitReadings = 3

// A Habit describes when a consumer's application comes and goes. A worker that runs on a schedule looks like one that
// has died. One return proves nothing, because an outage ends in the same way.
type Habit struct {
	// Pause is the shorter of the application's last two absences, or 0 unless it comes and goes.
	Pause time.Duration

	// absence is the last one, and returned is when it ended. seen is when the application was last there.
	absence        time.Duration
	returned, seen time.Time
	deliveries     int64
	// presences counts the readings in a row that have shown the application.
	presences int
}

// After returns the habit that follows from another reading. recorded is the pause in the status.
func (h Habit) After(r Reading, recorded time.Duration, now time.Time) Habit {
	if h.seen.IsZero() {
		h = Habit{Pause: recorded, absence: recorded, seen: now, returned: now, deliveries: r.Deliveries}
		if !r.HasClient && !r.LastDelivery.IsZero() && r.LastDelivery.Before(now) {
			h.seen = r.LastDelivery
		}
	}

	isPresent := r.HasClient || r.Deliveries != h.deliveries
	gap := min(now.Sub(h.seen).Truncate(time.Minute), maxPause)
	hasStayed := h.presences >= visitReadings && now.Sub(h.returned) > h.absence/2
	switch {
	case !isPresent:
		h.presences = 0
		return h
	case h.presences == 0 && gap > absentPatience:
		h.Pause = min(h.absence, gap)
		h.absence = gap
		h.returned = now
	case hasStayed: // so the absence was an outage
		h.Pause = 0
		h.absence = 0
	}

	h.seen = now
	h.deliveries = r.Deliveries
	h.presences++
	return h
}
