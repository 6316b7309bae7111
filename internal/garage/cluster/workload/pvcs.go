package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// rejectForeignPVCs returns an error for each existing PVC that the workload would adopt by name although it lacks the
// labels of this cluster and node, and for each PVC of a lost node.
func rejectForeignPVCs(ctx context.Context, live client.Reader, node observe.Node, claims []render.PVC) error {
	var errs []error
	for _, claim := range claims {
		var existing corev1.PersistentVolumeClaim
		err := live.Get(ctx, client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: claim.Name}, &existing)
		switch {
		case apierrors.IsNotFound(err): // there is nothing to adopt
		case err != nil:
			errs = append(errs, fmt.Errorf("reading PVC %s: %w", claim.Name, err))
		case existing.Annotations[v1beta2.AnnotationLostNodeID] != "":
			errs = append(errs, fmt.Errorf("PVC %s belonged to a lost node, whose metadata would restore deleted objects; "+
				"use another PVC, or save any data that only this one has, erase it and remove its annotation %s",
				claim.Name, v1beta2.AnnotationLostNodeID))
		case claim.Existing: // the user's own PVC needs no labels
		case existing.Labels[v1beta2.LabelCluster] != node.GarageNode.Spec.ClusterRef.Name ||
			existing.Labels[v1beta2.LabelNode] != node.Name():
			errs = append(errs, &apply.ForeignError{
				Kind:      "PersistentVolumeClaim",
				Namespace: existing.Namespace,
				Name:      existing.Name,
			})
		}
	}
	return errors.Join(errs...)
}

// checkUnshared blocks if another GarageNode or Pod uses one of the PVCs. It sends no request if the node's StatefulSet
// has yet to create all of them. live must not be a cache, which lacks the Pods of other installations.
func checkUnshared(ctx context.Context, live client.Reader, node observe.Node, claims []render.PVC) (wait.Wait, error) {
	claims = lists.Filter(claims, func(claim render.PVC) bool {
		return hasChosenName(node, claim) || node.PVC(claim.Name) != nil
	})
	if len(claims) == 0 {
		return wait.Wait{}, nil
	}

	var nodeList v1beta1.GarageNodeList
	var podList corev1.PodList
	for _, list := range []client.ObjectList{&nodeList, &podList} {
		if err := live.List(ctx, list, client.InNamespace(node.GarageNode.Namespace)); err != nil {
			return wait.Wait{}, fmt.Errorf("listing other users of the PVCs of %s: %w", node.Name(), err)
		}
	}

	others := lists.Filter(podList.Items, func(pod corev1.Pod) bool { return !isOwnOrEnded(node, &pod) })
	hasRun := observe.RecordedID(node.GarageNode) != ""
	if hasRun {
		tasks := lists.Filter(others, func(pod corev1.Pod) bool {
			return metav1.HasAnnotation(pod.ObjectMeta, v1beta2.AnnotationDiskTask)
		})
		others = slices.Concat(tasks, neighbours.Running(others, "garage", "amd64_garage", "arm64_garage"))
	}

	for _, claim := range claims {
		if rival := rivalFor(claim, node, nodeList.Items); rival != nil {
			return neighbours.AwaitUser(node.Name(), claim.Name, "GarageNode "+rival.Name).With(
				editSpecs(node.GarageNode, "Give each GarageNode its own PVCs")), nil
		}

		shared := neighbours.CheckWriters(node.Name(), neighbours.Volume{PVC: claim.Name, SubPath: claim.SubPath}, others)
		if !hasRun {
			shared = shared.With(wait.Do(volumecheck.WayIn))
		}
		if shared.Blocks() {
			return shared, nil
		}
	}
	return wait.Wait{}, nil
}

func hasChosenName(node observe.Node, claim render.PVC) bool {
	return claim.Existing || claim.Name != render.PVCName(claim.Volume, node.Name())
}

// rivalFor returns another GarageNode with an equal right to the PVC, or nil. A PVC has the record of only one node, so
// their subPaths make no difference.
func rivalFor(claim render.PVC, node observe.Node, all []v1beta1.GarageNode) *v1beta1.GarageNode {
	return lists.Find(all, func(other v1beta1.GarageNode) bool {
		hasRunFirst := node.GarageNode.Status.NodeID != "" && other.Status.NodeID == ""
		takesPrecedence := hasRunFirst || !hasChosenName(node, claim)
		return usesPVC(&other, claim.Name) && other.Name != node.Name() && !takesPrecedence
	})
}

func usesPVC(node *v1beta1.GarageNode, claim string) bool {
	claims, _ := render.PVCs(node) // Render reports invalid volumes
	return slices.ContainsFunc(claims, func(one render.PVC) bool { return one.Name == claim })
}

// isOwnOrEnded reports whether the Pod runs the node, or a task that writes nothing any more.
func isOwnOrEnded(node observe.Node, pod *corev1.Pod) bool {
	task := pod.Annotations[v1beta2.AnnotationDiskTask]
	return pod.Labels[v1beta2.LabelNode] == node.Name() || task == volumecheck.Task || pods.TaskEnded(pod, task)
}
