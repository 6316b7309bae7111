//go:build integration

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/natsload"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/poll"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A kindsRun is a ledger with --all-kinds, and a client that interferes with it.
type kindsRun struct {
	*testing.T
	client  ledger.Client
	js      jetstream.JetStream
	journal string
}

func startKinds(t *testing.T, all servers, name string, args ...string) kindsRun {
	t.Helper()
	r := kindsRun{T: t, js: all.client(t), journal: filepath.Join(t.TempDir(), "journal")}
	args = append(args, "--all-kinds", "--streams=1", "--counters=0", "--journal", r.journal)
	r.client = startLedger(t, all, name, args...)
	return r
}

// awaitWrites waits until each kind of data has n more acknowledged writes.
func (r kindsRun) awaitWrites(n uint64) {
	r.Helper()
	before := must.Return(r.client.Report(r.Context()))(r.T)
	poll.Eventually(r.T, 2*time.Minute, "more writes", func(ctx context.Context) error {
		now, err := r.client.Report(ctx)
		if err != nil {
			return err
		}
		for _, kind := range ledger.OtherKinds {
			if more := now.Whole.Count(kind) - before.Whole.Count(kind); more < n {
				return fmt.Errorf("%s: %d of %d", kind, more, n)
			}
		}
		return nil
	})
}

// acknowledged returns the writes in the journal whose ID has the prefix, newest first.
func (r kindsRun) acknowledged(prefix string) (writes []natsload.Message) {
	r.Helper()
	for line := range strings.Lines(string(must.Return(os.ReadFile(r.journal))(r.T))) {
		var m natsload.Message
		_, withoutStream, _ := strings.Cut(line, "\t")
		must.Return(fmt.Sscan(withoutStream, &m.Sequence, &m.ID))(r.T)
		if strings.HasPrefix(m.ID, prefix) {
			writes = append(writes, m)
		}
	}
	slices.Reverse(writes)
	return writes
}

// lose deletes a message, and returns the finding that this must cause.
func (r kindsRun) lose(name string, m natsload.Message) ledger.Finding {
	r.Helper()
	stream := must.Return(r.js.Stream(r.Context(), name))(r.T)
	must.Succeed(r.T, stream.DeleteMsg(r.Context(), m.Sequence))
	return ledger.Finding{Kind: ledger.Lost, Stream: name, Sequence: m.Sequence, ID: m.ID, Count: 1}
}

// loseRevisions removes the oldest acknowledged revisions of a key, up to n, and returns the findings that this must
// cause.
func (r kindsRun) loseRevisions(bucket, key string, n int) (want []ledger.Finding) {
	r.Helper()
	acked := r.acknowledged(key + "/")
	keys := must.Return(r.js.KeyValue(r.Context(), bucket))(r.T)
	for _, entry := range must.Return(keys.History(r.Context(), key))(r.T) {
		m := natsload.Message{Sequence: entry.Revision(), ID: string(entry.Value())}
		if len(want) < n && slices.Contains(acked, m) {
			want = append(want,
				ledger.Finding{Kind: ledger.Lost, Stream: "KV_" + bucket, Sequence: m.Sequence, ID: m.ID, Count: 1})
		}
	}
	if len(want) == 0 {
		r.Fatalf("the history of %s has no acknowledged revision", key)
	}

	stream := must.Return(r.js.Stream(r.Context(), "KV_"+bucket))(r.T)
	must.Succeed(r.T, stream.Purge(r.Context(),
		jetstream.WithPurgeSubject("$KV."+bucket+"."+key), jetstream.WithPurgeSequence(want[len(want)-1].Sequence+1)))
	return want
}

func (r kindsRun) edit(name string, change func(*jetstream.StreamConfig)) {
	r.Helper()
	config := must.Return(r.js.Stream(r.Context(), name))(r.T).CachedInfo().Config
	change(&config)
	must.Return(r.js.UpdateStream(r.Context(), config))(r.T)
}

// move gives a durable consumer another position.
func (r kindsRun) move(stream, consumer string, to jetstream.DeliverPolicy) {
	r.Helper()
	config := must.Return(r.js.Consumer(r.Context(), stream, consumer))(r.T).CachedInfo().Config
	config.DeliverPolicy = to
	must.Succeed(r.T, r.js.DeleteConsumer(r.Context(), stream, consumer))
	must.Return(r.js.CreateConsumer(r.Context(), stream, config))(r.T)
}

// expectOnly checks that the report has findings of exactly these forms: "KIND in STREAM", followed by the consumer if
// the finding names one.
func expectOnly(t *testing.T, report ledger.Report, want ...string) {
	t.Helper()
	forms := map[string]bool{}
	for _, f := range report.Findings {
		form := fmt.Sprintf("%s in %s", f.Kind, f.Stream)
		if f.Consumer != "" {
			form += ", consumer " + f.Consumer
		} else if consumer, _, _ := strings.Cut(f.Detail, ":"); strings.HasPrefix(consumer, "consumer ") {
			form += ", " + consumer
		}
		forms[form] = true
	}

	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(forms)); !slices.Equal(got, want) {
		t.Errorf("findings = %q, want %q\n%v", got, want, report.Findings)
	}
	if len(report.Problems) > 0 {
		t.Errorf("problems = %q, want none", report.Problems)
	}
}

func TestAllKindsReportEachFault(t *testing.T) {
	tier.FullOnly(t)
	all := startServers(t, 3, nil)

	t.Run("lost writes of each kind", func(t *testing.T) {
		r := startKinds(t, all, "lost", "--rate=5")
		r.awaitWrites(30)
		must.Succeed(t, r.client.Pause(t.Context()))

		want := slices.Concat(r.loseRevisions("lost-keys", "key-1", 5), r.loseRevisions("lost-keys", "key-2", 1))
		want = append(want,
			r.lose("lost-interest", r.acknowledged("lost-interest/")[0]),
			r.lose("lost-mirror", natsload.Message{Sequence: 3, ID: "lost-origin/3"}),
			r.lose("lost-queue", r.acknowledged("lost-queue/b/")[0]))

		// These writes would be enough to replace the whole history of every key.
		must.Succeed(t, r.client.Resume(t.Context()))
		r.awaitWrites(50)

		var findings ledger.Findings
		for _, f := range want {
			findings.Add(f)
		}
		expect(t, finish(t, r.client), []string{fmt.Sprint(len(want), " lost")}, findings.Sorted()...)
	})

	t.Run("consumers that fall back, and a history that is too long", func(t *testing.T) {
		r := startKinds(t, all, "back", "--rate=5")
		r.edit("KV_back-keys", func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = 64 })
		awaitAcknowledged(t, r.client, 30)
		r.move("back-origin", "parked", jetstream.DeliverAllPolicy)
		r.move("back-origin", "lagging", jetstream.DeliverAllPolicy)
		awaitAcknowledged(t, r.client, 80)

		expectOnly(t, finish(t, r.client), "repeated in back-origin, consumer lagging",
			"repeated in back-origin, consumer parked", "returned in KV_back-keys")
	})

	t.Run("consumers that skip, and a mirror that stops", func(t *testing.T) {
		r := startKinds(t, all, "skip", "--rate=5", "--bound=25s")
		r.edit("skip-mirror", func(c *jetstream.StreamConfig) { c.Mirror = nil })
		r.awaitWrites(20)
		r.move("skip-origin", "parked", jetstream.DeliverNewPolicy)
		r.move("skip-origin", "lagging", jetstream.DeliverNewPolicy)
		r.move("skip-interest", "lagging", jetstream.DeliverNewPolicy)

		expectOnly(t, finish(t, r.client), "stale in skip-mirror", "lost in skip-interest, consumer lagging",
			"unseen in skip-origin, consumer lagging", "unseen in skip-origin, consumer parked")
	})
}

// Each fault interrupts writes and acknowledgements, but none loses data.
func TestAllKindsStayQuietAcrossFaults(t *testing.T) {
	tier.FullOnly(t)
	all := startServers(t, 3, nil)
	r := startKinds(t, all, "quiet", "--rate=10")
	const writes = 20
	r.awaitWrites(writes)

	for _, s := range all {
		t.Log("kill", s.name)
		s.end(t, syscall.SIGKILL)
		r.awaitWrites(writes)
		s.start(t)
		all.awaitSettled(t, r.js)
	}

	for _, s := range all[:2] {
		t.Log("freeze", s.name)
		must.Succeed(t, s.process.Process.Signal(syscall.SIGSTOP))
		r.awaitWrites(writes)
		must.Succeed(t, s.process.Process.Signal(syscall.SIGCONT))
		all.awaitSettled(t, r.js)
	}

	for range 3 {
		t.Log("kill all servers")
		for _, s := range all {
			s.end(t, syscall.SIGKILL)
		}
		for _, s := range all {
			s.start(t)
		}
		r.awaitWrites(writes)
		all.awaitSettled(t, r.js)
	}

	t.Log("stop", all[2].name, "and erase its disk")
	all[2].end(t, syscall.SIGTERM)
	must.Succeed(t, os.RemoveAll(filepath.Join(filepath.Dir(all[2].config), all[2].name)))
	all[2].start(t)
	all.awaitSettled(t, r.js)

	t.Log("kill", all[0].name, "and verify without it")
	all[0].end(t, syscall.SIGKILL)
	r.awaitWrites(writes)

	report := must.Return(r.client.Finish(t.Context()))(t)
	expect(t, report, nil)
	if report.Whole.Retries == 0 {
		t.Error("every write was answered, so the faults have proved nothing")
	}
	must.Succeed(t, ledger.WriteTable(t.Output(), report))
}
