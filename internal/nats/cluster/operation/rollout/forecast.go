package rollout

import "github.com/holdfast-dev/holdfast/internal/kit/wait"

// laterGates evaluates the gates for every pending restart other than next, as if it were next. It returns those that
// need the user, or are not closed for next too.
func laterGates(in Input, next *Step) (gates []wait.Wait) {
	servers, known := in.Servers.Get()
	if !known || next == nil {
		return nil
	}

	gatesOf := func(server string) []wait.Wait {
		return view{Input: in, servers: servers, next: server}.closedGates()
	}
	shared := gatesOf(next.Server)
	for _, later := range pendingSteps(in, servers) {
		if later.Kind != Restart || later.Server == next.Server || later.Server == in.Force {
			continue
		}
		for _, w := range gatesOf(later.Server) {
			if w.Gate.NeedsUser() || !wait.Has(shared, w.Gate) {
				gates = append(gates, w)
			}
		}
	}
	return gates
}
