package stuckrestart

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

const changedDisk = "its disk has changed, and only a new Pod checks it"

// An Actor restarts stuck servers.
type Actor struct {
	step.Env
	// Transport is that of agent.Client.
	Transport http.RoundTripper
}

// Run restarts at most one server, and removes the records of the servers that have recovered.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot) outcome.Outcome {
	if a.DryRun {
		return outcome.Continue()
	}

	for _, server := range snap.Known().Existing() {
		_, hasRecord := server.StatefulSet.Annotations[v1beta1.AnnotationRecoveryRestart]
		if hasRecord && hasRecovered(snap, server) {
			err := annotate(ctx, a.Env, server, func(set *appsv1.StatefulSet) {
				delete(set.Annotations, v1beta1.AnnotationRecoveryRestart)
			})
			return step.Fail(snap.Cluster, err)
		}
	}

	if err := a.writeAdvances(ctx, snap); err != nil {
		return step.Fail(snap.Cluster, err)
	}

	volumes := a.measure(ctx, snap)
	name := Decide(snap, volumes)
	if name == "" {
		return outcome.Continue()
	}

	// The restart records itself on the StatefulSet, whose resourceVersion also fences it.
	err := transaction.Run(ctx, transaction.Steps[observe.Snapshot, string]{
		Name:   "the restart of " + name,
		Action: name,
		Reread: a.NATS.Reread,
		Decide: func(live observe.Snapshot) []string { return []string{Decide(live, volumes)} },
		Act: func(ctx context.Context, live observe.Snapshot) error {
			server := live.Known().Get(name)
			if rollout.CheckSchedulable(ctx, a.Live, server).Blocks() {
				return nil // it still counts for its other groups, and its own wait calls the user
			}
			return restart(ctx, a.Env, live, server)
		},
	})
	return step.Fail(snap.Cluster, err)
}

// RestartUnchecked replaces at most one Pod whose disk has changed. It needs no record, because the next Pod starts on
// the disk that it finds, or refuses it in its init container.
func (a Actor) RestartUnchecked(ctx context.Context, snap observe.Snapshot) outcome.Outcome {
	name := DecideUnchecked(snap)
	if name == "" || a.DryRun {
		return outcome.Continue()
	}

	err := transaction.Run(ctx, transaction.Steps[observe.Snapshot, string]{
		Name:   "the restart of " + name,
		Action: name,
		Reread: a.NATS.Reread,
		Decide: func(live observe.Snapshot) []string { return []string{DecideUnchecked(live)} },
		Act: func(ctx context.Context, live observe.Snapshot) error {
			return deletePod(ctx, a.Env, live, name, changedDisk)
		},
	})
	return step.Fail(snap.Cluster, err)
}

// measure asks the sidecars of the servers that may have run out of space. It sends nothing to a healthy cluster.
func (a Actor) measure(ctx context.Context, snap observe.Snapshot) Volumes {
	suspects := lists.Filter(snap.Known().Running(), func(server observe.Server) bool {
		health := snap.Settled.Servers[server.Name].Health
		return server.HasScrub() && (health.RanOutOfSpace() || health.JetStreamDisabled())
	})

	spaces := make([]agent.Space, len(suspects))
	errs := make([]error, len(suspects))
	observe.Concurrently(ctx, len(suspects), func(i int) {
		sidecar := agent.Client{Transport: a.Transport, URL: suspects[i].ScrubURL(), Token: string(suspects[i].Pod.UID)}
		spaces[i], errs[i] = sidecar.Space(ctx)
	})

	volumes := Volumes{}
	for i, server := range suspects {
		if !errors.Is(errs[i], agent.ErrOutdated) {
			volumes[server.Name] = spaces[i]
		}
	}
	return volumes
}

func restart(ctx context.Context, env step.Env, snap observe.Snapshot, server observe.Server) error {
	pod := server.Pod
	err := annotate(ctx, env, server, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationRecoveryRestart, string(pod.UID))
	})
	if err != nil {
		return err
	}

	if awaitsDiskID(snap, server) {
		return deletePod(ctx, env, snap, server.Name, changedDisk)
	}
	if streams := snap.Advanceable(server); len(streams) > 0 {
		return deletePod(ctx, env, snap, server.Name,
			"the replicas of "+snap.Settled.Replicas[streams[0]].Title+" wait for messages that none of them has")
	}
	return deletePod(ctx, env, snap, server.Name, "it reports: "+snap.Settled.Servers[server.Name].Health.Problem)
}

func deletePod(ctx context.Context, env step.Env, snap observe.Snapshot, server, cause string) error {
	pod := snap.Known().Get(server).Pod
	if err := env.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("restarting %s: %w", server, err))
	}

	env.Events.Action(snap.Cluster, pod, "RecoveryRestart", "Restart",
		fmt.Sprintf("Restarting server %s once, because %s", server, cause))
	lost := disruption.StartLoss(snap.Known().Get(server), snap.Settled)
	env.Events.Discard(snap.Cluster, pod, "server "+server+" restarts", lost)
	return nil
}

func annotate(ctx context.Context, env step.Env, server observe.Server, change func(*appsv1.StatefulSet)) error {
	_, err := apply.Patch(ctx, env.Client, server.StatefulSet, change, client.FieldOwner(env.Applier.Owner+"-recovery"))
	if err != nil {
		return fmt.Errorf("annotating StatefulSet %s: %w", server.Name, err)
	}
	return nil
}
