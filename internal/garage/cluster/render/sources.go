package render

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// shapesOf returns pointers to the metadata volume, followed by the data volumes.
func shapesOf(storage *v1beta1.NodeStorage) []*v1beta1.NodeVolumeShape {
	shapes := []*v1beta1.NodeVolumeShape{&storage.Metadata.NodeVolumeShape}
	if storage.Data != nil {
		shapes = append(shapes, &storage.Data.NodeVolumeShape)
	}
	for i := range storage.DataPaths {
		shapes = append(shapes, &storage.DataPaths[i].NodeVolumeShape)
	}
	return shapes
}

// restoringVolumes returns, by ordinal, which volumes of the generated nodes have a data source, in the order of
// shapesOf. It omits nodes that have none.
func restoringVolumes(nodes []*v1beta1.GarageNode) map[int][]bool {
	found := map[int][]bool{}
	for _, node := range nodes {
		ordinal, generated := Ordinal(node)
		if !generated || node.Spec.Storage == nil {
			continue
		}
		var volumes []bool
		for _, shape := range shapesOf(node.Spec.Storage) {
			volumes = append(volumes, shape.DataSourceRef != nil)
		}
		if slices.Contains(volumes, true) {
			found[ordinal] = volumes
		}
	}
	return found
}

// resolveSources puts the ordinal into the data sources of a generated node. It removes them once the cluster has a
// layout, because old metadata would bring back the ID of a removed node, and objects that have since been deleted.
// It also removes the source of the metadata volume if a recreated cluster still has the metadata of any member. A
// volume that is still restoring keeps its source.
func (p *Plan) resolveSources(storage *v1beta1.NodeStorage, ordinal int, restoring []bool) {
	for i, shape := range shapesOf(storage) {
		isMetadata := shape == &storage.Metadata.NodeVolumeShape
		outdated := p.cluster.Status.HasLayout() || (p.hasMetadata && isMetadata)
		stillRestoring := i < len(restoring) && restoring[i]
		if outdated && !stillRestoring {
			shape.DataSourceRef = nil
		} else if source := shape.DataSourceRef; source != nil {
			source.Name = strings.ReplaceAll(source.Name, ordinalMark, strconv.Itoa(ordinal))
		}
	}
}

// checkSources rejects one volume as the source of several nodes. A populator may choose the content by PVC name.
func (p *Plan) checkSources(storage *v1beta1.NodeStorage) error {
	sourcesUnused := p.cluster.Status.HasLayout() && len(p.restoring) == 0
	if Replicas(p.cluster) <= 1 || sourcesUnused {
		return nil
	}

	for _, shape := range shapesOf(storage) {
		if source := shape.DataSourceRef; isOneVolume(source) && !strings.Contains(source.Name, ordinalMark) {
			return refuse("spec.storage", "dataSourceRef %s would give every node the same volume; put %s in its name",
				source.Name, ordinalMark)
		}
	}
	return nil
}

// checkGatewaySource rejects a source that would give a gateway the node ID of another gateway or of a storage node.
func (p *Plan) checkGatewaySource() error {
	const field = "spec.gateway.metadata"
	source := deref(deref(p.cluster.Spec.Gateway).Metadata).DataSourceRef
	gateways := len(GatewayNames(p.cluster))
	if !isOneVolume(source) || gateways == 0 || p.cluster.Status.HasLayout() {
		return nil
	}

	storage := deref(deref(p.cluster.Spec.Storage.Metadata).DataSourceRef)
	switch {
	case storage.Kind == source.Kind && storage.Name == source.Name:
		return refuse(field, "dataSourceRef %s would give a gateway the ID of a storage node; remove it", source.Name)
	case gateways > 1 && !strings.Contains(source.Name, ordinalMark):
		return refuse(field, "dataSourceRef %s would give every gateway the same node ID; put %s in its name",
			source.Name, ordinalMark)
	}
	return nil
}

// isOneVolume reports whether every PVC with this source gets the same content.
func isOneVolume(source *v1beta2.DataSourceRef) bool {
	return source != nil && (source.Kind == "VolumeSnapshot" || source.Kind == "PersistentVolumeClaim")
}

func dataSource(source *v1beta2.DataSourceRef) *corev1.TypedObjectReference {
	if source == nil {
		return nil
	}
	return &corev1.TypedObjectReference{APIGroup: source.DeepCopy().APIGroup, Kind: source.Kind, Name: source.Name}
}
