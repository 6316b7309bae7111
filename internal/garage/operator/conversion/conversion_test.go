package conversion

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func cluster(t *testing.T, version, spec string) *unstructured.Unstructured {
	t.Helper()
	object := &unstructured.Unstructured{}
	text := "{apiVersion: garage.rajsingh.info/" + version + ", kind: GarageCluster, metadata: {}, spec: {" + spec + "}}"
	if err := yaml.Unmarshal([]byte(text), object); err != nil {
		t.Fatal(err)
	}
	return object
}

// The chart's tests convert random objects, because the chart defines the v1beta1 schema.
func TestConvertsEachTopology(t *testing.T) {
	for name, c := range map[string]struct {
		stored, view string
		annotations  map[string]string
	}{
		"storage": {
			stored: "future: 1, storage: {replicas: 0, initContainers: [], data: {size: 1024Mi}}",
			view:   "future: 1, gateway: false, replicas: 0, initContainers: [], storage: {data: {size: 1024Mi}}",
		},
		"handle": {stored: "connectTo: {}", view: "connectTo: {}, gateway: false, replicas: 0"},
		"edge": {
			stored: "connectTo: {}, gateway: {extraVolumes: [{name: a}], metadata: {size: 1Gi}}",
			view:   "connectTo: {}, gateway: true, extraVolumes: [{name: a}], storage: {metadata: {size: 1Gi}}",
		},
		"edge with a probe": {
			stored:      "connectTo: {}, gateway: {replicas: 1, readinessProbe: {}}",
			view:        "connectTo: {}, gateway: true, replicas: 1",
			annotations: map[string]string{AnnotationGateway: `{"readinessProbe":{}}`, AnnotationMarker: "gateway-tier-present"},
		},
		"unified with pools": {
			stored: "gateway: {replicas: 1}, storage: {replicas: 3, nodeLocalPools: [{name: a}]}",
			view:   "gateway: false, replicas: 3",
			annotations: map[string]string{
				AnnotationGateway: `{"replicas":1}`, AnnotationPools: `[{"name":"a"}]`,
				AnnotationMarker: "gateway-tier-present,node-local-pools-present",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			stored := cluster(t, "v1beta2", c.stored)
			view := cluster(t, "v1beta1", c.view)
			view.SetAnnotations(c.annotations)
			g.Expect(ToV1beta1(stored)).To(gomega.Equal(view))
			g.Expect(ToV1beta2(view)).To(gomega.Equal(stored))
		})
	}
}

func TestStoredPayloadIsRejectedAndIgnored(t *testing.T) {
	g := gomega.NewWithT(t)
	stored := cluster(t, "v1beta2", "storage: {}")
	stored.SetAnnotations(map[string]string{AnnotationPools: `[{"name":"forged"}]`})
	g.Expect(CheckConvertible(stored)).To(gomega.MatchError(gomega.ContainSubstring("reserved")))
	g.Expect(ToV1beta1(stored).GetAnnotations()).To(gomega.BeEmpty())
}

func TestAnnotationsAreLimitedTo262144Bytes(t *testing.T) {
	g := gomega.NewWithT(t)
	stored := cluster(t, "v1beta2", "gateway: {}, storage: {nodeLocalPools: []}")
	padding := 262144 - len("pad"+AnnotationGateway+"{}"+AnnotationPools+"[]"+
		AnnotationMarker+markerGateway+","+markerPools)
	stored.SetAnnotations(map[string]string{"pad": strings.Repeat("x", padding)})
	g.Expect(CheckConvertible(stored)).To(gomega.Succeed())
	g.Expect(ToV1beta2(ToV1beta1(stored))).To(gomega.Equal(stored))

	stored.SetAnnotations(map[string]string{"pad": strings.Repeat("x", padding+1)})
	g.Expect(CheckConvertible(stored)).To(gomega.MatchError(gomega.ContainSubstring("262145")))
	g.Expect(ToV1beta2(ToV1beta1(stored))).Error().To(gomega.MatchError(gomega.ContainSubstring("too large")))
}

func TestManagersKeepTheirFields(t *testing.T) {
	entry := func(manager, version, spec string) metav1.ManagedFieldsEntry {
		return metav1.ManagedFieldsEntry{
			Manager: manager, APIVersion: "garage.rajsingh.info/" + version,
			FieldsV1: metav1.NewFieldsV1(`{"f:spec":{` + spec + `}}`),
		}
	}

	g := gomega.NewWithT(t)
	object := &v1beta2.GarageCluster{}
	other := entry("b", "v1beta2", `"f:image":{}`)
	object.ManagedFields = []metav1.ManagedFieldsEntry{
		other, entry("a", "v1beta2", `"f:zone":{}`),
		entry("a", "v1beta1", `"f:gateway":{},"f:replicas":{},"f:storage":{"f:env":{}}`),
	}

	g.Expect(convertManagedFields(object)).To(gomega.ConsistOf(other,
		entry("a", "v1beta2", `"f:storage":{"f:env":{},"f:replicas":{}},"f:zone":{}`)))

	object.Spec.ConnectTo = &v1beta2.ConnectToSpec{}
	object.Spec.Gateway = &v1beta2.GatewaySpec{}
	g.Expect(convertManagedFields(object)).To(gomega.ConsistOf(other,
		entry("a", "v1beta2", `"f:gateway":{".":{},"f:env":{},"f:replicas":{}},"f:zone":{}`)))
}
