// Package placement decides which leaders and stream replicas to move. All its functions are pure.
//
// The servers carry out each move, and remove a replica only after its replacement has caught up. The controller
// records a move in status before it sends the request, with a resourceVersion precondition. After a crash or a lost
// reply, the next reconcile reads the outcome from the servers. A recorded move that has not started within
// StartTimeout is planned again. That is harmless, because NATS refuses a second move of a moving stream.
package placement

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// StartTimeout is how long a requested move can take to become visible.
const StartTimeout = 20 * time.Second

// An ID identifies a stream or, if Consumer is set, a consumer.
type ID struct{ Account, Stream, Consumer string }

// IDOf returns the group that a move applies to.
func IDOf(move v1beta1.Move) ID {
	return ID{Account: move.Account, Stream: move.Stream, Consumer: move.Consumer}
}

// IsConsumer reports whether the ID is that of a consumer.
func (id ID) IsConsumer() bool { return id.Consumer != "" }

// StreamID returns the ID of the stream itself.
func (id ID) StreamID() ID { return ID{Account: id.Account, Stream: id.Stream} }

func (id ID) String() string {
	return strings.TrimSuffix(id.Account+"/"+id.Stream+"/"+id.Consumer, "/")
}

// A Server is a member of the meta group.
type Server struct {
	Name, ID, Cluster string
	Tags              []string
	// Capacity is nil if only the name is known, as for any account but the system account.
	Capacity *Capacity
}

// Capacity describes the room on a server for another replica.
type Capacity struct {
	// Memory and Storage are free bytes. Groups is the number of additional replicated streams and consumers.
	Memory, Storage, Groups int64
	// UniqueTag is the prefix of the tag in which the replicas of a stream must differ, or "".
	UniqueTag string
}

// A Group is a stream or consumer.
type Group struct {
	ID
	Leader string
	// Members names every server with a replica, including the leader.
	Members []string
	// Moving is true while the members change. Target is then the destination NATS cluster, if it is known.
	Moving bool
	Target string
	// Config is the configuration of the stream, also for a consumer.
	Config *Config

	// Owner is the stream's resource, or the zero value.
	Owner Owner
	// Pool is the same for groups that a NatsBalancer balances together.
	Pool string
	// FixedLeader and FixedReplicas rule out one kind of move. The group still counts as load.
	FixedLeader, FixedReplicas bool
	// Damaged is true if a copy of the stream's leader may lack messages, or the system account could not compare them.
	Damaged bool
	// Lacking has the servers that must not lead a copy of the stream, because the counts of its replicas differ.
	Lacking []string
	// Tried is true if the stream has had a placement move.
	Tried bool
	// Zones stands in for the unique tag of each server, which an account cannot read.
	Zones map[string]string
}

// HasOwner reports whether a resource manages the stream.
func (g *Group) HasOwner() bool { return g.Owner.Name != "" }

// Config contains the stream settings that affect moves.
type Config struct {
	// Cluster and Tags are the declared placement.
	Cluster  string
	Tags     []string
	MaxBytes int64
	InMemory bool
	// IsBusyInterest is true if a copy of the stream could lack messages; see package interest.
	IsBusyInterest bool
	// ReplicatedGroups counts the stream and those of its consumers that have several replicas.
	ReplicatedGroups int64
	// OwnerUID and OwnerIdentity are the ownership marker.
	OwnerUID, OwnerIdentity string
	// Created and RaftGroup identify a stream that has lost the marker.
	Created   v1beta1.Timestamp
	RaftGroup string
}

// An Owner is a NatsStream, NatsKeyValue or NatsObjectStore.
type Owner struct {
	v1beta1.PinnedObject
	Labels labels.Set
	// Cluster is spec.placement.cluster.
	Cluster string
}

// PinsCluster reports whether the resource declares the NATS cluster of its stream.
func (o Owner) PinsCluster() bool { return o.Cluster != "" }

// Matches reports whether the server satisfies all placement tags. A tag that starts with ! must be absent.
func (s Server) Matches(tags []string) bool {
	return !slices.ContainsFunc(tags, func(tag string) bool {
		name, excluded := strings.CutPrefix(tag, "!")
		return s.hasTag(name) == excluded
	})
}

func (s Server) hasTag(tag string) bool {
	return slices.ContainsFunc(s.Tags, func(own string) bool { return strings.EqualFold(own, strings.TrimSpace(tag)) })
}

// accepts reports whether the server has the tags and the room for a replica.
func (s Server) accepts(stream *Config) bool {
	if s.Capacity == nil {
		return len(stream.Tags) == 0
	}
	free := s.Capacity.Storage
	if stream.InMemory {
		free = s.Capacity.Memory
	}
	hasRoom := stream.MaxBytes <= free && stream.ReplicatedGroups <= s.Capacity.Groups
	cordoned := s.hasTag("!jetstream")
	return hasRoom && !cordoned && s.Matches(stream.Tags)
}

// CommonTags returns the tags that all servers have. Added to a move request, they rule out every other NATS cluster
// that lacks one of them. A tag with the unique prefix is left out, because it would turn off that constraint.
func CommonTags(servers []Server) []string {
	if len(servers) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(servers[0].Tags), func(tag string) bool {
		return strings.HasPrefix(tag, "!") || slices.ContainsFunc(servers, func(s Server) bool {
			isUnique := s.Capacity != nil && s.Capacity.UniqueTag != "" && strings.HasPrefix(tag, s.Capacity.UniqueTag)
			return !s.hasTag(tag) || isUnique
		})
	})
}

// A Load maps server names to counts.
type Load map[string]int32

// Count returns the stream and consumer leaders, and the stream replicas, of each server.
func Count(groups []*Group) (leaders, replicas Load) {
	leaders = Load{}
	replicas = Load{}
	for _, g := range groups {
		leaders[g.Leader]++
		if !g.IsConsumer() {
			for _, member := range g.Members {
				replicas[member]++
			}
		}
	}
	return leaders, replicas
}

// Skew returns the difference between the highest and the lowest count among servers.
func (l Load) Skew(servers []Server) int32 {
	if len(servers) == 0 {
		return 0
	}
	fullest := slices.MaxFunc(servers, l.compare)
	emptiest := slices.MinFunc(servers, l.compare)
	return l[fullest.Name] - l[emptiest.Name]
}

func (l Load) compare(a, b Server) int { return int(l[a.Name] - l[b.Name]) }

// ByPool splits groups by their pool.
func ByPool(groups []*Group) map[string][]*Group {
	pools := map[string][]*Group{}
	for _, g := range groups {
		pools[g.Pool] = append(pools[g.Pool], g)
	}
	return pools
}
