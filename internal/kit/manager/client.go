package manager

import (
	"context"
	"reflect"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// cacheAwareClient disables read-your-writes consistency for objects that the cache does not select. Such a write never
// reaches the cache, so every later read of that kind would wait for it forever.
type cacheAwareClient struct {
	client.Client
	selects map[reflect.Type]labels.Selector
	// manager is the controller's name, which Create puts into podspec.LabelManagedBy.
	manager string
}

func newCacheAwareClient(cached map[client.Object]cache.ByObject) client.NewClientFunc {
	selects := map[reflect.Type]labels.Selector{}
	for object, by := range cached {
		selects[reflect.TypeOf(object)] = by.Label
		if by.Label == nil {
			selects[reflect.TypeOf(object)] = labels.Everything()
		}
	}

	return func(cluster *rest.Config, options client.Options) (client.Client, error) {
		c, err := client.New(cluster, options)
		if err != nil {
			return nil, err
		}
		return &cacheAwareClient{Client: c, selects: selects, manager: options.FieldOwner}, nil
	}
}

func (c *cacheAwareClient) isCached(object client.Object) bool {
	selector, cached := c.selects[reflect.TypeOf(object)]
	return cached && selector.Matches(labels.Set(object.GetLabels()))
}

// Create implements client.Writer. It names the controller on records and helper Pods that do not name one yet.
func (c *cacheAwareClient) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	switch object.(type) {
	case *corev1.Secret, *corev1.ConfigMap, *corev1.Pod, *coordinationv1.Lease:
		object.SetLabels(podspec.Overlay(map[string]string{podspec.LabelManagedBy: c.manager}, object.GetLabels()))
	}

	if !c.isCached(object) {
		options = append(options, client.DisableReadYourWritesConsistency)
	}
	return c.Client.Create(ctx, object, options...)
}

// Update implements client.Writer.
func (c *cacheAwareClient) Update(ctx context.Context, object client.Object, options ...client.UpdateOption) error {
	if !c.isCached(object) {
		options = append(options, client.DisableReadYourWritesConsistency)
	}
	return c.Client.Update(ctx, object, options...)
}

// Patch implements client.Writer. object must carry the labels it will have after the patch.
func (c *cacheAwareClient) Patch(
	ctx context.Context, object client.Object, patch client.Patch, options ...client.PatchOption,
) error {
	if !c.isCached(object) {
		options = append(options, client.DisableReadYourWritesConsistency)
	}
	return c.Client.Patch(ctx, object, patch, options...)
}

// Delete implements client.Writer.
func (c *cacheAwareClient) Delete(ctx context.Context, object client.Object, options ...client.DeleteOption) error {
	if !c.isCached(object) {
		options = append(options, client.DisableReadYourWritesConsistency)
	}
	return c.Client.Delete(ctx, object, options...)
}
