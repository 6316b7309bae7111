package removal

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// cordon tags the server's current configuration and then reloads it. The reload step does not cover a surplus server,
// or one that waits for a restart.
func (a Actor) cordon(ctx context.Context, snap observe.Snapshot, server observe.Server) error {
	if need := a.Changes.Of(server.Name).Need; need == reload.Reload || need == reload.Rewrite {
		return nil // the reload step has just written the tag
	}

	config, err := render.Cordon(server.ConfigMap)
	if err != nil {
		return err
	}
	if config.Data[render.ConfigKey] == server.ConfigMap.Data[render.ConfigKey] {
		const serversToReload = 1
		requestReload := a.NATS.Reloader(serversToReload)
		err = requestReload(ctx, snap.Settled.Servers[server.Name].ID) // repeated until the server reports the tag
		log.FromContext(ctx).V(1).Info("Sent reload request", "server", server.Name, "error", err)
		return nil
	}

	if err := a.Applier.ApplyAt(ctx, snap.Cluster, config, apply.At(server.ConfigMap)); err != nil {
		return err
	}

	a.Events.Action(snap.Cluster, config, "ServerCordoned", "Apply", "Excluded "+server.Name+" from stream placement")
	return nil
}

// A decision is the part of a Plan that a transaction compares.
type decision struct {
	action Action
	server string
}

// confirmAndAct takes the plan's action as a transaction. An earlier reconcile has journalled the removal's phase.
func (a Actor) confirmAndAct(ctx context.Context, plan *Plan, now metav1.Time) error {
	return transaction.Run(ctx, transaction.Steps[Input, decision]{
		Name:   fmt.Sprintf("removal action %s on %s", plan.Action, plan.Server),
		Action: decision{action: plan.Action, server: plan.Server},
		Reread: a.observeLive,
		Decide: func(live Input) []decision {
			again := Decide(live, now)
			return []decision{{action: again.Action, server: again.Server}}
		},
		Act: func(ctx context.Context, live Input) error {
			server := live.Servers.Get(plan.Server)
			if plan.Action == Evacuate {
				if w := a.moveLeadersTo(ctx, live, server); w.Blocks() {
					plan.Wait = w
					return nil
				}
			}
			return a.perform(ctx, live.Cluster, plan, server)
		},
	})
}

// observeLive builds the input without the cache.
func (a Actor) observeLive(ctx context.Context) (Input, error) {
	fresh, err := a.Reread(ctx)
	if err != nil {
		return Input{}, err
	}

	// Reading the placement takes time, during which another leader may have moved on.
	in := a.observe(ctx, fresh)
	return in, apply.CheckUnchanged(ctx, a.Live, fresh.Cluster)
}

// perform sends the plan's request. A NATS error is only reported, because the next observation shows whether the
// request must be repeated.
func (a Actor) perform(ctx context.Context, cluster *v1beta1.NatsCluster, plan *Plan, server observe.Server) error {
	membership, ok := a.NATS.Membership()
	if !ok {
		return errors.New("the system account connection cannot change the meta group")
	}

	var err error
	switch plan.Action {
	case Evacuate:
		err = membership.Evacuate(ctx, server.Name)
	case StepDown:
		err = membership.StepDown(ctx)
	case RemovePeer:
		err = membership.Remove(ctx, server.Name)
	case DeleteStatefulSet:
		return a.Delete(ctx, cluster, "StatefulSet", server.StatefulSet)
	case DeletePVC:
		return a.deletePVC(ctx, cluster, plan, server)
	case DeleteConfigMap:
		return a.Delete(ctx, cluster, "ConfigMap", server.ConfigMap)
	}

	log.FromContext(ctx).V(1).Info("Sent membership request", "server", server.Name, "action", plan.Action, "error", err)
	if err != nil { // the gate stays the same, so that an intermittent error does not restart its clock
		plan.Wait.Gate = cmp.Or(plan.Wait.Gate, wait.GateProgress)
		plan.Wait.Cause = "retrying: " + err.Error()
	}
	return nil
}

// deletePVC deletes the server's PVC. The volume of a server that was not evacuated must be retained first.
func (a Actor) deletePVC(ctx context.Context, cluster *v1beta1.NatsCluster, plan *Plan, server observe.Server) error {
	if observe.FindRemoval(plan.Journal, server.Name).AcceptServerLoss != nil {
		w, err := localvolume.Retain(ctx, a.Client, a.Live, server.PVC)
		plan.Wait = w
		if err != nil || w.Blocks() {
			return err
		}
	}
	return a.Delete(ctx, cluster, "PVC", server.PVC)
}

// Record emits an event for each phase that was entered or completed since before.
func Record(recorder events.Recorder, cluster *v1beta1.NatsCluster, before []v1beta1.RemovalStatus) {
	after := cluster.Status.Removals
	for _, entry := range after {
		if old := observe.FindRemoval(before, entry.Name); old != nil && old.Phase == entry.Phase {
			continue
		}
		recorder.Action(cluster, nil, "RemovalStep", string(entry.Phase),
			fmt.Sprintf("Server %s entered removal phase %s", entry.Name, entry.Phase))
		if entry.Phase == v1beta1.RemovalDeleting && entry.AcceptServerLoss != nil {
			recorder.Discard(cluster, nil, CauseAcknowledged, Loss(cluster, entry.Name, entry.VolumeUID))
		}
	}

	for _, entry := range before {
		if observe.FindRemoval(after, entry.Name) != nil {
			continue
		}

		if entry.Phase == v1beta1.RemovalDeleting || entry.Phase == v1beta1.RemovalRejoining {
			recorder.Action(cluster, nil, "RemovalCompleted", "Remove", "Finished removing or replacing server "+entry.Name)
		} else {
			recorder.Action(cluster, nil, "RemovalCancelled", "Remove", "Cancelled the replacement of server "+entry.Name)
		}
	}
}
