package drain

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
)

// Gates of the VerifyingSourceEmpty phase.
const (
	GateListed = "DirectoriesEmpty"
	// GateFiles blocks while the source has block files that no row or queue references. The user must resolve it.
	GateFiles = "FilesWithoutReferences"
)

// rescanInterval is the time between disk scans while GateFiles blocks.
const rescanInterval = 10 * time.Minute

// verifySourceEmpty passes when no data directory that the source has ever used contains a block file. If files remain,
// it recounts the block references once and restarts the deletion delay. An external source cannot be scanned, so its
// drain relies on FlushingSource alone.
func verifySourceEmpty(p *proof) stepResult {
	if p.sourceIsExternal() {
		return stepResult{}
	}
	found, seen := p.scan(GateListed, &p.j.FirstScan)
	switch {
	case !seen.passed() || found.Blocks == 0:
		return seen
	case p.j.Recount != nil && !p.j.Recount.DoneAt.IsZero():
		why := fmt.Sprintf("%s has unreferenced block files; inspect them and move them out of its data directories",
			p.j.Name)
		if p.now.Sub(p.j.FirstScan.At) >= rescanInterval {
			p.j.FirstScan = nil // rescan on the next reconcile, in case the user has moved the files
		}
		return stepResult{gates: []gates.Gate{{Name: GateFiles, Why: why}}}
	}
	return p.recount()
}

// scan requests a disk scan and returns its result once available. A scan counts only if the source responds and has
// not restarted since the request.
func (p *proof) scan(gate string, record **ScanRecord) (ScanResult, stepResult) {
	blockOn := func(why string) stepResult { return stepResult{gates: []gates.Gate{{Name: gate, Why: why}}} }
	if _, responded := p.sourceState(); !responded {
		return ScanResult{}, blockOn(p.sourceUnknown())
	}
	if *record == nil || (*record).Incarnation != p.source.Incarnation {
		*record = p.newScanRecord()
	}
	if (*record).Empty {
		return ScanResult{Token: (*record).Token}, stepResult{}
	}
	listing, known := p.Scan.Get()
	if known && listing.Token == (*record).Token {
		if listing.Failed == "" {
			updated := **record
			updated.Empty = listing.Blocks == 0
			*record = &updated
			return listing, stepResult{}
		}
		if p.now.Sub((*record).At) < retryDelay {
			return ScanResult{}, blockOn("the disk scan failed: " + listing.Failed)
		}
		*record = p.newScanRecord()
	}
	seen := blockOn("the disk scan of " + p.j.Name + " has not finished")
	if p.RunningScan != (*record).Token {
		seen.action = &Action{Kind: Scan, Node: p.j.ID, Token: (*record).Token}
	}
	return ScanResult{}, seen
}

// newScanRecord uses a unique token, so that the result of an earlier scan cannot be mistaken for this one.
func (p *proof) newScanRecord() *ScanRecord {
	return &ScanRecord{
		Token: fmt.Sprintf("%.16s-%d", p.j.ID, p.now.UnixNano()), At: p.now, Incarnation: p.source.Incarnation,
	}
}

// recount runs a blockRc repair on the source, which recalculates its block reference counts.
func (p *proof) recount() stepResult {
	record := Repair{}
	if p.j.Recount != nil {
		record = *p.j.Recount
	}
	why, launch := p.trackRepair(&record, p.source, adminapi.RepairBlockRC, false)
	p.j.Recount = &record
	seen := stepResult{gates: []gates.Gate{{Name: GateListed, Why: why}}}
	switch {
	case launch:
		seen.action = &Action{Kind: Launch, Node: p.j.ID, Repair: adminapi.RepairBlockRC}
	case why == "":
		seen.gates[0].Why = p.j.Name + " still has block files; their reference counts were recalculated"
		p.j.EmptyAt = p.now
		p.resetSource()
	}
	return seen
}
