package plan

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestPlanShowsTheWorstFirstAndEachRemarkOnce(t *testing.T) {
	created := preview.Steps{{Action: preview.Create, Reason: "new"}, {Action: preview.Caution, Reason: "Take care."}}
	var lossy preview.Steps
	lossy.Discard("of a limit", loss.Loss{loss.Exactly("stream", "f", 2, "message")})
	result := Result{Objects: []Object{
		{Kind: "K", Name: "a", Steps: created},
		{Kind: "K", Name: "b", Steps: preview.Only(preview.None, "Nothing changes."), Risks: []string{"Old risk"}},
		{Kind: "K", Name: "c", Steps: created},
		{Kind: "Secret", Name: "d", Steps: preview.Only(preview.Skipped, "Foreign."), isForeign: true},
		{Kind: "K", Name: "e", File: "e.yaml:3", Steps: preview.Only(preview.Rejected, "invalid")},
		{Kind: "K", Name: "f", Changes: []string{"spec.n: 3 -> 1"}, Steps: lossy},
		{Kind: "K", Name: "g", Steps: preview.Only(preview.Unknown, "The server is down.")},
		{Kind: "K", Name: "h", Steps: preview.Only(preview.Unknown, "The server is down.")},
	}}

	const want = `K f
  Change         spec.n: 3 -> 1
  Discard        2 messages of stream f, because of a limit

K e in e.yaml:3
  Rejected       invalid

K g, K h
  Unknown        The server is down.

K a
  Create         new

K c
  Create         new

K a, K c
  Caution        Take care.

1 unchanged (1 with notes), 1 not managed by Holdfast. Add --all to see every object.

DATA LOSS: this change discards the following without further confirmation
  Lost           2 messages of stream f (K f)
`
	var out strings.Builder
	result.Print(view.New(&out))
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	out.Reset()
	result.ShowAll = true
	result.Print(view.New(&out))
	for text, count := range map[string]int{"Take care.": 2, "Old risk": 1, "Foreign.": 1, "--all": 0} {
		if strings.Count(out.String(), text) != count {
			t.Errorf("want %q %d times in:\n%s", text, count, out.String())
		}
	}
}

func TestPlanMarksDataAtRiskWithoutCallingItLost(t *testing.T) {
	edited := func(name string) Object {
		return Object{Kind: "K", Name: name, Steps: mayDelete("maxAge", loss.Loss{loss.Whole("stream", name)})}
	}
	result := Result{Objects: []Object{edited("a"), edited("b")}}

	const want = `K a
  Unknown        The change of maxAge may delete data. The amount was not checked on the servers.
  AtRisk         stream a

K b
  Unknown        The change of maxAge may delete data. The amount was not checked on the servers.
  AtRisk         stream b
`
	var out strings.Builder
	result.Print(view.New(&out))
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
