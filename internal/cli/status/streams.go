package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// A Stream is one row of a NatsCluster's table of streams.
type Stream struct {
	// Name has the form ACCOUNT/STREAM, or just STREAM in the default account.
	Name string `json:"name"`
	// Bytes is approximate, and 0 below 1 MiB. It is nil if the size is unknown.
	Bytes    *int64 `json:"bytes,omitempty"`
	Replicas int    `json:"replicas,omitempty"`
	// Behind lists the servers whose replica is offline or catching up.
	Behind []string `json:"behind,omitempty"`
	Leader string   `json:"leader,omitempty"`
	// Unavailable is true if clients cannot use the stream.
	Unavailable bool `json:"unavailable,omitempty"`
	// Problem is a few words, and Details describes each replica of a damaged or suspected stream.
	Problem string `json:"problem,omitempty"`
	Details string `json:"details,omitempty"`
}

func streamName(qualified string) string { return strings.TrimPrefix(qualified, "$G/") }

// setStreams combines the operator's summary with the streams that other fields of the status name.
func (c *Cluster) setStreams(cluster v1beta1.NatsClusterStatus) {
	jetstream := ptr.Deref(cluster.JetStream, v1beta1.JetStreamStatus{})
	for _, summary := range jetstream.Streams {
		stream := c.stream(summary.Account + "/" + summary.Name)
		stream.Bytes = new(summary.Bytes)
		stream.Replicas = int(summary.Replicas)
		stream.Behind = summary.Behind
		stream.Leader = summary.Leader
		if summary.Leader == "" {
			stream.Unavailable = true
			stream.Problem = "unavailable: no leader"
		} else if isSilent(cluster, summary.Leader) {
			stream.Problem = "its leader does not answer the operator"
		}
	}

	for _, d := range replicas.Entries(cluster) {
		if d.Stream != "" && d.Consumer == "" {
			stream := c.stream(d.Account + "/" + d.Stream)
			stream.Problem = describeDamage(d)
			stream.Details = d.Message
		}
	}
	c.addStrandedStreams(cluster)

	slices.SortStableFunc(c.Streams, func(a, b Stream) int { return a.urgency() - b.urgency() })
	c.StreamCount = max(int(jetstream.StreamCount), len(c.Streams))
}

// isSilent reports whether the operator got no report from the server, which may still serve clients.
func isSilent(cluster v1beta1.NatsClusterStatus, name string) bool {
	server := lists.FirstOrZero(cluster.Servers, func(server v1beta1.ServerStatus) bool { return server.Name == name })
	reason := condition(cluster.Conditions, v1beta1.ConditionSettled).Reason
	return reason == v1beta1.ReasonServersSilent && isUnsettled(server)
}

// addStrandedStreams adds the streams whose only server does not answer or runs without JetStream, and which no server
// therefore reports.
func (c *Cluster) addStrandedStreams(cluster v1beta1.NatsClusterStatus) {
	reason := condition(cluster.Conditions, v1beta1.ConditionSettled).Reason
	if reason != v1beta1.ReasonServersSilent && reason != v1beta1.ReasonMembersOffline {
		return
	}

	for _, server := range lists.Filter(cluster.Servers, isUnsettled) {
		if c.Member(server.Name).Ready {
			continue
		}
		for _, name := range server.UnreplicatedStreams {
			stream := c.stream(name)
			stream.Replicas = 1
			stream.Unavailable = true
			stream.Problem = "unavailable: its only replica is on " + server.Name
		}
	}
}

// stream returns the row for ACCOUNT/STREAM, which it adds if necessary.
func (c *Cluster) stream(qualified string) *Stream {
	name := streamName(qualified)
	if known := lists.Find(c.Streams, func(s Stream) bool { return s.Name == name }); known != nil {
		return known
	}
	c.Streams = append(c.Streams, Stream{Name: name})
	return &c.Streams[len(c.Streams)-1]
}

// urgency is lowest for the worst problem.
func (s Stream) urgency() int {
	return slices.Index([]bool{s.Unavailable, s.Problem != "", true}, true)
}

func describeDamage(d v1beta1.DamagedStream) string {
	servers := msgfmt.Names(d.Damaged)
	switch {
	case d.Reason == v1beta1.ReasonMessagesLost:
		return "messages are probably lost"
	case d.Reason == v1beta1.ReasonPurgeMissed:
		return "purged messages remain on " + servers
	case !replicas.IsSuspected(d):
		return strings.TrimSuffix("damaged on "+servers, " on ")
	case replicas.NeedsChoice(d.Reason):
		return "the replicas differ"
	case d.Missing.First > 0:
		return fmt.Sprintf("messages %d to %d are incomplete on %s", d.Missing.First, d.Missing.Last, servers)
	}
	return "messages are missing on " + servers
}

func (c *Cluster) printStreams(p *view.Printer) {
	if len(c.Streams) == 0 {
		return
	}

	shown := c.Streams[:min(len(c.Streams), v1beta1.MaxStreamSummaries)]
	rows := [][]string{{"STREAM", "SIZE", "REPLICAS", "LEADER", "PROBLEM"}}
	for _, s := range shown {
		rows = append(rows, []string{s.Name, s.describeSize(), s.describeReplicas(), s.Leader, s.Problem})
	}
	p.Line("")
	p.Table(rows)

	more := c.StreamCount - len(shown)
	hidden := lists.Count(c.Streams[len(shown):], func(s Stream) bool { return s.Problem != "" })
	if hidden > 0 {
		p.Line(fmt.Sprintf("  and %d more; -o yaml lists %d of them that have a problem", more, hidden))
	} else if more > 0 {
		p.Line(fmt.Sprintf("  and %d more", more))
	}
}

func (s Stream) describeSize() string {
	switch {
	case s.Bytes == nil:
		return ""
	case *s.Bytes == 0:
		return "< 1 MiB"
	}
	return msgfmt.Size(*s.Bytes)
}

func (s Stream) describeReplicas() string {
	switch {
	case s.Replicas == 0:
		return ""
	case len(s.Behind) > 0:
		return fmt.Sprintf("%d of %d current", max(s.Replicas-len(s.Behind), 0), s.Replicas)
	}
	return strconv.Itoa(s.Replicas)
}
