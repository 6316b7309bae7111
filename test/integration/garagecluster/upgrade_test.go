//go:build integration

package garagecluster

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestUpgradeToTheNewestGarageLosesNoWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	programs := must.Return(realgarage.Programs())(t)
	tier.Needs(t, len(programs) > 1, "two versions of Garage")
	older := programs[len(programs)-2].Version
	newest := programs[len(programs)-1].Version

	f := startServers(t, kubelet.GarageFromEnv(t))
	f.startController(controllerOptions{})
	cluster, objects, bucket := f.createAndFill(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(3))
		cluster.Spec.Image = "dxflrs/garage:v" + older
	})
	identities := f.identities()
	verify := f.startLedger(bucket, clusterName)

	f.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Image = "dxflrs/garage:v" + newest })
	f.Eventually(f.nodes, 5*time.Minute).Should(gomega.HaveEach(
		gomega.HaveField("Status.Version", gomega.ContainSubstring(newest))))
	f.awaitReady(cluster)

	verify(f.server(0))
	for key, content := range objects {
		f.Expect(bucket.Get(t.Context(), f.server(1), key)).To(gomega.Equal(content), key)
	}
	f.Expect(f.identities()).To(gomega.Equal(identities))
}
