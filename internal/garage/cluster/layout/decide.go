package layout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Kind is the type of a layout action.
type Kind string

const (
	// Apply stages the change if necessary and applies it as the next layout version.
	Apply Kind = "Apply"
	// Stage stages a site's part of the first layout of a federation.
	Stage Kind = "Stage"
	// Withdraw reverts staged changes that are no longer wanted.
	Withdraw Kind = "Withdraw"
	// Skip advances the layout without acknowledgement from dead nodes, at the user's request.
	Skip Kind = "Skip"
	// Stop stops a deleted gateway, whose role is removed once it is down.
	Stop Kind = "Stop"
)

// Action is one write to the layout.
type Action struct {
	Kind Kind
	// Writer is the node that receives the Admin API calls.
	Writer adminapi.NodeID
	// Change is the difference between the current and the next version. Only Apply and Stage use it.
	Change adminapi.LayoutChange
	// Version is the next layout version for Apply and Stage, and the current version otherwise.
	Version uint64
	// Hash identifies the staged change or, for Skip, the skipped nodes.
	Hash string
	// Gateway names the GarageNode for Stop.
	Gateway string
	// AllowMissing lets a Skip proceed even though data may be lost.
	AllowMissing bool
	// For describes the purpose of the action, for use in an event.
	For string
}

// Plan is the next layout action, or the reason for waiting.
type Plan struct {
	Action *Action
	// Gates are the gates that block the action, in evaluation order.
	Gates []wait.Wait
	// Wanted reports whether the roles or the zone redundancy differ from the spec.
	Wanted bool
	// OnlyOwnerTags reports whether the wanted change only marks the roles with the UID of a recreated GarageCluster.
	OnlyOwnerTags bool
	// Settled reports whether all members respond, agree on the layout, are connected and have finished syncing, and no
	// other gate is closed.
	Settled bool
	// Foreign describes each staged change that the operator did not make.
	Foreign []string
	// Lost names the nodes whose role was removed outside a drain.
	Lost []string
	// Deferred are the new storage nodes that get no role until the replication factor has changed.
	Deferred []Node
	// Tombstones are the node IDs of the gateway roles that are down and have no GarageNode.
	Tombstones []string
	// NeedsReplacement reports whether a fenced node's role can be removed only after another node has started.
	NeedsReplacement bool
	// Refused is Garage's reason for rejecting this same change earlier, if it did.
	Refused string
	// Version is the layout version of all members, or 0 if they have none or disagree.
	Version uint64
	// PendingResync is copied from the Input.
	PendingResync wait.Wait
	// Syncing reports whether a member is still syncing the current version.
	Syncing bool
	// SingleVersion reports whether all members have retired earlier layout versions. Settled does not imply this.
	SingleVersion bool
	// Journal must be written to status before the action is taken.
	Journal *Journal

	// notes are further waits to report. They do not affect the decision.
	notes []wait.Wait
	// unsettled are the closed gates behind Settled, which Gates has only if a change is wanted.
	unsettled []wait.Wait
	// current is the writer's layout version.
	current uint64
}

// WaitsForBlocks reports whether only block resync delays the change. That can take hours, so other operations need not
// wait for the change.
func (p *Plan) WaitsForBlocks() bool {
	return len(p.Gates) == 1 && wait.Has(p.Gates, GateBlocks, GateErrors)
}

// OnlyTagsWait reports whether nothing is pending but the owner tags of a recreated GarageCluster. They wait for
// minutes like any other change, because nothing records that the last change has finished. No client depends on them.
func (p *Plan) OnlyTagsWait() bool {
	return p.OnlyOwnerTags && p.WaitsForBlocks() && len(p.Foreign) == 0
}

// WaitsForSites reports whether the change waits for another site or for this site's turn, which can take days.
func (p *Plan) WaitsForSites() bool { return wait.Has(p.Gates, GateWritable, GateSites) }

// view is the input for evaluating the gates of one change.
type view struct {
	Input
	// layout is the writer's current layout.
	layout adminapi.Layout
	writer *Node
	change adminapi.LayoutChange
	reason string
	// lost names the nodes whose roles package drain must restore.
	lost []string
}

// checks are the gates of a layout change, in evaluation order.
var checks = []func(view) wait.Wait{
	checkAnswers, checkSites, checkIdentified, checkSameLayout, checkConnected, checkSynced, checkOwnStaging,
	checkVersions, checkNoRestart, checkNoDrain, checkRolesKept, checkRoleLimit, checkEnoughHealthy, checkBlocksMoved,
}

// withdrawChecks are the gates for reverting staged changes. A revert is cluster-wide, so all members must agree on the
// layout. Nodes that have yet to join do not block it, because the first layout may be waiting for the revert.
var withdrawChecks = []func(view) wait.Wait{checkAnswers, checkSameLayout}

// Decide returns the next layout action, or the gates that block it.
func Decide(in Input) Plan {
	plan := Plan{Journal: in.Journal, PendingResync: in.PendingResync, Deferred: in.deferred()}
	v := view{Input: in, writer: in.chooseWriter()}
	if v.writer == nil {
		plan.Wanted = true
		plan.Gates = wait.Check(v, checkAnswers, checkSites)
		if first := checkIdentified(v); len(plan.Gates) == 0 || first.Gate == GateEnoughNodes {
			plan.notes = wait.Closed(first)
		}
		return plan
	}

	seen, _ := v.writer.View.Get() // the writer's view is always known
	v.layout = seen.Layout
	plan.Tombstones = v.tombstones()
	plan.current = v.layout.Version
	plan.Syncing = checkSynced(v).Blocks()
	plan.notes = v.syncWaits()

	if obsolete := v.obsoleteGateways(); len(obsolete) > 0 {
		return v.planGatewayRemoval(plan, obsolete)
	}
	if v.hasFencedRole() {
		return v.planRecovery(plan)
	}

	v.change, v.reason = in.nextChange(v.layout)
	if in.federated() && v.layout.Version == 0 {
		return v.planJointLayout(plan)
	}

	v.lost = in.nodesWithLostRole(v.layout)
	plan.Lost = v.restorableNodes()
	plan.Wanted = v.wanted()
	plan.Version = v.version()
	plan.unsettled = wait.Check(v, checks...)
	plan.Settled = plan.Version > 0 && len(plan.unsettled) == 0
	plan.SingleVersion = v.singleVersion()
	plan.OnlyOwnerTags = v.changesOnlyOwnerTags()
	plan.Action = v.nextSkip()
	if plan.Action != nil {
		return plan
	}

	if staged := v.stagedNow(); v.isUnwanted(staged) {
		return v.withdraw(plan, staged)
	}
	if !plan.Wanted {
		return plan
	}
	return v.planApply(plan, checks)
}

// planApply plans the change, unless a gate blocks it or Garage has already rejected it.
func (v view) planApply(plan Plan, checks []func(view) wait.Wait) Plan {
	plan.Gates = wait.Check(v, append(slices.Clip(checks), checkNotReadOnly)...)
	next := v.layout.Version + 1
	hash := Hash(v.change)
	if why := v.earlierRejection(hash); why != "" {
		plan.Refused = why
		return plan
	}
	if len(plan.Gates) > 0 {
		return plan
	}

	plan.Action = &Action{Kind: Apply, Writer: v.writer.ID, Change: v.change, Version: next, Hash: hash, For: v.reason}
	plan.Journal = &Journal{Version: next, Hash: hash}
	return plan
}

// earlierRejection returns why Garage has rejected the change with this hash as the next version, or "".
func (v view) earlierRejection(hash string) string {
	if v.Journal == nil || v.Journal.Version != v.layout.Version+1 || v.Journal.Hash != hash {
		return ""
	}
	return v.Journal.Refused
}

// Idle reports whether the layout matches the spec and has synced.
func (p Plan) Idle() bool { return !p.Wanted && p.Settled }

func (v view) wanted() bool { return !v.change.IsEmpty() || len(v.lost) > 0 }

// ignoringDrain returns the view for a change that must not wait for a running drain. What the drain has staged would
// be applied too, so it then counts as foreign.
func (v view) ignoringDrain() view {
	v.Draining = ""
	return v
}

// isUnwanted reports whether the staged change is unwanted. During a drain the change may be the drain's own, so
// it is unwanted only if the user has requested its revert.
func (v view) isUnwanted(staged adminapi.LayoutChange) bool {
	if staged.IsEmpty() || same(staged, v.change) {
		return false
	}
	return v.Draining == "" || v.requested(RequestRevert, Hash(staged))
}

// withdraw plans a revert if the operator staged the change or the user requested the revert. Otherwise it reports the
// change as foreign.
func (v view) withdraw(plan Plan, staged adminapi.LayoutChange) Plan {
	hash := Hash(staged)
	stagedByOperator := v.Journal != nil && v.Journal.Hash == hash
	if !stagedByOperator && !v.requested(RequestRevert, hash) {
		plan.Foreign = describe(staged)
		plan.Gates = wait.Check(v, checks...)
		return plan
	}
	return v.planRevert(plan, hash)
}

// planRevert plans to revert the staged change with the given hash, even if the operator did not stage it.
func (v view) planRevert(plan Plan, hash string) Plan {

	plan.Gates = wait.Check(v, withdrawChecks...)
	if len(plan.Gates) == 0 {
		plan.Action = &Action{
			Kind:    Withdraw,
			Writer:  v.writer.ID,
			Version: v.layout.Version,
			Hash:    hash,
			For:     "the staged changes are no longer wanted",
		}
	}
	return plan
}

// chooseWriter returns the node to write the layout through, or nil. It prefers a node with a role, because changes
// staged elsewhere may not propagate before they are applied, and then one that will get a role. It takes the first by
// name, so that the choice survives a crash.
func (in Input) chooseWriter() *Node {
	var outside *Node
	for i := range in.Nodes {
		node := &in.Nodes[i]
		seen, known := node.View.Get()
		if !known || !node.mayWrite() {
			continue
		}
		if adminapi.HasRole(seen.Layout.Roles, node.ID) {
			return node
		}

		isBetter := outside == nil || (outside.Leaving && !node.Leaving)
		if node.Blocked == "" && isBetter {
			outside = node
		}
	}

	return outside
}

func (n Node) mayWrite() bool { return n.ID != "" && !n.External && !n.Gateway }

// assignable reports whether the node's role may be assigned or updated now.
func (n Node) assignable() bool { return n.ID != "" && n.Blocked == "" && !n.Remote }

// version returns the layout version on which the reachable members agree, or 0.
func (v view) version() uint64 {
	for _, node := range v.members() {
		if seen, known := node.View.Get(); known && seen.Layout.Version != v.layout.Version {
			return 0
		}
	}
	return v.layout.Version
}

// nextChange returns the next layout change and its description. The first version assigns all roles. After that,
// updates to existing roles come before new roles. Each group is batched into one version, so that data moves once.
// Garage also looks for a block in only five earlier versions and moves blocks ten minutes after a change, so many
// versions in quick succession could make blocks unreachable.
func (in Input) nextChange(current adminapi.Layout) (adminapi.LayoutChange, string) {
	storage := in.compareStorage(current)
	gateways := in.compareGateways(current)
	updates := slices.Concat(storage.updates, gateways.updates)
	updated := slices.Concat(storage.updated, gateways.updated)

	// Gateways join after the storage nodes.
	additions := storage.additions
	added := storage.added
	if len(additions) == 0 {
		additions = gateways.additions
		added = gateways.added
	}

	var change adminapi.LayoutChange
	awaitsNodes := len(additions) > 0 || len(in.deferred()) > 0
	if current.Redundancy != in.Redundancy && (!awaitsNodes || in.hasEnoughZones(current, updates)) {
		change.Redundancy = &in.Redundancy
	}

	switch {
	case len(current.Roles) == 0 && len(additions) == 0:
		return adminapi.LayoutChange{}, "" // a layout needs at least one role
	case len(current.Roles) == 0:
		change.Roles = additions
		return change, "initial layout with " + msgfmt.Names(added)
	case len(updates) > 0 || change.Redundancy != nil:
		change.Roles = updates
		return change, reasonForUpdates(updated, change.Redundancy)
	case len(additions) > 0:
		change.Roles, added = in.reachableAdditions(additions, added)
		return change, "new roles for " + msgfmt.Names(added)
	}

	return change, ""
}

// hasEnoughZones reports whether the updated layout satisfies the desired zone redundancy, or has no roles yet.
// Otherwise Garage would reject the redundancy, and new nodes may supply the missing zones.
func (in Input) hasEnoughZones(current adminapi.Layout, updates []adminapi.RoleChange) bool {
	zones := map[string]bool{}
	for _, role := range current.Roles {
		now := role.Role
		i := slices.IndexFunc(updates, func(c adminapi.RoleChange) bool { return c.Node() == role.ID })
		if i >= 0 {
			now, _ = updates[i].Role()
		}
		if now.Stores() {
			zones[now.Zone] = true
		}
	}

	return len(current.Roles) == 0 || uint64(len(zones)) >= in.Redundancy.AtLeast
}

// reachableAdditions filters additions to the reachable nodes. If none is reachable it returns the first, so that a
// gate reports it.
func (in Input) reachableAdditions(
	additions []adminapi.RoleChange, names []string,
) (roles []adminapi.RoleChange, ready []string) {
	for i, role := range additions {
		if slices.ContainsFunc(in.Nodes, func(n Node) bool { return n.ID == role.Node() && in.reachable(n) }) {
			roles = append(roles, role)
			ready = append(ready, names[i])
		}
	}

	if len(roles) == 0 {
		return additions[:1], names[:1]
	}
	return roles, ready
}

// roleChanges are the roles to update and to add, each with the node names.
type roleChanges struct {
	updates, additions []adminapi.RoleChange
	updated, added     []string
}

func (c *roleChanges) update(node Node) {
	c.updates = append(c.updates, adminapi.Assign(node.ID, node.Role))
	c.updated = append(c.updated, node.Name)
}

func (c *roleChanges) add(node Node) {
	c.additions = append(c.additions, adminapi.Assign(node.ID, node.Role))
	c.added = append(c.added, node.Name)
}

// compareStorage returns the storage roles that differ from the spec.
func (in Input) compareStorage(current adminapi.Layout) roleChanges {
	var found roleChanges
	for _, node := range in.Nodes {
		if !node.assignable() || node.Gateway {
			continue
		}

		i := slices.IndexFunc(current.Roles, func(r adminapi.NodeRole) bool { return r.ID == node.ID })
		if i >= 0 && (in.Expanding || node.Undersized != "") {
			node.Role.Capacity = cappedCapacity(node.Role.Capacity, current.Roles[i].Capacity, node.Provided)
		}

		switch {
		case i < 0 && in.mayJoin(current, node):
			found.add(node)
		case i >= 0 && !current.Roles[i].Equal(node.Role):
			found.update(node)
		}
	}

	return found
}

// mayJoin reports whether this package may give a role to a node that has none.
func (in Input) mayJoin(current adminapi.Layout, node Node) bool {
	return node.Undersized == "" && !node.Leaving && !node.Deferred && !in.hasLostRole(current, node)
}

func (in Input) deferred() []Node {
	return lists.Filter(in.Nodes, func(node Node) bool { return node.Deferred })
}

// hasLostRole reports whether the node had a role and no longer has one. It is false if no managed member remains at
// any site, because then no node could copy the data first.
func (in Input) hasLostRole(current adminapi.Layout, node Node) bool {
	had := node.hadRole() && node.Since <= current.Version
	if !had || node.Leaving || node.Gateway || !node.assignable() || adminapi.HasRole(current.Roles, node.ID) {
		return false
	}
	return in.federated() || slices.ContainsFunc(in.Nodes, func(n Node) bool {
		return !n.External && !n.Remote && adminapi.HasRole(current.Roles, n.ID)
	})
}

// nodesWithLostRole returns the nodes whose role can be restored now. An unreachable node may never return, so it
// blocks nothing.
func (in Input) nodesWithLostRole(current adminapi.Layout) []string {
	var names []string
	for _, node := range in.Nodes {
		if in.reachable(node) && node.Undersized == "" && in.hasLostRole(current, node) {
			names = append(names, node.Name)
		}
	}
	return names
}

// restorableNodes returns v.lost, unless a storage role is down and has no GarageNode. A restored role raises the
// majority that buckets and keys need, which the nodes that are up might then not reach.
func (v view) restorableNodes() []string {
	isStray := func(r adminapi.NodeRole) bool { return r.Stores() && v.isTombstone(r.ID) }
	if slices.ContainsFunc(v.layout.Roles, isStray) {
		return nil
	}
	return v.lost
}

// reachable reports whether the node responds or, if it is external, whether a member sees it as up.
func (in Input) reachable(node Node) bool {
	if _, known := node.View.Get(); known {
		return true
	}
	return node.External && slices.ContainsFunc(in.Nodes, func(n Node) bool {
		seen, _ := n.View.Get()
		return sees(seen, node.ID)
	})
}

// cappedCapacity caps the wanted capacity at the current one, unless the node is currently a gateway. If its disks
// provide more than that, as they do after one was added, the cap is what they provide.
func cappedCapacity(wanted, current adminapi.Capacity, provided uint64) adminapi.Capacity {
	limit, stores := current.Storage()
	if !stores {
		return wanted
	}

	roundingError := limit / 1000
	if provided > limit+roundingError {
		limit = provided
	}

	bytes, _ := wanted.Storage() // a gateway has none
	return adminapi.Bytes(min(bytes, limit))
}

func reasonForUpdates(updated []string, redundancy *adminapi.ZoneRedundancy) string {
	var parts []string
	if len(updated) > 0 {
		parts = append(parts, "updated roles for "+msgfmt.Names(updated))
	}
	if redundancy != nil {
		parts = append(parts, "new zone redundancy")
	}
	return strings.Join(parts, " and ")
}

// stagedNow returns the writer's staged change or, if it has none, the first one that another node reports.
func (v view) stagedNow() adminapi.LayoutChange {
	if staged := v.layout.StagedChange(); !staged.IsEmpty() {
		return staged
	}

	for _, node := range v.Nodes {
		if seen, known := node.View.Get(); known {
			if staged := seen.Layout.StagedChange(); !staged.IsEmpty() {
				return staged
			}
		}
	}
	return adminapi.LayoutChange{}
}

// same reports whether two changes are equal, ignoring role order.
func same(a, b adminapi.LayoutChange) bool { return Hash(a) == Hash(b) }

// Hash returns a content hash of the change that ignores role order.
func Hash(change adminapi.LayoutChange) string {
	roles := slices.SortedFunc(slices.Values(change.Roles), func(a, b adminapi.RoleChange) int {
		return strings.Compare(string(a.Node()), string(b.Node()))
	})
	return digest.Of(map[string]any{"roles": roles, "redundancy": change.Redundancy})
}

// describe returns one readable entry for each part of the change.
func describe(change adminapi.LayoutChange) []string {
	var entries []string
	for _, role := range change.Roles {
		to, assigned := role.Role()
		bytes, storage := to.Capacity.Storage()
		switch {
		case !assigned:
			entries = append(entries, fmt.Sprintf("removal of node %.16s", role.Node()))
		case !storage:
			entries = append(entries, fmt.Sprintf("node %.16s as a gateway in zone %s", role.Node(), to.Zone))
		default:
			entries = append(entries, fmt.Sprintf("node %.16s with %d bytes in zone %s", role.Node(), bytes, to.Zone))
		}
	}

	slices.Sort(entries)
	if change.Redundancy != nil {
		entries = append(entries, "a zone redundancy change")
	}
	return entries
}
