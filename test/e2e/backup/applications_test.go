//go:build linux && e2e

package backup_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const (
	// largeStream has largeMessages of messageBytes each, which is 213 MB. The other streams have smallMessages.
	largeStream   = "AUDIT"
	largeMessages = 52_000
	smallMessages = 500
	messageBytes  = 4096
	// One bucket has manyObjects, which is more than one page of a listing, and the other has fewObjects.
	manyObjects = 1100
	fewObjects  = 50
	// declaredAcks is the number of messages that the NatsConsumers have acknowledged.
	declaredAcks = 100
)

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data) // it never fails
	return data
}

// fill does what the applications did before the backup.
func (d *drill) fill(users map[string][]byte) {
	ctx := d.Context()
	orders := value(d.connect(users["orders"]))(d)
	billing := value(d.connect(users["billing"]))(d)
	value(orders.CreateStream(ctx,
		jetstream.StreamConfig{Name: "JOBS", Replicas: 3, Retention: jetstream.WorkQueuePolicy}))(d)
	for _, config := range []jetstream.StreamConfig{
		{Name: "EVENTS", Replicas: 3, Retention: jetstream.InterestPolicy},
		{Name: "LEDGER", Replicas: 3, DenyDelete: true, Compression: jetstream.S2Compression},
		{Name: "TRACES", Replicas: 1, MaxMsgs: 10_000, Metadata: map[string]string{"team": "billing"}},
	} {
		value(billing.CreateStream(ctx, config))(d)
	}

	for _, s := range []struct {
		js                  jetstream.JetStream
		name                string
		messages, consumers int
	}{
		{js: orders, name: largeStream, messages: largeMessages - smallMessages, consumers: 5},
		{js: orders, name: "ORDERS", messages: smallMessages, consumers: 4},
		{js: orders, name: "JOBS", messages: smallMessages, consumers: 1},
		{js: billing, name: "PAYMENTS", messages: smallMessages, consumers: 3},
		{js: billing, name: "EVENTS", messages: smallMessages, consumers: 3},
		{js: billing, name: "LEDGER", messages: smallMessages, consumers: 2},
		{js: billing, name: "TRACES", messages: smallMessages, consumers: 2},
	} {
		var consumers []jetstream.Consumer
		for i := range s.consumers {
			config := jetstream.ConsumerConfig{Durable: fmt.Sprint("worker-", i)}
			if i == 1 { // if it is created again, it skips its backlog
				config.DeliverPolicy = jetstream.DeliverNewPolicy
			}
			consumers = append(consumers, value(s.js.CreateConsumer(ctx, s.name, config))(d))
		}
		d.publish(s.js, s.name, s.messages)
		for i, consumer := range consumers {
			d.consume(consumer, 20*(i+1))
		}
	}

	sessions := value(orders.KeyValue(ctx, "sessions"))(d)
	for i := range smallMessages {
		value(sessions.Put(ctx, fmt.Sprint(i%50), random(100)))(d)
	}
	d.Expect(sessions.Delete(ctx, "7")).To(gomega.Succeed())
	invoices := value(billing.ObjectStore(ctx, "invoices"))(d)
	for i := range 5 {
		value(invoices.PutBytes(ctx, fmt.Sprint(i, ".pdf"), random(500_000)))(d)
	}

	for key, objects := range map[realgarage.Bucket]int{
		d.key("app", "data"): manyObjects, d.key("reports", "reports"): fewObjects,
	} {
		for i := range objects {
			d.Expect(key.Put(ctx, d.garage, fmt.Sprint(i), random(i))).To(gomega.Succeed())
		}
	}
}

// advance does what the applications did between two backups.
func (d *drill) advance(users map[string][]byte) {
	ctx := d.Context()
	orders := value(d.connect(users["orders"]))(d)
	billing := value(d.connect(users["billing"]))(d)
	d.publish(orders, largeStream, smallMessages)
	d.consume(value(orders.Consumer(ctx, largeStream, "declared"))(d), declaredAcks)
	d.consume(value(billing.Consumer(ctx, "PAYMENTS", "declared"))(d), declaredAcks)
	d.consume(value(orders.Consumer(ctx, "JOBS", "worker-0"))(d), declaredAcks)
	value(value(billing.ObjectStore(ctx, "invoices"))(d).PutBytes(ctx, "0.pdf", random(500_000)))(d)
}

func (d *drill) publish(js jetstream.JetStream, subject string, count int) {
	const batch = 500
	for range count / batch {
		var acks []jetstream.PubAckFuture
		for range batch {
			acks = append(acks, value(js.PublishAsync(subject, random(messageBytes)))(d))
		}
		for _, ack := range acks {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				d.Fatalf("publishing to %s: %v", subject, err)
			case <-time.After(time.Minute):
				d.Fatalf("publishing to %s: no acknowledgement", subject)
			}
		}
	}
}

// consume acknowledges the next messages, and returns the sequence of the last one.
func (d *drill) consume(consumer jetstream.Consumer, count int) (sequence uint64) {
	for range count {
		m := value(consumer.Next())(d)
		d.Expect(m.DoubleAck(d.Context())).To(gomega.Succeed())
		sequence = value(m.Metadata())(d).Sequence.Stream
	}
	return sequence
}

// work does what an application does after the recovery: it continues where it was, and publishes.
func (d *drill) work(user []byte) {
	js := value(d.connect(user))(d)
	consumer := value(js.Consumer(d.Context(), largeStream, "declared"))(d)
	d.Expect(d.consume(consumer, 1)).To(gomega.BeEquivalentTo(declaredAcks + 1))
	d.Expect(value(js.Publish(d.Context(), largeStream, nil))(d).Sequence).To(gomega.BeEquivalentTo(largeMessages + 1))
	d.Expect(d.key("app", "data").Put(d.Context(), d.garage, "new", random(10))).To(gomega.Succeed())
}

// inventory lists everything, with the credentials that the applications had before the backup.
func (d *drill) inventory(users map[string][]byte) inventory.Inventory {
	ctx := d.Context()
	found := inventory.Inventory{}
	for account, user := range users {
		js := value(d.connect(user))(d)
		d.Expect(found.AddUser(ctx, account, js.Conn())).To(gomega.Succeed())
		d.Expect(found.AddStreams(ctx, account, js)).To(gomega.Succeed())
	}

	d.Expect(found.AddGarage(ctx, inventory.Garage{
		Admin:  "http://garage.storage.svc.cluster.local:3903",
		S3:     "http://garage.storage.svc.cluster.local:3900",
		Token:  string(d.secret("storage", "garage-admin-token", "admin-token")),
		Client: &http.Client{Transport: &http.Transport{DialContext: d.env.Cluster.Dial}},
	})).To(gomega.Succeed())
	return found
}
