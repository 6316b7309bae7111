package render

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// By default, the servers announce their Pod IPs, to which a client then reconnects. Clients outside Kubernetes cannot
// reach those. A running server keeps announcing the addresses that it has learned, so turning that off restarts it.

// OutsideServices returns the names of the Services through which clients or leaf nodes can come from outside. That
// includes every WebSocket Service, because it is usually behind an Ingress.
func OutsideServices(cluster *v1beta1.NatsCluster) (names []string) {
	spec := cluster.Spec
	if isExternal(ptr.Deref(spec.Service, v1beta1.ServiceTemplate{}).Type) {
		names = append(names, cluster.Name)
	}
	if spec.WebSocket != nil {
		names = append(names, cluster.Name+"-"+WebSocket)
	}
	if spec.Leafnodes != nil && isExternal(ptr.Deref(spec.Leafnodes.Service, v1beta1.ServiceTemplate{}).Type) {
		names = append(names, cluster.Name+"-"+Leafnodes)
	}
	return names
}

func isExternal(kind corev1.ServiceType) bool {
	return kind == corev1.ServiceTypeLoadBalancer || kind == corev1.ServiceTypeNodePort
}

// StillAdvertises reports whether one of OutsideServices was opened to the outside by an earlier operator version.
func StillAdvertises(cluster *v1beta1.NatsCluster, live *corev1.Service) bool {
	wasOutside := isExternal(live.Spec.Type) || live.Name == cluster.Name+"-"+WebSocket
	return wasOutside && live.Annotations[v1beta1.AnnotationHidesPodIPs] == ""
}

// planAdvertising turns the announcements off where they would reach outside clients. spec.extraConfig can override it.
func (p *plan) planAdvertising(stillAdvertising []string) {
	p.hidingServices = slices.DeleteFunc(OutsideServices(p.cluster), func(name string) bool {
		return slices.Contains(stillAdvertising, name)
	})
	hides := func(listener string, spec *v1beta1.AdvertisedListener) bool {
		return slices.Contains(p.hidingServices, p.cluster.Name+"-"+listener) && spec.Advertise == ""
	}

	hidesFromClients := slices.Contains(p.hidingServices, p.cluster.Name) || hides(WebSocket, p.cluster.Spec.WebSocket)
	if hidesFromClients && p.clustered() {
		mergeInto(p.sections, object{"cluster": object{"no_advertise": true}})
	}
	if hides(Leafnodes, p.cluster.Spec.Leafnodes) {
		mergeInto(p.sections, object{Leafnodes: object{"no_advertise": true}})
	}
}
