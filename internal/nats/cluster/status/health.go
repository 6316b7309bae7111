package status

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/catchup"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// gateWritable waits for free space and a restart after a server has failed to write.
	gateWritable = wait.Gate{Name: "StorageWritable", Reason: v1beta1.ReasonWriteFailed}
	// gateShutdown waits for a server to move its clients and stop. It ends with the Pod's grace period at the latest.
	gateShutdown = wait.Gate{Name: "LameDuckEnded", Patience: wait.Measured}
	// gateCopied waits for stream replicas to catch up on servers that are online.
	gateCopied = wait.Gate{Name: "StreamsCopied", Patience: wait.Measured}
)

// isSymptom reports whether the gate is one of those between which an operation alternates while a server is down or in
// a crash loop.
func isSymptom(gate string) bool {
	return slices.Contains([]string{
		observe.GateSettled.Name, observe.GateReady.Name, observe.GateListed.Name, rollout.GateTargetRevision.Name,
		removal.GateReadmitted.Name, observe.GateChecked.Name, damage.GateCompared.Name,
	}, gate)
}

// shareClock renames the gate of each previous symptom to that of the present one, so that the present wait keeps the
// earlier start time.
func shareClock(previous common.Waits, waits []wait.Wait) common.Waits {
	previous = slices.Clone(previous)
	for i, before := range previous {
		for _, w := range waits {
			if w.Operation.Name == before.Operation && isSymptom(before.Gate) && isSymptom(w.Gate.Name) {
				previous[i].Gate = w.Gate.Name
			}
		}
	}
	return previous
}

// coversHealth reports whether the wait of a change accounts for unhealthy servers. A pause or a refusal does not.
func coversHealth(w wait.Wait) bool { return !w.Gate.NeedsUser() || len(w.Members) > 0 }

// checkHealth blocks unless the cluster is Settled and every server is ready.
func checkHealth(r Report, next v1beta1.NatsClusterStatus) wait.Wait {
	none := func(string) bool { return false }
	if len(r.Settled.Unchecked) > 0 && r.Settled.IgnoringDisputes().IgnoringUnchecked().SettledExcept(none) {
		return observe.CheckHealthKnown(r.Settled, none)
	}
	if state := settledCondition(r); state.Status != metav1.ConditionTrue {
		return observe.GateSettled.Closed(state.Message)
	}

	var causes []string
	for _, entry := range next.Servers {
		if entry.Message != "" && wasSeenRunning(entry) {
			causes = append(causes, entry.Message)
		}
	}
	return observe.GateReady.If(len(causes) > 0, joinCauses(causes))
}

// diagnose traces a wait for Settled or Ready to its root cause. It changes only what is reported. The wait does not
// depend on the exempt servers.
func diagnose(r Report, w wait.Wait, now time.Time, exempt ...string) wait.Wait {
	if !slices.Contains([]wait.Gate{observe.GateSettled, observe.GateReady, rollout.GateTargetRevision}, w.Gate) {
		return w
	}

	names, causes := affectedServers(r, exempt)
	all := func(is func(observe.Server) bool) bool {
		return len(names) > 0 && lists.All(names, func(name string) bool { return is(r.snapshot().Known().Get(name)) })
	}
	failed := lists.Filter(r.Settled.WriteFailed, func(name string) bool {
		return !isLameDuck(r.snapshot().Known().Get(name), now) // its restart clears the error
	})
	switch {
	case len(failed) > 0:
		w = gateWritable.Closed(r.Settled.Message).On(failed...)
		for _, peer := range absentPeers(r, failed[0]) {
			w = w.With(restartRemediesUnlessStopping(r, peer)...)
		}
		if misled := damage.UnderDamagedLeaders(r.snapshot(), failed[0]); len(misled) > 0 {
			w = w.With(damage.StepDown(misled[0].GroupReference, failed[0]))
		}
		return w.With(writeErrorRemedies(r, failed[0])...)
	case all(func(s observe.Server) bool { return isLameDuck(s, now) }):
		graceEnd := r.snapshot().Known().Get(names[0]).Pod.DeletionTimestamp.Time
		return gateShutdown.Closed(joinCauses(causes)).On(names...).Until(graceEnd)
	case r.Settled.CopiesStreams() && all(func(s observe.Server) bool { return isCatchingUp(r, s) }):
		w = gateCopied.Closed("stream replicas on " + msgfmt.Names(names) + " are catching up").With(w.Remedies...)
		return withCopies(r, w).On(names...)
	case len(causes) > 0 && (w.Gate == observe.GateSettled || all(r.hasStalled)):
		w.Cause = joinCauses(causes)
	}
	return w.On(names...).With(serverRemedies(r, names)...)
}

// withCopies adds the measure of the copies in progress to a wait, and the ways to restart them.
func withCopies(r Report, w wait.Wait) wait.Wait {
	remedies := catchup.Remedies(r.Cluster, r.Settled)
	if len(r.Settled.Copies) > 0 {
		receiver := r.snapshot().Known().Get(catchup.Named(r.Cluster, r.Settled).Server)
		if receiver.PVC != nil && !receiver.PVCTerminating() {
			remedies = append(remedies, restartReceiver(r, receiver.Name))
		}
	}

	w.Remedies = slices.Concat(remedies, w.Remedies)
	return w.Measuring(r.Settled.Copies.Measure())
}

// restartReceiver returns the restart of a server whose copy stands still. It must wait for the peers that can return.
func restartReceiver(r Report, server string) wait.Remedy {
	check := "Otherwise check the disk and routes of " + server
	if slices.ContainsFunc(absentPeers(r, server).Names(), func(peer string) bool { return isLost(r, peer) }) {
		return deletePod(r, server, check+", and restart it while the other survivors are running and current. "+
			"Streams and the JetStream API can pause until it is back")
	}
	return deletePod(r, server, check+", and restart it while the others are ready")
}

// joinCauses keeps a condition short when each server's cause quotes its log. status.servers has all the causes.
func joinCauses(causes []string) string {
	const maxBytes = 768
	return msgfmt.ReasonsWithin(causes, maxBytes)
}

// affectedServers returns the servers that are not ready and their causes, followed by the others that Settled
// concerns. It leaves out the exempt servers.
func affectedServers(r Report, exempt []string) (names, causes []string) {
	var others []string
	for _, server := range r.snapshot().Known().Running() {
		if slices.Contains(exempt, server.Name) {
			continue
		}
		if !server.IsServing() {
			names = append(names, server.Name)
			causes = append(causes, whyUnready(r, server))
		} else if r.Settled.Concerns(server.Name) || r.hasStalled(server) {
			others = append(others, server.Name)
		}
	}
	return append(names, others...), causes
}

func isLameDuck(server observe.Server, now time.Time) bool {
	return !server.Stopped() && server.Pod.DeletionTimestamp != nil && now.Before(server.Pod.DeletionTimestamp.Time)
}

// maxCountedRestarts limits the uptime that isCatchingUp requires after crashes to twelve hours.
const maxCountedRestarts = 72

// isCatchingUp reports whether the server lags, and shows no sign that copying fails.
func isCatchingUp(r Report, server observe.Server) bool {
	process := r.Settled.Servers[server.Name]
	if server.Stopped() || process.Health.NeedsRestart() || process.Health.AccountMissing {
		return false
	}

	// Unless its progress can be measured, a server that has crashed repeatedly must run for much longer before it counts
	// as copying again.
	restarts := pods.Container(server.Pod, observe.Container).RestartCount
	crashed := process.Uptime < time.Duration(min(restarts, maxCountedRestarts))*wait.Startup
	isMeasured := slices.ContainsFunc(r.Settled.Copies, func(c settled.Copy) bool { return c.Server == server.Name })
	return r.Settled.Concerns(server.Name) && (isMeasured || !crashed)
}

// hasStalled reports whether a server contradicts the leaders long after its start. A catch-up from a leader that has
// lost messages can stay in that state. Because the remedy is a restart, everything else must be healthy, except for
// what a repair or removal is to fix, since those wait for this server.
func (r Report) hasStalled(server observe.Server) bool {
	isDisputing := r.Settled.Disputes(server.Name) && r.Settled.Servers[server.Name].Uptime > wait.Brief
	if !isDisputing || server.Stopped() || server.Pod.DeletionTimestamp != nil {
		return false
	}

	isLeaving := func(name string) bool {
		return name != server.Name &&
			slices.ContainsFunc(r.Cluster.Status.Removals, func(e v1beta1.RemovalStatus) bool { return e.Name == name })
	}
	return r.Settled.Excusing(r.Cluster.Status.DamagedStreams).IgnoringDisputes().SettledExcept(isLeaving)
}

// awaitedServers returns those of the named servers that neither serve nor were given up, or else all of them.
func awaitedServers(r Report, names []string) []string {
	servers := r.snapshot().Known()
	awaited := lists.Filter(names, func(name string) bool {
		return !servers.Get(name).IsServing() && !observe.IsGivenUp(r.Cluster, name)
	})
	if len(awaited) == 0 {
		return names
	}
	return awaited
}

// serverRemedies returns the remedies for the first of the servers that cannot start, or else for the first one. It
// skips a server that was given up if another is not ready, because the removal then waits for that one.
func serverRemedies(r Report, names []string) []wait.Remedy {
	network := wait.Do("Check that the controller can reach the servers, and that they can reach each other on port 6222")
	if len(names) == 0 {
		return []wait.Remedy{network}
	}

	servers := r.snapshot().Known()
	namespace := r.Cluster.Namespace
	candidates := awaitedServers(r, names)
	stuck := slices.IndexFunc(candidates, func(name string) bool { return podStuck(servers.Get(name)) })
	server := servers.Get(candidates[max(stuck, 0)])

	inspect := wait.InspectPod(namespace, render.PodName(server.Name))
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return r.hasStalled(servers.Get(name)) }):
		return stallRemedies(r, names)
	case r.deadNodeOf(server).Blocks():
		return r.deadNodeOf(server).Remedies
	case server.ScaledToZero() && r.Cluster.Spec.Maintenance.IsSuspended():
		return []wait.Remedy{wait.Resume(r.Cluster)}
	case r.snapshot().CheckPVCProvided(server).Blocks():
		return r.snapshot().CheckPVCProvided(server).Remedies
	case server.Pod == nil:
		return []wait.Remedy{wait.Do("Correct the spec, or the quota or policy that refuses the Pod",
			"kubectl", "describe", "statefulset", server.Name, "-n", namespace)}
	case server.LacksStorageClass():
		return storageClassRemedies(r)
	case server.StoreReport().IsRetired && server.PVC != nil:
		return retiredDiskRemedies(r, server)
	case server.FoundOtherDisk():
		return []wait.Remedy{wait.Do("Its disk has changed since the Pod started. Mount the previous one again, or "+
			"let a new Pod check this one", wait.Kubectl("delete", server.Pod)...)}
	case server.AwaitsSetup() && server.MissingSecret == "" && r.snapshot().HasUnusedVolume(server):
		return []wait.Remedy{inspect, discardVolume(r, server)}
	case stuck >= 0 && blocksFirstElection(r, server):
		return []wait.Remedy{inspect, wait.Do("A new NATS cluster elects its first leader only after all its original " +
			"servers have started. Fix the Pod or, if no stream was ever created, delete this NatsCluster and its PVCs " +
			"and recreate it").Discarding(loss.Whole("the PVCs of NATS cluster", r.Cluster.Name))}
	case server.Stopped():
		remedies := []wait.Remedy{inspect, wait.Do("Fix the spec, the Secret or the node")}
		return append(remedies, lostDiskRemedies(r, server, "If its disk has failed, is corrupt or was erased")...)
	case restartRemedies(r, server) != nil:
		return restartRemedies(r, server)
	}
	return []wait.Remedy{inspect, wait.Do("Check its log", "kubectl", "logs", server.Pod.Name, "-n", namespace), network}
}

// lostDiskRemedies returns the way out for a stopped server whose Node exists, but whose disk may have failed or been
// erased. Only the user can know that. There is none if the other servers cannot refill it, or may share the cause.
func lostDiskRemedies(r Report, server observe.Server, condition string) []wait.Remedy {
	hadData := server.PVC != nil && wasSeenRunning(observe.LastSeen(r.Cluster, server.Name))
	hasOtherCause := server.MissingSecret != "" || isLost(r, server.Name)
	peersAreUp := r.Cluster.Spec.Replicas > 1 && len(absentPeers(r, server.Name)) == 0
	if !hadData || hasOtherCause || !peersAreUp {
		return nil
	}

	replace := removal.LostRemedy(r.Cluster, server, condition)
	byHand := wait.Do(condition + `, follow "Replace a volume by hand" in the lost Node guide`).
		Discarding(replace.Loss...)

	// A request would be queued behind an evacuation, which in turn waits for this server.
	evacuating := r.snapshot().ServerInPhase(v1beta1.RemovalEvacuating)
	isQueued := evacuating != "" && evacuating != server.Name
	if isQueued || render.WhyNotRemovable(r.Cluster, server.Name) != "" {
		return []wait.Remedy{byHand}
	}
	return []wait.Remedy{replace}
}

// stallRemedies offers a replacement only if it can start, which needs ready peers, and no repair or removal.
func stallRemedies(r Report, unready []string) (remedies []wait.Remedy) {
	for _, name := range unready {
		if server := r.snapshot().Known().Get(name); r.hasStalled(server) {
			remedies = append(remedies, restartRemedies(r, server)...)
		}
	}

	isIdle := r.Cluster.Status.Repair == nil && len(r.Cluster.Status.Removals) == 0
	if len(unready) == 1 && isIdle && r.Rendered != nil && render.WhyNotReplaceable(r.Cluster, *r.Rendered) == "" {
		return append(remedies,
			removal.ReplaceRemedy(r.Cluster, unready[0], "If it stalls again, copy its streams to a new volume"))
	}
	return append(remedies,
		wait.Do("If it stalls again, replace it once the others are ready, and no repair or other removal is running"),
		wait.Do("If that is not possible, stop the stream's publishers, and then back it up, delete it and restore it").
			Discarding(loss.Whole("the stalled streams of NATS cluster", r.Cluster.Name)))
}

func podStuck(server observe.Server) bool {
	if server.Pod == nil || server.Pod.DeletionTimestamp != nil {
		return server.PodRefused()
	}
	return server.MissingSecret != "" || pods.Stuck(server.Pod)
}

// blocksFirstElection reports whether the server has never started and the meta group has no known leader so far.
func blocksFirstElection(r Report, server observe.Server) bool {
	hadLeader := r.Cluster.Status.JetStream != nil && r.Cluster.Status.JetStream.MetaLeader != ""
	hasLeader := r.Settled.MetaLeader != ""
	if r.Cluster.Spec.JetStream == nil || hadLeader || hasLeader || hasRetainedData(r) {
		return false
	}
	return !server.HasRun() && observe.LastSeen(r.Cluster, server.Name).Version == ""
}
