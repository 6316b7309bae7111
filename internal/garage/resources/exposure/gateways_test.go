package exposure

import (
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestTimeoutIsOffOnlyWhereEveryGatewayHasEnvoysDefault(t *testing.T) {
	const (
		envoy = "gateway.envoyproxy.io/gatewayclass-controller"
		gke   = "networking.gke.io/gateway"
	)
	for name, tc := range map[string]struct {
		controllers []string
		want        string
	}{
		"no status yet": {},
		"Envoy Gateway": {controllers: []string{envoy}, want: "0s"},
		"Contour":       {controllers: []string{"projectcontour.io/gateway-controller"}, want: "0s"},
		"GKE":           {controllers: []string{gke}},
		"both":          {controllers: []string{envoy, gke}},
	} {
		var parents []any
		for _, controller := range tc.controllers {
			parents = append(parents, fields{"controllerName": controller})
		}

		got := defaultTimeout(&unstructured.Unstructured{Object: fields{"status": fields{"parents": parents}}})

		if got != tc.want {
			t.Errorf("%s: timeout = %q, want %q", name, got, tc.want)
		}
	}
}

func TestRouteWithARequestTimeout(t *testing.T) {
	route := Route{Hostnames: []string{"s3.example"}, Port: 3900}
	route.Backend.Name = "garage"
	route.Gateway = v1beta2.GatewayRoute{ParentRefs: []v1beta2.ParentReference{{Name: "public"}}, RequestTimeout: "1h"}
	writer := Writer{Owner: &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "garage"}}}

	gomega.NewWithT(t).Expect(yaml.Marshal(writer.Render(route).Object["spec"])).To(gomega.MatchYAML(`
hostnames: [s3.example]
parentRefs: [{name: public}]
rules: [{backendRefs: [{name: garage, port: 3900}], timeouts: {request: 1h}}]`))
}

func TestOnlyAnUnhealthyBackendIsAProblem(t *testing.T) {
	for backends, isProblem := range map[string]bool{
		``: false, `{"a":"Unknown"}`: false, `{"a":"HEALTHY"}`: false, `{"a":"HEALTHY","b":"UNHEALTHY"}`: true,
	} {
		ingress := &unstructured.Unstructured{}
		ingress.SetAnnotations(map[string]string{"ingress.kubernetes.io/backends": backends})

		if got := unhealthyBackend(ingress); (got != "") != isProblem {
			t.Errorf("%s: problem = %q, want one: %t", backends, got, isProblem)
		}
	}
}
