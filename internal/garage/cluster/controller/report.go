package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// clusterKind and nodeKind select the condition changes that are emitted as events.
var (
	clusterKind = kitstatus.Kind[*v1beta2.GarageCluster, v1beta2.GarageClusterStatus]{
		Status:     func(c *v1beta2.GarageCluster) *v1beta2.GarageClusterStatus { return &c.Status },
		Conditions: func(s v1beta2.GarageClusterStatus) []metav1.Condition { return s.Conditions },
		Waits:      func(s v1beta2.GarageClusterStatus) common.Waits { return s.Waits },
		EventRules: events.Rules{
			Types: []string{
				v1beta2.ConditionReady, v1beta2.ConditionStorageTopologyReady, v1beta2.ConditionStorageRolloutReady,
				v1beta2.ConditionStorageDrainReady, v1beta2.ConditionStorageScaleDownBlocked,
				v1beta2.ConditionQuorumAtRisk, v1beta2.ConditionPeerUnreachable, v1beta2.ConditionSuspended,
				v1beta2.ConditionStorageRecoveryReady, v1beta2.ConditionHistoryLost,
				v1beta2.ConditionStoragePressure, v1beta2.ConditionFullyReplicated,
				v1beta2.ConditionRemoteClustersHealthy, v1beta2.ConditionPublicEndpointReady,
				v1beta2.ConditionNodeLocalPoolsReady,
				v1beta2.ConditionGatewayConnected, v1beta2.ConditionGatewayTombstones,
			},
			Warnings: []string{
				v1beta2.ReasonBlockErrors, v1beta2.ReasonMetadataUnconfirmed,
				v1beta2.ReasonRemotesUnreachable, v1beta2.ReasonConcurrentLayoutWriter, v1beta2.ReasonLayoutDiverged,
				v1beta2.ReasonRetirementBlocked, v1beta2.ReasonRecordsMissing, v1beta2.ReasonRolesBelowQuorum,
				v1beta2.ReasonReconcileFailed, v1beta2.ReasonPartitionsBelowQuorum, v1beta2.ReasonLowDiskSpace,
				v1beta2.ReasonDiskFull,
				v1beta2.ReasonSustainedUnreachable, v1beta2.ReasonWouldDropBelowReplicationFactor,
				v1beta2.ReasonDataVolumeLost, v1beta2.ReasonMetadataVolumeLost, v1beta2.ReasonNodeUnreachable,
				v1beta2.ReasonMetadataDamaged, v1beta2.ReasonNoIntactMetadata,
				v1beta2.ReasonNodeGone, v1beta2.ReasonRecoveryNotPermitted,
				v1beta2.ReasonRecoveryBlocked, v1beta2.ReasonIncompatibleCluster, v1beta2.ReasonPendingRemoval,
				v1beta2.ReasonIdentityCollision, v1beta2.ReasonSelectorConflict, v1beta2.ReasonHostPathConflict,
				v1beta2.ReasonReplicationUnsafe, v1beta2.ReasonDirectNodeLocalPoolMoveBlocked, v1beta2.ReasonMemberLimitExceeded,
				v1beta2.ReasonGarageRoleLimitExceeded, v1beta2.ReasonUnsupportedKubernetesVersion,
				v1beta2.ReasonSchedulingGatesUnavailable, v1beta2.ReasonSchedulingGateCapabilityUnknown,
			},
		},
	}
	nodeKind = kitstatus.Kind[*v1beta1.GarageNode, v1beta1.GarageNodeStatus]{
		Status:     func(n *v1beta1.GarageNode) *v1beta1.GarageNodeStatus { return &n.Status },
		Conditions: func(s v1beta1.GarageNodeStatus) []metav1.Condition { return s.Conditions },
		EventRules: events.Rules{
			Types: []string{
				v1beta1.ConditionReady, v1beta1.ConditionDrainPrepared, v1beta1.ConditionSuspended, v1beta1.ConditionCycling,
			},
			Warnings: []string{v1beta1.ReasonReconcileFailed, v1beta1.ReasonPreparationBlocked, v1beta1.ReasonDiskFull},
		},
	}
)

// A reporter turns the results of the steps into statuses, metrics, events and the requeue interval.
type reporter struct {
	env          step.Env
	recorder     *metrics.Recorder
	outages      *apply.Outages
	resyncPeriod time.Duration

	report status.Report
	// total combines the results of the steps that have run.
	total outcome.Outcome
	// end is the outcome that ends the reconcile.
	end outcome.Outcome
	// finalizing names a node whose status must not be written, because it may no longer exist.
	finalizing string
	// queryTime is how long the members took to respond.
	queryTime time.Duration
}

func (r *Reconciler) newReporter(env step.Env, cluster *v1beta2.GarageCluster) *reporter {
	report := status.Report{Cluster: cluster, ScaleSelector: render.ScaleSelector(cluster)}
	return &reporter{env: env, recorder: r.Metrics, outages: &r.outages, report: report}
}

// record adds a step's outcome to the report. The first step that stops the reconcile determines its outcome, unless a
// later one returns the first error.
func (r *reporter) record(result outcome.Outcome) {
	firstError := result.Kind() == outcome.KindFailed && r.end.Kind() != outcome.KindFailed
	if !r.end.Stops() || firstError {
		r.end = result
	}

	r.total.Acted = r.total.Acted || result.Acted
	r.total.Incomplete = r.total.Incomplete || result.Incomplete
	for _, warning := range result.Warnings {
		if !slices.Contains(r.report.Warnings, warning) {
			r.report.Warnings = append(r.report.Warnings, warning)
		}
	}
	r.report.Failures = append(r.report.Failures, result.Waits...)
	r.report.Retrying = r.report.Retrying || result.Skipped
}

// failed reports whether a step failed in a way that may need the user's attention.
func (r *reporter) failed() bool { return len(r.report.Failures) > 0 }

// reportTimeout reports that the steps ran out of time. The status would otherwise not be written, or show no cause.
func (r *reporter) reportTimeout() {
	if r.report.Processes != nil && r.end.Stops() && !r.failed() {
		r.report.Failures = wait.Closed(step.GateAdminAPI.Closed(
			"The reconcile timed out because Garage or the Kubernetes API server responds slowly").With(
			wait.Do("Check the load on the Garage Pods")))
	}
}

// reportIneffective warns about the settings that have no effect. The event also reaches the user while the cluster is
// not ready. emitted is the text of the last event, which is not repeated. The result is its next value.
func (r *reporter) reportIneffective(warnings []string, emitted string) string {
	if r.report.Nodes == nil {
		return emitted
	}

	r.record(outcome.Outcome{Warnings: warnings})
	note := msgfmt.Clauses(warnings)
	if note != "" && note != emitted {
		r.env.Events.Warning(r.report.Cluster, nil, "SettingsWithoutEffect", "Validate", note)
	}
	return note
}

func (r *reporter) setLayout(plan layout.Plan)               { r.report.Layout = &plan }
func (r *reporter) setRecovery(plan lostnode.Plan)           { r.report.Recovery = &plan }
func (r *reporter) setFactor(plan replicationfactor.Plan)    { r.report.Factor = &plan }
func (r *reporter) setRollout(plan rollout.Plan)             { r.report.Rollout = &plan }
func (r *reporter) setOperation(last *v1beta2.LastOperation) { r.report.Operation = last }

func (r *reporter) setProcesses(processes observe.Processes, at time.Time, queryTime time.Duration) {
	r.report.Processes = processes
	r.report.ObservedAt = at
	r.queryTime = queryTime
}

func (r *reporter) setWorkload(plan workload.Plan, rendered *render.Plan) {
	r.report.Workload = plan
	r.report.Compared = true
	if plan.HasClientService {
		r.report.Endpoints = new(rendered.Endpoints())
	}
}

func (r *reporter) setDrain(report drain.Result) {
	r.report.Drain = &status.Drain{Plan: report.Plan, Source: report.Source}
}

func (r *reporter) setRetirement(plan retiresite.Plan) {
	r.report.Retirement = &plan
	if plan.CloseDrain {
		r.setDrain(drain.Result{})
	}
}

// journal lets a step persist its own plan without access to the rest of the report.
func journal[Plan any](r *reporter, set func(Plan)) step.Journal[Plan] {
	return step.Journal[Plan]{
		Intend: func(ctx context.Context, plan Plan) error {
			set(plan)

			// The action has not been tried yet, so this write keeps a previously reported failure.
			wasRetrying := r.report.Retrying
			defer func() { r.report.Retrying = wasRetrying }()
			r.report.Retrying = true
			return r.writeStatus(ctx)
		},
		Record: func(ctx context.Context, plan Plan) error {
			set(plan)
			return r.writeStatus(ctx)
		},
	}
}

// measure updates the progress of the drain, or else that of the rebuild or migration.
func (r *reporter) measure(meter *progress.Meter) {
	next := meter.Update(r.remainingWork(), r.report.Cluster.Status.Progress, r.env.Clock.Now())
	r.report.Progress = &next
}

func (r *reporter) remainingWork() progress.Work {
	unobserved := progress.Work{Nodes: []progress.Node{{}}} // one node whose count is unknown
	drained := r.report.Drain
	switch {
	case drained != nil && drained.Progress.Nodes != nil:
		return drained.Progress.Work
	case drained == nil && r.report.Cluster.Status.StorageDrain.GarageNodeName != "":
		return unobserved // a drain is running, but the reconcile did not reach it
	case r.report.Replication != nil:
		return r.report.Replication.Work
	case r.report.Cluster.IsHandle():
		return progress.Work{}
	}
	return unobserved
}

// whenNewClusterActed replaces step.WhenActed for a new cluster, which has no clients that queries could slow down.
const whenNewClusterActed = step.WhenActed / 6

// finish writes the final status and returns the result of the reconcile.
func (r *reporter) finish(ctx context.Context) (reconcile.Result, error) {
	outage := r.outages.Report(client.ObjectKeyFromObject(r.report.Cluster), r.end, r.env.Clock.Now())
	r.report.Failures = append(r.report.Failures, wait.Closed(outage)...)
	r.report.Complete = !r.end.Stops() || r.failed() || r.report.Idle
	r.end.Waits = r.report.Failures
	result, err := outcome.End(r.end, func() error { return r.writeFinalStatus(ctx) }, r.requeueAfter)

	if result.RequeueAfter == step.WhenUnsettled && r.onlyExtrasAreInvalid() {
		result.RequeueAfter = step.WhenInvalid
	}
	isNew := !r.report.Cluster.Status.HasLayout() && r.report.Cluster.Status.Phase == v1beta2.PhasePending
	if isNew && result.RequeueAfter == step.WhenActed {
		result.RequeueAfter = whenNewClusterActed
	}
	result.RequeueAfter = wait.Poll(r.report.Cluster.Status.Waits, r.env.Clock.Now(), result.RequeueAfter)
	return result, err
}

// writeFinalStatus writes the status when the steps have run. A reconcile that ended early keeps the previous failure,
// because it may not have reached that step. If it did not query the nodes either, the status stays as it is.
func (r *reporter) writeFinalStatus(ctx context.Context) error {
	cluster := r.report.Cluster
	if !r.report.Complete && !r.report.Overdue {
		if r.report.Processes == nil && cluster.Status.ObservedGeneration == cluster.Generation {
			return nil
		}
		r.report.Retrying = true
	}
	return r.writeStatus(ctx)
}

// onlyExtrasAreInvalid reports whether nothing but invalid extras needs a retry. Unhealthy members still need polling,
// for the S3 Service and the PodDisruptionBudget.
func (r *reporter) onlyExtrasAreInvalid() bool {
	if r.report.PodExtras.Invalid == nil || r.total.Acted || r.total.Incomplete {
		return false
	}
	if len(r.report.Processes) == 0 {
		return true
	}

	reported := r.report.Cluster.Status.Health
	isHealthy := reported != nil && ptr.Deref(reported.Healthy, false)
	return isHealthy && lists.All(ptr.Deref(r.report.Nodes, nil), observe.Node.Ready)
}

// writeStatus writes the statuses that changed. Nodes come first, because the cluster's status summarizes them.
func (r *reporter) writeStatus(ctx context.Context) error {
	now := r.env.Clock.Now()
	cluster := r.report.Cluster
	nodes := map[string]v1beta1.GarageNodeStatus{}
	indexed := r.report.Indexed()
	for _, node := range ptr.Deref(r.report.Nodes, nil) {
		if node.Name() == r.finalizing {
			continue
		}
		object := node.GarageNode
		next := indexed.Node(node, now)
		nodes[node.Name()] = next
		if err := nodeKind.Write(ctx, r.env.Client, r.env.Events, object, next); err != nil {
			return err
		}
	}

	defer r.recordMetrics()
	next := r.report.Build(nodes, now)
	next.Recreations = r.env.Recreations.Records(next.Waits)
	return clusterKind.Write(ctx, r.env.Client, r.env.Events, cluster, next)
}

// recordMetrics exports the conditions and waits. The metrics of a step that did not run are unchanged.
func (r *reporter) recordMetrics() {
	const kind = v1beta2.KindGarageCluster
	key := client.ObjectKeyFromObject(r.report.Cluster)
	r.recorder.Conditions(kind, key, r.report.Cluster.Status.Conditions)
	r.recorder.Waits(kind, key, r.report.Cluster.Status.Waits)
	r.recorder.Verification(kind, key, r.report.Cluster.Status.Verification)
	nodes := ptr.Deref(r.report.Nodes, nil)
	advancing := ptr.Deref(r.report.Replication, monitor.Result{}).Advancing
	r.recorder.VerificationOverdue(kind, key, monitor.VerificationOverdueAt(r.report.Cluster, nodes, advancing))
	r.recorder.Recovery(kind, key, r.report.Cluster.Status.AutomaticRecovery)
	work := r.report.Cluster.Status.Progress
	r.recorder.Progress(kind, key, work.RemainingBlocks, work.EstimatedEnd)
	if plan := r.report.Rollout; plan != nil {
		r.recorder.Rollout(kind, key, len(plan.Behind))
	}
}

// requeueAfter returns the delay before the next reconcile when every step has run.
func (r *reporter) requeueAfter() time.Duration {
	plan := r.report.Drain
	if plan == nil || plan.RequeueAfter == 0 {
		return r.requeueWithoutDrain()
	}

	// All other operations wait for a running drain, except for the restart of its source.
	restartsSource := r.report.Rollout != nil && r.report.Rollout.Next == plan.Source
	if plan.Journal != nil && !r.total.Acted && !restartsSource {
		return plan.RequeueAfter
	}
	return min(plan.RequeueAfter, r.requeueWithoutDrain())
}

// queryTimesPerPoll makes the polling interval a multiple of the time that the members take to respond. Every Admin API
// call costs a password hash, so slow members are polled less often.
const queryTimesPerPoll = 4

func (r *reporter) requeueWithoutDrain() time.Duration {
	poll := max(step.WhenBusy, min(step.WhenUnsettled, queryTimesPerPoll*r.queryTime))
	layoutPlan := ptr.Deref(r.report.Layout, layout.Plan{})
	rolloutPlan := ptr.Deref(r.report.Rollout, rollout.Plan{})
	replicas := ptr.Deref(r.report.Replication, monitor.Result{})
	switch {
	case r.total.Acted:
		return step.WhenActed
	case r.total.Incomplete || !layoutPlan.Idle():
		return poll
	case rolloutPlan.Wake > 0:
		return rolloutPlan.Wake
	case rolloutPlan.Journal != nil:
		return poll
	case replicas.Verifying || replicas.Condition.Reason == v1beta2.ReasonRestoringReplicas:
		return step.WhenUnsettled
	case r.report.Cluster.Status.Phase == v1beta2.PhaseRunning &&
		ptr.Equal(r.report.Cluster.Status.ReadyReplicas, r.report.Cluster.Status.Replicas):
		return cmp.Or(r.resyncPeriod, step.WhenSettled)
	}
	return step.WhenUnsettled
}
