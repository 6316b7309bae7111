package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Expansion describes the PVCs that are smaller than the spec requests, with one clause for each.
type Expansion struct {
	// InProgress has the PVCs that are growing, and Refused those that cannot.
	InProgress, Refused []string
	// Outdated names the servers that need a new volume: their PVC template has changed, or their StorageClass cannot
	// expand volumes at all.
	Outdated []string

	// inherited is true if a PVC is expanded beyond the spec, to the size of the volume that it replaces.
	inherited bool
}

// requestedSize returns the size in the spec, or zero if the servers have no PVCs.
func requestedSize(cluster *v1beta1.NatsCluster) resource.Quantity {
	if cluster.Spec.JetStream == nil || cluster.Spec.JetStream.VolumeClaimTemplate == nil {
		return resource.Quantity{}
	}
	return *cluster.Spec.JetStream.VolumeClaimTemplate.Spec.Resources.Requests.Storage()
}

// undersized returns the planned servers whose bound PVC is smaller than the spec requests, or than it was before.
func undersized(
	cluster *v1beta1.NatsCluster, servers observe.Servers, grown []v1beta1.GrownVolume,
) (found observe.Servers) {
	size := requestedSize(cluster)
	if size.IsZero() {
		return nil
	}

	for _, server := range servers {
		isPlanned := server.Ordinal < int(cluster.Spec.Replicas)
		isBound := server.PVC != nil && !server.PVCTerminating() && server.PVC.Status.Phase == corev1.ClaimBound
		if isPlanned && isBound && !pvcs.HasCapacity(server.PVC, larger(size, sizeOf(grown, server.Name))) {
			found = append(found, server)
		}
	}
	return found
}

// SmallestUndersized returns the capacity in bytes of the smallest PVC that has yet to grow, or 0 if there is none.
func SmallestUndersized(cluster *v1beta1.NatsCluster, servers observe.Servers) int64 {
	var smallest int64
	for _, server := range undersized(cluster, servers, nil) {
		smallest = tighter(smallest, server.PVC.Status.Capacity.Storage().Value())
	}
	return smallest
}

// Run updates the metadata of the PVCs and raises the storage request of every undersized one. It finds the servers
// that need a new volume instead, whose rendered StatefulSets keep the current one. Expansion needs no gate, because it
// does not interrupt a server.
//
// The API server checks the StorageClass and quotas, so the controller needs no cluster-wide permission. A refusal is
// part of the result, not an error.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, rendered render.Output,
) (Expansion, outcome.Outcome) {
	env = env.Rehearsing()
	if err := syncMetadata(ctx, env, snap); err != nil {
		return Expansion{}, step.Fail(snap.Cluster, err)
	}

	cluster := snap.Cluster
	result := Expansion{Outdated: keepVolumes(rendered, snap.Known())}
	canReplace := len(result.Outdated) == 0 && render.WhyNotReplaceable(cluster, rendered) == ""
	keepingVolume := slices.DeleteFunc(snap.Known().Existing(), func(s observe.Server) bool {
		return slices.Contains(result.Outdated, s.Name)
	})

	for _, server := range undersized(cluster, keepingVolume, rendered.GrownVolumes) {
		pvc := server.PVC
		size := larger(requestedSize(cluster), sizeOf(rendered.GrownVolumes, server.Name))
		result.inherited = result.inherited || size.Cmp(requestedSize(cluster)) > 0
		if pvc.Spec.Resources.Requests.Storage().Cmp(size) < 0 {
			_, err := pvcs.Expand(ctx, env.Client, pvc, size)
			switch {
			case apierrors.IsForbidden(err) || apierrors.IsInvalid(err):
				result.Refused = append(result.Refused, err.Error())
				// A StorageClass that cannot resize can still provide a larger new PVC. A quota would refuse that too.
				if canReplace && strings.Contains(err.Error(), "must support resize") {
					result.Outdated = append(result.Outdated, server.Name)
				}
				continue
			case err != nil:
				return result, step.Fail(cluster, err)
			}
			env.Events.Action(cluster, pvc, "VolumeExpanding", "Expand",
				fmt.Sprintf("Expanding PVC %s to %s", pvc.Name, &size))
		}

		if stage, infeasible := pvcs.ResizeProgress(pvc); infeasible {
			result.Refused = append(result.Refused, "PVC "+pvc.Name+": "+stage)
		} else {
			result.InProgress = append(result.InProgress, "PVC "+pvc.Name+": "+stage)
		}
	}
	return result, outcome.Continue()
}

// WillFinish reports whether PVCs are growing and all of them can.
func (e Expansion) WillFinish() bool {
	return len(e.InProgress) > 0 && len(e.Refused) == 0 && len(e.Outdated) == 0
}

var (
	// gateExpandable waits for a volume size that the StorageClass, its driver and the quota allow.
	gateExpandable = wait.Gate{Name: "ExpansionAccepted", Reason: v1beta1.ReasonExpansionBlocked}
	// gateExpanded waits for the storage driver and the kubelet to expand the PVCs.
	gateExpanded = wait.Gate{Name: "VolumesExpanded", Patience: time.Hour, Reason: v1beta1.ReasonExpandingVolumes}
)

// Wait blocks while a PVC is too small. A refusal does not count while servers are getting new volumes.
func (e Expansion) Wait(cluster *v1beta1.NatsCluster) wait.Wait {
	if len(e.Refused) > 0 && len(e.Outdated) == 0 {
		advice := "Fix the cause, or restore the size in spec.jetstream.volumeClaimTemplate"
		if e.inherited {
			advice = "The size is that of the server's previous volume. Fix the cause, or do without the space: " +
				"set spec.jetstream.limits.maxFileStore below the size in the spec"
		}
		return gateExpandable.Closed("Cannot expand the volumes: " + e.Refused[0]).With(wait.EditSpec(advice))
	}
	return gateExpanded.If(len(e.InProgress) > 0, msgfmt.Reasons(e.InProgress)).With(wait.Do("Check the PVCs' events",
		"kubectl", "describe", "pvc", "-n", cluster.Namespace, "-l", v1beta1.LabelCluster+"="+cluster.Name))
}
