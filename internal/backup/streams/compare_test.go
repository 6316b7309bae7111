package streams

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// saved returns a consumer that has had three deliveries, and has acknowledged up to sequence 7.
func saved(name, config string) savedConsumer {
	c := savedConsumer{Name: name, Config: []byte(config)}
	c.State.Delivered = position{Consumer: 3, Stream: 7}
	c.State.AckFloor = c.State.Delivered
	return c
}

func live(deliveries, sequence uint64) map[string]consumerInfo {
	at := position{Consumer: deliveries, Stream: sequence}
	return map[string]consumerInfo{"billing": {Config: object{"durable_name": "billing"}, Delivered: at, AckFloor: at}}
}

func described(last int, cluster string) *description {
	var d description
	must.Do(json.Unmarshal(fmt.Appendf(nil, `{"state":{"last_seq":%d},"cluster":%s}`, last, cluster), &d))
	return &d
}

func TestTargetIsComparedWithItsArchive(t *testing.T) {
	const (
		leaderless = `{"name":"c"}`
		majority   = `{"leader":"a","replicas":[{"name":"b","current":true},{"name":"c","lag":9}]}`
		minority   = `{"leader":"a","replicas":[{"name":"b","lag":4},{"name":"c","lag":9}]}`
	)
	whole := described(10, majority)
	for name, c := range map[string]struct {
		target
		idle          time.Duration
		lost, pending string
		isUntouched   bool
	}{
		"equal":      {target: target{description: whole, consumers: live(3, 7)}, isUntouched: true},
		"standalone": {target: target{description: described(10, "null"), consumers: live(3, 7)}, isUntouched: true},
		"consumed":   {target: target{description: whole, consumers: live(4, 8)}},
		"published":  {target: target{description: described(11, majority), consumers: live(3, 7)}},
		"absent":     {lost: "the stream does not exist"},
		"leaderless": {target: target{description: described(0, leaderless)}, pending: "the stream has no leader"},
		"truncated": {
			target: target{description: described(9, majority), consumers: live(3, 7)},
			lost:   "its messages end at sequence 9 of 10",
		},
		"only on the leader": {
			target:  target{description: described(10, minority), consumers: live(3, 7)},
			pending: "most of its replicas are incomplete: b (4 behind), c (9 behind)", isUntouched: true,
		},
		"consumer missing": {
			target: target{description: whole}, idle: time.Hour - 1, lost: "it lacks consumer billing", isUntouched: true,
		},
		"consumer expired": {target: target{description: whole}, idle: time.Hour, isUntouched: true},
		"consumer behind": {
			target: target{description: whole, consumers: live(3, 6)},
			lost:   "it lacks the position of consumer billing", isUntouched: true,
		},
		"consumer created at the end": {
			target: target{description: whole, consumers: live(0, 10)},
			lost:   "it lacks the position of consumer billing", isUntouched: true,
		},
		"consumer silent": {
			target:  target{description: whole, silent: []string{"billing"}},
			pending: "it has no answer from consumer billing",
		},
	} {
		e := expect("ORDERS", 10, []savedConsumer{
			saved("billing", fmt.Sprintf(`{"durable_name":"billing","inactive_threshold":%d}`, time.Hour)),
			saved("ephemeral", `{"name":"ephemeral"}`),
			saved("mirror", `{"durable_name":"mirror","sourcing":true}`),
		})

		got := e.compare(c.target, e.activated.Add(c.idle))
		if lost := strings.Join(got.lost, "; "); lost != c.lost {
			t.Errorf("%s: lost = %q, want %q", name, lost, c.lost)
		}
		if pending := strings.Join(got.pending, "; "); pending != c.pending {
			t.Errorf("%s: pending = %q, want %q", name, pending, c.pending)
		}
		if isUntouched := e.isUntouched(c.target); isUntouched != c.isUntouched {
			t.Errorf("%s: isUntouched = %t, want %t", name, isUntouched, c.isUntouched)
		}
	}
}

func TestOnlyASettingThatWasNotKeptCountsAsChanged(t *testing.T) {
	var got object
	must.Do(json.Unmarshal([]byte(`{"subjects":["a"],"max_consumers":1000,"num_replicas":1,"max_age":5,
		"metadata":{"team":"shop","_nats.ver":"2"},"sources":[{"name":"A"}]}`), &got))
	kept := object{
		"subjects": []string{"a"}, "max_consumers": unlimited, "num_replicas": 1, "sealed": false, "placement": nil,
		"metadata": object{"team": "shop", "_nats.ver": "1"}, "sources": []object{{"name": "A"}},
	}
	if changed := changedFields(kept, got); changed != nil {
		t.Errorf("changed = %v, want none", changed)
	}

	lost := object{"subjects": []string{"a", "b"}, "max_age": 6, "sealed": true, "metadata": object{"tier": "gold"}}
	want := []string{"max_age", "metadata", "sealed", "subjects"}
	if changed := changedFields(lost, got); !slices.Equal(changed, want) {
		t.Errorf("changed = %v, want %v", changed, want)
	}
}
