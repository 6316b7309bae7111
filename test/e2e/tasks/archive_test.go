//go:build linux && e2e

package tasks_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	// archivedStreams is more than any list in a status shows.
	archivedStreams = 6
	archivedObjects = 60
	// publishBatch messages are published at a time.
	publishBatch = 500
)

// An archive is data in the clusters "demo" and "garage" that no client changes, and applications that keep writing
// beside it.
type archive struct {
	f            *fixture
	applications *clients.Clients
	before       inventory.Inventory
}

// createSampleClusters runs "Before you begin" of a page that applies the samples of a clone.
func (f *fixture) createSampleClusters() {
	f.Helper()
	f.Must(os.Symlink(filepath.Join(f.Box.Root, "config"), filepath.Join(f.Dir, "config")))
	f.follow("Before you begin")
}

// newArchive fills both clusters, and takes their inventory. The GarageKey "app" must name its bucket.
func (f *fixture) newArchive() *archive {
	f.Helper()
	a := &archive{f: f, applications: &clients.Clients{Test: f.Test, KeySecret: "app", NATS: "demo", StreamReplicas: 3}}
	a.useApplications()
	f.archiveStreams(f.connect(), 3)

	api, bucket, err := a.applications.S3(f.Context())
	f.Must(err)
	for i := range archivedObjects {
		content := bytes.NewReader(randomBytes(i * i * 600)) // from none to three blocks
		put := &s3.PutObjectInput{Bucket: bucket, Key: new(fmt.Sprint("archive-", i)), Body: content}
		must.Return(api.PutObject(f.Context(), put))(f)
	}

	a.before = a.list()
	f.Expect(a.before.Count("/object")).To(gomega.Equal(archivedObjects))
	f.Expect(a.before.Count("/position")).To(gomega.Equal(archivedStreams))
	return a
}

// useApplications writes to both clusters, and reads everything that the applications have written so far.
func (a *archive) useApplications() {
	a.f.Helper()
	a.applications.UntilServing(time.Now().Add(2 * time.Minute))
}

// list leaves out the objects and streams that change.
func (a *archive) list() inventory.Inventory {
	a.f.Helper()
	found := a.f.inventoryOfNATS()
	maps.Copy(found, a.f.inventoryOfGarage())
	maps.DeleteFunc(found, func(path, _ string) bool {
		isOtherStream := strings.Contains(path, "/stream/") && !strings.Contains(path, "/stream/ARCHIVE-")
		return isOtherStream || strings.Contains(path, "/object-")
	})
	return found
}

// expectIntact checks that the applications work, that the archive is unchanged, and that both clusters are healthy.
func (a *archive) expectIntact() {
	f := a.f
	f.Helper()
	a.useApplications()
	f.Expect(inventory.Diff(a.before, a.list())).To(gomega.BeEmpty())
	f.awaitStatus("natscluster/demo", `Healthy +3 of 3 ready`)
	f.awaitStatus("garagecluster/garage", `Healthy +3 of 3 ready`)
}

// awaitStatus reads the status of a cluster until it matches the pattern, as a page tells its reader to.
func (f *fixture) awaitStatus(cluster, pattern string) {
	f.Helper()
	f.Eventually(func() string {
		output, _ := f.Try("kubectl holdfast status " + cluster) // the exit code describes the cluster
		return output
	}, 5*time.Minute, 10*time.Second).Should(gomega.MatchRegexp(pattern))
}

// archiveStreams creates streams without a resource, each with a durable consumer at another position.
func (f *fixture) archiveStreams(js jetstream.JetStream, replicas int) {
	f.Helper()
	for i := range archivedStreams {
		name := fmt.Sprint("ARCHIVE-", i)
		must.Return(js.CreateStream(f.Context(), jetstream.StreamConfig{Name: name, Replicas: replicas}))(f)
		f.publishRandom(js, name, publishBatch)
		reader := must.Return(js.CreateConsumer(f.Context(), name, jetstream.ConsumerConfig{Durable: "reader"}))(f)
		f.acknowledge(reader, 1+i)
	}
}

// publishRandom publishes messages of 4 KiB. count must be a multiple of publishBatch.
func (f *fixture) publishRandom(js jetstream.JetStream, subject string, count int) {
	f.Helper()
	for range count / publishBatch {
		var acks []jetstream.PubAckFuture
		for range publishBatch {
			acks = append(acks, must.Return(js.PublishAsync(subject, randomBytes(4<<10)))(f))
		}
		for _, ack := range acks {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				f.Fatalf("publishing to %s: %v", subject, err)
			case <-time.After(time.Minute):
				f.Fatalf("publishing to %s: no acknowledgement", subject)
			}
		}
	}
}

// acknowledge consumes the next messages, and returns the sequence of the last one.
func (f *fixture) acknowledge(consumer jetstream.Consumer, count int) (sequence uint64) {
	f.Helper()
	for range count {
		message, err := consumer.Next()
		// The client's server can learn of a new consumer's subscription later than the client learns of the consumer.
		if errors.Is(err, nats.ErrNoResponders) && time.Since(consumer.CachedInfo().Created) < time.Minute {
			f.Eventually(func() error { message, err = consumer.Next(); return err }, time.Minute).Should(gomega.Succeed())
		}
		f.Must(err)
		f.Must(message.DoubleAck(f.Context()))
		sequence = must.Return(message.Metadata())(f).Sequence.Stream
	}
	return sequence
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data) // it never fails
	return data
}
