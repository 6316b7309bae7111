//go:build linux && integration

package scrub

import (
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestFilesReachExactlyTheLastSequence(t *testing.T) {
	for version, program := range realnats.Programs(t) {
		for name, tc := range map[string]struct {
			cipher   string
			isKilled bool
		}{
			"stopped":   {},
			"encrypted": {cipher: "aes"},
			"killed":    {isKilled: true},
		} {
			t.Run(version+" "+name, func(t *testing.T) {
				l := start(t, program, tc.cipher)
				l.createStreamsWithVariousEnds()
				state, err := l.store.Query(t.Context())
				l.ok(nil, err)
				l.Expect(state.Streams).NotTo(gomega.BeEmpty())

				stop := l.server.Stop
				if tc.isKilled {
					stop = l.server.Kill
				}
				l.ok(nil, stop())

				for id, stream := range state.Streams {
					l.Expect(l.store.Reaches(t.Context(), id, stream.State.LastSeq)).To(gomega.BeTrue(), id.Name)
					l.Expect(l.store.Reaches(t.Context(), id, stream.State.LastSeq+1)).To(gomega.BeFalse(), id.Name)
				}
				l.Expect(l.store.Reaches(t.Context(), StreamID{Account: "$G", Name: "MISSING"}, 0)).To(gomega.BeFalse())

				if !tc.isKilled { // only the index shows an earlier block
					id := StreamID{Account: "$G", Name: "LONG"}
					l.ok(nil, os.Remove(l.store.streamFile(id, "msgs/1.blk")))
					l.Expect(l.store.Reaches(t.Context(), id, state.Streams[id].State.LastSeq)).To(gomega.BeFalse())
				}
			})
		}
	}
}

func TestInterruptedCopyDoesNotReachTheLastSequence(t *testing.T) {
	const count = 500 // three blocks
	for version, program := range realnats.Programs(t) {
		for name, files := range map[string]struct{ missing, empty []string }{
			"no checksum":    {missing: []string{"meta.sum"}},
			"empty checksum": {empty: []string{"meta.sum"}},
			"no index":       {missing: []string{"msgs/2.blk", "msgs/" + indexFile}},
			"empty index":    {missing: []string{"msgs/2.blk"}, empty: []string{"msgs/" + indexFile}},
		} {
			t.Run(version+" "+name, func(t *testing.T) {
				id := StreamID{Account: "$G", Name: "LONG"}
				l := start(t, program, "")
				l.create(jetstream.StreamConfig{Name: id.Name})
				for i := range count {
					l.publish(id.Name, i)
				}
				l.ok(nil, l.server.Stop())
				l.Expect(l.store.streamFile(id, "msgs/3.blk")).To(gomega.BeAnExistingFile())
				l.Expect(l.store.Reaches(t.Context(), id, count)).To(gomega.BeTrue())

				for _, name := range files.empty {
					l.ok(nil, os.Truncate(l.store.streamFile(id, name), 0))
				}
				for _, name := range files.missing {
					l.ok(nil, os.Remove(l.store.streamFile(id, name)))
				}

				l.Expect(l.store.Reaches(t.Context(), id, count)).To(gomega.BeFalse())
			})
		}
	}
}

func (l *lab) createStreamsWithVariousEnds() {
	const count = 250 // more than one block
	ctx := l.tb.Context()
	fill := func(config jetstream.StreamConfig) jetstream.Stream {
		stream := l.create(config)
		for i := range count {
			l.publish(config.Name, i)
		}
		return stream
	}

	expired := fill(jetstream.StreamConfig{Name: "EXPIRED", MaxAge: 100 * time.Millisecond})
	l.create(jetstream.StreamConfig{Name: "EMPTY"})
	l.create(jetstream.StreamConfig{Name: "OFFSET", FirstSeq: 1000})
	fill(jetstream.StreamConfig{Name: "LONG", Compression: jetstream.S2Compression})
	fill(jetstream.StreamConfig{Name: "LIMITED", MaxMsgs: 1})
	fill(jetstream.StreamConfig{Name: "SKIPPED", Retention: jetstream.InterestPolicy})
	l.ok(nil, fill(jetstream.StreamConfig{Name: "PURGED"}).Purge(ctx))
	l.ok(nil, fill(jetstream.StreamConfig{Name: "ERASED"}).SecureDeleteMsg(ctx, count))
	l.Eventually(func() (*jetstream.StreamInfo, error) { return expired.Info(ctx) }, time.Minute).
		Should(gomega.HaveField("State.Msgs", gomega.BeZero()))
}
