// Package stuckrestart restarts a server once if it has not loaded its streams. A server that starts while an account
// JWT is missing or expired does not start that account's Raft groups, even after it receives the JWT. The gates of a
// rollout cannot open for it, because they wait for those groups. The same holds for a server whose disk was full
// while it started: it disables JetStream, and the liveness probe does not run before the startup probe has passed.
//
// # Safety
//
// Crash: the Pod's UID is recorded on its StatefulSet before the Pod is deleted. The same Pod can be deleted again, but
// no other until the server has been ready.
//
// Stale cache or two leaders: the record has a resourceVersion precondition and the deletion a UID precondition. Both
// leaders choose the lowest ordinal.
package stuckrestart

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// startTime is the uptime below which a server may still be loading its streams.
const startTime = 30 * time.Second

// Decide returns the server to restart now, or "". No other server may be down, stopping or starting.
func Decide(snap observe.Snapshot) string {
	paused := ptr.Deref(snap.Cluster.Spec.Rollout.Paused, false)
	repairing := snap.Cluster.Status.Repair != nil
	removing := snap.ServerInPhase(v1beta1.RemovalRemoved, v1beta1.RemovalDeleting) != ""
	if paused || repairing || removing {
		return ""
	}

	servers := snap.Known().Existing()
	isDisrupted := func(s observe.Server) bool {
		starting := snap.Settled.Servers[s.Name].Uptime < startTime
		return s.Stopped() || s.Pod.DeletionTimestamp != nil || s.MarkedForRestart() || starting
	}
	if slices.ContainsFunc(servers, isDisrupted) {
		return ""
	}

	for _, server := range servers {
		if needsRestart(snap, server) && keepsData(snap, server) {
			return server.Name
		}
	}
	return ""
}

// needsRestart reports whether the server has its accounts, has not loaded a stream, and has not had its restart.
func needsRestart(snap observe.Snapshot, server observe.Server) bool {
	health := snap.Settled.Servers[server.Name].Health
	restartHelps := health.NeedsRestart() && !strings.HasSuffix(health.Problem, " corrupt") && !health.AccountMissing
	if !restartHelps || serves(server) {
		return false
	}

	uid, restarted := server.StatefulSet.Annotations[v1beta1.AnnotationRecoveryRestart]
	return !restarted || uid == string(server.Pod.UID)
}

// keepsData reports whether everything that the server stores is on a PVC, or in memory on healthy peers too.
func keepsData(snap observe.Snapshot, server observe.Server) bool {
	process := snap.Settled.Servers[server.Name]
	if len(damage.RestartLoss(snap.Cluster, server.Name)) > 0 {
		return false
	}
	if server.Ephemeral() || len(process.InMemory) > 0 {
		return false
	}

	peerIsDown := slices.ContainsFunc(snap.Known().Existing(), func(s observe.Server) bool {
		return s.Name != server.Name && !serves(s)
	})
	return process.Memory.Used == 0 || !peerIsDown
}

func serves(server observe.Server) bool { return server.WithoutSidecars().IsServing() }

// Run restarts at most one server, and removes the records of the servers that have recovered.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	if env.DryRun {
		return outcome.Continue()
	}

	for _, server := range snap.Known().Existing() {
		if _, has := server.StatefulSet.Annotations[v1beta1.AnnotationRecoveryRestart]; has && serves(server) {
			err := annotate(ctx, env, server, func(set *appsv1.StatefulSet) {
				delete(set.Annotations, v1beta1.AnnotationRecoveryRestart)
			})
			return step.Fail(snap.Cluster, err)
		}
	}

	name := Decide(snap)
	if name == "" {
		return outcome.Continue()
	}

	fresh := env.NATS.Reread(ctx)
	if Decide(fresh) != name {
		return outcome.Continue()
	}
	return step.Fail(snap.Cluster, restart(ctx, env, fresh, fresh.Known().Get(name)))
}

func restart(ctx context.Context, env step.Env, snap observe.Snapshot, server observe.Server) error {
	pod := server.Pod
	err := annotate(ctx, env, server, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationRecoveryRestart, string(pod.UID))
	})
	if err != nil {
		return err
	}
	if err := env.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("restarting %s: %w", server.Name, err))
	}

	env.Events.Action(snap.Cluster, pod, "RecoveryRestart", "Restart", fmt.Sprintf(
		"Restarting server %s once, because it reports: %s", server.Name, snap.Settled.Servers[server.Name].Health.Problem))
	return nil
}

func annotate(ctx context.Context, env step.Env, server observe.Server, change func(*appsv1.StatefulSet)) error {
	_, err := apply.Patch(ctx, env.Client, server.StatefulSet, change, client.FieldOwner(env.Applier.Owner+"-recovery"))
	if err != nil {
		return fmt.Errorf("annotating StatefulSet %s: %w", server.Name, err)
	}
	return nil
}
