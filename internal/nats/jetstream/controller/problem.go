package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
)

// A problem is the reason why a resource is not Ready.
type problem struct{ reason, message string }

func problemf(reason, format string, args ...any) *problem {
	return &problem{reason: reason, message: fmt.Sprintf(format, args...)}
}

func (p *problem) Error() string { return p.message }

var terminalReasons = []string{
	v1beta1.ReasonOwnedByOther, v1beta1.ReasonNotABucket, v1beta1.ReasonExistsUnowned, v1beta1.ReasonSpecDiffers,
	v1beta1.ReasonImmutableField, v1beta1.ReasonRejected,
}

func (p *problem) isTerminal() bool { return slices.Contains(terminalReasons, p.reason) }

var errReconfiguring = problemf(v1beta1.ReasonReconfiguring,
	"The servers are moving or scaling the stream. The rest of the change is applied when they finish.")

// explain converts the error of a reconcile to a problem.
func (s *session) explain(err error) *problem {
	p, known := errors.AsType[*problem](err)
	switch {
	case known:
	case s.isDeleting():
		p = problemf(v1beta1.ReasonSyncFailed, "Cannot delete %s: %v.", s.title(), err)
	case jsapi.IsReconfiguring(err):
		p = errReconfiguring
	case jsapi.IsRejected(err):
		p = problemf(v1beta1.ReasonRejected, "The server rejected the configuration: %v. Correct the spec.", err)
	case jsapi.IsStreamNotFound(err) && s.api.Stream != "":
		p = problemf(v1beta1.ReasonStreamNotFound, "Stream %s does not exist on the server.", s.api.Stream)
	default:
		p = problemf(v1beta1.ReasonSyncFailed, "Cannot sync %s: %v. The controller will retry.", s.title(), err)
	}
	if s.isDeleting() {
		return problemf(p.reason, "%s To finish the deletion without the server, set spec.deletionPolicy to Retain.", p)
	}
	return p
}

// explainBlock describes a reason that lifecycle.Decide returned.
func (s *session) explainBlock(reason string, next step) *problem {
	switch reason {
	case v1beta1.ReasonDataLossSuspected:
		advice := "no longer exists. Restore it, or create an empty one"
		if s.seen.server.Created != "" {
			advice = "was replaced by a new one at " + string(s.seen.server.Created) + ". Restore it, or accept the loss"
		}
		return problemf(reason, "The %s had data and %s with: %s",
			s.title(), advice, s.annotateCommand(v1beta1.AnnotationRecreate, s.status.Server.Created))
	case v1beta1.ReasonNotFound:
		return problemf(reason, "The %s does not exist. To create it, set spec.adoptionPolicy to AdoptOrCreate.", s.title())
	case v1beta1.ReasonOwnedByOther:
		return problemf(reason, "The %s belongs to the resource with UID %s. Delete this resource. To transfer "+
			"ownership, also delete the owner with deletionPolicy Retain, then adopt the %s.",
			s.title(), s.seen.owner.UID, s.noun)
	case v1beta1.ReasonNotABucket:
		return problemf(reason, "Stream %s exists, but is not a bucket. Recreate the resource with another name.",
			s.spec.ServerName())
	case v1beta1.ReasonImmutableField:
		immutable := config.ImmutableChanges(next.current.Config, next.current.Config.With(next.declared))
		return problemf(reason, "The server cannot update %s. Revert the change, or set spec.recreateOnImmutableChange. "+
			"Recreating the consumer discards its position.", s.spec.FieldNames(immutable))
	case v1beta1.ReasonSpecDiffers:
		return problemf(reason, "The existing %s is not adopted, because the spec differs from it in %s. In the manifest "+
			"that you apply, remove these fields or set the server's values. You can change them after the adoption.",
			s.title(), s.spec.Compare(config.Differences(next.current.Config, next.declared), next.current.Config))
	default:
		return problemf(reason, "The %s already exists. To manage it, set spec.adoptionPolicy to Adopt. "+
			"The adoption changes nothing, and blocks if a declared field differs from the server.", s.title())
	}
}

func (s *session) annotateCommand(annotation string, created v1beta1.Timestamp) string {
	return fmt.Sprintf("kubectl annotate -n %s %s %s --overwrite %s=%s",
		s.key.Namespace, strings.ToLower(s.kind.name), s.key.Name, annotation, created)
}
