package render

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Node holds the rendered objects of one node. The caller must set their owner references.
type Node struct {
	// Name is the name of the GarageNode and of its StatefulSet.
	Name string
	// Config is garage.toml.
	Config []byte
	// ConfigHash is the hash of Config. PodSpecHash covers everything else that requires a restart. Each has 16
	// hexadecimal digits.
	ConfigHash, PodSpecHash string
	// ConfigMap holds Config under ConfigKey. It is immutable and its name includes ConfigHash.
	ConfigMap *corev1.ConfigMap
	// Shared reports whether other nodes may use the same ConfigMap. If so, the GarageCluster should own it.
	Shared bool
	// StatefulSet runs the node's single Pod, with the OnDelete update strategy.
	StatefulSet *appsv1.StatefulSet
	// DaemonSet is set instead for a member of a node-local pool, and shared with the other members.
	DaemonSet *appsv1.DaemonSet
	// PVCs are the node's desired PVCs.
	PVCs []PVC
	// Omitted names the data volumes of the spec that the node runs without.
	Omitted []string
	// NamedClaims are the PVCs in storage.claimNames. The operator creates them instead of the StatefulSet.
	NamedClaims []corev1.PersistentVolumeClaim
	// PodMetadata is what the node's helper Pods inherit.
	PodMetadata podspec.Metadata
}

// Node renders the objects of one GarageNode, which must not be external. It leaves out the omitted data volumes.
func (p *Plan) Node(node *v1beta1.GarageNode, omitted ...string) (Node, error) {
	if err := p.checkNode(node); err != nil {
		return Node{}, err
	}
	if p.cluster.IsEdge() && !node.IsGateway() {
		return Node{}, refuseNode(node.Name, "spec.gateway",
			"must be true, because the GarageCluster runs only edge gateways")
	}
	if node.InPool() {
		return p.poolMember(node)
	}

	disks, err := volumesOf(node)
	if err != nil {
		return Node{}, err
	}

	t := p.templateOf(node)
	if err := p.checkWorkload(node, t, disks); err != nil {
		return Node{}, err
	}

	disks = disks.without(omitted)
	config, err := p.nodeConfig(node, disks)
	if err != nil {
		return Node{}, err
	}

	out := Node{Name: node.Name, Config: config.encode(), PVCs: claimsOf(node.Name, disks), PodMetadata: t.metadata()}
	out.ConfigHash = hashOf(out.Config)
	out.Omitted = omitted
	out.ConfigMap, out.Shared = p.configMap(node.Name, out.Config, out.ConfigHash)
	out.StatefulSet = p.statefulSet(node, t, disks)
	out.nameClaims(node.Spec.Storage.ClaimNames)
	if err := p.addExtras(&out.StatefulSet.Spec.Template.Spec, node, disks); err != nil {
		return Node{}, err
	}

	set := out.StatefulSet
	p.finish(&out, &set.ObjectMeta, &set.Spec.Template, t, p.started[node.Name], p.deployed[node.Name])
	return out, nil
}

// checkWorkload validates the settings of a node's StatefulSet, and returns the first error.
func (p *Plan) checkWorkload(node *v1beta1.GarageNode, t template, disks volumes) error {
	if err := p.checkVersion(node, t.image); err != nil {
		return err
	}
	if err := checkTemplate(node.Name, t); err != nil {
		return err
	}
	if err := p.checkSnapshots(node, disks); err != nil {
		return err
	}
	return checkClaimNames(node, disks)
}

func hashOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])[:hashLength]
}

// configMap returns the ConfigMap for a configuration and whether it is shared. A changed configuration gets a new
// name, so running Pods keep theirs.
func (p *Plan) configMap(node string, config []byte, hash string) (*corev1.ConfigMap, bool) {
	name := fmt.Sprintf("%s-config-%s", p.cluster.Name, hash)
	shared := true
	labels := podspec.Overlay(Labels(p.cluster.Name), map[string]string{v1beta2.LabelTier: v1beta2.TierStorage})
	if group, known := p.groupConfig(); !known || string(group.encode()) != string(config) {
		name = fmt.Sprintf("%s-nodecfg-%s-%s-%s", p.cluster.Name, node, hashOf([]byte(node))[:8], hash)
		shared = false
		labels = nodeLabels(p.cluster.Name, node)
	}

	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Name:        name,
			Namespace:   p.cluster.Namespace,
			Labels:      labels,
			Annotations: map[string]string{v1beta2.AnnotationConfigHash: hash},
		},
		Immutable: new(true),
		Data:      map[string]string{ConfigKey: string(config)},
	}, shared
}

// statefulSet returns the StatefulSet that gives a node its PVCs and a stable Pod name. OnDelete leaves restarts to the
// operator.
func (p *Plan) statefulSet(node *v1beta1.GarageNode, t template, disks volumes) *appsv1.StatefulSet {
	labels := nodeLabels(p.cluster.Name, node.Name)
	if node.IsGateway() {
		labels = gatewayLabels(p.cluster.Name, node.Name)
	}

	t.Affinity = cmp.Or(t.Affinity, p.defaultAffinity(node))
	t.TopologySpreadConstraints = podspec.WithDefaultSpread(t.TopologySpreadConstraints, p.defaultSpread(node))
	podLabels := podspec.Overlay(t.PodLabels, labels)
	if _, auto := Ordinal(node); auto {
		podLabels[v1beta2.LabelScaleTarget] = v1beta2.ScaleTargetStorage
	}

	pod := p.podSpec(t, "", disks) // the ConfigMap's name is set by stamp
	podspec.SelectMembers(&pod, inTier(SelectNodes(p.cluster.Name), tierOf(node)))

	return &appsv1.StatefulSet{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSet"},
		ObjectMeta: metav1.ObjectMeta{Name: node.Name, Namespace: p.cluster.Namespace, Labels: labels},
		Spec: appsv1.StatefulSetSpec{
			Replicas:            ptr.To[int32](1),
			ServiceName:         HeadlessName(p.cluster.Name),
			PodManagementPolicy: appsv1.ParallelPodManagement,
			UpdateStrategy:      appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
			Selector:            &metav1.LabelSelector{MatchLabels: selectNode(p.cluster.Name, node.Name)},
			PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
				WhenDeleted: appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
				WhenScaled:  appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
			},
			VolumeClaimTemplates: templates(p.cluster.Name, node.Name, disks),
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: podLabels, Annotations: t.PodAnnotations},
				Spec:       pod,
			},
		},
	}
}

// DeletesPVCs reports whether the retention policy deletes a node's PVCs with its GarageNode. scaledAway is true if the
// node is removed by lowering storage.replicas. The StatefulSet itself always retains them: deleting it does not prove
// that the data is safe, and scaling it to zero is how a node is fenced.
func DeletesPVCs(cluster *v1beta2.GarageCluster, scaledAway bool) bool {
	policy := deref(cluster.Spec.Storage.PVCRetentionPolicy)
	if scaledAway {
		return policy.WhenScaled == v1beta2.RetentionDelete
	}
	return policy.WhenDeleted == v1beta2.RetentionDelete
}

// podSpecHash includes the Secrets' digests, because their content can change under the same name.
func (p *Plan) podSpecHash(template *corev1.PodTemplateSpec) string {
	return digest.Of([]any{template, p.rpc.Digest, p.admin.Digest, p.metrics.Digest})[:hashLength]
}

// stamp sets the ConfigMap name and annotates the workload and Pod template with the revision hashes. It returns the
// Pod spec hash.
func (p *Plan) stamp(set *metav1.ObjectMeta, template *corev1.PodTemplateSpec, configMap, configHash string) string {
	podSpecHash := p.podSpecHash(template)
	hashes := map[string]string{v1beta2.AnnotationConfigHash: configHash, v1beta2.AnnotationPodSpecHash: podSpecHash}
	set.Annotations = podspec.Overlay(set.Annotations, hashes)
	template.Annotations = podspec.Overlay(template.Annotations, hashes)
	if p.hasShortRPCTimeout {
		template.Annotations[annotationShortRPCTimeout] = "true"
	}
	template.Spec.Volumes[0].ConfigMap.Name = configMap
	return podSpecHash
}

// WithPVCTemplates returns a copy of rendered with the existing volume claim templates. The templates are immutable;
// expansion resizes the PVCs directly, and the Pod template names the PVC of an added disk.
func WithPVCTemplates(rendered *appsv1.StatefulSet, existing []corev1.PersistentVolumeClaim) *appsv1.StatefulSet {
	out := rendered.DeepCopy()
	out.Spec.VolumeClaimTemplates = nil
	for _, claim := range rendered.Spec.VolumeClaimTemplates {
		same := func(other corev1.PersistentVolumeClaim) bool { return other.Name == claim.Name }
		if !slices.ContainsFunc(existing, same) {
			pod := &out.Spec.Template.Spec
			pod.Volumes = append(pod.Volumes, pvcVolume(claim.Name, PVCName(claim.Name, out.Name)))
		}
	}

	for _, claim := range existing {
		claim = *claim.DeepCopy()
		out.Spec.VolumeClaimTemplates = append(out.Spec.VolumeClaimTemplates, corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Name: claim.Name, Labels: claim.Labels, Annotations: claim.Annotations},
			Spec:       claim.Spec,
		})
	}
	return out
}
