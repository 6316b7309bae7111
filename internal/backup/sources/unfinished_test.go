package sources

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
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
