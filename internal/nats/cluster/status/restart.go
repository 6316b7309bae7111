package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// restartRemedies returns the way out of a failure that lasts until the server restarts, or nil if it has none.
func restartRemedies(r Report, server observe.Server) []wait.Remedy {
	if server.PVC == nil || server.PVCTerminating() {
		return nil // its data would not outlive the Pod
	}

	health := r.Settled.Servers[server.Name].Health
	switch {
	case health.WriteFailed:
		return writeErrorRemedies(r, server.Name)
	case health.JetStreamDisabled():
		return []wait.Remedy{deletePod(r, server.Name,
			"JetStream has shut down. Fix the cause in the server's log, usually a full volume, then delete the Pod")}
	case health.NeedsRestart():
		return []wait.Remedy{deletePod(r, server.Name, "Restore the account and its limits. If the controller does not "+
			"restart the server then, delete the Pod and keep its PVC")}
	case r.hasStalled(server):
		return []wait.Remedy{deletePod(r, server.Name,
			"If this lasts, a catch-up has stalled. To begin it again, delete one Pod, and then read status.waits again")}
	}
	return nil
}

func restartRemediesUnlessStopping(r Report, server observe.Server) []wait.Remedy {
	if server.Pod == nil || server.Pod.DeletionTimestamp != nil {
		return nil
	}
	return restartRemedies(r, server)
}

// writeErrorRemedies returns the restart that ends a write error, and the way out if no restart can.
func writeErrorRemedies(r Report, server string) []wait.Remedy {
	remedies := []wait.Remedy{clearWriteError(r, server)}
	if id, exists := unappliedStream(r, server); exists {
		deletion := wait.Do("If the error returns after one restart, too few replicas of "+r.Settled.Replicas[id].Title+
			" can apply its log. Copy any messages that you need, and delete it as a user of its account",
			"nats", "stream", "rm", id.Stream)
		remedies = append(remedies, deletion.Discarding(loss.Whole("the messages and consumers of stream", id.Stream)))
	}
	return remedies
}

// unappliedStream returns a replicated stream that has lost its quorum, because this server and others cannot apply an
// entry of its log. They replay that entry at each start. An error of the disk does not count, since it can be fixed.
func unappliedStream(r Report, server string) (settled.Group, bool) {
	var streams []settled.Group
	for id := range r.Settled.Servers[server].Health.Groups {
		failed := lists.Filter(r.Settled.WriteFailed, func(name string) bool {
			return strings.HasSuffix(r.Settled.Servers[name].Health.Groups[id], "expected sequence does not match store")
		})
		isStream := id.Stream != "" && id.Consumer == ""
		size := r.Settled.Replicas[id].Size
		if isStream && size > 1 && 2*len(failed) >= size && slices.Contains(failed, server) {
			streams = append(streams, id)
		}
	}

	if len(streams) == 0 {
		return settled.Group{}, false
	}
	return slices.MinFunc(streams, func(a, b settled.Group) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Stream, b.Stream))
	}), true
}

// clearWriteError returns the restart of a server that cannot write. It still counts for the quorum of its other
// groups, so the restart has to wait for the absent peers that can return.
func clearWriteError(r Report, server string) wait.Remedy {
	fix := "Fix the cause of the error"
	if r.Settled.Servers[server].Health.RanOutOfSpace() {
		fix = "Free space or expand the volume"
	}

	absent := absentPeers(r, server).Names()
	returning := lists.Filter(absent, func(peer string) bool { return !isLost(r, peer) })
	switch {
	case len(returning) > 0:
		return deletePod(r, server, fix+". Delete this Pod only after "+msgfmt.Names(returning)+
			" is back and current, or declared lost, because streams can otherwise lose their quorum")
	case len(absent) > 0:
		return deletePod(r, server, fix+", then delete the Pod. Streams pause until it is back, but the replacement of "+
			msgfmt.Names(absent)+" needs that")
	case r.Settled.NeededForMetaQuorum(server):
		return deletePod(r, server, fix+". Deleting this Pod stops the supercluster's JetStream API until it is back, so "+
			"first restore the offline servers if you can")
	}
	return deletePod(r, server, fix+". Unless the operator restarts the server then, delete the Pod")
}

// isLost reports whether the server's Node is gone, or the user has given up its volume.
func isLost(r Report, server string) bool {
	return observe.IsGivenUp(r.Cluster, server) || (r.Recovery != nil && slices.Contains(r.Recovery.Gone, server))
}

// absentPeers returns the other servers that do not count for a quorum now, or are about to stop.
func absentPeers(r Report, server string) observe.Servers {
	snap := r.snapshot()
	return lists.Filter(snap.Known().Existing(), func(peer observe.Server) bool {
		isStopping := peer.Pod == nil || peer.Pod.DeletionTimestamp != nil
		isAway := isStopping || !snap.Reports(peer.Name) || slices.Contains(r.Settled.OutsideMeta, peer.Name)
		return peer.Name != server && (isAway || lags(r, peer.Name))
	})
}

// lags reports whether the server is cut off from a group, or catching up with it. A replica that is damaged, stalled
// or unable to write does not count, because it never catches up, and its own remedy may be waiting for a restart.
func lags(r Report, server string) bool {
	groups := r.Settled.Excusing(r.Cluster.Status.DamagedStreams).IgnoringDisputes().Groups
	isBehind := slices.ContainsFunc(groups, func(group settled.Unsettled) bool {
		return group.Reason != v1beta1.ReasonGroupsLeaderless && slices.Contains(group.Servers, server)
	})
	return isBehind && !slices.Contains(r.Settled.WriteFailed, server)
}

// repairWaits adds the remedies for other servers that block the repair, because nothing restarts those meanwhile. It
// has none while a server is down, since one that cannot write still counts for the quorum of its other groups.
func repairWaits(r Report) []wait.Wait {
	var remedies []wait.Remedy
	for _, server := range r.snapshot().Known().Running() {
		if _, answers := r.Settled.Servers[server.Name]; !answers {
			return r.Repair.Waits
		}
		isDamaged := slices.ContainsFunc(r.Cluster.Status.DamagedStreams, func(d v1beta1.DamagedStream) bool {
			return slices.Contains(d.Damaged, server.Name)
		})
		if !isDamaged {
			remedies = append(remedies, restartRemedies(r, server)...)
		}
	}

	return lists.Map(r.Repair.Waits, func(w wait.Wait) wait.Wait {
		if isSymptom(w.Gate.Name) {
			w.Remedies = slices.Concat(remedies, w.Remedies)
		}
		return w
	})
}

// deletePod returns a restart by hand. That passes no gate, so it states what the gates would protect.
func deletePod(r Report, server, text string) wait.Remedy {
	snap := r.snapshot()
	lost := rollout.Force(snap, server).Loss
	if r.Settled.Servers[server].Memory.Used > 0 && len(absentPeers(r, server)) > 0 {
		lost = append(lost, loss.Whole("any memory stream whose last running replica is on server", server))
	}
	if misled := damage.UnderDamagedLeaders(snap, server); len(misled) > 0 {
		names := lists.Map(misled, func(d v1beta1.DamagedStream) string { return r.Settled.Replicas[d.GroupReference].Title })
		text += ". Before that, move the leader of " + msgfmt.Names(names) + " to an intact replica"
	}
	if w := damage.CheckStop(snap, snap.Known().Get(server)); w.Blocks() {
		text += ". The operator avoids this restart, because " + w.Cause
		lost = append(lost, loss.Whole("any messages that the damaged replicas lack, on server", server))
	}

	return wait.Do(text, "kubectl", "delete", "pod", render.PodName(server), "-n", r.Cluster.Namespace).
		Discarding(lost...)
}
