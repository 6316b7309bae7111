//go:build integration

package natscluster

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/monitorfake"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	resting  = 50              // NatsClusters
	restTime = 2 * time.Minute // in which nothing is written
)

// Counts the API requests for fifty clusters in steady state. The servers are faked.
func TestFiftyClustersInSteadyState(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	servers := &monitorfake.Transport{}
	count := &env.Requests{}
	l.startController(controllerOptions{
		monitor:   &monitorapi.Client{HTTP: &http.Client{Transport: servers}},
		transport: count.Through,
	})
	name := func(i int) string { return fmt.Sprintf("n%02d", i) }
	for i := range resting {
		l.Add(withJetStream(name(i), 3))
	}

	for i := range resting {
		address := fmt.Sprintf("10.1.%d.", i)
		l.Eventually(func() error {
			return steadystate.FakeNATSPods(t.Context(), l.Client, servers, l.cluster(name(i)), address+"1",
				address+"2", address+"3")
		}).Should(gomega.Succeed())
	}

	for i := range resting {
		l.untilSteady(name(i))
	}

	writes := l.watchWrites(everything()...)
	count.Take()
	asked := servers.Requests()
	<-time.After(restTime)

	requests := count.Take()
	if found := writes(); len(found) > 0 {
		t.Errorf("written in steady state: %v", found)
	}

	reads := 0
	for what, n := range requests {
		t.Logf("%v: %v a minute", what, float64(n)/restTime.Minutes())
		if what.Writes() {
			t.Errorf("%d requests %v in steady state", n, what)
		}
		if what.Verb != "watch" {
			reads += n
		}
	}
	t.Logf("requests to nats-servers a minute: %v", float64(servers.Requests()-asked)/restTime.Minutes())

	// Each cluster is reconciled once a minute, which reads its four Secrets.
	if most := 4 * resting * (int(restTime.Minutes()) + 1); reads < 4*resting || reads > most {
		t.Errorf("%d reads, expected at most %d: %v", reads, most, requests)
	}
	if n := servers.Requests() - asked; n < 2*3*resting {
		t.Errorf("%d requests to nats-servers: the clusters were not polled", n)
	}
}
