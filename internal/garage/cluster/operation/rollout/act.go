package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// EndpointRemovalDelay is the time between removing a Pod from the S3 Service and deleting it, so that proxies stop
// routing to it. A terminating Garage process accepts connections for up to ten seconds without serving them.
const EndpointRemovalDelay = 2 * time.Second

// Actor executes rollout plans.
type Actor struct {
	// Applier writes to the API server.
	Applier *apply.Applier
	// Reread observes the cluster again, bypassing the cache and querying every node.
	Reread func(ctx context.Context) (Input, observe.Nodes)
	// Now returns the current time, and Pause sleeps.
	Now   func() time.Time
	Pause func(ctx context.Context, d time.Duration) error
}

// Act executes the plan's action if a fresh observation leads to the same decision. The caller must write the journal
// first. Act returns an error if the API server rejects a request.
func (a *Actor) Act(
	ctx context.Context, cluster *v1beta2.GarageCluster, rendered render.Node, plan Plan,
) (outcome.Outcome, error) {
	node, same := a.decideAgain(ctx, *plan.Action)
	if !same {
		return outcome.Stale(fmt.Sprintf("cluster state changed before action %s on %s", plan.Action.Kind,
			plan.Action.Node)), nil
	}

	var err error
	out := outcome.Continue()
	switch plan.Action.Kind {
	case Correct:
		err = node.Workload.Update(ctx, a.Applier, rendered)
	case Replace:
		out, err = a.replace(ctx, cluster, node, rendered, plan)
	case Cancel:
		if err = a.fence(ctx, cluster, node.Pod); err == nil {
			err = a.setPVCFinalizer(ctx, cluster.Namespace, plan.Journal.PersistentVolumeClaims, removeFinalizer)
		}
	case Release:
		err = a.setPVCFinalizer(ctx, cluster.Namespace, plan.Journal.PersistentVolumeClaims, removeFinalizer)
	}

	switch {
	case apierrors.IsConflict(err):
		return outcome.Stale(plan.Action.Node + " was modified concurrently"), nil
	case err != nil:
		return outcome.Continue(), fmt.Errorf("rollout action %s on %s: %w", plan.Action.Kind, plan.Action.Node, err)
	}
	return out, nil
}

// decideAgain repeats the decision on a fresh observation and reports whether it yields the same action.
func (a *Actor) decideAgain(ctx context.Context, action Action) (observe.Node, bool) {
	input, nodes := a.Reread(ctx)
	plan := Decide(input, a.Now())
	node, exists := nodes.Get(action.Node)
	same := plan.Action != nil && *plan.Action == action
	return node, same && (exists || action.Kind == Release)
}

// replace writes the new configuration and template, then deletes the old Pod.
func (a *Actor) replace(
	ctx context.Context, cluster *v1beta2.GarageCluster, node observe.Node, rendered render.Node, plan Plan,
) (outcome.Outcome, error) {
	if err := a.prepare(ctx, cluster, node, rendered, plan.Journal); err != nil {
		return outcome.Continue(), err
	}
	if node.Pod == nil {
		return outcome.Continue(), nil
	}

	if serving.MayHaveClients(node.Pod) {
		if err := serving.Act(ctx, a.Applier.Client, node.Pod, serving.Leave); err != nil {
			return outcome.Continue(), err
		}
		if err := a.Pause(ctx, EndpointRemovalDelay); err != nil {
			return outcome.Continue(), err
		}
	}

	// Another node may have failed in the meantime, so decide again before deleting the Pod.
	node, same := a.decideAgain(ctx, *plan.Action)
	if !same || node.Pod == nil || node.Pod.DeletionTimestamp != nil {
		return outcome.Stale("cluster state changed before the Pod of " + plan.Action.Node + " was deleted"), nil
	}
	return outcome.Continue(), a.Applier.Delete(ctx, node.Pod, apply.At(node.Pod))
}

// prepare writes the configuration, protects the PVCs, and writes the template last.
func (a *Actor) prepare(
	ctx context.Context, cluster *v1beta2.GarageCluster, node observe.Node, rendered render.Node,
	journal *v1beta2.StorageRollout,
) error {
	// Dry-run first, so that a rejected template changes nothing.
	if err := node.Workload.DryRun(ctx, a.Applier, rendered); err != nil {
		return err
	}

	owner := client.Object(node.GarageNode)
	if rendered.Shared {
		owner = cluster
	}
	if _, err := a.Applier.Apply(ctx, owner, rendered.ConfigMap); err != nil {
		return err
	}

	if journal != nil {
		if err := a.setPVCFinalizer(ctx, cluster.Namespace, journal.PersistentVolumeClaims, addFinalizer); err != nil {
			return err
		}
	}
	return node.Workload.Update(ctx, a.Applier, rendered)
}

// fence changes the Pod's resourceVersion, so that a delete still in flight from a previous leader fails.
func (a *Actor) fence(ctx context.Context, cluster *v1beta2.GarageCluster, pod *corev1.Pod) error {
	if pod == nil {
		return nil // an in-flight delete fails anyway
	}
	_, err := apply.Patch(ctx, a.Applier.Client, pod, func(pod *corev1.Pod) {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, v1beta2.AnnotationRolloutFence, cluster.ResourceVersion)
	}, client.FieldOwner(a.Applier.Owner+"-fence"))
	return err
}

// The values of the last argument of setPVCFinalizer.
const (
	addFinalizer    = true
	removeFinalizer = false
)

// setPVCFinalizer adds or removes the rollout finalizer. It never modifies a PVC that was recreated under the same
// name.
func (a *Actor) setPVCFinalizer(ctx context.Context, namespace string, pvcs []v1beta2.KeptClaim, on bool) error {
	for _, kept := range pvcs {
		var pvc corev1.PersistentVolumeClaim
		err := a.Applier.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: kept.Name}, &pvc)
		gone := apierrors.IsNotFound(err) || (err == nil && pvc.UID != kept.UID)
		switch {
		case gone && !on:
			continue
		case err != nil:
			return err
		case pvc.UID != kept.UID:
			return fmt.Errorf("PVC %s was recreated during the rollout step", kept.Name)
		case slices.Contains(pvc.Finalizers, v1beta2.FinalizerStorageRollout) == on:
			continue
		}

		if _, err := apply.Patch(ctx, a.Applier.Client, &pvc, func(pvc *corev1.PersistentVolumeClaim) {
			if on {
				controllerutil.AddFinalizer(pvc, v1beta2.FinalizerStorageRollout)
			} else {
				controllerutil.RemoveFinalizer(pvc, v1beta2.FinalizerStorageRollout)
			}
		}); err != nil {
			return fmt.Errorf("updating the rollout finalizer on PVC %s: %w", kept.Name, err)
		}
	}

	return nil
}
