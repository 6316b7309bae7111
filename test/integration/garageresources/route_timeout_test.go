//go:build integration

package garageresources

import (
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestRouteOnEnvoyGatewayHasNoTimeoutUnlessTheSpecSetsOne(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		site = `website: {enabled: true}, websiteExposure: {hostnames: [www.example], backendRef: {name: web},
			gateway: {parentRefs: [{name: public}], %s}}`
		accepted = `{"status":{"parents":[{"parentRef":{"name":"public"},
			"controllerName":"gateway.envoyproxy.io/gatewayclass-controller",
			"conditions":[{"type":"Accepted","status":"True"}]}]}}`
	)
	f := startHandle(t, 0)
	f.installHTTPRoutes()
	f.apply(bucketKind, "site", site, "")
	f.Await(bucketKind, "site", v1beta1.ConditionWebsiteExposed, v1beta2.ReasonRouteNotAccepted)
	f.Expect(f.routeSpec("site-website")).NotTo(gomega.ContainSubstring("timeouts"))

	f.Must(f.Client.Status().Patch(f.Context(), f.Object(routeKind, "site-website"),
		client.RawPatch(types.MergePatchType, []byte(accepted))))
	f.Eventually(f.routeSpec).WithArguments("site-website").Should(gomega.ContainSubstring(`{"request":"0s"}`))

	f.apply(bucketKind, "site", site, "requestTimeout: 1h")
	f.Eventually(f.routeSpec).WithArguments("site-website").Should(gomega.ContainSubstring(`{"request":"1h"}`))
}
