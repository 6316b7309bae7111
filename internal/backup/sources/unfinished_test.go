package sources

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
)

func TestOnlyAFinishedBucketEndsTheRecordOfAnotherJob(t *testing.T) {
	key := adminapi.Key{Buckets: []adminapi.KeyBucket{{ID: "1", GlobalAliases: []string{"a", "b"}}}}
	for name, c := range map[string]struct {
		outcomes          map[string]Outcome
		endsOwn, endsRest bool
	}{
		"another bucket":        {outcomes: map[string]Outcome{"c": Finished}},
		"unfinished":            {outcomes: map[string]Outcome{"a": Unfinished}},
		"untouched":             {outcomes: map[string]Outcome{"a": Untouched}, endsOwn: true},
		"finished":              {outcomes: map[string]Outcome{"b": Finished}, endsOwn: true, endsRest: true},
		"one alias is not done": {outcomes: map[string]Outcome{"a": Finished, "b": Unfinished}},
	} {
		if got := len(endedRecords(key, true /* isOwn */, c.outcomes)) > 0; got != c.endsOwn {
			t.Errorf("%s: ends the Job's own record = %t, want %t", name, got, c.endsOwn)
		}
		if got := len(endedRecords(key, false /* isOwn */, c.outcomes)) > 0; got != c.endsRest {
			t.Errorf("%s: ends another Job's record = %t, want %t", name, got, c.endsRest)
		}
	}
}

// recordKey returns an expired key whose buckets have their IDs as their aliases.
func recordKey(id, name string, buckets ...string) adminapi.Key {
	key := adminapi.Key{ID: id, Name: name, Expiration: policy.LongAgo}
	for _, bucket := range buckets {
		key.Buckets = append(key.Buckets, adminapi.KeyBucket{ID: bucket, GlobalAliases: []string{bucket}})
	}
	return key
}

func TestASettlementLeavesTheKeyThatTakesOverRecords(t *testing.T) {
	isOwn := func(key adminapi.Key) bool { return key.Name == "own" }
	for name, c := range map[string]struct {
		keys     []adminapi.Key
		obsolete []string
		denials  int
	}{
		"before the first grant": {keys: []adminapi.Key{recordKey("next", "other"), recordKey("job", "other", "half")}},
		"after the first grant": {
			keys:    []adminapi.Key{recordKey("next", "other", "done"), recordKey("job", "other", "done", "half")},
			denials: 2,
		},
		"no record remains": {
			keys:     []adminapi.Key{recordKey("empty", "other"), recordKey("next", "other", "done")},
			obsolete: []string{"empty", "next"},
		},
		"own keys": {
			keys:     []adminapi.Key{recordKey("first", "own", "done"), recordKey("second", "own", "half")},
			obsolete: []string{"first"},
		},
	} {
		obsolete, ended := planSettlement(c.keys, isOwn, map[string]Outcome{"done": Finished}, time.Now())
		if !slices.Equal(obsolete, c.obsolete) || len(ended) != c.denials {
			t.Errorf("%s: deletes %q and ends %v, want %q and %d records", name, obsolete, ended, c.obsolete, c.denials)
		}
	}
}

func TestNoJobReliesOnTheRecordOfARunningOne(t *testing.T) {
	running := recordKey("job", "running", "a")
	running.Expiration = time.Now().Add(time.Hour)
	got := lastingRecords([]adminapi.Key{running, recordKey("next", "ended", "b")}, time.Now())
	if want := []string{"b"}; !slices.Equal(got, want) {
		t.Errorf("lastingRecords() = %q, want %q", got, want)
	}
}
