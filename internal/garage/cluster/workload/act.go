package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// Objects are what the plan is carried out with.
type Objects struct {
	// Shared are the Services and the PodDisruptionBudget.
	Shared []client.Object
	// Nodes are the GarageNodes that the controller makes, as they are to be.
	Nodes []*v1beta1.GarageNode
	// Rendered are what nodes run from, by name.
	Rendered map[string]render.Node
}

// Act writes what may always be as it is rendered, and creates what the plan names. It goes on after an error, so that its own
// names every object that belongs to somebody else.
func Act(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, objects Objects, nodes observe.Nodes, plan Plan) error {
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: render.BudgetName(cluster.Name)}}
	errs := []error{applier.ApplyAll(ctx, cluster, objects.Shared, budget), keepConfigs(ctx, applier, cluster, objects, nodes, plan)}
	for _, wanted := range objects.Nodes {
		errs = append(errs, writeNode(ctx, applier, cluster, wanted, nodes, plan))
	}
	for _, name := range plan.Eject {
		node, _ := nodes.Get(name) // it was decided on
		errs = append(errs, eject(ctx, applier, cluster, node.GarageNode))
	}
	for _, name := range plan.Create {
		node, exists := nodes.Get(name)
		if !exists {
			return fmt.Errorf("%s is to run and does not exist", name)
		}
		errs = append(errs, createNode(ctx, applier, cluster, node, objects.Rendered[name]))
	}
	return errors.Join(errs...)
}

// keepConfigs puts configurations back that somebody has deleted.
func keepConfigs(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, objects Objects, nodes observe.Nodes, plan Plan) error {
	var errs []error
	seen := map[string]bool{}
	for _, name := range plan.Configured {
		node, _ := nodes.Get(name) // it was decided on
		if config := objects.Rendered[name].ConfigMap; !seen[config.Name] {
			seen[config.Name] = true
			errs = append(errs, writeConfig(ctx, applier, cluster, node, objects.Rendered[name]))
		}
	}
	return errors.Join(errs...)
}

// writeConfig makes a node's configuration, of which the GarageCluster is the owner where nodes share it.
func writeConfig(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, node observe.Node, wanted render.Node) error {
	owner := client.Object(node.GarageNode)
	if wanted.Shared {
		owner = cluster
	}
	_, err := applier.Apply(ctx, owner, wanted.ConfigMap)
	return err
}

// writeNode makes a GarageNode whose turn it is, and keeps one that is there as the GarageCluster says: nothing of it restarts
// anything, its role changes through the layout.
func writeNode(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, wanted *v1beta1.GarageNode, nodes observe.Nodes, plan Plan) error {
	if there, exists := nodes.Get(wanted.Name); exists {
		_, err := applier.Apply(ctx, cluster, render.NoSmaller(wanted, there.GarageNode))
		return err
	}
	if slices.Contains(plan.Add, wanted.Name) {
		return applier.ApplyAt(ctx, cluster, wanted, apply.Precondition{})
	}
	return nil
}

// eject leaves a GarageNode to users, as it is: nothing of it restarts, and it does not go with the GarageCluster any more.
func eject(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) error {
	if !metav1.IsControlledBy(node, cluster) {
		return nil // another GarageCluster's that is no more: not ours to give away
	}
	err := apply.Edit(ctx, applier.Client, node, func(node *v1beta1.GarageNode) {
		node.OwnerReferences = slices.DeleteFunc(node.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.UID == cluster.UID })
		delete(node.Labels, render.LabelInstance) // Argo CD would take it for a leftover of the Application of that name
	})
	if err != nil {
		return fmt.Errorf("leaving GarageNode %s to users: %w", node.Name, err)
	}
	return nil
}

// createNode makes what runs a node. The configuration comes first: a Pod that finds none waits.
func createNode(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, node observe.Node, wanted render.Node) error {
	if err := errors.Join(refuseForeignClaims(ctx, applier.Reader, node, wanted.Claims), refuseUsedClaims(ctx, applier.Client, node, wanted.Claims)); err != nil {
		return err
	}
	if err := writeConfig(ctx, applier, cluster, node, wanted); err != nil {
		return err
	}
	return applier.ApplyAt(ctx, node.GarageNode, wanted.StatefulSet, apply.Precondition{})
}
