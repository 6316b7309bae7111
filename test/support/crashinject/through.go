package crashinject

import "fmt"

// Through has controllers go on, one after the other, until one has done so without an end. It says how many ended.
func (r *Reaper) Through(start func(*Victim) (stop func()), rest func(dead <-chan struct{})) (ended int) {
	for {
		if _, hasEnded := r.One(start, rest); !hasEnded {
			return ended
		}
		ended++
	}
}

// One has one controller go on, which is ended at the first call at which none was ended before, and tells of that. start begins it, and rest
// waits until it has nothing left to do, or is dead.
func (r *Reaper) One(start func(*Victim) (stop func()), rest func(dead <-chan struct{})) (end Crash, hasEnded bool) {
	v := r.Victim()
	stop := start(v)
	rest(v.Dead)
	stop()
	if end, hasEnded = v.Ended(); hasEnded {
		fmt.Printf("crash %3d: %s\n", r.Fired(Before)+r.Fired(After), end)
	}
	return end, hasEnded
}
