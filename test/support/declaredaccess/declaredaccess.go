// Package declaredaccess is an application with permissions.jetstream, for the tests of each kind of user that can have
// that field.
package declaredaccess

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	// Inbox is the application's inbox prefix.
	Inbox = "_INBOX_app"

	timeout = 30 * time.Second
	// pastFlowControl is a number of bytes that a push consumer delivers only if the client answers its flow control
	// requests. The server's first window is 2 MiB.
	pastFlowControl = 6 << 20
	messageSize     = 512 << 10
)

// Permissions returns the application's permissions as a field of a YAML flow mapping. domain can be empty.
func Permissions(domain string) string {
	if domain != "" {
		domain = "domain: " + domain + ", "
	}
	return `permissions: {jetstream: {` + domain + `inboxPrefix: ` + Inbox + `, ` +
		`streams: [{name: ORDERS, publish: ["orders.>"], consumers: [worker, pushed]}, ` +
		`{name: EVENTS, createConsumers: true}], ` +
		`keyValueBuckets: [{name: state, access: ReadWrite}, {name: config, access: Read}], ` +
		`objectStores: [{name: files, access: ReadWrite}, {name: assets, access: Read}]}, ` +
		`publish: {allow: [ping], deny: ["orders.internal.>", "$KV.state.locked"]}}`
}

// Prepare creates the declared streams and buckets, and others that the application must not reach.
func Prepare(tb testing.TB, admin *nats.Conn) {
	tb.Helper()
	ctx := tb.Context()
	js := open(tb, admin, "")
	for name, subject := range map[string]string{"ORDERS": "orders.>", "EVENTS": "events.>", "SECRET": "secret.>"} {
		must.Return(js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{subject}}))(tb)
	}
	must.Return(js.Publish(ctx, "events.first", []byte("event")))(tb)
	must.Return(js.Publish(ctx, "secret.first", []byte("secret")))(tb)

	must.Return(js.CreateConsumer(ctx, "SECRET", jetstream.ConsumerConfig{Durable: "worker"}))(tb)
	must.Return(js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: "other"}))(tb)
	must.Return(js.CreateConsumer(ctx, "ORDERS",
		jetstream.ConsumerConfig{Durable: "worker", FilterSubject: "orders.new"}))(tb)
	must.Return(js.CreatePushConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{
		Durable: "pushed", FilterSubject: "orders.large", DeliverSubject: Inbox + ".pushed",
		FlowControl: true, IdleHeartbeat: time.Second,
	}))(tb)

	for _, name := range []string{"state", "config", "private"} {
		bucket := must.Return(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: name, History: 5}))(tb)
		must.Return(bucket.PutString(ctx, "first", "value"))(tb)
	}
	for _, name := range []string{"files", "assets", "private"} {
		store := must.Return(js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: name}))(tb)
		must.Return(store.PutString(ctx, "first", "content"))(tb)
	}
}

func open(tb testing.TB, conn *nats.Conn, domain string) jetstream.JetStream {
	tb.Helper()
	if domain == "" {
		return must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(timeout)))(tb)
	}
	return must.Return(jetstream.NewWithDomain(conn, domain, jetstream.WithDefaultTimeout(timeout)))(tb)
}

// ExpectWorks uses every declared stream and bucket with nats.go, and fails if the server refuses any subject.
func ExpectWorks(tb testing.TB, conn *nats.Conn, domain string) {
	tb.Helper()
	js := open(tb, conn, domain)
	defer func() { // also after a timeout, to name its cause
		if err := conn.LastError(); err != nil {
			tb.Errorf("the server refused the application: %v", err)
		}
	}()

	must.Return(js.AccountInfo(tb.Context()))(tb)
	must.Succeed(tb, conn.Publish("ping", nil))
	expectPullConsumerWorks(tb, js)
	expectPushConsumerWorks(tb, js)
	expectOwnConsumersWork(tb, js)
	expectKeyValueWorks(tb, js)
	expectObjectStoresWork(tb, js)
	must.Succeed(tb, conn.Flush())
}

func expectPullConsumerWorks(tb testing.TB, js jetstream.JetStream) {
	tb.Helper()
	ctx := tb.Context()
	g := gomega.NewWithT(tb)
	g.Expect(js.StreamNameBySubject(ctx, "orders.new")).To(gomega.Equal("ORDERS"))
	must.Return(js.Publish(ctx, "orders.new", []byte("order")))(tb)

	stream := must.Return(js.Stream(ctx, "ORDERS"))(tb)
	worker := must.Return(stream.Consumer(ctx, "worker"))(tb)
	message := must.Return(worker.Next())(tb)
	must.Succeed(tb, message.DoubleAck(ctx))

	g.Expect(string(message.Data())).To(gomega.Equal("order"))
	g.Expect(worker.Info(ctx)).To(gomega.HaveField("NumAckPending", 0))
}

func expectPushConsumerWorks(tb testing.TB, js jetstream.JetStream) {
	tb.Helper()
	ctx := tb.Context()
	const count = pastFlowControl / messageSize
	for range count {
		must.Return(js.Publish(ctx, "orders.large", make([]byte, messageSize)))(tb)
	}

	pushed := must.Return(js.PushConsumer(ctx, "ORDERS", "pushed"))(tb)
	acknowledged := make(chan error, count)
	running := must.Return(pushed.Consume(func(message jetstream.Msg) { acknowledged <- message.Ack() }))(tb)
	defer running.Stop()

	for range count {
		gomega.NewWithT(tb).Eventually(acknowledged, timeout).Should(gomega.Receive(gomega.Succeed()))
	}
}

func expectOwnConsumersWork(tb testing.TB, js jetstream.JetStream) {
	tb.Helper()
	ctx := tb.Context()
	g := gomega.NewWithT(tb)
	stream := must.Return(js.Stream(ctx, "EVENTS"))(tb)
	g.Expect(stream.GetMsg(ctx, 1)).To(gomega.HaveField("Subject", "events.first"))

	durable := must.Return(stream.CreateOrUpdateConsumer(ctx,
		jetstream.ConsumerConfig{Durable: "own", FilterSubject: "events.*"}))(tb)
	must.Succeed(tb, must.Return(durable.Next())(tb).DoubleAck(ctx))
	must.Succeed(tb, stream.DeleteConsumer(ctx, "own"))

	ordered := must.Return(stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{}))(tb)
	g.Expect(ordered.Next()).To(gomega.HaveField("Subject()", "events.first"))
}

func expectKeyValueWorks(tb testing.TB, js jetstream.JetStream) {
	tb.Helper()
	ctx := tb.Context()
	g := gomega.NewWithT(tb)
	config := must.Return(js.KeyValue(ctx, "config"))(tb)
	g.Expect(config.Get(ctx, "first")).To(gomega.HaveField("Value()", []byte("value")))
	g.Expect(config.GetRevision(ctx, "first", 1)).To(gomega.HaveField("Value()", []byte("value")))
	g.Expect(config.Keys(ctx)).To(gomega.ConsistOf("first"))

	state := must.Return(js.KeyValue(ctx, "state"))(tb)
	watcher := must.Return(state.Watch(ctx, "job.>", jetstream.UpdatesOnly()))(tb)
	revision := must.Return(state.Create(ctx, "job.1", []byte("started")))(tb)
	g.Eventually(watcher.Updates(), timeout).Should(gomega.Receive(gomega.HaveField("Key()", "job.1")))
	must.Succeed(tb, watcher.Stop())

	must.Return(state.Update(ctx, "job.1", []byte("done"), revision))(tb)
	g.Expect(state.History(ctx, "job.1")).To(gomega.HaveLen(2))
	must.Succeed(tb, state.Delete(ctx, "job.1"))
	must.Succeed(tb, state.Purge(ctx, "job.1"))
	g.Expect(state.Keys(ctx)).To(gomega.ConsistOf("first"))
}

func expectObjectStoresWork(tb testing.TB, js jetstream.JetStream) {
	tb.Helper()
	ctx := tb.Context()
	g := gomega.NewWithT(tb)
	assets := must.Return(js.ObjectStore(ctx, "assets"))(tb)
	g.Expect(assets.GetString(ctx, "first")).To(gomega.Equal("content"))
	g.Expect(assets.List(ctx)).To(gomega.HaveLen(1))

	files := must.Return(js.ObjectStore(ctx, "files"))(tb)
	content := make([]byte, pastFlowControl)
	_, _ = rand.Read(content) // it cannot fail
	must.Return(files.PutString(ctx, "report", "draft"))(tb)
	must.Return(files.PutBytes(ctx, "report", content))(tb)
	if read := must.Return(files.GetBytes(ctx, "report"))(tb); !bytes.Equal(read, content) {
		tb.Errorf("the object has %d bytes that differ from the %d that were put", len(read), len(content))
	}

	must.Succeed(tb, files.Delete(ctx, "report"))
	g.Expect(files.Status(ctx)).To(gomega.HaveField("Size()", gomega.BeNumerically("<", messageSize)))
}

// refusedRequests are API subjects without their prefix.
var refusedRequests = []string{
	// Another stream or bucket.
	"STREAM.INFO.SECRET", "STREAM.LIST", "STREAM.MSG.GET.SECRET", "DIRECT.GET.SECRET", "CONSUMER.CREATE.SECRET",
	"CONSUMER.CREATE.SECRET.own", "CONSUMER.CREATE.SECRET.EVENTS.own", "CONSUMER.DURABLE.CREATE.SECRET.own",
	"CONSUMER.MSG.NEXT.SECRET.worker", "DIRECT.GET.KV_private.$KV.private.first", "DIRECT.GET.OBJ_private",
	// A new stream could have another as its source.
	"STREAM.CREATE.COPY", "STREAM.CREATE.ORDERS", "STREAM.RESTORE.ORDERS",
	// More than the named consumers.
	"CONSUMER.MSG.NEXT.ORDERS.other", "CONSUMER.CREATE.ORDERS.worker", "CONSUMER.DELETE.ORDERS.worker",
	"CONSUMER.RESET.ORDERS.worker", "CONSUMER.PAUSE.ORDERS.worker", "STREAM.MSG.GET.ORDERS", "DIRECT.GET.ORDERS",
	"STREAM.SNAPSHOT.ORDERS",
	// Purging what is declared.
	"STREAM.PURGE.ORDERS", "STREAM.PURGE.EVENTS", "STREAM.PURGE.KV_state", "STREAM.PURGE.OBJ_assets",
}

var refusedSubjects = []string{
	"secret.new", "events.new", "$KV.config.first", "$KV.private.first", "$O.assets.M.x", "$O.private.C.x",
	// The deny list.
	"orders.internal.audit", "$KV.state.locked",
	// Acknowledgements and flow control of other consumers, some with declared names in other positions.
	"$JS.ACK.SECRET.worker.1.1.1.1.1", "$JS.ACK.SECRET.worker.ORDERS.worker.1.1.1", "$JS.ACK.ORDERS.other.1.1.1.1.1",
	"$JS.ACK.SECRET.worker.EVENTS.1.1.1.1", "$JS.ACK.EVENTS.hash.SECRET.worker.1.1.1.1.1",
	"$JS.FC.SECRET.worker.x", "$JS.FC.EVENTS.hash.SECRET.worker.x",
}

// ExpectConfined fails unless the server refuses what the application did not declare, with and without the domain.
func ExpectConfined(tb testing.TB, conn *nats.Conn, domain string) {
	tb.Helper()
	prefixes := []string{"$JS.API."}
	if domain != "" {
		prefix := "$JS." + domain + ".API."
		prefixes = append(prefixes, prefix)
		expectPublishRefused(tb, conn, prefix, "$KV.state.locked")
		expectPublishRefused(tb, conn, prefix, "$KV.config.first")
	}

	for _, prefix := range prefixes {
		for _, request := range refusedRequests {
			expectPublishRefused(tb, conn, prefix, request)
		}
		for _, stream := range []string{"ORDERS", "EVENTS", "KV_state", "OBJ_files"} {
			for _, change := range []string{"STREAM.UPDATE.", "STREAM.DELETE.", "STREAM.MSG.DELETE."} {
				expectPublishRefused(tb, conn, prefix, change+stream)
			}
		}
	}
	for _, subject := range refusedSubjects {
		expectPublishRefused(tb, conn, "", subject)
	}

	must.Succeed(tb, DeleteByReply(conn))
	expectRefused(tb, conn, "Publish with Reply")

	for _, subject := range []string{">", "secret.>", "orders.>", "_INBOX.>", "$KV.private.>", "$JS.API.>"} {
		must.Return(conn.SubscribeSync(subject))(tb)
		expectRefused(tb, conn, fmt.Sprintf("Subscription to %q", subject))
	}
}

// DeleteByReply sends an allowed acknowledgement, whose empty reply would be a request to delete the stream SECRET.
func DeleteByReply(conn *nats.Conn) error {
	return conn.PublishRequest("$JS.ACK.ORDERS.worker.1.1.1.1.0", "$JS.API.STREAM.DELETE.SECRET", []byte("+WPI"))
}

// expectPublishRefused does not look for the prefix in the error, because a server removes that of its own domain.
func expectPublishRefused(tb testing.TB, conn *nats.Conn, prefix, subject string) {
	tb.Helper()
	must.Succeed(tb, conn.Publish(prefix+subject, nil))
	expectRefused(tb, conn, subject+`"`)
}

func expectRefused(tb testing.TB, conn *nats.Conn, text string) {
	tb.Helper()
	must.Succeed(tb, conn.Flush()) // the server reports a violation before it answers
	gomega.NewWithT(tb).Expect(conn.LastError()).To(gomega.MatchError(gomega.ContainSubstring(text)))
}
