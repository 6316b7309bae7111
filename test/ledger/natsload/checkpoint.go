package natsload

// Checkpoint implements run.Workload.
func (l *load) Checkpoint() func() {
	if l.kinds != nil {
		l.runner.Found.Problem("--all-kinds cannot verify a restore from a checkpoint")
	}

	var rewinds []func()
	for _, stream := range l.streams {
		rewinds = append(rewinds, stream.checkpoint())
		for _, r := range stream.readers {
			rewinds = append(rewinds, r.checkpoint())
		}
	}
	for _, w := range l.writers {
		rewinds = append(rewinds, w.checkpoint())
	}
	return func() {
		for _, rewind := range rewinds {
			rewind()
		}
	}
}

func (l *streamLoad) checkpoint() func() {
	l.mu.Lock()
	defer l.mu.Unlock()
	acked := len(l.acked)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, m := range l.acked[acked:] {
			l.unresolved = append(l.unresolved, m.ID)
		}
		l.acked = l.acked[:acked]
	}
}

// checkpoint lets a restored consumer repeat only what it had not confirmed before.
func (r *reader) checkpoint() func() {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	// the last delivery can still be unconfirmed
	confirmed := max(len(r.delivered)-1, 0)
	return func() {
		r.stream.mu.Lock()
		defer r.stream.mu.Unlock()
		r.confirmedBefore = &confirmed
	}
}

func (w *writer) checkpoint() func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	increments := w.increments
	revision := w.revision
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.later = w.increments - increments
		w.increments = increments
		w.revision = revision
	}
}
