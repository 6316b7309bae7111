package render

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// hasPredecessor reports whether a Pod of the Helm chart may still return to the server's volume.
func (p plan) hasPredecessor(server string) bool {
	_, found := p.predecessors[server]
	return found
}

// storeDir returns store_dir. The chart uses the root of the volume, from where package storecheck moves the accounts
// once the takeover has finished.
func storeDir(hasPredecessor bool) string {
	if hasPredecessor {
		return dirData
	}
	return dirJetStream
}

// predecessorRoutes returns the routes to the chart's Pods, which have the names of their servers.
func (p plan) predecessorRoutes() []string {
	return lists.Map(slices.Sorted(maps.Keys(p.predecessors)), func(pod string) string {
		return fmt.Sprintf("nats-route://%s.%s:%d", pod, RouteDomain(p.cluster), portRoute)
	})
}
