// Package reclaim lets a recreated or restored GarageCluster reclaim its Kubernetes objects.
// It runs before any other step could conclude that an object is missing.
//
// # Guarantees
//
// Only metadata changes, so no Pod restarts. An object is taken if it carries the identity of the GarageCluster or of
// one of its GarageNodes, or if a user has annotated it for adoption. A PVC that has lost its marker is recognized by
// its labels. Objects that need a user's decision are all reported together, before anything is created. Until the
// cluster has a Pod, these include the objects with its names, and the Services of other installations that select it.
//
// # Crash safety
//
// Each object is taken in one write with a resourceVersion precondition, and the next reconcile takes the rest.
package reclaim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Run reclaims the cluster's objects. It blocks the reconcile, and takes nothing, while a user must decide on any.
func Run(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) outcome.Outcome {
	in, err := read(ctx, env, cluster)
	if err != nil {
		return step.Fail(cluster, err)
	}

	plan := Decide(in)
	if conflict := checkConflicts(in, plan); conflict.Stops() {
		return conflict
	}

	var taken []string
	defer func() {
		if len(taken) > 0 {
			env.Events.Action(cluster, nil, "Reclaimed", "Reclaim", "Reclaimed "+msgfmt.Names(taken))
		}
	}()

	var result outcome.Outcome
	for _, action := range plan.Actions {
		err := act(ctx, env, in, action)
		switch {
		case err == nil && !action.MarkOnly:
			taken = append(taken, action.Name())
		case err != nil && action.MarkOnly: // the cluster works without the marker
			result.Incomplete = true
		case err != nil:
			return step.Fail(cluster, err)
		}
	}

	if len(taken) > 0 {
		return outcome.Retry(step.WhenActed, "objects were reclaimed")
	}
	return result
}

// Preview returns what Run would reclaim or report. It is empty if the other steps can be predicted without that.
func Preview(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (steps preview.Steps) {
	in, err := read(ctx, env, cluster)
	if err != nil {
		return preview.Failure(err)
	}

	plan := Decide(in)
	if conflict := checkConflicts(in, plan); conflict.Stops() {
		return preview.Only(preview.Blocked, wait.Describe(conflict.Waits...))
	}

	for _, action := range plan.Actions {
		if !action.MarkOnly {
			steps.Add(preview.Unknown, "is reclaimed without a restart; other changes can be predicted after that",
				action.Name())
		}
	}
	return steps
}

// checkConflicts stops if a user must decide on any object. It offers no adoption of another installation's.
func checkConflicts(in Input, plan Plan) outcome.Outcome {
	if in.Neighbours.Installation.Blocks() {
		return step.Block(in.Neighbours.Installation)
	}

	conflict := step.Fail(in.Cluster, errors.Join(plan.Foreign...))
	if in.Neighbours.Names != nil && len(conflict.Waits) > 0 { // the objects may be those of a Garage without a chart
		conflict.Waits[0].Remedies = slices.Insert(conflict.Waits[0].Remedies, 0, wait.Do(system.OtherWayIn))
	}
	return conflict
}

func act(ctx context.Context, env step.Env, in Input, action Action) error {
	if pvc, is := action.Object.(*corev1.PersistentVolumeClaim); is {
		return apply.Edit(ctx, env.Client, pvc, func(pvc *corev1.PersistentVolumeClaim) { in.claim(pvc, action) },
			client.FieldOwner(env.Applier.Owner+"-owner"))
	}
	_, err := env.Applier.Reclaim(ctx, action.Owner, action.Object)
	return err
}

func read(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (Input, error) {
	in := Input{Cluster: cluster, OwnerID: env.Applier.OwnerID}
	var err error
	in.Nodes, err = observe.ListGarageNodes(ctx, env.Client, cluster)
	if err != nil {
		return in, err
	}

	in.Children, err = listChildren(ctx, env, cluster)
	if err != nil {
		return in, err
	}
	if in.isNew() { // package credentials reclaims the Secrets at any other time
		in.Children = append(in.Children, credentials.Existing(ctx, env.Live, cluster)...)
	}

	var pvcs corev1.PersistentVolumeClaimList
	err = observe.ListLabelled(ctx, env.Client, cluster, &pvcs)
	in.PVCs = pvcs.Items
	if err == nil && in.mayMissPVCs() { // the cache has only labelled PVCs
		pvcs = corev1.PersistentVolumeClaimList{}
		err = env.Live.List(ctx, &pvcs, client.InNamespace(cluster.Namespace))
		in.PVCs = pvcs.Items
	}
	if err != nil {
		return in, fmt.Errorf("listing PVCs: %w", err)
	}

	in.Neighbours, err = findNeighbours(ctx, env, in)
	return in, err
}

func listChildren(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) ([]client.Object, error) {
	lists := []client.ObjectList{
		&appsv1.StatefulSetList{}, &corev1.ServiceList{}, &corev1.ConfigMapList{}, &policyv1.PodDisruptionBudgetList{},
		&corev1.PodList{},
	}
	if env.Version != nil {
		lists = append(lists, &appsv1.DaemonSetList{})
	}

	var children []client.Object
	for _, list := range lists {
		if err := observe.ListLabelled(ctx, env.Client, cluster, list); err != nil {
			return nil, fmt.Errorf("listing the objects of the cluster: %w", err)
		}
		_ = meta.EachListItem(list, func(item runtime.Object) error { // fails only for a type that is not a list
			// The digest shows that the operator wrote the object, unlike a Pod of a workload.
			if child := item.(client.Object); child.GetAnnotations()[v1beta2.AnnotationSpecDigest] != "" {
				children = append(children, child)
			}
			return nil
		})
	}
	return children, nil
}
