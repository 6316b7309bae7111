package render

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// reservedTagPrefixes start the tags by which the operator recognizes its roles.
var reservedTagPrefixes = []string{
	v1beta2.TagCluster, v1beta2.TagClusterUID, v1beta2.TagTier, v1beta2.TagRPCAddress,
	v1beta2.TagNodeLocalPool, v1beta2.TagKubernetesNode,
}

func isReservedTag(tag string) bool {
	return slices.ContainsFunc(reservedTagPrefixes, func(prefix string) bool { return strings.HasPrefix(tag, prefix) })
}

// IgnoredTags returns the user's tags that have a reserved prefix and differ from the operator's own.
func (p *Plan) IgnoredTags(node *v1beta1.GarageNode) []string {
	role, err := p.Role(node)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Concat(p.cluster.Spec.DefaultNodeTags, node.Spec.Tags), func(tag string) bool {
		return slices.Contains(role.Tags, tag)
	})
}

// ClusterTag returns the tag that the roles of a GarageCluster keep when it is recreated.
func ClusterTag(cluster *v1beta2.GarageCluster) string {
	return v1beta2.TagCluster + cluster.Name + "/" + cluster.Namespace
}

// MemberTags returns the tags that identify the role of a pool member, starting with ClusterTag.
func MemberTags(cluster *v1beta2.GarageCluster, member *v1beta1.GarageNode) []string {
	return []string{
		ClusterTag(cluster), v1beta2.TagTier + tierOf(member),
		v1beta2.TagNodeLocalPool + member.Spec.NodeLocalPoolName,
		v1beta2.TagKubernetesNode + member.Spec.KubernetesNodeName,
	}
}

// TaggedNode returns the name of the cluster's GarageNode whose role has these tags, or "" if they do not show it.
func TaggedNode(cluster *v1beta2.GarageCluster, tags []string) string {
	if !slices.Contains(tags, ClusterTag(cluster)) {
		return ""
	}
	if pool := lists.AfterPrefix(tags, v1beta2.TagNodeLocalPool); pool != "" {
		return MemberName(cluster.Name, pool, lists.AfterPrefix(tags, v1beta2.TagKubernetesNode))
	}

	for _, tag := range tags {
		if name, isPod := strings.CutSuffix(tag, podSuffix); isPod && !isReservedTag(tag) {
			return name
		}
	}
	return ""
}
