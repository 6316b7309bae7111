package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/refusal"
)

// gateRetained waits for the user to adopt, change or delete a conflicting stream or consumer that a deleted resource
// has left on the server.
var gateRetained = wait.Gate{Name: "RetainedObjectResolved", Reason: v1beta1.ReasonConflict}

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
		IsOwned: func(other *jsapi.Info) bool {
			seen := observe(other)
			exists, err := s.ownerExists(ctx, other.Name(), seen)
			mayExistElsewhere := seen.marker.Cluster != s.site.Cluster
			return exists || mayExistElsewhere || err != nil
		},
	}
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
