// Package gates evaluates the named preconditions of an operation. It reports every gate that blocks, so that the user
// can fix all causes at once.
package gates

// A Gate is an unmet precondition that currently blocks an operation.
type Gate struct {
	// Name is a constant identifier, used in metric labels and the documentation.
	Name string
	// Why describes the cause in one clause. It must be stable while the observed state is unchanged.
	Why string
}

// A Check evaluates one gate. It must block when a value that it needs is unknown.
type Check[I any] struct {
	// Name becomes the Gate's name.
	Name string
	// Blocks reports whether the gate blocks for the given input, and why.
	Blocks func(I) (why string, blocks bool)
}

// Closed returns the gates that block for input, in the order of checks.
func Closed[I any](input I, checks []Check[I]) []Gate {
	var closed []Gate
	for _, check := range checks {
		if why, blocks := check.Blocks(input); blocks {
			closed = append(closed, Gate{Name: check.Name, Why: why})
		}
	}
	return closed
}

// Names returns the names of the gates, in order.
func Names(closed []Gate) []string {
	var names []string
	for _, gate := range closed {
		names = append(names, gate.Name)
	}
	return names
}
