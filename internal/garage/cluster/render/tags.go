package render

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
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
	return slices.DeleteFunc(slices.Concat(p.cluster.Spec.DefaultNodeTags, node.Spec.Tags), func(tag string) bool {
		return err != nil || slices.Contains(role.Tags, tag)
	})
}
