//go:build integration

package backup

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// copies returns NAME@RUN for each item.
func copies(items []task.Item) (names []string) {
	for _, item := range items {
		run := strings.TrimSuffix(strings.TrimPrefix(item.Run, "21000101T"), "Z-test")
		names = append(names, item.Name+"@"+strings.TrimLeft(run, "0"))
	}
	return names
}

func (s schedule) sample(run, percent int) task.Task {
	verify := s.task(task.Verify, run)
	verify.SamplePercent = percent
	return verify
}

// fill creates a stream, and publishes to its name.
func (a *account) fill(config jetstream.StreamConfig, messages int) jetstream.Stream {
	stream := must.Get(realnats.CreateStream(context.Background(), a, config))
	a.add(config.Name, messages)
	return stream
}

func (a *account) add(subject string, messages int) {
	a.publish(messages, func(int) (string, []byte) { return subject, random(20) })
}

func TestUnreadableObjectAffectsOnlyItself(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("plain", "content")
	source.put("private", "readable")
	fillOrders(accounts[0], 1)

	s := schedule{Destination: directory(t, ""), garage: source.asSource(), nats: accounts[0].asSource()}
	s.expectVerifiedBackup(t, 1)

	source.putWith(s3.PutObjectInput{
		Key: new("private"), Body: strings.NewReader("1"), SSECustomerAlgorithm: new("AES256"),
		SSECustomerKey: new(strings.Repeat("A", 43) + "="), SSECustomerKeyMD5: new("cLyPS3KoaSFGi/joRB3OUQ=="),
	})
	source.put("recent", "content")
	for run := 2; run <= 3; run++ {
		expectEqual(t, "missing", len(expectFailure(t, s.task(task.Backup, run), task.SourceFailed, `["private"]`).Missing),
			1)
		expectEqual(t, "verified copies", len(expectSuccess(t, s.task(task.Verify, run)).Items), 2)
	}

	// The bucket now fails altogether, which is no sign that it was deleted.
	s.garage[0].S3.SecretAccessKey = "wrong"
	expectFailure(t, s.task(task.Backup, 4), task.SourceFailed, "403")
	expectSuccess(t, s.task(task.Verify, 4))

	pruned := expectSuccess(t, s.keepLast(1))
	expectEqual(t, "last verified", copies(pruned.Items), []string{"ORDERS@4", "source@3"})
	expectEqual(t, "held", append(copies(pruned.Held), pruned.Held[0].Problem),
		[]string{"source@1", retention.LastComplete})

	expectSuccess(t, s.restoreStreams(4, accounts[1], "ORDERS"))
	expectOrders(t, accounts[0], accounts[1])
	expectFailure(t, s.restoreBucket(3, target), task.Differs, `["private"]`)
	expectEqual(t, "objects", target.keys(), []string{"plain", "private", "recent"})
	expectEqual(t, "the last readable version", string(target.get("private")), "readable")
	expectSuccess(t, s.restoreMissing(3, target, prefixes("pl", "recent")))
	expectFailure(t, s.restoreMissing(3, target, prefixes("p")), task.Differs, `["private"]`)
	expectSuccess(t, s.restoreMissing(3, target, exactKeys("plain")))
	expectFailure(t, s.restoreMissing(3, target, exactKeys("private")), task.Differs, `["private"]`)
	expectEqual(t, "what the last run lacks", copies(expectSuccess(t, s.task(task.Inspect, 4)).Missing),
		[]string{"source@"})
}

func TestOnlyTheLostItemIsHeld(t *testing.T) {
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	ctx := t.Context()
	a.fill(jetstream.StreamConfig{Name: "BIG"}, 10)
	a.fill(jetstream.StreamConfig{Name: "JOB"}, 1)
	queue := a.fill(jetstream.StreamConfig{Name: "QUEUE", Retention: jetstream.WorkQueuePolicy}, 1)

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)

	must.Do(a.DeleteStream(ctx, "JOB"))
	must.Do(
		must.Get(must.Get(queue.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker"})).Next()).DoubleAck(ctx),
	)

	a.add("BIG", 1)
	s.expectVerifiedBackup(t, 2)

	prune := s.keepLast(1)
	held := expectSuccess(t, prune).Held
	expectEqual(t, "held", copies(held), []string{"JOB@1"})
	expectEqual(t, "streams in the first run", len(must.Get(os.ReadDir(pathOf(s, 1, "streams/app")))), 1)

	inspect := s.task(task.Inspect, 0)
	expectEqual(t, "doubt", expectSuccess(t, inspect).Items[1].Problem, "run "+runName(2)+" no longer has it")
	inspect.Choice = task.BeforeLoss
	expectEqual(t, "choice", copies(expectSuccess(t, inspect).Items), []string{"BIG@2", "JOB@1", "QUEUE@2"})
	expectSuccess(t, s.restoreStreams(1, a, "JOB"))

	prune.Retention.Released = prune.Retention.LossToken(held[0])
	expectEqual(t, "held after the release", expectSuccess(t, prune).Held, nil)
	expectEqual(t, "runs", s.runs(t), []string{runName(2)})

	// A source that is unavailable has lost nothing.
	backup := s.task(task.Backup, 3)
	backup.NATS = nil
	backup.Unavailable = []task.Item{{Kind: task.Stream, Source: "app", Name: task.Any}}
	expectFailure(t, backup, task.SourceFailed, "app/*")
	expectEqual(t, "last verified", copies(expectSuccess(t, prune).Items), []string{"BIG@2", "QUEUE@2"})
}

// traffic returns the bytes uploaded to and downloaded from a bucket. observe sees each request that has succeeded.
func (g *garage) traffic(bucket string, observe func(*http.Request), action func()) (up, down int64) {
	var mutex sync.Mutex
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		forward()
		if strings.HasPrefix(r.URL.Path, "/"+bucket) {
			mutex.Lock()
			defer mutex.Unlock()
			length, _ := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64)
			up = up + r.ContentLength
			down = down + length
			observe(r)
		}
	}, action)

	mutex.Lock()
	defer mutex.Unlock()
	return up, down
}

// interrupt signals a Job after a number of requests for objects at the destination, and returns the bytes uploaded.
func (g *garage) interrupt(tb testing.TB, t task.Task, after int, signal syscall.Signal) int64 {
	tb.Helper()
	cmd := command(tb, t)
	started := make(chan struct{})
	up, _ := g.traffic(t.Destination.Bucket, func(r *http.Request) {
		<-started
		if strings.Contains(r.URL.Path, "/objects/") {
			after--
			if after == 0 {
				must.Do(cmd.Process.Signal(signal))
			}
		}
	}, func() {
		must.Do(cmd.Start())
		close(started)
		expectEqual(tb, "interrupted", cmd.Wait() != nil, true)
	})
	return up
}

// interruptThrice returns the upload of four attempts, relative to the bucket's data.
func interruptThrice(tb testing.TB, objects, size int, signal syscall.Signal) float64 {
	tb.Helper()
	g := startGarage(tb)
	source := g.bucket("source")
	target := g.bucket("target")
	seed(g, source, objects, size)
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	total := int64(0)
	for run := 1; run <= 3; run++ {
		total += g.interrupt(tb, s.task(task.Backup, run), objects/4, signal)
		expectEqual(tb, "never verified", copies(expectSuccess(tb, s.pruneAfter(run, 1)).Missing), []string{"source@"})
	}

	up, _ := g.traffic("backups", func(*http.Request) {}, func() { s.expectVerifiedBackup(tb, 4) })
	expectSuccess(tb, s.pruneAfter(4, 1))
	expectSuccess(tb, s.restoreBucket(4, target))
	expectEqual(tb, "objects", target.contents(), source.contents())
	return float64(total+up) / float64(objects*size)
}

func TestInterruptedBackupContinues(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	if ratio := interruptThrice(t, 400, 20_000, syscall.SIGTERM); ratio > 1.2 {
		t.Errorf("uploaded %.2f times the data", ratio)
	}
}

func TestInterruptedVerificationContinues(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarage(t)
	source := g.bucket("source")
	seed(g, source, 1200, 10)
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	g.interrupt(t, s.sample(1, 0), 1050, syscall.SIGKILL)
	expectSuccess(t, s.task(task.Backup, 2))

	first := "/backups/shop/nightly/runs/" + runName(1)
	expectEqual(t, "objects read", g.count(http.MethodGet, first, func() { expectSuccess(t, s.sample(2, 0)) }), 1200-1024)
}

func TestTrafficFollowsTheChange(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	a := startNATS(t, "", 1)[0]
	source := g.bucket("source")
	seed(g, source, 12, 10)
	fillOrders(a, 1)

	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource(), nats: a.asSource()}
	s.retention = onlyNewest
	transfers := func(run, percent int) (files []string) {
		g.traffic("backups", func(r *http.Request) {
			if strings.Contains(r.URL.Path, "/objects/") || strings.HasSuffix(r.URL.Path, ".s2") {
				files = append(files, r.Method+" "+filepath.Base(r.URL.Path))
			}
		}, func() {
			expectSuccess(t, s.task(task.Backup, run))
			expectSuccess(t, s.sample(run, percent))
		})
		return slices.Sorted(slices.Values(files))
	}

	first := transfers(1, 0)
	expectEqual(t, "transfers of the first run", len(first), 2*13)

	began := time.Now()
	half := transfers(2, 50)
	expectEqual(t, "the oldest check is the first", expectSuccess(t, s.keepLast(1)).Items[1].Checked.Before(began), true)
	expectEqual(t, "transfers of one rotation", slices.Sorted(slices.Values(append(half, transfers(3, 50)...))),
		first[:13])
	expectEqual(t, "the oldest check is the first", expectSuccess(t, s.keepLast(1)).Items[1].Checked.Before(began), false)

	// An acknowledgement changes a stream too. What an unverified run has written is still new for the next.
	source.put("new", "content")
	must.Do(must.Get(must.Get(a.Consumer(t.Context(), "ORDERS", "billing")).Next()).DoubleAck(t.Context()))
	expectSuccess(t, s.task(task.Backup, 4))
	expectEqual(t, "transfers after a change", transfers(5, 0), []string{"GET new", "GET stream.arc.s2"})
}

func TestDamagedArchiveIsNeitherInheritedNorChosen(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	fillOrders(a, 1)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.retention = onlyNewest
	s.expectVerifiedBackup(t, 1)

	damage(t, s, 1, "streams/app/ORDERS/stream.arc.s2", truncate)
	expectSuccess(t, s.task(task.Backup, 2))
	expectFailure(t, s.sample(2, 0), task.Corrupt, "truncated")
	expectEqual(t, "runs", s.runs(t), []string{runName(1) + "?", runName(2) + "?"})
	s.expectVerifiedBackup(t, 3)
}

func TestCopyOfAStreamFromALostDiskDoesNotDisplaceTheEarlierOne(t *testing.T) {
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	fillOrders(a, 1)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)

	backup := s.task(task.Backup, 2)
	backup.NATS[0].Damaged = map[string][]string{task.UnreplicatedID("ORDERS"): {task.Any}}
	expectFailure(t, backup, task.SourceFailed, "lost disk")
	expectFailure(t, s.task(task.Verify, 2), task.SourceFailed, "")

	expectEqual(t, "last verified", copies(expectSuccess(t, s.keepLast(1)).Items), []string{"ORDERS@1"})
}

func TestCopyOfADamagedLeaderIsNotVerified(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	a := startNATS(t, "", 3)[0]
	g := gomega.NewWithT(t)

	a.fill(jetstream.StreamConfig{Name: "BIG", Replicas: 3}, 0)
	a.publish(1500, func(int) (string, []byte) { return "BIG", random(20_000) })
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)

	name := a.info("BIG").Cluster.Leader
	leader := a.servers[slices.IndexFunc(a.servers, func(server *realnats.Server) bool { return server.Name == name })]
	run := s.damageBlock(t, leader)
	expectUnverified := func() {
		expectFailure(t, s.task(task.Verify, run), task.SourceFailed, "other replicas may have")
		expectEqual(t, "last verified", copies(expectSuccess(t, s.keepLast(1)).Items), []string{"BIG@1"})
		run++
	}

	expectUnverified()
	const (
		toDamagedReplica = true
		toIntactReplica  = false
	)
	moveLeader := func(isDamaged bool) {
		g.Eventually(func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			stream, err := a.Stream(ctx, "BIG")
			if err != nil || stream.CachedInfo().Cluster.Leader == "" {
				return false
			}
			isRight := (stream.CachedInfo().Cluster.Leader == name) == isDamaged
			if !isRight {
				request := map[bool]string{true: `{"placement":{"preferred":"` + name + `"}}`}[isDamaged]
				_, _ = a.Conn().RequestWithContext(ctx, "$JS.API.STREAM.LEADER.STEPDOWN.BIG", []byte(request))
			}
			return isRight
		}, 2*time.Minute, time.Second).Should(gomega.BeTrue())
	}

	must.Do(errors.Join(leader.Stop(), os.Remove(storeFile(leader, "index.db")), leader.Start()))
	moveLeader(toDamagedReplica)
	expectFailure(t, s.task(task.Backup, run), task.SourceFailed, "has lost")
	expectUnverified()

	moveLeader(toIntactReplica)
	expectEqual(t, "messages from another leader", s.expectVerifiedBackup(t, run).Items[0].Entries, 1500)

	moveLeader(toDamagedReplica)
	expectFailure(t, s.task(task.Backup, run+1), task.SourceFailed, "has lost")
}

func TestMessagesRemovedDuringABackupAreNoDamage(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	a := startNATS(t, "", 1)[0]
	stream := a.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	a.publish(300, func(int) (string, []byte) { return "BIG", random(100_000) })

	s := schedule{Destination: directory(t, ""), nats: a.pausing(t, towardsClient, 256<<10, func() {
		must.Do(errors.Join(stream.DeleteMsg(t.Context(), 299), stream.Purge(t.Context(), jetstream.WithPurgeSequence(280))))
		a.add("BIG", 5)
	}).asSource()}
	expectEqual(t, "messages were skipped", s.expectVerifiedBackup(t, 1).Items[0].Entries < 299, true)
}

func storeFile(server *realnats.Server, name string) string {
	return must.Get(filepath.Glob(filepath.Dir(server.Log()) + "/jetstream/jetstream/*/streams/BIG/msgs/" + name))[0]
}

// damageBlock changes one bit of the stream BIG, and returns the first run that lacks messages.
func (s schedule) damageBlock(t *testing.T, leader *realnats.Server) int {
	t.Helper()
	g := gomega.NewWithT(t)

	run := 1
	block := storeFile(leader, "2.blk")
	must.Do(os.WriteFile(block, flip(must.Get(os.ReadFile(block))), 0o600))
	g.Eventually(func() int64 { // once the block has left the server's cache
		run += nextMonth // only a full copy reads the block
		return attempt(t, s.task(task.Backup, run)).Items[0].Entries
	}, 2*time.Minute, 15*time.Second).Should(gomega.BeNumerically("<", 1500))
	return run
}

func TestRestartDoesNotReleaseTheLastCompleteCopy(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	a := startNATS(t, "", 1)[0]
	a.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	a.publish(1500, func(int) (string, []byte) { return "BIG", random(20_000) })
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)

	server := a.servers[0]
	unaware := schedule{Destination: directory(t, ""), nats: a.asSource()}
	unaware.expectVerifiedBackup(t, 1)

	run := s.damageBlock(t, server)
	// Without its index, the server checks the block and drops the rest of it. It reports no loss then.
	must.Do(server.Stop())
	must.Do(os.Remove(storeFile(server, "index.db")))
	must.Do(server.Start())
	for _, s := range []schedule{s, unaware} {
		expectEqual(t, "many messages are gone", s.expectVerifiedBackup(t, run+1).Items[0].Entries < 1499, true)
		expectEqual(t, "held", copies(expectSuccess(t, s.keepLast(1)).Held), []string{"BIG@1"})
	}
}

func TestFailedAttemptIsNotWasted(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	a := startNATS(t, "", 1)[0]
	source := g.bucket("source")
	seed(g, source, 12, 10)
	fillOrders(a, 1)

	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: a.asSource(), garage: source.asSource()}
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if strings.HasSuffix(r.URL.Path, "files.txt") {
			w.WriteHeader(http.StatusBadRequest)
		} else {
			forward()
		}
	}, func() { expectFailure(t, s.task(task.Backup, 1), task.DestinationFailed, "400") })

	expectSuccess(t, s.pruneAfter(1, 1))
	s.nats[0].Connection.Seed = []byte("invalid")
	expectEqual(t, "downloads", g.count(http.MethodGet, "/source/", func() {
		expectFailure(t, s.task(task.Backup, 2), task.SourceFailed, "app/*")
	}), 0)
	expectEqual(t, "verified", copies(expectSuccess(t, s.sample(2, 0)).Items), []string{"ORDERS@1", "source@2"})

	// Nor does one unavailable target stop a restore.
	restore := s.restoreBucket(2, g.bucket("target"))
	restore.NATS = s.restoreStreams(1, &account{Connection: s.nats[0].Connection}, "ORDERS").NATS
	expectEqual(t, "restored", copies(expectFailure(t, restore, task.SourceFailed, "ORDERS").Items), []string{"source@2"})
}
