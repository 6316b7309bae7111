package observe

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// idleAfter is the time without an observation after which a cluster is idle. The operator polls more often while a
	// cluster is changing or degraded.
	idleAfter = 30 * time.Second
	// confirmTimeout bounds the calls that confirm a baseline. A full observation follows if they are slower.
	confirmTimeout = 3 * time.Second
	// maxBaselineBytes bounds what a server can make the operator keep about one node.
	maxBaselineBytes = 4 << 10
)

// A Baseline saves most of the calls to an idle cluster, each of which makes Garage hash the admin token.
//
// While a process runs, its ID and version are fixed. So are the roles and the history of a settled layout version.
// Its health follows from those and from the peers that are up. One GetClusterStatus per node therefore shows whether
// the other replies have changed. It omits only the staged layout changes, which Garage sends to all connected nodes,
// so the nodes take turns to report them. After any difference or error, all nodes are queried in full.
//
// The zero value is ready to use, and losing it is safe. The re-read before an action does not use it.
type Baseline struct {
	// members is nil unless the last observation found a healthy cluster with one settled layout.
	members    map[string]baselineMember
	observedAt time.Time
	turn       int
}

type baselineMember struct {
	// process has no Status and no Layout, whose sizes grow with the cluster.
	process Process
	// view is the result of viewOf.
	view string
}

// Observe is like the function Observe, but returns within 18 seconds. now is the wall-clock time.
func (b *Baseline) Observe(ctx context.Context, connect ConnectFunc, nodes Nodes, now time.Time) Processes {
	managed := slices.DeleteFunc(slices.Clone(nodes), Node.External)
	isIdle := now.Sub(b.observedAt) >= idleAfter
	b.observedAt = now
	if isIdle && b.covers(managed) {
		if processes, isUnchanged := b.confirm(ctx, connect, managed); isUnchanged {
			return processes
		}
	}

	processes := Observe(ctx, connect, nodes)
	b.members = baselineOf(processes)
	return processes
}

// covers reports whether the nodes run exactly the processes of the baseline.
func (b *Baseline) covers(nodes Nodes) bool {
	return len(nodes) > 0 && len(nodes) == len(b.members) && lists.All(nodes, func(node Node) bool {
		member, known := b.members[node.Name()]
		return known && node.Ready() && node.runs(member.process) && node.started().Equal(member.process.Started)
	})
}

// confirm returns the current responses of all nodes, unless one has changed or cannot be read.
func (b *Baseline) confirm(ctx context.Context, connect ConnectFunc, nodes Nodes) (_ Processes, isUnchanged bool) {
	ctx, cancel := context.WithTimeout(adminapi.WithSharedEntries(ctx), confirmTimeout)
	defer cancel()

	b.turn++
	reporter := nodes[b.turn%len(nodes)]
	api, err := connect(ctx, reporter)
	if err != nil {
		return nil, false
	}
	layout, err := api.GetClusterLayout(ctx)
	if err != nil || !layout.StagedChange().IsEmpty() {
		return nil, false
	}

	responses := Concurrently(nodes, func(node Node) fact.Fact[Process] {
		return b.members[node.Name()].confirm(ctx, connect, node, layout)
	})
	processes := Processes{}
	for i, node := range nodes {
		if _, known := responses[i].Get(); !known {
			return nil, false
		}
		processes[node.Name()] = responses[i]
	}
	return processes, true
}

// confirm completes the baseline with the node's current status. The result is unknown if the baseline is outdated.
func (m baselineMember) confirm(
	ctx context.Context, connect ConnectFunc, node Node, layout adminapi.Layout,
) fact.Fact[Process] {
	api, err := connect(ctx, node)
	if err != nil {
		return fact.Unknown[Process](err.Error())
	}
	status, err := api.GetClusterStatus(ctx)
	if err != nil {
		return fact.Unknown[Process](err.Error())
	}

	own := status.Find(m.process.ID)
	if own == nil || viewOf(status) != m.view || status.LayoutVersion != layout.Version {
		return fact.Unknown[Process]("the cluster has changed")
	}

	process := m.process
	process.IsUnchanged = true
	process.Status = status
	process.Layout = layout
	process.Info.Data = own.Data
	process.Info.Metadata = own.Metadata
	if !process.Started.IsZero() {
		process.Uptime = time.Since(process.Started)
	}
	return fact.Known(process)
}

// baselineOf returns the members of a baseline, or nil unless all processes are settled on the same layout.
func baselineOf(processes Processes) map[string]baselineMember {
	members := map[string]baselineMember{}
	var shared *adminapi.Layout
	for name, response := range processes {
		process, known := response.Get()
		if !known || !isSettled(process) {
			return nil
		}
		if shared == nil {
			shared = new(process.Layout)
		}
		if !reflect.DeepEqual(process.Layout, *shared) {
			return nil
		}

		member := baselineMember{process: process, view: viewOf(process.Status)}
		member.process.Status = adminapi.ClusterStatus{}
		member.process.Layout = adminapi.Layout{}
		if memlimit.SizeOf(&member) > maxBaselineBytes {
			return nil
		}
		members[name] = member
	}
	return members
}

// isSettled reports whether the process is healthy, and its layout stays as it is until a client changes it. The
// replies were sent at different moments, so they must also agree with each other.
func isSettled(p Process) bool {
	version := p.Status.LayoutVersion
	hasOneVersion := p.Layout.Version == version && p.History.CurrentVersion == version && p.History.MinAck == version
	isLayoutFinal := version > 0 && hasOneVersion && p.History.Settled() && p.Layout.StagedChange().IsEmpty()

	up := lists.Count(p.Status.Nodes, func(node adminapi.NodeStatus) bool { return node.Up })
	countsAgree := p.Health.ConnectedNodes == uint64(up) && p.Health.KnownNodes == uint64(len(p.Status.Nodes))
	isHealthy := p.Health.Status == adminapi.Healthy && p.RolesUp() == len(p.Layout.Roles)
	return isLayoutFinal && countsAgree && isHealthy
}

// viewOf returns a digest of the parts of a status that stay the same in an idle cluster. The addresses reveal a member
// that has taken over the IP address of another.
func viewOf(status adminapi.ClusterStatus) string {
	parts := []any{status.LayoutVersion}
	for _, node := range status.Nodes {
		address, _ := node.Addr.Get()
		version, _ := node.GarageVersion.Get()
		_, hasDisks := node.Metadata.Get()
		parts = append(parts, node.ID, node.Up, address, version, hasDisks)
	}
	return digest.Of(parts)
}
