package helmchart

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// partitions is the number of partitions in every Garage layout.
const partitions = 256

// convertLayout describes the nodes so that the operator assigns the zones and the proportions that they have.
func (c *conversion) convertLayout(garage takeover.Garage) {
	stored := uint64(0)
	for _, role := range garage.Layout.Roles {
		count, _ := role.StoredPartitions.Get()
		stored += count
	}
	if factor := c.spec.Replication.Factor; stored != partitions*uint64(max(factor, 0)) {
		c.plan.Block("The layout does not have the replication_factor %d of %s. Correct the ConfigMap", factor,
			render.ConfigKey)
	}

	if zones := garage.Layout.Redundancy.AtLeast; zones > 0 {
		c.spec.Replication.ZoneRedundancyMode = v1beta2.ZoneRedundancyAtLeast
		c.spec.Replication.ZoneRedundancyMinZones = int32(zones)
	}

	for ordinal := range c.replicas() {
		at := slices.IndexFunc(garage.Layout.Roles, func(role adminapi.NodeRole) bool {
			_, stores := role.Capacity.Storage()
			return role.ID == garage.IDs[c.podName(ordinal)] && stores
		})
		if at < 0 {
			c.plan.Block("Pod %s stores no data in the layout. Assign it a capacity, or scale it away", c.podName(ordinal))
			return
		}
		c.nodes = append(c.nodes, c.node(ordinal, garage.Layout.Roles[at]))
	}

	switch {
	case len(garage.Layout.Roles) > len(c.nodes):
		c.plan.Block("The layout has nodes that are not Pods of the release. Remove them: garage layout remove NODE")
	case slices.ContainsFunc(c.nodes, c.differsFromFirst):
		c.spec.LayoutPolicy = v1beta2.LayoutPolicyManual
		c.plan.Note("The nodes differ in zone, capacity or volumes, so each gets a GarageNode manifest. To scale, add or " +
			"drain GarageNodes")
	default:
		c.useReplicas()
	}
}

func (c *conversion) node(ordinal int, role adminapi.NodeRole) *v1beta1.GarageNode {
	bytes, _ := role.Capacity.Storage()
	names := c.claimNames(c.podName(ordinal))
	format := resource.DecimalSI
	const mebibyte = 1 << 20
	if bytes%mebibyte == 0 {
		format = resource.BinarySI
	}

	return &v1beta1.GarageNode{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1beta1.GroupVersion.String(), Kind: v1beta1.KindGarageNode},
		ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: render.NodeName(c.set.Name, ordinal)},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: c.set.Name},
			NodeID:     string(role.ID),
			Zone:       role.Zone,
			Tags:       role.Tags,
			Capacity:   resource.NewQuantity(int64(bytes), format),
			Storage: &v1beta1.NodeStorage{
				ClaimNames: names,
				Metadata:   c.volume(names.Metadata),
				Data:       new(c.volume(names.Data)),
			},
		},
	}
}

func (c *conversion) claimNames(pod string) v1beta2.ClaimNames {
	return v1beta2.ClaimNames{Metadata: c.metadata + "-" + pod, Data: c.data + "-" + pod}
}

// volume reads the PVC instead of its template, because it may have been expanded.
func (c *conversion) volume(name string) v1beta1.NodeVolume {
	saved := c.all.Get(kindPVC, name)
	pvc := deref(kube.Typed[corev1.PersistentVolumeClaim](saved))
	if pvc.Status.Phase != corev1.ClaimBound || pvc.DeletionTimestamp != nil {
		c.plan.Block("PVC %s is not bound, or is being deleted. Repair that node first", name)
	}
	return v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{
		Size:                      pvc.Spec.Resources.Requests.Storage(),
		AccessModes:               pvc.Spec.AccessModes,
		StorageClassName:          pvc.Spec.StorageClassName,
		VolumeAttributesClassName: deref(pvc.Spec.VolumeAttributesClassName),
	}}
}

func (c *conversion) differsFromFirst(node *v1beta1.GarageNode) bool {
	parts := func(spec v1beta1.GarageNodeSpec) []any {
		return []any{spec.Zone, spec.Capacity, spec.Storage.Metadata, spec.Storage.Data}
	}
	return !equality.Semantic.DeepEqual(parts(node.Spec), parts(c.nodes[0].Spec))
}

// useReplicas lets the operator create the nodes. Their capacities stay equal to each other, so no partition moves.
func (c *conversion) useReplicas() {
	first := c.nodes[0].Spec
	storage := &c.spec.Storage
	shape := func(volume v1beta1.NodeVolume) v1beta2.VolumeShape {
		return v1beta2.VolumeShape{
			Size:                      volume.Size,
			AccessModes:               volume.AccessModes,
			StorageClassName:          volume.StorageClassName,
			VolumeAttributesClassName: volume.VolumeAttributesClassName,
		}
	}

	c.spec.Zone = first.Zone
	storage.Replicas = c.set.Spec.Replicas
	storage.ClaimNames = c.claimNames(c.set.Name + "-{ordinal}")
	storage.Metadata = &v1beta2.VolumeConfig{VolumeShape: shape(first.Storage.Metadata)}
	storage.Data = &v1beta2.DataVolumeConfig{VolumeShape: shape(*first.Storage.Data)}
	if first.Capacity.Cmp(*storage.Data.Size) != 0 {
		c.plan.Note("Every node's layout capacity changes from %s to %s, the size of its data PVC. No partition moves",
			first.Capacity, storage.Data.Size)
	}

	c.keepCommonTags()
	c.nodes = nil
}

// keepCommonTags makes the tags of all nodes the cluster's default tags, and reports the others as dropped.
func (c *conversion) keepCommonTags() {
	var uncommon []string
	for _, node := range c.nodes {
		for _, tag := range node.Spec.Tags {
			lacksTag := func(other *v1beta1.GarageNode) bool { return !slices.Contains(other.Spec.Tags, tag) }
			if slices.ContainsFunc(c.nodes, lacksTag) {
				uncommon = append(uncommon, tag)
			} else if !slices.Contains(c.spec.DefaultNodeTags, tag) {
				c.spec.DefaultNodeTags = append(c.spec.DefaultNodeTags, tag)
			}
		}
	}

	for _, tag := range lists.Unique(uncommon) {
		c.drop("The layout tag " + tag + ", which only some nodes have. The operator tags each node with its Pod's name")
	}
}

// validate renders the manifests as the operator would.
func (c *conversion) validate() error {
	secret := render.SecretKey{Name: "secret", Key: "key"}
	plan, err := render.NewPlan(render.Input{
		Cluster:      c.cluster(),
		DefaultImage: c.spec.Image,
		RPC:          secret,
		Admin:        secret,
		Metrics:      secret,
	})
	if err != nil {
		return err
	}

	nodes, err := plan.AutoNodes()
	for _, node := range append(nodes, c.nodes...) {
		if _, err := plan.Node(node); err != nil {
			return err
		}
	}
	return err
}
