package rollout

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// Input is the observed state that Decide uses.
type Input struct {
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
	// Served marks the servers that have reported the revision of their Pod or ConfigMap. Their Pods may hold data.
	Served map[string]bool
	// Settled is the Raft health of the existing servers.
	Settled settled.Verdict
	// Ephemeral is true if JetStream has no PVCs, so data is lost with the Pod.
	Ephemeral bool
	// AccountSyncTime is the uptime that a server needs to fetch account JWTs from its peers, or 0.
	AccountSyncTime time.Duration
	// Leaving lists the servers that package removal takes out. They get no step here.
	Leaving []string
	// Removing names the server whose removal or replacement is in progress, or is "".
	Removing string
	// Paused is spec.rollout.paused.
	Paused bool
	// Force is the value of the force-step annotation, or "".
	Force string
	// Journal is status.rollout; nil outside a rollout.
	Journal *v1beta1.RolloutStatus
}

// RestartReason returns why the named server needs a restart, or "" if it only has to complete an earlier one.
func (in Input) RestartReason(name string) string {
	servers, _ := in.Servers.Get()
	server := servers.Get(name)
	if in.Restarts[name] == "" && server.AwaitsRestart() && !server.MarkedForRestart() &&
		server.Pod.Annotations[v1beta1.AnnotationConfigRevision] == server.TemplateRevision() {
		return "another client changed the Pod template, for example for a rollout restart"
	}
	return in.Restarts[name]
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
