package claims

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

func TestLimitsThatRejectStreams(t *testing.T) {
	var streams []Stream
	if err := json.Unmarshal([]byte(`[
		{"name": "F", "config": {"storage": "file", "retention": "limits", "num_replicas": 3, "max_bytes": 100},
		 "consumer_detail": [{"name": "D", "config": {"durable_name": "D", "max_ack_pending": 10}}, {"name": "E"}]},
		{"name": "M", "config": {"storage": "memory", "num_replicas": 3, "max_bytes": 200}},
		{"name": "U", "config": {"storage": "file", "num_replicas": 2, "max_bytes": -1}}
	]`), &streams); err != nil {
		t.Fatal(err)
	}

	account := func(limits string) *jwt.AccountClaims {
		var spec v1beta1.AccountLimits
		if err := yaml.UnmarshalStrict([]byte("jetstream: "+limits), &spec); err != nil {
			t.Fatal(err)
		}
		claims := jwt.NewAccountClaims("A")
		setLimits(&claims.Limits, spec)
		return claims
	}

	const (
		tiered  = "{tiers: [{name: R1}, {name: R2}, {name: R3}, {name: R5}]}"
		noTiers = " needs JetStream limits without tiers"
		all     = "stream F" + noTiers + "; stream M" + noTiers + "; stream U" + noTiers
		safe    = "no check needed"
	)

	for _, test := range []struct{ previous, next, want string }{
		{previous: "null", next: tiered, want: safe},
		{previous: tiered, next: tiered, want: safe},
		{previous: "{}", next: "{diskStorage: 1, streams: 1}", want: safe},
		{
			previous: "{maxBytesRequired: true, maxAckPending: 1}",
			next:     "{maxBytesRequired: true, maxAckPending: 2}",
			want:     safe,
		},
		{previous: "{}", next: "null", want: all},
		{previous: "{}", next: tiered, want: all},
		{previous: tiered, next: "{}", want: "stream F needs tier R3; stream M needs tier R3; stream U needs tier R2"},
		{previous: tiered, next: "{tiers: [{name: R1}, {name: R2}, {name: R3}]}", want: ""},
		{previous: tiered, next: "{tiers: [{name: R1}, {name: R3}]}", want: "stream U needs tier R2"},
		{previous: tiered, next: "{tiers: [{name: R2}, {name: R3}]}", want: "consumer F/E needs tier R1"},
		{previous: "{}", next: "{maxBytesRequired: true}", want: "stream U has no maxBytes"},
		{previous: "{}", next: "{diskMaxStreamBytes: 100, memoryMaxStreamBytes: 200, maxAckPending: 10}", want: ""},
		{previous: "{}", next: "{diskMaxStreamBytes: 99}", want: "stream F has maxBytes 100"},
		{previous: "{}", next: "{memoryMaxStreamBytes: 99}", want: "stream M has maxBytes 200"},
		{previous: "{maxAckPending: 10}", next: "{maxAckPending: 9}", want: "consumer F/D has maxAckPending 10"},
	} {
		previous := account(test.previous)
		next := account(test.next)
		got := safe
		if MayRejectStreams(previous, next) {
			got = strings.Join(RejectedStreams(previous, next, streams), "; ")
		}

		if got != test.want {
			t.Errorf("from %s to %s: got %q, want %q", test.previous, test.next, got, test.want)
		}
	}
}
