package resync

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Check explains why blocks may still be moving between nodes after the last layout change. It returns "" if no
// blocks are moving, or if another change is safe regardless.
func Check(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory, current layout.Plan) string {
	if oneReplicaStays(snap, current.Version) {
		return ""
	}
	return Moving(ctx, env, snap, memory, current)
}

// Moving is like Check, but returns "" only if no blocks are moving.
func Moving(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory, current layout.Plan) string {
	switch {
	case current.Version < 2: // the first layout moves no data
		return ""
	case !current.SingleVersion:
		return fmt.Sprintf("layout version %d is still syncing", current.Version)
	}
	progress, holders := memory.Progress(snap.Cluster.UID, current.Version), dataHolders(snap)
	if len(holders) < 2 && federationChanges(snap) == 0 { // a retiring site has blocks, but no role
		return ""
	}
	pending := slices.DeleteFunc(holders, func(node observe.Node) bool { return progress.Done(node.Name()) })
	members := observe.Concurrently(pending, func(node observe.Node) Member {
		return queryMember(ctx, env, snap, node, progress)
	})
	return Decide(members, progress, env.Clock.Now())
}

func dataHolders(snap observe.Snapshot) observe.Nodes {
	var holders observe.Nodes
	members := health.Members(snap)
	for _, member := range members {
		node, _ := snap.Nodes.Get(member.Name)
		hadRole := observe.RoleVersion(snap.Cluster, node) > 0 || ptr.Deref(node.GarageNode.Status.InLayout, false)
		if hadRole && health.Counts(members, member) {
			holders = append(holders, node)
		}
	}
	return append(holders, snap.RemoteNodes()...)
}

// recentVersions is how many old layout versions Garage searches for a block. They count as one change here,
// because nodes that start at different times join in separate versions.
const recentVersions = 5

// oneReplicaStays reports whether fewer nodes joined recently than the replication factor. Every partition then
// keeps one of its previous nodes, from which the new ones can fetch its blocks whatever the next version changes.
func oneReplicaStays(snap observe.Snapshot, layoutVersion uint64) bool {
	factor, joined := int(render.Factor(snap.Cluster)), 0
	for _, node := range snap.Nodes {
		if since := observe.RoleVersion(snap.Cluster, node); since > 1 && uint64(since)+recentVersions > layoutVersion {
			joined++
		}
	}
	return factor > 1 && max(joined, federationChanges(snap)) < factor
}

// federationChanges returns how many storage nodes recently joined or left at any site, or 0 without federation. The
// layout history is the only record of the other sites' changes.
func federationChanges(snap observe.Snapshot) int {
	if !snap.Cluster.IsFederated() {
		return 0
	}
	changes, versions := 0, snap.Newest().History.Versions
	for i := 1; i < len(versions) && i <= recentVersions && versions[i].Version > 0; i++ {
		delta := int(versions[i-1].StorageNodes) - int(versions[i].StorageNodes)
		changes += max(delta, -delta)
	}
	return changes
}

func queryMember(
	ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, progress Progress,
) Member {
	var (
		api *adminapi.Client
		err error
	)
	member, id, response := Member{Name: node.Name()}, observe.Recorded(node.GarageNode), snap.Processes.Verified(node)
	switch process, known := response.Get(); {
	case node.External():
		api, _, err = env.Admin.Relay(ctx, snap.Nodes, snap.Processes, id)
	case known:
		member.Incarnation, member.RPCTimeout = process.Incarnation(), snap.Plan.RPCTimeout()
		api, err = env.Admin.Client(ctx, node)
	default:
		err = errors.New(response.Why())
	}
	if err != nil {
		member.State = fact.Unknown[MemberState](err.Error())
		return member
	}
	member.State = queryWorkers(ctx, api, id, progress.Due(member, env.Clock.Now()))
	return member
}

func queryWorkers(
	ctx context.Context, api *adminapi.Client, id adminapi.NodeID, awaitIdle bool,
) fact.Fact[MemberState] {
	list, err := observe.PollWorkers(ctx, api.ListWorkers, func(workers []adminapi.Worker) bool {
		return awaitIdle && slices.ContainsFunc(adminapi.ResyncWorkers(workers), func(w adminapi.Worker) bool {
			return w.State != adminapi.WorkerIdle
		})
	})
	response := observe.WorkersOf(id, list, err)
	workers, known := response.Get()
	if !known {
		return fact.Unknown[MemberState](response.Why())
	}
	report := MemberState{Workers: workers}
	mayHaveErrors := slices.ContainsFunc(adminapi.ResyncWorkers(workers), func(w adminapi.Worker) bool {
		count, known := w.PersistentErrors.Get()
		return !known || count > 0
	})
	if !mayHaveErrors {
		return fact.Known(report)
	}
	blocks, err := api.ListBlockErrors(ctx)
	if err != nil {
		return fact.Unknown[MemberState](err.Error())
	}
	for _, block := range blocks.Value {
		if block.References == 0 { // an error on a referenced block is a failed fetch, not a failed handover
			report.Untransferred++
		}
	}
	return fact.Known(report)
}
