package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// GarageBucket is an S3 bucket in a Garage cluster.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=garagebuckets,singular=garagebucket,scope=Namespaced,shortName=gb,categories=holdfast;garage
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.clusterRef.name`
// +kubebuilder:printcolumn:name="Alias",type=string,JSONPath=`.status.globalAlias`
// +kubebuilder:printcolumn:name="Size",type=string,JSONPath=`.status.size`
// +kubebuilder:printcolumn:name="Objects",type=integer,JSONPath=`.status.quotaUsage.objectCount`
// +kubebuilder:printcolumn:name="Quota%",type=integer,JSONPath=`.status.quotaUsage.percent`
// +kubebuilder:printcolumn:name="Website",type=boolean,JSONPath=`.status.websiteEnabled`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="has(self.spec.globalAlias) || size(self.metadata.name) >= 3 && size(self.metadata.name) <= 63",message="a bucket name has 3 to 63 characters; rename the GarageBucket or set spec.globalAlias"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.globalAlias) ? self.spec.globalAlias : self.metadata.name).startsWith('garage-rsv-')",message="bucket names that start with garage-rsv- are reserved for the operator"
// +kubebuilder:validation:XValidation:rule="!has(self.spec.bucketId) || !has(oldSelf.status) || !has(oldSelf.status.bucketId) || self.spec.bucketId == oldSelf.status.bucketId || has(oldSelf.spec.bucketId) && self.spec.bucketId == oldSelf.spec.bucketId",message="bucketId must equal status.bucketId; create another GarageBucket for another bucket"
type GarageBucket struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state.
	// +required
	Spec GarageBucketSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status GarageBucketStatus `json:"status,omitzero"`
}

// CommonStatus returns the status fields that the GarageBucket shares with other kinds.
func (o *GarageBucket) CommonStatus() *ResourceStatus { return &o.Status.ResourceStatus }

// GarageBucketList is a list of GarageBuckets.
//
// +kubebuilder:object:root=true
type GarageBucketList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GarageBucket `json:"items"`
}

// GarageBucketSpec is the desired state of a GarageBucket. Fields are mutable unless noted. The operator leaves quotas,
// website, cors and lifecycle unchanged if they were never set here, and clears them when they are removed.
type GarageBucketSpec struct {
	// clusterRef names the GarageCluster. One in another namespace needs a GarageReferenceGrant there. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterRef is immutable"
	ClusterRef ObjectReference `json:"clusterRef,omitzero"`
	// bucketId adopts an existing bucket instead of creating one. Outside the GarageCluster's namespace, a
	// GarageReferenceGrant must name this ID. It can change only to status.bucketId. An adoption is blocked if the spec
	// would overwrite the bucket's settings or expire its objects. A GarageBucket that is created again reclaims its
	// own bucket without this field or a grant. If this bucket is lost, it reclaims a restored copy with a new ID.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	BucketID string `json:"bucketId,omitempty"`
	// globalAlias is the bucket's name for every key. Defaults to metadata.name. Changing it renames the bucket and
	// keeps its objects.
	// +optional
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9][a-z0-9.-]*[a-z0-9]$`
	GlobalAlias string `json:"globalAlias,omitempty"`
	// localAliases are additional bucket names, each visible to one key.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	LocalAliases []LocalAlias `json:"localAliases,omitempty"`
	// keyPermissions gives keys access to the bucket, in addition to the permissions in each GarageKey. Removing an
	// entry revokes it.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	KeyPermissions []KeyPermission `json:"keyPermissions,omitempty"`
	// quotas limits the contents of the bucket.
	// +optional
	Quotas *BucketQuotas `json:"quotas,omitempty"`
	// website serves the bucket without authentication on the cluster's web endpoint.
	// +optional
	Website *BucketWebsite `json:"website,omitempty"`
	// websiteExposure publishes the website through an Ingress or HTTPRoute named <name>-website, while website.enabled
	// is true.
	// +optional
	WebsiteExposure *WebsiteExposure `json:"websiteExposure,omitempty"`
	// cors allows requests from browsers on other origins. It requires Garage 2.3 or later.
	// +optional
	CORS *BucketCORS `json:"cors,omitempty"`
	// lifecycle deletes old objects and incomplete uploads. It requires Garage 2.3 or later.
	// +optional
	Lifecycle *BucketLifecycle `json:"lifecycle,omitempty"`
	// deletionPolicy selects what happens when the GarageBucket is deleted. Retain (the default) keeps the bucket.
	// Delete deletes it once it is empty.
	// +optional
	// +kubebuilder:default=Retain
	DeletionPolicy ResourceDeletionPolicy `json:"deletionPolicy,omitempty"`
	// deleteContents makes deletionPolicy Delete also delete the bucket's objects, which cannot be undone. It has no
	// effect with Retain. Defaults to false. Mutable, also while the deletion waits.
	// +optional
	DeleteContents bool `json:"deleteContents,omitempty"`
}

// LocalAlias is a bucket name that only one key can use.
type LocalAlias struct {
	// keyRef names a GarageKey in the same namespace.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	KeyRef string `json:"keyRef,omitempty"`
	// alias is the bucket name.
	// +required
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9][a-z0-9.-]*[a-z0-9]$`
	Alias string `json:"alias,omitempty"`
}

// KeyPermission gives one key access to a bucket.
// +kubebuilder:validation:XValidation:rule="has(self.read) && self.read || has(self.write) && self.write || has(self.owner) && self.owner",message="at least one of read, write and owner must be true"
type KeyPermission struct {
	// keyRef names the GarageKey. One in another namespace needs a GarageReferenceGrant there.
	// +required
	KeyRef      ObjectReference `json:"keyRef,omitzero"`
	Permissions `json:",inline"`
}

// BucketQuotas limits the contents of a bucket. An unset limit is unlimited.
type BucketQuotas struct {
	// maxSize is the maximum total size in bytes, such as 10Gi.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : !self.startsWith('-')",message="maxSize must not be negative"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxSize *resource.Quantity `json:"maxSize,omitempty"`
	// maxObjects is the maximum number of objects.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MaxObjects *int64 `json:"maxObjects,omitempty"`
}

// BucketWebsite configures static website hosting.
type BucketWebsite struct {
	// enabled makes every object public. Defaults to false.
	// +optional
	Enabled          bool `json:"enabled,omitempty"`
	WebsiteDocuments `json:",inline"`
}

// WebsiteDocuments are the special objects of a website.
type WebsiteDocuments struct {
	// indexDocument is served for a directory. Defaults to index.html.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	IndexDocument string `json:"indexDocument,omitempty"`
	// errorDocument is served for a missing object. Defaults to Garage's own error page.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	ErrorDocument string `json:"errorDocument,omitempty"`
}

// BucketLifecycle is the lifecycle configuration of a bucket.
type BucketLifecycle struct {
	// rules replace all lifecycle rules of the bucket. Garage applies them once a day.
	// +optional
	// +listType=map
	// +kubebuilder:validation:MaxItems=100
	// +listMapKey=id
	Rules []LifecycleRule `json:"rules,omitempty"`
}

// LifecycleRule deletes the objects or incomplete uploads that match a filter.
// +kubebuilder:validation:XValidation:rule="has(self.expirationDays) || has(self.expirationDate) || has(self.abortIncompleteMultipartUploadDays)",message="a rule needs expirationDays, expirationDate or abortIncompleteMultipartUploadDays"
// +kubebuilder:validation:XValidation:rule="!has(self.expirationDays) || !has(self.expirationDate)",message="expirationDays and expirationDate are mutually exclusive"
type LifecycleRule struct {
	LifecycleRuleState `json:",inline"`
	// filter selects the objects. Defaults to all objects.
	// +optional
	Filter *LifecycleFilter `json:"filter,omitempty"`
	// expirationDays deletes objects this many days after their creation.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ExpirationDays int32 `json:"expirationDays,omitempty"`
	// expirationDate deletes objects from this date on. It must be midnight UTC, such as 2030-01-01T00:00:00Z.
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^2[0-9-]{9}T00:00:00Z$`
	ExpirationDate *metav1.Time `json:"expirationDate,omitempty"`
	// abortIncompleteMultipartUploadDays aborts multipart uploads this many days after they started.
	// +optional
	// +kubebuilder:validation:Minimum=1
	AbortIncompleteMultipartUploadDays int32 `json:"abortIncompleteMultipartUploadDays,omitempty"`
}

// LifecycleRuleState identifies a lifecycle rule.
type LifecycleRuleState struct {
	// id is the rule's unique name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	ID string `json:"id,omitempty"`
	// status is Enabled (the default) or Disabled.
	// +optional
	// +kubebuilder:validation:Enum=Enabled;Disabled
	Status string `json:"status,omitempty"`
}

// LifecycleFilter selects the objects that match all of its fields.
// +kubebuilder:validation:XValidation:rule="!has(self.objectSizeGreaterThan) || !has(self.objectSizeLessThan) || self.objectSizeGreaterThan < self.objectSizeLessThan",message="objectSizeGreaterThan must be less than objectSizeLessThan"
type LifecycleFilter struct {
	// prefix matches the start of the object key.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Prefix string `json:"prefix,omitempty"`
	// objectSizeGreaterThan matches objects larger than this many bytes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObjectSizeGreaterThan *int64 `json:"objectSizeGreaterThan,omitempty"`
	// objectSizeLessThan matches objects smaller than this many bytes.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ObjectSizeLessThan int64 `json:"objectSizeLessThan,omitempty"`
}

// GarageBucketStatus is the observed state of a GarageBucket. Usage is refreshed at the operator's --drift-period.
type GarageBucketStatus struct {
	ResourceStatus `json:",inline"`
	// bucketId is Garage's ID of the bucket.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	BucketID string `json:"bucketId,omitempty"`
	// ownerUid is the start of the UID of the GarageBucket that this status describes. A status that was restored from a
	// backup has another, and is rebuilt from Garage.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=8
	OwnerUID string `json:"ownerUid,omitempty"`
	// createdAt is when the bucket was created.
	// +optional
	CreatedAt *metav1.Time `json:"createdAt,omitempty"`
	// globalAlias is the bucket's current name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	GlobalAlias string `json:"globalAlias,omitempty"`
	// size is the rounded total size of the objects, such as 1.5 GiB.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	Size string `json:"size,omitempty"`
	// quotaUsage compares the contents with the quotas.
	// +optional
	QuotaUsage *QuotaUsage `json:"quotaUsage,omitempty"`
	// grantLimits has the lowest limits of the GarageReferenceGrants that let the bucket's namespace use the cluster.
	// +optional
	GrantLimits *GrantLimits `json:"grantLimits,omitempty"`
	// incompleteUploads is the number of unfinished multipart uploads.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IncompleteUploads int64 `json:"incompleteUploads,omitempty"`
	// incompleteUploadBytes is their total size.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IncompleteUploadBytes int64 `json:"incompleteUploadBytes,omitempty"`
	// websiteEnabled reports whether the bucket is served as a website.
	// +optional
	WebsiteEnabled *bool `json:"websiteEnabled,omitempty"`
	// websiteUrl is the website's URL. Its host must be routed to the cluster's web port.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	WebsiteURL string `json:"websiteUrl,omitempty"`
	// websiteExposure describes the Ingress or HTTPRoute of the website.
	// +optional
	WebsiteExposure *WebsiteExposureStatus `json:"websiteExposure,omitempty"`
	// keys lists up to 256 keys with permissions or local aliases on the bucket.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Keys []BucketKey `json:"keys,omitempty"`
	// lifecycleRules lists up to 256 named lifecycle rules that Garage reports.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	LifecycleRules []LifecycleRuleState `json:"lifecycleRules,omitempty"`
	// managedGlobalAliases lists the aliases that the operator removes when they leave the spec.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	ManagedGlobalAliases []string `json:"managedGlobalAliases,omitempty"`
	// managedSettings lists which of quotas, website, cors and lifecycle the operator clears when they leave the spec.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=16
	ManagedSettings []string `json:"managedSettings,omitempty"`
	// blockedSettings lists the settings that would have discarded something when the GarageBucket reclaimed its bucket,
	// each with a digest of its value in the spec. The operator applies such a setting only after it is edited.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=32
	BlockedSettings []string `json:"blockedSettings,omitempty"`
	// neverWritable is true if the operator created the bucket, and has never seen an object in it or a key that may
	// write to it. This field is internal.
	// +optional
	NeverWritable *bool `json:"neverWritable,omitempty"`
}

// QuotaUsage compares the contents of a bucket with its quotas.
type QuotaUsage struct {
	// objectCount is the number of objects.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObjectCount *int64 `json:"objectCount,omitempty"`
	// objectLimit is the object quota, if any.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObjectLimit *int64 `json:"objectLimit,omitempty"`
	// sizeBytes is the total size of the objects.
	// +optional
	// +kubebuilder:validation:Minimum=0
	SizeBytes *int64 `json:"sizeBytes,omitempty"`
	// sizeLimit is the size quota in bytes, if any.
	// +optional
	// +kubebuilder:validation:Minimum=0
	SizeLimit *int64 `json:"sizeLimit,omitempty"`
	// percent is the used share of the fuller quota, rounded down and at most 100. It is unset without a quota.
	// The size is that of the objects or of the unfinished uploads, whichever is larger.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	Percent *int32 `json:"percent,omitempty"`
	// observedTime is when these numbers were recorded. It does not advance while they stay the same.
	// +optional
	ObservedTime *metav1.Time `json:"observedTime,omitempty"`
}

// BucketKey is a key's access to a bucket.
type BucketKey struct {
	// keyId is the access key ID.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	KeyID string `json:"keyId,omitempty"`
	// name is the key's name in Garage.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// permissions are the key's permissions.
	// +optional
	Permissions Permissions `json:"permissions,omitzero"`
	// localAliases are the key's own names for the bucket.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	LocalAliases []string `json:"localAliases,omitempty"`
}
