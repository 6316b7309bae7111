package drain

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateListed waits for the scan that counts the draining node's block files to start, or to stop failing.
	GateListed = wait.Gate{Name: "DirectoriesEmpty", Patience: 30 * time.Minute}
	// GateScanning waits for a disk scan that is advancing. A scan that reads nothing for ten minutes fails.
	GateScanning = wait.Gate{Name: "DiskScanFinished", Patience: wait.Measured}
	// GateRecounted waits for the draining node to recount its block references, because block files remain.
	GateRecounted = wait.Gate{Name: "ReferencesRecounted", Patience: wait.Measured}
	// GateFiles waits for the user to move away block files that nothing refers to.
	GateFiles = wait.Gate{Name: "NoUnreferencedFiles"}
)

// rescanInterval is the time between disk scans while GateFiles blocks.
const rescanInterval = 10 * time.Minute

// maxFailure is the length limit of ScanRecord.LastFailure in the status.
const maxFailure = 200

// verifySourceEmpty passes when no data directory that the source has ever used contains a block file. If files remain,
// it recounts the block references once and restarts the deletion delay. An external source cannot be scanned, so its
// drain relies on FlushingSource alone.
func verifySourceEmpty(p *proof) stepResult {
	if p.sourceIsExternal() {
		return stepResult{}
	}

	p.journal.FirstScan = p.advanceScan(p.journal.FirstScan)
	found, result := p.scanResult(GateListed, p.journal.FirstScan)
	switch {
	case !result.passed() || found.Blocks == 0:
		return result
	case p.journal.Recount != nil && !p.journal.Recount.DoneAt.IsZero():
		if p.now.Sub(p.journal.FirstScan.At) >= rescanInterval {
			p.journal.FirstScan = nil // rescan on the next reconcile, in case the user has moved the files
		}
		return blocked(p.awaitFileRemoval())
	}
	return p.recount()
}

func (p *proof) awaitFileRemoval() wait.Wait {
	directories, _ := p.Directories.Get()
	where := cmp.Or(msgfmt.Names(directories), "its data directories")
	return GateFiles.Closedf("%s has unreferenced block files in %s", p.journal.Name, where).On(p.journal.Name).With(
		wait.Do("Inspect the files and move them out of " + where + ". The operator scans again every ten minutes"))
}

// advanceScan returns the next record of a disk scan. record is nil before the first request. A scan counts only if the
// source responds and has not restarted since the request.
func (p *proof) advanceScan(record *ScanRecord) *ScanRecord {
	if _, responded := p.sourceState(); !responded {
		return record
	}
	if record == nil || record.Incarnation != p.source.Incarnation {
		record = p.newScanRecord()
	}
	if record.Empty {
		return record
	}

	listing, finished := p.listingOf(record)
	switch {
	case !finished:
		return p.trackScan(record)
	case listing.Failed == "":
		updated := *record
		updated.Empty = listing.Blocks == 0
		return &updated
	case p.ScanStopped.Blocks() || p.now.Sub(record.At) < retryDelay:
		return record
	}
	return p.trackScan(p.retryScan(record, listing.Failed))
}

// scanResult returns what a scan has found, or else starts it or waits for it. record must come from advanceScan.
func (p *proof) scanResult(gate wait.Gate, record *ScanRecord) (ScanResult, stepResult) {
	blockOn := func(why string) stepResult {
		return blocked(gate.Closed(why).On(p.journal.Name).With(p.ScanRemedies...))
	}

	if _, responded := p.sourceState(); !responded {
		return ScanResult{}, blockOn(p.whySourceUnknown())
	}
	if record.Empty {
		return ScanResult{Token: record.Token}, stepResult{}
	}

	listing, finished := p.listingOf(record)
	switch {
	case !finished:
		return ScanResult{}, p.awaitScan(gate, record)
	case listing.Failed == "":
		return listing, stepResult{}
	case p.ScanStopped.Blocks():
		return ScanResult{}, blocked(p.ScanStopped)
	}
	return ScanResult{}, blockOn("the disk scan failed: " + listing.Failed)
}

// listingOf returns the result of the recorded scan, if that has finished.
func (p *proof) listingOf(record *ScanRecord) (listing ScanResult, finished bool) {
	listing, known := p.Scan.Get()
	return listing, known && listing.Token == record.Token
}

// trackScan returns the next record of a scan that has no result.
func (p *proof) trackScan(record *ScanRecord) *ScanRecord {
	exists := p.RunningScan == record.Token
	if record.Started && !exists {
		return p.retryScan(record, scanner.Vanished)
	}

	updated := *record
	if exists && p.ScanDelay == "" {
		updated.Started = true
	}
	return &updated
}

// retryScan returns the record of the scan that replaces a failed one.
func (p *proof) retryScan(failed *ScanRecord, why string) *ScanRecord {
	next := p.newScanRecord()
	next.LastFailure = msgfmt.Truncate(why, maxFailure)
	next.Failures = failed.Failures
	if failed.Started {
		next.Failures++
	}
	return next
}

// awaitScan starts a scan that has no result, or waits for it.
func (p *proof) awaitScan(gate wait.Gate, record *ScanRecord) stepResult {
	var result stepResult
	cause := "the disk scan of " + p.journal.Name + " has not finished"
	switch {
	case p.RunningScan != record.Token:
		result.action = &Action{Kind: Scan, Node: p.journal.ID, Token: record.Token}
	case p.ScanDelay != "":
		cause += ": " + p.ScanDelay
	case record.Failures <= scanner.ToleratedFailures:
		gate = GateScanning
	}
	if record.LastFailure != "" {
		cause += "; the previous one failed: " + record.LastFailure
	}

	closed := gate.Closed(cause).On(p.journal.Name).With(p.ScanRemedies...)
	closed.Measure.Attempt = record.Token
	result.gates = wait.Closed(closed.Measuring(p.ScanMeasure))
	return result
}

// newScanRecord uses a unique token, so that the result of an earlier scan cannot be mistaken for this one.
func (p *proof) newScanRecord() *ScanRecord {
	return &ScanRecord{
		Token:       fmt.Sprintf("%.16s-%d", p.journal.ID, p.now.UnixNano()),
		At:          p.now,
		Incarnation: p.source.Incarnation,
	}
}

// recount runs a blockRc repair on the source, which recalculates its block reference counts.
func (p *proof) recount() stepResult {
	record := ptr.Deref(p.journal.Recount, Repair{})
	why, launch := p.trackRepair(&record, p.source, adminapi.RepairBlockRC, untilRepairDone)
	p.journal.Recount = &record
	result := blocked(GateRecounted.Closed(why).On(p.journal.Name))
	switch {
	case launch:
		result.action = &Action{Kind: Launch, Node: p.journal.ID, Repair: adminapi.RepairBlockRC}
	case why == "":
		result.gates[0].Cause = p.journal.Name + " still has block files; their reference counts were recalculated"
		p.journal.EmptyAt = p.now
		p.resetSource()
	}
	return result
}
