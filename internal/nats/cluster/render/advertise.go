package render

import (
	"encoding/json"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// By default, the servers announce their Pod IPs, to which a client then reconnects. Clients outside Kubernetes cannot
// reach those. A running server keeps announcing the addresses that it has learned, so turning that off restarts it.

// planAdvertising turns the announcements off where they would reach outside clients. spec.extraConfig can override it.
func (p *plan) planAdvertising() {
	spec := p.cluster.Spec

	if hasOutsideClients(spec) && p.clustered() {
		mergeInto(p.sections, object{"cluster": object{"no_advertise": true}})
	}

	if spec.Leafnodes != nil && spec.Leafnodes.Advertise == "" && isExternal(spec.Leafnodes.Service) {
		mergeInto(p.sections, object{Leafnodes: object{"no_advertise": true}})
	}
}

// hasOutsideClients reports whether the spec has a Service for clients outside Kubernetes. A WebSocket Service of any
// type counts, because it is usually behind an Ingress.
func hasOutsideClients(spec v1beta1.NatsClusterSpec) bool {
	return isExternal(spec.Service) || (spec.WebSocket != nil && spec.WebSocket.Advertise == "")
}

// AnnouncesPodIPs reports whether the servers announce their Pod IPs. It does not see the settings in a Secret.
func AnnouncesPodIPs(spec v1beta1.NatsClusterSpec) bool {
	var extra struct {
		Address string `json:"client_advertise"`
		Cluster struct {
			IsHidden *bool `json:"no_advertise"`
		} `json:"cluster"`
	}
	if inline := spec.ExtraConfig.Inline; inline != nil {
		_ = json.Unmarshal(inline.Raw, &extra) // the servers reject a value of another type
	}
	return extra.Address == "" && !ptr.Deref(extra.Cluster.IsHidden, hasOutsideClients(spec))
}

// ScalerNeedsPodIPs explains what stops working if AnnouncesPodIPs becomes false.
const ScalerNeedsPodIPs = "KEDA's nats-jetstream scaler cannot find a consumer's leader, because the servers do not " +
	"announce their Pod IPs. If you use it, first switch to the prometheus scaler: see docs/how-to/nats-clients.md"

// isExternal reports whether clients can reach the Service from outside Kubernetes.
func isExternal(service *v1beta1.ServiceTemplate) bool {
	return IsExternalType(ptr.Deref(service, v1beta1.ServiceTemplate{}).Type)
}
