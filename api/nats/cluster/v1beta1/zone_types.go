package v1beta1

// Zones makes the servers aware of their failure domains.
type Zones struct {
	// nodeLabel is the Node label whose value becomes each server's tag zone:VALUE, such as topology.kubernetes.io/zone.
	// Setting it is refused while the Node of a server lacks the label. A change is reloaded.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	NodeLabel string `json:"nodeLabel,omitempty"`
	// spreadReplicas makes NATS place each new replica of a stream in a different zone. Defaults to true. Turning it on
	// is refused while a stream has more replicas than there are zones. Changing it restarts the servers one at a time.
	// +optional
	SpreadReplicas *bool `json:"spreadReplicas,omitempty"`
}

// Spreads reports whether the replicas of a stream must be in different zones.
func (z Zones) Spreads() bool {
	return z.NodeLabel != "" && (z.SpreadReplicas == nil || *z.SpreadReplicas)
}
