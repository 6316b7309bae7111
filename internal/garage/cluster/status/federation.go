package status

import (
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// fillRemotes sets status.remoteClusters and returns the RemoteClustersHealthy and FederationConfigured conditions.
func (r Report) fillRemotes(next *v1beta2.GarageClusterStatus, now time.Time) []metav1.Condition {
	if !r.Cluster.IsFederated() {
		next.RemoteClusters = nil
		return nil
	}
	if len(r.Sites) == 0 {
		return previousConditions(r.Cluster.Status.Conditions,
			v1beta2.ConditionRemoteClustersHealthy, v1beta2.ConditionFederationConfigured)
	}

	var problems []string
	next.RemoteClusters = nil
	for i, remote := range r.Cluster.Remotes() {
		reason, message := sites.Diagnose(r.snapshot(), r.Sites[i])
		site := r.remoteStatus(remote, reason == v1beta2.ReasonConnected, now)
		switch {
		case !*site.Connected:
			problems = append(problems, message)
		case *site.Nodes == 0:
			problems = append(problems, fmt.Sprintf("Site %s has no layout role in zone %s.", site.Name, site.Zone))
		case *site.HealthyNodes < *site.Nodes:
			problems = append(problems,
				fmt.Sprintf("Only %d of %d nodes of site %s are connected.", *site.HealthyNodes, *site.Nodes, site.Name))
		}
		next.RemoteClusters = append(next.RemoteClusters, site)
	}

	healthy := condition(v1beta2.ConditionRemoteClustersHealthy, metav1.ConditionTrue, v1beta2.ReasonAllConnected,
		"Every node of every remote site is connected.")
	if len(problems) > 0 {
		healthy = condition(v1beta2.ConditionRemoteClustersHealthy, metav1.ConditionFalse,
			v1beta2.ReasonRemotesUnreachable, joinSentences(problems[0], problems[1:]...))
	}
	return []metav1.Condition{healthy, r.federationConfigured()}
}

func (r Report) remoteStatus(remote v1beta2.RemoteCluster, connected bool, now time.Time) v1beta2.RemoteClusterStatus {
	view, _ := r.view()
	roles := lists.Filter(view.Layout.Roles, func(role adminapi.NodeRole) bool { return role.Zone == remote.Zone })
	healthy := int32(lists.Count(roles, func(role adminapi.NodeRole) bool { return view.SeesUp(role.ID) }))
	site := v1beta2.RemoteClusterStatus{
		Name: remote.Name, Zone: remote.Zone, Connected: &connected, Nodes: new(int32(len(roles))), HealthyNodes: &healthy,
	}
	if connected {
		return site
	}

	// lastSeen is set only when the connection is lost, so that a connected site causes no status writes.
	for _, before := range r.Cluster.Status.RemoteClusters {
		if before.Name != remote.Name {
			continue
		}
		site.LastSeen = before.LastSeen
		if ptr.Deref(before.Connected, false) {
			site.LastSeen = new(metav1.NewTime(now.Truncate(time.Second)))
		}
	}
	return site
}

func (r Report) federationConfigured() metav1.Condition {
	if len(r.Unpublished) > 0 {
		return condition(v1beta2.ConditionFederationConfigured, metav1.ConditionFalse, v1beta2.ReasonMissingRPCPublicAddr,
			"No per-node address is published for "+msgfmt.Names(r.Unpublished)+". Set a per-node publicEndpoint "+
				"or rpcPublicAddr, or spec.network.rpcPublicAddrSubnet if the Pod networks are routed.")
	}
	return condition(v1beta2.ConditionFederationConfigured, metav1.ConditionTrue, v1beta2.ReasonConfigured,
		"Every node has an address for the other sites.")
}

// publicEndpointReady builds the PublicEndpointReady condition, if a node has a public endpoint.
func (r Report) publicEndpointReady() []metav1.Condition {
	const kind = v1beta2.ConditionPublicEndpointReady
	switch {
	case r.Public == nil:
		return previousConditions(r.Cluster.Status.Conditions, kind)
	case len(r.Public.Problems) > 0:
		return []metav1.Condition{
			condition(kind, metav1.ConditionFalse, v1beta2.ReasonAddressPending, msgfmt.Clauses(r.Public.Problems)),
		}
	case r.Public.Services > 0:
		return []metav1.Condition{
			condition(kind, metav1.ConditionTrue, v1beta2.ReasonReconcileSuccess, "Every RPC Service has an address."),
		}
	}
	return nil
}

// withSiteConflict replaces the StorageTopologyReady condition if two sites have written the layout concurrently.
func (r Report) withSiteConflict(topology metav1.Condition) metav1.Condition {
	if !r.Cluster.IsFederated() || r.Layout == nil {
		return topology
	}
	if w := r.checkNotDiverged(); w.Blocks() {
		return condition(topology.Type, metav1.ConditionFalse, v1beta2.ReasonLayoutDiverged, wait.Describe(w))
	}
	if r.Layout.Wanted && len(r.Layout.Foreign) > 0 {
		return condition(topology.Type, metav1.ConditionFalse, v1beta2.ReasonConcurrentLayoutWriter, joinSentences(
			"Another site or user is also changing the layout. Staged: "+r.describeStaged(), "If this persists, "+oneWriter,
			layout.NewAdvisor(r.snapshot()).Revert().String()))
	}
	return topology
}

const oneWriter = "set spec.layoutManagement.readOnly at all sites but one"

// gateDiverged waits for the user to apply a new layout version after two sites have written different ones.
var gateDiverged = wait.Gate{Name: "LayoutsReunited", Reason: v1beta2.ReasonLayoutDiverged}

func (r Report) checkNotDiverged() wait.Wait {
	why := layout.Divergence(r.snapshot())
	nextVersion := r.snapshot().Newest().Layout.Version + 1
	remedy := wait.Do(fmt.Sprintf(
		"To recover, %s, then run /garage layout apply --version %d in one of its Pods", oneWriter, nextVersion))
	return gateDiverged.If(r.Cluster.IsFederated() && why != "", "The layouts have diverged: "+why).With(remedy)
}
