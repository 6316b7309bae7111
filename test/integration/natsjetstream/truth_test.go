//go:build integration

package natsjetstream

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestStreamThatNATSRecreatesEmptyIsALoss(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(3, nil)
	f.connect()
	f.run(f.user, f.intercept)
	pinned := "placement: {tags: [" + f.servers[2].Config["server_tags"].([]string)[1] + "]}"
	lost := f.createSynced("Stream", "lost", pinned)
	purged := f.createSynced("Stream", "purged", pinned)
	for _, o := range []object{lost, purged} {
		f.publish(o.GetName(), 5)
		f.Eventually(f.status).WithArguments(o).Should(gomega.HaveField("Server.Checkpoint.Sequence", int64(5)))
	}
	stream, err := f.js.Stream(t.Context(), "purged")
	f.Must(err)

	f.Must(stream.Purge(t.Context()))
	f.Eventually(f.status).WithArguments(purged).Should(gomega.HaveField("Server.Messages", int64(0)))

	f.wipe(f.servers[2], "lost")
	checkpoint := f.await(lost, "Ready=False/DataLossSuspected", "started over").Server.Checkpoint
	f.edit(purged, "description: restarted", synced, "Ready=True")
	f.publish("lost", 10)
	f.edit(lost, "description: used again", "Ready=False/DataLossSuspected", "accept-stream-loss="+string(checkpoint.Time))

	f.annotate(lost, v1beta1.AnnotationAcceptStreamLoss, checkpoint.Time)
	f.await(lost, synced)
	f.Expect(f.edit(lost, "description: accepted", synced).Server.Checkpoint.Sequence).To(gomega.BeEquivalentTo(10))
	f.expectMessages("lost", 10)
}

// The server that receives a restored stream reports another creation time than the stream that NATS recreates.
func TestRestoredStreamThatNATSRecreatesEmptyIsALoss(t *testing.T) {
	f, orders := startQuickstart(t)
	f.publish("orders.paid", 5)
	f.Eventually(f.status).WithArguments(orders).Should(gomega.HaveField("Server.Checkpoint.Sequence", int64(5)))

	backup := filepath.Join(t.TempDir(), "backup")
	f.natsCLI("backup", "stream", "ORDERS", backup)
	f.Must(f.js.DeleteStream(t.Context(), "ORDERS"))
	f.await(orders, "Ready=False/DataLossSuspected")
	f.natsCLI("backup", "restore", "stream", backup)
	restored := f.edit(orders, "description: restored", synced).Server

	for _, server := range f.servers {
		f.Must(server.Kill())
	}
	for _, server := range f.servers {
		store := filepath.Join(server.Config["jetstream"].(map[string]any)["store_dir"].(string), "jetstream")
		raftGroups, err := filepath.Glob(filepath.Join(store, "$SYS", "_js_", "S-*"))
		f.Must(err)
		for _, dir := range append(raftGroups, filepath.Join(store, "$G", "streams", "ORDERS")) {
			f.Must(os.RemoveAll(dir))
		}
		f.Must(server.Start())
	}

	f.await(orders, "Ready=False/DataLossSuspected", "started over")
	f.js = f.dial()
	f.Expect(f.stream("ORDERS").Created.UTC().Format(time.RFC3339Nano)).NotTo(gomega.BeEquivalentTo(restored.Created))
}

func TestRestoredStreamKeepsItsOwnerWithoutTheMarker(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t, 1)
	f.serve(3, nil)
	f.connect()
	stop := f.run(f.user, f.intercept)
	stream := f.createSynced("Stream", "s", "replicas: 3")

	f.publish("s", 5)
	f.Eventually(f.status).WithArguments(stream).Should(gomega.HaveField("Server.Checkpoint.Sequence", int64(5)))

	backup := filepath.Join(t.TempDir(), "backup")
	f.natsCLI("backup", "stream", "s", backup)
	f.Must(f.js.DeleteStream(t.Context(), "s"))
	f.await(stream, "Ready=False/DataLossSuspected")
	f.natsCLI("backup", "restore", "stream", backup)
	f.edit(stream, "description: restored", synced)
	f.awaitFollowers(stream, 2)

	stop()
	restored := f.status(stream)
	unmarked := f.stream("s").Config
	unmarked.Metadata = nil
	f.ok(f.js.UpdateStream(t.Context(), unmarked))
	f.ok(realnats.Lead(t.Context(), f.js, "s", restored.Server.Replicas[0].Name))

	f.run(f.user, f.intercept)
	status := f.edit(stream, "description: still managed", synced)
	f.Expect(status.Server.Created).NotTo(gomega.Equal(restored.Server.Created))
	f.Expect(status.Ownership).To(gomega.Equal(restored.Ownership))
	f.Expect(f.stream("s").Config.Metadata).To(gomega.HaveKeyWithValue(v1beta1.MetadataOwner, string(stream.GetUID())))
}

// wipe restarts a server without the files of one stream.
func (f *fixture) wipe(server *realnats.Server, stream string) {
	f.Helper()
	f.Must(server.Stop())
	store := server.Config["jetstream"].(map[string]any)["store_dir"].(string)
	dir := filepath.Join(store, "jetstream", "$G", "streams", stream)
	f.Expect(dir).To(gomega.BeADirectory())
	f.Must(os.RemoveAll(dir))
	f.Must(server.Start())
}

func TestStreamWithoutALeaderIsNotReady(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t, 1)
	f.serve(3, nil)
	f.connect()
	f.run(f.user, f.intercept)
	stream := f.createSynced("Stream", "s", "replicas: 3")

	for _, server := range f.servers[1:] {
		f.Must(server.Stop())
	}
	f.await(stream, "Ready=False/NoLeader")
	f.AwaitGate(stream.GetKind(), stream.GetName(), "ReplicasHaveLeader", "15m0s")

	f.Must(f.servers[1].Start())
	f.await(stream, "Ready=True")
}

func TestMirrorIsReadyOnlyWhileItsOriginAnswers(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	dead := f.create("Stream", "copy", "mirror: {name: origin, external: {apiPrefix: $JS.typo.API}}")
	f.foreignStream("origin")
	live := f.create("Stream", "live", `sources: [{name: origin, subjectTransforms: [{source: origin, destination: ""}]}]`)
	f.Expect(f.await(live, synced, "Ready=True").Server.Origins).
		To(gomega.Equal([]v1beta1.OriginStatus{{Name: "origin", Connected: new(true)}}))
	f.Eventually(f.stream).WithArguments("live").Should(gomega.HaveField("State.Msgs", uint64(1)))
	f.Expect(f.metric("origin_lag_messages")).To(gomega.BeZero())

	f.await(dead, synced, "Ready=False/OriginUnreachable", "origin ($JS.typo.API)")
	f.AwaitGate(dead.GetKind(), dead.GetName(), "OriginConnected", "15m0s")
	f.awaitNote("Warning")
	f.createSynced("Consumer", "c", "streamRef: {name: copy}")
}

func TestRemovedFieldsAreReset(t *testing.T) {
	f := start(t)
	const subjects, consumer = "subjects: [s.>], ", "streamRef: {name: s}, "
	stream := f.reapply("Stream", "s", subjects+"maxAge: 5s, description: a, metadata: {a: b}, denyDelete: true")
	f.await(stream, synced)
	f.await(f.reapply("Consumer", "c", consumer+
		`filterSubjects: [s.a, s.b], backOff: [1s], pauseUntil: "2100-01-01T00:00:00Z"`), synced)
	f.await(f.reapply("Consumer", "c", consumer), synced)
	f.Expect(f.consumer("s", "c")).To(gomega.And(gomega.HaveField("Paused", false),
		gomega.HaveField("Config.FilterSubjects", gomega.BeEmpty()), gomega.HaveField("Config.AckWait", 30*time.Second)))

	f.remove(stream) // the record of the fields outlives the resource
	stream = f.reapply("Stream", "s", subjects)
	f.await(stream, "Synced=True/ValuesKept", "keeps denyDelete (spec: unset, server: true)")
	f.Expect(f.stream("s").Config).To(gomega.And(gomega.HaveField("MaxAge", gomega.BeZero()),
		gomega.HaveField("Duplicates", 2*time.Minute), gomega.HaveField("Description", ""),
		gomega.HaveField("Metadata", gomega.Not(gomega.HaveKey("a")))))
	f.await(f.reapply("Stream", "s", subjects+"denyDelete: true"), synced)

	bucket := f.createSynced("KeyValue", "kv", "history: 5, storage: Memory")
	f.publish("$KV.kv.a", 3)
	f.edit(bucket, "history: null, storage: null", "Synced=True/ValuesKept", "history (spec: unset, server: 5)", "storage")
	f.expectMessages("KV_kv", 3)

	// Admission compares an added field with the server's value, so the removal can be reverted.
	file := client.RawPatch(types.MergePatchType, []byte(`{"spec": {"storage": "File"}}`))
	f.Expect(f.Client.Patch(t.Context(), bucket, file)).To(gomega.MatchError(gomega.ContainSubstring("is immutable")))

	f.edit(bucket, "history: 1, storage: Memory", synced)
	f.expectMessages("KV_kv", 1)
}

func TestOneCommitChangesSeveralResources(t *testing.T) {
	f := start(t)
	a := f.createSynced("Stream", "a", "subjects: [x.eu]")
	b := f.createSynced("Stream", "b", "subjects: [x.us, x.uk]")
	f.edit(a, "subjects: [x.eu, x.uk]", "Ready=False/Conflict", "10065")
	f.edit(b, "subjects: [x.us]", synced)
	f.await(a, synced)

	// Neither half of an exchange is valid on its own.
	f.edit(b, "subjects: [x.eu]", "Ready=False/Conflict")
	f.Expect(f.stream("b").Config.Subjects).To(gomega.ConsistOf("x.us"))
	f.edit(a, "subjects: [x.us, x.uk]", synced)
	f.await(b, synced)

	f.edit(a, "consumerLimits: {maxAckPending: 10}", synced)
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: a}")
	f.edit(consumer, "maxAckPending: 20", "Ready=False/Conflict")
	f.edit(a, "consumerLimits: {maxAckPending: 20}", synced)
	f.await(consumer, synced)

	f.edit(a, "consumerLimits: {maxAckPending: 5}", "Ready=False/Conflict")
	f.edit(consumer, "maxAckPending: 5", synced)
	f.await(a, synced)

	renamed := f.create("Stream", "renamed", "name: b, adoptionPolicy: Adopt")
	f.await(renamed, "Terminal=True/OwnedByOther")
	f.remove(b)
	f.await(renamed, synced)
}

func TestReplicasOfAConsumerAndItsStream(t *testing.T) {
	f := newFixture(t, 1)
	f.serve(3, nil)
	f.connect()
	f.run(f.user, f.intercept)
	stream := f.createSynced("Stream", "s", "replicas: 1")
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: s}")
	f.edit(consumer, "replicas: 3", "Ready=False/Conflict", "10126")

	f.edit(stream, "replicas: 3", synced)
	f.await(consumer, synced)

	f.edit(stream, "replicas: null", "Synced=True/ValuesKept", "replicas (spec: unset, server: 3)")
	f.Eventually(func() (jetstream.Stream, error) { return f.js.Stream(t.Context(), "s") }).
		Should(gomega.HaveField("CachedInfo().Config.Replicas", 3))
}

func TestConsumerWithAnImpossiblePositionIsNotReady(t *testing.T) {
	f := start(t)
	f.createSynced("Stream", "s", "")
	f.Must(f.fill("s", 20))
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: s}")

	positions := regexp.MustCompile(`"delivered":\{[^}]*\},"ack_floor":\{[^}]*\}`)
	f.inject(func(_ context.Context, _ string, send func() ([]byte, error)) ([]byte, error) {
		reply, err := send()
		return positions.ReplaceAll(reply, []byte(`"ack_floor":{"stream_seq":10}`)), err
	})
	f.await(consumer, "Ready=False/PositionInvalid", "can skip messages")

	// The server gives the same position to an idle consumer whose messages have expired.
	stream, err := f.js.Stream(t.Context(), "s")
	f.Must(err)
	f.Must(stream.Purge(t.Context(), jetstream.WithPurgeSequence(11)))
	f.await(consumer, "Ready=True")
}
