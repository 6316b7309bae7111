package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// GarageReferenceGrant allows GarageBuckets and GarageKeys in other namespaces to refer to objects in its own
// namespace.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=garagereferencegrants,singular=garagereferencegrant,scope=Namespaced,shortName=grg,categories=holdfast;garage
// +kubebuilder:printcolumn:name="InUse",type=string,JSONPath=`.status.conditions[?(@.type=="InUse")].status`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type GarageReferenceGrant struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state.
	// +required
	Spec GarageReferenceGrantSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status GarageReferenceGrantStatus `json:"status,omitzero"`
}

// CommonStatus returns the status fields that the GarageReferenceGrant shares with other kinds.
func (o *GarageReferenceGrant) CommonStatus() *ResourceStatus { return &o.Status.ResourceStatus }

// GarageReferenceGrantList is a list of GarageReferenceGrants.
//
// +kubebuilder:object:root=true
type GarageReferenceGrantList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GarageReferenceGrant `json:"items"`
}

// GarageReferenceGrantSpec allows every entry of from to refer to every entry of to. All fields are mutable.
type GarageReferenceGrantSpec struct {
	// from lists the objects that may refer to this namespace.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:MinItems=1
	From []GrantFrom `json:"from,omitempty"`
	// to lists the objects that they may refer to. An admission policy requires it in a new grant. In an older grant,
	// it defaults to every GarageCluster and GarageBucket in this namespace.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:MinItems=1
	To []GrantTo `json:"to,omitempty"`
	// websiteHostnames lists the hosts that the GarageBuckets may use in spec.websiteExposure, besides their name under
	// the cluster's webApi.rootDomain. An entry such as *.example.com covers every name that ends with .example.com.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	WebsiteHostnames []string `json:"websiteHostnames,omitempty"`
	// limits bounds what each namespace in from takes from each GarageCluster in to. If several grants set a limit, the
	// lowest applies. Lowering a limit deletes nothing.
	// +optional
	Limits GrantLimits `json:"limits,omitzero"`
}

// ImplicitGrantTargets is the spec.to, in YAML, that means the same as none.
const ImplicitGrantTargets = "[{kind: GarageCluster}, {kind: GarageBucket}]"

// GrantLimits bounds one tenant. With a limit on buckets, its keys cannot have the permission createBucket.
// +kubebuilder:validation:MinProperties=1
type GrantLimits struct {
	// maxBuckets is the number of buckets, including those that deleted GarageBuckets have retained.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MaxBuckets *int64 `json:"maxBuckets,omitempty"`
	// maxKeys is the number of keys, by default 1000. The two keys of a rotation count as one.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MaxKeys *int64 `json:"maxKeys,omitempty"`
	// bucketQuotas are the default and the highest quotas of each bucket.
	// +optional
	BucketQuotas *BucketQuotas `json:"bucketQuotas,omitempty"`
}

// GrantFrom selects referring objects by kind and namespace.
// +kubebuilder:validation:XValidation:rule="has(self.__namespace__) != has(self.namespaceSelector)",message="exactly one of namespace and namespaceSelector must be set"
type GrantFrom struct {
	// kind is the kind of the referring objects. GarageAdminToken is accepted for compatibility and allows nothing.
	// +required
	// +kubebuilder:validation:Enum=GarageBucket;GarageKey;GarageAdminToken
	Kind string `json:"kind,omitempty"`
	// namespace is their namespace.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`
	// namespaceSelector selects their namespaces by label. An empty selector matches all namespaces.
	// +optional
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector,omitempty"`
}

// GrantTo selects referenced objects.
// +kubebuilder:validation:XValidation:rule="!has(self.bucketScope) || self.kind == 'GarageCluster'",message="bucketScope applies only to the kind GarageCluster"
type GrantTo struct {
	// kind is the kind of the referenced objects.
	// +required
	// +kubebuilder:validation:Enum=GarageCluster;GarageBucket;GarageKey
	Kind string `json:"kind,omitempty"`
	// name selects one object. Defaults to all objects of the kind. In a GarageCluster's namespace, it can also be the
	// Garage ID of a bucket or key that no object manages.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// bucketScope selects the buckets that come with a GarageCluster. With Referenced (the default), a tenant has only
	// its own buckets and those that another grant shares. With Cluster, its keys can use every bucket by alias, ID or
	// allBuckets, including those of other tenants. Adopting a bucket always needs a grant that names its ID.
	// +optional
	BucketScope BucketScope `json:"bucketScope,omitempty"`
}

// BucketScope selects which buckets of a GarageCluster a grant covers.
// +kubebuilder:validation:Enum=Referenced;Cluster
type BucketScope string

// BucketScopeCluster covers every bucket.
const BucketScopeCluster BucketScope = "Cluster"

// GarageReferenceGrantStatus is the observed state of a GarageReferenceGrant.
type GarageReferenceGrantStatus struct {
	ResourceStatus `json:",inline"`
	// inUseBy lists up to 256 objects with a reference that the grant allows.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	InUseBy []GrantUser `json:"inUseBy,omitempty"`
}

// GrantUser is an object that uses a grant.
type GrantUser struct {
	// kind is the object's kind.
	// +required
	// +kubebuilder:validation:Enum=GarageBucket;GarageKey
	Kind            string `json:"kind,omitempty"`
	ObjectReference `json:",inline"`
}
