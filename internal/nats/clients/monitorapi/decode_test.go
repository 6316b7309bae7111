package monitorapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

func TestDecodeMatchesUnmarshalOnRecordedReplies(t *testing.T) {
	files, err := filepath.Glob("../../health/settled/testdata/*/*.jsz.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded replies: %v", err)
	}

	replies := map[string][]byte{"disabled": []byte(`{"disabled":true,"meta_cluster":null,"account_details":null}`)}
	for _, file := range files {
		replies[file], err = os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
	}

	for name, text := range replies {
		var want, got Jsz
		err := errors.Join(json.Unmarshal(text, &want), Decode(t.Context(), bytes.NewReader(text), 0, &got))
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); err != nil || diff != "" {
			t.Errorf("%s: error %v, (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestDecodeKeepsEphemeralConsumersApart(t *testing.T) {
	const reply = `{"name":"S","consumer_detail":[
		{"name":"watcher","config":{"num_replicas":1}},
		{"name":"replicated","config":{"name":"replicated","num_replicas":3},
		 "cluster":{"leader":"a"},"delivered":{"stream_seq":7}},
		{"name":"durable","config":{"durable_name":"durable"}},
		{"name":"unknown"}]}`
	want := Stream{
		Name:      "S",
		Consumers: []Consumer{{Name: "durable", Config: &ConsumerConfig{Durable: "durable"}}, {Name: "unknown"}},
		Ephemeral: []EphemeralConsumer{{Name: "watcher"}, {Name: "replicated", Leader: "a", Passed: 7}},
	}

	var got Stream
	if err := Decode(t.Context(), strings.NewReader(reply), 0, &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func replyWithConsumers(count int) string {
	consumers := strings.Repeat(`,{"name":"c"}`, count)[1:]
	return `{"account_details":[{"stream_detail":[{"consumer_detail":[` + consumers + `]}]}],"total":1}`
}

// A partial reply would hide Raft groups from the rollout gate.
func TestDecodeRejectsIncompleteReplies(t *testing.T) {
	invalid := []string{`[]`, `{"account_details":{}}`, `{"account_details":[{}}}`, `{"account_details":[{}{}]}`}
	reply := replyWithConsumers(2)
	for end := range len(reply) {
		invalid = append(invalid, reply[:end])
	}

	for _, text := range invalid {
		if err := Decode(t.Context(), strings.NewReader(text), 0, &Jsz{}); err == nil {
			t.Errorf("accepted %s", text)
		}
	}
}

func TestDecodeStaysWithinTheBudget(t *testing.T) {
	ctx, lease := memlimit.OpenFor(t.Context(), "tenant")
	defer lease.Release()
	for range 1 << 20 {
		if lease.Add(1<<20) != nil {
			break
		}
	}
	_ = lease.Add(-1 << 20) // between 1 and 2 MiB are free

	for name, test := range map[string]struct {
		reply string
		held  int
	}{
		"one huge value":          {reply: `{"unused":"` + strings.Repeat("x", 1<<20) + `"}`},
		"huge compressed message": {reply: `{}`, held: 4 << 20},
		"many consumers":          {reply: replyWithConsumers(10_000)},
		"many empty peers":        {reply: `{"meta_cluster":{"replicas":[` + strings.Repeat("{},", 20_000) + `{}]}}`},
	} {
		if err := Decode(ctx, strings.NewReader(test.reply), test.held, &Jsz{}); !errors.Is(err, memlimit.ErrExhausted) {
			t.Errorf("%s: got %v", name, err)
		}
	}

	if err := Decode(ctx, strings.NewReader(replyWithConsumers(1000)), 0, &Jsz{}); err != nil {
		t.Errorf("the failed replies are still charged: %v", err)
	}
}
