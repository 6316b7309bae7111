//go:build integration

package chart

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/onsi/gomega"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const garageClusterCRD = "garageclusters.garage.rajsingh.info"

func clusterCRDOf(t *testing.T, found objects) *apiextensionsv1.CustomResourceDefinition {
	t.Helper()
	i := slices.IndexFunc(found, func(o *unstructured.Unstructured) bool { return o.GetName() == garageClusterCRD })
	return typed(t, found[i]).(*apiextensionsv1.CustomResourceDefinition)
}

// Objects are generated from the chart's schemas and pruned as in the API server, so new fields are covered.
func TestGarageConversionIsLossless(t *testing.T) {
	tier.Exhaustive(t)
	g := gomega.NewWithT(t)
	schemas := map[string]*schema.Structural{}
	for _, version := range clusterCRDOf(t, garageChart().withCRDs().rendered(t, "default", nil)).Spec.Versions {
		var props apiextensions.JSONSchemaProps
		err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(
			version.Schema.OpenAPIV3Schema, &props, nil)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		schemas[version.Name], err = schema.NewStructural(&props)
		g.Expect(err).NotTo(gomega.HaveOccurred())
	}

	random := rand.New(rand.NewPCG(1, 2))
	generate := func(version string, without ...string) *unstructured.Unstructured {
		spec := map[string]any{}
		properties := schemas[version].Properties["spec"].Properties
		for _, name := range slices.Sorted(maps.Keys(properties)) {
			if !slices.Contains(without, name) {
				spec[name] = randomValue(random, properties[name])
			}
		}
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "garage.rajsingh.info/" + version, "kind": "GarageCluster", "metadata": map[string]any{},
			"spec": spec, "status": randomValue(random, schemas["v1beta2"].Properties["status"]),
		}}
	}

	expectNothingPruned := func(object *unstructured.Unstructured) {
		g.Expect(pruning.PruneWithOptions(object.Object, schemas[object.GroupVersionKind().Version], true,
			schema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})).To(gomega.BeEmpty())
	}

	for range 200 {
		// Storage only, unified gateways, edge gateways, and a management handle.
		for _, without := range [][]string{{"connectTo", "gateway"}, {"connectTo"}, {"storage"}, {"storage", "gateway"}} {
			stored := generate("v1beta2", without...)
			view := conversion.ToV1beta1(stored)
			expectNothingPruned(view)
			g.Expect(conversion.ToV1beta2(view)).To(gomega.Equal(stored))
		}

		view := generate("v1beta1", "connectTo")
		g.Expect(unstructured.SetNestedField(view.Object, false, "spec", "gateway")).To(gomega.Succeed())
		stored, err := conversion.ToV1beta2(view)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		expectNothingPruned(stored)
		g.Expect(conversion.ToV1beta1(stored)).To(gomega.Equal(view))
	}
}

// randomValue returns a value of the schema's type, including zero values and integers that a float64 cannot represent.
func randomValue(random *rand.Rand, s schema.Structural) any {
	switch s.Type {
	case "object":
		object := map[string]any{}
		for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
			if random.IntN(4) > 0 {
				object[name] = randomValue(random, s.Properties[name])
			}
		}
		if s.AdditionalProperties != nil {
			object["key"] = randomValue(random, *s.AdditionalProperties.Structural)
		} else if s.XPreserveUnknownFields {
			object["unknown"] = []any{random.Int64()}
		}
		return object
	case "array":
		items := make([]any, random.IntN(3))
		for i := range items {
			items[i] = randomValue(random, *s.Items)
		}
		return items
	case "boolean":
		return random.IntN(2) == 0
	case "integer":
		return random.Int64() * random.Int64N(2)
	}
	return []string{"", "1024Mi", "<\"é\n\\", strconv.Itoa(random.Int())}[random.IntN(4)]
}

func TestGarageChartRemovesOnlyDescriptionsFromV1beta2(t *testing.T) {
	g := gomega.NewWithT(t)
	description := regexp.MustCompile(`"description":"(\\.|[^"\\])*",?`)
	withoutDescriptions := func(values map[string]any) string {
		crd := clusterCRDOf(t, garageChart().withCRDs().rendered(t, "default", values))
		version, err := json.Marshal(crd.Spec.Versions[0])
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return description.ReplaceAllString(string(version), "")
	}

	complete := withoutDescriptions(within("webhook", "conversion", false))
	g.Expect(withoutDescriptions(nil)).To(gomega.Equal(complete))
}

func TestGarageChartWithV1beta1(t *testing.T) {
	g := gomega.NewWithT(t)
	found := garageChart().withCRDs().rendered(t, "default", nil)
	crd, err := json.Marshal(clusterCRDOf(t, found))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	t.Logf("the CRD has %d bytes", len(crd))

	g.Expect(len(crd)).To(gomega.BeNumerically("<=", 240_000), "kubectl apply allows 262,144, and new fields need room")
	for _, policy := range all[*admissionv1.ValidatingAdmissionPolicy](t, found) {
		for _, rule := range policy.Spec.MatchConstraints.ResourceRules {
			if slices.Contains(rule.Resources, "garageclusters") {
				g.Expect(rule.APIVersions).To(gomega.ConsistOf("v1beta2"), "%s must see converted objects", policy.Name)
			}
		}
	}

	certManager := within("webhook", "certManager", map[string]any{"enabled": true})
	issued := garageChart().withCRDs().rendered(t, "default", certManager)
	g.Expect(clusterCRDOf(t, issued).Annotations).
		To(gomega.HaveKeyWithValue("cert-manager.io/inject-ca-from", "default/holdfast-garage-webhook"))
}
