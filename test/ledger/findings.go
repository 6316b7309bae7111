package ledger

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Kind classifies a fault. Packages natsload and s3load define what each kind means for their service.
type Kind string

// The kinds of fault.
const (
	Lost        Kind = "lost"
	Stale       Kind = "stale"
	Corrupted   Kind = "corrupted"
	Returned    Kind = "returned"
	StillListed Kind = "still listed"
	Unreadable  Kind = "unreadable"
	Unlisted    Kind = "unlisted"
	Doubled     Kind = "doubled"
	Repeated    Kind = "repeated"
	Misreported Kind = "refused but applied"
	OutOfOrder  Kind = "out of order"
	Unseen      Kind = "unseen"
	Foreign     Kind = "foreign"
)

// FormerLeaderFor is how long a NATS server that has returned from a freeze or a partition can act as the leader that
// it was, and so cause a Misreported or Repeated finding. It steps down after at most 20 seconds without a quorum, and
// the rest allows for a busy machine.
const FormerLeaderFor = 30 * time.Second

// bySeverity is the order of kinds in a report.
var bySeverity = []Kind{
	Lost, Stale, Corrupted, Returned, StillListed, Unreadable, Unlisted, Doubled, Repeated, OutOfOrder, Unseen, Foreign,
	Misreported,
}

// Finding is one fault.
type Finding struct {
	Kind Kind `json:"kind"`
	// Stream is the name of the affected stream or bucket.
	Stream string `json:"stream"`
	// Consumer names the NATS consumer of a Repeated or Unseen finding.
	Consumer string `json:"consumer,omitempty"`
	// Sequence is the stream sequence of a message, or the write number of a key.
	Sequence uint64 `json:"sequence,omitempty"`
	// ID is the message's id, the counter and its writer, or the object's key.
	ID string `json:"id"`
	// Count is the number of affected increments for a counter, and 1 otherwise.
	Count  uint64 `json:"count"`
	Detail string `json:"detail"`
	// At and Endpoint identify the first response that showed the fault. The NATS workload sets only At, and only for
	// Misreported and for a delivery that was Repeated to a reader.
	At       time.Time `json:"at,omitzero"`
	Endpoint string    `json:"endpoint,omitempty"`
	// FirstDeliveredAt is set only if the repeat can be a late delivery, because the reader keeps its inbox.
	FirstDeliveredAt time.Time `json:"firstDeliveredAt,omitzero"`
}

// Findings is a deduplicated set of faults. The zero value is empty.
type Findings struct {
	index map[identity]int
	list  []Finding
}

type identity struct {
	kind                 Kind
	stream, consumer, id string
	sequence             uint64
	repeatedAt           time.Time
}

// maxDetail limits the merged detail of one finding, in bytes.
const maxDetail = 1024

// Add records a finding. If one with the same kind, stream, consumer, sequence and ID exists, Add only appends the new
// detail. Repeats at different times stay separate, because each needs its own explanation.
func (f *Findings) Add(finding Finding) {
	is := identity{
		kind: finding.Kind, stream: finding.Stream, consumer: finding.Consumer, id: finding.ID, sequence: finding.Sequence,
	}
	if finding.Kind == Repeated {
		is.repeatedAt = finding.At
	}

	at, known := f.index[is]
	if !known {
		if f.index == nil {
			f.index = map[identity]int{}
		}
		f.index[is] = len(f.list)
		f.list = append(f.list, finding)
		return
	}
	detail := &f.list[at].Detail
	if !strings.Contains(*detail, finding.Detail) && len(*detail)+len(finding.Detail) < maxDetail {
		*detail += "; " + finding.Detail
	}
}

// Sorted returns the findings ordered by stream, sequence and ID.
func (f *Findings) Sorted() []Finding {
	list := slices.Clone(f.list)
	slices.SortStableFunc(list, func(a, b Finding) int {
		return cmp.Or(strings.Compare(a.Stream, b.Stream), cmp.Compare(a.Sequence, b.Sequence), strings.Compare(a.ID, b.ID))
	})
	return list
}
