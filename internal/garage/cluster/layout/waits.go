package layout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names a layout change in status.waits.
const Operation = "LayoutChange"

// Waits returns what the layout change waits for. It is empty if the layout matches the spec and has synced.
func (p Plan) Waits() []wait.Wait {
	waits := slices.Concat(p.Gates, p.notes)
	if p.Refused != "" {
		gate := GateAccepted
		if p.NeedsReplacement { // the replacement may still be starting
			gate = GateIdentified
		}
		waits = append(waits, Rejection(gate, p.Refused))
	}

	if wait.Has(waits, GateTurn) { // that operation reports the state of the members
		waits = Only(waits, GateTurn, GateWritable, GateAccepted, GateRoom, GateSyncing)
	}

	waits = Explained(waits, GateEnoughNodes, GateAnswers, GateConnected)
	waits = Explained(waits, GateAnswers, GateConnected, GateSyncing)
	waits = Explained(waits, GateAgrees, GateStaging) // a member that lags still shows the last change as staged
	operation := wait.Operation{Name: Operation}

	if p.current > 0 {
		operation.Step = fmt.Sprintf("version %d", p.current)
	}
	if p.Wanted || p.Action != nil {
		return operation.Running(waits...)
	}
	return operation.Waits(waits...)
}

// WhyNotIdle returns the first cause that keeps the plan from being Idle, or "".
func (p Plan) WhyNotIdle() string {
	if p.Idle() {
		return ""
	}
	if waits := slices.Concat(p.Waits(), p.unsettled); len(waits) > 0 {
		return cmp.Or(waits[0].Cause, waits[0].Gate.Name)
	}
	return "the members have not agreed on a layout"
}

// Rejection returns the wait for a layout that Garage has rejected, or an open gate if the message is empty.
func Rejection(gate wait.Gate, message string) wait.Wait {
	return gate.If(message != "", "Garage rejected the layout change: "+message).With(correctLayout)
}

var correctLayout = wait.EditSpec("Correct the zones, the capacities or the zone redundancy")

// Only returns the waits at the given gates. Like Explained, it is for reports and never for a decision.
func Only(waits []wait.Wait, gates ...wait.Gate) []wait.Wait {
	return slices.DeleteFunc(slices.Clone(waits), func(w wait.Wait) bool { return !slices.Contains(gates, w.Gate) })
}

// Explained returns the waits without the symptoms, if their cause is among them.
func Explained(waits []wait.Wait, cause wait.Gate, symptoms ...wait.Gate) []wait.Wait {
	return slices.DeleteFunc(slices.Clone(waits), func(w wait.Wait) bool {
		return slices.Contains(symptoms, w.Gate) && wait.Has(waits, cause)
	})
}

// Findings collects why members keep one gate closed.
type Findings struct{ members, causes []string }

// Add records the causes, if there are any.
func (f *Findings) Add(member string, causes ...string) {
	if len(causes) > 0 {
		f.members = append(f.members, member)
		f.causes = append(f.causes, causes...)
	}
}

// At closes the gate if there is a finding.
func (f *Findings) At(gate wait.Gate) wait.Wait {
	return gate.If(len(f.causes) > 0, msgfmt.Reasons(f.causes)).On(f.members...)
}

// An Advisor adds the remedies that the topology operations share. It never opens a gate.
type Advisor struct {
	Namespace, Cluster string
	// Pods maps each GarageNode to its Pod, or to "" if it has none.
	Pods map[string]string
	// Shared reports whether the operators of other sites also write the layout.
	Shared bool
}

// NewAdvisor returns the advisor for the snapshot's cluster.
func NewAdvisor(snap observe.Snapshot) Advisor {
	pods := make(map[string]string, len(snap.Nodes))
	for _, node := range snap.Nodes {
		pods[node.Name()] = ""
		if node.Pod != nil {
			pods[node.Name()] = node.Pod.Name
		}
	}
	return Advisor{Namespace: snap.Cluster.Namespace, Cluster: snap.Cluster.Name, Pods: pods, Shared: len(snap.Sites) > 0}
}

// Inspect adds the remedy of examining the wait's first member, or all Pods if it names no GarageNode.
func (a Advisor) Inspect(w wait.Wait) wait.Wait {
	name := cmp.Or(w.Members...) // the first
	pod, exists := a.Pods[name]
	switch {
	case pod != "":
		return w.With(wait.InspectPod(a.Namespace, pod))
	case exists:
		return w.With(wait.Do("Check GarageNode "+name, "kubectl", "describe", "garagenode", name, "-n", a.Namespace))
	}
	return w.With(wait.Do("Check that all Garage nodes run and can reach each other",
		"kubectl", "get", "pods", "-n", a.Namespace, "-l", v1beta2.LabelCluster+"="+a.Cluster, "-o", "wide"))
}

// Garage returns the remedy of running Garage's CLI on a member.
func (a Advisor) Garage(text, member string, args ...string) wait.Remedy {
	if a.Pods[member] == "" {
		return wait.Do(fmt.Sprintf("%s: run garage %s on %s", text, wait.Quote(args), member))
	}
	exec := []string{"kubectl", "exec", a.Pods[member], "-n", a.Namespace, "-c", render.ContainerGarage, "--", "/garage"}
	return wait.Do(text, append(exec, args...)...)
}

// Consent returns a consent on the GarageCluster, for use in a remedy.
func (a Advisor) Consent(key, token string, lost ...loss.Item) consent.Consent {
	cluster := consent.Object(v1beta2.KindGarageCluster, a.Namespace, a.Cluster, nil)
	return consent.Consent{On: cluster, Key: key, Token: token, Loss: lost}
}

// StagedChanges is what a revert of the layout discards.
func (a Advisor) StagedChanges() loss.Item {
	return loss.Whole("the staged layout changes of", a.Cluster)
}

// ForeignStaging returns the wait for members with staged changes that this operator did not make.
func (a Advisor) ForeignStaging(found Findings) wait.Wait {
	gate := GateStaging
	if a.Shared {
		gate = GateSharedStaging
	}
	return found.At(gate).With(a.Revert())
}

// Revert returns the remedy of discarding the staged changes.
func (a Advisor) Revert() wait.Remedy {
	return a.Consent(v1beta2.AnnotationRevertLayout, consent.True, a.StagedChanges()).Remedy("Revert all staged changes")
}

// BlockErrors returns the wait for members whose blocks fail to resync.
func (a Advisor) BlockErrors(found Findings) wait.Wait {
	first := cmp.Or(found.members...)
	return found.At(GateErrors).With(
		a.Garage("Expand any volume that is full, and retry the failed blocks", first, "block", "retry-now", "--all"),
		a.Garage("Then wake the resync workers", first, "repair", "--yes", "blocks"),
		a.Garage("If errors remain, list them and follow the runbook of the alert GarageBlockResyncErrors", first,
			"block", "list-errors"))
}

// CheckSuspended returns the wait for a GarageNode that is suspended, or an open gate if the cause is empty.
func (a Advisor) CheckSuspended(node, cause string) wait.Wait {
	return GateNodeResumed.If(cause != "", cause).On(node).With(wait.Do("Resume GarageNode "+node,
		"kubectl", "patch", "garagenode", node, "-n", a.Namespace,
		"--type", "merge", "-p", `{"spec":{"maintenance":{"suspended":false}}}`))
}
