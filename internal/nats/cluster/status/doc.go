// Package status builds a NatsCluster's status from the results of a reconcile. It does no I/O. Messages contain no
// elapsed times, so an unchanged state causes no status write.
package status

import (
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// Report collects the results of one reconcile.
type Report struct {
	// Cluster is the NatsCluster with its previous status.
	Cluster *v1beta1.NatsCluster
	// Blocker explains why no objects may be written, or is nil.
	Hold *workload.Hold
	// Failure describes a failed write, if any.
	Failure kitstatus.Failure
	// Deletion explains why deletion is blocked, if it is.
	Deletion deletion.Plan
	// Waiting lists the certificates that are not ready.
	Waiting []certificates.Wait
	// Rendered holds the desired objects, or nil if they were not rendered.
	Rendered *render.Output
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
	// Workload lists the servers to create.
	Workload workload.Plan
	// Settled is the cluster's Raft health.
	Settled settled.Verdict
	// Reload lists the update that each server needs.
	Reload reload.Plan
	// Rollout is the rollout plan. It is nil if the reconcile stopped earlier, which preserves status.rollout.
	Rollout *rollout.Plan
	// RestartReason is the reason for the next restart, or "".
	RestartReason string
}
