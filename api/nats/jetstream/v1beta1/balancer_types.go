package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsSystemBalancer evens out the leaders and replicas of all accounts in one NATS cluster.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natssystembalancers,singular=natssystembalancer,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.status.cluster`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Holding",type=string,JSONPath=`.status.conditions[?(@.type=="Holding")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Holding")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsSystemBalancer struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired behavior. Fields are mutable unless noted.
	// +required
	Spec BalancerSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsSystemBalancerStatus `json:"status,omitzero"`
}

// NatsSystemBalancerList is a list of NatsSystemBalancers.
//
// +kubebuilder:object:root=true
type NatsSystemBalancerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsSystemBalancer `json:"items"`
}

// NatsBalancer evens out the leaders and replicas of one account, separately for each pool of streams.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsbalancers,singular=natsbalancer,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.status.cluster`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Holding",type=string,JSONPath=`.status.conditions[?(@.type=="Holding")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Holding")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsBalancer struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired behavior. Fields are mutable unless noted.
	// +required
	Spec NatsBalancerSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsBalancerStatus `json:"status,omitzero"`
}

// NatsBalancerList is a list of NatsBalancers.
//
// +kubebuilder:object:root=true
type NatsBalancerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsBalancer `json:"items"`
}

// BalancerSpec contains the settings of both balancer kinds.
type BalancerSpec struct {
	// connectionRef names the NatsConnection, whose servers must all be in the NATS cluster to balance. A
	// NatsSystemBalancer needs a user of the system account.
	// +required
	ConnectionRef natsv1beta1.ObjectReference `json:"connectionRef,omitzero"`
	// moves selects the kinds of moves. Defaults to leader moves only.
	// +optional
	// +kubebuilder:default={}
	Moves *Moves `json:"moves,omitempty"`
	// interval is the time between moves, and between checks of a balanced cluster. Defaults to 1m.
	// +optional
	// +kubebuilder:default="1m"
	// +kubebuilder:validation:XValidation:rule="duration(self) > duration('0s')",message="interval must be positive"
	Interval Duration `json:"interval,omitempty"`
	// dryRun lists the next moves in status.planned instead of making them. Defaults to false.
	// +optional
	DryRun *bool `json:"dryRun,omitempty"`
}

// Moves selects the kinds of moves that a balancer makes.
// +kubebuilder:validation:MinProperties=0
type Moves struct {
	// leader transfers the leadership of streams and consumers. Defaults to true.
	// +optional
	// +kubebuilder:default=true
	Leader *bool `json:"leader,omitempty"`
	// placement moves stream replicas to other servers, which copies their data. Defaults to false.
	// +optional
	// +kubebuilder:default=false
	Placement *bool `json:"placement,omitempty"`
}

// NatsBalancerSpec is the desired behavior of a NatsBalancer.
type NatsBalancerSpec struct {
	BalancerSpec `json:",inline"`

	// pools are balanced separately. A stream belongs to the first pool that matches. All other streams form the pool
	// "(default)".
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	Pools []Pool `json:"pools,omitempty"`
}

// Pool is a set of streams and their consumers.
type Pool struct {
	// name identifies the pool in status and metrics.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`
	// selector matches the labels of NatsStreams, NatsKeyValues and NatsObjectStores in the balancer's namespace.
	// +required
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
}

// MoverStatus contains the status fields that balancers and evacuations share.
type MoverStatus struct {
	// conditions include Ready. Balancers add Holding and Overlapping. Evacuations add Progressing and QuorumAtRisk.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// observedGeneration is the metadata.generation that this status describes, or -1 before the first reconcile.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	ObservedGeneration *int64 `json:"observedGeneration,omitempty"`
}

// BalancerStatus contains the status fields of both balancer kinds.
type BalancerStatus struct {
	MoverStatus `json:",inline"`

	// cluster is the NATS cluster that the connection reaches.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Cluster string `json:"cluster,omitempty"`
	// lastMove is the most recently requested move.
	// +optional
	LastMove Move `json:"lastMove,omitzero"`
	// pending contains the move in progress, if any.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1
	Pending []Move `json:"pending,omitempty"`
	// planned lists up to 20 next moves while spec.dryRun is true.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=20
	Planned []Move `json:"planned,omitempty"`
}

// NatsSystemBalancerStatus is the observed state of a NatsSystemBalancer.
// +kubebuilder:validation:MinProperties=1
type NatsSystemBalancerStatus struct {
	BalancerStatus `json:",inline"`

	// capabilities reports which moves the balancer can make.
	// +optional
	Capabilities Capabilities `json:"capabilities,omitzero"`
	// servers lists the load of each server when the cluster was last settled.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	Servers []ServerLoad `json:"servers,omitempty"`
	// skew is the difference between the highest and the lowest count in servers.
	// +optional
	Skew Load `json:"skew,omitzero"`
}

// NatsBalancerStatus is the observed state of a NatsBalancer.
// +kubebuilder:validation:MinProperties=1
type NatsBalancerStatus struct {
	BalancerStatus `json:",inline"`

	// account is the account of the connection's user.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Account string `json:"account,omitempty"`
	// pools describes each pool when the account was last settled.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=65
	Pools []PoolStatus `json:"pools,omitempty"`
}

// PoolStatus is the observed state of a pool.
type PoolStatus struct {
	// name is the pool's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Name string `json:"name,omitempty"`
	// streams is the number of streams in the pool.
	// +required
	// +kubebuilder:validation:Minimum=0
	Streams *int32 `json:"streams,omitempty"`
	// leaderSkew is the difference between the highest and the lowest number of the pool's leaders on a server.
	// +required
	// +kubebuilder:validation:Minimum=0
	LeaderSkew *int32 `json:"leaderSkew,omitempty"`
}

// Load counts leaders and replicas.
type Load struct {
	// leaders counts stream and consumer leaders.
	// +required
	// +kubebuilder:validation:Minimum=0
	Leaders *int32 `json:"leaders,omitempty"`
	// replicas counts stream replicas.
	// +required
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
}

// ServerLoad is the load of one server.
type ServerLoad struct {
	Load `json:",inline"`

	// name is the server's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Name string `json:"name,omitempty"`
	// id identifies the server process. It distinguishes unrelated NATS clusters that have the same name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	ID string `json:"id,omitempty"`
}

// LeaderCapability is the share of accounts whose leaders a NatsSystemBalancer can move.
// +kubebuilder:validation:Enum=Full;Partial;None
type LeaderCapability string

// Values of LeaderCapability.
const (
	LeaderFull    LeaderCapability = "Full"
	LeaderPartial LeaderCapability = "Partial"
	LeaderNone    LeaderCapability = "None"
)

// Capabilities reports which moves a NatsSystemBalancer can make.
type Capabilities struct {
	// placement is true if placement moves are enabled and cannot leave the NATS cluster. They need no export from the
	// accounts.
	// +required
	Placement *bool `json:"placement,omitempty"`
	// leader is Full if every account with streams has the jetstream-stepdown export. It is unset while leader moves are
	// disabled.
	// +optional
	Leader LeaderCapability `json:"leader,omitempty"`
	// leaderReason counts and names the accounts without that export.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	LeaderReason string `json:"leaderReason,omitempty"`
}

// MoveKind is the kind of a move.
// +kubebuilder:validation:Enum=Leader;Placement
type MoveKind string

// Values of MoveKind.
const (
	MoveLeader    MoveKind = "Leader"
	MovePlacement MoveKind = "Placement"
)

// Move is the transfer of one leader or stream replica to another server.
type Move struct {
	// kind is Leader or Placement.
	// +required
	Kind MoveKind `json:"kind,omitempty"`
	// account is the account's public key, or its name on servers without a NATS operator.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Account string `json:"account,omitempty"`
	// stream is the stream's name on the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Stream string `json:"stream,omitempty"`
	// consumer is set if a consumer's leader moves.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Consumer string `json:"consumer,omitempty"`
	// from is the source server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	From string `json:"from,omitempty"`
	// to is the intended server. NATS makes the final choice.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	To string `json:"to,omitempty"`
	// time is when the move was requested. Planned moves have none.
	// +optional
	Time *metav1.Time `json:"time,omitempty"`
}
