package crashinject

import "fmt"

// RunAll runs controllers until one finishes without a crash, and returns the number of crashes.
func (r *Injector) RunAll(start func(*Victim) (stop func()), rest func(dead <-chan struct{})) (ended int) {
	for {
		if _, hasEnded := r.RunOne(start, rest); !hasEnded {
			return ended
		}
		ended++
	}
}

// RunOne runs one controller and returns its crash, if any. start starts the controller, and rest must block until it
// is idle or dead.
func (r *Injector) RunOne(
	start func(*Victim) (stop func()), rest func(dead <-chan struct{}),
) (end Crash, hasEnded bool) {
	v := r.Victim()
	stop := start(v)
	rest(v.Dead)
	stop()
	end, hasEnded = v.Ended()
	if hasEnded {
		fmt.Printf("crash %3d: %s\n", r.Fired(Before)+r.Fired(After), end)
	}
	return end, hasEnded
}
