//go:build integration

package natssys

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func inDir(server *realnats.Server, name string) string {
	return filepath.Join(filepath.Dir(server.Log()), name)
}

func check(server *realnats.Server) error {
	return storecheck.Check(context.Background(), "/", inDir(server, "nats.conf"))
}

// stopWithStream stores one message on every server, and kills them. It returns the stream's account.
func (p peers) stopWithStream() testjwt.Account {
	p.Helper()
	g := gomega.NewWithT(p.T)

	account, conn := p.account("orders")
	js, err := jetstream.New(conn)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	p.eventually("the stream exists", func() bool {
		_, err := realnats.CreateStream(p.Context(), js, jetstream.StreamConfig{Name: "S", Replicas: len(p.servers)})
		return err == nil
	})
	g.Expect(js.Publish(p.Context(), "S", nil)).Error().NotTo(gomega.HaveOccurred())
	p.eventually("every server has the stream", func() bool { return p.storedStreams() == len(p.servers) })

	for _, server := range p.servers {
		g.Expect(server.Kill()).To(gomega.Succeed())
		g.Expect(check(server)).To(gomega.Succeed())
	}
	return account
}

func (p peers) storedStreams() (count int) {
	for _, server := range p.servers {
		found, _ := filepath.Glob(inDir(server, "jetstream/jetstream/*/streams/S/meta.inf"))
		count += len(found)
	}
	return count
}

func TestAnotherSystemAccountIsRefusedBecauseItDeletesStreams(t *testing.T) {
	t.Parallel()
	p := start(t, 3)
	g := gomega.NewWithT(t)

	p.stopWithStream()
	old := p.operator.System.Key
	p.operator.System = p.operator.Account("SYS", nil)
	p.operator.Sign("main")
	for _, server := range p.servers {
		maps.Copy(server.Config, p.operator.Settings(inDir(server, "resolver")))
		g.Expect(server.Write(server.Config)).To(gomega.Succeed())
		g.Expect(check(server)).To(gomega.Equal(&storecheck.RefusalError{SystemAccount: old}))
	}

	t.Run("without the check", func(t *testing.T) {
		tier.FullOnly(t) // the servers look for orphans after 30 seconds
		for _, server := range p.servers {
			gomega.NewWithT(t).Expect(server.Start()).To(gomega.Succeed())
		}
		gomega.NewWithT(t).Eventually(p.storedStreams).WithTimeout(2 * timeout).Should(gomega.BeZero())
	})
}

// The NATS Helm chart stores the accounts one directory higher than we do. The check moves them, or refuses the volume.
func TestVolumeOfTheHelmChartIsNotTakenForEmpty(t *testing.T) {
	t.Parallel()
	p := start(t, 3)
	g := gomega.NewWithT(t)

	account := p.stopWithStream()
	for _, server := range p.servers {
		g.Expect(os.Rename(inDir(server, "jetstream"), inDir(server, "ours"))).To(gomega.Succeed())
		g.Expect(os.Rename(inDir(server, "ours/jetstream"), inDir(server, "jetstream"))).To(gomega.Succeed())

		other := maps.Clone(server.Config)
		other["system_account"] = "OTHER"
		own := server.Config
		g.Expect(server.Write(other)).To(gomega.Succeed())
		g.Expect(check(server)).To(gomega.Equal(&storecheck.RefusalError{SystemAccount: p.operator.System.Key}))

		g.Expect(server.Write(own)).To(gomega.Succeed())
		g.Expect(check(server)).To(gomega.Succeed())
		g.Expect(server.Start()).To(gomega.Succeed())
	}

	var monitors []string
	for _, server := range p.servers {
		monitors = append(monitors, server.URL)
	}
	p.eventually("the servers are connected", func() bool { return realnats.Meshed(p.Context(), monitors...) })

	js, err := jetstream.New(p.connect(account))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	p.eventually("the stream has its message", func() bool {
		stream, err := js.Stream(p.Context(), "S")
		return err == nil && stream.CachedInfo().State.Msgs == 1
	})
}

func TestStandaloneVolumeIsRefusedInACluster(t *testing.T) {
	t.Parallel()
	p := start(t, 1)
	g := gomega.NewWithT(t)

	p.dial()
	p.stopWithStream()
	server := p.servers[0]
	server.Config["cluster"] = map[string]any{"name": "demo"}

	err := errors.Join(server.Write(server.Config), check(server))
	g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("standalone")))
}
