package drain

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Progress measures the work that remains in a drain.
type Progress struct {
	progress.Work

	// Files counts the block files on the source's disks.
	Files fact.Fact[uint64]
	// Corrupted lists files on the source that Garage has marked as corrupted. They do not block the drain.
	Corrupted []string
	// Destinations is the number of destinations that have not finished the current round of repairs.
	Destinations int
}

// work returns the source's rows, and the workers of the nodes that the phase waits for.
func (p *proof) work(phase Phase) (w progress.Work) {
	nodes, source := p.destinations(), p.filterMembers(func(m *Member) bool { return m.ID == p.j.ID })
	state, _ := p.sourceState()
	tables, _ := state.Statistics.Tables.Get()
	switch {
	case p.j.Cancelled:
		nodes, tables = append(nodes, source...), nil
	case p.j.Seen == 0, !p.j.CompletedAt.IsZero():
		return w
	case phase == PhaseFlushingSource:
		nodes, w.Source = append(nodes, source...), p.j.ID
	}
	for _, t := range tables {
		w.Rows += t.Items
	}
	for _, m := range nodes {
		state, _ := m.State.Get()
		w.Nodes = append(w.Nodes, progress.Node{ID: m.ID, Workers: state.Workers, Failing: blockErrors("", state) != nil})
	}
	return w
}

func (p *proof) progress(phase Phase) Progress {
	f := Progress{Work: p.work(phase)}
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
