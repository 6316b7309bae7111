package managed

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// FieldManager is the field manager of the controller.
const FieldManager = "jetstream-controller"

// SetByUser returns the sorted names of the declared fields, except those that an adoption filled in. Those are missing
// from the user's manifest, so their absence after it is applied again is no request to reset them.
func (r Resource) SetByUser(declared config.Config) []string {
	filled := r.Spec.ServerFields(filledIn(r.Object))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(declared)), func(field string) bool {
		declaresPull := field == "deliver_subject" && declared[field] == ""
		return slices.Contains(filled, field) || field == "first_seq" || declaresPull
	})
}

// TrimManagedFields is a cache transform that drops the managed fields unless SetByUser or the cancellation of a
// deletion needs them.
func TrimManagedFields(cached any) (any, error) {
	object, ok := cached.(metav1.Object)
	if ok && len(filledIn(object)) == 0 {
		return canceldeletion.TrimManagedFields(cached)
	}
	return cached, nil
}

// filledIn returns the spec fields that only the controller manages.
func filledIn(object metav1.Object) []string {
	ours := sets.New[string]()
	others := sets.New[string]()
	for _, entry := range object.GetManagedFields() {
		var fields struct {
			Spec map[string]json.RawMessage `json:"f:spec"`
		}

		if entry.FieldsV1 == nil {
			continue
		}
		if err := json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields); err != nil {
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
