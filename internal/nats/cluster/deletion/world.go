package deletion

import (
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Input is the observed state that Decide uses.
type World struct {
	// Cluster and Namespace identify the NatsCluster.
	Cluster, Namespace string
	// JetStream is true if the spec enables JetStream.
	JetStream bool
	// HasFinalizer and Deleting are true if the NatsCluster has the finalizer and a deletion timestamp, respectively.
	Held, Deleting bool
	// Forced is true if the force-delete annotation is set.
	Forced bool
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
	// EverUp marks the servers that status records as having run.
	EverUp map[string]bool
	// Streams lists all streams as account/stream, sorted. It is unknown if any server does not respond.
	Streams fact.Fact[[]string]
}
