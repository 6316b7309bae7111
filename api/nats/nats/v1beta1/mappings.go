package v1beta1

// SubjectMapping changes the subject of the messages that an account's clients publish.
type SubjectMapping struct {
	// source is the published subject. It can contain wildcards, and must not overlap another source.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$`
	Source string `json:"source,omitempty"`
	// destinations share the messages by weight. The remainder keeps its subject, or is dropped if the source is listed.
	// +required
	// +listType=map
	// +listMapKey=subject
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=100
	Destinations []MappingDestination `json:"destinations,omitempty"`
}

// MappingDestination receives a share of the messages of a mapping.
type MappingDestination struct {
	// subject is the new subject. A token can be a mapping function of nats-server, such as wildcard or partition.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Subject string `json:"subject,omitempty"`
	// weight is the percentage of the messages. Defaults to 100.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Weight int32 `json:"weight,omitempty"`
	// cluster restricts the destination to one NATS cluster, which then ignores the destinations without a cluster.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Cluster string `json:"cluster,omitempty"`
}
