package s3load

import "sync"

// object is one key.
type object struct {
	key string
	// isLasting is true if the key is not written again once it has an object.
	isLasting bool

	mu      sync.Mutex
	history keyState
	before  uint64 // history.deleted before the write in flight
	// frozen is set after an unanswered attempt, and after the write of a lasting key. The key is not written again.
	frozen bool
}

// begin numbers a write that is about to be sent.
func (o *object) begin(deletion bool) uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.before = o.history.deleted
	o.history.last++
	if deletion {
		o.history.deleted = o.history.last
	}
	return o.history.last
}

// acknowledge records that the write in flight succeeded. doubtful is true if an earlier attempt was unanswered.
func (o *object) acknowledge(doubtful bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.history.acked = o.history.last
	o.frozen = doubtful || o.isLasting
}

// interrupt records that an attempt of the write in flight was sent completely, and then failed.
func (o *object) interrupt() {
	o.mu.Lock()
	defer o.mu.Unlock()
	write := o.history.last
	if shape := shapeOf(o.key, write); o.history.deleted != write && shape.parts == nil && shape.size >= inlineLimit {
		o.history.interrupted = write
	}
}

// refuse records that the write in flight can never take effect.
func (o *object) refuse() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.history.last = o.history.acked
	o.history.deleted = o.before
}

// doubt records that the outcome of the write in flight is unknown.
func (o *object) doubt() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.frozen = true
}

func (o *object) keyState() keyState {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.history
}

func (o *object) isFrozen() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.frozen
}
