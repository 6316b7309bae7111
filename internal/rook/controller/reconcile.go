package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const (
	// noRequeue is the delay after a step that only a change to the Deployment can follow up.
	noRequeue time.Duration = 0
	// nextStep is the delay after a step that changed something.
	nextStep = 100 * time.Millisecond
	// shortPoll is the interval between checks while waiting for a Pod or for Rook.
	shortPoll = 2 * time.Second

	rookOperator = "rook-ceph-operator"
)

var (
	// gateRequestSucceeds waits for a failed command or API request to succeed.
	gateRequestSucceeds = wait.Gate{Name: "RequestSucceeds", Patience: wait.Brief, Reason: replace.ReasonRetrying}
	// gateJobStarted waits for a Pod of the controller's Jobs to start.
	gateJobStarted = wait.Gate{Name: "JobStarted", Patience: wait.Startup, Reason: replace.ReasonWaitingForJob}
	// gateRecordRebuilt waits for you to correct what keeps a lost journal record from being rebuilt.
	gateRecordRebuilt = wait.Gate{Name: "RecordRebuilt", Reason: replace.ReasonBlocked}
)

// A scope is the state that the replacements of one namespace share during a reconcile.
type scope struct {
	*Reconciler
	namespace   string
	deployments []appsv1.Deployment
	nodes       []corev1.Node
	jobs        []batchv1.Job
	journal     *journal
	support     rookapi.Support
	reported    map[int]report
	// neededJobs has the names of the Jobs that this reconcile used.
	neededJobs map[string]bool
}

// Reconcile advances every replacement in the request's namespace by one step.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	s, err := r.load(ctx, request.Namespace)
	if err != nil {
		return reconcile.Result{}, err
	}

	var result reconcile.Result
	ids := s.activeOSDs()
	if len(ids) == 0 {
		r.recreations.Delete(request.Namespace)
	}

	failed := false
	for _, id := range ids {
		op := &operation{scope: s, id: id}
		delay, err := op.step(ctx)
		if err != nil {
			delay = op.handleError(ctx, err)
			failed = true
		}
		if delay > 0 && (result.IsZero() || delay < result.RequeueAfter) {
			result.RequeueAfter = delay
		}
	}

	s.forgetReportsExcept(ids)
	fenceErr := s.syncFences(ctx)
	var jobsErr error
	if !failed { // a failed step may not have named its Jobs
		jobsErr = s.deleteUnneededJobs(ctx)
	}
	if err := errors.Join(fenceErr, jobsErr); err != nil {
		return reconcile.Result{}, err
	}
	return result, nil
}

// load reads the journal last. A record is saved before its taint or prepare Job is created, so even a stale leader
// cannot mistake either for a leftover.
func (r *Reconciler) load(ctx context.Context, namespace string) (*scope, error) {
	var (
		deployments appsv1.DeploymentList
		nodes       corev1.NodeList
		jobList     batchv1.JobList
		operator    appsv1.Deployment
	)

	in := client.InNamespace(namespace)
	deploymentsErr := r.Client.List(ctx, &deployments, in)
	nodesErr := r.Client.List(ctx, &nodes)
	jobsErr := r.Live.List(ctx, &jobList, in, client.HasLabels{jobs.LabelComponent})
	operatorErr := r.Live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: rookOperator}, &operator)
	if err := errors.Join(deploymentsErr, nodesErr, jobsErr, client.IgnoreNotFound(operatorErr)); err != nil {
		return nil, err
	}

	reported, _ := r.reports.LoadOrStore(namespace, map[int]report{})
	journal, err := loadJournal(ctx, r.Live, r.Client, namespace)
	return &scope{
		Reconciler:  r,
		namespace:   namespace,
		deployments: deployments.Items,
		nodes:       nodes.Items,
		jobs:        jobList.Items,
		journal:     journal,
		support:     rookapi.SupportOf(rookapi.Versions(&operator, deployments.Items)),
		reported:    reported.(map[int]report),
		neededJobs:  map[string]bool{},
	}, err
}

func (s *scope) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: s.namespace, Name: name}
}

// activeOSDs returns the sorted IDs of the OSDs with a request or a record.
func (s *scope) activeOSDs() []int {
	ids := slices.Collect(maps.Keys(s.journal.records))
	for _, d := range s.deployments {
		if id, ok := rookapi.IDOf(&d); ok && rookapi.HasRequest(&d) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

// An operation is one step of one OSD's replacement.
type operation struct {
	*scope
	id int
	// deployment and cluster are nil if the object does not exist.
	deployment *appsv1.Deployment
	cluster    *cluster
	builder    jobs.Builder
	// toolbox is set only in a preview, which starts no Jobs and so cannot scan the node.
	toolbox ceph.Client
	// retract makes the next write of the status remove the ready-for-swap annotation.
	retract bool
}

// step returns the delay before the next step, or noRequeue.
func (o *operation) step(ctx context.Context) (time.Duration, error) {
	var err error
	o.deployment, err = o.readDeployment(ctx)
	if err != nil {
		return 0, err
	}

	record, accepted := o.journal.records[o.id]
	if !accepted {
		return o.admit(ctx)
	}

	plan, err := o.plan(ctx, record)
	if err != nil {
		o.retract = record.Offered && !record.Assisted // the rule is no longer known to hold
		return 0, err
	}

	changed, err := o.journal.save(ctx, plan.Record)
	if err == nil {
		err = o.act(ctx, plan)
	}
	if changed || plan.Action != replace.None {
		return nextStep, err
	}
	return o.pollPeriod(plan.Wait), err
}

// pollPeriod returns the interval between checks of a wait. It is short only for the waits that should end soon.
func (o *operation) pollPeriod(w wait.Wait) time.Duration {
	long := []string{
		replace.ReasonDraining, replace.ReasonBackfilling, replace.ReasonRetrying, replace.ReasonBlocked,
		replace.ReasonWaitingForNode,
	}
	isOpenEnded := w.Gate.NeedsUser() || !w.Gate.HasDeadline()
	if isOpenEnded || slices.Contains(long, w.Gate.Reason) || o.journal.records[o.id].Assisted {
		return o.PollPeriod
	}
	return min(shortPoll, o.PollPeriod)
}

// handleError reports a failed step and returns the delay before the retry. One OSD's failure must not slow the others
// down, so it does not fail the reconcile.
func (o *operation) handleError(ctx context.Context, err error) time.Duration {
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || errors.Is(err, transaction.ErrStale) {
		return nextStep
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return nextStep // the controller is shutting down
	}

	w := gateRequestSucceeds.Closedf("The last step failed and will be retried: %v", err).
		With(wait.Do("Check the OSD's Kubernetes node, and Ceph's monitors and manager", "ceph", "status"))
	if pending, ok := errors.AsType[jobPendingError](err); ok {
		w = gateJobStarted.Closed(pending.Error()).With(wait.Do("Check the node, image pulls and resource quotas",
			"kubectl", "describe", "-n", o.namespace, "job", pending.name))
	}
	if stopped, ok := errors.AsType[jobStoppedError](err); ok {
		w = stopped.wait
	}
	if hung, ok := errors.AsType[hungDiskError](err); ok {
		w = replace.HungDiskWait(hung.record)
	}

	if o.journal.records[o.id].Offered {
		w = w.With(replace.WayBack(o.regarding()))
	}

	waits := o.publish(w)
	o.report(waits)
	_ = o.patchDeployment(ctx, waits, nil) // the event has the same text, and the next step writes this again
	return o.pollPeriod(w)
}
