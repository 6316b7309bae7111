package drain

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Progress measures the work that remains in a drain.
type Progress struct {
	// Rows, Queue and Files are the source's table rows, resync queue length and block files on disk.
	Rows, Queue, Files fact.Fact[uint64]
	// Corrupted lists files on the source that Garage has marked as corrupted. They do not block the drain.
	Corrupted []string
	// Destinations is the number of destinations that have not finished the current round of repairs.
	Destinations int
}

func (p *proof) progress() Progress {
	var f Progress
	state, responded := p.sourceState()
	if !responded {
		f.Rows, f.Queue = fact.Unknown[uint64](p.sourceUnknown()), fact.Unknown[uint64](p.sourceUnknown())
	}
	if tables, known := state.Statistics.Tables.Get(); known {
		rows := uint64(0)
		for _, t := range tables {
			rows += t.Items
		}
		f.Rows = fact.Known(rows)
	}
	if blocks, known := state.Statistics.Blocks.Get(); known {
		f.Queue = fact.Known(blocks.ResyncQueue)
	}
	if listing, known := p.Scan.Get(); known && listing.Failed == "" &&
		hasToken(listing.Token, p.j.FirstScan, p.j.FinalScan) {
		f.Files, f.Corrupted = fact.Known(uint64(listing.Blocks)), listing.Corrupted
	}
	records := p.j.Copies
	if len(p.j.Checks) > 0 {
		records = p.j.Checks
	}
	f.Destinations = len(p.destinations())
	for _, r := range records {
		if !r.DoneAt.IsZero() {
			f.Destinations--
		}
	}
	return f
}

func hasToken(token string, records ...*ScanRecord) bool {
	return slices.ContainsFunc(records, func(record *ScanRecord) bool { return record != nil && record.Token == token })
}
