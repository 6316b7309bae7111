package discard

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// recentContact is a few of the heartbeats that an origin sends every second.
const recentContact = 5 * time.Second

// Unmirrored returns the messages of its origin that a mirror may lack, as one item, or nil if it has caught up. known
// is the origins argument of StreamUpdate.
//
// It compares sequences, which a mirror keeps. A reported lag of zero is no evidence, because it lasts until the first
// delivery.
func Unmirrored(stream *jsapi.Info, known map[string]*jsapi.Info) loss.Loss {
	const kind, unit = "origin stream", "message"
	mirror, _ := stream.Config["mirror"].(map[string]any)
	name := config.Config(mirror).Text("name")
	origin := known[name]
	isComparable := mirror["external"] == nil && origin != nil && origin.IsAuthoritative() && stream.IsAuthoritative()

	switch {
	case !isComparable && isCatchingUp(stream.Mirror):
		return loss.Loss{loss.AtMost(kind, name, stream.Mirror.Lag, unit)}
	case !isComparable || origin.State.LastSeq < stream.State.LastSeq: // or the origin was created again
		return loss.Loss{loss.Unknown(kind, name, unit)}
	case origin.State.LastSeq == stream.State.LastSeq || origin.State.Messages == 0:
		return nil
	}
	return loss.Loss{loss.AtMost(kind, name, origin.State.LastSeq-stream.State.LastSeq, unit)}
}

// isCatchingUp reports whether an origin is reachable and has more messages to deliver.
func isCatchingUp(link *jsapi.Origin) bool {
	return link != nil && link.Lag > 0 && link.Active >= 0 && link.Active <= recentContact
}
