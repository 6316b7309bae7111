package deletion

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Action is a change to the finalizer.
type Action string

const (
	// AddFinalizer protects the cluster from deletion.
	Hold Action = "AddFinalizer"
	// RemoveFinalizer allows the deletion to complete.
	Release Action = "RemoveFinalizer"
)

// Plan is the finalizer change to make, or the reason why deletion is blocked.
type Plan struct {
	// Action is empty if the finalizer needs no change.
	Action Action
	// Reason and Message fill the Deleting condition. They are empty unless deletion is blocked.
	Reason, Message string
}

// Decide returns whether to add, keep or remove the finalizer.
func Decide(w World) Plan {
	switch {
	case !w.Deleting && w.JetStream && !w.Held:
		return Plan{Action: Hold}
	case !w.Deleting || !w.Held:
		return Plan{}
	case w.Forced:
		return Plan{Action: Release}
	}
	servers, known := w.Servers.Get()
	switch {
	case !known:
		return w.notObserved(w.Servers.Why())
	case len(servers.Running()) == 0 || w.neverUp(servers):
		return Plan{Action: Release}
	}
	if gone := w.goneAlone(servers); len(gone) > 0 {
		return w.notObserved(fmt.Sprintf("%s cannot answer without a Pod", msgfmt.Names(gone)))
	}
	return w.onStreams()
}

// missingServers returns the servers that ran before but have no StatefulSet or Pod. Their PVCs may contain streams.
func (w World) goneAlone(servers observe.Servers) []string {
	var gone []string
	for _, name := range slices.Sorted(maps.Keys(w.EverUp)) {
		if server := servers.Get(name); w.EverUp[name] && server.StatefulSet == nil && server.Pod == nil {
			gone = append(gone, name)
		}
	}
	return gone
}

// checkStreams allows deletion only if the cluster is known to have no streams.
func (w World) onStreams() Plan {
	streams, known := w.Streams.Get()
	switch {
	case !known:
		return w.notObserved(w.Streams.Why())
	case len(streams) == 0:
		return Plan{Action: Release}
	}
	held := fmt.Sprintf("%d streams are", len(streams))
	if len(streams) == 1 {
		held = "1 stream is"
	}
	return Plan{Reason: v1beta1.ReasonJetStreamDataRemains, Message: fmt.Sprintf("%s on NATS cluster %s: %s. Move or delete the streams. To delete the cluster anyway, run: %s",
		held, w.Cluster, msgfmt.Names(streams), w.order())}
}

func (w World) notObserved(why string) Plan {
	return Plan{Reason: v1beta1.ReasonObservationFailed, Message: fmt.Sprintf("Cannot list the streams on NATS cluster %s: %s. To delete the cluster anyway, run: %s",
		w.Cluster, why, w.order())}
}

func (w World) order() string {
	return fmt.Sprintf("kubectl annotate natscluster %s -n %s %s=", w.Cluster, w.Namespace, v1beta1.AnnotationForceDelete)
}

// neverUp reports whether no server is running or has ever run.
func (w World) neverUp(servers observe.Servers) bool {
	return !slices.ContainsFunc(servers, func(server observe.Server) bool { return w.EverUp[server.Name] || !server.Stopped() })
}
