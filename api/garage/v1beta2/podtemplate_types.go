package v1beta2

import (
	corev1 "k8s.io/api/core/v1"
)

// PodTemplate customizes the Garage Pods. Changing it restarts its nodes one at a time.
type PodTemplate struct {
	// resources are the requests and limits of the garage container. None are set by default. Changing it restarts its
	// nodes one at a time.
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
	// nodeSelector restricts the Pods to Kubernetes nodes with these labels. Changing it restarts its nodes
	// one at a time.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// tolerations are added to the Pods. Changing it restarts its nodes one at a time.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// affinity replaces the default affinity, which prefers a different Kubernetes node for each Pod. Changing it
	// restarts its nodes one at a time.
	// +optional
	Affinity *corev1.Affinity `json:"affinity,omitempty"`
	// podAnnotations are added to the Pods. Changing it restarts its nodes one at a time.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('garage.rajsingh.info/'))",message="annotations with the prefix garage.rajsingh.info/ are reserved for the operator"
	PodAnnotations map[string]string `json:"podAnnotations,omitempty"`
	// podLabels are added to the Pods. Changing it restarts its nodes one at a time.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('garage.rajsingh.info/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/component', 'app.kubernetes.io/managed-by']))",message="the labels garage.rajsingh.info/* and app.kubernetes.io/{name,instance,component,managed-by} are reserved for the operator"
	PodLabels map[string]string `json:"podLabels,omitempty"`
	// priorityClassName is the PriorityClass of the Pods. Defaults to the default PriorityClass. Changing it restarts
	// its nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	PriorityClassName string `json:"priorityClassName,omitempty"`
	// securityContext overrides fields of the default Pod security context: non-root, with user, group and fsGroup 1000,
	// fsGroupChangePolicy OnRootMismatch and the RuntimeDefault seccomp profile. runAsNonRoot without runAsUser leaves
	// all three IDs to the platform. An empty context, or user 0, keeps only the policy. Changing it restarts its
	// nodes one at a time.
	// +optional
	SecurityContext *corev1.PodSecurityContext `json:"securityContext,omitempty"`
	// containerSecurityContext overrides fields of the default container security context: no privilege escalation, no
	// capabilities and a read-only root file system. It is used as it is if it is empty or privileged, or if Garage runs
	// as root. Changing it restarts its nodes one at a time.
	// +optional
	ContainerSecurityContext *corev1.SecurityContext `json:"containerSecurityContext,omitempty"`
	// topologySpreadConstraints without a labelSelector count the Pods of the tier. Changing it restarts its nodes.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	// env adds environment variables to the garage container. The variables for Garage's configuration file and secrets
	// are reserved. Changing it restarts its nodes one at a time.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:XValidation:rule="self.all(e, !(e.name in ['GARAGE_CONFIG_FILE', 'GARAGE_RPC_SECRET', 'GARAGE_RPC_SECRET_FILE', 'GARAGE_ADMIN_TOKEN', 'GARAGE_ADMIN_TOKEN_FILE', 'GARAGE_METRICS_TOKEN', 'GARAGE_METRICS_TOKEN_FILE']))",message="GARAGE_CONFIG_FILE, GARAGE_RPC_SECRET, GARAGE_ADMIN_TOKEN, GARAGE_METRICS_TOKEN and their _FILE variants are reserved; use network.rpcSecretRef, admin.adminTokenSecretRef or admin.metricsTokenSecretRef"
	Env []corev1.EnvVar `json:"env,omitempty"`
	// envFrom adds environment variables from ConfigMaps or Secrets. Each source needs a prefix that cannot produce a
	// name starting with GARAGE_. Changing it restarts its nodes one at a time.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="self.all(e, has(e.prefix) && e.prefix != '' && !(e.prefix in ['G', 'GA', 'GAR', 'GARA', 'GARAG', 'GARAGE']) && !e.prefix.startsWith('GARAGE_'))",message="each source needs a prefix, such as EXTRA_, that cannot produce a reserved GARAGE_ variable"
	EnvFrom []corev1.EnvFromSource `json:"envFrom,omitempty"`

	// PodExtras adds containers and volumes to the Pods.
	PodExtras `json:",inline"`
}

// Logging configures Garage's log level and destination.
// +kubebuilder:validation:MinProperties=1
type Logging struct {
	// level is a log filter in RUST_LOG syntax, such as garage=debug. Defaults to garage=info. Changing it restarts its
	// nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Level string `json:"level,omitempty"`
	// syslog sends logs to syslog. Defaults to false. Changing it restarts its nodes one at a time.
	// +optional
	Syslog *bool `json:"syslog,omitempty"`
	// journald can only be false, because Garage exits if it finds no journal, and its container has none.
	// +optional
	Journald *bool `json:"journald,omitempty"`
}

// SecretKeyRef is a key of a Secret in the same namespace.
type SecretKeyRef struct {
	// name is the Secret's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
	// field.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	Key string `json:"key,omitempty"`
}
