package v1beta2

import corev1 "k8s.io/api/core/v1"

// PodDefaults are the defaults that stay with a cluster once its first node has started.
type PodDefaults struct {
	// resources supplies each request and limit that a container lacks.
	// +optional
	Resources PodDefaultsResources `json:"resources,omitzero"`
	// assignedUIDs is true if the Pods name no user or group, because the platform assigns them.
	// +optional
	AssignedUIDs bool `json:"assignedUIDs,omitempty"`
	// securityContextsAsWritten is true if the nodes first ran without the defaults for their security contexts, for
	// example under another operator. They then get only fsGroupChangePolicy, so that they can still read their files.
	// +optional
	SecurityContextsAsWritten bool `json:"securityContextsAsWritten,omitempty"`
	// shortRPCTimeout is true if the nodes first ran with the shorter default of spec.network.rpcTimeout.
	// +optional
	ShortRPCTimeout bool `json:"shortRPCTimeout,omitempty"`
}

// PodDefaultsResources are the default resources of a container.
type PodDefaultsResources struct {
	// requests are the default requests.
	// +optional
	Requests corev1.ResourceList `json:"requests,omitempty"`
	// limits are the default limits.
	// +optional
	Limits corev1.ResourceList `json:"limits,omitempty"`
}

// Requirements returns the resources in the form that a container has.
func (r PodDefaultsResources) Requirements() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Requests: r.Requests, Limits: r.Limits}
}
