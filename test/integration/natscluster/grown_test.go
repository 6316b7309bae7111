//go:build integration

package natscluster

import (
	"encoding/json"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A server's limit follows the volume that another tool has expanded, and the volumes that replace it are as large.
func TestVolumeGrownByAnotherToolIsUsed(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	l.Expect(l.Client.Create(t.Context(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}, Provisioner: "example.com/disk", AllowVolumeExpansion: new(true),
	})).To(gomega.Succeed())
	cluster := withJetStream("demo", 3)
	cluster.Spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = &l.Namespace

	l.Add(cluster)
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 3)

	from := l.mark()
	pvc := env.Get(l, "data-demo-1-0", &corev1.PersistentVolumeClaim{})
	l.edit(pvc, func(o client.Object) {
		o.(*corev1.PersistentVolumeClaim).Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("40Gi")
	})

	l.Eventually(func() string { return l.fileLimits(trio...) }).Should(gomega.Equal("19Gi 38Gi 19Gi "))
	// The spec has not changed, so the status from before the expansion is steady too.
	l.until("demo", "aware of the grown volume", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.JetStream.GrownVolumes) > 0
	})

	status := l.untilSteady("demo").Status.JetStream
	l.Expect(status.GrownVolumes).To(gomega.HaveExactElements(gomega.HaveField("Server", "demo-1")))
	l.Expect(status.Limits.MaxFileStore.String()).To(gomega.Equal("19Gi"))
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.annotate(v1beta1.AnnotationReplaceServer, "demo-1")
	l.untilProgress("(Rejoining)")

	for _, name := range []string{"data-demo-1-0", "data-demo-3-0"} {
		l.Eventually(func(g gomega.Gomega) {
			next := &corev1.PersistentVolumeClaim{}
			g.Expect(l.Client.Get(t.Context(), client.ObjectKey{Namespace: l.Namespace, Name: name}, next)).To(gomega.Succeed())
			g.Expect(next.UID).NotTo(gomega.Equal(pvc.UID))
			g.Expect(next.Spec.Resources.Requests.Storage().String()).To(gomega.Equal("40Gi"))
		}).Should(gomega.Succeed())
	}

	l.Expect(l.fileLimits("demo-0", "demo-1", "demo-2", "demo-3")).To(gomega.Equal("19Gi 38Gi 19Gi 38Gi "))
	l.Expect(l.stops(from)).To(gomega.ConsistOf("demo-1"))
	expectStoredMessages(t, l.clientURL("demo-0"))
}

// The StatefulSet recreates a deleted PVC at its original size, and the StorageClass refuses to expand it at first.
func TestLimitFollowsAVolumeThatIsRecreatedSmaller(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := &localDisks{disks: &disks{lab: start(t)}}
	class := &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}, Provisioner: "example.com/disk", AllowVolumeExpansion: new(true),
	}
	l.Must(l.Client.Create(t.Context(), class))
	cluster := withJetStream("demo", 3)
	cluster.Spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = &l.Namespace
	cluster.Spec.SystemUser.Enabled = new(false) // otherwise the server would be replaced

	l.Add(cluster)
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 3)

	runningLimit := func() (string, error) {
		jsz, err := monitorapi.Client{}.Jsz(t.Context(), "http://"+l.kubelet.Addr("demo-1-0")+":8222", 0, 0)
		return resource.NewQuantity(jsz.Config.MaxStorage, resource.BinarySI).String(), err
	}
	l.Patch(l.pvc("demo-1"), `{"spec":{"resources":{"requests":{"storage":"40Gi"}}}}`)
	l.Eventually(runningLimit).Should(gomega.Equal("38Gi"))
	l.untilSteady("demo")

	l.Patch(class, `{"allowVolumeExpansion":false}`)
	l.deleteVolumeAndPod("demo-1")
	l.Eventually(runningLimit).Should(gomega.Equal("19Gi"))

	l.Patch(class, `{"allowVolumeExpansion":true}`)
	l.untilPolled("demo", "expanded", func(*v1beta1.NatsCluster) bool {
		return l.pvc("demo-1").Status.Capacity.Storage().String() == "40Gi"
	})
	l.Eventually(runningLimit).Should(gomega.Equal("38Gi"))
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-1"))
}

// fileLimits formats max_file_store in the configuration of each server.
func (l *lab) fileLimits(servers ...string) (text string) {
	for _, server := range servers {
		var config struct {
			JetStream struct {
				Limit int64 `json:"max_file_store"`
			} `json:"jetstream"`
		}
		content := env.Get(l, server+"-config", &corev1.ConfigMap{}).Data[render.ConfigKey]
		l.Expect(json.Unmarshal([]byte(content), &config)).To(gomega.Succeed())
		text += resource.NewQuantity(config.JetStream.Limit, resource.BinarySI).String() + " "
	}
	return text
}
