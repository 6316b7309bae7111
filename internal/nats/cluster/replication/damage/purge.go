package damage

import (
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// With sync_interval: always, a server rebuilds the recent part of a replica from its Raft log after a crash.
// nats-server 2.15 skips a purge that keeps some messages in that replay, so the purged ones return for good.
//
// A replay also brings back what a former limit or an acknowledgement has removed, which is an explained difference.

// replayWindow covers the part of the Raft log that a replay reads. A server compacts the log about every two minutes.
const replayWindow = 10 * time.Minute

// A restart is a change of a replica's process, until the replicas are known to agree again.
type restart struct {
	at time.Time
	// isCrash is false if the process was asked to stop, and has therefore saved its replicas.
	isCrash bool
	// mayUndoChange is true if a changed rule has removed messages within the replayWindow, or since.
	mayUndoChange bool
	// removed counts the sequences that the replica lacked before.
	removed uint64
}

// isStopping reports whether the server has been asked to stop, and has time to save its replicas.
func isStopping(snap observe.Snapshot, server string) bool {
	pod := snap.Known().Get(server).Pod
	isTerminating := pod != nil && ptr.Deref(pod.DeletionGracePeriodSeconds, 0) > 0
	return isTerminating || ptr.Deref(snap.Cluster.Status.Rollout, v1beta1.RolloutStatus{}).Current == server
}

// noteStops marks the sightings of the processes that have been asked to stop. The Pod of a dead Node is deleted in the
// same way, but its process has saved nothing.
func (h *history) noteStops(snap observe.Snapshot) {
	for server, seen := range h.sightings {
		switch {
		case seen.wasStopped || seen.wasLost:
		case isStopping(snap, server):
			seen.wasStopped = true
		default:
			seen.wasLost = !snap.Reports(server)
		}
		h.sightings[server] = seen
	}
}

// noteRestarts records the replicas whose process has changed. It must precede noteChanges, which updates the
// sightings. A crash does not explain the messages that the stream's entry already lists as missing on the others.
func (h *history) noteRestarts(g replicas.Group, entry v1beta1.DamagedStream, snap observe.Snapshot, now time.Time) {
	if g.Agrees() { // the counts of a replica that is still replaying can agree by chance
		maps.DeleteFunc(h.restarts, func(_ string, r restart) bool { return now.Sub(r.at) > confirmTime })
		h.unpurged = nil
	}

	for _, r := range g.Current() {
		before := h.sightings[r.Server]
		process := snap.Settled.Servers[r.Server].ID
		wasFuller := replicas.LacksMessages(entry.Reason) && slices.Contains(entry.Intact, r.Server)
		switch {
		case r.InMemory:
		case before.process == "" && h.processes[r.Server] != process && hasCrashedLast(g, r.Server, snap):
			h.restarts[r.Server] = restart{at: now, isCrash: !wasFuller}
		case before.process != "" && before.process != process:
			hasItsFiles := before.store == storeOf(r, snap)
			h.restarts[r.Server] = restart{
				at:            now,
				isCrash:       hasItsFiles && !before.wasStopped && !wasFuller,
				mayUndoChange: h.removedAt.After(before.at.Add(-replayWindow)),
				removed:       before.removed,
			}
		}
	}
}

// hasCrashedLast reports whether the server's container has failed and restarted after all other replicas had started.
// That is all that is known about a replica that was not observed before its crash.
func hasCrashedLast(g replicas.Group, server string, snap observe.Snapshot) bool {
	container := ptr.Deref(pods.Container(snap.Known().Get(server).Pod, observe.Container), corev1.ContainerStatus{})
	exit := container.LastTerminationState.Terminated
	uptime := snap.Settled.Servers[server].Uptime
	startedEarlier := func(other replicas.Replica) bool { return snap.Settled.Servers[other.Server].Uptime > uptime }
	return exit != nil && exit.ExitCode != 0 && lists.All(g.Without([]string{server}).Replicas, startedEarlier)
}

// noteRemovals records when a changed rule has last removed messages. It must follow noteChanges.
func (h *history) noteRemovals(g replicas.Group, now time.Time) {
	c := h.causes
	if c.PerSubject > 0 || c.RollUp || c.Other || slices.ContainsFunc(g.Current(), c.CanHaveTrimmed) {
		h.removedAt = now
	}
}

// mayHaveMissedPurge reports whether only crashed replicas have more messages, the others have kept running, and no
// rule explains the difference.
func (h *history) mayHaveMissedPurge(g replicas.Group) bool {
	var crashed []string
	for server, r := range h.restarts {
		replica := g.On(server)
		isPastAgeLimit := replica.Rules.MaxAge > 0 && replica.Age >= replica.Rules.MaxAge
		if r.isCrash && !r.mayUndoChange && h.removedAt.Before(r.at) && !isPastAgeLimit {
			crashed = append(crashed, server)
		}
	}

	mayDifferLegally := func(server string) bool {
		_, hasRestarted := h.restarts[server]
		return hasRestarted || g.On(server).DeletesAcknowledged
	}
	return g.HasOnlySurplusOn(crashed) && !slices.ContainsFunc(g.Damaged, mayDifferLegally)
}

// noteMissedPurge sets unpurged if the counts suffice. One shorter replica could have lost a block instead, unless the
// fuller ones have been seen without those messages too. A comparison of its sequences decides that case.
func (h *history) noteMissedPurge(g replicas.Group) {
	if !h.mayHaveMissedPurge(g) {
		return
	}

	hadRemovedMore := func(server string) bool { return g.On(server).Removed.Max < h.restarts[server].removed }
	if 2*len(g.Damaged) > g.Size || lists.All(g.Intact, hadRemovedMore) {
		h.unpurged = g.Intact
	}
}

// purgedSpan returns the sequences among which the additional messages of a missed purge are.
func purgedSpan(g replicas.Group) seqset.Range {
	fuller := g.On(g.Damaged[0])
	intact := g.On(g.Intact[0])
	if intact.Gaps.Max > 0 {
		return seqset.Range{First: fuller.First.Min, Last: fuller.Last.Max}
	}
	return seqset.Range{First: fuller.First.Min, Last: max(intact.First.Max, 1) - 1}
}
