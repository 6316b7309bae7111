package removal

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/interest"
)

var (
	// gateSupported waits for a spec with which streams can be moved off a server.
	gateSupported = wait.Gate{Name: "RemovalSupported"}
	// gateEnough waits for every stream to have no more replicas than spec.replicas.
	gateEnough = wait.Gate{Name: "EnoughServers"}
	// GateConnected waits for the controller to connect as the system user.
	GateConnected = wait.Gate{Name: "SystemUserConnected", Patience: wait.Startup}
	// gateAccounts waits for the missing accounts of a server that leaves, without which its streams cannot move.
	gateAccounts = wait.Gate{Name: "AccountsRestored"}
	// gateRecovered waits for a server that leaves, but cannot start, to be repaired or given up.
	gateRecovered = wait.Gate{Name: "ServerRecovered"}
	// GatePlaced waits for NATS to find servers for all replicas. Copying them is a separate wait.
	GatePlaced = wait.Gate{Name: "ReplicasPlaced", Patience: 30 * time.Minute}
	// gateInventory waits for the meta leader to list what exists only on a server that is down. Until then, only a
	// consent for the whole volume permits its removal.
	gateInventory = wait.Gate{Name: "LostStreamsListed", Patience: wait.Startup}
	// gateCordoned waits for a server that leaves to be excluded from stream placement.
	gateCordoned = wait.Gate{Name: "ServerCordoned", Patience: wait.Brief}
	// gateDeleted waits for a removed server to leave its Raft groups, and for its PVC to be deleted.
	gateDeleted = wait.Gate{Name: "ServerDeleted", Patience: wait.Startup}
	// GateLeftover waits for the user to delete the PVC of a removed server, because it lacks the labels.
	GateLeftover = wait.Gate{Name: "LeftoverPVCDeleted", Reason: v1beta1.ReasonReconcileFailed}
	// GateReadmitted waits for NATS to readmit a replaced server, which takes five minutes.
	GateReadmitted = wait.Gate{Name: "ServerReadmitted", Patience: wait.Startup}
)

// planned reports whether the cluster still needs the server, which makes its removal a replacement.
func (v *view) planned() bool { return slices.Contains(render.ServerNames(v.Cluster), v.server.Name) }

// isLost reports whether the user has given up the server's data, and Kubernetes confirms that it cannot start.
func (v *view) isLost(name string) bool {
	entry := observe.FindRemoval(v.journal, name)
	return entry != nil && ptr.Deref(entry.AcceptServerLoss, false) && v.cannotRun(name)
}

// cannotRun reports whether the server is silent and will not start without a change. Its volume may well be intact.
func (v *view) cannotRun(name string) bool {
	server := v.Servers.Get(name)
	_, answers := v.Settled.Servers[name]
	isGone := server.StatefulSet == nil && server.Pod == nil
	return !answers && (server.Stuck() || server.Cause != "" || isGone)
}

// exempt reports whether the gates ignore the health of a group member: the server being removed, or a lost one.
func (v *view) exempt(member string) bool {
	return monitorapi.IsPeer(member, v.server.Name) || slices.ContainsFunc(v.journal, func(e v1beta1.RemovalStatus) bool {
		return monitorapi.IsPeer(member, e.Name) && v.isLost(e.Name)
	})
}

// groups returns the names of the matching streams and consumers.
func (v *view) groups(matches func(settled.PlacedGroup) bool) []string {
	var names []string
	for _, group := range v.Placement.Groups {
		if matches(group) {
			names = append(names, group.Name)
		}
	}
	return names
}

func (v *view) groupsOnServer() []string {
	return v.groups(func(g settled.PlacedGroup) bool { return g.Includes(v.server.Name) })
}

// leaderless returns Plan.Leaderless.
func (v *view) leaderless() (names []string) {
	if !v.isLost(v.server.Name) {
		return nil
	}

	affected := v.groupsOnServer()
	for _, g := range v.Settled.Groups {
		if g.Reason == v1beta1.ReasonGroupsLeaderless && slices.Contains(affected, g.Group) {
			names = append(names, g.Group)
		}
	}
	return names
}

// neededForQuorum returns Plan.NeededForQuorum. An evacuation with no destination drops the leaving server's replica.
func (v *view) neededForQuorum() []string {
	var names []string
	for _, group := range v.Placement.Groups {
		staying := len(group.Servers)
		if group.Includes(v.server.Name) {
			staying--
		}
		if staying >= group.Replicas {
			continue
		}

		for _, server := range v.Servers {
			if server.Name != v.server.Name && !slices.Contains(names, server.Name) && group.Includes(server.Name) {
				names = append(names, server.Name)
			}
		}
	}
	return names
}

// needsSpare reports whether a replacement must first add a server, because a group has a replica on every server or
// has already lost one for lack of a destination.
func (v *view) needsSpare() bool {
	if !v.planned() || v.isLost(v.server.Name) || v.spare == render.SpareName(v.Cluster) {
		return false
	}
	return slices.ContainsFunc(v.Placement.Groups, func(g settled.PlacedGroup) bool {
		onEveryServer := g.Replicas >= int(v.Cluster.Spec.Replicas)
		lacksReplica := !g.Moving && g.LacksReplica()
		return onEveryServer || lacksReplica
	})
}

// needsCordon reports whether NATS can still place streams on the server. Without a ConfigMap, it cannot be cordoned.
func (v *view) needsCordon() bool {
	process, answers := v.Settled.Servers[v.server.Name]
	return answers && !process.Cordoned && v.server.ConfigMap != nil
}

func unsupportedWait(why string) wait.Wait {
	return gateSupported.Closed(why).With(wait.EditSpec("Correct or revert the spec"))
}

// checkEnoughServers blocks a scale-down while a group has more replicas than spec.replicas.
func (v *view) checkEnoughServers() wait.Wait {
	size := int(v.Cluster.Spec.Replicas)
	groups := v.groups(func(g settled.PlacedGroup) bool { return g.Replicas > size })
	if len(groups) == 0 || v.planned() {
		return wait.Wait{}
	}
	return gateEnough.Closedf("%d servers are too few for %s", size, msgfmt.Names(groups)).With(
		wait.Do(fmt.Sprintf("Set spec.replicas to %d or less in the resource of each, also where it is omitted, because a "+
			"default is never lowered. Edit the others on the server", size)),
		wait.EditSpec("Or restore spec.replicas of the NatsCluster"))
}

// checkStart returns what keeps the server's removal from beginning.
func (v *view) checkStart() wait.Wait {
	switch {
	case ptr.Deref(v.Cluster.Spec.Rollout.Paused, false):
		return step.Paused(v.Cluster)
	case v.isLost(v.server.Name):
		return v.checkSafe()
	case v.RestartDue && v.planned():
		return step.GateTurn.Closed("waiting for the rolling restart")
	case observe.FindRemoval(v.journal, v.server.Name) == nil: // only the user can choose a server that is not ready
		return step.First(v.checkSafe(), v.checkAvailable(v.server.Name), v.checkReplicaCounts())
	}
	return step.First(v.checkSafe(), v.checkStillServing(), v.checkReplicaCounts())
}

// checkStillServing blocks while a server that was ready when the user chose it is not. Only a ready server is scanned,
// so a restart would otherwise end the wait for its scan.
func (v *view) checkStillServing() wait.Wait {
	why := v.server.WithoutSidecars().WhyNotServing()
	pod := v.server.Pod
	if why == "" || pod == nil {
		return wait.Wait{}
	}

	requestedAt := observe.FindRemoval(v.journal, v.server.Name).Since
	hasChanged := pod.DeletionTimestamp != nil || slices.ContainsFunc(pod.Status.Conditions,
		func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && requestedAt.Before(&c.LastTransitionTime)
		})
	return observe.GateReady.If(hasChanged, why).With(
		wait.Do("To replace it without a scan of its files, cancel the replacement and request it again",
			"kubectl", "holdfast", "replace", v.Cluster.Name+"/"+v.server.Name, "-n", v.Cluster.Namespace, "--cancel"))
}

// checkAvailable blocks while the named server is not available. It ignores the restart mark of a surplus server,
// because the rollout never finishes that restart. A late deletion of its Pod is tolerable: a removal stops no server
// that is still a member of a group.
func (v *view) checkAvailable(name string) wait.Wait {
	server := v.Servers.Get(name)
	remedies := v.postponeRemedies(server)
	if v.isLost(v.server.Name) && v.Settled.LacksOnlyLeaders(name) {
		// The removal lets a minority of the replicas elect a leader, which automatic recovery must not decide.
		if observe.FindRemoval(v.journal, v.server.Name).Scope == ScopeAutomatic {
			remedies = append(remedies, LostRemedy(v.Cluster, v.server, "To let the remaining replicas elect a leader"))
		} else {
			server = server.Excused()
		}
	}

	why := server.WhyUnavailable()
	if server.MarkedForRestart() && slices.Contains(v.Surplus, name) {
		why = server.WhyNotServing()
	}
	return observe.GateReady.If(why != "", why).With(remedies...)
}

// checkSafe blocks while damaged replicas or unhealthy servers make it unsafe to take the server out.
func (v *view) checkSafe() wait.Wait {
	damaged := v.checkDamage()
	if damaged.Gate == damage.GateCompared && len(v.Settled.Silent) > 0 {
		return step.First(v.checkHealth(), damaged) // a brief difference must not hide the server that is down
	}
	return step.First(damaged, v.checkHealth())
}

// verdictForGates returns the verdict for the gates. A stalled catch-up may need a replacement, which would wait for
// this removal, so it counts only if the removal takes a working replica from its group.
func (v *view) verdictForGates() settled.Verdict {
	inDisputedGroup := slices.ContainsFunc(v.Settled.Groups, func(g settled.Unsettled) bool {
		return len(g.Disputed) > 0 && slices.Contains(v.groupsOnServer(), g.Group)
	})
	if inDisputedGroup && !v.isLost(v.server.Name) {
		return v.Settled
	}
	return *v.Settled.IgnoringDisputes()
}

// checkHealth blocks unless the server's groups are known and all other servers are healthy.
func (v *view) checkHealth() wait.Wait {
	verdict := v.verdictForGates()
	unchecked := observe.CheckHealthKnown(verdict, v.exempt)
	verdict = *verdict.IgnoringUnchecked()
	switch {
	case v.isLost(v.server.Name):
		verdict = *verdict.IgnoringGroups(v.leaderless())
	case unchecked.Blocks() && verdict.SettledExcept(v.exempt):
		return unchecked
	case v.checkStreamsListed().Blocks():
		return v.checkStreamsListed()
	case !slices.Contains(v.Placement.Complete, v.server.Name):
		return v.unreachableWait()
	case !v.responds(v.server.Name) || slices.Contains(v.Settled.Down, v.server.Name): // its streams need scans
		return v.unreachableWait()
	}

	if !verdict.SettledExcept(v.exempt) {
		return observe.GateSettled.Closed(verdict.DescribeExcept(v.exempt))
	}
	return step.First(v.checkOtherServers(), v.checkQuorum())
}

// checkOtherServers blocks until every server that is not exempt is available and in the meta group.
func (v *view) checkOtherServers() wait.Wait {
	for _, name := range slices.Concat(render.ServerNames(v.Cluster), v.Surplus) {
		if v.exempt(name) {
			continue
		}
		if w := v.checkAvailable(name); w.Blocks() {
			return w
		}
		if !slices.Contains(v.Placement.Complete, name) || !v.Placement.Meta.Includes(name) {
			return observe.GateSettled.Closedf("waiting for %s to join the meta group", name)
		}
	}
	return wait.Wait{}
}

// checkDamage blocks during a repair, and while the server may have messages that the other replicas lack.
func (v *view) checkDamage() wait.Wait {
	switch {
	case observe.RepairBegun(v.Cluster):
		return step.GateTurn.Closed("waiting for the repair")
	case v.isLost(v.server.Name):
		return wait.Wait{}
	}
	return damage.CheckRemoval(v.Cluster, v.Settled, v.server.Name)
}

// postponeRemedies names the way out if the server's interrupted restart and the removal of a lost server wait for
// each other. Finishing the restart instead would take a second server down.
func (v *view) postponeRemedies(server observe.Server) []wait.Remedy {
	if !v.isLost(v.server.Name) || !server.MarkedForRestart() || slices.Contains(v.Surplus, server.Name) {
		return nil
	}
	mark := consent.Consent{On: server.StatefulSet, Key: v1beta1.AnnotationRestartPod}
	advice := server.Name + " cannot restart while " + v.server.Name + " is down, so postpone that until after the removal"
	return []wait.Remedy{mark.Withdraw(advice)}
}

// checkQuorum blocks if offline servers outside this cluster would leave the meta group no majority after the removal.
func (v *view) checkQuorum() wait.Wait {
	others, online := v.Settled.MetaPeersExcept(v.server.Name)
	keepsMajority := 2*online > others
	if others == 0 || keepsMajority {
		return wait.Wait{}
	}

	quorum := observe.Quorum{Cluster: v.Cluster.Name, Namespace: v.Cluster.Namespace, Verdict: v.Settled}
	return observe.GateQuorum.Closedf("only %d of %d meta group servers would be online, which stops the JetStream API",
		online, others).With(quorum.Remedies()...)
}

// checkStreamsListed blocks while a responding server may store streams that it does not report.
func (v *view) checkStreamsListed() wait.Wait {
	why := v.Placement.Unlisted[v.server.Name]
	if why == "" {
		return v.server.CheckDowngrade()
	}

	gate := observe.GateListed
	if v.Settled.Servers[v.server.Name].Health.AccountMissing {
		gate = gateAccounts
	}

	return gate.Closed(why).On(v.server.Name).With(
		wait.Do(`Follow "Replace a server that has not loaded its streams" in the troubleshooting guide`))
}

// unreachableWait explains how to proceed with a server that cannot be evacuated.
func (v *view) unreachableWait() wait.Wait {
	name := v.server.Name
	gate := observe.GateListed
	if v.cannotRun(name) {
		gate = gateRecovered
	}

	cause := msgfmt.Because("waiting for "+name+" to respond with JetStream up, so that its streams can move",
		v.server.WhyNotServing())
	w := gate.Closed(cause).On(name).With(wait.Do("Let its Pod start, for example by uncordoning its Node"))

	if entry := observe.FindRemoval(v.journal, name); entry != nil && ptr.Deref(entry.AcceptServerLoss, false) {
		return w.With(wait.Do("If its Kubernetes node is lost for good, delete the Node, so that Kubernetes reports that " +
			"it cannot start").Discarding(Loss(v.Cluster, name, entry.VolumeUID)...))
	}
	if !v.planned() { // a surplus server keeps its template
		w = w.With(wait.Do(fmt.Sprintf("A spec change reaches it only with spec.replicas %d", v.server.Ordinal+1)))
	}

	giveUp := Acknowledgement(v.Cluster, v.server).Remedy(
		"If its volume is lost for good, give up every stream that has its only replica there")
	return w.With(giveUp.ByPlugin("replace", v.Cluster.Name+"/"+name, "-n", v.Cluster.Namespace, "--lost"))
}

var checkPlacement = wait.Do("Check placement tags and free storage on the other servers")

// checkEvacuated blocks while the server has a group or may be the destination of one, or a group lacks a replica.
func (v *view) checkEvacuated() wait.Wait {
	if v.isLost(v.server.Name) {
		return wait.Wait{}
	}
	moving := v.groups(func(g settled.PlacedGroup) bool { return g.Moving || g.Includes(v.server.Name) })
	if len(moving) > 0 {
		return GatePlaced.Closed("moving " + msgfmt.Names(moving)).With(checkPlacement)
	}
	return v.checkReplicaCounts()
}

// checkReplicaCounts blocks while any group is moving or lacks a replica.
func (v *view) checkReplicaCounts() wait.Wait {
	groups := v.groups(func(g settled.PlacedGroup) bool { return g.Moving || g.LacksReplica() })
	w := GatePlaced.If(len(groups) > 0, "waiting for all replicas of "+msgfmt.Names(groups)).With(checkPlacement)
	if zones.Enforced(v.Settled) { // NATS tries a server when it joins, which can be before it has its zone
		return w.With(wait.Do(`If a zone was added, run "nats server cluster step-down" as a system user`))
	}
	return w
}

// checkInterestStreams blocks the evacuation of a busy Interest stream.
func (v *view) checkInterestStreams() wait.Wait {
	var busy []string
	var commands []wait.Remedy
	for _, stored := range v.Settled.Servers[v.server.Name].Streams {
		g := v.Settled.Replicas[settled.Group{Account: stored.Account, Stream: stored.Name}]
		silence := v.now.Sub(g.On(v.server.Name).LastTime)
		if !g.Moving && interest.IsBusy(stored.Retention, stored.Consumers, silence) {
			busy = append(busy, g.Title)
			commands = append(commands, interest.EditRemedy(stored.Account, stored.Name))
		}
	}
	slices.Sort(busy)
	return interest.CheckIdle(busy, firstCommands(commands)...)
}
