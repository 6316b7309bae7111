package natsload

import (
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// puts returns an acknowledged write at each of the revisions.
func puts(revisions ...uint64) (all []Message) {
	for _, revision := range revisions {
		all = append(all, Message{Sequence: revision, ID: fmt.Sprint("put/", revision)})
	}
	return all
}

func TestCompareKey(t *testing.T) {
	late := Message{Sequence: 9, ID: "unanswered"}
	latePurge := Message{Sequence: 9, ID: "unanswered" + purgeSuffix}
	purge := Message{Sequence: 3, ID: "acknowledged" + purgeSuffix}

	for name, c := range map[string]struct {
		acked, stored []Message
		want          []ledger.Kind
	}{
		"never written":                 {},
		"short history":                 {acked: puts(1, 2), stored: puts(1, 2)},
		"full history":                  {acked: puts(1, 2, 3, 4, 5, 6), stored: puts(2, 3, 4, 5, 6)},
		"late write displaces one":      {acked: puts(1, 2, 3, 4, 5), stored: append(puts(2, 3, 4, 5), late)},
		"late purge removes all others": {acked: puts(1, 2), stored: []Message{latePurge}},

		"last value lost": {acked: puts(1, 2), stored: puts(1), want: []ledger.Kind{ledger.Lost}},
		"last value lost, history full": {
			acked: puts(1, 2, 3, 4, 5, 6), stored: puts(1, 2, 3, 4, 5), want: []ledger.Kind{ledger.Lost},
		},
		"oldest value lost": {acked: puts(1, 2, 3, 4, 5), stored: puts(2, 3, 4, 5), want: []ledger.Kind{ledger.Lost}},
		"purge lost":        {acked: append(puts(1), purge), stored: puts(1), want: []ledger.Kind{ledger.Lost}},
		"purged value stays": {
			acked: append(puts(1), purge), stored: append(puts(1), purge), want: []ledger.Kind{ledger.Returned},
		},
		"history too long": {
			acked: puts(2, 3, 4, 5, 6), stored: puts(1, 2, 3, 4, 5, 6), want: []ledger.Kind{ledger.Returned},
		},
		"value of another writer": {acked: puts(1), stored: puts(1, 2), want: []ledger.Kind{ledger.Foreign}},
		"value at another revision": {
			acked: puts(1), stored: []Message{{Sequence: 2, ID: "put/1"}}, want: []ledger.Kind{ledger.OutOfOrder},
		},
		"late write stored twice": {
			stored: []Message{late, {Sequence: 10, ID: late.ID}}, want: []ledger.Kind{ledger.Doubled},
		},
	} {
		key := &keyRecord{acked: c.acked, unresolved: []string{late.ID, latePurge.ID}}

		var got []ledger.Kind
		for _, f := range compareKey("keys", key, c.stored) {
			got = append(got, f.Kind)
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: findings = %v, want %v", name, got, c.want)
		}
	}
}
