package controller

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// gateRestored waits for a HoldfastRestore to finish writing a stream and its consumers.
var gateRestored = wait.Gate{Name: "StreamRestored", Patience: wait.Measured, Reason: v1beta1.ReasonRestoring}

// awaitRestore returns a problem while the object's stream is being restored. A cluster reports the restored consumers
// as missing until the last message has arrived, and one that is created meanwhile would have no position.
func (s *session) awaitRestore(ctx context.Context, current *jsapi.Info) error {
	stream := current
	if s.IsConsumer() {
		if current != nil {
			return nil
		}
		stream, _ = s.readParent(ctx) // the next step reports a stream that is missing or does not answer
	}
	if stream == nil || !stream.Config.IsBeingRestored() {
		return nil
	}

	name := stream.Name()
	last := stream.State.LastSeq
	w := gateRestored.Closedf("The stream %s is being restored from a backup.", name).
		Measuring(wait.Measure{Item: "the restore", Position: fmt.Sprint("sequence ", last), Left: []int64{-int64(last)}}).
		With(wait.Do("If the HoldfastRestore was cancelled or has failed, run the restore again"),
			wait.Do("To keep the stream as it is, remove "+config.RestoringKey+" from its metadata",
				"nats", "stream", "edit", "--interactive", "--", name))
	return resource.Blocked(w).After(movePollInterval)
}
