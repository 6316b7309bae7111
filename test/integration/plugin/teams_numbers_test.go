//go:build integration

package plugin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestTeamSeesItsSizesBacklogAndQuotaInItsOwnResources(t *testing.T) {
	f := newPlatform(t)
	server := natsenv.NewServers(f.Test, 1, func(string) map[string]any {
		return map[string]any{"accounts": map[string]any{"shop": map[string]any{
			"jetstream": map[string]any{"max_file": 1 << 20, "max_streams": 10},
			"users":     []any{map[string]any{"user": "app", "password": "secret"}},
		}}}
	})[0]
	natsenv.Start(f.Test, server)
	js := f.connectTo(server, nats.UserInfo("app", "secret"))
	f.CreateSecret("login", map[string]string{"password": "secret"})
	f.Create("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", server.Client),
		"password: {username: app, secretKeyRef: {name: login}}")
	f.Create("NatsStream", "orders", "connectionRef: {name: demo}")
	f.Create("NatsConsumer", "billing", "streamRef: {name: orders}")
	stop := natsenv.Run(&f.Fixture, natsenv.NewJetStream(&f.Fixture), f.Namespace)
	f.Await("NatsConsumer", "billing", "Ready", natsjetstream.ReasonSynced)

	// A restart stands for the next check. The counters that it records first must not outlast the warning.
	publishAndCheck := func(count int) {
		stop()
		for range count {
			must.Return(js.Publish(t.Context(), "orders", make([]byte, 100<<10)))(f)
		}
		stop = natsenv.Run(&f.Fixture, natsenv.NewJetStream(&f.Fixture), f.Namespace)
	}
	team := f.asTeam(f.Namespace)
	publishAndCheck(1)
	team.await("status natsstream/orders", 0, "Messages 1 ")
	publishAndCheck(9)
	team.await("status natsstream/orders", 0, "its limit diskStorage of 1.0 MiB", "Messages 10 ", "As of",
		"Account limits 1.0 MiB on disk, 10 streams")
	team.await("status natsconsumer/billing", 0, "Backlog 10 not delivered yet", "As of", "RBAC does not let you query")

	for _, command := range []string{"usage", "usage -A"} {
		seen := team.expect(command, 0, "at least 1 of 10", "KiB of 1.0 MiB", "last sync, ")
		f.Expect(strings.Count(seen.String(), "RBAC")).To(gomega.Equal(1), command)
	}
	team.expect("status -A", 0, "NatsStream 1/1", "namespaces other than "+f.Namespace)
	team.expect("usage -n default", cli.ExitUnknown, "What could be read has no")

	stop()
	must.Return(js.Publish(t.Context(), "orders", nil))(f)
	live := f.expect("status natsstream/orders", 0, "Messages 11 ")
	f.Expect(live.stdout).NotTo(gomega.ContainSubstring("As of"))
}

func TestTeamSeesTheLimitsOfItsGarageGrant(t *testing.T) {
	g := startGarageTeams(t)
	own := g.teams[0].Namespace
	team := g.asTeam(own)

	team.expect("usage -A", 0, "1 of 10 1 of 20", "of 10.0 MiB", "last sync, ")
	team.expect("status garagebucket/uploads", 0, "As of")
	g.expect("status garagebucket/uploads -n "+own, 0, "Objects 1 Size 2.0 KiB of 1.0 MiB")
}

func TestUnrelatedClustersDoNotFailATeamsUsage(t *testing.T) {
	g := startGarageTeams(t)
	other := g.In(g.Env.Namespace(t))
	other.Create("NatsCluster", "down", "version: 2.15.4, replicas: 3, jetstream: {}")
	other.Create("GarageCluster", "down", "storage: {replicas: 3, metadata: {size: 1Gi}, data: {size: 1Gi}}")

	g.expect("usage -n "+g.teams[0].Namespace, 0, "Not checked", "GarageCluster "+other.Namespace+"/down",
		"NatsCluster "+other.Namespace+"/down")
	g.expect("usage -A", cli.ExitUnknown, "Cannot query NatsCluster", "Cannot query GarageCluster")
}
