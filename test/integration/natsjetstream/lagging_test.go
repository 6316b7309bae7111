//go:build integration

package natsjetstream

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const replicaBehind = "Synced=False/ReplicaBehind"

// stopFollower stops a server that leads none of the streams, and waits until they report it.
func (f *fixture) stopFollower(streams ...string) *realnats.Server {
	f.Helper()
	for _, name := range streams {
		f.awaitCurrent(name)
		f.ok(realnats.Lead(f.Context(), f.js, name, f.servers[0].Name))
	}

	f.Must(f.servers[2].Stop())
	for _, name := range streams {
		f.Eventually(f.streamInfo).WithArguments(name).
			Should(gomega.HaveField("Cluster.Replicas", gomega.ContainElement(gomega.HaveField("Offline", true))))
	}
	return f.servers[2]
}

func TestChangeOfWhatAStreamKeepsWaitsForAReplica(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 3)
	stream := f.createSynced("Stream", "s", "replicas: 3, maxAge: 20s")
	f.createSynced("Stream", "events", "replicas: 3, retention: Interest")
	absent := f.stopFollower("s", "events")

	f.edit(stream, "description: other edits proceed", synced)
	f.edit(stream, "maxAge: 24h", replicaBehind, "on "+absent.Name, "still discards messages older than 20s")
	consumer := f.create("Consumer", "c", "streamRef: {name: events}")
	f.await(consumer, replicaBehind, "discards messages that only this request would keep")
	f.createSynced("Consumer", "reader", "streamRef: {name: s}")

	f.Expect(f.stream("s").Config.MaxAge).To(gomega.Equal(20 * time.Second))
	f.Expect(f.stream("events").State.Consumers).To(gomega.BeZero())

	f.Must(absent.Start())
	f.await(stream, synced)
	f.await(consumer, synced)

	f.Expect(f.stream("s").Config.MaxAge).To(gomega.Equal(24 * time.Hour))
	f.Expect(f.events()).NotTo(gomega.ContainElement(gomega.HaveSuffix("ReplicaMissedChange")))
}

func TestWaitForAReplicaEndsOnRequestOrAfterThreeMinutes(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 3)
	stream := f.createSynced("Stream", "s", "replicas: 3, maxMsgs: 10")
	f.stopFollower("s")

	f.edit(stream, "maxMsgs: 20", replicaBehind)
	token := fmt.Sprint(stream.GetUID(), ":", stream.GetGeneration())
	f.await(stream, v1beta1.AnnotationAcceptLaggingReplicas+"="+token)
	f.annotate(stream, v1beta1.AnnotationAcceptLaggingReplicas, token)
	f.await(stream, synced)
	f.Eventually(f.events).Should(gomega.ContainElement("s ReplicaMissedChange"))

	// The annotation does not cover the next edit. The status has the start of the wait, so a restart does not extend it.
	status := f.edit(stream, "maxMsgs: 30", replicaBehind)
	earlier := status.Waits[0].Since.Add(-3 * time.Minute).UTC().Format(time.RFC3339)
	backdate := fmt.Appendf(nil, `[{"op": "replace", "path": "/status/waits/0/since", "value": %q}]`, earlier)
	f.Must(f.Client.Status().Patch(t.Context(), stream, client.RawPatch(types.JSONPatchType, backdate)))

	f.await(stream, synced)
	f.Expect(f.stream("s").Config.MaxMsgs).To(gomega.BeEquivalentTo(30))
}

// These edits keep a restart from deleting messages that never expire.
func TestEditsThatProtectPermanentMessagesApplyOnAHealthyCluster(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 3)
	stream := f.createSynced("Stream", "s", "maxAge: 1h, allowMsgTTL: true, subjectDeleteMarkerTTL: 0s")
	mirror := f.createSynced("Stream", "copy",
		"mirror: {name: s}, maxAge: 1h, allowMsgTTL: true, subjectDeleteMarkerTTL: 0s")
	f.ok(f.js.PublishMsg(t.Context(), &nats.Msg{Subject: "s", Header: nats.Header{"Nats-TTL": {"never"}}}))
	f.Eventually(f.stream).WithArguments("copy").Should(gomega.HaveField("State.Msgs", uint64(1)))

	f.edit(stream, "subjectDeleteMarkerTTL: 1s", synced)
	f.edit(mirror, "maxAge: null", synced)

	f.Expect(f.stream("s").Config.SubjectDeleteMarkerTTL).To(gomega.Equal(time.Second))
	f.Expect(f.stream("copy").Config.MaxAge).To(gomega.BeZero())
	f.expectMessages("s", 1)
	f.expectMessages("copy", 1)
}
