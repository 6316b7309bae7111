package workload

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// StartScaled returns the servers that were scaled by hand to one replica, and updates snap in place. They start
// together, because each needs the others for a quorum. They keep their templates, so that neither an invalid spec nor
// a pending change can keep them down. It returns their names.
func StartScaled(ctx context.Context, env step.Env, snap observe.Snapshot) ([]string, outcome.Outcome) {
	var started []string
	var errs []error
	for _, server := range snap.Known().Existing() {
		if !env.Applier.WasScaled(server.StatefulSet) || mustStayDown(snap, server.Name) {
			continue
		}

		unusable, err := checkVolumesUsable(ctx, env, snap, server)
		if err != nil || len(unusable) > 0 { // Run reports the wait
			errs = append(errs, err)
			continue
		}
		if server.ScaledToZero() {
			started = append(started, server.Name)
		}

		if env.DryRun {
			env.Applier.PreviewReplicas(server.StatefulSet)
		} else {
			errs = append(errs, start(ctx, env, snap.Cluster, server))
		}
	}

	out := step.Fail(snap.Cluster, errors.Join(errs...))
	if len(out.Waits) > 0 { // a lasting refusal must not delay the revocations in later steps
		return started, outcome.Continue().With(out.Waits...)
	}
	return started, out
}

// checkVolumesUsable returns the waits of the servers that would start on a PVC that is being exchanged or is in use.
func checkVolumesUsable(
	ctx context.Context, env step.Env, snap observe.Snapshot, starting ...observe.Server,
) ([]wait.Wait, error) {
	awaited := wait.Closed(lists.Map(starting, snap.CheckPVCProvided)...)
	shared, err := checkVolumesUnshared(ctx, env, snap.Cluster, starting...)
	return append(awaited, shared...), err
}

// mustStayDown reports whether the server's data was given up, or the server has left the meta group.
func mustStayDown(snap observe.Snapshot, server string) bool {
	hasLeft := snap.ServerInPhase(v1beta1.RemovalRemoved, v1beta1.RemovalDeleting) == server
	return hasLeft || observe.IsGivenUp(snap.Cluster, server)
}

func start(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, server observe.Server) error {
	wasStopped := server.ScaledToZero()
	if err := env.Applier.RestoreReplicas(ctx, server.StatefulSet); err != nil {
		return err
	}

	if wasStopped {
		env.Events.Action(cluster, server.StatefulSet, "ServerStarted", "Scale",
			"Started server "+server.Name+", which was scaled to zero")
	}
	return nil
}
