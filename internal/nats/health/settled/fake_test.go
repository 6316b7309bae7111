package settled

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/test/support/monitorfake"
)

// The fake's account replies have the same fields as recorded ones, so the benchmark decodes realistic data.
func TestGeneratedReplies(t *testing.T) {
	cluster := monitorfake.Cluster{Streams: []monitorfake.Stream{{Account: "A", Name: "S", Replicas: 3, Consumers: 1}}}
	names := []string{"demo-0", "demo-1", "demo-2"}
	for _, name := range names {
		cluster.Servers = append(cluster.Servers, monitorfake.Server{Name: name, URL: "http://" + name, Version: "2.15.3"})
	}
	transport := &monitorfake.Transport{}
	if err := transport.Serve(cluster); err != nil {
		t.Fatal(err)
	}

	generated := map[string]bool{}
	recorded := map[string]bool{}
	for _, name := range names {
		accounts(t, fetch(t, transport, "http://"+name+"/jsz?offset=0&limit=1024"), generated)
		reply, err := os.ReadFile("testdata/settled/" + name + ".jsz.json")
		if err != nil {
			t.Fatal(err)
		}
		accounts(t, reply, recorded)
	}

	if diff := cmp.Diff(slices.Sorted(maps.Keys(recorded)), slices.Sorted(maps.Keys(generated))); diff != "" ||
		len(recorded) < 50 {
		t.Errorf("%d fields (-recorded +generated):\n%s", len(recorded), diff)
	}
}

// accounts adds the path of every field under account_details to fields.
func accounts(t *testing.T, reply []byte, fields map[string]bool) {
	t.Helper()
	var decoded map[string]any
	if err := json.Unmarshal(reply, &decoded); err != nil {
		t.Fatal(err)
	}

	var add func(at string, value any)
	add = func(at string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				fields[at+"."+key] = true
				add(at+"."+key, inner)
			}
		case []any:
			for _, inner := range value {
				add(at, inner)
			}
		}
	}

	add("", decoded["account_details"])
}
