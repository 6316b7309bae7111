package repair

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Operation is the name of a repair in status.waits.
const Operation = "Repair"

// An Actor advances a repair.
type Actor struct {
	step.Env
	// Journal writes status.repair.
	Journal func(context.Context, *v1beta1.RepairStatus) error
}

// Result has the next status.repair and its waits.
type Result struct {
	Journal *v1beta1.RepairStatus
	Waits   []wait.Wait
}

// Run consumes the user's request and restarts at most one server. A nil result leaves the status as it is.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot) (*Result, outcome.Outcome) {
	cluster := snap.Cluster
	if _, known := snap.Servers.Get(); !known {
		return nil, outcome.Continue()
	}
	if err := a.consumeRequest(ctx, snap); err != nil {
		return nil, step.Fail(cluster, err)
	}

	journal := cluster.Status.Repair
	if a.DryRun {
		return &Result{Journal: journal}, outcome.Continue()
	}
	if journal == nil {
		return &Result{}, step.Fail(cluster, a.writeRequests(ctx, snap, nil))
	}
	if observe.IsGivenUp(cluster, journal.Server) {
		return a.abandon(ctx, snap)
	}

	remaining := repairplan.WithoutEnded(journal, replicas.Entries(cluster.Status))
	if !equality.Semantic.DeepEqual(remaining, journal) {
		return a.shorten(ctx, snap, remaining)
	}
	if int(journal.Restarts) >= len(repairplan.Steps(journal)) {
		result := afterLastStep(snap, statusTime(a.Clock.Now()))
		if err := a.endRound(ctx, snap, result.Journal); err != nil {
			return nil, step.Fail(cluster, err)
		}
		return result, outcome.Continue()
	}

	v := view{Snapshot: snap, journal: journal, step: repairplan.Steps(journal)[journal.Restarts]}
	v.unschedulable = rollout.CheckSchedulable(ctx, a.Live, v.server())
	plan := v.next()
	result := v.result(plan)
	if !equality.Semantic.DeepEqual(result.Journal, journal) {
		if err := a.Journal(ctx, result.Journal); err != nil {
			return nil, step.Fail(cluster, err)
		}
	}

	v.journal = result.Journal
	if v.journal.PodUID == "" { // no restart is due
		return result, step.Fail(cluster, a.writeRequests(ctx, snap, v.journal))
	}
	return result, step.Fail(cluster, a.restart(ctx, v))
}

// statusTime returns the time with the precision of the status.
func statusTime(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }

// result adds the remedies to the plan's wait, and reports the progress of the repair.
func (v view) result(plan repairplan.Plan) *Result {
	w := plan.Wait.On(v.step.Server)
	cluster := v.Cluster
	for _, g := range v.journal.Groups {
		leader := v.Settled.Replicas[g.GroupReference].Leader
		wrongLeader := len(g.Keep) > 0 && !slices.Contains(g.Keep, leader)
		if w.Gate == repairplan.GateLeader && len(w.Remedies) == 0 && wrongLeader {
			w = w.With(damage.StepDown(g.GroupReference, g.Keep[0]))
		}
	}

	switch {
	case w.Gate == repairplan.GateAccepted:
		w = w.With(v.acceptance().Remedy("If that is expected, and the kept server logged no damage, delete the old files"))
	case w.Gate == repairplan.GateRewound:
		w = w.With(v.skipping().Remedy("If they have read only the kept side, continue with their positions"))
	case len(w.Remedies) == 0:
		w = w.With(wait.InspectPod(cluster.Namespace, render.PodName(v.step.Server)))
	}

	w = w.With(cancelRemedy(cluster, v.journal.Server))

	operation := wait.Operation{
		Name:  Operation,
		Step:  string(v.step.Action) + " " + v.step.Server,
		Done:  int(v.journal.Restarts),
		Total: len(repairplan.Steps(v.journal)),
	}
	return &Result{Journal: &plan.Journal, Waits: operation.Running(w)}
}

func cancelRemedy(cluster *v1beta1.NatsCluster, server string) wait.Remedy {
	return wait.Do("Or cancel the repair, which keeps any files that it set aside, and request it again if damage remains",
		"kubectl", "holdfast", "repair", cluster.Name+"/"+server, "-n", cluster.Namespace, "--cancel")
}

// Request returns the annotations that request the repair of a server. choices is the value of accept-kept-replica.
func Request(server, choices string) map[string]string {
	return map[string]string{v1beta1.AnnotationRepairServer: server, v1beta1.AnnotationAcceptKeptReplica: choices}
}

// consumeRequest journals the repair-server annotation, and then removes it together with the consents.
func (a Actor) consumeRequest(ctx context.Context, snap observe.Snapshot) error {
	cluster := snap.Cluster
	journal := snap.Cluster.Status.Repair
	name, requested := cluster.Annotations[v1beta1.AnnotationRepairServer]
	switch {
	case !requested:
		return nil
	case name == v1beta1.CancelRequest:
		journal = nil
	case journal == nil:
		journal = repairplan.Accept(repairplan.Request{
			Server: name,
			Damage: replicas.Entries(cluster.Status),
			Groups: snap.Settled.Replicas,
			Keeps:  func(d v1beta1.DamagedStream, server string) bool { return damage.Keep(cluster, d, server).Given() },
		}, statusTime(a.Clock.Now()))
	}

	if err := a.Journal(ctx, journal); err != nil {
		return err
	}
	if a.DryRun {
		return nil
	}

	a.announce(cluster, name)
	return consent.Spend(ctx, a.Client, cluster,
		v1beta1.AnnotationRepairServer, v1beta1.AnnotationAcceptKeptReplica, v1beta1.AnnotationAcceptRepairStep)
}

// Refusal explains why a request starts no repair.
const Refusal = "A repair needs damage that the status reports and the running servers still show, a kept replica " +
	"that has loaded its Raft state, and no other repair in progress. A suspected stream, and any for which " +
	"status.waits asks, also needs the choice of a replica."

// announce emits the event that answers a repair request.
func (a Actor) announce(cluster *v1beta1.NatsCluster, requested string) {
	switch journal := cluster.Status.Repair; {
	case requested == v1beta1.CancelRequest:
		a.Events.Action(cluster, nil, "RepairCancelled", Operation, "Cancelled the repair. Files that were set aside remain")
	case journal == nil || journal.Server != requested:
		a.Events.Warning(cluster, nil, "RepairIgnored", Operation, fmt.Sprintf("Did not repair %q. %s", requested, Refusal))
	default:
		a.Events.Discard(cluster, nil, "a replica to keep was chosen", damage.ChosenLoss(cluster))
	}
}

// abandon ends the repair of a server that was given up. Its replacement would otherwise wait for the repair for ever.
func (a Actor) abandon(ctx context.Context, snap observe.Snapshot) (*Result, outcome.Outcome) {
	server := snap.Cluster.Status.Repair.Server
	if err := a.Journal(ctx, nil); err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}

	a.Events.Action(snap.Cluster, nil, "RepairCancelled", Operation, "Cancelled the repair, because "+server+" is lost")
	return &Result{}, step.Fail(snap.Cluster, a.writeRequests(ctx, snap, nil))
}

// shorten replaces the journal of a repair after some of its damage has ended by itself. next may be nil.
func (a Actor) shorten(
	ctx context.Context,
	snap observe.Snapshot,
	next *v1beta1.RepairStatus,
) (*Result, outcome.Outcome) {
	server := snap.Cluster.Status.Repair.Server
	if err := a.Journal(ctx, next); err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}
	if next != nil {
		return &Result{Journal: next, Waits: wait.Operation{Name: Operation}.Running()}, outcome.Continue()
	}

	a.Events.Action(snap.Cluster, nil, "RepairCancelled", Operation,
		"Ended the repair of "+server+" without a restart, because its damage is no longer reported")
	return &Result{}, step.Fail(snap.Cluster, a.writeRequests(ctx, snap, nil))
}

// endRound replaces a journal that has no steps left, and withdraws the servers' requests. next may be nil.
func (a Actor) endRound(ctx context.Context, snap observe.Snapshot, next *v1beta1.RepairStatus) error {
	server := snap.Cluster.Status.Repair.Server
	if err := a.Journal(ctx, next); err != nil {
		return err
	}
	if next == nil {
		a.Events.Action(snap.Cluster, nil, "RepairCompleted", Operation, "Finished the repair of "+server)
	}
	return a.writeRequests(ctx, snap, nil)
}

// restart deletes the journalled Pod as a transaction, if it still exists.
func (a Actor) restart(ctx context.Context, v view) error {
	pod := v.server().Pod
	if pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) != v.journal.PodUID {
		return a.writeRequests(ctx, v.Snapshot, v.journal)
	}
	if force := rollout.Force(v.Snapshot, v.step.Server); force.Given() {
		if err := force.Spend(ctx, a.Client, a.Events); err != nil {
			return err
		}
	}

	// The decision of a repair is its next journal, which names the Pod and every file to set aside.
	return transaction.Run(ctx, transaction.Steps[view, string]{
		Name:   fmt.Sprintf("repair step %s on %s", v.step.Action, v.step.Server),
		Action: asStored(*v.journal),
		Reread: func(ctx context.Context) (live view, err error) {
			live = v
			live.Snapshot, err = a.NATS.Reread(ctx)
			return live, err
		},
		Decide: func(live view) []string {
			if live.server().Pod == nil {
				return nil
			}
			return []string{asStored(live.next().Journal)}
		},
		Act: func(ctx context.Context, live view) error { return a.deletePod(ctx, live, pod) },
	})
}

// asStored returns the journal as the API server keeps it, without differences of time zone or of empty lists.
func asStored(journal v1beta1.RepairStatus) string {
	text, _ := json.Marshal(journal) // an API type always encodes
	return string(text)
}

// deletePod hands the step's request to the server, and restarts it.
func (a Actor) deletePod(ctx context.Context, v view, pod *corev1.Pod) error {
	if err := a.writeRequests(ctx, v.Snapshot, v.journal); err != nil {
		return err
	}
	if err := a.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}); err != nil {
		return client.IgnoreNotFound(err)
	}

	a.Events.Action(v.Cluster, pod, "RepairStep", string(v.step.Action),
		fmt.Sprintf("Restarting server %s for repair step %s", v.step.Server, v.step.Action))
	lost := disruption.TotalLoss(v.Snapshot, disruption.Gated, v.step.Server)
	a.Events.Discard(v.Cluster, pod, "server "+v.step.Server+" restarts", lost)
	return nil
}

// writeRequests gives each server the request of its latest step that has begun, and withdraws all others.
func (a Actor) writeRequests(ctx context.Context, snap observe.Snapshot, journal *v1beta1.RepairStatus) error {
	wanted := map[string][]byte{}
	if journal != nil {
		done := int(journal.Restarts)
		for i, s := range repairplan.Steps(journal) {
			inProgress := i == done && journal.PodUID != ""
			if i < done || inProgress {
				wanted[s.Server], _ = json.Marshal(s.Request) // it has only strings
			}
		}
	}

	for _, server := range snap.Known() {
		text := wanted[server.Name]
		if server.ConfigMap == nil || slices.Equal(server.ConfigMap.BinaryData[storecheck.RequestKey], text) {
			continue
		}

		written, err := apply.Patch(ctx, a.Client, server.ConfigMap, func(config *corev1.ConfigMap) {
			render.SetStoreCheckFile(config, storecheck.RequestKey, text)
		}, client.FieldOwner(a.Applier.Owner+"-repair"))
		if err != nil {
			return fmt.Errorf("writing the repair request of %s: %w", server.Name, err)
		}
		*server.ConfigMap = *written
	}
	return nil
}

// MoveLeaders moves the leaders of damaged streams and their consumers to a replica that is intact, or that a
// confirmed repair keeps. unlisted has further entries than those of the status. It returns the groups that a smaller
// replica still leads.
func MoveLeaders(
	ctx context.Context, env step.Env, snap observe.Snapshot, unlisted []v1beta1.DamagedStream,
) []settled.Group {
	ctx, cancel := context.WithTimeout(ctx, observe.LeadTime)
	defer cancel()
	var misled []settled.Group
	repair := damage.ConfirmedRepair(snap)
	for _, d := range slices.Concat(replicas.Entries(snap.Cluster.Status), unlisted) {
		to, consumers := repairplan.LeaderMoves(d, snap.Settled.Replicas[d.GroupReference], repair)
		for _, consumer := range consumers {
			id := settled.Group{Account: d.Account, Stream: d.Stream, Consumer: consumer}
			if to == "" {
				misled = append(misled, id)
				continue
			}
			if err := env.NATS.MoveLeader(ctx, id, to); err != nil {
				misled = append(misled, id)
				continue
			}
			env.Events.Action(snap.Cluster, nil, "LeaderMoved", "StepDown", "Moved a leader of stream "+d.Stream+" to "+to)
		}
	}
	return misled
}
