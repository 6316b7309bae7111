package status

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func streamID(i int) settled.Group { return settled.Group{Account: "$G", Stream: fmt.Sprint("s", i)} }

// withStreams gives a report 500 streams, whose sizes are in MiB.
func withStreams(size func(i int) int) func(*Report) {
	return func(r *Report) {
		r.Settled.Replicas = map[settled.Group]replicas.Group{}
		for i := range 500 {
			r.Settled.Replicas[streamID(i)] = replicas.Group{
				Title: fmt.Sprint("stream $G/s", i), Leader: "demo-0", Size: 3,
				Replicas: []replicas.Replica{{Server: "demo-0", Contents: replicas.Contents{Bytes: uint64(size(i)) << 20}}},
			}
		}
	}
}

func TestStreamsWithAProblemComeBeforeTheLargest(t *testing.T) {
	r := healthy(withStreams(func(i int) int { return i }))
	leaderless := r.Settled.Replicas[streamID(3)]
	leaderless.Leader = ""
	r.Settled.Replicas[streamID(3)] = leaderless
	r.Damage.Streams = []v1beta1.DamagedStream{{GroupReference: streamID(2), ID: "a"}}
	r.Settled.Groups = []settled.Unsettled{
		{Group: "stream $G/s1", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"demo-2"}},
	}

	streams, count := summarizeStreams(r)

	names := lists.Map(streams, func(s v1beta1.StreamSummary) string { return s.Name })
	if diff := cmp.Diff([]string{"s3", "s2", "s1", "s499", "s498"}, names); diff != "" {
		t.Errorf("streams (-want +got):\n%s", diff)
	}
	if count != 500 {
		t.Errorf("count = %d, want 500", count)
	}
}

func TestStreamsOfASteadySizeCauseNoWrite(t *testing.T) {
	const megabytes, swing = 100, 7
	first := Build(healthy(withStreams(func(i int) int { return megabytes + i%swing })), now)
	for minute := range swing {
		r := healthy(withStreams(func(i int) int { return megabytes + (i+minute)%swing }))
		r.Cluster.Status = first

		if diff := cmp.Diff(first, Build(r, now)); diff != "" {
			t.Errorf("minute %d (-before +after):\n%s", minute, diff)
		}
	}

	grown := healthy(withStreams(func(int) int { return 2 * megabytes }))
	grown.Cluster.Status = first
	if got := Build(grown, now).JetStream.Streams[0].Bytes; got != 2*megabytes<<20 {
		t.Errorf("size after growth = %d, want %d MiB", got, 2*megabytes)
	}
}

func TestStreamKeepsALeaderThatOnlyItsFollowersReport(t *testing.T) {
	following := func(name, leader string) settled.Server {
		return settled.Server{Name: name, Answer: fact.Known(settled.Answer{JetStreamUp: true, Reports: []settled.Report{
			{Raft: true, Leader: leader},
			{Group: streamID(0), Replicas: 3, Raft: true, Leader: leader},
		}})}
	}
	for name, tc := range map[string]struct{ first, second, want string }{
		"both follow the silent server": {first: "demo-1", second: "demo-1", want: "demo-1"},
		"an election has begun":         {first: "demo-1"},
		"no server leads":               {},
	} {
		r := healthy()
		r.Settled = settled.Judge(settled.Observation{JetStream: true, Servers: []settled.Server{
			following("demo-0", tc.first), {Name: "demo-1"}, following("demo-2", tc.second),
		}})

		if streams, _ := summarizeStreams(r); streams[0].Leader != tc.want {
			t.Errorf("%s: leader = %q, want %q", name, streams[0].Leader, tc.want)
		}
	}
}
