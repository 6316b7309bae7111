package letters

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

func TestDisplacement(t *testing.T) {
	for name, c := range map[string]struct {
		stream config.Config
		want   string
	}{
		"no limit":           {},
		"room for both":      {stream: config.Config{}.WithInt("max_msgs", 12).WithInt("max_bytes", 1200)},
		"one message short":  {stream: config.Config{}.WithInt("max_msgs", 11), want: "maxMsgs,"},
		"one byte short":     {stream: config.Config{}.WithInt("max_bytes", 1199), want: "maxBytes"},
		"refuses new ones":   {stream: config.Config{"discard": "new"}.WithInt("max_msgs", 10)},
		"a few per subject":  {stream: config.Config{}.WithInt("max_msgs_per_subject", 5), want: "maxMsgsPerSubject"},
		"one per subject":    {stream: config.Config{}.WithInt("max_msgs_per_subject", 1)},
		"plenty per subject": {stream: config.Config{}.WithInt("max_msgs_per_subject", 12)},
	} {
		stream := &jsapi.Info{Config: c.stream, State: jsapi.State{Messages: 10, Bytes: 1000}}

		got := displacement(stream, []*Letter{{storedBytes: 100}, {storedBytes: 100}})

		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: displacement = %q, want one with %q", name, got, c.want)
		}
	}
}

func TestObstacles(t *testing.T) {
	orders := config.Config{"name": "orders", "subjects": []any{"orders.>"}}
	for name, c := range map[string]struct {
		stream, consumer config.Config
		header, want     string
	}{
		"a plain stream":       {},
		"only a bucket's name": {stream: config.Config{"name": "KV_a"}},
		"a key-value bucket":   {stream: config.Config{"name": "KV_a", "subjects": []any{"$KV.a.>"}}, want: "key-value"},
		"an object store":      {stream: config.Config{"name": "OBJ_a", "subjects": []any{"$O.a.C.>"}}, want: "object store"},
		"a mirror":             {stream: config.Config{"mirror": map[string]any{"name": "a"}}, want: "mirror"},
		"no acknowledgements":  {stream: config.Config{"no_ack": true}, want: "noAck"},
		"a sourced message":    {header: "NATS/1.0\r\nNats-Stream-Source: a 1\r\n\r\n", want: "sourced"},
		"other subjects":       {stream: config.Config{"subjects": []any{"a"}}, want: "does not listen"},
		"a transform": {
			stream: config.Config{"subject_transform": map[string]any{"dest": "a.>"}}, want: "transform",
		},
		"another filter": {consumer: config.Config{"filter_subject": "orders.old"}, want: "no longer selects"},
	} {
		stream := orders.With(c.stream)
		message := &jsapi.Message{Subject: "orders.new", Header: []byte(c.header)}

		got := streamObstacle(stream) + messageObstacle(stream, c.consumer, message)

		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: obstacle = %q, want one with %q", name, got, c.want)
		}
	}
}
