package sites

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// remoteSites returns one site for each of cluster.Remotes, in that order, without querying them.
func remoteSites(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) []observe.Site {
	var all []observe.Site
	for _, remote := range cluster.Remotes() {
		api, err := remoteClient(ctx, env, cluster, remote.Connection)
		site := observe.Site{Name: "site " + remote.Name, Client: api}
		if err != nil {
			site.View = fact.Unknown[observe.Process](err.Error())
		}
		all = append(all, site)
	}
	return all
}

func remoteClient(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, to v1beta2.RemoteConnection,
) (*adminapi.Client, error) {
	ref := cmp.Or(to.AdminTokenSecretRef, ptr.Deref(cluster.Spec.Admin, v1beta2.AdminSpec{}).AdminTokenSecretRef)
	if ref == nil {
		return nil, errors.New("connection.adminTokenSecretRef is not set")
	}
	token, err := connect.Token(ctx, env.Live, cluster.Namespace, *ref)
	if err != nil {
		return nil, err
	}
	return adminapi.New(to.AdminAPIEndpoint, token, env.Admin.Transport)
}

// mayJoin reports whether local nodes without a layout may connect to a remote site. They connect to only one site that
// has a layout, and only if no local member could return with one. They could otherwise bridge two unrelated clusters.
func mayJoin(snap observe.Snapshot, site observe.Site) bool {
	hadRole := func(node observe.Node) bool { return node.GarageNode.Status.RoleVersion > observe.NoRoleVersion }
	mayReturnWithLayout := !snap.Bootstrapping() && slices.ContainsFunc(snap.Nodes, hadRole)
	if mayReturnWithLayout || !snap.SitesCompatible() {
		return false
	}
	first := slices.IndexFunc(snap.Sites, func(other observe.Site) bool {
		view, _ := other.View.Get()
		return view.Layout.Version > 0
	})
	return first < 0 || snap.Sites[first].Name == site.Name
}

// addressOf returns the RPC address of a remote node, or "" if it is unknown.
func addressOf(cluster *v1beta2.GarageCluster, at adminapi.Layout, remote adminapi.NodeStatus) string {
	role := ptr.Deref(remote.Role, adminapi.Role{})
	for _, change := range at.Staged {
		if change.Node() == remote.ID && remote.Role == nil {
			role, _ = change.Role()
		}
	}
	observed, _ := remote.Addr.Get()
	return cmp.Or(taggedAddress(role.Tags), templatedAddress(cluster, role), observed)
}

// podTag matches the tag with the Pod name of an operator-created node.
var podTag = regexp.MustCompile(`^[^:]+-(storage|gateway)-(\d+)-0$`)

// templatedAddress returns the address that the endpoint template of the role's site gives it, or "".
func templatedAddress(cluster *v1beta2.GarageCluster, role adminapi.Role) string {
	for _, remote := range cluster.Remotes() {
		templates := map[string]string{
			v1beta2.TierStorage: remote.Connection.StorageRPCEndpointTemplate,
			v1beta2.TierGateway: remote.Connection.GatewayRPCEndpointTemplate,
		}
		for _, tag := range role.Tags {
			if match := podTag.FindStringSubmatch(tag); match != nil && remote.Zone == role.Zone {
				tier := match[1]
				ordinal := match[2]
				return strings.ReplaceAll(templates[tier], "{ordinal}", ordinal)
			}
		}
	}
	return ""
}

// PublishedAddress returns the address at which other sites reach this one node, or "" if it has none.
func PublishedAddress(snap observe.Snapshot, node observe.Node) string {
	role, _ := snap.Plan.Role(node.GarageNode) // an invalid role has no tags
	return cmp.Or(taggedAddress(role.Tags), snap.Addresses[node.Name()], taggedAddress(node.GarageNode.Status.Tags))
}

// Unpublished returns the nodes that other sites can reach only at a Pod address that is not declared routable.
func Unpublished(snap observe.Snapshot) []string {
	network := ptr.Deref(snap.Cluster.Spec.Network, v1beta2.NetworkSpec{})
	shared := cmp.Or(snap.Cluster.Spec.Storage.RPCPublicAddr, network.RPCPublicAddr)
	sharedAddressSuffices := shared != "" && len(snap.Nodes) == 1
	if !snap.Cluster.IsFederated() || network.RPCPublicAddrSubnet != "" || sharedAddressSuffices {
		return nil
	}
	return snap.Nodes.NamesWhere(func(node observe.Node) bool { return PublishedAddress(snap, node) == "" })
}
