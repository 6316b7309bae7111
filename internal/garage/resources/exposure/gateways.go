package exposure

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// noTimeout is the request timeout with which the Gateway API turns the timeout off.
const noTimeout = "0s"

// envoyControllers are the domains of the Gateway controllers that keep Envoy's request timeout of 15 seconds unless a
// route sets another: Envoy Gateway, Contour and kgateway.
var envoyControllers = []string{"gateway.envoyproxy.io", "projectcontour.io", "kgateway.dev"}

// defaultTimeout returns the request timeout for an HTTPRoute whose spec names none, or "" to leave it to the Gateways.
// A timeout cannot be set for all of them, because some reject a route that has one, such as that of GKE.
func defaultTimeout(live *unstructured.Unstructured) string {
	parents := parentStatuses(live)
	isOther := func(parent parentStatus) bool {
		domain, _, _ := strings.Cut(parent.ControllerName, "/")
		return !slices.Contains(envoyControllers, domain)
	}
	if len(parents) == 0 || slices.ContainsFunc(parents, isOther) {
		return ""
	}
	return noTimeout
}

// lacksTimeouts reports whether an HTTPRoute was refused because its CRD is older than the field timeouts.
func lacksTimeouts(err error) bool {
	return err != nil && strings.Contains(err.Error(), "timeouts: field not declared in schema")
}

// annotationBackends is where the Ingress controller of GKE reports the health of each backend, as a JSON object.
const annotationBackends = "ingress.kubernetes.io/backends"

// unhealthyBackend returns why the load balancer of an Ingress serves nothing, or "" if it does not report that.
func unhealthyBackend(ingress *unstructured.Unstructured) string {
	var health map[string]string
	_ = json.Unmarshal([]byte(ingress.GetAnnotations()[annotationBackends]), &health) // other controllers report nothing
	if !slices.Contains(slices.Collect(maps.Values(health)), "UNHEALTHY") {
		return ""
	}
	return "The load balancer of Ingress " + ingress.GetName() + " reports an unhealthy backend. Its default health " +
		"check needs status 200 for GET /, which Garage does not return. Point the check to /health on the admin port " +
		"with a BackendConfig."
}
