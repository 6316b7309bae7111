//go:build integration

package natscluster

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestAdmissionChangesAreKept(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.MutateObjects()
	l.startKubelet()
	options := scrubbing
	options.resync = time.Second
	var requests env.Requests
	options.transport = requests.Through
	l.startController(options)
	set := func() *appsv1.StatefulSet { return env.Get(l, "demo-0", &appsv1.StatefulSet{}) }

	l.Add(withClass("overridden"))
	l.untilSteady("demo")
	l.untilMeshed(trio...)
	fill(t, l.clientURL("demo-0"), 3)
	created := set()
	l.Expect(created.Generation).To(gomega.BeEquivalentTo(1))
	l.Expect(created.Spec.Template.Spec.InitContainers[0].Image).To(gomega.HavePrefix(env.AdmittedRegistry))

	t.Log("A recreated cluster restarts nothing, also if it names the class that admission chose.")
	before := l.processes()
	l.orphan()
	l.Add(withClass(env.AdmittedClass))
	l.untilTakenBack(before)

	t.Log("A StatefulSet is created again for its running Pod.")
	l.Must(l.Client.Delete(t.Context(), set(), client.PropagationPolicy(metav1.DeletePropagationOrphan)))
	l.Eventually(func(g gomega.Gomega) {
		var next appsv1.StatefulSet
		g.Expect(l.Client.Get(t.Context(), l.Key("demo-0"), &next)).To(gomega.Succeed())
		g.Expect(next.UID).NotTo(gomega.Equal(created.UID))
	}).Should(gomega.Succeed())
	l.Expect(set().Spec.Template).To(gomega.Equal(created.Spec.Template))
	l.untilTakenBack(before)

	created = set()

	t.Log("A user's edit is reverted.")
	edit := `{"spec":{"template":{"spec":{"containers":[{"name":"scrub-store","image":"edited/controller:1"}]}}}}`
	l.Must(l.Client.Patch(t.Context(), set(), client.RawPatch(types.StrategicMergePatchType, []byte(edit))))
	l.Eventually(func() []corev1.Container { return set().Spec.Template.Spec.Containers }).
		Should(gomega.Equal(created.Spec.Template.Spec.Containers))

	t.Log("A change of the spec rolls out on the same volumes, also with a class and a label that admission overrides.")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = new("another")
		spec.JetStream.VolumeClaimTemplate.Metadata.Labels = map[string]string{"team": "mine"}
		spec.Resources.Limits[corev1.ResourceMemory] = resource.MustParse("5Gi")
	})

	l.untilSteady("demo")
	l.Expect(l.processes()).NotTo(gomega.Equal(before))
	l.Expect(set().UID).To(gomega.Equal(created.UID))
	expectStoredMessages(t, l.clientURL("demo-0"))

	pvc := env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
	l.Expect(pvc.Spec.StorageClassName).To(gomega.HaveValue(gomega.Equal(env.AdmittedClass)))
	l.Expect(pvc.Labels).To(gomega.HaveKeyWithValue("team", "platform"))

	l.Expect(condition(l.cluster("demo"), v1beta1.ConditionSettingsIgnored).Message).
		To(gomega.MatchRegexp("storageClassName on PVC data-demo-0-0.*a label or annotation on PVC data-demo-0-0"))

	children := l.children()
	requests.Take()
	l.Consistently(l.children, 5*time.Second, time.Second).Should(gomega.Equal(children))
	for request := range requests.Take() {
		isStatus := request.Resource == "natsclusters" || request.Resource == "events"
		l.Expect(request.Writes() && !isStatus).To(gomega.BeFalse(), "%v", request)
	}

	t.Log("The first manifest returns to its retained PVCs.")
	l.forceDelete("demo")
	l.Eventually(l.processes).Should(gomega.BeEmpty())
	l.Add(withClass("overridden"))
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-0"))
}

// A single server cannot be replaced, so a change that needed a new volume would block the cluster.
func TestOverriddenClassBlocksNoSingleServer(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t)
	l.MutateObjects()
	l.startKubelet()
	l.startController(controllerOptions{})

	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	before := l.processes()

	for _, step := range []struct{ class, record string }{
		{class: "fast", record: "fast"},
		{class: env.AdmittedClass},
	} {
		l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
			spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = &step.class
		})
		ignored := condition(l.untilSteady("demo"), v1beta1.ConditionSettingsIgnored)
		l.Expect(strings.Contains(ignored.Message, "storageClassName")).To(gomega.Equal(step.record != ""))

		pvc := env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
		l.Expect(pvc.Annotations[v1beta1.AnnotationEquivalentClass]).To(gomega.Equal(step.record))
	}
	l.Expect(l.processes()).To(gomega.Equal(before))
}

func withClass(class string) *v1beta1.NatsCluster {
	cluster := withJetStream("demo", 3)
	cluster.Spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = &class
	return cluster
}
