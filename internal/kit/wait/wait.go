// Package wait describes why an operation has not finished, and decides whether the user must act.
//
// The check that closes a Gate returns a Wait. Publish turns the waits of a reconcile into status.waits. The condition
// messages, Stalled, the events, the metric that the alerts select and the plugin's advice all derive from that list.
package wait

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// The usual values of Gate.Patience.
const (
	// Brief is for a request to take effect, or for another controller to react.
	Brief = 5 * time.Minute
	// Startup is for a Pod to be scheduled, pull its image, start and rejoin its peers.
	Startup = 10 * time.Minute
	// Measured is for work whose duration depends on the amount of data. It has no deadline, and needs the user after a
	// Standstill. Its waits must have a Measure or a timer, without which the work never advances.
	Measured = Delegated - 1
	// Delegated is for a gate that another operation opens, whose own waits call the user. It is never for work.
	Delegated time.Duration = 1<<63 - 1
)

// A Gate is a precondition of an operation. Declare each one as a package-level variable with constant fields. Its doc
// comment, "GateX waits for ...", is published in docs/reference/waits.md.
type Gate struct {
	// Name identifies the gate in status.waits and in metrics. It is the state that is awaited, such as
	// SpecValid, and never the problem. Gates that wait for the same state have the same name in every operator.
	Name string
	// Patience is how long the gate is normally closed at most. Zero means that only the user can open it.
	Patience time.Duration
	// Reason is the reason of the conditions that report the gate. It defaults to Name.
	Reason string
	// Refuses is true if the gate does not open by itself. Its patience only gives another object time to be applied.
	Refuses bool
}

// ConditionReason returns the reason of the conditions that report the gate.
func (g Gate) ConditionReason() string { return cmp.Or(g.Reason, g.Name) }

// NeedsUser reports whether only the user can open the gate.
func (g Gate) NeedsUser() bool { return g.Patience == 0 }

// HasDeadline reports whether the gate needs the user at a fixed time after it closes, or at once.
func (g Gate) HasDeadline() bool { return g.Patience < Measured }

// GateProgress waits for the operator to take the next step of an operation that nothing blocks.
var GateProgress = Gate{Name: "NextStep", Patience: Startup}

// Closed returns a wait at the gate. The cause is one clause without advice. It must not change while the observed
// state is the same, because every change is a status write.
func (g Gate) Closed(cause string) Wait { return Wait{Gate: g, Cause: cause} }

// Closedf is Closed with a formatted cause.
func (g Gate) Closedf(format string, args ...any) Wait { return g.Closed(fmt.Sprintf(format, args...)) }

// If returns a wait at the gate if closed is true, and the zero Wait otherwise.
func (g Gate) If(closed bool, cause string) Wait {
	if !closed {
		return Wait{}
	}
	return g.Closed(cause)
}

// A Wait is a closed gate. The zero Wait means that the gate is open, whatever members and remedies are added to it.
type Wait struct {
	Operation Operation
	Gate      Gate
	// Members are the servers, nodes or OSDs concerned.
	Members []string
	// Cause is shown to people, and never searched.
	Cause string
	// Remedies are the ways to end the wait, with the safest first.
	Remedies []Remedy
	// Measure is the latest reading of the work behind a Measured gate.
	Measure Measure
}

// Blocks reports whether a gate is closed.
func (w Wait) Blocks() bool { return w.Gate.Name != "" }

// On returns a copy of the wait with more members.
func (w Wait) On(members ...string) Wait {
	w.Members = slices.Concat(w.Members, members)
	return w
}

// With returns a copy of the wait with more remedies.
func (w Wait) With(remedies ...Remedy) Wait {
	w.Remedies = slices.Concat(w.Remedies, remedies)
	return w
}

// The operations of waits that belong to no planned change.
const (
	// Reconcile is the operation of a wait that names none.
	Reconcile = "Reconcile"
	// Health is the operation of a wait for members or a quorum to recover.
	Health = "Health"
	// Maintenance is the operation of a cluster's wait for the end of its suspension.
	Maintenance = "Maintenance"
)

// An Operation is a change and its progress.
type Operation struct {
	// Name is a constant, such as "Drain". It is a metric label.
	Name string
	// Step is the current member or phase. Each gate's patience starts again when it changes.
	Step string
	// Done and Total count the steps, if their number is known.
	Done, Total int
}

// Waits returns the waits that block, as part of the operation.
func (o Operation) Waits(waits ...Wait) []Wait {
	waits = Closed(waits...)
	for i := range waits {
		waits[i].Operation = o
	}
	return waits
}

// Running is Waits for an operation that has not finished. If nothing blocks, the operation waits at GateProgress, so
// that it stays visible and cannot stop unnoticed.
func (o Operation) Running(waits ...Wait) []Wait {
	waits = o.Waits(waits...)
	if len(waits) > 0 {
		return waits
	}
	return o.Waits(GateProgress.Closed("the next step is about to start"))
}

// Closed returns the waits that block, in order, or nil.
func Closed(waits ...Wait) []Wait {
	return lists.Filter(waits, Wait.Blocks)
}

// Check runs every check, so that the user can fix all causes at once, and returns the waits that block. A check must
// block when a value that it needs is unknown.
func Check[Input any](input Input, checks ...func(Input) Wait) (closed []Wait) {
	for _, check := range checks {
		closed = append(closed, Closed(check(input))...)
	}
	return closed
}

// Has reports whether any of the gates is closed.
func Has(waits []Wait, gates ...Gate) bool {
	return slices.ContainsFunc(waits, func(w Wait) bool { return slices.Contains(gates, w.Gate) })
}

// Names returns the names of the gates, in order.
func Names(waits []Wait) []string {
	return lists.Map(waits, func(w Wait) string { return w.Gate.Name })
}
