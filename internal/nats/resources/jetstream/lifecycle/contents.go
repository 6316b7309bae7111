package lifecycle

import (
	"cmp"
	"math"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// Contents is the part of a reply that shows whether a stream has lost its messages.
type Contents struct {
	jsapi.State

	Created v1beta1.Timestamp
	// RaftGroup is empty for a single replica.
	RaftGroup string
	// Identity is the identity in the ownership marker, if any.
	Identity string
	// Time is the server's clock at the time of the reply.
	Time time.Time
	// HadMessages is also true if the messages were consumed or purged.
	HadMessages, Authoritative bool
}

// ContentsOf summarizes a reply.
func ContentsOf(info *jsapi.Info) Contents {
	return Contents{
		State:         info.State,
		Created:       info.CreatedAt(),
		RaftGroup:     info.Cluster.RaftGroup,
		Identity:      info.Config.Owner().Identity,
		Time:          info.Time,
		Authoritative: info.IsAuthoritative(),
		HadMessages:   info.State.Messages > 0 || info.State.LastSeq >= uint64(max(info.Config.Int("first_seq"), 1)),
	}
}

// Checkpoint returns what IsEmptied compares later replies with, or the zero value if the stream is unused.
func (c Contents) Checkpoint() v1beta1.Checkpoint {
	if !c.HadMessages {
		return v1beta1.Checkpoint{}
	}
	at := c.Time
	if c.LastTime.After(at) { // a mirror keeps the timestamps of its origin
		at = c.LastTime
	}
	return v1beta1.Checkpoint{
		Sequence: int64(min(c.LastSeq, math.MaxInt64)),
		Time:     v1beta1.Timestamp(at.UTC().Format(time.RFC3339Nano)),
	}
}

// IsSameStream reports whether the reply is about the stream in the resource's status, and not about another one with
// its name. A status that was restored from a backup has no Raft group, so the resource's marker is also proof, unless
// the stream is newer than anything in the status.
func (c Contents) IsSameStream(resource owner.Identity, last v1beta1.ServerStatus) bool {
	if isRecorded(last, c.Created, c.RaftGroup) {
		return true
	}
	if c.Identity != resource.String() {
		return false
	}

	created, err := time.Parse(time.RFC3339, string(c.Created))
	if err != nil {
		return false
	}
	seen, err := time.Parse(time.RFC3339, string(cmp.Or(last.Checkpoint.Time, last.Created)))
	return err == nil && created.Before(seen)
}

// IsEmptied reports whether the stream has started over since the status last was recorded. When a clustered stream
// loses all replicas, NATS creates it again with the same configuration and creation time, and from the first sequence
// number. Purges, limits and acknowledgements never lower a sequence number.
//
// A message from before the checkpoint proves the opposite, as after a restore or from a replica that is behind.
func (c Contents) IsEmptied(resource owner.Identity, last v1beta1.ServerStatus) bool {
	if !c.IsSameStream(resource, last) || !ptr.Deref(last.HadMessages, false) {
		return false
	}

	at, err := time.Parse(time.RFC3339, string(last.Checkpoint.Time))
	sequence := uint64(max(last.Checkpoint.Sequence, 0))
	switch {
	case c.predates(at):
		return false
	case ptr.Deref(last.Emptied, false): // new messages must not hide the loss
		return true
	case !c.Authoritative:
		return false
	case err != nil: // there is no checkpoint
		return !c.HadMessages
	}

	reusesSequences := c.Messages > 0 && c.FirstSeq <= sequence && c.FirstTime.After(at)
	return c.LastSeq < sequence || reusesSequences
}

// predates reports whether the stream has a message, or the record of its last one, from before the given time.
func (c Contents) predates(at time.Time) bool {
	oldest := c.LastTime
	if c.Messages > 0 {
		oldest = c.FirstTime
	}
	return c.HadMessages && oldest.Unix() > 0 && !oldest.After(at)
}
