package controller

import (
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/keymutex"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/refusal"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

const (
	// pollInterval applies to states that usually end within seconds.
	pollInterval = time.Second
	// movePollInterval applies while the servers move or scale a stream.
	movePollInterval = 2 * pollInterval
	// checkPollInterval applies while an update waits for a check of the replicas.
	checkPollInterval = 5 * pollInterval
	// recheckInterval applies to states that end without a Kubernetes event, such as a missing stream.
	recheckInterval = 30 * time.Second
	// watchInterval replaces a longer resync period if needsWatching, canFillSoon or canExpireSoon applies.
	watchInterval = time.Minute
	// connectGrace is how long a mirror or source can be disconnected before that is reported. A new leader of the
	// stream has to connect first. It also applies to a missing leader.
	connectGrace = 5 * time.Second
	// catchUpWindow is how long after a change the controller polls for replicas to become current.
	catchUpWindow = 30 * time.Second
	// workQueueLocks is the number of mutexes that all work queues share.
	workQueueLocks = 256
)

// gateReconfigured waits for the servers to finish moving or scaling a stream before its next change.
var gateReconfigured = wait.Gate{
	Name: "StreamReconfigured", Patience: wait.Measured, Reason: v1beta1.ReasonReconfiguring,
}

// reconfiguring returns the problem of a change that waits for an earlier one.
func (s *session) reconfiguring() *resource.Problem {
	w := gateReconfigured.Closed(
		"The servers are moving or scaling the stream. The rest of the change is applied when they finish.")
	return resource.Blocked(s.measured(w)).After(movePollInterval)
}

// A reconciler has what the sessions of one kind share.
type reconciler struct {
	access   access.Connector
	listings *listings
	accounts *accounts
	lag      lagMetrics
	quotas   *quota.Metrics
	// capacities maps a capacityKey to its *capacity.
	capacities *sync.Map
	// consumers is used only by the reconciler of NatsConsumers.
	consumers *consumers
	// advised enqueues the resources that advisories concern.
	advisories *advisories
	advised    *trigger

	kind  managed.Kind
	queue *fairqueue.Queue[reconcile.Request]
	memos sync.Map // client.ObjectKey to memo
	// workQueues serializes the changes that give subjects to the consumers of one work queue.
	workQueues keymutex.KeyMutex
}

// A memo records the last successful sync of a resource. It only saves requests, so losing it is harmless.
type memo struct {
	uid        string
	generation int64
	// digest identifies the server configuration that results from this generation.
	digest string
	// overridden names the declared fields for which the server chose another value.
	overridden string
	// kept describes the removed fields that keep their value, and immutable is status.server.immutableFields.
	kept      string
	immutable []string
	// disconnected is when an origin was first seen disconnected, or zero if all are connected.
	disconnected time.Time
	// leaderless is when the object was first seen without a leader, or zero if it has one.
	leaderless time.Time
	// notRaised says why a stream lacks the default replicas although it has the servers.
	notRaised string
	// refusedRaise is the servers' last refusal of those replicas.
	refusedRaise refusedRaise
	// tiers is the last known usage of the account.
	tiers []quota.Tier
	// isStatic is nil until the account limits storage, and then says whether spec.staticAuth declares it.
	isStatic *bool
	// drift describes the last drift that was corrected. It is reported until driftEnd, because the correction itself
	// causes an advisory, and so another reconcile.
	drift    string
	driftEnd time.Time
	// changed is the time of the last change on the server, and due the time of the next resync.
	changed, due time.Time
}

// A session is one reconcile of one resource.
type session struct {
	*reconciler
	*resource.Session
	managed.Resource

	key      client.ObjectKey
	identity owner.Identity
	site     owner.Site
	memo     memo
	// connection, conn and api are set by connect.
	connection client.ObjectKey
	conn       *nats.Conn
	api        jsapi.Client
	// parent is the result of readParent.
	parent *jsapi.Info
	// seen is the latest state of the server object, whichever resource owns it.
	seen observation
	// drift describes the drift that this reconcile corrected.
	drift string
	// unmarked is true if the server refused to update the marker. The next resync tries again.
	unmarked bool
	// transfer is set while the stream moves to another NATS cluster.
	transfer v1beta1.Transfer
	// applied becomes status.applied if the sync succeeds.
	applied v1beta1.AppliedSpec
	// hasInvalidPosition is true for a consumer whose leader has a damaged state file.
	hasInvalidPosition bool

	// commit is set only in a preview. isStreamInCommit is true if it has the NatsStream of a consumer.
	commit           Commit
	isStreamInCommit bool
}

// isPreview reports whether the session runs against a forecast of the servers, and must not write to Kubernetes.
func (s *session) isPreview() bool { return s.commit != nil }

// start returns the handler for one reconcile of a resource.
func (r *reconciler) start(loop *resource.Session, object client.Object) resource.Handler {
	s := &session{reconciler: r, Session: loop, Resource: managed.View(object), key: client.ObjectKeyFromObject(object)}
	s.identity = loop.OwnerID.Of(r.kind.Name, object)
	s.site.Cluster = loop.ClusterID
	s.Recall()
	stored, _ := r.memos.Load(s.key)
	if m, _ := stored.(memo); m.uid == s.UID() && m.generation == object.GetGeneration() {
		s.memo = m
	}

	previous := s.Status.DeepCopy()
	s.applied = previous.Applied
	return resource.Handler{
		Sync:     s.sync,
		Finalize: s.finalize,
		Explain:  s.explain,
		Report:   func(p *resource.Problem) { s.report(p, previous) },
	}
}

func (r *reconciler) forget(key client.ObjectKey) {
	r.memos.Delete(key)
	r.consumers.forget(key)
	r.advisories.forget(r.listenerOf(key))
	r.lag.set(r.kind.Name, key, nil)
	r.quotas.Set(quota.Resource{Kind: r.kind.Name, Namespace: key.Namespace, Name: key.Name}, nil)
}

// scheduleResync aligns resyncs to multiples of the period, so that the resources of a connection can share a list.
func (s *session) scheduleResync() {
	now := s.Clock.Now()
	period := s.ResyncPeriod
	if s.IsConsumer() {
		period = s.consumers.checkInterval(period)
	}
	if needsWatching(s.Resource) || s.canFillSoon() || s.seen.canExpireSoon(period) {
		period = min(period, watchInterval)
	}

	s.memo.uid = s.UID()
	s.memo.generation = s.Object.GetGeneration()
	s.memo.digest = s.seen.digest
	if s.unmarked {
		s.memo.digest = ""
	}

	// Recreating a consumer as soon as it expires would write to the server and to the status without a pause.
	if threshold := s.seen.inactiveThreshold; threshold > 0 && threshold < watchInterval {
		s.advisories.forget(s.listenerOf(s.key))
	}

	if s.drift != "" {
		s.memo.drift = s.drift
		s.memo.driftEnd = now.Add(period)
	}

	s.memo.due = now.Truncate(period).Add(period)
	s.memos.Store(s.key, s.memo)
	switch {
	case s.isTransferring():
		s.RequeueAfter(movePollInterval)
	case s.recentDrift() != "":
		s.RequeueAfter(s.memo.driftEnd.Sub(now))
	case isCatchingUp(s.Status.Server) && now.Sub(s.memo.changed) < catchUpWindow:
		s.RequeueAfter(pollInterval)
	default:
		s.RequeueAfter(s.memo.due.Sub(now))
	}
}

// recentDrift describes the drift that this reconcile has corrected, or an earlier one within the last period.
func (s *session) recentDrift() string {
	if s.drift == "" && s.Clock.Now().Before(s.memo.driftEnd) {
		return s.memo.drift
	}
	return s.drift
}

// needsWatching reports whether a resource is a stream whose state can change for the worse between two resyncs: its
// first message is not recorded yet, one server can lose it, or it depends on an origin.
func needsWatching(r managed.Resource) bool {
	if r.IsConsumer() {
		return false
	}
	server := r.Status.Server
	awaitsFirstMessage := server.HadMessages == nil
	unreplicated := len(server.Replicas) == 0
	return awaitsFirstMessage || unreplicated || len(server.Origins) > 0 || ptr.Deref(r.RecreateOnLoss, false)
}

// retryDelay returns the delay for a state that usually ends within seconds, but can last. It grows with the time
// since the condition changed.
func retryDelay(r managed.Resource, conditionType string, now time.Time) time.Duration {
	c := meta.FindStatusCondition(r.Status.Conditions, conditionType)
	if c == nil || c.Status == metav1.ConditionTrue || c.ObservedGeneration != r.Object.GetGeneration() {
		return pollInterval
	}
	elapsed := now.Sub(c.LastTransitionTime.Time)
	return min(max(elapsed/2, pollInterval), recheckInterval)
}

// explain converts the error of a reconcile to a problem.
func (s *session) explain(err error) error {
	p, known := errors.AsType[*resource.Problem](err)
	explained, isExplained := errors.AsType[*refusal.Error](err)
	switch {
	case access.IsMomentary(err):
		return resource.Skip(pollInterval, err.Error())
	case known: // p already describes it
	case s.IsDeleting():
		p = resource.Waiting(v1beta1.ReasonReconcileFailed, "Cannot delete %s: %v.", s.Title(), err).Because(err)
	case jsapi.IsReconfiguring(err):
		p = s.reconfiguring()
	case isExplained:
		p = s.refused(explained)
	case jsapi.IsTooLarge(err):
		p = resource.Stalled(v1beta1.ReasonConflict, "The configuration exceeds the server's max_payload: %v.", err).
			With(wait.EditSpec("Shorten the spec, for example with wildcard subjects"),
				wait.Do("Raise max_payload, and restart the JetStream controller, whose connection keeps the earlier limit"))
	case jsapi.IsConflict(err):
		p = resource.Waiting(v1beta1.ReasonConflict,
			"The configuration conflicts with another stream, a consumer or a limit: %v.", err).
			With(wait.Do("Change either side")).After(retryDelay(s.Resource, v1beta1.ConditionSynced, s.Clock.Now()))
	case jsapi.IsRejected(err):
		p = resource.Stalled(v1beta1.ReasonRejected, "The server rejected the configuration: %v.", err).
			With(wait.EditSpec("Correct the spec"), wait.Do("If the field is immutable, set spec.deletionPolicy to Retain, "+
				"delete this resource, and apply the corrected manifest. An existing object keeps its value, so use that"))
	case jsapi.IsStreamNotFound(err) && s.IsConsumer():
		p = resource.Blocked(gateStream.Closedf("Stream %s does not exist on the server.", s.api.Stream)).
			With(wait.Do("Create or restore it"))
	default:
		p = resource.Waiting(v1beta1.ReasonReconcileFailed, "Cannot sync %s: %v. The controller will retry.", s.Title(), err).
			With(wait.Do("Check the servers, the account's limits, the placement and the user's permissions")).Because(err)
	}

	if s.IsDeleting() {
		return p.With(wait.EditSpec("To finish the deletion without the server, set spec.deletionPolicy to Retain"))
	}
	return p
}
