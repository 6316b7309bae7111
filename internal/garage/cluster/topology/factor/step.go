package factor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/rebuild"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/resync"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

const eventReason = v1beta2.ReasonFactorMigration

// Memory contains one cluster's evidence for the current phase. The zero value is ready to use.
type Memory struct {
	phase     v1beta2.FactorMigrationPhase
	snapshots map[string]*snapshot
	rebuild   rebuild.Progress
}

// Step is the reconcile step that changes the replication factor.
type Step struct {
	topology.Inputs
	Journal  step.Journal[Plan]
	Evidence *Memory
}

// Run advances the migration by at most one phase. It returns a nil plan if the status must not change.
func (s Step) Run(ctx context.Context, snap observe.Snapshot) (*Plan, step.Result) {
	before := snap.Cluster.Status.FactorMigration
	if s.Evidence.phase != before.Phase {
		*s.Evidence = Memory{phase: before.Phase}
	}
	plan := Decide(s.observe(ctx, snap))
	if advances(before, plan.Record) || len(plan.Actions) > 0 {
		return s.confirmAndAct(ctx, snap)
	}
	if plan.TakeSnapshots {
		if err := s.Evidence.takeSnapshots(ctx, s.Env, snap); err != nil {
			return &plan, step.Fail(snap.Cluster, err)
		}
	}
	confirmed := Pending(snap.Cluster) && Input{Snapshot: snap}.unconfirmed() == ""
	return &plan, step.Result{Incomplete: confirmed || before.Running()}
}

func advances(before, after v1beta2.FactorMigration) bool {
	return before.Phase != after.Phase || before.Offline() != after.Offline()
}

func (s Step) confirmAndAct(ctx context.Context, snap observe.Snapshot) (*Plan, step.Result) {
	plan, nodes, err := step.Reread(ctx, s.Env, snap, func(ctx context.Context, live observe.Snapshot) (Plan, error) {
		return Decide(s.observe(ctx, live)), nil
	})
	if err != nil {
		return nil, step.Skip(outcome.Stale(err.Error()))
	}
	if advances(snap.Cluster.Status.FactorMigration, plan.Record) {
		if err := s.Journal.Record(ctx, plan); err != nil {
			return nil, step.Abort(err)
		}
		s.Env.Events.Action(snap.Cluster, nil, eventReason, cmp.Or(string(plan.Record.Phase), "Cancel"),
			Summary(plan.Record))
		if plan.Record.Phase == v1beta2.FactorPurging {
			lost, consent := Discards(snap.Cluster, plan.Record.FromFactor, plan.Record.ToFactor)
			s.Env.Events.Discard(snap.Cluster, nil, consent, lost)
		}
	}
	for _, action := range plan.Actions {
		node, _ := nodes.Get(action.Node)
		if err := s.act(ctx, snap, node, action); err != nil {
			return &plan, step.Fail(snap.Cluster, err)
		}
	}
	return &plan, step.Requeue(step.WhenActed, "the replication factor migration advanced")
}

// Summary describes the state of a migration for a condition or an event.
func Summary(m v1beta2.FactorMigration) string {
	if m.Phase == "" {
		return "The replication factor migration was cancelled"
	}
	summary := fmt.Sprintf("The migration from replication factor %d to %d is in phase %s",
		m.FromFactor, m.ToFactor, m.Phase)
	if m.Offline() {
		summary += ", and S3 is unavailable"
	}
	return msgfmt.Because(summary, m.Message)
}

func (s Step) act(ctx context.Context, snap observe.Snapshot, node observe.Node, action Action) (err error) {
	var note string
	switch action.Kind {
	case Stop:
		note, err = "Stopped the workload", node.Workload.Stop(ctx, s.Env.Applier)
	case StartTask:
		pod := render.MetadataTaskPod(snap.Cluster, snap.Rendered[node.Name()], s.ScanImage, action.Target)
		note, err = "Created Pod "+pod.Name, s.Env.Applier.ApplyAt(ctx, node.GarageNode, pod, apply.Precondition{})
	case DeleteTask:
		pod := &node.TaskPods[slices.IndexFunc(node.TaskPods, func(p corev1.Pod) bool { return p.Name == action.Target })]
		note, err = "Deleted Pod "+pod.Name, s.Env.Applier.Delete(ctx, pod, apply.At(pod))
	}
	if err != nil {
		return fmt.Errorf("migrating the replication factor of %s: %w", node.Name(), err)
	}
	s.Env.Events.Action(node.GarageNode, nil, eventReason, string(action.Kind), note)
	return nil
}

// observe collects the facts that the current phase needs. In the Converging phase it also launches repairs.
func (s Step) observe(ctx context.Context, snap observe.Snapshot) Input {
	in := Input{Snapshot: snap, Now: s.Env.Clock.Now(), Image: s.ScanImage}
	switch record := snap.Cluster.Status.FactorMigration; {
	case KeepsNodesStopped(record.Phase):
		s.Memory.Resync = resync.Memory{} // layout versions start again from 1
	case record.Running():
		in.Layout = layout.Decide(s.Layout(ctx, snap))
		snap.Nodes = storageNodes(snap)
		in.Unhealthy = fact.Known(health.Why(health.Members(snap), ""))
		if record.Phase == v1beta2.FactorConverging {
			in.Rebuild = fact.Known(s.verify(ctx, snap))
			in.TablesSynced, in.BlocksFetched = s.Evidence.rebuild.FirstPass()
		}
	case Pending(snap.Cluster):
		in.Layout = layout.Decide(s.Layout(ctx, snap))
		in.Unhealthy = fact.Known(health.Unstable(snap, &s.Memory.Health, in.Now))
		in.Unsynced = fact.Known(cmp.Or(
			resync.Moving(ctx, s.Env, snap, &s.Memory.Resync, in.Layout), s.query(ctx, snap, failedBlocks)))
		in.Snapshots = fact.Known(s.Evidence.missingSnapshots(snap, in.Now))
	}
	return in
}

// verify advances the repairs on the snapshot's nodes, and returns what they are waiting for.
func (s Step) verify(ctx context.Context, snap observe.Snapshot) string {
	if synced, _ := s.Evidence.rebuild.FirstPass(); !synced && snap.Cluster.Status.FactorMigration.Offline() {
		if why := s.query(ctx, snap, queuedRows); why != "" {
			s.Evidence.rebuild = rebuild.Progress{}
			return why
		}
	}
	var ids []adminapi.NodeID
	processes := observe.Processes{} // the restart of a gateway must not void the evidence
	for _, node := range snap.Nodes {
		ids, processes[node.Name()] = append(ids, observe.Recorded(node.GarageNode)), snap.Processes.Of(node.Name())
	}
	snap.Processes = processes
	return rebuild.Run(ctx, s.Env, snap, &s.Evidence.rebuild, ids, eventReason)
}

// query checks the statistics of every storage node and joins the problems.
func (s Step) query(
	ctx context.Context, snap observe.Snapshot, check func(adminapi.NodeStatistics) string,
) string {
	all := observe.Concurrently(storageNodes(snap), func(node observe.Node) string {
		api, err := s.Env.Admin.Client(ctx, node)
		if _, responds := snap.Processes.Verified(node).Get(); err != nil || !responds {
			return node.Name() + " does not respond"
		}
		statistics, err := api.GetNodeStatistics(ctx)
		if err != nil {
			return node.Name() + " did not report its statistics: " + err.Error()
		}
		if why := check(statistics.Value); why != "" {
			return node.Name() + " " + why
		}
		return ""
	})
	return msgfmt.Reasons(slices.DeleteFunc(all, func(why string) bool { return why == "" }))
}

const noStatistics = "reports no statistics, which need Garage 2.3 or later"

// failedBlocks reports resync errors, which would keep the migration from completing.
func failedBlocks(statistics adminapi.NodeStatistics) string {
	switch blocks, known := statistics.Blocks.Get(); {
	case !known:
		return noStatistics
	case blocks.ResyncErrors > 0:
		return "has blocks that fail to resync (run /garage block list-errors there)"
	}
	return ""
}

// queuedRows reports rows that a table sync would miss, such as the last writes before the node stopped.
func queuedRows(statistics adminapi.NodeStatistics) string {
	tables, known := statistics.Tables.Get()
	if !known {
		return noStatistics
	}
	for _, table := range tables {
		if table.Queued() > 0 {
			return "is indexing metadata"
		}
	}
	return ""
}
