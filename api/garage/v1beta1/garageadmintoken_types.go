package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// GarageAdminToken generates a Secret for a GarageCluster's spec.admin.adminTokenSecretRef. The token has full access
// to the Admin API.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=garageadmintokens,singular=garageadmintoken,scope=Namespaced,shortName=gat,categories=holdfast;garage
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.clusterRef.name`
// +kubebuilder:printcolumn:name="Secret",type=string,JSONPath=`.status.secretRef.name`
// +kubebuilder:printcolumn:name="TokenID",type=string,JSONPath=`.status.tokenId`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type GarageAdminToken struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state.
	// +required
	Spec GarageAdminTokenSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status GarageAdminTokenStatus `json:"status,omitzero"`
}

// CommonStatus returns the status fields that the GarageAdminToken shares with other kinds.
func (o *GarageAdminToken) CommonStatus() *ResourceStatus { return &o.Status.ResourceStatus }

// GarageAdminTokenList is a list of GarageAdminTokens.
//
// +kubebuilder:object:root=true
type GarageAdminTokenList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GarageAdminToken `json:"items"`
}

// GarageAdminTokenSpec is the desired state of a GarageAdminToken.
// +kubebuilder:validation:XValidation:rule="(has(self.secretTemplate) && has(self.secretTemplate.name) ? [self.secretTemplate.name] : []) == (has(oldSelf.secretTemplate) && has(oldSelf.secretTemplate.name) ? [oldSelf.secretTemplate.name] : [])",message="secretTemplate.name is immutable"
// +kubebuilder:validation:XValidation:rule="(has(self.secretTemplate) && has(self.secretTemplate.tokenKey) ? [self.secretTemplate.tokenKey] : []) == (has(oldSelf.secretTemplate) && has(oldSelf.secretTemplate.tokenKey) ? [oldSelf.secretTemplate.tokenKey] : [])",message="secretTemplate.tokenKey is immutable"
type GarageAdminTokenSpec struct {
	// clusterRef names the GarageCluster. It must be in the same namespace. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterRef is immutable"
	ClusterRef ObjectReference `json:"clusterRef,omitzero"`
	// neverExpires can only be true, because Garage cannot expire the token in its configuration.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self",message="a static admin token cannot expire"
	NeverExpires *bool `json:"neverExpires,omitempty"`
	// secretTemplate customizes the Secret. Its name and tokenKey are immutable.
	// +optional
	SecretTemplate TokenSecretTemplate `json:"secretTemplate,omitzero"`
}

// TokenSecretTemplate customizes the Secret of a GarageAdminToken.
// +kubebuilder:validation:XValidation:rule="(has(self.tokenKey) ? self.tokenKey : 'admin-token') != (has(self.endpointKey) ? self.endpointKey : 'admin-endpoint')",message="tokenKey and endpointKey must differ"
type TokenSecretTemplate struct {
	SecretMetadata `json:",inline"`
	// tokenKey is the data key of the token. Defaults to admin-token.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	TokenKey string `json:"tokenKey,omitempty"`
	// includeEndpoint adds the URL of the Admin API. Defaults to true.
	// +optional
	IncludeEndpoint *bool `json:"includeEndpoint,omitempty"`
	// endpointKey is the data key of that URL. Defaults to admin-endpoint.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	EndpointKey string `json:"endpointKey,omitempty"`
}

// GarageAdminTokenStatus is the observed state of a GarageAdminToken.
type GarageAdminTokenStatus struct {
	ResourceStatus `json:",inline"`
	// secretRef names the Secret with the token.
	// +optional
	SecretRef *ObjectReference `json:"secretRef,omitempty"`
	// tokenId is a fingerprint that changes with the token.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	TokenID string `json:"tokenId,omitempty"`
}
