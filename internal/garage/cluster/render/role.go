package render

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// minCapacity is the smallest role capacity that Garage accepts, in bytes.
const minCapacity = 1024

// Role is a node's entry in the layout. All fields must be written together: Garage treats a role without a capacity as
// a gateway and moves its data away.
type Role struct {
	// Zone is the node's zone.
	Zone string
	// Capacity is in bytes, and 0 for a gateway.
	Capacity int64
	// Tags are the operator's tags, then the GarageCluster's, then the node's, without duplicates.
	Tags []string
}

// Role returns the desired layout role of a GarageNode.
func (p *Plan) Role(node *v1beta1.GarageNode) (Role, error) {
	if err := p.checkNode(node); err != nil {
		return Role{}, err
	}

	bytes, ok := bytesOf(node.Spec.Capacity)
	if !node.IsGateway() && (!ok || bytes < minCapacity) {
		return Role{}, refuseNode(node.Name, "spec.capacity", "must be between 1Ki and 64Pi")
	}

	tags := []string{
		ClusterTag(p.cluster),
		v1beta2.TagClusterUID + string(p.cluster.UID),
		v1beta2.TagTier + tierOf(node),
	}
	if node.InPool() {
		tags = append(tags,
			v1beta2.TagNodeLocalPool+node.Spec.NodeLocalPoolName, v1beta2.TagKubernetesNode+node.Spec.KubernetesNodeName)
	} else if node.Spec.External == nil {
		tags = append(tags, PodName(node.Name))
	}

	if address, own := p.publicAddr(node); own {
		tags = append(tags, v1beta2.TagRPCAddress+address)
	}
	for _, tag := range slices.Concat(p.cluster.Spec.DefaultNodeTags, node.Spec.Tags) {
		if !slices.Contains(tags, tag) && !isReservedTag(tag) {
			tags = append(tags, tag)
		}
	}
	return Role{Zone: node.Spec.Zone, Capacity: bytes, Tags: tags}, nil
}

// publicAddr returns the host:port that a node advertises, and whether it is unique to that node. The node's setting
// overrides the storage group's, which overrides the cluster's. A group address with {ordinal} applies only to
// operator-created nodes. Any other group or cluster address is shared by all nodes.
func (p *Plan) publicAddr(node *v1beta1.GarageNode) (address string, own bool) {
	if own := node.Spec.Network.RPCPublicAddr; own != "" {
		return own, true
	}
	if external := node.Spec.External; external != nil {
		port := cmp.Or(external.Port, defaultRPCPort)
		return net.JoinHostPort(external.Address, strconv.Itoa(int(port))), true
	}
	if node.IsGateway() {
		return "", false
	}

	if group := p.cluster.Spec.Storage.RPCPublicAddr; group != "" {
		ordinal, auto := Ordinal(node)
		switch {
		case !strings.Contains(group, ordinalMark):
			return group, false
		case auto:
			return strings.ReplaceAll(group, ordinalMark, strconv.Itoa(ordinal)), true
		}
	}
	return deref(p.cluster.Spec.Network).RPCPublicAddr, false
}

// ordinalMark is the placeholder for a node's ordinal in the storage group's address.
const ordinalMark = "{ordinal}"

// ZoneRedundancy returns the minimum number of zones for each partition's replicas, or whether to use as many zones as
// possible. Both are zero if the spec sets no mode.
func ZoneRedundancy(cluster *v1beta2.GarageCluster) (atLeast int32, maximum bool) {
	switch cluster.Spec.Replication.ZoneRedundancyMode {
	case v1beta2.ZoneRedundancyMaximum:
		return 0, true
	case v1beta2.ZoneRedundancyAtLeast:
		// Until a migration raises the factor, the spec can request more zones than there are replicas.
		return min(cluster.Spec.Replication.ZoneRedundancyMinZones, Factor(cluster)), false
	}
	return 0, false
}

// Endpoints returns the in-cluster addresses. Admin and RPC use the headless Service, which includes unready Pods.
func (p *Plan) Endpoints() v1beta2.Endpoints {
	nodes := fmt.Sprintf("%s.%s.svc", HeadlessName(p.cluster.Name), p.cluster.Namespace)
	s3 := p.clientPort(p.listeners.s3).Port
	_, websites := p.VirtualHosts()
	return v1beta2.Endpoints{
		S3:    fmt.Sprintf("http://%s.%s.svc:%d", ServiceName(p.cluster.Name), p.cluster.Namespace, s3),
		Admin: fmt.Sprintf("http://%s:%d", nodes, p.listeners.admin.port),
		RPC:   fmt.Sprintf("%s:%d", nodes, p.listeners.rpc.port),

		WebPort:   p.clientPort(deref(p.listeners.web)).Port,
		WebDomain: strings.ToLower(strings.TrimPrefix(websites, "*.")),
	}
}

// Ports returns the Admin API and RPC port numbers.
func (p *Plan) Ports() (admin, rpc int32) { return p.listeners.admin.port, p.listeners.rpc.port }
