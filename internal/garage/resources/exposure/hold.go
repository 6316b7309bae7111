package exposure

import (
	"context"
	"encoding/json"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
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

	both, servesAny := intersect(running, wanted, live)
	if !servesAny {
		both = w.closed(running)
	}
	both.Backend = wanted.Backend
	both.record = record
	if _, err := w.apply(ctx, both); err != nil && w.Narrow(ctx, both) != nil {
		return editWaits + NotNarrowed(err)
	}
	return editWaits + " Until then, it serves only what both the running and the new spec have."
}

// closed returns the route with a hostname that no client uses.
func (w Writer) closed(route Route) Route {
	route.Hostnames = []string{w.Name + "." + w.Owner.GetNamespace() + ".invalid"}
	if route.Ingress != nil {
		route.Ingress = route.Ingress.DeepCopy()
		route.Ingress.TLSSecretName = "" // cert-manager would order a certificate for that hostname
	}
	return route
}
