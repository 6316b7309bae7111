package commands

import (
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Step is the next action for a requested operation.
type Step string

const (
	// None means that there is nothing to do.
	None Step = ""
	// Record only writes the status.
	Record Step = "Record"
	// Execute writes the status, then runs the operation on the members.
	Execute Step = "Execute"
	// Consume writes the status, then removes the annotation.
	Consume Step = "Consume"
)

// Plan is the next step for a requested operation.
type Plan struct {
	Step Step
	// Request is the request that the step belongs to.
	Request Request
	// Last must be written to status.lastOperation before the step. If it is nil, the status stays unchanged.
	Last *v1beta2.LastOperation
}

// Decide returns the next step for the operation in progress or, if there is none, for the first requested one.
func Decide(in Input, now time.Time) Plan {
	request, given := find(in.Annotations, in.Last)
	last := in.Last
	switch {
	case isOpen(last) && (!given || !request.matches(last)):
		return Plan{Step: Record, Last: withdrawn(last)}
	case !given:
		return Plan{}
	case isOpen(last):
		return in.resume(request)
	}

	begun := &v1beta2.LastOperation{
		Type:        request.Type,
		Value:       &request.Value,
		TriggeredAt: metav1.NewTime(now.Truncate(time.Second)),
	}

	why := request.Invalid
	if why == "" {
		why = in.rejection(request)
	}

	switch {
	case why != "":
		return Plan{Step: Consume, Request: request, Last: Ended(begun, why)}
	case request.Layout == nil:
		return Plan{Step: Execute, Request: request, Last: begun}
	}
	return planLayoutRequest(request, begun, in.Layout(*request.Layout))
}

// isOpen reports whether an operation has started and its annotation has not been consumed yet.
func isOpen(last *v1beta2.LastOperation) bool {
	return last != nil && (last.Consumed == nil || !*last.Consumed)
}

// resume returns the next step for a request that an earlier reconcile has started.
func (in Input) resume(request Request) Plan {
	switch {
	case in.Last.Succeeded != nil:
		return Plan{Step: Consume, Request: request, Last: in.Last}
	case request.Layout != nil:
		layoutRequest := *request.Layout
		layoutRequest.Hash = in.Last.Hash
		return planLayoutRequest(request, in.Last, in.Layout(layoutRequest))
	case request.unsafeToRepeat():
		return Plan{
			Step:    Consume,
			Request: request,
			Last: Ended(in.Last, "the operator was interrupted, so the operation may have run on only some nodes; "+
				"check them and set the annotation again if needed"),
		}
	}

	if why := in.rejection(request); why != "" {
		return Plan{
			Step:    Consume,
			Request: request,
			Last:    Ended(in.Last, "the operator was interrupted and cannot resume the operation: "+why),
		}
	}
	return Plan{Step: Execute, Request: request, Last: in.Last}
}

// planLayoutRequest maps the verdict on a layout request to a plan.
func planLayoutRequest(request Request, last *v1beta2.LastOperation, verdict layout.Verdict) Plan {
	switch {
	case verdict.Done:
		return Plan{Step: Consume, Request: request, Last: Ended(last, "")}
	case verdict.Refused != "":
		return Plan{Step: Consume, Request: request, Last: Ended(last, verdict.Refused)}
	case last.Hash == verdict.Hash:
		return Plan{Request: request, Last: last} // package layout is executing it
	}

	last = last.DeepCopy()
	last.Hash = verdict.Hash
	return Plan{Step: Record, Request: request, Last: last}
}

// rejection returns why the request cannot run on the members now, or "".
func (in Input) rejection(request Request) string {
	var silent []string
	for _, member := range in.Members {
		if member.Unavailable != "" {
			silent = append(silent, member.Name+": "+member.Unavailable)
		}
	}

	switch {
	case request.Layout != nil:
		return ""
	case len(silent) == len(in.Members):
		return "no node is reachable"
	case request.Type == typeRepair && len(in.Draining) > 0:
		return msgfmt.Names(in.Draining) +
			" is draining, and a manual repair would interfere; retry after the drain completes"
	case in.Inconsistent != "" && request.deletesOrphans():
		return "this repair could delete data that has not reached every node: " + in.Inconsistent
	case request.Peers == nil && len(silent) > 0:
		return "all nodes must be reachable: " + msgfmt.Reasons(silent)
	}

	return ""
}

// Ended returns a copy of last marked as finished. why is the failure reason, or empty for success.
func Ended(last *v1beta2.LastOperation, why string) *v1beta2.LastOperation {
	ended := last.DeepCopy()
	ended.Succeeded = new(why == "")
	ended.Error = msgfmt.Truncate(why, maxError)
	return ended
}

// withdrawn marks an operation as consumed after its annotation was removed or changed, and fails it if unfinished.
func withdrawn(last *v1beta2.LastOperation) *v1beta2.LastOperation {
	ended := last.DeepCopy()
	if ended.Succeeded == nil {
		ended = Ended(last, fmt.Sprintf("the annotation %s was removed or changed before the operation finished", last.Type))
	}
	ended.Consumed = new(true)
	return ended
}
