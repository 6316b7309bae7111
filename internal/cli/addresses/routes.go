package addresses

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// routeKinds are the kinds with which users publish a Service themselves.
var routeKinds = []schema.GroupVersionKind{
	networkingv1.SchemeGroupVersion.WithKind("Ingress"),
	{Group: "gateway.networking.k8s.io", Version: "v1", Kind: "HTTPRoute"},
}

// A servicePort is a port of a rendered Service, and the listener behind it.
type servicePort struct {
	corev1.ServicePort
	service, listener string
}

// A backend is a route's reference to a port of a Service, by name or by number.
type backend = networkingv1.IngressServiceBackend

func (p servicePort) isNamedBy(b backend) bool {
	return p.service == b.Name && (p.Port == b.Port.Number || (b.Port.Name != "" && p.Name == b.Port.Name))
}

// findBrokenRoutes returns a Caution for the user's routes in the resource's namespace that lose their backend.
func (e Edit) findBrokenRoutes(ctx context.Context, before, after surface) (steps preview.Steps) {
	isKept := func(old servicePort) bool {
		return slices.ContainsFunc(after.ports, func(p servicePort) bool {
			return p.service == old.service && p.listener == old.listener && p.Port == old.Port && p.Name == old.Name
		})
	}
	if lists.All(before.ports, isKept) {
		return nil
	}

	for _, kind := range routeKinds {
		routes, err := e.routes(ctx, kind)
		if err != nil {
			steps.Note(preview.Caution, fmt.Sprintf("Your own %s objects are not checked: %v.", kind.Kind, err))
		}
		for _, route := range routes {
			for _, b := range backendsOf(route) {
				if reason := describeBreak(b, before.ports, after.ports); reason != "" {
					steps.Add(preview.Caution, reason, kind.Kind+" "+route.GetName())
				}
			}
		}
	}
	return steps
}

// routes returns the routes of a kind that no operator renders, as they will be after the input is applied.
func (e Edit) routes(ctx context.Context, kind schema.GroupVersionKind) ([]*unstructured.Unstructured, error) {
	namespace := e.After.GetNamespace()
	routes := lists.Filter(e.Input, func(manifest *unstructured.Unstructured) bool {
		isRoute := manifest != nil && manifest.GroupVersionKind().GroupKind() == kind.GroupKind()
		return isRoute && cmp.Or(manifest.GetNamespace(), namespace) == namespace
	})

	stored := &unstructured.UnstructuredList{}
	stored.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
	err := e.Live.List(ctx, stored, client.InNamespace(namespace))
	if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) { // the Gateway API is optional
		return routes, nil
	}

	for _, route := range stored.Items {
		isEdited := slices.ContainsFunc(routes, func(r *unstructured.Unstructured) bool {
			return r.GetName() == route.GetName()
		})
		if !isEdited && !isRendered(&route) {
			routes = append(routes, &route)
		}
	}
	return routes, err
}

func isRendered(route client.Object) bool {
	owner := metav1.GetControllerOf(route)
	return owner != nil && kube.OwnsGroup(schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind).Group)
}

// backendsOf returns the Services in its own namespace to which an Ingress or an HTTPRoute forwards.
func backendsOf(object *unstructured.Unstructured) (backends []backend) {
	var route struct {
		Spec struct {
			DefaultBackend networkingv1.IngressBackend `json:"defaultBackend"`
			Rules          []struct {
				HTTP        networkingv1.HTTPIngressRuleValue `json:"http"`
				BackendRefs []struct {
					Kind      string `json:"kind"`
					Namespace string `json:"namespace"`
					Name      string `json:"name"`
					Port      int32  `json:"port"`
				} `json:"backendRefs"`
			} `json:"rules"`
		} `json:"spec"`
	}
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &route) // an invalid route forwards nothing

	add := func(b networkingv1.IngressBackend) {
		if b.Service != nil {
			backends = append(backends, *b.Service)
		}
	}
	add(route.Spec.DefaultBackend)
	for _, rule := range route.Spec.Rules {
		for _, path := range rule.HTTP.Paths {
			add(path.Backend)
		}
		for _, ref := range rule.BackendRefs {
			isLocal := ref.Namespace == "" || ref.Namespace == object.GetNamespace()
			if isLocal && cmp.Or(ref.Kind, "Service") == "Service" {
				backends = append(backends, backend{Name: ref.Name, Port: networkingv1.ServiceBackendPort{Number: ref.Port}})
			}
		}
	}
	return backends
}

// describeBreak returns why the backend will no longer reach its listener, or "".
func describeBreak(b backend, before, after []servicePort) string {
	isNamed := func(p servicePort) bool { return p.isNamedBy(b) }
	old, worked := lists.Lookup(before, isNamed)
	if !worked || lists.FirstOrZero(after, isNamed).listener == old.listener {
		return ""
	}

	reason := fmt.Sprintf("forwards to port %s of Service %s, which will no longer serve %s",
		cmp.Or(b.Port.Name, fmt.Sprint(b.Port.Number)), b.Name, old.listener)
	successors := lists.Filter(after, func(p servicePort) bool { return p.listener == old.listener })
	if len(successors) == 0 {
		return reason
	}

	next, isSameService := lists.Lookup(successors, func(p servicePort) bool { return p.service == old.service })
	if !isSameService {
		next = successors[0]
	}
	return fmt.Sprintf("%s; use port %d of Service %s", reason, next.Port, next.service)
}
