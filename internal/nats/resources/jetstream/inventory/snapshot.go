// Package inventory reads which servers store and lead each stream and consumer, through a client connection. Package
// settled judges their health.
package inventory

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/interest"
)

const parallelRequests = 4

// A Snapshot is one observation. Its lists are sorted.
type Snapshot struct {
	// Account is set if the snapshot covers one account.
	Account string
	Servers []placement.Server
	Groups  []*placement.Group
	// Remote names the online members of the meta group that the snapshot does not cover.
	Remote []string
	// Missing explains why the snapshot is incomplete.
	Missing []string
	// Unsettled explains why the servers are not Settled, and describes the groups whose members are changing.
	Unsettled []string
	// Copies lists the stream replicas that lack messages.
	Copies settled.Copies

	groups map[placement.ID]*placement.Group
}

func newSnapshot() *Snapshot { return &Snapshot{groups: map[placement.ID]*placement.Group{}} }

// eachLeader stands for the reporting server when every group was reported by its own leader.
const eachLeader = ""

// addAccount records the report of a server, or of eachLeader.
func (s *Snapshot) addAccount(server string, account monitorapi.Account) {
	for _, stream := range account.Streams {
		id := placement.ID{Account: account.ID, Stream: stream.Name}
		from := ptr.Deref(stream.Config, monitorapi.StreamConfig{})
		config := &placement.Config{
			Cluster:       from.Placement.Cluster,
			Tags:          from.Placement.Tags,
			MaxBytes:      from.MaxBytes,
			InMemory:      from.Storage == "memory",
			OwnerUID:      from.Metadata.Owner,
			OwnerIdentity: from.Metadata.Identity,
			Created:       v1beta1.Timestamp(stream.Created.UTC().Format(time.RFC3339Nano)),
		}

		if known := s.groups[id]; known != nil {
			config = known.Config
		}
		silence := time.Since(stream.State.LastTime)
		config.IsBusyInterest = config.IsBusyInterest || interest.IsBusy(from.Retention, stream.State.Consumers, silence)
		seen := ptr.Deref(stream.Cluster, monitorapi.Group{})
		config.RaftGroup = cmp.Or(config.RaftGroup, seen.RaftGroup)
		if len(seen.Replicas)+1 < from.Replicas {
			s.Unsettled = append(s.Unsettled, fmt.Sprintf("%s has too few replicas", id))
		}

		s.addGroup(server, id, config, seen)
		for _, consumer := range stream.Consumers {
			id.Consumer = consumer.Name
			s.addGroup(server, id, config, ptr.Deref(consumer.Cluster, monitorapi.Group{}))
		}
	}
}

// addGroup merges one report of a group into the snapshot.
func (s *Snapshot) addGroup(server string, id placement.ID, config *placement.Config, seen monitorapi.Group) {
	g := s.groups[id]
	if g == nil {
		g = &placement.Group{ID: id, Config: config}
		s.groups[id] = g
	}
	if seen.Desired != nil {
		g.Moving = true
		g.Target = cmp.Or(g.Target, seen.Desired.Name)
	}

	server = cmp.Or(server, seen.Leader)
	if server == "" {
		return
	}

	g.Members = append(g.Members, server)
	if seen.Leader == server { // only the leader knows the other members
		g.Leader = server
		for _, peer := range seen.Replicas {
			g.Members = append(g.Members, peer.Name)
		}
	}
}

// finish adds the verdict on the same replies, and sorts the lists.
func (s *Snapshot) finish(verdict settled.Verdict) *Snapshot {
	s.Copies = verdict.Copies
	s.Groups = slices.SortedFunc(maps.Values(s.groups), func(a, b *placement.Group) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Consumer, b.Consumer))
	})

	for _, g := range s.Groups {
		g.Members = lists.Unique(g.Members)
		if len(g.Members) > 1 {
			g.Config.ReplicatedGroups++
		}
		if s.Account == "" { // an account can only query the leader
			compared := verdict.Replicas[settled.Group(g.StreamID())]
			onlyCountsDiffer := compared.IsComparable() && replicas.LacksMessages(compared.Reason)
			g.Damaged = !compared.Agrees() && !onlyCountsDiffer
			g.Lacking = compared.Damaged
			if compared.HasHole() { // NATS can pass on the leadership during a move
				g.Lacking = g.Members
			}
		}
		if g.Moving {
			s.Unsettled = append(s.Unsettled, fmt.Sprintf("%s is moving", g.StreamID()))
		}
	}

	for _, group := range verdict.Groups {
		if group.Reason == clusterv1beta1.ReasonMembersOffline {
			s.Unsettled = append(s.Unsettled, group.Servers[0]+" is offline")
		}
	}
	if verdict.Known && !verdict.Settled {
		s.Unsettled = append(s.Unsettled, verdict.Message)
	}

	if len(verdict.Unchecked) > 0 { // a shared connection does not tell a denied request from a slow one
		s.Unsettled = append(s.Unsettled, "the user may lack the permission to publish to "+settled.HealthSubject)
	}

	slices.SortFunc(s.Servers, func(a, b placement.Server) int { return cmp.Compare(a.Name, b.Name) })
	s.Missing = lists.Unique(s.Missing)
	s.Unsettled = lists.Unique(s.Unsettled)
	return s
}

// forEach calls do for each index below n, with bounded concurrency, and returns the first error.
func forEach(ctx context.Context, n int, do func(i int) error) error {
	errs := make([]error, n)
	workqueue.ParallelizeUntil(ctx, parallelRequests, n, func(i int) { errs[i] = do(i) })
	return cmp.Or(cmp.Or(errs...), ctx.Err())
}
