package managed

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
)

// FieldManager is the field manager of the controller.
const FieldManager = "jetstream-controller"

// SetByUser returns the sorted names of the declared fields, except those that an adoption filled in. Those are missing
// from the user's manifest, so their absence after it is applied again is no request to reset them.
func (r Resource) SetByUser(declared config.Config) []string {
	filled := r.Spec.ServerFields(filledIn(r.Object))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(declared)), func(field string) bool {
		return slices.Contains(filled, field) || field == "first_seq" || field == "deliver_subject" && declared[field] == ""
	})
}

// TrimManagedFields is a cache transform that drops the managed fields unless SetByUser needs them.
func TrimManagedFields(cached any) (any, error) {
	if object, ok := cached.(metav1.Object); ok && object.GetManagedFields() != nil && len(filledIn(object)) == 0 {
		object.SetManagedFields(nil)
	}
	return cached, nil
}

// filledIn returns the spec fields that only the controller manages.
func filledIn(object metav1.Object) []string {
	ours, others := sets.New[string](), sets.New[string]()
	for _, entry := range object.GetManagedFields() {
		var fields struct {
			Spec map[string]json.RawMessage `json:"f:spec"`
		}
		if entry.FieldsV1 == nil || json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
			continue
		}
		owned := others
		if entry.Manager == FieldManager {
			owned = ours
		}
		for key := range fields.Spec {
			owned.Insert(strings.TrimPrefix(key, "f:"))
		}
	}
	return ours.Difference(others).UnsortedList()
}
