package garageoperator

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestOnlyKnownReleasesAreTakenOver(t *testing.T) {
	for tag, blocks := range map[string]bool{"v0.6.9": true, "v0.7.5": false, "v0.10.0": false, "v0.11.0": true} {
		var plan takeover.Plan
		deployment := decode[appsv1.Deployment](t, `{spec: {template: {spec: {containers: [{image: "a:%s"}]}}}}`, tag)

		checkRelease(&plan, deployment)

		if got := len(plan.Blockers) > 0; got != blocks {
			t.Errorf("%s: blockers = %v, want blocked to be %t", tag, plan.Blockers, blocks)
		}
	}
}

func TestClusterKeepsItsPolicyAndUserNamespacesButNotItsRole(t *testing.T) {
	g := gomega.NewWithT(t)
	var plan takeover.Plan
	stored := decode[object](t, `{apiVersion: garage.rajsingh.info/v1beta2, kind: GarageCluster, metadata: {name: a},
  spec: {role: Storage, hostUsers: false, storage: {defaultGroupLayoutPolicy: Manual}}}`)

	converted := must.Return(loadSchemas())(t).convert(t.Context(), &plan, stored)

	g.Expect(plan.Blockers).To(gomega.BeEmpty())
	cluster := kube.Typed[v1beta2.GarageCluster](converted)
	g.Expect(cluster.Spec.Role).To(gomega.BeEmpty())
	g.Expect(cluster.Spec.HostUsers).To(gomega.HaveValue(gomega.BeFalse()))
	g.Expect(render.Policy(cluster)).To(gomega.Equal(v1beta2.LayoutPolicyManual))
}
