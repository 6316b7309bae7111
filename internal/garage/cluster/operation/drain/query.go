package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// WithSources completes the input with the disks and disk-scan results of the nodes to drain or restore. The input
// must have a journal or a request.
func WithSources(ctx context.Context, env step.Env, snap observe.Snapshot, in Input) Input {
	verdict := in.Busy
	blocker := func(node observe.Node) fact.Fact[string] {
		if in.Journal == nil && node.IsSuspended() { // suspension must not leave a drain half done
			return fact.Known(node.WhySuspended())
		}
		return verdict
	}
	for i := range in.Others {
		node, _ := snap.Nodes.Get(in.Others[i].Name)
		in.Others[i].Directories = dataDirectories(env, node)
		in.Others[i].Busy = blocker(node)
	}

	if in.Journal == nil {
		in.Trials = observeTrials(ctx, env, snap)
	}

	var name string
	switch {
	case in.Journal != nil:
		name = in.Journal.Name
	case in.Lost != nil:
		name = in.Lost.Name
	default:
		name = in.Request.Name
	}

	node, exists := snap.Nodes.Get(name)
	if !exists {
		in.Directories = fact.Unknown[[]string]("GarageNode " + name + " does not exist")
		in.Scan = fact.Unknown[ScanResult](noScanYet)
		return in
	}

	in.Deleted = node.GarageNode.DeletionTimestamp != nil && in.Journal != nil
	in.Directories = dataDirectories(env, node)
	in.Busy = blocker(node)
	if in.Journal == nil && node.IsSuspended() {
		in.Obstacle = in.CheckSuspended(name, node.WhySuspended())
	}

	leaves := observe.IsSurplus(snap.Cluster, node.GarageNode) || snap.Cluster.IsRetiring()
	members := snap.WithoutLost().Nodes
	in.Manual = !leaves && !isInCycle(members, name) && !in.Deleted
	in.Cancel = CancelRemedy(snap.Cluster, members, node)
	return withLatestScan(ctx, env, snap, node, in)
}

// isInCycle reports whether a cycle deletes the node after its drain. If the source and its sibling both have a drain
// request, the cycle deletes only the sibling.
func isInCycle(nodes observe.Nodes, name string) bool {
	return slices.ContainsFunc(nodes, func(sibling observe.Node) bool {
		source, paired := sibling.CycleSource(nodes)
		if !paired {
			return false
		}
		return sibling.Name() == name || (source.Name() == name && !sibling.DrainRequested())
	})
}

// dataDirectories returns the node's data directories, or unknown if they cannot be scanned.
func dataDirectories(env step.Env, node observe.Node) fact.Fact[[]string] {
	if env.OperatorImage == "" {
		return fact.Unknown[[]string]("set --operator-image on the operator; drains need it for the disk scan")
	}
	return fact.Of(render.DataDirectories(node.GarageNode, node.Pod))
}

func renderScan(env step.Env, snap observe.Snapshot, node observe.Node, kind, token string) (render.Scan, error) {
	request := diskscan.Request{Kind: kind, ID: token}
	user := snap.Rendered[node.Name()].PodMetadata
	pod, err := render.DiskScanPod(snap.Cluster.Name, node.GarageNode, node.Pod, user, env.OperatorImage, request)
	return render.Scan{Request: request, Pod: pod}, err
}

func startScan(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, kind, token string) error {
	scan, err := renderScan(env, snap, node, kind, token)
	if err != nil {
		return err
	}
	return scanner.Start(ctx, env, snap.Cluster, node, scan)
}

const noScanYet = "no disk scan has finished"

// withLatestScan adds the state of the journal's most recent disk scan to the input.
func withLatestScan(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, in Input) Input {
	in.ScanRemedies = scanner.Remedies(snap.Cluster, node)
	in.Scan = fact.Unknown[ScanResult](noScanYet)
	if in.Journal == nil || in.Journal.FirstScan == nil {
		return in
	}

	token := cmp.Or(in.Journal.FinalScan, in.Journal.FirstScan).Token
	scan, err := renderScan(env, snap, node, diskscan.Count, token)
	if err != nil {
		return in // starting the scan reports the error
	}

	in = in.withScanState(token, scanner.State(ctx, env, snap.Cluster, node, scan))
	if result, _ := in.Scan.Get(); result.Failed != "" {
		in.ScanStopped = scanner.CheckRetry(env, snap.Cluster, node, scan, result.Failed)
	}
	return in
}

func (in Input) withScanState(token string, state diskscan.State) Input {
	switch state.Phase {
	case diskscan.NotStarted:
	case diskscan.Pending:
		in.RunningScan = token
		in.ScanDelay = cmp.Or(state.Problem, "its container is not running")
	case diskscan.Running:
		in.RunningScan = token
		in.ScanDelay = state.Problem
		in.ScanMeasure = scanner.Measure(in.Journal.Name, state)
	case diskscan.Failed:
		in.Scan = fact.Known(ScanResult{Token: token, Failed: cmp.Or(state.Problem, "no reason is reported")})
	case diskscan.Succeeded:
		in.Scan = fact.Known(parseScanResult(token, state.Output))
	}
	return in
}

func parseScanResult(token, output string) ScanResult {
	found, err := diskscan.ParseContents(output)
	if err != nil {
		return ScanResult{Token: token, Failed: err.Error()}
	}
	return ScanResult{Token: token, Blocks: found.Blocks, Corrupted: found.Corrupted}
}

// externalIncarnation stands for every run of an external node. Its restart shows when it forgets its repair worker.
const externalIncarnation = "elsewhere"

// QueryMembers returns every node with its workers, statistics and block errors. An external node is queried only
// if it is or may become the source of the drain, if it lost its role, or if a management handle relays to it.
func QueryMembers(
	ctx context.Context, admin observe.Admin, snap observe.Snapshot, in Input, dangling *blocksync.Dangling,
	counters *observe.Counters,
) []Member {
	snap = admin.WithUndeclaredNodes(ctx, snap)
	snap = admin.WithRemoteNodes(ctx, snap)
	counters.Keep(snap.Nodes)
	q := memberQuery{admin: admin, snap: snap, journal: in.Journal, counters: counters}

	// Only the disk scan shows that a dangling block is not left on the source, and an external source is not scanned.
	mayDrainExternal := slices.ContainsFunc(snap.Nodes, func(node observe.Node) bool {
		return node.External() && in.MayBeSource(observe.RecordedID(node.GarageNode))
	})
	if !mayDrainExternal {
		q.dangling = dangling
	}

	return observe.Concurrently(snap.Nodes, func(node observe.Node) Member {
		member := Member{
			Name:     node.Name(),
			ID:       observe.RecordedID(node.GarageNode),
			External: node.Unobserved(),
			Serves:   mayServe(node),
			Remote:   node.Relayed && snap.Cluster.IsFederated(),
			Relayed:  node.Relayed,
			Unfit:    node.WhyUnfitForBlockRepair(),
			WasFull:  node.GarageNode.Status.Scrub.VolumeFullAt != nil,
		}
		if !node.Unobserved() && !member.Remote {
			member.RPCTimeout = snap.RPCTimeout()
		}

		if process, known := snap.Processes.Of(node.Name()).Get(); known {
			member.Incarnation = process.Incarnation()
		}

		query := q.direct
		if needsRelay(node, in) {
			member.External = true
			member.Incarnation = externalIncarnation
			query = q.relayed
		}

		member.State = fact.Of(query(ctx, node))
		return member
	})
}

// mayServe reports whether the node's Pod is in the S3 Service, or its next Pod would join that without the operator.
func mayServe(node observe.Node) bool {
	if node.Pod != nil && node.Pod.Labels[v1beta2.LabelS3Member] != "" {
		return true
	}
	return node.Workload != nil && render.RejoinIn(node.Workload.Template()).Serve
}

// needsRelay reports whether the node is external and may have blocks to hand over.
func needsRelay(node observe.Node, in Input) bool {
	id := observe.RecordedID(node.GarageNode)
	externalSource := node.External() && in.MayBeSource(id)
	formerOwner := node.Unobserved() && slices.Contains(in.Roleless, id)
	return externalSource || formerOwner
}

type memberQuery struct {
	admin    observe.Admin
	snap     observe.Snapshot
	journal  *Journal
	counters *observe.Counters
	// dangling is nil if every block error counts.
	dangling *blocksync.Dangling
}

func (q memberQuery) direct(ctx context.Context, node observe.Node) (MemberState, error) {
	response := q.snap.Processes.Verified(node)
	process, known := response.Get()
	if !known {
		return MemberState{}, errors.New(response.Why())
	}

	api, err := q.admin.Reach(ctx, q.snap, process.ID)
	if err != nil {
		return MemberState{}, err
	}
	return q.details(ctx, api, q.counters.Of(node), process)
}

// relayed queries an external node through a member. The node's own view of the cluster is not available.
func (q memberQuery) relayed(ctx context.Context, node observe.Node) (MemberState, error) {
	id := observe.RecordedID(node.GarageNode)
	api, relayView, err := q.admin.Relay(ctx, q.snap.Nodes, q.snap.Processes, id)
	if err != nil {
		return MemberState{}, err
	}

	info, err := api.GetNodeInfo(ctx)
	if err := checkResponder(id, info.Node, err); err != nil {
		return MemberState{}, err
	}
	return q.details(ctx, api, q.counters.Of(node), observe.Process{ID: id, Info: info.Value, Status: relayView})
}

// details reads the rest of a member's state. It must list the workers first: only counters read after a worker was
// idle include all of its work.
func (q memberQuery) details(
	ctx context.Context, api *adminapi.Client, counter *observe.Counter, p observe.Process,
) (MemberState, error) {
	workers, err := observe.PollWorkers(ctx, api.ListWorkers, func(workers []adminapi.Worker) bool {
		return q.journal.AwaitsIdleWorker(p.ID, workers)
	})
	if err := checkResponder(p.ID, workers.Node, err); err != nil {
		return MemberState{}, err
	}

	statistics, err := counter.Count(ctx, p, api.GetNodeStatistics)
	isSlow := errors.Is(err, observe.ErrSlowCount)
	if err := checkResponder(p.ID, statistics.Node, err); err != nil && !isSlow {
		return MemberState{}, err
	}

	blocks := adminapi.Answer[[]adminapi.BlockError]{Node: p.ID}
	if adminapi.ExcessBlockErrors(workers.Value) == 0 {
		blocks, err = api.ListBlockErrors(ctx)
	}
	if err := checkResponder(p.ID, blocks.Node, err); err != nil {
		return MemberState{}, err
	}

	state := MemberState{
		Info:        p.Info,
		Status:      p.Status,
		Layout:      p.Layout,
		History:     p.History,
		Workers:     workers.Value,
		Statistics:  statistics.Value,
		SlowCount:   isSlow,
		Counted:     counter.Size(),
		BlockErrors: blocks.Value,
	}

	if q.dangling != nil {
		state.Dangling = q.dangling.Trace(ctx, api, blocks).Dangling
	}

	state.Scrub, err = api.GetScrub(ctx, workers.Value)
	return state, err
}

func checkResponder(want, got adminapi.NodeID, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("node %.16s responded instead of node %.16s", got, want)
	}
	return err
}
