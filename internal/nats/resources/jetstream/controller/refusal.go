package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/refusal"
)

// gateRetained waits for the user to adopt, change or delete a conflicting stream or consumer that a deleted resource
// has left on the server.
var gateRetained = wait.Gate{Name: "RetainedObjectResolved", Reason: v1beta1.ReasonConflict}

// gateNothingSkipped waits for the user to delete a work queue's consumer whose new filter selects stored messages. An
// update would skip them, and the server would then remove them as acknowledged.
var gateNothingSkipped = wait.Gate{Name: "NoMessagesSkipped", Reason: v1beta1.ReasonConflict}

// explainRefusal adds the conflicting object or the exceeded limit to the error of a request. current may be nil.
func (s *session) explainRefusal(ctx context.Context, current, request config.Config, err error) error {
	return s.describeRequest(ctx, current, request).Explain(ctx, err)
}

func (s *session) describeRequest(ctx context.Context, current, request config.Config) refusal.Request {
	return refusal.Request{
		API:           s.api,
		Name:          s.Spec.ServerName(),
		Config:        request,
		Current:       current,
		Resource:      s.identity,
		SharesAccount: s.connection.Namespace != s.key.Namespace,
		IsStatic:      s.isInStaticAccount,
		IsOwned: func(other *jsapi.Info) bool {
			seen := observe(other)
			exists, err := s.ownerExists(ctx, other.Name(), seen)
			mayExistElsewhere := seen.marker.Cluster != s.site.Cluster
			return exists || mayExistElsewhere || err != nil
		},
	}
}

// checkLoads refuses a configuration that the server would accept, and with which it would later fail to load the
// stream or one of its consumers. The CRD cannot see the settings that only the server has. current may be nil.
func (s *session) checkLoads(ctx context.Context, current, desired config.Config) error {
	if pair := config.FatalPair(current, desired); pair != nil {
		return resource.Stalled(v1beta1.ReasonRejected, "The %s would have both %s and %s. NATS cannot load such a stream "+
			"again, or rebuild its replicas.", s.Title(), s.Spec.FieldNames(pair[:1]), s.Spec.FieldNames(pair[1:])).
			With(wait.EditSpec("Remove spec." + s.Spec.FieldNames(pair[:1])))
	}
	return s.describeRequest(ctx, current, desired).CheckAckLimit(ctx)
}

// reserveSubjects checks the subjects that a step adds to a work queue's consumer. No other reconcile can do the same
// for that stream until release is called, which the caller must do after an error too.
func (s *session) reserveSubjects(
	ctx context.Context, current *jsapi.Info, next lifecycle.Step,
) (release func(), err error) {
	request := s.describeRequest(ctx, nil, next.Desired)
	if current != nil && next.Action != lifecycle.Recreate {
		request.Current = current.Config
	}
	if !s.IsConsumer() || next.Desired == nil || !discard.AddsInterest(request.Current, request.Config) {
		return func() {}, nil
	}

	stream, err := s.readParent(ctx)
	if err != nil || stream.Config.Text("retention") != "workqueue" {
		return func() {}, err
	}

	key := stream.Name() + " " + stream.Created.String() // the same for every connection to its account
	s.workQueues.LockKey(key)
	return func() { _ = s.workQueues.UnlockKey(key) }, s.checkNewSubjects(ctx, request)
}

// checkNewSubjects blocks if they belong to another consumer, or if this one may have passed messages that they have.
func (s *session) checkNewSubjects(ctx context.Context, request refusal.Request) error {
	if err := request.CheckFilters(ctx); err != nil || request.Current == nil {
		return err
	}

	addsStored, err := request.AddsStoredSubjects(ctx)
	if err != nil || !addsStored {
		return err
	}

	w := gateNothingSkipped.Closedf("The new filter selects messages that work queue %s may already have. NATS would "+
		"remove those that %s has passed without delivering them, so the old filter stays.", s.api.Stream, s.Title())
	delay := retryDelay(s.Resource, v1beta1.ConditionSynced, s.Clock.Now())
	return resource.Blocked(w).With(request.Recreation("Delete the consumer")).After(delay)
}

// refused returns the problem of an explained refusal. A change of another object can end it.
func (s *session) refused(err *refusal.Error) *resource.Problem {
	message := err.Cause + "."
	if err.Reply != nil {
		message += " The server replied: " + err.Reply.Error() + "."
	}

	delay := retryDelay(s.Resource, v1beta1.ConditionSynced, s.Clock.Now())
	if err.IsRetained {
		return resource.Blocked(gateRetained.Closed(message)).With(err.Remedies...).After(delay)
	}
	if err.Reply == nil || jsapi.IsConflict(err) {
		return resource.Waiting(v1beta1.ReasonConflict, "%s", message).With(err.Remedies...).After(delay)
	}
	return resource.Waiting(v1beta1.ReasonReconcileFailed, "%s", message).With(err.Remedies...).Because(err)
}
