package expansion

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
)

// An Actor patches PVCs.
type Actor struct {
	// Client writes, and Live reads from the API server.
	Client client.Client
	Live   client.Reader
}

var errChanged = fmt.Errorf("the PVC %w", step.ErrStale)

// Act raises one PVC's storage request and returns the patched PVC. It fails if the live PVC no longer matches the
// decision.
func (a *Actor) Act(
	ctx context.Context, in Input, resize Resize, namespace string,
) (*corev1.PersistentVolumeClaim, error) {
	live := &corev1.PersistentVolumeClaim{}
	if err := a.Live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: resize.PVC.Name}, live); err != nil {
		return nil, fmt.Errorf("expanding PVC %s: %w", resize.PVC.Name, err)
	}
	at, _ := in.classify(in.node(resize.Node), resize.PVC, live)
	if at != due || live.UID != resize.UID || live.Spec.Resources.Requests.Storage().Cmp(resize.From) != 0 {
		return nil, fmt.Errorf("expanding PVC %s: %w", resize.PVC.Name, errChanged)
	}
	return pvcs.Expand(ctx, a.Client, live, resize.PVC.Size)
}
