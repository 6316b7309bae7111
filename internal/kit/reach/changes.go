package reach

import (
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation is the operation of this package's waits. Their step is the generation at which they began.
const Operation = "Access"

var (
	// GateAdmitted waits for a cluster to admit the clients that its spec declares: a login is refused, or a listener
	// is left without clients.
	GateAdmitted = wait.Gate{Name: "ClientsAdmitted", Patience: wait.Brief}
	// GateApplied waits for the rest of an edit that has already ended the access that it removes.
	GateApplied = wait.Gate{Name: "EditApplied", Patience: wait.Delegated}
)

// Changes describes how the access to a cluster differs from its spec.
type Changes struct {
	// Objects lists the narrowed objects, as Kind/name.
	Objects []string
	// Removed names the access that has ended although the rest of the edit waits.
	Removed []string
	// ShutOut has a clause for each kind of client that the spec declares and the cluster refuses.
	ShutOut []string
}

// And returns the changes together with the other ones.
func (c Changes) And(other Changes) Changes {
	return Changes{
		Objects: slices.Concat(c.Objects, other.Objects),
		Removed: slices.Concat(c.Removed, other.Removed),
		ShutOut: slices.Concat(c.ShutOut, other.ShutOut),
	}
}

// Waits returns the entries for status.waits, of which previous is the present value.
func (c Changes) Waits(cluster client.Object, previous common.Waits) []wait.Wait {
	shutOut := GateAdmitted.If(len(c.ShutOut) > 0, msgfmt.Reasons(c.ShutOut)).
		With(wait.EditSpec("Revert the edit, or correct what the other waits name"))
	narrowed := GateApplied.If(len(c.Removed) > 0, "the waiting edit has removed "+msgfmt.Clauses(c.Removed))

	return lists.Map(wait.Closed(shutOut, narrowed), func(w wait.Wait) wait.Wait {
		w.Operation = wait.Operation{Name: Operation, Step: fmt.Sprint("generation ", cluster.GetGeneration())}
		if before := lists.Find(previous, func(p common.Wait) bool { return p.Gate == w.Gate.Name }); before != nil {
			w.Operation.Step = before.Step
		}
		return w
	})
}
