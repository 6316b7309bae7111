package managed

import "sync/atomic"

// spareCalls is the number of requests that all reconciles together may send to a member beside one request each.
// Garage spends CPU time on every request, so a higher number would only make the other reconciles wait longer.
const spareCalls = 7

// Calls sends the independent requests of one reconcile concurrently. One request can always run, so no reconcile
// waits for another. Its methods must be called from one goroutine.
type Calls struct {
	// borrowed counts the member's spare calls that are in use. All running requests but one hold one of them.
	borrowed *atomic.Int32
	running  int
	finished chan func()
}

// Grants returns the Calls for requests that add access.
func (s *Session) Grants() *Calls { return newCalls(&s.Inventory.member(s.Garage).grants) }

// Revocations returns the Calls for requests that remove access. They do not compete with Grants for spare calls.
func (s *Session) Revocations() *Calls { return newCalls(&s.Inventory.member(s.Garage).revocations) }

func newCalls(borrowed *atomic.Int32) *Calls {
	return &Calls{borrowed: borrowed, finished: make(chan func(), spareCalls+1)}
}

// Reserve waits until the next request could start. A caller that may decide against a request calls Reserve first, so
// that it decides from the latest results.
func (c *Calls) Reserve() {
	for c.running > 0 && c.borrowed.Load() >= spareCalls {
		c.collect()
	}
}

// Go runs request in another goroutine once there is room. The function that request returns handles the reply. It runs
// in the caller's goroutine, during a later call of any method.
func (c *Calls) Go(request func() (handle func())) {
	for c.running > 0 && !c.borrow() {
		c.collect()
	}
	c.running++
	go func() { c.finished <- request() }()
}

// Wait handles the replies of all running requests.
func (c *Calls) Wait() {
	for c.running > 0 {
		c.collect()
	}
}

func (c *Calls) borrow() bool {
	if c.borrowed.Add(1) > spareCalls {
		c.borrowed.Add(-1)
		return false
	}
	return true
}

func (c *Calls) collect() {
	handle := <-c.finished
	c.running--
	if c.running > 0 {
		c.borrowed.Add(-1)
	}
	handle()
}
