package v1beta2

import (
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
)

// ReplicationSpec configures the number and placement of data replicas.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="(has(self.zoneRedundancyMode) && self.zoneRedundancyMode == 'AtLeast') == has(self.zoneRedundancyMinZones)",message="zoneRedundancyMinZones and zoneRedundancyMode: AtLeast must be set together"
// +kubebuilder:validation:XValidation:rule="!has(self.zoneRedundancyMinZones) || self.zoneRedundancyMinZones <= self.factor",message="zoneRedundancyMinZones must not exceed the replication factor"
type ReplicationSpec struct {
	// factor is the number of replicas of each object, from 1 to 7. Defaults to 3. Once the cluster has formed, a
	// change causes downtime and must be confirmed with the garage.rajsingh.info/purge-cluster-layout annotation.
	// +optional
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=7
	Factor int32 `json:"factor,omitempty"`
	// consistencyMode is consistent (the default), degraded or dangerous. The last two lower the quorums and block
	// drains. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=consistent
	ConsistencyMode ConsistencyMode `json:"consistencyMode,omitempty"`
	// zoneRedundancyMode selects how many zones the replicas span. Maximum, Garage's default, uses as many as possible.
	// AtLeast requires zoneRedundancyMinZones. Changing it rebalances data.
	// +optional
	ZoneRedundancyMode ZoneRedundancyMode `json:"zoneRedundancyMode,omitempty"`
	// zoneRedundancyMinZones is the minimum number of zones that store each object, from 1 to factor. It requires
	// zoneRedundancyMode AtLeast. Changing it rebalances data.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=7
	ZoneRedundancyMinZones int32 `json:"zoneRedundancyMinZones,omitempty"`
}

// ConsistencyMode selects the read and write quorums.
// +kubebuilder:validation:Enum=consistent;degraded;dangerous
type ConsistencyMode string

const (
	// ConsistencyConsistent guarantees read-after-write consistency.
	ConsistencyConsistent ConsistencyMode = "consistent"
	// ConsistencyDegraded lowers the read quorum to one replica.
	ConsistencyDegraded ConsistencyMode = "degraded"
	// ConsistencyDangerous lowers both the read and write quorums to one replica.
	ConsistencyDangerous ConsistencyMode = "dangerous"
)

// ZoneRedundancyMode selects how many zones the replicas of an object span.
// +kubebuilder:validation:Enum=Maximum;AtLeast
type ZoneRedundancyMode string

const (
	// ZoneRedundancyMaximum spreads replicas across as many zones as possible.
	ZoneRedundancyMaximum ZoneRedundancyMode = "Maximum"
	// ZoneRedundancyAtLeast spreads replicas across at least zoneRedundancyMinZones zones.
	ZoneRedundancyAtLeast ZoneRedundancyMode = "AtLeast"
)

// DatabaseEngine is the storage engine of the metadata database.
// +kubebuilder:validation:Enum=lmdb;sqlite;fjall
type DatabaseEngine string

const (
	// DatabaseLMDB stores metadata in LMDB, the default engine.
	DatabaseLMDB DatabaseEngine = "lmdb"
	// DatabaseSQLite stores metadata in SQLite.
	DatabaseSQLite DatabaseEngine = "sqlite"
	// DatabaseFjall stores metadata in Fjall, an experimental engine.
	DatabaseFjall DatabaseEngine = "fjall"
)

// DatabaseSpec configures the metadata database of each node.
// +kubebuilder:validation:XValidation:rule="!has(self.fjallBlockCacheSize) || self.engine == 'fjall'",message="fjallBlockCacheSize requires engine fjall"
// +kubebuilder:validation:XValidation:rule="!has(self.lmdbMapSize) || self.engine == 'lmdb'",message="lmdbMapSize requires engine lmdb"
type DatabaseSpec struct {
	// engine is lmdb (the default), sqlite or fjall. fjall is experimental, requires Garage 2.1 and does not support
	// drains. Only lmdb flushes each write to disk. Immutable once a layout exists.
	// +optional
	// +kubebuilder:default=lmdb
	Engine DatabaseEngine `json:"engine,omitempty"`
	// lmdbMapSize is the maximum size of the LMDB database in bytes, as a number with an optional suffix (k, M, G, T,
	// P, Ki, Mi, Gi, Ti or Pi). Defaults to 1Ti. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	LMDBMapSize *resource.Quantity `json:"lmdbMapSize,omitempty"`
	// fjallBlockCacheSize is the size of Fjall's memory cache in bytes, such as 64Mi. Defaults to Fjall's built-in
	// value. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	FjallBlockCacheSize *resource.Quantity `json:"fjallBlockCacheSize,omitempty"`
}

// BlocksSpec configures how Garage splits objects into blocks and stores them.
// +kubebuilder:validation:MinProperties=1
type BlocksSpec struct {
	// size is the block size for new objects in bytes, as a number with an optional suffix (k, M, G, Ki, Mi or Gi).
	// Defaults to 1Mi. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,9}(\.[0-9]{1,3})?([kMG]|[KMG]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	Size *resource.Quantity `json:"size,omitempty"`
	// ramBufferMax limits the memory, in bytes, for blocks waiting to be sent to other nodes. Defaults to 256Mi.
	// Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,9}(\.[0-9]{1,3})?([kMG]|[KMG]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	RAMBufferMax *resource.Quantity `json:"ramBufferMax,omitempty"`
	// maxConcurrentReads limits concurrent block reads per node. It requires Garage 2.1. Defaults to 16. Changing it
	// restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65536
	MaxConcurrentReads int32 `json:"maxConcurrentReads,omitempty"`
	// maxConcurrentWritesPerRequest limits concurrent block writes per request. It requires Garage 2.2. Defaults to 3.
	// Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65536
	MaxConcurrentWritesPerRequest int32 `json:"maxConcurrentWritesPerRequest,omitempty"`
	// compressionLevel is "none" or a zstd level from -99 to 22, where 0 selects zstd's default. Defaults to 1.
	// Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4
	// +kubebuilder:validation:Pattern=`^(none|0|-?[1-9][0-9]*)$`
	// +kubebuilder:validation:XValidation:rule="!self.matches('^-?[0-9]+$') || (int(self) >= -99 && int(self) <= 22)",message="must be none or a level from -99 to 22"
	CompressionLevel string `json:"compressionLevel,omitempty"`
	// disableScrub turns off the periodic scan for corrupt blocks. Defaults to false. Changing it restarts the nodes
	// one at a time.
	// +optional
	DisableScrub *bool `json:"disableScrub,omitempty"`
	// useLocalTZ runs lifecycle rules at midnight in the node's time zone instead of UTC. Defaults to false. Changing
	// it restarts the nodes one at a time.
	// +optional
	UseLocalTZ *bool `json:"useLocalTZ,omitempty"`
}

// SecuritySpec relaxes Garage's built-in security checks.
// +kubebuilder:validation:MinProperties=1
type SecuritySpec struct {
	// allowPunycode allows Punycode bucket names, which can imitate other names. Defaults to false. Changing it
	// restarts the nodes one at a time.
	// +optional
	AllowPunycode *bool `json:"allowPunycode,omitempty"`
	// allowInsecureSecretPermissions lets Garage use world-readable secret files. The operator does not pass its own
	// secrets as files. Defaults to false. Changing it restarts the nodes one at a time.
	// +optional
	AllowInsecureSecretPermissions *bool `json:"allowInsecureSecretPermissions,omitempty"`
}

// WorkersSpec tunes Garage's background workers. Removing a field restores Garage's default. A field that
// was never set leaves each node's value unchanged, except while blocks move.
// +kubebuilder:validation:MinProperties=1
type WorkersSpec struct {
	// resyncWorkerCount is the number of resync workers per node, from 1 to 8. They fetch missing blocks and hand off
	// blocks that belong on other nodes. Defaults to 8 while blocks move, and otherwise to 1. Mutable.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=8
	ResyncWorkerCount int32 `json:"resyncWorkerCount,omitempty"`
	// resyncTranquility is how long a resync worker pauses after each block, as a multiple of the time spent on it.
	// Defaults to 0 while blocks move, and otherwise to 2. Mutable.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000
	ResyncTranquility *int32 `json:"resyncTranquility,omitempty"`
	// scrubTranquility is how long the scrub worker pauses after each block, as a multiple of the time spent on it.
	// Garage's default is 4. Mutable.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000
	ScrubTranquility *int32 `json:"scrubTranquility,omitempty"`
}

// LayoutManagementSpec configures how the operator changes the layout.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="!has(self.siteRole) || !has(self.readOnly) || self.readOnly == (self.siteRole == 'Follower')",message="siteRole contradicts readOnly; remove one of them"
type LayoutManagementSpec struct {
	// autoApply removes the roles in status.pendingGatewayTombstones. Defaults to false. Mutable.
	// +optional
	AutoApply *bool `json:"autoApply,omitempty"`
	// minNodesHealthy blocks a layout change or drain that would leave fewer connected nodes in the layout. Defaults to
	// 0. Mutable.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	MinNodesHealthy *int32 `json:"minNodesHealthy,omitempty"`
	// readOnly stops the operator from applying layout versions and starting drains. Set it at all sites but one, so
	// that a federation has one layout writer. Defaults to false. Mutable.
	// +optional
	ReadOnly *bool `json:"readOnly,omitempty"`
	// siteRole is Writer (the default) or Follower. Follower is the same as readOnly. Mutable.
	// +optional
	SiteRole SiteRole `json:"siteRole,omitempty"`
	// redundancyVerification has no effect, because drains and recoveries always verify the replicas. It is accepted
	// with a warning, so that manifests of other operators apply.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	RedundancyVerification *runtime.RawExtension `json:"redundancyVerification,omitempty"`
	// drain configures how nodes are drained before removal.
	// +optional
	Drain *DrainSpec `json:"drain,omitempty"`
}

// IsReadOnly reports whether the site must not change the layout.
func (s LayoutManagementSpec) IsReadOnly() bool {
	return s.SiteRole == SiteRoleFollower || (s.ReadOnly != nil && *s.ReadOnly)
}

// SiteRole selects whether a site changes the layout of its federation.
// +kubebuilder:validation:Enum=Writer;Follower
type SiteRole string

// SiteRoleFollower applies no layout version and starts no drain.
const SiteRoleFollower SiteRole = "Follower"

// DrainSpec configures how nodes are drained before removal.
type DrainSpec struct {
	// unverifiedPeersPolicy applies when the operator cannot inspect a node's configuration and process, as with
	// external nodes. Block (the default) blocks drains. AssumeConsistent assumes that those nodes run in consistent
	// mode. Mutable.
	// +optional
	// +kubebuilder:default=Block
	UnverifiedPeersPolicy UnverifiedPeersPolicy `json:"unverifiedPeersPolicy,omitempty"`
}

// UnverifiedPeersPolicy selects how a drain treats nodes that the operator cannot inspect.
// +kubebuilder:validation:Enum=Block;AssumeConsistent
type UnverifiedPeersPolicy string

const (
	// UnverifiedPeersBlock blocks drains while the operator cannot inspect every node.
	UnverifiedPeersBlock UnverifiedPeersPolicy = "Block"
	// UnverifiedPeersAssumeConsistent assumes that nodes the operator cannot inspect run in consistent mode.
	UnverifiedPeersAssumeConsistent UnverifiedPeersPolicy = "AssumeConsistent"
)
