package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A ForeignError reports that an object with a rendered name exists but the intended owner does not control it. The
// object was not modified.
type ForeignError struct{ Kind, Namespace, Name string }

func (e *ForeignError) Error() string {
	return fmt.Sprintf("%s %s/%s already exists and does not belong to this resource", e.Kind, e.Namespace, e.Name)
}

// ForeignErrors returns one ForeignError per name, joined. It returns nil if names is empty.
func ForeignErrors(kind, namespace string, names []string) error {
	errs := make([]error, 0, len(names))
	for _, name := range names {
		errs = append(errs, &ForeignError{Kind: kind, Namespace: namespace, Name: name})
	}
	return errors.Join(errs...)
}

// Foreign returns every ForeignError in err's tree of wrapped and joined errors, in order.
func Foreign(err error) []*ForeignError {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return lists.FlatMap(joined.Unwrap(), Foreign)
	}
	if foreign, is := errors.AsType[*ForeignError](err); is {
		return []*ForeignError{foreign}
	}
	return nil
}

const reasonFailed = "ReconcileFailed"

var (
	// GateRequest waits for a failed request to succeed when it is retried.
	GateRequest = wait.Gate{Name: "RequestSucceeds", Patience: wait.Brief, Reason: reasonFailed}
	// GateAccepted waits for a change after the API server has rejected an object as invalid.
	GateAccepted = wait.Gate{Name: "ObjectAccepted", Reason: reasonFailed}
	// GateNames waits for objects that have the resource's names, but do not belong to it, to be adopted or removed.
	GateNames = wait.Gate{Name: "NamesAvailable", Reason: reasonFailed}
)

// Classify returns the outcome for an error that ended a reconcile of owner. It has one wait, unless the error is
// transient or a decision was stale. Foreign objects are not watched, so they are polled at the given interval. All
// other errors are retried with backoff.
func Classify(err error, owner metav1.OwnerReference, interval time.Duration) outcome.Outcome {
	objects := Foreign(err)
	stopped, isStopped := errors.AsType[*recreate.StoppedError](err)
	_, isUnrecorded := errors.AsType[*transaction.JournalError](err)
	switch {
	case errors.Is(err, transaction.ErrStale):
		return outcome.Stale(err.Error())
	case isUnrecorded:
		return outcome.Failed(err) // the status cannot be written
	case isStopped:
		return outcome.Blocked(interval, stopped.Wait)
	case len(objects) > 0:
		return outcome.Blocked(interval, nameConflict(objects, owner))
	case isTransient(err):
		out := outcome.Failed(err)
		out.Outage = GateRequest.If(!apierrors.IsConflict(err), err.Error())
		return out
	case apierrors.IsInvalid(err):
		rejected := GateAccepted.Closed(err.Error()).With(wait.EditSpec("Correct or revert the spec"))
		return outcome.Failed(err).With(rejected)
	}
	return outcome.Failed(err).With(GateRequest.Closed(err.Error()))
}

// briefOutage is how long transient errors of the API server leave a status unchanged.
const briefOutage = time.Minute

// Outages remembers since when the reconciles of each object have ended with transient errors. The zero value is ready.
type Outages struct{ since sync.Map }

// Report takes the outcome of each reconcile, and returns a wait once transient errors have lasted a minute.
func (o *Outages) Report(key client.ObjectKey, out outcome.Outcome, now time.Time) wait.Wait {
	if !out.Outage.Blocks() {
		o.Forget(key)
		return wait.Wait{}
	}

	since, _ := o.since.LoadOrStore(key, now)
	if now.Sub(since.(time.Time)) >= briefOutage {
		return out.Outage
	}
	return wait.Wait{}
}

// Forget ends the outage of an object.
func (o *Outages) Forget(key client.ObjectKey) { o.since.Delete(key) }

func nameConflict(foreign []*ForeignError, owner metav1.OwnerReference) wait.Wait {
	var names []string
	var objects []client.Object
	for _, object := range foreign {
		name := object.Kind + " " + object.Name
		if slices.Contains(names, name) {
			continue // several checks can find the same object
		}
		names = append(names, name)
		objects = append(objects, consent.Object(object.Kind, object.Namespace, object.Name, nil))
	}

	adopt := consent.Consent{Key: kitowner.AnnotationAdopt, Token: owner.Kind + "/" + owner.Name}
	return GateNames.Closedf("Name conflict with existing objects that do not belong to this %s: %s",
		owner.Kind, msgfmt.Names(names)).With(
		wait.Do("If they belong to something else, use another name"),
		adopt.RemedyFor("If they were restored for this "+owner.Kind+" and have no other controller, adopt them", objects...))
}

// IsRefusal reports whether authorization, validation or admission has rejected a request. Any other error leaves open
// whether the request is acceptable.
func IsRefusal(err error) bool {
	isForbidden := apierrors.IsForbidden(err) && !isOwnerKindUnknown(err)
	return isForbidden || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

// isOwnerKindUnknown reports whether the API server could not check an owner reference, because the owner's CRD is new.
// The admission plugin OwnerReferencesPermissionEnforcement, which OpenShift enables, looks the kind up in a cache that
// it renews every 30 seconds. Until then it answers Forbidden, whatever the operator's permissions are.
func isOwnerKindUnknown(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "cannot find RESTMapping for APIVersion")
}

// isInternalError reports whether the API server itself failed. An unreachable webhook has the same status code, but is
// excluded because it usually needs an administrator.
func isInternalError(err error) bool {
	return apierrors.IsInternalError(err) && !strings.Contains(err.Error(), "webhook")
}

func isTransient(err error) bool {
	stale := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
	timedOut := apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err) || errors.Is(err, context.DeadlineExceeded)
	unavailable := apierrors.IsTooManyRequests(err) || apierrors.IsServiceUnavailable(err) || isInternalError(err)
	return stale || timedOut || unavailable || isOwnerKindUnknown(err) || errors.Is(err, context.Canceled)
}
