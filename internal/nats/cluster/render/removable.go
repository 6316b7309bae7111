package render

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// WhyNotRemovable returns why the cluster's spec does not allow removing the server, or "".
func WhyNotRemovable(cluster *v1beta1.NatsCluster, server string) string {
	switch spec := cluster.Spec; {
	case spec.JetStream == nil:
		return "a server without JetStream has no volume to replace; delete its Pod instead"
	case spec.Replicas == 1:
		return "a standalone server has no peer to move its streams to; back them up and restore them in a new NatsCluster"
	case !HasSystemUser(spec):
		return DescribeNoSystemUser(WhyNoSystemUser(spec))
	case spec.Replicas == 2 && slices.Contains(ServerNames(cluster), server):
		return "a replacement needs at least three servers; raise spec.replicas first"
	}
	return ""
}

// DescribeNoSystemUser turns Output.NoSystemUser into the reason why no server can be removed, or "".
func DescribeNoSystemUser(advice string) string {
	if advice == "" {
		return ""
	}
	return "moving streams needs a system user; " + advice
}

// WhyNotReplaceable returns why the cluster's servers cannot be replaced, or "".
func WhyNotReplaceable(cluster *v1beta1.NatsCluster, rendered Output) string {
	if why := WhyNotRemovable(cluster, ServerName(cluster.Name, 0)); why != "" {
		return why
	}
	return DescribeNoSystemUser(rendered.NoSystemUser)
}
