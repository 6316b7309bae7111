package v1beta2

// Condition types that only some GarageClusters have.
const (
	// ConditionManagementHandleReady reports whether the Admin API in spec.connectTo responds.
	ConditionManagementHandleReady = "ManagementHandleReady"
	// ConditionMonitoringReady reports whether the ServiceMonitor exists, if spec.monitoring enables it.
	ConditionMonitoringReady = "MonitoringReady"
)

// Reasons for the ManagementHandleReady and MonitoringReady conditions.
const (
	// ReasonAdminTokenMissing (False) means that the admin token cannot be read.
	ReasonAdminTokenMissing = "AdminTokenMissing"
	// ReasonAdminUnreachable (False) means that the Admin API does not respond or rejects the token.
	ReasonAdminUnreachable = "AdminUnreachable"
	// ReasonServiceMonitorCRDMissing (False) means that the Prometheus Operator is not installed.
	ReasonServiceMonitorCRDMissing = "ServiceMonitorCRDMissing"
	// ReasonReconcileSuccess (True) means that the Admin API responds, or that the ServiceMonitor exists.
	ReasonReconcileSuccess = "ReconcileSuccess"
)

// FinalizerRevocation keeps a GarageCluster with connectTo, and a copy of its admin token, until the GarageKeys that
// are deleted with it have been revoked.
const FinalizerRevocation = "garagecluster.garage.rajsingh.info/revocation"

// ConnectToSpec locates a Garage cluster that this GarageCluster does not run.
// +kubebuilder:validation:XValidation:rule="has(self.clusterRef) != has(self.adminApiEndpoint) && has(self.adminApiEndpoint) == has(self.adminTokenSecretRef)",message="set either clusterRef, or both adminApiEndpoint and adminTokenSecretRef"
// +kubebuilder:validation:XValidation:rule="has(self.clusterRef) == has(oldSelf.clusterRef)",message="clusterRef is immutable"
type ConnectToSpec struct {
	// adminApiEndpoint is the URL of the Admin API, such as https://garage.example.com:3903. It should lead to a single
	// node, because Garage serializes bucket and layout changes only within a node. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=300
	// +kubebuilder:validation:Pattern=`^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$`
	AdminAPIEndpoint string `json:"adminApiEndpoint,omitempty"`
	// adminTokenSecretRef is the token for adminApiEndpoint. Mutable.
	// +optional
	AdminTokenSecretRef *SecretKeyRef `json:"adminTokenSecretRef,omitempty"`
	// clusterRef makes this GarageCluster another name for one in the same namespace, for use by buckets and keys.
	// Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterRef is immutable"
	ClusterRef LocalClusterReference `json:"clusterRef,omitzero"`
	// rpcSecretRef selects the cluster's RPC secret, for edge gateways. The key defaults to rpc-secret. Defaults to
	// network.rpcSecretRef, or to the secret of clusterRef. It is read once.
	// +optional
	RPCSecretRef *SecretKeyRef `json:"rpcSecretRef,omitempty"`
	// bootstrapPeers has no effect, because the operator finds the peers through the Admin API. It is accepted with a
	// warning, so that manifests of other operators apply.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=330
	BootstrapPeers []string `json:"bootstrapPeers,omitempty"`
	// s3Endpoint is the S3 URL for the Secrets of GarageKeys. Defaults to the host of adminApiEndpoint with
	// s3Api.bindPort, or to the endpoint of clusterRef. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=300
	// +kubebuilder:validation:Pattern=`^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$`
	S3Endpoint string `json:"s3Endpoint,omitempty"`
}

// LocalClusterReference names a GarageCluster in the same namespace.
type LocalClusterReference struct {
	// name is the name of the GarageCluster.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
}

// MonitoringSpec configures a Prometheus Operator ServiceMonitor for the Garage nodes.
type MonitoringSpec struct {
	// enabled creates the ServiceMonitor. Defaults to false.
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
	// interval is the scrape interval, such as 30s. Defaults to Prometheus's own.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]+h)?([0-9]+m)?([0-9]+s)?$`
	Interval string `json:"interval,omitempty"`
	// additionalLabels are added to the ServiceMonitor, so that Prometheus selects it.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	AdditionalLabels map[string]string `json:"additionalLabels,omitempty"`
	// metricRelabelings are applied to samples before ingestion.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	MetricRelabelings []RelabelConfig `json:"metricRelabelings,omitempty"`
}

// RelabelConfig is a Prometheus relabeling rule. Unset fields have the Prometheus defaults.
type RelabelConfig struct {
	// action is the operation, such as replace, keep or drop.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	Action string `json:"action,omitempty"`
	// sourceLabels are the labels whose values are joined and matched.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	SourceLabels []string `json:"sourceLabels,omitempty"`
	// separator joins the values.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=16
	Separator *string `json:"separator,omitempty"`
	// regex is matched against the joined values.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	Regex string `json:"regex,omitempty"`
	// targetLabel receives the result.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	TargetLabel string `json:"targetLabel,omitempty"`
	// replacement is the result, with references to the groups of regex.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Replacement *string `json:"replacement,omitempty"`
	// modulus is the divisor of the hashmod action.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Modulus int64 `json:"modulus,omitempty"`
}
