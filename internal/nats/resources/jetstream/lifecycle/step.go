package lifecycle

import (
	"errors"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// ErrNeedsStream means that a decision depends on other streams. Set State.Parent for a consumer, or State.Origins for
// a stream, and ask again.
var ErrNeedsStream = errors.New("a related stream was not read")

// State is a resource and what the server reported about it.
type State struct {
	managed.Resource

	Identity owner.Identity
	Site     owner.Site
	// Current is nil if the object does not exist. Parent is a consumer's stream, if it was read.
	Current, Parent *jsapi.Info
	// Origins has the streams that Current replicates, if they were read. See discard.StreamUpdate.
	Origins map[string]*jsapi.Info
	// OwnerExists reports whether a resource owns Current. See Object.
	OwnerExists bool
	// UpToDate reports that Current is the result of applying this generation, even if the server overrode a value.
	UpToDate bool
	// Kept is Step.Kept of the step that made Current up to date.
	Kept string
}

// A Step is the next change to a server object. The controller performs it, and its preview describes it.
type Step struct {
	Action Action
	// Declared has the fields that the spec sets, and Desired is the complete configuration after the step.
	Declared, Desired config.Config
	// Adopts is true if the step makes the resource the owner of an existing object.
	Adopts bool
	// Reclaims is true if the step, or Repair, reclaims the object of an earlier incarnation.
	Reclaims bool
	// AcceptsLoss is true if the step continues with a stream that NATS has recreated empty.
	AcceptsLoss bool
	// OnlyMarks is true if the step only updates the marker of the resource's own object. The spec holds without it.
	OnlyMarks bool
	// Kept describes the fields that were removed from the spec and keep their value, or is empty.
	Kept string
	// Loss is what the step discards with the user's consent, and Cause names that consent.
	Loss  loss.Loss
	Cause string
	// Repair is an update to send although the step is blocked. It discards nothing.
	Repair config.Config
}

// Next returns the next step of a resource that is not being deleted, or a resource.Problem if it is blocked.
func (s State) Next() (next Step, err error) {
	next.Declared, err = s.Declared()
	if err != nil {
		return next, err
	}
	if s.Current != nil {
		delete(next.Declared, "first_seq") // see discard.PurgesAtRestart
	}

	in, err := s.input(next.Declared)
	if err != nil {
		return next, err
	}

	decision := Decide(in)
	next.Action = decision.Action
	switch next.Action {
	case Block:
		return next, s.explain(in, decision.Reason, next.Declared)
	case Update, Import:
		next.Reclaims = in.verdict() == owner.Reclaimable
		next.AcceptsLoss = in.Object.Emptied
		return s.update(next)
	case Recreate:
		next.Cause = "spec.recreateOnImmutableChange allows recreating the consumer"
		next.Loss, err = s.DeletionLoss()
	case Create: // it needs only the configuration below
	}

	next.Desired = config.Merge(s.Spec.Defaults(), next.Declared).OwnedBy(config.Marker{
		Ownership: v1beta1.Ownership{UID: s.UID(), Origin: v1beta1.OriginCreated},
		Identity:  s.Identity.String(),
		Cluster:   s.Site.Cluster,
		Fields:    s.SetByUser(next.Declared),
	})
	return next, err
}

// input collects what Decide needs.
func (s State) input(declared config.Config) (Input, error) {
	in := Input{
		UID:            s.UID(),
		Adoption:       s.AdoptionPolicy,
		MayRecreate:    s.MayRecreate,
		Status:         *s.Status,
		RecreateOnLoss: ptr.Deref(s.RecreateOnLoss, false),
		AcceptedLoss:   consent.Value(s.Object, v1beta1.AnnotationAcceptStreamLoss),
		Identity:       s.Identity,
		Reclaim:        consent.Value(s.Object, owner.AnnotationReclaim),
	}

	if s.Current != nil {
		current := s.Current.Config
		differences := config.Differences(current, declared)
		desired := current.With(declared)
		in.Object = &Object{
			Created:         s.Current.CreatedAt(),
			RaftGroup:       s.Current.Cluster.RaftGroup,
			Owner:           current.Owner().UID,
			OwnerExists:     s.OwnerExists,
			WrongLayout:     !s.Spec.Fits(current),
			ImmutableChange: len(config.ImmutableChanges(current, desired)) > 0,
			Identity:        current.Owner().Identity,
			Emptied:         ContentsOf(s.Current).IsEmptied(s.Identity, s.Status.Server),
			Differs:         len(differences) > 0,
			IsElsewhere:     !s.Site.Admits(current.Owner().Cluster),
			Harmful: slices.ContainsFunc(differences, func(f string) bool {
				return !discard.IsHarmless(current, desired, f)
			}),
		}
		return in, nil
	}

	// A missing adopted consumer is created again only if it was lost with its stream.
	created, err := time.Parse(time.RFC3339, string(s.Status.Server.Created))
	if err == nil && s.IsConsumer() && s.AdoptionPolicy == v1beta1.AdoptionAdopt {
		if s.Parent == nil {
			return in, ErrNeedsStream
		}
		in.RecreateOnLoss = s.Parent.Created.After(created)
	}
	return in, nil
}

// effectOf returns what updating Current to desired discards, or ErrNeedsStream.
func (s State) effectOf(desired config.Config) (discard.Effect, error) {
	changes := config.Diff(s.Current.Config, desired)
	changesOrigins := slices.Contains(changes, "sources") || slices.Contains(changes, "mirror")
	switch {
	case len(changes) == 0:
		return discard.Effect{}, nil
	case s.IsConsumer() && s.Parent != nil:
		return discard.ConsumerUpdate(s.Current, s.Parent, desired), nil
	case s.IsConsumer():
		return discard.Effect{}, ErrNeedsStream
	case changesOrigins && s.Origins == nil:
		return discard.Effect{}, ErrNeedsStream
	}
	return discard.StreamUpdate(s.Current, desired, s.Origins), nil
}

// DeletionLoss returns what deleting Current discards. The policies of a consumer do not cover the messages of its
// stream, so it returns a problem if any are at stake and the user has not acknowledged that.
func (s State) DeletionLoss() (loss.Loss, error) {
	if s.Parent == nil && s.Origins == nil {
		return nil, ErrNeedsStream
	}
	if !s.IsConsumer() {
		return discard.StreamDeletion(s.Current, s.Origins), nil
	}

	messages := discard.Unprocessed(s.Current, s.Parent)
	created := s.Current.CreatedAt()
	accept := consent.Consent{
		On:    s.Object,
		Key:   v1beta1.AnnotationAcceptMessageLoss,
		Token: string(created),
		Loss:  messages,
	}
	if len(messages) == 0 || accept.Given() {
		return append(messages, discard.Position(s.Current)...), nil
	}

	if s.IsDeleting() {
		return nil, resource.Stalled(v1beta1.ReasonWouldDiscard, "deleting it would discard %s, which has Interest "+
			"retention. The stream keeps collecting messages for it.", messages).With(wait.Do("Apply the resource again"),
			wait.Do("Otherwise, delete it", "nats", "consumer", "rm", s.Parent.Name(), s.Spec.Name).Discarding(messages...))
	}

	return nil, resource.Stalled(v1beta1.ReasonWouldDiscard, "Recreating %s would discard unprocessed messages of "+
		"Interest stream %s.", s.Title(), s.Parent.Name()).
		With(wait.EditSpec("Wait until they are processed, or revert the change"), accept.Remedy("Otherwise, discard them"))
}
