package render

import (
	"cmp"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// AutoNodes returns the GarageNodes that the operator should create, by ordinal. With the Manual policy there are none.
func (p *Plan) AutoNodes() ([]*v1beta1.GarageNode, error) {
	if err := p.checkGatewaySource(); err != nil {
		return nil, err
	}

	var out []*v1beta1.GarageNode
	for ordinal := range int(Replicas(p.cluster)) {
		node, err := p.AutoNode(ordinal)
		if err != nil {
			return nil, err
		}
		out = append(out, node)
	}
	return out, nil
}

// AutoNode returns the operator-created GarageNode with the given ordinal. It sets zone, capacity and storage. Other
// settings are inherited from the GarageCluster.
func (p *Plan) AutoNode(ordinal int) (*v1beta1.GarageNode, error) {
	spec := p.cluster.Spec
	storage, capacity, err := nodeStorage(spec.Storage)
	if err != nil {
		return nil, err
	}
	if err := p.checkSources(storage); err != nil {
		return nil, err
	}

	storage.ClaimNames = AutoClaimNames(p.cluster, NodeName(p.cluster.Name, ordinal))
	p.resolveSources(storage, ordinal, p.restoring[ordinal])
	return &v1beta1.GarageNode{
		TypeMeta: metav1.TypeMeta{APIVersion: v1beta1.GroupVersion.String(), Kind: v1beta1.KindGarageNode},
		ObjectMeta: metav1.ObjectMeta{
			Name:      NodeName(p.cluster.Name, ordinal),
			Namespace: p.cluster.Namespace,
			Labels: podspec.Overlay(Labels(p.cluster.Name), map[string]string{
				podspec.LabelManagedBy:    managerOfNodes,
				v1beta2.LabelTier:         v1beta2.TierStorage,
				v1beta2.LabelStorageGroup: v1beta2.StorageGroupDefault,
				v1beta2.LabelAutoNodeSlot: strconv.Itoa(ordinal),
			}),
		},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: p.cluster.Name},
			Zone:       cmp.Or(spec.Zone, DefaultZone),
			ZoneFrom:   spec.ZoneFrom,
			Capacity:   resource.NewQuantity(capacity, resource.BinarySI),
			Storage:    storage,
		},
	}, nil
}

// KeepLargerSizes returns a copy of wanted that keeps any larger volume size from the existing GarageNode, because PVCs
// cannot shrink. The size of a path that is still being added can.
func KeepLargerSizes(wanted, existing *v1beta1.GarageNode) *v1beta1.GarageNode {
	out := wanted.DeepCopy()
	if out.Spec.Storage == nil || existing.Spec.Storage == nil {
		return out
	}

	to := shapesOf(out.Spec.Storage)
	from := shapesOf(existing.Spec.Storage)
	for i := range min(len(to), len(from)) {
		// Index 0 is the metadata volume and index 1 the first data volume. Only later ones can be pending.
		pending := i > 1 && slices.Contains(existing.Status.PendingDataPaths, out.Spec.Storage.DataPaths[i-1].Path)
		shrinks := to[i].Size != nil && from[i].Size != nil && from[i].Size.Cmp(*to[i].Size) > 0
		if shrinks && !pending {
			to[i].Size = wholeBytes(from[i].Size)
		}
	}
	return out
}

// Ordinal returns the ordinal of an operator-created GarageNode. It returns false for other nodes, including those
// whose ordinal label does not match their name.
func Ordinal(node *v1beta1.GarageNode) (int, bool) {
	number, err := strconv.Atoi(node.Labels[v1beta2.LabelAutoNodeSlot])
	ordinal, _, named := Slot(node.Spec.ClusterRef.Name, node.Name)
	return number, err == nil && named && ordinal == number
}

// nodeStorage converts the group's storage settings for a GarageNode. It also returns the role capacity: the total size
// of the writable data volumes minus the reserve.
func nodeStorage(group v1beta2.StorageSpec) (*v1beta1.NodeStorage, int64, error) {
	if group.Metadata == nil || group.Data == nil {
		return nil, 0, refuse("spec.storage", "metadata and data are required with layoutPolicy Auto")
	}

	out := &v1beta1.NodeStorage{Metadata: v1beta1.NodeVolume{NodeVolumeShape: nodeShape(group.Metadata.VolumeShape)}}
	total := int64(0)
	if len(group.Data.Paths) == 0 {
		bytes, ok := bytesOf(cmp.Or(group.Data.Size, defaultSize(group.Data.Type)))
		if !ok {
			return nil, 0, refuse("spec.storage.data.size", "must be between 1 byte and 64Pi")
		}
		out.Data = &v1beta1.NodeVolume{NodeVolumeShape: nodeShape(group.Data.VolumeShape)}
		total = bytes
	}

	for i, path := range group.Data.Paths {
		size := cmp.Or(path.Capacity, path.Volume.Size)
		bytes, ok := bytesOf(size)
		if !ok {
			return nil, 0, refuse("spec.storage.data.paths["+strconv.Itoa(i)+"].volume.size", "must be between 1 byte and 64Pi")
		}

		disk := v1beta1.NodeDataPath{
			Path:            path.Path,
			Capacity:        wholeBytes(size),
			NodeVolumeShape: nodeShape(path.Volume.VolumeShape),
		}
		if isTrue(path.ReadOnly) {
			disk.ReadOnly = new(true)
		} else {
			total += bytes
		}
		out.DataPaths = append(out.DataPaths, disk)
	}

	usablePercent := 100 - int64(deref(group.CapacityReservePercent))
	// This is total*usablePercent/100, without the risk of an overflow.
	capacity := total/100*usablePercent + total%100*usablePercent/100
	if capacity < minCapacity {
		return nil, 0, refuse("spec.storage.data",
			"each node would have a capacity of %d bytes, but Garage requires at least %d", capacity, minCapacity)
	}
	return out, capacity, nil
}

// defaultSize returns the capacity of an EmptyDir without a size, and nil for other volume types.
func defaultSize(volume v1beta2.VolumeType) *resource.Quantity {
	if volume != v1beta2.VolumeTypeEmptyDir {
		return nil
	}
	return new(resource.MustParse("10Gi"))
}

// wholeBytes rounds a size up to an integer. A size such as 1.8Ti would otherwise be serialized in millibytes.
func wholeBytes(size *resource.Quantity) *resource.Quantity {
	if size == nil {
		return nil
	}
	if rounded := resource.NewQuantity(size.Value(), size.Format); rounded.Cmp(*size) != 0 {
		return rounded
	}
	return new(size.DeepCopy())
}

// nodeShape converts a volume for a GarageNode. It omits the size of an emptyDir, for which the node's capacity is
// used.
func nodeShape(shape v1beta2.VolumeShape) v1beta1.NodeVolumeShape {
	shape = *shape.DeepCopy()
	out := v1beta1.NodeVolumeShape{
		Type:                      shape.Type,
		Size:                      wholeBytes(shape.Size),
		AccessModes:               shape.AccessModes,
		StorageClassName:          shape.StorageClassName,
		Selector:                  shape.Selector,
		DataSourceRef:             shape.DataSourceRef,
		VolumeAttributesClassName: shape.VolumeAttributesClassName,
		Labels:                    shape.Labels,
		Annotations:               shape.Annotations,
	}
	if shape.Type == v1beta2.VolumeTypeEmptyDir {
		out.Size = nil
	}
	return out
}
