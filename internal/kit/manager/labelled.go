package manager

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Cached returns a cache configuration with all objects of the unfiltered kinds, and only the objects that carry label
// for the labelled kinds. This keeps unrelated ConfigMaps, Pods and Services out of memory.
func Cached(label string, unfiltered, labelled []client.Object) map[client.Object]cache.ByObject {
	carries, err := labels.NewRequirement(label, selection.Exists, nil)
	utilruntime.Must(err) // label is a constant
	narrowed := map[client.Object]cache.ByObject{}
	for _, object := range unfiltered {
		narrowed[object] = cache.ByObject{}
	}
	for _, object := range labelled {
		narrowed[object] = cache.ByObject{Label: labels.NewSelector().Add(*carries)}
	}
	return narrowed
}

// ByLabel returns a handler that enqueues the object named by the value of label, regardless of owner references. An
// empty value enqueues nothing.
func ByLabel(label string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(_ context.Context, object client.Object) []reconcile.Request {
		name := object.GetLabels()[label]
		if name == "" {
			return nil
		}
		return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: object.GetNamespace(), Name: name}}}
	})
}

// Objects returns pointers to the items of a list.
func Objects(list client.ObjectList) []client.Object {
	items, _ := meta.ExtractList(list) // fails only for a type that is not a list
	return lists.Map(items, func(item runtime.Object) client.Object { return item.(client.Object) })
}

// Requests returns a reconcile request for each item of a list.
func Requests(list client.ObjectList) []reconcile.Request {
	return lists.Map(Objects(list), func(item client.Object) reconcile.Request {
		return reconcile.Request{NamespacedName: client.ObjectKeyFromObject(item)}
	})
}
