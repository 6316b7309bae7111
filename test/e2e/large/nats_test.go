//go:build linux && e2e

package large_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	// streamPairs each have a stream with three replicas, and a stream with one.
	streamPairs         = 250
	consumers           = 10_000
	replicatedConsumers = 1000
	keys                = 1_000_000
	// gaps is just above the number at which nats-server stops writing a stream's index.
	gaps = 1_001_000

	putsPerSecond = 60
	jobsPerSecond = 10
	valueBytes    = 40

	busyBucket   = "KV_large"
	workQueue    = "large-queue"
	jobSubject   = "queue.job"
	stuckSubject = "queue.stuck"
	natsPort     = "4222"
	replyWithin  = time.Minute
)

type natsFixture struct {
	*fixture
	js jetstream.JetStream
	// slowestPut is in nanoseconds.
	slowestPut atomic.Int64
}

func measureNATS(b *testing.B) {
	f := &natsFixture{fixture: start(b, framework.NATS().With("jetstream"), subject{
		cluster: &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "demo"}},
		label:   v1beta1.LabelCluster, container: "nats", metricsPort: "7777", series: "jetstream_server_total_streams",
	})}
	f.applySample("quickstart.yaml")
	ready := must.Return(f.env.UntilCluster(f.ctx, time.Minute, namespace, "demo", "up to date", framework.UpToDate))(f)
	f.applySample("quickstart-stream.yaml")
	load := must.Return(f.env.StartLedger(f.ctx, namespace, ready.Status.Endpoints.Client, "--rate=1"))(f)

	conn := must.Return(nats.Connect(f.serviceAddress(natsPort), nats.SetCustomDialer(f), nats.SkipHostLookup(),
		nats.Timeout(replyWithin), nats.MaxReconnects(-1)))(f)
	f.Cleanup(conn.Close)
	f.js = must.Return(jetstream.New(conn,
		jetstream.WithDefaultTimeout(replyWithin), jetstream.WithPublishAsyncTimeout(replyWithin)))(f)

	finish := f.watch()
	f.stage("fill", func() error { return errors.Join(f.createStreams(), f.fillBucket(), f.fillQueue()) })
	stopClients := f.startClients()
	f.stage("steady", f.compareSteadyState)
	f.stage("verify", f.verifyUnderLoad)
	f.stage("copies", f.compareCopies)
	f.stage("backup", func() error { return f.backUp("all", natsSource(busyBucket+`, "large-*"`)) })

	stopClients()
	f.stage("verify-idle", f.verify)
	f.stage("restore", f.deleteAndRestore)

	stopClients = f.startClients()
	f.stage("rollout", f.rollOut)
	f.stage("replace", func() error { return f.holdfast("replace", "demo/demo-1", "--yes") })
	stopClients()

	finish()
	f.expectLoadIntact(load)
	must.Succeed(f, f.checkContents())
}

// Dial implements nats.CustomDialer.
func (f *natsFixture) Dial(network, address string) (net.Conn, error) {
	const timeout = 5 * time.Second // the address of a deleted Pod does not refuse
	ctx, cancel := context.WithTimeout(f.ctx, timeout)
	defer cancel()
	return f.env.Cluster.Dial(ctx, network, address)
}

func natsSource(streams string) string {
	return "nats: [{connectionRef: {name: demo}, streams: {include: [" + streams + "]}}]"
}

func streamName(replicas, i int) string {
	return fmt.Sprintf("large-r%d-%d", replicas, i%scaled(streamPairs))
}

func smallStreams() (configs []jetstream.StreamConfig) {
	for i := range scaled(streamPairs) {
		for _, replicas := range []int{1, members} {
			configs = append(configs, jetstream.StreamConfig{Name: streamName(replicas, i), Replicas: replicas})
		}
	}
	return configs
}

func keySubject(i int) string { return fmt.Sprint("$KV.large.key-", i) }

func (f *natsFixture) createStreams() error {
	configs := smallStreams()
	err := forEach(f.ctx, len(configs), func(i int) error {
		if _, err := f.js.CreateStream(f.ctx, configs[i]); err != nil {
			return err
		}
		return f.publish(1, func(int) string { return configs[i].Name })
	})
	if err != nil {
		return err
	}

	return forEach(f.ctx, scaled(consumers), func(i int) error {
		stream := streamName(1, i)
		if i < scaled(replicatedConsumers) {
			stream = streamName(members, i)
		}
		_, err := f.js.CreateConsumer(f.ctx, stream, jetstream.ConsumerConfig{Durable: fmt.Sprint("reader-", i)})
		return err
	})
}

// publish stores count messages, and waits for their acknowledgements in batches.
func (f *natsFixture) publish(count int, subjectOf func(i int) string) error {
	const batch = 1000
	for first := 0; first < count; first += batch {
		var pending []jetstream.PubAckFuture
		for i := first; i < min(first+batch, count); i++ {
			ack, err := f.js.PublishAsync(subjectOf(i), make([]byte, valueBytes))
			if err != nil {
				return err
			}
			pending = append(pending, ack)
		}

		for _, ack := range pending {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				return err
			}
		}
	}
	return nil
}

func (f *natsFixture) fillBucket() error {
	if _, err := f.js.CreateKeyValue(f.ctx, jetstream.KeyValueConfig{Bucket: "large", Replicas: members}); err != nil {
		return err
	}
	return f.publish(scaled(keys), keySubject)
}

// fillQueue leaves one message that no worker takes, and only gaps after it.
func (f *natsFixture) fillQueue() error {
	queue, err := f.js.CreateStream(f.ctx, jetstream.StreamConfig{
		Name: workQueue, Subjects: []string{"queue.*"}, Retention: jetstream.WorkQueuePolicy, Replicas: members,
	})
	if err != nil {
		return err
	}
	if _, err := f.js.Publish(f.ctx, stuckSubject, nil); err != nil {
		return err
	}
	if err := f.publish(scaled(gaps), func(int) string { return jobSubject }); err != nil {
		return err
	}
	if err := queue.Purge(f.ctx, jetstream.WithPurgeSubject(jobSubject)); err != nil {
		return err
	}

	_, err = queue.CreateConsumer(f.ctx, jetstream.ConsumerConfig{Durable: "worker", FilterSubject: jobSubject})
	return err
}

// startClients overwrites random keys, and keeps the work queue busy. Their requests can fail during an election.
func (f *natsFixture) startClients() (stop func()) {
	worker := must.Return(f.js.Consumer(f.ctx, workQueue, "worker"))(f)
	working := must.Return(worker.Consume(func(job jetstream.Msg) { _ = job.Ack() }))(f)

	stopJobs := f.every(time.Second/jobsPerSecond, func() { f.timePublish(jobSubject) })
	stopPuts := f.every(time.Second/putsPerSecond, func() {
		took := f.timePublish(keySubject(rand.IntN(scaled(keys))))
		if int64(took) > f.slowestPut.Load() {
			f.slowestPut.Store(int64(took))
		}
	})
	return func() {
		stopPuts()
		stopJobs()
		working.Stop()
	}
}

// timePublish returns how long a publish took. One that fails counts as a timeout.
func (f *natsFixture) timePublish(subject string) time.Duration {
	const timeout = 10 * time.Second
	ctx, cancel := context.WithTimeout(f.ctx, timeout)
	defer cancel()

	begun := time.Now()
	if _, err := f.js.Publish(ctx, subject, make([]byte, valueBytes)); err != nil {
		return timeout
	}
	return time.Since(begun)
}

// verify returns an error unless all files are intact, and all replicas were compared and match.
func (f *natsFixture) verify() error { return f.holdfast("verify", f.cluster.GetName(), "--yes") }

// verifyUnderLoad accepts an inconclusive result. The watcher counts unverified files as an alarm, unless a busy work
// queue explains them.
func (f *natsFixture) verifyUnderLoad() error {
	const inconclusive = 3
	err := f.verify()
	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited && exit.ExitCode() == inconclusive {
		return nil
	}
	return err
}

// compareCopies backs up the busy bucket with the stock tool, and then with a Job, whose time includes its start.
func (f *natsFixture) compareCopies() error {
	program := cmp.Or(os.Getenv("HOLDFAST_NATS_CLI"), "nats")
	stock := exec.CommandContext(f.ctx, program, "--server", f.forward(), "--timeout", replyWithin.String(),
		"backup", "stream", busyBucket, filepath.Join(f.TempDir(), "stock"), "--no-progress")

	f.slowestPut.Store(0)
	begun := time.Now()
	if output, err := stock.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	stockTime := time.Since(begun)
	stockPut := f.slowestPut.Swap(0)

	var ourPut int64
	stop := f.timeWhile(func() bool {
		slowest := f.slowestPut.Swap(0)
		isCopying := f.isCopying()
		if isCopying {
			ourPut = max(ourPut, slowest)
		}
		return isCopying
	})
	err := f.backUp("bucket", natsSource(busyBucket))
	ourTime := stop()

	f.report(stockTime.Seconds(), "stock-s")
	f.report(ourTime.Seconds()/stockTime.Seconds(), "copy/stock")
	f.report(float64(ourPut)/float64(stockPut), "put/stock")
	return err
}

func (f *natsFixture) isCopying() bool {
	var backups backupv1alpha1.HoldfastBackupList
	f.list(&backups)
	return slices.ContainsFunc(backups.Items, func(backup backupv1alpha1.HoldfastBackup) bool {
		return backup.Status.Phase == backupv1alpha1.PhaseRunning
	})
}

// forward returns a loopback address that leads one connection to the client Service.
func (f *natsFixture) forward() string {
	listener := must.Return(net.Listen("tcp", "127.0.0.1:0"))(f)
	f.Cleanup(func() { _ = listener.Close() })

	go func() { // the client reports any failure
		outside, err := listener.Accept()
		if err != nil {
			return
		}
		defer outside.Close()

		inside, err := f.Dial("tcp", f.serviceAddress(natsPort))
		if err != nil {
			return
		}
		defer inside.Close()

		go func() { _, _ = io.Copy(outside, inside) }()
		_, _ = io.Copy(inside, outside)
	}()
	return listener.Addr().String()
}

func (f *natsFixture) deleteAndRestore() error {
	doomed := append(smallStreams(), jetstream.StreamConfig{Name: busyBucket}, jetstream.StreamConfig{Name: workQueue})
	err := forEach(f.ctx, len(doomed), func(i int) error { return f.js.DeleteStream(f.ctx, doomed[i].Name) })
	if err != nil {
		return err
	}
	if err := f.holdfast("restore", "all"); err != nil {
		return err
	}
	return f.checkContents()
}

// checkContents returns an error unless the cluster has every key, and the small streams their messages and consumers.
func (f *natsFixture) checkContents() error {
	type contents struct{ keys, messages, consumers int }
	queue, err := f.js.Stream(f.ctx, workQueue)
	if err != nil {
		return err
	}
	if _, err := queue.GetLastMsgForSubject(f.ctx, stuckSubject); err != nil {
		return fmt.Errorf("read the stuck message: %w", err)
	}

	bucket, err := f.js.Stream(f.ctx, busyBucket)
	if err != nil {
		return err
	}

	got := contents{keys: int(bucket.CachedInfo().State.NumSubjects)}
	for _, config := range smallStreams() {
		stream, err := f.js.Stream(f.ctx, config.Name)
		if err != nil {
			return err
		}
		got.messages += int(stream.CachedInfo().State.Msgs)
		got.consumers += stream.CachedInfo().State.Consumers
	}

	want := contents{keys: scaled(keys), messages: len(smallStreams()), consumers: scaled(consumers)}
	if got != want {
		return fmt.Errorf("contents = %+v, want %+v", got, want)
	}
	return nil
}
