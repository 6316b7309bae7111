package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// NatsClusterStatus is the observed state of a NatsCluster.
// +kubebuilder:validation:MinProperties=1
type NatsClusterStatus struct {
	// conditions include Ready, Settled and Progressing. The others are present while they apply.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=32
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// recreations counts how often the operator has recreated each object for the present spec.
	// This field is internal.
	// +optional
	Recreations common.Recreations `json:"recreations,omitempty"`
	// observedGeneration is the metadata.generation that this status describes, or 0 before the first reconcile.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObservedGeneration int64 `json:"observedGeneration,omitempty"` //nolint:kubeapilinter // only the default is 0
	// version is the last nats-server version that all desired servers reported. It changes when an upgrade completes.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Version string `json:"version,omitempty"`
	// replicas is the number of servers that exist.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
	// readyReplicas is the number of servers that are ready.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ReadyReplicas *int32 `json:"readyReplicas,omitempty"`
	// neverReady is true until the first server becomes ready. Until then, every field of the spec can be corrected.
	// This field is internal.
	// +optional
	NeverReady *bool `json:"neverReady,omitempty"`
	// retainedData is true while neverReady is, if a PVC has data from an earlier NatsCluster.
	// This field is internal.
	// +optional
	RetainedData *bool `json:"retainedData,omitempty"`
	// noQuorumSince is when the responding servers were first seen without a meta leader or, without JetStream, without
	// routes to a majority. It is absent otherwise.
	// This field is internal.
	// +optional
	NoQuorumSince *metav1.Time `json:"noQuorumSince,omitempty"`
	// leftoverPVCs lists the PVCs of removed servers that were not deleted, because they lack the server's labels.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	LeftoverPVCs []string `json:"leftoverPVCs,omitempty"`
	// endpoints are the addresses of the NATS cluster.
	// +optional
	Endpoints Endpoints `json:"endpoints,omitzero"`
	// config describes the desired configuration revision and how it is applied.
	// +optional
	Config ConfigStatus `json:"config,omitzero"`
	// rollout records the rolling restart in progress. It is absent otherwise.
	// +optional
	Rollout *RolloutStatus `json:"rollout,omitempty"`
	// removals lists the JetStream servers that are being removed or replaced, and requested replacements.
	// This field is internal.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=128
	Removals []RemovalStatus `json:"removals,omitempty"`
	// removalScans has the verifications that precede removals. It is absent once no removal is left.
	// This field is internal.
	// +optional
	RemovalScans RemovalScans `json:"removalScans,omitzero"`
	// partialScans lists the servers whose last verification found all but a few streams intact, so that those do not
	// affect the others in a removal. This field is internal.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=320
	PartialScans []PartialScan `json:"partialScans,omitempty"`
	// examination is the running scan of all replicas of damaged or suspected streams.
	// This field is internal.
	// +optional
	Examination Examination `json:"examination,omitzero"`
	// damagedStreams lists up to 64 streams and other Raft groups with proven damage.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	DamagedStreams []DamagedStream `json:"damagedStreams,omitempty"`
	// suspectedStreams lists up to 64 streams whose replicas differ without an explanation, and without proof of damage.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	SuspectedStreams []DamagedStream `json:"suspectedStreams,omitempty"`
	// toleratedDifferences lists up to 1,024 streams whose replicas may differ, because their settings or consumers
	// changed under load, or because the user has accepted that.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	ToleratedDifferences []ToleratedDifference `json:"toleratedDifferences,omitempty"`
	// messageLoss lists the streams and consumers whose last good replica was lost, until you accept that.
	// +optional
	MessageLoss MessageLoss `json:"messageLoss,omitzero"`
	// repair records the repair in progress. It is absent otherwise.
	// This field is internal.
	// +optional
	Repair *RepairStatus `json:"repair,omitempty"` //nolint:kubeapilinter // nil means that there is no repair
	// spareServer names a temporary server beyond spec.replicas. It keeps streams fully replicated while other servers
	// are replaced, and is removed afterwards.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	SpareServer string `json:"spareServer,omitempty"`
	// spareZone is the zone for which spareServer is created, with spec.zones.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	SpareZone string `json:"spareZone,omitempty"`
	// notZoneRedundant lists up to 64 streams, as ACCOUNT/STREAM, that the loss of one zone would stop. The entry "meta"
	// stands for the meta group. It needs spec.zones, and is not updated while the condition ZoneRedundant is Unknown.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	NotZoneRedundant []string `json:"notZoneRedundant,omitempty"`
	// jetstream is the state of JetStream. It is absent if JetStream is disabled.
	// +optional
	JetStream *JetStreamStatus `json:"jetstream,omitempty"`
	// servers has one entry per server that exists or is planned.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=128
	Servers []ServerStatus `json:"servers,omitempty"`
	// gateways lists the configured and discovered remote members of the supercluster.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=256
	Gateways []GatewayStatus `json:"gateways,omitempty"`
	// leafRemotes has one entry for each of spec.leafRemotes.
	// +optional
	// +listType=map
	// +listMapKey=connectionNamespace
	// +listMapKey=connectionName
	// +kubebuilder:validation:MaxItems=64
	LeafRemotes []LeafRemoteStatus `json:"leafRemotes,omitempty"`
	// inventory lists the objects of optional features as Kind/name, so that they are cleaned up with the feature.
	// This field is internal.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	Inventory []string `json:"inventory,omitempty"`
	// verification reports the checks of all stored data.
	// +optional
	Verification common.VerificationStatus `json:"verification,omitzero"`
	// automaticRecovery reports what spec.automaticRecovery has noticed and done.
	// +optional
	AutomaticRecovery common.AutomaticRecoveryStatus `json:"automaticRecovery,omitzero"`
}

// Endpoints are the addresses of a NATS cluster.
//
// +kubebuilder:validation:MinProperties=1
type Endpoints struct {
	// client is the URL that clients dial: nats://, or tls:// with spec.tls.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Client string `json:"client,omitempty"`
	// monitor is the URL of the monitoring endpoint. The NetworkPolicy restricts access to it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Monitor string `json:"monitor,omitempty"`
	// gateway is the address that the servers advertise to other members of the supercluster.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Gateway string `json:"gateway,omitempty"`
}

// ConfigStatus describes the desired configuration revision and how it is applied.
// +kubebuilder:validation:MinProperties=1
type ConfigStatus struct {
	// revision is a hash of the server configuration, Pod template and certificates.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Revision string `json:"revision,omitempty"`
	// appliedBy reports whether the revision is applied by Reload or Restart.
	// +optional
	AppliedBy ApplyMethod `json:"appliedBy,omitempty"`
	// restartReason describes the change that caused the most recent rolling restart.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	RestartReason string `json:"restartReason,omitempty"`
}

// ApplyMethod is the way in which a configuration change takes effect.
// +kubebuilder:validation:Enum=Reload;Restart
type ApplyMethod string

const (
	// ApplyReload means that running servers reload the configuration.
	ApplyReload ApplyMethod = "Reload"
	// ApplyRestart means that servers restart to load the configuration.
	ApplyRestart ApplyMethod = "Restart"
)

// RolloutStatus records the progress of a rolling restart. The controller writes it before changing a server, with a
// resourceVersion precondition, so that a decision based on stale state fails.
type RolloutStatus struct {
	// targetRevision is the configuration revision being rolled out.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	TargetRevision string `json:"targetRevision,omitempty"`
	// updated lists the servers that are verified to run targetRevision.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	Updated []string `json:"updated,omitempty"`
	// current is the server being restarted. No other server is changed until its restart is verified.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Current string `json:"current,omitempty"`
	// pending are the servers still to be restarted, in order.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	Pending []string `json:"pending,omitempty"`
	// minors lists the minor versions, such as 2.16, that restarted servers may have run during this rollout. Any of
	// them may have written JetStream data, so spec.version must stay within one minor version of each until the
	// rollout ends.
	// This field is internal.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	Minors []string `json:"minors,omitempty"`
	// gate describes the safety check that blocks the next restart.
	// +optional
	Gate *GateStatus `json:"gate,omitempty"`
}

// GateStatus describes the safety check that blocks the next restart.
type GateStatus struct {
	// waitingFor is the first gate that has not passed.
	// +required
	WaitingFor GateName `json:"waitingFor,omitempty"`
	// since is when the next restart was first blocked.
	// +required
	Since metav1.Time `json:"since,omitzero"`
}

// GateName names a safety check that must pass before the next server restarts.
// +kubebuilder:validation:Enum=Settled;Ready;TargetRevision;Evacuated
type GateName string

const (
	// GateSettled waits until every Raft group has a leader and every member is online and current.
	GateSettled GateName = "Settled"
	// GateReady waits until every server's Pod is Ready and matches its StatefulSet's template.
	GateReady GateName = "Ready"
	// GateTargetRevision waits until every server that was restarted reports the target revision.
	GateTargetRevision GateName = "TargetRevision"
	// GateEvacuated applies when JetStream has no PVCs. It waits until the next server has no single-replica file
	// stream, which a restart would lose.
	GateEvacuated GateName = "Evacuated"
)

// RemovalStatus records the progress of a server's removal or replacement. The controller writes each phase before it
// acts.
type RemovalStatus struct {
	// name is the name of the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// phase is the current step.
	// +required
	Phase RemovalPhase `json:"phase,omitempty"` //nolint:kubeapilinter // a journal entry, not a health summary
	// since is when the phase began.
	// +required
	Since metav1.Time `json:"since,omitzero"`
	// acceptServerLoss is true if the accept-server-loss annotation named the server while it did not respond. If its Pod
	// cannot start, the server is removed without evacuation. The field is cleared when the server returns.
	// +optional
	AcceptServerLoss *bool `json:"acceptServerLoss,omitempty"`
	// onlyIfLost is true if acceptServerLoss came with the request. The request then ends if the server returns before it
	// has been removed.
	// +optional
	OnlyIfLost *bool `json:"onlyIfLost,omitempty"`
	// volumeUID identifies the volume whose loss was accepted. acceptServerLoss is cleared if the server gets another
	// PVC.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	VolumeUID string `json:"volumeUID,omitempty"`
	// scope limits acceptServerLoss. It is a digest of the streams and consumers that were given up, or "automatic" for a
	// request of automatic recovery, which gives up only what the spec allows. acceptServerLoss is cleared if more would
	// be lost. Without a scope, it covers the whole volume.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Scope string `json:"scope,omitempty"`
	// lostStreams lists up to 50 streams that existed only on a server that could not be evacuated, as account/stream.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=50
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=320
	LostStreams []string `json:"lostStreams,omitempty"`
	// rejoinAfter is the approximate time from which NATS admits a server of this name to the meta group again.
	// +optional
	RejoinAfter *metav1.Time `json:"rejoinAfter,omitempty"`
}

// RemovalScans records which verifications count for a removal. Their results are in status.verification.
//
// +kubebuilder:validation:MinProperties=1
type RemovalScans struct {
	// leaving is the server whose removal relies on them. It is absent between two removals.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Leaving string `json:"leaving,omitempty"`
	// servers has one entry for each server that is verified.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=320
	Servers []RemovalScan `json:"servers,omitempty"`
}

// MaxUnverifiedStreams limits the streams of a PartialScan. A verification that leaves more counts for no stream.
const MaxUnverifiedStreams = 64

// PartialScan describes a verification that found no damage, but could not judge some streams.
type PartialScan struct {
	// name is the name of the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// unverified lists those streams.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Unverified []GroupReference `json:"unverified,omitempty"`
}

// RemovalScan requests the verification of one server.
type RemovalScan struct {
	// name is the name of the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// since is when it was requested. Only a verification that starts later counts.
	// +required
	Since metav1.Time `json:"since,omitzero"`
	// process identifies the server's volume and nats-server process at that time.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Process string `json:"process,omitempty"`
	// replicas identifies the server's file streams at that time. It is removed when they change, and the result then
	// serves no later removal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Replicas string `json:"replicas,omitempty"`
	// reused is true if an earlier removal requested it. It then counts only while the replicas are the same.
	// +optional
	Reused *bool `json:"reused,omitempty"`
}

// RemovalPhase is a step in the removal of a server.
// +kubebuilder:validation:Enum=Requested;Evacuating;Removed;Deleting;Rejoining
type RemovalPhase string

const (
	// RemovalRequested means that a requested replacement has not begun to move streams, and can be cancelled.
	RemovalRequested RemovalPhase = "Requested"
	// RemovalEvacuating means that streams and consumers are moving to other servers.
	RemovalEvacuating RemovalPhase = "Evacuating"
	// RemovalRemoved means that the evacuation is over and the server is being removed from the meta group.
	RemovalRemoved RemovalPhase = "Removed"
	// RemovalDeleting means that the server's StatefulSet, PVC and ConfigMap are being deleted.
	RemovalDeleting RemovalPhase = "Deleting"
	// RemovalRejoining means that the new server is waiting to join the meta group and receive replicas.
	RemovalRejoining RemovalPhase = "Rejoining"
)

// JetStreamStatus is the state of JetStream.
//
// +kubebuilder:validation:MinProperties=1
type JetStreamStatus struct {
	// metaLeader is the leader of the JetStream meta group. It is empty if there is no leader or the server is
	// standalone.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	MetaLeader string `json:"metaLeader,omitempty"`
	// limits are the configured limits per server, or the lowest if they differ. A limit that uses the nats-server
	// default is omitted.
	// +optional
	Limits JetStreamEffectiveLimits `json:"limits,omitzero"`
	// grownVolumes are the volumes that are larger than the spec requests, for example because of a volume autoscaler.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=320
	GrownVolumes []GrownVolume `json:"grownVolumes,omitempty"`
	// streamCount is the number of streams, including key-value buckets and object stores.
	// +optional
	// +kubebuilder:validation:Minimum=1
	StreamCount int32 `json:"streamCount,omitempty"`
	// streams lists up to five streams: those with a problem, and then the largest.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=5
	Streams []StreamSummary `json:"streams,omitempty"`
}

// MaxStreamSummaries is the length limit of status.jetstream.streams.
const MaxStreamSummaries = 5

// StreamSummary describes one stream.
type StreamSummary struct {
	// account is the account's public key, or its name if no NATS operator signed it.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Account string `json:"account,omitempty"`
	// name is the name of the stream.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty"`
	// bytes is the size of its messages. It is updated when that has changed by a tenth, and by at least 1 MiB. It is
	// absent below 1 MiB.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Bytes int64 `json:"bytes,omitempty"`
	// replicas is the configured number of replicas.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Replicas int32 `json:"replicas,omitempty"`
	// leader is the server that accepts its messages. It is absent if there is none.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Leader string `json:"leader,omitempty"`
	// behind lists the servers whose replica is offline or catching up.
	// +optional
	// +listType=atomic
	Behind ServerNames `json:"behind,omitempty"`
}

// StorageUsage is how much of its JetStream storage a server uses.
//
// +kubebuilder:validation:MinProperties=1
type StorageUsage struct {
	// limitBytes is the space for file streams: maxFileStore, or the size of the volume if that is smaller.
	// +optional
	// +kubebuilder:validation:Minimum=1
	LimitBytes int64 `json:"limitBytes,omitempty"`
	// usedPercent is the share of that space that messages take. It is updated when it is off by a whole percent.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	UsedPercent int32 `json:"usedPercent,omitempty"`
	// full is true if the server refuses writes, because it has reached a limit or its volume has no space left.
	// +optional
	Full *bool `json:"full,omitempty"`
}

// GrownVolume is a volume that is larger than the spec requests.
type GrownVolume struct {
	// server is the name of the server that uses it.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Server string `json:"server,omitempty"`
	// size determines the server's default maxFileStore, and the size of its next volume.
	// +required
	Size *resource.Quantity `json:"size,omitempty"`
}

// JetStreamEffectiveLimits are the rendered limits per server.
//
// +kubebuilder:validation:MinProperties=1
type JetStreamEffectiveLimits struct {
	// maxMemoryStore is the limit for memory streams, in bytes.
	// +optional
	MaxMemoryStore *resource.Quantity `json:"maxMemoryStore,omitempty"`
	// maxFileStore is the limit for file streams, in bytes.
	// +optional
	MaxFileStore *resource.Quantity `json:"maxFileStore,omitempty"`
}

// ServerStatus is the observed state of one server.
type ServerStatus struct {
	// name is the name of the server and of its StatefulSet.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// version is the nats-server version that the server reports.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Version string `json:"version,omitempty"`
	// zone is the last known value of spec.zones.nodeLabel on the server's Node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Zone string `json:"zone,omitempty"`
	// ready reports whether the server's Pod is Ready and the server reports no write error.
	// +required
	Ready *bool `json:"ready,omitempty"`
	// joining is true until a new or spare server has become ready and caught up for the first time.
	// This field is internal.
	// +optional
	Joining *bool `json:"joining,omitempty"`
	// unsettled is true if the finding that makes the Settled condition False concerns this server.
	// This field is internal.
	// +optional
	Unsettled *bool `json:"unsettled,omitempty"`
	// configRevision is the configuration revision that the server reports.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	ConfigRevision string `json:"configRevision,omitempty"`
	// message explains why the server is not ready.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Message string `json:"message,omitempty"`
	// storage is the last usage that the server has reported.
	// +optional
	Storage StorageUsage `json:"storage,omitzero"`
	// volumeUID identifies the JetStream storage that the server last ran on. It is the UID of the PVC, or of the Pod
	// if storage is ephemeral.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	VolumeUID string `json:"volumeUID,omitempty"`
	// disk describes the contents of that storage, which can be erased while the PVC stays.
	// This field is internal.
	// +optional
	Disk DiskStatus `json:"disk,omitzero"`
	// unreplicatedStreams lists up to 50 file streams that exist only on this server, as account/stream.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=50
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=320
	UnreplicatedStreams []string `json:"unreplicatedStreams,omitempty"`
	// unreplicatedConsumers is like unreplicatedStreams, for the durable consumers of replicated streams, as
	// account/stream/consumer.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=50
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=320
	UnreplicatedConsumers []string `json:"unreplicatedConsumers,omitempty"`
	// inventoryVolumeUID identifies the storage for which those two lists are complete. It is set once the meta leader has
	// listed the streams of a server that is down, or if the storage is new.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	InventoryVolumeUID string `json:"inventoryVolumeUID,omitempty"`
}

// DiskStatus identifies the disk of a server.
// +kubebuilder:validation:MinProperties=1
type DiskStatus struct {
	// id is the random ID that the init container check-store keeps on the disk. It is absent without that container.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	ID string `json:"id,omitempty"`
	// volumeUID is the UID of the disk's PVC, or of the Pod if storage is ephemeral.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	VolumeUID string `json:"volumeUID,omitempty"`
	// changedAt is when the controller noticed that this disk had taken the place of another, without a replacement.
	// +optional
	ChangedAt *metav1.Time `json:"changedAt,omitempty"`
	// refilling is true from then until the server has caught up.
	// +optional
	Refilling *bool `json:"refilling,omitempty"`
	// marker is a message that was stored only on this disk. It reveals an erased disk where id cannot.
	// +optional
	Marker DiskMarker `json:"marker,omitzero"`
}

// DiskMarker identifies a message of a file stream with one replica.
// +kubebuilder:validation:MinProperties=1
type DiskMarker struct {
	// stream is a digest of the stream's account, name and creation time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	Stream string `json:"stream,omitempty"`
	// sequence is the message's sequence number.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Sequence int64 `json:"sequence,omitempty"`
	// storedAt is the message's timestamp.
	// +optional
	StoredAt *metav1.Time `json:"storedAt,omitempty"`
	// processID is the ID of the server process that reported the message.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	ProcessID string `json:"processID,omitempty"`
}
