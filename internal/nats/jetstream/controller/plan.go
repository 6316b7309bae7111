package controller

import (
	"context"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/lifecycle"
)

// A step is the next change to a server object. The controller performs it, and Preview describes it.
type step struct {
	action lifecycle.Action
	// current is nil for Create. desired is the complete configuration after Update or Import.
	current           *jsapi.Info
	declared, desired config.Config
	// lost is what the step discards with the user's consent, and cause names that consent.
	lost  loss.Loss
	cause string
}

// plan reads the server object and returns the next step, or a problem if the resource is blocked.
func (s *session) plan(ctx context.Context) (next step, err error) {
	if next.declared, err = s.declared(); err != nil {
		return next, err
	}
	if next.current, err = s.api.Get(ctx, s.spec.ServerName()); err != nil {
		return next, err
	}
	in, err := s.input(ctx, next.current, next.declared)
	if err != nil {
		return next, err
	}
	decision := lifecycle.Decide(in)
	switch next.action = decision.Action; next.action {
	case lifecycle.Block:
		return next, s.explainBlock(decision.Reason, next)
	case lifecycle.Create:
		return next, nil
	case lifecycle.Recreate:
		next.cause = "spec.recreateOnImmutableChange allows recreating the consumer"
		next.lost, err = s.deletionLoss(ctx, next.current)
		return next, err
	default:
		return s.planUpdate(ctx, next)
	}
}

func (s *session) input(ctx context.Context, current *jsapi.Info, declared config.Config) (lifecycle.Input, error) {
	in := lifecycle.Input{
		UID: s.uid(), Adoption: s.AdoptionPolicy, MayRecreate: s.mayRecreate, Status: *s.status,
		RecreateOnLoss: ptr.Deref(s.RecreateOnLoss, false),
		AcceptedLoss:   s.object.GetAnnotations()[v1beta1.AnnotationRecreate],
	}
	if current == nil {
		created, unknown := time.Parse(time.RFC3339, string(s.status.Server.Created))
		if unknown != nil || s.api.Stream == "" || s.AdoptionPolicy != v1beta1.AdoptionAdopt {
			return in, nil //nolint:nilerr // the resource has never had a server object
		}
		stream, err := s.api.Parent(ctx)
		in.RecreateOnLoss = err == nil && stream.Created.After(created)
		return in, err
	}
	s.seen = observe(current)
	exists, err := s.ownerExists(ctx, s.seen.owner.UID)
	differences, desired := config.Differences(current.Config, declared), current.Config.With(declared)
	in.Object = &lifecycle.Object{
		Created: s.seen.server.Created, Owner: s.seen.owner.UID, OwnerExists: exists,
		WrongLayout:     !s.spec.Fits(current.Config),
		ImmutableChange: len(config.ImmutableChanges(current.Config, desired)) > 0,
		Differs:         len(differences) > 0,
		Harmful: slices.ContainsFunc(differences, func(field string) bool {
			return !discard.IsHarmless(current.Config, desired, field)
		}),
	}
	return in, err
}

// planUpdate blocks an update that would discard something because of a field that the user has not edited.
func (s *session) planUpdate(ctx context.Context, next step) (step, error) {
	current := next.current
	if s.seen.digest == s.memo.digest { // prevents a loop if the server overrides a declared value
		next.desired = current.Config
		return next, nil
	}
	owner, _ := s.marker()
	next.desired = config.Merge(current.Config, next.declared).OwnedBy(owner)
	var effect discard.Effect
	if s.api.Stream == "" {
		effect = discard.StreamUpdate(current, next.desired)
	} else if len(discard.ConsumerRisks(current.Config, next.desired)) > 0 {
		stream, err := s.api.Parent(ctx)
		if err != nil {
			return next, err
		}
		effect = discard.ConsumerUpdate(current, stream, next.desired)
	}
	if fields := effect.Unrequested(s.status.Applied, next.declared); len(fields) > 0 {
		return next, problemf(v1beta1.ReasonWouldDiscard, "The %s differs from its spec in %s, and restoring that would "+
			"discard data of %s. Set the server's values in the spec. To discard the data, change them back afterwards.",
			s.title(), s.spec.Compare(fields, current.Config), effect.Loss[:1].Objects())
	}
	next.lost, next.cause = effect.Loss, "the spec changes "+s.spec.FieldNames(effect.Fields)
	return next, nil
}

// deletionLoss returns what deleting the server object discards. The policies of a consumer do not cover the messages
// of its stream, so it returns a problem if any are at stake and the user has not acknowledged that.
func (s *session) deletionLoss(ctx context.Context, current *jsapi.Info) (loss.Loss, error) {
	if s.api.Stream == "" {
		return discard.StreamDeletion(current), nil
	}
	stream, err := s.api.Parent(ctx)
	if err != nil {
		return nil, err
	}
	messages, created := discard.Unprocessed(current, stream), observe(current).server.Created
	if len(messages) == 0 || s.object.GetAnnotations()[v1beta1.AnnotationDiscardMessages] == string(created) {
		return append(messages, discard.Position(current)...), nil
	}
	if s.isDeleting() {
		return nil, problemf(v1beta1.ReasonWouldDiscard, "deleting it would discard %s, which has Interest retention. "+
			"The stream keeps collecting messages for it. Adopt it again, or discard them with: nats consumer rm %s %s",
			messages, s.api.Stream, s.spec.Name)
	}
	return nil, problemf(v1beta1.ReasonWouldDiscard, "Recreating %s would discard unprocessed messages of Interest "+
		"stream %s. Wait until they are processed, revert the change, or discard them with: %s",
		s.title(), s.api.Stream, s.annotateCommand(v1beta1.AnnotationDiscardMessages, created))
}
