package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// The bounds of the objects in a status.
const (
	MaxObjectVersions = 200
	MaxFailedObjects  = 100
	// MaxKeyBytes is S3's limit. A status truncates a longer key.
	MaxKeyBytes = 1024
)

// ObjectSelection chooses the objects that match any prefix or key. Both are literal text, and not patterns.
// +kubebuilder:validation:XValidation:rule="has(self.prefixes) && size(self.prefixes) > 0 || has(self.keys) && size(self.keys) > 0",message="at least one prefix or key is required"
type ObjectSelection struct {
	// prefixes chooses the objects whose keys start with one of these, such as `contracts/`.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	Prefixes []string `json:"prefixes,omitempty"`
	// keys chooses the objects with exactly these keys.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	Keys []string `json:"keys,omitempty"`
}

// ObjectQuery chooses the objects of one bucket, or the entries of one key-value bucket, to list.
// +kubebuilder:validation:XValidation:rule="has(self.bucket) != has(self.stream)",message="exactly one of bucket and stream must be set"
type ObjectQuery struct {
	// source is the name of the GarageCluster or NatsConnection that was backed up.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Source string `json:"source,omitempty"`
	// bucket is the name of the bucket in the backup.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Bucket string `json:"bucket,omitempty"`
	// stream is the name of a key-value bucket's stream in the backup, such as `KV_config`.
	// +optional
	// +kubebuilder:validation:MinLength=4
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^KV_`
	Stream string `json:"stream,omitempty"`
	// objects lists only these objects. Defaults to all.
	// +optional
	Objects *ObjectSelection `json:"objects,omitempty"`
	// after lists only the keys that sort after this one. Use status.listing.continueAfter of the previous listing.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	After string `json:"after,omitempty"`
}

// ObjectListing is one page of the objects in a bucket's backups.
type ObjectListing struct {
	// versions lists up to 200 versions, by key and then newest first.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=200
	Versions []ObjectVersion `json:"versions,omitempty"`
	// continueAfter is set if more keys follow. It is the value of spec.listObjects.after for the next page.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	ContinueAfter string `json:"continueAfter,omitempty"`
	// omittedVersions is the number of older versions that are left out, because one key alone has filled the page.
	// +optional
	// +kubebuilder:validation:Minimum=0
	OmittedVersions int64 `json:"omittedVersions,omitempty"`
}

// ObjectVersion is an object whose content, headers and metadata are the same in consecutive runs.
type ObjectVersion struct {
	// key is the object's key, or its first 1,024 bytes.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Key string `json:"key,omitempty"`
	// bytes is its size.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Bytes int64 `json:"bytes,omitempty"`
	// modifiedAt is when a client wrote this version.
	// +optional
	ModifiedAt *metav1.Time `json:"modifiedAt,omitempty"`
	// runs is the number of runs that have this version.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Runs int64 `json:"runs,omitempty"`
	// firstRun is the oldest of those runs.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	FirstRun string `json:"firstRun,omitempty"`
	// lastRun is the newest of those runs.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	LastRun string `json:"lastRun,omitempty"`
	// inNextRun is Changed if the next run has another version of the key, and Absent if it has none. It is not set if no
	// later run was read.
	// +optional
	// +kubebuilder:validation:Enum=Changed;Absent
	InNextRun string `json:"inNextRun,omitempty"`
}

// ObjectResults counts what a restore has done with the selected objects.
type ObjectResults struct {
	// restored is the number of objects that were written. It leaves out those of a Job that was interrupted.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Restored int64 `json:"restored,omitempty"`
	// kept is the number of objects that existed, and that it has left as they were.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Kept int64 `json:"kept,omitempty"`
	// failed is the number of objects that are not restored.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Failed int64 `json:"failed,omitempty"`
	// failures names up to 100 of the objects that are not restored.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	Failures []FailedObject `json:"failures,omitempty"`
}

// FailedObject is an object that is not restored.
type FailedObject struct {
	// bucket is the name of its source and bucket in the backup, such as `garage/data`.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Bucket string `json:"bucket,omitempty"`
	// key is its key, or the first 1,024 bytes.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Key string `json:"key,omitempty"`
	// problem is the cause, such as the server's reply.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Problem string `json:"problem,omitempty"`
}
