//go:build integration

package natsjetstream

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// serveAccounts starts servers with 20Gi of files and 1Gi of memory. The controller's account has the given limits.
func serveAccounts(t *testing.T, servers int, limits map[string]any) *fixture {
	t.Helper()
	f := newFixture(t, 1)
	users := []any{map[string]any{"user": "own", "password": "own"}}
	f.serve(servers, map[string]any{
		"jetstream":    map[string]any{"max_file_store": 20 << 30, "max_memory_store": 1 << 30},
		"accounts":     map[string]any{"OWN": map[string]any{"jetstream": limits, "users": users}},
		"no_auth_user": "own",
	})
	f.connect()
	f.run(f.user, f.intercept)
	return f
}

func TestRefusalNamesWhatTheServersLack(t *testing.T) {
	f := serveAccounts(t, 3, map[string]any{})
	f.createSynced("Stream", "first", "replicas: 3, maxBytes: 15Gi")

	// The meta leader places streams by the servers' last statistics, which lag. This probe can never be placed.
	probe := jetstream.StreamConfig{
		Name: "PROBE", Replicas: 3, MaxBytes: 10 << 30, Placement: &jetstream.Placement{Tags: []string{"demo-0"}},
	}
	f.Eventually(func() error {
		_, err := f.js.CreateStream(t.Context(), probe)
		return err
	}).Should(gomega.MatchError(gomega.ContainSubstring("insufficient storage")))

	second := f.create("Stream", "second", "replicas: 3, maxBytes: 10Gi")
	f.await(second, "Ready=False/ReconcileFailed", "needs 10Gi of file storage on 3 servers", "other streams reserve 15Gi",
		"spec.maxBytes", "spec.jetstream.limits.maxFileStore")
	f.edit(second, "maxBytes: 1Gi", synced)

	f.await(f.create("Stream", "cache", "storage: Memory, maxBytes: 2Gi"), "needs 2Gi of memory on 3 servers",
		"maxMemoryStore", "spec.replicas is not set")
	f.await(f.create("Stream", "wide", "replicas: 5"), "needs 5 servers", "Lower spec.replicas")
	f.await(f.create("Stream", "tagged", "placement: {tags: [ssd]}"), "with matching tags", "'ssd'", "spec.serverTags")

	f.createSynced("Stream", "single", "replicas: 1")
	f.await(f.create("Consumer", "c", "streamRef: {name: single}, replicas: 3"), "3 replicas, and stream single has 1")
}

func TestRefusalNamesTheLimitOfTheAccount(t *testing.T) {
	tier.Exhaustive(t)
	f := serveAccounts(t, 3, map[string]any{
		"max_file": 10 << 30, "max_mem": 64 << 20, "max_streams": 2, "max_consumers": 2, "max_ack_pending": 50,
		"disk_max_stream_bytes": 3 << 30,
	})
	f.createSynced("Stream", "first", "replicas: 3, maxBytes: 2Gi, maxConsumers: 1")

	second := f.create("Stream", "second", "maxBytes: 2Gi")
	f.await(second, "may use 10Gi of file storage, its other streams reserve 6Gi, and this one needs 6Gi", "diskStorage",
		"asks for 3 replicas, because spec.replicas is not set", "set spec.replicas to 1")

	f.edit(second, "replicas: 1, maxBytes: 4Gi", "allows 3Gi of file storage per stream", "diskMaxStreamBytes")
	f.edit(second, "maxBytes: 1Gi", synced)
	f.await(f.create("KeyValue", "third", "maxBytes: 1Mi"), "limit of 2 streams", "limit streams")

	f.createSynced("Consumer", "a", "streamRef: {name: first}")
	f.await(f.create("Consumer", "b", "streamRef: {name: first}"), "first has reached its limit of 1", "maxConsumers")
	f.createSynced("Consumer", "c", "streamRef: {name: second}")
	last := f.createSynced("Consumer", "d", "streamRef: {name: second}")
	f.await(f.create("Consumer", "e", "streamRef: {name: second}"), "the account's limit of 2 consumers")
	f.edit(last, "maxAckPending: 60", "Ready=False/Conflict", "exceeds the limit of the account")
}

func TestRefusalNamesTheConflictingObject(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "LEGACY", Subjects: []string{"old.>"}}))
	f.createSynced("Stream", "jobs", "name: JOBS, subjects: [jobs.*], retention: WorkQueue")

	late := f.create("Stream", "late", "subjects: [free, jobs.eu]")
	f.await(late, "Ready=False/Conflict", "Subject jobs.eu overlaps with stream JOBS (NatsStream jobs)")
	f.edit(late, "subjects: [free]", synced)
	f.edit(late, "subjects: [free, old.eu]", "Subject old.eu overlaps with stream LEGACY")

	f.createSynced("Consumer", "eu", "streamRef: {name: jobs}, filterSubject: jobs.eu")
	f.createSynced("Consumer", "us", "streamRef: {name: jobs}, filterSubject: jobs.us")
	f.await(f.create("Consumer", "again", "streamRef: {name: jobs}, filterSubject: jobs.eu"),
		"overlaps with consumer eu (NatsConsumer eu).")
}

// Two namespaces use one account, and only one of them has its credentials.
func TestRefusalNamesNoObjectOfAnotherNamespace(t *testing.T) {
	tier.Exhaustive(t)
	f, _, _, ref := shareConnection(t)
	tenant := f.Namespace
	f.Namespace = f.watched[0]
	f.createSynced("Stream", "payroll", "subjects: [pay.secret]")
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "MERGER", Subjects: []string{"pay.hidden"}}))

	f.Namespace = tenant
	f.createSynced("Stream", "own", ref+", subjects: [pay.own]")
	probe := f.create("Stream", "probe", ref+`, subjects: ["pay.>"]`)
	f.await(probe, "a stream that this namespace does not manage", "stream own (NatsStream own)")
	f.Expect(f.conditions(probe)).NotTo(gomega.MatchRegexp("payroll|secret|MERGER|hidden|" + f.watched[0]))
}

func TestRefusalNamesARetainedStream(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	old := f.createSynced("Stream", "orders", "name: ORDERS, subjects: [orders.*]")
	f.remove(old)

	renamed := f.create("Stream", "sales", "name: SALES, subjects: [orders.*]")
	status := f.await(renamed, "Stalled=True", "stream ORDERS, which was retained when NatsStream orders was deleted")
	f.Expect(status.Waits[0].Remedies).
		To(gomega.ContainElement(gomega.HaveField("Command", gomega.ContainElements("rm", "ORDERS"))))

	// The second remedy keeps the messages.
	config := f.stream("ORDERS").Config
	config.Subjects = []string{"retained.ORDERS"}
	f.ok(f.js.UpdateStream(t.Context(), config))
	f.await(renamed, synced)

	// The first remedy continues with the retained stream.
	f.createSynced("Stream", "successor", "name: ORDERS, adoptionPolicy: Adopt")
}

func TestStreamOfAnotherKubernetesClusterIsNotCalledRetained(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	f.remove(f.createSynced("Stream", "orders", "subjects: [orders.*]"))
	config := f.stream("orders").Config
	config.Metadata[v1beta1.MetadataCluster] = "0123abcd"
	f.ok(f.js.UpdateStream(t.Context(), config))

	rival := f.create("Stream", "sales", "subjects: [orders.*]")
	f.await(rival, "overlaps with stream orders")
	f.Expect(f.conditions(rival)).NotTo(gomega.ContainSubstring("retained"))
}

// startWorkQueue starts three servers, and a work queue with the consumers eu and us. The servers are of a version
// that accepts overlapping filters, so only the controller can refuse them.
func startWorkQueue(t *testing.T) (f *fixture, eu, us object) {
	t.Helper()
	_, oldest := realnats.Oldest(t)
	f = newFixture(t, 1)
	f.program = oldest
	f.serve(3, nil)
	f.connect()
	f.run(f.user, f.intercept)

	f.createSynced("Stream", "jobs", "subjects: [jobs.>], retention: WorkQueue")
	eu = f.createSynced("Consumer", "eu", "streamRef: {name: jobs}, filterSubject: jobs.eu")
	us = f.createSynced("Consumer", "us", "streamRef: {name: jobs}, filterSubject: jobs.us")
	return f, eu, us
}

// A meta leader accepts each of the refused requests.
func TestWorkQueueFiltersCannotBeMadeToOverlap(t *testing.T) {
	f, eu, us := startWorkQueue(t)

	f.edit(us, "filterSubject: null", "Ready=False/Conflict", "overlaps with consumer eu (NatsConsumer eu).")
	consumer, err := f.js.Consumer(t.Context(), "jobs", "us")
	f.Must(err)
	f.Expect(consumer.CachedInfo().Config.FilterSubject).To(gomega.Equal("jobs.us"))

	// One commit passes a subject from one consumer to the other.
	f.edit(us, "filterSubject: jobs.eu", "Ready=False/Conflict")
	f.edit(eu, "filterSubject: jobs.de.*", synced)
	f.await(us, synced)

	// After a client has removed a filter, consumers can still give up subjects, but none is added.
	f.ok(f.js.CreateConsumer(t.Context(), "jobs", jetstream.ConsumerConfig{Durable: "own", FilterSubject: "jobs.own"}))
	f.ok(f.js.UpdateConsumer(t.Context(), "jobs", jetstream.ConsumerConfig{Durable: "own"}))
	f.edit(eu, "filterSubject: jobs.de.north", synced)
	created := f.sent("CONSUMER.CREATE")
	f.await(f.create("Consumer", "fr", "streamRef: {name: jobs}, filterSubject: jobs.fr"), "overlaps with consumer own.")
	f.Expect(f.sent("CONSUMER.CREATE")).To(gomega.Equal(created))

	// In other streams, filters may overlap.
	f.createSynced("Stream", "events", "subjects: [events.*]")
	f.createSynced("Consumer", "all", "streamRef: {name: events}")
	some := f.createSynced("Consumer", "some", "streamRef: {name: events}, filterSubject: events.eu")
	f.edit(some, "filterSubject: null", synced)
}

func TestOnlyOneOfTwoConcurrentEditsTakesASubject(t *testing.T) {
	f, eu, us := startWorkQueue(t)

	// The first update is held back until the other reconcile could have listed the consumers too.
	var first sync.Once
	f.inject(func(_ context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if strings.Contains(subject, "CONSUMER.CREATE") {
			first.Do(func() { <-time.After(time.Second) })
		}
		return send()
	})
	f.patch(eu, "spec: {filterSubject: jobs.new.*}")
	f.patch(us, "spec: {filterSubject: jobs.new.us}")

	f.Eventually(func() string { return fmt.Sprint(f.status(eu).Conditions, f.status(us).Conditions) }).
		Should(gomega.ContainSubstring("overlaps with consumer"))
}

func TestNoSubjectIsTakenWhileAnotherConsumerIsSilent(t *testing.T) {
	f, _, us := startWorkQueue(t)

	f.inject(func(_ context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if strings.Contains(subject, "CONSUMER.LIST") {
			return []byte(`{"total": 2, "limit": 256, "consumers": [], "missing": ["eu", "us"]}`), nil
		}
		return send()
	})
	f.edit(us, "filterSubject: jobs.us.*", "Ready=False/Conflict", "consumer eu, which does not answer")
	fr := f.create("Consumer", "fr", "streamRef: {name: jobs}, filterSubject: jobs.fr")
	f.await(fr, "consumer eu, which does not answer")

	f.inject(nil)
	f.await(us, synced)
	f.await(fr, synced)
}

// After an update, the server would remove the first message, because it is below the ack floor of the consumer.
func TestWiderFilterSkipsNoMessageOfAWorkQueue(t *testing.T) {
	f, _, us := startWorkQueue(t)
	take := func() string {
		consumer, err := f.js.Consumer(t.Context(), "jobs", "us")
		f.Must(err)
		message, err := consumer.Next()
		f.Must(err)
		f.Must(message.DoubleAck(t.Context()))
		return message.Subject()
	}

	f.ok(f.js.Publish(t.Context(), "jobs.ca.west", nil))
	f.ok(f.js.Publish(t.Context(), "jobs.us", nil))
	f.ok(f.js.Publish(t.Context(), "jobs.us", nil))
	f.Expect(take()).To(gomega.Equal("jobs.us"))

	// Neither its own messages nor those of other subjects hold up a subject that has none.
	f.edit(us, "filterSubject: null, filterSubjects: [jobs.us, jobs.mx.*]", synced)

	status := f.edit(us, "filterSubjects: [jobs.us, jobs.ca.*]", "Ready=False/Conflict", "without delivering them")
	f.Expect(fmt.Sprint(status.Waits)).To(gomega.ContainSubstring("nats consumer rm -- jobs us"))

	f.Must(f.js.DeleteConsumer(t.Context(), "jobs", "us"))
	f.await(us, synced)
	f.Expect(take()).To(gomega.Equal("jobs.ca.west"))
	f.Expect(take()).To(gomega.Equal("jobs.us"))
}
