package drain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names a drain in status.waits.
const Operation = "Drain"

var (
	// GateDeleted waits for the deletion of a drained GarageNode, until which no other topology change starts.
	GateDeleted = wait.Gate{Name: "SourceDeleted", Patience: time.Hour}
	// gateUserDeletes waits for the user to delete a GarageNode that was drained on request and is still in the spec.
	gateUserDeletes = wait.Gate{Name: "DrainedNodeDeleted"}
)

// Waits returns what the drain waits for. It is empty if no drain is requested or running.
func (p Plan) Waits() []wait.Wait {
	if p.Phase == PhaseNone {
		return nil
	}

	waits := slices.Concat(p.notes, p.Gates)
	// The other checks say little while another operation changes the members, or while one does not answer.
	for _, cause := range []wait.Gate{GateTurn, layout.GateAnswers} {
		if wait.Has(waits, cause) {
			waits = layout.Only(waits, cause,
				GateMode, GatePeers, layout.GateAccepted, GateOwnersUp, layout.GateWritable, layout.GateNodeResumed)
		}
	}

	waits = layout.Explained(waits, layout.GateSettled, health.GateHealthy)
	waits = layout.Explained(waits, layout.GateAgrees, health.GateHealthy, layout.GateStaging)
	operation := wait.Operation{Name: Operation, Step: strings.TrimSpace(p.source + " " + string(p.Phase))}
	if i := slices.IndexFunc(Steps(), func(s Step) bool { return s.Name == p.Phase }); i >= 0 {
		operation.Done = i
		operation.Total = len(Steps())
	}
	if p.Proved {
		operation.Done = operation.Total
	}

	for i := range waits {
		waits[i] = waits[i].With(p.cancel)
		if waits[i].Gate.Patience == wait.Measured {
			waits[i] = waits[i].Until(p.timer)
		}
	}
	return operation.Running(waits...)
}

// explain adds what Plan.Waits reports besides the gates: the source, how to cancel, and any failure of the work that
// the drain waits for without a deadline.
func (p *proof) explain(plan Plan) Plan {
	plan.source = p.journal.Name
	if plan.Phase != p.exitPhase() {
		plan.cancel = p.Cancel
	}

	plan.timer = p.quietUntil()

	senders := p.filterMembers(func(m *Member) bool { return m.ID == p.journal.ID })
	if p.journal.Cancelled {
		senders = p.formerOwners()
	}

	hadFiles := p.wasReported(GateFiles)
	switch {
	case hadFiles && wait.Has(plan.Gates, GateListed, GateScanning): // the files count until the next scan shows otherwise
		plan.notes = wait.Closed(p.awaitFileRemoval())
	case plan.Proved:
		gate := GateDeleted
		if p.Manual {
			gate = gateUserDeletes
		}
		plan.notes = wait.Closed(gate.Closed(p.journal.Name + " is drained and can be deleted").On(p.journal.Name).With(
			wait.Do("Delete the drained GarageNode", "kubectl", "delete", "garagenode", p.journal.Name, "-n", p.Namespace)))
	case wait.Has(plan.Gates, GateCopied):
		plan.notes = wait.Closed(p.checkBlockWork(p.destinations(), adminapi.RepairBlocks))
	case wait.Has(plan.Gates, GateQueue):
		plan.notes = wait.Closed(p.checkBlockWork(senders, adminapi.RepairBlocks))
	case wait.Has(plan.Gates, GateRecounted):
		plan.notes = wait.Closed(p.checkBlockWork(senders, adminapi.RepairBlockRC))
	case wait.Has(plan.Gates, GateEmpty):
		plan.notes = wait.Closed(p.checkOffload(senders))
	}

	return plan
}

// quietUntil returns the end of the latest delay that Garage or the drain has started. Until then, nothing may be due.
func (p *proof) quietUntil() time.Time {
	ends := append(lists.Map(p.journal.Copies, p.secondRepairAt), p.journal.SettledAt.Add(offloadInterval))
	if source := p.journal.Source; source != nil {
		ends = append(ends, source.DoneAt.Add(blocksync.DeletionDelay+blocksync.Margin))
	}
	return slices.MaxFunc(ends, time.Time.Compare)
}

// checkBlockWork reports block errors and failed repairs. A repair counts as failed until a later one has succeeded,
// so that a retry does not restart the wait.
func (p *proof) checkBlockWork(members []*Member, repair adminapi.Repair) wait.Wait {
	var found layout.Findings
	name, _ := repair.Worker()
	for _, m := range members {
		state, _ := m.State.Get()
		found.Add(m.Name, blockErrors(m.Name, state)...)
		var last adminapi.Worker
		for _, worker := range state.Workers {
			conclusive := worker.State == adminapi.WorkerDone || worker.ConsecutiveErrors > 0
			if worker.Name == name && conclusive && worker.ID > last.ID {
				last = worker
			}
		}

		failed := last.Errors > 0
		if last.LastError != nil { // an error from before the drain says nothing about it
			failed = float64(last.LastError.SecondsAgo) <= p.now.Sub(p.journal.StartedAt).Seconds()
		}
		if failed {
			found.Add(m.Name, m.Name+" reported errors during its repair")
		}
	}

	return p.BlockErrors(found)
}

func (p *proof) checkOffload(members []*Member) wait.Wait {
	fails := func(w adminapi.Worker) bool { return w.ConsecutiveErrors > 0 }
	for _, m := range members {
		state, _ := m.State.Get()
		if slices.ContainsFunc(adminapi.SyncWorkers(state.Workers), fails) {
			return blocksync.GateTableErrors.Closed(m.Name + " has a failing table sync worker").On(m.Name).With(
				p.Garage("Expand any metadata volume that is full, and check the errors", m.Name, "worker", "list", "--errors"))
		}
	}
	return wait.Wait{}
}

// CancelRemedy returns how to cancel the drain of a node. Its text is empty if it is too late.
func CancelRemedy(cluster *v1beta2.GarageCluster, nodes observe.Nodes, node observe.Node) wait.Remedy {
	const cancel = "To cancel the drain, "
	spec := node.GarageNode.Spec
	request := consent.Consent{On: node.GarageNode, Key: v1beta2.AnnotationDrain}
	source, isSibling := node.CycleSource(nodes)
	ordinal, auto := render.Ordinal(node.GarageNode)
	switch {
	case node.GarageNode.DeletionTimestamp != nil: // too late
	case cluster.IsRetiring():
		request.On = cluster
		return request.Withdraw(cancel + "remove the drain annotation from the GarageCluster")
	case node.GarageNode.InPool() && observe.IsSurplus(cluster, node.GarageNode):
		return wait.Do(cancel + fmt.Sprintf("select Node %s for pool %s again",
			spec.KubernetesNodeName, spec.NodeLocalPoolName))
	case isSibling && !source.CycleRequested(): // the operator would request the drain again
		return wait.Do(cancel + "first request the cycle of " + source.Name() + " again")
	case node.CycleRequested():
		remedy := request.Withdraw(cancel + "withdraw the request to replace the node")
		remedy.Command = append(remedy.Command, v1beta2.AnnotationCycle+"-")
		return node.CancelByPlugin(cluster, remedy)
	case node.DrainRequested():
		return node.CancelByPlugin(cluster, request.Withdraw(cancel+"withdraw the request"))
	case auto:
		return wait.EditSpec(cancel + fmt.Sprintf("set spec.storage.replicas back to %d", ordinal+1))
	}

	return wait.Remedy{}
}
