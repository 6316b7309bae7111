package status

import (
	"cmp"
	"math"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// The size limits of a StreamSummary, in bytes.
const (
	maxStreamName = 255
	maxLeaderName = 253
)

// minSizeChange is the smallest change of a stream's size that the status shows, in bytes.
const minSizeChange = 1 << 20

// sizeTolerance returns how far a stream's size can move before the status follows. Traffic that leaves a stream about
// as large as it was then causes no status write.
func sizeTolerance(bytes int64) int64 { return max(bytes/10, minSizeChange) }

// A rankedStream competes for a place in status.jetstream.streams.
type rankedStream struct {
	v1beta1.StreamSummary
	isDamaged bool
	// advantage is added to the size of a listed stream, so that streams of about the same size do not take turns.
	advantage int64
}

// urgency is lowest for the worst problem.
func (s rankedStream) urgency() int {
	return slices.Index([]bool{s.Leader == "", s.isDamaged, len(s.Behind) > 0, true}, true)
}

func compareStreams(a, b rankedStream) int {
	return cmp.Or(cmp.Compare(a.urgency(), b.urgency()), cmp.Compare(b.Bytes+b.advantage, a.Bytes+a.advantage),
		cmp.Compare(a.Account, b.Account), cmp.Compare(a.Name, b.Name))
}

// summarizeStreams returns the streams that matter most, and the number of all. It keeps the previous result while no
// server reports.
func summarizeStreams(r Report) (summaries []v1beta1.StreamSummary, count int32) {
	previous := ptr.Deref(r.Cluster.Status.JetStream, v1beta1.JetStreamStatus{})
	if len(r.Settled.Down) == len(r.Settled.Servers) {
		return previous.Streams, previous.StreamCount
	}

	unsettled := map[string]settled.Unsettled{}
	for _, group := range r.Settled.Groups {
		unsettled[group.Group] = group
	}

	var all []rankedStream
	for id, group := range r.Settled.Replicas {
		if id.Consumer == "" {
			stream := rankedStream{StreamSummary: summarizeStream(id, group, unsettled[group.Title])}
			stream.isDamaged = replicas.EntryOf(r.Damage.Streams, id).ID != ""
			all = append(all, stream.steadied(previous.Streams))
		}
	}

	slices.SortFunc(all, compareStreams)
	for _, stream := range all[:min(len(all), v1beta1.MaxStreamSummaries)] {
		summaries = append(summaries, stream.StreamSummary)
	}
	return summaries, int32(len(all))
}

func summarizeStream(id settled.Group, group replicas.Group, problem settled.Unsettled) v1beta1.StreamSummary {
	const maxBytes = math.MaxInt64 / 2 // leaves room for the advantage
	summary := v1beta1.StreamSummary{
		Account:  msgfmt.Truncate(id.Account, maxStreamName),
		Name:     msgfmt.Truncate(id.Stream, maxStreamName),
		Replicas: max(int32(group.Size), 0),
		Leader:   msgfmt.Truncate(cmp.Or(group.Leader, group.SilentLeader), maxLeaderName),
	}
	for _, replica := range group.Replicas {
		summary.Bytes = max(summary.Bytes, int64(min(replica.Bytes, maxBytes)))
	}
	if problem.Reason != v1beta1.ReasonGroupsLeaderless {
		summary.Behind = problem.Servers
	}
	return summary
}

// steadied returns the stream with the size that the status already has, if that is close enough.
func (s rankedStream) steadied(listed []v1beta1.StreamSummary) rankedStream {
	before, isListed := lists.Lookup(listed, func(other v1beta1.StreamSummary) bool {
		return other.Account == s.Account && other.Name == s.Name
	})

	switch {
	case max(s.Bytes-before.Bytes, before.Bytes-s.Bytes) < sizeTolerance(before.Bytes):
		s.Bytes = before.Bytes
	case s.Bytes < minSizeChange:
		s.Bytes = 0
	}
	if isListed {
		s.advantage = sizeTolerance(s.Bytes)
	}
	return s
}
