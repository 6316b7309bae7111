// Package autorecovery decides when the operator may replace, refill or repair a member without a command.
//
// It destroys nothing itself. It returns the request that a user would make, which then passes that operation's own
// checks. An action is recorded in the status one reconcile before it is requested, so a crash cannot hide an attempt.
// If the status is lost, the grace period starts again.
//
// A disk that is mounted late looks empty until its Pod restarts. An empty disk therefore counts only in a Pod that
// started after the grace period. The operator compares Pod UIDs for that, so it does not depend on any clock.
package autorecovery

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// Operation is the operation of this package's waits.
	Operation = "Recovery"
	// DefaultGracePeriod is longer than a reboot, and than a cloud provider takes to register a Node again.
	DefaultGracePeriod = 15 * time.Minute
	// SuccessorWait is how much longer a member whose Node is gone is kept while no Node could run its successor. It is
	// limited, because an autoscaler adds a Node only once the successor's Pod exists.
	SuccessorWait = time.Hour

	// poll is the delay between reconciles while a member needs an action. Nodes are not watched.
	poll = 10 * time.Second
	// These are the limits of the CRD.
	maxNeeds          = 8
	maxActions        = 16
	maxTarget         = 64
	maxObstacles      = 8
	maxObstacleLength = 1024
)

// Status is status.automaticRecovery of a cluster.
type Status = common.AutomaticRecoveryStatus

// Input is the observed state of a cluster.
type Input struct {
	Spec   common.AutomaticRecoverySpec
	Status Status
	// Permitted is true if the operator was installed with automatic recovery.
	Permitted bool
	// Suspended is true while the cluster is. Lost members are then only reported, and their grace period starts again
	// afterwards.
	Suspended bool
	// Members must have every member that stores data, and may have Empty ones.
	Members []Member
	// Busy names the members whose replacement, removal or repair is requested or running, by anyone.
	Busy []string
	// Obstacles explain why the loss of a member would need the user.
	Obstacles []string
	// Started is when this operator took over or resumed. A Node may have returned unnoticed before then.
	Started time.Time
	Now     time.Time
}

// A Member is a server or node.
type Member struct {
	Name string
	// Empty is true if the member stores no data, like a gateway. Such a member does not delay the recovery of another.
	// Nor does it wait for another recovery, which may need this member. Its Storage must change as soon as its
	// replacement begins.
	Empty bool
	// Storage is the UID of its PVC. The grace period starts again when it changes.
	Storage string
	// Volume may be unknown while the member is up.
	Volume fact.Fact[localvolume.Location]
	// Down is the view of its peers.
	Down fact.Fact[bool]
	// NoSuccessor is true if its Node is gone, and no other is known that could run a new member.
	NoSuccessor bool
	// NoSpareVolume is true if it needs a successor, for which no static volumes are known.
	NoSpareVolume bool
	// EmptyDisk, if set, is the action for the empty disk that the Pod with PodUID has found.
	EmptyDisk common.RecoveryAction
	PodUID    string
	// PVCDeleted is true if the reason for EmptyDisk is a deleted PVC. No later Pod can start and confirm that.
	PVCDeleted bool
	// Damaged, if set, identifies damage whose repair needs no choice. It must not change between reconciles.
	Damaged string
	// Blockers are the system's reasons against acting on this member, such as data that exists only there.
	Blockers []wait.Wait
	// Remedy is the command with which a user replaces or repairs the member.
	Remedy wait.Remedy
}

func (m Member) isNodeGone() bool {
	location, _ := m.Volume.Get()
	return location.NodeGone
}

func (m Member) isLost() bool { return m.isNodeGone() || m.EmptyDisk != "" }

func (m Member) node() string {
	location, _ := m.Volume.Get()
	return location.Node
}

func (m Member) isUp() bool {
	down, known := m.Down.Get()
	return known && !down && !m.isLost()
}

// A Plan is the result of Decide.
type Plan struct {
	Status Status
	// Waits name each Node that is gone, also without automatic recovery, and what keeps the operator from acting.
	Waits []wait.Wait
	// Request is the action to request now, or nil. Call Requested after making it.
	Request *common.RecoveryRecord
	// Restart names the member whose Pod must be deleted now, to find out whether its disk is still empty, or is "".
	Restart string
	// Covered names the members for which the user has nothing to do, because the operator is going to act.
	Covered []string
	// Poll is the longest delay until the next reconcile, or zero for no limit.
	Poll time.Duration
}

// Decide returns the next status, and at most one request. It does not modify its input.
func Decide(in Input) Plan {
	if in.Suspended {
		in.Spec.Enabled = false
	}

	needs := findNeeds(in)
	actions, planned := followActions(in, needs)
	plan := Plan{Status: Status{Actions: actions}}
	if in.Spec.Enabled {
		plan.Waits = wait.Operation{Name: Operation}.Waits(append(checkLocated(in), checkPermitted(in))...)
		plan.Status.Obstacles = boundObstacles(in.Obstacles)
	}

	var next *common.RecoveryRecord
	for _, need := range needs {
		c := candidate{in: in, need: need, member: in.member(need.Member), actions: actions}
		isReady := plan.advance(&c)
		if in.Spec.Enabled && in.keepsItsAge(need) && len(plan.Status.Needs) < maxNeeds {
			plan.Status.Needs = append(plan.Status.Needs, c.need)
		}
		if isReady && next == nil {
			next = &c.need
		}
	}
	if next == nil {
		return plan
	}

	plan.Status.Actions = append(actions[max(len(actions)-maxActions+1, 0):], *next)
	plan.Poll = time.Second
	if planned != nil && isSameNeed(*planned, *next) {
		plan.Request = next
	}
	return plan
}

// advance adds the waits of a candidate, updates its need, and reports whether its action may be requested.
func (p *Plan) advance(c *candidate) bool {
	closed := c.closedGates()
	covered := c.in.Spec.Enabled && c.in.Permitted && !slices.ContainsFunc(closed, needsUser)
	if covered {
		p.Covered = append(p.Covered, c.need.Member)
	}
	p.Waits = append(p.Waits, c.waits(closed, covered)...)
	p.Poll = cmp.Or(p.Poll, poll)

	if c.in.Now.Before(c.due()) {
		c.need.PodUID = ""
		return false
	}
	if !covered || len(closed) > 0 {
		return false
	}
	return !c.need.EmptyDisk || c.member.PVCDeleted || p.confirmEmptyDisk(c)
}

// confirmEmptyDisk reports whether a Pod that started after the grace period has found the disk empty. Otherwise it
// records the present Pod, and has it restarted once that record is in the status.
func (p *Plan) confirmEmptyDisk(c *candidate) bool {
	switch {
	case c.member.EmptyDisk == "": // the next Pod is starting
		return false
	case c.need.PodUID == "":
		c.need.PodUID = c.member.PodUID
		p.Poll = time.Second
		return false
	case c.need.PodUID == c.member.PodUID:
		p.Restart = c.member.Name
		return false
	}
	return true
}

func boundObstacles(obstacles []string) (bounded []string) {
	obstacles = lists.Unique(obstacles)
	for _, obstacle := range obstacles[:min(len(obstacles), maxObstacles)] {
		bounded = append(bounded, msgfmt.Truncate(obstacle, maxObstacleLength))
	}
	return bounded
}

func needsUser(w wait.Wait) bool { return w.Gate.NeedsUser() }

func (in Input) member(name string) Member {
	return lists.FirstOrZero(in.Members, func(m Member) bool { return m.Name == name })
}

// keepsItsAge is false while several members are lost. Nodes and disks that vanish together tend to return together,
// so the last one gets a whole grace period.
func (in Input) keepsItsAge(need common.RecoveryRecord) bool {
	member := in.member(need.Member)
	return lists.Count(append(in.othersOf(member), member), Member.isLost) <= 1
}

// othersOf returns the members whose state can hold up the recovery of m. Empty members that have lost the same Node
// count as one.
func (in Input) othersOf(m Member) []Member {
	return lists.Filter(in.Members, func(other Member) bool {
		if other.Empty {
			return m.Empty && other.isNodeGone() && other.node() != m.node()
		}
		return other.Name != m.Name
	})
}

// isBusy reports whether an operation is recovering the member's data. An Empty member with that name is its successor.
func (in Input) isBusy(m Member) bool { return !m.Empty && slices.Contains(in.Busy, m.Name) }

// hasBegun reports whether the action is under way, even if no request is recorded.
func (in Input) hasBegun(action common.RecoveryRecord) bool {
	if member := in.member(action.Member); member.Empty {
		return token(member.Storage) != action.Target
	}
	return slices.Contains(in.Busy, action.Member)
}

// GracePeriod returns the spec's grace period, or the default.
func GracePeriod(spec common.AutomaticRecoverySpec) time.Duration {
	period, err := time.ParseDuration(spec.GracePeriod)
	if err != nil { // the CRD admits only valid durations, so the field is absent
		return DefaultGracePeriod
	}
	return period
}

// findNeeds returns the lost and the damaged members that are not being recovered. A need that is not observed in one
// reconcile is forgotten, so its grace period starts again. That for an empty disk lasts until the member is up,
// because a Pod that is starting shows nothing.
func findNeeds(in Input) (needs []common.RecoveryRecord) {
	for _, m := range in.Members {
		need := common.RecoveryRecord{Member: m.Name, Since: *stamp(in.Now)}
		earlier := lists.FirstOrZero(in.Status.Needs, func(n common.RecoveryRecord) bool { return n.Member == m.Name })
		switch {
		case in.isBusy(m):
			continue
		case m.isNodeGone():
			need.Action = common.RecoveryReplace
			need.Target = token(m.Storage)
		case m.EmptyDisk != "":
			need.Action = m.EmptyDisk
			need.Target = token(m.Storage)
			need.EmptyDisk = true
		case earlier.EmptyDisk && earlier.Target == token(m.Storage) && !m.isUp():
			need = earlier
		case m.Damaged != "":
			need.Action = common.RecoveryRepair
			need.Target = token(m.Damaged)
		default:
			continue
		}

		if isSameNeed(earlier, need) {
			need = earlier
		}
		needs = append(needs, need)
	}
	return needs
}

func isSameNeed(a, b common.RecoveryRecord) bool {
	return a.Action == b.Action && a.Member == b.Member && a.Target == b.Target && a.EmptyDisk == b.EmptyDisk
}

// token returns the text, or its digest if the CRD would not accept it.
func token(text string) string {
	if text == "" || len(text) > maxTarget {
		return digest.Of(text)
	}
	return text
}

// followActions returns the actions that were requested, with their outcome, and the one that is only planned.
func followActions(
	in Input, needs []common.RecoveryRecord,
) (requested []common.RecoveryRecord, planned *common.RecoveryRecord) {
	for i, action := range in.Status.Actions {
		ofMember := func(other common.RecoveryRecord) bool { return other.Member == action.Member }
		if action.RequestedAt == nil && !in.hasBegun(action) {
			planned = &action
			continue
		}
		if action.RequestedAt == nil { // the operator stopped between the request and its record
			action.RequestedAt = stamp(in.Now)
		}

		member := in.member(action.Member)
		hasLeft := member.Name == "" // it was scaled away
		isLatest := !slices.ContainsFunc(in.Status.Actions[i+1:], ofMember)
		isPending := slices.Contains(in.Busy, action.Member) || slices.ContainsFunc(needs, ofMember)
		if action.FinishedAt == nil && isLatest && !isPending && (member.isUp() || hasLeft) {
			hasReturned := action.Action == common.RecoveryReplace && action.Target == token(member.Storage)
			if hasReturned { // on its old volume, so nothing was replaced
				continue
			}
			action.FinishedAt = stamp(in.Now)
		}
		requested = append(requested, action)
	}
	return requested, planned
}

// stamp returns the time with the precision that the API server stores.
func stamp(t time.Time) *metav1.Time { return &metav1.Time{Time: t.Truncate(time.Second)} }
