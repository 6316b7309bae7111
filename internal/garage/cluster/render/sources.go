package render

import (
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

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

// resolveSources puts the ordinal into the data sources of a generated node. It removes them once the cluster has a
// layout, because old metadata would bring back the ID of a removed node, and objects that have since been deleted.
// The same applies to the metadata of a recreated cluster that still has that of another member.
func (p *Plan) resolveSources(storage *v1beta1.NodeStorage, ordinal int) {
	if p.hasMetadata {
		storage.Metadata.DataSourceRef = nil
	}
	for _, shape := range shapesOf(storage) {
		if p.cluster.Status.LayoutVersion != nil {
			shape.DataSourceRef = nil
		} else if source := shape.DataSourceRef; source != nil {
			source.Name = strings.ReplaceAll(source.Name, ordinalMark, strconv.Itoa(ordinal))
		}
	}
}

// checkSources rejects one volume as the source of several nodes. A populator may choose the content by PVC name.
func (p *Plan) checkSources(storage *v1beta1.NodeStorage) error {
	if Replicas(p.cluster) < 2 || p.cluster.Status.LayoutVersion != nil {
		return nil
	}
	for _, shape := range shapesOf(storage) {
		if source := shape.DataSourceRef; source != nil && !strings.Contains(source.Name, ordinalMark) &&
			(source.Kind == "VolumeSnapshot" || source.Kind == "PersistentVolumeClaim") {
			return refuse("spec.storage", "dataSourceRef %s would give every node the same volume; put %s in its name",
				source.Name, ordinalMark)
		}
	}
	return nil
}

func dataSource(source *v1beta2.DataSourceRef) *corev1.TypedObjectReference {
	if source == nil {
		return nil
	}
	return &corev1.TypedObjectReference{APIGroup: source.DeepCopy().APIGroup, Kind: source.Kind, Name: source.Name}
}
