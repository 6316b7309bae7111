package controller

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
)

const (
	// pollInterval applies to states that usually end within seconds.
	pollInterval = time.Second
	// recheckInterval applies to states that end without a Kubernetes event, such as a missing stream.
	recheckInterval = 30 * time.Second
	// unusedInterval applies to streams without a first message, whose loss could not be detected yet, and to
	// streams with recreateOnLoss.
	unusedInterval = time.Minute
	// catchUpWindow is how long after a change the controller polls for replicas to become current.
	catchUpWindow = 30 * time.Second
)

var (
	errNoSlot = errors.New("waiting for other reconciles on this connection")
	errStale  = errors.New("the resource changed during the reconcile")
)

// reconciler runs the shared lifecycle for one kind.
type reconciler struct {
	*Controller

	kind  kind
	slots *slots
	memos sync.Map // client.ObjectKey to memo
	// backoff is reset when a resource has synced or no longer exists.
	backoff rateLimiter
}

// A memo records the last successful sync of a resource. It only saves requests, so losing it is harmless.
type memo struct {
	uid        string
	generation int64
	// digest identifies the server configuration that results from this generation.
	digest string
	// overridden names the declared fields for which the server chose another value.
	overridden string
	// changed is the time of the last change on the server, and due the time of the next resync.
	changed, due time.Time
}

// A session is one reconcile of one resource.
type session struct {
	*reconciler
	resource

	key  client.ObjectKey
	memo memo
	// conn and api are set by connect.
	conn *nats.Conn
	api  jsapi.Client
	// seen is the latest state of the server object, whichever resource owns it.
	seen observation
	// drift describes the drift that this reconcile corrected.
	drift string
	// transfer is set while the stream moves to another NATS cluster.
	transfer v1beta1.Transfer
}

// Reconcile implements reconcile.Reconciler.
func (r *reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	key, object := request.NamespacedName, r.kind.newObject()
	defer r.slots.release(key)
	if err := r.client.Get(ctx, key, object); err != nil {
		r.memos.Delete(key)
		r.backoff.Forget(request)
		r.Metrics.Forget(r.kind.name, key)
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	s := &session{reconciler: r, resource: view(object), key: key}
	stored, _ := r.memos.Load(key)
	if m, _ := stored.(memo); m.uid == s.uid() && m.generation == object.GetGeneration() {
		s.memo = m
	}
	out := s.run(ctx)
	r.Metrics.Conditions(r.kind.name, key, s.status.Conditions)
	return outcome.Result(out)
}

func (s *session) run(ctx context.Context) outcome.Outcome {
	if s.isDeleting() {
		if err := s.finalize(ctx); err != nil {
			return s.fail(ctx, err)
		}
		return outcome.Continue()
	}
	if s.has(v1beta1.ConditionTerminal) {
		if s.TerminalPolicy != v1beta1.TerminalRetry {
			return outcome.Wait("a spec change")
		}
		if next := s.status.NextCheckTime; next != nil && time.Until(next.Time) > 0 {
			return outcome.Retry(time.Until(next.Time), "terminal")
		}
	}
	if err := s.sync(ctx); err != nil {
		return s.fail(ctx, err)
	}
	if err := s.writeStatus(ctx, nil); err != nil {
		return outcome.Failed(err)
	}
	s.backoff.Forget(reconcile.Request{NamespacedName: s.key})
	return s.scheduleResync()
}

// scheduleResync aligns resyncs to multiples of the period, so that the resources of a connection can share a list.
func (s *session) scheduleResync() outcome.Outcome {
	period := s.ResyncPeriod
	if s.api.Stream == "" && s.status.Server.HadMessages == nil || ptr.Deref(s.RecreateOnLoss, false) {
		period = min(period, unusedInterval)
	}
	s.memo.uid, s.memo.generation, s.memo.digest = s.uid(), s.object.GetGeneration(), s.seen.digest
	s.memo.due = time.Now().Truncate(period).Add(period)
	s.memos.Store(s.key, s.memo)
	switch {
	case s.transfer.To != "":
		return outcome.Retry(min(period, movePollInterval), "the stream is moving")
	case s.drift != "":
		return outcome.Retry(period, "keep DriftCorrected visible")
	case isCatchingUp(s.status.Server) && time.Since(s.memo.changed) < catchUpWindow:
		return outcome.Retry(pollInterval, "replicas are catching up")
	}
	return outcome.Retry(time.Until(s.memo.due), "resync")
}

// isMomentary reports whether err resolves by itself and is not worth a status update.
func isMomentary(err error) bool {
	return errors.Is(err, errNoSlot) || errors.Is(err, errStale) || errors.Is(err, connect.ErrConnecting) ||
		errors.Is(err, nats.ErrConnectionClosed) || apierrors.IsConflict(err) || apierrors.IsNotFound(err)
}

// fail reports err in the status and schedules the next attempt.
func (s *session) fail(ctx context.Context, err error) outcome.Outcome {
	if errors.Is(err, errNoSlot) {
		return outcome.Wait("a slot")
	}
	if isMomentary(err) {
		return outcome.Retry(pollInterval, err.Error())
	}
	p := s.explain(err)
	if err := s.writeStatus(ctx, p); err != nil {
		return outcome.Failed(err)
	}
	switch {
	case p.reason == v1beta1.ReasonSyncFailed:
		return outcome.Failed(err)
	case p.reason == v1beta1.ReasonReconfiguring:
		return outcome.Retry(2*pollInterval, p.reason)
	case p.isTerminal():
		return outcome.Retry(s.ResyncPeriod, p.reason) // run applies the terminal policy
	}
	return outcome.Retry(min(recheckInterval, s.ResyncPeriod), p.reason)
}
