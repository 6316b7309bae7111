package step

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateSupported waits for the correction of a NatsCluster spec that is invalid, or unsafe for the existing
	// servers.
	GateSupported = wait.Gate{Name: "SpecValid", Reason: v1beta1.ReasonInvalidSpec}
	// GateGranted waits for a NatsReferenceGrant that admits a reference of a NatsCluster.
	GateGranted = wait.Gate{
		Name:     "ReferencePermitted",
		Patience: wait.Brief,
		Reason:   v1beta1.ReasonReferenceNotPermitted,
		Refuses:  true,
	}
	// GateFound waits for an object that spec.auth or spec.leafRemotes names to exist.
	GateFound = wait.Gate{Name: "ReferenceFound", Patience: wait.Brief, Reason: v1beta1.ReasonReferenceNotFound}
	// GateResolved waits for an object that spec.auth or spec.leafRemotes names to be readable, and to have its JWTs
	// and Secrets.
	GateResolved = wait.Gate{Name: "ReferenceReady", Patience: wait.Brief, Reason: v1beta1.ReasonReferenceNotReady}
	// GateUsable waits for the correction of a referenced trust object or NatsConnection that nats-server cannot use.
	GateUsable = wait.Gate{Name: "ReferenceValid", Reason: v1beta1.ReasonInvalidReference}
	// GateSecrets waits for the Secrets that spec.extraConfig, spec.staticAuth and spec.jetstream.encryption select.
	GateSecrets = wait.Gate{Name: "SecretsReady", Patience: wait.Brief, Reason: v1beta1.ReasonSecretNotReady}
	// GateUsage waits for a JetStream limit to cover what the streams use or reserve.
	GateUsage = wait.Gate{Name: "LimitCoversUsage", Reason: v1beta1.ReasonLimitBelowUsage}
	// GatePaused waits for spec.rollout.paused to be set to false.
	GatePaused = wait.Gate{Name: "RolloutResumed", Reason: v1beta1.ReasonRolloutPaused}
	// GateResumed waits for the user to unset spec.maintenance.suspended of the NatsCluster.
	GateResumed = wait.Gate{Name: "Resumed", Reason: v1beta1.ReasonMaintenanceSuspended}
	// GateTurn waits for another operation of the NatsCluster, which has its own waits.
	GateTurn = wait.Gate{Name: "NoOtherOperation", Patience: wait.Delegated}
)

// StartEmpty is the way out of a check on retained PVCs that keeps their data.
var StartEmpty = wait.Do("To start without that data, give the NatsCluster another name")

// Block ends the reconcile if any gate is closed.
func Block(waits ...wait.Wait) outcome.Outcome {
	closed := wait.Closed(waits...)
	if len(closed) == 0 {
		return outcome.Continue()
	}
	return outcome.Blocked(WhenUnsettled, closed...)
}

// First returns the first wait that blocks, or the zero Wait.
func First(waits ...wait.Wait) wait.Wait {
	return lists.FirstOrZero(waits, wait.Wait.Blocks)
}

// IsFailure reports whether the wait is for a failed write, rather than for the spec or one of its references.
func IsFailure(w wait.Wait) bool { return w.Gate.Reason == v1beta1.ReasonReconcileFailed }

// Invalid returns the wait for a spec that fails validation.
func Invalid(cause string) wait.Wait {
	return GateSupported.Closed(cause).With(wait.EditSpec("Correct the spec"))
}

// Denied returns the wait for a reference that no grant admits.
func Denied(cause string) wait.Wait {
	return GateGranted.Closed(cause).With(wait.EditSpec("Create the grant, or correct the reference"))
}

// Paused returns the wait for spec.rollout.paused.
func Paused(cluster *v1beta1.NatsCluster) wait.Wait {
	return GatePaused.Closed("the rollout is paused").With(wait.Do("Set spec.rollout.paused to false to resume",
		wait.Kubectl("patch", cluster, "--type", "merge", "-p", `{"spec":{"rollout":{"paused":false}}}`)...))
}

// Suspended blocks while spec.maintenance.suspended is true.
func Suspended(cluster *v1beta1.NatsCluster) wait.Wait {
	return GateResumed.If(cluster.Spec.Maintenance.IsSuspended(), "spec.maintenance.suspended is true").
		With(wait.Resume(cluster))
}

// Concerns reports whether one of the waits is about the server.
func Concerns(waits []wait.Wait, server string) bool {
	return slices.ContainsFunc(waits, func(w wait.Wait) bool { return slices.Contains(w.Members, server) })
}
