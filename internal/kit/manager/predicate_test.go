package manager

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"
)

func TestIgnoreStatusUpdates(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*appsv1.StatefulSet)
		want   bool
	}{
		"status":     {func(s *appsv1.StatefulSet) { s.Status.ReadyReplicas = 1 }, false},
		"spec":       {func(s *appsv1.StatefulSet) { s.Generation++ }, true},
		"label":      {func(s *appsv1.StatefulSet) { s.Labels = map[string]string{"a": "b"} }, true},
		"annotation": {func(s *appsv1.StatefulSet) { s.Annotations = map[string]string{"a": "b"} }, true},
		"owner":      {func(s *appsv1.StatefulSet) { s.OwnerReferences = nil }, true},
		"finalizer":  {func(s *appsv1.StatefulSet) { s.Finalizers = []string{"a/b"} }, true},
		"deletion":   {func(s *appsv1.StatefulSet) { s.DeletionTimestamp = new(metav1.Now()) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			before := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{
				Name: "one", Generation: 1, ResourceVersion: "7", OwnerReferences: []metav1.OwnerReference{{Name: "owner"}},
			}}
			after := before.DeepCopy()
			after.ResourceVersion, after.ManagedFields = "8", []metav1.ManagedFieldsEntry{{Manager: "other"}}
			c.change(after)
			if got := IgnoreStatusUpdates.Update(event.UpdateEvent{ObjectOld: before, ObjectNew: after}); got != c.want {
				t.Errorf("Update returned %t, want %t", got, c.want)
			}
		})
	}
}
