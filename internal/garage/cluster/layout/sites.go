package layout

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// addSites adds the node behind each site's Admin API, so that the gates also check its view of the layout.
func (in *Input) addSites(snap observe.Snapshot) {
	if snap.Cluster.IsFederated() {
		in.addRemoteSites(snap)
		return
	}
	if edge := snap.Cluster; edge.IsEdge() && edge.Spec.ConnectTo.ClusterRef.Name != "" {
		in.NameTag = v1beta2.TagCluster + edge.Name + "/" + edge.Namespace
	}

	for _, site := range snap.Sites {
		seen, _ := site.View.Get()
		if problem := cmp.Or(site.View.Why(), snap.WhyIncompatible(seen.Layout)); problem != "" {
			in.SiteProblem = site.Name + ": " + problem
			continue
		}

		in.Draining = cmp.Or(in.Draining, site.Draining)
		in.Redundancy = seen.Layout.Redundancy
		in.Nodes = append(in.Nodes, Node{
			Name:   site.Name,
			ID:     seen.ID,
			Remote: true,
			View:   fact.Known(View{Layout: seen.Layout, History: seen.History, Status: seen.Status}),
		})
	}
}

// checkSites blocks while a site cannot confirm the layout.
func checkSites(v view) wait.Wait { return CheckSitesAgree(v.SiteProblem) }

// writerFor returns the client for layout writes. Edge gateways write through their cluster's Admin API, which also
// works when no gateway runs. A site without roles writes through a remote site.
func writerFor(ctx context.Context, admin observe.Admin, snap observe.Snapshot, id adminapi.NodeID) (API, error) {
	if snap.Cluster.IsEdge() {
		return snap.Sites[0].Client, nil
	}

	for _, site := range snap.Sites {
		if seen, _ := site.View.Get(); seen.ID == id {
			return site.Client, nil
		}
	}
	return admin.ByID(ctx, snap.Nodes, id)
}

// ownerTags returns Input.OwnerTags.
func ownerTags(snap observe.Snapshot) []string {
	tags := []string{v1beta2.TagClusterUID + string(snap.Cluster.UID)}
	for _, node := range snap.Nodes {
		for _, tag := range node.GarageNode.Status.Tags {
			if strings.HasPrefix(tag, v1beta2.TagClusterUID) && !node.External() && !slices.Contains(tags, tag) {
				tags = append(tags, tag)
			}
		}
	}
	return tags
}

// changesOnlyOwnerTags reports whether a change is wanted that leaves everything but the owner tags as it is.
func (v view) changesOnlyOwnerTags() bool {
	withoutOwner := func(role adminapi.Role) adminapi.Role {
		role.Tags = slices.DeleteFunc(slices.Clone(role.Tags), func(tag string) bool {
			return strings.HasPrefix(tag, v1beta2.TagClusterUID)
		})
		return role
	}
	for _, change := range v.change.Roles {
		role, assigned := change.Role()
		sameExceptOwner := func(old adminapi.NodeRole) bool {
			return old.ID == change.Node() && withoutOwner(old.Role).Equal(withoutOwner(role))
		}
		if !assigned || !slices.ContainsFunc(v.layout.Roles, sameExceptOwner) {
			return false
		}
	}

	// New and restored roles are not in v.change, but follow in the next version.
	storage := v.compareStorage(v.layout)
	gateways := v.compareGateways(v.layout)
	rolesFollow := len(storage.additions) > 0 || len(gateways.additions) > 0 || len(v.lost) > 0
	return len(v.change.Roles) > 0 && !rolesFollow && v.layout.Redundancy == v.Redundancy
}
