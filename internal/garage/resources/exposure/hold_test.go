package exposure

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestHeldRouteServesWhatBothSpecsHave(t *testing.T) {
	ingress := func(class, hosts string) (route Route) {
		route.Hostnames = strings.Fields(hosts)
		route.Ingress = &v1beta2.IngressRoute{IngressClassName: class}
		return route
	}
	gateway := func(hosts string, parents ...v1beta2.ParentReference) (route Route) {
		route.Hostnames = strings.Fields(hosts)
		route.Gateway.ParentRefs = parents
		return route
	}
	inner := v1beta2.ParentReference{Name: "inner"}
	secure := v1beta2.ParentReference{Name: "inner", SectionName: "https"}
	public := v1beta2.ParentReference{Name: "public"}
	owner := &v1beta2.GarageCluster{}
	owner.Namespace = "x"
	live := Writer{Owner: owner}.Render(ingress("edge", "a"))
	const closed = "g.x.invalid"

	for name, c := range map[string]struct{ running, wanted, want Route }{
		"replaced host":    {ingress("", "a b"), ingress("", "a c"), ingress("", "a")},
		"wider wildcard":   {ingress("", "a.s3 b.a.s3"), ingress("", "*.s3"), ingress("", "a.s3")},
		"narrower host":    {gateway("*.s3", inner), gateway("b.a.s3 c", inner), gateway("b.a.s3", inner)},
		"default class":    {ingress("", "a"), ingress("edge", "a"), ingress("", "a")},
		"other class":      {ingress("", "a"), ingress("inner", "a"), ingress("", closed)},
		"other kind":       {ingress("", "a"), gateway("a", inner), ingress("", closed)},
		"added Gateway":    {gateway("a", inner), gateway("a", inner, public), gateway("a", inner)},
		"one listener":     {gateway("a", inner, public), gateway("a", secure), gateway("a", secure)},
		"replaced Gateway": {gateway("a", inner), gateway("a", public), gateway(closed, inner)},
		"removed":          {gateway("a", inner), Route{}, gateway(closed, inner)},
	} {
		var recorded Route
		if err := json.Unmarshal([]byte(recordOf(c.running)), &recorded); err != nil {
			t.Fatal(err)
		}

		got, servesAny := intersect(recorded, c.wanted, live)
		if !servesAny {
			got = Writer{Owner: owner, Name: "g"}.closed(recorded)
		}

		if diff := cmp.Diff(c.want, got, cmp.AllowUnexported(Route{})); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}

func TestServedHostnamesAndGatewaysAreReplacedInPlace(t *testing.T) {
	writer := Writer{Owner: &v1beta2.GarageCluster{}}
	inner := v1beta2.ParentReference{Name: "inner"}
	ingress := v1beta2.Route{Ingress: &v1beta2.IngressRoute{}}
	var oneGateway, twoGateways v1beta2.Route
	oneGateway.Gateway.ParentRefs = []v1beta2.ParentReference{inner}
	twoGateways.Gateway.ParentRefs = []v1beta2.ParentReference{inner, {Name: "public"}}

	for name, c := range map[string]struct{ running, wanted v1beta2.Route }{
		"Ingress":   {running: ingress, wanted: ingress},
		"HTTPRoute": {running: twoGateways, wanted: oneGateway},
	} {
		live := writer.Render(Route{Route: c.running, Hostnames: []string{"*.s3", "old"}, Port: 3900})
		both, _ := intersect(servedBy(live), Route{Route: c.wanted, Hostnames: []string{"a.s3", "new"}, Port: 80}, live)

		setServed(live, both)

		got, _ := json.Marshal(live.DeepCopy()) // as a patch does
		want, _ := json.Marshal(writer.Render(Route{Route: c.wanted, Hostnames: []string{"a.s3"}, Port: 3900}))
		if diff := cmp.Diff(string(want), string(got)); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}
