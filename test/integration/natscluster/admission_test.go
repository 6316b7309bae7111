//go:build integration

package natscluster

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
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
	l.MutateStatefulSets()
	l.startKubelet()
	options := scrubbing
	options.resync = time.Second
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

	t.Log("A user's edit is reverted.")
	edit := `{"spec":{"template":{"spec":{"containers":[{"name":"scrub-store","image":"edited/controller:1"}]}}}}`
	l.Must(l.Client.Patch(t.Context(), set(), client.RawPatch(types.StrategicMergePatchType, []byte(edit))))
	l.Eventually(func() []corev1.Container { return set().Spec.Template.Spec.Containers }).
		Should(gomega.Equal(created.Spec.Template.Spec.Containers))

	t.Log("A change of the spec rolls out on the same volumes.")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.Resources.Limits[corev1.ResourceMemory] = resource.MustParse("5Gi")
	})
	l.untilSteady("demo")
	l.Expect(l.processes()).NotTo(gomega.Equal(before))
	l.Expect(set().UID).To(gomega.Equal(created.UID))
	checkMessages(t, l.clientURL("demo-0"))

	pvc := env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
	l.Expect(pvc.Spec.StorageClassName).To(gomega.HaveValue(gomega.Equal(env.AdmittedClass)))
	l.Expect(pvc.Labels).To(gomega.HaveKey("team"))

	children := l.children()
	l.Consistently(l.children, 5*time.Second, time.Second).Should(gomega.Equal(children))

	t.Log("The first manifest returns to its retained PVCs.")
	l.forceDelete("demo")
	l.Eventually(l.processes).Should(gomega.BeEmpty())
	l.Add(withClass("overridden"))
	l.untilSteady("demo")
	checkMessages(t, l.clientURL("demo-0"))
}

func withClass(class string) *v1beta1.NatsCluster {
	cluster := withJetStream("demo", 3)
	cluster.Spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = &class
	return cluster
}
