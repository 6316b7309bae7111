package removal

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// gateZones waits for every stream to fit into the zones of the servers that stay.
var gateZones = wait.Gate{Name: "EnoughZones"}

// checkZones blocks unless the streams that the servers in from store would fit on the servers in to. It takes the
// zones from the tags that the servers report, as NATS does.
func (v *view) checkZones(from, to []string) wait.Wait {
	tags := lists.Map(to, func(name string) string { return v.Settled.Servers[name].Zone })
	// A surplus server never gets a new setting, so its unique_tag counts only while it is the meta leader.
	deciding := append(render.ServerNames(v.Cluster), v.Placement.MetaLeader)
	spread := slices.ContainsFunc(deciding, func(name string) bool {
		return v.Settled.Servers[name].UniqueTag == monitorapi.TagZone
	})
	misfits := zones.Misfits(v.Settled, from, tags, spread)
	usesZones := spread || v.Cluster.Spec.Zones.NodeLabel != ""
	if len(misfits) == 0 || !usesZones || v.isLost(v.server.Name) {
		return wait.Wait{}
	}
	if i := slices.Index(tags, ""); i >= 0 {
		return zones.GateKnown.Closedf("waiting for %s to report its zone", to[i]).With(
			wait.InspectPod(v.Cluster.Namespace, render.PodName(to[i])))
	}

	return gateZones.Closed(zones.TooFew(tags, misfits)).With(zones.Shrink,
		wait.EditSpec("Or raise spec.replicas, so that a server runs in the missing zone"))
}

// checkDestinationZones blocks if an evacuation would drop a replica for lack of a zone.
func (v *view) checkDestinationZones() wait.Wait {
	if !v.planned() {
		return v.checkZones(v.Surplus, render.ServerNames(v.Cluster)).With(wait.Do(
			"Or replace a server that shares its zone with another, which moves it to the missing zone"))
	}
	all := slices.Concat(render.ServerNames(v.Cluster), v.Surplus)
	others := lists.Filter(all, func(name string) bool { return name != v.server.Name })
	return v.checkZones([]string{v.server.Name}, others)
}

// checkRestored blocks while a group lacks a replica, unless only the rollout that stops spreading can bring it back.
func (v *view) checkRestored() wait.Wait {
	short := v.checkReplicaCounts()
	w := v.checkZones(v.Servers.Names(), v.Servers.Existing().Names())
	switch {
	case !short.Blocks() || !w.Blocks():
		return short
	case !v.Cluster.Spec.Zones.Spreads():
		return wait.Wait{}
	}
	return w.With(wait.EditSpec("Or set spec.zones.spreadReplicas to false. Each restart then interrupts these streams"))
}

// provideZone returns the step towards a spare in the server's zone, or w if that would not help. A spare that an
// earlier replacement left in another zone is removed first.
func (v *view) provideZone(w wait.Wait) Plan {
	if !v.Cluster.Spec.Zones.Spreads() && slices.Contains(v.Surplus, v.Placement.MetaLeader) {
		return Plan{Action: StepDown} // a surplus meta leader still spreads replicas
	}
	if w.Gate != gateZones || !v.planned() {
		return Plan{Wait: w}
	}

	withoutSpare := render.ServerNames(v.Cluster)[:v.Cluster.Spec.Replicas]
	if v.checkZones([]string{v.server.Name}, withoutSpare).Blocks() {
		return Plan{Wait: w} // the streams do not fit even with the server's own zone
	}

	spare := render.SpareName(v.Cluster)
	entry := observe.FindRemoval(v.journal, v.server.Name)
	switch {
	case v.Servers.Get(spare).StatefulSet == nil:
		return v.addSpare()
	case entry != nil && entry.Phase != v1beta1.RemovalRequested: // only one removal can be active
		return v.enter(v1beta1.RemovalRequested)
	case v.spare != "":
		v.spare = ""
		return Plan{}
	default:
		v.server = v.Servers.Get(spare)
		return v.start()
	}
}
