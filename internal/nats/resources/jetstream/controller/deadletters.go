package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/deadletters"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/forecast"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/progress"
)

const causeShorterList = "spec.deadLetters.maxMessages is lowered"

// gateDeadLetters waits for the servers to accept the stream that lists a consumer's dead letters.
var gateDeadLetters = wait.Gate{
	Name: "DeadLettersStored", Patience: resource.Patience, Reason: v1beta1.ReasonDeadLettersUnavailable,
}

var errNotAList = errors.New("another stream has that name")

func (s *session) deadLetterList() deadletters.List {
	return deadletters.List{Stream: s.api.Stream, Consumer: s.Spec.Name}
}

// streams returns the client for the streams of a consumer's account.
func (s *session) streams() jsapi.Client { return jsapi.Client{Transport: s.api.Transport} }

// syncDeadLetters brings the list in line with the spec, and records its length. It returns the list, or nil if there
// is none or its state is unknown. It sends no request for a consumer that has no list.
func (s *session) syncDeadLetters(ctx context.Context) (*jsapi.Info, error) {
	status := &s.Status.Consumer.DeadLetters
	if s.DeadLetters == nil && status.Stream == "" {
		return nil, nil
	}

	sync := s.ensureList
	if s.DeadLetters == nil {
		sync = s.deleteListIfEmpty
	}
	list, err := sync(ctx)
	switch {
	case err != nil && s.DeadLetters != nil:
		return nil, s.listProblem(err)
	case err != nil || (list != nil && !list.IsAuthoritative()):
		return nil, nil //nolint:nilerr // a list that the spec no longer has leaves Ready alone
	case list == nil:
		*status = v1beta1.DeadLetterStatus{}
		return &jsapi.Info{}, nil // it was empty
	}

	*status = v1beta1.DeadLetterStatus{Stream: list.Name(), Messages: max(list.State.Messages, 0)}
	return list, nil
}

// searchedLetters bounds the requests for a list that fills with messages which the stream has removed.
const searchedLetters = 10

// A listView is what the controller remembers of a list of dead letters, so that it reads each entry once.
type listView struct {
	// firstTime and lastTime identify the ends of the list, and last is the position of its last entry.
	firstTime, lastTime time.Time
	last                uint64
	// oldest is the sequence in the first entry, or 0. failedAt is the time of the last failure that was found.
	oldest   uint64
	failedAt time.Time
}

// readList describes the list, and updates view.
func (s *session) readList(ctx context.Context, list *jsapi.Info, view *listView) progress.Listed {
	state := list.State
	if state.Messages <= 0 {
		*view = listView{}
		return progress.Listed{LastTime: state.LastTime}
	}

	read := func(position uint64) deadletters.Entry {
		api := jsapi.Client{Transport: s.api.Transport, Stream: list.Name()}
		if message, _ := api.Message(ctx, position); message != nil {
			return deadletters.Parse(message)
		}
		return deadletters.Entry{Time: state.LastTime} // the user may lack the permission
	}
	if !view.firstTime.Equal(state.FirstTime) {
		view.oldest = read(state.FirstSeq).Sequence
	}
	if !view.lastTime.Equal(state.LastTime) {
		unread := max(state.LastSeq-min(view.last, state.LastSeq), 1)
		for back := range min(unread, uint64(state.Messages), searchedLetters) {
			if entry := read(state.LastSeq - back); !entry.IsRemoval() {
				view.failedAt = entry.Time
				break
			}
		}
	}

	view.firstTime = state.FirstTime
	view.lastTime = state.LastTime
	view.last = state.LastSeq
	return progress.Listed{Messages: state.Messages, Oldest: progress.Signed(view.oldest), LastTime: view.failedAt}
}

// ensureList creates or updates the list, and returns it.
func (s *session) ensureList(ctx context.Context) (*jsapi.Info, error) {
	list := s.deadLetterList()
	current, err := s.streams().Get(ctx, list.Name())
	switch {
	case err != nil:
		return nil, err
	case current == nil:
		return s.createList(ctx)
	case !list.IsStoredIn(current.Config):
		return nil, errNotAList
	case !current.IsAuthoritative() || current.Config.IsBeingRestored():
		return current, nil
	}

	desired := deadletters.Limited(current.Config, *s.DeadLetters)
	if s.seen.streamReplicas != current.Config.Int("num_replicas") {
		parent, err := s.readParent(ctx)
		if err != nil {
			return nil, err
		}
		desired = desired.WithInt("num_replicas", parent.Config.Int("num_replicas"))
	}
	if desired.Digest() == current.Config.Digest() {
		return current, nil
	}

	updated, err := s.streams().Update(ctx, list.Name(), desired)
	if !jswire.IsRefused(err) {
		s.Events.Discard(s.Object, nil, causeShorterList, droppedLetters(current, desired))
	}
	return updated, err
}

// droppedLetters returns the entries for which a list would have no room.
func droppedLetters(current *jsapi.Info, desired config.Config) loss.Loss {
	excess := current.State.Messages - desired.Int("max_msgs")
	if excess <= 0 {
		return nil
	}
	return loss.Loss{loss.Exactly("stream", current.Name(), uint64(excess), "dead letter")}
}

// previewList returns the steps for the dead letters of a consumer that was rehearsed.
func (s *session) previewList(ctx context.Context) (steps preview.Steps, err error) {
	if s.DeadLetters == nil {
		return nil, nil
	}

	current, err := s.streams().Get(ctx, s.deadLetterList().Name())
	if err != nil {
		return nil, err
	}
	planned, err := s.ensureList(ctx)
	if forecast.IsRefusal(err) || errors.Is(err, errNotAList) {
		return nil, s.listProblem(err)
	}
	if err != nil {
		return nil, err
	}

	if current == nil {
		return preview.Only(preview.Create, "stream "+planned.Name()+" for the dead letters"), nil
	}
	if changed := config.Diff(current.Config, planned.Config); len(changed) > 0 {
		steps.Note(preview.Update, "stream "+planned.Name()+" with the dead letters")
	}
	steps.Discard(causeShorterList, droppedLetters(current, planned.Config))
	return steps, nil
}

func (s *session) createList(ctx context.Context) (*jsapi.Info, error) {
	parent, err := s.readParent(ctx)
	if err != nil {
		return nil, err
	}

	list := s.deadLetterList()
	desired := list.New(*s.DeadLetters, parent.Config)
	created, err := s.streams().Create(ctx, list.Name(), desired)
	if jswire.HasCode(err, jswire.CodeMaxBytesRequired) {
		created, err = s.streams().Create(ctx, list.Name(), deadletters.WithMaxBytes(desired))
	}

	if lost := s.Status.Consumer.DeadLetters.Messages; err == nil && lost > 0 {
		s.Events.Warning(s.Object, nil, "Recreated", "Create",
			fmt.Sprintf("The list of %d dead letters was deleted or lost. Created an empty one.", lost))
	}
	return created, err
}

// deleteListIfEmpty returns the list, or nil if it no longer exists. An empty one would only use up the account's limit
// of streams, and block the deletion of the account and the cluster.
func (s *session) deleteListIfEmpty(ctx context.Context) (*jsapi.Info, error) {
	list := s.deadLetterList()
	current, err := s.streams().Get(ctx, list.Name())
	switch {
	case err != nil || current == nil || !list.IsStoredIn(current.Config):
		return nil, err
	case current.State.Messages > 0 || !current.IsAuthoritative() || current.Config.IsBeingRestored():
		return current, nil
	}
	return nil, s.streams().Delete(ctx, list.Name())
}

// releaseList runs after the consumer was deleted. A list with entries stays, for a resource that is applied again.
func (s *session) releaseList(ctx context.Context) error {
	if s.DeadLetters == nil && s.Status.Consumer.DeadLetters.Stream == "" {
		return nil
	}
	if remaining, _ := s.api.Get(ctx, s.Spec.Name); remaining != nil { // it has another owner, or was retained
		return nil
	}

	kept, err := s.deleteListIfEmpty(ctx)
	if kept != nil {
		s.Events.Action(s.Object, nil, "Retained", "Delete",
			fmt.Sprintf("Kept %d dead letters in stream %s.", kept.State.Messages, kept.Name()))
	}
	return err
}

func (s *session) listProblem(err error) error {
	remedy := wait.Do("Check the servers, the account's limits of streams and storage, and the user's permissions")
	if jsapi.IsSubjectOverlap(err) {
		remedy = wait.Do("Remove this consumer's advisories from the subjects of the stream that stores them")
	}
	return resource.Blocked(gateDeadLetters.Closedf(
		"The consumer exists, but stream %s for its dead letters is unavailable: %v.", s.deadLetterList().Name(), err)).
		With(remedy, wait.EditSpec("Or remove spec.deadLetters"))
}
