//go:build integration

package natscluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startDisksOnThreeNodes returns a cluster that the controller polls every second, so that it sees brief states.
func startDisksOnThreeNodes(t *testing.T, count int, clock *skippingClock) *disks {
	t.Helper()
	tier.FullOnly(t)
	t.Parallel()

	controller := controllerOptions{clock: clock, resync: time.Second}
	l := &disks{lab: startOnThreeNodes(t, controller, withJetStream("demo", 3)), stores: map[string]string{}}
	l.createOrders(count)
	l.untilSteady("demo")
	return l
}

// checkNodeOf returns the plugin's command for the Node of a server.
func (l *lab) checkNodeOf(server string) string {
	return "check-node " + l.Namespace + "-" + server + "-0"
}

func (l *disks) scaleOrders(replicas int) {
	l.Helper()
	l.use(func(js jetstream.JetStream) error {
		_, err := js.UpdateStream(l.Context(), jetstream.StreamConfig{Name: "orders", Replicas: replicas})
		return err
	})
}

func TestStreamThatGainsReplicasQuicklyCausesNoObjection(t *testing.T) {
	l := startDisksOnThreeNodes(t, 500, &skippingClock{})

	for range 3 {
		l.scaleOrders(1)
		l.expectPlugin(l.checkNodeOf("demo-0"), `^exit 2: .* The only replica is on this Node: stream \$G/orders`)

		l.scaleOrders(3)
		l.expectPlugin(l.checkNodeOf("demo-0"), `^exit 0: .* 2 of 3 replicas: the JetStream meta group, stream \$G/orders`)
	}
}

// startEndlessCopy gives orders two new replicas, while its only one cannot read a message.
func (l *disks) startEndlessCopy() {
	l.Helper()
	l.scaleOrders(1)
	l.expectPlugin(l.checkNodeOf("demo-0"), "The only replica is on this Node")

	l.stop("demo-0")
	l.ok(nil, realnats.FlipBitAfterMiddle(filepath.Join(l.stores["demo-0"], secondBlock), inPayload))
	l.kubelet.MarkSchedulable("demo-0-0")
	l.untilMeshed(trio...)
	l.untilSteady("demo")
	l.scaleOrders(3)
}

func TestStreamThatCannotCopyItsNewReplicasCausesObjections(t *testing.T) {
	l := startDisksOnThreeNodes(t, 1500, &skippingClock{})
	l.startEndlessCopy()

	l.expectPlugin(l.checkNodeOf("demo-0"), "^exit [23]: .* replicas are moving between servers")
	l.Eventually(l.evictionLimit).Should(gomega.BeZero())
	l.Eventually(l.plugin).WithArguments("status").Should(gomega.ContainSubstring("Degraded"))
}

func TestNodeCheckRefusesWhileARestartedServerStaysBehind(t *testing.T) {
	clock := &skippingClock{}
	l := startDisksOnThreeNodes(t, 1500, clock)
	l.copyFromDamagedLeader(clock)

	l.expectPlugin(l.checkNodeOf("demo-1"),
		`^exit 2: .* Loses quorum with 1 of 3 replicas \(down or behind: demo-2\): [^:]*stream \$G/orders`)
}

// The Pod stays ready, so only the missing replies show the fault.
func TestNodeCheckRefusesWhileAServerIsHalted(t *testing.T) {
	l := startDisksOnThreeNodes(t, 10, &skippingClock{})
	thaw := l.kubelet.Halt("demo-2-0")
	defer thaw()

	l.expectPlugin(l.checkNodeOf("demo-0"), `^exit 2: .* Loses quorum with 1 of 3 replicas \(down or behind: demo-2\)`)
}
