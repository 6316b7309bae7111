//go:build integration

package garagecluster

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// withDisks sets one data path for each size. The first is that of a single volume.
func withDisks(sizes ...string) func(*v1beta2.GarageClusterSpec) {
	return func(spec *v1beta2.GarageClusterSpec) {
		spec.Storage.Data = &v1beta2.DataVolumeConfig{}
		for i, size := range sizes {
			path := v1beta2.DataPath{Path: fmt.Sprint("/data/disk", i+1)}
			path.Volume.Size = new(resource.MustParse(size))
			spec.Storage.Data.Paths = append(spec.Storage.Data.Paths, path)
		}
		spec.Storage.Data.Paths[0].Path = "/data/data"
	}
}

func TestAddDiskKilledAtEveryWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startServers(t, kubelet.DefaultGarageFromEnv(t))
	stop := l.startController(controllerOptions{})
	cluster := l.cluster(l.withToken())
	l.awaitReady(cluster)

	l.waitForPDB(cluster)
	expectReadable := l.storeObject(threePods[0])
	identities := l.identities()
	stop()

	r := crashinject.New(crashinject.Options{
		Anytime: occursInAnyStep, Part: currentStep,
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if !isMutating(c) || c.Object == crashinject.Events {
				return nil
			}
			return []crashinject.Ending{crashinject.Before, crashinject.After}
		},
	})

	r.Begin(growing)
	l.edit(cluster, withDisks("1Gi", "2Gi"))
	l.runWithCrashes(r, controllerOptions{}, l.converged(cluster))

	l.Expect(r.Saw(crashinject.Call{Step: growing, Verb: http.MethodPost, Object: "persistentvolumeclaims"})).
		To(gomega.BeTrue())
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(l.pvcs()).To(gomega.HaveLen(9))
	l.Expect(l.stoppedPods()).To(gomega.HaveLen(3))
	for _, pod := range threePods {
		l.Expect(filepath.Join(l.kubelet.Dir(pod, "/data/disk2"), "garage-marker")).To(gomega.BeARegularFile())
	}
	l.expectLayoutVersion(2, 3)
	l.expectOneDownAtATime()
	expectReadable()

	printCrashSummary(t, r)
}

// A disk that a LimitRange rejects restarts nothing, and its size can be corrected. The node's PVCs have custom names,
// and the user has edited its GarageNode. A recreated cluster starts without the rejected disk, and later with both.
func TestRejectedDiskIsCorrected(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	limit := &corev1.LimitRange{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "limit"}}
	limit.Spec.Limits = []corev1.LimitRangeItem{{
		Type: corev1.LimitTypePersistentVolumeClaim, Max: corev1.ResourceList{"storage": resource.MustParse("5Gi")},
	}}
	l.Must(l.Client.Create(t.Context(), limit))

	cluster := l.cluster(oneNode, l.withToken(), func(c *v1beta2.GarageCluster) {
		c.Spec.Storage.ClaimNames = v1beta2.ClaimNames{Metadata: "meta-{ordinal}", Data: "blocks-{ordinal}"}
	})
	l.awaitReady(cluster)

	expectReadable := l.storeObject(threePods[0])

	planned := cluster.DeepCopy()
	withDisks("1Gi", "2Gi")(&planned.Spec)
	planner := garagecontroller.Reconciler{
		Client: client.NewDryRunClient(l.Client), Live: l.Client, Clock: clock.RealClock{}, DefaultImage: image,
	}

	l.Expect(planner.Preview(t.Context(), planned, nil)).To(gomega.ConsistOf(
		gomega.HaveField("Targets", gomega.ConsistOf("data-1-garage-storage-0-0")),
		gomega.HaveField("Action", preview.Restart), gomega.HaveField("Action", preview.Rebalance)))
	l.Expect(l.mergePatch(cluster.DeepCopy(),
		"spec: {storage: {data: {size: null, paths: [{path: /data/data, volume: {size: 1Mi}}]}}}")).
		To(gomega.MatchError(gomega.ContainSubstring("cannot decrease")))

	l.editNode(firstNode, func(n *v1beta1.GarageNode) { n.Spec.Storage.Data.Labels = map[string]string{"a": "b"} })
	l.edit(cluster, withDisks("2Gi", "2Ti")) // the first PVC cannot expand
	l.waitForRejectedDisk(cluster)
	l.Expect(l.stoppedPods()).To(gomega.BeEmpty())
	l.Expect(*cluster.Status.LayoutVersion).To(gomega.BeEquivalentTo(1))

	recreate := func() {
		l.deleteAndWait(cluster)
		l.waitDeleted("token")
		cluster = l.cluster(func(c *v1beta2.GarageCluster) { c.Spec = cluster.Spec })
	}
	recreate()

	l.waitForRejectedDisk(cluster)
	expectReadable()

	l.edit(cluster, withDisks("2Gi", "2Gi"))
	l.awaitReady(cluster)

	api, err := adminapi.New(l.server(0).Admin, realgarage.Token, nil)
	l.Must(err)
	l.Expect(api.GetClusterLayout(t.Context())).To(
		gomega.HaveField("Roles", gomega.ConsistOf(gomega.HaveField("Capacity", adminapi.Bytes(3<<30)))))

	pvcs := l.pvcUIDs()
	l.Expect(pvcs).To(gomega.HaveLen(3))

	recreate()
	l.awaitReady(cluster)
	l.Expect(l.pvcUIDs()).To(gomega.Equal(pvcs))
	l.Expect(filepath.Join(l.kubelet.Dir(threePods[0], "/data/disk2"), "garage-marker")).To(gomega.BeARegularFile())
	expectReadable()
}

func (l *fixture) waitForRejectedDisk(cluster *v1beta2.GarageCluster) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(l.Context(), l.Key(clusterName), cluster)).To(gomega.Succeed())
		g.Expect(cluster.Status.ReadyReplicas).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
		g.Expect(cluster.Status.Waits).To(gomega.ContainElement(gomega.HaveField("Gate", "AddedDisksAvailable")))
		g.Expect(cluster.Status.Warnings).To(gomega.ContainElement(gomega.ContainSubstring("maximum storage usage")))
	}, 2*time.Minute).Should(gomega.Succeed())
}

// The image outlives an operator upgrade, the loss of the status and the recreation of the cluster.
func TestNewDefaultImageUpgradesNoCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const newer = "dxflrs/garage:v2.6.0"
	servers := kubelet.GarageFromEnv(t)
	servers["garage:v2.6.0"] = servers["garage:v2.5.0"]
	l := startServers(t, servers)
	stop := l.startController(controllerOptions{})

	cluster := l.cluster(oneNode)
	l.awaitReady(cluster)

	stop()
	expectOlder := func() {
		t.Helper()
		l.waitForAdvice(cluster, "default image is now "+newer)
		l.Expect(cluster.Status.Warnings).To(gomega.ContainElement(gomega.ContainSubstring("set spec.image")))
		l.Expect(cluster.Status.DefaultImage).To(gomega.Equal(image))
		var pod corev1.Pod
		l.Must(l.Client.Get(t.Context(), l.Key(threePods[0]), &pod))
		l.Expect(render.Image(pod.Spec)).To(gomega.Equal(image))
	}

	unrecorded := cluster.DeepCopy()
	unrecorded.Status.DefaultImage = ""
	l.Must(l.Client.Status().Patch(t.Context(), unrecorded, client.MergeFrom(cluster)))
	l.startController(controllerOptions{defaultImage: newer})
	expectOlder()
	l.Expect(l.stoppedPods()).To(gomega.BeEmpty())

	l.deleteAndWait(cluster)
	l.waitDeleted()
	cluster = l.cluster(oneNode)
	expectOlder()

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Image = newer })
	l.awaitReady(cluster)
	l.Expect(l.kubelet.History()).To(gomega.ContainElement(gomega.HaveField("Version", "v2.6.0")))
	l.Expect(cluster.Status.Warnings).To(gomega.BeEmpty())
}
