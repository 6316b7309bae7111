//go:build integration

package garagecluster

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// resyncSettings returns the number of workers and the tranquility of four nodes, each as "1/2".
func (l *fixture) resyncSettings(g gomega.Gomega) (settings []string) {
	for ordinal := range 4 {
		api := must.Return(adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil))(l.TB)
		count, err := api.GetWorkerVariable(l.Context(), "resync-worker-count")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		tranquility, err := api.GetWorkerVariable(l.Context(), adminapi.ResyncTranquility)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		settings = append(settings, count.Value+"/"+tranquility.Value)
	}
	return settings
}

func (l *fixture) awaitResyncSettings(want ...string) {
	l.Helper()
	l.Log("Waiting for the resync settings", want)
	l.Eventually(l.resyncSettings, drainTimeout, "5s").Should(gomega.Equal(want)) // each request hashes the admin token
}

// The first node has a value from Garage's CLI, and a new leader must restore it.
func TestDrainRunsAtFullSpeedUnlessTheSpecSaysOtherwise(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, stop := startOnFastClock(t)
	first := must.Return(adminapi.New(l.server(0).Admin, realgarage.Token, nil))(t)
	must.Return(first.SetWorkerVariable(t.Context(), "resync-worker-count", "3"))(t)

	l.scale(l.cluster, 3)
	l.awaitResyncSettings("8/0", "8/0", "8/0", "8/0")

	l.Must(l.mergePatch(l.cluster, "spec: {workers: {resyncTranquility: 1}}"))
	l.awaitResyncSettings("8/1", "8/1", "8/1", "8/1")
	l.Expect(l.getCluster(l).Status.StorageDrain.GarageNodeName).To(gomega.Equal(leaving))

	stop()
	l.Must(l.mergePatch(l.cluster, "spec: {workers: null, storage: {replicas: 4}}"))
	l.startController(controllerOptions{clock: l.clock})
	l.awaitResyncSettings("3/2", "1/2", "1/2", "1/2")
	l.Eventually(l.nodes).ShouldNot(gomega.ContainElement(
		gomega.HaveField("Annotations", gomega.HaveKey(v1beta2.AnnotationTunedWorkers))))
	l.expectReadable(0, 3)
}
