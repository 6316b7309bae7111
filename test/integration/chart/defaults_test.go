//go:build integration

package chart

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// everyController also has the charts that charts omits.
func everyController() []chart {
	backup := chart{name: "holdfast-backup", program: "backup-controller", valuesKey: "controller"}
	rook := chart{name: "holdfast-rook", program: "rook-osd-controller", valuesKey: "controller"}
	return append(charts(), backup, rook)
}

// withShortImages returns values whose images name no registry.
func (c chart) withShortImages(values map[string]any) map[string]any {
	merge(values, within(c.valuesKey, "image", map[string]any{"repository": "holdfast/c"}))
	if c.name == "holdfast-backup" {
		merge(values, within("agent", "image", map[string]any{"repository": "agent"}))
	}
	return values
}

// qualifiedImage matches the images that CRI-O accepts on a Node with several search registries.
const qualifiedImage = `^[^/]+\.[^/]+/`

func TestDefaultsAreSmallAndStartAnywhere(t *testing.T) {
	createsNoPods := map[string]bool{"jetstream": true, "auth": true}
	for _, c := range everyController() {
		t.Run(c.program, func(t *testing.T) {
			g := gomega.NewWithT(t)

			found := c.rendered(t, "default", c.withShortImages(map[string]any{}))

			deployment := only[*appsv1.Deployment](t, found)
			pod := deployment.Spec.Template.Spec
			g.Expect(deployment.Spec.Replicas).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
			g.Expect(all[*policyv1.PodDisruptionBudget](t, found)).To(gomega.BeEmpty())
			g.Expect(pod.Tolerations).To(gomega.HaveLen(2))
			g.Expect(pod.Tolerations).To(gomega.HaveEach(gomega.HaveField("TolerationSeconds", new(int64(5)))))

			g.Expect(pod.Containers[0].Image).To(gomega.MatchRegexp(qualifiedImage))
			g.Expect(only[*corev1.Pod](t, found).Spec.Containers[0].Image).To(gomega.MatchRegexp(qualifiedImage))
			for _, arg := range args(t, found) {
				flag, image, _ := strings.Cut(arg, "-image=")
				isOwnImage := image != "" && flag != "--default-garage"
				if isOwnImage {
					g.Expect(image).To(gomega.MatchRegexp(qualifiedImage), arg)
				}
			}
			if !createsNoPods[c.valuesKey] {
				g.Expect(passedDefaults(t, found).ImageSource).To(gomega.Equal(podspec.ImageSource{
					Registry:         "docker.io",
					ImagePullSecrets: []corev1.LocalObjectReference{},
				}))
			}
		})
	}
}

func TestControllersOfBudgetsOutlastADrainOrHaveAStandby(t *testing.T) {
	for _, c := range []chart{garageChart(), natsChart()} {
		g := gomega.NewWithT(t)

		current := only[*appsv1.Deployment](t, c.rendered(t, "default", nil))
		manifests, err := c.template(t, "default", release, nil, "--kube-version", "1.29.0")

		g.Expect(current.Spec.Template.Spec.Containers[0].Lifecycle.PreStop.Sleep.Seconds).To(gomega.BeEquivalentTo(15))
		g.Expect(err).NotTo(gomega.HaveOccurred())
		old := only[*appsv1.Deployment](t, env.Decode(t, manifests))
		g.Expect(old.Spec.Template.Spec.Containers[0].Lifecycle).To(gomega.BeNil())
		g.Expect(old.Spec.Replicas).To(gomega.HaveValue(gomega.BeEquivalentTo(2)))
	}
}

func TestOperatorWithoutLeaderElectionStopsAtOnce(t *testing.T) {
	g := gomega.NewWithT(t)
	values := within("controller", "leaderElection", map[string]any{"enabled": false, "unsafeAllowDisabled": true})

	deployment := only[*appsv1.Deployment](t, garageChart().rendered(t, "default", values))
	values["highAvailability"] = true
	_, err := garageChart().template(t, "default", release, values)

	g.Expect(deployment.Spec.Template.Spec.Containers[0].Lifecycle).To(gomega.BeNil())
	g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("highAvailability=false")))
}

func TestAuthControllerRunsOnceItHasAConnection(t *testing.T) {
	g := gomega.NewWithT(t)
	c := natsChart()
	c.controllers = nil
	deployments := func(auth map[string]any) []*appsv1.Deployment {
		auth["image"] = map[string]any{"repository": "auth"}
		values := map[string]any{"auth": auth, "jetstream": map[string]any{"enabled": false}}
		return all[*appsv1.Deployment](t, c.rendered(t, "default", values))
	}

	g.Expect(deployments(map[string]any{})).To(gomega.HaveLen(1))
	g.Expect(deployments(map[string]any{"systemConnection": "a/b"})).To(gomega.HaveLen(2))
	g.Expect(deployments(map[string]any{"systemConnection": "a/b", "enabled": false})).To(gomega.HaveLen(1))
}

func TestCommonLabelsNamesAndSpreadConstraints(t *testing.T) {
	tier.Exhaustive(t)
	for _, c := range everyController() {
		t.Run(c.program, func(t *testing.T) {
			g := gomega.NewWithT(t)
			spread := map[string]any{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway"}
			values := c.withShortImages(map[string]any{
				"commonLabels":     map[string]any{"team": "a", "app.kubernetes.io/name": "other"},
				"fullnameOverride": "renamed",
				"highAvailability": true,
				c.valuesKey:        map[string]any{"topologySpreadConstraints": []any{spread}},
			})

			found := c.withCRDs().rendered(t, "default", values)

			for _, object := range found {
				kind := object.GetKind()
				if kind == "CustomResourceDefinition" {
					continue
				}
				g.Expect(object.GetLabels()).To(gomega.HaveKeyWithValue("team", "a"), "%s %s", kind, object.GetName())
				if !strings.HasPrefix(kind, "ValidatingAdmissionPolicy") { // all releases share those
					g.Expect(object.GetName()).To(gomega.HavePrefix("renamed-"), kind)
				}
			}

			deployment := only[*appsv1.Deployment](t, found)
			pod := deployment.Spec.Template
			g.Expect(pod.Labels).To(gomega.HaveKeyWithValue("team", "a"))
			g.Expect(pod.Labels).To(gomega.HaveKeyWithValue("app.kubernetes.io/name", c.program))
			g.Expect(pod.Spec.TopologySpreadConstraints[0].LabelSelector).To(gomega.Equal(deployment.Spec.Selector))
			g.Expect(args(t, found)).To(gomega.ContainElement(gomega.HavePrefix("--leader-election-id=" + release + "-")))
		})
	}
}

func TestNameOverrideFollowsTheReleaseName(t *testing.T) {
	found := garageChart().rendered(t, "default", map[string]any{"nameOverride": "s3"})

	gomega.NewWithT(t).Expect(only[*appsv1.Deployment](t, found).Name).To(gomega.Equal(release + "-s3-garage-operator"))
}
