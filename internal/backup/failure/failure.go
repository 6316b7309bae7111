// Package failure classifies the errors of the backup agent, and retries those that can be transient.
package failure

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"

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

// IsFull reports whether a destination has no room. S3 has no code for a quota, so each service uses its own.
func IsFull(err error) bool {
	var refusal interface{ ErrorMessage() string }
	isOverQuota := errors.As(err, &refusal) && strings.Contains(strings.ToLower(fmt.Sprint(refusal)), "quota")
	return isOverQuota || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		Status(err) == http.StatusInsufficientStorage
}
