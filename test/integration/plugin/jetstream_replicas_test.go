//go:build integration

package plugin

import (
	"fmt"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPlanShowsTheDefaultReplicasAndTheWaitForAReplica(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	servers := natsenv.NewServers(f.Test, 3, func(string) map[string]any { return map[string]any{} })
	for _, server := range servers {
		natsenv.Start(f.Test, server)
	}
	f.connectTo(servers[0])
	f.Must(f.apply(manifest("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", servers[0].Client))))
	f.runJetStreamController()
	stream := func(maxAge string) string {
		return manifest("NatsStream", "s", "connectionRef: {name: demo}, maxAge: "+maxAge)
	}

	f.await("plan -f "+f.file(stream("20s")), 0, "Create stream s with 3 replicas")
	f.Must(f.apply(stream("20s")))
	f.await("status", 0, "NatsStream 1/1")

	f.Must(servers[2].Stop())
	raise := "plan -f " + f.file(stream("24h"))
	f.Eventually(func() string { return f.run(raise).stdout }).
		Should(gomega.MatchRegexp(`(?s)Wait.*down or behind on .*older\s+than\s+20s.*Update`))
}
