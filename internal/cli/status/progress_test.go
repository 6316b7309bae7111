package status

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestProgressLogExplainsOnlySlowOrBlockedSteps(t *testing.T) {
	var log ProgressLog
	for _, tc := range []struct {
		second    int64
		operation Operation
		want      string
	}{
		{
			second:    0,
			operation: Operation{Name: "Drain", Step: "one", Causes: []string{"a"}, Total: 2},
			want:      "00:00:00 Drain [------------] 0/2 one",
		},
		{second: 2, operation: Operation{Name: "Drain", Step: "one", Causes: []string{"b"}, Total: 2}, want: ""},
		{second: 60, operation: Operation{Name: "Drain", Step: "one", Causes: []string{"b"}, Total: 2}, want: "00:01:00 b"},
		{second: 200, operation: Operation{Name: "Drain", Step: "one", Causes: []string{"b"}, Total: 2}, want: ""},
		{
			second:    202,
			operation: Operation{Name: "Drain", Step: "two", Done: 1, Total: 2},
			want:      "00:03:22 Drain [######------] 1/2 two",
		},
		{
			second:    204,
			operation: Operation{Name: "Drain", Causes: []string{"c\x1b[2J"}, Blocked: true},
			want:      "Action needed Drain Cause c\\x1b[2J",
		},
		{second: 400, operation: Operation{Name: "Drain", Causes: []string{"c\x1b[2J"}, Blocked: true}, want: ""},
	} {
		var out strings.Builder
		log.Print(view.New(&out), &Cluster{Operations: []Operation{tc.operation}}, time.Unix(tc.second, 0).UTC())
		if got := strings.Join(strings.Fields(out.String()), " "); got != tc.want {
			t.Errorf("after %d seconds: %q, want %q", tc.second, got, tc.want)
		}
	}
}

func TestProgressLogSaysWhatAnOperationWithoutAStepWaitsFor(t *testing.T) {
	for name, tc := range map[string]struct {
		operation Operation
		want      string
	}{
		"a change without a step": {
			operation: Operation{Name: "Reload", Causes: []string{"demo-1 has not loaded it", "demo-2 is down"}},
			want:      "00:00:00 Reload: demo-1 has not loaded it 00:00:00 Reload: demo-2 is down",
		},
		"no change": {
			operation: Operation{Name: wait.Health, Causes: []string{"demo-2 is down"}},
			want:      "00:00:00 Waiting: demo-2 is down",
		},
		"no change, with a step": {
			operation: Operation{Name: wait.Reconcile, Step: "demo-2", Causes: []string{"Waiting for its PVC"}},
			want:      "00:00:00 Waiting for its PVC",
		},
		"a change with a step": {
			operation: Operation{Name: "Replacement", Step: "demo-2", Causes: []string{"demo-2 is down"}},
			want:      "00:00:00 Replacement: demo-2",
		},
		"a queued change": {
			operation: Operation{Name: "Reload", Queued: true, Causes: []string{"a replacement runs"}},
			want:      "00:00:00 Reload is queued",
		},
	} {
		var log ProgressLog
		var out strings.Builder

		for _, second := range []int64{0, 2} { // the second poll must repeat nothing
			log.Print(view.New(&out), &Cluster{Operations: []Operation{tc.operation}}, time.Unix(second, 0).UTC())
		}

		if got := strings.Join(strings.Fields(out.String()), " "); got != tc.want {
			t.Errorf("%s: output = %q, want %q", name, got, tc.want)
		}
	}
}
