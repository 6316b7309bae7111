package lifecycle

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// maxMarkerText bounds the parts of a marker in a message. Any client of the account can write them.
const maxMarkerText = 400

// explain describes a reason that Decide returned.
func (s State) explain(in Input, reason string, declared config.Config) *resource.Problem {
	switch reason {
	case v1beta1.ReasonDataLossSuspected:
		return s.explainLoss(in)
	case v1beta1.ReasonDisplaced:
		return resource.Stalled(v1beta1.ReasonDisplaced, "%s", s.Identity.DisplacedCause(s.Title())).
			With(owner.Reclaim(s.Object, printable(cmp.Or(in.holder(), in.UID))).Remedy("To reclaim it, run"))
	case owner.ReasonOwnedByOtherCluster:
		return resource.Blocked(s.Site.Refusal(s.Title(), s.Current.Config.Owner().Cluster))
	case v1beta1.ReasonNotFound:
		return resource.Waiting(v1beta1.ReasonNotFound, "The %s does not exist.", s.Title()).
			With(wait.Do("Create it with a NATS client, or declare its whole configuration and set spec.adoptionPolicy to " +
				"AdoptOrCreate. Omitted fields then get their defaults"))
	case v1beta1.ReasonOwnedByOther:
		return s.explainOwner(in.Object)
	case v1beta1.ReasonNotABucket:
		return resource.Stalled(v1beta1.ReasonNotABucket, "Stream %s exists, but is not a bucket.", s.Spec.ServerName()).
			With(wait.Do("Recreate the resource with another name"))
	case v1beta1.ReasonImmutableField:
		immutable := config.ImmutableChanges(s.Current.Config, s.Current.Config.With(declared))
		if !in.wasSynced() {
			return resource.Stalled(v1beta1.ReasonImmutableField, "The %s existed before this resource, and differs in %s.",
				s.Title(), s.Spec.Compare(immutable, s.Current.Config)).With(wait.EditSpec("Remove these fields, or set the " +
				"server's values together with spec.recreateOnImmutableChange. Once the resource is Ready, that setting lets " +
				"you change them"))
		}
		return resource.Stalled(v1beta1.ReasonImmutableField, "The server cannot update %s.", s.Spec.FieldNames(immutable)).
			With(wait.EditSpec("Revert the change"), wait.EditSpec("Otherwise, set spec.recreateOnImmutableChange").
				Discarding(loss.Whole("the position of consumer", s.Spec.Name)))
	case v1beta1.ReasonSpecDiffers:
		return s.explainDifferences(declared)
	default:
		return resource.Stalled(v1beta1.ReasonExistsUnowned, "The %s already exists.", s.Title()).
			With(wait.EditSpec("To manage it, set spec.adoptionPolicy to Adopt. The adoption changes nothing, and blocks if " +
				"a declared field differs from the server"))
	}
}

// explainDifferences advises removing the fields, because validation refuses other edits of an immutable one.
func (s State) explainDifferences(declared config.Config) *resource.Problem {
	current := s.Current.Config
	fields := config.Differences(current, declared)
	outlook := "You can set them again after the adoption"
	if fixed := config.Unreachable(current, declared, fields); len(fixed) > 0 {
		outlook = "NATS cannot change its " + s.Spec.FieldNames(fixed) + ", even after the adoption"
	}

	return resource.Stalled(v1beta1.ReasonSpecDiffers,
		"The existing %s is not adopted, because the spec differs from it in %s.",
		s.Title(), s.Spec.Compare(fields, current)).
		With(wait.Do("Remove these fields from the manifest that you apply. " + outlook))
}

func (s State) explainLoss(in Input) *resource.Problem {
	state := "has started over, as it does when all its replicas are lost"
	way := "Otherwise, accept the loss"
	if in.Object == nil {
		state = "no longer exists"
		way = "Otherwise, create an empty one"
	} else if !in.Object.Emptied {
		state = "was replaced by a new one at " + string(in.Object.Created)
	}

	accept := consent.Consent{
		On:    s.Object,
		Key:   v1beta1.AnnotationAcceptStreamLoss,
		Token: string(in.lossID()),
		Loss:  loss.Loss{loss.Whole("the earlier messages of", s.Title())},
	}

	return resource.Stalled(v1beta1.ReasonDataLossSuspected, "The %s had data and %s.", s.Title(), state).
		With(wait.Do("Restore it"), accept.Remedy(way))
}

func (s State) explainOwner(object *Object) *resource.Problem {
	name := "the resource with UID " + printable(object.Owner)
	if marked, valid := owner.Parse(printable(object.Identity)); valid {
		name = fmt.Sprintf("%s %s/%s with owner ID %s", marked.Kind, marked.Namespace, marked.Name, marked.ID)
	} else if object.Owner == "" {
		name = "the resource with status.server.created " + string(object.Created)
		if object.RaftGroup != "" {
			name += " or status.server.raftGroup " + printable(object.RaftGroup)
		}
	}

	if !object.OwnerExists {
		return resource.Stalled(v1beta1.ReasonOwnedByOther, "The %s belongs to %s, which can be in another Kubernetes "+
			"cluster.", s.Title(), name).With(owner.Reclaim(s.Object, printable(object.Owner)).
			Remedy("To reclaim it, set spec.adoptionPolicy to Adopt and run"))
	}

	return resource.Stalled(v1beta1.ReasonOwnedByOther, "The %s belongs to %s.", s.Title(), name).
		With(wait.Do("Delete this resource"), wait.Do("To transfer ownership instead, delete the owner with "+
			"deletionPolicy Retain, and set spec.adoptionPolicy to Adopt here"))
}

// printable makes a part of a marker safe to use in a command that the user copies.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		isLetter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
		isDigit := '0' <= r && r <= '9'
		if isLetter || isDigit || strings.ContainsRune("-./", r) {
			return r
		}
		return '_'
	}, msgfmt.Truncate(text, maxMarkerText))
}
