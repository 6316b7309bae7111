package fact

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Object reads a Kubernetes object. The result is a known nil if it does not exist, and unknown if the read fails.
func Object[T any, P interface {
	*T
	client.Object
}](ctx context.Context, reader client.Reader, key client.ObjectKey) Fact[P] {
	object := P(new(T))
	err := reader.Get(ctx, key, object)
	switch {
	case apierrors.IsNotFound(err):
		return Known[P](nil)
	case err != nil:
		return Unknown[P](fmt.Sprintf("reading from the API server failed: %v", err))
	}
	return Known(object)
}
