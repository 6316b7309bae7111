package credentialrestart

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// newSceneWithSealedStream returns servers on PVCs that would not load one of their streams again.
func newSceneWithSealedStream() *scene {
	s := newScene()
	for i, server := range s.servers {
		server.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		s.processes[i].Streams = []settled.StoredStream{{Name: "S", StartSettings: settled.StartSettings{IsInvalid: true}}}
	}
	return s
}

func TestChangedLoginDoesNotWaitForTheLossOfAStart(t *testing.T) {
	s := newSceneWithSealedStream()
	s.changeLogin()

	gomega.NewWithT(t).Expect(s.decide().next).To(gomega.Equal("q-0"))
}

func TestAddedLoginWaitsForTheLossOfAStart(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSceneWithSealedStream()
	s.changeLogin()
	s.wanted.Extended = []string{"first"}

	plan := s.decide()

	g.Expect(plan.next).To(gomega.BeEmpty())
	g.Expect(plan.Waits).To(gomega.ConsistOf(gomega.HaveField("Cause", gomega.ContainSubstring("not load stream"))))
}

func TestRemovedClientCADoesNotWaitForTheLossOfAStart(t *testing.T) {
	s := newSceneWithSealedStream()
	config := &corev1.ConfigMap{Data: map[string]string{render.ConfigKey: "{}", "client.old." + render.KeyCA: "both"}}
	withdrawn := render.WithClientCAs(config, func(string, []byte) []byte { return []byte("one") })
	s.servers[1].ConfigMap = reload.ToReload(withdrawn, now)

	gomega.NewWithT(t).Expect(s.decide().next).To(gomega.Equal("q-1"))
}

func TestDryRunPredictsTheRestartForAClientCAAndItsLoss(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSceneWithSealedStream()
	s.wanted.UnwrittenCAs = []string{"q-0", "q-1"}

	plan := s.decide()

	g.Expect(plan.Pending).To(gomega.Equal([]string{"q-0", "q-1"}))
	g.Expect(plan.Loss).To(gomega.HaveLen(1))
}

func TestRenewedCertificateWaitsForTheLossOfAStart(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSceneWithSealedStream()
	s.wanted.Certificates.RoutesTLS.NotAfter = now.AddDate(2, 0, 0)

	plan := s.decide()

	g.Expect(plan.next).To(gomega.BeEmpty())
	g.Expect(plan.Waits).To(gomega.ConsistOf(gomega.HaveField("Cause", gomega.ContainSubstring("not load stream"))))
}
