package manager

import (
	"reflect"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// IgnoreStatusUpdates filters out updates that change only the status, because each reconcile puts load on the managed
// servers. Use it for kinds that track spec changes in metadata.generation and whose status the controller either
// writes itself or does not read.
var IgnoreStatusUpdates = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	return !reflect.DeepEqual(stableMetadata(e.ObjectOld), stableMetadata(e.ObjectNew))
}}

// IgnoreFirstFinalizer filters out the update that only gives an object its first finalizer. Use it for kinds whose
// reconcile continues after adding that finalizer.
var IgnoreFirstFinalizer = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	without := stableMetadata(e.ObjectNew)
	without.Finalizers = nil
	return len(e.ObjectNew.GetFinalizers()) == 0 || !reflect.DeepEqual(stableMetadata(e.ObjectOld), without)
}}

// stableMetadata returns the metadata without the fields that change on every write.
func stableMetadata(object client.Object) metav1.ObjectMeta {
	found := meta.AsPartialObjectMetadata(object).ObjectMeta
	found.ResourceVersion = ""
	found.ManagedFields = nil
	return found
}
