package jsapi

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

var errWorkQueue = errors.New("a consumer of a WorkQueue stream needs ackPolicy Explicit and deliverPolicy All")

// IsStreamNotFound reports whether the server replied that a stream does not exist.
func IsStreamNotFound(err error) bool { return jswire.HasCode(err, jswire.CodeStreamNotFound) }

// IsReconfiguring reports whether an update has to wait for an earlier move or scaling operation.
func IsReconfiguring(err error) bool {
	return jswire.HasCode(err, jswire.CodeMoveInProgress, jswire.CodeReconfigureInProgress)
}

// conflicts are the codes of rejections that depend on another stream or consumer, or on a limit.
var conflicts = []jswire.Code{
	jswire.CodeSubjectOverlap, jswire.CodeDeliveryPrefixOverlap, jswire.CodeDeliveryCycle,
	jswire.CodeMirrorMessageSize, jswire.CodeSourceMessageSize,
	jswire.CodeWorkQueueUnfiltered, jswire.CodeWorkQueueOverlap,
	jswire.CodeMaxBytesRequired, jswire.CodeStreamSizeLimit,
	jswire.CodeAckPendingLimit, jswire.CodeBatchLimit, jswire.CodeInactivityLimit,
	jswire.CodeReplicasExceedStream, jswire.CodeReplicasMustMatch,
}

// conflictTexts identify such rejections among those with a general code.
var conflictTexts = regexp.MustCompile(`violates consumers|detected cycle|larger then server limit`)

// IsConflict reports whether the server rejected a configuration that a change of another object can make valid.
func IsConflict(err error) bool {
	reply, ok := errors.AsType[*jswire.Error](err)
	return ok && (slices.Contains(conflicts, reply.Code) || conflictTexts.MatchString(reply.Description))
}

// IsTooLarge reports whether a request exceeds the max_payload that the server announced when the connection opened.
func IsTooLarge(err error) bool { return errors.Is(err, nats.ErrMaxPayload) }

// IsSubjectOverlap reports whether another stream has one of the requested subjects.
func IsSubjectOverlap(err error) bool { return jswire.HasCode(err, jswire.CodeSubjectOverlap) }

// IsTooFewMembers reports whether a stream was refused only because the NATS cluster has fewer members than the stream
// has replicas. If members are offline, full or otherwise unsuitable, the server adds that reason to its reply.
func IsTooFewMembers(err error) bool {
	return jswire.HasCode(err, jswire.CodeNotClustered) || placementReasons(err) == noPeers
}

// IsTooFewTagged reports whether a stream was refused only because too few servers match its placement tags.
func IsTooFewTagged(err error) bool { return onlyTags.MatchString(placementReasons(err)) }

const noPeers = "no suitable peers for placement"

// onlyTags relies on the server listing the tags after all other reasons.
var onlyTags = regexp.MustCompile(`^` + noPeers + `, tags (not matched|excluded) `)

func placementReasons(err error) string {
	if reply, ok := errors.AsType[*jswire.Error](err); ok && reply.Code == jswire.CodeNoPeers {
		return reply.Description
	}
	return ""
}

// IsRejected reports whether the configuration itself is invalid. Conflicts, placement failures, exhausted quotas and
// races with other clients are not rejections, because the same request can succeed later.
func IsRejected(err error) bool {
	reply, ok := errors.AsType[*jswire.Error](err)
	if !ok || IsConflict(err) {
		return errors.Is(err, errWorkQueue)
	}

	switch reply.Code {
	case jswire.CodeInvalidConfig, jswire.CodeNotClustered:
		return true
	case jswire.CodeConsumerCreate, jswire.CodeStreamUpdate: // these also wrap storage errors
		return strings.Contains(reply.Description, "can not")
	case jswire.CodeNoPeers, jswire.CodeAccountResources, jswire.CodeConsumerLimit, jswire.CodeStreamLimit,
		jswire.CodeNoLimits, jswire.CodeStreamExists, jswire.CodeConsumerExists, jswire.CodeConsumerInUse,
		jswire.CodeNoConsumerToUpdate, jswire.CodeMoveInProgress, jswire.CodeReconfigureInProgress:
		return false
	default:
		return reply.Status == http.StatusBadRequest
	}
}
