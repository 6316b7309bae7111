package v1beta1

// Keys selects existing NKey seeds. The controller generates the keys that are omitted, and stores them in Secrets
// that outlive the object.
type Keys struct {
	// identity is the key that identifies the NATS operator or account. The seed can move to another Secret, but the key
	// cannot change.
	// +optional
	Identity IdentityKey `json:"identity,omitzero"`
	// signing lists the keys that sign JWTs. Removing a key invalidates every JWT that it signed. Mutable.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || self.exists(k, !has(k.retiring) || !k.retiring)",message="at least one signing key must not be retiring"
	Signing []SigningKey `json:"signing,omitempty"`
}

// IdentityKey selects the seed of an identity.
type IdentityKey struct {
	// secretKeyRef selects the seed.
	// +required
	SecretKeyRef SeedSecretKeySelector `json:"secretKeyRef,omitzero"`
}

// SigningKey selects the seed of a signing key.
type SigningKey struct {
	// name identifies the key in this list.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// secretKeyRef selects the seed.
	// +required
	SecretKeyRef SeedSecretKeySelector `json:"secretKeyRef,omitzero"`
	// retiring keeps the key valid while the controller re-signs its JWTs with another key. Remove the key when the
	// condition RetiringKeysInUse is False. Defaults to false.
	// +optional
	Retiring *bool `json:"retiring,omitempty"`
}

// SeedSecretKeySelector selects an NKey seed from a Secret in the same namespace.
type SeedSecretKeySelector struct {
	// name is the Secret's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// key is the key in the Secret. Generated Secrets use the key seed.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Key string `json:"key,omitempty"`
}

// SeedSecrets names the generated Secrets that a restore needs.
// +kubebuilder:validation:MinProperties=1
type SeedSecrets struct {
	// identity is the Secret with the identity seed.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Identity string `json:"identity,omitempty"`
	// signing lists the Secrets with signing seeds.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	Signing []string `json:"signing,omitempty"`
	// records is the Secret with the revocations, issued keys and deleted accounts. It changes with them. A generated seed
	// Secret also has a copy.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Records string `json:"records,omitempty"`
}
