package lifecycle

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
)

// maxMarkerText bounds the parts of a marker in a message. Any client of the account can write them.
const maxMarkerText = 400

// explain describes a reason that Decide returned.
func (s State) explain(in Input, reason string, declared config.Config) *resource.Problem {
	switch reason {
	case v1beta1.ReasonDataLossSuspected:
		return resource.Stalled(reason, "The %s had data and %s with: %s",
			s.Title(), describeLoss(in.Object), s.annotateCommand(v1beta1.AnnotationRecreate, string(in.lossID())))
	case v1beta1.ReasonDisplaced:
		return resource.Stalled(reason, "%s", s.Identity.DisplacedMessage(s.Title(), printable(cmp.Or(in.holder(), in.UID))))
	case v1beta1.ReasonNotFound:
		return resource.Waiting(reason, "The %s does not exist. Create it with a NATS client, or declare its whole "+
			"configuration and set spec.adoptionPolicy to AdoptOrCreate. Omitted fields then get their defaults.",
			s.Title())
	case v1beta1.ReasonOwnedByOther:
		return s.explainOwner(in.Object)
	case v1beta1.ReasonNotABucket:
		return resource.Stalled(reason, "Stream %s exists, but is not a bucket. Recreate the resource with another name.",
			s.Spec.ServerName())
	case v1beta1.ReasonImmutableField:
		immutable := config.ImmutableChanges(s.Current.Config, s.Current.Config.With(declared))
		if s.Status.Applied.Generation == 0 {
			return resource.Stalled(reason, "The %s existed before this resource, and differs in %s. Remove these fields, or "+
				"set the server's values together with spec.recreateOnImmutableChange. Once the resource is Ready, that "+
				"setting lets you change them.",
				s.Title(), s.Spec.Compare(immutable, s.Current.Config))
		}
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

func describeLoss(object *Object) string {
	switch {
	case object == nil:
		return "no longer exists. Restore it, or create an empty one"
	case object.Emptied:
		return "has started over, as it does when all its replicas are lost. Restore it, or accept the loss"
	}
	return "was replaced by a new one at " + string(object.Created) + ". Restore it, or accept the loss"
}

func (s State) explainOwner(object *Object) *resource.Problem {
	name := "the resource with UID " + printable(object.Owner)
	if marked, valid := owner.Parse(printable(object.Identity)); valid {
		name = fmt.Sprintf("%s %s/%s with owner ID %s", marked.Kind, marked.Namespace, marked.Name, marked.ID)
	} else if object.Owner == "" {
		name = "the resource with status.server.created " + string(object.Created)
	}
	if !object.OwnerExists {
		return resource.Stalled(v1beta1.ReasonOwnedByOther, "The %s belongs to %s, which can be in another Kubernetes "+
			"cluster. To take it over, set spec.adoptionPolicy to Adopt and run: %s",
			s.Title(), name, s.annotateCommand(owner.AnnotationReclaim, printable(object.Owner)))
	}
	return resource.Stalled(v1beta1.ReasonOwnedByOther, "The %s belongs to %s. Delete this resource. To transfer "+
		"ownership instead, delete the owner with deletionPolicy Retain, and set spec.adoptionPolicy to Adopt here.",
		s.Title(), name)
}

// printable makes a part of a marker safe to use in a command that the user copies.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("-./", r) {
			return r
		}
		return '_'
	}, msgfmt.Truncate(text, maxMarkerText))
}

func (s State) annotateCommand(annotation, value string) string {
	return fmt.Sprintf("kubectl annotate -n %s %s %s --overwrite %s=%s",
		s.Object.GetNamespace(), strings.ToLower(s.Kind()), s.Object.GetName(), annotation, value)
}
