package v1beta2

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// TierGateway is the LabelTier value of gateways.
const TierGateway = "gateway"

// Condition types of a GarageCluster with gateways.
const (
	// ConditionGatewayConnected reports whether edge gateways and their storage cluster reach each other.
	ConditionGatewayConnected = "GatewayConnected"
	// ConditionGatewayLayoutDegraded reports whether a gateway lacks its layout role.
	ConditionGatewayLayoutDegraded = "GatewayLayoutDegraded"
	// ConditionGatewayTombstones is True while a gateway role has no GarageNode. It is absent otherwise.
	ConditionGatewayTombstones = "GatewayTombstones"
)

// Reasons for the GatewayConnected condition.
const (
	// ReasonIncompatibleCluster (False) means that connecting the nodes to the other cluster would be unsafe.
	ReasonIncompatibleCluster = "IncompatibleCluster"
	// ReasonNodesOffline (False) means that no local node responds.
	ReasonNodesOffline = "NodesOffline"
	// ReasonPartiallyConnected (False) means that an RPC connection is missing in at least one direction.
	ReasonPartiallyConnected = "PartiallyConnected"
	// ReasonConnected (True) means that RPC works in both directions.
	ReasonConnected = "Connected"
)

// Reasons for the GatewayLayoutDegraded and GatewayTombstones conditions.
const (
	// ReasonGatewayRoleMissing (True) means that a gateway has no role, and therefore no access keys.
	ReasonGatewayRoleMissing = "GatewayRoleMissing"
	// ReasonGatewayRolesPresent (False) means that every gateway has a role.
	ReasonGatewayRolesPresent = "GatewayRolesPresent"
	// ReasonPendingRemoval (True) means that stale gateway roles are still in the layout.
	ReasonPendingRemoval = "PendingRemoval"
)

// GatewaySpec configures gateways, which serve S3 requests and store no objects.
type GatewaySpec struct {
	// replicas is the number of gateways, from 0 to 50. Defaults to 2. Ignored when spec.layoutPolicy is Manual.
	// Mutable.
	// +optional
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=50
	Replicas *int32 `json:"replicas,omitempty"`
	// metadata is the volume for a gateway's node ID, access keys and bucket list. Defaults to a 1Gi PVC, which is
	// deleted with the gateway. Except for labels, annotations and volumeAttributesClassName, a change applies only to
	// new gateways.
	// +optional
	Metadata *VolumeConfig `json:"metadata,omitempty"`
	// pvcRetentionPolicy has no effect, because a gateway stores no objects and its PVC is always deleted with it. It is
	// accepted with a warning, so that manifests of other operators apply.
	// +optional
	PVCRetentionPolicy *PVCRetentionPolicy `json:"pvcRetentionPolicy,omitempty"`
	// PodTemplate customizes the gateway Pods. They inherit nothing from spec.storage.
	PodTemplate `json:",inline"`
	// readinessProbe replaces the default TCP check of the port named s3. Changing it restarts the gateways one at a
	// time.
	// +optional
	// +kubebuilder:validation:XValidation:rule="[has(self.exec), has(self.httpGet), has(self.tcpSocket), has(self.grpc)].exists_one(x, x)",message="exactly one of exec, httpGet, tcpSocket and grpc must be set"
	ReadinessProbe *corev1.Probe `json:"readinessProbe,omitempty"`
	// podDisruptionBudget limits concurrent evictions of gateways. By default it allows one at a time. Mutable.
	// +optional
	PodDisruptionBudget *common.PodDisruptionBudget `json:"podDisruptionBudget,omitempty"`
	// rpcPublicAddr is the host:port that each gateway advertises, with {ordinal} replaced by its ordinal. Defaults to
	// the Pod's address. Changing it restarts the gateways one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=262
	// +kubebuilder:validation:Pattern=`^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$`
	RPCPublicAddr string `json:"rpcPublicAddr,omitempty"`
}

// IsEdge reports whether the GarageCluster runs only gateways, for the cluster in spec.connectTo.
func (c *GarageCluster) IsEdge() bool { return c.Spec.ConnectTo != nil && c.Spec.Gateway != nil }

// IsHandle reports whether the GarageCluster is a management handle, which runs no Pods.
func (c *GarageCluster) IsHandle() bool { return c.Spec.ConnectTo != nil && c.Spec.Gateway == nil }
