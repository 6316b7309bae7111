package status

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxSnapshots limits the credential Secrets listed in the status. Older ones are deleted with the GarageCluster.
const maxSnapshots = 64

// maxStaged limits, in bytes, the list of foreign staged changes in the diagnosis, leaving room for the instructions.
const maxStaged = 3584

// The size limits of status fields, in bytes or items.
const (
	maxLayoutVersions  = 64
	maxDiagnosisLength = 4096
	maxVersionLength   = 128
	maxNameLength      = 253
	maxAddressLength   = 262
	maxTags            = 128
)

// Build returns the GarageCluster's status. nodes holds the statuses of its GarageNodes, by name.
func (r Report) Build(nodes map[string]v1beta1.GarageNodeStatus, now time.Time) v1beta2.GarageClusterStatus {
	next := *r.Cluster.Status.DeepCopy()
	next.ObservedGeneration = r.Cluster.Generation
	r.waits = r.publish(now)
	r.fillObserved(&next, nodes)
	r.fillOperations(&next)

	// Publish again, with the health problems that the waits of the operations do not explain.
	r.waits = r.publish(now, r.healthWaits(next, nodes)...)
	if r.Cluster.IsHandle() {
		return r.finishHandle(next, now)
	}

	next.Phase = r.phase(next, nodes)
	topology := r.withSiteConflict(r.topology())
	rolloutReady := r.rolloutReady(next, nodes)
	next.SingleReplicaWrites = r.singleReplicaWrites(rolloutReady)

	ready := r.readiness(next, topology, rolloutReady)
	ready = r.withServices(ready, r.serviceWaits(next, nodes))
	if ready.Reason == v1beta2.ReasonNotAllReplicasReady {
		ready.Message = joinSentences(ready.Message, r.describeUnready(nodes), r.rootCause(next))
	}
	ready.Message = joinSentences(ready.Message, r.strandedWarning())
	ready = r.withRecovery(ready)
	ready = r.withMigration(ready, next)
	ready = r.withRetirement(ready)
	next.ReadyMembership = r.readyMembership(ready)

	remotes := r.fillRemotes(&next, now)
	drainReady := r.fillRetirement(&next)
	replicated := r.fillReplication(&next)
	always := []metav1.Condition{
		ready, topology, rolloutReady, drainReady, r.scaleDownBlocked(), r.quorum(next.Health),
		r.unreachableCondition(), r.storagePressure(nodes),
	}
	optional := slices.Concat(
		r.colocation(), r.poolsReady(), r.podExtrasValid(), r.recoveryReady(), r.Monitoring, r.suspension(),
		r.gatewayRoles(next, nodes), r.edgeConditions(), remotes, r.publicEndpointReady(), r.historyLostCondition(),
		r.S3Exposure, replicated,
	)
	r.finish(&next, now, slices.Concat(always, optional))
	return next
}

// fillObserved sets the fields that describe the nodes and what they report.
func (r Report) fillObserved(next *v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) {
	if r.Nodes != nil {
		r.countStorage(next, nodes)
		r.countGateways(next, nodes)
	}
	next.Endpoints = ptr.Deref(r.Endpoints, next.Endpoints)
	next.ScaleSelector = r.ScaleSelector
	next.DefaultImage = cmp.Or(r.DefaultImage, next.DefaultImage)
	next.PodDefaults = cmp.Or(r.PodDefaults, next.PodDefaults)

	if view, seen := r.view(); seen {
		next.BuildInfo.Version = msgfmt.Truncate(view.Info.GarageVersion, maxVersionLength)
		next.LayoutHistory = history(view.History)
		next.Health = r.health()
		next.ClusterID = r.clusterID(next.ClusterID)
		next.DrainingNodes = new(r.countDraining(view.Status))
	}
}

// fillOperations sets the journals and results of the steps that ran. The others keep their previous values.
func (r Report) fillOperations(next *v1beta2.GarageClusterStatus) {
	if r.Layout != nil {
		staged := msgfmt.Within(r.Layout.Foreign, maxStaged)
		next.LayoutChange = layout.JournalToStatus(r.Layout.Journal)
		next.LayoutDiagnosis = msgfmt.Truncate(r.diagnosis(staged), maxDiagnosisLength)
		next.PendingGatewayTombstones = r.Layout.Tombstones[:min(len(r.Layout.Tombstones), maxTombstones)]
		if r.Layout.Version > 0 {
			next.LayoutVersion = new(toInt64(r.Layout.Version))
		}
	}
	if r.Rollout != nil {
		next.StorageRollout = ptr.Deref(r.Rollout.Journal, v1beta2.StorageRollout{})
	}
	if r.Drain != nil {
		next.StorageDrain = drain.ToStatus(&r.Drain.Plan, r.Cluster.Status.StorageDrain)
	}
	if r.Recovery != nil {
		next.LostNodes = r.Recovery.Lost
		next.Rebuild = r.Recovery.Rebuild
		next.AutomaticRecovery = r.Recovery.Automatic.Status
	} else if r.suspended() {
		next.AutomaticRecovery.Needs = nil // no grace period runs, even if the nodes could not be queried
	}

	r.fillFactor(next)
	next.Progress = ptr.Deref(r.Progress, next.Progress)
	next.CredentialSnapshots = r.snapshots(next.CredentialSnapshots)
	next.LastOperation = cmp.Or(r.Operation, next.LastOperation)
}

// snapshots returns the current credential Secret and the earlier ones that still exist.
func (r Report) snapshots(previous []string) []string {
	all := slices.DeleteFunc(slices.Clone(previous), func(name string) bool {
		return slices.Contains(r.DeletedSnapshots, name)
	})
	if r.CurrentSnapshot != "" && !slices.Contains(all, r.CurrentSnapshot) {
		all = append(all, r.CurrentSnapshot)
	}
	return all[max(0, len(all)-maxSnapshots):]
}

// Deleting returns the status of a GarageCluster whose deletion is waiting.
func Deleting(cluster *v1beta2.GarageCluster, waits []wait.Wait, now time.Time) v1beta2.GarageClusterStatus {
	next := *cluster.Status.DeepCopy()
	next.ObservedGeneration = cluster.Generation
	next.Phase = v1beta2.PhaseDeleting
	next.Warnings = nil
	waits = wait.Operation{Name: deletion.Operation}.Running(waits...)
	next.Waits = wait.Publish(cluster, next.Waits, now, waits, nil)

	ready := condition(v1beta2.ConditionReady, metav1.ConditionFalse, v1beta2.ReasonDeleting,
		"The cluster is being deleted: "+wait.Message(next.Waits))
	conditions := append([]metav1.Condition{ready}, wait.Stalled(next.Waits)...)
	next.Conditions = kitstatus.Set(cluster.Status.Conditions, cluster.Generation, now, conditions...)
	return next
}

// countStorage sets the counts of storage nodes. A node that the spec does not generate counts while it exists.
func (r Report) countStorage(next *v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) {
	wanted := int32(len(r.Wanted))
	var ready, created int32
	for _, node := range r.snapshot().WithoutGateways().Nodes {
		if !slices.Contains(r.Wanted, node.Name()) {
			wanted++
		} else {
			created++
		}
		if nodes[node.Name()].Phase == v1beta2.PhaseReady {
			ready++
		}
	}

	next.Replicas = &wanted
	next.StorageReplicas = &wanted
	next.ReadyReplicas = &ready
	next.StorageReadyReplicas = &ready
	next.ScaleReplicas = &created
}

// clusterID keeps the previous ID while that node exists, and otherwise picks the smallest node ID.
func (r Report) clusterID(previous string) string {
	var all []string
	for _, node := range r.nodes() {
		if id := string(r.recordedID(node.Name())); id != "" && !node.Gateway() {
			all = append(all, id)
		}
	}

	if len(all) == 0 || slices.Contains(all, previous) {
		return previous
	}
	return slices.Min(all)
}

// countDraining counts the nodes that Garage reports as draining, and the source of the operator's drain.
func (r Report) countDraining(status adminapi.ClusterStatus) int32 {
	isRunning := r.Drain != nil && r.Drain.Journal != nil && !r.Drain.Journal.Cancelled
	n := int32(0)
	for _, node := range status.Nodes {
		isSource := isRunning && r.Drain.Journal.ID == node.ID
		if node.Draining || isSource {
			n++
		}
	}
	return n
}

// history returns the most recent layout versions, oldest first.
func history(reported adminapi.LayoutHistory) *v1beta2.LayoutHistory {
	number := func(n uint64) *int64 { return new(toInt64(n)) }
	out := &v1beta2.LayoutHistory{CurrentVersion: number(reported.CurrentVersion), MinAck: number(reported.MinAck)}
	for _, version := range reported.Versions[:min(len(reported.Versions), maxLayoutVersions)] {
		out.Versions = append(out.Versions, v1beta2.LayoutVersion{
			Version: number(version.Version), Status: string(version.Status),
			StorageNodes: countOf(version.StorageNodes), GatewayNodes: countOf(version.GatewayNodes),
		})
	}
	slices.Reverse(out.Versions)
	return out
}

// health returns the worst health that any member reports. A healthy report may be stale.
func (r Report) health() *v1beta2.ClusterHealth {
	return r.worst(func(string, adminapi.ClusterHealth) bool { return true })
}

// worst returns the worst health among the reports that pass the filter, or nil if none does.
func (r Report) worst(counts func(member string, reported adminapi.ClusterHealth) bool) *v1beta2.ClusterHealth {
	var worst *adminapi.ClusterHealth
	members := r.members()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		process := members[name]
		if !counts(name, process.Health) {
			continue
		}
		reported := process.Health
		if worst == nil || isWorse(reported, *worst) {
			worst = &reported
		}
	}
	if worst == nil {
		return nil
	}

	return &v1beta2.ClusterHealth{
		Status:           string(worst.Status),
		Healthy:          new(worst.StorageNodesUp == worst.StorageNodes && worst.Status == adminapi.Healthy),
		Available:        new(worst.Status != adminapi.OutOfService),
		KnownNodes:       countOf(worst.KnownNodes),
		ConnectedNodes:   countOf(worst.ConnectedNodes),
		StorageNodes:     countOf(worst.StorageNodes),
		StorageNodesOK:   countOf(worst.StorageNodesUp),
		Partitions:       countOf(worst.Partitions),
		PartitionsQuorum: countOf(worst.PartitionsQuorum),
		PartitionsAllOK:  countOf(worst.PartitionsAllOK),
	}
}

func isWorse(a, b adminapi.ClusterHealth) bool {
	if a.Status == b.Status {
		return a.StorageNodesUp < b.StorageNodesUp
	}
	worstFirst := []adminapi.HealthStatus{adminapi.OutOfService, adminapi.Degraded, adminapi.Healthy}
	return slices.Index(worstFirst, a.Status) < slices.Index(worstFirst, b.Status)
}

// describeStaged returns a short list of the foreign staged changes, for a condition message.
func (r Report) describeStaged() string {
	some := msgfmt.Names(r.Layout.Foreign)
	if isShortened := some != strings.Join(r.Layout.Foreign, ", "); isShortened {
		some += "; see status.layoutDiagnosis"
	}
	return some
}

// diagnosis explains the state of the layout. staged lists the changes that the operator did not stage.
func (r Report) diagnosis(staged string) string {
	plan := r.Layout
	switch {
	case plan.Refused != "":
		return "Garage rejected the layout change: " + plan.Refused
	case len(plan.Foreign) > 0:
		return joinSentences("The layout has staged changes that the operator did not make", "Staged: "+staged,
			layout.NewAdvisor(r.snapshot()).Revert().String())
	case plan.Wanted && len(plan.Gates) > 0:
		// The waits are not published during an outage, or are those of the operation that needs the change.
		return "A layout change is blocked: " + cmp.Or(r.message(layout.Operation), wait.Describe(plan.Waits()...))
	case plan.Action != nil:
		return "Changing the layout: " + plan.Action.For
	case plan.Version == 0:
		return "The nodes do not share a layout version yet."
	case len(r.Expansion.Growing)+len(r.Expansion.Stuck) > 0:
		return "Volumes are smaller than requested: " + msgfmt.Clauses(slices.Concat(r.Expansion.Stuck, r.Expansion.Growing))
	}
	return joinSentences(fmt.Sprintf("Layout version %d matches the spec.", plan.Version), r.suspendedNodes())
}

// sortedKnown returns the values of knownProcesses, sorted by node name.
func (r Report) sortedKnown() []observe.Process {
	known := r.knownProcesses()
	var out []observe.Process
	for _, node := range r.nodes() {
		if process, is := known[node.Name()]; is {
			out = append(out, process)
		}
	}
	return out
}

func toInt64(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

func countOf(n uint64) *int32 { return new(int32(min(n, math.MaxInt32))) }
