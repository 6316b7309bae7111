package lifecycle

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// streamOf100Bytes returns a stream with one replica, on server a.
func streamOf100Bytes(name string, fields config.Config) *jsapi.Info {
	info := &jsapi.Info{Config: fields.With(config.Config{"name": name})}
	info.State.Messages = 100
	info.State.Bytes = 100
	info.Cluster.Leader = "a"
	return info
}

func TestWhyNotRaised(t *testing.T) {
	unlimited := []quota.Tier{{}}
	for name, c := range map[string]struct {
		fields config.Config
		room   Room
		want   string
	}{
		"no limits":      {room: Room{Tiers: unlimited}},
		"unknown limits": {want: "cannot read"},
		"asynchronous":   {fields: config.Config{"persist_mode": "async"}, room: Room{Tiers: unlimited}, want: "Async"},
		"within quota":   {room: Room{Tiers: []quota.Tier{{MaxDisk: 400}}}},
		"near the quota": {room: Room{Tiers: []quota.Tier{{MaxDisk: 350}}}, want: "diskStorage"},
		"other storage":  {room: Room{Tiers: []quota.Tier{{MaxMemory: 1}}}},
		"tier":           {room: Room{Tiers: []quota.Tier{{Replicas: 1, MaxDisk: 100}, {Replicas: 3, MaxDisk: 150}}}},
		"full tier":      {room: Room{Tiers: []quota.Tier{{Replicas: 3, MaxDisk: 100}}}, want: "diskStorage"},
		"own server full": {
			room: Room{Tiers: unlimited, FreeBytes: map[string]int64{"a": 0, "b": 100, "c": 100}},
		},
		"new server full": {
			room: Room{Tiers: unlimited, FreeBytes: map[string]int64{"a": 100, "b": 100, "c": 99}},
			want: "too few servers",
		},
	} {
		got := WhyNotRaised(streamOf100Bytes("s", c.fields), Surroundings{Members: 3}, c.room)

		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: WhyNotRaised = %q, want %q", name, got, c.want)
		}
	}
}

func TestStreamsDoNotClaimTheSameRoom(t *testing.T) {
	room := Room{Tiers: []quota.Tier{{MaxDisk: 600}}, Streams: map[string]quota.Stream{}}

	room.Reserve(streamOf100Bytes("first", nil))

	if got := WhyNotRaised(streamOf100Bytes("second", nil), Surroundings{Members: 3}, room); got == "" {
		t.Error("the second stream is raised too, and fills the account")
	}
}
