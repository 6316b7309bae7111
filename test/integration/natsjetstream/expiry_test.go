//go:build integration

package natsjetstream

import (
	"testing"

	"github.com/onsi/gomega"
	eventsv1 "k8s.io/api/events/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The stream's limit applies to a consumer that has no threshold in its spec.
func TestExpiryNamesTheInheritedThreshold(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	f.createSynced("Stream", "s", "consumerLimits: {inactiveThreshold: 2s}")

	f.create("Consumer", "idle", "streamRef: {name: s}")

	f.Eventually(func() ([]eventsv1.Event, error) {
		var events eventsv1.EventList
		err := f.Client.List(t.Context(), &events, client.InNamespace(f.Namespace))
		return events.Items, err
	}).Should(gomega.ContainElement(gomega.HaveField("Note", gomega.ContainSubstring("inactiveThreshold of 2s"))))
}

func TestExpiryIsNoticedBetweenResyncsWithoutReadingOtherConsumers(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t, 1)
	f.period = noResync
	f.serve(1, nil)
	f.connect()
	f.run(f.user, f.intercept)
	f.createSynced("Stream", "s", "")
	f.createSynced("Consumer", "other", "streamRef: {name: s}")
	idle := f.createSynced("Consumer", "idle", "streamRef: {name: s}, inactiveThreshold: 10s")
	created := f.status(idle).Server.Created
	reads := f.sent("CONSUMER.INFO.s.other")

	status := f.await(idle, "Synced=False/DriftCorrected", "inactiveThreshold of 10s")

	f.Expect(status.Server.Created).NotTo(gomega.Equal(created))
	f.Expect(f.sent("CONSUMER.LIST")).To(gomega.BeZero())
	f.Expect(f.sent("CONSUMER.INFO.s.other")).To(gomega.Equal(reads))
}
