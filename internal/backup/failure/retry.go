package failure

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	// defaultPatience covers an outage of a minute, and the time that a service needs to recover from it.
	defaultPatience = 90 * time.Second
	// outageDelay is the time between two attempts during an outage, once retryDelays are used up.
	outageDelay = 5 * time.Second
)

var retryDelays = []time.Duration{200 * time.Millisecond, time.Second, 4 * time.Second, 15 * time.Second}

type patienceKey struct{}

// WithPatience returns a context in which Retry waits that long for the end of an outage, instead of 90 seconds.
func WithPatience(ctx context.Context, patience time.Duration) context.Context {
	return context.WithValue(ctx, patienceKey{}, patience)
}

// Retry calls attempt until it succeeds or fails permanently. It waits 90 seconds for the end of an outage, and then
// returns a final error, so that an enclosing Retry does not wait again. It repeats the attempt four times within about
// 20 seconds after any other error, such as a download that breaks off.
func Retry(ctx context.Context, attempt func() error) error {
	patience, isSet := ctx.Value(patienceKey{}).(time.Duration)
	if !isSet {
		patience = defaultPatience
	}

	plan := backoff{patience: patience}
	for {
		began := time.Now()
		err := attempt()
		if err == nil || ctx.Err() != nil || isPermanent(err) {
			return err
		}
		delay, hasNext := plan.next(IsOutage(err), time.Since(began))
		switch {
		case !hasNext && IsOutage(err):
			return Final(err)
		case !hasNext:
			return err
		}

		slog.Warn("Retrying", "error", err, "delay", delay)
		if sleep.For(ctx, delay) != nil {
			return err
		}
	}
}

// A backoff counts outages apart from other errors, because an outage often begins with a broken transfer.
type backoff struct {
	patience time.Duration
	// others counts the errors that were no outage. unanswered counts the attempts of the current outage, the first of
	// which failed at since.
	others, unanswered int
	since              time.Time
}

// next records a failed attempt that took that long, and returns the delay before the next one.
func (b *backoff) next(isOutage bool, took time.Duration) (delay time.Duration, hasNext bool) {
	if !isOutage {
		b.unanswered = 0
		b.others++
		return retryDelays[min(b.others, len(retryDelays))-1], b.others <= len(retryDelays)
	}

	// After an attempt that ran for a long time, this is another outage.
	if b.unanswered > 0 && took > defaultPatience && b.others < len(retryDelays) {
		b.unanswered = 0
		b.others++
	}
	if b.unanswered == 0 {
		b.since = time.Now()
	}
	b.unanswered++
	if b.unanswered <= len(retryDelays) {
		return min(retryDelays[b.unanswered-1], outageDelay), true
	}
	return outageDelay, time.Since(b.since) < b.patience
}

type (
	finalError     struct{ error }
	temporaryError struct{ error }
	outageError    struct{ error }
)

func (e finalError) Unwrap() error     { return e.error }
func (e temporaryError) Unwrap() error { return e.error }
func (e outageError) Unwrap() error    { return e.error }

// Final returns an error that Retry does not retry.
func Final(err error) error { return finalError{err} }

// Temporary returns an error that Retry retries although a server has refused the request.
func Temporary(err error) error { return temporaryError{err} }

// Outage returns an error for which IsOutage is true. The errors of S3 requests do not need it.
func Outage(err error) error { return outageError{err} }

// IsOutage reports whether a service was unreachable, did not answer, or has answered that it is unavailable or busy.
func IsOutage(err error) bool {
	_, isMarked := errors.AsType[outageError](err)
	_, isUnanswered := errors.AsType[*smithyhttp.RequestSendError](err)
	_, isThrottled := retry.DefaultThrottleErrorCodes[Code(err)]
	_, isTimeout := retry.DefaultRetryableErrorCodes[Code(err)] // Amazon S3 sends these with status 400
	reply, isReply := errors.AsType[*smithyhttp.ResponseError](err)
	return isMarked || isUnanswered || isThrottled || isTimeout || (isReply && isUnavailable(reply.HTTPStatusCode()))
}

func isUnavailable(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented, http.StatusInsufficientStorage:
		return false
	}
	return status >= http.StatusInternalServerError
}

func isPermanent(err error) bool {
	switch Reason(err) {
	case task.Corrupt, task.RunNotFound, task.WouldOverwrite, task.NoRoom:
		return true
	default:
		_, isFinal := errors.AsType[finalError](err)
		_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
		return isFinal || isUntrusted || isRefusedByVolume(err) || isRefusedByServer(err)
	}
}

func isRefusedByVolume(err error) bool {
	refusals := []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EACCES, syscall.ELOOP}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

func isRefusedByServer(err error) bool {
	status := Status(err)
	isClientError := status >= http.StatusBadRequest && status < http.StatusInternalServerError
	_, isTemporary := errors.AsType[temporaryError](err)
	// If the reply to the completion of an upload in parts is lost, the repeated request no longer finds the upload.
	isForgotten := Code(err) == "NoSuchUpload"
	return isClientError && !isTemporary && !isForgotten && !isUnavailable(status) && !IsOutage(err)
}
