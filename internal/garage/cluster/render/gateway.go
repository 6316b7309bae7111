package render

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const defaultGateways = 2

// dirGatewayData is on the metadata volume. It stays empty, but Garage does not start if it loses its marker file.
const dirGatewayData = dirMetadata + "/data"

// GatewayName returns the name of the gateways' Service and PodDisruptionBudget.
func GatewayName(cluster string) string { return cluster + "-" + v1beta2.TierGateway }

// GatewayNames returns the names of the gateways that the operator should create, by ordinal.
func GatewayNames(cluster *v1beta2.GarageCluster) []string {
	if cluster.Spec.Gateway == nil || cluster.Spec.LayoutPolicy == v1beta2.LayoutPolicyManual {
		return nil
	}
	var names []string
	for ordinal := range ptr.Deref(cluster.Spec.Gateway.Replicas, defaultGateways) {
		names = append(names, fmt.Sprintf("%s-%d", GatewayName(cluster.Name), ordinal))
	}
	return names
}

// Gateways returns the GarageNodes for GatewayNames.
func (p *Plan) Gateways() []*v1beta1.GarageNode {
	spec := deref(p.cluster.Spec.Gateway)
	volume := v1beta2.VolumeShape{Size: new(resource.MustParse("1Gi"))}
	if spec.Metadata != nil {
		volume = spec.Metadata.VolumeShape
	}

	var nodes []*v1beta1.GarageNode
	for ordinal, name := range GatewayNames(p.cluster) {
		node := &v1beta1.GarageNode{
			TypeMeta:   metav1.TypeMeta{APIVersion: v1beta1.GroupVersion.String(), Kind: v1beta1.KindGarageNode},
			ObjectMeta: p.meta(name),
			Spec: v1beta1.GarageNodeSpec{
				ClusterRef: v1beta1.ClusterReference{Name: p.cluster.Name},
				Zone:       cmp.Or(p.cluster.Spec.Zone, DefaultZone),
				Gateway:    new(true),
				Storage:    &v1beta1.NodeStorage{Metadata: v1beta1.NodeVolume{NodeVolumeShape: nodeShape(volume)}},
			},
		}
		p.resolveSources(node.Spec.Storage, ordinal, nil)
		node.Labels = gatewayLabels(p.cluster.Name, name)
		node.Labels[podspec.LabelManagedBy] = managerOfNodes
		node.Spec.Network.RPCPublicAddr = strings.ReplaceAll(spec.RPCPublicAddr, ordinalMark, strconv.Itoa(ordinal))
		nodes = append(nodes, node)
	}
	return nodes
}

// GatewayObjects returns the Service and PodDisruptionBudget for the given number of gateways. Edge gateways use the
// GarageCluster's main Service instead.
func (p *Plan) GatewayObjects(gateways int32) []client.Object {
	if p.cluster.Spec.Gateway == nil && gateways == 0 {
		return nil
	}

	var objects []client.Object
	name := GatewayName(p.cluster.Name)
	if !p.cluster.IsEdge() {
		objects = append(objects, p.gatewayService())
	}

	if spec := deref(p.cluster.Spec.Gateway).PodDisruptionBudget; spec.IsEnabled() {
		budget := p.budgetFor(spec, gateways, true /* allServe */)
		budget.Name = name
		budget.Spec.Selector.MatchLabels = inTier(budget.Spec.Selector.MatchLabels, v1beta2.TierGateway)
		objects = append(objects, budget)
	}
	return objects
}

func (p *Plan) gatewayService() *corev1.Service {
	name := GatewayName(p.cluster.Name)
	service := &corev1.Service{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}, ObjectMeta: p.meta(name)}
	service.Spec.Selector = inTier(selectServing(p.cluster.Name), v1beta2.TierGateway)
	setIPFamilies(service, deref(deref(p.cluster.Spec.Network).Service).IPFamilySpec)
	for _, l := range p.listeners.all() {
		if l.name == PortRPC {
			continue
		}
		port := p.clientPort(l)
		port.NodePort = 0 // this Service is always of type ClusterIP
		service.Spec.Ports = append(service.Spec.Ports, port)
	}
	return service
}

func gatewayLabels(cluster, node string) map[string]string {
	return podspec.Overlay(Labels(cluster), map[string]string{
		"app.kubernetes.io/component": v1beta2.TierGateway, v1beta2.LabelTier: v1beta2.TierGateway, v1beta2.LabelNode: node,
	})
}

func inTier(selector map[string]string, name string) map[string]string {
	return podspec.Overlay(selector, map[string]string{v1beta2.LabelTier: name})
}

func tierOf(node *v1beta1.GarageNode) string {
	if node.IsGateway() {
		return v1beta2.TierGateway
	}
	return v1beta2.TierStorage
}

// mainTier returns the tier behind the client and headless Services.
func (p *Plan) mainTier() string {
	if p.cluster.IsEdge() {
		return v1beta2.TierGateway
	}
	return v1beta2.TierStorage
}

// InheritedTemplate returns the Pod settings of the node's tier.
func InheritedTemplate(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) v1beta2.PodTemplate {
	if !node.IsGateway() {
		return cluster.Spec.Storage.PodTemplate
	}
	inherited := deref(cluster.Spec.Gateway).PodTemplate
	if inherited.Affinity == nil {
		inherited.Affinity = podspec.PreferSeparateNodes(inTier(SelectNodes(cluster.Name), v1beta2.TierGateway))
	}
	return inherited
}
