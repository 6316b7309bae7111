package buckets

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// pageOf lists the runs, which map each key to its content and are named by their number.
func pageOf(t *testing.T, limit int, after string, runs ...map[string]string) task.Listing {
	t.Helper()
	history := History{Limit: limit}
	for i, run := range runs {
		err := history.Add(fmt.Sprint(i+1), func(yield func(task.Object, error) bool) {
			for _, key := range slices.Sorted(maps.Keys(run)) {
				if key > after && !yield(task.Object{Key: key, Digest: task.Digest{SHA256: run[key]}}, nil) {
					return
				}
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return history.Page()
}

func TestPagesShowEachVersionOnce(t *testing.T) {
	runs := []map[string]string{
		{"b": "one", "c": "one", "d": "one", "e": "one", "f": "one"},
		{"a": "one", "b": "two", "d": "one", "e": "one", "f": "one"},
		{"b": "two", "c": "one", "f": "one"},
	}
	want := []task.Version{
		{Key: "a", Runs: 1, FirstRun: "2", LastRun: "2", InNextRun: task.Absent},
		{Key: "b", Runs: 2, FirstRun: "2", LastRun: "3"},
		{Key: "b", Runs: 1, FirstRun: "1", LastRun: "1", InNextRun: task.Changed},
		{Key: "c", Runs: 1, FirstRun: "3", LastRun: "3"},
		{Key: "c", Runs: 1, FirstRun: "1", LastRun: "1", InNextRun: task.Absent},
		{Key: "d", Runs: 2, FirstRun: "1", LastRun: "2", InNextRun: task.Absent},
		{Key: "e", Runs: 2, FirstRun: "1", LastRun: "2", InNextRun: task.Absent},
		{Key: "f", Runs: 3, FirstRun: "1", LastRun: "3"},
	}

	for limit := 2; limit <= len(want); limit++ {
		page := pageOf(t, limit, "", runs...)
		got := page.Versions
		for page.ContinueAfter != "" && len(got) <= len(want) {
			page = pageOf(t, limit, page.ContinueAfter, runs...)
			got = append(got, page.Versions...)
		}

		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("limit %d: versions (-want +got):\n%s", limit, diff)
		}
	}
}

func TestKeyWithMoreVersionsThanAPageShowsTheNewest(t *testing.T) {
	got := pageOf(t, 1, "", map[string]string{"a": "one", "b": "one"}, map[string]string{"a": "two"})

	want := task.Listing{
		Versions: []task.Version{{Key: "a", Runs: 1, FirstRun: "2", LastRun: "2"}}, OmittedVersions: 1, ContinueAfter: "a",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("page (-want +got):\n%s", diff)
	}
}
