//go:build integration

package garagecluster

import (
	"net/http"
	"path"
	"slices"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// endlessCounts lets only the nodes at these addresses finish counting their rows.
type endlessCounts struct{ except []string }

func (e endlessCounts) RoundTrip(request *http.Request) (*http.Response, error) {
	if path.Base(request.URL.Path) == "GetNodeStatistics" && !slices.Contains(e.except, request.URL.Hostname()) {
		<-request.Context().Done()
	}
	return (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
}

func TestDrainNeedsNoCountOfItsDestinations(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, stop := startRecoveries(t, 2, 1)
	stop()
	admin := endlessCounts{except: []string{l.kubelet.Addr(threePods[1])}}
	l.startController(controllerOptions{clock: l.clock, admin: admin})

	l.setDrainAnnotation("garage-storage-1", "true")
	l.waitForReason(l.cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonCompleted)
	l.Expect(l.blocksOf("garage-storage-1")).To(gomega.BeZero())
	l.expectReadable(0)
}

func TestFactorMigrationNeedsNoCount(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, stop := startRecoveries(t, 2, 1)
	stop()
	l.startController(controllerOptions{clock: l.clock, admin: endlessCounts{}})

	l.Must(l.requestFactor(2))
	l.Eventually(l.inPhase(v1beta2.FactorCompleted), drainTimeout).Should(gomega.Succeed())
	l.Expect(l.blocksOf(firstNode)).To(gomega.Equal(l.blocksOf("garage-storage-1")))
	l.expectReadable(0, 1)
}
