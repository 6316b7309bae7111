package forecast

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/scratch"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestNewStreamMustFitTheServersAndTheTiers(t *testing.T) {
	var server scratch.Server
	t.Cleanup(server.Close)
	three := Servers{Members: 3, MaxFile: 100, MaxMemory: 10}
	tiers := &jsapi.Account{Tiers: map[string]jsapi.Usage{"R3": {Limits: jsapi.Limits{MaxStorage: 100}}}}

	for name, c := range map[string]struct {
		servers Servers
		limits  *jsapi.Account
		fields  string
		want    *jswire.Error
	}{
		"fits":                   {servers: three, fields: `"num_replicas": 3, "max_bytes": 40`},
		"more than is left":      {servers: three, fields: `"num_replicas": 3, "max_bytes": 41`, want: errStorage},
		"larger than a server":   {servers: three, fields: `"storage": "memory", "max_bytes": 11`, want: errMemory},
		"too few servers":        {servers: three, fields: `"num_replicas": 5`, want: errNoPeers},
		"unknown servers":        {fields: `"num_replicas": 5, "max_bytes": 1000`},
		"replicated async":       {fields: `"num_replicas": 3, "persist_mode": "async"`, want: errOnlyOneReplica},
		"tier counts one copy":   {limits: tiers, fields: `"num_replicas": 3, "max_bytes": 40`},
		"tier is full":           {limits: tiers, fields: `"num_replicas": 3, "max_bytes": 41`, want: errStorage},
		"tier is missing":        {limits: tiers, fields: `"num_replicas": 1`, want: errNoTier},
		"default subject counts": {fields: `"subjects": ["*"], "no_ack": true`, want: errOverlap},
	} {
		api := jsapi.Client{Transport: New(server.Request).Over(Source{
			Limits:  c.limits,
			Servers: func(context.Context) (Servers, error) { return c.servers, nil },
		})}
		create := func(name, fields string) error {
			var stream config.Config
			must.Succeed(t, json.Unmarshal([]byte(`{"name": "`+name+`", "storage": "file", `+fields+`}`), &stream))
			_, err := api.Create(t.Context(), name, stream)
			return err
		}
		must.Succeed(t, create("first", `"num_replicas": 3, "max_bytes": 60`))

		err := create("second", c.fields)

		got, _ := errors.AsType[*jswire.Error](err)
		if got != c.want || IsRefusal(err) != (err != nil) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestPinnedStreamCompetesOnlyWithinItsCluster(t *testing.T) {
	var server scratch.Server
	t.Cleanup(server.Close)
	account := New(server.Request)
	create := func(name, cluster string) error {
		servers := Servers{Cluster: cluster, Members: 1, MaxFile: 100}
		source := Source{Servers: func(context.Context) (Servers, error) { return servers, nil }}
		stream := config.Config{"name": name, "storage": "file", "placement": map[string]any{"cluster": cluster}}
		_, err := jsapi.Client{Transport: account.Over(source)}.Create(t.Context(), name, stream.WithInt("max_bytes", 60))
		return err
	}

	must.Succeed(t, create("first", "east"))
	must.Succeed(t, create("second", "west"))
	if err := create("third", "east"); !errors.Is(err, errStorage) {
		t.Errorf("got %v, want %v", err, errStorage)
	}
}
