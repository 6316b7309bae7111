// Package replace replaces a healthy node with a new one on new volumes. It creates a sibling GarageNode, waits until
// the sibling has joined the layout, requests a drain of the source, and deletes the drained source.
//
// The API calls this a cycle. It has no journal. Its phase follows from the two GarageNodes, and the sibling's name is
// deterministic, so a crash repeats at most one idempotent write. The drain and the GarageNode finalizer protect the
// data, exactly as if a user had taken these steps.
package replace

import (
	"context"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names a cycle in status.waits.
const Operation = "Replacement"

var (
	// gateSupported waits for the user to withdraw a cycle that is not possible for this node.
	gateSupported = wait.Gate{Name: "CycleSupported", Reason: v1beta1.ReasonCycleBlocked}
	// gateSource waits until the node that a cycle replaces is ready, and neither suspended nor leaving.
	gateSource = wait.Gate{Name: "CycleSourceReady", Patience: wait.Startup, Reason: v1beta1.ReasonCycleBlocked}
	// gateTurn waits for another cycle, or the retirement of the site.
	gateTurn = wait.Gate{Name: "CycleTurn", Patience: wait.Delegated, Reason: v1beta1.ReasonCycleBlocked}
	// gateJoined waits for the layout change that adds the new node of a cycle.
	gateJoined = wait.Gate{Name: "SiblingJoined", Patience: wait.Delegated, Reason: v1beta1.ReasonSiblingProvisioning}
	// gateSynced waits for the layout to settle with the new node of a cycle.
	gateSynced = wait.Gate{Name: "SiblingSynced", Patience: wait.Delegated, Reason: v1beta1.ReasonSiblingSyncing}
	// gateDrained waits for the drain of the node that a cycle replaces.
	gateDrained = wait.Gate{Name: "CycleSourceDrained", Patience: wait.Delegated, Reason: v1beta1.ReasonDraining}
	// gateCancelled waits for the drain of the new node of a cancelled cycle.
	gateCancelled = wait.Gate{Name: "SiblingDrained", Patience: wait.Delegated, Reason: v1beta1.ReasonCancelling}
)

// A Kind is a type of action.
type Kind string

const (
	// noAction means that the cycle is waiting.
	noAction = ""
	// Create creates the sibling of the target.
	Create Kind = "Create"
	// Drain adds the drain annotation to the target.
	Drain Kind = "Drain"
	// Delete deletes the target.
	Delete Kind = "Delete"
)

// State is the progress of one node's cycle and its next action.
type State struct {
	Phase v1beta1.CyclePhase
	// Wait has the reason and message of the Cycling condition.
	Wait      wait.Wait
	Sibling   string
	SiblingID adminapi.NodeID
	// Action is empty if the cycle is waiting. Target names the source, or the sibling of a cancelled cycle.
	Action Kind
	Target string
}

// Plan contains the cycles, by the name of the source.
type Plan map[string]State

// Waits returns what the cycles are waiting for.
func (p Plan) Waits() (waits []wait.Wait) {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		operation := wait.Operation{Name: Operation}
		if p[name].Sibling != "" { // the cycles that have not started share an entry
			operation.Step = name
		}
		waits = append(waits, operation.Waits(p[name].Wait.On(name))...)
	}
	return waits
}

// Decide returns the state of every requested or unfinished cycle. Only one runs at a time. settled is true if the
// layout matches the spec and has synced.
func Decide(snap observe.Snapshot, settled bool) Plan {
	plan := Plan{}
	others := arbiter.InProgress(snap)
	nodes := snap.WithoutLost().Nodes
	siblings := map[string]observe.Node{}
	for _, node := range nodes {
		if source := node.GarageNode.Labels[v1beta2.LabelCycleSibling]; source != "" {
			siblings[source] = node
		}
	}

	for _, source := range nodes {
		if sibling, exists := siblings[string(source.GarageNode.UID)]; exists {
			plan[source.Name()] = advance(snap, source, sibling, settled)
			others.ReplacingNode = source.Name()
		}
	}

	for _, source := range nodes {
		if _, started := plan[source.Name()]; started || !source.CycleRequested() {
			continue
		}

		if w := checkCanStart(snap, source, others); w.Blocks() {
			request := consent.Consent{On: source.GarageNode, Key: v1beta2.AnnotationCycle}
			w.Cause = "The cycle cannot start: " + w.Cause
			cancel := source.CancelByPlugin(snap.Cluster, request.Withdraw("To cancel it, withdraw the request"))
			plan[source.Name()] = State{Wait: w.With(cancel)}
			continue
		}

		state := provisioning(render.SiblingName(source.GarageNode))
		state.Action = Create
		state.Target = source.Name()
		plan[source.Name()] = state
		others.ReplacingNode = source.Name()
	}

	return plan
}

// whyUnsupported explains why the node cannot be cycled at all, or returns "".
func whyUnsupported(snap observe.Snapshot, source observe.Node) string {
	if source.Gateway() {
		return "a gateway stores no objects, so delete its GarageNode instead"
	}

	name := render.SiblingName(source.GarageNode)
	if _, taken := snap.Nodes.Get(name); taken {
		return "GarageNode " + name + " already exists"
	}
	if _, err := snap.Plan.Sibling(source.GarageNode); err != nil {
		return err.Error() + ". Add a node and drain this one instead"
	}
	return ""
}

// checkCanStart returns what keeps a requested cycle from starting.
func checkCanStart(snap observe.Snapshot, source observe.Node, others arbiter.State) wait.Wait {
	object := source.GarageNode
	why := whyUnsupported(snap, source)
	switch {
	case why != "":
		return gateSupported.Closed(why)
	case source.DrainRequested() || object.DeletionTimestamp != nil || observe.IsSurplus(snap.Cluster, object):
		return gateSource.Closed("the node is being removed")
	case object.Status.Phase != v1beta2.PhaseReady:
		return gateSource.Closed("the node is not ready").With(source.Inspect())
	case others.WhyCannotStart(arbiter.Replacement) != "":
		return gateTurn.Closed(others.WhyCannotStart(arbiter.Replacement))
	}

	return gateSource.If(source.IsSuspended(), source.WhySuspended())
}

func provisioning(sibling string) State {
	return State{
		Phase:   v1beta1.CycleProvisioning,
		Sibling: sibling,
		Wait:    gateJoined.Closed("Waiting for the replacement, GarageNode " + sibling + ", to join the layout"),
	}
}

// advance returns the state of a cycle whose sibling exists.
func advance(snap observe.Snapshot, source, sibling observe.Node, settled bool) State {
	state := provisioning(sibling.Name())
	state.SiblingID = observe.RecordedID(sibling.GarageNode)
	joined := sibling.GarageNode.Status.Phase == v1beta2.PhaseReady
	siblingSynced := joined && settled
	withdrawn := !source.CycleRequested() && !source.DrainRequested()
	switch {
	case sibling.DrainRequested() || withdrawn:
		state.Phase = ""
		state.Wait = gateCancelled.Closed(
			"The cycle was cancelled. Its replacement, " + sibling.Name() + ", is drained and then deleted")
		state.Action = nextRemovalAction(snap, sibling)
		state.Target = sibling.Name()
	case source.DrainRequested() || siblingSynced:
		state.Phase = v1beta1.CycleDraining
		state.Wait = gateDrained.Closed(
			"The node is drained and then deleted. To cancel, remove its cycle and drain annotations")
		state.Action = nextRemovalAction(snap, source)
		state.Target = source.Name()
	case joined:
		state.Phase = v1beta1.CycleSyncing
		state.Wait = gateSynced.Closed("Waiting for the layout to settle with " + sibling.Name())
	}

	return state
}

// nextRemovalAction returns Drain until the node's drain is requested, and Delete once it stores no needed data.
func nextRemovalAction(snap observe.Snapshot, node observe.Node) Kind {
	recorded := node.GarageNode.Status
	switch {
	case node.IsSuspended():
		return noAction
	case !node.DrainRequested():
		return Drain
	case node.GarageNode.DeletionTimestamp != nil:
		return noAction
	case observe.NeverInLayout(recorded) || drain.ProvedNodeID(snap.Cluster, recorded) != "":
		return Delete
	}

	return noAction
}

// Run takes at most one action that advances or cancels a cycle.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, settled bool) (Plan, outcome.Outcome) {
	plan := Decide(snap, settled)
	result := outcome.Continue()
	for _, name := range slices.Sorted(maps.Keys(plan)) {
		state := plan[name]
		if state.Action == noAction {
			// The decision reads statuses, whose updates trigger no reconcile.
			result.Incomplete = result.Incomplete || state.Sibling != ""
			continue
		}

		target, _ := snap.Nodes.Get(state.Target)
		note, err := act(ctx, env, snap, state, target.GarageNode)
		if err != nil {
			return plan, step.Fail(snap.Cluster, fmt.Errorf("cycling GarageNode %s: %w", name, err))
		}

		env.Events.Action(snap.Cluster, target.GarageNode, "NodeCycle", string(state.Action), note)
		return plan, outcome.Retry(step.WhenActed, "a cycle advanced")
	}

	return plan, result
}

func act(
	ctx context.Context, env step.Env, snap observe.Snapshot, state State, target *v1beta1.GarageNode,
) (note string, err error) {
	switch state.Action {
	case Create:
		sibling, err := snap.Plan.Sibling(target)
		if err != nil {
			return "", err
		}
		// With the operator's own field manager, its next apply would remove the user's overrides.
		err = env.Client.Create(ctx, sibling, client.FieldOwner(env.Applier.Owner+"-cycle"))
		return "Created GarageNode " + sibling.Name + " to replace " + target.Name, err
	case Drain:
		err = apply.Edit(ctx, env.Client, target, func(node *v1beta1.GarageNode) {
			metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1beta2.AnnotationDrain, "true")
		}, client.FieldOwner(env.Applier.Owner+"-cycle"))
		return "Requested a drain of " + target.Name, err
	default: // this is no transaction, because the finalizer of the GarageNode checks the proof in one
		err = env.Applier.Delete(ctx, target, apply.At(target))
		return "Deleted drained GarageNode " + target.Name, err
	}
}
