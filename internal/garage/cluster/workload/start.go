package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// StartScaled returns the nodes that were scaled by hand to one replica, and updates snap in place. They start
// together, because each needs the others for a quorum. They keep their templates, so that neither an invalid spec nor
// a pending change can keep them down.
func StartScaled(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	var errs []error
	var waits []wait.Wait
	for _, node := range snap.Nodes {
		scaled, isStatefulSet := node.Workload.(statefulset.Workload)
		if !isStatefulSet || !env.Applier.WasScaled(scaled.Set) || !mayStart(snap, node, scaled) {
			continue
		}

		shared, err := checkUnsharedIfDown(ctx, env.Live, node)
		if err != nil || shared.Blocks() {
			errs = append(errs, err)
			waits = append(waits, shared)
			continue
		}

		wasStopped := scaled.IsScaledToZero()
		err = env.Applier.RestoreReplicas(ctx, scaled.Set)
		if err == nil && wasStopped {
			env.Events.Action(node.GarageNode, scaled.Set, "NodeStarted", "Scale",
				"Started node "+node.Name()+", which was scaled to zero")
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return step.Fail(snap.Cluster, err)
	}
	return step.Block(waits...) // the rollout would start the node
}

// mayStart reports whether the node would start on its own volumes, and no operation needs it to stay down. Package
// lostnode reports the PVCs that it lacks.
func mayStart(snap observe.Snapshot, node observe.Node, scaled statefulset.Workload) bool {
	hasPVCs := lists.All(scaled.ManagedPVCs(), func(name string) bool {
		pvc := node.PVC(name)
		return pvc != nil && pvc.DeletionTimestamp == nil
	})
	isBusy := node.Recovering() || snap.Cluster.Status.FactorMigration.Running()
	return hasPVCs && len(node.AwaitedPVCs) == 0 && !isBusy && isStartable(snap, node)
}

// FindAwaitedPVCs sets the AwaitedPVCs of the nodes. A PVC on which a member has run has the record of its settings,
// so one without it is new, and only the user knows when it is filled. It sends no request unless a node is scaled to
// zero.
func FindAwaitedPVCs(ctx context.Context, live client.Reader, snap observe.Snapshot) error {
	for i, node := range snap.Nodes {
		scaled, isStatefulSet := node.Workload.(statefulset.Workload)
		if !isStatefulSet || !scaled.IsScaledToZero() {
			continue
		}

		for _, name := range recordedUserPVCs(snap, node) {
			pvc := &corev1.PersistentVolumeClaim{}
			err := live.Get(ctx, client.ObjectKey{Namespace: snap.Cluster.Namespace, Name: name}, pvc)
			if client.IgnoreNotFound(err) != nil {
				return fmt.Errorf("reading PVC %s: %w", name, err)
			}

			isAdopted := consent.Value(pvc, owner.AnnotationAdopt) == v1beta2.KindGarageCluster+"/"+snap.Cluster.Name
			isKnown := isAdopted || pvc.Annotations[v1beta2.AnnotationDiskSettings] != ""
			if !isKnown || pvc.DeletionTimestamp != nil {
				snap.Nodes[i].AwaitedPVCs = append(snap.Nodes[i].AwaitedPVCs, name)
			}
		}
	}
	return nil
}

// recordedUserPVCs returns each existingClaim of the node on which package disksettings keeps a record.
func recordedUserPVCs(snap observe.Snapshot, node observe.Node) (names []string) {
	status := node.GarageNode.Status
	hasLeft := snap.IsLost(node) || status.DrainProof.NodeID != ""
	if node.Gateway() || observe.NeverInLayout(status) || hasLeft {
		return nil
	}

	claims, _ := render.PVCs(node.GarageNode) // the names are valid even if other settings are not
	for _, claim := range claims {
		if claim.Existing && !slices.Contains(node.PendingDisks(), claim) {
			names = append(names, claim.Name)
		}
	}
	return lists.Unique(names)
}
