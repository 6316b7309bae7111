package s3load

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// keyState is a snapshot of the writes to a key. The zero value means never written.
type keyState struct {
	// acked is the number of the last acknowledged write. last and deleted are the last write and the last deletion
	// that were sent and not refused. Zero means none.
	acked, last, deleted uint64
	// interrupted is the last PUT of an object with blocks that failed after its whole body was sent.
	interrupted uint64
}

// absent reports whether the last acknowledged write was a deletion, or there was none.
func (p keyState) absent() bool { return p.deleted == p.acked }

// mayBeAbsent reports whether "no such key" is valid for a read that started at floor and ended at ceiling.
func mayBeAbsent(floor, ceiling keyState) bool {
	return mayBeDeleted(floor, ceiling) || mayBeAborted(floor, ceiling)
}

// mayBeDeleted reports whether the key may have been deleted on purpose, or was never written.
func mayBeDeleted(floor, ceiling keyState) bool {
	return floor.absent() || ceiling.deleted > floor.acked
}

// mayBeAborted reports whether an interrupted overwrite may have deleted the object, which is a defect of Garage.
func mayBeAborted(floor, ceiling keyState) bool {
	return !mayBeDeleted(floor, ceiling) && ceiling.interrupted > floor.acked
}

// mayEndEarly reports whether such an overwrite may have deleted the blocks of an object that a replica has restored.
func (p keyState) mayEndEarly(key string) bool {
	return mayBeAborted(p, p) && shapeOf(key, p.acked).size >= inlineLimit
}

// sizes returns the valid listed sizes of a key after writing has stopped. It is empty if the key must not be listed.
func (p keyState) sizes(key string) []int {
	var sizes []int
	if p.acked > 0 && !p.absent() {
		sizes = append(sizes, shapeOf(key, p.acked).size)
	}
	for write := p.acked + 1; write <= p.last; write++ {
		if write != p.deleted {
			sizes = append(sizes, shapeOf(key, write).size)
		}
	}
	return sizes
}

// answer is the result of a read: absent, corrupted, or the body of one write.
type answer struct {
	absent   bool
	damage   string
	sequence uint64
}

// judge checks a read against the key's state at its start (floor) and end (ceiling). kind is empty if the read is
// valid.
func judge(floor, ceiling keyState, a answer) (kind ledger.Kind, detail string) {
	switch {
	case a.damage != "":
		return ledger.Corrupted, a.damage
	case a.absent && mayBeAbsent(floor, ceiling):
		return "", ""
	case a.absent:
		return ledger.Lost, fmt.Sprintf("no such key, though write %d was acknowledged", floor.acked)
	case a.sequence > ceiling.last:
		return ledger.Foreign, fmt.Sprintf("has the content of write %d, and %d was the last that was sent",
			a.sequence, ceiling.last)
	case a.sequence < floor.acked && floor.absent():
		return ledger.Returned, fmt.Sprintf("has the content of write %d, though the deletion %d was acknowledged",
			a.sequence, floor.acked)
	case a.sequence < floor.acked:
		return ledger.Stale, fmt.Sprintf("has the content of write %d, though write %d was acknowledged",
			a.sequence, floor.acked)
	}
	return "", ""
}
