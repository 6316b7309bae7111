// Package zones reads each server's zone from its Node, and decides whether streams fit into a set of zones.
//
// A zone is known only once the Pod is scheduled, so it reaches the server by reload and is not part of the revision.
// While replicas are spread, NATS places nothing on a server without a zone.
package zones

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// gateLabelled waits for the Node of a server to get the label in spec.zones.nodeLabel.
	gateLabelled = wait.Gate{Name: "NodeHasZone", Reason: v1beta1.ReasonZoneUnknown}
	// GateKnown waits for the zone of a server to be read from its Node, or to be reported by the server.
	GateKnown = wait.Gate{Name: "ServerZoneKnown", Patience: wait.Startup, Reason: v1beta1.ReasonZoneUnknown}
)

// Result has the zones of a cluster's servers.
type Result struct {
	// Of maps server names to zones. A server keeps its last zone while it has no Node, or that has no label.
	Of map[string]string
	// Wait blocks if the zone of a Node is unknown.
	Wait wait.Wait
}

// Read returns the zones. After spec.zones is removed, the servers keep their zones for as long as any server
// would spread replicas as the meta leader.
func Read(ctx context.Context, live client.Reader, snap observe.Snapshot) Result {
	label := snap.Cluster.Spec.Zones.NodeLabel
	servers := snap.Known()
	if label == "" && !Enforced(snap.Settled) && !slices.ContainsFunc(servers, spreads) {
		return Result{}
	}

	found := make([]string, len(servers))
	waits := make([]wait.Wait, len(servers))
	observe.Concurrently(ctx, len(servers), func(i int) {
		if label != "" && pods.NodeName(servers[i].Pod) != "" {
			found[i], waits[i] = readNode(ctx, live, servers[i], label)
		}
	})
	result := Result{Of: map[string]string{}, Wait: step.First(waits...)}
	for i, server := range servers {
		result.Of[server.Name] = cmp.Or(found[i], configAnnotation(server, v1beta1.AnnotationZone))
	}
	return result
}

func readNode(ctx context.Context, live client.Reader, server observe.Server, label string) (string, wait.Wait) {
	var node corev1.Node
	if err := live.Get(ctx, client.ObjectKey{Name: server.Pod.Spec.NodeName}, &node); err != nil {
		return "", GateKnown.Closedf("Cannot read the Node of %s: %v", server.Name, err).With(
			wait.Do("Check that the Node exists, and that RBAC permits reading it"))
	}
	zone := node.Labels[label]
	return zone, gateLabelled.If(zone == "", server.Name+" runs on Node "+node.Name+", which lacks the label "+label).With(
		wait.Do("Label the Node with its zone"), wait.EditSpec("Or correct or remove spec.zones"))
}

// configAnnotation returns an annotation of the server's ConfigMap, or "".
func configAnnotation(server observe.Server, annotation string) string {
	return ptr.Deref(server.ConfigMap, corev1.ConfigMap{}).Annotations[annotation]
}

// spreads reports whether the server's ConfigMap spreads replicas over zones.
func spreads(server observe.Server) bool {
	return configAnnotation(server, v1beta1.AnnotationZoneSpread) == render.SpreadOn
}

// AwaitsTags reports whether it is too early to spread replicas, because NATS would exclude a running server.
func AwaitsTags(snap observe.Snapshot) bool {
	alreadySpreads := Enforced(snap.Settled) || slices.ContainsFunc(snap.Known(), spreads)
	if snap.NeverReady() || alreadySpreads {
		return false
	}
	return slices.ContainsFunc(snap.Known().Existing(), func(server observe.Server) bool {
		return server.Ordinal < render.Size(snap.Cluster) && snap.Settled.Servers[server.Name].Zone == ""
	})
}

// Enforced reports whether a server would spread replicas if it were the meta leader.
func Enforced(verdict settled.Verdict) bool {
	for _, process := range verdict.Servers {
		if process.UniqueTag == monitorapi.TagZone {
			return true
		}
	}
	return false
}

// Check refuses new settings that the existing servers or streams cannot meet. It never blocks settings that a server
// already has, because the cluster must stay manageable after the loss of a zone.
func (r Result) Check(snap observe.Snapshot) wait.Wait {
	spec := snap.Cluster.Spec.Zones
	if spec.NodeLabel == "" || snap.NeverReady() || settingsAccepted(snap) {
		return wait.Wait{}
	}

	var zones []string
	revert := wait.EditSpec("Or revert spec.zones")
	for _, server := range snap.Known().Existing() {
		if !snap.Reports(server.Name) {
			return GateKnown.Closedf("spec.zones cannot be checked until %s reports its streams", server.Name).With(
				wait.InspectPod(snap.Cluster.Namespace, render.PodName(server.Name)), revert)
		}
		if server.Ordinal < render.Size(snap.Cluster) {
			zones = append(zones, r.Of[server.Name])
		}
	}

	misfits := Misfits(snap.Settled, snap.Known().Names(), zones, spec.Spreads())
	tooFew := step.GateSupported.If(len(misfits) > 0, TooFew(zones, misfits)).With(Shrink, revert)
	return step.First(r.Wait, tooFew)
}

// settingsAccepted reports whether a server's ConfigMap already has spec.zones. If the spread of replicas is still
// pending there, the settings are checked again whenever all servers report their streams.
func settingsAccepted(snap observe.Snapshot) bool {
	spec := snap.Cluster.Spec.Zones
	complete := lists.All(snap.Known().Existing().Names(), snap.Reports)
	return slices.ContainsFunc(snap.Known(), func(s observe.Server) bool {
		if configAnnotation(s, v1beta1.AnnotationZoneLabel) != spec.NodeLabel {
			return false
		}
		if !spec.Spreads() || spreads(s) {
			return true
		}
		// A pending spread counts only while it cannot be checked again.
		return !complete && configAnnotation(s, v1beta1.AnnotationZoneSpread) != render.SpreadOff
	})
}

// Shrink is the remedy for Misfits.
var Shrink = wait.Do("Lower the replica count of these streams, or change their placement tags")

// TooFew describes the result of Misfits.
func TooFew(zones, misfits []string) string {
	return fmt.Sprintf("the servers in %s cannot hold all replicas of %s in the required zones",
		msgfmt.Names(lists.Unique(zones)), msgfmt.Names(misfits))
}

// Misfits returns the streams on the named servers that NATS could not place, given one server for each entry of zones.
// If a stream fits, any one of its replicas also has a destination, however the others are placed.
func Misfits(verdict settled.Verdict, servers, zones []string, spread bool) []string {
	zones = lists.Map(zones, strings.ToLower) // as nats-server does
	distinct := lists.Count(lists.Unique(zones), func(zone string) bool { return zone != "" })
	var names []string
	for _, server := range servers {
		for _, stream := range verdict.Servers[server].Streams {
			fits := !spread || stream.Replicas <= distinct
			if len(stream.ZoneTags) > 0 { // NATS does not spread a stream whose tags name a zone
				fits = stream.Replicas <= lists.Count(zones, stream.AllowsZone)
			}
			if !fits {
				names = append(names, stream.Account+"/"+stream.Name)
			}
		}
	}
	return lists.Unique(names)
}

// AtRisk returns the sorted streams that have no quorum without one of the zones. The meta group comes first, unless it
// extends to other clusters. Every server must have reported its streams.
func (r Result) AtRisk(snap observe.Snapshot) []string {
	var all []string
	zones := map[string][]string{}
	sizes := map[string]int{}
	for server, process := range snap.Settled.Servers {
		all = append(all, r.Of[server])
		for _, stream := range process.Streams {
			name := stream.Account + "/" + stream.Name
			zones[name] = append(zones[name], r.Of[server])
			sizes[name] = max(sizes[name], stream.Replicas)
		}
	}

	var names []string
	for name, size := range sizes {
		if !survives(zones[name], size) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	if snap.Cluster.Spec.Gateway == nil && !survives(all, len(all)) {
		return slices.Insert(names, 0, "meta")
	}
	return names
}

// survives reports whether a group of the size, with a member for each entry of zones, can lose any zone.
func survives(zones []string, size int) bool {
	return lists.All(zones, func(lost string) bool {
		remaining := lists.Count(zones, func(zone string) bool { return zone != lost })
		return 2*remaining > size // a majority
	})
}
