package monitor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// syncPeriods is more than two of Garage's periodic table syncs. The second sends the rows that the first had not
// indexed yet.
const syncPeriods = 25 * time.Minute

// smallBacklog is the number of rows or blocks that ordinary writes can keep waiting: two of Garage's batches.
const smallBacklog = 2048

// referenceSync is the worker that sends the rows for which a node queues blocks.
const referenceSync = "block_ref" + adminapi.SyncWorker

// A fetchWatch is what this leader has seen of the ways in which a member can forget blocks.
type fetchWatch struct {
	// crashed has the Pods that this leader has seen fail, such as on a bad setting, since the recorded one.
	crashed []types.UID
	// lastReady is the last process whose Pod was ready, whether or not it answered.
	lastReady string
}

// arrivals follows the rows that the members have missed. Garage stores a reference a few seconds before it queues the
// block, and forgets the block if it stops in between. The queue is on disk. So once all rows have arrived, a restart
// forgets nothing, even if the catch-up lasts for days or cannot end.
type arrivals struct {
	// subject identifies the processes, their connections and the layout, which have not changed after since.
	subject string
	since   time.Time
	// sentAt has, by member, when it was first seen with nothing left to send after syncPeriods.
	sentAt map[string]time.Time
}

// trackFetching marks the members that can be receiving missed rows, and unmarks them once those have arrived.
func (m *Memory) trackFetching(snap observe.Snapshot, now time.Time) {
	current := placement(snap.Newest().Layout)
	m.trackArrivals(snap, now)
	arrived := m.haveRowsArrived(snap, now)
	if arrived && m.areAllSendersConnected(snap) {
		m.cluster.LayoutHash = current // the members stay Resyncing until they have the blocks too
	}

	moving := current != m.cluster.LayoutHash
	minority := int(render.Factor(snap.Cluster)) / 2
	stopped := m.count(func(n *member) bool { return !n.responds(snap) && n.isStopped() })
	for _, n := range m.members {
		process, responds := snap.Processes.Verified(n.node).Get()
		if !responds {
			continue
		}

		// The nodes that it cannot reach, such as other sites, may be enough to accept writes.
		unreached := int(process.Health.StorageNodes) - int(process.Health.StorageNodesUp)
		isCutOff := unreached-stopped > minority
		switch {
		case isCutOff:
			n.Fetching = new(true)
		case arrived:
			n.Fetching = nil
		case moving || n.isCatchingUp() || n.State == v1beta1.ReplicationJoining:
			n.Fetching = new(true)
		}
	}
}

// areAllSendersConnected reports whether every storage node is a member that responds and reaches all others.
func (m *Memory) areAllSendersConnected(snap observe.Snapshot) bool {
	runsAll := len(m.members) >= layout.StorageNodes(snap.Newest().Layout.Roles)
	return runsAll && lists.All(m.members, func(n *member) bool {
		process, responds := snap.Processes.Verified(n.node).Get()
		return responds && process.Health.StorageNodesUp == process.Health.StorageNodes
	})
}

func (n *member) responds(snap observe.Snapshot) bool {
	_, responds := snap.Processes.Verified(n.node).Get()
	return responds
}

// isStopped reports whether Kubernetes shows no running process. One on an unreachable Node still counts as running.
func (n *member) isStopped() bool {
	container := pods.Container(n.node.Pod, render.ContainerGarage)
	return container == nil || container.State.Running == nil
}

// hasBacklog reports whether the member may have rows that a sync would skip, or blocks that a restart would forget.
func (n *member) hasBacklog() bool {
	return len(n.workers) == 0 || max(adminapi.UnindexedRows(n.workers), adminapi.BufferedBlocks(n.workers)) > smallBacklog
}

// trackArrivals records the members that have sent their rows. A change of the cluster or a backlog starts it over.
func (m *Memory) trackArrivals(snap observe.Snapshot, now time.Time) {
	subject := fmt.Sprint(placement(snap.Newest().Layout), lists.Map(m.members, func(n *member) string {
		process, _ := snap.Processes.Verified(n.node).Get()
		return fmt.Sprintln(process.Incarnation(), process.Health.StorageNodesUp, process.Layout.Version)
	}))
	backlogs := m.count(func(n *member) bool { return n.responds(snap) && n.hasBacklog() })
	if subject != m.arrivals.subject || backlogs > 0 {
		m.arrivals.subject = subject
		m.arrivals.since = now
		m.arrivals.sentAt = map[string]time.Time{}
	}
	if now.Sub(m.arrivals.since) < syncPeriods {
		return
	}

	for _, n := range m.members {
		process, responds := snap.Processes.Verified(n.node).Get()
		hasNoPeer := process.Health.StorageNodesUp == 1
		ofReferences := lists.Filter(n.workers, func(w adminapi.Worker) bool { return w.Name == referenceSync })
		hasSent := hasNoPeer || !adminapi.TableSyncPending(ofReferences)
		if responds && hasSent && m.arrivals.sentAt[n.node.Name()].IsZero() {
			m.arrivals.sentAt[n.node.Name()] = now
		}
	}
}

// haveRowsArrived reports whether every connected node has sent its rows, long enough ago for their blocks to be
// queued. Only the catch-up shows that of the nodes that the operator does not query itself.
func (m *Memory) haveRowsArrived(snap observe.Snapshot, now time.Time) bool {
	responding := lists.Filter(m.members, func(n *member) bool { return n.responds(snap) })
	return len(responding) > 0 && lists.All(responding, func(n *member) bool {
		process, _ := snap.Processes.Verified(n.node).Get()
		hasOtherSenders := int(process.Health.StorageNodesUp) > len(responding)
		if hasOtherSenders && !m.progress.SyncedTwice() {
			return false
		}

		sentAt, hasSent := m.arrivals.sentAt[n.node.Name()]
		return hasSent && now.Sub(sentAt) >= blocksync.IdleGrace
	})
}

// mayHaveForgottenBlocks reports whether a process before this new one may have stopped while it received missed rows.
func (n *member) mayHaveForgottenBlocks(process observe.Process) bool {
	previous := observe.Process{PodUID: process.PodUID, Restarts: process.Restarts - 1}
	missedAProcess := process.Restarts > 0 && n.Process != previous.Incarnation()
	hasNoHistory := n.Process == ""
	return ptr.Deref(n.Fetching, false) || missedAProcess || hasNoHistory
}

// trackPod notices a process that was ready, and has ended without ever answering the operator.
func (n *member) trackPod() {
	if n.node.Pod == nil {
		return
	}

	uid := n.node.Pod.UID
	if n.node.LastCrash() != nil && !strings.HasPrefix(n.Process, string(uid)) && !slices.Contains(n.crashed, uid) {
		n.crashed = append(n.crashed, uid)
	}

	current := observe.Process{PodUID: uid, Restarts: n.node.Restarts()}.Incarnation()
	if n.lastReady != "" && n.lastReady != current && n.lastReady != n.Process {
		n.Fetching = new(true)
	}
	if pods.Ready(n.node.Pod) {
		n.lastReady = current
	}
}

// readPodEvents notices a process that came and went between the recorded one and a new Pod, as it can while the
// operator is down. Kubernetes does not promise events, so a failed read is no worse than an expired event.
func (n *member) readPodEvents(ctx context.Context, live client.Reader) {
	pod := n.node.Pod
	if n.Process == "" || strings.HasPrefix(n.Process, string(pod.UID)) {
		return
	}

	var starts corev1.EventList
	err := live.List(ctx, &starts, client.InNamespace(pod.Namespace), client.MatchingFields{
		"involvedObject.name":      pod.Name,
		"involvedObject.fieldPath": "spec.containers{" + render.ContainerGarage + "}",
		"reason":                   "Started",
	})
	if err != nil {
		log.FromContext(ctx).Info("Cannot list the earlier starts of a Pod", "pod", pod.Name, "error", err)
	}
	if n.startedInBetween(starts.Items) {
		n.Fetching = new(true)
	}
}

// startedInBetween reports whether the last start before the current Pod is later than that of the recorded process.
// Events expire in order, so the recorded Pod's outlasts those of its predecessors. trackPod judges the crashed Pods.
func (n *member) startedInBetween(starts []corev1.Event) bool {
	earlier := lists.Filter(starts, func(e corev1.Event) bool {
		return e.InvolvedObject.UID != n.node.Pod.UID && !slices.Contains(n.crashed, e.InvolvedObject.UID)
	})
	if len(earlier) == 0 {
		return false
	}

	last := slices.MaxFunc(earlier, func(a, b corev1.Event) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	})
	uid, number, _ := strings.Cut(n.Process, "/")
	restarts, _ := strconv.Atoi(number)

	// A kubelet counts the repeats of an event, until it restarts itself.
	startsOfRecorded := 0
	for _, e := range earlier {
		if string(e.InvolvedObject.UID) == uid {
			startsOfRecorded += int(e.Count)
		}
	}
	return string(last.InvolvedObject.UID) != uid || startsOfRecorded > restarts+1
}
