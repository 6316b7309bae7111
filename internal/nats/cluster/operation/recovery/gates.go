package recovery

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// gateNoLoss waits for the user, because data exists only on a server, or a downgrade may have hidden
	// some. Automatic recovery discards only what discardUnreplicated allows, and only if it can name that.
	gateNoLoss = wait.Gate{Name: "NothingOnlyThere"}
	// gateMajority waits for the user, because a stream or consumer has no majority of intact replicas without a server.
	gateMajority = wait.Gate{Name: "IntactMajority"}
	// gateCurrent waits for the other replicas of a server's streams to be current and to agree, before automatic
	// recovery relies on them.
	gateCurrent = wait.Gate{Name: "SurvivorsCurrent", Patience: wait.Startup}
	// gateNoChoice waits for the user to remove the accept-kept-replica annotation. Automatic recovery chooses no
	// replica.
	gateNoChoice = wait.Gate{Name: "NoReplicaChosen"}
	// gateNoOperation waits for the user, because a server was lost during the evacuation or repair of another, which
	// cannot end without it.
	gateNoOperation = wait.Gate{Name: "NoOperationInterrupted"}
	// gateReconciled waits for the end of a problem that stops the reconcile, before automatic recovery acts.
	gateReconciled = wait.Gate{Name: "ReconcileContinues", Patience: wait.Startup}
)

// checkReplacement returns the reasons against replacing a lost server without the user.
func (in Input) checkReplacement(server observe.Server, now metav1.Time) []wait.Wait {
	// While the list is incomplete, only its entries need the user. The meta leader may be about to complete it.
	lost := removal.Unreplicated(in.Cluster, server.Name, string(server.PVC.UID))
	unlisted := removal.CheckInventory(in.Input, server.Name)
	if unlisted.Blocks() {
		lost = removal.Listed(in.Cluster, server.Name)
	}

	return wait.Closed(
		checkNoLoss("replacing "+server.Name, removal.BeyondPolicy(in.Cluster, server.Name, lost)),
		in.checkMajority(server.Name),
		in.checkNoOperation(server.Name),
		step.First(
			in.checkReconciled(), removal.CheckLost(in.Input, server.Name, now), in.checkCurrent(server.Name), unlisted,
		),
	)
}

// checkNoOperation blocks if the evacuation or repair of another server waits for the lost one.
func (in Input) checkNoOperation(lost string) wait.Wait {
	const cause = "%s is not replaced automatically, because it was lost during the %s of %s"
	if repair := in.Cluster.Status.Repair; observe.RepairBegun(in.Cluster) && repair.Server != lost {
		return gateNoOperation.Closedf(cause, lost, "repair", repair.Server).With(
			wait.Do("Cancel that repair first", append(in.pluginCommand("repair", repair.Server), "--cancel")...))
	}

	active := observe.ActiveRemoval(in.Cluster.Status.Removals)
	if active == nil || active.Name == lost {
		return wait.Wait{}
	}

	isStillMember := active.Phase == v1beta1.RemovalRemoved && in.Placement.Meta.Includes(active.Name)
	if active.Phase != v1beta1.RemovalEvacuating && !isStillMember {
		return wait.Wait{}
	}
	return gateNoOperation.Closedf(cause, lost, "evacuation", active.Name).With(
		wait.Do(`If the evacuation does not end after the command below, follow "Replace a volume by hand" in the guide`))
}

// checkRepair returns the reasons against repairing a server without the user.
func (in Input) checkRepair(server observe.Server) []wait.Wait {
	var paused wait.Wait
	if ptr.Deref(in.Cluster.Spec.Rollout.Paused, false) {
		paused = step.Paused(in.Cluster)
	}

	lost := append(disruption.PodLoss(in.Cluster, server, in.Settled, disruption.Gated),
		disruption.StartLoss(server, in.Settled)...)
	return wait.Closed(
		paused,
		repair.CheckSupported(server),
		checkNoLoss("restarting "+server.Name, lost),
		in.checkNoChoice(),
		in.checkMajority(server.Name),
		step.First(in.checkReconciled(), in.checkCurrent(server.Name)),
	)
}

func checkNoLoss(action string, lost loss.Loss) wait.Wait {
	return gateNoLoss.If(len(lost) > 0, action+" is not automatic, because it can discard "+lost.Objects())
}

func (in Input) checkReconciled() wait.Wait {
	return gateReconciled.If(in.Stopped, "automatic recovery waits until the spec can be applied")
}

// checkNoChoice keeps the user's choice of a replica from becoming part of an automatic request.
func (in Input) checkNoChoice() wait.Wait {
	const key = v1beta1.AnnotationAcceptKeptReplica
	return gateNoChoice.If(in.Cluster.Annotations[key] != "", "repairs are not automatic while "+key+" is set").With(
		wait.Do("Remove the annotation", wait.Kubectl("annotate", in.Cluster, key+"-")...))
}

// groupsOf returns the streams and consumers that have a replica on the server and on another.
func (in Input) groupsOf(server string) []settled.PlacedGroup {
	return lists.Filter(in.Placement.Groups, func(g settled.PlacedGroup) bool {
		return g.Includes(server) && len(g.Servers) > 1
	})
}

// checkMajority blocks unless each of the server's groups has a majority of other replicas, none with known damage.
func (in Input) checkMajority(server string) wait.Wait {
	var names []string
	for _, g := range in.groupsOf(server) {
		others := len(g.Servers) - 1
		if !g.Moving && 2*others <= g.Replicas {
			names = append(names, g.Name)
		}
	}

	for _, d := range in.Cluster.Status.DamagedStreams {
		hasReplica := slices.Contains(d.Damaged, server) || slices.Contains(d.Intact, server)
		if hasReplica && !isOnlyOn(d, server) {
			names = append(names, d.Account+"/"+d.Stream)
		}
	}
	return gateMajority.If(len(names) > 0,
		"without "+server+", too few intact replicas are left of "+msgfmt.Names(lists.Unique(names)))
}

// checkCurrent blocks until the other servers are healthy, and their replicas of the server's groups agree.
func (in Input) checkCurrent(server string) wait.Wait {
	verdict := in.Settled.Excusing(in.Cluster.Status.DamagedStreams)
	isSelf := func(name string) bool { return name == server }
	if !verdict.SettledExcept(isSelf) {
		return gateCurrent.Closed("the other servers are not all current: " + verdict.DescribeExcept(isSelf))
	}
	if in.Lagging != "" {
		return gateCurrent.Closed(in.Lagging)
	}
	if in.Placement.MetaLeader == "" {
		return gateCurrent.Closed("no meta leader reports where the streams are")
	}

	// The status has room for only some of the damage, and lists it only after a delay.
	doubted := map[string]bool{}
	for _, g := range in.Settled.Replicas {
		doubted[g.Title] = g.IsProven() && !slices.Equal(g.Damaged, []string{server})
	}

	var names []string
	for _, g := range in.groupsOf(server) {
		if g.Moving || doubted[g.Name] {
			names = append(names, g.Name)
		}
	}
	return gateCurrent.If(len(names) > 0, "the replicas of "+msgfmt.Names(names)+" are moving or differ")
}

// repairableDamage returns the ID of the first damage that only the server has and that needs no choice, or "".
func (in Input) repairableDamage(server string) string {
	return lists.FirstOrZero(in.Cluster.Status.DamagedStreams, func(d v1beta1.DamagedStream) bool {
		return isOnlyOn(d, server)
	}).ID
}

// isOnlyOn reports whether the server has the only damaged replica, and copying any other one loses nothing.
func isOnlyOn(d v1beta1.DamagedStream, server string) bool {
	needsUser := replicas.NeedsChoice(d.Reason) || d.Reason == v1beta1.ReasonConsumerAhead
	hasSource := len(d.Intact) > 0 || observe.IsMetaGroup(d.GroupReference)
	othersFaultless := len(replicas.Faultless(d)) == len(d.Intact)
	return slices.Equal(d.Damaged, []string{server}) && !needsUser && hasSource && othersFaultless
}
