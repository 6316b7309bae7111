package provisioner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/sig-storage-lib-external-provisioner/v13/controller"
)

const (
	// VolumesDir is the directory of a node's volumes, relative to its /var/lib.
	VolumesDir = "holdfast-volumes"
	// ParameterTopologyKey is the StorageClass parameter that names the Node label in the affinity of its volumes, as a
	// CSI driver has one of its own. The default is the hostname label.
	ParameterTopologyKey = "topologyKey"
	// annotationNode records the node name, which may differ from the hostname label in the volume's affinity.
	annotationNode = "holdfast.dev/node"
)

var errNodeNotReady = errors.New("node is not ready")

// disks implements controller.Provisioner with directories on the nodes.
type disks struct {
	client  kubernetes.Interface
	nodeDir func(node string) string
}

var _ controller.Provisioner = (*disks)(nil)

// Provision creates the volume's directory on the selected node. If that node is not ready, the Pod is rescheduled.
func (d *disks) Provision(
	ctx context.Context, o controller.ProvisionOptions,
) (*corev1.PersistentVolume, controller.ProvisioningState, error) {
	if err := validate(o); err != nil {
		return nil, controller.ProvisioningFinished, err
	}
	node, err := d.ready(ctx, o.SelectedNodeName)
	if errors.Is(err, errNodeNotReady) || apierrors.IsNotFound(err) {
		return nil, controller.ProvisioningReschedule, err
	}
	if err != nil {
		return nil, controller.ProvisioningNoChange, err
	}
	if err := d.createDir(node.Name, o.PVName); err != nil {
		return nil, controller.ProvisioningFinished, err
	}
	return volume(o, node), controller.ProvisioningFinished, nil
}

// validate rejects PVCs that a local volume cannot satisfy.
func validate(o controller.ProvisionOptions) error {
	if o.SelectedNodeName == "" {
		return fmt.Errorf("StorageClass %s binds immediately; set volumeBindingMode: WaitForFirstConsumer",
			o.StorageClass.Name)
	}
	if o.PVC.Spec.Selector != nil {
		return errors.New("a PVC with a selector cannot be provisioned dynamically; remove spec.selector")
	}
	single := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce, corev1.ReadWriteOncePod}
	for _, mode := range o.PVC.Spec.AccessModes {
		if !slices.Contains(single, mode) {
			return fmt.Errorf("access mode %s is not supported; local volumes support %v", mode, single)
		}
	}
	return nil
}

func (d *disks) createDir(node, name string) error {
	disk := d.nodeDir(node)
	// Never create the node's directory: the node would not have it mounted. This also rejects an empty path.
	if _, err := os.Stat(disk); err != nil {
		return fmt.Errorf("disk of node %s: %w", node, err)
	}

	dir := filepath.Join(disk, VolumesDir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	// Otherwise a power cut could leave a PersistentVolume without its directory.
	return errors.Join(flush(dir), flush(filepath.Dir(dir)), flush(disk))
}

func flush(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func volume(o controller.ProvisionOptions, node *corev1.Node) *corev1.PersistentVolume {
	key := cmp.Or(o.StorageClass.Parameters[ParameterTopologyKey], corev1.LabelHostname)
	return &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: o.PVName, Annotations: map[string]string{annotationNode: node.Name}},
		Spec: corev1.PersistentVolumeSpec{
			PersistentVolumeReclaimPolicy: *o.StorageClass.ReclaimPolicy,
			AccessModes:                   o.PVC.Spec.AccessModes,
			Capacity: corev1.ResourceList{
				corev1.ResourceStorage: o.PVC.Spec.Resources.Requests[corev1.ResourceStorage],
			},
			MountOptions: o.StorageClass.MountOptions,
			PersistentVolumeSource: corev1.PersistentVolumeSource{
				Local: &corev1.LocalVolumeSource{Path: filepath.Join("/var/lib", VolumesDir, o.PVName)},
			},
			NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{
				NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{{
					Key: key, Operator: corev1.NodeSelectorOpIn, Values: []string{node.Labels[key]},
				}}}},
			}},
		},
	}
}

// Delete removes the volume's directory. It is deferred while the node is not ready, unless the Node was deleted.
func (d *disks) Delete(ctx context.Context, v *corev1.PersistentVolume) error {
	name := v.Annotations[annotationNode]
	if name == "" {
		return fmt.Errorf("the node of volume %s is unknown; restore its annotation %s", v.Name, annotationNode)
	}
	_, err := d.ready(ctx, name)
	if errors.Is(err, errNodeNotReady) {
		return &controller.VolumeInUseError{Reason: err.Error() + "; the data is removed when the node is ready"}
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	disk := d.nodeDir(name)
	if disk == "" {
		return nil // the node and its disk no longer exist
	}
	return os.RemoveAll(filepath.Join(disk, VolumesDir, v.Name))
}

// ready returns the Node, or errNodeNotReady. It bypasses the cache to see recent failures.
func (d *disks) ready(ctx context.Context, name string) (*corev1.Node, error) {
	node, err := d.client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue {
			return node, nil
		}
	}
	return nil, fmt.Errorf("%w: %s", errNodeNotReady, name)
}
