package exposure

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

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
	return r.serves(name)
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
	items, _ := spec["parentRefs"].([]any)
	var parents []any
	for _, item := range items {
		parents = append(parents, narrowParent(item, wanted.Gateway.ParentRefs, namespace)...)
	}
	spec["parentRefs"] = parents

	hasHosts := keepItems(spec, "hostnames", wanted.hasHost)
	return hasHosts && len(parents) > 0
}

// narrowParent returns the references to those listeners of a live parent that are still wanted.
func narrowParent(item any, wanted []v1beta2.ParentReference, namespace string) (kept []any) {
	var live v1beta2.ParentReference
	object, _ := item.(fields)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object, &live) // a malformed one matches nothing

	for _, ref := range wanted {
		if includes(ref, live, namespace) {
			return []any{item}
		}
		if includes(live, ref, namespace) {
			narrower, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&ref) // this type always converts
			kept = append(kept, narrower)
		}
	}
	return kept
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
