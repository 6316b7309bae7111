//go:build integration

package natsjetstream

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestEditChangesOnlyDeclaredFields(t *testing.T) {
	f := start(t)
	o := f.createSynced("Stream", "s", "description: old, republish: {destination: out.>}, sources: [{name: other}], "+
		"subjects: [s], duplicates: 2m")
	want := f.stream("s")
	want.Config.MaxMsgs = 42
	want.Config.Metadata["team"] = "a"
	f.ok(f.js.UpdateStream(t.Context(), want.Config))

	f.edit(o, "maxBytes: 1Mi", synced)
	want.Config.MaxBytes = 1 << 20
	f.expectUntouched(want, o.GetUID())

	// Empty values clear fields, and an undeclared duplicate window follows a shorter maxAge.
	f.edit(o, `description: "", republish: {destination: null}, sources: [], duplicates: null, maxAge: 1m`, synced)
	want.Config.Description = ""
	want.Config.RePublish = nil
	want.Config.Sources = nil
	want.Config.MaxAge = time.Minute

	want.Config.Duplicates = time.Minute
	f.expectUntouched(want, o.GetUID())
}

func TestDriftIsCorrected(t *testing.T) {
	f := start(t)
	o := f.createSynced("Stream", "s", "maxMsgs: 5")
	f.createSynced("Consumer", "c", "stream: s, maxDeliver: 3")

	// These updates also remove the ownership markers.
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "s", MaxMsgs: 9}))
	f.ok(f.js.UpdateConsumer(t.Context(), "s", jetstream.ConsumerConfig{Durable: "c", MaxDeliver: 9}))
	f.Eventually(f.events).Should(gomega.ContainElements("s DriftCorrected", "c DriftCorrected"))
	f.Expect(f.stream("s").Config.MaxMsgs).To(gomega.BeEquivalentTo(5))
	f.Expect(f.consumer("s", "c").Config.MaxDeliver).To(gomega.Equal(3))
	f.Expect(f.await(o, synced).Ownership.Origin).To(gomega.Equal(v1beta1.OriginCreated))

	f.Must(f.js.DeleteStream(t.Context(), "s")) // it never had messages
	f.Eventually(f.stream).WithArguments("s").ShouldNot(gomega.BeNil())
	f.Eventually(f.consumer).WithArguments("s", "c").ShouldNot(gomega.BeNil())
}

func TestLostStreamIsRecreatedOnlyOnRequest(t *testing.T) {
	f := start(t)
	f.createSynced("Stream", "bystander", "")
	o := f.createSynced("Stream", "s", "")
	f.ok(f.js.Publish(t.Context(), "s", nil))
	f.Eventually(f.status).WithArguments(o).Should(gomega.HaveField("Server.Messages", int64(1)))
	f.Must(f.js.DeleteStream(t.Context(), "s"))
	lost := f.await(o, "Ready=False/DataLossSuspected", "Stalled=True").Server.Created

	const annotate = "metadata: {annotations: {" + v1beta1.AnnotationAcceptStreamLoss + ": %q}}"
	f.patch(o, fmt.Sprintf(annotate, "true"))
	f.edit(o, "maxMsgs: 5", "Ready=False/DataLossSuspected", v1beta1.AnnotationAcceptStreamLoss+"="+string(lost))
	f.awaitResyncs(2)
	f.Expect(f.stream("s")).To(gomega.BeNil())

	f.patch(o, fmt.Sprintf(annotate, lost))
	f.Expect(f.await(o, synced).Server.HadMessages).To(gomega.BeNil())
	f.Expect(o.GetAnnotations()).To(gomega.BeEmpty())
	f.Expect(f.stream("s")).NotTo(gomega.BeNil())
}

func TestReplacedStreamReportsDataLoss(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.connect()
	f.foreignStream("s")
	stop := f.run(f.user, f.intercept)
	o := f.createSynced("Stream", "s", "adoptionPolicy: AdoptOrCreate, maxMsgs: 500")
	stop()
	f.Must(f.js.DeleteStream(t.Context(), "s"))
	replacement := f.foreignStream("s")
	f.run(f.user, f.intercept)

	lost := f.await(o, "Ready=False/DataLossSuspected", "was replaced").Server.Created
	f.expectUntouched(replacement, "")

	f.patch(o, fmt.Sprintf("metadata: {annotations: {%s: %q}}", v1beta1.AnnotationAcceptStreamLoss, lost))
	f.await(o, synced)
	replacement.Config.MaxMsgs = 500
	f.expectUntouched(replacement, o.GetUID())
}

func TestMovingToAnOlderStreamNeedsOneAcceptance(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	standby := f.servers[0].Client
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s"}))

	f.serve(1, nil)
	connection := f.connect()
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s"}))
	f.publish("s", 5)
	f.run(f.user, f.intercept)
	o := f.createSynced("Stream", "s", "adoptionPolicy: AdoptOrCreate")

	f.patch(connection, fmt.Sprintf("spec: {servers: [%q]}", standby))
	lost := f.await(o, "Ready=False/DataLossSuspected", "was replaced").Server
	f.Expect(lost.Emptied).To(gomega.BeNil())

	f.patch(o, fmt.Sprintf("metadata: {annotations: {%s: %q}}", v1beta1.AnnotationAcceptStreamLoss, lost.Created))
	f.Expect(f.await(o, synced).Server.HadMessages).To(gomega.BeNil())
	f.edit(o, "description: standby", synced)
}

func TestAdoptionPreservesValuesOutsideTheSchema(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	for name, c := range map[string]struct {
		spec     string
		history  int64
		rejected bool
	}{
		"adopt":    {spec: "adoptionPolicy: Adopt", history: 100, rejected: false},
		"either":   {spec: "adoptionPolicy: AdoptOrCreate", history: 100, rejected: false},
		"overflow": {spec: "adoptionPolicy: Adopt", history: 1<<32 + 1, rejected: false},
		"declared": {spec: "adoptionPolicy: Adopt, history: 1", history: 100, rejected: true},
	} {
		f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{
			Name: "KV_" + name, Subjects: []string{"$KV." + name + ".>"}, MaxMsgsPerSubject: c.history,
		}))
		want := f.stream("KV_" + name)
		o := f.create("KeyValue", name, c.spec)
		if c.rejected {
			f.await(o, "Terminal=True/SpecDiffers", "history (spec: 1, server: 100)")
			f.patch(o, "spec: {history: null}")
		}

		f.await(o, synced)
		f.Expect(o.Object["spec"]).To(gomega.And(gomega.HaveKey("storage"), gomega.Not(gomega.HaveKey("history"))))
		f.Eventually(f.events).Should(gomega.ContainElement(name + " FieldsUnmanaged"))

		f.edit(o, "description: edited", synced)
		want.Config.Description = "edited"
		f.expectUntouched(want, o.GetUID())
	}
}

func TestRejectedConfigIsNotRetried(t *testing.T) {
	f := start(t)
	f.createSynced("Stream", "bystander", "")
	o := f.createSynced("Stream", "s", "")
	before := f.stream("s")
	f.edit(o, "discardNewPerSubject: true, maxMsgs: 1", "Ready=False/Terminal", "Terminal=True/Rejected", "discard new")

	requests := f.sent(".s")
	f.awaitResyncs(3)
	f.Expect(f.sent(".s")).To(gomega.Equal(requests))

	f.edit(o, "discardNewPerSubject: null, maxBytes: 500m", "Terminal=True/Rejected", "maxBytes")
	f.edit(o, "maxBytes: null, placement: {preferred: a}", "Terminal=True/Rejected", "preferred")
	f.edit(o, "placement: null, replicas: 3", "Terminal=True/Rejected", "non-clustered")
	f.expectUntouched(before, o.GetUID())
	f.Expect(f.edit(o, "replicas: 1", synced).Conditions).To(gomega.HaveLen(2))

	for kind, spec := range map[string]string{"Stream": "name: a.b", "KeyValue": "name: a+b", "Consumer": `stream: "*"`} {
		invalid := f.create(kind, "invalid", spec)
		f.await(invalid, "Terminal=True/Rejected", "valid name")
		f.remove(invalid)
	}
}

func TestOnlyDeletePolicyAddsFinalizer(t *testing.T) {
	f := start(t)
	o := f.createSynced("Stream", "s", "")
	f.Expect(o.GetFinalizers()).To(gomega.BeEmpty())

	// The new policy must hold even if it arrives while the connection is missing.
	connection := &natsv1beta1.NatsConnection{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "demo"}}
	f.Must(f.Client.Delete(t.Context(), connection))
	f.await(o, "Ready=False/ConnectionNotFound")

	f.edit(o, "deletionPolicy: Delete", "Ready=False/ConnectionNotFound")
	f.Expect(o.GetFinalizers()).To(gomega.ConsistOf(v1beta1.Finalizer))

	f.connect()
	f.await(o, synced)

	f.remove(o)
	f.Expect(f.stream("s")).To(gomega.BeNil())
	f.Eventually(f.events).Should(gomega.ContainElement("s Deleted"))
	f.Expect(f.events()).NotTo(gomega.ContainElement("s Created"))
}

func TestTimeoutIsNotAbsence(t *testing.T) {
	f := start(t)
	o := f.createSynced("Stream", "s", "deletionPolicy: Delete")
	f.inject(func(context.Context, string, func() ([]byte, error)) ([]byte, error) {
		return nil, context.DeadlineExceeded
	})

	f.await(o, "Ready=False/ReconcileFailed")
	f.Must(f.Client.Delete(t.Context(), o))
	f.await(o, "Cannot delete", "deletionPolicy to Retain")
	f.Expect(f.sent("CREATE")).To(gomega.Equal(1))

	f.patch(o, "spec: {deletionPolicy: Retain}")
	f.remove(o)
	f.Expect(f.stream("s")).NotTo(gomega.BeNil())
}

func TestOnlyTheOwnerDeletes(t *testing.T) {
	f := start(t)
	owner := f.createSynced("KeyValue", "b", "")
	before := f.stream("KV_b")
	rival := f.create("Stream", "rival", "name: KV_b, adoptionPolicy: AdoptOrCreate, deletionPolicy: Delete, maxMsgs: 1")
	f.await(rival, "Terminal=True/OwnedByOther")

	f.remove(rival)
	f.remove(owner)
	f.expectUntouched(before, owner.GetUID())

	heir := f.create("KeyValue", "heir", "name: b, deletionPolicy: Delete")
	f.await(heir, "Terminal=True/ExistsUnowned")
	f.edit(heir, "adoptionPolicy: Adopt", synced, "Adopted=True/FoundUnowned")
	f.remove(heir)
	f.Expect(f.stream("KV_b")).To(gomega.BeNil())

	for kind, name := range map[string]string{"KeyValue": "KV_plain", "ObjectStore": "OBJ_plain"} {
		plain := f.foreignStream(name)
		bucket := f.create(kind, "plain", "adoptionPolicy: AdoptOrCreate, deletionPolicy: Delete")
		f.await(bucket, "Terminal=True/NotABucket")
		f.remove(bucket)
		f.expectUntouched(plain, "")
	}
}

func TestConsumerWaitsForItsStream(t *testing.T) {
	f := start(t)
	byRef := f.create("Consumer", "ref", "streamRef: {name: s}")
	byName := f.create("Consumer", "name", "stream: S")
	f.await(byRef, "Ready=False/StreamNotFound")
	f.await(byName, "Ready=False/StreamNotFound")

	stream := f.create("Stream", "s", "name: S, adoptionPolicy: Adopt, deletionPolicy: Delete")
	f.await(byRef, "Ready=False/StreamNotReady")

	f.edit(stream, "adoptionPolicy: Never", synced)
	f.await(byRef, synced)
	f.await(byName, synced)

	f.remove(byRef)
	f.Expect(f.consumer("S", "ref")).To(gomega.BeNil())
	f.remove(stream)
	f.remove(byName)
}

func TestConsumerIsRecreatedOnlyWithAValidSpec(t *testing.T) {
	f := start(t)
	f.createSynced("Stream", "s", "retention: WorkQueue, subjects: [a, b]")
	o := f.createSynced("Consumer", "c", "stream: s, filterSubject: a")
	created := f.consumer("s", "c").Created

	f.edit(o, `filterSubject: null, filterSubjects: [a, b], pauseUntil: "2100-01-01T01:00:00+01:00"`, synced)
	f.Expect(f.consumer("s", "c").Paused).To(gomega.BeTrue())

	f.edit(o, `pauseUntil: "2000-01-01T00:00:00Z"`, synced)
	f.Expect(f.consumer("s", "c").Paused).To(gomega.BeFalse())

	f.edit(o, "deliverSubject: out", "Terminal=True/ImmutableField", "deliverSubject")
	f.edit(o, "recreateOnImmutableChange: true, flowControl: true", "Terminal=True/Rejected", "heartbeat")
	f.edit(o, "flowControl: null, deliverPolicy: New", "Terminal=True/Rejected", "WorkQueue")
	f.Expect(f.consumer("s", "c").Created).To(gomega.Equal(created))

	f.edit(o, "deliverPolicy: All", synced)
	f.Expect(f.consumer("s", "c").Config.DeliverSubject).To(gomega.Equal("out"))
	f.edit(o, "deliverSubject: null, maxWaiting: 0", synced)
	f.edit(o, "description: stable", synced)
	f.Expect(f.consumer("s", "c").Config.DeliverSubject).To(gomega.BeEmpty())
	f.Expect(f.sent("CONSUMER.DELETE")).To(gomega.Equal(2))
}

func TestSteadyStateOnlyLists(t *testing.T) {
	f := start(t)
	busy := f.createSynced("Stream", "busy", "maxMsgs: 0")
	f.createSynced("KeyValue", "other", "")
	f.await(f.create("KeyValue", "kv", "sources: [{name: other}]"), "Ready=True")
	f.await(f.create("Consumer", "c", "stream: busy, ackWait: 9s, backOff: [1s, 2s]"), synced, "overrides: ackWait")
	f.awaitResyncs(2)

	f.requests.Take()
	changes := func() int { return f.sent("CREATE") + f.sent("UPDATE") }
	before := changes()
	reads := f.sent("INFO")
	f.awaitResyncs(4)
	f.Expect(changes()).To(gomega.Equal(before))

	// Each resource may still be handling a late event of its NatsConnection.
	f.Expect(f.sent("INFO") - reads).To(gomega.BeNumerically("<=", 3))
	for request := range f.requests.Take() {
		f.Expect(request.Writes() && request.Resource != "events").To(gomega.BeFalse(), "%v", request)
	}

	// Extra reconciles of a busy stream do not add status updates.
	begin := time.Now()

	counts := map[int64]bool{}
	for i := range 15 {
		f.ok(f.js.Publish(t.Context(), "busy", nil))
		requests := f.sent("STREAM.")
		f.patch(busy, fmt.Sprintf("metadata: {annotations: {round: r%d}}", i))
		f.Eventually(f.sent).WithArguments("STREAM.").Should(gomega.BeNumerically(">", requests))
		counts[f.status(busy).Server.Messages] = true
	}

	// Allow for the empty stream, its first message and two partial periods.
	f.Expect(len(counts)).To(gomega.BeNumerically("<=", int(time.Since(begin)/resync)+4))
	f.Eventually(f.status).WithArguments(busy).Should(gomega.HaveField("Server.Messages", int64(15)))
}
