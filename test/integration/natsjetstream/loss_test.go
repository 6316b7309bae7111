//go:build integration

package natsjetstream

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	eventsv1 "k8s.io/api/events/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (f *fixture) publish(subject string, n int) {
	f.Helper()
	for range n {
		f.ok(f.js.Publish(f.Context(), subject, nil))
	}
}

func (f *fixture) expectMessages(stream string, n int) {
	f.Helper()
	f.Expect(f.stream(stream).State.Msgs).To(gomega.BeEquivalentTo(n))
}

// notes returns the type and text of all events.
func (f *fixture) notes() (text string) {
	var list eventsv1.EventList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	for _, event := range list.Items {
		text += event.Type + " " + event.Note + "\n"
	}
	return text
}

func (f *fixture) awaitNote(part string) {
	f.Helper()
	f.Eventually(f.notes).Should(gomega.ContainSubstring(part))
}

// reapply applies a resource on the connection "demo" as Flux does.
func (f *fixture) reapply(kind, name, spec string) object {
	f.Helper()
	o := env.Decode(f.TB, fmt.Appendf(nil, "{apiVersion: %s, kind: Nats%s, metadata: {name: %s, namespace: %s}, "+
		"spec: {connectionRef: {name: demo}, %s}}", v1beta1.GroupVersion, kind, name, f.Namespace, spec))[0]
	f.Must(f.Client.Apply(f.Context(), client.ApplyConfigurationFromUnstructured(o),
		client.FieldOwner("flux"), client.ForceOwnership))
	return o
}

func TestAdoptionBlocksOnDifferingFields(t *testing.T) {
	f := start(t)
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s", "t"}}))
	f.ok(f.js.CreatePushConsumer(t.Context(), "s", jetstream.ConsumerConfig{Durable: "c", DeliverSubject: "out"}))
	f.ok(f.js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "kv", History: 5}))
	f.ok(f.js.CreateObjectStore(t.Context(), jetstream.ObjectStoreConfig{Bucket: "files"}))
	f.publish("s", 100)

	for _, c := range []struct{ kind, name, common, field, listed string }{
		{
			kind:   "Stream",
			name:   "s",
			common: "subjects: [s, t], ",
			field:  "maxMsgs: 10",
			listed: "maxMsgs (spec: 10, server: -1)",
		},
		{
			kind:   "Consumer",
			name:   "c",
			common: "stream: s, recreateOnImmutableChange: true, ",
			field:  "filterSubject: t",
			listed: "filterSubject (spec: t,",
		},
		{kind: "KeyValue", name: "kv", field: "history: 1", listed: "history (spec: 1, server: 5)"},
		{kind: "ObjectStore", name: "files", field: "ttl: 1s", listed: "ttl (spec: 1s, server: 0s)"},
	} {
		writes := f.sent("UPDATE") + f.sent("CREATE")
		f.await(f.reapply(c.kind, c.name, c.common+c.field), "Terminal=True/ExistsUnowned")

		for _, policy := range []string{"Adopt", "Adopt", "AdoptOrCreate"} {
			o := f.reapply(c.kind, c.name, c.common+c.field+", adoptionPolicy: "+policy)
			f.await(o, "Terminal=True/SpecDiffers", "Stalled=True", c.listed)
		}
		f.Expect(f.sent("UPDATE") + f.sent("CREATE")).To(gomega.Equal(writes))
		for range 2 {
			f.await(f.reapply(c.kind, c.name, c.common+"adoptionPolicy: Adopt"), synced, "Adopted=True")
		}
	}

	// kubectl replace also removes the fields that the adoption filled in.
	f.edit(f.reapply("Consumer", "c", "stream: s, recreateOnImmutableChange: true, adoptionPolicy: Adopt"),
		"deliverSubject: null", synced)
	f.Expect(f.sent("DELETE")).To(gomega.BeZero())
	f.expectMessages("s", 100)

	f.await(f.reapply("Stream", "s", "adoptionPolicy: Adopt, subjects: [s, t], maxMsgs: 10"), synced)
	f.expectMessages("s", 10)
	f.awaitNote("Warning Discarding 90 messages of stream s, because the spec changes maxMsgs")
}

func TestAdviceOnImmutableFieldsCanBeFollowed(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	const memory = jetstream.MemoryStorage
	for _, stream := range []jetstream.StreamConfig{
		{Name: "memory", Storage: memory}, {Name: "limits"}, {Name: "open"}, {Name: "denies", DenyDelete: true},
	} {
		f.ok(f.js.CreateStream(t.Context(), stream))
	}
	f.ok(f.js.CreateConsumer(t.Context(), "open", jetstream.ConsumerConfig{Durable: "c"}))
	f.ok(f.js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "kv", Storage: memory}))
	f.publish("memory", 3)

	for _, c := range []struct{ kind, name, common, field, outlook string }{
		{kind: "Stream", name: "memory", field: "storage: File", outlook: "cannot change its storage"},
		{kind: "Stream", name: "limits", field: "retention: WorkQueue", outlook: "cannot change its retention"},
		{kind: "Stream", name: "denies", field: "denyDelete: false", outlook: "cannot change its denyDelete"},
		{kind: "Stream", name: "open", field: "denyDelete: true", outlook: "can set them again"},
		{kind: "KeyValue", name: "kv", field: "storage: File", outlook: "cannot change its storage"},
		{kind: "Consumer", name: "c", common: "stream: open, ", field: "ackPolicy: All", outlook: "change its ackPolicy"},
	} {
		adopt := c.common + "adoptionPolicy: Adopt"
		f.await(f.reapply(c.kind, c.name, adopt+", "+c.field), "Terminal=True/SpecDiffers", "Remove these fields", c.outlook)
		f.await(f.reapply(c.kind, c.name, adopt), synced, "Adopted=True")
	}
	f.await(f.reapply("Stream", "open", "adoptionPolicy: Adopt, denyDelete: true"), synced)

	t.Log("A recreated resource differs from the stream that it reclaims")
	recreate := func(old object, spec string) object {
		f.Must(f.Client.Delete(t.Context(), old))
		f.Eventually(func() error { return f.Client.Get(t.Context(), client.ObjectKeyFromObject(old), old) }).
			ShouldNot(gomega.Succeed())
		return f.reapply("Stream", "memory", spec)
	}
	wrong := recreate(f.reapply("Stream", "memory", "adoptionPolicy: Adopt"), "storage: File")
	f.await(wrong, "Terminal=True/Rejected", "delete this resource, and apply the corrected manifest")
	f.await(recreate(wrong, "storage: Memory"), synced)
	f.expectMessages("memory", 3)
}

func TestDriftCorrectionDiscardsNothing(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.connect()
	stop := f.run(f.user, f.intercept)
	o := f.createSynced("Stream", "s", "maxMsgs: 5, deletionPolicy: Delete")
	stop()
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "s", MaxMsgs: 50}))
	f.publish("s", 20)

	f.run(f.user, f.intercept)
	f.await(o, "Ready=False/WouldDiscard", "Stalled=True", "maxMsgs (spec: 5, server: 50)")

	f.edit(o, "description: unrelated", "Ready=False/WouldDiscard")
	f.edit(o, "maxMsgs: 6", "Ready=False/WouldDiscard", "in the manifest that you apply")
	f.edit(o, "maxMsgs: 50", synced)
	f.expectMessages("s", 20)

	f.edit(o, "maxMsgs: 5", synced)
	f.expectMessages("s", 5)

	f.remove(o)
	f.awaitNote("Warning Discarding 5 messages of stream s, because the resource is deleted")
}

// TestPredictedLossIsWhatTheServerDiscards checks each rule on a stream with ten messages on each of two subjects.
func TestPredictedLossIsWhatTheServerDiscards(t *testing.T) {
	f := start(t)
	for i, c := range []struct {
		before, edit, predicted string
		left                    int
	}{
		{before: "discard: New, maxMsgs: 20", edit: "maxMsgs: 3", left: 20},
		{before: "", edit: "maxBytes: 1", predicted: "up to 20 messages", left: 0},
		{before: "duplicates: 100ms", edit: "maxAge: 100ms", predicted: "20 messages", left: 0},
		{before: "", edit: "maxMsgsPerSubject: 1", predicted: "18 messages", left: 2},
		{before: "", edit: "retention: Interest", predicted: "20 messages", left: 0},
	} {
		name := fmt.Sprint("s", i)
		o := f.createSynced("Stream", name, "subjects: ["+name+".*], "+c.before)
		f.publish(name+".a", 10)
		f.publish(name+".b", 10)

		f.edit(o, c.edit, synced)
		f.Eventually(f.stream).WithArguments(name).Should(gomega.HaveField("State.Msgs", uint64(c.left)), c.edit)
		if c.predicted != "" {
			f.awaitNote(c.predicted + " of stream " + name)
		}
	}

	f.Expect(f.notes()).NotTo(gomega.ContainSubstring("of stream s0"))
}

func TestLimitPerSubjectIsLoweredOnlyWhileIdle(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	o := f.createSynced("Stream", "s", "subjects: [a], maxMsgsPerSubject: 5")
	f.publish("a", 5)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			if _, err := f.js.Publish(ctx, "a", nil); err != nil {
				return
			}
		}
	}()

	f.edit(o, "maxBytes: 1Mi", synced)
	f.edit(o, "maxMsgsPerSubject: 1", "WouldDiscard", "is receiving messages")
	f.Expect(f.stream("s").Config.MaxMsgsPerSubject).To(gomega.BeEquivalentTo(5))

	stop()
	f.await(o, synced)
	f.expectMessages("s", 1)
}

func TestConsumerPoliciesDoNotCoverInterestMessages(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	const streamSpec = "subjects: [jobs, other], retention: Interest, adoptionPolicy: AdoptOrCreate"
	const consumerSpec = "stream: jobs, adoptionPolicy: AdoptOrCreate"
	stream := f.createSynced("Stream", "jobs", streamSpec)
	consumer := f.createSynced("Consumer", "worker", consumerSpec)
	acknowledge := func(created v1beta1.Timestamp) {
		f.patch(consumer, fmt.Sprintf("metadata: {annotations: {%s: %q}}", v1beta1.AnnotationAcceptMessageLoss, created))
	}
	f.publish("jobs", 100)
	f.remove(consumer)

	f.remove(stream)
	f.awaitNote("Warning Did not delete consumer worker: deleting it would discard 100 messages of stream jobs")

	f.createSynced("Stream", "jobs", streamSpec)
	consumer = f.createSynced("Consumer", "worker", consumerSpec)

	first := f.edit(consumer, "recreateOnImmutableChange: true, deliverPolicy: New", "Ready=False/WouldDiscard").Server
	f.await(consumer, v1beta1.AnnotationAcceptMessageLoss+"="+string(first.Created))
	f.expectMessages("jobs", 100)
	acknowledge(first.Created)
	f.await(consumer, synced)
	f.expectMessages("jobs", 0)
	f.awaitNote("Warning Discarding 100 messages of stream jobs")

	// The annotation does not cover the new consumer.
	f.publish("jobs", 3)
	f.publish("other", 4)
	f.edit(consumer, "deliverPolicy: All", "Ready=False/WouldDiscard")

	second := f.edit(consumer, "deliverPolicy: New, filterSubject: jobs", synced).Server
	f.awaitNote("up to 7 messages of stream jobs, because the spec changes filterSubject")
	f.expectMessages("jobs", 3)

	acknowledge(second.Created)
	f.remove(consumer)
	f.Expect(f.consumer("jobs", "worker")).To(gomega.BeNil())
}

func TestRemovingASourceNamesTheMessagesOfItsOrigin(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	f.createSynced("Stream", "jobs", "retention: Interest")
	archive := f.createSynced("Stream", "archive", "subjects: [archive], maxMsgs: 1, discard: New, sources: []")
	f.publish("archive", 1) // the full stream copies nothing
	config := f.stream("archive").Config
	config.Sources = []*jetstream.StreamSource{{Name: "jobs"}}
	f.edit(archive, "sources: null", synced)
	config.Metadata = f.stream("archive").Config.Metadata

	f.ok(f.js.UpdateStream(t.Context(), config))
	f.Eventually(f.stream).WithArguments("jobs").Should(gomega.HaveField("State.Consumers", 1))

	f.publish("jobs", 10)
	f.edit(archive, "sources: [{name: jobs}]", synced)

	config.Sources[0].FilterSubject = "jobs"
	f.ok(f.js.UpdateStream(t.Context(), config))
	f.Eventually(f.stream).WithArguments("jobs").Should(gomega.HaveField("State.Consumers", 1))
	f.await(archive, "Ready=False/WouldDiscard", "data of stream jobs")

	f.edit(archive, "sources: [{name: jobs, filterSubject: jobs}]", synced)
	f.expectMessages("jobs", 10)

	f.edit(archive, "sources: []", synced)
	f.awaitNote("up to 10 messages of stream jobs, because the spec changes sources")
	f.Eventually(f.stream).WithArguments("jobs").Should(gomega.HaveField("State.Msgs", uint64(0)))
}

func TestAdoptionDoesNotMakeAConsumerExpire(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	stream := f.createSynced("Stream", "jobs", "retention: Interest")
	f.ok(f.js.CreateConsumer(t.Context(), "jobs", jetstream.ConsumerConfig{Durable: "c"}))
	f.publish("jobs", 3)

	f.edit(stream, "consumerLimits: {inactiveThreshold: 1h}", synced)
	f.awaitNote("up to 3 messages of stream jobs, up to 1 consumer of stream jobs")

	consumer := f.create("Consumer", "c", "stream: jobs, adoptionPolicy: Adopt")
	f.await(consumer, "Ready=False/WouldDiscard", "consumerLimits.inactiveThreshold")

	f.edit(stream, "consumerLimits: {inactiveThreshold: 0s}", synced)
	f.await(consumer, synced)
	f.Expect(f.consumer("jobs", "c").Config.InactiveThreshold).To(gomega.BeZero())
}

func TestMemoryStreamsAreRecreatedOnRequest(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	const optIn = "storage: Memory, recreateOnLoss: true"
	held := f.createSynced("Stream", "held", "storage: Memory")
	streams := map[string]object{
		"cache": f.createSynced("Stream", "cache", optIn), "$KV.kv.a": f.createSynced("KeyValue", "kv", optIn),
		"$O.files.M.a": f.createSynced("ObjectStore", "files", optIn), "held": held,
	}
	f.ok(f.js.CreateConsumer(t.Context(), "cache", jetstream.ConsumerConfig{Durable: "adopted"}))
	f.createSynced("Consumer", "adopted", "stream: cache, adoptionPolicy: Adopt")
	f.createSynced("Consumer", "w", "streamRef: {name: cache}")

	for subject := range streams {
		f.publish(subject, 1)
	}
	for _, o := range streams {
		f.Eventually(f.status).WithArguments(o).Should(gomega.HaveField("Server.Messages", int64(1)))
	}

	// An account that is not loaded is not a loss.
	creations := f.sent("CREATE")
	f.inject(func(context.Context, string, func() ([]byte, error)) ([]byte, error) {
		return []byte(`{"error":{"code":503,"err_code":10039,"description":"jetstream not enabled for account"}}`), nil
	})
	f.await(streams["cache"], "Ready=False/ReconcileFailed")
	f.Expect(f.sent("CREATE")).To(gomega.Equal(creations))

	f.Must(f.servers[0].Stop())
	f.inject(nil)
	f.Must(f.servers[0].Start())
	f.js = f.dial()
	f.await(held, "Ready=False/DataLossSuspected")
	for _, name := range []string{"cache", "KV_kv", "OBJ_files"} {
		f.Eventually(f.stream).WithArguments(name).ShouldNot(gomega.BeNil())
	}
	f.Eventually(f.stream).WithArguments("cache").Should(gomega.HaveField("State.Consumers", 2))
	f.awaitNote("Warning The stream cache was lost with its messages")
}

func TestPasswordIsNeverReported(t *testing.T) {
	f := newFixture(t, 1)
	f.serve(1, map[string]any{"authorization": map[string]any{"user": "app", "password": "ab/CANARY"}},
		nats.UserInfo("app", "ab/CANARY"))
	f.run(f.user, f.intercept)
	f.setSecret("login", map[string][]byte{"password": []byte("CANARY")})
	spec := func(url string) string {
		return fmt.Sprintf("servers: [%q], password: {username: app, secretKeyRef: {name: login}}", url)
	}

	connection := f.create("Connection", "demo", spec("nats://q:99999"))
	stream := f.create("Stream", "s", "")
	check := func(reason, text string) {
		f.await(connection, "Ready=False/"+reason)
		f.await(stream, "Ready=False/ConnectionFailed", text)
		f.awaitNote(text)
		f.Expect(f.conditions(connection) + f.conditions(stream) + f.notes()).
			NotTo(gomega.MatchRegexp("CANARY|REDACTED"))
	}

	check("InvalidSpec", "spec.servers")
	f.await(connection, "Stalled=True/InvalidSpec")

	f.edit(connection, spec(f.servers[0].Client))
	check("ConnectionFailed", "Authorization")
	f.setSecret("login", map[string][]byte{"password": []byte("ab/CANARY")})
	f.await(stream, synced)
}

func TestWithdrawnGrantStopsARunningDeletion(t *testing.T) {
	tier.Exhaustive(t)
	f, _, grant, ref := shareConnection(t)
	stream := f.createSynced("Stream", "s", ref+", deletionPolicy: Delete")
	f.inject(func(ctx context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		latest := stream.DeepCopy()
		if f.Client.Get(ctx, client.ObjectKeyFromObject(latest), latest) == nil &&
			latest.GetDeletionTimestamp() != nil && strings.Contains(subject, "INFO") {
			_ = f.Client.Delete(ctx, grant)
		}
		return send()
	})

	f.remove(stream.DeepCopy())
	f.Expect(f.stream("s")).NotTo(gomega.BeNil())
}
