package observe

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// RPCTimeout returns the longest RPC timeout of the spec and of any Pod. The waits that are derived from it therefore
// shorten only once a shorter timeout has been rolled out.
func (s Snapshot) RPCTimeout() time.Duration {
	var inSpec time.Duration
	if s.Plan != nil {
		inSpec = s.Plan.RPCTimeout()
	}
	return max(cmp.Or(inSpec, adminapi.DefaultRPCTimeout), s.OutdatedRPCTimeout)
}

// ReadOutdatedRPCTimeout returns Snapshot.OutdatedRPCTimeout. A Pod whose configuration cannot be read, such as one
// from before a takeover, is assumed to have Garage's default.
func ReadOutdatedRPCTimeout(ctx context.Context, cache client.Reader, snap Snapshot) (longest time.Duration) {
	read := map[string]bool{}
	for _, node := range snap.Nodes {
		if node.Pod == nil || snap.HasDesiredConfig(node) {
			continue
		}
		name := render.ConfigMapOf(node.Pod.Spec)
		if read[name] {
			continue
		}
		read[name] = true

		var config corev1.ConfigMap
		if name != "" {
			_ = cache.Get(ctx, client.ObjectKey{Namespace: node.Pod.Namespace, Name: name}, &config)
		}
		longest = max(longest, cmp.Or(render.RPCTimeoutIn(&config), adminapi.DefaultRPCTimeout))
	}
	return longest
}
