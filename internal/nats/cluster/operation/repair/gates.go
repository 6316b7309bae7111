package repair

import (
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// gateSupported waits for a server to have a PVC and the init container that repairs it.
	gateSupported = wait.Gate{Name: "RepairSupported"}
	// gateIdle waits for the user to stop the clients of a stream, before its kept replica restarts to be trimmed.
	gateIdle = wait.Gate{Name: "ClientsStopped"}
	// gateCompacted waits for a new snapshot of the meta group, which the servers take every minute.
	gateCompacted = wait.Gate{Name: "MetaSnapshotTaken", Patience: wait.Brief}
)

// reserveDivisor leaves a tenth of a volume for the file system and the Raft logs.
const reserveDivisor = 10

// view is a snapshot together with the repair and its present step.
type view struct {
	observe.Snapshot
	journal *v1beta1.RepairStatus
	step    repairplan.Step
	// unschedulable blocks if the step's server could not return from its restart.
	unschedulable wait.Wait
}

func (v view) server() observe.Server { return v.Known().Get(v.step.Server) }

// repairsMetaGroup reports whether the repair includes the meta group, which has no stream name and sorts first.
func (v view) repairsMetaGroup() bool { return v.journal.Groups[0].Stream == "" }

// consentTo returns the consent that lets this step go on in one way.
func (v view) consentTo(way string, lost ...loss.Item) consent.Consent {
	return consent.Consent{
		On: v.Cluster, Key: v1beta1.AnnotationAcceptRepairStep, Token: v.step.ID + ":" + way, List: true, Loss: lost,
	}
}

// acceptance returns the consent to accept the rebuilt replica and delete the old files.
func (v view) acceptance() consent.Consent {
	return v.consentTo("rebuilt", loss.Whole("the old files of repair", v.step.ID))
}

// skipping returns the consent to keep the consumers' positions, although they may skip messages.
func (v view) skipping() consent.Consent {
	return v.consentTo("positions", loss.Whole("the deliveries that consumers skip after repair", v.step.ID))
}

// next returns the plan for the present step.
func (v view) next() repairplan.Plan {
	server := v.server()
	report := server.StoreReport()
	in := repairplan.Input{
		Journal:   *v.journal,
		Step:      v.step,
		Groups:    v.Settled.Replicas,
		Receipt:   report.Receipt,
		Accepted:  v.acceptance().Given(),
		Up:        v.Reports(server.Name),
		Damage:    replicas.Entries(v.Cluster.Status),
		MaySkip:   v.skipping().Given(),
		Evidence:  damage.CheckEvidence(v.Snapshot, v.journal),
		Rescanned: !damage.SkipScans(v.Cluster, v.journal).Given() && v.journal.ReusesScans == nil,
		Forced:    rollout.Force(v.Snapshot, v.step.Server).Given(),
		Unsafe: step.First(v.checkSupported(), v.checkServers(), v.checkGroups(), v.checkMetaLog(), v.checkTrim(),
			v.checkOtherDamage(), v.unschedulable),
	}

	if server.Pod != nil && server.Pod.DeletionTimestamp == nil {
		in.PodUID = string(server.Pod.UID)
	}
	if server.PVC != nil {
		size := server.PVC.Status.Capacity.Storage().Value()
		usable := size - size/reserveDivisor
		used := report.AsideBytes + v.Settled.Servers[server.Name].File.Used
		in.Free = uint64(max(0, usable-used))
	}
	return repairplan.Next(in)
}

// CheckSupported blocks if the server cannot set its damaged files aside.
func CheckSupported(server observe.Server) wait.Wait {
	switch {
	case server.StatefulSet == nil || server.ConfigMap == nil:
		return observe.GateReady.Closed(server.Name + " lacks its StatefulSet or ConfigMap")
	case server.Ephemeral() || render.StoreCheckImage(server.StatefulSet.Spec.Template.Spec) == "":
		return gateSupported.Closedf("%s has no lasting PVC, or no %s init container", server.Name, storecheck.Command).
			With(wait.Do(`Follow "Repair a server without the init container" in the guide to damaged NATS replicas`))
	case server.PVC != nil && server.PVC.Annotations[v1beta1.AnnotationStandalone] != "":
		return gateSupported.Closed(server.Name + " is a standalone server, which has no other replica to copy").
			With(wait.Do("Restore the stream from a backup"))
	}
	return wait.Wait{}
}

func (v view) checkSupported() wait.Wait {
	server := v.server()
	if w := CheckSupported(server); w.Blocks() {
		return w
	}
	if version := v.UntestedFormat(server.Name); v.step.Action == storecheck.Trim && version != "" {
		return gateSupported.Closedf("the files of nats-server %s are untested, so %s cannot be trimmed", version,
			server.Name).With(v.RevertVersion(server.Name)...).With(wait.Do("Choose another replica or restore the stream"))
	}
	return wait.Wait{}
}

// knownDamage returns the entries of the status, and those of the repaired server for which that has had no room.
func (v view) knownDamage() []v1beta1.DamagedStream {
	if v.journal.ContinueAfter == nil {
		return v.Cluster.Status.DamagedStreams
	}
	return slices.Concat(v.Cluster.Status.DamagedStreams, damage.UnlistedOn(v.Snapshot, v.journal.Server))
}

// checkServers requires the other servers to run. One with a damaged replica can fail its startup probe, and still
// counts for all other groups.
func (v view) checkServers() wait.Wait {
	excused := repairplan.Damaged(v.journal, v.knownDamage())
	for _, server := range v.Known().Running() {
		why := server.WithoutSidecars().WhyUnavailable()
		runs := !server.Stopped() && server.Pod.DeletionTimestamp == nil && !server.MarkedForRestart()
		process, answers := v.Settled.Servers[server.Name]
		isAboutToBeReady := answers && !process.Health.Unknown && process.Health.Problem == ""
		isExcused := runs && !isAboutToBeReady && slices.Contains(excused, server.Name)
		if why != "" && !v.isExempt(server.Name) && !isExcused {
			return observe.GateReady.Closed(why).With(wait.InspectPod(v.Cluster.Namespace, render.PodName(server.Name)))
		}
	}
	return wait.Wait{}
}

// isExempt reports whether the server's health is ignored. Before its old files are deleted, it must have recovered.
func (v view) isExempt(server string) bool {
	return server == v.step.Server && v.step.Action != storecheck.Clean
}

// checkGroups requires every group to be settled, unless only a repair can settle it. A stalled catch-up is ignored,
// because its replica still counts for the quorum, and the replacement that ends it must wait for the repair.
func (v view) checkGroups() wait.Wait {
	verdict := v.Settled.Excusing(v.knownDamage()).IgnoringDisputes().IgnoringUnchecked()
	var stopped []string
	for _, d := range v.Cluster.Status.DamagedStreams {
		group := verdict.Replicas[d.GroupReference]
		isOffline := group.Leader == "" || ptr.Deref(v.journal.Offline, false)
		if d.Reason == v1beta1.ReasonReplicasDiverged && isOffline {
			stopped = append(stopped, group.Title)
		}
	}

	// A stream can need a server that is down for its quorum. The meta group must not, since its leader is copied.
	down := v.isExempt(v.step.Server) && !v.Reports(v.step.Server) && verdict.MetaLeader != ""
	verdict.Groups = slices.DeleteFunc(verdict.Groups, func(g settled.Unsettled) bool {
		return slices.ContainsFunc(stopped, g.IsPartOf) || (down && g.Reason == v1beta1.ReasonGroupsLeaderless)
	})
	if !verdict.SettledExcept(v.isExempt) {
		return observe.GateSettled.Closed(verdict.DescribeExcept(v.isExempt)).With(v.unsettledRemedy())
	}
	if outside := slices.DeleteFunc(slices.Clone(verdict.OutsideMeta), v.isExempt); len(outside) > 0 {
		return observe.GateSettled.
			Closedf("waiting for %s to join the meta group, which takes five minutes after a replacement",
				msgfmt.Names(outside)).
			With(wait.InspectPod(v.Cluster.Namespace, render.PodName(outside[0])))
	}
	return wait.Wait{}
}

func (v view) unsettledRemedy() wait.Remedy {
	damaged := v.Cluster.Status.DamagedStreams
	metaGroupDamaged := len(damaged) > 0 && observe.IsMetaGroup(damaged[0].GroupReference)
	if metaGroupDamaged && !v.repairsMetaGroup() {
		return wait.Do("Cancel this repair, and first repair the meta group on " + damaged[0].Damaged[0])
	}
	return wait.Do("Bring the other servers back. If most of them cannot start, restore the streams from a backup")
}

// checkMetaLog blocks the rebuild of the meta group's state while its log has entries from before the request. The
// server would apply old stream limits again, and so delete messages.
func (v view) checkMetaLog() wait.Wait {
	if v.step.Action != storecheck.Rebuild || !v.repairsMetaGroup() {
		return wait.Wait{}
	}

	for name, server := range v.Settled.Servers {
		hasOldEntries := server.MetaLog.Entries > 0 && !server.MetaLog.Compacted.After(v.journal.Since.Time)
		if name != v.step.Server && hasOldEntries {
			return gateCompacted.Closed("waiting for the other servers to take a snapshot of the meta group").
				With(wait.EditSpec("Remove meta_compact and meta_compact_size from spec.extraConfig"))
		}
	}
	return wait.Wait{}
}

// checkOtherDamage protects the last ready server, the meta group's quorum, the streams for which the server's
// replica is not rebuilt, and those that its next start would harm.
func (v view) checkOtherDamage() wait.Wait {
	force := rollout.Force(v.Snapshot, v.step.Server)
	wasForced := v.journal.Forced != nil // the annotation is removed before the restart
	if force.Given() || wasForced || v.server().Stopped() {
		return wait.Wait{}
	}
	if w := damage.CheckServing(v.Snapshot, v.step.Server); w.Blocks() {
		return w.With(force.Remedy("Restart it anyway, which disconnects all clients until a server is ready"))
	}
	if w := v.Quorum().Check(v.step.Server); w.Blocks() {
		return w.With(force.Remedy("Or restart it anyway"))
	}

	all := slices.Clone(v.Cluster.Status.DamagedStreams)
	if len(all) == v1beta1.MaxDamagedStreams || v.journal.ContinueAfter != nil {
		all = append(all, damage.Unlisted(v.Snapshot)...)
	}
	others := slices.DeleteFunc(all, func(d v1beta1.DamagedStream) bool {
		return slices.ContainsFunc(v.journal.Groups, func(g v1beta1.RepairedGroup) bool {
			isChanged := v.journal.Trim != nil || slices.Contains(g.Rebuild, v.step.Server)
			return g.GroupReference == d.GroupReference && isChanged
		})
	})
	w := step.First(damage.CheckRestart(v.Cluster, others, v.step.Server),
		damage.CheckLeader(v.Snapshot, others, v.step.Server))
	w.Remedies = []wait.Remedy{
		wait.Do("Unless this repairs the meta group, cancel it and repair that stream first"),
		force.Remedy("Otherwise restart the server anyway"),
	}
	return step.First(w, damage.CheckMemory(v.Snapshot, v.step.Server), disruption.CheckStart(v.Snapshot, v.step.Server))
}

// checkTrim blocks the restart of a kept replica that another replica will lead meanwhile.
func (v view) checkTrim() wait.Wait {
	idle := v.consentTo("idle")
	isReplicated := slices.ContainsFunc(v.journal.Groups, func(g v1beta1.RepairedGroup) bool { return len(g.Rebuild) > 0 })
	return gateIdle.If(v.step.Action == storecheck.Trim && isReplicated && !idle.Given(),
		v.step.Server+" can copy the holes of another replica if it falls behind during its restart").
		With(idle.Remedy("Stop the clients of the repaired streams until the server is back, and let it restart"))
}
