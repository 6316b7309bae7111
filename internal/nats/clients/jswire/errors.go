package jswire

import (
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
)

// A Code identifies an error of the JetStream API.
type Code int

// The codes are those of server/errors.json in nats-server. nats.go names only a few of them.
const (
	CodeAccountResources      Code = 10002
	CodeNoPeers               Code = 10005
	CodeNotAssigned           Code = 10007
	CodeConsumerCreate        Code = 10012
	CodeConsumerInUse         Code = 10013
	CodeConsumerNotFound      Code = 10014
	CodeDeliveryPrefixOverlap Code = 10022
	CodeConsumerLimit         Code = 10026
	CodeStreamLimit           Code = 10027
	CodeMemoryExceeded        Code = 10028
	CodeMirrorMessageSize     Code = 10030
	CodeMessageNotFound       Code = 10037
	CodeNotEnabled            Code = 10039
	CodeSourceMessageSize     Code = 10046
	CodeStorageExceeded       Code = 10047
	CodeStreamAssignment      Code = 10048
	CodeInvalidConfig         Code = 10052
	CodeStreamExists          Code = 10058
	CodeStreamNotFound        Code = 10059
	CodeRestoreFailed         Code = 10062
	CodeSubjectOverlap        Code = 10065
	CodeStreamUpdate          Code = 10069
	CodeNotClustered          Code = 10074
	CodeDeliveryCycle         Code = 10081
	CodeStreamInvalid         Code = 10096
	CodeWorkQueueUnfiltered   Code = 10099
	CodeWorkQueueOverlap      Code = 10100
	CodeMaxBytesRequired      Code = 10113
	CodeStreamOffline         Code = 10118
	CodeNoLimits              Code = 10120
	CodeAckPendingLimit       Code = 10121
	CodeStreamSizeLimit       Code = 10122
	CodeMoveInProgress        Code = 10124
	CodeBatchLimit            Code = 10125
	CodeReplicasExceedStream  Code = 10126
	CodeNoMoveToCancel        Code = 10129
	CodeRestoreNameInUse      Code = 10130
	CodeReplicasMustMatch     Code = 10134
	CodeConsumerExists        Code = 10148
	CodeNoConsumerToUpdate    Code = 10149
	CodeInactivityLimit       Code = 10153
	CodeReconfigureInProgress Code = 10226
)

// An Error is an error reply. Its text is for a resource's status, unlike that of jetstream.APIError.
type Error struct {
	// Status is similar to an HTTP status code.
	Status      int    `json:"code"`
	Code        Code   `json:"err_code"`
	Description string `json:"description"`
}

func (e *Error) Error() string { return fmt.Sprintf("%s (error %d)", e.Description, e.Code) }

// HasCode reports whether err is an error reply with one of the codes.
func HasCode(err error, codes ...Code) bool {
	reply, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, reply.Code)
}

var errNotSent = errors.New("the request was not sent")

// IsRefused reports whether a request certainly had no effect. After any other error, the outcome is unknown.
func IsRefused(err error) bool {
	_, replied := errors.AsType[*Error](err)
	return replied || errors.Is(err, errNotSent) ||
		errors.Is(err, nats.ErrNoResponders) || errors.Is(err, nats.ErrPermissionViolation)
}
