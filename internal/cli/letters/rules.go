package letters

import (
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

const payloadGone = "the payload is gone"

// instructions start the names of the headers that tell the server how to store a message. On a repeated message, they
// would make the server ignore or refuse it, or remove other messages.
var instructions = []string{
	"nats-msg-id", "nats-expected-", "nats-rollup", "nats-batch-", "nats-schedule", "nats-trace-", "nats-request-info",
}

// withoutInstructions returns the headers of a repeated message.
func withoutInstructions(headers nats.Header) nats.Header {
	kept := maps.Clone(headers)
	maps.DeleteFunc(kept, func(name string, _ []string) bool {
		return slices.ContainsFunc(instructions, func(prefix string) bool {
			return strings.HasPrefix(strings.ToLower(name), prefix)
		})
	})
	return kept
}

// streamObstacle explains why no message of a stream may be published again, or returns "".
func streamObstacle(stream config.Config) string {
	name := stream.Text("name")
	isBucket := func(streamPrefix, subjectPrefix string) bool {
		hasSubject := func(subject string) bool { return strings.HasPrefix(subject, subjectPrefix) }
		return strings.HasPrefix(name, streamPrefix) && slices.ContainsFunc(stream.Texts("subjects"), hasSubject)
	}

	switch {
	case stream["mirror"] != nil:
		return "it is a mirror, which stores only the messages of its origin"
	case isBucket("KV_", "$KV."):
		return "it is a key-value bucket, in which an old value would replace the current one"
	case isBucket("OBJ_", "$O."):
		return "it is an object store, in which a repeated message would damage an object"
	case stream["allow_msg_counter"] == true:
		return "it stores counters, to which a repeated message would add again"
	case stream["sealed"] == true:
		return "it is sealed"
	case stream["no_ack"] == true:
		return "it has noAck, so nothing would confirm that it has stored a message"
	}
	return ""
}

// messageObstacle explains why a message may not be published again, or returns "". message is nil if it is gone.
func messageObstacle(stream, consumer config.Config, message *jsapi.Message) string {
	if message == nil {
		return payloadGone
	}

	headers, err := headersOf(message)
	transform, isTransformed := stream["subject_transform"].(map[string]any)
	source := config.Config(transform).Text("src")
	switch {
	case err != nil:
		return "the headers are invalid"
	case headers.Get("Nats-Stream-Source") != "":
		return "the stream has sourced it from another stream, whose consumers would receive it too"
	case headers.Get("Nats-Marker-Reason") != "":
		return "it is a marker that the server has written"
	case !matchesAny(stream.Texts("subjects"), message.Subject):
		return "the stream does not listen on its subject"
	case isTransformed && (source == "" || wildcard.Covers(source, message.Subject)):
		return "the stream would transform its subject again"
	case !matchesAny(jsapi.FiltersOf(consumer), message.Subject):
		return "the consumer no longer selects its subject"
	}
	return ""
}

// displacement says which messages a stream can delete to make room for the repeated ones, or returns "".
func displacement(stream *jsapi.Info, repeated []*Letter) string {
	messages := stream.State.Messages + int64(len(repeated))
	bytes := stream.State.Bytes
	for _, letter := range repeated {
		bytes += letter.storedBytes
	}
	exceeds := func(limit string, amount int64) bool {
		return stream.Config.Int(limit) > 0 && amount > stream.Config.Int(limit)
	}

	discardsOld := stream.Config.Text("discard") != "new"
	perSubject := stream.Config.Int("max_msgs_per_subject")
	// With one message for each subject, a copy replaces only its own original.
	limitsSubjects := perSubject > 1 && stream.Config["discard_new_per_subject"] != true
	switch {
	case discardsOld && exceeds("max_msgs", messages):
		return "The stream reaches maxMsgs, and deletes its oldest messages."
	case discardsOld && exceeds("max_bytes", bytes):
		return "The stream reaches maxBytes, and deletes its oldest messages."
	case limitsSubjects && messages > perSubject:
		return "If a subject reaches maxMsgsPerSubject, the stream deletes that subject's oldest messages."
	}
	return ""
}

func matchesAny(patterns []string, subject string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return wildcard.Covers(pattern, subject) })
}
