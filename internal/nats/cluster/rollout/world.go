package rollout

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// World is what the decision rests on.
type World struct {
	// Target is the rendered revision.
	Target string
	// Version is the nats-server version that goes with it.
	Version string
	// Planned are the names of the servers that the spec asks for, lowest ordinal first.
	Planned []string
	// Servers are the servers' objects.
	Servers fact.Fact[observe.Servers]
	// Restarts are the planned servers that need one to come to the target, and why. What a reload can bring about is not
	// among them.
	Restarts map[string]string
	// EverUp are the servers that are on record as having run. One that is not serves nobody.
	EverUp map[string]bool
	// Served are the servers whose process has said that it runs what its Pod was made for, or was given since: what they keep in that Pod may be of
	// use. One that a new revision does not let start has nothing there yet.
	Served map[string]bool
	// Settled is the verdict over the servers that exist.
	Settled settled.Verdict
	// Ephemeral says that the servers' stores are on no claim, and end with their Pods.
	Ephemeral bool
	// Learns is for how long a server has to run after its start to have the accounts of the others; 0 where it keeps its own.
	Learns time.Duration
	// Paused is spec.rollout.paused.
	Paused bool
	// Force is the server that the annotation force-step names; empty without it.
	Force string
	// Journal is status.rollout; nil outside a rollout.
	Journal *v1beta1.RolloutStatus
}

// A StepKind is what is done to one server.
type StepKind string

const (
	// Restart writes the server's ConfigMap and Pod template.
	Restart StepKind = "Restart"
	// Remove deletes the server's StatefulSet and ConfigMap.
	Remove StepKind = "Remove"
)

// A Step is one thing done to one server.
type Step struct {
	Kind   StepKind
	Server string
}
