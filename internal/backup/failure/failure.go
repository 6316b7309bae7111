// Package failure classifies the errors of the backup agent, and retries those that can be transient.
package failure

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

type classifiedError struct {
	error
	reason task.Reason
}

func (e classifiedError) Unwrap() error { return e.error }

// New returns an error with a reason.
func New(reason task.Reason, format string, args ...any) error {
	return classifiedError{error: fmt.Errorf(format, args...), reason: reason}
}

// Wrap gives err a reason, unless it is nil or already has one.
func Wrap(reason task.Reason, err error) error {
	if err == nil || Reason(err) != "" {
		return err
	}
	return classifiedError{error: err, reason: reason}
}

// Reason returns the reason of err, or "" if it has none.
func Reason(err error) task.Reason {
	classified, _ := errors.AsType[classifiedError](err)
	return classified.reason
}

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// Final returns an error that Retry does not retry.
func Final(err error) error { return finalError{err} }

// Status returns the HTTP status of the response that caused err, or 0. JetStream errors use the same codes.
func Status(err error) int {
	var response interface{ HTTPStatusCode() int }
	if errors.As(err, &response) {
		return response.HTTPStatusCode()
	}
	return 0
}

// Code returns the S3 error code of the response that caused err, or "".
func Code(err error) string {
	var response interface{ ErrorCode() string }
	if errors.As(err, &response) {
		return response.ErrorCode()
	}
	return ""
}

var retryDelays = []time.Duration{200 * time.Millisecond, time.Second, 4 * time.Second, 15 * time.Second}

// Retry calls attempt until it succeeds or fails permanently, at most five times within about 20 seconds.
func Retry(ctx context.Context, attempt func() error) error {
	err := attempt()
	for _, delay := range retryDelays {
		if err == nil || ctx.Err() != nil || isPermanent(err) {
			break
		}
		slog.Warn("Retrying", "error", err, "delay", delay)
		select {
		case <-ctx.Done():
			return err
		case <-time.After(delay):
			err = attempt()
		}
	}
	return err
}

// IsFull reports whether a destination has no room. S3 has no code for a quota, so each service uses its own.
func IsFull(err error) bool {
	var refusal interface{ ErrorMessage() string }
	isOverQuota := errors.As(err, &refusal) && strings.Contains(strings.ToLower(fmt.Sprint(refusal)), "quota")
	return isOverQuota || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		Status(err) == http.StatusInsufficientStorage
}

func isPermanent(err error) bool {
	switch Reason(err) {
	case task.Corrupt, task.RunNotFound, task.WouldOverwrite, task.NoRoom:
		return true
	default:
		_, isFinal := errors.AsType[finalError](err)
		return isFinal || isRefusedByVolume(err) || isRefusedByServer(err)
	}
}

func isRefusedByVolume(err error) bool {
	refusals := []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EACCES, syscall.ELOOP}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

func isRefusedByServer(err error) bool {
	status := Status(err)
	isClientError := status >= http.StatusBadRequest && status < http.StatusInternalServerError
	return isClientError && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}
