// Package exposure writes the Ingress or HTTPRoute of an S3 endpoint or a website. These objects are read directly
// instead of being watched, because few resources have one, and the Gateway API may be installed at any time.
package exposure

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// The kinds that can carry a route.
const (
	KindIngress   = "Ingress"
	KindHTTPRoute = "HTTPRoute"
)

var apiVersions = map[string]string{KindIngress: "networking.k8s.io/v1", KindHTTPRoute: "gateway.networking.k8s.io/v1"}

// KindOf returns the kind that a spec selects.
func KindOf(spec v1beta2.Route) string {
	if spec.Ingress != nil {
		return KindIngress
	}
	return KindHTTPRoute
}

// Service returns the name of the Service that routes lead to. It is that of the gateways while one of them is ready,
// because new gateways can take any time to start and to join the layout.
func Service(cluster *v1beta2.GarageCluster) string {
	ready := ptr.Deref(cluster.Status.GatewayReadyReplicas, 0)
	if !cluster.IsEdge() && len(render.GatewayNames(cluster)) > 0 && ready > 0 {
		return render.GatewayName(cluster.Name)
	}
	return render.ServiceName(cluster.Name)
}

// A Route sends all requests for some hosts to one port of a backend.
type Route struct {
	v1beta2.Route
	Hostnames []string
	Backend   v1beta1.BackendReference
	Port      int32
	// RewriteHost replaces the Host header, if it is set. Only an HTTPRoute can do that.
	RewriteHost string

	// record is the value of podspec.AnnotationRunning, if it is set.
	record string
}

// A Writer manages the route of one resource.
type Writer struct {
	Applier *apply.Applier
	Events  events.Recorder
	Owner   client.Object
	// Name is the name of the Ingress or HTTPRoute, which is in the owner's namespace.
	Name string
}

func (w Writer) empty(kind string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": apiVersions[kind],
		"kind":       kind,
		"metadata":   map[string]any{"namespace": w.Owner.GetNamespace(), "name": w.Name},
	}}
}

// Apply creates or updates the route. It returns the reason and message for a condition that is true only with the
// reason Exposed.
func (w Writer) Apply(ctx context.Context, route Route) (reason, message string) {
	kind := KindOf(route.Route)
	live, err := w.apply(ctx, route)
	_, isForeign := errors.AsType[*apply.ForeignError](err)
	lacksCRD := meta.IsNoMatchError(err) || (apierrors.IsNotFound(err) && kind == KindHTTPRoute)
	switch {
	case lacksCRD:
		return v1beta2.ReasonExposureFailed, "The HTTPRoute CRD is not installed. Install the Gateway API, or use an Ingress."
	case isForeign:
		return v1beta2.ReasonExposureFailed,
			fmt.Sprintf("%s %s already exists and has another owner. If it serves nothing else, delete it.", kind, w.Name)
	case err != nil:
		return v1beta2.ReasonExposureFailed, err.Error()
	}
	if problem := cmp.Or(rejection(live, route.Gateway.ParentRefs), unhealthyBackend(live)); problem != "" {
		return v1beta2.ReasonRouteNotAccepted, problem
	}
	return v1beta2.ReasonExposed, fmt.Sprintf("%s %s routes %s.", kind, w.Name, msgfmt.Names(route.Hostnames))
}

// apply writes the route, and returns the object with what its controllers have reported.
func (w Writer) apply(ctx context.Context, route Route) (*unstructured.Unstructured, error) {
	live := w.empty(KindOf(route.Route))
	key := client.ObjectKeyFromObject(live)
	if err := w.Applier.Reader.Get(ctx, key, live); client.IgnoreNotFound(err) != nil {
		return live, err
	}

	defaulted := route
	defaulted.Gateway.RequestTimeout = cmp.Or(route.Gateway.RequestTimeout, defaultTimeout(live))
	changed, err := w.Applier.Apply(ctx, w.Owner, w.Render(defaulted))
	if lacksTimeouts(err) && route.Gateway.RequestTimeout == "" {
		changed, err = w.Applier.Apply(ctx, w.Owner, w.Render(route))
	}
	if err != nil || !changed {
		return live, err
	}

	w.Events.Action(w.Owner, nil, "RouteApplied", "Apply",
		fmt.Sprintf("Applied %s %s for %s", live.GetKind(), w.Name, msgfmt.Names(route.Hostnames)))
	return live, w.Applier.Reader.Get(ctx, key, live)
}

// reclaim returns the owner's object of the given kind, or nil. It reclaims the object if it is the owner's orphan.
func (w Writer) reclaim(ctx context.Context, kind string) (*unstructured.Unstructured, error) {
	live := w.empty(kind)
	err := w.Applier.Reader.Get(ctx, client.ObjectKeyFromObject(live), live)
	switch {
	case meta.IsNoMatchError(err) || apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("reading %s %s: %w", kind, w.Name, err)
	}
	owned, err := w.Applier.Reclaim(ctx, w.Owner, live)
	if err != nil {
		return nil, err
	}
	if !owned {
		return nil, nil
	}
	return live, nil
}

// Remove deletes the owner's object of the given kind, if it has one.
func (w Writer) Remove(ctx context.Context, kind string) error {
	live, err := w.reclaim(ctx, kind)
	if err != nil {
		return err
	}
	if live == nil || live.GetDeletionTimestamp() != nil {
		return nil
	}
	if err := w.Applier.Delete(ctx, live, apply.At(live)); err != nil {
		return err
	}
	w.Events.Action(w.Owner, nil, "RouteDeleted", "Delete", "Deleted "+kind+" "+w.Name)
	return nil
}

type fields = map[string]any

// Render returns the Ingress or HTTPRoute. It needs only the Owner and the Name.
func (w Writer) Render(route Route) *unstructured.Unstructured {
	object := w.empty(KindOf(route.Route))
	metadata := route.Gateway.RouteMetadata
	spec := httpRouteSpec
	if route.Ingress != nil {
		metadata = route.Ingress.RouteMetadata
		spec = ingressSpec
	}

	// An unstructured object can contain only the types of decoded JSON. Neither call can fail for these values.
	encoded, _ := json.Marshal(fields{"kind": object.GetKind(), "spec": spec(route)})
	decoded := &unstructured.Unstructured{}
	_ = decoded.UnmarshalJSON(encoded)
	object.Object["spec"] = decoded.Object["spec"]
	object.SetLabels(podspec.Overlay(map[string]string{podspec.LabelManagedBy: "garage-operator"}, metadata.Labels))
	object.SetAnnotations(metadata.Annotations)
	if route.record != "" {
		record := map[string]string{podspec.AnnotationRunning: route.record}
		object.SetAnnotations(podspec.Overlay(metadata.Annotations, record))
	}
	return object
}

func ingressSpec(route Route) fields {
	paths := []fields{{"path": "/", "pathType": "Prefix", "backend": fields{
		"service": fields{"name": route.Backend.Name, "port": fields{"number": route.Port}},
	}}}
	var rules []fields
	for _, host := range route.Hostnames {
		rules = append(rules, fields{"host": host, "http": fields{"paths": paths}})
	}

	spec := fields{"rules": rules}
	if class := route.Ingress.IngressClassName; class != "" {
		spec["ingressClassName"] = class
	}
	if secret := route.Ingress.TLSSecretName; secret != "" {
		spec["tls"] = []fields{{"hosts": route.Hostnames, "secretName": secret}}
	}
	return spec
}

func httpRouteSpec(route Route) fields {
	type backendRef struct {
		v1beta1.BackendReference
		Port int32 `json:"port"`
	}
	rule := fields{"backendRefs": []any{backendRef{BackendReference: route.Backend, Port: route.Port}}}
	if route.RewriteHost != "" {
		rule["filters"] = []fields{{"type": "URLRewrite", "urlRewrite": fields{"hostname": route.RewriteHost}}}
	}
	if timeout := route.Gateway.RequestTimeout; timeout != "" {
		rule["timeouts"] = fields{"request": timeout}
	}
	return fields{"parentRefs": route.Gateway.ParentRefs, "hostnames": route.Hostnames, "rules": []fields{rule}}
}

type parentStatus struct {
	ParentRef      v1beta2.ParentReference `json:"parentRef"`
	ControllerName string                  `json:"controllerName"`
	Conditions     []metav1.Condition      `json:"conditions"`
}

// parentStatuses returns what the Gateways have reported about an HTTPRoute.
func parentStatuses(live *unstructured.Unstructured) []parentStatus {
	var route struct {
		Status struct {
			Parents []parentStatus `json:"parents"`
		} `json:"status"`
	}

	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, &route) // a malformed status accepts nothing
	return route.Status.Parents
}

// rejection returns why one of the parents does not serve the current generation of an HTTPRoute, or "".
func rejection(live *unstructured.Unstructured, parents []v1beta2.ParentReference) string {
	statuses := parentStatuses(live)
	identify := func(ref v1beta2.ParentReference) string { return identifyParent(ref, live.GetNamespace()) }

	for _, parent := range parents {
		var conditions []metav1.Condition
		for _, reported := range statuses {
			if identify(reported.ParentRef) == identify(parent) {
				conditions = append(conditions, reported.Conditions...)
			}
		}

		conditions = slices.DeleteFunc(conditions, func(c metav1.Condition) bool {
			return c.ObservedGeneration != 0 && c.ObservedGeneration != live.GetGeneration()
		})
		if problem := parentProblem(conditions); problem != "" {
			return fmt.Sprintf("%s %s does not serve HTTPRoute %s. %s",
				cmp.Or(parent.Kind, "Gateway"), parent.Name, live.GetName(), problem)
		}
	}
	return ""
}

func parentProblem(conditions []metav1.Condition) string {
	for _, c := range conditions {
		if c.Status != metav1.ConditionFalse {
			continue
		}
		switch {
		case c.Reason == "RefNotPermitted":
			return "The backend's namespace needs a Gateway API ReferenceGrant from this namespace's HTTPRoutes."
		case c.Type == "Accepted" || c.Type == "ResolvedRefs":
			return "It reports " + c.Reason + ": " + c.Message
		}
	}
	if !meta.IsStatusConditionTrue(conditions, "Accepted") {
		return "It has not reported a status. Check that it exists and that its controller runs."
	}
	return ""
}
