//go:build integration

package rookosd

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPluginReplacesAnOSD(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.runProgram()

	kubeconfig := env.Kubeconfig(t, env.Start(t).Config, f.name)
	expect := func(line, input string, want int, pattern string) {
		streams, in, out, _ := genericiooptions.NewTestIOStreams()
		in.WriteString(input)
		streams.ErrOut = out
		exited := make(chan int, 1)
		code := 0
		go func() {
			exited <- cli.Run(t.Context(), append(strings.Fields(line), "--kubeconfig", kubeconfig), streams)
		}()

		f.Eventually(func() chan int {
			f.stepFakes()
			f.clock.Step(time.Minute)
			return exited
		}).
			Should(gomega.Receive(&code))
		t.Logf("$ kubectl holdfast %s\n%s", line, out)

		f.Expect(code).To(gomega.Equal(want))
		f.Expect(out.String()).To(gomega.MatchRegexp(pattern))
	}

	expect("replace osd.1", "y", cli.ExitNo, "Type osd.1 to continue")
	f.Expect(f.osd(1).Requested).To(gomega.BeFalse())

	f.Patch(f.cluster, `{"spec":{"removeOSDsIfOutAndSafeToRemove":true},"status":{"ceph":{"health":"HEALTH_OK"}}}`)
	expect("plan osd.1", "", cli.ExitNo, "Blocked.*removeOSDsIfOutAndSafeToRemove")
	expect("replace osd.1 --yes", "", cli.ExitNo, "(?s)removeOSDsIfOutAndSafeToRemove.*nothing was changed")
	f.Expect(f.deployment(1).Annotations).To(gomega.BeEmpty())

	f.Patch(f.cluster, `{"spec":{"removeOSDsIfOutAndSafeToRemove":false}}`)
	expect("plan osd.1", "", cli.ExitUnknown, "toolbox .* is not running")

	f.mu.Lock()
	f.ceph.OSDs[1].Metadata = map[string]any{"bluefs_dedicated_wal": "1"}
	f.mu.Unlock()
	expect("replace osd.1 --yes", "", cli.ExitNo, "separate WAL")
	expect("replace osd.1 --cancel", "", 0, "is cancelled")
	expect("replace osd.1 --cancel", "", 0, "nothing to cancel")

	f.mu.Lock()
	f.ceph.ThreeReplicas = true
	f.ceph.OSDs[1].Metadata = nil
	f.mu.Unlock()
	expect("replace osd.1", "osd.1", cli.ExitNo, "repeat it with --degraded")
	expect("status", "", cli.ExitNo, "accept-degraded=osd.1")
	expect("replace osd.1 --degraded", "y", cli.ExitNo, `(?s)up to 1 replica of each pool on osd.1.*Type osd.1`)
	expect("replace osd.1 --degraded --yes", "", cli.ExitNo, "--accept-loss osd.1")
	f.Expect(f.osd(1).AllowDegraded).To(gomega.BeFalse())
	expect("replace osd.1 --degraded", "osd.1", 0, "Swap the disk now")
	f.Expect(f.osd(1).ReadyForSwap).To(gomega.BeTrue())
	expect("status", "", cli.ExitNo, `(?s)HEALTH_OK.*Replace.*osd.1.*osd.1 +no +ReadyForSwap`)
	expect("replace osd.1 --cancel", "", 0, "is cancelled")
	f.Eventually(func() int {
		f.stepFakes()
		return f.leftovers()
	}).Should(gomega.BeZero())

	f.mu.Lock()
	f.ceph.ThreeReplicas = false
	f.mu.Unlock()
	expect("replace osd.1 --yes", "", 0, "Swap the disk now")
	expect("replace osd.1 --cancel", "", cli.ExitNo, "already destroyed")
}
