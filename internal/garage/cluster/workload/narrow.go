package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// serviceTypes are in the order of how many clients can reach them.
var serviceTypes = []corev1.ServiceType{
	corev1.ServiceTypeClusterIP, corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer,
}

// NarrowServices closes what the cluster's Services expose and the spec no longer does. It needs no valid spec, and
// writes only if the rest of the edit is blocked, because Run has otherwise applied the Services. A suspended
// cluster keeps a Service that the user has edited.
func NarrowServices(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) error {
	clientsErr := narrowService(ctx, env, cluster, render.ServiceName(cluster.Name))
	gatewaysErr := narrowService(ctx, env, cluster, render.GatewayName(cluster.Name))
	endpointsErr := deletePublicEndpoints(ctx, env, cluster)
	return errors.Join(clientsErr, gatewaysErr, endpointsErr)
}

// deletePublicEndpoints deletes the Services of a removed publicEndpoint. One that only changes its form stays, because
// other sites need it until its successor exists.
func deletePublicEndpoints(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) error {
	var list corev1.ServiceList
	labels := client.MatchingLabels{v1beta2.LabelCluster: cluster.Name, v1beta2.LabelPublicEndpoint: "true"}
	if err := env.Client.List(ctx, &list, client.InNamespace(cluster.Namespace), labels); err != nil {
		return fmt.Errorf("listing the Services of publicEndpoint: %w", err)
	}

	var errs []error
	for i := range list.Items {
		errs = append(errs, deleteIfWithdrawn(ctx, env, cluster, &list.Items[i]))
	}
	return errors.Join(errs...)
}

func deleteIfWithdrawn(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, live *corev1.Service) error {
	isLeftToUser := cluster.Spec.Maintenance.IsSuspended() && isEditedByHand(live, env.Applier.Owner)
	if !metav1.IsControlledBy(live, cluster) || live.DeletionTimestamp != nil || isLeftToUser {
		return nil
	}

	node := &v1beta1.GarageNode{}
	if name := live.Spec.Selector[v1beta2.LabelNode]; name != "" {
		err := env.Client.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, node)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("reading GarageNode %s: %w", name, err)
		}
	}
	inherits := cluster.Spec.PublicEndpoint.Type != "" && !node.IsGateway()
	if inherits || node.Spec.PublicEndpoint.Type != "" {
		return nil
	}

	if err := env.Applier.Delete(ctx, live, apply.At(live)); err != nil {
		return err
	}
	env.Events.Action(cluster, live, "ServiceNarrowed", "Delete",
		"Deleted Service "+live.Name+", because the spec no longer has its publicEndpoint")
	return nil
}

func narrowService(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, name string) error {
	live := &corev1.Service{}
	if err := env.Client.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, live); err != nil {
		return client.IgnoreNotFound(err)
	}

	narrowed := narrow(*live.Spec.DeepCopy(), cluster.Spec)
	if !metav1.IsControlledBy(live, cluster) || equality.Semantic.DeepEqual(narrowed, live.Spec) {
		return nil
	}
	if cluster.Spec.Maintenance.IsSuspended() && isEditedByHand(live, env.Applier.Owner) {
		return nil
	}

	setSpec := func(next *corev1.Service) {
		next.Spec = narrowed
		// Without its digest, the Service is applied again even if the user reverts the edit.
		delete(next.Annotations, env.Applier.DigestAnnotation)
	}
	if _, err := apply.Patch(ctx, env.Client, live, setSpec, client.FieldOwner(env.Applier.Owner)); err != nil {
		return fmt.Errorf("closing what Service %s must no longer expose: %w", name, err)
	}
	env.Events.Action(cluster, live, "ServiceNarrowed", "Patch",
		"Removed from Service "+name+" the access that the spec no longer has")
	return nil
}

// isEditedByHand reports whether another field manager has changed the Service's spec.
func isEditedByHand(service *corev1.Service, operator string) bool {
	return slices.ContainsFunc(service.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager != operator && entry.FieldsV1 != nil && strings.Contains(entry.FieldsV1.String(), `"f:spec"`)
	})
}

// narrow returns the Service without the type, the source ranges and the listeners that the spec has withdrawn.
func narrow(service corev1.ServiceSpec, spec v1beta2.GarageClusterSpec) corev1.ServiceSpec {
	wanted := ptr.Deref(ptr.Deref(spec.Network, v1beta2.NetworkSpec{}).Service, v1beta2.ServiceSpec{})
	wantedType := corev1.ServiceType(cmp.Or(wanted.Type, v1beta2.ServiceTypeClusterIP))
	isWider := slices.Index(serviceTypes, service.Type) > slices.Index(serviceTypes, wantedType)
	// An invalid range admits no client, and must not keep a removed one open.
	sources := slices.DeleteFunc(slices.Clone(wanted.LoadBalancerSourceRanges), isInvalidRange)
	switch {
	case isWider: // the API server clears the other fields that belong to the old type
		service.Type = wantedType
		service.LoadBalancerSourceRanges = nil
	case service.Type == corev1.ServiceTypeLoadBalancer && withdrawsSources(service.LoadBalancerSourceRanges, sources):
		service.LoadBalancerSourceRanges = sources
	}

	isDisabled := map[string]bool{
		render.PortWeb: !ptr.Deref(ptr.Deref(spec.WebAPI, v1beta2.WebAPISpec{}).Enabled, true),
		render.PortK2V: spec.K2VAPI == nil,
	}
	service.Ports = slices.DeleteFunc(service.Ports, func(port corev1.ServicePort) bool {
		return isDisabled[port.TargetPort.StrVal]
	})
	return service
}

func isInvalidRange(text string) bool {
	_, err := netip.ParsePrefix(text)
	return err != nil
}

// withdrawsSources reports whether the wanted source ranges shut out a client that the live ones admit. An empty list
// admits everyone. The wanted ranges must be valid.
func withdrawsSources(live, wanted []string) bool {
	var allowed []netip.Prefix
	for _, text := range wanted {
		allowed = append(allowed, netip.MustParsePrefix(text))
	}

	isWithdrawn := func(text string) bool {
		has, _ := netip.ParsePrefix(text) // no range contains an invalid one
		return !slices.ContainsFunc(allowed, func(prefix netip.Prefix) bool {
			return prefix.Contains(has.Addr()) && prefix.Bits() <= has.Bits()
		})
	}
	return len(allowed) > 0 && (len(live) == 0 || slices.ContainsFunc(live, isWithdrawn))
}
