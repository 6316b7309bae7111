// Package inventory lists everything that a user has in NATS and in Garage, so that a test can compare the list from
// before a task with the one from after it.
//
// It reads the servers through stock clients, changes nothing, and shares no code with the product. It leaves out what
// a restore or a move may change: creation times, leaders, bucket IDs, and the operators' own records.
package inventory

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// An Inventory describes each thing by its path, such as "nats/shop/stream/ORDERS/consumer/billing/position".
type Inventory map[string]string

// Count returns the number of paths that end with the suffix. A test uses it to check that a list is not empty.
func (inv Inventory) Count(suffix string) int {
	count := 0
	for path := range inv {
		if strings.HasSuffix(path, suffix) {
			count++
		}
	}
	return count
}

// Diff returns one line for each thing that is missing, new or changed, or "" if the inventories are equal.
func Diff(before, after Inventory) string {
	all := Inventory{}
	maps.Copy(all, before)
	maps.Copy(all, after)

	var lines []string
	for _, path := range slices.Sorted(maps.Keys(all)) {
		was, existed := before[path]
		is, exists := after[path]
		switch {
		case !exists:
			lines = append(lines, fmt.Sprintf("missing %s: %s", path, was))
		case !existed:
			lines = append(lines, fmt.Sprintf("new %s: %s", path, is))
		case was != is:
			lines = append(lines, fmt.Sprintf("changed %s: was %s, is %s", path, was, is))
		}
	}
	return strings.Join(lines, "\n")
}

// set describes a thing by its JSON form.
func (inv Inventory) set(path string, value any) error {
	encoded, err := json.Marshal(value)
	inv[path] = string(encoded)
	return err
}
