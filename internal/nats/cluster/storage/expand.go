package storage

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Expansion describes the PVCs that are smaller than the spec requests, with one clause for each.
type Expansion struct {
	// InProgress has the PVCs that are growing, and Refused those that cannot.
	InProgress, Refused []string
	// Unsupported names the servers whose StorageClass cannot expand volumes at all.
	Unsupported []string
}

// undersized returns the requested size and the planned servers whose bound PVC has less.
func undersized(cluster *v1beta1.NatsCluster, servers observe.Servers) (size resource.Quantity, found observe.Servers) {
	if cluster.Spec.JetStream == nil || cluster.Spec.JetStream.VolumeClaimTemplate == nil {
		return size, nil
	}
	size = *cluster.Spec.JetStream.VolumeClaimTemplate.Spec.Resources.Requests.Storage()
	for _, server := range servers {
		if server.Ordinal < int(cluster.Spec.Replicas) && server.PVC != nil && !server.PVCTerminating() &&
			server.PVC.Status.Phase == corev1.ClaimBound && !pvcs.HasCapacity(server.PVC, size) {
			found = append(found, server)
		}
	}
	return size, found
}

// SmallestUndersized returns the capacity in bytes of the smallest PVC that has yet to grow, or 0 if there is none.
func SmallestUndersized(cluster *v1beta1.NatsCluster, servers observe.Servers) int64 {
	var smallest int64
	_, found := undersized(cluster, servers)
	for _, server := range found {
		smallest = tighter(smallest, server.PVC.Status.Capacity.Storage().Value())
	}
	return smallest
}

// Expand raises the storage request of every undersized PVC. The API server checks the StorageClass and quotas, so the
// controller needs no cluster-wide permission. A refusal is part of the result, not an error.
func Expand(
	ctx context.Context, writer client.Client, recorder events.Recorder, cluster *v1beta1.NatsCluster,
	servers observe.Servers,
) (Expansion, error) {
	var result Expansion
	size, found := undersized(cluster, servers)
	for _, server := range found {
		pvc := server.PVC
		if pvc.Spec.Resources.Requests.Storage().Cmp(size) < 0 {
			_, err := pvcs.Expand(ctx, writer, pvc, size)
			switch {
			case apierrors.IsForbidden(err) || apierrors.IsInvalid(err):
				result.Refused = append(result.Refused, err.Error())
				if strings.Contains(err.Error(), "must support resize") { // unlike a quota, this does not affect a new PVC
					result.Unsupported = append(result.Unsupported, server.Name)
				}
				continue
			case err != nil:
				return result, err
			}
			recorder.Action(cluster, pvc, "VolumeExpanding", "Expand", fmt.Sprintf("Expanding PVC %s to %s", pvc.Name, &size))
		}
		if stage, infeasible := pvcs.ResizeProgress(pvc); infeasible {
			result.Refused = append(result.Refused, "PVC "+pvc.Name+": "+stage)
		} else {
			result.InProgress = append(result.InProgress, "PVC "+pvc.Name+": "+stage)
		}
	}
	return result, nil
}
