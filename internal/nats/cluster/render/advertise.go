package render

import (
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// By default, the servers announce their Pod IPs, to which a client then reconnects. Clients outside Kubernetes cannot
// reach those. A running server keeps announcing the addresses that it has learned, so turning that off restarts it.

// planAdvertising turns the announcements off where they would reach outside clients. spec.extraConfig can override it.
func (p *plan) planAdvertising() {
	spec := p.cluster.Spec

	// A WebSocket Service of any type counts, because it is usually behind an Ingress.
	hidesFromWebSockets := spec.WebSocket != nil && spec.WebSocket.Advertise == ""
	hidesFromClients := isExternal(spec.Service) || hidesFromWebSockets
	if hidesFromClients && p.clustered() {
		mergeInto(p.sections, object{"cluster": object{"no_advertise": true}})
	}

	if spec.Leafnodes != nil && spec.Leafnodes.Advertise == "" && isExternal(spec.Leafnodes.Service) {
		mergeInto(p.sections, object{Leafnodes: object{"no_advertise": true}})
	}
}

// isExternal reports whether clients can reach the Service from outside Kubernetes.
func isExternal(service *v1beta1.ServiceTemplate) bool {
	return IsExternalType(ptr.Deref(service, v1beta1.ServiceTemplate{}).Type)
}
