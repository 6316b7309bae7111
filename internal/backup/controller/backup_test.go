package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestRunsOfOneSecondSortByTheirStart(t *testing.T) {
	first := time.Date(2030, 1, 1, 2, 0, 0, 0, time.UTC)
	var names []string
	for i := range 100 {
		names = append(names, runName(first.Add(time.Duration(i)*15*time.Millisecond), fmt.Sprint("job-", i)))
	}

	if !slices.IsSorted(names) || len(names[0]) != len("20300101T020000Z-1a2b3c4d") {
		t.Errorf("got %q, want names of the documented form, in order", names)
	}
}
