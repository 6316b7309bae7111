package jsapi

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
)

// Error codes of the JetStream API.
const (
	codeAccountResources      = 10002
	codeNoPeers               = 10005
	codeConsumerCreate        = 10012
	codeConsumerInUse         = 10013
	codeConsumerNotFound      = 10014
	codeConsumerLimit         = 10026
	codeStreamLimit           = 10027
	codeInvalidConfig         = 10052
	codeStreamExists          = 10058
	codeStreamNotFound        = 10059
	codeSubjectOverlap        = 10065
	codeStreamUpdate          = 10069
	codeNotClustered          = 10074
	codeNoLimits              = 10120
	codeMoveInProgress        = 10124
	codeNoMoveToCancel        = 10129
	codeConsumerExists        = 10148
	codeNoConsumerToUpdate    = 10149
	codeReconfigureInProgress = 10226
)

// An Error is an error reply of the JetStream API.
type Error struct {
	// Status is similar to an HTTP status code.
	Status      int    `json:"code"`
	Code        int    `json:"err_code"`
	Description string `json:"description"`
}

func (e *Error) Error() string { return fmt.Sprintf("%s (error %d)", e.Description, e.Code) }

var (
	errWorkQueue = errors.New("a consumer of a WorkQueue stream needs ackPolicy Explicit and deliverPolicy All")
	errNotSent   = errors.New("the request was not sent")
)

func hasCode(err error, codes ...int) bool {
	reply, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, reply.Code)
}

// IsStreamNotFound reports whether the server replied that a stream does not exist.
func IsStreamNotFound(err error) bool { return hasCode(err, codeStreamNotFound) }

// IsReconfiguring reports whether an update has to wait for an earlier move or scaling operation.
func IsReconfiguring(err error) bool {
	return hasCode(err, codeMoveInProgress, codeReconfigureInProgress)
}

// conflicts are the codes of rejections that depend on another stream or consumer, or on a limit.
var conflicts = []int{
	codeSubjectOverlap,
	10022,        // a source's delivery prefix overlaps the subjects of its origin
	10030, 10046, // the origin of a mirror or source allows larger messages
	10081,        // a consumer delivers to a subject of its stream
	10099, 10100, // another consumer of a work queue has the same subjects
	10113, 10122, // the account requires or limits maxBytes
	10121, 10125, 10153, // a consumer exceeds a limit of its stream, account or server
	10126, 10134, // a consumer's replicas do not fit those of its stream
}

// conflictTexts identify such rejections among those with a general code.
var conflictTexts = regexp.MustCompile(`violates consumers|detected cycle|larger then server limit`)

// IsConflict reports whether the server rejected a configuration that a change of another object can make valid.
func IsConflict(err error) bool {
	reply, ok := errors.AsType[*Error](err)
	return ok && (slices.Contains(conflicts, reply.Code) || conflictTexts.MatchString(reply.Description))
}

// IsTooLarge reports whether a request exceeds the max_payload that the server announced when the connection opened.
func IsTooLarge(err error) bool { return errors.Is(err, nats.ErrMaxPayload) }

// IsSubjectOverlap reports whether another stream has one of the requested subjects.
func IsSubjectOverlap(err error) bool { return hasCode(err, codeSubjectOverlap) }

// IsTooFewMembers reports whether a stream was refused only because the NATS cluster has fewer members than the stream
// has replicas. If members are offline, full or otherwise unsuitable, the server adds that reason to its reply.
func IsTooFewMembers(err error) bool {
	return hasCode(err, codeNotClustered) || placementReasons(err) == noPeers
}

// IsTooFewTagged reports whether a stream was refused only because too few servers match its placement tags.
func IsTooFewTagged(err error) bool { return onlyTags.MatchString(placementReasons(err)) }

const noPeers = "no suitable peers for placement"

// onlyTags relies on the server listing the tags after all other reasons.
var onlyTags = regexp.MustCompile(`^` + noPeers + `, tags (not matched|excluded) `)

func placementReasons(err error) string {
	if reply, ok := errors.AsType[*Error](err); ok && reply.Code == codeNoPeers {
		return reply.Description
	}
	return ""
}

// IsRejected reports whether the configuration itself is invalid. Conflicts, placement failures, exhausted quotas and
// races with other clients are not rejections, because the same request can succeed later.
func IsRejected(err error) bool {
	reply, ok := errors.AsType[*Error](err)
	if !ok || IsConflict(err) {
		return errors.Is(err, errWorkQueue)
	}

	switch reply.Code {
	case codeInvalidConfig, codeNotClustered:
		return true
	case codeConsumerCreate, codeStreamUpdate: // these also wrap storage errors
		return strings.Contains(reply.Description, "can not")
	case codeNoPeers, codeAccountResources, codeConsumerLimit, codeStreamLimit, codeNoLimits,
		codeStreamExists, codeConsumerExists, codeConsumerInUse, codeNoConsumerToUpdate,
		codeMoveInProgress, codeReconfigureInProgress:
		return false
	}
	return reply.Status == http.StatusBadRequest
}
