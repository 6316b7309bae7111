package resource

import (
	"errors"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Problem is the reason why a resource is not Ready. Sync and Finalize return it as an error, possibly wrapped.
type Problem struct { //nolint:errname // resource.Problem reads better than resource.ProblemError
	// Wait is published in status.waits.
	Wait wait.Wait
	// Reason and Message become the Ready condition. They derive from Wait.
	Reason, Message string
	// RetryAfter is the delay until the next reconcile. It defaults to Env.RetryPeriod, and for a stalled resource to
	// Env.ResyncPeriod.
	RetryAfter time.Duration
	// Cause, if set, is a failed request. It is logged, counted, and retried with backoff instead of after RetryAfter.
	Cause error
}

// Error returns the message.
func (p *Problem) Error() string { return p.Message }

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.Cause }

// Patience is how long a problem from Waiting lasts before it needs the user.
const Patience = 15 * time.Minute

// Blocked returns the problem of a closed gate.
func Blocked(w wait.Wait) *Problem {
	return &Problem{Wait: w, Reason: w.Gate.ConditionReason(), Message: wait.Describe(w)}
}

// Waiting returns a problem that normally ends within Patience, such as a missing reference. The reason must be a
// documented constant that gateNames lists. The message must not contain secrets or change with time.
func Waiting(reason, format string, args ...any) *Problem {
	return Blocked(gateFor(reason, Patience).Closedf(format, args...))
}

// Stalled is like Waiting, for a problem that lasts until the user acts, such as an invalid spec.
func Stalled(reason, format string, args ...any) *Problem {
	return Blocked(gateFor(reason, 0).Closedf(format, args...))
}

// With returns a copy of the problem with more remedies.
func (p *Problem) With(remedies ...wait.Remedy) *Problem {
	return Blocked(p.Wait.With(remedies...)).After(p.RetryAfter).Because(p.Cause)
}

// IsStalled reports whether only the user can end the problem.
func (p *Problem) IsStalled() bool { return p.Wait.Gate.NeedsUser() }

// After returns a copy of the problem that is retried after the given delay.
func (p *Problem) After(delay time.Duration) *Problem {
	next := *p
	next.RetryAfter = delay
	return &next
}

// Because returns a copy of the problem that a failed request caused.
func (p *Problem) Because(cause error) *Problem {
	next := *p
	next.Cause = cause
	return &next
}

// ReasonOf returns the reason of the Problem in err, or "" if there is none.
func ReasonOf(err error) string {
	if p, found := errors.AsType[*Problem](err); found {
		return p.Reason
	}
	return ""
}

// WaitOf returns the wait of the Problem in err. For another error, the result has only a cause.
func WaitOf(err error) wait.Wait {
	if p, found := errors.AsType[*Problem](err); found {
		return p.Wait
	}
	return wait.Wait{Cause: err.Error()}
}

// WithRemedies returns the Problem in err with more remedies, or err if it has none.
func WithRemedies(err error, remedies ...wait.Remedy) error {
	if p, found := errors.AsType[*Problem](err); found {
		return p.With(remedies...)
	}
	return err
}

// Inspect returns the remedy of finding out what is wrong with another resource.
func Inspect(text, kind string, key client.ObjectKey) wait.Remedy {
	return wait.Do(text, "kubectl", "describe", strings.ToLower(kind), key.Name, "-n", key.Namespace)
}

// IgnoreProblem returns nil if err is a Problem without a cause, and err otherwise. What remains is a failed request,
// after which the caller does not know the state.
func IgnoreProblem(err error) error {
	if p, found := errors.AsType[*Problem](err); found && p.Cause == nil {
		return nil
	}
	return err
}

type skipError struct {
	why   string
	after time.Duration
}

func (e *skipError) Error() string { return e.why }

// Skip returns an error that ends the reconcile without a status write, for a state that is too brief to report or
// already reported. The next reconcile follows after the delay or, if that is zero, on the next watch event.
func Skip(after time.Duration, why string) error { return &skipError{why: why, after: after} }

// IsSkip reports whether err contains an error from Skip.
func IsSkip(err error) bool {
	_, found := errors.AsType[*skipError](err)
	return found
}

// staleDelay gives the cache time to receive the current object.
const staleDelay = 500 * time.Millisecond

// ErrReadAgain skips a reconcile whose object or observation is outdated. The next one follows shortly.
var ErrReadAgain = Skip(staleDelay, "the cached object is out of date")
