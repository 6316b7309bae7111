package v1beta1

// JetStreamAccess lists the streams and buckets that a user can use. Every name is the name on the server, which can
// differ from the name of a Kubernetes resource. The objects do not have to exist yet.
type JetStreamAccess struct {
	// inboxPrefix is the prefix of the subjects on which the client receives replies and messages, such as
	// `_INBOX_billing`. Set the same prefix in the client. `_INBOX` is the default of every client, and lets the user read
	// what is sent to the other clients that use it.
	// +required
	// +kubebuilder:validation:MinLength=6
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^_INBOX[A-Za-z0-9_-]*(\.[A-Za-z0-9_-]+)*$`
	InboxPrefix string `json:"inboxPrefix,omitempty"`
	// domain is the JetStream domain that the client selects, such as a hub's domain for the client of a leaf node. The
	// access also applies to the same names on the server that the client connects to.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_-]+$`
	Domain string `json:"domain,omitempty"`
	// streams lists the streams that the user can look up, publish to or read from.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	Streams []StreamAccess `json:"streams,omitempty"`
	// keyValueBuckets lists the key-value buckets that the user can use.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	KeyValueBuckets []BucketAccess `json:"keyValueBuckets,omitempty"`
	// objectStores lists the object stores that the user can use. ReadWrite includes purging the store, which is how
	// clients delete an object.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	ObjectStores []BucketAccess `json:"objectStores,omitempty"`
}

// StreamAccess is the access to one stream. It always includes reading the stream's configuration and state.
type StreamAccess struct {
	// name is the stream's name on the server.
	// +required
	Name JetStreamName `json:"name,omitempty"`
	// publish lists the subjects that the user can publish to. They are not compared with the stream's subjects.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	Publish []StreamSubject `json:"publish,omitempty"`
	// consumers lists the consumers from which the user can fetch and acknowledge messages. For a push consumer, also
	// allow subscribing to its deliver subject.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	Consumers []JetStreamName `json:"consumers,omitempty"`
	// createConsumers lets the user read the whole stream with consumers of its own. The user can then also use, change
	// and delete the stream's other consumers. Defaults to false.
	// +optional
	CreateConsumers *bool `json:"createConsumers,omitempty"`
}

// BucketAccess is the access to one key-value bucket or object store.
type BucketAccess struct {
	// name is the bucket's name on the server, without the prefix KV_ or OBJ_ of its stream.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=251
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_-]+$`
	Name string `json:"name,omitempty"`
	// access is Read to get, list and watch entries, or ReadWrite to also put and delete them.
	// +required
	Access AccessMode `json:"access,omitempty"`
}

// JetStreamName is the name of a stream or consumer. It has no wildcard, dot, slash, brace or white space.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=255
// +kubebuilder:validation:Pattern=`^[^\s.*>/\\{}]+$`
type JetStreamName string

// StreamSubject is a subject of a stream. It can contain wildcards, but cannot start with one or with $, because it
// could then match the JetStream API.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=256
// +kubebuilder:validation:Pattern=`^[^\s.*>$][^\s.*>]*(\.(\*|[^\s.*>]+))*(\.>)?$`
type StreamSubject string

// AccessMode selects what a user can do with a bucket.
// +kubebuilder:validation:Enum=Read;ReadWrite
type AccessMode string

// Values of AccessMode.
const (
	AccessRead      AccessMode = "Read"
	AccessReadWrite AccessMode = "ReadWrite"
)
