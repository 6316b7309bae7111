package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// GarageKey is an S3 access key in a Garage cluster, and the Secret that contains it.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=garagekeys,singular=garagekey,scope=Namespaced,shortName=gk,categories=holdfast;garage
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.clusterRef.name`
// +kubebuilder:printcolumn:name="AccessKeyID",type=string,JSONPath=`.status.accessKeyId`
// +kubebuilder:printcolumn:name="Secret",type=string,JSONPath=`.status.secretRef.name`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.status) || !has(oldSelf.status.accessKeyId) || (has(self.spec.importKey) ? has(oldSelf.spec.importKey) && self.spec.importKey == oldSelf.spec.importKey : !has(oldSelf.spec.importKey))",message="importKey is immutable once the key exists; create another GarageKey"
type GarageKey struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state.
	// +required
	Spec GarageKeySpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status GarageKeyStatus `json:"status,omitzero"`
}

// CommonStatus returns the status fields that the GarageKey shares with other kinds.
func (o *GarageKey) CommonStatus() *ResourceStatus { return &o.Status.ResourceStatus }

// GarageKeyList is a list of GarageKeys.
//
// +kubebuilder:object:root=true
type GarageKeyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GarageKey `json:"items"`
}

// GarageKeySpec is the desired state of a GarageKey. Fields are mutable unless noted. Removing a permission revokes it.
// Permissions that were never declared are left unchanged.
// +kubebuilder:validation:XValidation:rule="!has(self.importKey) || !has(self.rotation)",message="an imported key cannot be rotated; create another GarageKey"
// +kubebuilder:validation:XValidation:rule="!has(self.expiresAt) || !has(self.neverExpires) || !self.neverExpires",message="expiresAt and neverExpires are mutually exclusive"
type GarageKeySpec struct {
	// clusterRef names the GarageCluster. One in another namespace needs a GarageReferenceGrant there. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterRef is immutable"
	ClusterRef ObjectReference `json:"clusterRef,omitzero"`
	// name is the key's name in Garage, to which the operator appends its marker. Defaults to metadata.name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// importKey supplies the credentials, which are otherwise generated. Immutable once status.accessKeyId is set.
	// +optional
	ImportKey *ImportKey `json:"importKey,omitempty"`
	// bucketPermissions gives the key access to individual buckets.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	BucketPermissions []BucketPermission `json:"bucketPermissions,omitempty"`
	// allBuckets gives the key access to every current and future bucket. Outside the GarageCluster's namespace, it
	// covers only the GarageBuckets in the key's namespace, unless a grant has the bucketScope Cluster.
	// +optional
	// +kubebuilder:validation:XValidation:rule="has(self.read) && self.read || has(self.write) && self.write || has(self.owner) && self.owner",message="at least one of read, write and owner must be true"
	AllBuckets *Permissions `json:"allBuckets,omitempty"`
	// permissions are the permissions that apply to no particular bucket.
	// +optional
	Permissions KeyPermissions `json:"permissions,omitzero"`
	// expiresAt is when Garage stops accepting the key, such as 2030-01-01T00:00:00Z. Removing the field removes
	// the expiry. If this GarageKey never had the field, the key keeps its current expiry. A new key has none.
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[2-9][0-9-]{9}T[0-9:]{8}(\.[0-9]{1,9})?(Z|[+-][01][0-9]:[0-5][0-9])$`
	ExpiresAt *metav1.Time `json:"expiresAt,omitempty"`
	// neverExpires removes the key's expiry. Defaults to false.
	// +optional
	NeverExpires bool `json:"neverExpires,omitempty"`
	// rotation replaces generated credentials on request.
	// +optional
	Rotation KeyRotation `json:"rotation,omitzero"`
	// secretTemplate customizes the Secret, which is always created.
	// +optional
	SecretTemplate KeySecretTemplate `json:"secretTemplate,omitzero"`
	// deletionPolicy selects what happens when the GarageKey is deleted. Delete (the default) deletes a generated key,
	// and Garage never accepts its ID again. An imported key is only expired, and importing it again restores it. Retain
	// keeps the key valid. The Secret is always deleted.
	// +optional
	// +kubebuilder:default=Delete
	DeletionPolicy ResourceDeletionPolicy `json:"deletionPolicy,omitempty"`
}

// ImportKey supplies existing credentials. Before 2.3, Garage accepts only keys in its own format.
// +kubebuilder:validation:XValidation:rule="has(self.secretRef) ? !has(self.accessKeyId) && !has(self.secretAccessKey) : has(self.accessKeyId) && has(self.secretAccessKey) && !has(self.accessKeyIdKey) && !has(self.secretAccessKeyKey)",message="set either secretRef and its data keys, or both accessKeyId and secretAccessKey"
type ImportKey struct {
	// secretRef names a Secret with the credentials. It must be in the GarageKey's namespace.
	// +optional
	SecretRef *ObjectReference `json:"secretRef,omitempty"`
	// accessKeyIdKey is the data key of the access key ID in that Secret. Defaults to access-key-id.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	AccessKeyIDKey string `json:"accessKeyIdKey,omitempty"`
	// secretAccessKeyKey is the data key of the secret key in that Secret. Defaults to secret-access-key.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	SecretAccessKeyKey string `json:"secretAccessKeyKey,omitempty"`
	// accessKeyId is the access key ID.
	// +optional
	// +kubebuilder:validation:MinLength=8
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	AccessKeyID string `json:"accessKeyId,omitempty"`
	// secretAccessKey is the secret key. Prefer secretRef, because every reader of the GarageKey can see this field.
	// +optional
	// +kubebuilder:validation:MinLength=16
	// +kubebuilder:validation:MaxLength=256
	SecretAccessKey string `json:"secretAccessKey,omitempty"`
}

// BucketPermission gives a key access to one bucket. Another namespace's bucket needs a GarageReferenceGrant there.
// +kubebuilder:validation:XValidation:rule="(has(self.bucketRef) ? 1 : 0) + (has(self.bucketId) ? 1 : 0) + (has(self.globalAlias) ? 1 : 0) == 1",message="exactly one of bucketRef, bucketId and globalAlias must be set"
// +kubebuilder:validation:XValidation:rule="has(self.read) && self.read || has(self.write) && self.write || has(self.owner) && self.owner",message="at least one of read, write and owner must be true"
type BucketPermission struct {
	// bucketRef names a GarageBucket.
	// +optional
	BucketRef *ObjectReference `json:"bucketRef,omitempty"`
	// bucketId is Garage's ID of the bucket.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	BucketID string `json:"bucketId,omitempty"`
	// globalAlias is the bucket's name.
	// +optional
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9][a-z0-9.-]*[a-z0-9]$`
	GlobalAlias string `json:"globalAlias,omitempty"`
	Permissions `json:",inline"`
}

// KeyPermissions are the permissions of a key that apply to no particular bucket.
type KeyPermissions struct {
	// createBucket allows creating buckets through the S3 API. Defaults to false.
	// +optional
	CreateBucket bool `json:"createBucket,omitempty"`
}

// KeyRotation requests new credentials.
type KeyRotation struct {
	// revision is any text, such as a date. Setting a new value rotates the key.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Revision string `json:"revision,omitempty"`
	// overlap is how long the previous credentials stay valid after the Secret is updated. Defaults to 1h. A running
	// overlap can be shortened, but not extended. With 0s, they stop working before the Secret is updated.
	// +optional
	Overlap common.WholeDuration `json:"overlap,omitempty"`
}

// KeySecretTemplate customizes the Secret of a GarageKey. All data keys must be distinct.
type KeySecretTemplate struct {
	SecretMetadata `json:",inline"`
	// type is the Secret's type. Defaults to Opaque. Changing it recreates the Secret.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="!(self in ['kubernetes.io/service-account-token', 'bootstrap.kubernetes.io/token'])",message="the Secret must not be a Kubernetes token"
	Type string `json:"type,omitempty"`
	// accessKeyIdKey is the data key of the access key ID. Defaults to access-key-id.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	AccessKeyIDKey string `json:"accessKeyIdKey,omitempty"`
	// secretAccessKeyKey is the data key of the secret key. Defaults to secret-access-key.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	SecretAccessKeyKey string `json:"secretAccessKeyKey,omitempty"`
	// includeEndpoint adds the endpoint, host and scheme. Defaults to true.
	// +optional
	IncludeEndpoint *bool `json:"includeEndpoint,omitempty"`
	// endpointKey is the data key of the S3 URL. Defaults to endpoint.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	EndpointKey string `json:"endpointKey,omitempty"`
	// hostKey is the data key of the host:port of that URL. Defaults to host.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	HostKey string `json:"hostKey,omitempty"`
	// schemeKey is the data key of the scheme of that URL. Defaults to scheme.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	SchemeKey string `json:"schemeKey,omitempty"`
	// includeRegion adds the region. Defaults to true.
	// +optional
	IncludeRegion *bool `json:"includeRegion,omitempty"`
	// regionKey is the data key of the region. Defaults to region. AWS_REGION or AWS_DEFAULT_REGION gives both.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	RegionKey string `json:"regionKey,omitempty"`
	// includeBucketName adds the name of the first bucket in bucketPermissions or, without one, of the first
	// GarageBucket by name whose keyPermissions list the key. Defaults to false.
	// +optional
	IncludeBucketName bool `json:"includeBucketName,omitempty"`
	// bucketNameKey is the data key of the bucket name. Defaults to bucket.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	BucketNameKey string `json:"bucketNameKey,omitempty"`
	// includeWebsiteUrl adds status.websiteUrl of the first bucketRef in bucketPermissions, while that GarageBucket has
	// a website. Defaults to false.
	// +optional
	IncludeWebsiteURL bool `json:"includeWebsiteUrl,omitempty"`
	// websiteUrlKey is the data key of that URL. Defaults to website-url.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	WebsiteURLKey string `json:"websiteUrlKey,omitempty"`
	// includeCredentialsFile adds an AWS shared credentials file. Defaults to false.
	// +optional
	IncludeCredentialsFile bool `json:"includeCredentialsFile,omitempty"`
	// credentialsFileKey is the data key of that file. Defaults to credentials.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	CredentialsFileKey string `json:"credentialsFileKey,omitempty"`
	// credentialsFileProfile is the profile in that file. Defaults to "default".
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9_.-]*$`
	CredentialsFileProfile string `json:"credentialsFileProfile,omitempty"`
	// additionalData is copied to the Secret.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	AdditionalData map[string]string `json:"additionalData,omitempty"`
}

// GarageKeyStatus is the observed state of a GarageKey.
type GarageKeyStatus struct {
	ResourceStatus `json:",inline"`
	// accessKeyId is the current access key ID.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	AccessKeyID string `json:"accessKeyId,omitempty"`
	// ownerUid is the start of the UID of the GarageKey that this status describes. A status that was restored from a
	// backup has another, and is rebuilt from Garage.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=8
	OwnerUID string `json:"ownerUid,omitempty"`
	// reclaimedAt is when the GarageKey reclaimed an existing key.
	// This field is internal.
	// +optional
	ReclaimedAt *metav1.Time `json:"reclaimedAt,omitempty"`
	// createdAt is when the key was created in Garage.
	// +optional
	CreatedAt *metav1.Time `json:"createdAt,omitempty"`
	// expiresAt is when Garage stops accepting the key.
	// +optional
	ExpiresAt *metav1.Time `json:"expiresAt,omitempty"`
	// secretRef names the Secret with the credentials.
	// +optional
	SecretRef *ObjectReference `json:"secretRef,omitempty"`
	// permissions are the cluster-wide permissions that Garage reports.
	// +optional
	Permissions KeyPermissions `json:"permissions,omitzero"`
	// buckets lists up to 256 buckets on which Garage reports permissions or local aliases for the key.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Buckets []BucketAccess `json:"buckets,omitempty"`
	// managedGrants lists the permissions and local aliases that the operator revokes when they are no longer declared.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8192
	ManagedGrants []BucketAccess `json:"managedGrants,omitempty"`
	// sharedBucketIds lists the buckets in a tenant's managedGrants that are not its own. They are revoked first.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8192
	// +kubebuilder:validation:items:MinLength=64
	// +kubebuilder:validation:items:MaxLength=64
	SharedBucketIDs []string `json:"sharedBucketIds,omitempty"`
	// managedCreateBucket reports whether the operator revokes createBucket when it is no longer declared.
	// This field is internal.
	// +optional
	ManagedCreateBucket bool `json:"managedCreateBucket,omitempty"`
	// managedExpiry reports whether the operator removes the key's expiry when expiresAt leaves the spec.
	// This field is internal.
	// +optional
	ManagedExpiry bool `json:"managedExpiry,omitempty"`
	// rotationRevision is the spec.rotation.revision of the current credentials.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	RotationRevision string `json:"rotationRevision,omitempty"`
	// previousKey is the key that a rotation replaced, until it is deleted.
	// +optional
	PreviousKey *PreviousKey `json:"previousKey,omitempty"`
}

// BucketAccess is a key's access to one bucket.
type BucketAccess struct {
	// bucketId is Garage's ID of the bucket.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	BucketID string `json:"bucketId,omitempty"`
	// globalAlias is the bucket's name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	GlobalAlias string `json:"globalAlias,omitempty"`
	Permissions `json:",inline"`
	// localAliases are the key's own names for the bucket.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	LocalAliases []string `json:"localAliases,omitempty"`
}

// PreviousKey is a key that a rotation replaced.
type PreviousKey struct {
	// accessKeyId is its access key ID.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	AccessKeyID string `json:"accessKeyId,omitempty"`
	// replacedAt is when the Secret received the new credentials, which starts the overlap.
	// +optional
	ReplacedAt *metav1.Time `json:"replacedAt,omitempty"`
}
