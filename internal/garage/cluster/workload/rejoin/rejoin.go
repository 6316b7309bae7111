// Package rejoin prepares the Pod templates, so that a recreated Pod returns to the cluster without the operator.
//
// # Guarantees
//
// The next Pod of a member connects to the storage nodes by their DNS names, but only if its volume has the member's
// node key. Garage's own bootstrap_peers would also connect a volume from another cluster, whose layout could then
// replace this one.
//
// With serveWithoutOperator, the next Pod of a node that serves starts with the S3 membership label, and becomes ready
// only on the node's own volume. A node that must leave the Service loses that first. So does one that the operator is
// about to restart, whose new Pod therefore passes the usual checks.
//
// No change restarts a Pod, and a Pod keeps the settings with which it was created.
//
// If admission changes these settings, the operator accepts the change. The exception is the Service's label, which
// does not stay if the changed startup probe no longer checks the volume.
//
// # Crash safety
//
// Every reconcile derives the settings from observed state. One write, with a resourceVersion precondition, changes a
// template and records that its Pod needs no restart.
package rejoin

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// maxPeers bounds the DNS queries of a large cluster. A node learns the other addresses from any peer that it reaches.
const maxPeers = 5

// Run updates the Pod templates. conflicts has the nodes that failed the identity check, and verdicts is the result of
// serving.Verdicts. Run ends the reconcile only if it cannot remove the S3 membership label from a template.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, conflicts map[string]string, verdicts map[string]bool,
) outcome.Outcome {
	if snap.Cluster.Status.FactorMigration.Offline() {
		return outcome.Continue() // the migration deletes every StatefulSet, and the new Pods must not join yet
	}

	in := input{Snapshot: snap, conflicts: conflicts, verdicts: verdicts, roles: snap.Newest().Layout.Roles}
	var out outcome.Outcome
	var fatal []error
	for _, node := range snap.Nodes {
		set, isStatefulSet := node.Workload.(statefulset.Workload)
		if !isStatefulSet || set.Set.Annotations[v1beta2.AnnotationSpecDigest] == "" {
			continue // a pool member, or a node that still runs as another installation made it
		}

		current := render.RejoinIn(set.Template())
		desired := in.desired(node, current)
		if foreign := current.Foreign(); foreign != (render.Rejoin{}) {
			desired = foreign
			out.Warnings = append(out.Warnings, "A new Pod of "+node.Name()+" needs the operator to rejoin the cluster, "+
				"because another tool has set a liveness or startup probe in its StatefulSet")
		}

		err := update(ctx, env, node, set, desired)
		switch {
		case err == nil:
			out.Warnings = append(out.Warnings, admissionWarnings(node, set, desired)...)
		case stopsServing(current, desired):
			fatal = append(fatal, err)
		case apierrors.IsConflict(err):
			out.Incomplete = true
		default:
			out.Warnings = append(out.Warnings, err.Error())
		}
	}

	if err := errors.Join(fatal...); err != nil {
		return step.Fail(snap.Cluster, err)
	}
	return out
}

func stopsServing(current, desired render.Rejoin) bool { return current.Serve && !desired.Serve }

// update writes the settings of one node, if they have changed.
func update(
	ctx context.Context, env step.Env, node observe.Node, set statefulset.Workload, desired render.Rejoin,
) error {
	if err := set.MarkCurrent(ctx, env.Client, node.Pod); err != nil {
		return err
	}

	current := render.RejoinIn(set.Template())
	if set.HasRejoin(desired) {
		return nil
	}
	if !set.Observed() && !stopsServing(current, desired) {
		return nil // the write could cost a restart, and the next status triggers a reconcile
	}
	if err := set.SetRejoin(ctx, env.Applier, desired); err != nil {
		return err
	}

	admitted := render.RejoinIn(set.Template())
	if admitted.Serve && !isVerifying(admitted, desired) {
		if err := set.SetRejoin(ctx, env.Applier, render.Rejoin{Connect: desired.Connect}); err != nil {
			return err
		}
	}

	env.Events.Action(node.GarageNode, set.Set, "RejoinConfigured", "Update", describe(render.RejoinIn(set.Template())))
	return set.RecordAdmitted(ctx, env.Applier, desired)
}

// isVerifying reports whether the admitted startup probe still runs the desired check of the volume.
func isVerifying(admitted, desired render.Rejoin) bool {
	return desired.Verify != nil && render.ProbedID(admitted.Verify) == render.ProbedID(desired.Verify)
}

// admissionWarnings reports a change by admission, which can keep a probe from working or let it restart Garage.
func admissionWarnings(node observe.Node, set statefulset.Workload, desired render.Rejoin) []string {
	if !set.HasRejoin(desired) || equality.Semantic.DeepEqual(render.RejoinIn(set.Template()), desired) {
		return nil
	}
	return []string{"Admission has changed the probes or the S3 label in StatefulSet " + node.Name() +
		", so a new Pod may not rejoin the cluster without the operator"}
}

func describe(rejoin render.Rejoin) string {
	switch {
	case rejoin.Serve:
		return "The next Pod serves S3 requests without the operator"
	case render.ProbedID(rejoin.Connect) != "":
		return "The next Pod connects to its peers without the operator, but needs it to join the S3 Service"
	}
	return "The next Pod needs the operator to rejoin the cluster"
}

// input is the state from which the settings are derived.
type input struct {
	observe.Snapshot
	conflicts map[string]string
	verdicts  map[string]bool
	// roles are those of the newest layout that a member reports. They are empty if none responds.
	roles []adminapi.NodeRole
}

// desired returns the settings for the next Pod of a node that has a workload.
func (in input) desired(node observe.Node, current render.Rejoin) render.Rejoin {
	pod := node.Workload.Template().Spec
	if !in.isMember(node) || render.EphemeralMetadata(pod) || !in.Plan.HasRPCPort(pod) {
		return render.Rejoin{}
	}

	id := string(observe.RecordedID(node.GarageNode))
	rejoin := render.Rejoin{Connect: in.Plan.ConnectProbe(id, in.peersOf(node))}

	serves, decided := in.verdicts[node.Name()]
	if !decided { // a Pod that is down or starting changes nothing
		serves = render.ProbedID(current.Verify) == id
	}
	if serves && in.mayServe(node) {
		rejoin.Verify = in.Plan.VerifyProbe(id)
		rejoin.Serve = true
	}
	return rejoin
}

// isMember reports whether the node has been in the layout, and may still connect to the others.
func (in input) isMember(node observe.Node) bool {
	hasID := observe.RecordedID(node.GarageNode) != ""
	joined := in.hasRole(node) || observe.HadRole(in.Cluster, node)
	return hasID && joined && !in.IsLost(node) && in.conflicts[node.Name()] == ""
}

func (in input) hasRole(node observe.Node) bool {
	if len(in.roles) == 0 {
		return ptr.Deref(node.GarageNode.Status.InLayout, false)
	}
	return adminapi.HasRole(in.roles, observe.RecordedID(node.GarageNode))
}

// peersOf returns the addresses of the first other members that have a DNS name.
func (in input) peersOf(node observe.Node) []string {
	var peers []string
	for _, other := range in.Nodes {
		hasName := !other.External() && !other.Gateway() && !other.GarageNode.InPool()
		if hasName && other.Name() != node.Name() && in.isMember(other) {
			peers = append(peers, in.Plan.PeerAddress(other.Name(), string(observe.RecordedID(other.GarageNode))))
		}
		if len(peers) == maxPeers {
			break
		}
	}
	return peers
}

// mayServe reports whether the node's next Pod may skip the operator's checks.
func (in input) mayServe(node observe.Node) bool {
	leaves := node.Name() == in.DrainingNode() || node.GarageNode.DeletionTimestamp != nil
	return in.Plan.ServesWithoutOperator() && in.hasRole(node) && !leaves && !in.awaitsRestart(node)
}

// awaitsRestart reports whether a rollout is due to replace the node's Pod.
func (in input) awaitsRestart(node observe.Node) bool {
	if node.Pod != nil && node.Workload.Outdated(node.Pod) {
		return true
	}

	rendered, isRendered := in.Rendered[node.Name()]
	revision := node.Workload.Template().Annotations
	isCurrent := revision[v1beta2.AnnotationConfigHash] == rendered.ConfigHash &&
		revision[v1beta2.AnnotationPodSpecHash] == rendered.PodSpecHash
	return isRendered && !isCurrent
}
