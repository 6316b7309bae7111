package autorecovery

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// A member that has had maxFailures failed actions within failureWindow has a problem that another would not solve.
	maxFailures   = 3
	failureWindow = 24 * time.Hour
)

var (
	// GateNodeExists waits for the user to replace a member whose local volume is on a Node that no longer exists.
	GateNodeExists = wait.Gate{Name: "NodeExists", Reason: "NodeGone"}
	// GateGracePeriod waits for a deleted Node to return or an empty disk to be mounted, before automatic recovery
	// acts. The time counts from the end of the grace period.
	GateGracePeriod = wait.Gate{Name: "GracePeriodEnded", Patience: wait.Startup}
	// GatePermitted waits for the operator to be installed with the permissions that automatic recovery needs.
	GatePermitted = wait.Gate{Name: "RecoveryPermitted"}
	// GateLocated waits for the volume and the Node of a member that is down to be readable, which automatic recovery
	// needs to find out whether the member is lost.
	GateLocated = wait.Gate{Name: "VolumeLocated", Patience: wait.Startup}
	// GateMemberDown waits for the peers to confirm that a member is down, before automatic recovery replaces it.
	GateMemberDown = wait.Gate{Name: "LostMemberDown", Patience: wait.Startup}
	// GateOthersUp waits for every other member to be up, and for its replacement or repair to end. Automatic recovery
	// handles one member at a time.
	GateOthersUp = wait.Gate{Name: "OtherMembersUp", Patience: wait.Startup}
	// GateOneLost waits for the user, because automatic recovery does nothing if several members are lost.
	GateOneLost = wait.Gate{Name: "OnlyOneMemberLost"}
	// GateAttempts waits for the user, because three automatic actions in one day have not recovered a member for good.
	GateAttempts = wait.Gate{Name: "RecoveryAttemptsLeft"}
	// GateSpareVolume waits for the user to create the PersistentVolumes for the successor of a member with an empty
	// disk. Automatic recovery then continues.
	GateSpareVolume = wait.Gate{Name: "SpareVolumeAvailable"}
)

// A candidate is a member that needs an action.
type candidate struct {
	in     Input
	need   common.RecoveryRecord
	member Member
	// actions are the requested actions of all members.
	actions []common.RecoveryRecord
}

// CheckInstalled blocks if the spec enables automatic recovery, and the operator is not permitted to carry it out.
func CheckInstalled(spec common.AutomaticRecoverySpec, permitted bool) wait.Wait {
	if !spec.Enabled {
		return wait.Wait{}
	}
	return checkPermitted(Input{Permitted: permitted})
}

func checkPermitted(in Input) wait.Wait {
	return GatePermitted.
		If(!in.Permitted, "spec.automaticRecovery has no effect, because the operator was installed without it").
		With(
			wait.Do("Upgrade the operator's Helm release with --set automaticRecovery.enabled=true"),
			wait.EditSpec("Or remove spec.automaticRecovery"),
		)
}

// checkLocated returns a wait for each member that is down, and whose volume could not be located.
func checkLocated(in Input) (waits []wait.Wait) {
	for _, m := range in.Members {
		_, known := m.Volume.Get()
		wasRead := m.Volume != fact.Fact[localvolume.Location]{}
		if wasRead && !known && !m.isUp() {
			waits = append(waits, GateLocated.
				Closedf("it is unknown whether the Node of %s still exists: %s", m.Name, m.Volume.Why()).
				On(m.Name).
				With(wait.Do("Allow the operator to read PersistentVolumes and Nodes, as its Helm chart does")))
		}
	}
	return waits
}

// closedGates returns every reason against the action, other than the grace period.
func (c candidate) closedGates() []wait.Wait {
	if !c.in.Spec.Enabled {
		return nil
	}

	closed := wait.Check(c, checkMemberDown, checkOthers, checkAttempts, checkSpareVolume)
	return append(closed, wait.Closed(c.member.Blockers...)...)
}

func checkMemberDown(c candidate) wait.Wait {
	if c.need.Action == common.RecoveryRepair {
		return wait.Wait{}
	}

	down, known := c.member.Down.Get()
	if !known {
		return GateMemberDown.Closedf("it is unknown whether %s is down: %s", c.member.Name, c.member.Down.Why())
	}
	return GateMemberDown.If(!down, c.member.Name+" is still connected to its peers")
}

func checkOthers(c candidate) wait.Wait {
	var lost, down []string
	missing := "Node"
	for _, other := range c.in.othersOf(c.member) {
		switch {
		case other.isNodeGone():
			lost = append(lost, other.Name)
		case other.isLost():
			lost = append(lost, other.Name)
			missing = "disk"
		case !other.isUp():
			down = append(down, other.Name)
		}
	}

	if !c.member.Empty {
		down = append(down, c.in.Busy...)
	}

	switch {
	case len(lost) > 0 && c.need.Action != common.RecoveryRepair:
		return GateOneLost.Closedf("%s is not recovered automatically, because %s lost its %s too",
			c.member.Name, msgfmt.Names(lost), missing)
	case len(lost)+len(down) > 0:
		return GateOthersUp.Closedf("%s is not recovered while %s is down or recovering",
			c.member.Name, msgfmt.Names(lists.Unique(slices.Concat(lost, down))))
	}
	return wait.Wait{}
}

// checkAttempts counts from before the need arose, so the passing of time does not open its gate again.
//
// A replacement that finished is no failure, because an upgrade of the Nodes can hit the same member several times. A
// repair that finished is one, because damage that returns points to the disk.
func checkAttempts(c candidate) wait.Wait {
	start := c.need.Since.Add(-failureWindow)
	failures := lists.Count(c.actions, func(a common.RecoveryRecord) bool {
		failed := a.FinishedAt == nil || a.Action == common.RecoveryRepair
		return a.Member == c.member.Name && a.Action == c.need.Action && failed && a.RequestedAt.After(start)
	})
	return GateAttempts.If(failures >= maxFailures,
		fmt.Sprintf("automatic recovery of %s has stopped after %d attempts", c.member.Name, failures))
}

// checkSpareVolume has no time limit, unlike the wait for a Node: the member's Node exists, and a pending successor
// makes nothing create a static volume. It closes only once the disk is known to be empty, so that the restart still
// finds a disk that was mounted late.
func checkSpareVolume(c candidate) wait.Wait {
	wasRestarted := c.need.PodUID != "" && c.need.PodUID != c.member.PodUID
	isConfirmed := c.need.EmptyDisk && !c.in.Now.Before(c.due()) && (c.member.PVCDeleted || wasRestarted)
	if !isConfirmed || !c.member.NoSpareVolume {
		return wait.Wait{}
	}

	closed := GateSpareVolume.
		Closed(c.member.Name + " is not replaced, because no available PersistentVolumes are known for its successor").
		With(c.createVolumes())
	if c.member.PVCDeleted {
		return closed
	}
	return closed.With(wait.Do("If its disk is intact, mount it and delete the Pod"))
}

// createVolumes returns the remedy for Member.NoSpareVolume.
func (c candidate) createVolumes() wait.Remedy {
	where := "its own or a spare Node"
	if c.member.isNodeGone() {
		where = "a Node that can run the successor"
	}
	return wait.Do("Create an empty PersistentVolume for each PVC of " + c.member.Name + " on " + where)
}

// due returns the earliest time of the action. A request that failed, or that a user cancelled, is repeated only after
// another grace period.
func (c candidate) due() time.Time {
	grace := GracePeriod(c.in.Spec)
	due := c.need.Since.Time
	if c.need.Action != common.RecoveryRepair {
		due = slices.MaxFunc([]time.Time{due, c.in.Started}, time.Time.Compare).Add(grace)
	}
	if c.member.NoSuccessor {
		due = due.Add(SuccessorWait)
	}

	for _, a := range c.actions {
		retry := a.RequestedAt.Add(grace)
		if a.Member == c.member.Name && a.FinishedAt == nil && retry.After(due) {
			due = retry
		}
	}
	return due
}

// waits returns what is missing, and the closed gates. Each has the user's own command as a remedy. An empty disk that
// needs the user is left to the caller.
func (c candidate) waits(closed []wait.Wait, covered bool) []wait.Wait {
	var waits []wait.Wait
	switch {
	case c.member.isNodeGone():
		waits = append(waits, c.nodeGone(closed, covered))
	case c.need.EmptyDisk && covered:
		waits = append(waits, c.emptyDisk(closed))
	}
	waits = append(waits, closed...)

	for i := range waits {
		waits[i] = waits[i].On(c.member.Name).With(c.member.Remedy)
	}
	return wait.Operation{Name: Operation, Step: c.member.Name}.Waits(waits...)
}

func (c candidate) nodeGone(closed []wait.Wait, covered bool) wait.Wait {
	cause := fmt.Sprintf("Node %s, which has the volume of %s, no longer exists", c.member.node(), c.member.Name)
	if !covered {
		return GateNodeExists.Closed(cause)
	}

	switch {
	case c.member.NoSpareVolume:
		return c.awaitDue(closed, cause, "waits until %s at most for PersistentVolumes that the successor could use").
			With(c.createVolumes())
	case c.member.NoSuccessor:
		return c.awaitDue(closed, cause, "waits until %s at most for a Node that could run the successor")
	}
	return c.awaitDue(closed, cause, "replaces the member from %s unless the Node returns")
}

func (c candidate) emptyDisk(closed []wait.Wait) wait.Wait {
	cause := c.member.Name + " has started on an empty disk"
	outlook := "restarts its Pod at %s, and recovers it if the disk is still empty"
	if c.member.PVCDeleted {
		cause = "A PVC of " + c.member.Name + " was deleted"
		outlook = "recovers it from %s"
	}

	if c.member.NoSpareVolume {
		return c.awaitDue(closed, cause, outlook+", once its successor has PersistentVolumes").With(c.createVolumes())
	}
	return c.awaitDue(closed, cause, outlook)
}

// awaitDue returns the wait for the time of the action. outlook is a format that says what happens at that time.
func (c candidate) awaitDue(closed []wait.Wait, cause, outlook string) wait.Wait {
	gate := GateGracePeriod
	gate.Patience += c.due().Sub(c.need.Since.Time)
	if len(closed) > 0 && c.in.Now.After(c.due()) {
		return gate.Closed(cause + ", and automatic recovery is blocked")
	}
	return gate.Closed(cause + ", and automatic recovery " + fmt.Sprintf(outlook, c.due().UTC().Format(time.RFC3339)))
}
