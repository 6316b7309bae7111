package storecheck

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

// nats-server 2.15.4 wrote the snapshot, which ends at sequence 560.
func TestAdvanceNeedsTheObservedSnapshot(t *testing.T) {
	const snapshot = "SYS/_js_/S-R3F-ifgl8fy7/snapshots/snap.2.389"

	for name, test := range map[string]struct {
		change func(*Advance, fstest.MapFS)
		want   int
	}{
		"observed":       {change: func(*Advance, fstest.MapFS) {}, want: 1},
		"reached":        {change: func(a *Advance, _ fstest.MapFS) { a.Last = 560 }},
		"on a peer":      {change: func(a *Advance, _ fstest.MapFS) { a.Limit = 559 }},
		"newer":          {change: func(a *Advance, _ fstest.MapFS) { a.Started = time.Now().Add(-time.Hour) }},
		"corrupt":        {change: func(_ *Advance, files fstest.MapFS) { files[snapshot].Data[0]++ }},
		"empty":          {change: func(_ *Advance, files fstest.MapFS) { files[snapshot].Data = nil }},
		"being replaced": {change: func(_ *Advance, files fstest.MapFS) { files[snapshot+"0"] = files[snapshot] }},
		"another path":   {change: func(a *Advance, _ fstest.MapFS) { a.Stream = "../streams/S" }},
	} {
		g := gomega.NewWithT(t)
		data, err := os.ReadFile("testdata/snap.2.389")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		files := fstest.MapFS{snapshot: {Data: data}, "A/streams/S/msgs/1.blk": {}}
		a := Advance{Account: "A", Stream: "S", RaftGroup: "S-R3F-ifgl8fy7", Last: 559, Limit: 560}
		a.Started = time.Now().Add(time.Hour)
		test.change(&a, files)
		store := scrub.Store{Dir: t.TempDir()}
		g.Expect(os.CopyFS(store.Dir, files)).To(gomega.Succeed())

		for range 2 {
			_ = a.run(t.Context(), store, "SYS") // advanceAll only logs the error
		}

		g.Expect(filepath.Glob(store.Dir+"/A/streams/S/msgs/[^1]*")).To(gomega.HaveLen(test.want), name)
	}
}
