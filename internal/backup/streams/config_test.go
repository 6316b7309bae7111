package streams

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

func TestDefaultOfANewStreamAddsNoReplicasToARestoredOne(t *testing.T) {
	marker := func(fields string) map[string]any {
		return map[string]any{identityKey: "orders", v1beta1.MetadataFields: fields}
	}
	for name, c := range map[string]struct {
		archived, current, want json.Number
		metadata                map[string]any
		isUsed                  bool
	}{
		"the default":       {archived: "1", current: "3", metadata: marker("subjects"), want: "1"},
		"a smaller cluster": {archived: "3", current: "1", metadata: marker("subjects"), want: "1"},
		"declared replicas": {archived: "1", current: "3", metadata: marker("num_replicas subjects"), want: "3"},
		"a stream in use":   {archived: "1", current: "3", metadata: marker("subjects"), isUsed: true, want: "3"},
		"a client's stream": {archived: "1", current: "3", want: "3"},
	} {
		r := &Restore{wasUnused: !c.isUsed}
		current := &description{Config: object{"num_replicas": c.current, "metadata": c.metadata}}

		if got := r.config(object{"num_replicas": c.archived}, current)["num_replicas"]; got != c.want {
			t.Errorf("%s: got %v replicas, want %v", name, got, c.want)
		}
	}
}
