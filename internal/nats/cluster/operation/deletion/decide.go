package deletion

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Cluster and Namespace identify the NatsCluster.
	Cluster, Namespace string
	// JetStream is true if the spec enables JetStream, or a server that the cluster reclaims has it.
	JetStream bool
	// HasFinalizer and Deleting are true if the NatsCluster has the finalizer and a deletion timestamp, respectively.
	HasFinalizer, Deleting bool
	// NeverReady is true if no server has ever been ready. JetStream can then still be disabled.
	NeverReady bool
	// Forced is true if the force-delete annotation permits the deletion.
	Forced bool
	// Annotations are those of the NatsCluster.
	Annotations map[string]string
	// Orphaned is true if the servers have StatefulSets but the cluster controls none, so that its deletion stops none.
	Orphaned bool
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
	// EverUp marks the servers that status records as having run.
	EverUp map[string]bool
	// Streams lists the streams as account/stream, sorted, without the empty ones that the servers keep for MQTT. It is
	// unknown if any server does not respond.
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
	// gateNoTakeover waits for the rollback of the takeover that a deleted NatsCluster is part of.
	gateNoTakeover = wait.Gate{Name: "TakeoverRolledBack", Reason: v1beta1.ReasonJetStreamDataRemains}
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
	case slices.ContainsFunc(servers, observe.Server.HasPredecessor):
		return Plan{Wait: gateNoTakeover.Closed("The servers of the Helm chart still need the cluster's Services").With(
			wait.Do("Undo the takeover, which also completes this deletion",
				"kubectl", "holdfast", "takeover", "nats-helm", "RELEASE", "-n", in.Namespace, "--rollback"))}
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
	total := len(in.Settled.MetaMembers)
	keepsMajority := 2*online > total
	hasOtherMembers := len(in.Settled.MetaPeers) > 0 && others > 0 // without a gateway, the others are deleted servers
	if !hasOtherMembers || keepsMajority {
		return Plan{Action: RemoveFinalizer}
	}

	remedies := []wait.Remedy{wait.Do("Scale this cluster down, or another member up")}
	if online < others {
		remedies = observe.Quorum{Cluster: in.Cluster, Namespace: in.Namespace, Verdict: in.Settled}.Remedies()
	}

	return Plan{Wait: gateQuorum.Closedf("Deleting NATS cluster %s would stop the JetStream API in the supercluster, "+
		"with %d of %d meta group servers left online", in.Cluster, online, total).With(remedies...).
		With(in.force().Remedy("If you are deleting every member, force the deletion"))}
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
		wait.Do("Delete the streams, or move them to another NATS cluster")))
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
		On:    consent.Object(v1beta1.KindNatsCluster, in.Namespace, in.Cluster, in.Annotations),
		Key:   v1beta1.AnnotationForceDelete,
		Token: consent.True,
		Loss:  loss.Loss{loss.Whole("the streams without a PVC of NATS cluster", in.Cluster)},
	}
}

// isForced reports whether force-delete is "true" or empty. The admission policy on DELETE has the same rule.
func isForced(cluster *v1beta1.NatsCluster) bool {
	value, set := cluster.Annotations[v1beta1.AnnotationForceDelete]
	return set && (value == "" || strings.TrimSpace(value) == consent.True)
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
	lost := disruption.TotalLoss(snap, disruption.Ungated)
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
