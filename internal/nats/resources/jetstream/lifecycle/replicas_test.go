package lifecycle

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func parseConfig(t *testing.T, text string) (parsed config.Config) {
	t.Helper()
	must.Succeed(t, json.Unmarshal([]byte(text), &parsed))
	return parsed
}

func TestNewStreamGetsOneReplicaOnlyWhereThreeAreImpossible(t *testing.T) {
	tiers := func(names ...string) Surroundings {
		account := jsapi.Account{Tiers: map[string]jsapi.Usage{}}
		for _, name := range names {
			account.Tiers[name] = jsapi.Usage{Limits: jsapi.Limits{MaxStorage: -1}}
		}
		return Surroundings{Account: account}
	}
	origin := func(first uint64) Surroundings {
		subjects := parseConfig(t, `{"subjects": ["a.*"]}`)
		return Surroundings{Origin: &jsapi.Info{Config: subjects, State: jsapi.State{FirstSeq: first}}}
	}
	noPeers := func(reasons string) error {
		return &jswire.Error{Code: jswire.CodeNoPeers, Description: "no suitable peers for placement" + reasons}
	}
	const (
		tagged    = `{"placement": {"tags": ["ssd"]}}`
		untagged  = ", tags not matched ['ssd']"
		filtered  = `{"mirror": {"name": "a", "filter_subject": "a.b"}}`
		selectAll = `{"mirror": {"name": "a", "subject_transforms": [{"src": "a.>", "dest": "b.>"}]}}`
		external  = `{"mirror": {"name": "a", "filter_subject": "a.b", "external": {"api": "x"}}}`
	)

	for name, c := range map[string]struct {
		stream  string
		around  Surroundings
		refusal error
		want    int64
	}{
		"unknown cluster":        {stream: "{}", want: 3},
		"two members":            {stream: "{}", around: Surroundings{Members: 2}, want: 1},
		"all subjects":           {stream: `{"subjects": [">"]}`, want: 1},
		"only tier R1":           {stream: "{}", around: tiers("R1"), want: 1},
		"both tiers":             {stream: "{}", around: tiers("R1", "R3"), want: 3},
		"tiers for five":         {stream: "{}", around: tiers("R1", "R5"), want: 3},
		"small foreign cluster":  {stream: "{}", refusal: noPeers(""), want: 1},
		"standalone in a domain": {stream: "{}", refusal: &jswire.Error{Code: jswire.CodeNotClustered}, want: 1},
		"third server starts":    {stream: "{}", around: Surroundings{Members: 3}, refusal: noPeers(""), want: 3},
		"server offline":         {stream: "{}", refusal: noPeers(", peer offline"), want: 3},
		"server full":            {stream: "{}", refusal: noPeers(", insufficient storage"), want: 3},
		"too few zones":          {stream: "{}", refusal: noPeers(", server tag not unique"), want: 3},
		"pinned by tags":         {stream: tagged, refusal: noPeers(untagged), want: 1},
		"tagged server offline":  {stream: tagged, refusal: noPeers(", peer offline" + untagged), want: 3},
		"tags being rolled out": {
			stream: tagged, around: Surroundings{Members: 3, IsChanging: true}, refusal: noPeers(untagged), want: 3,
		},
		"mirror of a new origin":     {stream: filtered, around: origin(1), want: 3},
		"mirror of a missing origin": {stream: filtered, want: 3},
		"mirror of a trimmed origin": {stream: filtered, around: origin(9), want: 1},
		"mirror that selects all":    {stream: selectAll, around: origin(9), want: 3},
		"mirror of a remote origin":  {stream: external, want: 1},
	} {
		choice, _ := ChooseReplicas(parseConfig(t, c.stream), c.around).After(c.refusal)

		if choice.Count != c.want {
			t.Errorf("%s: replicas = %v, want %d", name, choice, c.want)
		}
	}
}
