package status

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// colocation returns the ReplicasColocated condition if it applies. Any two JetStream servers share data: both are in
// the meta group, and NATS can place a stream on both.
func colocation(r Report, servers observe.Servers) []metav1.Condition {
	var members []redundancy.Member
	for _, server := range servers.Running() {
		members = append(members, redundancy.Member{Name: server.Name, Node: pods.NodeName(server.Pod)})
	}

	warning := redundancy.Majority("", members).Warning()
	if r.Cluster.Spec.JetStream == nil || warning == "" {
		return nil
	}
	return []metav1.Condition{
		condition(v1beta1.ConditionReplicasColocated, metav1.ConditionTrue, v1beta1.ReasonSharedNode, warning),
	}
}

// withZones keeps a cluster from becoming Ready while NATS places no stream on some of its servers.
func withZones(ready metav1.Condition, r Report) metav1.Condition {
	untagged := lists.Filter(plannedNames(r), func(name string) bool {
		return r.snapshot().Reports(name) && r.Settled.Servers[name].Zone == ""
	})
	becomesReady := ready.Status == metav1.ConditionTrue &&
		!meta.IsStatusConditionTrue(r.Cluster.Status.Conditions, ready.Type)
	if !becomesReady || len(untagged) == 0 || !zones.Enforced(r.Settled) {
		return ready
	}
	return condition(ready.Type, metav1.ConditionFalse, v1beta1.ReasonZoneUnknown,
		"Streams cannot be placed on a server until it has its zone: "+msgfmt.Names(untagged))
}

// The limits of status.notZoneRedundant.
const (
	maxAtRisk       = 64
	maxAtRiskLength = 512
)

// fillZoneStatus sets status.notZoneRedundant, and returns the ZoneRedundant condition if it applies.
func fillZoneStatus(r Report, next *v1beta1.NatsClusterStatus) []metav1.Condition {
	if r.Cluster.Spec.Zones.NodeLabel == "" {
		next.NotZoneRedundant = nil
		return nil
	}

	result := func(value metav1.ConditionStatus, reason, message string) []metav1.Condition {
		return []metav1.Condition{condition(v1beta1.ConditionZoneRedundant, value, reason, message)}
	}
	snap := r.snapshot()
	if r.Zones.Wait.Blocks() || !r.Settled.Known || !lists.All(snap.Known().Running().Names(), snap.Reports) {
		return result(metav1.ConditionUnknown, v1beta1.ReasonZoneUnknown, "The zone or the streams of a server are unknown.")
	}

	names := lists.Map(r.Zones.AtRisk(snap), func(name string) string { return msgfmt.Truncate(name, maxAtRiskLength) })
	next.NotZoneRedundant = names[:min(len(names), maxAtRisk)]
	if len(names) == 0 {
		return result(metav1.ConditionTrue, v1beta1.ReasonSpreadOverZones,
			"Every stream keeps its quorum without any one zone.")
	}
	return result(metav1.ConditionFalse, v1beta1.ReasonQuorumNeedsZone, "The loss of one zone would stop "+
		msgfmt.Names(names)+". Each needs members in three zones, with fewer than half of them in any one.")
}

// spareZone returns status.spareZone: the zone of the server for which the spare was added.
func spareZone(r Report) string {
	switch r.Removal.Spare {
	case "":
		return ""
	case r.Cluster.Status.SpareServer:
		return r.Cluster.Status.SpareZone
	}
	return r.Zones.Of[r.Removal.Server]
}
