//go:build integration

package plugin

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// An application creates its replicated objects at every start, and returns the server's refusals.
type application struct{ js jetstream.JetStream }

func ordersConfig() jetstream.StreamConfig {
	return jetstream.StreamConfig{Name: "ORDERS", Replicas: 3, Metadata: map[string]string{"team": "shop"}}
}

func (a application) createStream(ctx context.Context) error {
	_, err := a.js.CreateStream(ctx, ordersConfig())
	return err
}

func (a application) createConsumer(ctx context.Context) error {
	_, err := a.js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: "billing"})
	return err
}

func (a application) createKeyValue(ctx context.Context) error {
	_, err := a.js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "flags", History: 3, Replicas: 3})
	return err
}

func (a application) createObjectStore(ctx context.Context) error {
	_, err := a.js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files", Replicas: 3})
	return err
}

func (a application) start(ctx context.Context) error {
	return errors.Join(a.createStream(ctx), a.createConsumer(ctx), a.createKeyValue(ctx), a.createObjectStore(ctx))
}

func haveErrorCode(code jetstream.ErrorCode) gomega.OmegaMatcher {
	return gomega.MatchError(&jetstream.APIError{ErrorCode: code})
}

// adoptedResources has the name of the resource of each kind that export writes for an application.
var adoptedResources = map[string]string{
	"NatsStream": "orders", "NatsConsumer": "orders-billing", "NatsKeyValue": "flags", "NatsObjectStore": "files",
}

func (f *fixture) awaitAdoptedResources(reason string) {
	f.Helper()
	for kind, name := range adoptedResources {
		f.Await(kind, name, natsjetstream.ConditionReady, reason)
	}
}

// writeData stores something in each object of an application, and acknowledges one of two messages.
func (f *fixture) writeData(js jetstream.JetStream) {
	ctx := f.Context()
	f.ok(js.Publish(ctx, "ORDERS", []byte("first")))
	f.ok(js.Publish(ctx, "ORDERS", []byte("second")))
	consumer, err := js.Consumer(ctx, "ORDERS", "billing")
	f.Must(err)
	message, err := consumer.Next()
	f.Must(err)
	f.Must(message.DoubleAck(ctx))

	flags, err := js.KeyValue(ctx, "flags")
	f.Must(err)
	f.ok(flags.PutString(ctx, "dark", "on"))
	files, err := js.ObjectStore(ctx, "files")
	f.Must(err)
	f.ok(files.PutString(ctx, "logo", "image"))
}

func (f *fixture) expectData(js jetstream.JetStream) {
	ctx := f.Context()
	stream, err := js.Stream(ctx, "ORDERS")
	f.Must(err)
	f.Expect(stream.CachedInfo().State.Msgs).To(gomega.BeEquivalentTo(2))
	consumer, err := js.Consumer(ctx, "ORDERS", "billing")
	f.Must(err)
	f.Expect(consumer.CachedInfo().AckFloor.Stream).To(gomega.BeEquivalentTo(1))

	flags, err := js.KeyValue(ctx, "flags")
	f.Must(err)
	f.Expect(flags.Get(ctx, "dark")).To(gomega.HaveField("Value()", []byte("on")))
	files, err := js.ObjectStore(ctx, "files")
	f.Must(err)
	f.Expect(files.GetString(ctx, "logo")).To(gomega.Equal("image"))
}

func TestAdoptionWarnsAndReleaseHandsBack(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	app := application{js: f.connectToExternalCluster(3)}
	f.ok(realnats.CreateStream(ctx, app.js, ordersConfig())) // it waits for the cluster to form
	f.Must(app.start(ctx))
	f.writeData(app.js)

	exported := f.expect("export natsconnection/demo", 0, "error 10058", "10148", "holdfast release").stdout
	f.expect("plan -f "+f.file(exported), 0, "stream or bucket itself will get error 10058",
		"consumer itself will get error 10148")
	f.Must(f.apply(exported))
	f.awaitAdoptedResources(natsjetstream.ReasonSynced)
	f.Expect(f.expect("plan -f "+f.file(exported), 0).stdout).NotTo(gomega.ContainSubstring("Caution"))

	f.Expect(app.createStream(ctx)).To(haveErrorCode(10058))
	f.Expect(app.createKeyValue(ctx)).To(haveErrorCode(10058))
	f.Expect(app.createObjectStore(ctx)).To(haveErrorCode(10058))
	f.Expect(app.createConsumer(ctx)).To(haveErrorCode(10148))

	t.Log("Two objects are released through their resources, and two after those were deleted")
	f.expect("release natsstream/orders", 0, "Released", "Still marked ORDERS/billing")
	f.expect("release natskeyvalue/flags", 0, "Remove NatsKeyValue")

	for _, kind := range []string{"NatsConsumer", "NatsObjectStore"} {
		f.Delete(kind, adoptedResources[kind])
		f.AwaitGone(kind, adoptedResources[kind])
	}
	f.expect("release natsobjectstore/files", cli.ExitError, "without a resource, specify natsconnection/NAME")
	f.expect("release natsconnection/demo files", cli.ExitError, "OBJ_BUCKET")
	f.expect("release natsconnection/demo ORDERS/billing OBJ_files", 0, "Consumer ORDERS/billing Released")

	f.Must(app.start(ctx))

	t.Log("GitOps applies the manifests again, also of a resource that the user has deleted")
	f.Delete("NatsStream", "orders")
	f.AwaitGone("NatsStream", "orders")

	f.Must(f.apply(exported))
	f.awaitAdoptedResources(natsjetstream.ReasonReleased)

	f.Must(app.start(ctx))
	f.expect("export natsconnection/demo --all", 0, "found nothing to export")
	f.expect("plan -f "+f.file(exported), cli.ExitNo, "was handed back")
	f.expectData(app.js)

	t.Log("The user cancels one release")
	f.expect("release natsconnection/demo ORDERS --cancel", 0)
	f.expect("release natsstream/orders --cancel", 0)
	f.Await("NatsStream", "orders", natsjetstream.ConditionReady, natsjetstream.ReasonSynced)
	f.Expect(app.createStream(ctx)).To(haveErrorCode(10058))
	f.Must(app.createKeyValue(ctx))
}

// The resources would delete their objects, and the account has a second NatsConnection.
func TestReleasedObjectsOutliveTheirResources(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	js := f.connectToExternalNATS()
	stream := manifest("NatsStream", "jobs", "connectionRef: {name: demo}, deletionPolicy: Delete")
	f.expect("plan -f "+f.file(stream), 0, "Create", "error 10058")

	f.Must(f.apply(stream + manifest("NatsConsumer", "worker", "streamRef: {name: jobs}") +
		manifest("NatsConnection", "other", `servers: ["`+js.Conn().ConnectedUrl()+`"]`)))
	f.Await("NatsConsumer", "worker", natsjetstream.ConditionReady, natsjetstream.ReasonSynced)

	f.ok(js.Publish(ctx, "jobs", nil))

	for _, path := range []string{"jobs", "jobs/worker"} {
		f.expect("release natsconnection/other "+path, cli.ExitNo, "release natsconnection/demo "+path)
		f.expect("release natsconnection/other --cancel "+path, cli.ExitNo, "does not list")
	}

	released := f.expect("release natsconnection/demo jobs jobs/worker", 0, "Remove NatsStream", "Remove NatsConsumer",
		"Still needed", "streamRef of NatsConsumer "+f.Namespace+"/worker")
	f.Expect(released.stdout).NotTo(gomega.ContainSubstring("Warning"))
	f.Delete("NatsConsumer", "worker")
	f.AwaitGone("NatsConsumer", "worker")
	f.Delete("NatsStream", "jobs")
	f.AwaitGone("NatsStream", "jobs")

	consumer, err := js.Consumer(ctx, "jobs", "worker")
	f.Must(err)
	f.Expect(consumer.CachedInfo().NumPending).To(gomega.BeEquivalentTo(1))
	f.Expect(consumer.CachedInfo().Config.Metadata).NotTo(gomega.HaveKey(natsjetstream.MetadataOwner))
}

func TestConsumerIsReleasedAfterItsNatsStreamIsGone(t *testing.T) {
	f := newFixture(t)
	f.connectToExternalNATS()
	f.Must(f.apply(manifest("NatsStream", "jobs", "connectionRef: {name: demo}") +
		manifest("NatsConsumer", "worker", "streamRef: {name: jobs}")))
	f.Await("NatsConsumer", "worker", natsjetstream.ConditionReady, natsjetstream.ReasonSynced)
	f.Delete("NatsStream", "jobs")
	f.AwaitGone("NatsStream", "jobs")

	f.expect("release natsconsumer/worker", cli.ExitError, "specify natsconnection/NAME and STREAM/worker")
	f.expect("release natsconnection/demo jobs/worker", 0, "Released")
}

// A copy of the files has the marker and the creation time of the original.
func TestReleaseOfACopyLeavesTheOriginalManaged(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	stores := []string{t.TempDir(), t.TempDir()}

	start := func(name, store string) jetstream.JetStream {
		server := natsenv.NewServers(f.Test, 1, func(string) map[string]any {
			return map[string]any{"jetstream": map[string]any{"store_dir": store}}
		})[0]
		natsenv.Start(f.Test, server)
		f.Must(f.apply(manifest("NatsConnection", name, `servers: ["`+server.Client+`"]`)))
		return f.connectTo(server)
	}

	production := start("production", stores[0])
	f.runJetStreamController()
	f.Must(f.apply(manifest("NatsStream", "jobs", "connectionRef: {name: production}")))
	f.Await("NatsStream", "jobs", natsjetstream.ConditionReady, natsjetstream.ReasonSynced)
	f.Must(os.CopyFS(stores[1], os.DirFS(stores[0])))
	staging := start("staging", stores[1])
	f.Eventually(func() (jetstream.Stream, error) { return staging.Stream(ctx, "jobs") }).ShouldNot(gomega.BeNil())

	released := f.expect("release natsconnection/staging jobs", 0, "Released")
	f.expect("release natsconnection/production jobs --cancel", cli.ExitNo, "does not list")
	f.Expect(released.stdout).NotTo(gomega.ContainSubstring("Remove NatsStream"))
	f.Expect(released.stdout).To(gomega.ContainSubstring("NatsStream " + f.Namespace + "/jobs"))

	marked := gomega.HaveField("CachedInfo().Config.Metadata", gomega.HaveKey(natsjetstream.MetadataOwner))
	f.Expect(production.Stream(ctx, "jobs")).To(marked)
	f.Expect(staging.Stream(ctx, "jobs")).NotTo(marked)
}

func TestReleaseRefusesToExpireAConsumer(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	js := f.connectToExternalNATS()
	config := jetstream.StreamConfig{Name: "jobs"}
	f.ok(js.CreateStream(ctx, config))
	f.Must(f.apply(manifest("NatsConsumer", "worker", "connectionRef: {name: demo}, stream: jobs, deliverPolicy: New")))
	f.Await("NatsConsumer", "worker", natsjetstream.ConditionReady, natsjetstream.ReasonSynced)

	config.ConsumerLimits.InactiveThreshold = time.Hour
	f.ok(js.UpdateStream(ctx, config))
	f.expect("release natsconsumer/worker", cli.ExitNo, "remove that limit first")

	config.ConsumerLimits.InactiveThreshold = 0
	f.ok(js.UpdateStream(ctx, config))
	f.expect("release natsconsumer/worker", 0, "Released")
}

func TestSealedStreamAndMirrorAreReleased(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	js := f.connectToExternalNATS()
	f.ok(js.CreateStream(ctx, jetstream.StreamConfig{Name: "audit"}))
	f.ok(js.Publish(ctx, "audit", nil))
	f.ok(js.UpdateStream(ctx, jetstream.StreamConfig{Name: "audit", Sealed: true}))
	mirror := jetstream.StreamConfig{Name: "copy", Mirror: &jetstream.StreamSource{Name: "audit"}}
	f.ok(js.CreateStream(ctx, mirror))

	f.Must(f.apply(f.expect("export natsconnection/demo", 0).stdout))
	f.await("status", 0, "NatsStream 2/2")
	f.expect("release natsstream/audit natsstream/copy", 0)
	f.ok(js.CreateStream(ctx, mirror))

	sealed, err := js.Stream(ctx, "audit")
	f.Must(err)
	f.Expect(sealed.CachedInfo().State.Msgs).To(gomega.BeEquivalentTo(1))
	f.Expect(sealed.CachedInfo().Config.Sealed).To(gomega.BeTrue())
	f.Expect(sealed.CachedInfo().Config.Metadata).NotTo(gomega.HaveKey(natsjetstream.MetadataOwner))
}
