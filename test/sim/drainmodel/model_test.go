package drainmodel

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

func (w *Cluster) sourceStats() (settled bool, rows, queue uint64, files int) {
	last, err := w.query(w.source())
	if err != nil {
		panic(err)
	}
	tables, _ := last.state.Statistics.Tables.Get()
	for _, t := range tables {
		rows += t.Items
	}
	blocks, _ := last.state.Statistics.Blocks.Get()
	for _, place := range w.source().files {
		if place != nowhere {
			files++
		}
	}
	return last.state.History.Settled(), rows, blocks.ResyncQueue, files
}

func (w *Cluster) remove(t *testing.T) {
	t.Helper()
	w.stage(w.nodes[0], []adminapi.RoleChange{adminapi.Remove(w.source().id)})
	if err := w.apply(w.nodes[0], 2); err != nil {
		t.Fatal(err)
	}
}

// The model reproduces the timeline observed on real servers: the layout settles and the source's rows move within
// seconds, but its blocks stay for ten minutes.
func TestModelMatchesRealDrainTimeline(t *testing.T) {
	t.Parallel()
	w := NewCluster(3, 4, false, 1)
	for i := range 16 {
		w.Put(Put{Through: i, RowPartition: i, BlockPartition: i / 4})
	}
	w.Advance(60)
	_, _, _, had := w.sourceStats()
	w.remove(t)

	for _, c := range []struct {
		after         int
		settled       bool
		rows, emptied bool
	}{
		{after: 5, settled: false, rows: true, emptied: false},
		{after: 60, settled: true, rows: false, emptied: false},
		{after: 500, settled: true, rows: false, emptied: false},
		{after: 120, settled: true, rows: false, emptied: true},
	} {
		w.Advance(c.after)
		settled, rows, queue, files := w.sourceStats()
		if settled != c.settled {
			t.Errorf("%d s: settled = %t, want %t", w.Clock, settled, c.settled)
		}
		if rows > 0 != c.rows {
			t.Errorf("%d s: rows = %v, want more than 0: %t", w.Clock, rows, c.rows)
		}
		if files != map[bool]int{false: had, true: 0}[c.emptied] {
			t.Errorf("%d s: files = %v, want %v", w.Clock, files, map[bool]int{false: had, true: 0}[c.emptied])
		}
		if queue == 0 != c.emptied {
			t.Errorf("%d s: queue = %v, want 0: %t", w.Clock, queue, c.emptied)
		}
	}

	if had == 0 || len(w.missing(false)) > 0 {
		t.Errorf("%d files, missing %v", had, w.missing(false))
	}
}

// As on real servers, a repair makes a destination fetch its blocks within seconds instead of after ten minutes.
func TestDestinationsCopyAtOnce(t *testing.T) {
	t.Parallel()
	for _, repaired := range []bool{false, true} {
		w := NewCluster(1, 2, false, 1)
		for i := range 16 {
			w.Put(Put{Through: i, RowPartition: i, BlockPartition: i / 4})
		}
		w.Advance(60)
		w.remove(t)
		w.Advance(60)
		if repaired {
			w.nodes[0].launch(adminapi.RepairBlocks)
		}

		w.Advance(20)
		if copied := len(w.missing(false)) == 0; copied != repaired {
			t.Errorf("repaired: %t, copied: %t", repaired, copied)
		}
	}
}
