//go:build integration

package scrub

import (
	"os"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestAdvanceMovesOnlyTheEnd(t *testing.T) {
	for name, cipher := range map[string]string{"plain": "", "encrypted": "aes"} {
		t.Run(name, func(t *testing.T) {
			l := start(t, os.Getenv(realnats.ProgramVariable), cipher)
			l.createStreamsWithVariousEnds()
			before, err := l.store.Query(t.Context())
			l.ok(nil, err)
			l.Expect(before.Streams).NotTo(gomega.BeEmpty())
			l.ok(nil, l.server.Stop())

			write := func(block Cut) error { return os.WriteFile(block.Path, block.New, 0o600) }
			for id, stream := range before.Streams {
				last := stream.State.LastSeq
				if last > 0 { // outdated requests
					l.ok(nil, l.store.Advance(t.Context(), id, last-1, last, time.Now(), write))
					l.ok(nil, l.store.Advance(t.Context(), id, last, last, time.Now(), write))
				}
				l.ok(nil, l.store.Advance(t.Context(), id, last, last+10, time.Now(), write))
				l.ok(nil, l.store.Advance(t.Context(), id, last, last+20, time.Now(), write))
			}

			l.startServer()
			for id, stream := range before.Streams {
				l.Eventually(l.js.Stream, time.Minute).WithArguments(t.Context(), id.Name).Should(gomega.And(
					gomega.HaveField("CachedInfo().State.LastSeq", stream.State.LastSeq+10),
					gomega.HaveField("CachedInfo().State.Msgs", stream.State.Messages)), id.Name)
			}
			l.Expect(l.scan(Request{}).Streams).To(gomega.BeEmpty())
		})
	}
}
