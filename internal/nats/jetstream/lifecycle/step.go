package lifecycle

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/managed"
)

// ErrNeedsStream means that a decision depends on other streams. Set State.Parent for a consumer, or State.Origins for
// a stream, and ask again.
var ErrNeedsStream = errors.New("a related stream was not read")

// State is a resource and what the server reported about it.
type State struct {
	managed.Resource

	// Current is nil if the object does not exist. Parent is a consumer's stream, if it was read.
	Current, Parent *jsapi.Info
	// Origins has the streams that Current replicates, if they were read. See discard.StreamUpdate.
	Origins map[string]*jsapi.Info
	// OwnerExists reports whether a resource owns Current. See Object.
	OwnerExists bool
	// UpToDate reports that Current is the result of applying this generation, even if the server overrode a value.
	UpToDate bool
}

// A Step is the next change to a server object. The controller performs it, and its preview describes it.
type Step struct {
	Action Action
	// Declared has the fields that the spec sets, and Desired is the complete configuration after the step.
	Declared, Desired config.Config
	// Adopts is true if the step makes the resource the owner of an existing object.
	Adopts bool
	// Loss is what the step discards with the user's consent, and Cause names that consent.
	Loss  loss.Loss
	Cause string
	// Repair is an update to send although the step is blocked. It discards nothing.
	Repair config.Config
}

// Next returns the next step of a resource that is not being deleted, or a resource.Problem if it is blocked.
func (s State) Next() (next Step, err error) {
	if next.Declared, err = s.Declared(); err != nil {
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
	switch next.Action = decision.Action; next.Action {
	case Block:
		return next, s.explain(decision.Reason, next.Declared)
	case Update, Import:
		return s.update(next)
	case Recreate:
		next.Cause = "spec.recreateOnImmutableChange allows recreating the consumer"
		next.Loss, err = s.DeletionLoss()
	case Create:
	}
	owner := v1beta1.Ownership{UID: s.UID(), Origin: v1beta1.OriginCreated}
	next.Desired = config.Merge(s.Spec.Defaults(), next.Declared).OwnedBy(owner)
	return next, err
}

func (s State) input(declared config.Config) (Input, error) {
	in := Input{
		UID: s.UID(), Adoption: s.AdoptionPolicy, MayRecreate: s.MayRecreate, Status: *s.Status,
		RecreateOnLoss: ptr.Deref(s.RecreateOnLoss, false),
		AcceptedLoss:   s.Object.GetAnnotations()[v1beta1.AnnotationRecreate],
	}
	if s.Current != nil {
		current := s.Current.Config
		differences, desired := config.Differences(current, declared), current.With(declared)
		in.Object = &Object{
			Created: s.Current.CreatedAt(), Owner: current.Owner().UID, OwnerExists: s.OwnerExists,
			WrongLayout: !s.Spec.Fits(current), ImmutableChange: len(config.ImmutableChanges(current, desired)) > 0,
			Differs: len(differences) > 0,
			Harmful: slices.ContainsFunc(differences, func(f string) bool { return !discard.IsHarmless(current, desired, f) }),
		}
	} else if created, err := time.Parse(time.RFC3339, string(s.Status.Server.Created)); err == nil &&
		s.IsConsumer() && s.AdoptionPolicy == v1beta1.AdoptionAdopt {
		if s.Parent == nil {
			return in, ErrNeedsStream
		}
		in.RecreateOnLoss = s.Parent.Created.After(created)
	}
	return in, nil
}

// update blocks if it would discard something that no edit of the spec asks for.
func (s State) update(next Step) (Step, error) {
	current, owner := s.Current.Config, s.Current.Config.Owner()
	switch {
	case s.UpToDate:
		next.Desired = current
		return next, nil
	case owner.UID == s.UID():
	case s.Status.Ownership.UID == s.UID() && s.Status.Server.Created == s.Current.CreatedAt():
		owner = s.Status.Ownership
	default:
		owner, next.Adopts = v1beta1.Ownership{UID: s.UID(), Origin: v1beta1.OriginAdopted}, true
	}
	if !next.Adopts && discard.PurgesAtRestart(s.Current) {
		current = current.With(config.Config{"first_seq": nil})
	}
	next.Desired = config.Merge(current, next.Declared).OwnedBy(owner)
	effect, err := s.effectOf(next.Desired)
	if slices.Contains(effect.Fields, "inactive_threshold") && next.Desired.Int("inactive_threshold") == 0 {
		return next, resource.Stalled(v1beta1.ReasonWouldDiscard, "Any update gives %s the "+
			"consumerLimits.inactiveThreshold of stream %s, so that the server deletes it when it is unused. Remove that "+
			"limit, or set the threshold yourself: in the spec if this resource owns the consumer, and otherwise on the "+
			"server.", s.Title(), s.Parent.Name())
	}
	if fields := effect.Drifted(s.Status.Applied, current); len(fields) > 0 {
		if !next.Adopts {
			next.Repair = s.repair(current.OwnedBy(owner))
		}
		return next, resource.Stalled(v1beta1.ReasonWouldDiscard, "The %s was changed on the server, and applying %s "+
			"would discard data of %s. Set the server's values in the manifest that you apply, not with kubectl edit: "+
			"changing them back afterwards, as a GitOps tool would, discards the data.",
			s.Title(), s.Spec.Compare(fields, current), effect.Loss[:1].Objects())
	}
	next.Loss, next.Cause = effect.Loss, "the spec changes "+s.Spec.FieldNames(effect.Fields)
	return next, err
}

// repair returns the configuration if applying it changes something and discards nothing, and otherwise nil.
func (s State) repair(repaired config.Config) config.Config {
	effect, err := s.effectOf(repaired)
	if err != nil || len(effect.Fields) > 0 || len(config.Diff(s.Current.Config, repaired)) == 0 {
		return nil
	}
	return repaired
}

func (s State) effectOf(desired config.Config) (none discard.Effect, err error) {
	switch changes := config.Diff(s.Current.Config, desired); {
	case len(changes) == 0:
		return none, nil
	case s.IsConsumer() && s.Parent != nil:
		return discard.ConsumerUpdate(s.Current, s.Parent, desired), nil
	case s.IsConsumer(), s.Origins == nil && slices.Contains(changes, "sources"):
		return none, ErrNeedsStream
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
	messages, created := discard.Unprocessed(s.Current, s.Parent), s.Current.CreatedAt()
	if len(messages) == 0 || s.Object.GetAnnotations()[v1beta1.AnnotationDiscardMessages] == string(created) {
		return append(messages, discard.Position(s.Current)...), nil
	}
	if s.IsDeleting() {
		return nil, resource.Stalled(v1beta1.ReasonWouldDiscard, "deleting it would discard %s, which has Interest "+
			"retention. The stream keeps collecting messages for it. Adopt it again, or discard them with: "+
			"nats consumer rm %s %s", messages, s.Parent.Name(), s.Spec.Name)
	}
	return nil, resource.Stalled(v1beta1.ReasonWouldDiscard, "Recreating %s would discard unprocessed messages of "+
		"Interest stream %s. Wait until they are processed, revert the change, or discard them with: %s",
		s.Title(), s.Parent.Name(), s.annotateCommand(v1beta1.AnnotationDiscardMessages, created))
}

// explain describes a reason that Decide returned.
func (s State) explain(reason string, declared config.Config) *resource.Problem {
	switch reason {
	case v1beta1.ReasonDataLossSuspected:
		advice := "no longer exists. Restore it, or create an empty one"
		if s.Current != nil {
			advice = "was replaced by a new one at " + string(s.Current.CreatedAt()) + ". Restore it, or accept the loss"
		}
		return resource.Stalled(reason, "The %s had data and %s with: %s",
			s.Title(), advice, s.annotateCommand(v1beta1.AnnotationRecreate, s.Status.Server.Created))
	case v1beta1.ReasonNotFound:
		return resource.Waiting(reason, "The %s does not exist. To create it, set spec.adoptionPolicy to AdoptOrCreate.",
			s.Title())
	case v1beta1.ReasonOwnedByOther:
		owner := "UID " + s.Current.Config.Owner().UID
		if s.Current.Config.Owner().UID == "" {
			owner = "status.server.created " + string(s.Current.CreatedAt())
		}
		return resource.Stalled(reason, "The %s belongs to the resource with %s. Delete this resource. To transfer "+
			"ownership, also delete the owner with deletionPolicy Retain, then adopt the %s.", s.Title(), owner, s.Noun)
	case v1beta1.ReasonNotABucket:
		return resource.Stalled(reason, "Stream %s exists, but is not a bucket. Recreate the resource with another name.",
			s.Spec.ServerName())
	case v1beta1.ReasonImmutableField:
		immutable := config.ImmutableChanges(s.Current.Config, s.Current.Config.With(declared))
		return resource.Stalled(reason, "The server cannot update %s. Revert the change, or set "+
			"spec.recreateOnImmutableChange. Recreating the consumer discards its position.", s.Spec.FieldNames(immutable))
	case v1beta1.ReasonSpecDiffers:
		return resource.Stalled(reason, "The existing %s is not adopted, because the spec differs from it in %s. In the "+
			"manifest that you apply, remove these fields or set the server's values. You can change them after the "+
			"adoption.", s.Title(), s.Spec.Compare(config.Differences(s.Current.Config, declared), s.Current.Config))
	default:
		return resource.Stalled(reason, "The %s already exists. To manage it, set spec.adoptionPolicy to Adopt. "+
			"The adoption changes nothing, and blocks if a declared field differs from the server.", s.Title())
	}
}

func (s State) annotateCommand(annotation string, created v1beta1.Timestamp) string {
	kind := strings.ToLower(reflect.TypeOf(s.Object).Elem().Name())
	return fmt.Sprintf("kubectl annotate -n %s %s %s --overwrite %s=%s",
		s.Object.GetNamespace(), kind, s.Object.GetName(), annotation, created)
}
