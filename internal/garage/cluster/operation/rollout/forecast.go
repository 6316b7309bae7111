package rollout

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Turn is the restart of one node, and the gates that would block it.
type Turn struct {
	Node  Node
	Gates []wait.Wait
}

// Forecast evaluates the gates for every node that is behind, as if it were next. Decide does that for only one.
func Forecast(in Input, now time.Time) (turns []Turn) {
	for _, node := range in.Nodes {
		if !node.behind() {
			continue
		}

		v := in.viewFor(node, now)
		if in.Journal != nil && in.Journal.GarageNodeUID != node.UID {
			later := in
			later.Journal = nil // that step has ended by then
			v = later.viewFor(node, now)
		}
		turns = append(turns, Turn{Node: node, Gates: wait.Check(v, v.checks()...)})
	}
	return turns
}
