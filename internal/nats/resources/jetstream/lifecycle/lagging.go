package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// A server that misses a change of a stream's settings or consumers returns with the old ones, and deletes messages by
// them before it learns of the change. The change therefore waits for it. Meanwhile the old settings delete on every
// replica, so the wait is limited to the time that a restart takes.

// gateCurrent waits up to three minutes for a replica that is down or catching up, before a change of what its stream
// keeps, or a new consumer of an Interest stream.
var gateCurrent = wait.Gate{Name: "StreamReplicasCurrent", Patience: wait.Brief, Reason: v1beta1.ReasonReplicaBehind}

const (
	// restartTime is how long a replica counts as briefly behind, and the longest wait.
	restartTime = 3 * time.Minute
	// maxSilence is three of the heartbeats that a follower answers every second.
	maxSilence = 3 * time.Second
	// maxLag is the number of Raft entries by which a working follower of a busy stream can trail its leader.
	maxLag = 1000
)

// A Delay is the result of AwaitReplicas. Both fields are empty if no replica is behind.
type Delay struct {
	Wait wait.Wait
	// Warning is set if the step proceeds although a replica is behind.
	Warning string
}

// AwaitReplicas returns the wait of a step that changes what a stream keeps. For a consumer, it can return
// ErrNeedsStream.
func (s State) AwaitReplicas(next Step, now time.Time) (Delay, error) {
	stream, change, meanwhile, err := s.keepingChange(next)
	if err != nil || change == "" || stream.Config.Int("num_replicas") <= 1 {
		return Delay{}, err
	}

	behind := lists.Filter(stream.Cluster.Replicas, isBehind)
	if len(behind) == 0 && stream.IsAuthoritative() {
		return Delay{}, nil
	}

	names := slices.Sorted(slices.Values(lists.Map(behind, func(p jsapi.Peer) string { return p.Name })))
	state := fmt.Sprintf("Stream %s is down or behind on %s", stream.Name(), msgfmt.Names(names))
	isBrief := slices.ContainsFunc(behind, func(p jsapi.Peer) bool { return p.Active < restartTime })
	if !stream.IsAuthoritative() { // only a leader knows which replicas are behind
		names = nil
		state = fmt.Sprintf("Stream %s has no leader", stream.Name())
		isBrief = true
	}

	accept := consent.Consent{
		On:    s.Object,
		Key:   v1beta1.AnnotationAcceptLaggingReplicas,
		Token: fmt.Sprint(s.UID(), ":", s.Object.GetGeneration()),
		Loss:  loss.Loss{loss.Unknown("a replica of stream", stream.Name(), "message")},
	}
	if !isBrief || s.hasWaited(now) || accept.Given() {
		return Delay{Warning: fmt.Sprintf("%s, and %s proceeds anyway. A replica that misses it can delete "+
			"messages that the others keep.", state, change)}, nil
	}

	w := gateCurrent.Closedf("%s, so %s waits for up to three minutes. Until then, the stream %s.",
		state, change, meanwhile).On(names...).With(accept.Remedy("To proceed now, run"))
	w.Operation = wait.Operation{Name: "Update"} // so that it does not inherit the age of an earlier failure
	return Delay{Wait: w}, nil
}

// keepingChange describes how a step changes what a stream keeps, and what the stream does until then. change is empty
// if the step need not wait.
func (s State) keepingChange(next Step) (stream *jsapi.Info, change, meanwhile string, err error) {
	// A correction of drift restores what an absent replica most likely still has.
	if s.Status.Applied.Generation == s.Object.GetGeneration() && s.Status.Applied.Generation != 0 {
		return nil, "", "", nil
	}

	var current config.Config
	if s.Current != nil {
		current = s.Current.Config
	}

	if s.IsConsumer() {
		switch {
		case next.Action != Recreate && !discard.AddsInterest(current, next.Desired):
			return nil, "", "", nil
		case s.Parent == nil:
			return nil, "", "", ErrNeedsStream
		case s.Parent.Config.Text("retention") != "interest":
			return nil, "", "", nil
		}
		return s.Parent, "the request for " + s.Title(), "discards messages that only this request would keep", nil
	}

	fields := discard.KeepingChanges(current, next.Desired)
	if current == nil || len(fields) == 0 {
		return nil, "", "", nil
	}

	meanwhile = "discards nothing that the new settings would keep"
	if losses := discard.Meanwhile(current, next.Desired); len(losses) > 0 {
		meanwhile = "still " + strings.Join(losses, ", and ")
	}
	return s.Current, "the change of " + s.Spec.FieldNames(fields), meanwhile, nil
}

// isBehind is false for a follower that is not current only because the stream is busy.
func isBehind(p jsapi.Peer) bool {
	wasNeverHeard := p.Active == 0 && !p.Current
	return p.Offline || wasNeverHeard || p.Active > maxSilence || p.Lag > maxLag
}

// hasWaited reports whether the wait in the status has lasted for restartTime.
func (s State) hasWaited(now time.Time) bool {
	return slices.ContainsFunc(s.Status.Waits, func(w common.Wait) bool {
		return w.Gate == gateCurrent.Name && now.Sub(w.Since.Time) >= restartTime
	})
}
