//go:build integration

package plugin

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// addWriter creates the Pod "old" of another installation, which mounts the PVC.
func (f *fixture) addWriter(image, pvc string) {
	f.kubelet.MarkUnschedulable("old")
	f.Add(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "old"}, Spec: corev1.PodSpec{
		SecurityContext: podspec.Unprivileged(1000),
		Containers: []corev1.Container{{
			Name: "app", Image: image, SecurityContext: podspec.Restricted(),
			VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}},
		}},
		Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc},
		}}},
	}})
}

func TestNoMemberStartsOnAVolumeInUse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind, member, image string
		start               func(*fixture) string
	}{
		"demo": {
			kind: "NatsCluster", member: "demo-0", image: "nats:2",
			start: func(f *fixture) string { return f.startNATSController(3, "") },
		},
		"garage": {
			kind: "GarageCluster", member: "garage-storage-0", image: garageImage,
			start: func(f *fixture) string { return f.startGarageOperator(1, 1) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			text := c.start(f)
			f.Must(f.apply(text))
			f.awaitIdle(name)
			f.addWriter(c.image, "data-"+c.member+"-0")
			isDown := func() bool {
				return apierrors.IsNotFound(f.Client.Get(t.Context(), f.Key(c.member+"-0"), &corev1.Pod{}))
			}

			t.Log("The member is scaled to zero")
			f.Patch(f.Object("StatefulSet", c.member), `{"spec":{"replicas":0}}`)
			f.Eventually(isDown).Should(gomega.BeTrue())
			f.await("status "+name, cli.ExitNo, "also used by Pod old")
			f.expect("plan -f "+f.file(text), cli.ExitNo, "also used by Pod old")

			if c.kind == "NatsCluster" {
				t.Log("The other servers are still managed")
				f.Delete("StatefulSet", "demo-1")
				f.Eventually(func() error {
					return f.Client.Get(t.Context(), f.Key("demo-1"), &appsv1.StatefulSet{})
				}).Should(gomega.Succeed())

				t.Log("A restart of the member is forced")
				f.Patch(f.Object(c.kind, name), `{"metadata":{"annotations":{"`+v1beta1.AnnotationForceStep+`":"demo-0"}}}`)
				f.Consistently(isDown, 5*time.Second).Should(gomega.BeTrue())
			}

			t.Log("The member has no StatefulSet")
			f.Delete("StatefulSet", c.member)
			f.Consistently(isDown, 2*time.Second).Should(gomega.BeTrue())

			f.Delete("Pod", "old")
			f.Eventually(isDown).Should(gomega.BeFalse())
		})
	}
}

func TestPlanPointsAnotherGarageToItsWayIn(t *testing.T) {
	const guide = "garage-takeover.md#reuse-existing-volumes"
	f := newFixture(t)
	f.startGarageOperator(1, 1)
	plan := "plan -f ../../../config/samples/garage-existing-volumes.yaml"
	f.addWriter("custom", "garage")

	f.expect(plan, cli.ExitNo, "also used by Pod old", guide)

	f.Delete("Pod", "old")
	f.AwaitGone("Pod", "old")
	f.addService("garage", "garage", "s3", 3900)
	f.Patch(f.Object("Service", "garage"), `{"metadata":{"labels":{"helm.sh/chart":"app-template-4.0.0"}}}`)

	f.Expect(f.expect(plan, cli.ExitNo, guide).String()).NotTo(gomega.ContainSubstring("holdfast takeover"))
}
