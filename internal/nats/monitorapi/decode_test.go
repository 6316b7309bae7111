package monitorapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestDecodeMatchesUnmarshalOnRecordedReplies(t *testing.T) {
	files, err := filepath.Glob("../settled/testdata/*/*.jsz.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded replies: %v", err)
	}
	replies := map[string][]byte{"disabled": []byte(`{"disabled":true,"meta_cluster":null,"account_details":null}`)}
	for _, file := range files {
		if replies[file], err = os.ReadFile(file); err != nil {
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

func TestLeasesShareOneBudget(t *testing.T) {
	const shared = 100 * elementBytes
	b := &budget{allowance: 20 * elementBytes, free: shared}
	first, second := &lease{budget: b}, &lease{budget: b}
	expect := func(what string, l *lease, reply string, held int, want error) {
		t.Helper()
		ctx := context.WithValue(t.Context(), leaseKey{}, l)
		if err := Decode(ctx, strings.NewReader(reply), held, &Jsz{}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", what, err, want)
		}
	}
	expect("one huge value", first, `{"unused":"`+strings.Repeat("x", shared)+`"}`, 0, ErrMemoryBudget)
	expect("huge compressed message", first, `{}`, 2*shared, ErrMemoryBudget)
	expect("large reply", first, replyWithConsumers(115), 1, nil)
	expect("second large reply", second, replyWithConsumers(90), 0, ErrMemoryBudget)
	expect("reply within the allowance", second, replyWithConsumers(15), 0, nil)
	first.release()
	expect("second large reply after a release", second, replyWithConsumers(90), 0, nil)
	second.release()
	if b.free != shared {
		t.Errorf("%d bytes are free after all releases, want %d", b.free, shared)
	}
}
