//go:build integration

package crd

import (
	"testing"

	"github.com/onsi/gomega"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestDataPathCannotShrink(t *testing.T) {
	e := start(t)
	g := gomega.NewWithT(t)
	if apimeta.IsNoMatchError(e.Client.List(t.Context(), &admissionv1.ValidatingAdmissionPolicyList{})) {
		t.Skip("admission policies need Kubernetes 1.30")
	}
	ns := e.Namespace(t)

	for _, c := range []struct {
		of     objectBuilder
		status fields
		sized  func(size any) fields
	}{
		{
			of:     garage,
			status: fields{"layoutVersion": int64(1)},
			sized: func(size any) fields {
				return fields{"storage.data": fields{"paths": []any{fields{"path": "/data/a", "volume": fields{"size": size}}}}}
			},
		},
		{
			of:     node,
			status: fields{"everInLayout": true},
			sized: func(size any) fields {
				return fields{"storage.data": nil, "storage.dataPaths": []any{
					fields{"path": "/data/a", "size": size}, fields{"path": "/data/b", "existingClaim": "b", "capacity": "1Gi"},
				}}
			},
		},
	} {
		object := c.of(ns, "disks", c.sized("1Gi"))
		withStatus(t, e, object, c.status)
		resize := func(size any) error {
			next := c.of(ns, "disks", c.sized(size))
			next.SetResourceVersion(object.GetResourceVersion())
			return e.Client.Update(t.Context(), next, client.DryRunAll)
		}

		rejected := gomega.MatchError(gomega.ContainSubstring(onlyGrows))
		g.Eventually(resize, wait).WithArguments("999M").Should(rejected)
		g.Expect(resize(int64(1<<30 - 1))).To(rejected)

		g.Expect(resize(int64(1 << 30))).To(gomega.Succeed())
	}
}
