package monitorapi

import (
	"math"
	"time"
)

// TagCordoned is the server tag that excludes a server from the placement of new stream replicas.
const TagCordoned = "!jetstream"

// Varz is the /varz reply, which describes one server process.
type Varz struct {
	// ID changes on every start of the process.
	ID string `json:"server_id"`
	// Name is server_name of the configuration; nats-server puts the ID here when none is configured.
	Name string `json:"server_name"`
	// Version is the version of the binary, without a leading v.
	Version string `json:"version"`
	// Start is when the process started.
	Start time.Time `json:"start"`
	// Now is the time of the server's own clock.
	Now time.Time `json:"now"`
	// ConfigDigest is the SHA-256 of the parsed configuration, and Loaded is when it was loaded.
	ConfigDigest string    `json:"config_digest,omitempty"`
	Loaded       time.Time `json:"config_load_time,omitzero"`
	// SystemAccount is the name or public key of the system account.
	SystemAccount string `json:"system_account,omitempty"`
	// Remotes is the number of other servers that this one has routes to.
	Remotes int `json:"remotes"`
	// Tags is server_tags of the loaded configuration.
	Tags []string `json:"tags,omitempty"`
	// Metadata is server_metadata of the loaded configuration.
	Metadata map[string]string `json:"metadata,omitempty"`
	// CertificateNotAfter is the expiry time of the client listener's certificate, or zero without TLS.
	CertificateNotAfter time.Time `json:"tls_cert_not_after,omitzero"`
	// Cluster describes the route listener.
	Cluster ClusterVarz `json:"cluster"`
	// Gateway, Leaf, WebSocket and MQTT describe the optional listeners.
	Gateway   ListenerVarz `json:"gateway,omitzero"`
	Leaf      ListenerVarz `json:"leaf,omitzero"`
	WebSocket ListenerVarz `json:"websocket,omitzero"`
	MQTT      ListenerVarz `json:"mqtt,omitzero"`
}

// TagZone is the prefix of the server tag that names a zone.
const TagZone = "zone:"

// ClusterVarz is the route listener section of /varz.
type ClusterVarz struct {
	// CertificateNotAfter is the expiry time of the route certificate, or zero without TLS.
	CertificateNotAfter time.Time `json:"tls_cert_not_after,omitzero"`
}

// Jsz is one page of /jsz, a server's view of JetStream.
type Jsz struct {
	// ServerID equals Varz.ID of the same process.
	ServerID string `json:"server_id"`
	// Disabled is true while JetStream is not up: not configured, still starting, or turned off after a disk error.
	Disabled bool `json:"disabled,omitempty"`
	// Meta is nil on a standalone server, and on a clustered server that is still recovering its data.
	Meta *Meta `json:"meta_cluster,omitempty"`
	// Accounts are the accounts of this page, sorted by ID.
	Accounts []Account `json:"account_details,omitempty"`
	// Total counts the accounts of all pages.
	Total int `json:"total"`
	// Memory and Storage are the bytes that memory and file streams use.
	Memory  uint64 `json:"memory"`
	Storage uint64 `json:"storage"`
	// ReservedMemory and ReservedStorage are the sums of the streams' max_bytes settings.
	ReservedMemory  uint64 `json:"reserved_memory"`
	ReservedStorage uint64 `json:"reserved_storage"`
	// Config holds the limits in effect.
	Config Limits `json:"config"`
	// HAAssets counts the server's replicated groups, and GroupLimits limits them.
	HAAssets    int64 `json:"ha_assets,omitempty"`
	GroupLimits struct {
		MaxHAAssets int64 `json:"max_ha_assets,omitempty"`
		// DefaultMaxConsumers limits the consumers of a stream if neither it nor its account has a limit.
		DefaultMaxConsumers int `json:"default_max_consumers,omitempty"`
	} `json:"limits,omitzero"`
}

// Limits are a server's JetStream limits, in bytes.
type Limits struct {
	MaxMemory  int64 `json:"max_memory"`
	MaxStorage int64 `json:"max_storage"`
	// UniqueTag is the prefix of the tag in which the replicas of a stream must differ, or "".
	UniqueTag string `json:"unique_tag,omitempty"`
}

// Healthz is the detailed /healthz reply.
type Healthz struct {
	// Errors lists the failed checks in no particular order. It is empty for a healthy server.
	Errors []HealthError `json:"errors,omitempty"`
}

// HealthError is one failed health check.
type HealthError struct {
	Error string `json:"error"`
	// Account and Stream identify the stream that the check concerns, if any. Account is an Account.ID.
	Account  string `json:"account,omitempty"`
	Stream   string `json:"stream,omitempty"`
	Consumer string `json:"consumer,omitempty"`
}

// Meta is the meta group, which decides where streams and consumers are placed, as one server sees it.
type Meta struct {
	// Leader is the leader's name according to this server, or "" if it knows none.
	Leader string `json:"leader,omitempty"`
	// Replicas lists the other members, and this server too if it knows no leader. Only the leader's list reliably
	// shows which members are current.
	Replicas []Peer  `json:"replicas,omitempty"`
	Log      MetaLog `json:"snapshot,omitzero"`
}

// MetaLog has the time of a server's last snapshot of the meta group, and counts the log entries after it.
type MetaLog struct {
	Entries   uint64    `json:"pending_entries"`
	Compacted time.Time `json:"last_time,omitzero"`
}

// Account is one account's streams on one server.
type Account struct {
	// ID is the account's name, or its public key where a NATS operator signed it.
	ID string `json:"id"`
	// Name is the display name from the account's JWT, or the ID. It need not be unique.
	Name string `json:"name"`
	// MaxMemory and MaxStorage are the account's limits in bytes. They are 0 with tiers, and -1 as an int64 if unlimited.
	MaxMemory  uint64 `json:"reserved_memory,omitempty"`
	MaxStorage uint64 `json:"reserved_storage,omitempty"`
	// Streams lists the streams with a replica on this server.
	Streams []Stream `json:"stream_detail,omitempty"`
}

// Stream is one replica of a stream.
type Stream struct {
	Name    string    `json:"name"`
	Created time.Time `json:"created,omitzero"`
	// Config is nil unless it was requested. Client.Jsz always requests it.
	Config *StreamConfig `json:"config,omitempty"`
	// State holds the replica's message counters.
	State StreamState `json:"state"`
	// Cluster is the stream's Raft group.
	Cluster *Group `json:"cluster,omitempty"`
	// Consumers lists the durable consumers with a replica on this server.
	Consumers []Consumer `json:"consumer_detail,omitempty"`
	// Ephemeral has its other consumers; see AddConsumer.
	Ephemeral []EphemeralConsumer `json:"-"`
}

// An EphemeralConsumer is what matters of a consumer that is not data: its acknowledgements can delete messages.
type EphemeralConsumer struct {
	// Leader is that of Group, or "".
	Name, Leader string
	// Passed is the stream sequence of its last delivery.
	Passed uint64
}

// StreamState holds the message counters of a stream replica.
type StreamState struct {
	Messages  uint64    `json:"messages"`
	Bytes     uint64    `json:"bytes,omitempty"`
	FirstSeq  uint64    `json:"first_seq,omitempty"`
	FirstTime time.Time `json:"first_ts,omitzero"`
	LastTime  time.Time `json:"last_ts,omitzero"`
	// LastSeq is the sequence number of the last message that the replica stored, or 0.
	LastSeq   uint64 `json:"last_seq"`
	Subjects  uint64 `json:"num_subjects,omitempty"`
	Consumers int    `json:"consumer_count,omitempty"`
}

// StreamConfig holds a stream's storage, replication and placement settings.
type StreamConfig struct {
	Name string `json:"name,omitempty"`
	// Storage is file or memory.
	Storage      string        `json:"storage,omitempty"`
	Replicas     int           `json:"num_replicas"`
	Retention    string        `json:"retention"`
	MaxBytes     int64         `json:"max_bytes,omitempty"`
	MaxAge       time.Duration `json:"max_age,omitempty"`
	MaxConsumers int           `json:"max_consumers,omitempty"`
	MaxMsgs      int64         `json:"max_msgs,omitempty"`
	Discard      string        `json:"discard,omitempty"`
	MaxMsgsPer   int64         `json:"max_msgs_per_subject,omitempty"`
	AllowMsgTTL  bool          `json:"allow_msg_ttl,omitempty"`
	AllowRollup  bool          `json:"allow_rollup_hdrs,omitempty"`
	DenyPurge    bool          `json:"deny_purge,omitempty"`
	PersistMode  string        `json:"persist_mode,omitempty"`
	Sealed       bool          `json:"sealed,omitempty"`
	Mirror       struct {
		Name string `json:"name,omitempty"`
		// External is set if the origin is in another account or domain.
		External *struct{} `json:"external,omitempty"`
	} `json:"mirror,omitzero"`
	// Sources has one element for each source.
	Sources        []struct{}    `json:"sources,omitempty"`
	MarkerTTL      time.Duration `json:"subject_delete_marker_ttl,omitempty"`
	AllowSchedules bool          `json:"allow_msg_schedules,omitempty"`
	AllowCounter   bool          `json:"allow_msg_counter,omitempty"`
	ConsumerLimits struct {
		MaxAckPending int `json:"max_ack_pending,omitempty"`
	} `json:"consumer_limits,omitzero"`
	Transform struct {
		Source      string `json:"src,omitempty"`
		Destination string `json:"dest,omitempty"`
	} `json:"subject_transform,omitzero"`
	Placement struct {
		Cluster string   `json:"cluster,omitempty"`
		Tags    []string `json:"tags,omitempty"`
	} `json:"placement,omitzero"`
	Metadata struct {
		// Owner, Identity and Cluster are the JetStream controller's ownership marker.
		Owner    string `json:"jetstream.nats.mikluko.io/owner,omitempty"`
		Identity string `json:"jetstream.nats.mikluko.io/identity,omitempty"`
		Cluster  string `json:"jetstream.nats.mikluko.io/kubernetes-cluster,omitempty"`
	} `json:"metadata,omitzero"`
}

// Consumer is one replica of a consumer.
type Consumer struct {
	Name    string          `json:"name"`
	Created time.Time       `json:"created,omitzero"`
	Config  *ConsumerConfig `json:"config,omitempty"`
	// Delivered is the last delivery, and AckFloor the one up to which all are acknowledged.
	Delivered Position `json:"delivered,omitzero"`
	AckFloor  Position `json:"ack_floor,omitzero"`
	// Cluster is nil on a standalone server, and on a starting server that has not yet heard from the meta group.
	Cluster *Group `json:"cluster,omitempty"`
}

// Overrun is OverrunOf for the replica, or 0 without its configuration.
func (c Consumer) Overrun() Overrun {
	if c.Config == nil {
		return 0
	}
	return OverrunOf(c.AckFloor, c.Delivered, c.Config.AckPolicy, c.Config.FlowControl)
}

// A Position is one delivery of a consumer.
type Position struct {
	// Count is the number of deliveries up to this one, and Sequence is that of its message in the stream.
	Count    uint64 `json:"consumer_seq"`
	Sequence uint64 `json:"stream_seq"`
}

// An Overrun is the stream sequence up to which a consumer has acknowledged messages that it has not delivered, or 0.
type Overrun uint64

// OverrunOf compares the two positions of a consumer replica. The rest is its configuration.
func OverrunOf(ackFloor, delivered Position, ackPolicy string, hasFlowControl bool) Overrun {
	switch {
	case hasFlowControl: // it delivers before it replicates, so a new leader can be behind the acknowledgements
		return 0
	case ackFloor.Count > delivered.Count && ackPolicy != "all": // that policy takes the count from the client
		return math.MaxUint64
	case ackFloor.Sequence > delivered.Sequence:
		return Overrun(ackFloor.Sequence)
	}
	return 0
}

// IsImpossible reports whether the overrun is damage, given the first sequence of the stream. The server itself moves
// the ack floor of an idle consumer past the messages that have expired.
func (o Overrun) IsImpossible(first uint64) bool { return o > 0 && uint64(o) >= first }

// ConsumerConfig holds the settings that determine a consumer's replica count.
type ConsumerConfig struct {
	Durable string `json:"durable_name,omitempty"`
	// Replicas is 0 to use the default; see Consumer.WantedReplicas.
	Replicas int `json:"num_replicas"`
	// Filter or Filters selects the subjects in which the consumer has an interest.
	Filter  string   `json:"filter_subject,omitempty"`
	Filters []string `json:"filter_subjects,omitempty"`
	// AckPolicy and FlowControl determine which positions are possible.
	AckPolicy   string `json:"ack_policy,omitempty"`
	FlowControl bool   `json:"flow_control,omitempty"`
	// DeliverSubject is set for a push consumer. MaxAckPending is 0 if the consumer inherits that limit.
	DeliverSubject string `json:"deliver_subject,omitempty"`
	MaxAckPending  int    `json:"max_ack_pending,omitempty"`
}

// Group is the Raft group of a stream or consumer as one of its members sees it.
type Group struct {
	// Name is the NATS cluster of the reporting server.
	Name string `json:"name,omitempty"`
	// RaftGroup is the group's name. It is empty if the server runs no Raft node, because there is only one replica or
	// the server is starting. In both cases the server reports itself as Leader.
	RaftGroup string `json:"raft_group,omitempty"`
	// Leader is the leader's name according to this server, or "" if it knows none.
	Leader string `json:"leader,omitempty"`
	// Replicas are the other members, with this server among them only when it knows no leader.
	Replicas []Peer `json:"replicas,omitempty"`
	// Desired is present while the group changes its members. Its Name is the target NATS cluster, if that is known.
	Desired *struct {
		Name string `json:"name,omitempty"`
	} `json:"desired,omitempty"`
}

// Peer is a Raft group member as seen by another member.
type Peer struct {
	Name string `json:"name"`
	// Current is true if the peer was recently active and has caught up. It is reliable only from the leader.
	Current bool `json:"current"`
	// Offline is true if there is no connection to the peer.
	Offline bool `json:"offline,omitempty"`
	// Active is the time since the last message from the peer, or zero if there was none.
	Active time.Duration `json:"active,omitempty"`
	// Lag counts the Raft entries that the peer lacks. In a stream's info, it counts the messages of a catch-up instead.
	Lag uint64 `json:"lag,omitempty"`
}

const storageMemory = "memory"

// AddConsumer adds a consumer that a server has reported. It keeps an ephemeral one apart, so that no check
// counts it as data. Clients recreate those, such as watchers and ordered consumers, and the server recreates its own.
func (s *Stream) AddConsumer(c Consumer) {
	if c.isEphemeral() {
		kept := EphemeralConsumer{Name: c.Name, Passed: c.Delivered.Sequence}
		if c.Cluster != nil {
			kept.Leader = c.Cluster.Leader
		}
		s.Ephemeral = append(s.Ephemeral, kept)
		return
	}
	s.Consumers = append(s.Consumers, c)
}

func (c Consumer) isEphemeral() bool { return c.Config != nil && c.Config.Durable == "" }

// IsUnreplicatedFile reports whether the stream uses file storage and has one replica, or its configuration is unknown.
// An empty stream counts too, because it still has consumers and sequence numbers.
func (s Stream) IsUnreplicatedFile() bool {
	return s.WantedReplicas() <= 1 && (s.Config == nil || s.Config.Storage != storageMemory)
}

// WantedReplicas returns the configured replica count, or 0 if the configuration is unknown.
func (s Stream) WantedReplicas() int {
	if s.Config == nil {
		return 0
	}
	return max(s.Config.Replicas, 1)
}

// WantedReplicas returns the consumer's effective replica count, or 0 if either configuration is unknown. As in
// nats-server, the default is the stream's count.
func (c Consumer) WantedReplicas(on Stream) int {
	stream := on.WantedReplicas()
	if stream == 0 || c.Config == nil {
		return 0
	}
	if c.Config.Replicas == 0 || c.Config.Replicas > stream {
		return stream
	}
	return c.Config.Replicas
}
