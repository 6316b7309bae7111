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
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

// EndpointRemovalDelay is the time between removing a Pod from the S3 Service and deleting it, so that proxies stop
// routing to it. A terminating Garage process accepts connections without serving them.
const EndpointRemovalDelay = 2 * time.Second

// Actor executes rollout plans.
type Actor struct {
	// Applier writes to the API server.
	Applier *apply.Applier
	// Reread observes the cluster again, bypassing the cache and querying every node.
	Reread step.Rereader[Input]
	// Now returns the current time, and Pause sleeps.
	Now   func() time.Time
	Pause func(ctx context.Context, d time.Duration) error
}

// Act takes the plan's action as a transaction. journal writes the plan to the status.
func (a *Actor) Act(
	ctx context.Context, cluster *v1beta2.GarageCluster, rendered render.Node, plan Plan,
	journal func(context.Context) error,
) error {
	action := *plan.Action
	return transaction.Run(ctx, transaction.Steps[step.Live[Input], Action]{
		Name:    fmt.Sprintf("rollout action %s on %s", action.Kind, action.Node),
		Action:  action,
		Journal: journal,
		Reread:  a.Reread,
		Decide:  a.decide,
		Act: func(ctx context.Context, live step.Live[Input]) error {
			if err := a.take(ctx, cluster, live.Nodes, rendered, plan); err != nil {
				return fmt.Errorf("rollout action %s on %s: %w", action.Kind, action.Node, err)
			}
			return nil
		},
	})
}

func (a *Actor) decide(live step.Live[Input]) []Action {
	return transaction.Only(Decide(live.Input, a.Now()).Action)
}

func (a *Actor) take(
	ctx context.Context, cluster *v1beta2.GarageCluster, nodes observe.Nodes, rendered render.Node, plan Plan,
) error {
	node, exists := nodes.Get(plan.Action.Node)
	if !exists && plan.Action.Kind != Release {
		return transaction.Stale("the GarageNode was deleted")
	}

	switch plan.Action.Kind {
	case Correct:
		return node.Workload.Update(ctx, a.Applier, rendered)
	case Replace:
		return a.replace(ctx, cluster, node, rendered, plan)
	case Cancel:
		if err := a.fence(ctx, cluster, node.Pod); err != nil {
			return err
		}
	case Release:
	}
	return a.setPVCFinalizer(ctx, cluster.Namespace, plan.Journal.PersistentVolumeClaims, removeFinalizer)
}

// replace writes the new configuration and template, then deletes the old Pod.
func (a *Actor) replace(
	ctx context.Context, cluster *v1beta2.GarageCluster, node observe.Node, rendered render.Node, plan Plan,
) error {
	if err := a.prepare(ctx, cluster, node, rendered, plan.Journal); err != nil {
		return err
	}
	if node.Pod == nil {
		return nil
	}

	if serving.MayHaveClients(node.Pod) {
		if err := serving.Act(ctx, a.Applier.Client, node.Pod, serving.Leave); err != nil {
			return err
		}
		if err := a.Pause(ctx, EndpointRemovalDelay); err != nil {
			return err
		}
	}

	// Another node may have failed in the meantime, so the deletion is a second transaction under the same journal.
	return transaction.Run(ctx, transaction.Steps[step.Live[Input], Action]{
		Name:   "the deletion of its Pod",
		Action: *plan.Action,
		Reread: a.Reread,
		Decide: a.decide,
		Act: func(ctx context.Context, live step.Live[Input]) error {
			node, _ := live.Nodes.Get(plan.Action.Node)
			if node.Pod == nil || node.Pod.DeletionTimestamp != nil {
				return transaction.Stale("the Pod was deleted")
			}
			return backing.DeletePod(ctx, a.Applier, node.Pod)
		},
	})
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
