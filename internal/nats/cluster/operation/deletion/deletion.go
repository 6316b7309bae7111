// Package deletion uses a finalizer to block deletion of a JetStream cluster that still has streams. PVCs are always
// retained; the finalizer protects availability and in-memory streams.
//
// The finalizer is added before the first server is created. It is removed only when every server reports no streams,
// no server remains, no server ever ran, or the user sets the force-delete annotation. An unresponsive server may have
// the only replica of a stream, so it blocks deletion. So does a server that has not loaded an account or a stream, and
// one with only its PVC left while others run.
//
// A waiting deletion can be cancelled without stopping a server. Applying the manifest again makes Cancel replace the
// NatsCluster with a new one, which takes the objects back (ADR 0039). An orphan deletion finishes at once.
//
// Deleted servers remain in the meta group. A member of a supercluster therefore also waits until the online servers of
// the other members are a majority of that group.
//
// # Safety
//
// Crash: each action is one write, derived from observed state. Stale cache: the servers' objects are read from the API
// server, and the write has a resourceVersion precondition. Two leaders: that precondition fails one of them.
//
// A crash in Cancel either repeats it, or leaves running servers that the next apply takes back.
//
// Three cases are not covered: a stream created between the last observation and the write, another member that was
// deleted but still runs, and foreground deletion, where Kubernetes deletes dependents regardless of finalizers.
package deletion

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Cluster and Namespace identify the NatsCluster.
	Cluster, Namespace string
	// JetStream is true if the spec enables JetStream, or a server that the cluster takes back has it.
	JetStream bool
	// HasFinalizer and Deleting are true if the NatsCluster has the finalizer and a deletion timestamp, respectively.
	HasFinalizer, Deleting bool
	// NeverReady is true if no server has ever been ready. JetStream can then still be disabled.
	NeverReady bool
	// Forced is true if the force-delete annotation is set.
	Forced bool
	// Orphaned is true if the servers have StatefulSets but the cluster controls none, so that its deletion stops none.
	Orphaned bool
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
	// EverUp marks the servers that status records as having run.
	EverUp map[string]bool
	// Streams lists all streams as account/stream, sorted. It is unknown if any server does not respond.
	Streams fact.Fact[[]string]
	// Settled supplies the members of the meta group. It comes from the same observation as Streams.
	Settled settled.Verdict
}

// Action is a change to the finalizer.
type Action string

const (
	// AddFinalizer protects the cluster from deletion.
	AddFinalizer Action = "AddFinalizer"
	// RemoveFinalizer allows the deletion to complete.
	RemoveFinalizer Action = "RemoveFinalizer"
)

// Plan is the finalizer change to make, or the reason why deletion is blocked.
type Plan struct {
	// Action is empty if the finalizer needs no change.
	Action Action
	// Wait blocks the deletion.
	Wait wait.Wait
	// Loss is what a forced deletion discards. Only Run sets it.
	Loss loss.Loss
}

var (
	// gateEmpty waits for the streams of a deleted NatsCluster to be moved or deleted.
	gateEmpty = wait.Gate{Name: "ClusterEmpty", Reason: v1beta1.ReasonJetStreamDataRemains}
	// gateObserved waits for every server of a deleted NatsCluster to report its streams.
	gateObserved = wait.Gate{
		Name: "ClusterStreamsListed", Patience: wait.Brief, Reason: v1beta1.ReasonObservationFailed,
	}
	// gateQuorum waits for the other members of a supercluster to have a quorum without the deleted NatsCluster.
	gateQuorum = wait.Gate{Name: "QuorumWithoutCluster", Reason: v1beta1.ReasonNeededForQuorum}
)

// Decide returns whether to add, keep or remove the finalizer.
func Decide(in Input) Plan {
	switch {
	case !in.Deleting && in.JetStream && !in.HasFinalizer:
		return Plan{Action: AddFinalizer}
	case in.HasFinalizer && !in.JetStream && in.NeverReady:
		return Plan{Action: RemoveFinalizer}
	case !in.Deleting || !in.HasFinalizer:
		return Plan{}
	case in.Forced || in.Orphaned:
		return Plan{Action: RemoveFinalizer}
	}
	return in.checkServers()
}

// checkServers decides whether a cluster that is being deleted may still have streams.
func (in Input) checkServers() Plan {
	servers, known := in.Servers.Get()
	switch {
	case !known:
		return in.notObserved(in.Servers.Why())
	case len(servers.Running()) == 0 || in.neverUp(servers):
		return Plan{Action: RemoveFinalizer}
	}

	if gone := in.missingServers(servers); len(gone) > 0 {
		return in.notObserved(fmt.Sprintf("%s cannot answer without a Pod", msgfmt.Names(gone)))
	}
	if plan := in.checkStreams(); plan.Wait.Blocks() {
		return plan
	}

	for _, server := range servers {
		if w := server.CheckDowngrade(); w.Blocks() {
			return in.notObserved(w.Cause, w.Remedies...)
		}
	}
	return in.checkQuorum(servers)
}

// checkQuorum allows deletion only if the other members of a supercluster can elect a meta leader without this one.
// Offline members block too, because they may only be partitioned.
func (in Input) checkQuorum(servers observe.Servers) Plan {
	own := servers.Names()
	others, online := in.Settled.MetaPeersExcept(own...)
	total := len(in.Settled.MetaPeers)
	keepsMajority := 2*online > total
	if others == 0 || keepsMajority {
		return Plan{Action: RemoveFinalizer}
	}

	advice := "Scale this cluster down, or another member up"
	if online < others {
		advice = "Restore the offline servers, or remove them from the meta group: " + msgfmt.Names(in.Settled.MetaOffline)
	}

	return Plan{Wait: gateQuorum.Closedf("Deleting NATS cluster %s would stop the JetStream API in the supercluster, "+
		"with %d of %d meta group servers left online", in.Cluster, online, total).With(
		wait.Do(advice), in.force().Remedy("If you are deleting every member, force the deletion"))}
}

// missingServers returns the servers that ran before but have no StatefulSet or Pod. Their PVCs may contain streams.
func (in Input) missingServers(servers observe.Servers) []string {
	var gone []string
	for _, name := range slices.Sorted(maps.Keys(in.EverUp)) {
		if server := servers.Get(name); in.EverUp[name] && server.StatefulSet == nil && server.Pod == nil {
			gone = append(gone, name)
		}
	}
	return gone
}

// checkStreams allows deletion only if the cluster is known to have no streams.
func (in Input) checkStreams() Plan {
	streams, known := in.Streams.Get()
	switch {
	case !known:
		return in.notObserved(in.Streams.Why())
	case len(streams) == 0:
		return Plan{Action: RemoveFinalizer}
	}

	count := fmt.Sprintf("%d streams are", len(streams))
	if len(streams) == 1 {
		count = "1 stream is"
	}

	return in.block(gateEmpty.Closedf("%s on NATS cluster %s: %s", count, in.Cluster, msgfmt.Names(streams)).With(
		wait.Do("Move the streams to another NATS cluster")))
}

func (in Input) notObserved(why string, remedies ...wait.Remedy) Plan {
	return in.block(gateObserved.Closedf("Cannot list the streams on NATS cluster %s: %s", in.Cluster, why).
		With(remedies...))
}

// block adds the remedies of cancelling and of forcing the deletion.
func (in Input) block(w wait.Wait) Plan {
	force := in.force()
	return Plan{Wait: w.With(wait.Do("To keep the cluster, apply its manifest again; with a tool other than Flux or "+
		"kubectl, first orphan the servers", wait.Kubectl("delete", force.On, "--cascade=orphan")...),
		force.Remedy("Or delete the cluster anyway"))}
}

func (in Input) force() consent.Consent {
	return consent.Consent{
		On:    consent.Object(v1beta1.KindNatsCluster, in.Namespace, in.Cluster, nil),
		Key:   v1beta1.AnnotationForceDelete,
		Token: consent.True,
		Loss:  loss.Loss{loss.Whole("the streams without a PVC of NATS cluster", in.Cluster)},
	}
}

// isForced reports whether force-delete has any value but "false". The API does not require a value.
func isForced(cluster *v1beta1.NatsCluster) bool {
	value, set := cluster.Annotations[v1beta1.AnnotationForceDelete]
	hasNoValue := set && strings.TrimSpace(value) == ""
	return hasNoValue || consent.Value(cluster, v1beta1.AnnotationForceDelete) != ""
}

// neverUp reports whether no server is running or has ever run. A server that has been ready can have run without ever
// answering the controller.
func (in Input) neverUp(servers observe.Servers) bool {
	return !slices.ContainsFunc(servers, func(server observe.Server) bool {
		mayHaveRun := !in.NeverReady && (server.HasRun() || server.PVC != nil)
		return in.EverUp[server.Name] || !server.Stopped() || mayHaveRun
	})
}

// forcedLoss returns every stream that is not on a PVC.
func forcedLoss(snap observe.Snapshot) loss.Loss {
	lost := rollout.TotalLoss(snap, rollout.Ungated)
	servers := snap.Known().Running()
	switch { // the observation counts only the streams with one replica
	case len(servers) < 2:
		return lost
	case slices.ContainsFunc(servers, observe.Server.Ephemeral):
		return append(lost, loss.Unknown("NATS cluster", snap.Cluster.Name, "replicated stream"))
	}
	return append(lost, loss.Unknown("NATS cluster", snap.Cluster.Name, "replicated memory stream"))
}

// CauseForced is the cause of Plan.Loss.
const CauseForced = "the deletion is forced"

// Run adds or removes the finalizer. Its outcome is outcome.Wait once nothing blocks the deletion. A blocked cluster is
// still reconciled, because moving streams can take weeks and certificates may expire meanwhile.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) (Plan, outcome.Outcome) {
	cluster := snap.Cluster
	in := newInput(ctx, env, snap)
	plan := Decide(in)
	if plan.Action == RemoveFinalizer && in.Deleting && in.Forced && !in.Orphaned {
		plan.Loss = forcedLoss(snap)
	}
	if plan.Action != "" && !env.DryRun {
		if err := act(ctx, env, cluster, plan, in); err != nil {
			return plan, outcome.Failed(err)
		}
	}

	switch {
	case in.Deleting && !plan.Wait.Blocks():
		return plan, outcome.Wait("deletion")
	case in.Deleting && dependentsReleased(snap): // continuing would recreate objects, or report them as foreign
		return plan, outcome.Retry(step.WhenUnsettled, plan.Wait.Cause)
	}
	return plan, outcome.Continue()
}

func newInput(ctx context.Context, env step.Env, snap observe.Snapshot) Input {
	cluster := snap.Cluster
	in := Input{
		Cluster:      cluster.Name,
		Namespace:    cluster.Namespace,
		JetStream:    cluster.Spec.JetStream != nil || inheritsJetStream(env.Applier, snap),
		Servers:      snap.Servers,
		EverUp:       snap.EverUp(),
		NeverReady:   ptr.Deref(cluster.Status.NeverReady, false),
		HasFinalizer: controllerutil.ContainsFinalizer(cluster, v1beta1.FinalizerJetStreamData),
		Deleting:     !cluster.DeletionTimestamp.IsZero(),
		Forced:       isForced(cluster),
	}

	in.Orphaned = in.Deleting && orphaned(snap)
	if in.Deleting && in.HasFinalizer && !in.Forced && !in.Orphaned {
		// A prune deletes the system credentials together with the cluster.
		observed, err := env.NATS.GroupsAnyway(ctx, snap.Known())
		in.Streams = observed.Streams()
		in.Settled = settled.Judge(observed)
		if err != nil {
			in.Streams = fact.Unknown[[]string](err.Error())
		}
	}
	return in
}

// inheritsJetStream reports whether a server of an earlier NatsCluster has JetStream. The cluster becomes its owner
// even if the spec, which is then blocked, has none.
func inheritsJetStream(applier *apply.Applier, snap observe.Snapshot) bool {
	return !snap.NeverReady() && slices.ContainsFunc(snap.Known().Existing(), func(server observe.Server) bool {
		if server.ConfigMap == nil {
			return len(server.StatefulSet.Spec.VolumeClaimTemplates) > 0
		}
		if !applier.Inherited(snap.Cluster, server.StatefulSet) {
			return false
		}

		var config struct{ JetStream any }
		err := json.Unmarshal([]byte(server.ConfigMap.Data[render.ConfigKey]), &config)
		return err == nil && config.JetStream != nil
	})
}

// orphaned reports whether the servers have StatefulSets, but the cluster controls none of them.
func orphaned(snap observe.Snapshot) bool {
	found := false
	for _, server := range snap.Known() {
		if server.StatefulSet != nil && metav1.IsControlledBy(server.StatefulSet, snap.Cluster) {
			return false
		}
		found = found || server.StatefulSet != nil || server.OtherSet != nil
	}
	// Until the garbage collector has finished, another request could still delete the remaining objects.
	return found && !slices.Contains(snap.Cluster.Finalizers, metav1.FinalizerOrphanDependents)
}

// dependentsReleased reports whether the garbage collector is deleting or orphaning the cluster's objects.
func dependentsReleased(snap observe.Snapshot) bool {
	return slices.Contains(snap.Cluster.Finalizers, metav1.FinalizerDeleteDependents) ||
		slices.Contains(snap.Cluster.Finalizers, metav1.FinalizerOrphanDependents) ||
		slices.ContainsFunc(snap.Known(), func(s observe.Server) bool {
			return s.Pod != nil && (s.StatefulSet == nil || !metav1.IsControlledBy(s.StatefulSet, snap.Cluster))
		})
}

// act changes the finalizer with a resourceVersion precondition and updates cluster in place.
func act(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, plan Plan, in Input) error {
	change := controllerutil.RemoveFinalizer
	reason := "FinalizerRemoved"
	note := "Removed the finalizer: no server is serving streams"
	switch {
	case plan.Action == AddFinalizer:
		change = controllerutil.AddFinalizer
		reason = "FinalizerAdded"
		note = "Added the finalizer that blocks deletion while streams exist"
	case in.Orphaned:
		note = "Removed the finalizer: the servers keep running, and a NatsCluster with this name takes them back"
	case in.Forced:
		reason = "DeletionForced"
		note = "Removed the finalizer without checking for streams, as requested by " + v1beta1.AnnotationForceDelete
	}

	err := apply.Edit(ctx, env.Client, cluster, func(c *v1beta1.NatsCluster) { change(c, v1beta1.FinalizerJetStreamData) })
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("%s on %s: %w", plan.Action, cluster.Name, err)
	}

	env.Events.Discard(cluster, nil, CauseForced, plan.Loss)
	env.Events.Action(cluster, nil, reason, string(plan.Action), note)
	return nil
}
