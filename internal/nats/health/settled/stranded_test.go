package settled

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

func TestStrandedGroupsOfAServer(t *testing.T) {
	stranded := Stranded{
		{Name: "elsewhere", Servers: []string{"b"}},
		{Name: "here", Servers: []string{"a"}},
		{Name: "anywhere"},
		{Name: "reader", IsConsumer: true, Servers: []string{"a"}},
	}
	if got := fmt.Sprint(stranded.On("a")); got != "[here anywhere] [reader]" {
		t.Errorf("got %s", got)
	}
}

func TestOnlyALeaderlessCopyIsStranded(t *testing.T) {
	var streams []monitorapi.Stream
	err := json.Unmarshal([]byte(`[
		{"name": "standalone"},
		{"name": "electing", "cluster": {"replicas": [{"name": "a"}]}},
		{"name": "moving", "cluster": {"leader": "b", "desired": {}}},
		{"name": "stopped", "cluster": {"desired": {}, "replicas": [{"name": "a"}]}}
	]`), &streams)
	if err != nil {
		t.Fatal(err)
	}

	account := accountReplicas{consumers: map[string][]string{}, copying: map[string][]string{}}
	account.add(streams)
	if got := fmt.Sprint(account.copying); got != "map[stopped:[a]]" {
		t.Errorf("got %s", got)
	}
}

func TestMembersOfAStrandedGroup(t *testing.T) {
	census := Census{Responding: []Target{{Name: "b"}}}
	for cluster, want := range map[string]string{
		`{"leader": "b"}`:               "[]",
		`{"leader": "a"}`:               "[{S false [a]}]",
		`{"replicas": [{"name": "a"}]}`: "[{S false [a]}]",
		`{}`:                            "[{S false []}]",
	} {
		var assignment monitorapi.Assignment
		text := `{"config": {"num_replicas": 1}, "cluster": ` + cluster + `}`
		if err := json.Unmarshal([]byte(text), &assignment); err != nil {
			t.Fatal(err)
		}

		if got := fmt.Sprint(census.strandedGroup("S", false, assignment)); got != want {
			t.Errorf("%s: got %s, want %s", cluster, got, want)
		}
	}
}
