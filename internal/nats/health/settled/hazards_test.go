package settled

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

var readAt = time.Unix(1e9, 0)

// reading returns what a standalone server reports about the streams.
func reading(streams ...monitorapi.Stream) Observation {
	answer := Answer{JetStreamUp: true}
	answer.ID = "process"
	answer.Uptime = time.Hour
	answer.Start = readAt.Add(-answer.Uptime)
	answer.addAccount(monitorapi.Account{ID: "A", Name: "shop", Streams: streams})
	return Observation{JetStream: true, Servers: []Server{{Name: "a", Answer: fact.Known(answer)}}}
}

// outliving returns a stream whose first message is a minute old, although its age limit is 20 seconds.
func outliving() monitorapi.Stream {
	return monitorapi.Stream{
		Name:    "S",
		Created: readAt.Add(-time.Hour),
		Config:  &monitorapi.StreamConfig{Storage: "file", Replicas: 3, MaxAge: 20 * time.Second, AllowMsgTTL: true},
		State:   monitorapi.StreamState{Messages: 10, FirstSeq: 1, LastSeq: 10, FirstTime: readAt.Add(-time.Minute)},
	}
}

func TestHazardsRestOnEvidence(t *testing.T) {
	type stream = monitorapi.Stream
	seal := func(s *stream) {
		s.Config.MaxAge = 0
		s.Config.Sealed = true
		s.Config.AllowSchedules = true
	}
	limitConsumer := func(s *stream, config monitorapi.ConsumerConfig) {
		s.Config.MaxAge = 0
		s.Config.ConsumerLimits.MaxAckPending = 100
		s.Consumers = []monitorapi.Consumer{{Name: "C", Config: &config}}
	}
	expires := []Defect{AppliesMaxAge}

	for name, tc := range map[string]struct {
		change func(*stream)
		// removed is the number of first messages that are gone in the second reading.
		removed uint64
		want    []Defect
	}{
		"a message stays":         {change: func(*stream) {}, want: expires},
		"the server is expiring":  {change: func(*stream) {}, removed: 1},
		"a work queue is drained": {change: func(s *stream) { s.Config.Retention = "workqueue" }, removed: 1, want: expires},
		"just past the limit":     {change: func(s *stream) { s.State.FirstTime = readAt.Add(-30 * time.Second) }},
		"empty":                   {change: func(s *stream) { s.State.Messages = 0 }},
		"no time":                 {change: func(s *stream) { s.State.FirstTime = time.Time{} }},
		"no age limit":            {change: func(s *stream) { s.Config.MaxAge = 0 }},
		"markers":                 {change: func(s *stream) { s.Config.MarkerTTL = time.Second }},
		"in memory":               {change: func(s *stream) { s.Config.Storage = "memory" }},
		"just created":            {change: func(s *stream) { s.Created = readAt.Add(-time.Second) }},
		"a promoted mirror":       {change: func(s *stream) { s.Config.AllowMsgTTL = false }, want: expires},
		"mirror of a plain one":   {change: func(s *stream) { s.Config.Mirror.Name = "plain" }},
		"mirror of one with TTLs": {change: func(s *stream) { s.Config.Mirror.Name = "ttl" }, want: expires},
		"mirror in another account": {want: expires, change: func(s *stream) {
			s.Config.Mirror.Name = "plain"
			s.Config.Mirror.External = &struct{}{}
		}},
		"sealed with schedules": {change: seal, want: []Defect{RefusesStream}},
		"a counter":             {change: func(s *stream) { s.Config = &monitorapi.StreamConfig{AllowCounter: true} }},
		"a sealed counter": {want: []Defect{RefusesStream}, change: func(s *stream) {
			s.Config = &monitorapi.StreamConfig{AllowCounter: true, Sealed: true}
		}},
		"a counter with markers": {want: []Defect{RefusesStream}, change: func(s *stream) {
			s.Config.AllowCounter = true
			s.Config.MarkerTTL = time.Second
		}},
		"sealed and volatile": {change: func(s *stream) {
			seal(s)
			s.Config.Storage = "memory"
			s.Config.Replicas = 1
		}},
		"a push consumer without acknowledgements": {want: []Defect{RefusesConsumers}, change: func(s *stream) {
			limitConsumer(s, monitorapi.ConsumerConfig{AckPolicy: "none", DeliverSubject: "out"})
		}},
		"a pull consumer without them": {change: func(s *stream) {
			limitConsumer(s, monitorapi.ConsumerConfig{AckPolicy: "none"})
		}},
	} {
		plain := stream{Name: "plain", Config: &monitorapi.StreamConfig{}}
		ttl := stream{Name: "ttl", Config: &monitorapi.StreamConfig{AllowMsgTTL: true}}
		first := outliving()
		tc.change(&first)
		second := first
		second.State.FirstSeq += tc.removed
		second.State.Messages -= tc.removed

		verdict := Judge(reading(second, plain, ttl).Merge(reading(first, plain, ttl)))

		got := lists.Map(verdict.Hazards("a"), func(h Hazard) Defect { return h.Defect })
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestReplicaThatFailsToExpireIsNoHazard(t *testing.T) {
	// A peer has run for uptime, and has removed the overdue messages unless it keeps them.
	type peer struct {
		uptime time.Duration
		keeps  bool
	}
	for name, tc := range map[string]struct {
		writeFailed, allowsTTL, want bool
		peer                         *peer
	}{
		"a full disk":                          {writeFailed: true},
		"a full disk, and TTLs":                {writeFailed: true, allowsTTL: true, want: true},
		"a full disk, and a peer without them": {writeFailed: true, allowsTTL: true, peer: &peer{uptime: time.Second}},
		"a full disk, and a peer with them":    {writeFailed: true, peer: &peer{uptime: time.Hour, keeps: true}, want: true},
		"a late timer":                         {allowsTTL: true, peer: &peer{uptime: time.Hour}},
		"a peer has lost them at its start":    {allowsTTL: true, peer: &peer{uptime: 30 * time.Second}, want: true},
	} {
		stream := outliving()
		stream.Config.AllowMsgTTL = tc.allowsTTL
		observed := reading(stream)
		own, _ := observed.Servers[0].Answer.Get()
		own.Health.WriteFailed = tc.writeFailed
		observed.Servers[0].Answer = fact.Known(own)

		if tc.peer != nil {
			if !tc.peer.keeps {
				stream.State = monitorapi.StreamState{FirstSeq: 11, LastSeq: 10}
			}
			other, _ := reading(stream).Servers[0].Answer.Get()
			other.Uptime = tc.peer.uptime
			observed.Servers = append(observed.Servers, Server{Name: "b", Answer: fact.Known(other)})
		}

		verdict := Judge(observed.Merge(observed))

		if got := len(verdict.Hazards("a")) > 0; got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestOnlyAnOverdueMessageCostsASecondReading(t *testing.T) {
	marked := outliving()
	marked.Config.MarkerTTL = time.Second

	for want, stream := range map[int]monitorapi.Stream{1: marked, 2: outliving()} {
		readings := 0
		poll(t.Context(), func() (Observation, func()) {
			readings++
			return reading(stream), func() {}
		})

		if readings != want {
			t.Errorf("got %d readings, want %d", readings, want)
		}
	}
}
