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
func (p *proof) work(phase Phase) progress.Work {
	var w progress.Work
	nodes := p.destinations()
	source := p.filterMembers(func(m *Member) bool { return m.ID == p.journal.ID })
	state, _ := p.sourceState()
	size, _ := state.size().Get()
	switch {
	case p.journal.Cancelled:
		nodes = append(nodes, source...)
		size.Rows = 0
	case !p.journal.sawRemoval() || p.journal.isComplete():
		return w
	case phase == PhaseFlushingSource:
		nodes = append(nodes, source...)
		w.Source = p.journal.ID
	}

	w.Rows = size.Rows
	for _, m := range nodes {
		state, _ := m.State.Get()
		w.Nodes = append(w.Nodes, progress.Node{ID: m.ID, Workers: state.Workers, Failing: hasBlockErrors(state)})
	}
	return w
}

func (p *proof) progress(phase Phase) Progress {
	remaining := Progress{Work: p.work(phase)}
	listing, known := p.Scan.Get()
	if known && listing.Failed == "" && hasToken(listing.Token, p.journal.FirstScan, p.journal.FinalScan) {
		remaining.Files = fact.Known(uint64(listing.Blocks))
		remaining.Corrupted = listing.Corrupted
	}

	records := p.journal.Copies
	if len(p.journal.Checks) > 0 {
		records = p.journal.Checks
	}

	remaining.Destinations = len(p.destinations())
	for _, r := range records {
		if !r.DoneAt.IsZero() {
			remaining.Destinations--
		}
	}
	return remaining
}

func hasToken(token string, records ...*ScanRecord) bool {
	return slices.ContainsFunc(records, func(record *ScanRecord) bool { return record != nil && record.Token == token })
}
