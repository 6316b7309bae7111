package zones

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Schedule makes the rendered Pods prefer separate zones, and confines those of a replacement to the zone that needs
// them. Neither is worth a restart: a server keeps what it has, and gets the preference with its next version.
func Schedule(out render.Output, snap observe.Snapshot) {
	cluster, label := snap.Cluster.Name, snap.Cluster.Spec.Zones.NodeLabel
	for _, wanted := range out.Servers {
		server, template := snap.Known().Get(wanted.Name), &wanted.StatefulSet.Spec.Template
		live := templateOf(server)
		spread := []corev1.TopologySpreadConstraint{render.PreferZones(cluster, cmp.Or(label, corev1.LabelTopologyZone))}
		if live != nil && (server.StatefulSet == nil || server.ImageTag() == snap.Cluster.Spec.Version) {
			spread = lists.Filter(live.Spec.TopologySpreadConstraints, func(c corev1.TopologySpreadConstraint) bool {
				return equality.Semantic.DeepEqual(c, render.PreferZones(cluster, c.TopologyKey))
			})
		}
		if len(template.Spec.TopologySpreadConstraints) == 0 {
			template.Spec.TopologySpreadConstraints = spread
		}
		if zone := confinement(snap, server); label != "" && zone != "" {
			template.Annotations[v1beta1.AnnotationZone] = zone
			template.Spec.NodeSelector = podspec.Overlay(map[string]string{label: zone}, template.Spec.NodeSelector)
		}
	}
}

// templateOf returns what the server was created with, or nil for a new one.
func templateOf(server observe.Server) *corev1.PodTemplateSpec {
	switch {
	case server.StatefulSet != nil:
		return &server.StatefulSet.Spec.Template
	case server.Pod != nil && server.Pod.DeletionTimestamp == nil:
		return &corev1.PodTemplateSpec{ObjectMeta: server.Pod.ObjectMeta, Spec: server.Pod.Spec}
	}
	return nil
}

// confinement returns the zone in which the server must run, or "". After the replacement, it ends if it keeps the Pod
// from being scheduled.
func confinement(snap observe.Snapshot, server observe.Server) string {
	cluster, live := snap.Cluster, templateOf(server)
	switch {
	case live != nil && (server.Pod == nil || !pods.Unschedulable(server.Pod)):
		if zone := live.Annotations[v1beta1.AnnotationZone]; zone == live.Spec.NodeSelector[cluster.Spec.Zones.NodeLabel] {
			return zone
		}
	case server.Name == render.SpareName(cluster):
		return cluster.Status.SpareZone
	case server.Name == snap.InPhase(v1beta1.RemovalRejoining):
		return vacancy(snap, server.Name)
	}
	return ""
}

// vacancy returns the zone in which a replaced server must take over from a spare or surplus one, or "".
func vacancy(snap observe.Snapshot, replaced string) (zone string) {
	var staying []string
	for _, server := range snap.Known().Existing() { // sorted by ordinal
		switch in := recorded(server, v1beta1.AnnotationZone); {
		case server.Name == replaced || in == "":
		case server.Ordinal < int(snap.Cluster.Spec.Replicas):
			staying = append(staying, in)
		case !slices.Contains(staying, in):
			return in
		case in == observe.LastSeen(snap.Cluster, replaced).Zone:
			zone = in
		}
	}
	return zone
}
