//go:build linux && integration

package scrub

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An application uses one stream in random legal ways. It ignores refusals, such as that of a missing message.
type application struct {
	js     jetstream.JetStream
	config jetstream.StreamConfig
	// lifetime is the average number of steps after which it recreates its stream, or 0.
	lifetime int
	// isLarge makes it keep its messages for long, and fill blocks that are large enough for the server to compact.
	isLarge bool
	stream  jetstream.Stream
	last    uint64
	stored  atomic.Int64
}

func (a *application) run(ctx context.Context) {
	for ctx.Err() == nil {
		if a.stream == nil {
			a.stream, _ = a.js.CreateStream(ctx, a.config)
			continue
		}

		switch roll := rand.N(1000); {
		case a.lifetime > 0 && rand.N(a.lifetime) == 0:
			_ = a.js.DeleteStream(ctx, a.config.Name)
			a.stream = nil
		case roll < 2 && !a.isLarge:
			a.purge(ctx)
		case roll < 6:
			a.reconfigure(ctx)
		case roll < 30:
			a.publishBatch(ctx)
		case roll < 60:
			a.consume(ctx)
		case roll < 160:
			a.delete(ctx)
		default:
			a.publish(ctx, a.message())
		}
	}
}

func (a *application) subject() string { return fmt.Sprint(a.config.Name, ".", rand.N(300)) }

func (a *application) message() *nats.Msg {
	payloads := []string{"", "\r\n", "GET / HTTP/1.1\r\n\r\n", "cmp\x01", strings.Repeat("x", rand.N(400))}
	m := nats.NewMsg(a.subject())
	m.Data = []byte(payloads[min(rand.N(12), len(payloads)-1)])
	if a.isLarge {
		m.Data = bytes.Repeat(m.Data, 50)
	}

	switch roll := rand.N(20); {
	case roll == 0 && a.config.AllowRollup:
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	case roll < 4 && a.config.AllowMsgTTL:
		m.Header.Set(jetstream.MsgTTLHeader, "1s")
	case roll < 10:
		m.Header.Set("Key", strings.Repeat("v", rand.N(40)))
	}
	return m
}

func (a *application) publish(ctx context.Context, m *nats.Msg) {
	if ack, err := a.js.PublishMsg(ctx, m); err == nil {
		a.last = ack.Sequence
		a.stored.Add(1)
	}
}

// publishBatch sends an atomic batch, and abandons some.
func (a *application) publishBatch(ctx context.Context) {
	id := strconv.Itoa(rand.Int())
	size := 2 + rand.N(10)
	for i := 1; i <= size; i++ {
		m := a.message()
		m.Header.Set("Nats-Batch-Id", id)
		m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i))
		if i < size || rand.N(20) == 0 {
			_ = a.js.Conn().PublishMsg(m)
			continue
		}
		m.Header.Set("Nats-Batch-Commit", "1")
		a.publish(ctx, m)
	}
}

func (a *application) purge(ctx context.Context) {
	options := []jetstream.StreamPurgeOpt{
		jetstream.WithPurgeKeep(0),
		jetstream.WithPurgeKeep(rand.Uint64N(500)),
		jetstream.WithPurgeSequence(a.recent()),
		jetstream.WithPurgeSubject(a.subject()),
	}
	_ = a.stream.Purge(ctx, options[rand.N(len(options))])
}

func (a *application) recent() uint64 { return a.last - rand.Uint64N(min(a.last, 400)+1) }

func (a *application) delete(ctx context.Context) {
	switch {
	case a.config.MaxMsgsPerSubject > 0: // a deletion by sequence can hang the server: see nats-limits.md
	case rand.N(10) == 0:
		_ = a.stream.SecureDeleteMsg(ctx, a.recent())
	default:
		_ = a.stream.DeleteMsg(ctx, a.recent())
	}
}

func (a *application) reconfigure(ctx context.Context) {
	a.config.Compression = jetstream.StoreCompression(rand.N(2))
	if !a.isLarge {
		a.config.MaxMsgs = []int64{-1, 50, 2000}[rand.N(3)]
		a.config.MaxAge = []time.Duration{0, time.Second, time.Hour}[rand.N(3)]
	}
	if a.config.MaxMsgsPerSubject > 0 {
		a.config.MaxMsgsPerSubject = 1 + rand.Int64N(3)
	}
	_, _ = a.js.UpdateStream(ctx, a.config)
}

// consume acknowledges most of the waiting messages, and sometimes deletes its consumer.
func (a *application) consume(ctx context.Context) {
	consumer, err := a.stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker"})
	if err != nil {
		return
	}
	batch, err := consumer.FetchNoWait(60)
	if err != nil {
		return
	}

	for m := range batch.Messages() {
		if rand.N(100) > 0 {
			_ = m.Ack()
		}
	}
	if rand.N(50) == 0 {
		_ = a.stream.DeleteConsumer(ctx, "worker")
	}
}

func applications(js jetstream.JetStream, isLarge bool) []*application {
	all := []*application{
		{config: jetstream.StreamConfig{Name: "log", FirstSeq: 1000}},
		{config: jetstream.StreamConfig{Name: "async", PersistMode: jetstream.AsyncPersistMode}},
		{config: jetstream.StreamConfig{Name: "bucket", MaxMsgsPerSubject: 1, AllowRollup: true}},
		{config: jetstream.StreamConfig{Name: "ttl", AllowMsgTTL: true, SubjectDeleteMarkerTTL: time.Second}},
		{config: jetstream.StreamConfig{Name: "queue", Retention: jetstream.WorkQueuePolicy}},
		{config: jetstream.StreamConfig{Name: "interest", Retention: jetstream.InterestPolicy}},
		{config: jetstream.StreamConfig{Name: "brief"}, lifetime: 20},
		{config: jetstream.StreamConfig{Name: "job"}, lifetime: 1000},
	}

	for _, a := range all {
		a.js = js
		a.config.Subjects = []string{a.config.Name + ".>"}
		a.config.MaxBytes = 120_000 // for the smallest blocks
		a.isLarge = isLarge
		if isLarge {
			a.config.MaxBytes = 12 << 20
		}
		a.config.Duplicates = time.Second
		a.config.AllowAtomicPublish = a.config.PersistMode != jetstream.AsyncPersistMode
	}
	return all
}

func TestLegalUseCausesNoFinding(t *testing.T) {
	tier.Exhaustive(t)
	for _, cipher := range []string{"", "aes"} {
		t.Run("cipher "+cipher, func(t *testing.T) {
			t.Parallel()
			start(t, os.Getenv(realnats.ProgramVariable), cipher).expectNoFindingUnderLegalUse(smallLoad, 100)
		})
	}
}

func TestLegalUseOfLargeStreamsCausesNoFinding(t *testing.T) {
	tier.FullOnly(t) // without purges, the scans wait for the next index
	start(t, os.Getenv(realnats.ProgramVariable), "chacha").expectNoFindingUnderLegalUse(largeLoad, 15)
}

const (
	largeLoad = true
	smallLoad = false
)

// expectNoFindingUnderLegalUse starts scans for 15 seconds while the applications run.
func (l *lab) expectNoFindingUnderLegalUse(isLarge bool, count int) {
	l.store.Settle = time.Second // as in the sidecar, because a loaded machine can pause the server within a write
	l.store.IndexInterval = 3 * time.Minute

	ctx, cancel := context.WithCancel(l.tb.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()

	all := applications(l.js, isLarge)
	for _, a := range all {
		running.Go(func() { a.run(ctx) })
	}
	for _, a := range all {
		l.Eventually(a.stored.Load, time.Minute).Should(gomega.BeNumerically(">", 100), a.config.Name)
	}

	origin := &jetstream.StreamSource{Name: "log"}
	for _, config := range []jetstream.StreamConfig{
		{Name: "mirror", Mirror: origin, MaxBytes: 120_000},
		{Name: "source", Sources: []*jetstream.StreamSource{origin}, MaxBytes: 120_000},
	} {
		l.ok(l.js.CreateStream(ctx, config))
	}

	reports := make([]Report, count)
	errs := make([]error, len(reports))
	var scans sync.WaitGroup
	starts := time.Tick(15 * time.Second / time.Duration(count))
	for i := range reports {
		scans.Go(func() { reports[i], errs[i] = l.store.Scan(ctx, Request{}, func(Progress) {}) })
		<-starts
	}
	scans.Wait()

	l.Expect(errs).To(gomega.HaveEach(gomega.Succeed()))
	for _, report := range reports {
		l.Expect(report.Streams).To(gomega.BeEmpty())
		l.Expect(report.Intact).To(gomega.BeNumerically(">=", len(all)))
	}

	if isLarge { // the counts of an idle stream must be exact
		cancel()
		running.Wait()
		l.Expect(l.scan(Request{}).Streams).To(gomega.BeEmpty())
	}
}

func TestRecordThatIsWrittenSlowlyIsNotCorrupt(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	l.create(jetstream.StreamConfig{Name: "S"})
	for i := range 500 {
		l.publish("S", i)
	}
	_, blocks := l.stop()
	last := blocks[len(blocks)-1]
	complete := l.read(last)
	l.ok(nil, os.Truncate(last, int64(os.Getpagesize())))

	l.store.Settle = 100 * time.Millisecond
	time.AfterFunc(10*l.store.Settle, func() { _ = os.WriteFile(last, complete, 0o600) })
	l.Expect(l.scan(Request{})).To(gomega.Equal(Report{Intact: 1}))

	l.ok(nil, os.Truncate(last, int64(os.Getpagesize())))
	l.store.Settle = 0
	l.Expect(l.scan(Request{}).Streams).To(gomega.ConsistOf(gomega.HaveField("Damage", gomega.HavePrefix("corrupt"))))
}

func TestFileThatOneListingMissedIsNotLost(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	stream := l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})
	for i := range 500 {
		l.publish("S", i)
	}
	block := l.store.Dir + "/$G/streams/S/msgs/2.blk"
	l.ok(nil, os.Rename(block, block+".hidden"))

	// Overwrites hide the block from the count, so that only the index can show a loss.
	query := l.store.Query
	queries := 0
	l.store.IndexInterval = time.Hour

	l.store.Query = func(ctx context.Context) (Server, error) {
		for range 500 {
			l.publish("S", 499)
		}
		queries++
		if queries == 2 {
			l.ok(nil, os.Rename(block+".hidden", block))
		}
		if queries > 2 { // a purge writes the index
			l.ok(nil, stream.Purge(ctx, jetstream.WithPurgeSequence(uint64(queries))))
		}
		return query(ctx)
	}

	l.Expect(l.scan(Request{})).To(gomega.Equal(Report{Intact: 1}))
}
