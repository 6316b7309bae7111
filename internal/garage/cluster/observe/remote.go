package observe

import (
	"context"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
)

// RemoteNodes returns a placeholder for each storage node of a federated cluster that has no GarageNode at this site.
func (s Snapshot) RemoteNodes() Nodes {
	if !s.Cluster.IsFederated() {
		return nil
	}

	var nodes Nodes
	for _, role := range s.Newest().Layout.StorageRoles() {
		if _, local := s.Nodes.WithID(role.ID); !local {
			nodes = append(nodes, placeholder(role.ID))
		}
	}
	return nodes
}

// WithRemoteNodes adds RemoteNodes to the snapshot. They are queried over RPC and given a local node's view of the
// cluster, because Garage does not relay the calls that report a layout.
func (a Admin) WithRemoteNodes(ctx context.Context, snap Snapshot) Snapshot {
	remote := snap.RemoteNodes()
	view := snap.Newest()
	ctx, cancel := latency.WithTimeout(ctx, siteTimeout)
	defer cancel()

	results := Concurrently(remote, func(node Node) fact.Fact[Process] {
		api, _, err := a.Relay(ctx, snap.Nodes, snap.Processes, RecordedID(node.GarageNode))
		if err != nil {
			return fact.Unknown[Process](err.Error())
		}
		info, err := api.GetNodeInfo(ctx)
		return fact.Of(Process{
			ID:      info.Node,
			Info:    info.Value,
			Status:  view.Status,
			Layout:  view.Layout,
			History: view.History,
		}, err)
	})

	snap.Nodes = slices.Concat(snap.Nodes, remote)
	snap.Processes = maps.Clone(snap.Processes)
	for i, node := range remote {
		snap.Processes[node.Name()] = results[i]
	}
	return snap
}

// SitesCompatible reports whether every site responds and the local nodes may connect to it.
func (s Snapshot) SitesCompatible() bool {
	return !slices.ContainsFunc(s.Sites, func(site Site) bool {
		view, known := site.View.Get()
		return !known || s.WhyIncompatible(view.Layout) != ""
	})
}

// SiteViews returns the responses of the remote sites with which this site shares a layout, by site name. They are the
// only source of information when the last local node is down.
func (s Snapshot) SiteViews() Processes {
	views := Processes{}
	if !s.Cluster.IsFederated() {
		return views
	}

	for _, site := range s.Sites {
		view, _ := site.View.Get()
		sharesLayout := !s.Bootstrapping() && view.Layout.Version > 0 && s.WhyIncompatible(view.Layout) == ""
		if sharesLayout {
			views[site.Name] = site.View
		}
	}
	return views
}
