// Package metadatarepair replaces the damaged metadata database of a storage node (see ADR 52 in docs/adr).
//
// # Guarantees
//
// A repair starts only on request. The node keeps its ID, its layout and its blocks. Its database is set aside while
// it is stopped. It starts empty if intact peers have every row. Otherwise the user chooses a snapshot that has passed
// a check. It joins the S3 Service after its tables have caught up. Package monitor then verifies its blocks.
//
// # Crash safety
//
// The journal is in the GarageNode's status, and no other step starts the node before the step CatchingUp. Each action
// is decided again from live state. The task records the repair's ID on the volume, so a repeated or delayed Pod leaves
// the new database alone. A request names the Pod from before the repair, so applying it again has no effect.
package metadatarepair

import (
	"context"
	"errors"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// notes has the event of each action.
var notes = map[Next]string{
	Begin:      "Started to repair the metadata database",
	Stop:       "Stopped the node",
	StartTask:  "Started a Pod on the node's volumes",
	DeleteTask: "Deleted the Pod of the cancelled repair",
	Refill:     "The database is set aside, and the peers refill an empty one",
	Restore:    "The database is set aside, and replaced as the user has chosen",
	Restart:    "The node starts again, outside the S3 Service",
	Finish:     "The node has caught up, which ends the repair",
	Abandon:    "The repair ended without success",
}

// WithUnschedulable returns the snapshot with Unschedulable. It sends no request unless a repair is about to begin.
func WithUnschedulable(ctx context.Context, live client.Reader, snap observe.Snapshot) observe.Snapshot {
	snap.Unschedulable = map[string]wait.Wait{}
	for _, node := range snap.Nodes {
		if node.RepairRequest().Given() && !node.Repairing() {
			snap.Unschedulable[node.Name()] = rollout.CheckSchedulable(ctx, live, snap, node)
		}
	}
	return snap
}

// Run takes the next action of at most one repair.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	for _, node := range snap.Nodes {
		s := examine(snap, node, env.Clock.Now())
		if err := env.DeletePodsExcept(ctx, node.RepairPods, s.task); err != nil {
			return step.Fail(snap.Cluster, err)
		}

		next := Decide(s.Input)
		note, isAction := notes[next]
		if !isAction || s.isUnderWay(next) {
			continue
		}

		if err := s.confirmAndAct(ctx, env, snap, next); err != nil {
			return step.Fail(snap.Cluster, err)
		}

		env.Events.Action(node.GarageNode, nil, "MetadataRepair", string(next), note)
		return outcome.Retry(step.WhenActed, "the repair advanced")
	}

	return outcome.Continue()
}

// confirmAndAct takes the action as a transaction. The GarageNode has the journal, so it must be unchanged too.
func (s *subject) confirmAndAct(ctx context.Context, env step.Env, snap observe.Snapshot, next Next) error {
	name := fmt.Sprintf("repair action %s on %s", next, s.node.Name())
	return transaction.Run(ctx, transaction.Steps[step.Live[Input], Next]{
		Name:   name,
		Action: next,
		Reread: step.Reread(env, snap, func(_ context.Context, live observe.Snapshot) (Input, error) {
			node, exists := live.Nodes.Get(s.node.Name())
			if !exists || node.GarageNode.ResourceVersion != s.node.GarageNode.ResourceVersion {
				return Input{}, transaction.Stale("the GarageNode was modified")
			}
			return examine(live, node, env.Clock.Now()).Input, nil
		}),
		Decide: func(live step.Live[Input]) []Next { return []Next{Decide(live.Input)} },
		Act: func(ctx context.Context, _ step.Live[Input]) error {
			if err := s.act(ctx, env, snap, next); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		},
	})
}

// isUnderWay reports whether the action was taken, and only waits for a Pod to terminate.
func (s *subject) isUnderWay(next Next) bool {
	switch {
	case next != Stop:
		return next == DeleteTask && s.task.DeletionTimestamp != nil
	case s.node.GarageNode.InPool():
		return s.node.Pod.DeletionTimestamp != nil
	}
	return s.node.Workload == nil
}

func (s *subject) act(ctx context.Context, env step.Env, snap observe.Snapshot, next Next) error {
	node := s.node
	switch {
	case next == Stop && node.GarageNode.InPool():
		return backing.DeletePod(ctx, env.Applier, node.Pod)
	case next == Stop:
		return node.Workload.Stop(ctx, env.Applier)
	case next == DeleteTask:
		return env.Applier.Delete(ctx, s.task, apply.At(s.task))
	case next == StartTask:
		rendered, known := snap.Rendered[node.Name()]
		if !known || env.OperatorImage == "" {
			return errors.New("the node needs a valid spec, and the operator needs --operator-image")
		}
		_, err := env.Applier.Apply(ctx, node.GarageNode, render.RepairPod(node.GarageNode, rendered, env.OperatorImage))
		return err
	}

	return s.record(ctx, env, next)
}

// record writes the journal. It fails with a conflict if the GarageNode has changed.
func (s *subject) record(ctx context.Context, env step.Env, next Next) error {
	object := s.node.GarageNode
	journal := s.node.GarageNode.Status.Repair
	switch next {
	case Begin:
		journal = v1beta1.MetadataRepair{ID: s.Now.UTC().Format("20060102150405"), Step: v1beta1.RepairPreparing}
	case Refill:
		journal.Step = v1beta1.RepairReplacing
	case Restore:
		journal.Step = v1beta1.RepairReplacing
		if s.Choice != NoSnapshot {
			journal.Snapshot = s.Choice
		}
		given := s.consentTo(s.Choice)
		env.Events.Discard(object, nil, "the annotation "+given.Key+" permits it", given.Loss)
	case Restart:
		journal.Step = v1beta1.RepairCatchingUp
	default: // Finish or Abandon
		journal = v1beta1.MetadataRepair{}
		err := consent.Spend(ctx, env.Client, object,
			v1beta2.AnnotationRepairMetadata, v1beta2.AnnotationAcceptMetadataLoss)
		if err != nil {
			return err
		}
	}

	return env.EditStatus(ctx, object, func(status *v1beta1.GarageNodeStatus) { status.Repair = journal })
}
