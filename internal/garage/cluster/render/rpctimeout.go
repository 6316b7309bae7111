package render

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// ShortRPCTimeout limits how long a request waits for a node that has lost power. Garage stops sending requests to such
// a node within this time. With a shorter timeout, a request that makes several calls would wait more than once.
const ShortRPCTimeout = 90 * time.Second

// annotationShortRPCTimeout marks a Pod template whose configuration has ShortRPCTimeout as a default.
const annotationShortRPCTimeout = "garage.rajsingh.info/short-rpc-timeout"

// HasShortRPCTimeout reports whether the template was rendered with ShortRPCTimeout as a default.
func HasShortRPCTimeout(template *corev1.PodTemplateSpec) bool {
	return template.Annotations[annotationShortRPCTimeout] != ""
}

// UsesShortRPCTimeout reports whether the nodes get ShortRPCTimeout as a default.
func (p *Plan) UsesShortRPCTimeout() bool { return p.hasShortRPCTimeout }

// suitsShortRPCTimeout reports whether ShortRPCTimeout is a safe default for the cluster and these nodes. Links to
// other sites can be slow, and only LMDB counts its rows at once.
func (p *Plan) suitsShortRPCTimeout(nodes []*v1beta1.GarageNode) bool {
	spec := p.cluster.Spec
	hasOtherSites := p.cluster.IsFederated() || spec.ConnectTo != nil || len(deref(spec.Network).BootstrapPeers) > 0
	if p.settings.rpcTimeout != 0 || hasOtherSites || p.settings.engine != v1beta2.DatabaseLMDB {
		return false
	}

	for _, node := range append([]*v1beta1.GarageNode{{}}, nodes...) { // the empty node has the cluster's image
		version, known := versionOf(p.ImageOf(node))
		if !known || !version.KeepsOverwrittenObjects() {
			return false
		}
	}
	return true
}
