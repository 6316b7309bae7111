package apply

import (
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Drift is detected through managedFields. A client that changes or removes a field ends our ownership of it, so an
// object is unchanged if we still own every rendered field. Unlike comparing values, this ignores server defaults, list
// items added by other clients and list order, and still detects a changed false, zero or atomic list.

// appliedFields returns the fields that owner has applied to live, or nil if there are none.
func appliedFields(live client.Object, owner string) (*fieldpath.Set, error) {
	for _, entry := range live.GetManagedFields() {
		if entry.Manager == owner && entry.Operation == metav1.ManagedFieldsOperationApply {
			return Fields(entry)
		}
	}
	return nil, nil
}

// renderedFields is appliedFields, except that a Secret may still have the fields from CreateSecret.
func renderedFields(live client.Object, owner string) (*fieldpath.Set, error) {
	applied, err := appliedFields(live, owner)
	if _, isSecret := live.(*corev1.Secret); applied != nil || err != nil || !isSecret {
		return applied, err
	}

	for _, entry := range live.GetManagedFields() {
		if entry.Manager != owner {
			continue
		}
		created, err := Fields(entry)
		if err != nil {
			return nil, err
		}
		return asApplied(created), nil
	}
	return nil, nil
}

// Owns reports whether this Applier still owns the field at path, meaning that no other client has changed it. The path
// consists of field names and map keys.
func (a *Applier) Owns(live client.Object, path ...string) bool {
	return OwnedBy(a.Owner, live, path...)
}

// OwnedBy is Owns for any field manager. A field that admission overrides stays with the manager that sent it.
func OwnedBy(manager string, live client.Object, path ...string) bool {
	at := lists.Map(path, fieldpath.FieldNameElement)
	for _, entry := range live.GetManagedFields() {
		if entry.Manager != manager || entry.Subresource != "" {
			continue
		}
		if set, err := Fields(entry); err == nil && set.Has(at) {
			return true
		}
	}
	return false
}

// Fields returns the fields that a manager owns. The set is never nil.
func Fields(entry metav1.ManagedFieldsEntry) (*fieldpath.Set, error) {
	set := &fieldpath.Set{}
	if entry.FieldsV1 == nil {
		return set, nil
	}
	if err := set.FromJSON(entry.FieldsV1.GetRawReader()); err != nil {
		return set, fmt.Errorf("managed fields of %s: %w", entry.Manager, err)
	}
	return set, nil
}

// covers reports whether set contains every field of a rendered map.
func covers(set *fieldpath.Set, rendered map[string]any) bool {
	for name, field := range rendered {
		if !coversAt(set, fieldpath.FieldNameElement(name), field) {
			return false
		}
	}
	return true
}

// coversAt reports whether set contains the rendered value at one path element. Granular maps and lists have children
// in the set. Scalars and atomic values appear only as members.
func coversAt(set *fieldpath.Set, at fieldpath.PathElement, rendered any) bool {
	below, merges := set.Children.Get(at)
	if !merges {
		return set.Members.Has(at)
	}

	switch rendered := rendered.(type) {
	case map[string]any:
		return covers(below, rendered)
	case []any:
		return lists.All(rendered, func(item any) bool { return coversItem(below, item) })
	default:
		return false
	}
}

// coversItem reports whether set, which describes a list, contains the rendered item.
func coversItem(set *fieldpath.Set, item any) bool {
	found := false
	visit := func(at fieldpath.PathElement) {
		if !found {
			found = identifies(at, item) && coversAt(set, at, item)
		}
	}
	set.Members.Iterate(visit)
	set.Children.Iterate(visit)
	return found
}

// identifies reports whether a list's path element refers to item. A key field missing from item is assumed to be
// defaulted by the API server, like the protocol of a port.
func identifies(at fieldpath.PathElement, item any) bool {
	if at.Key == nil {
		return at.Value != nil && value.Equals(value.NewValueInterface(item), *at.Value)
	}
	object, _ := item.(map[string]any)
	for _, key := range *at.Key {
		if field, set := object[key.Name]; set && !value.Equals(value.NewValueInterface(field), key.Value) {
			return false
		}
	}
	return true
}

// conversionPatch returns a JSON patch that converts owner's managed fields from Update to Apply, or nil if there are
// none. Without it, the Update entry left by Create would keep fields that are no longer rendered. The patch is
// conditional on live's resourceVersion.
func conversionPatch(live client.Object, owner string) ([]byte, error) {
	applied, err := appliedFields(live, owner)
	if err != nil {
		return nil, err
	}
	if applied == nil {
		applied = &fieldpath.Set{}
	}

	entry := metav1.ManagedFieldsEntry{Manager: owner, Operation: metav1.ManagedFieldsOperationApply}
	found := false
	var entries []metav1.ManagedFieldsEntry
	for _, other := range live.GetManagedFields() {
		if other.Manager != owner {
			entries = append(entries, other)
			continue
		}

		entry.APIVersion = other.APIVersion
		entry.FieldsType = other.FieldsType
		entry.Time = other.Time
		if other.Operation != metav1.ManagedFieldsOperationUpdate {
			continue
		}

		created, err := Fields(other)
		if err != nil {
			return nil, err
		}

		applied = applied.Union(asApplied(created))
		found = true
	}

	if !found {
		return nil, nil
	}

	raw, err := applied.ToJSON()
	if err != nil {
		return nil, fmt.Errorf("managed fields of %s: %w", owner, err)
	}

	entry.FieldsV1 = metav1.NewFieldsV1(string(raw))
	return json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/managedFields", "value": append(entries, entry)},
		{"op": "replace", "path": "/metadata/resourceVersion", "value": live.GetResourceVersion()},
	})
}

// asApplied reduces the fields owned by a Create to those that an apply would own: leaves and list items. Create also
// owns the enclosing maps. If kept, such a map would look like an unchanged atomic value after all its children were
// lost. List items are kept because they could not be removed otherwise.
func asApplied(created *fieldpath.Set) *fieldpath.Set {
	applied := created.Leaves()
	created.Iterate(func(path fieldpath.Path) {
		if path[len(path)-1].FieldName == nil {
			applied.Insert(path)
		}
	})
	return applied
}
