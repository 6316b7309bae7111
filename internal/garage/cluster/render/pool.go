package render

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const (
	maxMemberName = 61
	markerPrefix  = "marker-"
)

// PoolName returns the name of a pool's DaemonSet.
func PoolName(cluster, pool string) string { return cluster + "-" + v1beta2.TierStorage + "-" + pool }

// MemberName returns the name of the GarageNode for a pool and a Kubernetes Node. A name that would be too long or
// contain dots ends in a hash.
func MemberName(cluster, pool, node string) string {
	name := cluster + "-node-local-" + pool + "-" + node
	if len(name) <= maxMemberName && !strings.Contains(name, ".") {
		return name
	}
	prefixLength := min(len(name), maxMemberName-len("-")-hashLength)
	prefix := strings.ReplaceAll(name[:prefixLength], ".", "-")
	return prefix + "-" + hashOf([]byte(cluster+"/"+pool+"/"+node))
}

// IsPoolMember reports whether the GarageNode has the owner and name that the operator gives a member of this cluster.
func IsPoolMember(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	return node.InPool() && metav1.IsControlledBy(node, cluster) &&
		node.Name == MemberName(cluster.Name, node.Spec.NodeLocalPoolName, node.Spec.KubernetesNodeName)
}

// MemberLabels returns the labels that distinguish a member's Pod from the other Pods of its DaemonSet.
func MemberLabels(cluster, pool, node string) map[string]string {
	value := node
	if len(validation.IsValidLabelValue(node)) > 0 {
		value = "sha256-" + hashOf([]byte(node))
	}
	return map[string]string{v1beta2.LabelNode: MemberName(cluster, pool, node), v1beta2.LabelKubernetesNode: value}
}

func poolLabels(cluster, pool string) map[string]string {
	return podspec.Overlay(Labels(cluster), map[string]string{
		v1beta2.LabelTier:          v1beta2.TierStorage,
		v1beta2.LabelStorageGroup:  v1beta2.StorageGroupNodeLocal,
		v1beta2.LabelNodeLocalPool: pool,
	})
}

func poolPath(pool v1beta2.NodeLocalPoolSpec) string {
	return "spec.storage.nodeLocalPools[" + pool.Name + "]"
}

// PoolSelector returns the selector of a declared pool, or an *UnsupportedError if it is invalid.
func PoolSelector(pool v1beta2.NodeLocalPoolSpec) (labels.Selector, error) {
	selector, err := metav1.LabelSelectorAsSelector(pool.Selector)
	at := poolPath(pool) + ".selector"
	switch {
	case err != nil:
		return nil, refuse(at, "%v", err)
	case pool.Selector == nil || selector.Empty():
		return nil, refuse(at, "must not be empty")
	case strings.Contains(selector.String(), v1beta2.NodeKeyPrefix):
		return nil, refuse(at, "keys that start with %s are reserved for the operator", v1beta2.NodeKeyPrefix)
	}
	return selector, nil
}

// ValidatePools checks the selectors and disks of the declared pools, which is too expensive for the CRD's rules.
func ValidatePools(cluster *v1beta2.GarageCluster) error {
	for _, pool := range cluster.Spec.Storage.NodeLocalPools {
		if _, err := PoolSelector(pool); err != nil {
			return err
		}
		if _, err := volumesOfPool(pool); err != nil {
			return err
		}
	}
	return nil
}

// Pool returns the objects that all members of a pool share, and whether the pool is in Input.Pools.
func (p *Plan) Pool(name string) (Node, bool) {
	rendered, known := p.pools[name]
	return rendered, known
}

// Manages reports whether the operator renders a workload for the GarageNode.
func (p *Plan) Manages(node *v1beta1.GarageNode) bool {
	_, known := p.pools[node.Spec.NodeLocalPoolName]
	return node.Spec.Storage != nil || (known && IsPoolMember(p.cluster, node))
}

// Member returns the GarageNode for a pool and a Kubernetes Node.
func (p *Plan) Member(pool v1beta2.NodeLocalPoolSpec, node string) *v1beta1.GarageNode {
	meta := p.meta(MemberName(p.cluster.Name, pool.Name, node))
	meta.Labels = podspec.Overlay(poolLabels(p.cluster.Name, pool.Name), MemberLabels(p.cluster.Name, pool.Name, node))
	meta.Labels[podspec.LabelManagedBy] = managerOfNodes
	meta.Annotations = map[string]string{v1beta2.LabelKubernetesNode: node}
	return &v1beta1.GarageNode{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1beta1.GroupVersion.String(), Kind: v1beta1.KindGarageNode},
		ObjectMeta: meta,
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef:         v1beta1.ClusterReference{Name: p.cluster.Name},
			Backing:            v1beta1.BackingNodeLocalPool,
			NodeLocalPoolName:  pool.Name,
			KubernetesNodeName: node,
			Zone:               cmp.Or(p.cluster.Spec.Zone, DefaultZone),
			ZoneFrom:           p.cluster.Spec.ZoneFrom,
			Capacity:           wholeBytes(pool.Capacity),
			Network:            v1beta1.NodeNetwork{RPCPublicAddr: memberAddress(pool, node)},
		},
	}
}

func memberAddress(pool v1beta2.NodeLocalPoolSpec, node string) string {
	return strings.ReplaceAll(pool.Network.RPCPublicAddrTemplate, "{nodeName}", node)
}

func (p *Plan) poolMember(node *v1beta1.GarageNode) (Node, error) {
	out, known := p.pools[node.Spec.NodeLocalPoolName]
	if !known {
		return Node{}, refuseNode(node.Name, "spec.nodeLocalPoolName", "the pool does not exist")
	}
	out.Name = node.Name
	return out, p.checkVersion(node, Image(out.DaemonSet.Spec.Template.Spec))
}

func (p *Plan) renderPools(pools []v1beta2.NodeLocalPoolSpec) error {
	for _, pool := range p.cluster.Spec.Storage.NodeLocalPools {
		if _, err := PoolSelector(pool); err != nil {
			return err
		}
	}

	p.pools = map[string]Node{}
	for _, pool := range pools {
		rendered, err := p.renderPool(pool)
		if err != nil {
			return err
		}
		p.pools[pool.Name] = rendered
	}
	return nil
}

func (p *Plan) renderPool(pool v1beta2.NodeLocalPoolSpec) (Node, error) {
	disks, err := volumesOfPool(pool)
	if err != nil {
		return Node{}, err
	}

	t := p.templateOf(&v1beta1.GarageNode{})
	t.PodTemplate = deref(pool.PodTemplate.DeepCopy())
	if err := p.checkPool(pool, t, disks); err != nil {
		return Node{}, err
	}

	// rpc_public_addr stays unset: the members share this file, and an RPC address must lead to exactly one of them.
	config := p.storageConfig(p.settings.durability, disks)
	out := Node{Config: config.encode(), Shared: true, DaemonSet: p.daemonSet(pool, t, disks), PodMetadata: t.metadata()}
	set := out.DaemonSet
	if err := poolExtras(p.cluster, pool).AddTo(&set.Spec.Template.Spec); err != nil {
		return Node{}, err
	}

	out.ConfigHash = hashOf(out.Config)
	out.ConfigMap, _ = p.configMap(set.Name, out.Config, out.ConfigHash)
	out.ConfigMap.Name = set.Name + "-config-" + out.ConfigHash
	out.ConfigMap.Labels = maps.Clone(set.Labels)
	p.finish(&out, &set.ObjectMeta, &set.Spec.Template, t,
		p.startedPool(pool.Name), p.deployedPool(pool.Name)...)

	record := hostpath.OfPool(pool).Encode()
	out.ConfigMap.Annotations[v1beta2.AnnotationDiskLayout] = record
	set.Annotations[v1beta2.AnnotationDiskLayout] = record
	pool.Selector = nil // a membership change does not concern the DaemonSet
	spec, err := json.Marshal(pool)
	set.Annotations[v1beta2.AnnotationPoolSpec] = string(spec)
	return out, err
}

func (p *Plan) checkPool(pool v1beta2.NodeLocalPoolSpec, t template, disks volumes) error {
	at := poolPath(pool)
	nodeAffinity := deref(deref(t.Affinity).NodeAffinity)
	if t.NodeSelector != nil || nodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
		return refuse(at+".podTemplate", "nodeSelector and required node affinity are not allowed")
	}
	if invalid, is := errors.AsType[*UnsupportedError](checkTemplate("", t)); is {
		return refuse(at+".podTemplate"+strings.TrimPrefix(invalid.Path, "spec"), "%s", invalid.Message)
	}
	if address := memberAddress(pool, "node"); address != "" {
		if err := checkAddress(at+".network.rpcPublicAddrTemplate", address); err != nil {
			return err
		}
	}

	member := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Name: "pool " + pool.Name},
		Spec:       v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{}},
	}
	return p.checkSnapshots(member, disks)
}

// volumesOfPool parses and validates the disks of a pool.
func volumesOfPool(pool v1beta2.NodeLocalPoolSpec) (volumes, error) {
	at := poolPath(pool)
	hosts := hostpath.OfPool(pool)
	if err := hosts.Validate(); err != nil {
		return volumes{}, refuse(at, "%v", err)
	}

	capacity, ok := bytesOf(pool.Capacity)
	if !ok || capacity < minCapacity {
		return volumes{}, refuse(at+".capacity", "must be between 1Ki and 64Pi")
	}

	out := volumes{metadata: disk{name: volumeMetadata, mount: dirMetadata}}
	if len(pool.DataPaths) == 0 {
		out.data = []disk{{name: volumeData, mount: dirData}}
		return out, nil
	}

	writable := int64(0)
	for i, entry := range pool.DataPaths {
		next := disk{name: numberedDataVolume(i), mount: entry.Path, readOnly: isTrue(entry.ReadOnly)}
		bytes, hasCapacity := bytesOf(entry.Capacity)
		next.capacity = bytes
		if hasCapacity == next.readOnly { // both or neither
			return volumes{}, refuse(fmt.Sprintf("%s.dataPaths[%d]", at, i), "needs either a capacity up to 64Pi or readOnly")
		}
		out.data = append(out.data, next)
		writable += next.capacity
	}

	if capacity > writable {
		return volumes{}, refuse(at+".capacity", "exceeds the %d bytes of the writable dataPaths", writable)
	}
	return out, nil
}

// daemonSet selects the activation label instead of the user's selector, so that unselecting a Node does not stop its
// Pod before the drain.
func (p *Plan) daemonSet(pool v1beta2.NodeLocalPoolSpec, t template, disks volumes) *appsv1.DaemonSet {
	spec := p.podSpec(t, "", disks)
	spec.NodeSelector = map[string]string{hostpath.KeysOf(p.cluster).Activation(pool.Name): "true"}
	spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1beta2.SchedulingGateActivation}}
	for i, host := range hostpath.OfPool(pool) {
		addHostVolume(&spec, disks.all()[i].name, host)
	}

	meta := p.meta(PoolName(p.cluster.Name, pool.Name))
	meta.Labels = poolLabels(p.cluster.Name, pool.Name)
	return &appsv1.DaemonSet{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"},
		ObjectMeta: meta,
		Spec: appsv1.DaemonSetSpec{
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{Type: appsv1.OnDeleteDaemonSetStrategyType},
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{
				v1beta2.LabelCluster:       p.cluster.Name,
				v1beta2.LabelNodeLocalPool: pool.Name,
			}},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: podspec.Overlay(t.PodLabels, meta.Labels), Annotations: t.PodAnnotations},
				Spec:       spec,
			},
		},
	}
}

// addHostVolume adds the volume for a disk, and mounts its marker file. The mount point of an unmounted disk has no
// marker, so the kubelet does not start the Pod.
func addHostVolume(spec *corev1.PodSpec, name string, host hostpath.Disk) {
	add := func(name, path string, kind corev1.HostPathType) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{
			HostPath: &corev1.HostPathVolumeSource{Path: path, Type: &kind},
		}})
	}
	if host.Create {
		add(name, host.HostPath, corev1.HostPathDirectoryOrCreate)
		return
	}

	add(name, host.HostPath, corev1.HostPathDirectory)
	add(markerPrefix+name, path.Join(host.HostPath, v1beta2.VolumeMarker), corev1.HostPathFile)
	spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts,
		corev1.VolumeMount{Name: markerPrefix + name, MountPath: path.Join(hostpath.MarkerDir, name), ReadOnly: true})
}

// hostDataDisks returns the data disks that a pool Pod mounts.
func hostDataDisks(pod *corev1.Pod) hostpath.Disks {
	return slices.DeleteFunc(hostpath.OfPod(&pod.Spec), func(d hostpath.Disk) bool { return d.Path == dirMetadata })
}

// useAbsoluteBudget converts a budget to an integer minAvailable, the only form that Kubernetes can evaluate for the
// Pods of a DaemonSet.
func useAbsoluteBudget(budget *policyv1.PodDisruptionBudgetSpec, nodes int32) {
	limit := cmp.Or(budget.MinAvailable, budget.MaxUnavailable)
	// The CRD rejects an invalid percentage.
	count, _ := intstr.GetScaledValueFromIntOrPercent(limit, int(nodes), true /* roundUp */)
	if budget.MinAvailable == nil {
		count = max(int(nodes)-count, 0)
	}
	budget.MinAvailable = new(intstr.FromInt(count))
	budget.MaxUnavailable = nil
}
