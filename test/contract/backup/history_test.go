//go:build integration

package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestRandomHistoryIsRestored(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	expectHistoryIsRestored(t, tier.Seed(), 16)
}

func TestLongRandomHistoriesAreRestored(t *testing.T) {
	tier.FullOnly(t)
	for i := range uint64(3) {
		seed := 1000*tier.Seed() + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			expectHistoryIsRestored(t, seed, 50)
		})
	}
}

// expectHistoryIsRestored changes streams at random between backups, some of which are killed or never verified.
// After each prune, every retained copy must restore what a stock client read from its stream.
func expectHistoryIsRestored(t *testing.T, seed uint64, runs int) {
	t.Helper()
	accounts := startNATS(t, "", 1)
	h := &history{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), source: accounts[0]}
	s := schedule{Destination: directory(t, ""), nats: h.source.asSource()}
	for _, name := range historyStreams {
		h.create(name)
	}

	had := map[string]map[string][]string{} // by run and stream
	increments := map[string]bool{}
	for run := 1; run <= runs; run++ {
		for range h.IntN(12) {
			h.change(historyStreams[h.IntN(len(historyStreams))])
		}
		had[runName(run)] = h.source.contentsOf(historyStreams...)
		h.backUp(s, run)
		for _, name := range s.increments() {
			increments[name] = true
		}
		if h.IntN(6) > 0 && run < runs {
			continue
		}

		expectSuccess(t, s.pruneAfter(run, 1+h.IntN(6)))
		for _, retained := range expectSuccess(t, s.task(task.Inspect, 0)).Runs {
			expectRunRestores(t, s, retained.Name, accounts[1], had[retained.Name])
		}
	}

	t.Logf("%d increments in %d runs", len(increments), runs)
	if len(increments) < runs/2 {
		t.Errorf("increments = %d, want at least %d", len(increments), runs/2)
	}
}

func expectRunRestores(t *testing.T, s schedule, run string, into *account, want map[string][]string) {
	t.Helper()
	inspect := s.task(task.Inspect, 0)
	inspect.Run = run
	var names []string
	for _, item := range expectSuccess(t, inspect).Items {
		names = append(names, item.Name)
	}

	restore := s.restoreStreams(0, into, names...)
	restore.Run = run
	restore.Workers = len(names)
	expectSuccess(t, restore)

	for name, got := range into.contentsOf(names...) {
		expectEqual(t, name+" of run "+run, got, want[name])
		must.Do(into.DeleteStream(t.Context(), name))
	}
}

// contentsOf describes each stream with its limits, its messages and its consumers.
func (a *account) contentsOf(names ...string) map[string][]string {
	ctx := context.Background()
	all := map[string][]string{}
	for _, name := range names {
		stream := must.Get(a.Stream(ctx, name))
		info := stream.CachedInfo()
		lines := []string{fmt.Sprint("last sequence ", info.State.LastSeq, ", limit ", info.Config.MaxMsgs)}
		for _, m := range storedMessages(stream) {
			lines = append(lines, fmt.Sprint(m.Sequence, " ", m.Subject, " ", m.Time.UnixNano(), m.Header, abridge(m.Data)))
		}
		for c := range stream.ListConsumers(ctx).Info() {
			if c.Config.Durable != "" {
				lines = append(lines, fmt.Sprintf("consumer %s: %d deliveries, %d unacknowledged, %d waiting",
					c.Name, c.Delivered.Consumer, c.NumAckPending, c.NumPending))
			}
		}
		slices.Sort(lines)
		all[name] = lines
	}
	return all
}

func storedMessages(stream jetstream.Stream) (all []*jetstream.RawStreamMsg) {
	for next := uint64(1); ; {
		m, err := stream.GetMsg(context.Background(), next, jetstream.WithGetMsgSubject(">"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return all
		}
		must.Do(err)
		all = append(all, m)
		next = m.Sequence + 1
	}
}

var historyStreams = []string{"LOG", "QUEUE", "INTEREST", "KV_last", "KV_revisions", "OBJ_files"}

// A history makes random changes.
type history struct {
	*testing.T
	*rand.Rand
	source *account
}

// The number of keys and of objects. With the sizes below, a stream is large enough for increments.
const historyKeys, historyObjects = 60, 8

func (h *history) payload() []byte { return random(1500 + h.IntN(2000)) }

func (h *history) backUp(s schedule, run int) {
	h.Helper()
	switch h.IntN(8) {
	case 0:
		h.Logf("Run %d is killed", run)
		started := make(chan struct{})
		var kill func() error
		s.nats = h.source.pausing(h, towardsClient, 2000+h.Int64N(40_000), func() {
			<-started
			_ = kill() // the process may have ended
		}).asSource()
		cmd := command(h, s.task(task.Backup, run))
		must.Do(cmd.Start())
		kill = cmd.Process.Kill
		close(started)
		_ = cmd.Wait() // it succeeds if it had too little to read
	case 1:
		h.Logf("Run %d is not verified", run)
		expectSuccess(h, s.task(task.Backup, run))
	default:
		expectSuccess(h, s.task(task.Backup, run))
		expectSuccess(h, s.sample(run, 5))
	}
}

func (h *history) create(name string) {
	ctx := h.Context()
	switch bucket := name[strings.Index(name, "_")+1:]; name {
	case "KV_last", "KV_revisions":
		revisions := map[string]uint8{"last": 1, "revisions": 3}[bucket]
		kv := must.Get(h.source.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: bucket, History: revisions}))
		for i := range historyKeys {
			must.Get(kv.Put(ctx, fmt.Sprint(i), h.payload()))
		}
	case "OBJ_files":
		store := must.Get(h.source.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: bucket}))
		for i := range historyObjects {
			must.Get(store.PutBytes(ctx, fmt.Sprint(i), random(h.IntN(200_000))))
		}
	default:
		retention := map[string]jetstream.RetentionPolicy{
			"QUEUE": jetstream.WorkQueuePolicy, "INTEREST": jetstream.InterestPolicy,
		}[name]
		stream := must.Get(h.source.CreateStream(ctx,
			jetstream.StreamConfig{Name: name, Subjects: []string{name + ".*"}, Retention: retention}))
		must.Get(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker", AckWait: time.Hour}))
		h.publish(name, 120)
	}
}

func (h *history) publish(name string, count int) {
	for range count {
		header := nats.Header{}
		if h.IntN(2) == 0 {
			header.Set("Order", fmt.Sprint(h.Int()))
		}
		must.Get(h.source.PublishMsg(h.Context(),
			&nats.Msg{Subject: fmt.Sprint(name, ".", h.IntN(10)), Header: header, Data: h.payload()}))
	}
}

func (h *history) change(name string) {
	switch {
	case h.IntN(30) == 0:
		h.Logf("%s is created again", name)
		must.Do(h.source.DeleteStream(h.Context(), name))
		h.create(name)
	case strings.HasPrefix(name, "KV_"):
		h.changeKeys(must.Get(h.source.KeyValue(h.Context(), strings.TrimPrefix(name, "KV_"))))
	case name == "OBJ_files":
		h.changeObject(must.Get(h.source.ObjectStore(h.Context(), "files")))
	default:
		h.changeStream(must.Get(h.source.Stream(h.Context(), name)))
	}
}

func (h *history) changeKeys(kv jetstream.KeyValue) {
	for range 1 + h.IntN(8) {
		key := fmt.Sprint(h.IntN(historyKeys + 10))
		switch h.IntN(8) {
		case 0:
			must.Do(kv.Delete(h.Context(), key))
		case 1:
			must.Do(kv.Purge(h.Context(), key))
		default:
			must.Get(kv.Put(h.Context(), key, h.payload()))
		}
	}
}

func (h *history) changeObject(store jetstream.ObjectStore) {
	name := fmt.Sprint(h.IntN(historyObjects))
	if h.IntN(4) > 0 {
		must.Get(store.PutBytes(h.Context(), name, random(h.IntN(200_000))))
	} else if err := store.Delete(h.Context(), name); !errors.Is(err, jetstream.ErrObjectNotFound) {
		must.Do(err)
	}
}

func (h *history) changeStream(stream jetstream.Stream) {
	ctx := h.Context()
	info := stream.CachedInfo()
	switch h.IntN(10) {
	case 0:
		if stored := storedMessages(stream); len(stored) > 0 {
			must.Do(stream.DeleteMsg(ctx, stored[h.IntN(len(stored))].Sequence))
		}
	case 1:
		must.Do(stream.Purge(ctx, jetstream.WithPurgeSubject(fmt.Sprint(info.Config.Name, ".", h.IntN(10)))))
	case 2:
		must.Do(stream.Purge(ctx, jetstream.WithPurgeKeep(uint64(h.IntN(150)))))
	case 3:
		info.Config.MaxMsgs = 80 + h.Int64N(100)
		must.Get(h.source.UpdateStream(ctx, info.Config))
	case 4, 5, 6:
		h.consume(must.Get(stream.Consumer(ctx, "worker")))
	default:
		h.publish(info.Config.Name, 1+h.IntN(30))
	}
	h.awaitQuiet(info.Config.Name)
}

// consume acknowledges most of a few messages.
func (h *history) consume(consumer jetstream.Consumer) {
	for m := range must.Get(consumer.FetchNoWait(1 + h.IntN(15))).Messages() {
		if h.IntN(8) > 0 {
			must.Do(m.DoubleAck(h.Context()))
		}
	}
}

// awaitQuiet waits until the server has removed the acknowledged messages, which it does after it confirms them.
func (h *history) awaitQuiet(name string) {
	var last string
	gomega.NewWithT(h).Eventually(func() bool {
		current := fmt.Sprint(h.source.info(name).State)
		isSame := current == last
		last = current
		return isSame
	}, time.Minute, 10*time.Millisecond).Should(gomega.BeTrue())
}
