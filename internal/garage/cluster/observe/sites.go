package observe

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
)

// siteTimeout bounds the query of all sites, so that an unreachable one leaves time for the local nodes.
const siteTimeout = 8 * time.Second

// partitions is the number of partitions in every Garage layout.
const partitions = 256

// A Site is a part of the Garage cluster that this GarageCluster does not manage, such as the storage nodes behind edge
// gateways. It is observed through one Admin API endpoint.
type Site struct {
	Name string
	// Client is nil if the endpoint or its token is unavailable. View then has the reason.
	Client *adminapi.Client
	// View is the response of the node behind the endpoint.
	View fact.Fact[Process]
	// Draining names the node that the site is known to be draining, if any.
	Draining string
}

// ObserveSites returns a copy of the sites with current views.
func ObserveSites(ctx context.Context, all []Site) []Site {
	ctx, cancel := latency.WithTimeout(ctx, siteTimeout)
	defer cancel()

	return Concurrently(all, func(site Site) Site {
		if site.Client == nil {
			return site
		}
		var view Process
		err := query(ctx, site.Client, &view)
		site.View = fact.Of(view, err)
		return site
	})
}

// Newest returns the response of the local node with the highest layout version, or the zero value if none has one.
func (s Snapshot) Newest() Process {
	var newest Process
	for _, node := range s.Nodes {
		if process, _ := s.Processes.Verified(node).Get(); process.Layout.Version > newest.Layout.Version {
			newest = process
		}
	}
	return newest
}

// WhyIncompatible explains why the local nodes must not connect to a site with the given layout, or returns "". Garage
// stops nodes that meet a higher replication factor, and replaces the older of two unrelated layouts.
func (s Snapshot) WhyIncompatible(remote adminapi.Layout) string {
	local := s.Newest().Layout
	replicas := uint64(0)
	related := false
	for _, role := range remote.Roles {
		stored, _ := role.StoredPartitions.Get() // unknown for a gateway
		replicas += stored
		related = related || adminapi.HasRole(local.Roles, role.ID)
	}

	factor := render.Factor(s.Cluster)
	switch {
	case remote.Version == 0 && s.Cluster.IsEdge():
		return "it has no layout yet"
	case remote.Version == 0:
		return ""
	case replicas != uint64(factor)*partitions:
		return fmt.Sprintf("its replication factor is %d, but spec.replication.factor is %d", replicas/partitions, factor)
	case local.Version > 0 && !related:
		return "it is a separate Garage cluster, and connecting would discard one of the two layouts"
	}
	return ""
}
