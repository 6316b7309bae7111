package exposure

import (
	"context"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// This file limits a route while an edit of its owner waits. The route records the last applied spec in
// podspec.AnnotationRunning, so a revert restores it even if the owner stays blocked or suspended.

const editWaits = "The change of the route waits for the rest of the edit, or for the end of the suspension."

// recordOf encodes a route without its backend, which follows the gateways' readiness and not the spec.
func recordOf(route Route) string {
	route.Backend = v1beta1.BackendReference{}
	record, _ := json.Marshal(route) // API types always encode
	return string(record)
}

// hold writes what both the recorded and the wanted route serve, and returns a message about that. It writes nothing
// and returns "" if wanted is no change, or if the route has no record to compare with.
func (w Writer) hold(ctx context.Context, wanted Route) (message string) {
	live, err := w.reclaim(ctx, KindIngress)
	if err == nil && live == nil {
		live, err = w.reclaim(ctx, KindHTTPRoute)
	}
	switch {
	case err != nil:
		return editWaits + NotNarrowed(err)
	case live == nil && len(wanted.Hostnames) == 0:
		return ""
	case live == nil:
		return editWaits
	}

	var running Route
	record := live.GetAnnotations()[podspec.AnnotationRunning]
	if json.Unmarshal([]byte(record), &running) != nil || record == recordOf(wanted) {
		return ""
	}

	class, _, _ := unstructured.NestedString(live.Object, "spec", "ingressClassName") // it may be a default
	both := w.intersect(running, wanted, class)
	both.Backend = wanted.Backend
	both.record = record
	if _, err := w.apply(ctx, both); err != nil && w.Narrow(ctx, both) != nil {
		return editWaits + NotNarrowed(err)
	}
	return editWaits + " Until then, it serves only what both the running and the new spec have."
}

// intersect returns the running route with only the hostnames and Gateways that are also wanted. class is its
// IngressClass. If nothing is left, the result has a hostname that no client uses.
func (w Writer) intersect(running, wanted Route, class string) Route {
	both := running
	both.Hostnames = lists.Filter(running.Hostnames, wanted.serves)
	for _, host := range wanted.Hostnames {
		if running.serves(host) && !slices.Contains(both.Hostnames, host) {
			both.Hostnames = append(both.Hostnames, host)
		}
	}

	namespace := w.Owner.GetNamespace()
	both.Gateway.ParentRefs = shareParents(running.Gateway.ParentRefs, wanted.Gateway.ParentRefs, namespace)
	keepsClass := running.Ingress != nil && wanted.Ingress != nil &&
		slices.Contains([]string{"", class}, wanted.Ingress.IngressClassName)
	if len(both.Hostnames) > 0 && (keepsClass || len(both.Gateway.ParentRefs) > 0) {
		return both
	}

	closed := running
	closed.Hostnames = []string{w.Name + "." + namespace + ".invalid"}
	if running.Ingress != nil {
		closed.Ingress = running.Ingress.DeepCopy()
		closed.Ingress.TLSSecretName = "" // cert-manager would order a certificate for that hostname
	}
	return closed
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
