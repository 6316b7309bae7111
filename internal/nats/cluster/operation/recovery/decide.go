package recovery

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Input has a Placement only if automatic recovery is on and a server is lost or damaged.
	removal.Input
	// Volumes locates the volume of each server that is down.
	Volumes map[string]fact.Fact[localvolume.Location]
	// Unplaceable names the lost servers for whose successor no Node was found.
	Unplaceable []string
	// WithoutSpareVolume names the servers whose successor would get no volume.
	WithoutSpareVolume []string
	// Lagging, if set, explains why the survivors of a lost server are not known to have caught up with their leaders.
	Lagging string
	// Permitted is true if the controller was installed with automatic recovery.
	Permitted bool
	// Started is that of autorecovery.Input.
	Started time.Time
	// Stopped is true if the reconcile has stopped before the step that would take up a request.
	Stopped bool
}

// Plan is the result of Decide.
type Plan struct {
	autorecovery.Plan
	// Gone names the servers for which Waits report that their Node is gone.
	Gone []string
	// Withdrawn is that of removal.Input.
	Withdrawn []string
}

// Decide returns the next status.automaticRecovery, its waits, and at most one request.
func Decide(in Input, now metav1.Time) Plan {
	in.Input = in.WithInventories()

	var plan Plan
	policy := autorecovery.Input{
		Spec:      in.Cluster.Spec.AutomaticRecovery.AutomaticRecoverySpec,
		Status:    in.Cluster.Status.AutomaticRecovery,
		Permitted: in.Permitted,
		Suspended: in.Cluster.Spec.Maintenance.IsSuspended(),
		Obstacles: in.findObstacles(),
		Started:   in.Started,
		Now:       now.Time,
	}
	for _, name := range render.ServerNamesWith(in.Cluster, in.Servers.Existing().Names()) {
		policy.Members = append(policy.Members, in.member(name, now))
		if in.isBusy(name) {
			policy.Busy = append(policy.Busy, name)
		} else if in.isGone(name) {
			plan.Gone = append(plan.Gone, name)
		}
		if observe.IsGivenUp(in.Cluster, name) && !in.stillJustifies(name) {
			plan.Withdrawn = append(plan.Withdrawn, name)
		}
	}

	plan.Plan = autorecovery.Decide(policy)
	return plan
}

// stillJustifies reports whether the reasons for an automatic replacement hold. It can be delayed for any time after
// its request.
func (in Input) stillJustifies(server string) bool {
	isOn := in.Cluster.Spec.AutomaticRecovery.Enabled && in.Permitted
	goneNodes := lists.Count(in.Servers.Names(), in.isGone)
	return isOn && in.isGone(server) && goneNodes == 1 && !in.checkMajority(server).Blocks()
}

// member describes a server to the policy.
func (in Input) member(name string, now metav1.Time) autorecovery.Member {
	server := in.Servers.Get(name)
	member := autorecovery.Member{Name: name, Volume: in.Volumes[name], Down: in.isDown(name)}
	if server.PVC != nil {
		member.Storage = string(server.PVC.UID)
	}

	if in.isGone(name) {
		member.NoSpareVolume = slices.Contains(in.WithoutSpareVolume, name)
		member.NoSuccessor = member.NoSpareVolume || slices.Contains(in.Unplaceable, name)
		member.Blockers = in.checkReplacement(server, now)
		member.Remedy = removal.LostRemedy(in.Cluster, server, "If the Node is powered off for good")
	} else if damage := in.repairableDamage(name); damage != "" {
		member.Damaged = damage
		member.Blockers = in.checkRepair(server)
		member.Remedy = wait.Do("Rebuild the damaged data on "+name+" from an intact replica",
			in.pluginCommand("repair", name)...)
	}
	return member
}

func (in Input) pluginCommand(verb, server string) []string {
	return []string{"kubectl", "holdfast", verb, in.Cluster.Name + "/" + server, "-n", in.Cluster.Namespace}
}

// isGone reports whether the server's volume is pinned to a Node that no longer exists.
func (in Input) isGone(server string) bool {
	location, _ := in.Volumes[server].Get()
	return location.NodeGone
}

// isDown reports whether neither the controller nor the meta leader can reach the server.
func (in Input) isDown(server string) fact.Fact[bool] {
	if _, answers := in.Settled.Servers[server]; answers {
		return fact.Known(false)
	}
	if in.Placement.MetaLeader == "" {
		return fact.Unknown[bool]("no meta leader reports its peers")
	}
	return fact.Known(!in.Placement.Meta.Includes(server) || slices.Contains(in.Placement.Meta.Offline, server))
}

// isBusy reports whether a replacement, removal or repair is dealing with the server.
func (in Input) isBusy(server string) bool {
	annotations := in.Cluster.Annotations
	entry := ptr.Deref(observe.FindRemoval(in.Cluster.Status.Removals, server), v1beta1.RemovalStatus{})
	isRequested := annotations[v1beta1.AnnotationReplaceServer] == server && in.isSupported(server)
	if isRequested || observe.IsGivenUp(in.Cluster, server) || entry.Phase == v1beta1.RemovalDeleting {
		return true
	}
	if in.isGone(server) { // no other operation can end without the volume
		return false
	}

	// A removal that has not begun may itself be waiting for a recovery.
	isLeaving := entry.Phase == v1beta1.RemovalEvacuating || entry.Phase == v1beta1.RemovalRemoved
	isRejoining := entry.Phase == v1beta1.RemovalRejoining && !in.awaitsLostPeer(server)
	repair := ptr.Deref(in.Cluster.Status.Repair, v1beta1.RepairStatus{})
	return isLeaving || isRejoining || repair.Server == server || annotations[v1beta1.AnnotationRepairServer] == server
}

func (in Input) isSupported(server string) bool {
	return render.WhyNotRemovable(in.Cluster, server) == "" && in.NoSystemUser == ""
}

// awaitsLostPeer reports whether a new server has joined, but its replacement cannot end because another is lost.
func (in Input) awaitsLostPeer(server string) bool {
	return in.Placement.Meta.Includes(server) && slices.ContainsFunc(in.Servers.Names(), in.isGone)
}
