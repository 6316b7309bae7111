package metadatarepair

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// damage matches the errors of LMDB and SQLite for damaged files, but not those for permissions, memory or space.
var damage = regexp.MustCompile(
	`MDB_(INVALID|CORRUPTED|PAGE_NOTFOUND|INCOMPATIBLE)|file is not a database|database disk image is malformed`)

// exitBusError is how a process ends that reads a mapped file beyond its end.
const exitBusError = 135

// symptom returns the evidence that Garage exits because of its database, or "".
func symptom(node observe.Node) string {
	crash := node.LastCrash()
	switch {
	case crash == nil:
		return ""
	case crash.ExitCode == exitBusError:
		return "SIGBUS"
	default:
		return damage.FindString(crash.Message)
	}
}

// isDamaged reports whether there is evidence against the node's database. For a node that is down, the user's request
// for a repair counts as evidence.
func isDamaged(snap observe.Snapshot, node observe.Node) bool {
	if _, responds := snap.Processes.Verified(node).Get(); responds {
		return node.GarageNode.Status.Replication.Database == v1beta1.DatabaseIncomplete
	}
	reportedByUser := !node.Repairing() && node.RepairRequest().Given() && !snap.Processes.SeenByPeer(node)
	return symptom(node) != "" || reportedByUser
}

// WhyUnsupported explains why the node's database cannot be repaired, or returns "".
func WhyUnsupported(node observe.Node) string {
	switch {
	case node.External() || node.Gateway():
		return "it is not a storage node that the operator runs"
	case node.Pod != nil && render.EphemeralVolume(node.Pod.Spec) != "":
		return "stopping it would lose its EmptyDir"
	}
	return node.WhySuspended()
}

// A subject is a node and the input of its decision.
type subject struct {
	Input
	node observe.Node
	// unsupported explains why no repair can begin, or is "".
	unsupported string
	// task is the Pod of the current step, or nil.
	task *corev1.Pod
}

// examine builds the input of Decide for one node.
func examine(snap observe.Snapshot, node observe.Node, now time.Time) subject {
	journal := node.GarageNode.Status.Repair
	_, responds := snap.Processes.Verified(node).Get()
	request := consent.Value(node.GarageNode, v1beta2.AnnotationRepairMetadata)
	unsupported := WhyUnsupported(node)
	if snap.OutOfServiceNode() == node.Name() {
		unsupported = "it is out of service"
	}
	s := subject{node: node, unsupported: unsupported, Input: Input{
		Step:             string(journal.Step),
		Requested:        node.RepairRequest().Given() && unsupported == "",
		Lost:             snap.IsLost(node),
		Crashing:         !responds && node.LastCrash() != nil,
		Damaged:          isDamaged(snap, node),
		Stopped:          isStopped(node),
		CaughtUp:         responds && node.CaughtUp() && !hasUncheckedKeys(snap, node),
		Unschedulable:    snap.Unschedulable[node.Name()].Blocks(),
		Zone:             node.GarageNode.Status.Zone,
		Factor:           int(render.Factor(snap.Cluster)),
		Now:              now,
		ReadQuorum:       ReadQuorum(snap.Cluster),
		AllowsStaleReads: strings.HasSuffix(request, observe.OptionStaleReads),
	}}

	if node.Repairing() { // the token names the Pod from before the repair
		s.Requested = strings.HasPrefix(request, observe.LossTarget(node.GarageNode)+"/")
	}
	if s.Requested || s.Damaged {
		s.addPeers(snap)
	}

	s.addTask()
	for _, choice := range s.Choices() {
		if s.consentTo(choice).Given() {
			s.Choice = choice
		}
	}
	return s
}

// hasUncheckedKeys reports whether the node runs on a snapshot, and too few nodes are up to find its revoked keys.
func hasUncheckedKeys(snap observe.Snapshot, node observe.Node) bool {
	process, _ := snap.Processes.Verified(node).Get()
	return node.GarageNode.Status.Repair.Snapshot != "" && !process.CanListKeys()
}

// isStopped reports whether no Garage process runs or can start. A pool's next Pod keeps its scheduling gate.
func isStopped(node observe.Node) bool {
	if node.GarageNode.InPool() {
		return node.HasNoAdmittedPod()
	}
	return node.Pod == nil && node.Workload == nil
}

func (s *subject) addPeers(snap observe.Snapshot) {
	for _, node := range snap.WithoutLost().WithoutGateways().Nodes {
		if node.Name() != s.node.Name() && !node.External() && !observe.NeverInLayout(node.GarageNode.Status) {
			_, up := snap.Processes.Verified(node).Get()
			s.Peers = append(s.Peers, Peer{
				Name:    node.Name(),
				Zone:    node.GarageNode.Status.Zone,
				Up:      up,
				Damaged: node.Repairing() || isDamaged(snap, node),
				Behind:  snap.StoresData(node) && !node.CaughtUp(),
			})
		}
	}

	for _, lost := range snap.Cluster.Status.LostNodes {
		if lost.Step != v1beta2.RecoveryCompleted {
			s.Peers = append(s.Peers, Peer{Name: lost.GarageNodeName, Damaged: true})
		}
	}

	s.addLayout(snap)
	// Until a change of the factor has synced the tables, a row may have only the replicas of either factor, in any zones.
	migration := snap.Cluster.Status.FactorMigration
	verified := snap.Cluster.Status.Replication.VerifiedAt
	if migration.StartedAt != nil && migration.ResumedAt == nil && !migration.CompletedAt.Before(verified) {
		s.Factor = min(s.Factor, int(migration.FromFactor))
		s.Spread = 0
	}
}

// addLayout adds the zone redundancy, and the storage nodes that the operator does not run.
func (s *subject) addLayout(snap observe.Snapshot) {
	view := snap.Newest()
	zones := map[string]bool{}
	for _, role := range view.Layout.Roles {
		if !role.Stores() {
			continue
		}
		zones[role.Zone] = true
		node, declared := snap.Nodes.WithID(role.ID)
		if _, lost := observe.LostRecord(snap.Cluster, role.ID); !lost && (!declared || node.External()) {
			s.Peers = append(s.Peers, Peer{Name: string(role.ID), Up: view.SeesUp(role.ID)})
		}
	}

	if layout.Settled(view.History) { // the rows may still be where an earlier version put them
		s.Spread = cmp.Or(int(view.Layout.Redundancy.AtLeast), min(len(zones), s.Factor))
	}
}

func (s *subject) addTask() {
	name, task := render.RepairTask(s.node.GarageNode)
	i := slices.IndexFunc(s.node.RepairPods, func(pod corev1.Pod) bool { return pod.Name == name })
	if i < 0 {
		return
	}

	s.task = &s.node.RepairPods[i]
	s.Task = TaskIdle
	container := pods.Container(s.task, task)
	switch {
	case container == nil: // still pending
	case container.State.Terminated != nil && container.State.Terminated.ExitCode == 0:
		s.Task = TaskSucceeded
		s.Snapshots = strings.Fields(container.State.Terminated.Message)
	case container.State.Running != nil && !pods.TaskEnded(s.task, task) && s.task.DeletionTimestamp == nil:
		s.Task = TaskRunning
	}
}
