package rollout

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestForecastHasTheGatesOfEveryNode(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"healthy": {change: func(*Input) {}, want: "a[] b[] c[] "},
		"the full node is next": {
			change: func(in *Input) { in.node("b").Full = true },
			want:   "a[PeersWritable] b[] c[PeersWritable] ",
		},
		"only the step that has begun continues": {
			change: func(in *Input) {
				in.node("b").Full = true
				in.begun("a")
			},
			want: "a[] b[] c[PeersWritable] ",
		},
	} {
		in := three()
		in.outdate("a", "b", "c")
		c.change(in)

		got := ""
		for _, turn := range Forecast(*in, now) {
			got += fmt.Sprintf("%s%v ", turn.Node.Name, wait.Names(turn.Gates))
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
