package status

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/outofservice"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Report holds the results of one reconcile, from which the statuses are built.
type Report struct {
	// Cluster is the GarageCluster as read from the API server.
	Cluster *v1beta2.GarageCluster
	// Access describes the Services that admit fewer clients although the spec is not applied. nil keeps their waits.
	Access *reach.Changes
	// Wanted names the GarageNodes that the operator should create.
	Wanted []string
	// Nodes are the GarageNodes and their objects, or nil if they could not be read.
	Nodes *observe.Nodes
	// Processes are the nodes' Admin API responses, and ObservedAt is when they were queried.
	Processes  observe.Processes
	ObservedAt time.Time
	Identity   identity.Plan
	Workload   workload.Plan
	Deletion   deletion.Plan
	Expansion  expansion.Plan
	PodExtras  PodExtras
	// Sites are the parts of the Garage cluster that are managed elsewhere, or nil if they were not queried.
	Sites []observe.Site
	// Public is nil if the reconcile did not reach the Services for publicEndpoint.
	Public *sites.Endpoints
	// Unpublished names the nodes of a federated cluster that have no address for the other sites.
	Unpublished []string
	// Layout is nil if the reconcile did not reach the layout step.
	Layout *layout.Plan
	// Compared is true if the reconcile has reached the step that compares the GarageNodes with the spec.
	// Overdue is true if the reconciles have been ending early, without a failure, for more than a minute.
	Compared, Overdue bool
	// Rollout is nil if the reconcile did not reach the rollout step.
	Rollout *rollout.Plan
	// Drain is nil if the reconcile did not reach the drain step.
	Drain *Drain
	// Pools is nil if the reconcile did not reach the pools. Expected counts their members without a GarageNode.
	Pools    *membership.Plan
	Expected int
	// OutOfService is nil if the reconcile did not reach that step.
	OutOfService *outofservice.Plan
	// Recovery and Cycles are nil if the reconcile did not reach their steps.
	Recovery *lostnode.Plan
	Cycles   replace.Plan
	// HistoryLost is nil if the reconcile did not reach the records on the disks.
	HistoryLost *bool
	// Factor is nil if the reconcile did not reach the replication factor step.
	Factor *replicationfactor.Plan
	// Retirement is nil if the reconcile did not reach that step.
	Retirement *retiresite.Plan
	// Replication is nil until the end of the reconcile, and if that did not query the nodes.
	Replication *monitor.Result
	// Work measures the waits for long work.
	Work progress.Reading
	// Routine has the wait of a catch-up or verification that stands still. It is nil if they were not evaluated.
	Routine *common.Waits
	// Progress is nil until the end of the reconcile.
	Progress *v1beta2.Progress
	// ScaleDown is the reason why a scale-down is blocked, or "".
	ScaleDown string
	// Operation is the result of an operation requested by annotation. Nil keeps the previous result.
	Operation *v1beta2.LastOperation
	// Endpoints is nil unless the Services follow the spec.
	Endpoints *v1beta2.Endpoints
	// DefaultImage is the image to record, or "" to keep the previous one.
	DefaultImage string
	// PodDefaults are the defaults to record, or nil to keep the previous ones.
	PodDefaults *v1beta2.PodDefaults
	// HandleReason is the reason of a management handle's ManagementHandleReady condition.
	HandleReason string
	// Monitoring has the MonitoringReady condition, if monitoring is enabled.
	Monitoring []metav1.Condition
	// S3Exposure has the S3Exposed condition, if spec.s3Exposure is set.
	S3Exposure []metav1.Condition
	// ScaleSelector selects the Pods that the scale subresource counts.
	ScaleSelector string
	// CurrentSnapshot names the current credential Secret, or is "" until it exists. DeletedSnapshots names earlier
	// ones that no longer exist.
	CurrentSnapshot  string
	DeletedSnapshots []string
	// Setbacks are the failures during work that can take any time.
	Setbacks []wait.Wait
	// Failures are the waits at which the reconcile stopped.
	Failures []wait.Wait
	// Retrying is true if the action that failed before has not been repeated yet, so that its failure still applies.
	Retrying bool
	// Complete is true if Warnings has those of all steps that can run. Idle is true if no operation can run.
	Complete, Idle bool
	// PodProblems explains, by node name, why a Pod is missing or not ready.
	PodProblems map[string]string
	// Stranded names unused PVCs that may hold the only replica of some data.
	Stranded []string
	// Warnings describe problems that do not block the reconcile.
	Warnings []string

	// waits is set by Build.
	waits common.Waits
	// knownByName and membersByName are set by Indexed.
	knownByName, membersByName map[string]observe.Process
}

// Indexed returns a report that has computed what the statuses of all nodes share. Its fields must not change.
func (r Report) Indexed() Report {
	r.knownByName = r.knownProcesses()
	r.membersByName = r.members()
	return r
}

// knownProcesses returns, by node name, the processes that responded with their recorded node ID.
func (r Report) knownProcesses() map[string]observe.Process {
	if r.knownByName != nil {
		return r.knownByName
	}

	found := make(map[string]observe.Process, len(r.Processes))
	recorded := make(map[string]adminapi.NodeID, len(r.Processes))
	for _, node := range r.nodes() {
		recorded[node.Name()] = observe.RecordedID(node.GarageNode)
	}

	for name, reported := range r.Processes {
		process, responded := reported.Get()
		if responded && r.Identity.Conflicts[name] == "" && recorded[name] == process.ID {
			found[name] = process
		}
	}
	return found
}

// members returns the known processes that have a role, or all of them if none has. A joining node sees no peers yet,
// so its view must not count against the others.
func (r Report) members() map[string]observe.Process {
	if r.membersByName != nil {
		return r.membersByName
	}

	known := r.knownProcesses()
	found := map[string]observe.Process{}
	for _, node := range r.nodes() {
		if process := known[node.Name()]; r.isMember(node, process) {
			found[node.Name()] = process
		}
	}
	if len(found) == 0 {
		return known
	}
	return found
}

// isMember reports whether the node's view describes the cluster. A gateway's view counts only without storage nodes.
func (r Report) isMember(node observe.Node, process observe.Process) bool {
	return adminapi.HasRole(process.Layout.Roles, process.ID) && (!node.Gateway() || r.Cluster.IsEdge())
}

// deletionEvaluated reports whether the reconcile reached the deletion step, whose plan always has this map.
func (r Report) deletionEvaluated() bool { return r.Deletion.Blocked != nil }

// expansionEvaluated reports whether the reconcile reached the expansion step, whose plan always has this map.
func (r Report) expansionEvaluated() bool { return r.Expansion.Undersized != nil }

func (r Report) nodes() observe.Nodes {
	return ptr.Deref(r.Nodes, nil)
}

// recordedID returns the node ID from the status or, for an external node, from the spec.
func (r Report) recordedID(name string) adminapi.NodeID {
	node, exists := r.nodes().Get(name)
	if !exists {
		return ""
	}
	return observe.RecordedID(node.GarageNode)
}

// view returns the process to use where one member's view is enough: the first by name, preferring those with a role.
func (r Report) view() (observe.Process, bool) {
	known := r.knownProcesses()
	var first *observe.Process
	for _, node := range r.nodes() {
		process, is := known[node.Name()]
		if !is {
			continue
		}
		if r.isMember(node, process) {
			return process, true
		}
		if first == nil {
			first = new(process) // a copy, so that process does not escape in every iteration
		}
	}

	if first == nil {
		return r.Processes.Of(observe.EndpointName).Get()
	}
	return *first, true
}
