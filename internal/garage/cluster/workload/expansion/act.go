package expansion

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// An Actor patches PVCs.
type Actor struct {
	// Client writes, and Live reads from the API server.
	Client client.Client
	Live   client.Reader
}

var errMoved = errors.New("the PVC changed since it was read")

// Act raises one PVC's storage request and returns the patched PVC. It fails if the live PVC no longer matches the
// decision.
func (a *Actor) Act(ctx context.Context, w Input, growth Growth, namespace string) (*corev1.PersistentVolumeClaim, error) {
	live := &corev1.PersistentVolumeClaim{}
	if err := a.Live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: growth.Claim.Name}, live); err != nil {
		return nil, fmt.Errorf("expanding PVC %s: %w", growth.Claim.Name, err)
	}
	at, _ := w.look(w.node(growth.Node), growth.Claim, live)
	if at != due || live.UID != growth.UID || live.Spec.Resources.Requests.Storage().Cmp(growth.From) != 0 {
		return nil, fmt.Errorf("expanding PVC %s: %w", growth.Claim.Name, errMoved)
	}
	grown, err := apply.Patch(ctx, a.Client, live, func(claim *corev1.PersistentVolumeClaim) {
		claim.Spec.Resources.Requests[corev1.ResourceStorage] = growth.Claim.Size
	})
	if err != nil {
		return nil, fmt.Errorf("expanding PVC %s: %w", growth.Claim.Name, err)
	}
	return grown, nil
}
