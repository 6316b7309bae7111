package status

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

func TestProgressLogExplainsOnlySlowOrBlockedSteps(t *testing.T) {
	var log ProgressLog
	for _, tc := range []struct {
		second    int64
		operation Operation
		want      string
	}{
		{0, Operation{Name: "Drain", Step: "one", Causes: []string{"a"}, Total: 2}, "00:00:00 Drain [------------] 0/2 one"},
		{2, Operation{Name: "Drain", Step: "one", Causes: []string{"b"}, Total: 2}, ""},
		{60, Operation{Name: "Drain", Step: "one", Causes: []string{"b"}, Total: 2}, "00:01:00 b"},
		{200, Operation{Name: "Drain", Step: "one", Causes: []string{"b"}, Total: 2}, ""},
		{202, Operation{Name: "Drain", Step: "two", Done: 1, Total: 2}, "00:03:22 Drain [######------] 1/2 two"},
		{204, Operation{Name: "Drain", Causes: []string{"c\x1b[2J"}, Blocked: true}, "Action needed Drain Cause c [2J"},
		{400, Operation{Name: "Drain", Causes: []string{"c\x1b[2J"}, Blocked: true}, ""},
	} {
		var out strings.Builder
		log.Print(view.New(&out), &Cluster{Operations: []Operation{tc.operation}}, time.Unix(tc.second, 0).UTC())
		if got := strings.Join(strings.Fields(out.String()), " "); got != tc.want {
			t.Errorf("after %d seconds: %q, want %q", tc.second, got, tc.want)
		}
	}
}
