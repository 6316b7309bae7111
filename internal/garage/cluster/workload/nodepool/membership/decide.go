package membership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// MaxMembers is how many Nodes the pools of one cluster may select. Garage supports 256 storage roles, and the last one
// is kept for replacing a member.
const MaxMembers = 255

// reasons orders the reasons of NodeLocalPoolsReady. Those that need the user's action come first.
var reasons = []string{
	v1beta2.ReasonIdentityCollision, v1beta2.ReasonSelectorConflict, v1beta2.ReasonHostPathConflict,
	v1beta2.ReasonMemberLimitExceeded, v1beta2.ReasonDirectNodeLocalPoolMoveBlocked,
	v1beta2.ReasonWaitingForPreviousNodeLocalPoolPod, v1beta2.ReasonReplicationUnsafe, v1beta2.ReasonDraining,
	v1beta2.ReasonWaitingForDrainSafety, v1beta2.ReasonGarageRoleLimitExceeded, v1beta2.ReasonWaitingForReplacement,
	v1beta2.ReasonWaitingForMembers, v1beta2.ReasonWaitingForLayoutSync,
}

// A Plan lists the actions to take now, and what the pools wait for.
type Plan struct {
	Actions []Action
	// Waits start with the one that gives NodeLocalPoolsReady its reason.
	Waits []wait.Wait
	// Selected is the number of selected Nodes.
	Selected int
	// Exists is true while anything of a pool remains.
	Exists bool
}

// Reason returns the reason of NodeLocalPoolsReady.
func (p Plan) Reason() string {
	if len(p.Waits) == 0 {
		return v1beta2.ReasonConverged
	}
	return p.Waits[0].Gate.Reason
}

// Changes returns the waits to publish. It omits those that only repeat what another operation waits for.
func (p Plan) Changes() []wait.Wait {
	return slices.DeleteFunc(wait.Operation{Name: Operation}.Waits(p.Waits...), func(w wait.Wait) bool {
		return w.Gate == gateReady || w.Gate == gateLayout
	})
}

// A decision collects the actions and waits of one call of Decide.
type decision struct {
	Layout
	all    []placement
	byNode map[string][]placement
	// selected counts the selected Nodes, and room the new members that the layout can still accept.
	selected, room int
	// noRoom is the set of slots that cannot join until another member has left.
	noRoom map[*Slot]bool
	// full is the gate at which the slots in noRoom wait.
	full wait.Gate

	actions []Action
	waits   []wait.Wait
}

// Decide returns the next membership changes. It starts the drain of at most one member.
func Decide(in Input) Plan {
	d := newDecision(in)
	for _, p := range d.all {
		d.planSlot(p)
	}

	for _, pool := range in.Pools {
		d.planObjects(pool)
	}
	d.planRetirement()
	if len(d.waits) == 0 && d.Unsettled != "" && !d.OnlyTagsWait {
		d.report(gateLayout.Closedf("The layout has not settled: %s", d.Unsettled))
	}

	slices.SortStableFunc(d.waits, func(a, b wait.Wait) int {
		return slices.Index(reasons, a.Gate.Reason) - slices.Index(reasons, b.Gate.Reason)
	})
	return Plan{Actions: d.actions, Waits: d.waits, Selected: d.selected, Exists: true}
}

func newDecision(in Input) *decision {
	d := &decision{Layout: in.Layout, room: MaxMembers - in.Layout.Roles, noRoom: map[*Slot]bool{}, full: gateRoleLimit}
	d.all, d.byNode = in.placements()
	for _, placements := range d.byNode {
		if slices.ContainsFunc(placements, placement.selected) {
			d.selected++
		}
	}

	if d.selected > MaxMembers {
		d.report(gateMemberLimit.Closedf("The pools select %d Nodes, but the limit is %d", d.selected, MaxMembers),
			wait.EditSpec("Narrow the selectors"))
	}

	willFreeRole := func(p placement) bool { return !p.Selected && p.Member != nil && p.Member.HadRole }
	if slices.ContainsFunc(d.all, willFreeRole) {
		d.room++ // its replacement may use the reserved role
		d.full = gateRoleFreed
	}
	return d
}

func (d *decision) report(w wait.Wait, remedies ...wait.Remedy) {
	d.waits = append(d.waits, w.With(remedies...))
}

func (d *decision) do(p placement, kind Kind) { d.actions = append(d.actions, p.action(kind)) }

// doWithID plans an action that records the member's node ID, if that is known.
func (d *decision) doWithID(p placement, kind Kind, id string) {
	d.actions = append(d.actions, Action{Kind: kind, Pool: p.pool.Name, Node: p.Node, ID: id})
}

// other returns another pool's slot on the same Node that satisfies the predicate.
func (d *decision) other(p placement, is func(placement) bool) (placement, bool) {
	return lists.Lookup(d.byNode[p.Node], func(o placement) bool { return o != p && is(o) })
}

func (d *decision) planSlot(p placement) {
	if o, found := d.other(p, placement.selected); found && p.Selected {
		d.report(gateSelectors.Closedf("Node %s matches pools %s and %s", p.Node, min(p.pool.Name, o.pool.Name),
			max(p.pool.Name, o.pool.Name)), wait.EditSpec("Change its labels or the selectors"))
		if !p.occupied() {
			return
		}
	}

	unwanted := !p.Selected && !d.mayHaveRole(p)
	switch {
	case p.Member != nil:
		d.planMember(p)
	case p.stopped() || p.Lost || unwanted:
		d.planCleanup(p)
	default:
		if id, active := d.ensureActive(p); active {
			d.planEnrollment(p, id)
		}
	}
}

// mayHaveRole reports whether a slot that lost its GarageNode must run, because it can only leave through a drain.
func (d *decision) mayHaveRole(p placement) bool {
	roleUnknown := p.PinnedID != "" && !d.Known
	return p.Claim != nil && (len(p.RoleIDs) > 0 || roleUnknown)
}

// planMember plans a slot that has a GarageNode.
func (d *decision) planMember(p placement) {
	m := p.Member
	if m.SharesIDWith != "" {
		collision := gateIdentity.Closedf("%s and %s have the same node key",
			min(m.Name, m.SharesIDWith), max(m.Name, m.SharesIDWith))
		remedy := wait.Do("Unselect the Node with the copied metadata directory, and " +
			"empty that directory except for " + v1beta2.VolumeMarker)
		d.report(collision.On(m.Name), remedy.Discarding(loss.Whole("the copied", "metadata")))
	}

	switch {
	case !p.NodeExists:
		d.report(gateNodes.Closedf("Node %s no longer exists", p.Node).On(m.Name),
			wait.Do("Restore it, or follow the status of GarageNode "+m.Name+" to remove it as lost"))
		return
	case p.hasUnrecordedLoss():
		d.do(p, Deactivate)
	case p.keepsRunning():
		if _, active := d.ensureActive(p); active && m.Ready && p.PinnedID == "" {
			d.doWithID(p, Pin, m.ID)
		}
	}

	if !m.Ready && !m.Retiring {
		d.report(gateReady.Closedf("The member on Node %s is not ready: %s", p.Node,
			cmp.Or(p.podProblem(), m.Problem)))
	}
}

// hasUnrecordedLoss reports whether a lost member was already inactive, so that nothing has marked its claim.
func (p placement) hasUnrecordedLoss() bool {
	return p.Member.Lost && !p.Active && p.Claim != nil && !p.Claim.Lost
}

// keepsRunning reports whether the operator restores a member's activation. A GarageNode without a recorded ID does not
// justify that, because a user could have created it.
func (p placement) keepsRunning() bool {
	m := p.Member
	stoppedPermanently := p.stopped() && (m.Deleting || p.Claim.Lost)
	if m.Lost || m.Suspended || stoppedPermanently {
		return false
	}
	return p.Selected || m.ID != ""
}

// ensureActive plans the slot's activation if it is missing and allowed. It returns the node ID that the member must
// have, if any, and whether the slot is already active and free of conflicts.
func (d *decision) ensureActive(p placement) (id string, active bool) {
	ids := p.ids()
	switch {
	case len(ids) > 1:
		d.report(gateIdentity.Closedf("Node %s has several node IDs on record for pool %s: %.16s", p.Node, p.pool.Name, ids),
			wait.Do("Remove the obsolete layout role or the Node's node-id annotation"))
		return "", false
	case p.Conflict.Blocks():
		d.report(p.Conflict.Gate.Closedf("Pool %s cannot use Node %s: %s", p.pool.Name, p.Node, p.Conflict.Cause),
			p.Conflict.Remedies...)
		return "", false
	case p.pool.Disks == nil: // reported by planObjects
		return "", false
	}

	if len(ids) == 1 {
		id = ids[0]
	}
	if p.isActivated(id) {
		return id, true
	}
	if occupied := d.checkVacant(p); occupied.Blocks() {
		d.report(occupied)
		return id, false
	}

	// Members that already have an identity start together, because the layout cannot settle without them.
	admitted := id != "" || (p.Active && p.Claim != nil)
	if !admitted {
		admitted = d.reserveRole(p)
	}
	if admitted {
		d.doWithID(p, Activate, id)
		d.report(gateJoined.Closedf("Node %s is being activated", p.Node))
	}
	return id, false
}

// isActivated reports whether the Node already has everything that Activate would write.
func (p placement) isActivated(id string) bool {
	claimed := !p.stopped() && p.Claim.Covers(p.pool.Disks)
	idRecorded := p.Member != nil || p.PinnedID == id
	return p.Active && claimed && idRecorded
}

// checkVacant blocks while another pool uses the Node. Different host paths could be the same physical directory.
func (d *decision) checkVacant(p placement) wait.Wait {
	o, found := d.other(p, placement.occupied)
	switch {
	case !found:
		return wait.Wait{}
	case o.Member != nil:
		return gateMove.Closedf("Node %s cannot join pool %s while it is a member of pool %s", p.Node, p.pool.Name,
			o.pool.Name).
			With(wait.Do("Unselect it from both, and wait until GarageNode " + o.Member.Name + " is deleted"))
	default:
		return gatePreviousPod.Closedf(
			"Node %s joins pool %s once the Pod of pool %s is gone", p.Node, p.pool.Name, o.pool.Name)
	}
}

// reserveRole reports whether the cluster can accept one more member now, and reserves a role for it.
func (d *decision) reserveRole(p placement) bool {
	switch {
	case d.selected > MaxMembers || p.pool.Rejected != "": // reported once for all Nodes
	case d.room <= 0:
		d.noRoom[p.Slot] = true
		d.report(d.full.Closedf("Node %s cannot join: Garage supports 256 storage nodes, "+
			"and the last is reserved for replacements", p.Node), wait.Do("Drain another node first"))
	case d.Busy != "":
		d.report(gateLayout.Closedf("Node %s is waiting to join: %s", p.Node, d.Busy))
	default:
		d.room--
		return true
	}
	return false
}

// planEnrollment creates the GarageNode only for a scheduled Pod, so that an unschedulable Node gets no role.
func (d *decision) planEnrollment(p placement, id string) {
	if slices.ContainsFunc(p.Pods, func(pod Pod) bool { return pod.Current && pod.Scheduled && !pod.Terminating }) {
		d.doWithID(p, Enroll, id)
	}
	d.report(gateJoined.Closed(msgfmt.Because("Node "+p.Node+" is joining", p.podProblem())),
		wait.Do("If this persists, check the pool's Pods and the Nodes' taints"))
}

// podProblem explains why the slot has no ready Pod, or returns "" if no reason is known.
func (p placement) podProblem() string {
	switch {
	case p.OutOfService:
		return "the annotation " + v1beta2.AnnotationOutOfService + " names it"
	case len(p.Pods) > 1:
		return "its new Pod starts once the previous Pod is gone"
	case len(p.Pods) == 1:
		return p.Pods[0].Problem
	case !p.Active:
		return ""
	}
	return cmp.Or(p.pool.CreateFailure, "it has no Pod; check that the pool tolerates the Node's taints")
}

// planCleanup withdraws from a Node that has no GarageNode.
func (d *decision) planCleanup(p placement) {
	switch {
	case p.Active:
		d.do(p, Deactivate)
		d.report(gatePreviousPod.Closedf("Node %s is being deactivated", p.Node))
	case len(p.Pods) > 0:
		d.reportPreviousPod(p.Node, p.Pods[0])
	case p.Claim != nil && p.Claim.Lost && slices.ContainsFunc(d.byNode[p.Node], placement.selected):
		remedy := wait.Do(fmt.Sprintf("Unselect the Node, empty %s except for %s, and select it again",
			msgfmt.Names(p.Claim.HostPaths), v1beta2.VolumeMarker))
		d.report(
			gateRepaired.Closedf("The member on Node %s was lost, and its old data would bring deleted objects back", p.Node),
			remedy.Discarding(loss.Whole("the old data on", p.Node)))
	case p.Claim != nil || p.PinnedID != "":
		d.do(p, Release)
		d.report(gateJoined.Closedf("Node %s is being released", p.Node))
	case len(p.RoleIDs) > 0:
		d.report(gateNodes.Closedf("The layout has role %.16s for Node %s, which pool %s does not select",
			p.RoleIDs[0], p.Node, p.pool.Name),
			wait.Do("Select the Node. If its disks are lost, the status offers a recovery within ten minutes"))
	}
}

func (d *decision) reportPreviousPod(node string, pod Pod) {
	d.report(gatePreviousPod.Closedf("Pod %s has not terminated", pod.Name),
		wait.Do("Force-delete it only if Node "+node+" is powered off"))
}

// planObjects publishes or deletes a pool's DaemonSet and ConfigMaps.
func (d *decision) planObjects(pool *Pool) {
	if pool.Rejected != "" {
		d.report(GateHostPaths.Closedf("The disks of pool %s are rejected: %s", pool.Name, pool.Rejected),
			wait.EditSpec("Resolve this, or remove the pool and wait until it is drained"))
	}
	if pool.isEmpty() {
		d.report(gateNodes.Closedf("The selector of pool %s matches no Node", pool.Name),
			wait.EditSpec("Label its Nodes, correct the selector, or remove the pool to drain it"))
	}

	switch {
	case pool.isUnused():
		if pool.HasObjects {
			d.actions = append(d.actions, Action{Kind: DeletePool, Pool: pool.Name})
			d.report(gateDrained.Closedf("The DaemonSet of pool %s is being deleted", pool.Name))
		}
	case pool.Disks == nil:
		d.report(gateRepaired.Closedf("Pool %s has members but no DaemonSet", pool.Name),
			wait.EditSpec("Restore its previous entry in spec.storage.nodeLocalPools"))
	case !pool.Published && !pool.KeepsTemplate:
		if !pool.HasDaemonSet {
			if remaining := d.awaitRetiredPods(pool); remaining {
				return
			}
		}
		d.actions = append(d.actions, Action{Kind: Publish, Pool: pool.Name})
	}
}

// isEmpty reports whether a declared pool selects no Node, which is more likely a mistake than a request to drain it.
func (p *Pool) isEmpty() bool { return p.Declared && !slices.ContainsFunc(p.Slots, (*Slot).selected) }

// isUnused reports whether the pool was removed or rejected, and occupies no Node.
func (p *Pool) isUnused() bool {
	return (!p.Declared || p.Rejected != "") && !slices.ContainsFunc(p.Slots, (*Slot).occupied)
}

// awaitRetiredPods adds a wait for each Pod of the pool's deleted DaemonSet, and reports whether there are any.
func (d *decision) awaitRetiredPods(pool *Pool) (waits bool) {
	for _, slot := range pool.Slots {
		for _, pod := range slot.Pods {
			if pod.Retired {
				d.reportPreviousPod(slot.Node, pod)
				waits = true
			}
		}
	}
	return waits
}
