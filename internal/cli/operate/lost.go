package operate

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// giveUp completes a request that gives up the PVCs of a lost member. lost is what exists only there, and must have an
// item for anything that is unknown. If it is empty, the prompt shows whyNothing.
func (r *Request) giveUp(member string, lost loss.Loss, whyNothing string, pvcs ...string) {
	r.Loss = lost
	r.retained = pvcs
	if len(lost) > 0 {
		r.Confirmation = member
		return
	}

	r.Confirmation = Yes
	r.NoLoss = whyNothing
}

// warnOfSameDisk adds a warning if a lost member's volumes are local to a Node that accepts new Pods. A provisioner
// does not know that a disk has failed, and would put the new volumes on it. Call it after giveUp.
func (r *Request) warnOfSameDisk(ctx context.Context, reader client.Reader) {
	for _, name := range r.retained {
		key := client.ObjectKey{Namespace: r.Cluster.Namespace, Name: name}
		pvc, _ := fact.Object[corev1.PersistentVolumeClaim](ctx, reader, key).Get()
		location, _ := localvolume.Locate(ctx, reader, pvc).Get()
		if location.Node == "" {
			continue
		}

		node, _ := fact.Object[corev1.Node](ctx, reader, client.ObjectKey{Name: location.Node}).Get()
		if node != nil && !node.Spec.Unschedulable {
			r.Danger = strings.TrimSpace(r.Danger + " The new volume can be created on Node " + node.Name +
				" again. If its disk has failed, first mount a new one or cordon the Node.")
			return
		}
	}
}

// retainVolumes keeps the PersistentVolumes of a lost member with the user's permissions, which the operator may lack.
// If the user lacks them too, the operator waits before it deletes the PVC, and names the command.
func (r *Request) retainVolumes(ctx context.Context, c client.Client) error {
	for _, name := range r.retained {
		pvc := &corev1.PersistentVolumeClaim{}
		err := c.Get(ctx, client.ObjectKey{Namespace: r.Cluster.Namespace, Name: name}, pvc)
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("reading PVC %s: %w", name, err)
		}

		if _, err := localvolume.Retain(ctx, c, c, pvc); err != nil {
			return err
		}
	}
	return nil
}
