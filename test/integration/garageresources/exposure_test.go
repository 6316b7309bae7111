//go:build integration

package garageresources

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const httpRouteCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: httproutes.gateway.networking.k8s.io
  annotations: {api-approved.kubernetes.io: "unapproved, for tests"}
spec:
  group: gateway.networking.k8s.io
  scope: Namespaced
  names: {kind: HTTPRoute, plural: httproutes}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

const routeKind = "HTTPRoute"

func (f *fixture) installHTTPRoutes() {
	f.Must(client.IgnoreAlreadyExists(f.Client.Create(f.Context(), env.Decode(f.TB, []byte(httpRouteCRD))[0])))
}

// routeSpec returns the spec of an HTTPRoute as JSON, or null if it does not exist.
func (f *fixture) routeSpec(name string) string {
	route := f.Object(routeKind, name)
	_ = f.Client.Get(f.Context(), client.ObjectKeyFromObject(route), route) // the CRD may not be served yet
	spec, err := json.Marshal(route.Object["spec"])
	f.Must(err)
	return string(spec)
}

// reportRoute does what the controller of the Gateway "public" does.
func (f *fixture) reportRoute(name, condition string) {
	f.Helper()
	patch := `{"status":{"parents":[{"parentRef":{"name":"public"},"conditions":[` + condition + `]}]}}`
	f.Must(f.Client.Status().Patch(f.Context(), f.Object(routeKind, name),
		client.RawPatch(types.MergePatchType, []byte(patch))))
}

// send returns the web endpoint's response to a request from a browser on another origin.
func (f *fixture) send(method, host string) (status int, header http.Header) {
	f.Helper()
	request, err := http.NewRequestWithContext(f.Context(), method, "http://"+f.web+"/", nil)
	f.Must(err)
	request.Host = host
	request.Header = http.Header{"Origin": {"https://app.example"}, "Access-Control-Request-Method": {"GET"}}
	response, err := http.DefaultClient.Do(request)
	f.Must(err)
	f.Must(response.Body.Close())
	return response.StatusCode, response.Header
}

func TestCORS(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	const site = "website: {enabled: true}, "
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", site+`cors: {rules: [{id: app, allowedOrigins: ["https://app.example"],
		allowedMethods: [GET, PUT], exposeHeaders: [ETag], maxAgeSeconds: 0}]}`)

	status, header := f.send(http.MethodOptions, "photos.web.example")
	f.Expect(status).To(gomega.Equal(http.StatusOK))
	f.Expect(header.Get("Access-Control-Allow-Origin")).To(gomega.Equal("https://app.example"))

	// The marker remembers that the rules were managed, so a recreated GarageBucket without them removes them.
	f.deleteAndWait(bucketKind, "photos")
	f.ready(bucketKind, "photos", site)
	status, _ = f.send(http.MethodOptions, "photos.web.example")
	f.Expect(status).To(gomega.Equal(http.StatusForbidden))
}

func TestWebsiteHostnamesOfTenants(t *testing.T) {
	t.Parallel()
	const (
		exposed = v1beta1.ConditionWebsiteExposed
		grant   = "from: [{kind: GarageBucket, namespaceSelector: {}}], websiteHostnames: [%s]" + toEverything
		site    = `website: {enabled: true}, websiteExposure: {hostnames: [%s], backendRef: {name: web},
			gateway: {parentRefs: [{name: public}], labels: {%s}}}`
	)

	f := startHandle(t, 2)
	alice := f.tenant(1)
	eve := f.tenant(2)
	f.installHTTPRoutes()
	f.apply(grantKind, "tenants", grant, `"*.example"`)

	alice.apply(bucketKind, "shop", site, "shop.example", "")
	f.Eventually(alice.routeSpec).WithArguments("shop-website").Should(gomega.MatchJSON(`{
		"hostnames": ["shop.example"], "parentRefs": [{"name": "public"}],
		"rules": [{"backendRefs": [{"name": "web", "port": 3902}],
			"filters": [{"type": "URLRewrite", "urlRewrite": {"hostname": "shop.web.example"}}]}]}`))

	alice.reportRoute("shop-website", `{"type":"ResolvedRefs","status":"False","reason":"RefNotPermitted"}`)
	alice.requestDriftCheck(bucketKind, "shop")
	f.Eventually(func() string { return alice.Condition(bucketKind, "shop", v1beta1.ConditionReady).Message }).
		Should(gomega.ContainSubstring("ReferenceGrant"))

	alice.reportRoute("shop-website", `{"type":"Accepted","status":"True"}`)
	alice.requestDriftCheck(bucketKind, "shop")
	alice.await(bucketKind, "shop", v1beta1.ReasonSynced)

	for _, c := range []struct{ host, reason string }{
		{host: "shop.example", reason: v1beta1.ReasonHostnameConflict},
		{host: "shop.web.example", reason: v1beta1.ReasonHostnameConflict},
		{host: "bank.test", reason: v1beta1.ReasonReferenceNotPermitted},
	} {
		eve.apply(bucketKind, "bait", "globalAlias: bank.test, "+site, "eve.example, "+c.host, "")
		f.Expect(eve.Await(bucketKind, "bait", exposed, c.reason)).To(gomega.ContainSubstring(c.host))
		f.Expect(eve.bucket("bait").WebsiteExposure.Hostnames).To(gomega.ConsistOf("eve.example"))
		f.Expect(eve.routeSpec("bait-website")).To(gomega.ContainSubstring(`"hostnames":["eve.example"]`))
	}

	// A label that Kubernetes rejects does not keep a withdrawn hostname routed.
	eve.apply(bucketKind, "bait", "globalAlias: bank.test, "+site, "eve.example, bank.test.web.example", "a/b/c: d")
	eve.Await(bucketKind, "bait", exposed, v1beta2.ReasonExposureFailed)

	f.apply(grantKind, "tenants", grant, "shop.example")
	eve.AwaitGone(routeKind, "bait-website")
	f.Expect(alice.Exists(routeKind, "shop-website")).To(gomega.BeTrue())

	f.Delete(grantKind, "tenants")
	alice.AwaitGone(routeKind, "shop-website")
}

func TestIngressesOfCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const s3 = `, s3Exposure: {hostnames: [s3.example, "*.s3.example"], %s}`
	var requests env.Requests
	f := newFixture(t, 0)
	f.startOperator(requests.Through, nil)
	f.startCluster(1)
	f.installHTTPRoutes()

	f.apply(clusterKind, "garage", clusterSpec+s3, 1, 1, "ingress: {ingressClassName: edge, tlsSecretName: tls}")
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposed)

	ingress := env.Get(f, "garage-s3", &networkingv1.Ingress{}).Spec
	f.Expect(ingress.IngressClassName).To(gomega.HaveValue(gomega.Equal("edge")))
	f.Expect(ingress.TLS).To(gomega.Equal([]networkingv1.IngressTLS{
		{Hosts: []string{"s3.example", "*.s3.example"}, SecretName: "tls"},
	}))
	f.Expect(ingress.Rules[1].HTTP.Paths[0].Backend.Service).To(gomega.Equal(&networkingv1.IngressServiceBackend{
		Name: "garage", Port: networkingv1.ServiceBackendPort{Number: 3900},
	}))

	const site = "globalAlias: www.example, website: {enabled: true}, websiteExposure: {ingress: {}, hostnames: [%s]}"
	f.apply(bucketKind, "site", site, "other.example")
	f.await(bucketKind, "site", v1beta1.ReasonInvalidSpec)

	f.apply(bucketKind, "squatter", strings.Replace(site, "www", "a.s3", 1), "a.s3.example")
	f.await(bucketKind, "squatter", v1beta1.ReasonHostnameConflict)

	f.ready(bucketKind, "site", site, "www.example")
	f.ready(keyKind, "app", "bucketPermissions: [{bucketRef: {name: site}, write: true}]")
	f.Must(f.s3("app", "www.example").put("index.html", "hello"))
	rule := env.Get(f, "site-website", &networkingv1.Ingress{}).Spec.Rules[0]
	f.Expect(rule.HTTP.Paths[0].Backend.Service.Port.Number).To(gomega.BeEquivalentTo(3902))

	status, _ := f.send(http.MethodGet, rule.Host)
	f.Expect(status).To(gomega.Equal(http.StatusOK))

	f.apply(clusterKind, "garage", clusterSpec+s3, 1, 1, "gateway: {parentRefs: [{name: public}]}")
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonRouteNotAccepted)
	f.Expect(f.Exists("Ingress", "garage-s3")).To(gomega.BeFalse())

	requests.Take()
	f.reportRoute("garage-s3", `{"type":"Accepted","status":"True"}`)
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposed)

	f.ready(bucketKind, "site", "quotas: {maxObjects: 5}, "+site, "www.example")
	f.Expect(requests.Take()).NotTo(gomega.Or(gomega.HaveKey(env.Request{Verb: "patch", Resource: "httproutes"}),
		gomega.HaveKey(env.Request{Verb: "patch", Resource: "ingresses"})))

	f.apply(clusterKind, "garage", clusterSpec, 1, 1)
	f.ready(bucketKind, "site", "globalAlias: www.example")
	f.AwaitGone(routeKind, "garage-s3")
	f.Expect(f.Exists("Ingress", "site-website")).To(gomega.BeFalse())
}

func TestRouteNeedsTheUsersOwnPermission(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 0)
	user, err := client.New(f.Env.UserWithRole(t, &rbacv1.ClusterRole{Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{v1beta1.GroupVersion.Group}, Resources: []string{"*"}, Verbs: []string{"*"}},
		{APIGroups: []string{"gateway.networking.k8s.io"}, Resources: []string{"httproutes"}, Verbs: []string{"create"}},
	}}), client.Options{})
	f.Must(err)
	patch := func(kind, spec string) error {
		return user.Patch(t.Context(), f.Object(kind, "garage"),
			client.RawPatch(types.MergePatchType, []byte(`{"spec":`+spec+`}`)), client.DryRunAll)
	}
	rejected := failWith("requires the permission to create")
	f.apply(bucketKind, "garage", "websiteExposure: {ingress: {}}")

	f.apply(clusterKind, "garage", "storage: {replicas: 0}")
	f.Eventually(patch).WithArguments(bucketKind, `{"websiteExposure":{"hostnames":["a.example"]}}`).Should(rejected)
	f.Expect(patch(clusterKind, `{"s3Exposure":{"hostnames":["a.example"],"ingress":{}}}`)).To(rejected)

	f.Must(patch(bucketKind, `{"globalAlias":"renamed"}`))
	f.Must(patch(bucketKind, `{"websiteExposure":null}`))
	f.Must(patch(bucketKind, `{"websiteExposure":{"ingress":null,"gateway":{"parentRefs":[{"name":"public"}]}}}`))
}
