package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

// Class categorizes a failed call by what is known about its effect.
type Class string

const (
	// Refused means that the request was rejected and changed nothing. An immediate retry will not help.
	Refused Class = "refused"
	// AccessDenied means that the member rejected the token. Nothing changed.
	AccessDenied Class = "access denied"
	// Unavailable means that the member was unreachable or that a read-only call failed. Nothing changed.
	Unavailable Class = "unavailable"
	// Ambiguous means that a mutating request was sent and then timed out, lost its connection or got an internal
	// error. Read the affected state before retrying.
	Ambiguous Class = "ambiguous"
	// NotUnderstood means that the response does not match the API of Garage 2.0 to 2.4.
	NotUnderstood Class = "not understood"
)

// An Error describes a failed call. It never contains the token.
type Error struct {
	Class Class
	// Call is the endpoint name, and Base is the member's URL.
	Call, Base string
	// Message gives the details, usually from Garage, as one line of at most 500 bytes.
	Message string

	code, region string
	mutates      bool
	// tooLarge is true if the call succeeded, but its reply was too large to read.
	tooLarge bool
	cause    error
}

// Error returns the endpoint, URL, class and message.
func (e *Error) Error() string {
	return fmt.Sprintf("call %s on Garage at %s: %s: %s", e.Call, e.Base, e.Class, e.Message)
}

// Unwrap returns context.DeadlineExceeded, context.Canceled or memlimit.ErrExhausted if that ended the call, and nil
// otherwise. Errors from net/http are not wrapped because they can contain the token.
func (e *Error) Unwrap() error { return e.cause }

// Error codes of refused calls, for errors.Is. They match only Garage's own error body, never a proxy's status 404.
var (
	ErrNoSuchBucket      = errors.New("NoSuchBucket")
	ErrNoSuchKey         = errors.New("NoSuchAccessKey")
	ErrNoSuchObject      = errors.New("NoSuchKey")
	ErrBucketExists      = errors.New("BucketAlreadyExists")
	ErrKeyExists         = errors.New("KeyAlreadyExists")
	ErrBucketNotEmpty    = errors.New("BucketNotEmpty")
	ErrInvalidBucketName = errors.New("InvalidBucketName")
	ErrInvalidRequest    = errors.New("InvalidRequest")
)

// Is reports whether Garage refused the call with the given error code.
func (e *Error) Is(target error) bool { return e.code != "" && e.code == target.Error() }

// IgnoreNotFound returns nil if Garage reported that a bucket or key does not exist, and err otherwise.
func IgnoreNotFound(err error) error {
	if errors.Is(err, ErrNoSuchBucket) || errors.Is(err, ErrNoSuchKey) {
		return nil
	}
	return err
}

// IsTooLarge reports whether the call succeeded but its reply was too large to read. The owner of a bucket decides the
// size of every reply that describes it.
func IsTooLarge(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.tooLarge
}

// IgnoreTooLarge returns nil if IsTooLarge(err), and err otherwise.
func IgnoreTooLarge(err error) error {
	if IsTooLarge(err) {
		return nil
	}
	return err
}

// IsUnread reports whether the member answered, but its reply exceeded the size limit or the memory budget.
func IsUnread(err error) bool {
	return IsTooLarge(err) || errors.Is(err, memlimit.ErrExhausted)
}

// RegionOf returns the S3 region in an error from Garage, or "". No successful reply of the Admin API has it.
func RegionOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.region
	}
	return ""
}

// MayHaveHappened reports whether the call may have changed the cluster despite the error. It is false for read-only
// calls and for requests that were rejected or never sent.
func (e *Error) MayHaveHappened() bool {
	return e.mutates && (e.Class == Ambiguous || e.Class == NotUnderstood)
}

// maxMessage limits Error.Message, in bytes.
const maxMessage = 500

// fail creates an Error. All call errors must be created here, so that secrets are always redacted.
func (c *Client) fail(op call, class Class, message string) *Error {
	// The message is cut first, because the steps below multiply its size.
	maxInput := 16*maxMessage + 2*len(c.token())
	message = message[:min(len(message), maxInput)]

	message = hide(message, c.token(), "[token]")
	message = hide(message, op.secret, "[secret key]")
	message = strings.ToValidUTF8(message, "?")
	message = strings.Join(strings.Fields(message), " ")
	if len(message) > maxMessage {
		message = strings.ToValidUTF8(message[:maxMessage-len("…")], "") + "…"
	}

	return &Error{
		Class:   class,
		Call:    op.endpoint,
		Base:    c.base,
		Message: cmp.Or(message, "no error message"),
		mutates: op.mutates,
	}
}

// hide replaces the secret in a message, in its plain and its escaped forms.
func hide(message, secret, placeholder string) string {
	if secret == "" {
		return message
	}

	quoted := strconv.Quote(secret) // quotes and backslashes are escaped in JSON and by %q
	inJSON, _ := json.Marshal(secret)
	return strings.NewReplacer(
		secret, placeholder,
		quoted[1:len(quoted)-1], placeholder,
		string(inJSON[1:len(inJSON)-1]), placeholder,
	).Replace(message)
}

// transportError classifies a request that got no complete response.
func (c *Client) transportError(op call, err error) *Error {
	class := Unavailable
	network, isNetwork := errors.AsType[*net.OpError](err)
	neverSent := isNetwork && network.Op == "dial"
	if op.mutates && !neverSent {
		class = Ambiguous
	}

	e := c.fail(op, class, err.Error())
	for _, cause := range []error{context.DeadlineExceeded, context.Canceled, memlimit.ErrExhausted} {
		if errors.Is(err, cause) {
			e.cause = cause
		}
	}
	return e
}

// status classifies a response with a status other than 200.
func (c *Client) status(op call, status int, body []byte) *Error {
	if status == http.StatusForbidden {
		return c.fail(op, AccessDenied, "check that the token is the admin_token of this member")
	}

	var parsed struct{ Code, Message, Region string }
	err := decode(body, func(o *object) {
		parsed.Code = required[string](o, "code")
		parsed.Message = required[string](o, "message")
		parsed.Region, _ = maybe[string](o, "region").Get()
	})
	if err != nil {
		if status >= http.StatusInternalServerError {
			return c.fail(op, op.uncertainClass(), fmt.Sprintf("status %d", status))
		}
		return c.fail(op, NotUnderstood, fmt.Sprintf("status %d without a Garage error body", status))
	}

	e := c.apiError(op, status, parsed.Code, parsed.Message)
	e.region = strings.Clone(parsed.Region[:min(len(parsed.Region), maxMessage)]) // it is cached
	return e
}

// nodeErrorPattern matches a per-node error such as "InvalidRequest (400): Bad request: …". Other text indicates an RPC
// failure between nodes.
var nodeErrorPattern = regexp.MustCompile(`^([A-Za-z]+) \(([0-9]{3})\): (?s:(.*))$`)

// nodeError classifies the error entry in a per-node response with status 200.
func (c *Client) nodeError(op call, text string) *Error {
	parts := nodeErrorPattern.FindStringSubmatch(text)
	if parts == nil {
		return c.fail(op, op.uncertainClass(), text)
	}
	status, _ := strconv.Atoi(parts[2]) // three digits
	return c.apiError(op, status, parts[1], parts[3])
}

// apiError classifies an error by Garage's status, code and message.
func (c *Client) apiError(op call, status int, code, message string) *Error {
	switch {
	case code == "AccessDenied":
		return c.fail(op, AccessDenied, message)
	case status < http.StatusBadRequest:
		return c.fail(op, NotUnderstood, fmt.Sprintf("status %d with the error %s: %s", status, code, message))
	case status < http.StatusInternalServerError || isRefusal(code, message):
		e := c.fail(op, Refused, message)
		e.code = code
		return e
	}
	return c.fail(op, op.uncertainClass(), message)
}

// refusals lists the prefixes of validation failures that Garage reports as internal errors. Garage returns all of them
// before changing anything. An unlisted failure of a mutating call is Ambiguous, which is safe.
var refusals = []string{
	// ApplyClusterLayout.
	"Invalid new layout version",
	"The number of nodes with positive capacity ",
	"The number of zones with non-gateway nodes ",
	"There are more than 256 non-gateway nodes ",
	"The storage capacity of the cluster is too small",
	"Layout check returned an error: ",
	// CreateMetadataSnapshot.
	"Cannot acquire lock, another snapshot might be in progress",
	// LaunchRepairOperation of a scrub where disable_scrub is set.
	"scrub worker is not running",
	// GetWorkerVariable and SetWorkerVariable.
	"variable does not exist",
	"Cannot set value of ",
	"invalid value: ",
	"Invalid number of resync workers",
}

// isRefusal reports whether an internal error is one of the refusals.
func isRefusal(code, message string) bool {
	message = strings.Join(strings.Fields(strings.TrimPrefix(message, "Internal error: ")), " ")
	return code == "InternalError" && slices.ContainsFunc(refusals, func(begins string) bool {
		return strings.HasPrefix(message, begins)
	})
}
