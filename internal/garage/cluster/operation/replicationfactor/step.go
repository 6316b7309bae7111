package replicationfactor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const eventReason = v1beta2.ReasonFactorMigration

// Memory contains one cluster's evidence for the current phase.
type Memory struct {
	// Health, Resync and Counters are shared with the other operations, and must be set.
	Health   *health.Memory
	Resync   *blocksync.Memory
	Counters *observe.Counters

	phase     v1beta2.FactorMigrationPhase
	snapshots map[string]*snapshot
	rebuild   verify.Progress
}

// Run advances the migration by at most one phase. It returns a nil plan if the status must not change.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, build layout.Builder, memory *Memory,
	journal step.Journal[Plan],
) (*Plan, outcome.Outcome) {
	before := snap.Cluster.Status.FactorMigration
	if memory.phase != before.Phase {
		*memory = Memory{Health: memory.Health, Resync: memory.Resync, Counters: memory.Counters, phase: before.Phase}
	}

	plan := Decide(memory.observe(ctx, env, snap, build))
	if advances(before, plan.Record) || len(plan.Actions) > 0 {
		reread := step.Reread(env, snap, func(ctx context.Context, live observe.Snapshot) (Input, error) {
			return memory.observe(ctx, env, live, build), nil
		})
		return confirmAndAct(ctx, env, snap, plan, reread, journal)
	}

	if plan.TakeSnapshots {
		if err := memory.takeSnapshots(ctx, env, snap); err != nil {
			return &plan, step.Fail(snap.Cluster, err)
		}
	}

	confirmed := Pending(snap.Cluster) && !Input{Snapshot: snap}.checkConfirmed().Blocks()
	return &plan, outcome.Outcome{Incomplete: confirmed || before.Running()}
}

// advances reports whether the migration enters another phase, or S3 goes offline or comes back.
func advances(before, after v1beta2.FactorMigration) bool {
	return before.Phase != after.Phase || before.Offline() != after.Offline()
}

// An advance is what one reconcile does to a migration: the state that it records, and the actions that follow.
type advance struct {
	phase   v1beta2.FactorMigrationPhase
	offline bool
	actions []Action
}

func (p Plan) advance() advance {
	return advance{phase: p.Record.Phase, offline: p.Record.Offline(), actions: p.Actions}
}

// confirmAndAct advances the migration as a transaction. A phase is recorded only after the second decision, because
// that write is what commits the migration to it. It is then the journal of the phase's actions.
func confirmAndAct(
	ctx context.Context, env step.Env, snap observe.Snapshot, plan Plan, reread step.Rereader[Input],
	journal step.Journal[Plan],
) (*Plan, outcome.Outcome) {
	var again Plan
	var recorded *Plan
	err := transaction.Run(ctx, transaction.Steps[step.Live[Input], advance]{
		Name:   "the next step of the replication factor migration",
		Action: plan.advance(),
		Reread: reread,
		Decide: func(live step.Live[Input]) []advance {
			again = Decide(live.Input)
			return []advance{again.advance()}
		},
		Act: func(ctx context.Context, live step.Live[Input]) error {
			if err := recordPhase(ctx, env, snap.Cluster, again, journal); err != nil {
				return err
			}

			recorded = &again
			for _, action := range again.Actions {
				node, _ := live.Nodes.Get(action.Node)
				if err := act(ctx, env, snap, node, action); err != nil {
					return err
				}
			}
			return nil
		},
	})
	if err != nil {
		return recorded, step.Fail(snap.Cluster, err)
	}
	return recorded, outcome.Retry(step.WhenActed, "the replication factor migration advanced")
}

// recordPhase writes the plan to the status if the migration advances.
func recordPhase(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, plan Plan, journal step.Journal[Plan],
) error {
	if !advances(cluster.Status.FactorMigration, plan.Record) {
		return nil
	}
	if err := journal.Record(ctx, plan); err != nil {
		return &transaction.JournalError{Name: "the phase of the migration", Cause: err}
	}

	env.Events.Action(cluster, nil, eventReason, cmp.Or(string(plan.Record.Phase), "Cancel"), Summary(plan.Record))
	if plan.Record.Phase == v1beta2.FactorPurging {
		lost, consent := Discards(cluster, plan.Record.FromFactor, plan.Record.ToFactor)
		env.Events.Discard(cluster, nil, consent, lost)
	}
	return nil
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

func act(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, action Action) error {
	var (
		note string
		err  error
	)

	switch action.Kind {
	case Stop:
		note = "Stopped the workload"
		err = node.Workload.Stop(ctx, env.Applier)
	case Correct:
		note = "Restored the workload"
		err = node.Workload.Update(ctx, env.Applier, snap.Rendered[node.Name()])
	case StartTask:
		pod := render.MetadataTaskPod(snap.Cluster, snap.Rendered[node.Name()], env.OperatorImage, action.Target)
		note = "Created Pod " + pod.Name
		err = env.Applier.ApplyAt(ctx, node.GarageNode, pod, apply.Precondition{})
	case DeleteTask:
		i := slices.IndexFunc(node.TaskPods, func(p corev1.Pod) bool { return p.Name == action.Target })
		pod := &node.TaskPods[i]
		note = "Deleted Pod " + pod.Name
		err = env.Applier.Delete(ctx, pod, apply.At(pod))
	}

	if err != nil {
		return fmt.Errorf("migrating the replication factor of %s: %w", node.Name(), err)
	}

	env.Events.Action(node.GarageNode, nil, eventReason, string(action.Kind), note)
	return nil
}

// observe collects the facts that the current phase needs. In the Converging phase it also launches repairs.
func (m *Memory) observe(ctx context.Context, env step.Env, snap observe.Snapshot, build layout.Builder) Input {
	in := Input{Snapshot: snap, Now: env.Clock.Now(), Image: env.OperatorImage}
	record := snap.Cluster.Status.FactorMigration
	switch {
	case KeepsNodesStopped(record.Phase):
		*m.Resync = blocksync.Memory{} // layout versions start again from 1
	case record.Running():
		in.Layout = layout.Decide(build(ctx, snap))
		in.Drifted = driftedNodes(env.Applier, snap)
		in.PVCProblems = pvcProblems(ctx, env.Live, snap)
		snap.Nodes = storageNodes(snap)
		in.Unhealthy = fact.Known(health.WhyUnhealthy(health.Members(snap)))
		if record.Phase == v1beta2.FactorConverging {
			in.Rebuild = fact.Known(m.verify(ctx, env, snap))
			in.TablesSynced, in.BlocksFetched = m.rebuild.Copied()
		}
	case Pending(snap.Cluster):
		in.Layout = layout.Decide(build(ctx, snap))
		in.Unhealthy = fact.Known(health.ObserveStability(snap, m.Health, in.Now))
		moving := blocksync.CheckAllMoved(ctx, env, snap, m.Resync, in.Layout)
		failed := m.query(ctx, env, snap, m.checkBlockErrors)
		in.Unsynced = fact.Known(mostUrgent(moving, failed))
		in.Contents = readContents(ctx, env, snap)
		in.Snapshots = fact.Known(m.checkSnapshots(snap, in.Now))
		in.SnapshotRequested = m.requestedSnapshots(in.Now)
		if len(wait.Check(in, specChecks...)) == 0 {
			in.PVCProblems = pvcProblems(ctx, env.Live, snap)
			in.Rejected = whyTaskRejected(in, func(node observe.Node, pod *corev1.Pod) error {
				return env.Applier.Try(ctx, node.GarageNode, pod)
			})
		}
	}

	return in
}

// driftedNodes returns the set of nodes whose workload is known to differ from the rendered one.
func driftedNodes(applier *apply.Applier, snap observe.Snapshot) map[string]bool {
	drifted := map[string]bool{}
	for _, node := range snap.Nodes {
		desired := snap.Rendered[node.Name()]
		if node.Workload != nil && desired.StatefulSet != nil {
			matches, err := node.Workload.Matches(applier, desired)
			drifted[node.Name()] = err == nil && !matches
		}
	}
	return drifted
}

// pvcProblems returns Input.PVCProblems. A node that has never run has nothing to lose, and may have no PVCs yet.
func pvcProblems(ctx context.Context, live client.Reader, snap observe.Snapshot) map[string]wait.Wait {
	problems := map[string]wait.Wait{}
	running := snap.Cluster.Status.FactorMigration.Running()
	for _, node := range snap.Nodes {
		if mayStop := !running || !isWorking(snap, node); mayStop && !node.Unscheduled() {
			problems[node.Name()] = rollout.CheckPVCs(ctx, live, snap, node)
		}
		if !running && !problems[node.Name()].Blocks() {
			problems[node.Name()] = rollout.CheckSchedulable(ctx, live, snap, node)
		}
	}
	return problems
}

// whyTaskRejected finds a policy that rejects a task Pod, before the nodes stop. It ignores quotas, because the task
// Pods run instead of the Garage Pods. The specChecks must have passed.
func whyTaskRejected(in Input, dryRun func(observe.Node, *corev1.Pod) error) string {
	const dryRunPurgeID = "try" // the name of a task Pod needs an ID, which the migration gets only when it starts
	cluster := in.Cluster.DeepCopy()
	cluster.Status.FactorMigration.PurgeID = dryRunPurgeID
	rejections := observe.Concurrently(members(in.Snapshot), func(node observe.Node) string {
		rendered := in.Rendered[node.Name()]
		if render.EphemeralMetadata(rendered.StatefulSet.Spec.Template.Spec) {
			return ""
		}
		err := dryRun(node, render.MetadataTaskPod(cluster, rendered, in.Image, render.TaskProbeMetadata))
		if err == nil || strings.Contains(err.Error(), "exceeded quota") {
			return ""
		}
		return "the API server would reject the task Pod of " + node.Name() + ": " + err.Error()
	})
	return cmp.Or(rejections...) // the first that is not empty
}

// verify advances the repairs on the snapshot's nodes, and returns what they are waiting for.
func (m *Memory) verify(ctx context.Context, env step.Env, snap observe.Snapshot) wait.Wait {
	synced, _ := m.rebuild.Copied()
	if !synced && snap.Cluster.Status.FactorMigration.Offline() {
		if closed := m.query(ctx, env, snap, checkRowsIndexed); closed.Blocks() {
			m.rebuild = verify.Progress{}
			return closed
		}
	}

	ids := lists.Map(snap.Nodes, func(node observe.Node) adminapi.NodeID { return observe.RecordedID(node.GarageNode) })
	task := verify.Task{Losses: ids, EventReason: eventReason}
	return verify.Advance(ctx, env, snap, &m.rebuild, task)
}

// mostUrgent returns the closed gate with the least patience, so that bulk work does not hide a failure.
func mostUrgent(waits ...wait.Wait) wait.Wait {
	waits = wait.Closed(waits...)
	if len(waits) == 0 {
		return wait.Wait{}
	}
	return slices.MinFunc(waits, func(a, b wait.Wait) int { return cmp.Compare(a.Gate.Patience, b.Gate.Patience) })
}

// query checks the statistics of every storage node. It puts the node's name before the cause that check returns.
func (m *Memory) query(
	ctx context.Context, env step.Env, snap observe.Snapshot,
	check func(context.Context, *adminapi.Client, adminapi.NodeStatistics) wait.Wait,
) wait.Wait {
	perNode := observe.Concurrently(storageNodes(snap), func(node observe.Node) wait.Wait {
		api, err := env.Admin.Client(ctx, node)
		process, responds := snap.Processes.Verified(node).Get()
		if err != nil || !responds {
			return layout.GateAnswers.Closed("does not respond").On(node.Name())
		}

		statistics, err := m.Counters.Of(node).Count(ctx, process, api.GetNodeStatistics)
		if errors.Is(err, observe.ErrSlowCount) {
			statistics.Value, err = queuesOfWorkers(ctx, api)
		}
		if err != nil {
			return layout.GateAnswers.Closedf("did not report its statistics: %v", err).On(node.Name())
		}
		return check(ctx, api, statistics.Value).On(node.Name())
	})

	closed := mostUrgent(perNode...)
	if !closed.Blocks() {
		return closed
	}

	advisor := layout.NewAdvisor(snap)
	name := closed.Members[0]
	closed.Cause = name + " " + closed.Cause
	if closed.Gate == layout.GateErrors {
		return closed.With(advisor.Garage("List the errors", name, "block", "list-errors"))
	}
	return advisor.Inspect(closed)
}

// queuesOfWorkers stands in for the statistics of a node that is slow to count. It has only the failed blocks and the
// queued rows, which the workers report too.
func queuesOfWorkers(ctx context.Context, api *adminapi.Client) (adminapi.NodeStatistics, error) {
	workers, err := api.ListWorkers(ctx)
	var blocks adminapi.BlockStatistics
	if adminapi.MayHaveBlockErrors(workers.Value) {
		blocks.ResyncErrors = 1 // checkBlockErrors then lists them
	}
	tables := map[string]adminapi.TableStatistics{"longest": {MerkleQueue: adminapi.UnindexedRows(workers.Value)}}
	return adminapi.NodeStatistics{Blocks: fact.Known(blocks), Tables: fact.Known(tables)}, err
}

func noStatistics(why string) wait.Wait {
	return GateStatistics.Closed("reports no counts: " + why).With(wait.EditSpec("Set spec.image to a release of Garage"))
}

// checkBlockErrors reports resync errors, which would keep the migration from completing.
func (m *Memory) checkBlockErrors(
	ctx context.Context, api *adminapi.Client, statistics adminapi.NodeStatistics,
) wait.Wait {
	blocks, known := statistics.Blocks.Get()
	switch {
	case !known:
		return noStatistics(statistics.Blocks.Why())
	case blocks.ResyncErrors == 0:
		return wait.Wait{}
	}

	counted, lease := memlimit.Open(ctx) // the list is not kept
	defer lease.Release()

	failed, err := api.ListBlockErrors(counted)
	if adminapi.IgnoreTooLarge(err) != nil {
		return layout.GateAnswers.Closedf("did not report its block errors: %v", err)
	}

	dangling := m.Resync.Dangling.Trace(ctx, api, failed).Dangling
	if adminapi.IsTooLarge(err) || dangling < len(failed.Value) {
		return layout.GateErrors.Closed("has blocks that fail to resync")
	}
	return wait.Wait{}
}

// checkRowsIndexed reports rows that a table sync would miss, such as the last writes before the node stopped.
func checkRowsIndexed(_ context.Context, _ *adminapi.Client, statistics adminapi.NodeStatistics) wait.Wait {
	tables, known := statistics.Tables.Get()
	if !known {
		return noStatistics(statistics.Tables.Why())
	}

	for _, table := range tables {
		if table.Queued() > 0 {
			return GateIndexed.Closed("is indexing metadata")
		}
	}
	return wait.Wait{}
}
