package rollout

import (
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Cluster and Namespace identify the NatsCluster.
	Cluster, Namespace string
	// Target is the rendered revision.
	Target string
	// Version is the target nats-server version.
	Version string
	// Planned lists the desired servers, sorted by ordinal.
	Planned []string
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
	// Restarts maps each planned server that needs a restart, rather than a reload, to the reason.
	Restarts map[string]string
	// EverUp marks the servers that status records as having run.
	EverUp map[string]bool
	// Served marks the servers whose current Pod has responded, and may therefore hold data.
	Served map[string]bool
	// Settled is the Raft health of the existing servers.
	Settled settled.Verdict
	// Ephemeral is true if JetStream has no PVCs, so data is lost with the Pod.
	Ephemeral bool
	// AccountSyncTime is the uptime that a server needs to fetch account JWTs from its peers, or 0.
	AccountSyncTime time.Duration
	// SystemUser is the target's AnnotationSystemUser, or "".
	SystemUser string
	// Lockout blocks if adding the system user may lock out a client.
	Lockout wait.Wait
	// Admitted blocks if the journalled server refuses the controller.
	Admitted wait.Wait
	// Leaving lists the servers that package removal takes out. They get no step here.
	Leaving []string
	// Removing names the server whose removal or replacement is in progress, or is "".
	Removing string
	// Damage blocks the restart of each server that may have the only intact replica of a stream.
	Damage map[string]wait.Wait
	// Harm blocks the restart of each server that would lose data when it starts again.
	Harm map[string]wait.Wait
	// Unschedulable blocks the restart of each running server whose new Pod could not be scheduled.
	Unschedulable map[string]wait.Wait
	// NameConflict blocks the step of each healthy server while an object such as a Service has another owner.
	NameConflict wait.Wait
	// Repairing is true while a repair restarts servers.
	Repairing bool
	// Paused is spec.rollout.paused.
	Paused bool
	// Force is the value of the force-step annotation, or "".
	Force string
	// Journal is status.rollout; nil outside a rollout.
	Journal *v1beta1.RolloutStatus
}

func (a Actor) input(observed observe.Snapshot, changes reload.Plan) Input {
	snap := observed.ExcusingDamage()
	cluster := snap.Cluster
	js := snap.Cluster.Spec.JetStream
	in := Input{
		Cluster:         cluster.Name,
		Namespace:       cluster.Namespace,
		Target:          a.Rendered.Revision,
		Version:         cluster.Spec.Version,
		Servers:         snap.Servers,
		Repairing:       snap.Repairing(),
		Settled:         snap.Settled,
		Damage:          map[string]wait.Wait{},
		Harm:            map[string]wait.Wait{},
		Journal:         cluster.Status.Rollout,
		Restarts:        changes.Restarts(),
		EverUp:          snap.EverUp(),
		Served:          map[string]bool{},
		Ephemeral:       js != nil && js.VolumeClaimTemplate == nil,
		AccountSyncTime: render.AccountSyncTime(cluster),
		Paused:          ptr.Deref(cluster.Spec.Rollout.Paused, false),
		Force:           consent.Value(cluster, v1beta1.AnnotationForceStep),
		Leaving:         append(snap.Surplus(), snap.ServerInPhase(v1beta1.RemovalDeleting)),
		Lockout:         a.Lockout,
		Admitted:        a.Admitted,
		Unschedulable:   a.Unschedulable,
		NameConflict:    a.NameConflict,
	}

	if a.Removal != nil && observe.ActiveRemoval(a.Removal.Journal) != nil {
		in.Removing = a.Removal.Server
	}

	for _, wanted := range a.Rendered.Servers {
		in.Planned = append(in.Planned, wanted.Name)
		in.SystemUser = wanted.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationSystemUser]
	}

	for _, server := range snap.Known() {
		in.Served[server.Name] = served(server, observe.LastSeen(cluster, server.Name))
		in.Damage[server.Name] = damage.CheckStop(observed, server)
		in.Harm[server.Name] = disruption.CheckStart(observed, server.Name)
		if server.Unfinished(a.Applier, in.Target) { // finishing a creation needs no restart
			delete(in.Restarts, server.Name)
		}
		// Servers keep their ephemeral storage until they are replaced.
		hasNoPVC := server.StatefulSet != nil && len(server.StatefulSet.Spec.VolumeClaimTemplates) == 0
		if hasNoPVC && slices.Contains(a.Outdated, server.Name) {
			in.Ephemeral = true
		}
	}
	return in
}

// served reports whether the server's last report came from its current Pod's storage, or has the revision of its Pod
// or ConfigMap. The revision alone is not enough: after a reload, the next one replaces the only copy of it.
func served(server observe.Server, last v1beta1.ServerStatus) bool {
	const key = v1beta1.AnnotationConfigRevision
	if server.Pod != nil && last.VolumeUID != "" && last.VolumeUID == string(server.Pod.UID) {
		return true
	}
	revision := last.ConfigRevision
	matchesPod := server.Pod != nil && server.Pod.Annotations[key] == revision
	matchesConfigMap := server.ConfigMap != nil && server.ConfigMap.Annotations[key] == revision
	return revision != "" && (matchesPod || matchesConfigMap)
}

func (in Input) pendingRestarts() map[string]string {
	found := map[string]string{}
	servers, _ := in.Servers.Get()
	for _, name := range in.Planned {
		if in.needsRestart(servers.Get(name)) {
			found[name] = in.RestartReason(name)
		}
	}
	return found
}

// RestartReason returns why the named server needs a restart, or "" if it only has to complete an earlier one.
func (in Input) RestartReason(name string) string {
	if reason := in.Restarts[name]; reason != "" {
		return reason
	}

	servers, _ := in.Servers.Get()
	server := servers.Get(name)
	podOutdated := server.AwaitsRestart() && !server.MarkedForRestart()
	if podOutdated && server.Pod.Annotations[v1beta1.AnnotationConfigRevision] == server.TemplateRevision() {
		return "another client changed the Pod template, for example for a rollout restart"
	}
	return ""
}

// StepKind is the operation that a step performs.
type StepKind string

const (
	// Restart writes the server's ConfigMap and Pod template, and deletes its Pod.
	Restart StepKind = "Restart"
	// Remove deletes the server's StatefulSet and ConfigMap.
	Remove StepKind = "Remove"
)

// Step is one operation on one server.
type Step struct {
	Kind   StepKind
	Server string
}
