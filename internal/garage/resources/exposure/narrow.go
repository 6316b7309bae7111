package exposure

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Narrow is for a route that Apply could not update. It removes the hostnames and Gateways that the wanted route lacks,
// and leaves the rest online. It deletes the route if nothing is left, or if the API server refuses that change too.
func (w Writer) Narrow(ctx context.Context, wanted Route) error {
	kind := KindOf(wanted.Route)
	live, err := w.reclaim(ctx, kind)
	if err != nil || live == nil {
		return err
	}

	spec, _, _ := unstructured.NestedMap(live.Object, "spec") // a copy
	var servesAny bool
	if kind == KindIngress {
		servesAny = narrowIngress(spec, wanted)
	} else {
		servesAny = narrowHTTPRoute(spec, wanted, live.GetNamespace())
	}
	if !servesAny {
		return w.Remove(ctx, kind)
	}
	if reflect.DeepEqual(spec, live.Object["spec"]) {
		return nil
	}

	setSpec := func(next *unstructured.Unstructured) {
		next.Object["spec"] = spec
		// Without its digest, the route is applied again even if the user reverts the edit.
		unstructured.RemoveNestedField(next.Object, "metadata", "annotations", w.Applier.DigestAnnotation)
	}
	if _, err := apply.Patch(ctx, w.Applier.Client, live, setSpec, client.FieldOwner(w.Applier.Owner)); err != nil {
		return w.Remove(ctx, kind)
	}
	w.Events.Action(w.Owner, nil, "RouteNarrowed", "Patch",
		"Removed from "+kind+" "+w.Name+" what the spec no longer has, although the rest of the edit is refused")
	return nil
}

// keepItems filters a list in an object, and reports whether any item is left.
func keepItems(object fields, list string, keep func(item any) bool) bool {
	items, _ := object[list].([]any)
	kept := lists.Filter(items, keep)
	if len(kept) < len(items) {
		object[list] = kept
	}
	return len(kept) > 0
}

func (r Route) hasHost(host any) bool {
	name, _ := host.(string)
	return slices.Contains(r.Hostnames, name)
}

// narrowIngress leaves spec.tls, which routes nothing.
func narrowIngress(spec fields, wanted Route) (servesAny bool) {
	if class := wanted.Ingress.IngressClassName; class != "" && spec["ingressClassName"] != class {
		return false
	}
	return keepItems(spec, "rules", func(item any) bool {
		rule, _ := item.(fields)
		return wanted.hasHost(rule["host"])
	})
}

func narrowHTTPRoute(spec fields, wanted Route, namespace string) (servesAny bool) {
	hasHosts := keepItems(spec, "hostnames", wanted.hasHost)
	hasParents := keepItems(spec, "parentRefs", func(item any) bool {
		var live v1beta2.ParentReference
		object, _ := item.(fields)
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object, &live) // a malformed one matches nothing
		return slices.ContainsFunc(wanted.Gateway.ParentRefs, func(ref v1beta2.ParentReference) bool {
			return identifyParent(ref, namespace) == identifyParent(live, namespace)
		})
	})
	return hasHosts && hasParents
}

// identifyParent returns the Gateway and listener of a reference in an HTTPRoute of the given namespace.
func identifyParent(ref v1beta2.ParentReference, namespace string) string {
	return fmt.Sprint(cmp.Or(ref.Namespace, namespace), "/", ref.Name, "/", ref.SectionName, "/", ref.Port)
}
