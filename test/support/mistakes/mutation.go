package mistakes

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// This file chooses an edit. It knows no schema, so every field of the manifests is a candidate.

// The slips of an edit.
const (
	mistype = "mistype"
	omit    = "omit"
	swap    = "swap"
	rename  = "rename"
)

// A place is a field or a list item of a manifest.
type place struct {
	// path looks like spec.accounts[0].name. field is the same without indexes and with only its last two names.
	path, field string
	value       any
	// set replaces the value, or removes it if the argument is nil.
	set func(any)
}

// placesOf returns the places in the spec or the data of an object, in a fixed order.
func placesOf(m manifest) []place {
	for _, root := range []string{"spec", "stringData"} {
		if content, exists := m.Object[root]; exists {
			return placesBelow(place{path: root, field: root, value: content})
		}
	}
	return nil
}

func placesBelow(parent place) (found []place) {
	var children []place
	switch value := parent.value.(type) {
	case map[string]any:
		parentName := parent.field[strings.LastIndex(parent.field, ".")+1:]
		for _, key := range slices.Sorted(maps.Keys(value)) {
			set := func(to any) {
				value[key] = to
				maps.DeleteFunc(value, func(_ string, v any) bool { return v == nil })
			}
			children = append(children,
				place{path: parent.path + "." + key, field: parentName + "." + key, value: value[key], set: set})
		}
	case []any:
		for i, item := range value {
			set := func(to any) {
				value[i] = to
				parent.set(slices.DeleteFunc(value, func(v any) bool { return v == nil }))
			}
			children = append(children,
				place{path: fmt.Sprintf("%s[%d]", parent.path, i), field: parent.field, value: item, set: set})
		}
	}

	for _, child := range children {
		found = append(append(found, child), placesBelow(child)...)
	}
	return found
}

// mistyped returns a value with a wrong character or digit, or nil if the value is no scalar.
func mistyped(random *rand.Rand, value any) any {
	switch value := value.(type) {
	case bool:
		return !value
	case int64:
		return value / 10
	case string:
		at := random.IntN(len(value))
		return pick(random, []string{value[:at] + value[at+1:], value[:at] + "x" + value[at:]})
	}
	return nil
}

// swapped returns another text that the manifests have in the same field, or nil if there is none.
func swapped(random *rand.Rand, all manifests, target place) any {
	var others []any
	for _, m := range all {
		for _, p := range placesOf(m) {
			if text, isText := p.value.(string); isText && p.field == target.field && text != target.value {
				others = append(others, text)
			}
		}
	}
	if _, isText := target.value.(string); !isText || len(others) == 0 {
		return nil
	}
	return pick(random, others)
}

// chooseEdit gives every place of the manifests the same chance, and renames an object in one of ten edits.
func chooseEdit(random *rand.Rand, all manifests) edit {
	var weighted manifests
	for _, m := range all {
		weighted = append(weighted, slices.Repeat(manifests{m}, len(placesOf(m)))...)
	}

	for {
		e := edit{object: pick(random, weighted).clone(), mode: pick(random, []applyMode{clientSide, serverSide})}
		e.original = e.object.id()
		if !e.slipOnce(random, all) || e.addsGarageNodes() {
			continue
		}

		if random.IntN(3) == 0 {
			e.addHarmlessChange()
		}
		if random.IntN(4) == 0 {
			e.suspended = clusterOf(all, e.object)
		}
		return e
	}
}

// slipOnce changes the object, and returns false if the slip that it has chosen does not fit the place.
func (e *edit) slipOnce(random *rand.Rand, all manifests) bool {
	if random.IntN(10) == 0 {
		e.path = "metadata.name"
		e.slip = rename
		e.value = e.object.GetName() + "x"
		e.object.SetName(e.object.GetName() + "x")
		return true
	}

	target := pick(random, placesOf(e.object))
	e.path = target.path
	e.slip = pick(random, []string{mistype, omit, swap})
	switch e.slip {
	case mistype:
		e.value = mistyped(random, target.value)
	case swap:
		e.value = swapped(random, all, target)
	}

	target.set(e.value)
	return e.value != nil || e.slip == omit
}

// addsGarageNodes reports whether the edit asks for the default of three nodes. Its revert is a drain, which Garage's
// own delays stretch beyond ten minutes, so the tests of drains cover it.
func (e *edit) addsGarageNodes() bool {
	return e.original == garageCluster && e.path == "spec.storage.replicas" && e.slip == omit
}

// addHarmlessChange makes a second edit, which takes no access away and gives none.
func (e *edit) addHarmlessChange() {
	e.hasHarmlessChange = true
	changes := map[string]struct {
		field string
		value any
	}{
		"NatsCluster":  {field: "maxPayload", value: "2Mi"},
		"NatsStream":   {field: "description", value: "edited"},
		"NatsConsumer": {field: "description", value: "edited"},
		"GarageKey":    {field: "name", value: "edited"},
	}

	if change, exists := changes[e.object.GetKind()]; exists {
		_ = unstructured.SetNestedField(e.object.Object, change.value, "spec", change.field) // the spec is an object
	} else {
		e.object.SetLabels(map[string]string{"example.com/edited": "true"})
	}
}

// clusterOf returns the KIND/NAME of the cluster that an object belongs to.
func clusterOf(all manifests, m manifest) string {
	if clusters := all.where(func(c manifest) bool { return c.isCluster() && c.file == m.file }); len(clusters) > 0 {
		return clusters[0].id()
	}
	if strings.HasPrefix(m.GetKind(), "Nats") {
		return jwtCluster
	}
	return garageCluster
}
