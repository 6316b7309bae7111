package render

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// The values of v1beta1.AnnotationZoneSpread.
const (
	SpreadOff     = "false"
	SpreadOn      = "true"
	spreadPending = "pending"
)

func (in Input) spread() string {
	switch {
	case !in.Cluster.Spec.Zones.Spreads():
		return SpreadOff
	case in.AwaitsTags:
		return spreadPending
	}
	return SpreadOn
}

func (p plan) checkZones() error {
	switch label := p.cluster.Spec.Zones.NodeLabel; {
	case label == "":
		return nil
	case len(validation.IsQualifiedName(label)) > 0:
		return refuse("spec.zones.nodeLabel", "is not a valid label key")
	case p.noSystemUser != "":
		return refuse("spec.zones", "a server gets its zone by reload, which needs a system user; %s", p.noSystemUser)
	}

	for _, tag := range tags(p.cluster.Spec.ServerTags) {
		if strings.HasPrefix(strings.ToLower(tag), monitorapi.TagZone) {
			return refuse("spec.serverTags", "the tag zone is set by spec.zones; remove it")
		}
	}
	return nil
}

// recordZone annotates a server's ConfigMap with its zone, if any, and with the settings that were accepted.
func (p plan) recordZone(config *corev1.ConfigMap, zone string) {
	if zone != "" {
		config.Annotations[v1beta1.AnnotationZone] = zone
	}
	if spec := p.cluster.Spec.Zones; spec.NodeLabel != "" {
		config.Annotations[v1beta1.AnnotationZoneLabel] = spec.NodeLabel
		config.Annotations[v1beta1.AnnotationZoneSpread] = p.spread
	}
}

// PreferZones returns the soft constraint that spreads a cluster's Pods over the values of a Node label.
func PreferZones(cluster, label string) corev1.TopologySpreadConstraint {
	spread := podspec.PreferSeparateZones(selectServers(cluster), label)
	// This is the scheduler's default. Stating it tells our constraint from a similar one that the user has removed.
	spread.NodeTaintsPolicy = new(corev1.NodeInclusionPolicyIgnore)
	return spread
}

// PreferNodes returns the default affinity, which spreads a cluster's Pods over Nodes.
func PreferNodes(cluster string) *corev1.Affinity {
	return podspec.PreferSeparateNodes(selectServers(cluster))
}
