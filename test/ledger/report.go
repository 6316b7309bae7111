package ledger

import (
	"fmt"
	"time"
)

// Report is the result of a run. Its fault counts are complete only when Finished is true.
type Report struct {
	Name    string    `json:"name"`
	Started time.Time `json:"started"`
	// Finished is true after the final verification.
	Finished bool `json:"finished"`
	// OK is true if Judge found no reason to fail the run. Otherwise Reasons lists them.
	OK      bool     `json:"ok"`
	Reasons []string `json:"reasons,omitempty"`
	// Unit names the acknowledged items: "messages" or "writes".
	Unit string `json:"unit"`
	// Minimum is the number of acknowledgements required during each change.
	Minimum int `json:"minimum"`

	Acknowledged uint64 `json:"acknowledged"`
	// Checkpoint is the number of writes that were acknowledged before Client.Checkpoint, or 0 without one.
	Checkpoint uint64 `json:"checkpoint,omitempty"`
	// Faults has a count for every kind that the workload checks, including zeros.
	Faults map[Kind]uint64 `json:"faults"`
	// Findings lists individual faults, up to MaxFindings of each kind in each stream or consumer. For
	// Repeated, that limit applies to each minute.
	Findings []Finding `json:"findings,omitempty"`
	// Harmless counts observations that are not faults, such as redeliveries.
	Harmless []Count `json:"harmless,omitempty"`
	// Problems lists errors that prevented verification, such as an unreadable stream.
	Problems []string `json:"problems,omitempty"`

	// Whole covers the entire run, from the first acknowledgement. Changes lists the marked intervals in order.
	Whole   Change   `json:"whole"`
	Changes []Change `json:"changes,omitempty"`
}

// Count returns the named counter of Harmless, or zero if it does not exist.
func (r Report) Count(name string) uint64 { return Change{Counts: r.Harmless}.Count(name) }

// MaxFindings bounds Report.Findings for each kind, stream and consumer, so that a flood of tolerated findings hides no
// others. Report.Faults counts all.
const MaxFindings = 100

// DownloadsRepeated names the counter of S3 downloads that were repeated because their body was interrupted. An
// application that calls GetObject without a download manager sees each as an error.
const DownloadsRepeated = "interrupted downloads repeated"

// AbortedOverwrites names the counter of S3 reads and lists that missed an object or its data after an interrupted
// overwrite. That is a known defect of Garage, which no operator can prevent.
const AbortedOverwrites = "reads that missed an object or its data after an interrupted overwrite"

// LostToOverwrites names the counter of the S3 objects that this defect has left missing or unreadable at the end.
const LostToOverwrites = "objects lost to an interrupted overwrite"

// Edits names the counter of the changes that the habits of the NATS workload have made to streams and consumers.
const Edits = "edits"

// These counters have the acknowledged writes to the other kinds of data that the NATS workload can verify.
const (
	QueueMessages    = "work queue messages"
	InterestMessages = "Interest messages"
	MirroredMessages = "mirrored messages"
	KeyWrites        = "writes to keys with history"
)

// OtherKinds lists those counters.
var OtherKinds = []string{QueueMessages, InterestMessages, MirroredMessages, KeyWrites}

// Count is a named counter.
type Count struct {
	Name   string `json:"name"`
	Number uint64 `json:"number"`
}

// Change has the statistics of an interval between Client.Mark and Client.End.
type Change struct {
	Name  string    `json:"name"`
	Begin time.Time `json:"begin"`
	// Open is true while the change is in progress.
	Open         bool    `json:"open,omitempty"`
	Seconds      float64 `json:"seconds"`
	Acknowledged uint64  `json:"acknowledged"`
	// Counts has workload-specific counters, such as increments or deletions.
	Counts []Count `json:"counts,omitempty"`
	// Retries counts attempts at a write that were not acknowledged; Errors counts every other request that failed,
	// and every write that was given up.
	Retries uint64 `json:"retries"`
	Errors  uint64 `json:"errors"`
	// Latency is the time from the first attempt at a write to its acknowledgement.
	Latency LatencySummary `json:"latency"`
	// Gaps summarises all streams, and Streams has the statistics of each.
	Gaps    GapSummary     `json:"gaps"`
	Streams []ChangeStream `json:"streams"`
}

// Count returns the named counter, or zero if it does not exist.
func (c Change) Count(name string) uint64 {
	for _, count := range c.Counts {
		if count.Name == name {
			return count.Number
		}
	}
	return 0
}

// ChangeStream has the statistics of one NATS stream or S3 writer during a change.
type ChangeStream struct {
	Stream       string `json:"stream"`
	Acknowledged uint64 `json:"acknowledged"`
	// Delivered counts the messages or objects read back during the change.
	Delivered uint64     `json:"delivered"`
	Gaps      GapSummary `json:"gaps"`
}

// Judge returns every reason why the report is a failure, or nil if it passes.
func Judge(r Report) []string {
	var reasons []string
	if !r.Finished {
		reasons = append(reasons, "the ledger is not finished: POST /finish re-reads and compares")
	}
	if r.Acknowledged == 0 {
		reasons = append(reasons, "nothing was acknowledged")
	}
	for _, kind := range bySeverity {
		if n := r.Faults[kind]; n > 0 {
			reasons = append(reasons, fmt.Sprintf("%d %s", n, kind))
		}
	}

	for _, change := range r.Changes {
		if change.Acknowledged < uint64(max(r.Minimum, 0)) {
			reasons = append(reasons, fmt.Sprintf("change %s: %d %s acknowledged, at least %d are required",
				change.Name, change.Acknowledged, r.Unit, r.Minimum))
		}
	}
	return append(reasons, r.Problems...)
}
