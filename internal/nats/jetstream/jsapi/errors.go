package jsapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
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

// IsRejected reports whether the configuration itself is invalid. Placement failures, exhausted quotas and races with
// other clients are not rejections, because the same request can succeed later.
func IsRejected(err error) bool {
	reply, ok := errors.AsType[*Error](err)
	if !ok {
		return errors.Is(err, errWorkQueue)
	}
	switch reply.Code {
	case codeInvalidConfig, codeNotClustered:
		return true
	case codeConsumerCreate, codeStreamUpdate: // these also wrap storage errors
		return strings.Contains(reply.Description, "can not") || strings.Contains(reply.Description, "violates")
	case codeNoPeers, codeAccountResources, codeConsumerLimit, codeStreamLimit, codeNoLimits,
		codeStreamExists, codeConsumerExists, codeConsumerInUse, codeNoConsumerToUpdate,
		codeMoveInProgress, codeReconfigureInProgress:
		return false
	}
	return reply.Status == http.StatusBadRequest
}
