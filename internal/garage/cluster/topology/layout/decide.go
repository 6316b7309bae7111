package layout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Kind is what is done to the layout.
type Kind string

const (
	// Apply stages the change, unless it is staged already, and makes the next version of it.
	Apply Kind = "Apply"
	// Withdraw drops what we have staged ourselves and is not wanted any more.
	Withdraw Kind = "Withdraw"
	// Skip has the version go on without the word of nodes that are down, on a person's order.
	Skip Kind = "Skip"
)

// An Action is one thing done to the layout.
type Action struct {
	Kind Kind
	// Writer is the node that is told.
	Writer adminapi.NodeID
	// Change is what the next version has that the present one has not; only of Apply.
	Change adminapi.LayoutChange
	// Version is that of the next version for Apply, and of the present one otherwise.
	Version uint64
	// Hash is of what is staged or to be staged; of Skip, of what is skipped.
	Hash string
	// AllowMissing has a Skip go on although data may be missing.
	AllowMissing bool
	// For says what the change is for: a clause for an event.
	For string
}

// Plan is what to do now, or what it waits for.
type Plan struct {
	Action *Action
	// Gates hold the action back, in order.
	Gates []gates.Gate
	// Wanted says that some node has not the role that it is to have, or the redundancy is another.
	Wanted bool
	// Settled says that every member answers, shows the same layout and sees every other one, that nothing is being taken over
	// and that nobody has staged anything.
	Settled bool
	// Foreign is what somebody else has staged, one entry each.
	Foreign []string
	// Lost are the nodes that had a role and have none any more, although nobody has taken them away.
	Lost []string
	// Refused is Garage's own reason why it will not make the version, while nothing about it has changed.
	Refused string
	// Version is the layout that all members have, 0 while they have none or differ.
	Version uint64
	// Unmoved is that of the World.
	Unmoved string
	// Taken says that no member uses an earlier version any more. Settled is less: there one of them may still be in use by its nodes.
	Taken bool
	// Journal is what the status has to say before the action is taken.
	Journal *Journal
}

// WaitsForBlocks says that the change waits for nothing but blocks that move, which may take hours: other things need not wait for it.
func (p *Plan) WaitsForBlocks() bool { return len(p.Gates) == 1 && p.Gates[0].Name == GateBlocks }

// view is the World as seen for one change.
type view struct {
	World
	// at is the layout of the member that is told.
	at     adminapi.Layout
	writer *Node
	change adminapi.LayoutChange
	reason string
	// lost are the nodes whose roles the drain's way back gives them.
	lost []string
}

// Names of the gates, in their order.
const (
	GateAnswers    = "MembersAnswer"
	GateIdentified = "NodesIdentified"
	GateAgrees     = "LayoutAgreed"
	GateConnected  = "MembersConnected"
	GateSettled    = "LayoutSettled"
	GateStaging    = "StagingOwn"
	GateVersions   = "OneMinorVersion"
	GateRollout    = "NoRollout"
	GateDrain      = "NoDrain"
	GateLost       = "RolesKept"
	GateRoom       = "RoomForRoles"
	GateBlocks     = "BlocksMoved"
)

var checks = []gates.Check[view]{
	{Name: GateAnswers, Holds: silent},
	{Name: GateIdentified, Holds: unidentified},
	{Name: GateAgrees, Holds: differing},
	{Name: GateConnected, Holds: apart},
	{Name: GateSettled, Holds: moving},
	{Name: GateStaging, Holds: foreign},
	{Name: GateVersions, Holds: func(v view) (string, bool) { return v.Mixed, v.Mixed != "" }},
	{Name: GateRollout, Holds: replaced},
	{Name: GateDrain, Holds: func(v view) (string, bool) { return v.Drained + " is being taken away", v.Drained != "" }},
	{Name: GateLost, Holds: lost},
	{Name: GateRoom, Holds: full},
	{Name: GateBlocks, Holds: func(v view) (string, bool) { return v.Unmoved, v.Unmoved != "" && v.wanted() }},
}

// toWithdraw are the gates to dropping what is staged, which is dropped in the whole cluster: every member has to show the same. That some node
// is still to come is no reason to keep it: the first layout may be waiting for just that.
var toWithdraw = []gates.Check[view]{{Name: GateAnswers, Holds: silent}, {Name: GateAgrees, Holds: differing}}

// Decide says what may be done to the layout now.
func Decide(w World) Plan {
	plan := Plan{Journal: w.Journal, Unmoved: w.Unmoved}
	v := view{World: w, writer: w.chooseWriter()}
	if v.writer == nil {
		plan.Wanted = true
		plan.Gates = gates.Closed(v, []gates.Check[view]{checks[0]})
		return plan
	}
	at, _ := v.writer.View.Get() // known: it was chosen for that
	v.at = at.Layout
	v.change, v.reason = w.next(v.at)
	v.lost = w.lost(v.at)
	plan.Lost, plan.Wanted, plan.Version = v.lost, v.wanted(), v.version()
	plan.Settled = plan.Version > 0 && len(gates.Closed(v, checks)) == 0
	plan.Taken = v.taken()
	if plan.Action = v.skip(); plan.Action != nil {
		return plan
	}
	if staged := v.stagedNow(); v.stale(staged) {
		return v.withdraw(plan, staged)
	}
	if !plan.Wanted {
		return plan
	}
	plan.Gates = gates.Closed(v, checks)
	next, hash := v.at.Version+1, Hash(v.change)
	if j := w.Journal; j != nil && j.Version == next && j.Hash == hash && j.Refused != "" {
		plan.Refused = j.Refused
		return plan
	}
	if len(plan.Gates) > 0 {
		return plan
	}
	plan.Action = &Action{Kind: Apply, Writer: v.writer.ID, Change: v.change, Version: next, Hash: hash, For: v.reason}
	plan.Journal = &Journal{Version: next, Hash: hash}
	return plan
}

// wanted says that the layout is not what it is to be.
func (v view) wanted() bool { return !empty(v.change) || len(v.lost) > 0 }

// stale says that what is staged is not the change. During a drain only a person's order says so.
func (v view) stale(staged adminapi.LayoutChange) bool {
	return !empty(staged) && !same(staged, v.change) && (v.Drained == "" || v.orders(OrderRevert, Hash(staged)))
}

// withdraw takes back what is staged if it is our own, or a person has ordered it, and says what it is otherwise.
func (v view) withdraw(plan Plan, staged adminapi.LayoutChange) Plan {
	hash := Hash(staged)
	if (v.Journal == nil || v.Journal.Hash != hash) && !v.orders(OrderRevert, hash) {
		plan.Foreign = describe(staged)
		plan.Gates = gates.Closed(v, checks)
		return plan
	}
	plan.Gates = gates.Closed(v, toWithdraw)
	if len(plan.Gates) == 0 {
		plan.Action = &Action{Kind: Withdraw, Writer: v.writer.ID, Version: v.at.Version, Hash: hash, For: "what was staged is not wanted any more"}
	}
	return plan
}

// chooseWriter is the member that is told: one that is in its own layout, since staging on a node outside of it may not
// reach the others before it is applied; where none is, one that is going to be. The first by name, so that the same one is
// told again after a crash.
func (w World) chooseWriter() *Node {
	var outside *Node
	for i := range w.Nodes {
		node := &w.Nodes[i]
		seen, known := node.View.Get()
		switch {
		case !known || node.External || node.ID == "":
		case adminapi.HasRole(seen.Layout.Roles, node.ID):
			return node
		case node.Held == "" && (outside == nil || outside.Goes && !node.Goes):
			outside = node
		}
	}
	return outside
}

// version is the one that every node with a role shows, 0 while they differ or have none.
func (v view) version() uint64 {
	for _, node := range v.members() {
		if seen, known := node.View.Get(); known && seen.Layout.Version != v.at.Version {
			return 0
		}
	}
	return v.at.Version
}

// next is the difference between the layout and the spec that the next version is to make up for: everything at first; then what is
// different about roles that exist, and then the new ones. Each goes in one version, since data moves once then; and since Garage looks for
// a block on the nodes of five versions before, and moves blocks ten minutes after the roles, many versions in a row would have it forget
// who has them.
func (w World) next(at adminapi.Layout) (adminapi.LayoutChange, string) {
	var change adminapi.LayoutChange
	updates, updated, additions, added := w.compare(at)
	if at.Redundancy != w.Redundancy && (len(additions) == 0 || w.spans(at, updates)) {
		change.Redundancy = &w.Redundancy
	}
	switch {
	case len(at.Roles) == 0 && len(additions) == 0:
		return adminapi.LayoutChange{}, "" // no version without a role
	case len(at.Roles) == 0:
		change.Roles = additions
		return change, "the first layout, of " + msgfmt.Names(added)
	case len(updates) > 0 || change.Redundancy != nil:
		change.Roles = updates
		return change, reasonForUpdates(updated, change.Redundancy)
	case len(additions) > 0:
		change.Roles, added = w.ready(additions, added)
		return change, "a role for " + msgfmt.Names(added)
	}
	return change, ""
}

// spans says that there are as many zones as the redundancy asks for, or no roles yet. Garage refuses it before, and new nodes may bring them.
func (w World) spans(at adminapi.Layout, updates []adminapi.RoleChange) bool {
	zones := map[string]bool{}
	for _, role := range at.Roles {
		now := role.Role
		if i := slices.IndexFunc(updates, func(c adminapi.RoleChange) bool { return c.Node() == role.ID }); i >= 0 {
			now, _ = updates[i].Role()
		}
		if _, stores := now.Capacity.Storage(); stores {
			zones[now.Zone] = true
		}
	}
	return len(at.Roles) == 0 || uint64(len(zones)) >= w.Redundancy.AtLeast
}

// ready are those of the new nodes that answer: they wait for no other. Where none does, the first is waited for.
func (w World) ready(additions []adminapi.RoleChange, names []string) (roles []adminapi.RoleChange, ready []string) {
	for i, role := range additions {
		if slices.ContainsFunc(w.Nodes, func(n Node) bool { return n.ID == role.Node() && w.answers(n) }) {
			roles, ready = append(roles, role), append(ready, names[i])
		}
	}
	if len(roles) == 0 {
		return additions[:1], names[:1]
	}
	return roles, ready
}

// compare lists the roles that are different in the layout and those that are not in it, each with the nodes' names.
func (w World) compare(at adminapi.Layout) (updates []adminapi.RoleChange, updated []string, additions []adminapi.RoleChange, added []string) {
	for _, node := range w.Nodes {
		if node.ID == "" || node.Held != "" {
			continue
		}
		i := slices.IndexFunc(at.Roles, func(r adminapi.NodeRole) bool { return r.ID == node.ID })
		if i >= 0 && (w.Patient || node.Cramped != "") {
			node.Role.Capacity = smaller(node.Role.Capacity, at.Roles[i].Capacity)
		}
		switch {
		case i < 0 && !w.joins(at, node):
		case i < 0:
			additions, added = append(additions, adminapi.Assign(node.ID, node.Role)), append(added, node.Name)
		case !at.Roles[i].Equal(node.Role):
			updates, updated = append(updates, adminapi.Assign(node.ID, node.Role)), append(updated, node.Name)
		}
	}
	return updates, updated, additions, added
}

// joins says that a node without a role is given one from here.
func (w World) joins(at adminapi.Layout, node Node) bool {
	return node.Cramped == "" && !node.Goes && !w.hasLost(at, node)
}

// hasLost says that a node had a role in an earlier version and has none in this one. Where no other member can be asked nobody could
// copy anything first.
func (w World) hasLost(at adminapi.Layout, node Node) bool {
	had := node.Since > 0 && node.Since <= at.Version
	if !had || node.Goes || node.ID == "" || node.Held != "" || adminapi.HasRole(at.Roles, node.ID) {
		return false
	}
	return slices.ContainsFunc(w.Nodes, func(n Node) bool { return !n.External && adminapi.HasRole(at.Roles, n.ID) })
}

// lost are those that can take the way back. One that does not answer holds nobody: it may be gone for good.
func (w World) lost(at adminapi.Layout) []string {
	var names []string
	for _, node := range w.Nodes {
		if w.answers(node) && node.Cramped == "" && w.hasLost(at, node) {
			names = append(names, node.Name)
		}
	}
	return names
}

// answers says that the node can be asked, itself or, where it runs elsewhere, through a member that sees it.
func (w World) answers(node Node) bool {
	_, known := node.View.Get()
	return known || node.External && slices.ContainsFunc(w.Nodes, func(n Node) bool { seen, _ := n.View.Get(); return sees(seen, node.ID) })
}

// smaller is the capacity that a role gets while there is no room for more than it has.
func smaller(wanted, has adminapi.Capacity) adminapi.Capacity {
	if now, stores := has.Storage(); stores {
		bytes, _ := wanted.Storage() // a gateway has none
		return adminapi.Bytes(min(bytes, now))
	}
	return wanted
}

func reasonForUpdates(updated []string, redundancy *adminapi.ZoneRedundancy) string {
	var parts []string
	if len(updated) > 0 {
		parts = append(parts, "the roles of "+msgfmt.Names(updated))
	}
	if redundancy != nil {
		parts = append(parts, "the zone redundancy")
	}
	return strings.Join(parts, " and ")
}

// stagedNow is what the members show as staged: that of the writer, or if it has none, of the first that has.
func (v view) stagedNow() adminapi.LayoutChange {
	if staged := stagedIn(v.at); !empty(staged) {
		return staged
	}
	for _, node := range v.Nodes {
		if seen, known := node.View.Get(); known {
			if staged := stagedIn(seen.Layout); !empty(staged) {
				return staged
			}
		}
	}
	return adminapi.LayoutChange{}
}

func stagedIn(layout adminapi.Layout) adminapi.LayoutChange {
	return adminapi.LayoutChange{Roles: layout.Staged, Redundancy: layout.StagedRedundancy}
}

func empty(change adminapi.LayoutChange) bool {
	return len(change.Roles) == 0 && change.Redundancy == nil
}

// same compares changes, whose roles are in no order.
func same(a, b adminapi.LayoutChange) bool { return Hash(a) == Hash(b) }

// Hash names a change by its content.
func Hash(change adminapi.LayoutChange) string {
	roles := slices.SortedFunc(slices.Values(change.Roles), func(a, b adminapi.RoleChange) int {
		return strings.Compare(string(a.Node()), string(b.Node()))
	})
	return digest.Of(map[string]any{"roles": roles, "redundancy": change.Redundancy})
}

// describe is one entry for each thing that is staged.
func describe(change adminapi.LayoutChange) []string {
	var entries []string
	for _, role := range change.Roles {
		to, assigned := role.Role()
		bytes, storage := to.Capacity.Storage()
		switch {
		case !assigned:
			entries = append(entries, fmt.Sprintf("node %.16s without a role", role.Node()))
		case !storage:
			entries = append(entries, fmt.Sprintf("node %.16s as a gateway in zone %s", role.Node(), to.Zone))
		default:
			entries = append(entries, fmt.Sprintf("node %.16s with %d bytes in zone %s", role.Node(), bytes, to.Zone))
		}
	}
	slices.Sort(entries)
	if change.Redundancy != nil {
		entries = append(entries, "another zone redundancy")
	}
	return entries
}
