package lifecycle

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// HasLostPosition reports whether a consumer that was created again replaces one whose position should have lasted.
// earlier is the creation time of that one, and stream is nil if it could not be read.
//
// A consumer can advance between any two checks, so each one counts as used once its stream has stored a message.
func HasLostPosition(earlier v1beta1.Timestamp, consumer, stream *jsapi.Info) bool {
	created, err := time.Parse(time.RFC3339, string(earlier))
	if err != nil || consumer.Config["mem_storage"] == true {
		return false
	}
	if stream != nil && (stream.Config.Text("storage") == "memory" || !ContentsOf(stream).HadMessages) {
		return false
	}

	threshold := time.Duration(consumer.Config.Int("inactive_threshold"))
	wasLostWithStream := stream != nil && stream.Created.After(created)
	mayHaveExpired := threshold > 0 && consumer.Created.Sub(created) >= threshold && !wasLostWithStream
	return !mayHaveExpired
}
