package layout

import (
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestForecastCountsPlannedNodes(t *testing.T) {
	addNode := func(in *Input) { in.Nodes = append(in.Nodes, Node{Name: "new"}) }
	for name, c := range map[string]struct {
		change   func(*Input)
		gateways []string
		want     []string
	}{
		"no change": {change: func(in *Input) { in.MinHealthy = 9 }},
		"new node":  {change: addNode},
		"still too few healthy nodes": {
			change: func(in *Input) {
				addNode(in)
				in.MinHealthy = 5
			},
			want: []string{GateMinHealthy.Name},
		},
		"a planned gateway counts": {
			change: func(in *Input) {
				addNode(in)
				in.MinHealthy = 5
			},
			gateways: []string{"gateway"},
		},
		"too few zones": {change: func(in *Input) { in.Redundancy.AtLeast = 4 }, want: []string{GateAccepted.Name}},
		"a new node may add a zone": {
			change: func(in *Input) {
				addNode(in)
				in.Redundancy.AtLeast = 4
			},
		},
		"new cluster below the factor": {
			change: func(in *Input) { *in = Input{Factor: 3, Nodes: []Node{{Name: "new"}}} },
			want:   []string{GateEnoughNodes.Name},
		},
	} {
		in := settled(3).input()
		c.change(&in)

		refusals := lists.Filter(Forecast(in, c.gateways), func(w wait.Wait) bool { return w.Gate.NeedsUser() })
		if got := wait.Names(refusals); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, refusals, c.want)
		}
	}
}
