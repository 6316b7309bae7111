//go:build linux && integration

package scrub

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A lab is a standalone server.
type lab struct {
	*gomega.WithT
	tb     testing.TB
	server *realnats.Server
	js     jetstream.JetStream
	store  Store
}

// start runs a server, with encryption unless cipher is "".
func start(tb testing.TB, program, cipher string) *lab {
	tb.Helper()
	l := &lab{WithT: gomega.NewWithT(tb), tb: tb}
	servers, err := realnats.Make(program, tb.TempDir(), 1, func(dir string) map[string]any {
		l.store.Dir = filepath.Join(dir, "jetstream")
		settings := map[string]any{"store_dir": dir, "sync_interval": "1s"}
		if cipher != "" {
			settings["key"] = "secret"
			settings["cipher"] = cipher
			l.store.Keys = [][]byte{[]byte("another"), []byte("secret")}
		}
		return map[string]any{"jetstream": settings}
	})

	l.ok(nil, err)
	l.server = servers[0]
	tb.Cleanup(func() { _ = l.server.Kill() })
	l.startServer()
	l.store.Query = func(ctx context.Context) (Server, error) { return Query(ctx, l.server.URL) }
	return l
}

// startServer also opens a new connection. An earlier one loses a request until it notices that its server has stopped.
func (l *lab) startServer() {
	l.ok(nil, l.server.Start())

	var conn *nats.Conn
	l.Eventually(func() (err error) {
		conn, err = nats.Connect(l.server.Client)
		return err
	}, time.Minute).Should(gomega.Succeed())
	l.tb.Cleanup(conn.Close)

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	l.ok(nil, err)
	l.js = js
}

func (l *lab) ok(_ any, err error) {
	l.tb.Helper()
	l.Expect(err).NotTo(gomega.HaveOccurred())
}

func (l *lab) scan(request Request) Report {
	report, err := l.store.Scan(l.tb.Context(), request, func(Progress) {})
	l.ok(nil, err)
	return report
}

// create adds a stream with the smallest blocks, of 32 kB.
func (l *lab) create(config jetstream.StreamConfig) jetstream.Stream {
	config.Subjects = []string{config.Name + ".>"}
	config.MaxBytes = 120_000
	stream, err := l.js.CreateStream(l.tb.Context(), config)
	l.ok(nil, err)
	return stream
}

// publish sends a small message, which has headers if the key is odd.
func (l *lab) publish(stream string, key int) uint64 {
	m := &nats.Msg{Subject: fmt.Sprint(stream, ".", key), Data: fmt.Appendf(nil, "%19d%100d", rand.Int64(), key)}
	if key%2 == 1 {
		m.Header = nats.Header{"Key": {"value"}}
	}
	ack, err := l.js.PublishMsg(l.tb.Context(), m)
	l.ok(nil, err)
	return ack.Sequence
}

// stop ends the server, and makes scans use its last state. It returns the blocks of the stream S.
func (l *lab) stop() (*Server, []string) {
	state, err := l.store.Query(l.tb.Context())
	l.ok(nil, err)
	l.ok(nil, l.server.Stop())
	l.store.Query = func(context.Context) (Server, error) { return state, nil }
	l.Expect(l.scan(Request{})).To(gomega.Equal(Report{Intact: 1}))

	blocks, _ := filepath.Glob(l.store.Dir + "/$G/streams/S/msgs/*.blk")
	l.Expect(len(blocks)).To(gomega.BeNumerically(">", 2))
	return &state, blocks
}

func (l *lab) read(path string) []byte {
	data, err := os.ReadFile(path)
	l.ok(nil, err)
	return data
}

// decoded returns the records of the stream S as the server would see them, and how many blocks were compressed.
func (l *lab) decoded() (all []byte, compressed int) {
	s := scan{Store: l.store, onProgress: func(Progress) {}}
	id := StreamID{Account: "$G", Name: "S"}
	numbers, _, _ := s.blocks(id)
	for _, number := range numbers {
		data, err := s.readPlaintext(l.tb.Context(), id, number)
		l.ok(nil, err)
		if bytes.HasPrefix(data, []byte("cmp")) {
			compressed++
		}
		data, err = s.parser.decompress(data)
		l.ok(nil, err)
		all = append(all, data...)
	}
	return all, compressed
}

func TestEveryFlippedBitIsReportedOrHarmless(t *testing.T) {
	tier.Exhaustive(t)
	for version, program := range realnats.Programs(t) {
		for _, cipher := range []string{"", "chacha", "aes"} {
			for _, compression := range []jetstream.StoreCompression{jetstream.NoCompression, jetstream.S2Compression} {
				t.Run(fmt.Sprint(version, " ", cipher, " ", compression), func(t *testing.T) {
					t.Parallel()
					start(t, program, cipher).expectFlippedBitsReportedOrHarmless(compression)
				})
			}
		}
	}
}

func (l *lab) expectFlippedBitsReportedOrHarmless(compression jetstream.StoreCompression) {
	l.create(jetstream.StreamConfig{Name: "S", Compression: compression})
	for i := range 420 {
		l.publish("S", i%150)
	}
	_, blocks := l.stop()
	original, compressed := l.decoded()
	l.Expect(compressed > 0).To(gomega.Equal(compression == jetstream.S2Compression))

	var ends []int
	total := 0
	for _, block := range blocks {
		total += len(l.read(block))
		ends = append(ends, total)
	}

	outcomes := map[string]int{}
	for range 1000 {
		at := rand.N(total)
		bit := byte(1) << rand.N(8)
		i, _ := slices.BinarySearch(ends, at+1)
		l.flip(blocks[i], ends[i]-at, bit)

		switch found := l.scan(Request{}).Streams; {
		case len(found) == 0:
			now, _ := l.decoded()
			l.Expect(bytes.Equal(now, original)).To(gomega.BeTrue(), "bit %d at %d of %v", bit, at, ends)
			outcomes["harmless"]++
		case found[0].Damage != "":
			outcomes["damaged"]++
		default:
			l.Expect(found[0].Unverified).To(gomega.ContainSubstring("header length"))
			outcomes["unverified"]++
		}

		l.flip(blocks[i], ends[i]-at, bit)
	}

	l.Expect(l.scan(Request{}).Streams).To(gomega.BeEmpty())
	l.tb.Log(outcomes)
}

func (l *lab) flip(path string, fromEnd int, bit byte) {
	data := l.read(path)
	at := len(data) - fromEnd
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	l.ok(nil, err)
	l.ok(file.WriteAt([]byte{data[at] ^ bit}, int64(at)))
	l.ok(nil, file.Close())
}

func TestLostFilesAreReported(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "chacha")
	stream := l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})
	for i := range 300 {
		l.publish("S", i)
		l.publish("S", 0)
	}
	l.ok(nil, stream.DeleteMsg(t.Context(), 5))
	l.ok(nil, stream.SecureDeleteMsg(t.Context(), 7))
	l.publish("S", 0) // so that the last block has more than deletions
	state, blocks := l.stop()

	found := l.scan(Request{Streams: []StreamID{{Account: "$G", Name: "S"}}}).Streams[0]
	l.Expect(found.Sequences.Readable.Count()).To(gomega.BeEquivalentTo(298))

	isDamaged := gomega.HaveExactElements(gomega.HaveField("Damage", gomega.Not(gomega.BeEmpty())))
	for _, path := range append(blocks, strings.TrimSuffix(blocks[0], "blk")+"key") {
		data := l.read(path)
		for _, size := range []int{len(data) - 1, 0} {
			l.ok(nil, os.Truncate(path, int64(size)))
			l.Expect(l.scan(Request{}).Streams).To(isDamaged, "%s with %d of %d bytes", path, size, len(data))
		}

		l.ok(nil, os.Remove(path))
		l.Expect(l.scan(Request{}).Streams).To(isDamaged, path)

		l.ok(nil, os.WriteFile(path, data, 0o600))
	}

	t.Log("What the reader cannot judge is unverified.")
	expectUnverified := func(why string) {
		l.Expect(l.scan(Request{}).Streams).To(gomega.HaveExactElements(gomega.And(
			gomega.HaveField("Damage", ""), gomega.HaveField("Unverified", gomega.ContainSubstring(why)))))
	}
	l.flip(blocks[0], 1, 1)

	state.Version = "2.99.0"
	expectUnverified("format")

	l.store.Keys = nil
	expectUnverified("encryption key")

	state.Streams = nil
	expectUnverified("not loaded")
}

func TestMissingFileOfABusyBucketIsReported(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	stream := l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})
	for i := range 500 {
		l.publish("S", i)
	}

	// Each query sees enough overwrites to hide a block from the count, and to leave gaps between the later blocks.
	query := l.store.Query
	var queries, purged uint64
	l.store.Query = func(ctx context.Context) (Server, error) {
		for range 500 {
			l.publish("S", 499)
		}
		queries++
		if queries > 2 && l.store.IndexInterval > 0 { // a purge writes the index, as the server does every two minutes
			purged++
			l.ok(nil, stream.Purge(ctx, jetstream.WithPurgeSequence(purged+1)))
		}
		return query(ctx)
	}

	scan := func(indexInterval time.Duration) []Stream {
		queries = 0
		l.store.IndexInterval = indexInterval
		return l.scan(Request{}).Streams
	}

	l.Expect(scan(0)).To(gomega.ConsistOf(gomega.HaveField("Unverified", gomega.ContainSubstring("no index"))))
	l.Expect(scan(time.Hour)).To(gomega.BeEmpty())

	l.ok(nil, os.Remove(l.store.Dir+"/$G/streams/S/msgs/2.blk"))
	l.Expect(scan(0)).To(gomega.ConsistOf(gomega.HaveField("Unverified", gomega.ContainSubstring("no index"))))
	l.Expect(scan(time.Hour)).To(gomega.ConsistOf(gomega.HaveField("Damage", gomega.HavePrefix("no record of"))))
}

func TestOldValuesDoNotHideAMissingFile(t *testing.T) {
	t.Run("limit per subject", func(t *testing.T) {
		l := start(t, os.Getenv(realnats.ProgramVariable), "")
		l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})
		l.expectLostOverwritesReported(nil)
	})
	t.Run("rollup", func(t *testing.T) {
		l := start(t, os.Getenv(realnats.ProgramVariable), "")
		l.create(jetstream.StreamConfig{Name: "S", AllowRollup: true})
		l.expectLostOverwritesReported(nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}})
	})
}

func (l *lab) expectLostOverwritesReported(header nats.Header) {
	for _, key := range "abc" + "def" + "ghi" + "beh" + "j" { // three to a block
		m := &nats.Msg{Subject: "S." + string(key), Header: header, Data: make([]byte, 10_000)}
		l.ok(l.js.PublishMsg(l.tb.Context(), m))
	}
	state, blocks := l.stop()

	// The index appears only after the files have been read.
	path := filepath.Join(filepath.Dir(blocks[0]), indexFile)
	written := l.read(path)
	l.store.IndexInterval = time.Hour
	scan := func() []Stream {
		l.ok(nil, os.Remove(path))
		queries := 0
		l.store.Query = func(context.Context) (Server, error) {
			queries++
			if queries > 1 {
				return *state, os.WriteFile(path, written, 0o600)
			}
			return *state, nil
		}
		return l.scan(Request{}).Streams
	}

	l.Expect(scan()).To(gomega.BeEmpty())

	l.ok(nil, os.Remove(blocks[3]))
	l.Expect(scan()).To(gomega.ConsistOf(gomega.HaveField("Damage", gomega.HaveSuffix("(sequence 10-12)"))))

	l.tb.Log("No index ever appears.")
	l.ok(nil, os.Remove(path))
	l.store.IndexInterval = 0
	l.store.Query = func(context.Context) (Server, error) { return *state, nil }
	l.Expect(l.scan(Request{}).Streams).To(gomega.ConsistOf(gomega.And(
		gomega.HaveField("Unverified", gomega.ContainSubstring("no index")), gomega.HaveField("NeedsComparison", false))))

	state.Streams[StreamID{Account: "$G", Name: "S"}].Config.Replicas = 3
	l.Expect(l.scan(Request{}).Streams).To(gomega.ConsistOf(gomega.HaveField("NeedsComparison", true)))
}

func TestIdleBucketIsIntactOnceTheServerHasWrittenItsIndex(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1, AllowRollup: true})
	for i := range 1000 { // the server removes the blocks between the first and the last
		l.publish("S", min(i, 10))
	}

	l.Expect(l.scan(Request{}).Streams).To(gomega.ConsistOf(gomega.HaveField("IsIntact()", false)), "without waiting")

	l.store.Settle = time.Second
	l.store.IndexInterval = 3 * time.Minute
	l.Expect(l.scan(Request{})).To(gomega.Equal(Report{Intact: 1}))
}

func TestReportNamesAStreamWithTooManySubjects(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	stream, err := l.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", Subjects: []string{"S.>"}})
	l.ok(nil, err)
	const batch = 5000 // the server drops messages if too many wait for the stream
	for i := range maxSubjects {
		if (i+1)%batch == 0 {
			l.publish("S", i)
		} else {
			l.ok(nil, l.js.Conn().Publish(fmt.Sprint("S.", i), nil))
		}
	}
	l.Expect(stream.Info(t.Context())).To(gomega.HaveField("State.NumSubjects", gomega.BeEquivalentTo(maxSubjects)))
	l.Expect(l.scan(Request{})).To(gomega.Equal(Report{Intact: 1}))

	l.publish("S", maxSubjects)

	l.Expect(l.scan(Request{}).UncheckedSubjects).To(gomega.ConsistOf(StreamID{Account: "$G", Name: "S"}))
}

func TestTrimmedStreamHasEveryReadableMessage(t *testing.T) {
	for _, compression := range []jetstream.StoreCompression{jetstream.NoCompression, jetstream.S2Compression} {
		l := start(t, os.Getenv(realnats.ProgramVariable), "")
		stream := l.create(jetstream.StreamConfig{Name: "S", Compression: compression, MaxMsgsPerSubject: 1})
		for i := range 680 {
			l.publish("S", i)
		}
		l.ok(nil, stream.DeleteMsg(t.Context(), l.publish("S", 5))) // only the index knows that the first value is gone
		live := l.store.Query
		_, blocks := l.stop()
		l.flip(blocks[0], 1, 1)
		l.ok(nil, os.Remove(blocks[1]))
		l.flip(blocks[2], 20, 1)

		request := Request{Streams: []StreamID{{Account: "$G", Name: "S"}}}
		before := l.scan(request).Streams[0].Sequences
		l.Expect(before.CanTrim).To(gomega.BeTrue())
		l.Expect(before.Readable.Count() + before.Lost.Count()).To(gomega.BeEquivalentTo(679))

		l.ok(nil, l.store.Trim(t.Context(), request.Streams[0], func(cut Cut) error {
			if len(cut.New) == 0 {
				return os.Remove(cut.Path)
			}
			return os.WriteFile(cut.Path, cut.New, 0o600)
		}))

		l.startServer()
		l.store.Query = live
		counted := gomega.HaveField("State.Messages", before.Readable.Count())
		l.Eventually(live, time.Minute).WithArguments(t.Context()).
			Should(gomega.HaveField("Streams", gomega.ConsistOf(counted)))

		// A scan needs the next index. The server writes that after two minutes, or when it stops.
		state, err := live(t.Context())
		l.ok(nil, err)
		l.ok(nil, l.server.Stop())
		l.store.Query = func(context.Context) (Server, error) { return state, nil }
		l.Expect(l.scan(request).Streams).To(gomega.ConsistOf(gomega.And(
			gomega.HaveField("IsIntact()", true), gomega.HaveField("Sequences.Readable", before.Readable))))
	}
}

// BenchmarkNATSScrub scans 2 GB that are not in the page cache, and then publishes beside a scan at the default rate.
func BenchmarkNATSScrub(b *testing.B) {
	l := start(b, os.Getenv(realnats.ProgramVariable), "")
	l.ok(l.js.CreateStream(b.Context(), jetstream.StreamConfig{Name: "S"}))
	l.ok(nil, realnats.Publish(b.Context(), l.js, "S", 1, 100_000))

	blocks, _ := filepath.Glob(l.store.Dir + "/$G/streams/S/msgs/*.blk")
	each := func(do func(*os.File)) {
		for _, block := range blocks {
			file, err := os.Open(block)
			l.ok(nil, err)
			do(file)
			l.ok(nil, file.Close())
		}
	}

	cold := func(do func()) float64 {
		each(func(file *os.File) {
			l.ok(nil, file.Sync())
			l.ok(nil, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
		})
		begin := time.Now()
		do()
		return time.Since(begin).Seconds()
	}

	scanning := cold(func() { l.Expect(l.scan(Request{}).Intact).To(gomega.Equal(1)) })
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	buffer := make([]byte, 8<<20)
	reading := cold(func() { each(func(file *os.File) { l.ok(file.Read(buffer)) }) })
	b.ReportMetric(scanning, "scan-s")
	b.ReportMetric(scanning/reading, "time/read")
	b.ReportMetric(float64(memory.HeapSys>>20), "heap-MiB")

	l.create(jetstream.StreamConfig{Name: "load"})
	var alone, beside float64
	for range 8 {
		cold(func() { alone += l.publishFor(time.Second) })
		ctx, cancel := context.WithCancel(b.Context())
		go func() { _, _ = l.store.Scan(ctx, Request{BytesPerSecond: 32 << 20}, func(Progress) {}) }()
		beside += l.publishFor(time.Second)
		cancel()
	}

	b.ReportMetric(100*(1-beside/alone), "publish-loss-%")
}

func (l *lab) publishFor(duration time.Duration) (count float64) {
	for begin := time.Now(); time.Since(begin) < duration; count++ {
		l.publish("load", 0)
	}
	return count
}
