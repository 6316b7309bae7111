package disruption

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// withOverdueMessages returns three servers on PVCs. The first two have overdue messages in the streams S and mirror.
func withOverdueMessages(accepted string) observe.Snapshot {
	cluster := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Replicas: 3, JetStream: &v1beta1.JetStream{}}}
	if accepted != "" {
		cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptRestartLoss: accepted}
	}

	verdict := settled.Verdict{
		Settled: true, Servers: map[string]settled.ServerFacts{"q-2": {}}, Replicas: map[settled.Group]replicas.Group{},
	}
	contents := replicas.Sample(1, 10, 10)
	contents.Overdue = true
	var facts settled.ServerFacts
	for _, name := range []string{"S", "mirror"} {
		settings := settled.StartSettings{ExpiresAtStart: true, CanHaveMarkers: name == "S"}
		facts.Streams = append(facts.Streams, settled.StoredStream{Account: "A", Name: name, StartSettings: settings})
		verdict.Replicas[settled.Group{Account: "A", Stream: name}] = replicas.Group{
			Title:    "stream shop/" + name,
			Replicas: []replicas.Replica{{Server: "q-0", Contents: contents}, {Server: "q-1", Contents: contents}},
		}
	}
	verdict.Servers["q-0"] = facts
	verdict.Servers["q-1"] = facts

	var servers observe.Servers
	for _, name := range []string{"q-0", "q-1", "q-2"} {
		set := &appsv1.StatefulSet{}
		set.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		servers = append(servers, observe.Server{Name: name, StatefulSet: set, Pod: &corev1.Pod{}})
	}
	return observe.Snapshot{Cluster: cluster, Servers: fact.Known(servers), Settled: verdict}
}

func TestWaitNamesTheServersTheSettingsAndTheConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	snap := withOverdueMessages("")

	w := CheckStart(snap, snap.Known().Names()...)

	g.Expect(w.Members).To(gomega.Equal([]string{"q-0", "q-1"}))
	g.Expect(wait.Describe(w)).To(gomega.And(
		gomega.ContainSubstring("For stream shop/S, set subjectDeleteMarkerTTL"),
		gomega.ContainSubstring("For stream shop/mirror, remove maxAge"),
		gomega.HaveSuffix("accept-restart-loss=A/S:max-age,A/mirror:max-age")))
	g.Expect(CheckStart(snap, "q-2").Blocks()).To(gomega.BeFalse())
}

func TestConsentCoversOnlyItsStreamAndCause(t *testing.T) {
	const first = "the never-expiring messages of stream shop/S"
	const both = first + ", the never-expiring messages of stream shop/mirror"
	for accepted, tc := range map[string]struct {
		blocks bool
		lost   string
	}{
		"A/S:settings,B/S:max-age":      {blocks: true},
		"A/S:max-age":                   {blocks: true, lost: first},
		"A/mirror:max-age, A/S:max-age": {lost: both},
	} {
		g := gomega.NewWithT(t)
		snap := withOverdueMessages(accepted)

		g.Expect(CheckStart(snap, "q-0").Blocks()).To(gomega.Equal(tc.blocks), accepted)
		g.Expect(TotalLoss(snap, Gated).String()).To(gomega.Equal(tc.lost), accepted)
		g.Expect(TotalLoss(snap, Ungated).String()).To(gomega.Equal(both), accepted)
		g.Expect(ShutdownLoss(snap).Phrases()).To(gomega.HaveLen(2), accepted)
	}
}

func TestConsentKeepsWhatWasAcceptedBefore(t *testing.T) {
	w := CheckStart(withOverdueMessages("A/S:max-age"), "q-0")

	gomega.NewWithT(t).Expect(wait.Describe(w)).To(gomega.HaveSuffix("=A/S:max-age,A/mirror:max-age"))
}

func TestNoRevocationWaitsForTheLossOfAStart(t *testing.T) {
	snap := withOverdueMessages("")

	if lost := UrgentLoss(snap.Cluster, snap.Known().Get("q-0"), snap.Settled); len(lost) > 0 {
		t.Errorf("UrgentLoss = %s, want none", lost)
	}
}

func TestServerWithoutAPVCLosesNothingAtItsStart(t *testing.T) {
	snap := withOverdueMessages("")
	snap.Known().Get("q-0").StatefulSet.Spec.VolumeClaimTemplates = nil

	if w := CheckStart(snap, "q-0"); w.Blocks() {
		t.Errorf("the restart is blocked: %s", w.Cause)
	}
}
