package drain

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateListed waits for the disk-scan Pod to count the block files on the draining node.
	GateListed = wait.Gate{Name: "DirectoriesEmpty", Patience: 30 * time.Minute}
	// GateRecounted waits for the draining node to recount its block references, because block files remain.
	GateRecounted = wait.Gate{Name: "ReferencesRecounted", Patience: wait.Unlimited}
	// GateFiles waits for the user to move away block files that nothing refers to.
	GateFiles = wait.Gate{Name: "FilesWithoutReferences"}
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
		if p.now.Sub(p.j.FirstScan.At) >= rescanInterval {
			p.j.FirstScan = nil // rescan on the next reconcile, in case the user has moved the files
		}
		return blocked(p.unreferencedFiles())
	}
	return p.recount()
}

func (p *proof) unreferencedFiles() wait.Wait {
	directories, _ := p.Directories.Get()
	where := cmp.Or(msgfmt.Names(directories), "its data directories")
	return GateFiles.Closedf("%s has unreferenced block files in %s", p.j.Name, where).On(p.j.Name).With(
		wait.Do("Inspect the files and move them out of " + where + ". The operator scans again every ten minutes"))
}

// scan requests a disk scan and returns its result once available. A scan counts only if the source responds and has
// not restarted since the request.
func (p *proof) scan(gate wait.Gate, record **ScanRecord) (ScanResult, stepResult) {
	blockOn := func(why string) stepResult {
		return blocked(gate.Closed(why).On(p.j.Name).With(wait.Do("Check the state and events of the disk-scan Pod",
			"kubectl", "describe", "pod", p.j.Name+"-listing-", "-n", p.Namespace))) // describe accepts a prefix
	}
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
	record := ptr.Deref(p.j.Recount, Repair{})
	why, launch := p.trackRepair(&record, p.source, adminapi.RepairBlockRC, false)
	p.j.Recount = &record
	seen := blocked(GateRecounted.Closed(why).On(p.j.Name))
	switch {
	case launch:
		seen.action = &Action{Kind: Launch, Node: p.j.ID, Repair: adminapi.RepairBlockRC}
	case why == "":
		seen.gates[0].Cause = p.j.Name + " still has block files; their reference counts were recalculated"
		p.j.EmptyAt = p.now
		p.resetSource()
	}
	return seen
}
