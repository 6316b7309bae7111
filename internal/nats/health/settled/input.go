package settled

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// Target is one server that should exist.
type Target struct {
	// Name is the expected server_name.
	Name string
	// At is the monitoring URL for HTTP, such as "http://10.0.0.7:8222", or the server name for the system account. A
	// target without an address counts as silent.
	At string
	// ContainerStart is the start time of the server's container if it is ready, and zero otherwise.
	// Observation.Streams uses it to confirm that a standalone server has recovered its data.
	ContainerStart time.Time
}

// Observation holds the replies of one cluster's servers.
type Observation struct {
	// JetStream is true if the cluster should run JetStream.
	JetStream bool
	// OneAccount is true if Servers has only what the leaders report about one account; see CheckAccount.
	OneAccount bool
	// Servers holds every target, in the order they were given.
	Servers []Server
	// RemoteMeta is the reply of a meta leader in another cluster of the supercluster, or nil.
	RemoteMeta *Report
	// Tolerances has the differences between replicas that are no findings.
	Tolerances map[Group]replicas.Tolerance
}

// Server is a target and its reply. Answer is unknown if the server could not be read.
type Server struct {
	Name   string
	Answer fact.Fact[Answer]
	// ContainerStart is copied from the Target.
	ContainerStart time.Time
	// Cause is a stable description of a failure other than an unreachable server, or "".
	Cause string
}

// Answer is a server's report on its process and its Raft groups.
type Answer struct {
	ServerFacts
	// JetStreamUp is false while the server reports JetStream as disabled, as it also does while it starts, and
	// while it lacks the account of one of its streams.
	JetStreamUp bool
	// Reports has one entry per group. It includes the meta group once a clustered server has recovered its data.
	Reports []Report
}

// ServerFacts describes a responding server's process.
type ServerFacts struct {
	// ID is new at every start of the process.
	ID string
	// Version is the version of nats-server that runs.
	Version string
	// ConfigRevision is config_revision of the server_metadata that the process has loaded, empty when it has none.
	ConfigRevision string
	// AccountsRevision is like ConfigRevision, for AccountsRevisionKey.
	AccountsRevision string
	// Streams lists the streams with a replica on this server.
	Streams []StoredStream
	// Consumers counts the consumers on this server.
	Consumers ConsumerCounts
	// Limited has the accounts with a storage limit for all tiers, by ID, and their replicas on this server.
	Limited map[string]LimitedAccount
	// Remotes is the number of other servers of the cluster that the process has routes to.
	Remotes int
	// KnowsMetaLeader is true if the server names a leader of the meta group.
	KnowsMetaLeader bool
	// MetaLog describes the server's log of the meta group.
	MetaLog monitorapi.MetaLog
	// ConfigDigest identifies the configuration that the process has loaded.
	ConfigDigest string
	// Unreplicated and InMemory list the file and memory streams whose only replica is on this server, sorted by
	// account/stream.
	Unreplicated, InMemory loss.Loss
	// UnreplicatedConsumers lists the durable consumers of replicated streams whose only replica is on this server, as
	// account/stream/consumer.
	UnreplicatedConsumers []string
	// PredatingStreams and PredatingConsumers list the file streams and durable consumers whose only replica is on this
	// server, and that are older than its process. On an empty disk, NATS has created them again without their contents.
	PredatingStreams, PredatingConsumers []string
	// Progress describes the file streams whose only replica is on this server. It omits those that are moving, and
	// mirrors, which copy their sequences and timestamps again.
	Progress []StreamProgress
	// TwoReplicaConsumers lists the durable consumers that have two replicas although their stream has more, as
	// account/stream/consumer.
	TwoReplicaConsumers []string
	// StandaloneConsumers lists the consumers of a standalone server.
	StandaloneConsumers loss.Loss
	// ClientCertNotAfter and RouteCertNotAfter are the expiry times of the listeners' certificates, or zero without
	// TLS.
	ClientCertNotAfter, RouteCertNotAfter time.Time
	// ListenerCertNotAfter has the same for the optional listeners, by configuration section.
	ListenerCertNotAfter map[string]time.Time
	// Gateway is true if the server has a gateway listener.
	Gateway bool
	// Cordoned is true if the server has the tag monitorapi.TagCordoned.
	Cordoned bool
	// Zone is the value of the server's tag monitorapi.TagZone, in lower case. UniqueTag is that of monitorapi.Limits.
	Zone, UniqueTag string
	// Start is when the process started.
	Start time.Time
	// Uptime is measured by the server's own clock.
	Uptime time.Duration
	// Memory and File describe the two JetStream stores.
	Memory, File Store
	// Health is the result of the server's own health checks.
	Health Health
}

// StreamProgress has the counters of one stream.
type StreamProgress struct {
	Group   Group
	Created time.Time
	monitorapi.StreamState
}

// Store is the state of a server's JetStream memory or file store, in bytes.
type Store struct {
	// Used counts stored messages, and Reserved the max_bytes settings of streams.
	Used, Reserved int64
	// Accounts is the sum of the account limits on a standalone server, which loads only the accounts that fit.
	Accounts int64
	// Limit is the limit in effect, or 0 while JetStream is not up.
	Limit int64
}

// Group identifies a Raft group. The zero value is the meta group, and an empty Consumer means the stream's group.
type Group = v1beta1.GroupReference

// Report is one group as one of its members sees it.
type Report struct {
	Group Group
	// AccountName is the account's display name.
	AccountName string
	// Replicas is the configured replica count, or 0 if unknown.
	Replicas int
	// Raft is true if the server runs a Raft node for the group. A single replica has none.
	Raft bool
	// Leader is the leader's name according to this server, or "" if it knows none.
	Leader string
	// Members lists the other members as this server sees them.
	Members []Member
	// LastSeq is the last message sequence of a stream replica, and 0 for other groups.
	LastSeq uint64
	// Empty is true if the stream replica currently has no messages.
	Empty bool
	// IsNew is true for a few seconds after the group was created.
	IsNew bool
	// Moving is true while the group changes its members.
	Moving bool
	// RaftGroup is the name of the Raft group of a stream or consumer, if Raft is true.
	RaftGroup string
	// Contents describes a stream replica, and is nil for other groups.
	Contents *replicas.Contents
	// Position is the stream sequence of a consumer's last delivery, or 0. Passed also covers skipped messages.
	Position, Passed uint64
	// Overrun is set if a consumer replica has acknowledged more than it has delivered.
	Overrun monitorapi.Overrun
	// Ephemeral has the ephemeral consumers of a stream in which acknowledgements delete messages.
	Ephemeral []monitorapi.EphemeralConsumer
}

// Member is one member of a group in another member's list.
type Member = monitorapi.Peer
