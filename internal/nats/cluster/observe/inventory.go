package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// The limits of status.servers[].unreplicatedStreams and unreplicatedConsumers.
const (
	maxInventory      = 50
	maxInventoryBytes = 320
)

var _ settled.AssignmentsAPI = (*sysapi.Client)(nil)

// findStranded asks the meta leader what exists only on the servers that are down. It sends no request if none is.
func (o *Observer) findStranded(ctx context.Context, snap Snapshot) fact.Fact[settled.Stranded] {
	if o.Cluster.Spec.JetStream == nil || !slices.ContainsFunc(snap.Known().Existing(), snap.isUnexpectedlyDown) {
		return fact.Unknown[settled.Stranded]("no server is down")
	}
	return o.Stranded(ctx, snap)
}

// Stranded asks the meta leader for the streams and consumers that no responding server of this cluster stores.
func (o *Observer) Stranded(ctx context.Context, snap Snapshot) fact.Fact[settled.Stranded] {
	responding := lists.Filter(snap.Known().Running(), func(s Server) bool { return snap.Reports(s.Name) })
	if snap.Settled.MetaLeader == "" || len(responding) == 0 {
		return fact.Unknown[settled.Stranded]("there is no meta leader")
	}
	return fact.Of(o.takeCensus(ctx, responding))
}

func (o *Observer) takeCensus(ctx context.Context, responding Servers) (settled.Stranded, error) {
	ctx, cancel := WithTimeout(ctx, o.extraQueryTime())
	defer cancel()

	census := settled.Census{
		Monitor: o.Monitor, Responding: targetsByAddress(responding), HasResolver: o.Cluster.Spec.Auth != nil,
	}
	if o.system != nil {
		census.Monitor = o.system
		census.Responding = targetsByName(responding)
	}

	if err := o.Connect(ctx); err != nil {
		return nil, fmt.Errorf("the system user is not connected: %w", err)
	}
	leader, ok := o.system.(settled.AssignmentsAPI)
	if !ok {
		return nil, errors.New("there is no system user")
	}

	census.Leader = leader
	return census.FindStranded(ctx)
}

// isUnexpectedlyDown reports whether the server does not respond, other than during a restart that is going well.
func (s Snapshot) isUnexpectedlyDown(server Server) bool {
	_, answers := s.Settled.Servers[server.Name]
	rollout := s.Cluster.Status.Rollout
	isRestarting := rollout != nil && rollout.Current == server.Name && !server.Stuck() && server.Cause == ""
	return !answers && !isRestarting
}

// WithStranded returns the server's status with what the meta leader has just listed, if the server is down and that is
// known. Earlier entries stay, because they include the streams whose further replicas had not caught up.
func (s Snapshot) WithStranded(server Server, entry v1beta1.ServerStatus) v1beta1.ServerStatus {
	_, answers := s.Settled.Servers[server.Name]
	stranded, known := s.Stranded.Get()
	if answers || !known {
		return entry
	}

	streams, consumers := stranded.On(server.Name)
	entry.UnreplicatedStreams = BoundInventory(slices.Concat(streams, entry.UnreplicatedStreams))
	entry.UnreplicatedConsumers = BoundInventory(slices.Concat(consumers, entry.UnreplicatedConsumers))

	entry.InventoryVolumeUID = entry.VolumeUID
	if server.PVC != nil {
		entry.InventoryVolumeUID = string(server.PVC.UID)
	}

	if MayBeCut(entry.UnreplicatedStreams) || MayBeCut(entry.UnreplicatedConsumers) || server.CheckDowngrade().Blocks() {
		entry.InventoryVolumeUID = ""
	}
	return entry
}

// BoundInventory returns the names within the limits of the schema.
func BoundInventory(names []string) []string {
	names = lists.Map(names, func(name string) string { return msgfmt.Truncate(name, maxInventoryBytes) })
	names = lists.Unique(names)
	return names[:min(len(names), maxInventory)]
}

// MayBeCut reports whether BoundInventory may have left names out of its result.
func MayBeCut(names []string) bool { return len(names) == maxInventory }
