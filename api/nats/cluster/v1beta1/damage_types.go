package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

const (
	// MaxDamagedStreams is the length limit of status.damagedStreams and of status.suspectedStreams.
	MaxDamagedStreams = 64
	// MaxToleratedDifferences is the length limit of status.toleratedDifferences.
	MaxToleratedDifferences = 1024
)

// ServerNames lists servers of a NatsCluster.
// +kubebuilder:validation:MaxItems=128
// +kubebuilder:validation:items:MinLength=1
// +kubebuilder:validation:items:MaxLength=63
type ServerNames []string

// GroupReference identifies a stream or a consumer. Without a stream, it means the meta group.
type GroupReference struct {
	// account is the account's public key, or its name if no NATS operator signed it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Account string `json:"account,omitempty"`
	// stream is the name of the stream.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Stream string `json:"stream,omitempty"`
	// consumer is the name of the consumer.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Consumer string `json:"consumer,omitempty"`
}

// DamagedStream describes damage to a stream, a consumer or the meta group.
type DamagedStream struct {
	GroupReference `json:",inline"`

	// id identifies this occurrence in the accept-kept-replica annotation.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	ID string `json:"id,omitempty"`
	// created is the stream's creation time, in RFC 3339 format with nanoseconds.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=40
	Created string `json:"created,omitempty"`
	// otherCreated is a second creation time, which is set if the replicas disagree. The server that received a
	// restored stream has its own until it restarts. Either time identifies the stream.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=40
	OtherCreated string `json:"otherCreated,omitempty"`
	// reason is MessagesMissing, FilesDamaged, ReplicasDiffer, ReplicasDiverged, RaftStateCorrupt, ConsumerAhead or
	// PurgeMissed.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	Reason string `json:"reason,omitempty"`
	// suspected is true if nothing proves that the difference is damage.
	// +optional
	Suspected *bool `json:"suspected,omitempty"`
	// damaged lists the servers whose replica lacks messages, has purged ones, or does not follow the leader.
	// +optional
	// +listType=atomic
	Damaged ServerNames `json:"damaged,omitempty"`
	// intact lists the servers whose replica shows no damage.
	// +optional
	// +listType=atomic
	Intact ServerNames `json:"intact,omitempty"`
	// unloaded lists the damaged servers that cannot load the Raft state. NATS cannot copy their replicas.
	// +optional
	// +listType=atomic
	Unloaded ServerNames `json:"unloaded,omitempty"`
	// message describes each replica at the time when the damage was found.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Message string `json:"message,omitempty"`
	// scans has what reading the files of each replica has shown.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Scans []ReplicaScan `json:"scans,omitempty"`
	// comparison identifies the difference between the message counts that the entry accounts for.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Comparison string `json:"comparison,omitempty"`
	// examination identifies the Pods and requests for which all replicas were last scanned.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Examination string `json:"examination,omitempty"`
	// examinedAt is when those scans ended, if that is known.
	// +optional
	ExaminedAt *metav1.Time `json:"examinedAt,omitempty"`
	// intactProcesses has the IDs of the nats-server processes that last had what the damaged replicas lack.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=64
	IntactProcesses []string `json:"intactProcesses,omitempty"`
	// absent is the fewest sequences for which a damaged replica had no readable message.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Absent int64 `json:"absent,omitempty"`
	// missing spans the messages that a comparison of sequences has found a replica to lack.
	// +optional
	Missing SequenceRange `json:"missing,omitzero"`
}

// SequenceRange is a range of stream sequences.
type SequenceRange struct {
	// first is the lowest sequence.
	// +required
	// +kubebuilder:validation:Minimum=1
	First int64 `json:"first,omitempty"`
	// last is the highest sequence.
	// +required
	// +kubebuilder:validation:Minimum=1
	Last int64 `json:"last,omitempty"`
}

// ToleratedDifference is a difference between the replicas of a stream that is not reported unless it grows.
type ToleratedDifference struct {
	// account is the account's public key, or its name if no NATS operator signed it.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Account string `json:"account,omitempty"`
	// stream is the name of the stream.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Stream string `json:"stream,omitempty"`
	// messages is the most messages by which the counts of two replicas may differ. A verification ignores it.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Messages int64 `json:"messages,omitempty"`
	// gaps is true if those messages can be anywhere. Otherwise the replicas may only begin at different sequences.
	// +optional
	Gaps *bool `json:"gaps,omitempty"`
	// subjects is true if the number of subjects may differ too.
	// +optional
	Subjects *bool `json:"subjects,omitempty"`
	// accepted spans the missing messages that the user has given up.
	// +optional
	Accepted SequenceRange `json:"accepted,omitzero"`
	// firstSequence is the sequence before which a limit has removed all messages from some replica.
	// +optional
	// +kubebuilder:validation:Minimum=1
	FirstSequence int64 `json:"firstSequence,omitempty"`
	// untilSequence is the last sequence to which perSubject and interest can have applied.
	// +optional
	// +kubebuilder:validation:Minimum=1
	UntilSequence int64 `json:"untilSequence,omitempty"`
	// perSubject is the lowest earlier limit on the messages of a subject.
	// +optional
	// +kubebuilder:validation:Minimum=1
	PerSubject int64 `json:"perSubject,omitempty"`
	// interest is true if the retention was Interest.
	// +optional
	Interest *bool `json:"interest,omitempty"`
}

// MessageLoss records data that no server has any more: damage that ended without a repair, and what existed only on a
// lost disk.
type MessageLoss struct {
	// id identifies the loss in the dismiss-lost-messages annotation. It changes when a stream is added.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	ID string `json:"id,omitempty"`
	// findings has the last reports of up to 64 of the streams.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	Findings []string `json:"findings,omitempty"`
	// streams identifies up to 64 of the streams. Their new backups count as incomplete. While the list is full,
	// those of all replicated streams do.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Streams []StreamIdentity `json:"streams,omitempty"`
	// disks lists what existed only on the disks that servers have lost.
	// +optional
	// +listType=map
	// +listMapKey=server
	// +kubebuilder:validation:MaxItems=128
	Disks []LostDisk `json:"disks,omitempty"`
}

// LostDisk lists what existed only on the earlier disks of a server.
type LostDisk struct {
	// server is the name of the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Server string `json:"server,omitempty"`
	// streams lists up to 50 file streams, as account/stream.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=50
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=320
	Streams []string `json:"streams,omitempty"`
	// consumers lists up to 50 durable consumers, as account/stream/consumer.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=50
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=320
	Consumers []string `json:"consumers,omitempty"`
	// incomplete is true if more may be lost, because a list is full or the server is standalone.
	// +optional
	Incomplete *bool `json:"incomplete,omitempty"`
}

// StreamIdentity tells a stream apart from others with its name.
type StreamIdentity struct {
	// name is the name of the stream.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty"`
	// created is the stream's creation time, in RFC 3339 format with nanoseconds.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=40
	Created string `json:"created,omitempty"`
}

// ReplicaScan is the result of reading the files of one replica.
type ReplicaScan struct {
	// server has the replica.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Server string `json:"server,omitempty"`
	// damage describes its corrupt or missing data.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Damage string `json:"damage,omitempty"`
	// lastSequence is the last sequence that the damage can affect. The replica is scanned again once it begins later.
	// +optional
	// +kubebuilder:validation:Minimum=1
	LastSequence int64 `json:"lastSequence,omitempty"`
	// corrupt is true if the server cannot read some of its data. A repair can then keep it only if discards is set.
	// +optional
	Corrupt *bool `json:"corrupt,omitempty"`
	// corruptBlocks counts the files with corrupt records, if those can be cut out.
	// +optional
	// +kubebuilder:validation:Minimum=1
	CorruptBlocks int32 `json:"corruptBlocks,omitempty"`
	// unreadable is the most messages that cutting out the corrupt records removes from the server's count.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Unreadable int64 `json:"unreadable,omitempty"`
	// discards is the most messages that keeping only this replica would lose. It is absent if that is unknown.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Discards *int64 `json:"discards,omitempty"`
}

// RepairStatus records a repair. The controller writes it before each restart.
type RepairStatus struct {
	// server is the server that the request named.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Server string `json:"server,omitempty"`
	// since is when the request was accepted, or when the repair went on to further groups.
	// +required
	Since metav1.Time `json:"since,omitzero"`
	// groups lists what is repaired. It is absent while the operator looks for the server's next damaged streams.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Groups []RepairedGroup `json:"groups,omitempty"` //nolint:kubeapilinter // no field is set for every kind of group
	// offline is true if the streams stop during the repair, because the kept replica cannot be elected otherwise.
	// +optional
	Offline *bool `json:"offline,omitempty"`
	// trim is true if the corrupt records are first cut out of the kept replica, so that it can be copied.
	// +optional
	Trim *bool `json:"trim,omitempty"`
	// inPlace is true if the damaged messages are deleted before the copy, because the volume has no room for both.
	// +optional
	InPlace *bool `json:"inPlace,omitempty"`
	// reusesScans is true if the replicas were scanned directly before the request, and are not scanned again.
	// +optional
	ReusesScans *bool `json:"reusesScans,omitempty"`
	// continueAfter is set if status.damagedStreams was full. The repair then goes on with the groups after this one.
	// +optional
	ContinueAfter *GroupReference `json:"continueAfter,omitempty"`
	// restarts counts the completed restarts.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Restarts int32 `json:"restarts,omitempty"`
	// podUID identifies the Pod that the restart in progress deletes.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	PodUID string `json:"podUID,omitempty"`
	// forced is true if the force-step annotation has permitted that restart.
	// +optional
	Forced *bool `json:"forced,omitempty"`
}

// Examination identifies running scans, so that a controller that restarts finds them in the sidecars.
type Examination struct {
	// subject identifies the streams, Pods and requests.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Subject string `json:"subject,omitempty"`
	// startedAt is when the scans began.
	// +required
	StartedAt metav1.Time `json:"startedAt,omitzero"`
}

// RepairedGroup records which replicas of one group a repair keeps and rebuilds.
type RepairedGroup struct {
	GroupReference `json:",inline"`

	// raftGroup is the name of the Raft group and of its directory. A stream with one replica has none.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	RaftGroup string `json:"raftGroup,omitempty"`
	// choice is the id of the entry in status.damagedStreams for which the user chose a replica.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Choice string `json:"choice,omitempty"`
	// discards is the most messages that the user agreed to lose with that choice. It is absent if that was unknown.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Discards *int64 `json:"discards,omitempty"`
	// keep lists the servers whose replica may be copied. It is absent for the meta group.
	// +optional
	// +listType=atomic
	Keep ServerNames `json:"keep,omitempty"`
	// rebuild lists the servers whose replica is rebuilt, in order.
	// +optional
	// +listType=atomic
	Rebuild ServerNames `json:"rebuild,omitempty"`
	// messages describes the kept messages. It is absent if only the Raft state is rebuilt.
	// +optional
	Messages *KeptMessages `json:"messages,omitempty"`
}

// KeptMessages is what the result of a repair is checked against.
type KeptMessages struct {
	// lastSequence is the last sequence of the kept replica when the repair began.
	// +optional
	// +kubebuilder:validation:Minimum=1
	LastSequence int64 `json:"lastSequence,omitempty"`
	// removed counts the sequences up to that one for which the replica had no readable message.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Removed int64 `json:"removed,omitempty"`
}
