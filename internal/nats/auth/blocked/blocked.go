// Package blocked defines the error for a state that the auth controller reports in a condition, as opposed to a
// failed request that it retries with backoff.
package blocked

import (
	"errors"
	"fmt"
)

// Error is a condition reason and message. The message must not contain secrets or change with time.
type Error struct{ Reason, Message string }

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Errorf returns an Error with a formatted message.
func Errorf(reason, format string, args ...any) error {
	return &Error{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Reason returns the reason of the Error in err, or "" if there is none.
func Reason(err error) string {
	if found, ok := errors.AsType[*Error](err); ok {
		return found.Reason
	}
	return ""
}

// Ignore returns nil if err is an Error, and err otherwise.
func Ignore(err error) error {
	if Reason(err) != "" {
		return nil
	}
	return err
}
