package render

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// ShortRPCTimeout limits how long a request waits for a node that has lost power. Garage stops sending requests to such
// a node within this time. With a shorter timeout, a request that makes several calls would wait more than once.
const ShortRPCTimeout = 90 * time.Second

// annotationShortRPCTimeout marks a Pod template whose RPC timeout is the default of 90 seconds.
const annotationShortRPCTimeout = "garage.rajsingh.info/short-rpc-timeout"

// HasShortRPCTimeout reports whether the template was rendered with ShortRPCTimeout as a default.
func HasShortRPCTimeout(template *corev1.PodTemplateSpec) bool {
	return template.Annotations[annotationShortRPCTimeout] != ""
}

// suitsShortRPCTimeout reports whether ShortRPCTimeout is a safe default. Links to other sites can be slow, and only
// LMDB counts its rows at once.
func (p *Plan) suitsShortRPCTimeout(in Input) bool {
	spec := p.cluster.Spec
	hasOtherSites := p.cluster.IsFederated() || spec.ConnectTo != nil || len(deref(spec.Network).BootstrapPeers) > 0
	isEligible := in.IsNew || in.KeepsShortRPCTimeout
	if !isEligible || p.settings.rpcTimeout != 0 || hasOtherSites || p.settings.engine != v1beta2.DatabaseLMDB {
		return false
	}

	// An external node or an unknown version rules out the short timeout only in a new cluster. In a running cluster,
	// changing the timeout for that reason would restart every node.
	return lists.All(append([]*v1beta1.GarageNode{{}}, in.Nodes...), func(node *v1beta1.GarageNode) bool {
		version, known := versionOf(p.ImageOf(node)) // the empty node has the cluster's image
		if !known || node.Spec.External != nil {
			return !in.IsNew
		}
		return version.KeepsOverwrittenObjects()
	})
}
