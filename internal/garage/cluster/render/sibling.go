package render

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

var (
	// slotSuffix follows the cluster's name in the name of an operator-created node. Each cycle increases the number
	// after the r. The ordinal stays last, because a validation rule of the CRD reads it there.
	slotSuffix = regexp.MustCompile(`^(?:-r([1-9]\d{0,3}))?-storage-(0|[1-9]\d{0,3})$`)
	// cycledName matches the name of a user-created node's replacement.
	cycledName = regexp.MustCompile(`^(.+)-r([1-9]\d{0,3})$`)
)

// Slot parses the name of an operator-created node into its ordinal and the number of cycles that led to it.
func Slot(cluster, name string) (ordinal, cycles int, ok bool) {
	suffix, found := strings.CutPrefix(name, cluster)
	match := slotSuffix.FindStringSubmatch(suffix)
	if !found || match == nil {
		return 0, 0, false
	}
	cycles, _ = strconv.Atoi(match[1]) // 0 if absent
	ordinal, _ = strconv.Atoi(match[2])
	return ordinal, cycles, true
}

// SiblingName returns the name of the GarageNode that replaces node in a cycle.
func SiblingName(node *v1beta1.GarageNode) string {
	cluster := node.Spec.ClusterRef.Name
	if ordinal, cycles, ok := Slot(cluster, node.Name); ok {
		return NodeName(fmt.Sprintf("%s-r%d", cluster, cycles+1), ordinal)
	}
	if match := cycledName.FindStringSubmatch(node.Name); match != nil {
		cycles, _ := strconv.Atoi(match[2])
		return fmt.Sprintf("%s-r%d", match[1], cycles+1)
	}
	return node.Name + "-r1"
}

// predecessorName is the inverse of SiblingName. It returns "" for a name that no cycle has produced.
func predecessorName(node *v1beta1.GarageNode) string {
	withCycles := func(name string, cycles int) string {
		if cycles == 0 {
			return name
		}
		return fmt.Sprintf("%s-r%d", name, cycles)
	}

	cluster := node.Spec.ClusterRef.Name
	if ordinal, cycles, ok := Slot(cluster, node.Name); ok && cycles > 0 {
		return NodeName(withCycles(cluster, cycles-1), ordinal)
	}
	if match := cycledName.FindStringSubmatch(node.Name); match != nil {
		cycles, _ := strconv.Atoi(match[2])
		return withCycles(match[1], cycles-1)
	}
	return ""
}

// defaultAffinity keeps a node away from the storage nodes, except for the one that it replaces. Without a spare
// Kubernetes node, a replacement would otherwise join any of them, and leave two replicas there for good. The
// predecessor's own rule still makes the scheduler prefer a spare. A node that has started without the exception does
// not get it, because that would restart the node.
func (p *Plan) defaultAffinity(node *v1beta1.GarageNode) *corev1.Affinity {
	plain := podspec.PreferSeparateNodes(SelectNodes(p.cluster.Name))
	predecessor := predecessorName(node)
	if predecessor == "" {
		return plain
	}

	excepting := plain.DeepCopy()
	term := excepting.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm
	term.LabelSelector.MatchExpressions = exceptNode(predecessor)

	started, hasStarted := p.started[node.Name]
	if hasStarted && !equality.Semantic.DeepDerivative(excepting, started.Template.Spec.Affinity) {
		return plain
	}
	return excepting
}

// defaultSpread prefers the zone with the fewest nodes of the same tier. It does not count the node that this one
// replaces, whose zone is about to be vacant. A node that has started with this constraint keeps its label, so that
// editing zoneFrom does not restart it.
func (p *Plan) defaultSpread(node *v1beta1.GarageNode) corev1.TopologySpreadConstraint {
	label := cmp.Or(node.Spec.ZoneFrom.NodeLabel, p.cluster.Spec.ZoneFrom.NodeLabel, corev1.LabelTopologyZone)
	spread := podspec.PreferSeparateZones(inTier(SelectNodes(p.cluster.Name), tierOf(node)), label)
	if predecessor := predecessorName(node); predecessor != "" {
		spread.LabelSelector.MatchExpressions = exceptNode(predecessor)
	}

	for _, existing := range p.started[node.Name].Template.Spec.TopologySpreadConstraints {
		kept := spread
		kept.TopologyKey = existing.TopologyKey
		if equality.Semantic.DeepDerivative(kept, existing) {
			return kept
		}
	}
	return spread
}

func exceptNode(name string) []metav1.LabelSelectorRequirement {
	return []metav1.LabelSelectorRequirement{
		{Key: v1beta2.LabelNode, Operator: metav1.LabelSelectorOpNotIn, Values: []string{name}},
	}
}

// Sibling returns the GarageNode that replaces node in a cycle. It returns an error if two nodes cannot share the spec.
func (p *Plan) Sibling(node *v1beta1.GarageNode) (*v1beta1.GarageNode, error) {
	sibling := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Namespace: node.Namespace, Name: SiblingName(node), Labels: map[string]string{}},
		Spec:       *node.Spec.DeepCopy(),
	}
	sibling.Spec.NodeID = ""
	if err := p.checkRepeatable(node); err != nil {
		return nil, err
	}

	sibling.Spec.Storage.ClaimNames = v1beta2.ClaimNames{}
	for _, shape := range shapesOf(sibling.Spec.Storage) {
		shape.DataSourceRef = nil // a copy of the metadata would have the same node ID
	}

	if ordinal, auto := Ordinal(node); auto && metav1.IsControlledBy(node, p.cluster) {
		desired, err := p.AutoNode(ordinal)
		if err != nil {
			return nil, err
		}
		sibling.Labels = desired.Labels
		sibling.OwnerReferences = []metav1.OwnerReference{*metav1.GetControllerOf(node)}
	}

	sibling.Labels[v1beta2.LabelCycleSibling] = string(node.UID)
	return sibling, p.checkNode(sibling)
}

// checkRepeatable returns an error if a second node cannot run with the same spec.
func (p *Plan) checkRepeatable(node *v1beta1.GarageNode) error {
	if node.Spec.Storage == nil {
		return errors.New("the operator does not create the node's volumes")
	}
	if address, _ := p.publicAddr(node); address != "" {
		return errors.New("the replacement would advertise the same rpcPublicAddr")
	}
	if endpoint, _, shared := p.endpointOf(node); shared || endpoint.NodePort.BasePort > 0 {
		return errors.New("the replacement would have the same publicEndpoint address")
	}

	disks, err := volumesOf(node)
	if slices.ContainsFunc(disks.all(), func(d disk) bool { return d.shape.Size == nil || d.shape.ExistingClaim != "" }) {
		return errors.New("the node uses an existingClaim or an EmptyDir")
	}
	return err
}
