package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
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
		var found []*ForeignError
		for _, one := range joined.Unwrap() {
			found = append(found, Foreign(one)...)
		}
		return found
	}
	if foreign, is := errors.AsType[*ForeignError](err); is {
		return []*ForeignError{foreign}
	}
	return nil
}

// describeError returns the status message for a reconcile error and reports whether foreign objects caused it. The
// message is empty for transient errors, such as a conflict or an overloaded API server.
func describeError(err error, owner metav1.OwnerReference) (message string, foreign bool) {
	objects, kind := Foreign(err), owner.Kind
	if len(objects) == 0 {
		if isTransient(err) {
			return "", false
		}
		return err.Error(), false
	}
	names, arguments := make([]string, 0, len(objects)), make([]string, 0, len(objects))
	for _, object := range objects {
		names = append(names, object.Kind+" "+object.Name)
		arguments = append(arguments, strings.ToLower(object.Kind)+"/"+object.Name)
	}
	return fmt.Sprintf("Name conflict with existing objects that do not belong to this %s: %s. If they belong to "+
		"something else, use another name. If they were restored for this %s and have no other controller, adopt them: "+
		"kubectl annotate -n %s --overwrite %s %s=%s/%s", kind, msgfmt.Names(names), kind,
		objects[0].Namespace, strings.Join(arguments, " "), kitowner.AnnotationAdopt, kind, owner.Name), true
}

// ClassifyError returns the status message and the outcome for an error that ended a reconcile of owner. The message is
// empty for transient errors. Foreign objects are not watched, so they are polled at the given interval. All other
// errors are retried with backoff.
func ClassifyError(err error, owner metav1.OwnerReference, interval time.Duration) (why string, out outcome.Outcome) {
	why, foreign := describeError(err, owner)
	if foreign {
		return why, outcome.Retry(interval, "foreign objects")
	}
	return why, outcome.Failed(err)
}

// isInternalError reports whether the API server itself failed. An unreachable webhook has the same status code, but is
// excluded because it usually needs an administrator.
func isInternalError(err error) bool {
	return apierrors.IsInternalError(err) && !strings.Contains(err.Error(), "webhook")
}

func isTransient(err error) bool {
	for _, is := range []func(error) bool{
		apierrors.IsConflict, apierrors.IsAlreadyExists, apierrors.IsTimeout, apierrors.IsServerTimeout,
		apierrors.IsTooManyRequests, apierrors.IsServiceUnavailable, isInternalError,
	} {
		if is(err) {
			return true
		}
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}
