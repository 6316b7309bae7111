//go:build integration

package plugin

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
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
	js := f.connectTo(servers[0])
	f.Must(f.apply(manifest("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", servers[0].Client))))
	f.runJetStreamController()
	stream := func(maxAge string) string {
		return manifest("NatsStream", "s", "connectionRef: {name: demo}, maxAge: "+maxAge)
	}

	f.await("plan -f "+f.file(stream("20s")), 0, "Create stream s with 3 replicas")
	f.Must(f.apply(stream("20s")))
	f.await("status", 0, "NatsStream 1/1")

	f.Must(servers[2].Stop())
	f.Eventually(func() (bool, error) {
		stream, err := js.Stream(f.Context(), "s")
		isMissed := func(peer *jetstream.PeerInfo) bool { return peer.Offline || peer.Active > 10*time.Second }
		return err == nil && slices.ContainsFunc(stream.CachedInfo().Cluster.Replicas, isMissed), err
	}).Should(gomega.BeTrue())

	f.Expect(f.run("plan -f " + f.file(stream("24h"))).stdout).
		Should(gomega.MatchRegexp(`(?s)Wait.*down or behind on .*older\s+than\s+20s.*Update`))
}

// firstServer dials the first server of the NatsCluster, in place of its Service.
type firstServer struct{ *fixture }

func (f firstServer) Dial(network, _ string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(f.Context(), network, f.kubelet.Addr("demo-0-0")+":4222")
}

func TestDefaultReplicasFollowAThirdServerAsPlanned(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	twoServers := f.startNATS(2, "")
	program := natsenv.NewJetStream(&f.Fixture, "--resync-period=2s")
	program.JetStream.Dialer = func(string) nats.CustomDialer { return firstServer{f} }
	natsenv.Run(&f.Fixture, program, f.Namespace)
	f.Create("NatsConnection", "demo", `servers: ["nats://demo:4222"]`)
	for name, spec := range map[string]string{"omitted": "", "chosen": "replicas: 1"} {
		f.Create("NatsStream", name, "connectionRef: {name: demo}", spec)
		f.Await("NatsStream", name, "Ready", "Synced")
		f.ok(f.jetStream().Publish(f.Context(), name, make([]byte, 10<<10)))
	}

	threeServers := strings.Replace(twoServers, "replicas: 2", "replicas: 3", 1)
	planned := f.expect("plan -f "+f.file(threeServers), 0,
		"stream omitted of NatsStream "+f.Namespace+"/omitted goes from 1 to the default of 3 replicas, which adds 20.1 KiB")
	f.Expect(planned.stdout).NotTo(gomega.ContainSubstring("chosen"))
	f.Must(f.apply(threeServers))

	js := f.jetStream()
	replicasOf := func(name string) (int, error) {
		stream, err := js.Stream(f.Context(), name)
		if err != nil {
			return 0, err
		}
		return 1 + len(stream.CachedInfo().Cluster.Replicas), nil
	}
	f.Eventually(replicasOf).WithArguments("omitted").Should(gomega.Equal(3))
	f.Expect(replicasOf("chosen")).To(gomega.Equal(1))
}
