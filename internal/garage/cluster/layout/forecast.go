package layout

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Forecast returns the gates that would block the layout change once every planned node has started, and every volume
// has its size. gateways names the planned gateways, which are not in the input until they exist.
func Forecast(in Input, gateways []string) []wait.Wait {
	var seen View // without a writer, the cluster is new
	if writer := in.chooseWriter(); writer != nil {
		seen, _ = writer.View.Get()
	} else if slices.ContainsFunc(in.Nodes, func(n Node) bool { return n.ID != "" }) {
		return nil // the layout is unknown
	}

	in.Expanding = false
	in.Nodes = slices.Clone(in.Nodes)
	for _, name := range gateways {
		if !slices.ContainsFunc(in.Nodes, func(n Node) bool { return n.Name == name }) {
			in.Nodes = append(in.Nodes, Node{Name: name, Gateway: true})
		}
	}

	joins := false
	for i := range in.Nodes {
		node := &in.Nodes[i]
		node.Undersized = ""
		if node.ID == "" && !node.Leaving && !node.Remote {
			joins = joins || !node.Gateway
			node.ID = adminapi.NodeID("planned " + node.Name)
			node.Blocked = ""
			node.View = fact.Known(seen)
		}
	}

	plan := Decide(in)
	if !plan.Wanted {
		return nil
	}
	gates := slices.Concat(plan.Gates, plan.notes)
	switch {
	case joins: // the zones of the new nodes are not known yet, and they may be what Garage needs
		return gates
	case plan.Refused != "" && !plan.NeedsReplacement:
		return append(gates, Rejection(GateAccepted, plan.Refused))
	}
	return wait.Closed(append(gates, in.checkZones(seen.Layout))...)
}

// checkZones anticipates Garage's rejection of a layout with too few zones. Garage itself can judge only a change that
// is staged.
func (in Input) checkZones(current adminapi.Layout) wait.Wait {
	change, _ := in.nextChange(current)
	addsRoles := slices.ContainsFunc(change.Roles, func(c adminapi.RoleChange) bool {
		return !adminapi.HasRole(current.Roles, c.Node())
	})
	if addsRoles || len(in.deferred()) > 0 || in.hasEnoughZones(current, change.Roles) {
		return wait.Wait{}
	}
	return GateAccepted.Closedf("Garage would reject the layout, whose storage nodes are in fewer than %d zones",
		in.Redundancy.AtLeast).With(correctLayout)
}
