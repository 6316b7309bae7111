package webhook

import (
	"os"
	"testing"

	"github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
)

func clientWith(g *gomega.WithT, crd *apiextensionsv1.CustomResourceDefinition) client.Client {
	scheme := runtime.NewScheme()
	g.Expect(apiextensionsv1.AddToScheme(scheme)).To(gomega.Succeed())
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(crd).Build()
}

func TestV1beta1RequestsMustSatisfyV1beta2(t *testing.T) {
	g := gomega.NewWithT(t)
	crd := &apiextensionsv1.CustomResourceDefinition{}
	manifest, err := os.ReadFile("../../../../config/crd/garage.rajsingh.info_garageclusters.yaml")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(yaml.Unmarshal(manifest, crd)).To(gomega.Succeed())
	validator := &v1beta1Validator{reader: clientWith(g, crd)}

	view := func(annotations, spec string) []byte {
		data, err := yaml.YAMLToJSON([]byte("{apiVersion: garage.rajsingh.info/v1beta1, kind: GarageCluster, " +
			"metadata: {name: a, annotations: {" + annotations + "}}, spec: {layoutPolicy: Auto, " +
			"replication: {factor: 3}, storage: {metadata: {size: 1Gi}, data: {size: 1Gi}}, " + spec + "}}"))
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return data
	}

	const payload, label = conversion.AnnotationGateway + ": '{}'", "podLabels: {garage.rajsingh.info/a: b}, "
	for name, c := range map[string]struct {
		old, object []byte
		denied      string
	}{
		"valid":           {old: nil, object: view("", "")},
		"schema":          {old: nil, object: view("", "replicas: 51"), denied: "spec.storage.replicas"},
		"CEL rule":        {old: nil, object: view("", label), denied: "reserved for the operator"},
		"ratcheting":      {old: view("", label+"replicas: 3"), object: view("", label+"replicas: 4")},
		"transition rule": {old: view("", "replicas: 3"), object: view("", "replicas: 0"), denied: "cannot decrease to 0"},
		"gateway data":    {old: nil, object: view("", "gateway: true"), denied: "unsupported fields: spec.gateway.data"},
		"forged payload":  {old: nil, object: view(payload, ""), denied: conversion.AnnotationGateway},
		"dropped payload": {old: view(payload, ""), object: view("", ""), denied: conversion.AnnotationGateway},
	} {
		var request admission.Request
		request.OldObject.Raw = c.old
		request.Object.Raw = c.object
		response := validator.Handle(t.Context(), request)
		g.Expect(response.Allowed).To(gomega.Equal(c.denied == ""), "%s: %s", name, response.Result.Message)
		g.Expect(response.Result.Message).To(gomega.ContainSubstring(c.denied), name)
	}
}

func TestBundleIsInjectedOnceAndOnlyForTheOwnService(t *testing.T) {
	g := gomega.NewWithT(t)
	crd := &apiextensionsv1.CustomResourceDefinition{}
	g.Expect(yaml.Unmarshal([]byte("{metadata: {name: "+clusterCRD.Name+", resourceVersion: '1'}, "+
		"spec: {conversion: {webhook: {clientConfig: {service: {name: a, namespace: one}}}}}}"), crd)).To(gomega.Succeed())
	api := clientWith(g, crd)
	c := &certificate{reader: api, writer: api}

	for _, host := range []string{"a.one.svc", "a.one.svc", "a.two.svc"} {
		g.Expect(c.injectIntoCRD(t.Context(), host, []byte(host))).To(gomega.Succeed())
	}

	g.Expect(api.Get(t.Context(), clusterCRD, crd)).To(gomega.Succeed())
	g.Expect(crd.Spec.Conversion.Webhook.ClientConfig.CABundle).To(gomega.BeEquivalentTo("a.one.svc"))
	g.Expect(crd.ResourceVersion).To(gomega.Equal("2"))
}
