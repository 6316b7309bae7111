package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
)

// NarrowServices makes the cluster's Services admit what both the running and the new spec admit. It needs no valid
// spec, and changes nothing once Run has applied that. A suspended cluster keeps a Service that the user has edited.
func NarrowServices(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (reach.Changes, error) {
	var services corev1.ServiceList
	if err := observe.ListLabelled(ctx, env.Client, cluster, &services); err != nil {
		return reach.Changes{}, fmt.Errorf("listing the Services: %w", err)
	}
	slices.SortFunc(services.Items, func(a, b corev1.Service) int { return strings.Compare(a.Name, b.Name) })

	narrower := &reach.Narrower{Applier: env.Applier, Events: env.Events, Owner: cluster}
	var errs []error
	for i := range services.Items {
		live := &services.Items[i]
		switch {
		case cluster.Spec.Maintenance.IsSuspended() && isEditedByHand(live, env.Applier.Owner):
		case live.Name == render.ServiceName(cluster.Name), live.Name == render.GatewayName(cluster.Name):
			narrower.Service(ctx, live, exposureOf(cluster.Spec))
		case live.Labels[v1beta2.LabelPublicEndpoint] == "true":
			errs = append(errs, narrowPublicEndpoint(ctx, env.Client, cluster, narrower, live))
		}
	}
	return narrower.Changes, errors.Join(append(errs, narrower.Err)...)
}

// exposureOf returns what the spec wants of the Services for clients.
func exposureOf(spec v1beta2.GarageClusterSpec) reach.Exposure {
	service := ptr.Deref(ptr.Deref(spec.Network, v1beta2.NetworkSpec{}).Service, v1beta2.ServiceSpec{})
	ranges := reach.SourceRanges(service.LoadBalancerSourceRanges, service.Annotations)
	wanted := reach.Exposure{Type: corev1.ServiceType(service.Type), Ranges: ranges}
	if !ptr.Deref(ptr.Deref(spec.WebAPI, v1beta2.WebAPISpec{}).Enabled, true) {
		wanted.Disabled = append(wanted.Disabled, render.PortWeb)
	}
	if spec.K2VAPI == nil {
		wanted.Disabled = append(wanted.Disabled, render.PortK2V)
	}
	return wanted
}

// narrowPublicEndpoint closes the Service of a removed publicEndpoint. One that changes its type stays, because other
// sites need it until its successor exists.
func narrowPublicEndpoint(
	ctx context.Context, cache client.Reader, cluster *v1beta2.GarageCluster, to *reach.Narrower, live *corev1.Service,
) error {
	node := &v1beta1.GarageNode{}
	if name := live.Spec.Selector[v1beta2.LabelNode]; name != "" {
		err := cache.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, node)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("reading GarageNode %s: %w", name, err)
		}
	}

	spec := node.Spec.PublicEndpoint
	if spec.Type == "" && !node.IsGateway() {
		spec = cluster.Spec.PublicEndpoint
	}
	wanted := reach.Exposure{Type: corev1.ServiceTypeLoadBalancer, IsRemoved: spec.Type == ""}
	if spec.LoadBalancer != nil {
		wanted.Ranges = reach.SourceRanges(nil, spec.LoadBalancer.Annotations)
	}
	to.Service(ctx, live, wanted)
	return nil
}

// isEditedByHand reports whether another field manager has changed the Service's spec.
func isEditedByHand(service *corev1.Service, operator string) bool {
	return slices.ContainsFunc(service.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager != operator && entry.FieldsV1 != nil && strings.Contains(entry.FieldsV1.String(), `"f:spec"`)
	})
}
