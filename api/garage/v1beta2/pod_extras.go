package v1beta2

import (
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	strictjson "sigs.k8s.io/json"

	"github.com/holdfast-dev/holdfast/api/common"
)

// PodExtras adds containers and volumes to a Garage Pod. On a GarageNode, each list that is set replaces the
// corresponding list of the GarageCluster, even if it is empty.
// +kubebuilder:validation:XValidation:rule="!has(self.initContainers) || !has(self.extraContainers) || self.initContainers.all(i, self.extraContainers.all(e, e.name != i.name))",message="a container name cannot be in both initContainers and extraContainers"
type PodExtras struct {
	// initContainers run in order before Garage starts. With restartPolicy: Always, an entry is a native sidecar, which
	// requires Kubernetes 1.29. They can mount only extraVolumes. Changing it restarts its nodes one at a time.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	InitContainers []PodExtraContainer `json:"initContainers,omitzero"` //nolint:kubeapilinter // [] is an override
	// extraContainers run alongside Garage and count towards the Pod's readiness. They can mount only extraVolumes.
	// Changing it restarts its nodes one at a time.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	ExtraContainers []PodExtraContainer `json:"extraContainers,omitzero"` //nolint:kubeapilinter // [] is an override
	// extraVolumes are the volumes of initContainers and extraContainers. They cannot refer to the PVC of a Garage node.
	// Changing it restarts its nodes one at a time.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	ExtraVolumes []PodExtraVolume `json:"extraVolumes,omitzero"` //nolint:kubeapilinter // [] is an override
}

// PodExtraContainer is a Kubernetes Container. The operator validates its other fields.
// +kubebuilder:pruning:PreserveUnknownFields
type PodExtraContainer struct {
	// name is the container's name. garage, purge-cluster-layout and the prefix garage-operator- are reserved.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +kubebuilder:validation:XValidation:rule="!(self in ['garage', 'purge-cluster-layout']) && !self.startsWith('garage-operator-')",message="this container name is reserved for the operator"
	Name string `json:"name,omitempty"`
	// Raw is the complete JSON object, including the name.
	Raw json.RawMessage `json:"-"`
}

// PodExtraVolume is a Kubernetes Volume. The operator validates its other fields.
// +kubebuilder:pruning:PreserveUnknownFields
type PodExtraVolume struct {
	// name is the volume's name. config, metadata, data, data-N, rpc-secret, admin-token and metrics-token are reserved.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +kubebuilder:validation:XValidation:rule="!(self in ['config', 'metadata', 'data', 'rpc-secret', 'admin-token', 'metrics-token']) && !self.matches('^data-[0-9]+$')",message="this volume name is reserved for the operator"
	Name string `json:"name,omitempty"`
	// Raw is the complete JSON object, including the name.
	Raw json.RawMessage `json:"-"`
}

// MarshalJSON returns the complete object.
func (c PodExtraContainer) MarshalJSON() ([]byte, error) { return encodeExtra(c.Name, c.Raw) }

// UnmarshalJSON accepts invalid containers, because one undecodable object would break the watch on all others.
func (c *PodExtraContainer) UnmarshalJSON(data []byte) error {
	c.Name = nameOfExtra(data)
	c.Raw = slices.Clone(data)
	return nil
}

// Resolve decodes the container. It returns an error for unknown, duplicate or mistyped fields.
func (c PodExtraContainer) Resolve() (corev1.Container, error) {
	return resolveExtra[corev1.Container](c)
}

// MarshalJSON returns the complete object.
func (v PodExtraVolume) MarshalJSON() ([]byte, error) { return encodeExtra(v.Name, v.Raw) }

// UnmarshalJSON accepts invalid volumes, because one undecodable object would break the watch on all others.
func (v *PodExtraVolume) UnmarshalJSON(data []byte) error {
	v.Name = nameOfExtra(data)
	v.Raw = slices.Clone(data)
	return nil
}

// Resolve decodes the volume. It returns an error for unknown, duplicate or mistyped fields.
func (v PodExtraVolume) Resolve() (corev1.Volume, error) { return resolveExtra[corev1.Volume](v) }

func encodeExtra(name string, raw json.RawMessage) ([]byte, error) {
	if len(raw) == 0 {
		return json.Marshal(map[string]string{"name": name})
	}
	return raw, nil
}

func nameOfExtra(data []byte) string {
	var fields map[string]any
	_ = json.Unmarshal(data, &fields) // Resolve reports the error
	name, _ := fields["name"].(string)
	return name
}

func resolveExtra[T any](extra json.Marshaler) (T, error) {
	var resolved T
	data, err := extra.MarshalJSON()
	if err != nil {
		return resolved, err
	}
	if err := common.CheckDecodingCost[T](data); err != nil {
		return resolved, err
	}
	violations, err := strictjson.UnmarshalStrict(data, &resolved)
	return resolved, utilerrors.NewAggregate(append(violations, err))
}
