// Package scrub checks the message blocks of a running nats-server, which it only reads. For a stopped server, Trim and
// Advance also compute new blocks, which package storecheck writes.
//
// Three checks complement each other. Each record has a checksum. The stream's index file counts the messages of each
// subject, which covers the subject length that the checksum omits. The server's message count shows missing and
// truncated files, and the next index does so if deletions blur that count. The server writes meanwhile, so a finding
// counts only if a second read has the same.
//
// The format is private to nats-server: see server/filestore.go there. A report has positions, never contents.
package scrub

import (
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// KnowsFormat reports whether the format of this nats-server version was tested. Only then does a finding count as
// damage, and only then may a block be written.
func KnowsFormat(serverVersion string) bool {
	parsed, err := version.ParseGeneric(serverVersion)
	return err == nil && parsed.Major() == 2 && parsed.Minor() == 15
}

// A StreamID identifies a stream on one server.
type StreamID struct {
	Account string `json:"account"`
	Name    string `json:"name"`
}

// String implements fmt.Stringer.
func (id StreamID) String() string { return id.Account + "/" + id.Name }

// A Request describes a scan. The controller that sends it can be newer than the reader.
type Request struct {
	// ID distinguishes the scan from earlier ones.
	ID string `json:"id"`
	// BytesPerSecond limits the reads. Zero means no limit.
	BytesPerSecond int64 `json:"bytesPerSecond,omitempty"`
	// Streams selects the streams to read, and asks for their sequences. If it is empty, all streams are read.
	Streams []StreamID `json:"streams,omitempty"`
	// OnlyOutlines asks for the outlines of the selected streams instead. It waits for no index.
	OnlyOutlines bool `json:"onlyOutlines,omitempty"`
	// Outlines, if set, replaces the scan with a search for the messages that another server lacks.
	Outlines []Outline `json:"outlines,omitempty"`
}

// Progress counts the bytes of a scan. Done can exceed Total, because streams grow and findings are read twice.
type Progress struct {
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

// Position describes how far the scan has come.
func (p Progress) Position() string {
	switch {
	case p.Total == 0:
		return "its start"
	case p.Done >= p.Total:
		return msgfmt.Size(p.Done) + ", and checks what was written meanwhile"
	}
	return msgfmt.Size(p.Done) + " of " + msgfmt.Size(p.Total)
}

// A Report is the result of a scan.
type Report struct {
	// Intact counts the streams without a finding.
	Intact int `json:"intact"`
	// Streams has the selected streams or, without a selection, those that are not intact.
	Streams []Stream `json:"streams,omitempty"`
	// UncheckedSubjects has the streams with too many subjects to compare them with the index.
	UncheckedSubjects []StreamID `json:"uncheckedSubjects,omitempty"`
	// Outlines has those of the replicated streams without damage.
	Outlines []Outline `json:"outlines,omitempty"`
	// Surplus is the result of a search. It omits the streams of which the other server lacks nothing.
	Surplus []Surplus `json:"surplus,omitempty"`
}

// A Stream is the result for one replica.
type Stream struct {
	StreamID

	Created time.Time `json:"created"`
	// Damage describes corrupt or missing data. FirstLost is the first sequence that it affects, or 0 if unknown.
	Damage    string `json:"damage,omitempty"`
	FirstLost uint64 `json:"firstLost,omitempty"`
	// Unverified explains why some data could not be judged.
	Unverified string `json:"unverified,omitempty"`
	// NeedsComparison is true if that concerns only gaps, and ends if no other replica has a message in them.
	NeedsComparison bool `json:"needsComparison,omitempty"`
	// Sequences is nil unless it was requested, is complete, and fits in the report.
	Sequences *Sequences `json:"sequences,omitempty"`
}

// IsIntact reports whether all data was checked, without a finding.
func (s Stream) IsIntact() bool { return s.Damage == "" && s.Unverified == "" }

// Sequences describes the files of a replica.
type Sequences struct {
	// Last was the stream's last sequence before the files were read, or the last that the server had written.
	Last uint64 `json:"last"`
	// Held has the valid records, including those of deleted messages. Deleted has the recorded deletions.
	Held    seqset.Set `json:"held"`
	Deleted seqset.Set `json:"deleted"`
	// Readable is the part of Held that is not known to be deleted. A limit deletes messages without a record.
	Readable seqset.Set `json:"readable"`
	// Lost has the messages that the server may count, but cannot read.
	Lost seqset.Set `json:"lost,omitempty"`
	// CorruptBlocks counts the files with corrupt records.
	CorruptBlocks int32 `json:"corruptBlocks,omitempty"`
	// CanTrim is true if Trim would leave an intact replica with the same readable messages and last sequence.
	CanTrim bool `json:"canTrim,omitempty"`
}

func (s Sequences) ranges() int { return len(s.Held) + len(s.Deleted) + len(s.Readable) + len(s.Lost) }
