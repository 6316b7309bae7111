package preview

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

type renderedKey struct{}

// CollectRendered returns a context for one preview, in which Rendered appends to objects.
func CollectRendered(ctx context.Context, objects *[]client.Object) context.Context {
	return context.WithValue(ctx, renderedKey{}, objects)
}

// Rendered offers the objects that the operator would write, so that the caller of the preview can have the API server
// validate them. It does nothing unless ctx comes from CollectRendered.
func Rendered(ctx context.Context, objects ...client.Object) {
	if all, isCollected := ctx.Value(renderedKey{}).(*[]client.Object); isCollected {
		*all = append(*all, objects...)
	}
}
