package placement

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// Evacuation is the input of Evacuate. It must include every server of the supercluster.
type Evacuation struct {
	From    string
	Tags    []string
	Servers []Server
	Streams []*Group
	// Requested lists the moves that were in progress at the last reconcile.
	Requested []v1beta1.RequestedMove
	Now       time.Time
}

// Progress is the state of an evacuation.
type Progress struct {
	// SourceIDs identifies the source servers.
	SourceIDs []string
	// NeededForQuorum is true if the other servers are not a majority of the meta group.
	NeededForQuorum bool
	// Tagged names the source servers that match the target tags. If there are any, no stream is movable.
	Tagged []string
	// Requested lists the moves that are still in progress, and Done those that have finished.
	Requested []v1beta1.RequestedMove
	Done      []ID
	// Remaining counts the streams that have not left the source.
	Remaining int32
	// Movable lists the streams that need a move request.
	Movable []ID
	// Damaged lists the streams that stay because their replicas differ.
	Damaged []ID
	// Pinned lists the resources that declare the source. Awaited lists the streams that their owners have to move, or
	// are reconfiguring.
	Pinned  []v1beta1.PinnedObject
	Awaited []ID
	// Stale lists the streams without a resource that are outside the source, but whose configuration names it.
	Stale []ID
}

// Evacuate classifies every stream.
func Evacuate(in Evacuation) Progress {
	var p Progress
	source := map[string]bool{}
	for _, s := range in.Servers {
		if s.Cluster != in.From {
			continue
		}

		source[s.Name] = true
		p.SourceIDs = append(p.SourceIDs, s.ID)
		if s.Matches(in.Tags) {
			p.Tagged = append(p.Tagged, s.Name)
		}
	}

	p.NeededForQuorum = len(source) >= len(in.Servers)-len(source)
	for _, g := range in.Streams {
		p.add(in, g, slices.ContainsFunc(g.Members, func(member string) bool { return source[member] }))
	}
	if len(p.Tagged) > 0 {
		p.Movable = nil
	}
	return p
}

// add classifies one stream. inSource is true if a source server has one of its replicas.
func (p *Progress) add(in Evacuation, g *Group, inSource bool) {
	i := slices.IndexFunc(in.Requested, func(r v1beta1.RequestedMove) bool {
		return r.Account == g.Account && r.Stream == g.Stream
	})

	requested := i >= 0
	mayStillStart := func() bool { return inSource && in.Now.Sub(in.Requested[i].Time.Time) < StartTimeout }
	switch {
	case requested && (g.Moving || mayStillStart()):
		p.Requested = append(p.Requested, in.Requested[i])
	case !inSource:
		if requested {
			p.Done = append(p.Done, g.ID)
		}
		if g.Config.Cluster == in.From && !g.HasOwner() {
			p.Stale = append(p.Stale, g.ID)
		}
		return
	case g.Owner.Cluster == in.From:
		p.Pinned = append(p.Pinned, g.Owner.PinnedObject)
	case g.Owner.PinsCluster() || g.Moving:
		p.Awaited = append(p.Awaited, g.ID)
	case g.Damaged:
		p.Damaged = append(p.Damaged, g.ID)
	default:
		p.Movable = append(p.Movable, g.ID)
	}
	p.Remaining++
}
