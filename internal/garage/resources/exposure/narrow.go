package exposure

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// NotNarrowed returns the sentence that a condition's message gains when Narrow fails.
func NotNarrowed(err error) string {
	return " The route may also serve hostnames that the spec no longer has: " + err.Error()
}

// Narrow is for a route that Apply could not update. It removes the hostnames and Gateways that the wanted route lacks,
// and leaves the rest online. It deletes the route if nothing is left, or if the API server refuses that change too.
// Any other error may pass, so the route stays for the next attempt.
func (w Writer) Narrow(ctx context.Context, wanted Route) error {
	kind := KindOf(wanted.Route)
	live, err := w.reclaim(ctx, kind)
	if err != nil || live == nil {
		return err
	}

	running := servedBy(live)
	both, servesAny := intersect(running, wanted, live)
	if !servesAny {
		return w.Remove(ctx, kind)
	}
	if reflect.DeepEqual(both, running) {
		return nil
	}

	setSpec := func(next *unstructured.Unstructured) {
		setServed(next, both)
		// Without its digest, the route is applied again even if the user reverts the edit.
		unstructured.RemoveNestedField(next.Object, "metadata", "annotations", w.Applier.DigestAnnotation)
	}
	_, err = apply.Patch(ctx, w.Applier.Client, live, setSpec, client.FieldOwner(w.Applier.Owner))
	if apply.IsRefusal(err) {
		return w.Remove(ctx, kind)
	}
	if err != nil {
		return fmt.Errorf("updating %s %s: %w", kind, w.Name, err)
	}
	w.Events.Action(w.Owner, nil, "RouteNarrowed", "Patch",
		"Removed from "+kind+" "+w.Name+" what the spec no longer has, although the rest of the edit is refused")
	return nil
}

// servedBy returns the hostnames and Gateways of a live Ingress or HTTPRoute.
func servedBy(live *unstructured.Unstructured) (route Route) {
	var spec struct {
		Hostnames  []string                   `json:"hostnames"`
		ParentRefs []v1beta2.ParentReference  `json:"parentRefs"`
		Rules      []networkingv1.IngressRule `json:"rules"`
	}
	object, _ := live.Object["spec"].(fields)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object, &spec) // a malformed one serves nothing

	route.Hostnames = spec.Hostnames
	route.Gateway.ParentRefs = spec.ParentRefs
	if live.GetKind() == KindIngress {
		route.Ingress = &v1beta2.IngressRoute{}
		route.Hostnames = lists.Map(spec.Rules, func(rule networkingv1.IngressRule) string { return rule.Host })
	}
	return route
}

// setServed is the inverse of servedBy. It leaves the backend, and spec.tls, which routes nothing.
func setServed(live *unstructured.Unstructured, route Route) {
	spec := live.Object["spec"].(fields)
	if route.Ingress == nil {
		spec["hostnames"] = lists.Map(route.Hostnames, func(host string) any { return host })
		spec["parentRefs"] = lists.Map(route.Gateway.ParentRefs, func(ref v1beta2.ParentReference) any {
			converted, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&ref) // it has only strings and a number
			return converted
		})
		return
	}

	paths := spec["rules"].([]any)[0].(fields)["http"] // all rules have the same
	spec["rules"] = lists.Map(route.Hostnames, func(host string) any { return fields{"host": host, "http": paths} })
}

// intersect returns the running route with only the hostnames and Gateways that are also wanted, and whether it still
// serves any client. The IngressClass is that of the live object, because it may be a default.
func intersect(running, wanted Route, live *unstructured.Unstructured) (both Route, servesAny bool) {
	both = running
	both.Hostnames = lists.Filter(running.Hostnames, wanted.serves)
	for _, host := range wanted.Hostnames {
		if running.serves(host) && !slices.Contains(both.Hostnames, host) {
			both.Hostnames = append(both.Hostnames, host)
		}
	}
	both.Gateway.ParentRefs = shareParents(running.Gateway.ParentRefs, wanted.Gateway.ParentRefs, live.GetNamespace())

	class, _, _ := unstructured.NestedString(live.Object, "spec", "ingressClassName")
	keepsClass := running.Ingress != nil && wanted.Ingress != nil &&
		slices.Contains([]string{"", class}, wanted.Ingress.IngressClassName)
	return both, len(both.Hostnames) > 0 && (keepsClass || len(both.Gateway.ParentRefs) > 0)
}

// serves reports whether the route has the hostname, or a wildcard that includes it. That stands for one label in an
// Ingress, and for any number in an HTTPRoute.
func (r Route) serves(host string) bool {
	return slices.ContainsFunc(r.Hostnames, func(own string) bool {
		suffix, isWildcard := strings.CutPrefix(own, "*")
		labels, isBelow := strings.CutSuffix(host, suffix)
		return own == host || (isWildcard && isBelow && (r.Ingress == nil || !strings.Contains(labels, ".")))
	})
}

// shareParents returns the references to the listeners that both lists select.
func shareParents(running, wanted []v1beta2.ParentReference, namespace string) (both []v1beta2.ParentReference) {
	for _, old := range running {
		if slices.ContainsFunc(wanted, func(ref v1beta2.ParentReference) bool { return includes(ref, old, namespace) }) {
			both = append(both, old)
			continue
		}
		isPart := func(ref v1beta2.ParentReference) bool { return includes(old, ref, namespace) }
		both = append(both, lists.Filter(wanted, isPart)...)
	}
	return both
}

// includes reports whether outer selects every listener that inner selects.
func includes(outer, inner v1beta2.ParentReference, namespace string) bool {
	outer.SectionName = cmp.Or(outer.SectionName, inner.SectionName)
	outer.Port = cmp.Or(outer.Port, inner.Port)
	return identifyParent(outer, namespace) == identifyParent(inner, namespace)
}

// identifyParent returns the Gateway and listener of a reference in an HTTPRoute of the given namespace.
func identifyParent(ref v1beta2.ParentReference, namespace string) string {
	return fmt.Sprint(cmp.Or(ref.Namespace, namespace), "/", ref.Name, "/", ref.SectionName, "/", ref.Port)
}
