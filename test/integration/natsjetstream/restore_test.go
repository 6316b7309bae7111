//go:build integration

package natsjetstream

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (f *fixture) annotate(o object, key string, value any) {
	f.Helper()
	f.patch(o, fmt.Sprintf("metadata: {annotations: {%s: %q}}", key, value))
}

// setMetadata sets one metadata key of a stream, as a client would. An empty value removes it.
func (f *fixture) setMetadata(stream string, pairs ...string) {
	f.Helper()
	config := f.stream(stream).Config
	for i := 0; i < len(pairs); i += 2 {
		config.Metadata[pairs[i]] = pairs[i+1]
		if pairs[i+1] == "" {
			delete(config.Metadata, pairs[i])
		}
	}

	f.ok(f.js.UpdateStream(f.Context(), config))
}

func TestReappliedResourcesTakeBackTheirObjects(t *testing.T) {
	f := start(t)
	apply := func() (objects []object) {
		objects = []object{
			f.reapply("Stream", "s", "subjects: [s]"), f.reapply("KeyValue", "kv", "adoptionPolicy: AdoptOrCreate"),
			f.reapply("Consumer", "c", "streamRef: {name: s}"), f.reapply("Stream", "adopted", "adoptionPolicy: Adopt"),
		}
		for _, o := range objects {
			f.await(o, synced, "Ready=True")
		}
		return objects
	}

	adopted := f.foreignStream("adopted")
	first := apply()
	f.publish("s", 3)
	before := f.stream("s")
	consumer := f.consumer("s", "c")
	for _, o := range first { // the consumer stays, because its NatsStream is gone
		f.remove(o)
	}

	second := apply()
	f.Eventually(f.events).Should(gomega.ContainElements("s Reclaimed", "kv Reclaimed", "c Reclaimed"))
	f.expectUntouched(before, second[0].GetUID())
	f.expectUntouched(adopted, second[3].GetUID()) // the fields that the adoption filled in are not reset
	f.Expect(f.consumer("s", "c").Created).To(gomega.Equal(consumer.Created))
	for _, o := range second {
		f.Expect(o.GetGeneration()).To(gomega.BeEquivalentTo(1), "the controller wrote the spec of %s", o.GetName())
	}
}

func TestTakingBackDiscardsNothing(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	const retained = "stream: s, deletionPolicy: Retain, recreateOnImmutableChange: true, "
	stream := f.createSynced("Stream", "s", "")
	consumer := f.createSynced("Consumer", "c", retained)
	f.publish("s", 10)
	created := f.consumer("s", "c").Created
	old := f.status(stream)
	f.remove(consumer)
	f.remove(stream)

	stream = f.create("Stream", "s", "maxMsgs: 1")
	f.await(stream, "Ready=False/WouldDiscard", "existed before this resource", "maxMsgs (spec: 1, server: -1)")
	f.Expect(f.stream("s").Config.Metadata[v1beta1.MetadataOwner]).To(gomega.BeEquivalentTo(stream.GetUID()))

	// A restore tool writes the status of the earlier resource, whose record is no consent.
	stream.Object["status"] = map[string]any{
		"ownership": map[string]any{"uid": old.Ownership.UID, "origin": "Created"},
		"applied":   map[string]any{"generation": 1},
	}
	f.Must(f.Client.Status().Update(t.Context(), stream))
	f.edit(stream, "maxMsgs: 2", "Ready=False/WouldDiscard")
	f.edit(stream, "maxMsgs: null, maxAge: 24h", "Ready=False/WouldDiscard", "maxAge")

	f.edit(stream, "maxAge: null", synced)
	f.expectMessages("s", 10)

	f.await(f.create("Consumer", "c", retained+"deliverPolicy: New"), "Terminal=True/ImmutableField", "server: All")
	f.Expect(f.consumer("s", "c").Created).To(gomega.Equal(created))
}

func TestNoOtherResourceTakesAnObject(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 2)
	f.serve(1, nil)
	f.connect()
	stop := f.run(f.user, f.intercept)
	victim := f.createSynced("Stream", "s", "")
	f.remove(victim)

	f.Namespace = f.watched[1]
	f.connect()
	identity := "default/NatsStream/" + f.Namespace + "/"
	forged := fmt.Sprintf("metadata: {%s: %s}", v1beta1.MetadataIdentity, identity+"s")
	f.await(f.create("Stream", "s", forged), "Terminal=True/ExistsUnowned")
	f.createSynced("Stream", "bait", forged)
	f.Expect(f.stream("bait").Config.Metadata).To(gomega.HaveKeyWithValue(v1beta1.MetadataIdentity, identity+"bait"))

	stop()
	f.Namespace = f.watched[0]
	f.ownerID = "other"
	f.run(f.user, f.intercept)

	other := f.create("Stream", "s", "adoptionPolicy: AdoptOrCreate")
	f.await(other, "Terminal=True/OwnedByOther", owner.AnnotationReclaim+"="+string(victim.GetUID()))
	f.Expect(f.stream("s").Config.Metadata[v1beta1.MetadataOwner]).To(gomega.BeEquivalentTo(victim.GetUID()))

	f.annotate(other, owner.AnnotationReclaim, victim.GetUID())
	f.await(other, synced)
}

func TestDisplacedResourceChangesAndDeletesNothing(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	o := f.createSynced("Stream", "s", "deletionPolicy: Delete")
	f.setMetadata("s", v1beta1.MetadataOwner, "copy") // as a copy in another Kubernetes cluster does
	f.await(o, "Stalled=True/Displaced", owner.AnnotationReclaim+"=copy")
	f.edit(o, "maxMsgs: 5", "Ready=False/Displaced")
	f.Expect(f.sent("UPDATE")).To(gomega.BeZero())

	f.annotate(o, owner.AnnotationReclaim, "copy")
	f.await(o, synced)
	f.Expect(o.GetAnnotations()).To(gomega.BeEmpty())

	f.setMetadata("s", v1beta1.MetadataOwner, "copy")
	f.await(o, "Ready=False/Displaced")
	f.setMetadata("s", v1beta1.MetadataOwner, "", v1beta1.MetadataIdentity, "") // as a client's update does
	f.edit(o, "maxMsgs: 6", "Displaced=True/Displaced", owner.AnnotationReclaim+"="+string(o.GetUID()))
	f.remove(o)
	f.Expect(f.stream("s")).NotTo(gomega.BeNil())
}

func TestIncompleteMarkersGainTheIdentity(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.connect()
	stop := f.run(f.user, f.intercept)
	stream := f.createSynced("Stream", "s", "maxMsgs: 5")
	consumer := f.createSynced("Consumer", "c", "stream: s, deliverPolicy: New")
	stop()
	f.ok(f.js.UpdateConsumer(t.Context(), "s", jetstream.ConsumerConfig{
		Durable: "c", DeliverPolicy: jetstream.DeliverNewPolicy,
		Metadata: map[string]string{v1beta1.MetadataOwner: string(consumer.GetUID())},
	}))

	// With this limit, any update would make the consumer expire. It must stay Ready with its incomplete marker.
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{
		Name: "s", MaxMsgs: 5, ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: wait},
		Metadata: map[string]string{v1beta1.MetadataOwner: string(stream.GetUID())},
	}))

	f.run(f.user, f.intercept)
	f.Eventually(f.stream).WithArguments("s").Should(gomega.HaveField("Config.Metadata", gomega.And(
		gomega.HaveKeyWithValue(v1beta1.MetadataIdentity, "default/NatsStream/"+f.Namespace+"/s"),
		gomega.HaveKeyWithValue(v1beta1.MetadataFields, "max_msgs"))))

	f.edit(consumer, "terminalPolicy: Retry", synced)
	f.Expect(f.consumer("s", "c").Config.InactiveThreshold).To(gomega.BeZero())
	f.Expect(f.events()).NotTo(gomega.ContainElement("s DriftCorrected"))
}

func TestRestoredResourceReportsAMissingStream(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	o := f.createSynced("Stream", "s", "")
	f.publish("s", 1)
	f.Eventually(f.status).WithArguments(o).Should(gomega.HaveField("Server.Messages", int64(1)))
	backup := o.DeepCopy()
	f.remove(o)
	f.Must(f.js.DeleteStream(t.Context(), "s"))

	backup.SetUID("")
	backup.SetResourceVersion("")
	f.Must(f.Client.Create(t.Context(), backup, client.FieldOwner("velero"))) // drops the status
	lost := f.await(backup, "Ready=False/DataLossSuspected").Server.Created
	f.Expect(f.stream("s")).To(gomega.BeNil())
	f.annotate(backup, v1beta1.AnnotationAcceptStreamLoss, lost)
	f.await(backup, synced)
}

func TestResourcesLeaveAStreamAloneWhileItIsRestored(t *testing.T) {
	f := start(t)
	js := f.dial()
	restoring := map[string]string{"backup.holdfast.dev/restoring": "id"}
	f.ok(js.CreateStream(f.Context(), jetstream.StreamConfig{Name: "S", Metadata: restoring}))

	stream := f.create("Stream", "s", "name: S, adoptionPolicy: AdoptOrCreate")
	consumer := f.create("Consumer", "c", "stream: S")
	f.await(stream, "Ready=False/Restoring")
	f.await(consumer, "Ready=False/Restoring")
	f.Expect(f.consumer("S", "c")).To(gomega.BeNil())
	f.Expect(f.stream("S").Config.Metadata).NotTo(gomega.HaveKey(v1beta1.MetadataOwner))

	f.ok(js.UpdateStream(f.Context(), jetstream.StreamConfig{Name: "S"}))
	f.await(stream, synced)
	f.await(consumer, synced)
}
