package render

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestReplacementAvoidsEveryNodeButItsPredecessor(t *testing.T) {
	plan := &Plan{cluster: &v1beta2.GarageCluster{}}
	exempted := func(name string) (names []string) {
		node := &v1beta1.GarageNode{}
		node.Name = name
		node.Spec.ClusterRef.Name = "garage"
		rule := plan.defaultAffinity(node).PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0]
		for _, requirement := range rule.PodAffinityTerm.LabelSelector.MatchExpressions {
			names = append(names, requirement.Values...)
		}
		return names
	}

	for name, want := range map[string][]string{
		"garage-storage-1":    nil,
		"garage-r1-storage-1": {"garage-storage-1"},
		"garage-r2-storage-1": {"garage-r1-storage-1"},
		"rack":                nil,
		"rack-r1":             {"rack"},
		"rack-r2":             {"rack-r1"},
	} {
		gomega.NewWithT(t).Expect(exempted(name)).To(gomega.Equal(want), name)
	}
}

func TestStartedReplacementKeepsItsAffinity(t *testing.T) {
	node := &v1beta1.GarageNode{}
	node.Name = "rack-r1"
	plan := &Plan{cluster: &v1beta2.GarageCluster{}}
	withException := plan.defaultAffinity(node)
	withoutException := plan.defaultAffinity(&v1beta1.GarageNode{})

	for _, has := range []*corev1.Affinity{withException, withoutException} {
		template := corev1.PodTemplateSpec{Spec: corev1.PodSpec{Affinity: has}}
		plan.started = map[string]Started{node.Name: {Template: template}}

		gomega.NewWithT(t).Expect(plan.defaultAffinity(node)).To(gomega.Equal(has))
	}
}

func TestReplacementPrefersTheZoneOfItsPredecessor(t *testing.T) {
	g := gomega.NewWithT(t)
	plan := &Plan{cluster: &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "garage"}}}
	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "rack-r1"}}

	counted, err := metav1.LabelSelectorAsSelector(plan.defaultSpread(node).LabelSelector)

	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(counted.Matches(labels.Set(nodeLabels("garage", "other")))).To(gomega.BeTrue())
	g.Expect(counted.Matches(labels.Set(nodeLabels("garage", "rack")))).To(gomega.BeFalse())
	g.Expect(counted.Matches(labels.Set(gatewayLabels("garage", "gateway")))).To(gomega.BeFalse())
}

func TestOnlyNewNodesFollowAnEditedZoneLabel(t *testing.T) {
	g := gomega.NewWithT(t)
	plan := &Plan{cluster: &v1beta2.GarageCluster{}}
	node := &v1beta1.GarageNode{}
	g.Expect(plan.defaultSpread(node).TopologyKey).To(gomega.Equal(corev1.LabelTopologyZone))
	plan.cluster.Spec.ZoneFrom.NodeLabel = "room"
	g.Expect(plan.defaultSpread(node).TopologyKey).To(gomega.Equal("room"))

	var started Started
	started.Template.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{
		{TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.DoNotSchedule}, plan.defaultSpread(node),
	}
	node.Spec.ZoneFrom.NodeLabel = "rack"
	g.Expect(plan.defaultSpread(node).TopologyKey).To(gomega.Equal("rack"))

	plan.started = map[string]Started{node.Name: started}
	g.Expect(plan.defaultSpread(node).TopologyKey).To(gomega.Equal("room"))
}
