// Package deadletters defines the list of a consumer's failed messages.
//
// The list is a plain stream on the advisories that NATS publishes when a consumer gives up or terminates a message.
// The servers therefore fill it without the controller. An entry has only the sequence of the message, whose payload
// stays in the consumer's stream.
package deadletters

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// NamePrefix starts the name of every list.
const NamePrefix = "DEADLETTERS_"

const (
	givenUpPrefix    = "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES."
	terminatedPrefix = "$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED."

	defaultMaxMessages = 10_000
	// entryBytes is the room for one entry in an account that requires max_bytes. An entry has about 400 bytes.
	entryBytes = 1 << 10
)

// A List identifies the dead letters of a consumer by the names on the server.
type List struct{ Stream, Consumer string }

// Name returns the name of the stream that stores the list. The digest keeps shortened and ambiguous names apart.
func (l List) Name() string {
	return fmt.Sprintf("%s%.24s_%.24s_%.8s", NamePrefix, l.Stream, l.Consumer, digest.Of([]string{l.Stream, l.Consumer}))
}

func (l List) subjects() []string {
	path := l.Stream + "." + l.Consumer
	return []string{givenUpPrefix + path, terminatedPrefix + path}
}

// IsStoredIn reports whether a stream is this list. It needs no ownership marker, because the name and the subjects
// admit no other use.
func (l List) IsStoredIn(stream config.Config) bool {
	return stream.Text("name") == l.Name() && slices.Equal(stream.Texts("subjects"), l.subjects())
}

// IsList reports whether a stream is the list of any consumer.
func IsList(stream config.Config) bool {
	path := strings.TrimPrefix(cmp.Or(stream.Texts("subjects")...), givenUpPrefix)
	parent, consumer, _ := strings.Cut(path, ".")
	return List{Stream: parent, Consumer: consumer}.IsStoredIn(stream)
}

// New returns the configuration of a new list. It is as durable as the consumer's stream, which has the payloads.
func (l List) New(spec v1beta1.DeadLetters, parent config.Config) config.Config {
	created := config.Config{
		"name":        l.Name(),
		"description": "Dead letters of a NatsConsumer.",
		"subjects":    l.subjects(),
		"retention":   "limits",
		"discard":     "old",
		"storage":     parent["storage"],
	}
	return Limited(created, spec).WithInt("num_replicas", parent.Int("num_replicas"))
}

// Limited returns the configuration of a list with the limit of the spec.
func Limited(list config.Config, spec v1beta1.DeadLetters) config.Config {
	list = list.WithInt("max_msgs", cmp.Or(spec.MaxMessages, defaultMaxMessages))
	if list.Int("max_bytes") > 0 {
		return WithMaxBytes(list)
	}
	return list
}

// WithMaxBytes adds a limit of bytes. It reserves storage of the account, so only an account that requires it gets it.
func WithMaxBytes(list config.Config) config.Config {
	return list.WithInt("max_bytes", list.Int("max_msgs")*entryBytes)
}

// An Entry records one failure.
type Entry struct {
	// Position is the entry's own sequence in the list.
	Position uint64 `json:"-"`
	// IsTerminated is false if the message has used up its attempts.
	IsTerminated bool `json:"-"`
	// Time is when the list stored the entry.
	Time time.Time `json:"-"`

	// Sequence is that of the message in the consumer's stream. It is 0 if the entry is not a valid advisory.
	Sequence   uint64 `json:"stream_seq"`
	Deliveries uint64 `json:"deliveries"`
	// Reason is the text with which the application or the server has terminated the message.
	Reason string `json:"reason"`
	// Domain is the JetStream domain of the consumer.
	Domain string `json:"domain"`
}

// IsRemoval reports whether the stream removed the message before it was acknowledged. That is no failure of the
// application, and is usual in a stream that keeps only the last message of each subject.
func (e Entry) IsRemoval() bool {
	return e.Reason == "Message deleted by stream limits" || e.Reason == "Unacknowledged message was deleted"
}

// Parse returns the entry in a message of a list. Any client of the account can publish one, so it can be invalid.
func Parse(message *jsapi.Message) Entry {
	var entry Entry
	if err := json.Unmarshal(message.Data, &entry); err != nil {
		entry = Entry{}
	}

	entry.Position = message.Sequence
	entry.IsTerminated = strings.HasPrefix(message.Subject, terminatedPrefix)
	entry.Time = message.Time
	return entry
}
