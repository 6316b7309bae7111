//go:build integration

package chart

import (
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/link"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestOperatorOutlastsOutagesOfTheAPIServer runs the real program with the chart's default timings.
func TestOperatorOutlastsOutagesOfTheAPIServer(t *testing.T) {
	tier.FullOnly(t)
	e := env.Start(t)
	in := install(t, garageChart(), e.Namespace(t), map[string]any{"webhook": map[string]any{"enabled": false}})
	network := link.To(t, e.Config, 0)
	in.writeKubeconfig(network.Config.Host, e.Config.CAData)

	t.Log("A replica that starts without an API server waits for it.")
	network.Cut()
	time.AfterFunc(10*time.Second, network.Restore)
	first := in.run()
	in.Eventually(in.leader).ShouldNot(gomega.BeEmpty())
	led := in.leader()

	t.Log("After a stall of 30 seconds, the same process reconciles.")
	network.Stall()
	in.Consistently(checkStatusOK, 30*time.Second).WithArguments("http://" + first.health + "/healthz").
		Should(gomega.Succeed())
	network.Restore()
	in.expectReconciled(e.Namespace(t), "one")
	in.Expect(in.leader()).To(gomega.Equal(led))

	t.Log("A leader that was replaced while it was cut off becomes the standby without exiting.")
	in.writeKubeconfig(e.Config.Host, e.Config.CAData)
	second := in.run()
	network.Cut()
	in.Eventually(in.leader).ShouldNot(gomega.Equal(led))
	network.Restore()
	second.stop(syscall.SIGTERM)
	in.Eventually(in.leader).ShouldNot(gomega.BeElementOf("", led))
	in.expectReconciled(e.Namespace(t), "two")

	first.stop(syscall.SIGTERM)
	in.Expect(first.cmd.ProcessState.ExitCode()).To(gomega.BeZero())
}
