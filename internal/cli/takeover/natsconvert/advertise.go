package natsconvert

import (
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

const noAdvertise = "no_advertise"

// convertExtraConfig sets spec.extraConfig.inline. The listeners and the client Service must already be converted.
//
// The chart sets no_advertise by default. KEDA's scaler then takes the names of the servers from the hosts of their
// routes. A NatsCluster's Pods are not named like their servers, so the scaler needs their announced IPs instead.
func (c *conversion) convertExtraConfig() {
	routes, _ := c.extra["cluster"].(map[string]any)
	if routes[noAdvertise] == true && !c.hasOutsideClients() {
		delete(routes, noAdvertise)
		if len(routes) == 0 {
			delete(c.extra, "cluster")
		}
		c.plan.Note("The servers will announce their Pod IPs, which KEDA's nats-jetstream scaler needs. If clients " +
			"connect through a TCP proxy instead, set cluster.no_advertise in spec.extraConfig.inline afterwards")
	}

	if len(c.extra) > 0 {
		raw, _ := json.Marshal(c.extra) // copyTo has encoded every value
		c.spec.ExtraConfig.Inline = &runtime.RawExtension{Raw: raw}
	}

	hasLeaders := c.spec.JetStream != nil && c.spec.Replicas > 1
	if hasLeaders && !render.AnnouncesPodIPs(*c.spec) {
		c.plan.Note("After the takeover, %s", render.ScalerNeedsPodIPs)
	}
}

// hasOutsideClients reports whether the release serves clients that cannot reach a Pod IP.
func (c *conversion) hasOutsideClients() bool {
	isExternal := func(service corev1.Service) bool { return render.IsExternalType(service.Spec.Type) }
	return slices.ContainsFunc(c.Services, isExternal) || !render.AnnouncesPodIPs(*c.spec)
}
