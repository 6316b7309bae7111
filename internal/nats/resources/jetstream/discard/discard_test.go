package discard

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

func parse(t *testing.T, fields string) (c config.Config) {
	t.Helper()
	text, err := yaml.YAMLToJSON([]byte("{" + fields + "}"))
	if err != nil || c.UnmarshalJSON(text) != nil {
		t.Fatalf("cannot parse %s: %v", fields, err)
	}
	return c
}

// stream has 100 messages on 10 subjects, which are between one and two hours old.
func stream(t *testing.T, fields string) *jsapi.Info {
	t.Helper()
	now := time.Unix(1e9, 0)
	return &jsapi.Info{Time: now, Config: parse(t, "name: s, num_replicas: 3").With(parse(t, fields)), State: jsapi.State{
		Messages: 100, Bytes: 1000, Subjects: 10, FirstTime: now.Add(-2 * time.Hour), LastTime: now.Add(-time.Hour),
	}}
}

func describe(e Effect) string {
	return strings.TrimSpace(strings.Join(e.Fields, ",") + " " + strings.ReplaceAll(e.Loss.String(), " of stream s", ""))
}

func TestStreamUpdate(t *testing.T) {
	origins := map[string]*jsapi.Info{
		"jobs": stream(t, "name: jobs, retention: interest"), "log": stream(t, ""), "gone": nil,
	}

	consumed := func(s *jsapi.Info) { s.State.Consumers = 2 }
	const expiry = "consumer_limits: {inactive_threshold: 5}"
	empty := func(s *jsapi.Info) { s.State = jsapi.State{} }
	leaderless := func(s *jsapi.Info) {
		s.State = jsapi.State{}
		s.Cluster.Name = "east"
	}

	for _, c := range []struct {
		current, change string
		prepare         func(*jsapi.Info)
		want            string
	}{
		{current: "max_msgs: -1", change: "max_msgs: 10", want: "max_msgs 90 messages"},
		{current: "max_msgs: 200", change: "max_msgs: 99", want: "max_msgs 1 message"},
		{current: "max_msgs: 200", change: "max_msgs: 100", want: ""},
		{current: "max_msgs: 100", change: "max_msgs: -1", want: ""},
		{current: "discard: new", change: "max_msgs: 10, max_bytes: 1", want: ""},
		{current: "", change: "max_msgs: 10, max_age: 1, sealed: true", want: ""},
		{current: "discard: new, max_msgs: 10", change: "discard: old", want: "discard 90 messages"},
		{current: "", change: "max_bytes: 999", want: "max_bytes up to 100 messages"},
		{current: "", change: "max_bytes: 1000", want: ""},
		{current: "", change: "max_age: 60000000000", want: "max_age 100 messages"},
		{current: "", change: "max_age: 5400000000000", want: "max_age up to 100 messages"},
		{
			current: "",
			change:  "max_age: 7500000000000",
			prepare: nil,
			want:    "max_age up to 100 messages",
		}, // the oldest expires in five minutes
		{current: "", change: "max_age: 10800000000000", want: ""},
		{current: "max_age: 1", change: "max_age: 2", want: ""},
		{current: "discard: new", change: "max_msgs_per_subject: 1", want: "max_msgs_per_subject 90 messages"},
		{
			current: "max_msgs_per_subject: 64",
			change:  "max_msgs_per_subject: 5",
			want:    "max_msgs_per_subject up to 86 messages",
		},
		{current: "", change: "max_msgs_per_subject: 91", want: ""},
		{current: "", change: "retention: interest", want: "retention 100 messages"},
		{
			current: "",
			change:  "retention: interest",
			prepare: func(s *jsapi.Info) { s.State.Consumers = 1 },
			want:    "retention up to 100 messages",
		},
		{current: "retention: interest", change: "retention: limits", want: ""},
		{current: "mirror: {name: a}", change: "allow_msg_ttl: true", want: "allow_msg_ttl up to 100 messages"},
		{current: "", change: "allow_msg_ttl: true", want: ""},
		{
			current: "sources: [{name: log}]",
			change:  "sources: [], allow_msg_schedules: true",
			want:    "allow_msg_schedules up to 100 messages",
		},
		{current: "", change: "allow_msg_schedules: true", want: ""},
		{
			current: "mirror: {name: a}",
			change:  "subject_delete_marker_ttl: 1",
			want:    "subject_delete_marker_ttl up to 100 messages",
		},
		{current: "mirror: {name: a}", change: "description: a", want: ""},
		{current: "", change: expiry, want: ""},
		{current: "retention: interest", change: expiry, want: ""},
		{
			current: "",
			change:  "consumer_limits: {max_ack_pending: 1}",
			prepare: consumed,
			want:    "",
		},
		{current: "", change: expiry, prepare: consumed, want: "consumer_limits up to 2 consumers"},
		{
			current: "retention: interest",
			change:  expiry,
			prepare: consumed,
			want:    "consumer_limits up to 100 messages, up to 2 consumers",
		},
		{current: "sources: [{name: jobs}]", change: "sources: []", want: "sources up to 100 messages of stream jobs"},
		{
			current: "sources: [{name: jobs}]",
			change:  "sources: [{name: log}]",
			want:    "sources up to 100 messages of stream jobs",
		},
		{current: "sources: [{name: jobs}]", change: "sources: [{name: log}, {name: jobs}]", want: ""},
		{
			current: "sources: [{name: log}, {name: gone}, {name: jobs, consumer: {name: c}}]",
			change:  "sources: []",
			want:    "",
		},
		{
			current: "sources: [{name: offline}]",
			change:  "sources: []",
			want:    "sources an unknown number of messages of origin stream offline",
		},
		{current: "", change: "num_replicas: 1", want: "num_replicas 2 replicas"},
		{current: "", change: "num_replicas: 5", want: ""},
		{
			current: "",
			change:  "max_msgs: 10, max_msgs_per_subject: 1",
			want:    "max_msgs,max_msgs_per_subject up to 100 messages",
		},
		{current: "", change: "max_msgs: 1, max_age: 1, retention: interest, num_replicas: 1", prepare: empty, want: ""},
		{current: "", change: "max_msgs: 1", prepare: leaderless, want: "max_msgs an unknown number of messages"},
		{current: "", change: "description: a", prepare: leaderless, want: ""},
	} {
		s := stream(t, c.current)
		if c.prepare != nil {
			c.prepare(s)
		}
		if got := describe(StreamUpdate(s, s.Config.With(parse(t, c.change)), origins)); got != c.want {
			t.Errorf("%q to %q: got %q, want %q", c.current, c.change, got, c.want)
		}
	}
}

func TestConsumerUpdate(t *testing.T) {
	for _, c := range []struct{ retention, current, change, want string }{
		{retention: "interest", change: "filter_subject: a", want: "filter_subject up to 7 messages"},
		{
			retention: "interest",
			current:   "filter_subject: a.>",
			change:    "filter_subject: a.*",
			want:      "filter_subject up to 7 messages",
		},
		{
			retention: "interest",
			current:   "filter_subject: a",
			change:    "filter_subject: a.>",
			want:      "filter_subject up to 7 messages",
		},
		{
			retention: "interest",
			current:   "filter_subjects: [a, b]",
			change:    "filter_subjects: [a]",
			want:      "filter_subjects up to 7 messages",
		},
		{retention: "interest", current: "filter_subjects: [a.b, b]", change: `filter_subjects: ["*", "a.*"]`, want: ""},
		{retention: "interest", current: "filter_subject: a", change: "filter_subject: null", want: ""},
		{retention: "limits", change: "filter_subject: a", want: ""},
		{retention: "workqueue", change: "filter_subject: a", want: ""},
		{
			retention: "interest",
			change:    "inactive_threshold: 5",
			want:      "inactive_threshold up to 7 messages, the position of consumer c",
		},
		{
			retention: "limits",
			current:   "inactive_threshold: 9",
			change:    "inactive_threshold: 5",
			want:      "inactive_threshold the position of consumer c",
		},
		{retention: "interest", current: "inactive_threshold: 5", change: "inactive_threshold: 9", want: ""},
		{
			retention: "limits, consumer_limits: {inactive_threshold: 5}",
			want:      "inactive_threshold the position of consumer c",
		},
		{
			retention: "limits, consumer_limits: {inactive_threshold: 5}",
			current:   "inactive_threshold: 5",
			change:    "inactive_threshold: 0",
			want:      "",
		},
		{retention: "limits", change: "num_replicas: 1", want: "num_replicas 2 replicas of consumer c"},
		{retention: "limits", current: "num_replicas: 3", change: "num_replicas: 0", want: ""},
	} {
		s := stream(t, "retention: "+c.retention)
		consumer := &jsapi.Info{Config: parse(t, "name: c, "+c.current)}
		s.State.Consumers = 2
		consumer.Pending = 7
		consumer.Delivered.Count = 1

		desired := consumer.Config.With(parse(t, c.change))
		if got := describe(ConsumerUpdate(consumer, s, desired)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestPositionOfAConsumerThatHasDeliveredNothing(t *testing.T) {
	for policy, relative := range map[string]bool{
		"new": true, "last": true, "last_per_subject": true, "all": false, "by_start_sequence": false,
	} {
		for pending := range int64(2) {
			consumer := &jsapi.Info{Config: parse(t, "name: c, deliver_policy: "+policy), Pending: pending}
			if got := Position(consumer); len(got) > 0 != (relative && pending > 0) {
				t.Errorf("%s with %d pending: got position %q", policy, pending, got)
			}

			expiring := consumer.Config.With(parse(t, "inactive_threshold: 5"))
			if got := ConsumerUpdate(consumer, stream(t, ""), expiring).Loss; len(got) == 1 != relative {
				t.Errorf("%s with %d pending: expiry discards %q", policy, pending, got)
			}
		}
	}
}

func TestUnusedConsumerHasNothingToLose(t *testing.T) {
	consumer := &jsapi.Info{Config: parse(t, "name: c")}
	desired := consumer.Config.With(parse(t, "inactive_threshold: 5, num_replicas: 1"))
	if got := describe(ConsumerUpdate(consumer, stream(t, ""), desired)); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestDeletionAndOrigins(t *testing.T) {
	s := stream(t, "mirror: {name: jobs}, sources: [{name: far, external: {api: a}}]")
	if got := Origins(s.Config); !slices.Equal(got, []string{"jobs"}) {
		t.Errorf("got origins %v", got)
	}

	const uncopied = "an unknown number of messages of origin stream far, up to 100 messages of stream jobs"
	origins := map[string]*jsapi.Info{"jobs": stream(t, "name: jobs, retention: interest"), "far": nil}
	for consumers, want := range map[int64]string{0: "100 messages, ", 2: "100 messages, 2 consumers, "} {
		s.State.Consumers = consumers
		if got := describe(Effect{Loss: StreamDeletion(s, origins)}); got != want+uncopied {
			t.Errorf("%d consumers: got %q", consumers, got)
		}
	}
}

func TestPurgesAtRestart(t *testing.T) {
	for configured, want := range map[string]bool{"null": false, "8": false, "9": false, "10": true} {
		s := stream(t, "first_seq: "+configured)
		s.State.FirstSeq = 9
		if PurgesAtRestart(s) != want {
			t.Errorf("first_seq %s: want %t", configured, want)
		}
	}
}

func TestUnprocessed(t *testing.T) {
	led := jsapi.Cluster{Name: "east", Leader: "a"}
	leaderless := jsapi.Cluster{Name: "east"}
	for name, c := range map[string]struct {
		consumer  jsapi.Info
		consumers int64
		cluster   jsapi.Cluster
		want      string
	}{
		"last consumer": {consumers: 1, want: "100 messages"},
		"caught up":     {consumers: 2},
		"behind": {
			consumer:  jsapi.Info{Pending: 1, AckPending: 2, Redelivered: 4, Cluster: led},
			consumers: 2,
			cluster:   led,
			want:      "up to 7 messages",
		},
		"starting consumer": {consumers: 2, cluster: led, want: "up to 100 messages"},
		"leaderless stream": {
			consumer:  jsapi.Info{Cluster: led},
			consumers: 2,
			cluster:   leaderless,
			want:      "an unknown number of messages",
		},
	} {
		s := stream(t, "retention: interest")
		s.State.Consumers = c.consumers
		s.Cluster = c.cluster
		if got := describe(Effect{Loss: Unprocessed(&c.consumer, s)}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDriftIsNotConsent(t *testing.T) {
	for _, c := range []struct {
		field, synced, current string
		drifted                bool
	}{
		{field: "max_msgs", synced: "max_msgs: 9", current: "max_msgs: 9", drifted: false},
		{field: "max_msgs", current: "max_msgs: 9", drifted: false},
		{field: "max_msgs", synced: "max_msgs: 9", current: "max_msgs: 8", drifted: false},
		{field: "max_msgs", synced: "max_msgs: 9", current: "max_msgs: 10", drifted: true},
		{field: "max_msgs", synced: "max_msgs: 9", current: "max_msgs: -1", drifted: true},
		{field: "num_replicas", synced: "num_replicas: 1", drifted: true},
		{field: "retention", synced: "retention: interest", current: "retention: limits", drifted: true},
		{field: "filter_subjects", synced: "filter_subjects: [a]", current: "filter_subjects: [a]", drifted: false},
		{field: "filter_subjects", synced: "filter_subjects: [a]", drifted: true},
		{
			field:   "sources",
			synced:  "sources: []",
			current: "sources: [{name: " + strings.Repeat("a", 99) + "}]",
			drifted: true,
		},
	} {
		effect := Effect{Fields: []string{c.field}}
		synced := parse(t, c.synced)
		if got := effect.Drifted(Record(1, synced, synced), parse(t, c.current)); len(got) > 0 != c.drifted {
			t.Errorf("%+v: got %v", c, got)
		}
		if got := effect.Drifted(v1beta1.AppliedSpec{}, synced); !slices.Equal(got, effect.Fields) {
			t.Errorf("%+v without a record: got %v", c, got)
		}
	}
}

func TestIsHarmless(t *testing.T) {
	if IsHarmless(parse(t, "num_replicas: 0"), parse(t, "num_replicas: 1"), "num_replicas") {
		t.Error("a consumer that follows its stream can have more than one replica")
	}

	current := parse(t, "max_msgs: 5, max_age: 0, subjects: [a.b], num_replicas: 3, retention: limits")
	for change, want := range map[string]bool{
		"max_msgs: 6": true, "max_msgs: -1": true, "max_msgs: 4": false, "max_age: 99": false,
		"subjects: [a.>]": true, "subjects: [c]": false, "num_replicas: 5": true, "num_replicas: 1": false,
		"description: a": true, "retention: interest": false, "future_field: 1": false,
	} {
		field, _, _ := strings.Cut(change, ":")
		if got := IsHarmless(current, current.With(parse(t, change)), field); got != want {
			t.Errorf("%s: got %t", change, got)
		}
	}
}

func TestRacesWithWrites(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*jsapi.Info)
		want   bool
	}{
		"busy":            {change: func(*jsapi.Info) {}, want: true},
		"idle":            {change: func(s *jsapi.Info) { s.Time = s.Time.Add(time.Second) }},
		"nothing to trim": {change: func(s *jsapi.Info) { s.State.Messages = 1 }},
		"in memory":       {change: func(s *jsapi.Info) { s.Config["storage"] = "memory" }},
		"leaderless": {want: true, change: func(s *jsapi.Info) {
			s.State.Messages = 0
			s.Cluster = jsapi.Cluster{Name: "demo", RaftGroup: "S-R3F", Replicas: make([]jsapi.Peer, 3)}
		}},
	} {
		stream := &jsapi.Info{Config: config.Config{}, State: jsapi.State{Messages: 2, Subjects: 1}}
		test.change(stream)

		got := RacesWithWrites(stream, config.Config{"max_msgs_per_subject": json.Number("1")}, time.Second)

		if got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
