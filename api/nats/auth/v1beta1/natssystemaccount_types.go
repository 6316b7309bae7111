package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NatsSystemAccount is the account for server monitoring and administration. It is a separate kind so that RBAC can
// restrict it to the platform team. Its JWT is in the NatsOperator's status.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natssystemaccounts,singular=natssystemaccount,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Operator",type=string,JSONPath=`.spec.operatorRef.name`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Current",type=integer,JSONPath=`.status.distribution.current`
// +kubebuilder:printcolumn:name="Servers",type=integer,JSONPath=`.status.distribution.servers`
// +kubebuilder:printcolumn:name="Public Key",type=string,JSONPath=`.status.publicKey`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsSystemAccount struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec selects the NATS operator and the keys.
	// +required
	Spec NatsSystemAccountSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsSystemAccountStatus `json:"status,omitzero"`
}

// NatsSystemAccountList is a list of NatsSystemAccounts.
// +kubebuilder:object:root=true
type NatsSystemAccountList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsSystemAccount `json:"items"`
}

// NatsSystemAccountSpec configures a system account.
type NatsSystemAccountSpec struct {
	AccountSpec `json:",inline"`
	// monitoringExports adds or removes the two exports that nsc gives a system account, account-monitoring-services
	// and account-monitoring-streams. An account that imports them can monitor itself, which requires the value true.
	// By default, an adopted account keeps these exports, and a new account has none. Mutable.
	// +optional
	MonitoringExports *bool `json:"monitoringExports,omitempty"`
}

// NatsSystemAccountStatus is the observed state of a system account.
// +kubebuilder:validation:MinProperties=1
type NatsSystemAccountStatus struct {
	AccountStatus `json:",inline"`
}
